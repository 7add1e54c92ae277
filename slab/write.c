/* slab/write.c: the verbs: set, add, replace and their like, delete.
 *
 * Most sets write a value of the same size as the old one. These overwrite the value in place, with
 * the stripe locked, and take no memory. All others make a new item first, without a lock, and then
 * link it in place of the old one (entry.c).
 */
#include "slab/entry.h"
#include "slab/expire.h"
#include "slab/flush.h"
#include "slab/hot.h"
#include "slab/keyspace.h"
#include "slab/observe.h"
#include "slab/seqno.h"
#include "slab/strings/concat.h"
#include "slab/unlink.h"

/* Whether a change that another node has decided may be stored: STORE_OK if it is newer than the
 * present item and the last flush, and the guard agrees. */
static enum store_result
newer_condition(const struct store_entry *entry, const struct store_newer *newer)
{
	struct store *st = entry->store;

	ASSERT(newer->seqno > 0 && newer->seqno <= STORE_SEQNO_MAX);
	if (newer->seqno <= store_flushed_key(st, entry->key))
		return STORE_EXISTS;
	if (entry->found) {
		uint64_t present = item_seqno(item_at(st, entry->view.ref));

		if (present > newer->seqno || (present == newer->seqno && !newer->or_equal))
			return STORE_EXISTS;
	}
	if (newer->guard != NULL && !newer->guard(newer->guard_context, entry))
		return STORE_EXISTS;
	seqno_raise(st, newer->seqno);
	return STORE_OK;
}

bool
entry_admits(const struct store_entry *entry, const struct store_newer *newer)
{
	return newer_condition(entry, newer) == STORE_OK;
}

/* store_entry_has_string needs the view, which entry_open does not fill. */
static bool
has_string(const struct store_entry *entry)
{
	return entry->found && item_type(item_at(entry->store, entry->view.ref)) == STORE_STRING;
}

static enum store_result
put_condition(const struct store_entry *entry, const struct store_put *put)
{
	struct stripe *s = entry->view.stripe;

	if (unlikely(s->noted > 0) && keylock_bars(s, entry->key->hash))
		return STORE_BUSY;
	if (put->compare) {
		if (!has_string(entry))
			return STORE_NOT_FOUND;
		if (!item_is_version(
			entry->store, item_at(entry->store, entry->view.ref), put->compare_to))
			return STORE_EXISTS;
	}
	if (put->mode == STORE_ADD && entry->found)
		return STORE_NOT_STORED;
	if (put->mode != STORE_SET && put->mode != STORE_ADD &&
	    !(put->any_type ? entry->found : has_string(entry)))
		return STORE_NOT_STORED;
	return STORE_OK;
}

static inline bool
is_unconditional(const struct store_put *put)
{
	return put->mode == STORE_SET && !put->compare;
}

/* Whether IT, whose stripe is locked, can take a value with HEAD in place. */
static ALWAYS_INLINE bool
fits_in_place(const struct item *it, const struct store_head *head, bool copy)
{
	uint32_t vlen = load_relaxed(&it->vlen);
	unsigned kind = ext_kind_of(head);

	if (copy && kind != 0)
		kind |= EXT_COPY;
	return vlen == head->size && !vlen_pinnable(vlen) && !head->versioned &&
	    item_ext_kind(it) == kind;
}

/* Counts that IT, which had the expiry BEFORE, is overwritten; COPY as below. */
static __attribute__((noinline)) void
recount(struct store *st, struct item *it, uint32_t before, bool copy)
{
	if (item_is_copy(it))
		item_count_copy(st, it, false);
	keyspace_count(st, it, tally_of(item_is_copy(it), before), tally_of(copy, item_expiry(it)));
}

/* Overwrites the value of IT, which fits and whose stripe is locked. To clients this is a new item;
 * but it keeps its place in the queue, and gets one more hit. COPY: the caller will mark it so. */
static ALWAYS_INLINE void
overwrite(struct store *st, struct stripe *s, struct item *it, const struct store_head *head,
    const char *value, uint64_t version, uint8_t marks, bool copy)
{
	uint32_t expiry = expiry_of(head), before;
	unsigned hits = load_relaxed(&it->heat) & HEAT_COUNT;
	char *to = item_value(it);

	stripe_change(s);
	chunk_write(to, value, head->size);
	if (item_has_ext(it))
		ext_fill(it->data + it->nkey, head);
	before = LIFE_EXPIRY &
	    item_life_change(it, LIFE_EXPIRY | LIFE_STALE | LIFE_WON, expiry | life_marks(marks));
	store_relaxed(&it->heat, (uint8_t)(hits < HITS_MAX ? hits + 1 : hits));
	store_relaxed(&it->atime, (uint16_t)load_relaxed(&st->now));
	if (unlikely(item_is_copy(it) || copy || (before == 0) != (expiry == 0)))
		recount(st, it, before, copy);
	item_set_version(it, version);
	if (expiry != 0)
		item_note_expiry(st, ref_of(st, it));
	thread_count_set(st, item_class(st, it), (uint64_t)(to - (char *)it) + head->size);
}

