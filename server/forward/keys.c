/* server/forward/keys.c: the kind of request that asks another node for keys of gets, together in one frame: see
 * answer_keys.c.
 *
 * Keys in a row that one node owns share one reply slot. This node checks that each answer is for the key that was
 * asked for before it passes a byte on, if the protocol can tell. A reply that does not fit fails what is left of
 * the request.
 *
 * Before such a request is sent again its keys may have got different owners, so each key becomes a request of its own.
 */
#include <assert.h>
#include <endian.h>
#include <stddef.h>
#include <string.h>

#include "base/assert.h"
#include "server/command/command.h"
#include "server/core/protocol.h"
#include "server/forward/answer.h"
#include "server/forward/fetching.h"
#include "server/forward/impl.h"
#include "server/forward/kinds.h"
#include "server/forward/order.h"
#include "server/forward/origin.h"
#include "server/forward/readers.h"
#include "server/forward/request.h"
#include "server/forward/route.h"
#include "server/forward/sync.h"
#include "server/forward/unavailable.h"
#include "server/link/sidecar.h"
#include "server/replicate/wait.h"

/* One key that is asked for. */
struct asked_key {
	struct segment *slot; /* takes the answer; NULL: the slot of the key before */
	uint32_t size;        /* bytes of the answer, once SIZED */
	uint16_t at, len;     /* where the key lies in the body */
};

struct keys_request {
	struct forward head;
	uint32_t size;  /* bytes of the frame's body so far */
	uint16_t count; /* keys so far */
	uint16_t index; /* which of them is being answered; the answers before it are whole */
	bool ends;      /* each key is a command of its own, answered with its END */
	bool sized;     /* the sizes of the answers have come */
	char *body;     /* of the frame; behind KEYS */
	struct asked_key keys[];
};

static_assert(offsetof(struct keys_request, head) == 0, "a request begins with its head");

static struct keys_request *
of(struct forward *f)
{
	return (void *)f;
}

/* ---------------------------------------------------------------- asking */

static void
keys_send(struct forward *f, struct link *l)
{
	const struct keys_request *r = of(f);
	const struct frame frame = {
	    .type = FRAME_KEYS,
	    .flags = (uint8_t)(f->right << FORWARD_RIGHT_SHIFT),
	    .credit = forward_first_credit(f, r->count),
	    .body = slice_of(r->body, r->size),
	};

	ASSERT(r->index == 0 && !r->sized);
	if (unlikely(f->conn->worker->users != NULL))
		link_act_for(l, f->conn);
	if (unlikely(!origin_is_known(f->conn, l)) && !f->silent)
		forward_fail_later(f, OUTCOME_PEER_TOO_OLD);
	else if (likely(forward_call(f, l, &frame)))
		counter_add(f->conn->worker, forwarded_out, r->count);
}

static const struct forward_ops keys_ops;

/* A request as ASKED says, for as many keys with LEN bytes in all, which request_add adds. NULL where memory is out. */
static struct keys_request *
request_new(struct conn *c, const struct keys_body *asked, size_t len)
{
	size_t keys = asked->count * sizeof(struct asked_key);
	struct keys_request *r =
	    forward_new(c, &keys_ops, sizeof(*r), keys + KEYS_HEAD + asked->count + len);

	if (r == NULL)
		return NULL;
	r->body = (char *)&r->keys[asked->count];
	r->size = (uint32_t)(keys_body_write(r->body, asked) - r->body);
	r->ends = asked->ends;
	r->head.reads = !asked->unlink && keys_only_read(asked->op);
	r->head.idempotent = r->head.reads || asked->unlink;
	r->head.several_keys = asked->count > 1;
	r->head.silent = asked->unlink;
	r->head.reply_to.op = asked->op;
	return r;
}

/* SLOT takes the answer; NULL: the slot of the key before. */
static void
request_add(struct keys_request *r, struct segment *slot, struct slice key)
{
	char *p = r->body + r->size;

	*p++ = (char)key.len;
	r->keys[r->count++] = (struct asked_key){
	    .slot = slot,
	    .at = (uint16_t)(r->size + 1),
	    .len = (uint16_t)key.len,
	};
	r->size = (uint32_t)(slice_copy_short(p, key) - r->body);
	if (r->count == 1)
		r->head.slot = slot;
}

