/* server/resp/item.c: see item.h. */
#include "server/resp/item.h"

#include <string.h>

#include "base/assert.h"
#include "base/key_name.h"
#include "cluster/key_encode.h"
#include "server/command/command.h"
#include "server/command/lifetime.h"
#include "server/command/missed.h"
#include "server/core/conn.h"
#include "server/core/worker.h"
#include "server/exec/count.h"
#include "server/exec/watch.h"
#include "server/push/notify.h"
#include "server/resp/keys/expiry.h"
#include "server/resp/reply.h"
#include "slab/flash/stubs.h"
#include "slab/locks/loan.h"
#include "slab/strings/string_edit.h"
#include "slab/structure.h"

/* Watchers see every write and removal under memcached's name for it. */
static const struct command as_set = {.op = OP_SET}, as_delete = {.op = OP_DELETE};

static void
set_name(struct target *t, struct conn *c, unsigned db, struct slice name)
{
	t->conn = c;
	t->store = c->worker->store;
	t->db = db;
	t->name = name;
	t->tail = key_tail(db, name);
}

void
target_init(struct target *t, struct conn *c, unsigned db, struct slice name)
{
	const struct slice stored = key_encode(t->buffer, db, name);

	set_name(t, c, db, name);
	t->key = store_key(t->store, stored.ptr, stored.len);
}

void
target_of(struct target *t, const struct resp_call *call, uint32_t i)
{
	const struct slice name = call->argv[resp_key_index(call, i)];

	if (i > 0 && call->prepared == NULL) {
		target_init(t, call->conn, resp_db(call->conn), name);
		return;
	}
	set_name(t, call->conn, resp_db(call->conn), name);
	if (i == 0) {
		t->key = *call->key;
		return;
	}
	t->key = call->prepared[i];
	t->key.data = key_encode(t->buffer, t->db, name).ptr;
}

/* ---------------------------------------------------------------- reading */

void
item_enter_living(const struct target *t, struct store_entry *entry)
{
	store_enter(t->store, &t->key, entry);
	if (entry->found && unlikely(entry->view.type == STORE_EXPIRING_HASH))
		entry->found = structure_view_times(t->store, &entry->view).last >=
		    expiry_unix_now(t->conn->worker);
}

static bool
is_living(const struct target *t)
{
	struct store_entry entry;
	bool found;

	item_enter_living(t, &entry);
	found = entry.found;
	store_leave(&entry);
	return found;
}

bool
item_peek(const struct target *t, unsigned how, struct store_view *view)
{
	do {
		if (!store_read_begin(
			t->store, &t->key, how | STORE_READ_META | STORE_READ_ANY, view))
			return false;
	} while (!store_read_end(t->store, view));
	*view = store_value_view(&t->key, view);
	return likely(view->type != STORE_EXPIRING_HASH) || is_living(t);
}

bool
item_inspect(const struct target *t, unsigned how, struct store_view *view)
{
	const bool found = item_peek(t, how, view);

	note_keys(t->conn, &t->key, 1, HOTKEYS_READ, !found);
	if (!found && !(t->conn->dialect & RESP_DIALECT_QUIET))
		notify_miss(t->conn->worker, t->db, t->name);
	return found;
}

bool
item_reply_wrong_type(struct conn *c, unsigned type)
{
	if (unlikely(type != STORE_STRING))
		resp_error(c, RESP_WRONG_TYPE);
	return type != STORE_STRING;
}

const char *
item_type_name(unsigned type)
{
	static const char *const names[STORE_TYPES] = {[STORE_STRING] = "string",
	    [STORE_HASH] = "hash",
	    [STORE_SET_TYPE] = "set",
	    [STORE_LIST] = "list",
	    [STORE_ZSET] = "zset",
	    [STORE_STREAM] = "stream"};

	ASSERT(type < STORE_TYPES);
	return names[store_type_family(type)];
}

void
item_count_read(const struct target *t, bool hit)
{
	count_get(t->conn->worker, &t->key, hit);
	note_get(t->conn, &t->key, hit);
	if (!hit)
		notify_miss(t->conn->worker, t->db, t->name);
}