/* Tries to put the value in place, without a chunk; true = *RESULT is final. */
static bool
put_in_place(struct store *st, const struct store_key *key, const struct store_head *head,
    const char *value, const struct store_put *put, uint64_t *version, enum store_result *result)
{
	struct store_entry entry;
	bool done = true;

	entry_open(st, key, &entry);
	*result = put_condition(&entry, put);
	if (*result == STORE_OK && entry.found &&
	    fits_in_place(item_at(st, entry.view.ref), head, false)) {
		*version = seqno_next(st);
		overwrite(st, entry.view.stripe, item_at(st, entry.view.ref), head, value, *version,
		    put->marks, false);
		interests_tell(entry.view.stripe, key->hash, STORE_EVENT_SET);
		if (unlikely(observed(st)))
			observers_tell_set(st, key, entry.view.ref, is_unconditional(put));
	} else {
		done = *result != STORE_OK;
	}
	store_leave(&entry);
	return done;
}

/* Sets the value in place without a condition; false = there is no item that it fits, the stripe
 * has key locks, holds or interests, or the store has a moment. */
static bool
set_in_place(
    struct store *st, const struct store_key *key, const struct store_head *head, const char *value)
{
	struct stripe *s = stripe_of(st, key->hash);
	struct item *it;
	struct slot slot;
	bool fits;

	stripe_lock(s);
	it = index_find_item(st, key, &slot);
	fits = it != NULL && fits_in_place(it, head, false) && !item_dead(st, it) &&
	    (s->noted | load_relaxed(&st->moment_count)) == 0;
	if (likely(fits)) {
		overwrite(st, s, it, head, value, seqno_next(st), 0, false);
		if (unlikely(observed(st)))
			observers_tell_set(st, key, ref_of(st, it), true);
	}
	stripe_unlock(s);
	return fits;
}

/* Guesses, without the lock, whether there is an item that the value would fit. */
static ALWAYS_INLINE bool
looks_alike(const struct store *st, const struct store_key *key, const struct store_head *head)
{
	const struct item *it = key->hint;

	if (unlikely(it == &hint_none)) {
		struct slot slot;
		uint32_t ref = index_find(st, key, &slot);

		if (ref == 0)
			return false;
		it = item_at(st, ref);
	}
	return load_relaxed(&it->vlen) == head->size;
}

/* Takes memory for an offered value and copies it there. */
static enum store_result
offer_alloc(struct store *st, const struct store_key *key, struct store_pending *pending)
{
	struct store_head head = pending->head;
	const char *value = pending->offer;
	enum store_result result = store_alloc(st, pending, key, &head);

	if (result == STORE_OK)
		result = store_pending_write(st, pending, value, head.size);
	return result;
}

static enum store_result
put_now(struct store *st, const struct store_key *key, struct store_pending *pending,
    const struct store_put *put, uint64_t *version)
{
	struct store_entry entry;
	enum store_result result;

	store_enter(st, key, &entry);
	result = put_condition(&entry, put);
	if (result == STORE_OK) {
		if (!entry_link(&entry, pending, seqno_next(st), put->version, put->marks,
			is_unconditional(put)))
			result = STORE_NO_MEMORY;
		*version = entry.view.version;
	}
	store_leave(&entry);
	return result;
}

/* Tries to put what another node has decided in place; true = *RESULT is final. */
static bool
newer_in_place(struct store *st, const struct store_key *key, const struct store_pending *pending,
    const struct store_put *put, enum store_result *result)
{
	bool copy = put->marks & STORE_COPY;
	struct store_entry entry;
	bool done = true;

	store_enter_from(st, key, &entry, put->newer->origin);
	*result = newer_condition(&entry, put->newer);
	if (*result == STORE_OK && entry.found &&
	    fits_in_place(item_at(st, entry.view.ref), &pending->head, copy)) {
		overwrite(st, entry.view.stripe, item_at(st, entry.view.ref), &pending->head,
		    pending->offer, put->newer->seqno, put->marks, copy);
		item_set_copy(item_at(st, entry.view.ref), copy);
		if (copy)
			item_count_copy(st, item_at(st, entry.view.ref), true);
		item_view(st, entry.view.ref, &entry.view);
		entry_tell(&entry, STORE_EVENT_SET, entry.view.version);
	} else {
		done = *result != STORE_OK;
	}
	store_leave(&entry);
	return done;
}

/* Puts what another node has decided. */
static enum store_result
put_newer(struct store *st, const struct store_key *key, struct store_pending *pending,
    const struct store_put *put, uint64_t *version)
{
	struct store_entry entry;
	enum store_result result = STORE_OK;

	*version = put->newer->seqno;
	if (pending->offer != NULL) {
		if (looks_alike(st, key, &pending->head) &&
		    newer_in_place(st, key, pending, put, &result))
			return result;
		result = offer_alloc(st, key, pending);
	}
	if (result != STORE_OK)
		return result;
	store_enter_from(st, key, &entry, put->newer->origin);
	result = newer_condition(&entry, put->newer);
	if (result == STORE_OK &&
	    !entry_put(&entry, pending, put->newer->seqno, put->version, put->marks))
		result = STORE_NO_MEMORY;
	*version = entry.view.version;
	store_leave(&entry);
	store_abort(st, pending);
	return result;
}

