/* slab/entry.c: changes of one item whose stripe is locked.
 *
 * store_enter locks the stripe of a key and looks the item up; store_leave unlocks it. All changes
 * of linked items but those of the mover and of expiry go through an entry, or do the same for an
 * item that they overwrite in place (write.c).
 */
#include "slab/entry.h"
#include "slab/expire.h"
#include "slab/flush.h"
#include "slab/ghost.h"
#include "slab/hot.h"
#include "slab/keyspace.h"
#include "slab/large.h"
#include "slab/moment/hooks.h"
#include "slab/observe.h"
#include "slab/presence.h"
#include "slab/queue.h"
#include "slab/quota/slot.h"
#include "slab/release.h"
#include "slab/sampling/sampled.h"
#include "slab/seqno.h"
#include "slab/split.h"
#include "slab/stash.h"
#include "slab/strings/patch.h"
#include "slab/strings/tail.h"
#include "slab/structure.h"
#include "slab/unlink.h"

/* What store_entry_patch has changed since the last store_entry_patched. */
static _Thread_local struct string_edit patches;

/* ---------------------------------------------------------------- entering */

static struct slot
entry_slot(const struct store_entry *entry)
{
	struct slot slot = {entry->slot, entry->slot_number};

	/* An item that was found by its hint has a place in the index that nobody has looked up
	 * yet. */
	if (slot.bucket == NULL) {
		bool there = index_find_ref(entry->store, entry->key->hash, entry->view.ref, &slot);

		ASSERT(there);
	}
	return slot;
}

static void
count_found_dead(struct store *st, const struct item *it)
{
	struct thread_counters *mine = thread_counters(st);

	bump_relaxed(item_flushed(st, it) ? &mine->found_flushed : &mine->found_expired, 1);
}

void
entry_open(
    struct store *st, const struct store_key *key, struct store_entry *entry) NO_LOCK_ANALYSIS
{
	struct stripe *s = stripe_of(st, key->hash);
	struct slot slot = {0};
	struct item *it;

	entry->store = st;
	entry->key = key;
	entry->origin = STORE_FROM_CLIENT;
	stripe_lock(s);
	if (store_has_moments(st))
		moments_before_change(st, key);
	it = index_find_item(st, key, &slot);
	entry->found = it != NULL;
	entry->slot = slot.bucket;
	entry->slot_number = slot.n;
	entry->view.stripe = s;
	entry->view.ref = it == NULL ? 0 : ref_of(st, it);
	if (it != NULL && unlikely(item_dead(st, it)) && !keylock_spares(st, s, key->hash, it)) {
		count_found_dead(st, it);
		item_unlink(
		    st, key, entry->view.ref, entry_slot(entry), UNLINK_EXPIRED, STORE_FROM_SELF);
		entry->found = false;
	}
}

void
store_enter(struct store *st, const struct store_key *key, struct store_entry *entry)
{
	entry_open(st, key, entry);
	if (entry->found)
		item_view(st, entry->view.ref, &entry->view);
}

void
store_leave(struct store_entry *entry) NO_LOCK_ANALYSIS
{
	stripe_unlock(entry->view.stripe);
	deferred_free(entry->store);
	if (unlikely(thread_grows_index))
		index_split_some(entry->store);
}

/* ---------------------------------------------------------------- versions */

/* The version for IT: the next number, or VERSION where that is not 0. An item that has no room for
 * its own sequence number must not look older than a flush that it survived, nor younger than the
 * next one: it gets the next number where VERSION would make it so. */
static uint64_t
version_choose(struct store *st, struct item *it, uint64_t version)
{
	bool numbered = item_ext_kind(it) & EXT_SEQNO, replicated = load_relaxed(&st->replicated);
	uint64_t explicit = replicated ? load_relaxed(&st->seqno) + VERSION_NEAR : VERSION_EXPLICIT;

	if (version > STORE_VERSION_MAX)
		version = STORE_VERSION_MAX;
	if (version == 0)
		return seqno_next(st);
	if (!numbered &&
	    (version <= store_flushed_ever(st) || version >= explicit ||
		(replicated && version <= item_version(it))))
		return seqno_next(st);
	if (version < explicit)
		seqno_raise(st, version);
	return version;
}

/* Gives the linked item IT a version, as version_choose says, and a new sequence number. */
static void
version_change(struct store *st, struct item *it, uint64_t version)
{
	if (item_ext_kind(it) & EXT_SEQNO)
		item_set_seqno(it, seqno_next(st));
	item_set_version(it, version_choose(st, it, version));
}

/* ---------------------------------------------------------------- changing */

