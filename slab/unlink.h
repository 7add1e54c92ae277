/* slab/unlink.h: taking items out of the index and their queue (unlink.c). */
#ifndef SLAB_UNLINK_H
#define SLAB_UNLINK_H

#include "slab/class.h"
#include "slab/index.h"

/* Why an item goes, for the counters of its class and for observers. */
enum unlink_reason {
	UNLINK_EVICTED,
	UNLINK_EXPIRED, /* expired or flushed */
	UNLINK_WALKED   /* the same, and a walk over its page found it */
};

/* Unlinks the item REF, which stands in SLOT under KEY, and releases it. The caller holds the
 * stripe of KEY; it unlocks that and calls deferred_free. */
void item_unlink(struct store *st, const struct store_key *key, uint32_t ref, struct slot slot,
    enum unlink_reason reason, enum store_origin origin);

/* Unlinks the item REF, which this thread has detached, unless another thread did so meanwhile, and
 * releases it. The caller holds no stripe. */
void item_unlink_detached(struct store *st, uint32_t ref, enum unlink_reason reason);

/* The two halves of unlinking, for a thread that replaces or deletes an item. The caller holds the
 * stripe of HASH, whose sequence is odd. item_unindex clears SLOT, in which IT stands. item_dequeue
 * takes the item REF, which the index no longer names, off its queue and releases it as
 * item_release_later does; DELETED = count a deletion. item_dequeue_locked only takes it off, with
 * its class locked: true = the caller is to release it. */
void item_unindex(struct store *st, uint64_t hash, struct slot slot, struct item *it);
void item_dequeue(struct store *st, uint32_t ref, bool deleted);
bool item_dequeue_locked(struct store *st, struct slab_class *c, uint32_t ref) REQUIRES(c->lock);

/* Counts that the linked item IT has become a copy (STORE_COPY), or that a copy is gone or is none
 * any more. The caller holds its stripe. */
void item_count_copy(struct store *st, struct item *it, bool copy);

#endif
