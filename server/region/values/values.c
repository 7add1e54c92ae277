/* server/region/values/values.c: the histories of keys: entries for clients' changes, and horizons. */
#include <stdlib.h>
#include <sys/random.h>

#include "base/log.h"
#include "cluster/arcs.h"
#include "server/command/missed.h"
#include "server/link/cluster.h"
#include "server/region/follow/follow.h"
#include "server/region/restart/resumed.h"
#include "server/region/values/impl.h"
#include "slab/sharing.h"

/* ---------------------------------------------------------------- histories */

static uint64_t
later(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

/* The acquire pairs with the release in make_table. */
static struct recent_changes *
table_of(const struct region *r)
{
	return load_acquire(&r->values->table);
}

/* The acquire pairs with the fence of values_raise_horizon in take_over: a void entry is below the horizon. */
static struct key_history
history_at(const struct values_pool *pool, const struct recent_place *place)
{
	struct key_history h = {0};

	if (place->stamp.time > load_acquire(&pool->void_until)) /* RULE(FORGET_ENTRIES) */
		h.stamp = place->stamp;
	h.horizon = later(place->horizon, load_relaxed(&pool->horizon));
	return h;
}

struct key_history
key_history_of(struct region *r, unsigned slot, uint64_t hash)
{
	struct recent_changes *table = table_of(r);
	struct recent_place place;

	if (table == NULL)
		return (struct key_history){.horizon = REGION_NEVER};
	recent_enter(table, hash, &place);
	recent_leave(&place, NULL);
	return history_at(&r->values->pools[slot], &place);
}

void
key_history_prefetch(struct region *r, uint64_t hash)
{
	const struct recent_changes *table = table_of(r);

	if (table != NULL)
		recent_changes_prefetch(table, hash);
}

void
key_history_note(struct region *r, uint64_t hash, const struct region_stamp *stamp)
{
	struct recent_changes *table = table_of(r);
	struct recent_place place;

	if (table == NULL)
		return;
	recent_enter(table, hash, &place);
	recent_leave(&place, stamp);
}

/* ---------------------------------------------------------------- clients' changes */

/* The bucket arrives in the cache while the log is written. */
static void
note_change(struct region *r, unsigned slot, enum region_kind kind, const struct store_key *key,
    bool is_edit)
{
	const uint64_t author = load_relaxed(&r->values->pools[slot].author);
	struct region_stamp stamp;
	uint64_t time;

	key_history_prefetch(r, key->hash);
	time = region_log_change(r, slot, kind, key);
	if (is_edit) {
		const struct key_history h = key_history_of(r, slot, key->hash);

		stamp = region_stamp_edit(
		    time, author, key_history_entry(&h), follow_checkpoint(r, slot));
	} else {
		stamp = region_stamp_write(time, author);
	}
	key_history_note(r, key->hash, &stamp);
}

static void
note_expiry(struct region *r, unsigned slot, const struct store_mutation *m)
{
	const uint64_t before = store_intent.expiry_before, after = store_view_expiry(m->view);

	if (after == before || view_is_provisional(m->view))
		return;
	if (after == 0 || (before != 0 && after > before))
		(void)region_log_change(r, slot, REGION_TOUCH, m->key);
	else
		note_change(r, slot, REGION_WRITE, m->key, true);
}

/* No value remains after a delete, so even one that removes a last field builds on nothing. An invalidated
 * value does remain. */
void
values_observe(struct region *r, unsigned slot, const struct store_mutation *m)
{
	if (m->event == STORE_EVENT_DELETE) {
		note_change(r, slot, REGION_DELETE, m->key, false);
	} else if (m->event == STORE_EVENT_MARK) {
		if ((m->view->marks & (STORE_STALE | STORE_WON)) == STORE_STALE)
			note_change(r, slot, REGION_DELETE, m->key, true);
	} else if (store_intent.only_expiry) {
		note_expiry(r, slot, m);
	} else if (!m->created || !view_is_provisional(m->view)) {
		note_change(r, slot, REGION_WRITE, m->key, !m->created && !m->replaces);
	}
}

/* A touch that finds no item is logged as a write, and gets an entry under the inverted hash. There AUTHOR is
 * the TTL, and all changes of the key after BASE and up to TIME were such touches. A TTL that had run out
 * before the next touch counts as a delete. */
static void
note_missed_touch(struct region *r, unsigned slot, const struct store_key *key, uint64_t ttl_ms)
{
	const uint64_t time = region_log_change(r, slot, REGION_WRITE, key);
	const struct key_history last = key_history_of(r, slot, ~key->hash);
	const struct key_history own = key_history_of(r, slot, key->hash);
	uint64_t base = last.horizon;

	if (key_history_entry(&last) != NULL)
		base = (time - last.stamp.time) / REGION_MS < last.stamp.author ? last.stamp.base
										: last.stamp.time;
	key_history_note(
	    r, ~key->hash, &(struct region_stamp){time, later(base, own.stamp.time), ttl_ms});
}

uint64_t
key_history_missed_touch(struct region *r, unsigned slot, const struct store_key *key,
    const struct key_history *h, uint64_t first, uint64_t last)
{
	const struct region_stamp touches = key_history_of(r, slot, ~key->hash).stamp;

	return first > later(h->horizon, touches.base) && last <= touches.time ? touches.author : 0;
}

void
values_observe_missing(struct region *r, unsigned slot, const struct store_key *key)
{
	if (missed_ttl_ms != 0)
		note_missed_touch(r, slot, key, missed_ttl_ms);
	else
		note_change(r, slot, REGION_DELETE, key, false);
}

/* ---------------------------------------------------------------- horizons */

/* The fence pairs with the one in receiver.c: a receiver sees the horizon, or the flush sees its item. */
void
values_raise_horizon(struct region *r, unsigned slot, uint64_t time)
{
	raise_relaxed(&r->values->pools[slot].horizon, time); /* RULE(HORIZON_FLUSH) */
	fence_all(&r->values->pools[slot].horizon);
}

uint64_t
values_horizon(struct region *r, unsigned slot)
{
	const struct recent_changes *table = table_of(r);

	return later(load_relaxed(&r->values->pools[slot].horizon),
	    table != NULL ? recent_changes_dropped(table) : 0);
}

/* Keys of the pool in SLOT may have changed without an entry until now. Those with an entry up to VOID_UNTIL
 * may have, too. */
static void
take_over(struct region *r, unsigned slot, uint64_t void_until)
{
	struct values_pool *pool = &r->values->pools[slot];

	values_raise_horizon(r, slot, region_takeover_horizon(region_now(&r->clock)));
	raise_relaxed(&pool->void_until, void_until);
	/* RULE(AUTHOR_EPOCH) */
	store_relaxed(&pool->author, add_relaxed(&r->values->authors, 1) + 1);
}

void
values_forget_histories(struct region *r)
{
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		take_over(r, slot, region_now(&r->clock));
}

/* Between epochs that are not adjacent, any range may have gone and come back, unless the node was
 * down and has kept its keys. A worker may write keys until it
 * has taken the topology, so each one comes here. */
static void
on_topology(struct worker *w, const struct topology *before)
{
	struct region *r = w->server->region;
	const struct cluster_worker *cw = w->cluster;
	bool gains, loses;

	if (table_of(r) == NULL)
		return;
	gains = loses = before == NULL ||
	    (topology_epoch(cw->topology) > topology_epoch(before) + 1 &&
		!resumed_is_starting(w, 0)) ||
	    topology_regrouped(before, cw->topology) != 0;
	if (loses)
		raise_relaxed(&r->values->lost, region_now(&r->clock));
	for (struct arcs a = arcs_of(before, cw->topology); !(gains && loses) && arcs_next(&a);) {
		const bool was = cluster_owns(cw->cluster, before, (uint32_t)a.begin);
		const bool is = cluster_owns(cw->cluster, cw->topology, (uint32_t)a.begin);

		gains |= is && !was;
		loses |= was && !is;
	}
	for (unsigned slot = 0; gains && slot < QUOTA_SLOTS; slot++)
		take_over(r, slot, load_relaxed(&r->values->lost));
	if (loses)
		raise_relaxed(&r->values->lost, region_now(&r->clock));
}

static void
forget_times(struct worker *w)
{
	struct region *r = w->server->region;

	if (table_of(r) == NULL)
		return;
	store_relaxed(&r->values->lost, 0);
	recent_changes_clear(table_of(r));
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		const uint64_t now = region_now(&r->clock);

		store_relaxed(&r->values->pools[slot].horizon, region_takeover_horizon(now));
		store_relaxed(&r->values->pools[slot].void_until, 0);
		take_over(r, slot, now);
	}
}