static void
entry_set_expiry(struct store_entry *entry, uint32_t exptime, uint16_t ms)
{
	struct store *st = entry->store;
	struct item *it = item_at(st, entry->view.ref);
	const enum tally before = item_tally(it);

	stripe_change(entry->view.stripe);
	item_set_expiry(it, exptime, ms);
	item_note_expiry(st, entry->view.ref);
	keyspace_count(st, it, before, item_tally_as(it, before == TALLY_NONE));
	entry->view.exptime = item_expiry(it);
	entry->view.ms = ms != 0 ? item_ms(it) : 0;
	bump_relaxed(&thread_counters(st)->classes[queue_class_id(st, it)].touches, 1);
}

void
entry_restamp(
    struct store_entry *entry, uint64_t seqno, uint32_t exptime, uint16_t ms, uint8_t marks)
{
	struct item *it = entry->view.item;

	stripe_change(entry->view.stripe);
	if (exptime != entry->view.exptime || ms != entry->view.ms)
		entry_set_expiry(entry, exptime, ms);
	if (unlikely((marks ^ entry->view.marks) & STORE_COPY))
		store_entry_mark(entry, marks & STORE_COPY, STORE_COPY, 0);
	item_set_version(it, seqno);
	entry->view.version = seqno;
	if (!item_is_large(it))
		entry->view.size = it->vlen;
	entry_tell(entry, STORE_EVENT_SET, seqno);
}

/* A structure's new expiry is a change without edits, so that it stays in order with the others. */
static void
structure_expire(struct store_entry *entry, uint32_t exptime, uint16_t ms)
{
	const struct structure_change change = {entry->view.version, SLICE_LITERAL("")};

	thread_change = &change;
	entry_restamp(entry, seqno_next(entry->store), exptime, ms, 0);
	thread_change = NULL;
}

void
store_entry_touch_ms(struct store_entry *entry, uint32_t exptime, uint16_t ms)
{
	ASSERT(entry->found);
	retime_begin(entry);
	if (entry->view.type != STORE_STRING) {
		structure_expire(entry, exptime, ms);
	} else {
		entry_set_expiry(entry, exptime, ms);
		entry_tell(entry, STORE_EVENT_TOUCH, entry->view.version);
	}
	retime_end();
}

void
store_entry_touch(struct store_entry *entry, uint32_t exptime)
{
	store_entry_touch_ms(entry, exptime, 0);
}

/* Gives the changed item IT of ENTRY a version, as version_choose says, and reports it as a new
 * item. Such an item is no copy. */
static void
entry_renew(struct store_entry *entry, struct item *it, uint64_t version)
{
	struct store *st = entry->store;

	if (unlikely(item_is_copy(it))) {
		item_count_copy(st, it, false);
		keyspace_count(st, it, TALLY_NONE, item_tally_as(it, false));
	}
	version_change(st, it, version);
	item_set_copy(it, false);
	entry->view.version = item_version(it);
	entry->view.marks &= (uint8_t)~STORE_COPY;
	entry_tell(entry, STORE_EVENT_SET, entry->view.version);
}

bool
store_entry_expire(struct store_entry *entry, uint64_t at)
{
	struct item *it = item_at(entry->store, entry->view.ref);
	struct store_head head;

	ASSERT(entry->found);
	store_head_expire(&head, at);
	if (head.ms == 0 || entry->view.type != STORE_STRING) {
		store_entry_touch_ms(entry, head.exptime, head.ms);
		return true;
	}
	if (!(item_ext_kind(it) & EXT_MS))
		return false;
	retime_begin(entry);
	entry_set_expiry(entry, head.exptime, head.ms);
	store_entry_patched(entry);
	retime_end();
	return true;
}

void
store_entry_mark(struct store_entry *entry, uint8_t set, uint8_t clear, uint64_t version)
{
	struct item *it = item_at(entry->store, entry->view.ref);
	uint32_t life_set = life_marks(set), life_clear = life_marks(clear);
	const struct structure_change change = {item_seqno(it), SLICE_LITERAL("")};
	bool copy = item_is_copy(it);

	ASSERT(entry->found);
	stripe_change(entry->view.stripe);
	item_life_change(it, life_clear, life_set);
	if (version != 0)
		version_change(entry->store, it, version == STORE_VERSION_NEXT ? 0 : version);
	entry->view.marks = (uint8_t)((entry->view.marks & ~clear) | set);
	item_set_copy(it, entry->view.marks & STORE_COPY);
	if (item_is_copy(it) != copy) {
		item_count_copy(entry->store, it, !copy);
		keyspace_count(entry->store, it, item_tally_as(it, copy), item_tally(it));
	}
	entry->view.version = item_version(it);
	if ((set | clear) & (uint8_t)~STORE_COPY) {
		if (entry->view.type == STORE_STRING && entry->view.size >= STRING_EDIT_SIZE_MIN)
			thread_change = &change;
		entry_tell(entry, STORE_EVENT_MARK, entry->view.version);
		thread_change = NULL;
	}
}

