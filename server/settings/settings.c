/* server/settings/settings.c: see settings.h. A value is read and written through its row: kind and offset. What a kind is
 * made of stands in one switch for parsing and one for printing; what one setting does to another stands in follow()
 * and settings_check(). */
#include "server/settings/settings.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "base/log.h"
#include "base/number.h"
#include "base/quantity.h"
#include "server/settings/remote_option.h"
#include "server/settings/settings_error.h"

enum kind {
	KIND_BOOL,
	KIND_SWITCH,
	KIND_COUNT,
	KIND_I32,
	KIND_U32,
	KIND_OCTAL,
	KIND_CHAR,
	KIND_DOUBLE,
	KIND_DOUBLE3,
	KIND_SIZE,
	KIND_STRING,
	KIND_LIST,
	KIND_PROTOCOL, /* from here on enumerations */
	KIND_HASH,
	KIND_EVICTION,
	KIND_BALANCE,
	KIND_IO,
	KIND_RING,
	KIND_FAILOVER,
	KIND_MINORITY,
	KIND_LOG,
	KIND_PEERTLS,
	KIND_SYNC,
	KIND_SCOPE,
	KIND_PROFILE,
	KIND_PLACEMENT,
	KIND_MAX
};

#define MIB (1024.0 * 1024)
static const struct setting_row rows[SETTING_COUNT] = {
#define SETTING(                                                                                   \
    symbol, kind, place, effect, letter, name, dflt, min, max, unit, stat, refusal, text)          \
	{#symbol, name, text, unit, stat, refusal, min, max, offsetof(struct settings, symbol),    \
	    sizeof(SETTING_TYPE_##kind), KIND_##kind, PLACE_##place, EFFECT_##effect, letter},
#include "server/settings/tbl/settings.h"
#undef SETTING
};

#define CHOICE(symbol, name, text)            {name, symbol, text},
#define EVICTION(symbol, name, text)          {name, STORE_EVICT_##symbol, text},
#define RING_KIND(symbol, name, points, text) {name, RING_##symbol, text},
#define END_OF_CHOICES                                                                             \
	{                                                                                          \
		NULL, 0, NULL                                                                      \
	}

static const struct setting_choice protocols[] = {SETTINGS_PROTOCOLS(CHOICE) END_OF_CHOICES};
static const struct setting_choice hashes[] = {SETTINGS_HASHES(CHOICE) END_OF_CHOICES};
static const struct setting_choice evictions[] = {STORE_EVICTIONS(EVICTION) END_OF_CHOICES};
static const struct setting_choice balances[] = {SETTINGS_BALANCES(CHOICE) END_OF_CHOICES};
static const struct setting_choice rings[] = {
#include "cluster/tbl/ring_kinds.h"
    END_OF_CHOICES};
static const struct setting_choice ios[] = {SETTINGS_IOS(CHOICE) END_OF_CHOICES};
static const struct setting_choice failovers[] = {SETTINGS_FAILOVERS(CHOICE) END_OF_CHOICES};
static const struct setting_choice minorities[] = {SETTINGS_MINORITIES(CHOICE) END_OF_CHOICES};
static const struct setting_choice log_formats[] = {SETTINGS_LOG_FORMATS(CHOICE) END_OF_CHOICES};
static const struct setting_choice peer_tls[] = {SETTINGS_PEER_TLS(CHOICE) END_OF_CHOICES};
static const struct setting_choice syncs[] = {JOURNAL_SYNCS(CHOICE) END_OF_CHOICES};
static const struct setting_choice scopes[] = {JOURNAL_SCOPES(CHOICE) END_OF_CHOICES};
static const struct setting_choice profiles[] = {SETTINGS_PROFILES(CHOICE) END_OF_CHOICES};
static const struct setting_choice placements[] = {SETTINGS_PLACEMENTS(CHOICE) END_OF_CHOICES};

static const struct setting_choice *const choices_of[KIND_MAX] = {
    [KIND_PROTOCOL] = protocols,
    [KIND_HASH] = hashes,
    [KIND_EVICTION] = evictions,
    [KIND_BALANCE] = balances,
    [KIND_IO] = ios,
    [KIND_RING] = rings,
    [KIND_FAILOVER] = failovers,
    [KIND_MINORITY] = minorities,
    [KIND_LOG] = log_formats,
    [KIND_PEERTLS] = peer_tls,
    [KIND_SYNC] = syncs,
    [KIND_SCOPE] = scopes,
    [KIND_PROFILE] = profiles,
    [KIND_PLACEMENT] = placements,
};

const struct setting_row *
settings_row(enum setting_id id)
{
	ASSERT(id < SETTING_COUNT);
	return &rows[id];
}

const struct setting_choice *
settings_choices(enum setting_id id)
{
	return choices_of[settings_row(id)->kind];
}

bool
settings_is_flag(enum setting_id id)
{
	return settings_row(id)->kind <= KIND_COUNT;
}

bool
settings_is_string(enum setting_id id)
{
	return settings_row(id)->kind == KIND_STRING || settings_is_list(id);
}

bool
settings_is_list(enum setting_id id)
{
	return settings_row(id)->kind == KIND_LIST;
}

bool
settings_is_size(enum setting_id id)
{
	return settings_row(id)->kind == KIND_SIZE;
}

void
settings_init(struct settings *s)
{
	memset(s, 0, sizeof(*s));
#define SETTING(symbol, kind, place, effect, letter, name, dflt, ...) s->symbol = dflt;
#include "server/settings/tbl/settings.h"
#undef SETTING
}
#undef MIB

void
settings_fini(struct settings *s)
{
	for (size_t i = 0; i < SETTING_COUNT; i++) {
		if (rows[i].kind == KIND_STRING || rows[i].kind == KIND_LIST) {
			char **string = (void *)((char *)s + rows[i].offset);

			free(*string);
			*string = NULL;
		}
	}
}

/* How the operator writes the option, without a value. */
static const char *
option_prefix(const struct setting_row *row)
{
	return row->place == PLACE_SUB || row->place == PLACE_OWNSUB ? "-o " : "--";
}

/* Lists the names of an enumeration: "a, b or c". */
static void
list_choices(const struct setting_choice *choice, char *out, size_t room)
{
	size_t len = 0;

	for (; choice->name != NULL && len < room; choice++) {
		const char *joint = len == 0 ? "" : choice[1].name == NULL ? " or " : ", ";
		int n = snprintf(out + len, room - len, "%s%s", joint, choice->name);

		len += (size_t)n;
	}
}

static bool
refuse_generic(const struct setting_row *row, const char *text, char *error)
{
	char wanted[256];

	switch (row->kind) {
	case KIND_CHAR:
		(void)snprintf(wanted, sizeof(wanted), "one character");
		break;
	case KIND_OCTAL:
		(void)snprintf(
		    wanted, sizeof(wanted), "an octal number up to %o", (unsigned)row->max);
		break;
	case KIND_SIZE:
		(void)snprintf(wanted, sizeof(wanted),
		    "a number of %s from %.0f to %.0f, or a size with a k, m or g suffix",
		    row->unit, row->min / (double)quantity_unit_bytes(row->unit),
		    row->max / (double)quantity_unit_bytes(row->unit));
		break;
	case KIND_DOUBLE:
	case KIND_DOUBLE3:
		(void)snprintf(
		    wanted, sizeof(wanted), "a number above %g, up to %g", row->min, row->max);
		break;
	default:
		(void)snprintf(wanted, sizeof(wanted), "an integer from %.0f to %.0f%s", row->min,
		    row->max,
		    row == &rows[SETTING_journal_retain]
			? " seconds, or a duration such as 90m, 24h or 7d"
			: "");
		break;
	}
	if (choices_of[row->kind] != NULL)
		list_choices(choices_of[row->kind], wanted, sizeof(wanted));
	return fail(error, "Invalid value for %s%s: \"%.100s\" (must be %s)", option_prefix(row),
	    row->name, text, wanted);
}

static bool
in_range(const struct setting_row *row, double v)
{
	return v >= row->min && v <= row->max;
}

static bool
parse_double(const char *text, double *out)
{
	char *end;

	if (*text == '+' || strspn(text, "0123456789.eE+-") != strlen(text))
		return false;
	errno = 0;
	*out = strtod(text, &end);
	return end != text && *end == '\0' && errno == 0 && isfinite(*out);
}

/* Whether the row's message, which is memcached's, would say of TEXT what is not so: it tells the lower end, and TEXT is
 * above the upper one; or TEXT begins with a number in the range, and what follows is wrong. */
static bool
misleads(const struct setting_row *row, const char *text)
{
	char *end;
	double v;

	if (row->max <= row->min)
		return false;
	v = strtod(text, &end);
	if (end != text && *end != '\0' && in_range(row, v))
		return true;
	return strstr(row->refusal, "greater than") != NULL && parse_double(text, &v) &&
	    v > row->max;
}

/* The row's own message, with the text in place of its %s. */
static bool
refuse(const struct setting_row *row, const char *text, char *error)
{
	const char *slot;

	if (row->refusal == NULL || misleads(row, text))
		return refuse_generic(row, text, error);
	slot = strstr(row->refusal, "%s");
	if (slot == NULL)
		return fail(error, "%s", row->refusal);
	return fail(
	    error, "%.*s%.100s%s", (int)(slot - row->refusal), row->refusal, text, slot + 2);
}

static bool
parse_octal(const char *text, uint64_t *out)
{
	uint64_t v = 0;

	if (*text == '\0' || strlen(text) > 20 || strspn(text, "01234567") != strlen(text))
		return false;
	for (; *text != '\0'; text++)
		v = v * 8 + (uint64_t)(*text - '0');
	*out = v;
	return true;
}

static bool
set_number(const struct setting_row *row, void *field, const char *text)
{
	struct slice slice = slice_of(text, strlen(text));
	uint64_t u = 0;
	int64_t i = 0;

	switch (row->kind) {
	case KIND_I32:
		if (!number_parse_i64(slice, &i) || !in_range(row, (double)i))
			return false;
		*(int32_t *)field = (int32_t)i;
		return true;
	case KIND_SIZE:
		if (!quantity_parse(slice, row->unit, "bytes", &u) || !in_range(row, (double)u))
			return false;
		*(uint64_t *)field = u;
		return true;
	case KIND_OCTAL:
		if (!parse_octal(text, &u) || !in_range(row, (double)u))
			return false;
		break;
	default:
		if (!quantity_parse(slice, row->unit, row->unit, &u) || !in_range(row, (double)u))
			return false;
		break;
	}
	*(uint32_t *)field = (uint32_t)u;
	return true;
}

static bool
set_double(const struct setting_row *row, double *field, const char *text)
{
	double v;

	if (!parse_double(text, &v) || v <= row->min || v > row->max)
		return false;
	*field = v;
	return true;
}

/* Whether TEXT is NAME, or Redis' word for it. */
static bool
means(const char *text, const char *name)
{
	static const char *const words[][2] = {{"allkeys-lru", "lru"}, {"allkeys-lfu", "lfu"},
	    {"allkeys-random", "random"}, {"everysec", "second"}, {"no", "never"}};

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		if (strcasecmp(text, words[i][0]) == 0 && strcmp(name, words[i][1]) == 0)
			return true;
	return strcasecmp(text, name) == 0;
}

static bool
set_choice(const struct setting_choice *choice, unsigned *field, const char *text)
{
	while (choice->name != NULL && !means(text, choice->name))
		choice++;
	if (choice->name == NULL)
		return false;
	*field = (unsigned)choice->value;
	return true;
}

/* Whether the comma-separated LIST has ELEMENT already. */
static bool
list_has(const char *list, const char *element)
{
	size_t len = strlen(element);

	for (const char *p = list; p != NULL; p = strchr(p, ',')) {
		p += *p == ',';
		if (strncmp(p, element, len) == 0 && (p[len] == ',' || p[len] == '\0'))
			return true;
	}
	return false;
}

static bool
set_string(const struct setting_row *row, char **field, const char *text)
{
	char *joined = NULL;

	if (row->kind == KIND_LIST && *field != NULL) {
		if (list_has(*field, text))
			return true;
		if (asprintf(&joined, "%s,%s", *field, text) < 0)
			return false;
	} else {
		joined = strdup(text);
	}
	if (joined == NULL)
		return false;
	free(*field);
	*field = joined;
	return true;
}

void
settings_pools(const struct settings *s, struct quota_table *table)
{
	char error[QUOTA_ERROR_SIZE];

	if (s->pool == NULL || !quota_table_parse(table, slice_of_string(s->pool), error))
		quota_table_init(table);
}

/* The value is always the canonical text of a valid table. */
static bool
add_pools(struct settings *s, const char *text, char *error)
{
	char warning[QUOTA_ERROR_SIZE];
	char canonical[QUOTA_TABLE_TEXT_SIZE], *joined;
	struct quota_table table;
	bool is_valid;

	if (asprintf(&joined, "%s;%s", s->pool != NULL ? s->pool : "", text) < 0)
		return fail(error, "out of memory");
	is_valid = quota_table_parse(&table, slice_of_string(joined), error);
	free(joined);
	if (!is_valid)
		return false;
	if (quota_text_repeats(slice_of_string(text), warning))
		log_warn("%s", warning);
	free(s->pool);
	s->pool = strdup(quota_table_print(&table, canonical) > 0 ? canonical : QUOTA_DEFAULT_NAME);
	return s->pool != NULL || fail(error, "out of memory");
}

/* The value is always the canonical text of valid remotes. */
static bool
add_remotes(struct settings *s, const char *text, char *error)
{
	char *joined = remote_list_join(s->remote, text, NULL, error);

	static_assert(REMOTE_ERROR_SIZE <= SETTINGS_ERROR_MAX, "the buffer is passed on");
	if (joined == NULL)
		return false;
	free(s->remote);
	s->remote = joined;
	return true;
}

static bool
set_field(const struct setting_row *row, void *field, const char *text)
{
	switch (row->kind) {
	case KIND_CHAR:
		if (text[0] == '\0')
			return false;
		*(char *)field = text[0];
		return true;
	case KIND_DOUBLE:
	case KIND_DOUBLE3:
		return set_double(row, field, text);
	case KIND_STRING:
	case KIND_LIST:
		return set_string(row, field, text);
	default:
		if (choices_of[row->kind] != NULL)
			return set_choice(choices_of[row->kind], field, text);
		return set_number(row, field, text);
	}
}

bool
settings_flag_on(enum setting_id id)
{
	struct settings s;

	settings_init(&s);
	return rows[id].place != PLACE_OPTION ||
	    !*(const bool *)((const char *)&s + rows[id].offset);
}

/* What setting ID does to others. */
static void
follow(struct settings *s, enum setting_id id)
{
	switch (id) {
	case SETTING_lru_maintainer:
		s->lru_segmented = s->lru_maintainer;
		break;
	case SETTING_temporary_ttl:
		s->temp_lru = true;
		break;
	case SETTING_hash_algorithm:
		s->hash_algorithm = HASH_XXH3;
		break;
	case SETTING_prefix_delimiter:
		s->detail_enabled = true;
		break;
	default:
		break;
	}
}

/* The defaults of memcached 1.4, as no_modern asks for them. */
static void
take_old_defaults(struct settings *s)
{
	s->modern = false;
	s->maxconns_fast = false;
	s->slab_reassign = false;
	s->slab_automove = 0;
	s->lru_crawler = false;
	s->lru_maintainer = false;
	s->lru_segmented = false;
}

bool
settings_set(struct settings *s, enum setting_id id, const char *text, char *error)
{
	const struct setting_row *row = settings_row(id);
	void *field = (char *)s + row->offset;

	if (row->effect == EFFECT_ABSENT)
		return fail(error, "%s", row->refusal);
	if (row->kind == KIND_COUNT) {
		*(uint32_t *)field += 1;
	} else if (settings_is_flag(id)) {
		*(bool *)field = settings_flag_on(id);
	} else if (text == NULL && id == SETTING_slab_automove) {
		s->slab_automove = 1;
	} else if (text == NULL && id != SETTING_resp_obj_mem_limit) {
		return fail(error, "Missing %s argument", row->name);
	} else if (id == SETTING_pool && text[0] == '\0') {
		return fail(error, "pool requires a value");
	} else if (id == SETTING_pool) {
		if (!add_pools(s, text, error))
			return false;
	} else if (id == SETTING_remote) {
		if (!add_remotes(s, text, error))
			return false;
	} else if (id == SETTING_region &&
	    !remote_name_check("region", slice_of_string(text), error)) {
		return false;
	} else if (text != NULL && !set_field(row, field, text)) {
		return refuse(row, text, error);
	}
	s->given[id] = true;
	follow(s, id);
	return true;
}

bool
settings_unset(struct settings *s, enum setting_id id, char *error)
{
	const struct setting_row *row = settings_row(id);

	if (id == SETTING_modern) {
		take_old_defaults(s);
	} else if (id == SETTING_slab_automove) {
		s->slab_automove = 0;
	} else if (settings_is_flag(id) && row->place != PLACE_OPTION) {
		*(bool *)((char *)s + row->offset) = false;
	} else {
		return fail(error, "%s%s cannot be turned off", option_prefix(row), row->name);
	}
	s->given[id] = true;
	follow(s, id);
	return true;
}

static const char *
choice_name(const struct setting_choice *choice, int value)
{
	while (choice->name != NULL && choice->value != value)
		choice++;
	ASSERT(choice->name != NULL && choice->value == value);
	return choice->name;
}

/* What memcached prints for a string that is not set. */
static const char *
none_text(enum setting_id id)
{
	switch (id) {
	case SETTING_auth_file:
		return "no";
	case SETTING_memory_file:
		return "(null)";
	default:
		return "NULL";
	}
}

const char *
settings_text(const struct settings *s, enum setting_id id, char *buffer)
{
	const struct setting_row *row = settings_row(id);
	const void *field = (const char *)s + row->offset;
	const char *string;
	double number;

	switch (row->kind) {
	case KIND_BOOL:
		return load_relaxed((const bool *)field) ? "yes" : "no";
	case KIND_SWITCH:
		return load_relaxed((const bool *)field) ? "on" : "off";
	case KIND_I32:
		(void)snprintf(buffer, SETTINGS_ERROR_MAX, "%d", *(const int32_t *)field);
		return buffer;
	case KIND_OCTAL:
		(void)snprintf(buffer, SETTINGS_ERROR_MAX, "%o", *(const uint32_t *)field);
		return buffer;
	case KIND_CHAR:
		(void)snprintf(buffer, SETTINGS_ERROR_MAX, "%c", *(const char *)field);
		return buffer;
	case KIND_DOUBLE:
	case KIND_DOUBLE3:
		__atomic_load((const double *)field, &number, __ATOMIC_RELAXED);
		(void)snprintf(
		    buffer, SETTINGS_ERROR_MAX, "%.*f", row->kind == KIND_DOUBLE ? 2 : 3, number);
		return buffer;
	case KIND_SIZE:
		*number_format_u64(buffer, load_relaxed((const uint64_t *)field)) = '\0';
		return buffer;
	case KIND_STRING:
	case KIND_LIST:
		string = *(char *const *)field;
		return string != NULL ? string : none_text(id);
	default:
		if (choices_of[row->kind] != NULL)
			return choice_name(
			    choices_of[row->kind], (int)load_relaxed((const unsigned *)field));
		*number_format_u64(buffer, load_relaxed((const uint32_t *)field)) = '\0';
		return buffer;
	}
}

const char *
settings_stat_unit(const struct setting_row *row)
{
	switch (row->kind) {
	case KIND_COUNT:
	case KIND_I32:
	case KIND_U32:
	case KIND_DOUBLE:
	case KIND_DOUBLE3:
		return row->unit;
	case KIND_SIZE:
		return "bytes";
	default:
		return "";
	}
}

void
settings_stats(const struct settings *s, settings_visitor *visit, void *context)
{
	char buffer[SETTINGS_ERROR_MAX];

	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		if (rows[id].stat == NULL)
			continue;
		if (id == SETTING_protocol && s->protocol == BINDING_AUTO)
			visit(context, &rows[id], "auto-negotiate");
		else
			visit(context, &rows[id], settings_text(s, id, buffer));
	}
}

enum log_level
settings_log_level(uint32_t verbosity)
{
	static const enum log_level levels[] = {LOG_LEVEL_NOTICE, LOG_LEVEL_INFO, LOG_LEVEL_DEBUG};

	return levels[verbosity < 2 ? verbosity : 2];
}
