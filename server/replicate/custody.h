/* server/replicate/custody.h: tells the loss of a range's items from the routine removal of copies.
 *
 * Nodes often drop items that other nodes still have, and a resync deletes what clients have deleted.
 * Items are lost only if a range gets a primary that has no copy and finds no node to fetch one from.
 * So each node follows, for equal sectors of the ring, whether it has a copy:
 *
 *	a start without items, a new range, a drop --> missing --resync with a source--> held
 *	                                                  |
 *	                                                  +--the node serves it--> lost, then held
 *
 * The primary counts what it had dropped there, or estimates the items from its other sectors. If a
 * former holder returns, the primary marks its orders to delete with GONE_LOST. That node sets its
 * journal aside and counts the items.
 *
 * This only reports. No decision about an item or a topology depends on it. */
#ifndef SERVER_REPLICATE_CUSTODY_H
#define SERVER_REPLICATE_CUSTODY_H

#include "cluster/agreement/map.h"

struct journal;
struct replica_session;
struct replicate;
struct replicate_ranges;
struct replicate_worker;
struct store_view;

/* ---------------------------------------------------------------- the cluster's thread */

enum custody_start {
	CUSTODY_EMPTY,
	CUSTODY_UNREADABLE, /* the node had a memory file, and could not load it */
	CUSTODY_LOADED,
	CUSTODY_FOREIGN, /* the loaded items are not from this cluster */
};

/* Begins to follow the node SELF, before the workers start. Until then the other functions do
 * nothing. JOURNAL may be NULL. False if memory is out. */
bool custody_init(struct replicate *r, struct journal *journal, uint64_t self,
    const struct topology *t, enum custody_start start);
void custody_fini(struct replicate *r);

/* The topology TO follows FROM, and this node drops the ranges of the primaries DROPPED. If that is
 * NULL, the node has missed topologies and drops all items. */
void custody_pass(struct replicate *r, const struct topology *from, const struct topology *to,
    const struct map_set *dropped);

/* The items of RANGES, or all if that is NULL, are about to be discarded. */
void custody_discard(struct replicate *r, const struct replicate_ranges *ranges);

/* At each tick, unless a peer has a later topology than T. SERVES: the node accepts writes. */
void custody_tick(struct replicate *r, const struct topology *t, bool serves);

/* ---------------------------------------------------------------- workers */

/* The item of KEY is dropped, because it may be stale. Its stripe is locked. */
void custody_note_drop(struct replicate_worker *w, struct slice key, const struct store_view *view);

/* A resync has brought the item of KEY, with SEQNO. */
void custody_note_fetch(struct replica_session *session, struct slice key, uint64_t seqno);

/* This node, the primary of KEY, lacked the item and has stored a replica's copy. */
void custody_note_return(struct replicate_worker *w, struct slice key);

/* Whether this node lacks the peer's item because it started the range of KEY empty. */
bool custody_has_lost(const struct replica_session *session, struct slice key, uint64_t seqno);

/* Before and after the removal of an item for GONE_LOST. */
void custody_expect_loss(struct replicate *r);
void custody_count_loss(struct replicate *r);

#endif