static bool
is_plain_string(const struct item *it)
{
	return item_ext_kind(it) >> EXT_TYPE_SHIFT == STORE_STRING;
}

bool
store_entry_overwrite(struct store_entry *entry, const char *value, size_t size, uint64_t version)
{
	struct store *st = entry->store;
	struct item *it = item_at(st, entry->view.ref);

	ASSERT(entry->found);
	if (size != it->vlen || vlen_pinnable(it->vlen) || !is_plain_string(it))
		return false;
	if (version != 0 && !(item_ext_kind(it) & EXT_SEQNO))
		return false;
	stripe_change(entry->view.stripe);
	chunk_write(item_value(it), value, size);
	entry_renew(entry, it, version);
	return true;
}

/* Pins are taken, and pieces moved, only under the stripe's lock. The load pairs with the release of
 * the last pin, whose reads are then over. */
bool
store_entry_may_patch(const struct store_entry *entry)
{
	struct item *it = entry->view.item;

	return entry->found && is_plain_string(it) &&
	    (!vlen_pinnable(it->vlen) || load_acquire(&item_aux(it)->references) == 1);
}

void
store_entry_patch(struct store_entry *entry, size_t offset, const char *bytes, size_t n)
{
	ASSERT(store_entry_may_patch(entry) && offset + n <= entry->view.size);
	string_edit_add(&patches, offset, n);
	stripe_change(entry->view.stripe);
	value_write_at(entry->store, entry->view.item, offset, slice_of(bytes, n));
}

static __attribute__((noinline)) void
renew_reported(struct store_entry *entry)
{
	struct item *it = entry->view.item;
	struct patch patch;

	thread_change = patch_encode(&patch, entry->store, it, entry->view.size, &patches);
	entry_renew(entry, it, 0);
	thread_change = NULL;
}

void
store_entry_patched(struct store_entry *entry)
{
	patches.before = item_seqno(entry->view.item);
	if (string_edit_is_reported(entry->store, &patches, entry->view.size))
		renew_reported(entry);
	else
		entry_renew(entry, entry->view.item, 0);
	string_edit_init(&patches, 0);
}

/* item_set_version may clear STORE_COPY, so that mark is off meanwhile. */
void
entry_restore(
    struct store_entry *entry, const struct store_head *head, const struct store_former *former)
{
	struct item *it = entry->view.item;

	store_entry_mark(entry, 0, STORE_COPY, 0);
	if (head->exptime != entry->view.exptime || head->ms != entry->view.ms)
		entry_set_expiry(entry, head->exptime, head->ms);
	item_life_change(it, LIFE_STALE | LIFE_WON, life_marks(former->marks));
	item_set_seqno(it, former->seqno);
	item_set_version(it,
	    former->version == 0 ? former->seqno
				 : version_choose(entry->store, it, former->version));
	store_entry_mark(entry, former->marks & STORE_COPY, 0, 0);
	item_view(entry->store, entry->view.ref, &entry->view);
	entry_tell(entry, STORE_EVENT_SET, entry->view.version);
}

/* ---------------------------------------------------------------- unlinking */

void
entry_delete(struct store_entry *entry, uint64_t version)
{
	struct store *st = entry->store;

	ASSERT(entry->found);
	if (store_has_moments(st))
		moments_before_removal(st, entry->key);
	stripe_change(entry->view.stripe);
	if (version == 0 && observed(st))
		version = seqno_next(st);
	entry_tell(entry, STORE_EVENT_DELETE, version);
	sampled_gone(st, entry->key->hash, item_at(st, entry->view.ref), FATE_DELETED);
	item_unindex(st, entry->key->hash, entry_slot(entry), item_at(st, entry->view.ref));
	item_dequeue(st, entry->view.ref, true);
	entry->found = false;
}

void
store_entry_delete(struct store_entry *entry)
{
	entry_delete(entry, 0);
}

void
store_entry_drop(struct store_entry *entry)
{
	const struct store *st = entry->store;

	entry_delete(entry, 0);
	sampled_gone(st, entry->key->hash, NULL, FATE_MOVED);
}

void
entry_evict(struct store_entry *entry)
{
	ASSERT(entry->found);
	item_unlink(entry->store, entry->key, entry->view.ref, entry_slot(entry), UNLINK_EVICTED,
	    entry->origin);
	entry->found = false;
}

/* ---------------------------------------------------------------- linking */

/* The new item IT keeps the hits and the queue of OLD. */
static void
item_succeed(struct item *it, const struct item *old)
{
	if (load_relaxed(&old->life) & LIFE_MAIN)
		item_life_change(it, 0, LIFE_MAIN);
	store_relaxed(&it->heat, (uint8_t)(load_relaxed(&old->heat) & HEAT_COUNT));
}

