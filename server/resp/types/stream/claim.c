/* server/resp/types/stream/claim.c: XCLAIM and XAUTOCLAIM. */
#include <string.h>

#include "server/resp/types/stream/common.h"

/* The positions of the arguments. */
enum { GROUP = 2, CONSUMER, MIN_IDLE, IDS };

#define DEFAULT_COUNT      100
#define COUNT_MAX          (INT64_MAX / 16)
#define ATTEMPTS_PER_COUNT 10

struct claim {
	int64_t now, min_idle, delivered_ms;
	int64_t deliveries; /* negative = count this delivery */
	bool is_forced, is_just_id;
	struct stream_group group;
	struct stream_consumer consumer;

	/* XCLAIM: the arguments with the IDs that are left. */
	struct stream_span ids;

	/* XAUTOCLAIM: the pending entries that are left. */
	struct stream_range range;
	int64_t limit, attempts;
	bool has_scanned;

	/* The notes have the IDs that were dropped, because their messages are deleted. */
	uint32_t claimed, dropped, dropped_replied;
};

static void
claim_one(struct collection *k, struct claim *c, struct stream_id id)
{
	struct stream_pending pending = {.id = id, .deliveries = 1};
	uint32_t rank;

	if (!stream_find_message(&k->s, id, &rank)) {
		if (stream_remove_pending(&k->s, c->group.number, id)) {
			buffer_append(k->notes, slice_of((const char *)&id, sizeof(id)));
			c->dropped++;
		}
		return;
	}
	if (stream_find_pending(&k->s, c->group.number, id, &pending)
		? stream_elapsed(pending.delivered_ms, c->now) < c->min_idle
		: !c->is_forced)
		return;
	pending.consumer = c->consumer.number;
	pending.delivered_ms = c->delivered_ms;
	if (c->deliveries >= 0)
		pending.deliveries = (uint64_t)c->deliveries;
	else if (!c->is_just_id)
		pending.deliveries++;
	c->claimed++;
	if (c->is_just_id)
		stream_reply_id(k->conn, id);
	else
		stream_reply_message(k, rank);
	stream_put_pending(&k->s, c->group.number, &pending);
	if (c->consumer.active_ms != c->now) {
		c->consumer.active_ms = c->now;
		stream_put_consumer(&k->s, c->group.number, k->call->argv[CONSUMER], &c->consumer);
	}
}

static bool
number_arg(const struct resp_call *call, uint32_t i, const char *what, int64_t *n)
{
	if (resp_parse_integer(call->argv[i], n))
		return true;
	resp_error(call->conn, "ERR Invalid %s argument for %s", what,
	    call->row == resp_row(OP_RESP_XCLAIM) ? "XCLAIM" : "XAUTOCLAIM");
	return false;
}

static struct claim
default_claim(const struct resp_call *call)
{
	const int64_t now = stream_now(call->conn);

	return (struct claim){
	    .now = now, .delivered_ms = now, .deliveries = -1, .limit = DEFAULT_COUNT};
}

/* ---------------------------------------------------------------- XCLAIM */

/* Parses the option at I, which has a value. */
static bool
claim_option(const struct resp_call *call, uint32_t i, struct claim *c, struct stream_id *last_id)
{
	const struct slice name = i + 1 < call->argc ? call->argv[i] : SLICE_LITERAL("");
	const bool is_idle = resp_word_is(name, "idle");
	int64_t ms;

	if (resp_word_is(name, "retrycount"))
		return number_arg(call, i + 1, "RETRYCOUNT option", &c->deliveries);
	if (resp_word_is(name, "lastid"))
		return stream_id_arg(call->conn, call->argv[i + 1], last_id);
	if (!is_idle && !resp_word_is(name, "time")) {
		resp_error(call->conn, "ERR Unrecognized XCLAIM option '%.*s'",
		    resp_shown(call->argv[i]), call->argv[i].ptr);
		return false;
	}
	if (!number_arg(call, i + 1, is_idle ? "IDLE option" : "TIME option", &ms))
		return false;
	if (ms < 0 || ms > c->now)
		c->delivered_ms = c->now;
	else
		c->delivered_ms = is_idle ? c->now - ms : ms;
	return true;
}

