/* server/replicate/placement.h: which nodes hold a key, by the placement of
 * a worker. W's thread. */
#ifndef SERVER_REPLICATE_PLACEMENT_H
#define SERVER_REPLICATE_PLACEMENT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "server/replicate/state.h"

/* The index of the node ID, or NODE_NONE. */
unsigned placement_node(const struct replicate_worker *w, uint64_t id);

/* The point of KEY on the ring. The second one takes it from the cache of points or puts it there,
 * the third one from the entry or puts it there. */
uint32_t placement_point(struct replicate_worker *w, struct slice key);
uint32_t placement_point_cached(struct replicate_worker *w, const struct store_key *key);
uint32_t placement_entry_point(struct replicate_worker *w, struct backlog_entry *e);

/* Gives the entries of W's backlog from POSITION on their points, as many as are hashed at once. */
void placement_place_entries(struct replicate_worker *w, uint64_t position);

/* Places the entries from POSITION to the head, and sorts them into W->sorted. */
void placement_sort_entries(struct replicate_worker *w, uint64_t position);

/* True if NODE is known not to hold the key of E, which is at POSITION in W's backlog. This saves
 * a ring look-up per peer. Nodes share the bits, so false proves nothing. */
static inline bool
placement_skips(const struct replicate_worker *w, const struct backlog_entry *e, uint64_t position,
    unsigned node)
{
	return (e->skips >> node % BACKLOG_SKIP_BITS & 1) && position >= w->placed_at;
}

/* Puts the indexes of the nodes that hold the keys at POINT into HOLDERS, which has HOLDERS_MAX
 * places, the primary first. Returns how many there are. */
unsigned placement_holders(const struct replicate_worker *w, uint32_t point, uint16_t *holders);

/* The same; the others stand in the order in which they answer for the primary when it is lost. */
unsigned placement_successors(const struct replicate_worker *w, uint32_t point, uint16_t *holders);

/* The epoch since which nothing has changed in what this node shares with the one at index NODE. What that node has judged
 * by a topology from then on, this one would judge alike. */
static inline uint64_t
placement_since(const struct replicate_worker *w, unsigned node)
{
	return node < w->placement.count ? w->shared_since[node] : w->placement.epoch;
}

/* Whether the placement, which is new, calls for a round with the peer of SESSION. */
bool placement_changes_shared(const struct replica_session *session);

/* Whether the node at index NODE is in the placement and can be a primary. */
static inline bool
placement_is_eligible(const struct replicate_worker *w, unsigned node)
{
	return node < w->placement.count &&
	    (w->placement.is_drained == NULL ||
		!w->placement.is_drained(w->placement.context, node));
}

/* Whether every node holds every key. Then nobody needs to ask the ring. */
static inline bool
placement_all_hold(const struct replicate_worker *w)
{
	return w->placement.count <= 1 + w->placement.copies &&
	    w->placement.self < w->placement.count;
}

/* Whether this node is the primary of the keys at POINT, and NODE is one of their replicas. */
static inline bool
placement_streams_to(const struct replicate_worker *w, uint32_t point, unsigned node)
{
	uint16_t holders[HOLDERS_MAX];
	const unsigned n = placement_holders(w, point, holders);

	for (unsigned i = 1; i < n; i++)
		if (holders[i] == node)
			return holders[0] == w->placement.self;
	return false;
}

/* Whether the primary of KEY is neither this node nor the peer of SESSION, and is connected. */
bool placement_has_third_primary(const struct replica_session *session, struct slice key);

/* Returns the index of the primary of KEY, or NODE_NONE. */
unsigned placement_primary(struct replicate_worker *w, struct slice key);
unsigned placement_primary_at(const struct replicate_worker *w, uint32_t point);

/* Whether the node at index NODE is the primary of KEY. */
bool placement_is_primary(struct replicate_worker *w, struct slice key, unsigned node);

/* Whether both this node and the one at index NODE hold KEY. */
bool placement_both_hold(struct replicate_worker *w, struct slice key, unsigned node);
bool placement_both_hold_at(const struct replicate_worker *w, uint32_t point, unsigned node);

/* Whether an item of KEY with that SEQNO is stale: this node may have missed later changes while it
 * did not hold the key. */
bool placement_is_stale(struct replicate_worker *w, struct slice key, uint64_t seqno);

#endif
