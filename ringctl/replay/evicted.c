/* ringctl/replay/evicted.c: see evicted.h. */
#include "ringctl/replay/evicted.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "cluster/eviction_report.h"
#include "cluster/key_encode.h"
#include "ringctl/import/at_start.h"

#define TABLE_BYTES ((size_t)64 << 20)
#define SLOT_BYTES  16u /* and as many for the filter */
#define FRESH_BYTES ((size_t)64 << 10)
#define FLUSH_SALT  UINT64_C(0x9e3779b97f4a7c15)
#define LOST        (DEADLINE_UNKNOWN + 1)

struct evicted {
	uint64_t offset;                 /* of the next report */
	uint32_t flushes[KEY_DATABASES]; /* each one gives the keys of its database new hashes */
	struct expiries lost;            /* LOST, or DEADLINE_UNKNOWN for a key that may be */
	bool has_lost;
	uint64_t dropped;
	struct doubts needed; /* lost keys that the server may not evict */

	/* Of the present batch. */
	struct key_filter fresh; /* evicted keys */
	struct doubts partial;   /* lost keys that it has written */
};

struct evicted *
evicted_new(void)
{
	struct evicted *e;

	if (at_start() == NULL)
		return NULL;
	e = allocated(calloc(1, sizeof(*e)));
	(void)allocated(expiries_init(&e->lost, at_start_fit(TABLE_BYTES) / SLOT_BYTES) ? e : NULL);
	(void)allocated(key_filter_init(&e->fresh, FRESH_BYTES) ? e : NULL);
	return e;
}

void
evicted_free(struct evicted **e)
{
	if (*e == NULL)
		return;
	expiries_fini(&(*e)->lost);
	key_filter_fini(&(*e)->fresh);
	doubts_fini(&(*e)->needed);
	doubts_fini(&(*e)->partial);
	free(*e);
	*e = NULL;
}

static uint64_t
hash_of_report(const struct evicted *e, uint64_t report)
{
	return (report + e->flushes[eviction_report_db(report)] * FLUSH_SALT) | UINT64_C(1) << 31;
}

/* A key that is too long is in no store. */
static uint64_t
hash_of(const struct evicted *e, const struct evicted_key *k)
{
	const struct slice key = slice_of(k->key.ptr, k->key.len <= KEY_BYTES_MAX ? k->key.len : 0);
	char name[KEY_NAME_MAX];

	return hash_of_report(e, eviction_report(key_encode(name, k->db, key)));
}

static void
mark(struct evicted *e, uint64_t hash)
{
	expiries_set(&e->lost, hash, (struct deadline){.at = LOST});
	e->has_lost = true;
}

void
evicted_begin_batch(struct evicted *e)
{
	uint64_t reports[512];
	ssize_t n;

	if (e->has_lost)
		memset(e->fresh.bits, 0, FRESH_BYTES);
	while ((n = pread(EVICTION_REPORT_FD, reports, sizeof(reports), (off_t)e->offset)) >=
	    (ssize_t)sizeof(reports[0])) {
		for (size_t i = 0; i < (size_t)n / sizeof(reports[0]); i++) {
			mark(e, hash_of_report(e, reports[i]));
			key_filter_add(&e->fresh, hash_of_report(e, reports[i]));
			e->offset += sizeof(reports[0]);
		}
		(void)fallocate(EVICTION_REPORT_FD, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0,
		    (off_t)e->offset);
	}
	if (n < 0)
		die(STATUS_REFUSED, "cannot read the server's evictions: %s", strerror(errno));
}

bool
evicted_is_lost(const struct evicted *e, const struct evicted_key *k)
{
	if (!e->has_lost)
		return false;
	if (doubts_find(&e->partial, k->db, k->key) != NULL ||
	    doubts_find(&e->needed, k->db, k->key) != NULL)
		return true;
	if (at_start()->eviction == EVICTS_EXPIRING && k->before == DEADLINE_NONE)
		return false;
	return expiries_get(&e->lost, hash_of(e, k)).at != DEADLINE_NONE;
}

bool
evicted_excuses(const char *error)
{
	return at_start()->eviction != EVICTS_NONE &&
	    slice_has_prefix(slice_of_string(error), "OOM ");
}

void
evicted_lose(struct evicted *e, const struct evicted_key *k)
{
	const uint64_t hash = hash_of(e, k), state = expiries_get(&e->lost, hash).at;
	const bool expires =
	    k->after > DEADLINE_UNKNOWN || (k->after == DEADLINE_UNKNOWN && state == LOST);

	e->dropped += state == DEADLINE_NONE;
	mark(e, hash);
	(void)doubts_add(&e->partial, k->db, k->key, "");
	if (at_start()->eviction == EVICTS_ANY ||
	    (expires && *spared_keys_count(&at_start()->spared, k->key) < SPARED_LASTING))
		doubts_remove(&e->needed, k->db, k->key);
	else
		(void)doubts_add(&e->needed, k->db, k->key, "OOM ");
}

void
evicted_replace(struct evicted *e, const struct evicted_key *k)
{
	uint64_t hash;

	if (!e->has_lost)
		return;
	doubts_remove(&e->partial, k->db, k->key);
	doubts_remove(&e->needed, k->db, k->key);
	if (!key_filter_has(&e->fresh, hash = hash_of(e, k)))
		expiries_set(&e->lost, hash, (struct deadline){0});
}

void
evicted_end_batch(struct evicted *e, struct target *t)
{
	struct session_reply reply;

	for (size_t i = 0; i < e->partial.capacity; i++) {
		const struct doubt *d = e->partial.slots[i];

		if (d == NULL)
			continue;
		target_encode_select(&t->session.output, d->db);
		buffer_put_command(
		    &t->session.output, (struct slice[]){SLICE_LITERAL("DEL"), d->key}, 2);
	}
	for (size_t i = 0; i < 2 * e->partial.count; i++)
		if (!target_read(t, &reply) || reply.type == '-')
			die(STATUS_REFUSED, "cannot delete the rest of an evicted key");
	if (e->partial.has_overflowed || e->needed.has_overflowed)
		die(STATUS_REFUSED, "too many keys depend on evicted ones; raise maxmemory");
	doubts_fini(&e->partial);
}

static bool
is_in(void *db, const struct doubt *doubt)
{
	return doubt->db == *(const unsigned *)db;
}

void
evicted_flush(struct evicted *e, unsigned db)
{
	evicted_begin_batch(e);
	doubts_remove_if(&e->needed, is_in, &db);
	e->flushes[db]++;
}

uint64_t
evicted_conclude(struct evicted *e, struct doubts *doubts)
{
	for (size_t i = 0; i < e->needed.capacity; i++) {
		const struct doubt *d = e->needed.slots[i];

		if (d != NULL)
			(void)doubts_add(doubts, d->db, d->key, d->why);
	}
	return e->dropped;
}
