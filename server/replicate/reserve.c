/* server/replicate/reserve.c: see reserve.h. */
#include "server/replicate/reserve.h"

#include <sys/param.h>

#include "cluster/durable_headroom.h"
#include "server/replicate/placement.h"
#include "server/replicate/pool_set.h"
#include "server/replicate/session.h"

static bool
may_evict(struct store *st)
{
	struct quota_stats pool;

	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		if (quota_stats(st, slot, &pool) && pool.eviction != STORE_EVICT_NONE)
			return true;
	return false;
}

/* Pages stay in their class after a delete, so only chunks in use count. */
static bool
is_full(struct store *st)
{
	struct store_class_stats one;
	struct store_stats all;
	uint64_t used, limit;

	store_stats(st, &all);
	used = all.index_bytes;
	limit = all.memory_limit - durable_headroom(all.memory_limit);
	if (used + all.memory_used < limit || may_evict(st))
		return false;
	for (unsigned id = 1; store_class_stats(st, id, &one); id++)
		used += one.used_chunks * one.chunk_size;
	return used >= limit;
}

void
reserve_note_report(const struct replica_session *session)
{
	session->worker->has_full_peer |=
	    session->is_short || session->report.room != POOL_ROOM_FREE;
}

void
reserve_tick(struct replicate_worker *w)
{
	const struct replica_session *session;

	if (w->has_full_peer) {
		w->has_full_peer = false;
		LIST_FOREACH(session, &w->sessions, entry)
			if (session->outgoing)
				reserve_note_report(session);
	}
	if (w->id == 0 && w->replicate->options.durable)
		store_relaxed(&w->replicate->is_full,
		    w->placement.durable && w->placement.copies > 0 &&
			is_full(w->replicate->store));
}

struct room_report
reserve_report(struct replicate *r)
{
	struct room_report report = {.pools = POOL_SET_ALL};
	const struct quota_rules *rules;
	uint32_t slots, bits = 0;

	report.room = write_reserve_worst_room(r->store, &slots);
	if (load_relaxed(&r->is_full)) {
		report.room = MAX(report.room, POOL_ROOM_FULL);
		return report;
	}
	if (likely(slots == 0) || (rules = quota_rules(r->store)) == NULL)
		return report;
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		if ((slots >> slot & 1) && rules->pools[slot] != NULL)
			bits |= UINT32_C(1) << (rules->pools[slot] - rules->table.pools);
	report.room = bits != 0 ? report.room : POOL_ROOM_FREE;
	report.pools = bits != 0 ? pool_set_from(rules, bits) : POOL_SET_ALL;
	return report;
}

enum reserve_access
reserve_for_copy(const struct replica_session *session, const struct store_key *key)
{
	struct store *st = session->worker->replicate->store;
	uint32_t slots;

	/* An earlier release has no reserve, and would take every item for a hot one. */
	if (unlikely(session->is_before_0_4))
		return RESERVE_ACCESS_NONE;
	return write_reserve_worst_room(st, &slots) == POOL_ROOM_LOW &&
		(slots >> quota_slot(st, key) & 1)
	    ? RESERVE_ACCESS_ALL
	    : RESERVE_ACCESS_PART;
}

static enum pool_room
own_room(struct replicate *r, const struct store_key *key)
{
	const enum pool_room room = write_reserve_room(r->store, quota_slot(r->store, key));

	return load_relaxed(&r->is_full) ? MAX(room, POOL_ROOM_FULL) : room;
}

static enum pool_room
room_of(struct replicate_worker *w, unsigned node, const struct store_key *key)
{
	const struct replica_session *session = w->outgoing[node];
	const struct slice name = slice_of(key->data, key->len);
	struct replicate *r = w->replicate;

	if (node == w->placement.self)
		return own_room(r, key);
	if (session == NULL || !session_is_up(session) || !placement_is_eligible(w, node))
		return POOL_ROOM_FREE;
	if (session->is_short && !r->options.holds_writes &&
	    pool_set_has(session->short_pools, r->store, name))
		return POOL_ROOM_LOW;
	return session->report.room != POOL_ROOM_FREE &&
		pool_set_has(session->report.pools, r->store, name)
	    ? session->report.room
	    : POOL_ROOM_FREE;
}

enum pool_room
reserve_room(struct replicate_worker *w, const struct store_key *key, bool anywhere)
{
	uint16_t holders[HOLDERS_MAX];
	enum pool_room worst = POOL_ROOM_FREE;
	unsigned n;

	/* While all nodes have room, it does not matter which of them hold KEY. */
	if (likely(!w->has_full_peer) && own_room(w->replicate, key) == POOL_ROOM_FREE)
		return POOL_ROOM_FREE;
	n = anywhere ? w->placement.count
		     : placement_holders(w, placement_point_cached(w, key), holders);
	for (unsigned i = 0; i < n; i++) {
		const enum pool_room room = room_of(w, anywhere ? i : holders[i], key);

		worst = MAX(worst, room);
	}
	return worst;
}
