/* server/resp/strings/ranges.c: the commands for a part of a value.
 *
 * APPEND and SETRANGE write in place if they can (slab/strings/string_edit.h). Otherwise they build a new
 * item, and start again if another writer was faster.
 */
#include "proto/resp/number.h"
#include "server/core/conn.h"
#include "server/exec/count.h"
#include "server/push/notify.h"
#include "server/resp/item.h"
#include "server/resp/reply.h"
#include "slab/flash/stubs.h"
#include "slab/locks/loan.h"
#include "slab/strings/string_edit.h"

/* A writer that loses this often in a row gives up, so that it cannot block its worker for ever. */
#define TRIES_MAX 1000

/* Redis' own limit. Beyond it, the error is Redis' own too. */
#define REDIS_VALUE_MAX (UINT64_C(512) << 20)

void
resp_exec_strlen(const struct resp_call *call)
{
	struct store_view view;
	struct target t;

	target_of(&t, call, 0);
	if (!item_inspect(&t, target_access(&t), &view))
		resp_integer(t.conn, 0);
	else if (!item_reply_wrong_type(t.conn, view.type))
		resp_integer(t.conn, view.size);
}

struct range {
	size_t offset, len;
};

static struct range
range_of(int64_t size, int64_t start, int64_t end)
{
	const int64_t first = resp_range_position(start, size);
	const int64_t last = end < size ? resp_range_position(end, size) : size - 1;

	if (size == 0 || first > last || (start < 0 && end < start))
		return (struct range){0, 0};
	return (struct range){(size_t)first, (size_t)(last - first + 1)};
}

/* Returns the range within S. A short one is copied alone, because a pin would make writers on other
 * threads copy the whole value. */
static struct range
read_range(struct snapshot *s, const struct target *t, int64_t start, int64_t end)
{
	struct store_entry entry;
	struct range r = {0, SIZE_MAX};

	if (store_is_lent(&t->key)) {
		snapshot_read(s, t, 0);
		return range_of(s->view.size, start, end);
	}
	item_enter_living(t, &entry);
	store_entry_read_value(&entry);
	if (entry.found && target_access(t) != 0)
		store_entry_count(&entry);
	if (store_entry_has_string(&entry)) {
		s->view = store_value_view(&t->key, &entry.view);
		r = range_of(s->view.size, start, end);
	}
	if (r.len <= SNAPSHOT_COPY_MAX) {
		store_view_read(t->store, &s->view, r.offset, s->copy, r.len);
		s->found = true;
		s->view = (struct store_view){.value = s->copy, .size = (uint32_t)r.len};
		r.offset = 0;
	} else {
		snapshot_take(s, t, &entry);
		r = range_of(s->view.size, start, end);
	}
	store_leave(&entry);
	return r;
}

void
resp_exec_getrange(const struct resp_call *call)
{
	struct snapshot s;
	struct target t;
	struct range r;
	int64_t start, end;

	if (!resp_integer_arg(call, 2, &start) || !resp_integer_arg(call, 3, &end))
		return;
	target_of(&t, call, 0);
	r = read_range(&s, &t, start, end);
	item_count_read(&t, s.found);
	snapshot_reply_range(&s, &t, r.offset, r.len);
}

/* ---------------------------------------------------------------- writing */

struct edit {
	struct target target;
	struct slice bytes;
	uint64_t offset;
	uint64_t size; /* of the new value */
	struct store_pending pending;
};

/* One try. STORE_EXISTS if the item has changed meanwhile, STORE_NOT_STORED if it is a structure. */
typedef enum store_result edit_function(struct edit *edit);

static void
run_edit(
    const struct resp_call *call, struct edit *edit, edit_function *try, enum notify_change change)
{
	enum store_result result = STORE_EXISTS;
	struct conn *c = call->conn;

	target_of(&edit->target, call, 0);
	note_lookup(c, &edit->target.key);
	notify_begin(change);
	for (unsigned i = 0; i < TRIES_MAX && result == STORE_EXISTS; i++)
		result = try(edit);
	notify_end();
	item_count_change(&edit->target, result);
	if (result == STORE_EXISTS)
		resp_error(c, "TRYAGAIN other clients keep changing the key");
	else if (result == STORE_NOT_STORED)
		resp_error(c, RESP_WRONG_TYPE);
	else if (result == STORE_TOO_LARGE && edit->size > REDIS_VALUE_MAX)
		resp_error(c, "ERR string exceeds maximum allowed size (proto-max-bulk-len)");
	else if (!item_reply_refusal(c, result))
		resp_integer(c, (int64_t)edit->size);
}

