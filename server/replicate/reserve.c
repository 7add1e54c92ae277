/* server/replicate/reserve.c: see reserve.h. */
#include "server/replicate/reserve.h"

#include <sys/param.h>

#include "cluster/durable_headroom.h"
#include "server/core/durable.h"
#include "server/replicate/placement.h"
#include "server/replicate/pool_set.h"
#include "server/replicate/session.h"
#include "slab/headroom/memory_ceiling.h"

static uint32_t
cramped_slots(const struct replicate_worker *w)
{
	struct store *st = w->replicate->store;

	if (w->placement.copies == 0 || (!DURABLE(HEADROOM, w) && !memory_ceiling_exists(st)))
		return 0;
	return memory_ceiling_cramped_slots(
	    st, DURABLE(HEADROOM, w) ? durable_headroom(store_limit(st)) : 0);
}

/* Such a peer refuses a structure above half of its pool. */
static bool
has_peer_without_ceiling(const struct replicate_worker *w)
{
	for (unsigned node = 0; node < w->placement.count; node++)
		if (w->outgoing[node] != NULL && w->outgoing[node]->is_before_0_5)
			return true;
	return false;
}

void
reserve_note_report(const struct replica_session *session)
{
	session->worker->has_full_peer |= session->report.room != POOL_ROOM_FREE;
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
	if (w->id != 0)
		return;
	store_relaxed(&w->replicate->cramped_slots, cramped_slots(w));
	memory_ceiling_halve_keys(w->replicate->store, has_peer_without_ceiling(w));
}

bool
reserve_is_scarce(const struct replicate_worker *w)
{
	const struct replica_session *session;
	const struct replicate *r = w->replicate;

	if (!memory_ceiling_exists(r->store))
		return false;
	if (load_relaxed(&r->cramped_slots) != 0 || memory_ceiling_is_in_use(r->store))
		return true;
	LIST_FOREACH(session, &w->sessions, entry)
		if (session->outgoing && session_is_up(session) &&
		    session->report.room != POOL_ROOM_FREE && !session->report.takes_copies)
			return true;
	return false;
}

bool
reserve_has_full_key(const struct replicate_worker *w)
{
	const struct store *st = w->replicate->store;

	if (load_relaxed(&w->replicate->cramped_slots) == 0)
		return false;
	return store_unevictable_bytes(st) + durable_headroom(store_limit(st)) < memory_ceiling(st);
}

static bool
takes_copies(const struct replicate *r)
{
	return load_relaxed(&r->cramped_slots) == 0 && memory_ceiling_has_room(r->store);
}

struct room_report
reserve_report(struct replicate *r)
{
	struct room_report report = {.pools = POOL_SET_ALL};
	const struct quota_rules *rules;
	const uint32_t cramped = load_relaxed(&r->cramped_slots);
	uint32_t slots, bits = 0;

	report.room = write_reserve_worst_room(r->store, &slots);
	if (likely((slots |= cramped) == 0))
		return report;
	report.room = MAX(report.room, POOL_ROOM_FULL);
	report.takes_copies = takes_copies(r);
	if ((rules = quota_rules(r->store)) == NULL)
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
	const unsigned slot = quota_slot(r->store, key);
	const enum pool_room room = write_reserve_room(r->store, slot);

	return load_relaxed(&r->cramped_slots) >> slot & 1 ? MAX(room, POOL_ROOM_FULL) : room;
}

static enum pool_room
room_of(struct replicate_worker *w, unsigned node, const struct store_key *key, bool is_primary)
{
	const struct replica_session *session = w->outgoing[node];
	const struct slice name = slice_of(key->data, key->len);
	struct replicate *r = w->replicate;

	if (node == w->placement.self)
		return is_primary || !takes_copies(r) ? own_room(r, key) : POOL_ROOM_FREE;
	if (session == NULL || !session_is_up(session) || !placement_is_eligible(w, node))
		return POOL_ROOM_FREE;
	if (!is_primary && session->report.takes_copies)
		return POOL_ROOM_FREE;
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
	if (anywhere && topology_is_single(w->placement.topology))
		anywhere = false;
	n = anywhere ? w->placement.count
		     : placement_holders(w, placement_point_cached(w, key), holders);
	for (unsigned i = 0; i < n; i++) {
		const enum pool_room room =
		    room_of(w, anywhere ? i : holders[i], key, anywhere || i == 0);

		worst = MAX(worst, room);
	}
	return worst;
}
