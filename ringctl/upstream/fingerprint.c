/* ringctl/upstream/fingerprint.c: see fingerprint.h. */
#include "ringctl/upstream/fingerprint.h"

#include <inttypes.h>
#include <stdio.h>
#include <xxhash.h>

#include "proto/resp/rdb.h"
#include "server/resp/hll/hll.h"

/* If a field expires between the readings of a hash, only those that live this long are compared. */
#define LASTING_MS UINT64_C(3600000)

/* ---------------------------------------------------------------- digests */

static uint64_t
mix(uint64_t seed, struct slice bytes)
{
	return XXH3_64bits_withSeed(bytes.ptr, bytes.len, seed);
}

static uint64_t
mix_numbers(uint64_t seed, uint64_t a, uint64_t b)
{
	const uint64_t numbers[] = {a, b};

	return XXH3_64bits_withSeed(numbers, sizeof(numbers), seed);
}

/* A HyperLogLog is sparse or dense, and PFCOUNT writes its result into it. */
static uint64_t
digest_string(struct slice value)
{
	if (hll_encoding_of(value.ptr, value.len) != HLL_FOREIGN) {
		uint8_t registers[HLL_REGISTERS] = {0};

		if (hll_unite(registers, value))
			return XXH3_64bits_withSeed(registers, sizeof(registers), 1);
	}
	return mix(0, value);
}

/* Some encodings do not keep the sign of a score of 0. */
static uint64_t
digest_member(const struct rdb_event *e, uint64_t seed)
{
	uint64_t score = 0;

	memcpy(&score, &e->n.score, sizeof(score));
	return mix(mix(mix_numbers(seed, score << 1 == 0 ? 0 : score, 0), e->name), e->value);
}

static void
add_member(struct fingerprint *f, const struct rdb_event *e, uint64_t cutoff_ms)
{
	const uint64_t deadline = (uint64_t)e->n.time_ms;
	const uint64_t digest = digest_member(e, f->type == FINGERPRINT_LIST ? f->members : 0);

	if (deadline != 0 && deadline <= cutoff_ms)
		return;
	f->members++;
	f->value += digest;
	if (deadline == 0) {
		f->lasting += digest;
		return;
	}
	f->details += mix_numbers(digest, deadline, 0);
	if (deadline > cutoff_ms + LASTING_MS)
		f->lasting += mix_numbers(digest, deadline, 0);
	if (f->first_deadline_ms == 0 || deadline < f->first_deadline_ms)
		f->first_deadline_ms = deadline;
	if (deadline > f->last_deadline_ms)
		f->last_deadline_ms = deadline;
}

/* The digests of the names that the next events of a stream belong to. */
struct owners {
	uint64_t group, consumer;
};

static void
add_to_stream(struct fingerprint *f, const struct rdb_event *e, struct owners *owners)
{
	const struct rdb_id id = e->n.id;

	if (e->kind == RDB_FIELD) {
		f->value = mix(mix(f->value, e->name), e->value);
	} else if (e->kind == RDB_MESSAGE || e->kind == RDB_META) {
		f->value = mix_numbers(f->value + e->kind, id.ms, id.seq);
		f->members += e->kind == RDB_MESSAGE;
	} else if (e->kind == RDB_GROUP) {
		owners->group = mix(RDB_GROUP, e->name);
		f->details += mix_numbers(owners->group, id.ms, id.seq);
	} else if (e->kind == RDB_PENDING) {
		const uint64_t entry = mix_numbers(owners->group + 1, id.ms, id.seq);

		f->details += entry;
		f->deliveries += mix_numbers(entry, e->n.count, 0);
	} else if (e->kind == RDB_CONSUMER) {
		/* It counts only through its entries: Redis does not replicate one that only polls. */
		owners->consumer = mix(owners->group + 2, e->name);
	} else if (e->kind == RDB_OWNED) {
		f->details += mix_numbers(owners->consumer, id.ms, id.seq);
	}
}

static size_t
digest_object(struct fingerprint *f, struct slice object, uint64_t cutoff_ms)
{
	struct rdb_reader r = {.string_max = IMPORT_VALUE_MAX};
	struct owners owners = {0};
	enum rdb_status status;
	struct rdb_event e;
	size_t largest = 0;

	while ((status = rdb_next(&r, &object, &e)) == RDB_OK) {
		f->type = (uint8_t)(FINGERPRINT_HASH + r.family - RDB_HASH);
		if (e.kind == RDB_MEMBER)
			add_member(f, &e, cutoff_ms);
		else
			add_to_stream(f, &e, &owners);
		largest = e.name.len + e.value.len > largest ? e.name.len + e.value.len : largest;
	}
	rdb_reader_fini(&r);
	if (status != RDB_END || object.len > 0)
		*f = (struct fingerprint){.type = FINGERPRINT_UNREADABLE};
	else if (f->members == 0 && f->type != FINGERPRINT_STREAM)
		*f = (struct fingerprint){.type = FINGERPRINT_ABSENT};
	return largest;
}

