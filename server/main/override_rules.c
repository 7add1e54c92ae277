/* server/main/override_rules.c: see override_rules.h. */
#include "server/main/override_rules.h"

#include <stdlib.h>
#include <strings.h>

#include "base/glob.h"
#include "base/number.h"
#include "server/main/named_option.h"
#include "server/main/value.h"
#include "server/settings/notify_flags.h"
#include "server/settings/settings_error.h"

#define IN_OPTIONS "change it in each node's options, and restart one node at a time"
#define PLACES_KEYS                                                                                \
	"decides where keys are, so a change would split the cluster; start a new cluster, and move the items with ringctl backup and restore"
#define DECIDES_FAILOVER "decides how the nodes agree on a failover; " IN_OPTIONS
#define DECIDES_RECOVERY "decides which items survive a restart; make a backup, " IN_OPTIONS
#define CONTROLS_ACCESS  "controls access; " IN_OPTIONS
#define ALLOWS_MORE      "it would allow more than the node's own options do; change those"
#define FOR_CLIENTS      "would break running clients; " IN_OPTIONS

enum { ALLOWED = 1, STORAGE = 2, GUARD = 4 };

static const struct {
	unsigned flags;
	const char *refusal;
} rules[SETTING_COUNT] = {
#define ALLOW(symbol, more)    [SETTING_##symbol] = {ALLOWED | (more), NULL},
#define REFUSE(symbol, reason) [SETTING_##symbol] = {0, reason},
#include "server/main/tbl/overrides.h"
};

const char *
override_refusal(enum setting_id id)
{
	const struct setting_row *row = settings_row(id);

	if (rules[id].flags & ALLOWED)
		return NULL;
	if (rules[id].refusal != NULL)
		return rules[id].refusal;
	if (row->effect != EFFECT_ACTS)
		return "has no effect in Ringcache";
	if (settings_is_action(id))
		return "works only on the command line";
	if (strstr(row->symbol, "ssl_") != NULL)
		return CONTROLS_ACCESS;
	return "belongs to one node or its machine; change it in that node's options, and restart the node";
}

bool
override_is_guard(enum setting_id id)
{
	return rules[id].flags & GUARD;
}

/* ---------------------------------------------------------------- Redis' names */

/* These return VALUE as our option takes it, which may be in ROOM. */
typedef const char *translator(const char *value, char room[OVERRIDE_VALUE_SIZE]);

/* In Redis, a plain number counts bytes, and 1k is 1000 of them. */
static const char *
redis_size(const char *value, char room[OVERRIDE_VALUE_SIZE])
{
	static const char *const suffixes[] = {"", "k", "m", "g"};
	const int digits = (int)strspn(value, "0123456789");

	for (int i = 0; i < 4 && digits > 0; i++) {
		if (strcasecmp(value + digits, suffixes[i]) == 0) {
			(void)snprintf(room, OVERRIDE_VALUE_SIZE, "%.*s%.*sb", digits, value, 3 * i,
			    "000000000");
			return room;
		}
	}
	return value;
}

/* Redis logs every command with 0, and none with -1. */
static const char *
redis_threshold(const char *value, char room[OVERRIDE_VALUE_SIZE] UNUSED)
{
	int64_t number;

	if (!number_parse_i64(slice_of_string(value), &number) || number > 0)
		return value;
	return number == 0 ? "1" : "0";
}

static const char *
redis_level(const char *value, char room[OVERRIDE_VALUE_SIZE] UNUSED)
{
	if (strcasecmp(value, "notice") == 0 || strcasecmp(value, "warning") == 0)
		return "0";
	return strcasecmp(value, "verbose") == 0 ? "1"
	    : strcasecmp(value, "debug") == 0    ? "2"
						 : value;
}

