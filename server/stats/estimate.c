/* server/stats/estimate.c: see estimate.h. */
#include "server/stats/estimate.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/usage/usage.h"
#include "proto/escape.h"
#include "server/core/objects.h"
#include "server/core/server.h"
#include "server/settings/settings.h"
#include "slab/sampling/census.h"

#define SAMPLE_KEYS   100000u
#define SAMPLE_PROBES 32768u

/* Small groups are folded while there are more than this. See usage_fold.parts. */
#define GROUPS_MAX 512u
#define FOLD_ROWS  2048u /* in one slice */

/* A total that is further from its estimate, in standard deviations, has changed meanwhile. */
#define CHANCE_MAX 6

struct big_key {
	uint64_t bytes;
	uint8_t type, len;
	char name[STORE_KEY_MAX];
};

struct estimate {
	const struct server *server;
	struct slice prefix; /* in PREFIX_BYTES */
	char prefix_bytes[USAGE_PREFIX_MAX];
	uint32_t now;

	struct store_census *census; /* NULL after its last step */
	uint64_t sampled, sure_bytes;
	struct store_stats store; /* at that step */

	/* ALL is every item but replicas; TOTAL and what follows are the keys with the prefix. */
	struct usage_amount all, expired, internal;
	struct usage_amount total, types[STORE_TYPES], databases[KEY_DATABASES], ttls[USAGE_TTLS];
	struct usage_groups groups;
	unsigned key_count;
	struct big_key keys[USAGE_KEYS]; /* the largest first */

	/* The rows of GROUPS before NEXT_ROW are in FOLDED. */
	struct usage_groups folded;
	enum usage_width width;
	uint32_t next_row;
	bool has_failed;
};

struct estimate *
estimate_new(const struct server *server, struct slice prefix, uint64_t seed)
{
	const struct store_census_size size = {SAMPLE_KEYS, SAMPLE_PROBES};
	struct estimate *e = calloc(1, sizeof(*e));
	uint64_t items;

	ASSERT(prefix.len <= USAGE_PREFIX_MAX);
	if (e == NULL)
		return NULL;
	e->server = server;
	e->prefix = slice_of(memcpy(e->prefix_bytes, prefix.ptr, prefix.len), prefix.len);
	e->now = store_clock(server->store);
	store_stats(server->store, &e->store);
	items = e->store.items < SAMPLE_KEYS ? e->store.items : SAMPLE_KEYS;
	e->census = store_census_new(server->store, size, seed);
	if (e->census == NULL ||
	    !usage_groups_init(&e->groups, (uint32_t)(items + items / 2) + GROUPS_MAX, seed))
		estimate_free(&e);
	return e;
}

void
estimate_free(struct estimate **estimate)
{
	struct estimate *e = *estimate;

	*estimate = NULL;
	if (e == NULL)
		return;
	store_census_free(&e->census);
	usage_groups_fini(&e->groups);
	usage_groups_fini(&e->folded);
	free(e);
}

/* ---------------------------------------------------------------- counting */

static unsigned
ttl_range(uint32_t exptime, uint32_t now)
{
	unsigned range = 1;

	if (exptime == 0)
		return 0;
	while (exptime > now && exptime - now > usage_ttls[range].seconds)
		range++;
	return range;
}

/* The name decides between equal sizes, so that the list does not change from call to call. */
static bool
ranks_above(const struct store_census_item *item, const struct big_key *key)
{
	int order;

	if (item->bytes != key->bytes)
		return item->bytes > key->bytes;
	order = memcmp(
	    item->name.ptr, key->name, item->name.len < key->len ? item->name.len : key->len);
	return order != 0 ? order < 0 : item->name.len < key->len;
}

