/* slab/strings/concat.c: append and prepend, and the other edits that copy the old value.
 *
 * An append writes in place if it can (string_grow.c). Otherwise the thread makes a new value of the
 * old one and the added one, and links it if the item is still the same. It copies the old value
 * without the lock of its stripe, so a try is lost where the item changes meanwhile. Other threads
 * that append or prepend to the same key wait for their turn (JOIN). Else a thread with a long value,
 * which takes its time, could lose against them for ever. It can still lose against sets.
 */
#include "slab/strings/concat.h"
#include "slab/entry.h"
#include "slab/flash/stubs.h"
#include "slab/observe.h"
#include "slab/pending.h"
#include "slab/ref.h"
#include "slab/seqno.h"
#include "slab/strings/patch.h"
#include "slab/strings/string_grow.h"
#include "slab/thread.h"

#define CONCAT_TRIES 100

/* A first expiry often follows its SET at once. As an edit it would reach a replica before the value,
 * which costs more than to report a shorter string whole. */
#define FIRST_EXPIRY_EDIT_MIN 4096u

/* An append or a prepend. */
struct concat {
	struct store *store;
	const struct store_key *key;
	const struct store_put *put;
	struct slice added;    /* only its length if there is a PIN */
	struct store_pin *pin; /* NULL, or the added bytes */
	uint64_t version;      /* of the result */
	size_t size;           /* likewise */
};

static enum store_result
check_condition(const struct store_entry *entry, const struct store_put *put)
{
	if (!store_entry_has_string(entry))
		return put->compare ? STORE_NOT_FOUND : STORE_NOT_STORED;
	return put->compare && !item_is_version(entry->store, entry->view.item, put->compare_to)
	    ? STORE_EXISTS
	    : STORE_OK;
}

enum store_result
old_value_take(struct store *st, const struct store_key *key, const struct store_put *put,
    struct old_value *old)
{
	enum store_result result;
	struct store_entry entry;