static const struct redis_name {
	const char *name;
	enum setting_id id;
	translator *translate; /* NULL: the value means the same */
} redis_names[] = {
    {"aclfile", SETTING_users, NULL},
    {"appendfsync", SETTING_sync, NULL},
    {"appendonly", SETTING_data_dir, NULL},
    {"bind", SETTING_listen, NULL},
    {"daemonize", SETTING_daemonize, NULL},
    {"dir", SETTING_data_dir, NULL},
    {"io-threads", SETTING_threads, NULL},
    {"latency-monitor-threshold", SETTING_latency_threshold, NULL},
    {"logfile", SETTING_log_file, NULL},
    {"loglevel", SETTING_verbosity, redis_level},
    {"maxclients", SETTING_conn_limit, NULL},
    {"maxmemory", SETTING_memory_limit, redis_size},
    {"maxmemory-policy", SETTING_eviction, NULL},
    {"maxmemory-samples", SETTING_eviction_samples, NULL},
    {"min-replicas-to-write", SETTING_min_replicas, NULL},
    {"proto-max-bulk-len", SETTING_item_size_max, redis_size},
    {"repl-backlog-size", SETTING_replication_backlog, redis_size},
    {"requirepass", SETTING_users, NULL},
    {"slowlog-log-slower-than", SETTING_slow_threshold, redis_threshold},
    {"slowlog-max-len", SETTING_slow_length, NULL},
    {"tcp-backlog", SETTING_backlog, NULL},
    {"timeout", SETTING_idle_timeout, NULL},
    {"unixsocket", SETTING_unix_socket, NULL},
    {NULL, SETTING_COUNT, NULL},
};

/* Returns the last row if NAME is none of Redis'. */
static const struct redis_name *
find_redis_name(const char *name)
{
	const struct redis_name *row = redis_names;

	while (row->name != NULL && !closest_same_name(row->name, name))
		row++;
	return row;
}

/* ---------------------------------------------------------------- names */

enum setting_id
override_find(const char *name)
{
	const enum setting_id id = named_option_find(name);

	return id != SETTING_COUNT ? id : find_redis_name(name)->id;
}

static bool
refuse_name(const char *name, char *why)
{
	struct closest c;

	closest_init(&c, name);
	for (unsigned id = 0; id < SETTING_COUNT; id++)
		if (settings_row(id)->name != NULL)
			closest_offer(&c, settings_row(id)->name);
	for (const struct redis_name *row = redis_names; row->name != NULL; row++)
		closest_offer(&c, row->name);
	if (closest_is_near(&c))
		return fail(why, "unknown setting \"%.60s\"; did you mean \"%s\"?", name, c.name);
	return fail(why,
	    "unknown setting \"%.60s\"; the closest name is \"%s\", and ringctl config get lists all",
	    name, c.name);
}

/* Takes the next word off WORDS. It is empty at the end. False if it is too long, or has a NUL. */
static bool
take_word(struct slice *words, char word[OVERRIDE_VALUE_SIZE], char *why)
{
	struct slice next = SLICE_LITERAL("");

	while (next.len == 0 && words->len > 0)
		next = slice_take_until(words, ' ');
	if (next.len >= OVERRIDE_VALUE_SIZE || memchr(next.ptr, '\0', next.len) != NULL)
		return fail(why, "a setting and its value must be text of at most %u bytes",
		    OVERRIDE_VALUE_SIZE - 1);
	memcpy(word, next.ptr, next.len);
	word[next.len] = '\0';
	return true;
}

static bool
select_one(const char *word, bool selected[SETTING_COUNT])
{
	const struct slice pattern = slice_of_string(word);
	const enum setting_id named = override_find(word);
	bool has_match = false;

	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		const char *name = settings_row(id)->name;

		if (name != NULL && !settings_is_action(id) &&
		    (id == named || glob_match_nocase(pattern, slice_of_string(name))))
			has_match = selected[id] = true;
	}
	for (const struct redis_name *row = redis_names; row->name != NULL; row++)
		if (glob_match_nocase(pattern, slice_of_string(row->name)))
			has_match = selected[row->id] = true;
	return has_match;
}

bool
override_select(struct slice words, bool selected[SETTING_COUNT], char *why)
{
	char word[OVERRIDE_VALUE_SIZE];

	memset(selected, 0, SETTING_COUNT * sizeof(*selected));
	if (words.len == 0)
		return select_one("*", selected);
	while (words.len > 0) {
		if (!take_word(&words, word, why))
			return false;
		if (word[0] != '\0' && !select_one(word, selected))
			return refuse_name(word, why);
	}
	return true;
}

/* ---------------------------------------------------------------- changes */

/* Sets ID in S, with the parser of the configuration file. */
static bool
set_value(struct settings *s, enum setting_id id, const char *value, char *why)
{
	char copy[OVERRIDE_VALUE_SIZE];

	(void)snprintf(copy, sizeof(copy), "%s", value);
	return named_option_set(s, settings_row(id)->name, copy, why);
}

