/* server/resp/types/stream/describe.c: XINFO. */
#include "server/resp/types/stream/common.h"

#define DEFAULT_COUNT 10

/* The spans are what is left of the lists that the reply is in. */
struct description {
	struct stream_meta meta;
	struct stream_group group;
	struct stream_span messages, groups, group_pending, consumers, consumer_pending;
	bool owes_groups, owes_consumers; /* that list has not begun yet */
	uint64_t limit;
};

static void
optional_field(struct conn *c, const char *name, bool is_known, int64_t n)
{
	resp_bulk_string(c, name);
	if (is_known)
		resp_integer(c, n);
	else
		resp_null(c);
}

static void
id_field(struct conn *c, const char *name, struct stream_id id)
{
	resp_bulk_string(c, name);
	stream_reply_id(c, id);
}

/* Begins an array for SPAN, and returns SPAN. */
static struct stream_span
list_field(struct conn *c, const char *name, struct stream_span span)
{
	resp_bulk_string(c, name);
	resp_array(c, span.count);
	return span;
}

/* Begins the map for the group or consumer at RANK. */
static void
begin_named(struct collection *k, size_t fields, uint32_t rank)
{
	resp_map(k->conn, fields);
	resp_bulk_string(k->conn, "name");
	resp_bulk(k->conn, stream_name_at(&k->s, rank));
}

static void
progress_fields(struct conn *c, const struct stream_meta *meta, const struct stream_group *group)
{
	int64_t lag;
	const bool has_lag = stream_lag(meta, group, &lag);

	id_field(c, "last-delivered-id", group->last_id);
	optional_field(
	    c, "entries-read", group->entries_read != STREAM_UNKNOWN, group->entries_read);
	optional_field(c, "lag", has_lag, lag);
}

static void
describe(const struct resp_call *call, collection_body *body)
{
	const struct description d = {0};

	collection_read(call, STORE_STREAM, body, &d, sizeof(d));
}

/* ---------------------------------------------------------------- GROUPS and CONSUMERS */

static void
groups_body(struct collection *k, void *state)
{
	struct description *d = state;

	if (!k->is_resumed) {
		if (!stream_must_exist(k))
			return;
		d->meta = stream_meta(&k->s);
		d->groups = stream_groups(&k->s);
		resp_array(k->conn, d->groups.count);
	}
	while (d->groups.count > 0 && !collection_pause(k)) {
		const uint32_t rank = stream_span_take(&d->groups);
		const struct stream_group group = stream_group_at(&k->s, rank);

		begin_named(k, 6, rank);
		resp_integer_field(
		    k->conn, "consumers", stream_consumers(&k->s, group.number).count);
		resp_integer_field(
		    k->conn, "pending", stream_pendings(&k->s, group.number, STREAM_ALL).count);
		progress_fields(k->conn, &d->meta, &group);
	}
}

void
resp_exec_xinfo_groups(const struct resp_call *call)
{
	describe(call, groups_body);
}

static void
consumers_body(struct collection *k, void *state)
{
	const int64_t now = stream_now(k->conn);
	struct description *d = state;

	if (!k->is_resumed) {
		if (!stream_must_exist(k) || !stream_group_arg(k, &d->group))
			return;
		d->consumers = stream_consumers(&k->s, d->group.number);
		resp_array(k->conn, d->consumers.count);
	}
	while (d->consumers.count > 0 && !collection_pause(k)) {
		const uint32_t rank = stream_span_take(&d->consumers);
		const struct stream_consumer consumer = stream_consumer_at(&k->s, rank);

		begin_named(k, 4, rank);
		resp_integer_field(
		    k->conn, "pending", stream_pendings(&k->s, consumer.number, STREAM_ALL).count);
		resp_integer_field(k->conn, "idle", stream_elapsed(consumer.seen_ms, now));
		resp_integer_field(k->conn, "inactive",
		    consumer.active_ms == STREAM_UNKNOWN ? -1
							 : stream_elapsed(consumer.active_ms, now));
	}
}

void
resp_exec_xinfo_consumers(const struct resp_call *call)
{
	describe(call, consumers_body);
}

/* ---------------------------------------------------------------- STREAM */

static void
begin_stream(struct conn *c, size_t fields, const struct stream_meta *meta)
{
	/* There is no radix tree, but clients expect its two fields. */
	const uint32_t block = stream_block(c), blocks = (meta->length + block - 1) / block;

	resp_map(c, fields);
	resp_integer_field(c, "length", meta->length);
	resp_integer_field(c, "radix-tree-keys", blocks);
	resp_integer_field(c, "radix-tree-nodes", blocks + 1);
	id_field(c, "last-generated-id", meta->last_id);
	id_field(c, "max-deleted-entry-id", meta->max_deleted_id);
	resp_integer_field(c, "entries-added", (int64_t)meta->entries_added);
	id_field(c, "recorded-first-entry-id", meta->first_id);
}