	store_enter(st, key, &entry);
	old->view.pin = NULL;
	if ((result = check_condition(&entry, put)) == STORE_OK && store_view_is_stub(&entry.view))
		result = STORE_BUSY;
	if (result == STORE_OK) {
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
write_added(const struct concat *c, struct store_pending *to)
{
	return c->pin != NULL ? write_pinned(c->store, to, c->pin)
			      : store_pending_write(c->store, to, c->added.ptr, c->added.len);
}

static enum store_result
write_joined(const struct concat *c, struct store_pending *to, const struct old_value *old)
{
	const bool appends = c->put->mode == STORE_APPEND;
	const enum store_result result =
	    appends ? old_value_write(c->store, to, old) : write_added(c, to);

	if (result != STORE_OK)
		return result;
	return appends ? write_added(c, to) : old_value_write(c->store, to, old);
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
concat_link(struct concat *c, struct store_pending *joined, const struct old_value *old,
    enum store_result *result)
{
	const struct store_put *put = c->put;
	struct store_entry entry;
	bool same;

	store_enter(c->store, c->key, &entry);
	same = entry.found && store_view_seqno(&entry.view) == old->seqno;
	if (same) {
		item_set_expiry(item_at(c->store, joined->ref), entry.view.exptime, entry.view.ms);
		*result = put_edited(&entry, joined, put->mode == STORE_APPEND ? old->view.size : 0,
			      put->version, put->marks)
		    ? STORE_OK
		    : STORE_NO_MEMORY;
		c->version = entry.view.version;
	}
	store_leave(&entry);
	return same;
}

static void
evict_stub(const struct concat *c)
{
	struct store_entry entry;

	store_enter(c->store, c->key, &entry);
	store_entry_need_value(&entry);
	store_leave(&entry);
}

/* Tries once; true = *RESULT is final. */
static __attribute__((noinline)) bool
concat_copy(struct concat *c, enum store_result *result)
{
	struct store *st = c->store;
	struct old_value old;
	struct store_pending joined = {0};
	struct store_head head;
	bool done = true;

	ASSERT(thread_protected == 0);
	*result = old_value_take(st, c->key, c->put, &old);
	if (*result == STORE_BUSY)
		evict_stub(c);
	if (*result != STORE_OK)
		return *result != STORE_BUSY;
	c->size = old.view.size + c->added.len;
	head = (struct store_head){.flags = old.view.flags,
	    .exptime = old.view.exptime,
	    .ms = old.view.ms,
	    .size = c->size,
	    .versioned = c->put->version != 0,
	    .tagged = old.view.marks & STORE_TAGGED};
	thread_protected = old.view.ref;
	*result = pending_alloc(st, &joined, c->key, &head, c->put->mode == STORE_APPEND);
	if (*result == STORE_OK)
		*result = write_joined(c, &joined, &old);
	thread_protected = 0;
	if (*result == STORE_OK)
		done = concat_link(c, &joined, &old, result);
	if (!done)
		*result = STORE_NO_MEMORY;
	store_abort(st, &joined);
	old_value_release(st, &old);
	return done;
}

/* Writes the added bytes over the end of the string, which has grown for them. */
static void
patch_added(struct concat *c, struct store_entry *entry)
{
	size_t at = c->size - c->added.len;
	struct slice part = c->added;
	uint32_t cursor = 0;

	if (c->pin == NULL)
		store_entry_patch(entry, at, part.ptr, part.len);
	while (c->pin != NULL && store_pin_next(c->store, c->pin, &cursor, &part.ptr, &part.len)) {
		store_entry_patch(entry, at, part.ptr, part.len);
		at += part.len;
	}
	string_written(entry, c->put->marks);
	c->version = entry->view.version;
}

/* True = *RESULT is final; else the string must be copied. */
static bool
append_in_place(struct concat *c, enum store_result *result)
{
	struct store_pending room;
	struct store_entry entry;
	bool done = true;

	store_enter(c->store, c->key, &entry);
	*result = check_condition(&entry, c->put);
	if (*result == STORE_OK && (done = string_may_write(&entry, c->added.len))) {
		c->size = entry.view.size + c->added.len;
		*result = string_room_take(&entry, c->size, &room);
		done = *result != STORE_NOT_STORED && *result != STORE_EXISTS;
		if (*result == STORE_OK &&
		    (*result = check_condition(&entry, c->put)) == STORE_OK) {
			string_room_use(&entry, c->size, &room);
			patch_added(c, &entry);
		}
		string_room_release(c->store, &room);
	}
	store_leave(&entry);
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

static enum store_result
concat_run(struct concat *c)
{
	struct lock *turn = &c->store->joins[(c->key->hash >> 32) % JOIN_LOCKS];
	enum store_result result = STORE_NO_MEMORY;
	bool done;

	joins_lock(turn);
	done = c->put->mode == STORE_APPEND && c->put->version == 0 && append_in_place(c, &result);
	for (int tries = 0; !done && tries < CONCAT_TRIES; tries++)
		done = concat_copy(c, &result);
	lock_release(turn);
	return result;
}

enum store_result
concat_put(struct store *st, const struct store_key *key, struct store_pending *pending,
    const struct store_put *put, uint64_t *version)
{
	struct concat c = {.store = st,
	    .key = key,
	    .put = put,
	    .added.len = pending->size,
	    .pin = (struct store_pin *)item_at(st, pending->ref)};
	enum store_result result;

	ASSERT(pending->written == pending->size);
	if ((result = concat_run(&c)) == STORE_OK)
		*version = c.version;
	return result;
}

enum store_result
string_append(struct store *st, const struct store_key *key, struct slice bytes, size_t *size)
{
	static const struct store_put append = {.mode = STORE_APPEND};
	struct concat c = {.store = st, .key = key, .put = &append, .added = bytes};
	const enum store_result result = concat_run(&c);

	*size = c.size;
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
	if (entry.found)
		retime_begin(&entry);
	if (!entry.found)
		result = STORE_NOT_FOUND;
	else if (store_view_seqno(&entry.view) != seqno)
		result = STORE_EXISTS;
	else if (copy->ref == 0)
		store_entry_touch_ms(&entry, head->exptime, head->ms);
	else if (copy->size < FIRST_EXPIRY_EDIT_MIN)
		(void)store_entry_put(
		    &entry, copy, 0, entry.view.marks & (STORE_STALE | STORE_WON));
	else
		(void)put_edited(&entry, copy, 0, 0, entry.view.marks & (STORE_STALE | STORE_WON));
	retime_end();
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
