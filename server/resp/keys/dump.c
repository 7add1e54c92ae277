/* server/resp/keys/dump.c: DUMP and RESTORE. proto/resp/dump.h describes the payload. */
#include "proto/resp/dump.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "server/core/busy.h"
#include "server/core/compat.h"
#include "server/core/conn.h"
#include "server/exec/count.h"
#include "server/push/notify.h"
#include "server/resp/item.h"
#include "server/resp/keys/expiry.h"
#include "server/resp/reply.h"
#include "server/resp/types/attempt.h"
#include "server/resp/types/expiring/reaper.h"
#include "server/resp/types/object/object.h"

#define BUSY_KEY     "BUSYKEY Target key name already exists."
#define BAD_FORMAT   "ERR Bad data format"
#define BAD_CHECKSUM "ERR DUMP payload version or checksum are wrong"

#define CHECKED_AT_ONCE ((size_t)64 << 10) /* bytes of a payload */

#define STRING_AT_ONCE ((size_t)1 << 20) /* bytes of a string in the store */

/* The CPU time to decompress or copy the longest element of a structure. */
#define ELEMENT_MS 10000u

struct string_dump {
	struct slices_task task; /* the first member */
	struct target target;
	struct snapshot value;
	size_t checked; /* bytes of VALUE */
	uint64_t crc;
};

static bool
check_part(void *context, struct slice part)
{
	uint64_t *crc = context;

	*crc = dump_checksum(*crc, part);
	return true;
}

static bool
dump_string_step(struct slices_task *task)
{
	struct string_dump *d = (struct string_dump *)task;
	struct store_view *view = &d->value.view;
	struct conn *c = d->target.conn;
	char head[DUMP_HEAD_MAX], tail[DUMP_TAIL_SIZE];
	const size_t head_len = (size_t)(dump_write_head(head, view->size) - head);
	const size_t left = view->size - d->checked;
	const size_t n = view->pin != NULL ? MIN(left, STRING_AT_ONCE) : left;

	if (d->checked == 0)
		d->crc = dump_checksum(0, slice_of(head, head_len));
	(void)snapshot_visit(&d->value, &d->target, d->checked, n, check_part, &d->crc);
	d->checked += n;
	if (n < left)
		return true;
	item_count_read(&d->target, true);
	resp_bulk_head(c, head_len + view->size + sizeof(tail));
	resp_raw(c, slice_of(head, head_len));
	if (view->pin != NULL)
		outq_pin(&c->out, &c->worker->source, view->pin, view->size);
	else
		resp_raw(c, slice_of(view->value, view->size));
	view->pin = NULL;
	(void)dump_write_tail(tail, DUMP_FOR_REDIS_5, d->crc);
	resp_raw(c, slice_of(tail, sizeof(tail)));
	resp_raw(c, SLICE_LITERAL("\r\n"));
	return false;
}

static void
dump_string_free(struct slices_task *task)
{
	struct string_dump *d = (struct string_dump *)task;

	snapshot_release(&d->value, &d->target);
	free(d);
}

struct dump {
	struct object_cursor cursor;
	uint64_t crc, len;
	uint32_t sent; /* bytes of k->notes, which can hold a large element */
	bool is_done;
};

static_assert(sizeof(struct dump) <= COLLECTION_STATE_MAX, "it is the state of a body");

/* The oldest version that has the encoding. */
static enum dump_version
version_of(const struct structure *s)
{
	if (s->type == STORE_EXPIRING_HASH)
		return DUMP_FOR_VALKEY_9;
	return s->type == STORE_STREAM ? DUMP_FOR_REDIS_7 : DUMP_FOR_REDIS_5;
}

static void
dump_some(struct collection *k, struct dump *d)
{
	struct slice part;

	if (d->sent == k->notes->len) {
		k->notes->len = d->sent = 0;
		busy_expect(k->conn->worker, ELEMENT_MS);
		d->is_done = object_write(&d->cursor, &k->s, k->budget, k->notes);
		busy_expect(k->conn->worker, 0);
	} else {
		structure_spend(&k->s, STRING_AT_ONCE);
	}
	if (k->notes->len == 0)
		return;
	part = slice_of(k->notes->data + d->sent, MIN(k->notes->len - d->sent, STRING_AT_ONCE));
	d->crc = dump_checksum(d->crc, part);
	d->len += part.len;
	d->sent += (uint32_t)part.len;
	resp_raw(k->conn, part);
}

