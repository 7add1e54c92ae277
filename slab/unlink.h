/* slab/unlink.h: taking items out of the index and their queue (unlink.c). */
#ifndef SLAB_UNLINK_H
#define SLAB_UNLINK_H

#include "slab/class.h"
#include "slab/compress/value.h"
#include "slab/index.h"
#include "slab/thread.h"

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

/* An item that leaves the store. */
struct departure {
	uint32_t ref;
	enum unlink_reason reason;
	struct store_key key;
	uint64_t seqno; /* 0 = another thread has unlinked the item */
};

/* The same for COUNT items of one class, which is locked once. The caller sets REF and REASON. Only the
 * last item may have a reference count. With REFILLS, the chunks go into the calling thread's stash. */
void items_unlink_detached(struct store *st, struct departure *all, unsigned count, bool refills);

/* Releases the item REF, which this thread has detached and another thread has unlinked. */
void item_release_detached(struct store *st, uint32_t ref);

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

/* Takes IT, which leaves the index, off the sums of bytes, copies and compressed items. The caller
 * holds its stripe, and knows its queue_class_id and item_is_copy. */
static ALWAYS_INLINE void
item_uncount(struct store *st, struct item *it, uint32_t slab_class, bool is_copy)
{
	thread_count_bytes(st, slab_class, -item_asks(it));
	if (unlikely(is_copy))
		item_count_copy(st, it, false);
	if (item_is_compressed(it))
		compressed_unlink(st, it);
}

#endif
