/* server/resp/keys/dump.c: DUMP and RESTORE. proto/resp/dump.h describes the payload. */
#include "proto/resp/dump.h"

#include <stdlib.h>

#include "server/core/compat.h"
#include "server/core/conn.h"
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

struct payload {
	struct conn *conn;
	uint64_t crc;
};

static bool
write_part(void *context, struct slice part)
{
	struct payload *payload = context;

	payload->crc = dump_checksum(payload->crc, part);
	resp_raw(payload->conn, part);
	return true;
}

static void
reply_payload(const struct snapshot *s, const struct target *t)
{
	struct payload payload = {.conn = t->conn};
	char head[DUMP_HEAD_MAX], tail[DUMP_TAIL_SIZE];
	const size_t head_len = (size_t)(dump_write_head(head, s->view.size) - head);

	resp_bulk_head(t->conn, head_len + s->view.size + sizeof(tail));
	(void)write_part(&payload, slice_of(head, head_len));
	(void)snapshot_visit(s, t, 0, s->view.size, write_part, &payload);
	(void)dump_write_tail(tail, DUMP_FOR_REDIS_5, payload.crc);
	resp_raw(t->conn, slice_of(tail, sizeof(tail)));
	resp_raw(t->conn, SLICE_LITERAL("\r\n"));
}

struct dump {
	struct object_cursor cursor;
	uint64_t crc, len;
};

/* The oldest version that has the encoding. */
static enum dump_version
version_of(const struct structure *s)
{
	if (s->type == STORE_EXPIRING_HASH)
		return DUMP_FOR_VALKEY_9;
	return s->type == STORE_STREAM ? DUMP_FOR_REDIS_7 : DUMP_FOR_REDIS_5;
}

static void
dump_structure(struct collection *k, void *state)
{
	struct dump *d = state;
	char tail[DUMP_TAIL_SIZE];
	bool is_done = false;

	if (!k->s.found) {
		resp_null(k->conn);
		return;
	}
	while (!is_done) {
		if (collection_pause(k))
			return;
		is_done = object_write(&d->cursor, &k->s, k->budget, k->notes);
		d->crc = dump_checksum(d->crc, buffer_bytes(k->notes));
		d->len += k->notes->len;
		resp_raw(k->conn, buffer_bytes(k->notes));
		k->notes->len = 0;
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
	struct snapshot s;
	struct target t;

	target_of(&t, call, 0);
	snapshot_read(&s, &t, target_access(&t));
	if (s.view.type != STORE_STRING) {
		const struct dump d = {.cursor.is_for_dump = true};

		snapshot_release(&s, &t);
		collection_read(call, STORE_STRING, dump_structure, &d, sizeof(d));
		return;
	}
	item_count_read(&t, s.found);
	if (s.found)
		reply_payload(&s, &t);
	else
		resp_null(t.conn);
	snapshot_release(&s, &t);
}

/* ---------------------------------------------------------------- RESTORE
 *
 * Functions that return a string return an error, or NULL. */

struct restore {
	struct target target;
	enum store_mode mode;
	bool is_absolute, has_idletime, has_freq;
	uint64_t deadline;
	struct dump_string string;
};

/* IDLETIME and FREQ are checked, but do not influence eviction. */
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

static void
reply_result(struct conn *c, enum store_result result)
{
	if (result == STORE_NOT_STORED)
		resp_error(c, BUSY_KEY);
	else if (!item_reply_refusal(c, result))
		resp_ok(c);
}

static void
store_decoded(const struct restore *r)
{
	const struct target *t = &r->target;
	const bool fits = r->string.size <= store_item_max(t->store);
	char *value = fits ? malloc(r->string.size + 1) : NULL;

	if (value == NULL) {
		item_count_set(t, r->mode, fits ? STORE_NO_MEMORY : STORE_TOO_LARGE);
		reply_result(t->conn, fits ? STORE_NO_MEMORY : STORE_TOO_LARGE);
	} else if (dump_decode(&r->string, value)) {
		reply_result(t->conn, store(r, value));
	} else {
		resp_error(t->conn, BAD_FORMAT);
	}
	free(value);
}

static void
restore_string(struct restore *r, struct slice payload)
{
	const enum dump_result result = dump_parse(payload, &r->string);

	if (result != DUMP_OK)
		resp_error(r->target.conn, result == DUMP_BAD_CHECKSUM ? BAD_CHECKSUM : BAD_FORMAT);
	else if (r->string.encoding == DUMP_PLAIN)
		reply_result(r->target.conn, store(r, r->string.bytes.ptr));
	else
		store_decoded(r);
}

/* ---------------------------------------------------------------- RESTORE of a structure */

struct rebuild {
	struct slices_task task; /* the first member */
	struct restore restore;
	struct slice unchecked, object;
	uint64_t crc;
	struct object_builder builder;
};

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
	if (b->crc != 0)
		resp_error(c, BAD_CHECKSUM);
	else if (b->builder.is_unsupported)
		resp_error(c, BAD_FORMAT ": the type or its encoding is not supported");
	else if (result == STRUCTURE_INVALID)
		resp_error(c, BAD_FORMAT);
	else if (result == STRUCTURE_REFUSED)
		resp_error(c, BUSY_KEY);
	else if (!collection_reply_refusal(c, result))
		resp_ok(c);
}

static bool
rebuild_step(struct slices_task *task)
{
	struct rebuild *b = (struct rebuild *)task;
	const size_t n = b->unchecked.len < CHECKED_AT_ONCE ? b->unchecked.len : CHECKED_AT_ONCE;
	bool goes_on;

	b->crc = dump_checksum(b->crc, slice_of(b->unchecked.ptr, n));
	slice_advance(&b->unchecked, n);
	progress_add(8 * n); /* for the checksum */
	goes_on = b->unchecked.len > 0 ||
	    (b->crc == 0 && object_build(&b->builder, &b->object, SLICE_EFFORT));
	if (!goes_on)
		finish_rebuild(b);
	return goes_on;
}

static void
rebuild_free(struct slices_task *task)
{
	object_builder_fini(&((struct rebuild *)task)->builder);
	free(task);
}

static void
restore_structure(const struct resp_call *call, const struct restore *r, struct slice payload)
{
	struct rebuild *b = malloc(sizeof(*b));
	struct target *t;

	if (b == NULL) {
		resp_memory_error(call->conn);
		return;
	}
	*b = (struct rebuild){.task = {rebuild_step, rebuild_free},
	    .restore = {.mode = r->mode, .deadline = r->deadline},
	    .unchecked = payload,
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
	else if (payload.len > DUMP_TAIL_SIZE && payload.ptr[0] != RDB_TYPE_STRING)
		restore_structure(call, &r, payload);
	else
		restore_string(&r, payload);
}
