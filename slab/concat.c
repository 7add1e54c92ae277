/* slab/concat.c: append and prepend, and the other edits that copy the old value.
 *
 * The thread makes a new value of the old one and the added one, and links it if the item is still
 * the same. It copies the old value without the lock of its stripe, so a try is lost where the item
 * changes meanwhile. Other threads that append or prepend to the same key wait for their turn
 * (JOIN). Else a thread with a long value, which takes its time, could lose against them for ever.
 * It can still lose against sets.
 */
#include "slab/concat.h"
#include "slab/entry.h"
#include "slab/patch.h"
#include "slab/ref.h"
#include "slab/seqno.h"
#include "slab/thread.h"

#define CONCAT_TRIES 100

enum store_result
old_value_take(struct store *st, const struct store_key *key, const struct store_put *put,
    struct old_value *old)
{
	enum store_result result = STORE_OK;
	struct store_entry entry;

	store_enter(st, key, &entry);
	old->view.pin = NULL;
	if (!store_entry_has_string(&entry)) {
		result = put->compare ? STORE_NOT_FOUND : STORE_NOT_STORED;
	} else if (put->compare &&
	    !item_is_version(st, item_at(st, entry.view.ref), put->compare_to)) {
		result = STORE_EXISTS;
	} else {
		old->view = entry.view;
		old->seqno = store_view_seqno(&entry.view);
		if (vlen_pinnable(item_at(st, entry.view.ref)->vlen))
			old->view.pin = store_view_pin(&entry.view);
		if (old->view.pin == NULL)
			store_copy(old->copy, store_view_value(st, &entry.view), entry.view.size);
	}
	store_leave(&entry);
	return result;
}

void
old_value_release(struct store *st, struct old_value *old)
{
	if (old->view.pin != NULL)
		store_unpin(st, old->view.pin);
	old->view.pin = NULL;
}

/* Appends the whole value of PIN to TO. */
static enum store_result
write_pinned(struct store *st, struct store_pending *to, struct store_pin *pin)
{
	enum store_result result = STORE_OK;
	uint32_t cursor = 0;
	const char *data;
	size_t len;

	while (result == STORE_OK && store_pin_next(st, pin, &cursor, &data, &len))
		result = store_pending_write(st, to, data, len);
	return result;
}

enum store_result
old_value_write(struct store *st, struct store_pending *to, const struct old_value *old)
{
	if (old->view.pin != NULL)
		return write_pinned(st, to, old->view.pin);
	return store_pending_write(st, to, old->copy, old->view.size);
}

static enum store_result
write_joined(struct store *st, struct store_pending *to, const struct old_value *old,
    struct store_pending *added, enum store_mode mode)
{
	struct store_pin *pin = (struct store_pin *)item_at(st, added->ref);
	enum store_result result;

	ASSERT(added->written == added->size);
	result = mode == STORE_APPEND ? old_value_write(st, to, old) : write_pinned(st, to, pin);
	if (result == STORE_OK)
		result =
		    mode == STORE_APPEND ? write_pinned(st, to, pin) : old_value_write(st, to, old);
	return result;
}

/* store_entry_put of the present value, with any further bytes of COPY at OFFSET. */
static bool
put_edited(struct store_entry *entry, struct store_pending *copy, uint32_t offset, uint64_t version,
    uint8_t marks)
{
	struct string_edit edit;

	string_edit_init(&edit, store_view_seqno(&entry->view));
	edit.grows_at_front = offset == 0;
	string_edit_add(&edit, offset, copy->size - entry->view.size);
	return string_edit_put(entry, copy, &edit, version, marks);
}

/* Links the joined value if the item is still the one that was extended; false = try again. The
 * sequence number tells: a client may have chosen the same version twice. */
static bool
concat_link(struct store *st, const struct store_key *key, struct store_pending *joined,
    const struct old_value *old, const struct store_put *put, uint64_t *version,
    enum store_result *result)
{
	struct store_entry entry;
	bool same;

	store_enter(st, key, &entry);
	same = entry.found && store_view_seqno(&entry.view) == old->seqno;
	if (same) {
		item_set_expiry(item_at(st, joined->ref), entry.view.exptime, entry.view.ms);
		*result = put_edited(&entry, joined, put->mode == STORE_APPEND ? old->view.size : 0,
			      put->version, put->marks)
		    ? STORE_OK
		    : STORE_NO_MEMORY;
		*version = entry.view.version;
	}
	store_leave(&entry);
	return same;
}

