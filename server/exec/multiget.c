/* server/exec/multiget.c: gets of several keys.
 *
 * Such a line may be long, and its answer longer, so it is answered a chunk of keys at a time: the keys of a chunk are
 * hashed together, what their look-ups will touch is prefetched, then they are answered in order. Where the output
 * becomes full the connection stays in CONN_KEYS, in the middle of the line, until the client has read.
 *
 *	get a b c d e f\r\n
 *	        |------| |      conn_keys: LEFT bytes of the line are to come, of which TAIL end it
 *	                TAIL
 */
#include "base/assert.h"
#include "proto/text.h"
#include "server/command/authorize.h"
#include "server/core/logins.h"
#include "server/exec/exec.h"
#include "server/exec/impl.h"
#include "server/exec/step.h"

/* A line may have millions of keys, and others have their turn between. */
#define KEYS_AT_ONCE 1024u

void
multiget_begin(struct conn *c, enum opcode op, int32_t exptime, struct slice keys, size_t tail)
{
	ASSERT(c->state == CONN_COMMANDS && (command_infos[op].flags & CMD_KEYS));
	c->keys = (struct conn_keys){
	    .left = (uint32_t)(keys.len + tail),
	    .tail = (uint16_t)tail,
	    .op = op & INT16_MAX,
	};
	c->keys_exptime = exptime;
	conn_set_state(c, CONN_KEYS);
	worker_begin_reads(c->worker, LATENCY_TEXT);
	if (unlikely(!c->authenticated))
		conn_front(c)->keys_allowed =
		    user_has_key(conn_user(c), SLICE_LITERAL("")) ? UINT32_MAX : 0;
}

size_t
multiget_begin_at(
    struct conn *c, const struct command *cmd, struct slice input, const char *first, size_t end)
{
	const char *behind = cmd->rest.ptr + cmd->rest.len;

	ASSERT(first >= input.ptr && first < behind && behind <= input.ptr + end);
	multiget_begin(c, (enum opcode)cmd->op, cmd->exptime,
	    slice_of(first, (size_t)(behind - first)), (size_t)(input.ptr + end - behind));
	return (size_t)(first - input.ptr);
}

/* A multi-get is authorized as a whole, so no key is answered while this returns false: not all of
 * KEYS have been checked yet, or one was refused (c->keys.failed). */
static bool
authorize_keys(struct conn *c, struct slice keys)
{
	uint32_t *allowed = &conn_front(c)->keys_allowed; /* bytes of KEYS; UINT32_MAX: all */
	struct slice key;

	if (*allowed == UINT32_MAX)
		return true;
	slice_advance(&keys, *allowed);
	for (unsigned i = 0; i < KEYS_AT_ONCE; i++) {
		const char *from = keys.ptr;

		if (!proto_token_next(&keys, &key)) {
			*allowed = UINT32_MAX;
			return true;
		}
		if (!authorize_key(c, (enum opcode)c->keys.op, key)) {
			c->keys.failed = true;
			return false;
		}
		*allowed += (uint32_t)(keys.ptr - from);
	}
	return false;
}

/* Answers the N keys of a chunk, or as many as there is room for, and audits them. Returns how many. */
static unsigned
answer_chunk(struct conn *c, unsigned n)
{
	struct worker *w = c->worker;
	struct key_plan plan = {.op = c->keys.op, .exptime = c->keys_exptime};
	unsigned answered;

	protocol_of(c)->plan_keys(c, &plan);
	answered = command_keys(c, w->keys, n, &plan);
	for (unsigned i = 0; unlikely(w->server->audited != NULL) && i < answered; i++)
		(void)conn_audit_key(c, command_infos[plan.op].name,
		    slice_of(w->keys[i].data, w->keys[i].len), false);
	return answered;
}

/* Takes the line's end off INPUT and ends the answer. One that another node has failed to complete has ended with an
 * error instead. */
static void
end_line(struct conn *c, struct slice *input)
{
	struct worker *w = c->worker;

	slice_advance(input, c->keys.left);
	conn_set_state(c, CONN_COMMANDS);
	if (likely(!c->keys.failed))
		exec_keys_end(c);
	if (unlikely(!outq_is_plain(&c->out)) && (w->cluster != NULL || w->holds_writes))
		(void)outq_end_group(&c->out, &w->source);
}

/* The part of the worker's keys that a chunk may still fill. */
struct key_room {
	struct store_key *next, *end;
};

/* Takes a word of the line as a key; false where there is no room for another one. */
static ALWAYS_INLINE bool
put_key(void *context, const char *p, size_t len)
{
	struct key_room *room = context;

	key_set(room->next++, slice_of(p, len));
	return room->next != room->end;
}

bool
exec_step_keys(struct conn *c, struct slice *input)
{
	struct worker *w = c->worker;
	struct conn_keys *keys = &c->keys;
	struct slice rest = {input->ptr, keys->left - keys->tail};
	unsigned max = likely(w->cluster == NULL) ? WORKER_KEYS : WORKER_BATCH, n, i;
	struct key_room room = {w->keys, w->keys + max};

	ASSERT(c->state == CONN_KEYS && keys->left <= input->len);
	if (unlikely(keys->failed)) {
		end_line(c, input);
		return true;
	}
	if (unlikely(!c->authenticated) && !authorize_keys(c, rest))
		return true;
	text_words(&rest, put_key, &room);
	n = (unsigned)(room.next - w->keys);
	store_prepare(w->store, w->keys, n);
	i = answer_chunk(c, n);
	if (i > 0) {
		const struct store_key *last = &w->keys[i - 1];
		size_t used = (size_t)(last->data + last->len - input->ptr);

		slice_advance(input, used);
		keys->left -= (uint32_t)used;
	}
	if (i == n && n < max)
		end_line(c, input);
	return true;
}
