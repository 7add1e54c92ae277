/* server/replicate/placement.c: see placement.h. */
#include "server/replicate/placement.h"

#include "base/assert.h"
#include "base/atomics.h"
#include "cluster/md5_lanes.h"

unsigned
placement_node(const struct replicate_worker *w, uint64_t id)
{
	for (unsigned i = 0; i < w->placement.count; i++)
		if (w->placement.ids[i] == id)
			return i;
	return NODE_NONE;
}

uint32_t
placement_point(struct replicate_worker *w, struct slice key)
{
	return topology_point(w->placement.topology, key);
}

uint32_t
placement_point_cached(struct replicate_worker *w, const struct store_key *key)
{
	struct cached_point *cached = &w->point_cache[key->hash % POINT_CACHE];

	ASSERT(replicate_worker_is_own(w));
	if (cached->hash != (key->hash | POINT_KNOWN))
		*cached = (struct cached_point){
		    key->hash | POINT_KNOWN, placement_point(w, slice_of(key->data, key->len))};
	return cached->point;
}

uint32_t
placement_entry_point(struct replicate_worker *w, struct backlog_entry *e)
{
	if (!e->has_point) {
		struct store_key key = store_key(w->replicate->store, e->key, e->nkey);

		e->point = placement_point_cached(w, &key);
		e->has_point = true;
	}
	return e->point;
}

static void
place_entry(const struct replicate_worker *w, struct backlog_entry *e, uint32_t point)
{
	uint16_t holders[HOLDERS_MAX];
	const unsigned n = placement_holders(w, point, holders);
	unsigned peers = 0;

	for (unsigned i = 0; i < n; i++)
		if (holders[i] != w->placement.self)
			peers |= 1u << holders[i] % BACKLOG_SKIP_BITS;
	e->skips = ~peers & ((1u << BACKLOG_SKIP_BITS) - 1);
	e->point = point;
	e->has_point = true;
}

void
placement_place_entries(struct replicate_worker *w, uint64_t position)
{
	struct backlog_entry *entries[MD5_LANES], *e;
	struct slice keys[MD5_LANES];
	uint32_t points[MD5_LANES];
	unsigned n = 0;

	for (unsigned i = 0; i < MD5_LANES && (e = backlog_next(&w->backlog, &position)) != NULL;
	     i++) {
		if (e->has_point || e->what == BACKLOG_LOGGED)
			continue;
		keys[n] = slice_of(e->key, e->nkey);
		entries[n++] = e;
	}
	if (n == 0)
		return;
	topology_points(w->placement.topology, keys, n, points);
	for (unsigned i = 0; i < n; i++)
		place_entry(w, entries[i], points[i]);
}

unsigned
placement_holders(const struct replicate_worker *w, uint32_t point, uint16_t *holders)
{
	unsigned want = 1 + w->placement.copies + w->placement.replaced;
	unsigned n = w->placement.holders(
	    w->placement.context, point, holders, want < HOLDERS_MAX ? want : HOLDERS_MAX);

	ASSERT(n <= HOLDERS_MAX);
	return n;
}

unsigned
placement_successors(const struct replicate_worker *w, uint32_t point, uint16_t *holders)
{
	const bool *last = w->placement.last;
	uint16_t marked[HOLDERS_MAX];
	unsigned n = placement_holders(w, point, holders), count = 0, behind = 0;

	for (unsigned i = 0; last != NULL && i < n; i++) {
		if (i > 0 && last[holders[i]])
			marked[behind++] = holders[i];
		else
			holders[count++] = holders[i];
	}
	for (unsigned i = 0; i < behind; i++)
		holders[count++] = marked[i];
	return n;
}

bool
placement_changes_shared(const struct replica_session *session)
{
	const struct replicate_worker *w = session->worker;

	return placement_since(w, session->node) > w->previous_epoch ||
	    placement_since(w, session->node) == w->placement.epoch ||
	    load_relaxed(&session->peer->compares_always);
}

unsigned
placement_primary_at(const struct replicate_worker *w, uint32_t point)
{
	uint16_t holders[HOLDERS_MAX];

	return placement_holders(w, point, holders) > 0 ? holders[0] : NODE_NONE;
}

unsigned
placement_primary(struct replicate_worker *w, struct slice key)
{
	return placement_primary_at(w, placement_point(w, key));
}

bool
placement_is_primary(struct replicate_worker *w, struct slice key, unsigned node)
{
	return node != NODE_NONE && placement_primary(w, key) == node;
}

bool
placement_has_third_primary(const struct replica_session *session, struct slice key)
{
	struct replicate_worker *w = session->worker;
	const unsigned primary = placement_primary(w, key);

	return primary != NODE_NONE && primary != session->node && w->outgoing[primary] != NULL &&
	    session_is_up(w->outgoing[primary]);
}

bool
placement_both_hold_at(const struct replicate_worker *w, uint32_t point, unsigned node)
{
	uint16_t holders[HOLDERS_MAX];
	unsigned n, found = 0;

	if (placement_all_hold(w))
		return true;
	n = placement_holders(w, point, holders);
	for (unsigned i = 0; i < n; i++)
		found += holders[i] == node || holders[i] == w->placement.self;
	return found == 2;
}

bool
placement_both_hold(struct replicate_worker *w, struct slice key, unsigned node)
{
	return placement_all_hold(w) || placement_both_hold_at(w, placement_point(w, key), node);
}

bool
placement_is_stale(struct replicate_worker *w, struct slice key, uint64_t seqno)
{
	return w->placement.stale != NULL &&
	    w->placement.is_stale(w->placement.stale, placement_point(w, key), seqno);
}
