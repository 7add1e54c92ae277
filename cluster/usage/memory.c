/* cluster/usage/memory.c: merges the nodes' `stats memory`. Nodes sample independently, and each
 * key has one primary, so estimates and variances add up. */
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/number.h"
#include "base/printable.h"
#include "cluster/usage/usage.h"
#include "proto/escape.h"

/* With more groups than this, small ones are folded: those with an id, and then all. */
#define ID_GROUPS_MAX 10u
#define GROUPS_MAX    100u
#define FOLD_PARTS    200u

#define TYPES_MAX  16u
#define NUMBER_MAX 0x1p53 /* JSON readers take integers up to here */
#define TEXT_MAX   (USAGE_PREFIX_MAX + USAGE_NAME_MAX)

static_assert(TEXT_MAX >= KEY_NAME_MAX, "a key fits too");

const struct usage_ttl usage_ttls[USAGE_TTLS] = {
    {"none", "no TTL", 0},
    {"1m", "up to 1 minute", 60},
    {"10m", "up to 10 minutes", 600},
    {"1h", "up to 1 hour", 3600},
    {"1d", "up to 1 day", 86400},
    {"7d", "up to 7 days", 7 * 86400},
    {"30d", "up to 30 days", 30 * 86400},
    {"longer", "over 30 days", UINT32_MAX},
};

/* The lines that are simply added up. */
static const char *const sum_names[] = {"sampled", "replica_items", "replica_bytes",
    "expired_items", "expired_bytes", "internal_items", "internal_bytes", "stored_items",
    "stored_bytes", "memory_used", "memory_limit"};

#define SUMS (sizeof(sum_names) / sizeof(sum_names[0]))

struct big_key {
	struct slice node, key, type; /* KEY is escaped */
	double bytes;
};

struct merge {
	double sums[SUMS], sure_bytes;
	bool shows_names, has_names; /* HAS_NAMES: no node has left them out */
	char delimiter;
	struct usage_amount total, databases[KEY_DATABASES], ttls[USAGE_TTLS];
	struct usage_groups types, prefixes;
	unsigned key_count;
	struct big_key keys[USAGE_KEYS + 1];
};

const char *
usage_argument(char text[USAGE_ARGUMENT_MAX], struct slice prefix)
{
	ASSERT(prefix.len <= USAGE_PREFIX_MAX);
	*escape_key(text, prefix) = '\0';
	return text;
}

/* ---------------------------------------------------------------- reading */

/* Takes the next word off VALUE. 0 if it is no number. */
static double
take_number(struct slice *value)
{
	uint64_t number;

	return number_parse_u64(slice_take_until(value, ' '), &number) ? (double)number : 0;
}

static struct usage_amount
amount_of(struct slice value)
{
	struct usage_amount a;

	a.items = take_number(&value);
	a.bytes = take_number(&value);
	a.items_variance = pow(take_number(&value) / USAGE_CONFIDENCE, 2);
	a.bytes_variance = pow(take_number(&value) / USAGE_CONFIDENCE, 2);
	return a;
}

static void
add_key(struct merge *m, struct usage_line line)
{
	struct big_key key = {.node = line.node, .bytes = take_number(&line.value)};
	unsigned place = m->key_count;

	key.type = slice_take_until(&line.value, ' ');
	key.key = line.value;
	if (key.type.len > USAGE_NAME_MAX)
		return;
	for (; place > 0 && m->keys[place - 1].bytes < key.bytes; place--)
		m->keys[place] = m->keys[place - 1];
	m->keys[place] = key;
	m->key_count += m->key_count < USAGE_KEYS;
}

/* Adds a line "<kind>:<label> <amount>". */
static void
add_row(struct merge *m, struct slice kind, struct slice label, struct slice value)
{
	const struct usage_amount amount = amount_of(value);
	char text[USAGE_NAME_MAX];
	const struct slice name = {text, unescape_key(text, sizeof(text), label)};
	uint32_t db;

	if (slice_is(kind, "type"))
		usage_groups_add(&m->types, name, &amount);
	if (slice_is(kind, "prefix") && m->shows_names)
		usage_groups_add(&m->prefixes, name, &amount);
	if (slice_is(kind, "db") && number_parse_u32(name, &db) && db < KEY_DATABASES)
		usage_amount_add(&m->databases[db], &amount);
	for (unsigned i = 0; i < USAGE_TTLS && slice_is(kind, "ttl"); i++)
		if (slice_is(name, usage_ttls[i].name))
			usage_amount_add(&m->ttls[i], &amount);
}