void
snapshot_take(struct snapshot *s, const struct target *t, struct store_entry *entry)
{
	store_entry_need_value(entry);
	s->found = entry->found;
	if (!entry->found) {
		s->seqno = 0;
		s->view = (struct store_view){.value = s->copy};
		return;
	}
	s->seqno = store_view_seqno(&entry->view);
	s->view = store_value_view(&t->key, &entry->view);
	s->view.pin = NULL;
	if (unlikely(s->view.type != STORE_STRING)) {
		s->view.size = 0;
		s->view.value = s->copy;
		return;
	}
	if (s->view.size > SNAPSHOT_COPY_MAX && (s->view.pin = store_view_pin(&s->view)) != NULL)
		return;
	store_view_read(t->store, &s->view, 0, s->copy, s->view.size);
	s->view.value = s->copy;
}

void
snapshot_read(struct snapshot *s, const struct target *t, unsigned how)
{
	struct store_entry entry;

	if (store_is_lent(&t->key)) {
		s->found = true;
		s->seqno = 0;
		s->view = store_value_view(&t->key, &store_lent->view);
		s->view.size = s->view.type == STORE_STRING ? s->view.size : 0;
		return;
	}
	item_enter_living(t, &entry);
	store_entry_read_value(&entry);
	if (entry.found && (how & STORE_READ_COUNT))
		store_entry_count(&entry);
	snapshot_take(s, t, &entry);
	store_leave(&entry);
}

void
snapshot_release(struct snapshot *s, const struct target *t)
{
	if (s->view.pin != NULL)
		store_unpin(t->store, s->view.pin);
	s->view.pin = NULL;
}

bool
snapshot_visit(const struct snapshot *s, const struct target *t, size_t offset, size_t len,
    snapshot_visitor *visit, void *context)
{
	uint32_t cursor = 0;
	struct slice part;

	ASSERT(offset + len <= s->view.size);
	progress_add(len);
	if (s->view.pin == NULL)
		return len == 0 || visit(context, slice_of(s->view.value + offset, len));
	while (len > 0 && store_pin_next(t->store, s->view.pin, &cursor, &part.ptr, &part.len)) {
		const size_t skipped = offset < part.len ? offset : part.len;

		slice_advance(&part, skipped);
		offset -= skipped;
		part.len = len < part.len ? len : part.len;
		len -= part.len;
		if (part.len > 0 && !visit(context, part))
			return false;
	}
	return true;
}

static bool
copy_part(void *context, struct slice part)
{
	char **to = context;

	memcpy(*to, part.ptr, part.len);
	*to += part.len;
	return true;
}

static bool
take_equal_part(void *context, struct slice part)
{
	struct slice *rest = context;

	if (memcmp(rest->ptr, part.ptr, part.len) != 0)
		return false;
	slice_advance(rest, part.len);
	return true;
}

bool
snapshot_equals(const struct snapshot *s, const struct target *t, struct slice bytes)
{
	return s->found && s->view.type == STORE_STRING && s->view.size == bytes.len &&
	    snapshot_visit(s, t, 0, bytes.len, take_equal_part, &bytes);
}

void
snapshot_copy_start(const struct snapshot *s, const struct target *t, char *to, size_t len)
{
	(void)snapshot_visit(s, t, 0, len, copy_part, &to);
}

void
snapshot_copy(const struct snapshot *s, const struct target *t, char *to)
{
	snapshot_copy_start(s, t, to, s->view.size);
}

static bool
reply_part(void *context, struct slice part)
{
	resp_raw(context, part);
	return true;
}

void
snapshot_reply_range(struct snapshot *s, const struct target *t, size_t offset, size_t len)
{
	struct conn *c = t->conn;

	if (item_reply_wrong_type(c, s->view.type))
		return;
	resp_bulk_head(c, len);
	if (s->view.pin != NULL && len == s->view.size) {
		outq_pin(&c->out, &c->worker->source, s->view.pin, len);
		s->view.pin = NULL;
	} else {
		(void)snapshot_visit(s, t, offset, len, reply_part, c);
		snapshot_release(s, t);
	}
	resp_raw(c, SLICE_LITERAL("\r\n"));
}

void
snapshot_reply(struct snapshot *s, const struct target *t)
{
	if (s->found)
		snapshot_reply_range(s, t, 0, s->view.size);
	else
		resp_null(t->conn);
}

/* ---------------------------------------------------------------- writing */

struct store_head
item_head_new(const struct target *t, size_t size)
{
	struct store_head head = {.size = size};

	store_head_expire(&head, lifetime_deadline(t->conn->worker, &t->key, 0));
	return head;
}

struct store_head
item_head_like(const struct target *t, const struct snapshot *old, size_t size)
{
	const struct store_view *view = &old->view;

	if (!old->found)
		return item_head_new(t, size);
	return (struct store_head){
	    .flags = view->flags,
	    .exptime = view->exptime,
	    .ms = view->ms,
	    .size = size,
	    .tagged = (view->marks & STORE_TAGGED) != 0,
	};
}