size_t
fingerprint_init(struct fingerprint *f, const struct import_item *item, uint64_t cutoff_ms)
{
	*f = (struct fingerprint){.type = FINGERPRINT_STRING,
	    .expires_ms = item->expires_ms,
	    .size = item->value.len < UINT32_MAX ? (uint32_t)item->value.len : UINT32_MAX,
	    .flags = item->flags,
	    .has_flags = !item->is_redis,
	    .expiry_is_limit = item->has_ttl};
	if (item->is_structure)
		return digest_object(f, item->value, cutoff_ms);
	f->value = digest_string(item->value);
	return item->value.len;
}

/* ---------------------------------------------------------------- comparing */

static bool
is_gone(const struct fingerprint *f, uint64_t by_ms)
{
	return f->type == FINGERPRINT_ABSENT || (f->expires_ms != 0 && f->expires_ms <= by_ms) ||
	    (f->last_deadline_ms != 0 && f->last_deadline_ms <= by_ms && f->lasting == 0);
}

static bool
has_expired_field(const struct fingerprint *f, uint64_t now_ms)
{
	return f->first_deadline_ms != 0 && f->first_deadline_ms <= now_ms;
}

enum difference
fingerprint_compare_content(
    const struct fingerprint *source, const struct fingerprint *cluster, uint64_t now_ms)
{
	if (source->type != cluster->type)
		return DIFFERENCE_TYPE;
	if (source->lasting == cluster->lasting &&
	    (has_expired_field(source, now_ms) || has_expired_field(cluster, now_ms)))
		return DIFFERENCE_NONE;
	if (source->value != cluster->value)
		return DIFFERENCE_VALUE;
	if (source->details != cluster->details)
		return source->type == FINGERPRINT_HASH ? DIFFERENCE_FIELD_EXPIRY
							: DIFFERENCE_GROUPS;
	return source->has_flags && source->flags != cluster->flags ? DIFFERENCE_FLAGS
								    : DIFFERENCE_NONE;
}

/* Whether one side has an expiry beyond January 2038, which the protocol of memcached cannot hold. */
static bool
is_beyond_memcached(uint64_t ours, uint64_t theirs, const struct tolerance *t)
{
	const uint64_t last_ms = INT32_MAX * UINT64_C(1000);
	const uint64_t earlier = ours < theirs ? ours : theirs;

	return earlier + t->expiry_ms >= last_ms && earlier <= last_ms + t->expiry_ms;
}

static bool
expire_alike(const struct fingerprint *source, const struct fingerprint *cluster,
    const struct tolerance *t, uint64_t now_ms)
{
	const uint64_t ours = cluster->expires_ms, theirs = source->expires_ms;

	if (ours == 0)
		return theirs == 0;
	if (theirs != 0 && is_beyond_memcached(ours, theirs, t))
		return true;
	if (theirs != 0 && ours > theirs + t->expiry_ms)
		return false;
	if (t->max_ttl_ms > 0 && ours <= now_ms + t->max_ttl_ms + t->expiry_ms)
		return true;
	return theirs != 0 && (source->expiry_is_limit || theirs <= ours + t->expiry_ms);
}

enum difference
fingerprint_compare(const struct fingerprint *source, const struct fingerprint *cluster,
    const struct tolerance *tolerance, uint64_t now_ms)
{
	const uint64_t soon = now_ms + tolerance->expiry_ms;
	enum difference found;

	if (source->type == FINGERPRINT_UNREADABLE || cluster->type == FINGERPRINT_UNREADABLE)
		return DIFFERENCE_UNREADABLE;
	if (is_gone(source, now_ms) || is_gone(cluster, now_ms))
		return !is_gone(source, soon) ? DIFFERENCE_MISSING
		    : !is_gone(cluster, soon) ? DIFFERENCE_EXTRA
					      : DIFFERENCE_NONE;
	if ((found = fingerprint_compare_content(source, cluster, now_ms)) != DIFFERENCE_NONE)
		return found;
	return expire_alike(source, cluster, tolerance, now_ms) ? DIFFERENCE_NONE
								: DIFFERENCE_EXPIRY;
}

const char *
fingerprint_describe(char text[FINGERPRINT_TEXT_MAX], const struct fingerprint *f,
    enum difference kind, uint64_t now_ms)
{
	static const char *const types[] = {"absent", "unreadable", "string",
	    "library of functions", "hash", "set", "list", "zset", "stream"};
	const bool is_structure = f->type >= FINGERPRINT_HASH;
	const uint64_t count = is_structure ? f->members : f->size;

	if (f->type == FINGERPRINT_UNREADABLE || is_gone(f, now_ms))
		(void)snprintf(
		    text, FINGERPRINT_TEXT_MAX, "%s", types[f->type == FINGERPRINT_UNREADABLE]);
	else if (kind == DIFFERENCE_FLAGS)
		(void)snprintf(text, FINGERPRINT_TEXT_MAX, "flags %" PRIu32, f->flags);
	else if (kind == DIFFERENCE_EXPIRY && f->expires_ms == 0)
		(void)snprintf(text, FINGERPRINT_TEXT_MAX, "no TTL");
	else if (kind == DIFFERENCE_EXPIRY)
		(void)snprintf(text, FINGERPRINT_TEXT_MAX, "TTL %" PRIu64 " s",
		    (f->expires_ms - now_ms + 999) / 1000);
	else
		(void)snprintf(text, FINGERPRINT_TEXT_MAX, "%s, %" PRIu64 " %s%s", types[f->type],
		    count, is_structure ? "element" : "byte", count == 1 ? "" : "s");
	return text;
}
