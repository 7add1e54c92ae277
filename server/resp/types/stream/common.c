/* server/resp/types/stream/common.c: see common.h. */
#include "server/resp/types/stream/common.h"

#include <string.h>

#include "server/core/clock.h"
#include "server/core/conn.h"
#include "server/core/worker.h"

#define ID_ARGUMENT_MAX 127u
#define DEFAULT_BLOCK   100u

uint32_t
stream_block(const struct conn *c)
{
	const uint32_t n = load_relaxed(&c->worker->server->stream_block);

	return n > 0 ? n : DEFAULT_BLOCK;
}

int64_t
stream_now(const struct conn *c)
{
	return (int64_t)c->worker->now_ms + clock_epoch_ms(c->worker->server->clock);
}

int64_t
stream_elapsed(int64_t then, int64_t now)
{
	if (then < 0)
		return now;
	return then < now ? now - then : 0;
}

bool
stream_id_increment(struct stream_id *id)
{
	return ++id->seq != 0 || ++id->ms != 0;
}

static bool
decrement(struct stream_id *id)
{
	return id->seq-- != 0 || id->ms-- != 0;
}

/* ---------------------------------------------------------------- arguments */

bool
stream_refuse(struct conn *c, const char *text)
{
	resp_error(c, "%s", text);
	return false;
}

bool
stream_refuse_subcommand(const struct resp_call *call, const char *container)
{
	resp_error(call->conn,
	    "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try %s HELP.",
	    resp_shown(call->argv[1]), call->argv[1].ptr, container);
	return false;
}

/* Redis accepts leading spaces and a plus sign here. */
static bool
parse_half(struct slice text, uint64_t *n)
{
	while (text.len > 0 && byte_is_space(text.ptr[0]))
		slice_advance(&text, 1);
	(void)slice_take_prefix(&text, "+");
	return number_parse_u64(text, n);
}

bool
stream_parse_id(struct slice text, uint64_t default_seq, struct stream_id *id)
{
	const char *dash;
	size_t n;

	*id = (struct stream_id){0, default_seq};
	if (text.len == 0 || text.len > ID_ARGUMENT_MAX)
		return false;
	dash = memchr(text.ptr, '-', text.len);
	if (dash == NULL)
		return parse_half(text, &id->ms);
	n = (size_t)(dash - text.ptr);
	return parse_half(slice_of(text.ptr, n), &id->ms) &&
	    parse_half(slice_of(dash + 1, text.len - n - 1), &id->seq);
}

bool
stream_id_arg(struct conn *c, struct slice text, struct stream_id *id)
{
	return stream_parse_id(text, 0, id) || stream_refuse(c, STREAM_INVALID_ID);
}

bool
stream_check_ids(struct collection *k, uint32_t first)
{
	struct stream_id id;

	for (uint32_t i = first; i < k->call->argc; i++)
		if (!stream_id_arg(k->conn, k->call->argv[i], &id))
			return false;
	return true;
}

bool
stream_parse_extreme(struct slice text, struct stream_id *id)
{
	*id = slice_is(text, "+") ? STREAM_ID_MAX : STREAM_ID_MIN;
	return slice_is(text, "+") || slice_is(text, "-");
}

static bool
bound_arg(struct conn *c, struct slice text, bool is_end, struct stream_id *id)
{
	bool is_open;

	if (stream_parse_extreme(text, id))
		return true;
	is_open = slice_take_prefix(&text, "(");
	if (!stream_parse_id(text, is_end ? UINT64_MAX : 0, id))
		return stream_refuse(c, STREAM_INVALID_ID);
	if (!is_open || (is_end ? decrement(id) : stream_id_increment(id)))
		return true;
	resp_error(c, "ERR invalid %s ID for the interval", is_end ? "end" : "start");
	return false;
}

bool
stream_range_arg(struct conn *c, struct slice from, struct slice to, struct stream_range *range)
{
	return bound_arg(c, from, false, &range->from) && bound_arg(c, to, true, &range->to);
}

bool
stream_group_arg(struct collection *k, struct stream_group *group)
{
	const uint32_t at = resp_key_index(k->call, 0);
	const struct slice key = k->call->argv[at], name = k->call->argv[at + 1];

	if (stream_find_group(&k->s, name, group))
		return true;
	/* Subcommands have a different text. */
	if (at == 1)
		resp_error(k->conn, "NOGROUP No such key '%.*s' or consumer group '%.*s'",
		    resp_shown(key), key.ptr, resp_shown(name), name.ptr);
	else
		resp_error(k->conn, "NOGROUP No such consumer group '%.*s' for key name '%.*s'",
		    resp_shown(name), name.ptr, resp_shown(key), key.ptr);
	return false;
}

bool
stream_must_exist(struct collection *k)
{
	return k->s.found || stream_refuse(k->conn, "ERR no such key");
}

/* ---------------------------------------------------------------- replies */

void
stream_reply_id(struct conn *c, struct stream_id id)
{
	char text[STREAM_ID_TEXT_MAX];

	resp_bulk(c, stream_format_id(text, id.ms, id.seq));
}

void
stream_reply_message(struct collection *k, uint32_t rank)
{
	struct slice words = structure_value(&k->s, rank), word;

	resp_array(k->conn, 2);
	stream_reply_id(k->conn, stream_id_at(&k->s, rank));
	resp_array(k->conn, stream_count_words(words));
	while (stream_take_word(&words, &word)) {
		resp_bulk(k->conn, word);
		structure_spend(&k->s, COLLECTION_LOOP_EFFORT);
	}
}

void
stream_reply_by_id(struct collection *k, struct stream_id id)
{
	uint32_t rank;

	if (stream_find_message(&k->s, id, &rank)) {
		stream_reply_message(k, rank);
		return;
	}
	resp_array(k->conn, 2);
	stream_reply_id(k->conn, id);
	resp_null_array(k->conn);
}

/* ---------------------------------------------------------------- groups */

struct stream_consumer
stream_meet_consumer(struct collection *k, uint64_t group, struct slice name, int64_t now)
{
	struct stream_consumer consumer = {.active_ms = STREAM_UNKNOWN};

	if (!stream_find_consumer(&k->s, group, name, &consumer))
		k->event = NOTIFY_XGROUP_CREATECONSUMER;
	else if (consumer.seen_ms == now)
		return consumer;
	consumer.seen_ms = now;
	stream_put_consumer(&k->s, group, name, &consumer);
	return consumer;
}