static enum store_result
try_append(struct edit *edit)
{
	const struct target *t = &edit->target;
	enum store_result result;
	struct store_head head;
	struct store_view view;
	uint64_t version;
	size_t size;

	if (item_peek(t, STORE_READ_COUNT, &view)) {
		if (view.type != STORE_STRING)
			return STORE_NOT_STORED;
		result = string_append(t->store, &t->key, edit->bytes, &size);
		edit->size = size > t->tail.len ? size - t->tail.len : 0;
	} else {
		edit->size = edit->bytes.len;
		head = item_head_new(t, edit->bytes.len);
		result = store_offer_value(
		    t->store, &edit->pending, &t->key, &head, t->tail, edit->bytes.ptr);
		if (result == STORE_OK)
			result = store_put(t->store, &t->key, &edit->pending,
			    &(struct store_put){.mode = STORE_ADD}, &version);
	}
	return result == STORE_NOT_STORED ? STORE_EXISTS : result;
}

void
resp_exec_append(const struct resp_call *call)
{
	run_edit(call, &(struct edit){.bytes = call->argv[2]}, try_append, NOTIFY_APPEND);
}

static bool
write_part(void *context, struct slice part)
{
	struct edit *edit = context;

	return store_pending_write(edit->target.store, &edit->pending, part.ptr, part.len) ==
	    STORE_OK;
}

static bool
write_zeros(struct edit *edit, size_t n)
{
	static const char zeros[4096];

	for (; n > sizeof(zeros); n -= sizeof(zeros))
		if (!write_part(edit, slice_of(zeros, sizeof(zeros))))
			return false;
	return write_part(edit, slice_of(zeros, n));
}

static enum store_result
splice(struct edit *edit, const struct snapshot *old)
{
	const struct target *t = &edit->target;
	const size_t size = old->view.size, end = edit->offset + edit->bytes.len;
	const size_t before = edit->offset < size ? edit->offset : size;
	const struct store_head head = item_head_like(t, old, edit->size);
	const enum store_result result =
	    store_alloc_value(t->store, &edit->pending, &t->key, &head, t->tail);

	if (result != STORE_OK)
		return result;
	if (!snapshot_visit(old, t, 0, before, write_part, edit) ||
	    !write_zeros(edit, edit->offset - before) || !write_part(edit, edit->bytes) ||
	    (end < size && !snapshot_visit(old, t, end, size - end, write_part, edit)))
		return STORE_NO_MEMORY;
	return item_replace(t, old, &edit->pending);
}

/* ENTRY has a string with the whole tail of its key. Results as of string_grow. */
static enum store_result
splice_in_place(struct edit *edit, struct store_entry *entry)
{
	const size_t tail = edit->target.tail.len, size = entry->view.size - tail;
	const uint64_t end = edit->offset + edit->bytes.len;
	enum store_result result = STORE_OK;

	edit->size = end > size ? end : size;
	if (edit->size > STORE_VALUE_MAX)
		return STORE_TOO_LARGE;
	if (end > size && (result = string_grow(entry, tail + end)) != STORE_OK)
		return result;
	store_entry_patch(entry, tail + edit->offset, edit->bytes.ptr, edit->bytes.len);
	string_written(entry, 0);
	return result;
}

static enum store_result
try_setrange(struct edit *edit)
{
	const struct target *t = &edit->target;
	const uint64_t end = edit->offset + edit->bytes.len;
	enum store_result result = STORE_NOT_STORED;
	struct store_entry entry;
	struct snapshot old;

	item_enter_living(t, &entry);
	if (entry.found)
		store_entry_count(&entry);
	if (string_may_write(&entry, edit->bytes.len) && entry.view.size >= t->tail.len)
		result = splice_in_place(edit, &entry);
	if (result != STORE_NOT_STORED) {
		store_leave(&entry);
		return result;
	}
	snapshot_take(&old, t, &entry);
	store_leave(&entry);
	if (old.view.type != STORE_STRING)
		return STORE_NOT_STORED;
	edit->size = end > old.view.size ? end : old.view.size;
	result = edit->size > STORE_VALUE_MAX ? STORE_TOO_LARGE : splice(edit, &old);
	snapshot_release(&old, t);
	return result;
}

void
resp_exec_setrange(const struct resp_call *call)
{
	int64_t offset;

	if (!resp_integer_arg(call, 2, &offset))
		return;
	if (offset < 0)
		resp_error(call->conn, "ERR offset is out of range");
	else if (call->argv[3].len == 0)
		resp_exec_strlen(call);
	else
		run_edit(call, &(struct edit){.bytes = call->argv[3], .offset = (uint64_t)offset},
		    try_setrange, NOTIFY_SETRANGE);
}