/* What the queues of C need to know about a new key. */
static enum update_kind
arrival_of(const struct store *st, const struct slab_class *c, uint64_t hash, bool copy)
{
	if (!load_relaxed(&st->has_ghosts))
		return UPDATE_PLAIN;
	ghost_prefetch(c, hash);
	return copy ? UPDATE_COPY : split_was_missed(st, hash) ? UPDATE_ASKED : UPDATE_UNASKED;
}

/* Queues the new item of UPDATE, and releases OLD. Without one, OLD and OLD_CLASS are 0. */
static void
item_enqueue(struct store *st, struct slab_class *c, struct queue_update update, uint32_t old,
    uint32_t old_class)
{
	if (stash_has_room(st, c) && !vlen_pinnable(item_at(st, update.ref)->vlen)) {
		stash_post(st, c, update);
	} else {
		lock_take(&c->lock);
		stash_visit(st, c);
		update_enqueue(st, c, update);
		/* The usual case: both items are of one class, and its lock is taken once. */
		if (old_class == c->id && !vlen_pinnable(item_at(st, old)->vlen)) {
			if (item_dequeue_locked(st, c, old))
				chunk_free_locked(st, c, old);
			old = 0;
		}
		lock_release(&c->lock);
	}
	if (old != 0)
		item_dequeue(st, old, false);
}

/* Queues and counts the item REF, which the index names in place of OLD (0 = of none), and releases
 * OLD. COPY: the item has STORE_COPY. */
static void
item_replace(struct store *st, uint32_t ref, uint32_t old, uint64_t hash, bool copy)
{
	struct item *it = item_at(st, ref);
	struct slab_class *c = queue_class(st, it);
	struct queue_update update = {hash, ref, UPDATE_PLAIN};
	const uint64_t bytes = item_asks(it);
	enum tally before = TALLY_NONE;
	uint32_t old_class = 0;

	if (old != 0) {
		struct item *gone = item_at(st, old);

		item_succeed(it, gone);
		before = item_tally(gone);
		old_class = queue_class_id(st, gone);
		item_uncount(st, gone, old_class, before == TALLY_NONE);
	} else {
		update.kind = arrival_of(st, c, hash, copy);
	}
	if (unlikely(copy))
		item_count_copy(st, it, true);
	keyspace_count(st, it, before, item_tally_as(it, copy));
	thread_count_link(st, c->id, bytes);
	item_enqueue(st, c, update, old, old_class);
}

/* Enters the item REF in the place of ENTRY's, or in a free one: false where there is no memory for
 * that. */
static bool
entry_index(struct store_entry *entry, uint32_t ref)
{
	if (entry->found) {
		struct slot slot = entry_slot(entry);

		store_relaxed(&slot.bucket->refs[slot.n], ref);
		return true;
	}
	entry->slot = NULL;
	presence_note(entry->store, entry->view.stripe, entry->key);
	return index_insert(entry->store, entry->key->hash, ref);
}

bool
entry_link(struct store_entry *entry, struct store_pending *pending, uint64_t seqno,
    uint64_t version, uint8_t marks, bool replaces)
{
	struct store *st = entry->store;
	uint32_t ref = pending->ref, old = entry->found ? entry->view.ref : 0;
	struct item *it = item_at(st, ref);

	ASSERT(ref != 0 && pending->written == pending->size);
	ASSERT(version == 0 || (item_ext_kind(it) & EXT_SEQNO));
	if (store_has_moments(st))
		moments_before_removal(st, entry->key);
	stripe_change(entry->view.stripe);
	pieces_unhold(st, pending);
	pending->ref = 0;
	if (!entry_index(entry, ref)) {
		item_release_later(st, ref);
		return false;
	}
	item_set_seqno(it, seqno);
	item_set_version(it, version == 0 ? seqno : version_choose(st, it, version));
	if (marks != 0) {
		item_life_change(it, 0, life_marks(marks));
		item_set_copy(it, marks & STORE_COPY);
	}
	item_replace(st, ref, old, entry->key->hash, marks & STORE_COPY);
	sampled_put(st, entry->key->hash, it);
	entry->found = true;
	item_view(st, ref, &entry->view);
	if (entry->view.exptime != 0)
		item_note_expiry(st, ref);
	interests_tell(entry->view.stripe, entry->key->hash, STORE_EVENT_SET);
	if (observed(st))
		observers_tell_put(entry, old == 0, replaces);
	return true;
}

bool
store_entry_put(
    struct store_entry *entry, struct store_pending *pending, uint64_t version, uint8_t marks)
{
	return entry_put(entry, pending, seqno_next(entry->store), version, marks);
}

bool
store_entry_set(
    struct store_entry *entry, struct store_pending *pending, uint64_t version, uint8_t marks)
{
	return entry_link(entry, pending, seqno_next(entry->store), version, marks, true);
}