void
keys_ask(struct conn *c, const struct store_key *keys, uint32_t mask, unsigned node,
    const struct key_plan *how, struct segment *const *slots)
{
	const struct keys_body asked = {
	    .op = how->op,
	    .dialect = how->dialect,
	    .ends = how->ends,
	    .exptime = how->exptime,
	    .count = (uint16_t)__builtin_popcount(mask),
	};
	struct keys_request *r;
	size_t len = 0;

	ASSERT(mask != 0);
	for (uint32_t left = mask; left != 0; left &= left - 1)
		len += keys[__builtin_ctz(left)].len;
	r = request_new(c, &asked, len);
	if (r == NULL)
		return;
	for (uint32_t left = mask; left != 0; left &= left - 1) {
		unsigned i = (unsigned)__builtin_ctz(left);

		request_add(r, slots[i], slice_of(keys[i].data, keys[i].len));
	}
	forward_to(&r->head, node);
	order_ask(&r->head);
}

void
keys_unlink(struct conn *c, const struct command *cmd, const struct store_key *key, unsigned node)
{
	const struct keys_body asked = {.unlink = true, .count = 1};
	struct segment *slot = outq_slot(&c->out, &c->worker->source, FORWARD_WEIGHT);
	struct keys_request *r;

	if (slot == NULL || (r = request_new(c, &asked, key->len)) == NULL)
		return;
	r->head.reply_to.op = cmd->op;
	request_add(r, slot, slice_of(key->data, key->len));
	forward_to(&r->head, node);
	order_ask(&r->head);
}

/* ---------------------------------------------------------------- what comes back */

/* Takes the sizes of all answers off BODY. False where they make no sense. */
static bool
take_sizes(struct keys_request *r, struct slice *body)
{
	size_t table = r->count * sizeof(uint32_t);
	uint32_t size;

	if (body->len < table)
		return false;
	for (unsigned i = 0; i < r->count; i++) {
		memcpy(&size, body->ptr + i * sizeof(size), sizeof(size));
		r->keys[i].size = le32toh(size);
		if (r->keys[i].size == 0 ? r->ends : r->head.silent)
			return false;
	}
	*body = slice_of(body->ptr + table, body->len - table);
	r->sized = true;
	return true;
}

/* Whether PART can be the next bytes of the answer for KEY. */
static ALWAYS_INLINE bool
is_answer(const struct keys_request *r, const struct asked_key *key, struct slice part)
{
	const struct protocol_ops *protocol = protocol_of(r->head.conn);

	return key->size == 0 || protocol->is_key_reply == NULL ||
	    protocol->is_key_reply(
		slice_of(r->body + key->at, key->len), r->ends, key->size, r->head.received, part);
}

/* The usual case: BYTES are all answers, and are copied at once. False if they are not. */
static bool
take_all(struct keys_request *r, struct slice bytes)
{
	struct conn *c = r->head.conn;
	struct outq_share shares[WORKER_BATCH];
	size_t at = 0, largest = 0;
	unsigned n = 0;

	for (const struct asked_key *key = r->keys; key != r->keys + r->count; key++) {
		if (unlikely(key->size > bytes.len - at ||
			!is_answer(r, key, slice_of(bytes.ptr + at, key->size))))
			return false;
		/* No branch, because the CPU cannot predict which keys share a slot. */
		shares[n].slot = key->slot;
		n += key->slot != NULL;
		__builtin_prefetch(shares[n - 1].slot, 1);
		shares[n - 1].end = at += key->size;
		largest = key->size > largest ? key->size : largest;
	}
	if (c->expects > 0 || largest > FORWARD_WEIGHT)
		for (unsigned i = 0; i < r->count; i++)
			forward_note_size(c, r->keys[i].size);
	outq_slots_close(&c->out, &c->worker->source, shares, n, bytes.ptr);
	r->index = r->count;
	return true;
}