static void
note_size(struct estimate *e, const struct store_census_item *item)
{
	struct big_key *key;

	if (e->key_count == USAGE_KEYS && !ranks_above(item, &e->keys[USAGE_KEYS - 1]))
		return;
	e->key_count += e->key_count < USAGE_KEYS;
	for (key = &e->keys[e->key_count - 1]; key > e->keys && ranks_above(item, key - 1); key--)
		*key = key[-1];
	key->bytes = item->bytes;
	key->type = item->type;
	key->len = (uint8_t)item->name.len;
	memcpy(key->name, item->name.ptr, item->name.len);
}

static void
count(void *estimate, const struct store_census_item *item)
{
	struct estimate *e = estimate;
	const double weight = 1 / item->probability, bytes = (double)item->bytes;
	const double variance = weight * (weight - 1);
	const struct usage_amount a = {weight, weight * bytes, variance, variance * bytes * bytes};
	const struct key_parts key = key_name_parse(item->name);
	struct usage_name name;

	usage_amount_add(&e->all, &a);
	if (item->is_dead || key_name_is_hidden(item->name)) {
		usage_amount_add(item->is_dead ? &e->expired : &e->internal, &a);
		return;
	}
	if (!usage_name_of(key, e->prefix, e->server->settings->prefix_delimiter, &name))
		return;
	e->sampled++;
	usage_amount_add(&e->total, &a);
	usage_amount_add(&e->types[item->type], &a);
	usage_amount_add(&e->databases[key.db], &a);
	usage_amount_add(&e->ttls[ttl_range(item->exptime, e->now)], &a);
	usage_groups_add(&e->groups, slice_of(name.text, name.len), &a);
	note_size(e, item);
}

static void
fold_some(struct estimate *e)
{
	const struct usage_fold how = {
	    e->width, e->server->settings->prefix_delimiter, e->total, GROUPS_MAX};

	if (e->next_row == 0 && !usage_groups_init(&e->folded, e->groups.count, e->groups.seed)) {
		e->has_failed = true;
		return;
	}
	for (unsigned i = 0; i < FOLD_ROWS && e->next_row < e->groups.count; i++)
		usage_groups_fold(&e->groups, e->next_row++, &how, &e->folded);
	if (e->next_row < e->groups.count)
		return;
	usage_groups_fini(&e->groups);
	e->groups = e->folded;
	e->folded = (struct usage_groups){0};
	e->next_row = 0;
	e->width++;
}

bool
estimate_step(struct estimate *e)
{
	if (e->census == NULL) {
		fold_some(e);
	} else if (!store_census_step(e->census, count, e)) {
		e->sure_bytes = store_census_sure_bytes(e->census);
		store_census_free(&e->census);
		store_stats(e->server->store, &e->store);
	}
	e->has_failed |= e->groups.names.failed;
	return !e->has_failed &&
	    (e->census != NULL || (e->groups.count > GROUPS_MAX && e->width <= USAGE_ALL));
}

/* ---------------------------------------------------------------- writing */

/* Corrects *VALUE, a part of the estimate ALL, whose true value is KNOWN. */
static void
correct(double *value, double *variance, double all, double all_variance, double known)
{
	double share;

	if (all_variance <= 0 || fabs(known - all) > CHANCE_MAX * sqrt(all_variance))
		return;
	share = fmin(*variance / all_variance, 1);
	*value = fmax(*value + share * (known - all), 0);
	*variance *= 1 - share;
}

static struct usage_amount
corrected(const struct estimate *e, struct usage_amount a)
{
	correct(&a.items, &a.items_variance, e->all.items, e->all.items_variance,
	    (double)e->store.items - (double)e->store.copies);
	correct(&a.bytes, &a.bytes_variance, e->all.bytes, e->all.bytes_variance,
	    (double)e->store.bytes - (double)e->store.copy_bytes);
	return a;
}

static uint64_t
whole(double value)
{
	return (uint64_t)round(value);
}

static void
write_number(struct buffer *out, const char *name, uint64_t value)
{
	buffer_printf(out, "%s %" PRIu64 "\n", name, value);
}

