/* slab/unlink.c: taking items out of the index and their queue.
 *
 * Two threads may want the same item at once: one found it by its key, the other by its place in a
 * queue. The second detaches the item first (queue.c) and is then the only one that releases it.
 * The first sees that under the lock of the class, and only marks the item (item_is_orphan).
 * README.md, "Detached", tells the whole of it.
 */
#include "slab/unlink.h"
#include "base/probes.h"
#include "slab/compress/value.h"
#include "slab/expire.h"
#include "slab/ghost.h"
#include "slab/keyspace.h"
#include "slab/moment/hooks.h"
#include "slab/observe.h"
#include "slab/queue.h"
#include "slab/read.h"
#include "slab/release.h"
#include "slab/sampling/sampled.h"
#include "slab/seqno.h"
#include "slab/stash.h"
#include "slab/thread.h"

#define EVICTED_FEW 256u /* the means of a class are over about so many items */

static void
count_evicted(const struct store *st, struct slab_class *c, const struct item *it, uint64_t seqno)
    REQUIRES(c->lock)
{
	struct evicted *e = &c->evicted;
	double part = 1.0 / (double)(c->n.evicted < EVICTED_FEW ? c->n.evicted : EVICTED_FEW);
	bool unread = !(load_relaxed(&it->heat) & HEAT_FETCHED);

	e->age += (seqno_age(st, seqno) - e->age) * part;
	e->idle += ((double)c->n.evicted_time - e->idle) * part;
	e->unread += (unread - e->unread) * part;
}

static void
count_unlinked(const struct store *st, struct slab_class *c, const struct item *it,
    enum unlink_reason reason, uint64_t seqno) REQUIRES(c->lock)
{
	bool fetched = load_relaxed(&it->heat) & HEAT_FETCHED;
	uint16_t idle = (uint16_t)(load_relaxed(&st->now) - load_relaxed(&it->atime));

	if (reason == UNLINK_EVICTED) {
		c->n.evicted++;
		c->n.evicted_nonzero += item_expiry(it) != 0;
		c->n.evicted_unfetched += !fetched;
		c->n.evicted_active += (load_relaxed(&it->heat) & HEAT_COUNT) > 1;
		c->n.evicted_time = idle;
		count_evicted(st, c, it, seqno);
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
	struct thread_counters *mine = thread_counters(st);
	const uint64_t sign = copy ? 1 : UINT64_MAX;

	bump_relaxed(&mine->copies, sign);
	bump_relaxed(&mine->copy_bytes, sign * item_asks(it));
}

void
item_unindex(struct store *st, uint64_t hash, struct slot slot, struct item *it)
{
	keyspace_count(st, it, item_tally(it), TALLY_NONE);
	item_uncount(st, it, queue_class_id(st, it), item_is_copy(it));
	index_remove(st, hash, slot);
}

bool
item_dequeue_locked(struct store *st, struct slab_class *c, uint32_t ref)
{
	struct item *it = item_at(st, ref);

	item_set_version(it, 0);
	if (item_detached(ref, it)) {
		store_relaxed(&it->prev, 0u);
		return false;
	}
	queue_remove(st, c, ref);
	return true;
}

/* Dequeues and releases REF, and unlocks its class C. */
static ALWAYS_INLINE void
dequeue_and_unlock(struct store *st, struct slab_class *c, uint32_t ref) RELEASES(c->lock)
{
	bool mine = item_dequeue_locked(st, c, ref);

	if (mine && !vlen_pinnable(item_at(st, ref)->vlen)) {
		chunk_free_locked(st, c, ref);
		mine = false;
	}
	lock_release(&c->lock);
	if (mine)
		item_release_later(st, ref);
}

void
item_dequeue(struct store *st, uint32_t ref, bool deleted)
{
	struct item *it = item_at(st, ref);
	struct slab_class *c = queue_class(st, it);

	if (stash_has_room(st, c) && !vlen_pinnable(it->vlen) && !item_detached(ref, it)) {
		/* First, because another thread may free the item as soon as it is posted. */
		item_set_version(it, 0);
		stash_post(st, c,
		    (struct queue_update){
			.ref = ref, .kind = deleted ? UPDATE_DELETION : UPDATE_REMOVAL});
		return;
	}
	lock_take(&c->lock);
	stash_visit(st, c);
	c->n.deletes += deleted;
	dequeue_and_unlock(st, c, ref);
}

/* The first half of unlinking an evicted or dead item, with its stripe locked: tells observers and
 * clears the slot. */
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
	if (store_has_moments(st))
		moments_before_removal(st, key);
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
	if (reason == UNLINK_EVICTED && store_has_flash(st))
		stub_count_eviction(st, key->hash, it, origin);
	if (reason == UNLINK_EVICTED)
		PROBE_FIRE(3, evict, (uint32_t)c->number, key->data, key->len);
	sampled_gone(st, key->hash, it, fate_of(st, it, reason));
	item_unindex(st, key->hash, slot, it);
}