static void
message_field(struct collection *k, const char *name, bool exists, uint32_t rank)
{
	resp_bulk_string(k->conn, name);
	if (exists)
		stream_reply_message(k, rank);
	else
		resp_null(k->conn);
}

static void
summary_body(struct collection *k, void *state)
{
	const struct stream_meta meta = stream_meta(&k->s);

	(void)state;
	if (!stream_must_exist(k))
		return;
	begin_stream(k->conn, 10, &meta);
	resp_integer_field(k->conn, "groups", stream_groups(&k->s).count);
	message_field(k, "first-entry", meta.length > 0, k->s.count - meta.length);
	message_field(k, "last-entry", meta.length > 0, k->s.count - 1);
}

static struct stream_span
pending_fields(struct collection *k, const struct description *d, uint64_t owner)
{
	const struct stream_span all = stream_pendings(&k->s, owner, STREAM_ALL);

	resp_integer_field(k->conn, "pel-count", all.count);
	return list_field(k->conn, "pending", stream_span_limit(all, d->limit));
}

static void
reply_pending(struct collection *k, const struct description *d, uint32_t rank, bool with_consumer)
{
	const struct stream_pending pending = stream_pending_at(&k->s, d->group.number, rank);

	resp_array(k->conn, with_consumer ? 4 : 3);
	stream_reply_id(k->conn, pending.id);
	if (with_consumer)
		resp_bulk(k->conn, stream_consumer_name(&k->s, pending.consumer));
	resp_integer(k->conn, pending.delivered_ms);
	resp_integer(k->conn, (int64_t)pending.deliveries);
}

static void
begin_group(struct collection *k, struct description *d, uint32_t rank)
{
	d->group = stream_group_at(&k->s, rank);
	begin_named(k, 7, rank);
	progress_fields(k->conn, &d->meta, &d->group);
	d->group_pending = pending_fields(k, d, d->group.number);
	d->owes_consumers = true;
}

static void
begin_consumer(struct collection *k, struct description *d, uint32_t rank)
{
	const struct stream_consumer consumer = stream_consumer_at(&k->s, rank);

	begin_named(k, 5, rank);
	resp_integer_field(k->conn, "seen-time", consumer.seen_ms);
	resp_integer_field(k->conn, "active-time", consumer.active_ms);
	d->consumer_pending = pending_fields(k, d, consumer.number);
}

/* Continues the innermost unfinished list. False if the reply is complete. */
static bool
continue_full(struct collection *k, struct description *d)
{
	if (d->messages.count > 0) {
		stream_reply_message(k, stream_span_take(&d->messages));
	} else if (d->owes_groups) {
		d->groups = list_field(k->conn, "groups", stream_groups(&k->s));
		d->owes_groups = false;
	} else if (d->group_pending.count > 0) {
		reply_pending(k, d, stream_span_take(&d->group_pending), true);
	} else if (d->owes_consumers) {
		d->consumers =
		    list_field(k->conn, "consumers", stream_consumers(&k->s, d->group.number));
		d->owes_consumers = false;
	} else if (d->consumer_pending.count > 0) {
		reply_pending(k, d, stream_span_take(&d->consumer_pending), false);
	} else if (d->consumers.count > 0) {
		begin_consumer(k, d, stream_span_take(&d->consumers));
	} else if (d->groups.count > 0) {
		begin_group(k, d, stream_span_take(&d->groups));
	} else {
		return false;
	}
	return true;
}

static bool
parse_full(const struct resp_call *call, uint64_t *limit)
{
	const bool has_count = call->argc == 6 && resp_word_is(call->argv[4], "count");
	int64_t n = DEFAULT_COUNT;

	if (!resp_word_is(call->argv[3], "full") || (call->argc > 4 && !has_count))
		return stream_refuse_subcommand(call, "XINFO");
	if (has_count && !resp_integer_arg(call, 5, &n))
		return false;
	if (n < 0)
		n = DEFAULT_COUNT;
	*limit = n == 0 ? UINT64_MAX : (uint64_t)n;
	return true;
}

static void
full_body(struct collection *k, void *state)
{
	struct description *d = state;

	if (!k->is_resumed) {
		if (!stream_must_exist(k) || !parse_full(k->call, &d->limit))
			return;
		d->meta = stream_meta(&k->s);
		begin_stream(k->conn, 9, &d->meta);
		d->messages = list_field(k->conn, "entries",
		    stream_span_limit(stream_messages(&k->s, STREAM_ALL), d->limit));
		d->owes_groups = true;
	}
	while (continue_full(k, d))
		if (collection_pause(k))
			return;
}

void
resp_exec_xinfo_stream(const struct resp_call *call)
{
	describe(call, call->argc == 3 ? summary_body : full_body);
}