/* Replaces VALUE by the spelling that `stats config` has for it. */
static bool
normalize(enum setting_id id, char value[OVERRIDE_VALUE_SIZE], char *why)
{
	char buffer[SETTINGS_ERROR_MAX];
	struct settings s;
	uint32_t flags;
	bool good;

	settings_init(&s);
	good = set_value(&s, id, value, why);
	if (good && id == SETTING_notify_keyspace_events &&
	    notify_flags_parse(slice_of_string(s.notify_keyspace_events), &flags) && flags != 0)
		(void)notify_flags_text(flags, value);
	else if (good)
		(void)snprintf(
		    value, OVERRIDE_VALUE_SIZE, "%.255s", settings_spell(&s, id, buffer));
	settings_fini(&s);
	return good;
}

/* WORD is changed. */
static bool
parse_word(char *word, const struct overrides *table, struct override *entry, char *why)
{
	char *value = strchr(word, '='), room[OVERRIDE_VALUE_SIZE];
	translator *translate;
	enum setting_id id;
	uint64_t bytes;

	if (value != NULL)
		*value++ = '\0';
	if (value == NULL && overrides_find(table, word, entry)) {
		entry->value[0] = '\0';
		return true;
	}
	if ((id = override_find(word)) == SETTING_COUNT)
		return refuse_name(word, why);
	if (override_refusal(id) != NULL)
		return fail(why, "%s %s", settings_row(id)->name, override_refusal(id));
	*entry = (struct override){0};
	(void)snprintf(entry->name, sizeof(entry->name), "%s", settings_row(id)->name);
	if (value == NULL)
		return true;
	value = value_trim(value);
	if (value[0] == '\0' && id != SETTING_notify_keyspace_events)
		return fail(why, "%s requires a value", entry->name);
	translate = find_redis_name(word)->translate;
	if (translate == redis_size && id == SETTING_memory_limit &&
	    number_parse_u64(slice_of_string(value), &bytes) && bytes < 1u << 20)
		return fail(why, "%s; give a size such as 512mb",
		    bytes == 0 ? "maxmemory cannot be 0, because a node always has a limit"
			       : "maxmemory counts bytes, as in Redis");
	(void)snprintf(entry->value, sizeof(entry->value), "%s",
	    translate != NULL ? translate(value, room) : value);
	return normalize(id, entry->value, why);
}

static bool
has_name(const char *change, const char *name)
{
	struct override entry;

	for (struct slice rest = slice_of_string(change); overrides_next_change(&rest, &entry);)
		if (strcmp(entry.name, name) == 0)
			return true;
	return false;
}

static bool
append(char change[OVERRIDE_CHANGE_SIZE], const struct override *entry, char *why)
{
	const size_t len = strlen(change), room = OVERRIDE_CHANGE_SIZE - len;

	if (has_name(change, entry->name))
		return fail(why, "%s is given twice", entry->name);
	if ((size_t)snprintf(change + len, room, "%s%s%s%s", len > 0 ? " " : "", entry->name,
		entry->value[0] != '\0' ? "=" : "", entry->value) >= room)
		return fail(why, "one change may have at most %u bytes", OVERRIDE_CHANGE_SIZE - 1);
	return has_name(change, entry->name) ||
	    fail(why, "the value of %s must be printable ASCII without spaces", entry->name);
}

bool
override_parse(
    struct slice words, const struct overrides *table, char change[OVERRIDE_CHANGE_SIZE], char *why)
{
	char word[OVERRIDE_VALUE_SIZE];
	struct override entry;

	change[0] = '\0';
	while (words.len > 0)
		if (!take_word(&words, word, why) ||
		    (word[0] != '\0' &&
			!(parse_word(word, table, &entry, why) && append(change, &entry, why))))
			return false;
	return change[0] != '\0' || fail(why, "no setting is given");
}

/* ---------------------------------------------------------------- a node's settings */