static bool
has_structure(struct store *st, const struct store_key *key)
{
	struct store_entry entry;

	store_enter(st, key, &entry);
	store_leave(&entry);
	return entry.found && !store_entry_has_string(&entry);
}

/* Appends or prepends. Where the verb may create the item, and the item comes and goes meanwhile,
 * this tries again. */
static enum store_result
join_now(struct store *st, const struct store_key *key, struct store_pending *pending,
    const struct store_put *put, uint64_t *version)
{
	struct store_put add = {.mode = STORE_ADD, .version = put->version, .marks = put->marks};
	enum store_result result;

	do {
		result = concat_put(st, key, pending, put, version);
		if (!put->create || (result != STORE_NOT_STORED && result != STORE_NOT_FOUND))
			return result;
		result = put_now(st, key, pending, &add, version);
	} while (result == STORE_NOT_STORED && !has_structure(st, key));
	return result;
}

enum store_result
store_put(struct store *st, const struct store_key *key, struct store_pending *pending,
    const struct store_put *put, uint64_t *version)
{
	bool joins = put->mode == STORE_APPEND || put->mode == STORE_PREPEND;
	enum store_result result = STORE_OK;

	if (unlikely(put->newer != NULL))
		return put_newer(st, key, pending, put, version);
	if (likely(pending->offer != NULL)) {
		bool alike =
		    put->compare || put->mode != STORE_SET || looks_alike(st, key, &pending->head);

		if (likely(!joins && alike) &&
		    put_in_place(st, key, &pending->head, pending->offer, put, version, &result))
			return result;
		result = offer_alloc(st, key, pending);
	}
	if (result == STORE_OK)
		result = joins ? join_now(st, key, pending, put, version)
			       : put_now(st, key, pending, put, version);
	store_abort(st, pending);
	return result;
}

enum store_result
store_set(
    struct store *st, const struct store_key *key, const struct store_head *head, const char *value)
{
	static const struct store_put always = {.mode = STORE_SET};
	struct store_pending pending;
	uint64_t version;

	/* A value that fits in place is as large as one that was accepted. */
	if (looks_alike(st, key, head) && set_in_place(st, key, head, value))
		return STORE_OK;
	if (unlikely(store_offer(st, &pending, key, head, value) != STORE_OK))
		return STORE_TOO_LARGE;
	return store_put(st, key, &pending, &always, &version);
}

enum store_result
store_restore(struct store *st, const struct store_key *key, struct store_pending *pending,
    const struct store_former *former)
{
	const unsigned hits = former->hits < HITS_MAX ? former->hits : HITS_MAX;
	enum store_result result =
	    pending->offer != NULL ? offer_alloc(st, key, pending) : STORE_OK;
	struct store_entry entry;

	ASSERT(former->seqno > 0 && former->seqno <= STORE_SEQNO_MAX);
	if (result != STORE_OK)
		return result;
	seqno_raise(st, former->seqno);
	entry_open(st, key, &entry);
	entry.origin = STORE_FROM_DISK;
	if (entry_put(&entry, pending, former->seqno, former->version, former->marks))
		store_relaxed(&item_at(st, entry.view.ref)->heat,
		    (uint8_t)(hits + (item_is_lfu(st, item_at(st, entry.view.ref)) ? LFU_NEW : 0)));
	else
		result = STORE_NO_MEMORY;
	store_leave(&entry);
	return result;
}

enum store_result
store_delete(struct store *st, const struct store_key *key)
{
	struct store_entry entry;
	enum store_result result = STORE_NOT_FOUND;

	store_enter(st, key, &entry);
	if (entry.found) {
		store_entry_delete(&entry);
		result = STORE_OK;
	}
	store_leave(&entry);
	return result;
}

enum store_result
store_unlink_older(struct store *st, const struct store_key *key, uint64_t seqno,
    enum store_event event, enum store_origin origin)
{
	struct store_entry entry;
	enum store_result result = STORE_NOT_FOUND;

	ASSERT(seqno <= STORE_SEQNO_MAX);
	ASSERT(event == STORE_EVENT_DELETE || event == STORE_EVENT_EVICT);
	store_enter_from(st, key, &entry, origin);
	if (entry.found && store_view_seqno(&entry.view) > seqno) {
		result = STORE_EXISTS;
	} else if (entry.found) {
		if (event == STORE_EVENT_DELETE)
			entry_delete(&entry, seqno);
		else
			entry_evict(&entry);
		result = STORE_OK;
	}
	store_leave(&entry);
	return result;
}
