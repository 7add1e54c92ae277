/* server/resp/blocking/conditions.c: see conditions.h. */
#include "server/resp/blocking/conditions.h"

#include "proto/resp/encode.h"
#include "proto/resp/number.h"
#include "proto/resp/take.h"
#include "server/core/worker.h"
#include "server/resp/blocking.h"
#include "server/resp/types/list/pop.h"
#include "server/resp/types/stream/read.h"

/* See block_request_meets_crowd. A shorter timeout could end before the primaries have called. */
#define CROWD            8u
#define CROWD_TIMEOUT_MS 1000

/* A key's name, ticket and queue. */
#define BYTES_PER_KEY 512u

/* ---------------------------------------------------------------- at the primary */

static bool
has_entry_after(struct structure *s, struct stream_id id)
{
	return stream_id_increment(&id) &&
	    stream_messages(s, (struct stream_range){id, STREAM_ID_MAX}).count > 0;
}

/* How many waiters the open S could serve, at most. */
static uint32_t
supply_of(struct structure *s, struct slice condition)
{
	const struct slice detail = slice_of(condition.ptr + 1, condition.len - 1);
	struct stream_group group;
	struct stream_id id;

	if (condition.ptr[0] == CONDITION_GROUP)
		return !stream_find_group(s, detail, &group) || has_entry_after(s, group.last_id);
	if (condition.ptr[0] == CONDITION_ENTRY && slice_is(detail, "+"))
		return has_entry_after(s, (struct stream_id){0});
	if (condition.ptr[0] == CONDITION_ENTRY)
		return stream_parse_id(detail, 0, &id) && has_entry_after(s, id);
	return s->count;
}

/* If the key cannot be read, the command is to find out why. */
static uint32_t
supply(struct worker *w, const struct store_key *key, struct slice condition)
{
	static const enum store_type types[] = {[CONDITION_LIST] = STORE_LIST,
	    [CONDITION_ZSET] = STORE_ZSET,
	    [CONDITION_ENTRY] = STORE_STREAM,
	    [CONDITION_GROUP] = STORE_STREAM};
	const uint8_t kind = (uint8_t)condition.ptr[0];
	enum structure_result result;
	struct structure s;
	uint32_t n;

	structure_init(&s, w->store, key, SLICE_LITERAL(""), types[kind]);
	if ((result = structure_open(&s, STRUCTURE_LOCK)) == STRUCTURE_OK) {
		n = supply_of(&s, condition);
		structure_cancel(&s);
	} else {
		n = result != STRUCTURE_WRONG_TYPE || kind == CONDITION_GROUP;
	}
	structure_fini(&s);
	return n;
}

bool
blocking_is_ready(struct worker *w, const struct store_key *key, struct slice condition)
{
	return condition.len > 0 && (uint8_t)condition.ptr[0] <= CONDITION_GROUP &&
	    supply(w, key, condition) > 0;
}

/* ---------------------------------------------------------------- requests */

bool
block_request_parse(const struct resp_call *call, struct block_request *request)
{
	struct stream_read read = {0};
	struct pop_args pop;

	if (call->row->group == RESP_GROUP_STREAM) {
		if (!stream_parse_read(call, &read))
			return false;
		request->kind = read.has_group ? CONDITION_GROUP : CONDITION_ENTRY;
		request->keys = resp_key_count(call);
		request->timeout_ms = read.timeout_ms;
	} else {
		if (!pop_parse(call, &pop))
			return false;
		request->kind = pop.type == STORE_LIST ? CONDITION_LIST : CONDITION_ZSET;
		request->keys = pop.sources;
		request->timeout_ms = pop.timeout_ms;
	}
	request->memory =
	    call->cmd->resp.bytes.len + request->keys * (BYTES_PER_KEY + read.group.len);
	if (request->timeout_ms < 0)
		return true;
	if (request->keys > BLOCK_KEYS_MAX)
		resp_error(
		    call->conn, "ERR a command can wait for at most %u keys", BLOCK_KEYS_MAX);
	else if (read.group.len >= WAKE_CONDITION_MAX)
		resp_error(call->conn, "ERR BLOCK requires a group name of at most %u bytes",
		    WAKE_CONDITION_MAX - 1);
	else
		return true;
	return false;
}

static struct slice
id_of(const struct resp_call *call, uint32_t key)
{
	return call->argv[call->argc - resp_key_count(call) + key];
}

/* A move has one more key than it waits for. */
static enum wake_use
use_of(const struct resp_call *call, const struct block_request *request)
{
	if (request->kind == CONDITION_ENTRY)
		return WAKE_READS;
	if (request->kind == CONDITION_GROUP || request->keys < resp_key_count(call))
		return WAKE_WRITES;
	return WAKE_POPS;
}

bool
block_request_enlist(
    const struct resp_call *call, const struct block_request *request, struct sleeper *s)
{
	const enum wake_use use = use_of(call, request);
	struct stream_read read = {.group = SLICE_LITERAL("")};
	char name[STORE_KEY_MAX], condition[WAKE_CONDITION_MAX];

	if (request->kind == CONDITION_GROUP)
		(void)stream_parse_read(call, &read);
	condition[0] = (char)request->kind;
	for (uint32_t i = 0; i < request->keys; i++) {
		const struct slice detail = use == WAKE_READS ? id_of(call, i) : read.group;
		const struct wake_target target = {
		    stored_key_name(call, resp_db(call->conn), i, name),
		    slice_of(condition, 1 + detail.len), use, request->kind == CONDITION_GROUP};

		if (detail.len >= sizeof(condition))
			return false;
		memcpy(condition + 1, detail.ptr, detail.len);
		if (!sleeper_add(s, &target))
			return false;
	}
	return true;
}