static void
dump_structure(struct collection *k, void *state)
{
	struct dump *d = state;
	char tail[DUMP_TAIL_SIZE];

	if (!k->s.found) {
		resp_null(k->conn);
		return;
	}
	while (!d->is_done || d->sent < k->notes->len) {
		if (collection_pause(k) || k->notes->failed)
			return;
		dump_some(k, d);
	}
	(void)dump_write_tail(tail, version_of(&k->s), d->crc);
	resp_raw(k->conn, slice_of(tail, sizeof(tail)));
	resp_raw(k->conn, SLICE_LITERAL("\r\n"));
	collection_head(k);
	resp_bulk_head(k->conn, d->len + sizeof(tail));
}

void
resp_exec_dump(const struct resp_call *call)
{
	static const struct dump start = {.cursor.is_for_dump = true};
	struct string_dump *d = malloc(sizeof(*d));

	if (d == NULL) {
		resp_memory_error(call->conn);
		return;
	}
	d->task = (struct slices_task){dump_string_step, dump_string_free};
	d->checked = 0;
	target_of(&d->target, call, 0);
	snapshot_read(&d->value, &d->target, target_access(&d->target));
	if (d->value.found && d->value.view.type == STORE_STRING) {
		slices_run_task(call, &d->task);
		return;
	}
	if (d->value.found) {
		collection_read(call, STORE_STRING, dump_structure, &start, sizeof(start));
	} else {
		item_count_read(&d->target, false);
		resp_null(call->conn);
	}
	dump_string_free(&d->task);
}

/* ---------------------------------------------------------------- RESTORE
 *
 * Functions that return a string return an error, or NULL. */

struct restore {
	struct target target;
	enum store_mode mode;
	bool is_absolute, has_idletime, has_freq;
	uint64_t deadline;
	uint64_t hint; /* the argument of IDLETIME or FREQ */
	struct dump_string string;
};

static const char *
take_hint(struct restore *r, struct slice name, struct slice value)
{
	const bool is_freq = resp_word_is(name, "freq");
	int64_t number;

	r->has_freq |= is_freq;
	r->has_idletime |= !is_freq;
	if ((!is_freq && !resp_word_is(name, "idletime")) || (r->has_freq && r->has_idletime))
		return RESP_SYNTAX_ERROR;
	if (!resp_parse_integer(value, &number))
		return RESP_NOT_AN_INTEGER;
	if (is_freq && (number < 0 || number > 255))
		return "ERR Invalid FREQ value, must be >= 0 and <= 255";
	r->hint = (uint64_t)number;
	return number < 0 ? "ERR Invalid IDLETIME value, must be >= 0" : NULL;
}

static const char *
parse_options(const struct resp_call *call, struct restore *r)
{
	const char *error = NULL;

	for (uint32_t i = 4; i < call->argc && error == NULL; i++)
		if (resp_word_is(call->argv[i], "replace"))
			r->mode = STORE_SET;
		else if (resp_word_is(call->argv[i], "absttl"))
			r->is_absolute = true;
		else if (++i == call->argc)
			error = RESP_SYNTAX_ERROR;
		else
			error = take_hint(r, call->argv[i - 1], call->argv[i]);
	return error;
}

static const char *
parse_ttl(const struct resp_call *call, struct restore *r)
{
	const struct worker *w = call->conn->worker;
	int64_t ttl;

	if (!resp_parse_integer(call->argv[2], &ttl))
		return RESP_NOT_AN_INTEGER;
	if (ttl < 0)
		return "ERR Invalid TTL value, must be >= 0";
	if (ttl > 0)
		r->deadline = r->is_absolute ? deadline_at(w, ttl) : deadline_in(w, (uint64_t)ttl);
	return NULL;
}

/* In the order of Redis' checks. */
static const char *
parse(const struct resp_call *call, struct restore *r)
{
	const char *error = parse_options(call, r);
	struct store_view view;

	if (error == NULL && r->mode == STORE_ADD && item_peek(&r->target, 0, &view))
		error = BUSY_KEY;
	return error != NULL ? error : parse_ttl(call, r);
}

static enum store_result
store(const struct restore *r, const char *value)
{
	struct store_head head = {.size = r->string.size};
	enum store_result result;

	if (r->deadline == DEADLINE_PAST) {
		if (r->mode == STORE_SET)
			(void)item_delete(&r->target, NULL);
		return STORE_OK;
	}
	store_head_expire(&head, r->deadline);
	notify_begin(NOTIFY_RESTORE);
	result = item_set(&r->target, &head, value, r->mode);
	notify_end();
	return result;
}

