/* cluster/agreement/source.h: the source rule: whose item counts when two nodes resync.
 *
 * Each range of the ring has one source, its primary. What the source lacks is deleted. A resync
 * never takes the union of two nodes, because a node cannot remember every key that was deleted,
 * expired or evicted: tombstones only order writes that are in flight.
 *
 * The source takes a missing key in one case: a replica that is eligible and has missed no write
 * holds a version above everything that the source may have forgotten. That is a write which was
 * in flight at a failover, or the refill of a primary that restarted empty.
 *
 * A replica that may have missed writes does not become the source with its items. It drops the
 * range and starts empty.
 *
 * These functions are pure. t/agreement/search_source.c tries them in every order of events.
 */
#ifndef CLUSTER_AGREEMENT_SOURCE_H
#define CLUSTER_AGREEMENT_SOURCE_H

#include <stdbool.h>
#include <stdint.h>

/* How far a replica's items of a range can be trusted. Only a complete resync with the primary
 * makes a replica current again. */
enum source_trust {
	SOURCE_CURRENT, /* it has missed no write, apart from those in flight */
	SOURCE_BEHIND,  /* it may have missed writes, but a higher version is a later write */
	SOURCE_VOID,    /* its versions cannot be compared with those of the primary */
};

/* What one of the two nodes holds for a key. */
struct source_side {
	uint64_t version; /* 0 = no item */
	bool primary;
	bool eligible;
	enum source_trust trust; /* SOURCE_CURRENT at the primary */
};

/* What a node remembers about a key for which it has no item. */
struct source_memory {
	uint64_t deleted;   /* versions up to this one are known to be deleted or flushed */
	uint64_t forgotten; /* a version up to this one may have been removed without a trace */
};

enum source_verdict {
	SOURCE_KEEP,    /* nothing to do on this side */
	SOURCE_FETCH,   /* fetch the peer's item */
	SOURCE_REPLACE, /* drop our item, then fetch the peer's */
	SOURCE_DELETE,  /* tell the peer to delete its item */
};

/* Decides what to do about THEIRS, an item that the peer has listed. MEMORY is read only if OURS
 * has no item. */
enum source_verdict source_judge(const struct source_side *ours, const struct source_side *theirs,
    const struct source_memory *memory);

/* Whether an item with VERSION that does not come from the primary may fill a key that has no
 * item. It may not if a later write could have come and gone. */
bool source_may_fill(uint64_t version, const struct source_memory *memory);

/* Whether a replica with this TRUST keeps its items of a range when it becomes the primary. */
bool source_keeps_items(enum source_trust trust);

#endif
