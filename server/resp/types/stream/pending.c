/* server/resp/types/stream/pending.c: XACK and XPENDING. */
#include "server/resp/types/stream/common.h"

struct ack {
	struct stream_group group;
	uint32_t next, removed;
};

static void
ack_body(struct collection *k, void *state)
{
	struct ack *a = state;
	struct stream_id id;

	if (!k->is_resumed) {
		if (!stream_find_group(&k->s, k->call->argv[2], &a->group))
			a->next = k->call->argc;
		if (!stream_check_ids(k, a->next))
			return;
	}
	for (; a->next < k->call->argc; a->next++) {
		if (collection_pause(k))
			return;
		if (stream_parse_id(k->call->argv[a->next], 0, &id) &&
		    stream_remove_pending(&k->s, a->group.number, id))
			a->removed++;
	}
	resp_integer(k->conn, a->removed);
}

void
resp_exec_xack(const struct resp_call *call)
{
	const struct ack a = {.next = 3};

	collection_write(call, STORE_STREAM, NOTIFY_SILENT, ack_body, &a, sizeof(a));
}

/* ---------------------------------------------------------------- XPENDING
 *
 * Both forms list the ranks of a span that pass a test. */

struct query {
	bool is_summary;
	uint32_t consumer_at; /* the index of the argument; 0 = all consumers */
	struct stream_range range;
	int64_t limit, min_idle, now;
	struct stream_group group;
	struct stream_span left;
	uint32_t matches;
	uint64_t named; /* the consumer whose name is in the notes; 0 = none */
};

static uint32_t
pending_of_consumer_at(struct structure *s, uint32_t rank)
{
	return stream_pendings(s, stream_consumer_at(s, rank).number, STREAM_ALL).count;
}

static bool
is_match(struct structure *s, const struct query *q, uint32_t rank)
{
	if (q->is_summary)
		return pending_of_consumer_at(s, rank) > 0;
	return q->min_idle <= 0 ||
	    stream_elapsed(stream_pending_at(s, q->group.number, rank).delivered_ms, q->now) >=
	    q->min_idle;
}

static void
reply_match(struct collection *k, struct query *q, uint32_t rank)
{
	struct stream_pending pending;

	if (q->is_summary) {
		resp_array(k->conn, 2);
		resp_bulk(k->conn, stream_name_at(&k->s, rank));
		resp_bulk_integer(k->conn, pending_of_consumer_at(&k->s, rank));
		return;
	}
	pending = stream_pending_at(&k->s, q->group.number, rank);
	if (pending.consumer != q->named) {
		q->named = pending.consumer;
		k->notes->len = 0;
		buffer_append(k->notes, stream_consumer_name(&k->s, pending.consumer));
	}
	resp_array(k->conn, 4);
	stream_reply_id(k->conn, pending.id);
	resp_bulk(k->conn, buffer_bytes(k->notes));
	resp_integer(k->conn, stream_elapsed(pending.delivered_ms, q->now));
	resp_integer(k->conn, (int64_t)pending.deliveries);
}

static void
reply_totals(struct collection *k, const struct query *q)
{
	const struct stream_span all = stream_pendings(&k->s, q->group.number, STREAM_ALL);

	resp_array(k->conn, 4);
	resp_integer(k->conn, all.count);
	if (all.count == 0) {
		resp_null(k->conn);
		resp_null(k->conn);
	} else {
		stream_reply_id(k->conn, stream_id_at(&k->s, all.rank));
		stream_reply_id(k->conn, stream_id_at(&k->s, all.rank + all.count - 1));
	}
}

static struct stream_span
candidates(struct collection *k, const struct query *q)
{
	struct stream_consumer consumer;

	if (q->is_summary)
		return stream_consumers(&k->s, q->group.number);
	if (q->consumer_at == 0)
		return stream_pendings(&k->s, q->group.number, q->range);
	if (stream_find_consumer(&k->s, q->group.number, k->call->argv[q->consumer_at], &consumer))
		return stream_pendings(&k->s, consumer.number, q->range);
	return (struct stream_span){0};
}

static void
query_body(struct collection *k, void *state)
{
	struct query *q = state;

	if (!k->is_resumed) {
		if (!stream_group_arg(k, &q->group))
			return;
		q->left = candidates(k, q);
	}
	q->named = 0; /* a failed attempt may have overwritten the notes */
	while (q->left.count > 0 && q->matches < q->limit) {
		const uint32_t rank = stream_span_take(&q->left);

		if (is_match(&k->s, q, rank)) {
			reply_match(k, q, rank);
			q->matches++;
		}
		if (collection_pause(k))
			return;
	}
	collection_head(k);
	if (q->is_summary)
		reply_totals(k, q);
	if (q->is_summary && q->matches == 0)
		resp_null_array(k->conn);
	else
		resp_array(k->conn, q->matches);
}

static bool
parse_query(const struct resp_call *call, struct query *q)
{
	uint32_t i = 3;

	if (call->argc < 6 || call->argc > 9)
		return stream_refuse(call->conn, RESP_SYNTAX_ERROR);
	if (resp_word_is(call->argv[i], "idle")) {
		if (!resp_integer_arg(call, i + 1, &q->min_idle))
			return false;
		i += 2;
	}
	if (i + 3 > call->argc)
		return stream_refuse(call->conn, RESP_SYNTAX_ERROR);
	if (i + 3 < call->argc)
		q->consumer_at = i + 3;
	return resp_integer_arg(call, i + 2, &q->limit) &&
	    stream_range_arg(call->conn, call->argv[i], call->argv[i + 1], &q->range);
}

void
resp_exec_xpending(const struct resp_call *call)
{
	struct query q = {
	    .is_summary = call->argc == 3, .limit = INT64_MAX, .now = stream_now(call->conn)};

	if (q.is_summary || parse_query(call, &q))
		collection_read(call, STORE_STREAM, query_body, &q, sizeof(q));
}
