/* slab/strings/string_restore.c: repeats the edit of a string; see string_edit.h.
 *
 * A patch is written in place if it can be. Otherwise the thread copies the string without the lock,
 * and links the copy if the key still has the same string.
 */
#include "slab/entry.h"
#include "slab/observe.h"
#include "slab/pending.h"
#include "slab/ref.h"
#include "slab/seqno.h"
#include "slab/strings/concat.h"
#include "slab/strings/string_grow.h"
#include "slab/strings/tail.h"
#include "slab/thread.h"
#include "slab/tree/encoding.h"

#define BYTES_AN_EFFORT 8u /* that are copied */

struct restore {
	struct store *store;
	const struct store_key *key;
	const struct structure_change *change;
	const struct store_head *head;
	const struct store_former *former;
	const struct store_newer *newer;
	bool grows_at_front;
	struct slice spans;
};

/* ---------------------------------------------------------------- spans */

static bool
take_varint(struct slice *from, uint64_t *n)
{
	*n = 0;
	for (unsigned i = 0; i < VARINT_MAX && i < from->len; i++) {
		*n |= (uint64_t)(from->ptr[i] & 0x7f) << 7 * i;
		if (!(from->ptr[i] & 0x80)) {
			slice_advance(from, i + 1);
			return true;
		}
	}
	return false;
}

/* Writes SPANS into IT, or only checks them if that is NULL. False if they are malformed, or do not
 * fit into SIZE bytes. */
static bool
write_spans(const struct store *st, struct item *it, struct slice spans, size_t size)
{
	uint64_t at = 0, skip, len;

	while (spans.len > 0) {
		if (!take_varint(&spans, &skip) || !take_varint(&spans, &len) || len > spans.len ||
		    at + skip + len > size)
			return false;
		if (it != NULL)
			value_write_at(
			    st, it, (size_t)(at + skip), slice_of(spans.ptr, (size_t)len));
		slice_advance(&spans, (size_t)len);
		at += skip + len;
	}
	return true;
}

/* ---------------------------------------------------------------- under the lock */

/* Returns STORE_OK if ENTRY has the string that the edit builds on. */
static enum store_result
check_base(const struct restore *r, const struct store_entry *entry)
{
	return store_entry_has_string(entry) &&
		store_view_seqno(&entry->view) == r->change->before &&
		entry->view.size <= r->head->size
	    ? STORE_OK
	    : STORE_NOT_FOUND;
}

static enum store_result
enter(const struct restore *r, struct store_entry *entry)
{
	store_enter_from(
	    r->store, r->key, entry, r->newer != NULL ? r->newer->origin : STORE_FROM_DISK);
	return check_base(r, entry);
}

/* The last question before the item changes. */
static bool
is_wanted(const struct restore *r, const struct store_entry *entry)
{
	if (r->newer != NULL)
		return entry_admits(entry, r->newer);
	seqno_raise(r->store, r->former->seqno);
	return true;
}

/* Whether the item of ENTRY can take all that the edit changes, but for a new size. */
static bool
can_stay(const struct restore *r, const struct store_entry *entry)
{
	const struct store_head *head = r->head;
	const unsigned room = (head->ms != 0 ? EXT_MS : 0u) | (head->versioned ? EXT_SEQNO : 0u);

	return (item_ext_kind(entry->view.item) & room) == room &&
	    entry->view.flags == head->flags &&
	    ((entry->view.marks & STORE_TAGGED) != 0) == head->tagged &&
	    (store_entry_may_patch(entry) || (r->spans.len == 0 && head->size == entry->view.size));
}

static void
patch_in_place(const struct restore *r, struct store_entry *entry)
{
	ASSERT(entry->view.size == r->head->size);
	stripe_change(entry->view.stripe);
	(void)write_spans(r->store, entry->view.item, r->spans, r->head->size);
	thread_change = r->change;
	entry_restore(entry, r->head, r->former);
	thread_change = NULL;
}