/* The answer of the key at INDEX is whole: the next one comes. */
static void
key_answered(struct keys_request *r)
{
	struct forward *f = &r->head;
	struct conn *c = f->conn;

	forward_note_size(c, f->received);
	f->received = 0;
	r->index++;
	if (r->index < r->count && r->keys[r->index].slot == NULL)
		return;
	outq_slot_close(&c->out, &c->worker->source, f->slot);
	f->partial = false;
	if (r->index == r->count)
		return;
	f->slot = r->keys[r->index].slot;
	if (unlikely(f->outdated))
		outq_slot_weigh(&c->out, f->slot, FORWARD_BLOCKS);
	if (!f->is_delaying)
		outq_slot_flush_now(f->slot);
}

/* Takes the next bytes of the answers. False where they are none: what is left of the request fails. Where memory is
 * out the output is broken. */
static bool
take_answers(struct keys_request *r, struct slice bytes)
{
	struct forward *f = &r->head;

	while (r->index < r->count) {
		const struct asked_key *key = &r->keys[r->index];
		uint32_t left = key->size - f->received;
		struct slice part = {bytes.ptr, bytes.len < left ? bytes.len : left};

		if (part.len == 0 && left > 0)
			return true;
		if (!is_answer(r, key, part))
			return false;
		if (!forward_fill(f, part))
			return true;
		f->received += (uint32_t)part.len;
		slice_advance(&bytes, part.len);
		if (f->received == key->size)
			key_answered(r);
	}
	return true;
}

static void
keys_reply(struct forward *f, struct slice body, bool last)
{
	struct keys_request *r = of(f);
	bool right = r->sized
	    ? take_answers(r, body)
	    : take_sizes(r, &body) && (take_all(r, body) || take_answers(r, body));

	if (unlikely(f->conn->out.broken)) {
		forward_break(f->conn);
	} else if (r->index == r->count) {
		/* Whatever else the other node says. */
		forward_note_latency(f, r->count);
		forward_end(f);
	} else if (unlikely(!right || last)) {
		forward_fail(f, OUTCOME_PEER_WRONG);
	} else if (f->remainder > 0) {
		uint32_t left = r->keys[r->index].size - f->received;

		/* One answer at a time. */
		f->remainder = left < f->remainder ? left : f->remainder;
		forward_block(f);
	} else {
		worker_queue_turn(f->conn->worker, f->conn);
	}
}

/* ---------------------------------------------------------------- errors, and asking again */

/* Goes back to the first key whose answer stands in the slot that is being filled, which is empty. */
static void
rewind_index(struct keys_request *r)
{
	ASSERT(r->index < r->count && !r->head.partial);
	while (r->keys[r->index].slot == NULL)
		r->index--;
}

/* How many keys from I on share a slot. */
static unsigned
keys_in_slot(const struct keys_request *r, unsigned i)
{
	unsigned n = 1;

	while (i + n < r->count && r->keys[i + n].slot == NULL)
		n++;
	return n;
}

/* Whether the keys of F, whose node is lost, are missing in the answer, which has others: a gat of several keys answers what
 * can be answered. So do gets, but copies answer for these. */
static bool
leaves_out(const struct forward *f, bool ends)
{
	return !ends && !f->reads && !unavailable_is_error(f->conn->worker) &&
	    (f->error == OUTCOME_PEER_DOWN || f->error == OUTCOME_PEER_SILENT ||
		f->error == OUTCOME_PEER_CROWDED);
}

/* One error for each command: of a command with several keys the first is the last word. */
static void
keys_fail(struct forward *f, struct slice error)
{
	struct keys_request *r = of(f);
	struct conn *c = f->conn;

	rewind_index(r);
	if (leaves_out(f, r->ends)) {
		for (unsigned i = r->index; i < r->count; i += keys_in_slot(r, i))
			forward_fail_slot(f, r->keys[i].slot, error, 0);
		return;
	}
	for (unsigned i = r->index, n; i < r->count; i += n) {
		struct segment *slot = r->keys[i].slot;

		n = keys_in_slot(r, i);
		if (!r->ends && !f->silent && !outq_cut_group(&c->out, &c->worker->source, slot) &&
		    c->state == CONN_KEYS)
			c->keys.failed = true;
		forward_fail_slot(f, slot, error, r->ends ? n : 1);
	}
}