/* The second half: counts the item in its class C, and leaves a ghost. */
static void
item_leave_class(struct store *st, struct slab_class *c, const struct departure *d,
    enum store_origin origin) REQUIRES(c->lock)
{
	const struct item *it = item_at(st, d->ref);

	count_unlinked(st, c, it, d->reason, d->seqno);
	if (d->reason != UNLINK_EVICTED)
		return;
	count_cause(c, origin);
	if (class_leaves_ghosts(st, c))
		ghost_add(st, c, d->key.hash, (load_relaxed(&it->life) & LIFE_MAIN) != 0);
}

void
item_unlink(struct store *st, const struct store_key *key, uint32_t ref, struct slot slot,
    enum unlink_reason reason, enum store_origin origin)
{
	const struct departure d = {ref, reason, *key, item_seqno(item_at(st, ref))};
	struct slab_class *c = queue_class(st, item_at(st, ref));

	item_leave_index(st, key, ref, slot, reason, origin);
	lock_take(&c->lock);
	item_leave_class(st, c, &d, origin);
	dequeue_and_unlock(st, c, ref);
}

/* Takes the detached item of D out of the index, and sets its SEQNO. */
static void
depart(struct store *st, struct departure *d)
{
	struct stripe *s = stripe_of(st, d->key.hash);
	struct item *it = item_at(st, d->ref);
	struct slot slot;

	ASSERT(item_detached(d->ref, it));
	d->seqno = 0;
	stripe_lock(s);
	if (index_find_ref(st, d->key.hash, d->ref, &slot)) {
		d->seqno = item_seqno(it);
		item_leave_index(st, &d->key, d->ref, slot, d->reason, STORE_FROM_SELF);
		item_set_version(it, 0);
	}
	stripe_unlock(s);
}

void
items_unlink_detached(struct store *st, struct departure *all, unsigned count, bool refills)
{
	const uint32_t last = all[count - 1].ref;
	struct slab_class *c = queue_class(st, item_at(st, last));
	const bool is_pinnable = vlen_pinnable(load_relaxed(&item_at(st, last)->vlen));

	for (struct departure *d = all; d < all + count; d++) {
		d->key = item_key(st, item_at(st, d->ref));
		ghost_prefetch_victim(st, c, d->key.hash);
	}
	for (struct departure *d = all; d < all + count; d++)
		depart(st, d);
	lock_take(&c->lock);
	for (const struct departure *d = all; d < all + count; d++) {
		if (d->seqno != 0)
			item_leave_class(st, c, d, STORE_FROM_SELF);
		else
			stashes_apply(st, c);
		if (d->ref == last && is_pinnable)
			break;
		if (!refills || !stash_keep(st, c, d->ref))
			chunk_free_locked(st, c, d->ref);
	}
	lock_release(&c->lock);
	if (is_pinnable)
		item_release(st, last);
}

void
item_unlink_detached(struct store *st, uint32_t ref, enum unlink_reason reason)
{
	items_unlink_detached(st, &(struct departure){.ref = ref, .reason = reason}, 1, false);
}

void
item_release_detached(struct store *st, uint32_t ref)
{
	struct slab_class *c = queue_class(st, item_at(st, ref));

	lock_take(&c->lock);
	stashes_apply(st, c);
	lock_release(&c->lock);
	item_release(st, ref);
}