/* Redis applies only the hint that its eviction policy uses. Here, every item has both. */
static void
finish(const struct restore *r)
{
	const struct target *t = &r->target;

	if (r->has_idletime)
		store_set_age(t->store, &t->key, r->hint);
	if (r->has_freq)
		store_set_hits(t->store, &t->key, (unsigned)r->hint);
	resp_ok(t->conn);
}

static void
reply_result(const struct restore *r, enum store_result result)
{
	if (result == STORE_NOT_STORED)
		resp_error(r->target.conn, BUSY_KEY);
	else if (!item_reply_refusal(r->target.conn, result))
		finish(r);
}

/* A RESTORE runs in slices: it checks the payload, and then builds a string or a structure. */
struct rebuild {
	struct slices_task task; /* the first member */
	struct restore restore;
	struct slice unchecked, object;
	uint64_t crc;
	bool is_string;
	struct object_builder builder;

	/* For a string. */
	char *decoded;
	size_t decoded_len;
	struct slice unwritten; /* to PENDING, which exists while this is not empty */
	struct store_pending pending;
};

/* ---------------------------------------------------------------- RESTORE of a string
 *
 * These functions return false after the reply. */

static bool
end_string(const struct restore *r, enum store_result result)
{
	item_count_set(&r->target, r->mode, result);
	reply_result(r, result);
	return false;
}

static bool
find_string(struct rebuild *b)
{
	struct restore *r = &b->restore;

	if (dump_find_string(b->object, &r->string) != DUMP_OK) {
		resp_error(r->target.conn, BAD_FORMAT);
		return false;
	}
	if (r->string.encoding == DUMP_PLAIN)
		return true;
	if (r->string.size > store_item_max(r->target.store))
		return end_string(r, STORE_TOO_LARGE);
	b->decoded = malloc(r->string.size + 1);
	return b->decoded != NULL || end_string(r, STORE_NO_MEMORY);
}

/* After the last slice, restore.string is plain. */
static bool
decode_string(struct rebuild *b)
{
	struct dump_string *s = &b->restore.string;
	const bool is_short = s->size <= STRING_AT_ONCE;

	if (is_short ? !dump_decode(s, b->decoded)
		     : !dump_decompress_some(s, b->decoded, &b->decoded_len, STRING_AT_ONCE)) {
		resp_error(b->restore.target.conn, BAD_FORMAT);
		return false;
	}
	progress_add(MIN(s->size, STRING_AT_ONCE));
	if (is_short || s->bytes.len == 0) {
		s->encoding = DUMP_PLAIN;
		s->bytes = slice_of(b->decoded, s->size);
	}
	return true;
}

static bool
begin_string(struct rebuild *b)
{
	const struct restore *r = &b->restore;
	const struct target *t = &r->target;
	struct store_head head = {.size = r->string.size};
	enum store_result result;

	if (head.size <= STRING_AT_ONCE || r->deadline == DEADLINE_PAST) {
		reply_result(r, store(r, r->string.bytes.ptr));
		return false;
	}
	store_head_expire(&head, r->deadline);
	result = store_alloc_value(t->store, &b->pending, &t->key, &head, t->tail);
	if (result != STORE_OK)
		return end_string(r, result);
	b->unwritten = r->string.bytes;
	return true;
}

static bool
continue_string(struct rebuild *b)
{
	const struct target *t = &b->restore.target;
	const size_t n = MIN(b->unwritten.len, STRING_AT_ONCE);
	enum store_result result = store_pending_write(t->store, &b->pending, b->unwritten.ptr, n);
	uint64_t version;

	slice_advance(&b->unwritten, result == STORE_OK ? n : b->unwritten.len);
	if (b->unwritten.len > 0)
		return true;
	if (result == STORE_OK) {
		note_lookup(t->conn, &t->key);
		notify_begin(NOTIFY_RESTORE);
		result = store_put(t->store, &t->key, &b->pending,
		    &(struct store_put){.mode = b->restore.mode, .any_type = true}, &version);
		notify_end();
	}
	return end_string(&b->restore, result);
}

static bool
build_string(struct rebuild *b)
{
	const struct dump_string *s = &b->restore.string;

	if (b->unwritten.len > 0)
		return continue_string(b);
	if (b->decoded == NULL && !find_string(b))
		return false;
	if (s->encoding != DUMP_PLAIN && !decode_string(b))
		return false;
	return s->encoding != DUMP_PLAIN || begin_string(b);
}

/* ---------------------------------------------------------------- RESTORE of a structure */