enum store_result
item_make(const struct target *t, const struct store_head *head, const char *value,
    struct store_pending *pending)
{
	const enum store_result result =
	    store_alloc_value(t->store, pending, &t->key, head, t->tail);

	return result != STORE_OK ? result
				  : store_pending_write(t->store, pending, value, head->size);
}

enum store_result
item_set(
    const struct target *t, const struct store_head *head, const char *value, enum store_mode mode)
{
	struct store_pending pending;
	enum store_result result;
	uint64_t version;

	note_lookup(t->conn, &t->key);
	result = store_offer_value(t->store, &pending, &t->key, head, t->tail, value);
	if (result == STORE_OK)
		result = store_put(t->store, &t->key, &pending,
		    &(struct store_put){.mode = mode, .any_type = true}, &version);
	item_count_set(t, mode, result);
	return result;
}

void
item_count_change(const struct target *t, enum store_result result)
{
	struct worker *w = t->conn->worker;

	counter_add(w, cmd_set, result != STORE_TOO_LARGE);
	if (unlikely(result != STORE_OK)) {
		counter_add(w, unchanged, result != STORE_TOO_LARGE);
		counter_add(w, store_too_large, result == STORE_TOO_LARGE);
		counter_add(w, store_no_memory, result == STORE_NO_MEMORY);
		if (result == STORE_NOT_STORED)
			missed_edit(w, &t->key);
	}
	note_set(t->conn, &as_set, &t->key, result);
}

void
item_count_set(const struct target *t, enum store_mode mode, enum store_result result)
{
	if (unlikely(item_is_refused(result)) && mode != STORE_ADD) {
		notify_end(); /* this is a plain `del`, whatever the command is */
		command_unlink_here(t->conn->worker, &t->key);
	}
	item_count_change(t, result);
}

/* A new expiry in seconds does not change the sequence number. */
static bool
is_unchanged(const struct snapshot *old, const struct store_entry *entry)
{
	if (!entry->found || !old->found)
		return entry->found == old->found;
	return store_view_seqno(&entry->view) == old->seqno &&
	    store_view_expiry(&entry->view) == store_view_expiry(&old->view);
}

enum store_result
item_replace(const struct target *t, const struct snapshot *old, struct store_pending *pending)
{
	enum store_result result = STORE_EXISTS;
	struct store_entry entry;
	struct string_edit edit;

	string_edit_find(t->store, &t->key, pending, &edit);
	store_enter(t->store, &t->key, &entry);
	if (is_unchanged(old, &entry))
		result = string_edit_put(&entry, pending, &edit, 0, 0) ? STORE_OK : STORE_NO_MEMORY;
	store_leave(&entry);
	store_abort(t->store, pending);
	return result;
}

static bool
take_away(const struct target *t, struct snapshot *last, const struct slice *expected)
{
	struct store_entry entry;
	bool takes;

	do {
		store_enter(t->store, &t->key, &entry);
		snapshot_take(last, t, &entry);
		takes = store_entry_has_string(&entry) &&
		    (expected == NULL || snapshot_equals(last, t, *expected));
		if (takes) {
			store_entry_count(&entry);
			store_entry_delete(&entry);
		}
		store_leave(&entry);
	} while (!last->found && !command_remove_missing(t->conn->worker, &t->key));
	return takes;
}

bool
item_delete_if(const struct target *t, struct snapshot *last, const struct slice *expected)
{
	struct conn *c = t->conn;
	struct watch_item item;
	bool found;

	note_lookup(c, &t->key);
	note_item(c, &t->key, &item);
	found = last != NULL ? take_away(t, last, expected)
			     : command_remove(c->worker, &t->key) == STORE_OK;
	count_delete(c->worker, found);
	note_delete(c, &as_delete, &t->key, found, &item);
	return found;
}

bool
item_delete(const struct target *t, struct snapshot *last)
{
	return item_delete_if(t, last, NULL);
}

bool
item_reply_refusal(struct conn *c, enum store_result result)
{
	if (result == STORE_TOO_LARGE)
		resp_error(c,
		    "ERR string exceeds maximum allowed size (--max-item-size is %zu bytes)",
		    store_item_max(c->worker->store));
	else if (result == STORE_NO_MEMORY)
		resp_error(c, ITEM_NO_MEMORY);
	return item_is_refused(result);
}