/* ---------------------------------------------------------------- life */

/* It has about as many entries as the log. Authors count from a random number, which leaves them room. */
static void
make_table(struct region *r)
{
	struct recent_changes *table = recent_changes_new(region_log_stats(r).bytes / 2);
	uint64_t first;

	if (getrandom(&first, sizeof(first), GRND_NONBLOCK) != (ssize_t)sizeof(first))
		first = region_wall() * UINT64_C(0x9e3779b97f4a7c15);
	store_relaxed(&r->values->authors, first >> 1);
	if (table == NULL)
		log_error("no memory for the recent changes of pools with share=values: "
			  "writes travel as deletes. Lower --region-backlog, and restart");
	store_release(&r->values->table, table);
}

static void
pool_changed(struct region *r, unsigned slot, const struct region_pool *was, bool is_start UNUSED)
{
	struct quota_pool settings;

	if (region_pool_settings(r, slot, &settings) == was->generation ||
	    settings.share != QUOTA_SHARE_VALUES)
		return;
	if (table_of(r) == NULL)
		make_table(r);
	take_over(r, slot, region_now(&r->clock));
}

static bool
init(struct region *r)
{
	if ((r->values = aligned_alloc(64, sizeof(*r->values))) != NULL)
		*r->values = (struct region_values){0};
	return r->values != NULL;
}

static void
fini(struct region *r)
{
	if (r->values != NULL)
		recent_changes_free(&r->values->table);
	free(r->values);
	r->values = NULL;
}

const struct region_part values_part = {
    .init = init,
    .fini = fini,
    .pool_changed = pool_changed,
    .forget_times = forget_times,
    .on_topology = on_topology,
};
