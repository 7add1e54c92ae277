/* server/replicate/placement.c: see placement.h. */
#include "server/replicate/placement.h"

#include <sys/param.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "cluster/md5_lanes.h"

/* Bounds the search for entries among markers. */
#define PLACED_BYTES 4096u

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
	/* A CRC takes less time than a miss of the CPU's cache. */
	if (ring_kind_base(w->placement.kind) == RING_SLOTS)
		return placement_point(w, slice_of(key->data, key->len));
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

/* Entries of the backlog whose keys are hashed at once. */
struct placed {
	unsigned count;
	struct backlog_entry *entries[MD5_LANES];
	uint64_t from[MD5_LANES], to[MD5_LANES];
};

/* Takes the entries from *POSITION on that are no markers, and gives them their points. */
static void
find_points(struct replicate_worker *w, uint64_t *position, uint64_t end, struct placed *p)
{
	struct backlog_entry *unknown[MD5_LANES];
	struct slice keys[MD5_LANES];
	uint32_t points[MD5_LANES];
	unsigned n = 0;

	for (p->count = 0; p->count < MD5_LANES && *position < end;) {
		const uint64_t from = *position;
		struct backlog_entry *e = backlog_next(&w->backlog, position);

		if (e->what == BACKLOG_LOGGED)
			continue;
		p->from[p->count] = from;
		p->to[p->count] = *position;
		p->entries[p->count++] = e;
		if (e->has_point)
			continue;
		keys[n] = slice_of(e->key, e->nkey);
		unknown[n++] = e;
	}
	if (n == 0)
		return;
	topology_points(w->placement.topology, keys, n, points);
	for (unsigned i = 0; i < n; i++) {
		unknown[i]->point = points[i];
		unknown[i]->has_point = true;
	}
}

/* Puts the holders of E's key into HOLDERS, and returns their number. */
static unsigned
place_entry(const struct replicate_worker *w, struct backlog_entry *e, uint16_t *holders)
{
	const unsigned n = placement_holders(w, e->point, holders);
	unsigned peers = 0;

	for (unsigned i = 0; i < n; i++)
		if (holders[i] != w->placement.self)
			peers |= 1u << holders[i] % BACKLOG_SKIP_BITS;
	e->skips = ~peers & BACKLOG_SKIPS_ALL;
	return n;
}

void
placement_place_entries(struct replicate_worker *w, uint64_t position)
{
	uint16_t holders[HOLDERS_MAX];
	struct placed p;

	find_points(w, &position, MIN(w->backlog.head, position + PLACED_BYTES), &p);
	for (unsigned i = 0; i < p.count; i++)
		(void)place_entry(w, p.entries[i], holders);
}

/* Follows the rule of is_for_peer in stream.c. False if the sorting is full. */
static bool
sort_entry(struct replicate_worker *w, struct backlog_entry *e, uint64_t from, uint64_t to)
{
	uint16_t holders[HOLDERS_MAX];
	const unsigned n = place_entry(w, e, holders);

	if (n > 0 && e->what == BACKLOG_EVICT_COPY)
		return sorting_add(&w->sorted, from, to, holders, 1);
	return n == 0 || holders[0] != w->placement.self ||
	    sorting_add(&w->sorted, from, to, holders + 1, n - 1);
}

void
placement_sort_entries(struct replicate_worker *w, uint64_t position)
{
	struct placed p;

	sorting_begin(&w->sorted, position, w->placement.count);
	while (position < w->backlog.head) {
		find_points(w, &position, w->backlog.head, &p);
		for (unsigned i = 0; i < p.count; i++)
			if (!sort_entry(w, p.entries[i], p.from[i], p.to[i]))
				return;
		w->sorted.end = position;
	}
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