bool
block_request_would_overtake(const struct resp_call *call, const struct block_request *request)
{
	const char kind = (char)request->kind;
	const struct wake_target target = {.name = call->cmd->key, .condition = slice_of(&kind, 1)};
	struct worker *w = call->conn->worker;
	uint32_t waiters, elements;

	if (request->keys > 1 || request->kind > CONDITION_ZSET ||
	    (waiters = wake_queue_length(w, &target)) == 0)
		return false;
	elements = supply(w, call->key, target.condition);
	return elements > 0 && elements <= waiters;
}

bool
pop_has_waiters(const struct resp_call *call)
{
	const char kind = call->row->group == RESP_GROUP_LIST ? CONDITION_LIST : CONDITION_ZSET;
	const struct wake_target target = {.name = call->cmd->key, .condition = slice_of(&kind, 1)};

	return call->row->group != RESP_GROUP_STREAM &&
	    wake_queue_length(call->conn->worker, &target) > 0;
}

bool
block_request_meets_crowd(const struct resp_call *call, const struct block_request *request)
{
	char buffer[STORE_KEY_MAX];

	if (request->timeout_ms > 0 && request->timeout_ms < CROWD_TIMEOUT_MS)
		return false;
	for (uint32_t i = 0; i < request->keys; i++)
		if (wake_sleepers_of(call->conn->worker,
			stored_key_name(call, resp_db(call->conn), i, buffer)) < CROWD)
			return false;
	return true;
}

void
block_request_narrow(const struct resp_call *call, const struct block_request *request,
    const bool *chosen, uint32_t count, struct buffer *to)
{
	const uint32_t first = resp_key_index(call, 0), keys = request->keys;
	char text[RESP_INTEGER_MAX];

	resp_encode_count(to, call->argc - keys + count);
	for (uint32_t i = 0; i < call->argc; i++)
		if (i + 1 == first && call->row->last == RESP_NUMKEYS)
			resp_encode_word(
			    to, slice_of(text, (size_t)(resp_format_integer(text, count) - text)));
		else if (i < first || i >= first + keys || chosen[i - first])
			resp_encode_word(to, call->argv[i]);
}

/* ---------------------------------------------------------------- probes */

/* Adds the command NAME with the key number I of CALL to *PLAN. Frees that if memory is out. */
static void
add_probe(struct resp_plan **plan, const struct resp_call *call, const char *name, uint32_t i)
{
	const struct slice words[] = {slice_of_string(name), call->argv[resp_key_index(call, i)]};
	struct buffer bytes = {0};
	struct stored_call probe;

	resp_encode(&bytes, words, 2);
	if (bytes.failed || !stored_call_init(&probe, call->conn, buffer_bytes(&bytes))) {
		resp_plan_free(plan);
	} else {
		resp_plan_add(*plan, &probe.call, call->conn->dialect | RESP_DIALECT_QUIET);
		resp_call_fini(&probe.call);
	}
	buffer_fini(&bytes);
}

struct resp_plan *
probe_plan(const struct resp_call *call, uint32_t count)
{
	struct resp_plan *plan = resp_plan_new(call->conn);

	for (uint32_t i = 0; plan != NULL && i < count; i++)
		add_probe(&plan, call, "EXISTS", i);
	if (plan != NULL)
		txn_loosen(resp_plan_txn(plan));
	return plan;
}

uint32_t
probe_first(struct resp_plan *plan, uint32_t count)
{
	uint32_t i = 0;

	while (i < count && slice_is(resp_plan_short_reply(plan), ":0\r\n"))
		i++;
	return i;
}

/* ---------------------------------------------------------------- "$" */

bool
dollars_occur(const struct resp_call *call)
{
	for (uint32_t i = 0; call->cmd->op == OP_RESP_XREAD && i < resp_key_count(call); i++)
		if (slice_is(id_of(call, i), "$"))
			return true;
	return false;
}

struct resp_plan *
dollars_plan(const struct resp_call *call)
{
	struct resp_plan *plan = resp_plan_new(call->conn);

	for (uint32_t i = 0; plan != NULL && i < resp_key_count(call); i++)
		if (slice_is(id_of(call, i), "$"))
			add_probe(&plan, call, "XPROBE", i);
	return plan;
}

/* A key of another type counts as an empty stream. The command itself reports the type. */
void
dollars_replace(const struct resp_call *call, struct resp_plan *plan, struct buffer *to)
{
	resp_encode_count(to, call->argc);
	for (uint32_t i = 0; i < call->argc; i++) {
		struct slice word = call->argv[i];

		if (i >= call->argc - resp_key_count(call) && slice_is(word, "$")) {
			struct slice reply = resp_plan_short_reply(plan);
			struct resp_element id;

			word =
			    resp_take(&reply, &id) && id.type == '$' ? id.text : SLICE_LITERAL("0");
		}
		resp_encode_word(to, word);
	}
}
