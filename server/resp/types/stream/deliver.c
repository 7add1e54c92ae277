/* server/resp/types/stream/deliver.c: see deliver.h. */
#include "server/resp/types/stream/deliver.h"

#include "server/resp/types/pops.h"

struct delivery {
	struct stream_read read;
	struct stream_group group;
	struct stream_consumer consumer;
	struct stream_span left; /* messages, or the consumer's pending entries */
	uint32_t taken;
	size_t output_full;
	int64_t now;
	bool is_history;
};

static struct slice
key_of(const struct collection *k)
{
	return k->call->argv[resp_key_index(k->call, 0)];
}

bool
stream_check_start(struct conn *c, const struct stream_read *read, struct slice text)
{
	struct stream_id id;

	if (slice_is(text, "$") || slice_is(text, "+")) {
		if (read->has_group)
			resp_error(c,
			    "ERR The %c ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The %c ID would just return an empty result set.",
			    text.ptr[0], text.ptr[0]);
		return !read->has_group;
	}
	if (slice_is(text, ">"))
		return read->has_group ||
		    stream_refuse(c,
			"ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.");
	return stream_id_arg(c, text, &id);
}

static bool
find_group(struct collection *k, struct slice name, struct stream_group *group)
{
	if (stream_find_group(&k->s, name, group))
		return true;
	resp_error(k->conn,
	    "NOGROUP No such key '%.*s' or consumer group '%.*s' in XREADGROUP with GROUP option",
	    resp_shown(key_of(k)), key_of(k).ptr, resp_shown(name), name.ptr);
	return false;
}

static struct stream_span
select_after(struct collection *k, struct delivery *d, struct slice start)
{
	struct stream_range range = STREAM_ALL;

	if (slice_is(start, "+")) {
		const struct stream_span all = stream_messages(&k->s, range);

		return all.count > 0 ? (struct stream_span){all.rank + all.count - 1, 1} : all;
	}
	/* "$" and ">" both count as the highest ID. */
	if (!stream_parse_id(start, 0, &range.from))
		range.from = STREAM_ID_MAX;
	if (d->read.has_group) {
		d->is_history = stream_id_less(range.from, STREAM_ID_MAX);
		if (!d->is_history)
			range.from = d->group.last_id;
	}
	if (!stream_id_increment(&range.from))
		return (struct stream_span){0};
	return d->is_history ? stream_pendings(&k->s, d->consumer.number, range)
			     : stream_messages(&k->s, range);
}

/* False if the reply is complete. */
static bool
begin(struct collection *k, struct delivery *d)
{
	const struct slice start = k->call->argv[k->call->argc - 1];

	if ((d->read.has_group && !find_group(k, d->read.group, &d->group)) ||
	    !stream_check_start(k->conn, &d->read, start))
		return false;
	if (d->read.has_group)
		d->consumer = stream_meet_consumer(k, d->group.number, d->read.consumer, d->now);
	d->left = select_after(k, d, start);
	if (d->read.limit > 0)
		d->left = stream_span_limit(d->left, (uint64_t)d->read.limit);
	if (d->left.count == 0 && !d->is_history) {
		resp_null_array(k->conn);
		return false;
	}
	d->output_full = STREAM_REPLY_FULL;
	if (d->read.has_group) {
		const size_t room = pop_room(k->conn);

		d->output_full = room < d->output_full ? room / 2 : d->output_full;
	}
	d->output_full += outq_bytes(&k->conn->out);
	return true;
}

static bool
continues(struct collection *k, struct delivery *d)
{
	if (outq_bytes(&k->conn->out) >= d->output_full)
		d->left.count = 0;
	return d->left.count > 0 && !collection_pause(k);
}

static uint32_t
take(struct delivery *d)
{
	d->taken++;
	return stream_span_take(&d->left);
}

static void
reply_head(struct collection *k, const struct delivery *d)
{
	collection_head(k);
	if (resp_is_3(k->conn)) {
		resp_map(k->conn, 1);
	} else {
		resp_array(k->conn, 1);
		resp_array(k->conn, 2);
	}
	resp_bulk(k->conn, key_of(k));
	resp_array(k->conn, d->taken);
}

static void
deliver_again(struct collection *k, const struct delivery *d, uint32_t rank)
{
	struct stream_pending pending = stream_pending_at(&k->s, d->group.number, rank);

	stream_reply_by_id(k, pending.id);
	if (pending.consumer != d->consumer.number ||
	    !stream_find_message(&k->s, pending.id, &rank))
		return;
	pending.delivered_ms = d->now;
	pending.deliveries++;
	stream_put_pending(&k->s, d->group.number, &pending);
}

static void
deliver_new(struct collection *k, struct delivery *d)
{
	const struct stream_meta meta = stream_meta(&k->s);

	pop_keep_reply(k->conn);
	do {
		const uint32_t rank = take(d), count = k->s.count;
		const struct stream_id id = stream_id_at(&k->s, rank);

		stream_reply_message(k, rank);
		stream_advance(&meta, &d->group, id);
		if (!d->read.is_noack)
			stream_put_pending(&k->s, d->group.number,
			    &(struct stream_pending){id, d->consumer.number, d->now, 1});
		/* New pending entries lie before the messages. */
		d->left.rank += k->s.count - count;
	} while (continues(k, d));
	stream_put_group(&k->s, d->read.group, &d->group);
	if (!d->read.is_noack && d->consumer.active_ms != d->now) {
		d->consumer.active_ms = d->now;
		stream_put_consumer(&k->s, d->group.number, d->read.consumer, &d->consumer);
	}
}

static void
deliver_body(struct collection *k, void *state)
{
	struct delivery *d = state;

	if (!k->is_resumed && !begin(k, d))
		return;
	while (continues(k, d)) {
		if (d->is_history)
			deliver_again(k, d, take(d));
		else if (d->read.has_group)
			deliver_new(k, d);
		else
			stream_reply_message(k, take(d));
	}
	if (d->left.count == 0)
		reply_head(k, d);
}

void
stream_deliver(const struct resp_call *call, const struct stream_read *read)
{
	const struct delivery d = {.read = *read, .now = stream_now(call->conn)};

	if (read->has_group)
		collection_write(call, STORE_STREAM, NOTIFY_SILENT, deliver_body, &d, sizeof(d));
	else
		collection_read(call, STORE_STREAM, deliver_body, &d, sizeof(d));
}

static void
probe_body(struct collection *k, void *state)
{
	struct stream_group group;

	(void)state;
	if (k->call->argc == 2 || find_group(k, k->call->argv[2], &group))
		stream_reply_id(k->conn, stream_last_id(&k->s));
}

void
resp_exec_xprobe(const struct resp_call *call)
{
	collection_read(call, STORE_STREAM, probe_body, NULL, 0);
}