/* Answers KEY, which has become this node's, into the slot of F, and ends F. */
static void
answer_here(struct forward *f, struct store_key *key, const struct keys_body *asked)
{
	struct conn *c = f->conn, *v = forward_inner(c->worker, command_rows[asked->op].protocol);

	if (v == NULL) {
		c->out.broken = true;
		return;
	}
	replicate_track_conn(c);
	sync_mark(c->worker);
	keys_execute_one(v, key, asked);
	if (forward_meets_lock(f, v))
		return;
	if (!forward_fill_from(f, v))
		c->out.broken = true;
	else if (sync_is_on(c->worker))
		sync_answer(f);
	else
		forward_answered(f);
}

/* Makes a request of the key at INDEX of R alone, whose answer goes to SLOT. */
static void
key_again(struct keys_request *r, unsigned index, struct segment *slot, struct keys_body asked)
{
	struct conn *c = r->head.conn;
	struct store_key key =
	    store_key(c->worker->store, r->body + r->keys[index].at, r->keys[index].len);
	struct keys_request *one;
	int node;

	asked.count = 1;
	one = request_new(c, &asked, key.len);
	if (one == NULL)
		return;
	request_add(one, slot, slice_of(key.data, key.len));
	one->head.reply_to = r->head.reply_to;
	one->head.begun = r->head.begun;
	one->head.deadline = r->head.deadline;
	one->head.round = r->head.round;
	one->head.refusals = r->head.refusals;
	one->head.reads_primary = r->head.reads_primary;
	one->head.late = r->head.late;
	one->head.is_shed = r->head.is_shed;
	one->head.follows_write = r->head.follows_write;
	/* One key that has moved fails a whole frame. The primary may still write the other keys. */
	one->head.declined = r->head.declined && r->count == 1;
	one->head.node = r->head.node;
	one->head.fetching = r->head.fetching; /* only a request for one key has it */
	r->head.fetching = NULL;
	/* It takes the place of R among the requests of C. */
	LIST_REMOVE(&one->head, entry);
	LIST_INSERT_AFTER(&r->head, &one->head, entry);
	node = one->head.reads ? reader_again(&one->head, &key) : route(c->worker, &key, false);
	if (node == ROUTE_LOCAL) {
		if (c->worker->server->source == NULL ||
		    !fetching_delays(&one->head, slice_of(key.data, key.len)))
			answer_here(&one->head, &key, &asked);
		return;
	}
	forward_to(&one->head, (unsigned)node);
	forward_ask(&one->head);
}

static void
keys_again(struct forward *f)
{
	struct keys_request *r = of(f);
	struct conn *c = f->conn;
	struct segment *slot = NULL;
	struct keys_body asked;

	if (!keys_body_read(c->worker, slice_of(r->body, r->size), &asked))
		panic("a request is not what it was");
	rewind_index(r);
	outq_slot_weigh(&c->out, f->slot, forward_weight(c));
	for (unsigned i = r->index; i < r->count && !c->out.broken; i++) {
		struct segment *next = NULL;

		if (r->keys[i].slot != NULL)
			slot = r->keys[i].slot;
		if (!f->is_delaying)
			outq_slot_flush_now(slot);
		if (keys_in_slot(r, i) > 1)
			next = outq_slot_split(&c->out, &c->worker->source, slot);
		key_again(r, i, slot, asked);
		slot = next;
	}
	f->begun = c->worker->tally.begun; /* the others take its time with them */
	if (c->out.broken)
		forward_break(c);
	else
		forward_end(f);
}

static struct slice
keys_key(const struct forward *f, unsigned i)
{
	const struct keys_request *r = (const void *)f;

	return i < r->count ? slice_of(r->body + r->keys[i].at, r->keys[i].len) : SLICE_LITERAL("");
}

static void
keys_describe(const struct forward *f, struct slow_entry *e)
{
	const struct keys_request *r = (const void *)f;

	e->keys = command_infos[f->reply_to.op].flags & CMD_KEYS ? r->count : 1;
	slow_key_set(e, slice_of(r->body + r->keys[0].at, r->keys[0].len));
}

static const struct forward_ops keys_ops = {
    .send = keys_send,
    .reply = keys_reply,
    .again = keys_again,
    .key = keys_key,
    .describe = keys_describe,
    .fail = keys_fail,
};