static enum structure_result
link_structure(struct rebuild *b)
{
	const struct restore *r = &b->restore;
	enum structure_result result = object_verdict(&b->builder);
	struct store_head head = {0};

	if (result == STRUCTURE_OK && r->deadline == DEADLINE_PAST) {
		(void)store(r, NULL);
		return result;
	}
	store_head_expire(&head, r->deadline);
	notify_begin(NOTIFY_RESTORE);
	result = object_link(&b->builder, &head, r->mode);
	notify_end();
	if (result == STRUCTURE_OK || result == STRUCTURE_NO_MEMORY)
		item_count_change(&r->target, result == STRUCTURE_OK ? STORE_OK : STORE_NO_MEMORY);
	else if (result == STRUCTURE_TOO_LARGE || result == STRUCTURE_ENTRY_TOO_LARGE)
		item_count_change(&r->target, STORE_TOO_LARGE);
	return result;
}

static void
finish_rebuild(struct rebuild *b)
{
	struct conn *c = b->restore.target.conn;
	enum structure_result result;
	char why[COMPAT_WHY_MAX];

	if (object_has_deadlines(&b->builder)) {
		if (!compat_permits_0_4(c->worker, why)) {
			resp_error(c, "ERR %s", why);
			return;
		}
		reapers_start(c->worker);
	}
	result = link_structure(b);
	if (b->builder.is_unsupported)
		resp_error(c, BAD_FORMAT ": the type or its encoding is not supported");
	else if (result == STRUCTURE_INVALID)
		resp_error(c, BAD_FORMAT);
	else if (result == STRUCTURE_REFUSED)
		resp_error(c, BUSY_KEY);
	else if (!collection_reply_refusal(c, result))
		finish(&b->restore);
}

/* ---------------------------------------------------------------- the slices of RESTORE */

static bool
rebuild_step(struct slices_task *task)
{
	struct rebuild *b = (struct rebuild *)task;
	const size_t n = b->unchecked.len < CHECKED_AT_ONCE ? b->unchecked.len : CHECKED_AT_ONCE;
	struct conn *c = b->restore.target.conn;
	bool goes_on;

	b->crc = dump_checksum(b->crc, slice_of(b->unchecked.ptr, n));
	slice_advance(&b->unchecked, n);
	progress_add(8 * n); /* for the checksum */
	if (b->unchecked.len > 0)
		return true;
	if (b->crc != 0) {
		resp_error(c, BAD_CHECKSUM);
		return false;
	}
	if (b->is_string)
		return build_string(b);
	busy_expect(c->worker, ELEMENT_MS);
	goes_on = object_build(&b->builder, &b->object, SLICE_EFFORT);
	busy_expect(c->worker, 0);
	if (!goes_on)
		finish_rebuild(b);
	return goes_on;
}

static void
rebuild_free(struct slices_task *task)
{
	struct rebuild *b = (struct rebuild *)task;

	if (b->unwritten.len > 0)
		store_abort(b->restore.target.store, &b->pending);
	object_builder_fini(&b->builder);
	free(b->decoded);
	free(b);
}

static void
begin_rebuild(const struct resp_call *call, const struct restore *r, struct slice payload)
{
	struct rebuild *b = malloc(sizeof(*b));
	struct target *t;

	if (b == NULL) {
		resp_memory_error(call->conn);
		return;
	}
	*b = (struct rebuild){.task = {rebuild_step, rebuild_free},
	    .restore = {.mode = r->mode,
		.has_idletime = r->has_idletime,
		.has_freq = r->has_freq,
		.deadline = r->deadline,
		.hint = r->hint},
	    .unchecked = payload,
	    .is_string = payload.len == DUMP_TAIL_SIZE || payload.ptr[0] == RDB_TYPE_STRING,
	    .object = slice_of(payload.ptr, payload.len - DUMP_TAIL_SIZE)};
	t = &b->restore.target;
	target_of(t, call, 0);
	object_builder_init(&b->builder, t->store, &t->key, t->tail);
	slices_run_task(call, &b->task);
}

void
resp_exec_restore(const struct resp_call *call)
{
	const struct slice payload = call->argv[3];
	struct restore r = {.mode = STORE_ADD};
	const char *error;

	target_of(&r.target, call, 0);
	if ((error = parse(call, &r)) != NULL)
		resp_error(call->conn, "%s", error);
	else if (payload.len < DUMP_TAIL_SIZE)
		resp_error(call->conn, BAD_CHECKSUM);
	else
		begin_rebuild(call, &r, payload);
}