/* Replaces S by OWN with the values of TABLE that are WANTED. */
static bool
overlay(struct settings *s, const struct settings *own, const struct overrides *table,
    const bool *wanted, char *why)
{
	struct override entry;

	if (!settings_copy_all(s, own))
		return fail(why, "out of memory");
	for (struct slice rest = overrides_text(table); overrides_next(&rest, &entry);) {
		const enum setting_id id = named_option_find(entry.name);

		if (id != SETTING_COUNT && wanted[id] && !set_value(s, id, entry.value, why))
			return false;
	}
	if (wanted[SETTING_eviction]) {
		s->evictions = true;
		s->given[SETTING_evictions] = false;
	}
	return settings_check(s, why);
}

/* A profile gives up durability by itself if an option conflicts with it. */
static bool
is_usable(struct effective *e, const struct settings *own, const struct overrides *table,
    bool is_durable, char *why)
{
	return overlay(&e->settings, own, table, e->is_overridden, why) &&
	    (e->settings.durable == is_durable ||
		fail(why,
		    "this value would turn the profile's --durable %s; to do that, change each node's options",
		    is_durable ? "off" : "on"));
}

static bool
note_problem(struct effective *e, enum setting_id id, const char *why)
{
	free(e->problem[id]);
	e->problem[id] = why != NULL ? strdup(why) : NULL;
	e->is_overridden[id] = why == NULL;
	return why == NULL || e->problem[id] != NULL;
}

/* Adds one value at a time. The memory limit is first, which a larger item size may need. The second
 * pass is for a value that needs a later one, such as a small memory limit. */
static bool
keep_usable(
    struct effective *e, const struct settings *own, const struct overrides *table, bool is_durable)
{
	char why[SETTINGS_ERROR_MAX];
	bool wanted[SETTING_COUNT];

	memcpy(wanted, e->is_overridden, sizeof(wanted));
	memset(e->is_overridden, 0, sizeof(wanted));
	for (unsigned i = 0; i < 2 * SETTING_COUNT; i++) {
		const enum setting_id id = i % SETTING_COUNT;

		if (!wanted[id] || e->is_overridden[id])
			continue;
		e->is_overridden[id] = true;
		if (!note_problem(e, id, is_usable(e, own, table, is_durable, why) ? NULL : why))
			return false;
	}
	return overlay(&e->settings, own, table, e->is_overridden, why);
}

static bool
is_on(const struct settings *s, enum setting_id id)
{
	return *(const bool *)((const char *)s + settings_row(id)->offset);
}

/* A node asks this of a saved value too: its owner may have added the restriction later. */
static bool
lifts_guard(const struct settings *own, enum setting_id id, const struct override *entry)
{
	char why[SETTINGS_ERROR_MAX];
	struct settings s;
	bool lifts;

	if (!override_is_guard(id) || entry->is_from_operator || is_on(own, id))
		return false;
	settings_init(&s);
	lifts = set_value(&s, id, entry->value, why) && is_on(&s, id);
	settings_fini(&s);
	return lifts;
}

/* Returns why a node with the checked options OWN ignores ENTRY whatever the other values are, or NULL. */
static const char *
objection_to(const struct settings *own, enum setting_id id, const struct override *entry)
{
	if (own->local_settings)
		return "the node runs with --local-settings";
	if (override_refusal(id) != NULL)
		return "this release allows no cluster-wide value for it";
	if (!lifts_guard(own, id, entry))
		return NULL;
	return own->peers != NULL || own->join != NULL ? ALLOWS_MORE
	    ", or give ringctl the cluster secret (--secret)"
						       : ALLOWS_MORE;
}

bool
effective_init(struct effective *e, const struct settings *own, const struct overrides *table)
{
	char why[SETTINGS_ERROR_MAX];
	struct override entry;
	bool good, is_durable;

	*e = (struct effective){0};
	settings_init(&e->settings);
	good = overlay(&e->settings, own, table, e->is_overridden, why);
	is_durable = e->settings.durable;
	for (struct slice rest = overrides_text(table); good && overrides_next(&rest, &entry);) {
		const enum setting_id id = named_option_find(entry.name);

		if (id == SETTING_COUNT || (own->witness && (rules[id].flags & STORAGE)))
			continue;
		good = note_problem(e, id, objection_to(&e->settings, id, &entry));
	}
	return good &&
	    (table->len == 0 || is_usable(e, own, table, is_durable, why) ||
		keep_usable(e, own, table, is_durable));
}

void
effective_fini(struct effective *e)
{
	settings_fini(&e->settings);
	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		free(e->problem[id]);
		e->problem[id] = NULL;
	}
}