static enum store_result
link_copy(const struct restore *r, struct store_entry *entry, struct store_pending *copy)
{
	bool is_put;

	if (!is_wanted(r, entry))
		return STORE_EXISTS;
	thread_change = r->change;
	is_put = entry_put(entry, copy, r->former->seqno, r->former->version, r->former->marks);
	thread_change = NULL;
	return is_put ? STORE_OK : STORE_NO_MEMORY;
}

/* Returns STORE_NOT_STORED if the string must be copied. */
static enum store_result
edit_in_place(const struct restore *r, struct store_entry *entry)
{
	const bool grows = entry->view.size < r->head->size;
	enum store_result result = STORE_OK;
	struct store_pending room = {0};

	if (!can_stay(r, entry) || (grows && r->grows_at_front))
		return STORE_NOT_STORED;
	if (grows) {
		result = string_room_take(entry, r->head->size, &room);
		if (check_base(r, entry) != STORE_OK)
			result = STORE_NOT_FOUND;
		else if (result == STORE_EXISTS || !can_stay(r, entry))
			result = STORE_NOT_STORED;
	}
	if (result == STORE_OK && !is_wanted(r, entry))
		result = STORE_EXISTS;
	if (result == STORE_OK && grows)
		string_room_use(entry, r->head->size, &room);
	if (result == STORE_OK)
		patch_in_place(r, entry);
	string_room_release(r->store, &room);
	return result;
}

/* ---------------------------------------------------------------- copies */

/* Fills COPY with OLD at its new size. */
static enum store_result
fill(const struct restore *r, const struct old_value *old, struct store_pending *copy)
{
	struct store *st = r->store;
	enum store_result result = STORE_OK;

	if (r->grows_at_front)
		result = pending_write_zeros(st, copy, copy->size - old->view.size);
	if (result == STORE_OK)
		result = old_value_write(st, copy, old);
	return result == STORE_OK ? pending_write_zeros(st, copy, copy->size - copy->written)
				  : result;
}

static enum store_result
make_copy(const struct restore *r, struct store_pending *copy)
{
	enum store_result result = STORE_NOT_FOUND;
	struct old_value old;

	if (old_value_take(r->store, r->key, &(struct store_put){0}, &old) != STORE_OK)
		return result;
	thread_protected = old.view.ref;
	if (old.seqno == r->change->before && old.view.size <= r->head->size)
		result = pending_alloc(r->store, copy, r->key, r->head,
		    old.view.size < r->head->size && !r->grows_at_front);
	if (result == STORE_OK)
		result = fill(r, &old, copy);
	thread_protected = 0;
	old_value_release(r->store, &old);
	if (result == STORE_OK)
		(void)write_spans(r->store, item_at(r->store, copy->ref), r->spans, copy->size);
	return result;
}

static __attribute__((noinline)) enum store_result
patch_copy(const struct restore *r, uint64_t *effort)
{
	struct store_pending copy = {0};
	enum store_result result = make_copy(r, &copy);
	struct store_entry entry;

	if (result == STORE_OK) {
		*effort += copy.size / BYTES_AN_EFFORT;
		if ((result = enter(r, &entry)) == STORE_OK)
			result = link_copy(r, &entry, &copy);
		store_leave(&entry);
	}
	store_abort(r->store, &copy);
	return result;
}

enum store_result
string_edit_restore(struct store *st, const struct store_key *key,
    const struct structure_change *change, const struct store_head *head,
    const struct store_former *former, const struct store_newer *newer, uint64_t *effort)
{
	struct restore r = {st, key, change, head, former, newer, false, change->edits};
	struct store_entry entry;
	enum store_result result;

	if (r.spans.len > 0) {
		r.grows_at_front = r.spans.ptr[0] == 1;
		slice_advance(&r.spans, 1);
	}
	if (change->edits.len > STRING_PATCH_MAX || !write_spans(st, NULL, r.spans, head->size) ||
	    (change->edits.len > 0 && (unsigned char)change->edits.ptr[0] > 1))
		return STORE_NOT_FOUND;
	if ((result = enter(&r, &entry)) == STORE_OK)
		result = edit_in_place(&r, &entry);
	store_leave(&entry);
	return result == STORE_NOT_STORED ? patch_copy(&r, effort) : result;
}