static void
write_escaped(struct buffer *out, struct slice bytes)
{
	char text[ESCAPED_MAX(STORE_KEY_MAX)];

	ASSERT(bytes.len <= STORE_KEY_MAX);
	buffer_append(out, slice_of(text, (size_t)(escape_key(text, bytes) - text)));
}

static void
write_row(const struct estimate *e, struct buffer *out, const char *kind, struct slice label,
    struct usage_amount a)
{
	if (a.items <= 0 && label.len > 0)
		return;
	a = corrected(e, a);
	buffer_append(out, slice_of_string(kind));
	write_escaped(out, label);
	buffer_printf(out, " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", whole(a.items),
	    whole(a.bytes), whole(USAGE_CONFIDENCE * sqrt(a.items_variance)),
	    whole(USAGE_CONFIDENCE * sqrt(a.bytes_variance)));
}

static const char *
type_name(const struct estimate *e, unsigned type)
{
	return type == STORE_STRING ? "string" : e->server->objects->type_name(type);
}

static void
write_sums(const struct estimate *e, struct buffer *out)
{
	const struct usage_amount expired = corrected(e, e->expired);

	write_number(out, USAGE_MEMORY_FIRST, e->sampled);
	write_number(out, "keys_complete_above", e->sure_bytes);
	write_number(out, "stored_items", e->store.items);
	write_number(out, "stored_bytes", e->store.bytes);
	write_number(out, "replica_items", e->store.copies);
	write_number(out, "replica_bytes", e->store.copy_bytes);
	/* After a flush, they are being freed while the census runs. */
	write_number(out, "expired_items", whole(fmin(expired.items, (double)e->store.items)));
	write_number(out, "expired_bytes", whole(fmin(expired.bytes, (double)e->store.bytes)));
	write_number(out, "internal_items", whole(corrected(e, e->internal).items));
	write_number(out, "internal_bytes", whole(corrected(e, e->internal).bytes));
	write_number(out, "memory_used", e->store.memory_used);
	write_number(out, "memory_limit", e->store.memory_limit);
}

static void
write_names(const struct estimate *e, struct buffer *out)
{
	buffer_append(out, SLICE_LITERAL("delimiter "));
	write_escaped(out, slice_of(&e->server->settings->prefix_delimiter, 1));
	buffer_append(out, SLICE_LITERAL("\n"));
	for (uint32_t i = 0; i < e->groups.count; i++)
		write_row(e, out, "prefix:", usage_group_name(&e->groups, &e->groups.rows[i]),
		    e->groups.rows[i].amount);
	for (unsigned i = 0; i < e->key_count; i++) {
		const struct big_key *key = &e->keys[i];

		buffer_printf(
		    out, "key:%u %" PRIu64 " %s ", i + 1, key->bytes, type_name(e, key->type));
		write_escaped(out, slice_of(key->name, key->len));
		buffer_append(out, SLICE_LITERAL("\n"));
	}
}

size_t
estimate_write(const struct estimate *e, struct buffer *out)
{
	char text[NUMBER_U64_MAX_LEN];
	size_t without_names;

	if (e->has_failed) {
		out->failed = true;
		return 0;
	}
	ASSERT(e->census == NULL && e->next_row == 0);
	write_sums(e, out);
	write_row(e, out, "total", SLICE_LITERAL(""), e->total);
	for (unsigned type = 0; type < STORE_TYPES; type++)
		if (e->types[type].items > 0)
			write_row(
			    e, out, "type:", slice_of_string(type_name(e, type)), e->types[type]);
	for (unsigned db = 0; db < KEY_DATABASES; db++)
		write_row(e, out,
		    "db:", slice_of(text, (size_t)(number_format_u64(text, db) - text)),
		    e->databases[db]);
	for (unsigned i = 0; i < USAGE_TTLS; i++)
		write_row(e, out, "ttl:", slice_of_string(usage_ttls[i].name), e->ttls[i]);
	without_names = out->len;
	write_names(e, out);
	return without_names;
}