static void
add_line(struct merge *m, struct usage_line line)
{
	const struct slice kind = slice_take_until(&line.name, ':');

	for (size_t i = 0; i < SUMS; i++)
		if (slice_is(kind, sum_names[i]))
			m->sums[i] += take_number(&line.value);
	if (slice_is(kind, "keys_complete_above")) {
		m->sure_bytes = fmax(m->sure_bytes, take_number(&line.value));
	} else if (slice_is(kind, "names")) {
		m->has_names &= slice_is(line.value, "1");
	} else if (slice_is(kind, "delimiter")) {
		(void)unescape_key(&m->delimiter, 1, line.value);
	} else if (slice_is(kind, "total")) {
		const struct usage_amount amount = amount_of(line.value);

		usage_amount_add(&m->total, &amount);
	} else if (slice_is(kind, "key") && m->shows_names) {
		add_key(m, line);
	} else {
		add_row(m, kind, line.name, line.value);
	}
}

/* ---------------------------------------------------------------- folding */

static bool
has_too_many(const struct usage_groups *g, enum usage_width width, char delimiter)
{
	unsigned with_id = 0;

	for (uint32_t i = 0; i < g->count && width == USAGE_IDS; i++) {
		const struct slice name = usage_group_name(g, &g->rows[i]);
		const struct usage_name wider = usage_name_widen(name, width, delimiter);

		with_id += !slice_equal(name, slice_of(wider.text, wider.len));
	}
	return with_id > ID_GROUPS_MAX || g->count > GROUPS_MAX;
}

static bool
fold_prefixes(struct merge *m)
{
	struct usage_fold how = {USAGE_IDS, m->delimiter, m->total, FOLD_PARTS};
	bool good = !m->prefixes.names.failed;

	for (; good && how.width <= USAGE_ALL; how.width++) {
		struct usage_groups folded;

		if (!has_too_many(&m->prefixes, how.width, m->delimiter))
			continue;
		good = usage_groups_init(&folded, m->prefixes.count, m->prefixes.seed);
		for (uint32_t row = 0; good && row < m->prefixes.count; row++)
			usage_groups_fold(&m->prefixes, row, &how, &folded);
		usage_groups_fini(&m->prefixes);
		m->prefixes = folded;
		good = good && !folded.names.failed;
	}
	return good;
}

/* ---------------------------------------------------------------- writing */

static void
put_whole(struct json *j, const char *name, double value)
{
	json_put_number(j, name, (uint64_t)fmin(round(value), NUMBER_MAX));
}

static void
put_amount(struct json *j, const struct usage_amount *a)
{
	put_whole(j, "items", a->items);
	put_whole(j, "bytes", a->bytes);
	put_whole(j, "items_error", USAGE_CONFIDENCE * sqrt(a->items_variance));
	put_whole(j, "bytes_error", USAGE_CONFIDENCE * sqrt(a->bytes_variance));
}

static void
put_prefix(struct json *j, struct slice base, struct slice name)
{
	char bytes[TEXT_MAX], text[PRINTABLE_MAX(TEXT_MAX)];
	const struct slice prefix = {bytes, base.len + name.len};

	ASSERT(prefix.len <= sizeof(bytes));
	memcpy(mempcpy(bytes, base.ptr, base.len), name.ptr, name.len);
	json_put_string(j, "prefix", slice_of(text, (size_t)(escape_key(text, prefix) - text)));
	json_put_string(j, "prefix_text", printable_write(text, prefix));
}

static int
by_bytes(const void *a, const void *b)
{
	const struct usage_group *x = a, *y = b;

	if (x->amount.bytes < y->amount.bytes || x->amount.bytes > y->amount.bytes)
		return x->amount.bytes < y->amount.bytes ? 1 : -1;
	return (x->name_at > y->name_at) - (x->name_at < y->name_at);
}

/* Writes the groups of G, the largest first. Nothing can be added to G afterwards. */
static void
put_groups(struct json *j, const struct merge *m, struct usage_groups *g, struct slice base)
{
	char text[PRINTABLE_MAX(USAGE_NAME_MAX)];

	qsort(g->rows, g->count, sizeof(g->rows[0]), by_bytes);
	json_open(j, g == &m->types ? "types" : "prefixes", '[');
	for (const struct usage_group *row = g->rows; row < g->rows + g->count; row++) {
		const struct slice name = usage_group_name(g, row);

		json_open(j, NULL, '{');
		if (g == &m->types) {
			json_put_string(j, "type", printable_write(text, name));
		} else {
			put_prefix(j, base, name);
			json_put_flag(j, "has_more",
			    name.len > 0 && name.ptr[name.len - 1] == m->delimiter &&
				base.len + name.len <= USAGE_PREFIX_MAX);
		}
		put_amount(j, &row->amount);
		json_close(j, '}');
	}
	json_close(j, ']');
}

