/* server/resp/types/stream/groups.c: XGROUP. */
#include "server/resp/types/stream/common.h"

/* The positions of the arguments. */
enum { GROUP = 3, ID = 4, CONSUMER = 4, OPTIONS = 5 };

static bool
must_exist(struct collection *k)
{
	return k->s.found ||
	    stream_refuse(k->conn,
		"ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.");
}

/* ---------------------------------------------------------------- CREATE and SETID */

struct options {
	int64_t entries_read;
	bool makes_stream;
};

static bool
parse_options(const struct resp_call *call, bool is_create, struct options *o)
{
	*o = (struct options){.entries_read = STREAM_UNKNOWN};
	for (uint32_t i = OPTIONS; i < call->argc; i++) {
		if (is_create && resp_word_is(call->argv[i], "mkstream")) {
			o->makes_stream = true;
			continue;
		}
		if (i + 1 == call->argc || !resp_word_is(call->argv[i], "entriesread"))
			return stream_refuse_subcommand(call, "XGROUP");
		if (!resp_integer_arg(call, ++i, &o->entries_read))
			return false;
		if (o->entries_read < STREAM_UNKNOWN)
			return stream_refuse(
			    call->conn, "ERR value for ENTRIESREAD must be positive or -1");
	}
	return true;
}

static bool
last_id_arg(struct collection *k, bool is_create, struct stream_id *id)
{
	const struct slice text = k->call->argv[ID];

	if (k->call->argc > OPTIONS + 3)
		return stream_refuse_subcommand(k->call, "XGROUP");
	if (!slice_is(text, "$"))
		return (!is_create && stream_parse_extreme(text, id)) ||
		    stream_id_arg(k->conn, text, id);
	*id = stream_last_id(&k->s);
	return true;
}

static void
create_body(struct collection *k, void *state)
{
	const struct options *o = state;
	const struct stream_meta meta = stream_meta(&k->s);
	struct stream_group group = {.entries_read = stream_limit_count(&meta, o->entries_read)};

	if ((!o->makes_stream && !must_exist(k)) || !last_id_arg(k, true, &group.last_id))
		return;
	if (stream_find_group(&k->s, k->call->argv[GROUP], &group)) {
		resp_error(k->conn, "BUSYGROUP Consumer Group name already exists");
		return;
	}
	stream_put_group(&k->s, k->call->argv[GROUP], &group);
	resp_ok(k->conn);
}

void
resp_exec_xgroup_create(const struct resp_call *call)
{
	struct options o;

	if (parse_options(call, true, &o))
		collection_write(
		    call, STORE_STREAM, NOTIFY_XGROUP_CREATE, create_body, &o, sizeof(o));
}

static void
setid_body(struct collection *k, void *state)
{
	const struct options *o = state;
	const struct stream_meta meta = stream_meta(&k->s);
	struct stream_group group;

	if (!must_exist(k) || !stream_group_arg(k, &group) ||
	    !last_id_arg(k, false, &group.last_id))
		return;
	group.entries_read = stream_limit_count(&meta, o->entries_read);
	stream_put_group(&k->s, k->call->argv[GROUP], &group);
	resp_ok(k->conn);
}

void
resp_exec_xgroup_setid(const struct resp_call *call)
{
	struct options o;

	if (parse_options(call, false, &o))
		collection_write(
		    call, STORE_STREAM, NOTIFY_XGROUP_SETID, setid_body, &o, sizeof(o));
}

/* ---------------------------------------------------------------- consumers and DESTROY */

static void
create_consumer_body(struct collection *k, void *state)
{
	const struct slice name = k->call->argv[CONSUMER];
	struct stream_consumer consumer = {
	    .seen_ms = stream_now(k->conn), .active_ms = STREAM_UNKNOWN};
	struct stream_group group;
	bool is_new;

	(void)state;
	if (!must_exist(k) || !stream_group_arg(k, &group))
		return;
	is_new = !stream_find_consumer(&k->s, group.number, name, &consumer);
	if (is_new)
		stream_put_consumer(&k->s, group.number, name, &consumer);
	resp_integer(k->conn, is_new);
}

void
resp_exec_xgroup_createconsumer(const struct resp_call *call)
{
	collection_write(
	    call, STORE_STREAM, NOTIFY_XGROUP_CREATECONSUMER, create_consumer_body, NULL, 0);
}

struct removal {
	struct stream_group group;
	struct stream_consumer consumer;
	uint32_t count; /* DELCONSUMER: the pending entries removed. DESTROY: the consumers left. */
};

static void
delete_consumer_body(struct collection *k, void *state)
{
	struct removal *r = state;
	uint32_t removed;

	if (!k->is_resumed) {
		if (!must_exist(k) || !stream_group_arg(k, &r->group))
			return;
		if (!stream_find_consumer(
			&k->s, r->group.number, k->call->argv[CONSUMER], &r->consumer)) {
			resp_integer(k->conn, 0);
			return;
		}
	}
	while (
	    (removed = stream_dismiss_consumer(&k->s, r->group.number, r->consumer.number)) > 0) {
		r->count += removed;
		if (collection_pause(k))
			return;
	}
	resp_integer(k->conn, r->count);
}

void
resp_exec_xgroup_delconsumer(const struct resp_call *call)
{
	const struct removal r = {0};

	collection_write(
	    call, STORE_STREAM, NOTIFY_XGROUP_DELCONSUMER, delete_consumer_body, &r, sizeof(r));
}

static void
destroy_body(struct collection *k, void *state)
{
	struct removal *r = state;
	struct stream_span consumers;

	if (!must_exist(k))
		return;
	if (!k->is_resumed && !stream_find_group(&k->s, k->call->argv[GROUP], &r->group)) {
		resp_integer(k->conn, 0);
		return;
	}
	consumers = stream_consumers(&k->s, r->group.number);
	if (!k->is_resumed)
		r->count = consumers.count;
	/* Nothing before the group's first consumer is removed, so its rank stays. */
	while (r->count > 0 && consumers.rank < k->s.count) {
		if (stream_dismiss_consumer(&k->s, r->group.number,
			stream_consumer_at(&k->s, consumers.rank).number) == 0)
			r->count--;
		if (collection_pause(k))
			return;
	}
	stream_remove_group(&k->s, k->call->argv[GROUP]);
	resp_integer(k->conn, 1);
}

void
resp_exec_xgroup_destroy(const struct resp_call *call)
{
	const struct removal r = {0};

	collection_write(call, STORE_STREAM, NOTIFY_XGROUP_DESTROY, destroy_body, &r, sizeof(r));
}