/* Tries once; true = *RESULT is final. */
static bool
concat_try(struct store *st, const struct store_key *key, struct store_pending *added,
    const struct store_put *put, uint64_t *version, enum store_result *result)
{
	struct old_value old;
	struct store_pending joined = {0};
	struct store_head head;
	bool done = true;

	ASSERT(thread_protected == 0);
	*result = old_value_take(st, key, put, &old);
	if (*result != STORE_OK)
		return true;
	head = (struct store_head){.flags = old.view.flags,
	    .exptime = old.view.exptime,
	    .ms = old.view.ms,
	    .size = (size_t)old.view.size + added->size,
	    .versioned = put->version != 0,
	    .tagged = old.view.marks & STORE_TAGGED};
	thread_protected = old.view.ref;
	*result = store_alloc(st, &joined, key, &head);
	if (*result == STORE_OK)
		*result = write_joined(st, &joined, &old, added, put->mode);
	thread_protected = 0;
	if (*result == STORE_OK)
		done = concat_link(st, key, &joined, &old, put, version, result);
	if (!done)
		*result = STORE_NO_MEMORY;
	store_abort(st, &joined);
	old_value_release(st, &old);
	return done;
}

/* Takes the lock for a key's appends. A thread that has to wait pauses as a reader: the holder
 * allocates, and may wait for readers. */
static void
joins_lock(struct lock *l) ACQUIRES(*l) NO_LOCK_ANALYSIS
{
	if (likely(lock_try(l)))
		return;
	store_thread_pause();
	lock_take(l);
	store_thread_resume();
}

enum store_result
concat_put(struct store *st, const struct store_key *key, struct store_pending *pending,
    const struct store_put *put, uint64_t *version)
{
	struct lock *turn = &st->joins[(key->hash >> 32) % JOIN_LOCKS];
	enum store_result result = STORE_NO_MEMORY;
	int tries = 0;

	joins_lock(turn);
	while (tries++ < CONCAT_TRIES && !concat_try(st, key, pending, put, version, &result))
		;
	lock_release(turn);
	return result;
}

/* ---------------------------------------------------------------- room for milliseconds */

/* Makes COPY of the item OLD with HEAD. COPY is empty if memory is out. */
static void
copy_make(struct store *st, const struct store_key *key, const struct store_head *head,
    const struct old_value *old, struct store_pending *copy)
{
	thread_protected = old->view.ref;
	if (store_alloc(st, copy, key, head) == STORE_OK)
		(void)old_value_write(st, copy, old);
	thread_protected = 0;
}

/* Links COPY if the item still has SEQNO. */
static enum store_result
copy_link(struct store *st, const struct store_key *key, const struct store_head *head,
    uint64_t seqno, struct store_pending *copy)
{
	enum store_result result = STORE_OK;
	struct store_entry entry;

	store_enter(st, key, &entry);
	if (!entry.found)
		result = STORE_NOT_FOUND;
	else if (store_view_seqno(&entry.view) != seqno)
		result = STORE_EXISTS;
	else if (copy->ref == 0)
		store_entry_touch_ms(&entry, head->exptime, head->ms);
	else
		(void)put_edited(&entry, copy, 0, 0, entry.view.marks & (STORE_STALE | STORE_WON));
	store_leave(&entry);
	return result;
}

enum store_result
store_expire(struct store *st, const struct store_key *key, uint64_t seqno, uint64_t at)
{
	struct store_pending copy = {0};
	struct store_head head;
	struct old_value old;
	enum store_result result;

	if (old_value_take(st, key, &(struct store_put){0}, &old) != STORE_OK)
		return STORE_NOT_FOUND;
	head = (struct store_head){.flags = old.view.flags,
	    .size = old.view.size,
	    .tagged = old.view.marks & STORE_TAGGED};
	store_head_expire(&head, at);
	if (old.seqno == seqno)
		copy_make(st, key, &head, &old, &copy);
	result = old.seqno == seqno ? copy_link(st, key, &head, seqno, &copy) : STORE_EXISTS;
	store_abort(st, &copy);
	old_value_release(st, &old);
	return result;
}
