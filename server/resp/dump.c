/* server/resp/dump.c: DUMP and RESTORE. proto/resp/dump.h describes the payload. */
#include "proto/resp/dump.h"

#include <stdlib.h>

#include "server/core/conn.h"
#include "server/push/notify.h"
#include "server/resp/expiry.h"
#include "server/resp/item.h"
#include "server/resp/reply.h"

#define BUSY_KEY   "BUSYKEY Target key name already exists."
#define BAD_FORMAT "ERR Bad data format"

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
	(void)dump_write_tail(tail, payload.crc);
	resp_raw(t->conn, slice_of(tail, sizeof(tail)));
	resp_raw(t->conn, SLICE_LITERAL("\r\n"));
}

void
resp_exec_dump(const struct resp_call *call)
{
	struct snapshot s;
	struct target t;

	target_of(&t, call, 0);
	snapshot_read(&s, &t, target_access(&t));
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
	static const char *const payload_errors[] = {
	    [DUMP_BAD_CHECKSUM] = "ERR DUMP payload version or checksum are wrong",
	    [DUMP_BAD_FORMAT] = BAD_FORMAT,
	    [DUMP_NOT_A_STRING] = BAD_FORMAT ": only strings can be restored",
	};
	const char *error = parse_options(call, r);
	struct store_view view;

	if (error == NULL && r->mode == STORE_ADD && item_peek(&r->target, 0, &view))
		error = BUSY_KEY;
	if (error == NULL)
		error = parse_ttl(call, r);
	return error != NULL ? error : payload_errors[dump_parse(call->argv[3], &r->string)];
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

void
resp_exec_restore(const struct resp_call *call)
{
	struct restore r = {.mode = STORE_ADD};
	const char *error;

	target_of(&r.target, call, 0);
	if ((error = parse(call, &r)) != NULL)
		resp_error(call->conn, "%s", error);
	else if (r.string.encoding == DUMP_PLAIN)
		reply_result(call->conn, store(&r, r.string.bytes.ptr));
	else
		store_decoded(&r);
}
