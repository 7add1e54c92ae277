/* slab/unlink.c: taking items out of the index and their queue.
 *
 * Two threads may want the same item at once: one found it by its key, the other by its place in a
 * queue. The second detaches the item first (queue.c) and is then the only one that releases it.
 * The first sees that under the lock of the class, and only sets the item's version to 0.
 * README.md, "Detached", tells the whole of it.
 */
#include "slab/unlink.h"
#include "base/probes.h"
#include "slab/compress/value.h"
#include "slab/expire.h"
#include "slab/ghost.h"
#include "slab/keyspace.h"
#include "slab/observe.h"
#include "slab/queue.h"
#include "slab/read.h"
#include "slab/release.h"
#include "slab/sampled.h"
#include "slab/seqno.h"
#include "slab/thread.h"

#define EVICTED_FEW 256u /* the means of a class are over about so many items */

static void
count_evicted(const struct store *st, struct slab_class *c, const struct item *it) REQUIRES(c->lock)
{
	struct evicted *e = &c->evicted;
	double part = 1.0 / (double)(c->n.evicted < EVICTED_FEW ? c->n.evicted : EVICTED_FEW);
	bool unread = !(load_relaxed(&it->heat) & HEAT_FETCHED);

	e->age += (seqno_age(st, item_seqno(it)) - e->age) * part;
	e->idle += ((double)c->n.evicted_time - e->idle) * part;
	e->unread += (unread - e->unread) * part;
}

static void
count_unlinked(const struct store *st, struct slab_class *c, const struct item *it,
    enum unlink_reason reason) REQUIRES(c->lock)
{
	bool fetched = load_relaxed(&it->heat) & HEAT_FETCHED;
	uint16_t idle = (uint16_t)(load_relaxed(&st->now) - load_relaxed(&it->atime));

	if (reason == UNLINK_EVICTED) {
		c->n.evicted++;
		c->n.evicted_nonzero += item_expiry(it) != 0;
		c->n.evicted_unfetched += !fetched;
		c->n.evicted_active += (load_relaxed(&it->heat) & HEAT_COUNT) > 1;
		c->n.evicted_time = idle;
		count_evicted(st, c, it);
	} else {
		c->n.reclaimed++;
		c->n.walked += reason == UNLINK_WALKED;
		c->n.expired_unfetched += !fetched;
	}
}

static void
count_cause(struct slab_class *c, enum store_origin origin) REQUIRES(c->lock)
{
	if (origin != STORE_FROM_SELF)
		c->n.evicted_by_peer++;
	else if (thread_gives_page)
		c->n.evicted_for_pool++;
	else if (slot_is_capped(c->pool))
		c->n.evicted_at_max++;
}

static enum fate
fate_of(const struct store *st, const struct item *it, enum unlink_reason reason)
{
	if (reason == UNLINK_EVICTED)
		return FATE_EVICTED;
	return item_flushed(st, it) ? FATE_FLUSHED : FATE_EXPIRED;
}

void
item_count_copy(struct store *st, struct item *it, bool copy)
{
	if (copy) {
		(void)add_relaxed(&st->copies, 1);
		(void)add_relaxed(&st->copy_bytes, item_asks(it));
	} else {
		(void)sub_relaxed(&st->copies, 1);
		(void)sub_relaxed(&st->copy_bytes, item_asks(it));
	}
}

void
item_unindex(struct store *st, uint64_t hash, struct slot slot, struct item *it)
{
	if (unlikely(item_is_copy(it)))
		item_count_copy(st, it, false);
	else
		keyspace_count(st, it, tally_of(false, item_expiry(it)), TALLY_NONE);
	if (item_is_compressed(it))
		compressed_unlink(st, it);
	index_remove(st, hash, slot);
}

bool
item_dequeue_locked(struct store *st, struct slab_class *c, uint32_t ref)
{
	struct item *it = item_at(st, ref);

	item_set_version(it, 0);
	if (item_detached(ref, it))
		return false;
	queue_remove(st, c, ref);
	c->bytes -= item_asks(it);
	return true;
}

void
item_dequeue(struct store *st, uint32_t ref, bool deleted)
{
	struct item *it = item_at(st, ref);
	struct slab_class *c = queue_class(st, it);
	bool mine;

	lock_take(&c->lock);
	c->n.deletes += deleted;
	mine = item_dequeue_locked(st, c, ref);
	if (mine && !vlen_pinnable(it->vlen)) {
		chunk_free_locked(st, c, ref);
		mine = false;
	}
	lock_release(&c->lock);
	if (mine)
		item_release_later(st, ref);
}

/* The first half of unlinking an evicted or dead item, with its stripe locked: tells observers,
 * clears the slot and counts. */
static void
item_leave_index(struct store *st, const struct store_key *key, uint32_t ref, struct slot slot,
    enum unlink_reason reason, enum store_origin origin)
{
	struct item *it = item_at(st, ref);
	struct slab_class *c = queue_class(st, it);
	const enum store_event event =
	    reason == UNLINK_EVICTED ? STORE_EVENT_EVICT : STORE_EVENT_EXPIRE;
	struct store_view view;

	ASSERT(item_version(it) != 0);
	stripe_change(stripe_of(st, key->hash));
	interests_tell(stripe_of(st, key->hash), key->hash, event);
	if (observed(st)) {
		item_view(st, ref, &view);
		observers_tell(st,
		    &(struct store_mutation){.event = event,
			.origin = origin,
			.key = key,
			.view = &view,
			.version = view.version,
			.slab_class = c->number});
	}
	if (reason == UNLINK_EVICTED)
		PROBE_FIRE(3, evict, (uint32_t)c->number, key->data, key->len);
	sampled_gone(st, key->hash, it, fate_of(st, it, reason));
	item_unindex(st, key->hash, slot, it);
	lock_take(&c->lock);
	count_unlinked(st, c, it, reason);
	if (reason == UNLINK_EVICTED)
		count_cause(c, origin);
	if (reason == UNLINK_EVICTED &&
	    (class_eviction(c) == STORE_EVICT_S3FIFO || store_has_pools(st)))
		ghost_add(st, c, key->hash, (load_relaxed(&it->life) & LIFE_MAIN) != 0);
	lock_release(&c->lock);
}

void
item_unlink(struct store *st, const struct store_key *key, uint32_t ref, struct slot slot,
    enum unlink_reason reason, enum store_origin origin)
{
	item_leave_index(st, key, ref, slot, reason, origin);
	item_dequeue(st, ref, false);
}

void
item_unlink_detached(struct store *st, uint32_t ref, enum unlink_reason reason)
{
	struct item *it = item_at(st, ref);
	struct store_key key = item_key(st, it);
	struct stripe *s = stripe_of(st, key.hash);
	struct slot slot;

	ASSERT(item_detached(ref, it));
	stripe_lock(s);
	if (index_find_ref(st, key.hash, ref, &slot)) {
		item_leave_index(st, &key, ref, slot, reason, STORE_FROM_SELF);
		item_set_version(it, 0);
	}
	stripe_unlock(s);
	item_release(st, ref);
}