/* Redis reports a missing group before any bad argument, so the body parses them. */
static bool
begin_claim(struct collection *k, struct claim *c)
{
	const struct resp_call *call = k->call;
	struct stream_id id, last_id = STREAM_ID_MIN;
	uint32_t i = IDS;

	if (!stream_group_arg(k, &c->group) ||
	    !number_arg(call, MIN_IDLE, "min-idle-time", &c->min_idle))
		return false;
	while (i < call->argc && stream_parse_id(call->argv[i], 0, &id))
		i++;
	c->ids = (struct stream_span){IDS, i - IDS};
	for (; i < call->argc; i++) {
		if (resp_word_is(call->argv[i], "force"))
			c->is_forced = true;
		else if (resp_word_is(call->argv[i], "justid"))
			c->is_just_id = true;
		else if (!claim_option(call, i++, c, &last_id))
			return false;
	}
	if (stream_id_less(c->group.last_id, last_id)) {
		c->group.last_id = last_id;
		stream_put_group(&k->s, call->argv[GROUP], &c->group);
	}
	c->consumer = stream_meet_consumer(k, c->group.number, call->argv[CONSUMER], c->now);
	return true;
}

static void
claim_body(struct collection *k, void *state)
{
	struct claim *c = state;
	struct stream_id id;

	if (!k->is_resumed && !begin_claim(k, c))
		return;
	while (c->ids.count > 0) {
		if (collection_pause(k))
			return;
		if (stream_parse_id(k->call->argv[stream_span_take(&c->ids)], 0, &id))
			claim_one(k, c, id);
	}
	collection_head(k);
	resp_array(k->conn, c->claimed);
}

void
resp_exec_xclaim(const struct resp_call *call)
{
	const struct claim c = default_claim(call);

	collection_write(call, STORE_STREAM, NOTIFY_SILENT, claim_body, &c, sizeof(c));
}

/* ---------------------------------------------------------------- XAUTOCLAIM */

/* Claims entries, and leaves the next cursor in range.from. False if it has paused. */
static bool
scan(struct collection *k, struct claim *c)
{
	do {
		struct stream_span left;

		if (collection_pause(k))
			return false;
		left = stream_pendings(&k->s, c->group.number, c->range);
		if (left.count == 0)
			break;
		c->range.from = stream_id_at(&k->s, left.rank);
		if (c->attempts++ == c->limit * ATTEMPTS_PER_COUNT ||
		    c->claimed + c->dropped == c->limit)
			return true;
		claim_one(k, c, c->range.from);
	} while (stream_id_increment(&c->range.from));
	c->range.from = STREAM_ID_MIN;
	return true;
}

static void
autoclaim_body(struct collection *k, void *state)
{
	struct claim *c = state;
	struct stream_id id;

	if (!k->is_resumed) {
		if (!stream_group_arg(k, &c->group))
			return;
		c->consumer =
		    stream_meet_consumer(k, c->group.number, k->call->argv[CONSUMER], c->now);
	}
	if (!c->has_scanned) {
		if (!scan(k, c) || k->notes->failed)
			return;
		c->has_scanned = true;
		resp_array(k->conn, c->dropped);
	}
	while (c->dropped_replied < c->dropped) {
		if (collection_pause(k))
			return;
		memcpy(&id, k->notes->data + sizeof(id) * c->dropped_replied++, sizeof(id));
		stream_reply_id(k->conn, id);
	}
	collection_head(k);
	resp_array(k->conn, 3);
	stream_reply_id(k->conn, c->range.from);
	resp_array(k->conn, c->claimed);
}

static bool
parse_autoclaim(const struct resp_call *call, struct claim *c)
{
	if (!number_arg(call, MIN_IDLE, "min-idle-time", &c->min_idle) ||
	    !stream_range_arg(call->conn, call->argv[IDS], SLICE_LITERAL("+"), &c->range))
		return false;
	for (uint32_t i = IDS + 1; i < call->argc; i++) {
		if (resp_word_is(call->argv[i], "justid"))
			c->is_just_id = true;
		else if (i + 1 == call->argc || !resp_word_is(call->argv[i], "count"))
			return stream_refuse(call->conn, RESP_SYNTAX_ERROR);
		else if (!resp_parse_integer(call->argv[++i], &c->limit) || c->limit < 1 ||
		    c->limit > COUNT_MAX)
			return stream_refuse(call->conn, "ERR COUNT must be > 0");
	}
	return true;
}

void
resp_exec_xautoclaim(const struct resp_call *call)
{
	struct claim c = default_claim(call);

	if (parse_autoclaim(call, &c))
		collection_write(call, STORE_STREAM, NOTIFY_SILENT, autoclaim_body, &c, sizeof(c));
}
