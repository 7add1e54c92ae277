/* server/forward/answer_keys.c: keys of gets, answered by the node that owns them, in a KEYS frame for another
 * node.
 *
 *	KEYS frame   [op 1][flags 1][count 2][exptime 4]  then COUNT times  [length 1][key]
 *	its REPLY    [size 4] x COUNT, then the answers of those sizes, in as many frames as they need
 *
 * An answer is what the client gets for that key, with the end of the reply where each get is a command of its
 * own; nothing for a key of a multi-get that is not there. A frame may also ask to remove its keys; the answers are
 * empty then.
 *
 * Since FRAME_VERSION_REDIS, the highest three bits of FLAGS may be an enum protocol. Each key then
 * stands for that protocol's key_op, such as Redis' GET, and OP is the client's dialect. EXPTIME
 * is the dialect's bank.
 */
#include <endian.h>
#include <string.h>

#include "base/assert.h"
#include "server/command/await.h"
#include "server/command/command.h"
#include "server/core/protocol.h"
#include "server/forward/answer.h"
#include "server/forward/impl.h"
#include "server/forward/route.h"

enum { KEYS_ENDS = 1, KEYS_UNLINK = 2 };

#define KEYS_PROTOCOL_SHIFT 5u

/* ---------------------------------------------------------------- the body of a frame */

char *
keys_body_write(char *p, const struct keys_body *keys)
{
	uint16_t count = htole16(keys->count);
	uint32_t exptime = htole32((uint32_t)keys->exptime);
	unsigned flags = (keys->ends ? KEYS_ENDS : 0) | (keys->unlink ? KEYS_UNLINK : 0);

	p[0] = (char)keys->op;
	if (!(command_infos[keys->op].flags & CMD_KEYS)) {
		p[0] = (char)keys->dialect;
		exptime = htole32((uint32_t)keys->dialect >> 8);
		flags |= (unsigned)command_rows[keys->op].protocol << KEYS_PROTOCOL_SHIFT;
	}
	p[1] = (char)flags;
	memcpy(p + 2, &count, sizeof(count));
	memcpy(p + 4, &exptime, sizeof(exptime));
	return p + KEYS_HEAD;
}

/* Whether BYTES are COUNT keys and nothing else. */
static bool
keys_whole(struct slice bytes, unsigned count)
{
	for (; count > 0; count--) {
		size_t len = bytes.len > 0 ? (unsigned char)bytes.ptr[0] : 0;

		if (len == 0 || len > STORE_KEY_MAX || bytes.len - 1 < len)
			return false;
		bytes = slice_of(bytes.ptr + 1 + len, bytes.len - 1 - len);
	}
	return bytes.len == 0;
}

unsigned
keys_body_count(struct slice bytes)
{
	uint16_t count = 0;

	if (bytes.len >= KEYS_HEAD)
		memcpy(&count, bytes.ptr + 2, sizeof(count));
	return le16toh(count);
}

/* Interprets the first byte of a body, which is in KEYS->op. False if there is no such command. */
static bool
resolve_op(const struct worker *w, unsigned protocol, struct keys_body *keys)
{
	const struct protocol_ops *ops;

	if (protocol == 0)
		return keys->op < OP_COUNT && (command_infos[keys->op].flags & CMD_KEYS);
	ops = protocol < PROTOCOLS ? w->server->protocols[protocol] : NULL;
	if (ops == NULL || ops->run_key == NULL || (uint32_t)keys->exptime >= CONN_DIALECTS >> 8)
		return false;
	keys->dialect = (uint16_t)(keys->exptime << 8 | keys->op);
	keys->exptime = 0;
	keys->op = ops->key_op;
	return true;
}

bool
keys_body_read(const struct worker *w, struct slice bytes, struct keys_body *keys)
{
	uint32_t exptime;
	unsigned flags;

	if (bytes.len < KEYS_HEAD)
		return false;
	memcpy(&exptime, bytes.ptr + 4, sizeof(exptime));
	flags = (unsigned char)bytes.ptr[1];
	*keys = (struct keys_body){
	    .op = (unsigned char)bytes.ptr[0],
	    .ends = flags & KEYS_ENDS,
	    .unlink = flags & KEYS_UNLINK,
	    .count = (uint16_t)keys_body_count(bytes),
	    .exptime = (int32_t)le32toh(exptime),
	    .keys = slice_of(bytes.ptr + KEYS_HEAD, bytes.len - KEYS_HEAD),
	};
	return resolve_op(w, flags >> KEYS_PROTOCOL_SHIFT, keys) && keys->count > 0 &&
	    keys->count <= WORKER_BATCH && keys_whole(keys->keys, keys->count);
}