static void
put_databases_and_ttls(struct json *j, const struct merge *m)
{
	json_open(j, "databases", '[');
	for (unsigned db = 0; db < KEY_DATABASES; db++) {
		if (m->databases[db].items <= 0)
			continue;
		json_open(j, NULL, '{');
		json_put_number(j, "database", db);
		put_amount(j, &m->databases[db]);
		json_close(j, '}');
	}
	json_close(j, ']');
	json_open(j, "ttls", '[');
	for (unsigned i = 0; i < USAGE_TTLS; i++) {
		if (m->ttls[i].items <= 0)
			continue;
		json_open(j, NULL, '{');
		json_put_string(j, "ttl", slice_of_string(usage_ttls[i].name));
		json_put_string(j, "ttl_text", slice_of_string(usage_ttls[i].text));
		put_amount(j, &m->ttls[i]);
		json_close(j, '}');
	}
	json_close(j, ']');
}

/* A long key is shown by its head. */
static void
put_key(struct json *j, const struct big_key *big)
{
	char name[KEY_NAME_MAX], text[PRINTABLE_MAX(KEY_NAME_MAX) + 3];
	const struct key_parts key =
	    key_name_parse(slice_of(name, unescape_key(name, sizeof(name), big->key)));
	size_t len = (size_t)(escape_key(text, key.head) - text);

	json_open(j, NULL, '{');
	json_put_string(j, "key", slice_of(text, len));
	len = printable_write(text, key.head).len;
	memset(text + len, '.', 3);
	json_put_string(j, "key_text", slice_of(text, len + (key.tail_len > 0 ? 3 : 0)));
	json_put_number(j, "database", key.db);
	json_put_string(j, "type", printable_write(text, big->type));
	put_whole(j, "bytes", big->bytes);
	json_put_string(j, "node", big->node);
	json_close(j, '}');
}

static void
put_merge(struct json *j, struct merge *m, struct slice prefix)
{
	put_prefix(j, prefix, SLICE_LITERAL(""));
	put_amount(j, &m->total);
	json_put_flag(j, "exact", m->sure_bytes <= 0);
	json_put_flag(j, "names", m->shows_names && m->has_names);
	for (size_t i = 0; i < SUMS; i++)
		put_whole(j, sum_names[i], m->sums[i]);
	put_groups(j, m, &m->types, SLICE_LITERAL(""));
	put_databases_and_ttls(j, m);
	put_groups(j, m, &m->prefixes, usage_prefix_base(prefix, m->delimiter));
	json_open(j, "keys", '[');
	for (unsigned i = 0; i < m->key_count; i++)
		put_key(j, &m->keys[i]);
	json_close(j, ']');
	put_whole(j, "keys_complete_above", m->sure_bytes);
}

bool
usage_write_memory(FILE *out, struct slice answers, struct slice prefix, bool shows_names)
{
	struct merge m = {.shows_names = shows_names, .has_names = true, .delimiter = ':'};
	const uint64_t seed = XXH3_64bits(answers.ptr, answers.len);
	struct usage_line line = {.node = SLICE_LITERAL("")};
	struct json j = {out, false};
	uint32_t lines = 0;
	bool good;

	ASSERT(prefix.len <= USAGE_PREFIX_MAX);
	for (struct slice rest = answers; lines < (1u << 20) && usage_next_line(&rest, &line);)
		lines++;
	good = usage_groups_init(&m.types, TYPES_MAX, seed) &&
	    usage_groups_init(&m.prefixes, lines, seed);
	line.node = SLICE_LITERAL("");
	for (struct slice rest = answers; good && usage_next_line(&rest, &line);)
		add_line(&m, line);
	good = good && !m.types.names.failed && fold_prefixes(&m);
	if (good) {
		json_open(&j, NULL, '{');
		put_merge(&j, &m, prefix);
		usage_put_missing(&j, answers);
		json_close(&j, '}');
		(void)fputc('\n', out);
	}
	usage_groups_fini(&m.types);
	usage_groups_fini(&m.prefixes);
	return good;
}