struct slice
keys_body_next(struct keys_body *keys)
{
	size_t len = (unsigned char)keys->keys.ptr[0];
	struct slice key = {keys->keys.ptr + 1, len};

	keys->keys = slice_of(key.ptr + len, keys->keys.len - 1 - len);
	return key;
}

/* ---------------------------------------------------------------- executing */

/* Prepares V to answer KEYS. */
static struct key_plan
plan_on(struct conn *v, const struct keys_body *keys)
{
	struct key_plan plan = {.op = keys->op, .exptime = keys->exptime, .ends = keys->ends};

	v->dialect = keys->dialect;
	worker_begin_reads(v->worker, (enum latency_protocol)protocol_of(v)->latency);
	if (likely(!keys->unlink))
		protocol_of(v)->plan_keys(v, &plan);
	return plan;
}

/* A removal must not overtake a write of its client that waits for the key. */
static void
unlink_one(struct conn *v, const struct store_key *key)
{
	if (!await_admit(v, key, false))
		return;
	command_unlink_here(v->worker, key);
	store_dismiss(v->worker->store);
}

/* Answers KEY, or removes it; returns the bytes of the answer. */
static uint32_t
execute_one(struct conn *v, struct store_key *key, const struct key_plan *how, bool unlink)
{
	size_t before = outq_bytes(&v->out);

	if (likely(!unlink))
		(void)command_key_here(v, key, how);
	else
		unlink_one(v, key);
	return (uint32_t)(outq_bytes(&v->out) - before);
}

void
keys_execute_one(struct conn *v, struct store_key *key, const struct keys_body *asked)
{
	const struct key_plan how = plan_on(v, asked);

	ASSERT(v->inner && worker_is_own(v->worker));
	(void)execute_one(v, key, &how, asked->unlink);
}

/* Whether this node may do with KEY what ASKED says. */
static bool
may_execute(
    struct worker *w, struct store_key *key, const struct keys_body *asked, enum reader_right right)
{
	bool reads = !asked->unlink && !asked->reads_primary && keys_only_read(asked->op);

	return likely(route(w, key, reads) == ROUTE_LOCAL) ||
	    (reads && reader_may_answer(w, key, right));
}

static bool
awaits_value(struct worker *w, const struct store_key *key, const struct keys_body *asked)
{
	const struct store_claim *entered = store_claim_entered();

	return unlikely(w->flash != NULL) && !asked->unlink &&
	    (entered == NULL || !entered->lacks_values) && store_has_stub(w->store, key);
}

/* A frame that meets a lock or a stub is executed again, which would count its first keys twice. */
static bool
meets_lock(struct conn *v, const struct store_key *keys, const struct keys_body *asked)
{
	const bool reads = !asked->unlink && keys_only_read(asked->op);

	for (const struct store_key *key = keys; key != keys + asked->count; key++)
		if (unlikely(v->worker->awaits.bars_all ||
			store_is_barred(v->worker->store, key, reads, v->worker->awaits.pipeline) ||
			awaits_value(v->worker, key, asked)) &&
		    route(v->worker, key, true) == ROUTE_LOCAL) {
			await_bar(v, key);
			return true;
		}
	return false;
}

bool
keys_execute(struct conn *v, struct keys_body *keys, enum reader_right right, uint32_t *sizes)
{
	struct worker *w = v->worker;
	const struct key_plan how = plan_on(v, keys);
	unsigned done = 0;

	ASSERT(v->inner && keys->count <= WORKER_BATCH && outq_bytes(&v->out) == 0);
	for (unsigned i = 0; i < keys->count; i++) {
		struct slice key = keys_body_next(keys);

		w->keys[i].data = key.ptr;
		w->keys[i].len = (uint16_t)key.len;
	}
	store_prepare(w->store, w->keys, keys->count);
	if (await_is_on(w) && meets_lock(v, w->keys, keys))
		return false;
	if (how.runs != NULL && likely(route_is_marked(w)))
		done = how.runs->reads_sized(v, how.form, w->keys, keys->count, sizes, true);
	if (keys->count - done > 1)
		route_prepare(w, w->keys + done, keys->count - done);
	for (unsigned i = done; i < keys->count; i++)
		if (unlikely(!may_execute(w, &w->keys[i], keys, right))) {
			outq_clear(&v->out, &w->source);
			return false;
		}
	for (unsigned i = done; i < keys->count;) {
		if (how.runs != NULL)
			i += how.runs->reads_sized(
			    v, how.form, &w->keys[i], keys->count - i, &sizes[i], false);
		if (i == keys->count)
			break;
		sizes[i] = execute_one(v, &w->keys[i], &how, keys->unlink);
		if (unlikely(conn_has_declined(v))) {
			outq_clear(&v->out, &w->source);
			return false;
		}
		i++;
	}
	return true;
}
