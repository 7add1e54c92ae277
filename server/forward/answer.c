/* server/forward/answer.c: the answering side of an incoming link: executes what another node has forwarded.
 *
 * Commands are executed on inner connections of the link: one for each protocol, and one for
 * each long value that is under way. What a command answers is taken from the inner connection's output and sent back
 * in as many frames as it needs (remainder.c); then the inner connection is as new. What this node does not own is
 * refused before it is executed.
 */
#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "server/command/await.h"
#include "server/command/command.h"
#include "server/core/logins.h"
#include "server/core/protocol.h"
#include "server/forward/answer.h"
#include "server/forward/fetching.h"
#include "server/forward/impl.h"
#include "server/forward/locked.h"
#include "server/forward/origin.h"
#include "server/forward/request.h"
#include "server/forward/sync.h"
#include "server/link/sidecar.h"
#include "server/replicate/replicate.h"
#include "server/replicate/wait.h"
#include "slab/locks/holds.h"

/* Long values under way on one link. */
#define STREAMS_MAX 4096u

#define NUMBER_SIZE sizeof(uint64_t)

/* A long value that arrives for this node. */
struct stream {
	LIST_ENTRY(stream) entry;
	uint64_t number; /* that the other node has given it */
	uint64_t since;  /* the backlog position before its last bytes, which execute it */
	uint64_t hash;   /* of its key, if LOCKED or REMOVED */
	bool removed;    /* the value was refused, and the old one may still have cached copies */
	bool locked;     /* the value is complete, but its key was locked */
	struct conn *conn;
	struct user user;      /* of the client, if it has one */
	struct user *own_user; /* in its place, if a sidecar has named it */
	char name[];
};

struct answerer *
answerer_make(struct link *l)
{
	struct answerer **a = (void *)link_context(l);

	ASSERT(!link_outgoing(l) && worker_is_own(link_worker(l)));
	if (unlikely(*a == NULL))
		*a = calloc(1, sizeof(**a));
	return *a;
}

static void
stream_free(struct answerer *a, struct stream *s)
{
	ASSERT(a->stream_count > 0);
	LIST_REMOVE(s, entry);
	a->stream_count--;
	conn_free(&s->conn);
	free(s->own_user);
	free(s);
}

void
forward_link_closed(struct link *l)
{
	struct answerer *a = answerer_of(l);

	remainders_free(l);
	sync_link_closed(l);
	fetching_link_closed(l);
	locked_link_closed(l);
	if (a == NULL)
		return;
	while (!LIST_EMPTY(&a->streams))
		stream_free(a, LIST_FIRST(&a->streams));
	for (unsigned i = 0; i < PROTOCOLS; i++)
		if (a->inner[i] != NULL)
			conn_free(&a->inner[i]);
	free(a);
	*link_context(l) = NULL;
}

/* Makes an inner connection for the other end of L; NULL where memory is out. */
static struct conn *
inner_new(struct link *l, enum protocol protocol)
{
	struct conn *v = conn_inner_new(link_worker(l), protocol);

	if (v == NULL)
		return NULL;
	v->endpoint = link_conn(l)->endpoint;
	if (link_role(l) == HANDSHAKE_OPERATOR)
		conn_audit_as_operator(v);
	return v;
}

/* The inner connection of L for a protocol; NULL where memory is out. */
static struct conn *
inner_of(struct link *l, enum protocol protocol)
{
	struct answerer *a = answerer_make(l);

	if (a == NULL)
		return NULL;
	if (a->inner[protocol] == NULL)
		a->inner[protocol] = inner_new(l, protocol);
	return a->inner[protocol];
}

/* REQUEST has a key that this node does not serve. */
static __attribute__((noinline)) void
refuse_key(struct link *l, const struct frame *request)
{
	struct worker *w = link_worker(l);
	const bool is_moving = request->epoch != cluster_epoch_of(w) || reader_is_handing_over(w);

	reply_flags(l, request->id, FRAME_NOT_MINE | (is_moving ? FORWARD_MOVING : 0));
}

static ALWAYS_INLINE void
reply_executed(struct link *l, const struct frame *request, struct conn *v, bool missed)
{
	const uint64_t id = request->id;

	ASSERT(v->inner && v->worker == link_worker(l));
	if (unlikely(v->state == CONN_REPORT) && replicate_hold_take_over(l, id, v))
		return;
	if (unlikely(conn_has_declined(v))) {
		outq_clear(&v->out, &v->worker->source);
		refuse_key(l, request);
	} else if (unlikely(v->out.broken)) {
		outq_clear(&v->out, &v->worker->source);
		v->out.broken = false;
		reply_flags(l, id, FORWARD_REFUSES);
	} else if (!sync_may_hold(v->worker) || !sync_defer(l, request, SLICE_LITERAL(""), v)) {
		if (likely(!missed) || protocol_of(v)->frame_version < FRAME_VERSION_REDIS ||
		    !reply_missed(l, id, v))
			reply_from(l, id, SLICE_LITERAL(""), v, request->credit);
	}
}

void
reply_command(struct link *l, const struct frame *request, struct conn *v)
{
	reply_executed(l, request, v, false);
}

/* ---------------------------------------------------------------- frames */

/* What the node that asks lets this one answer reads from. */
static enum reader_right
right_of(const struct frame *frame)
{
	const unsigned others =
	    FORWARD_FLAG_ORIGIN | FORWARD_FLAG_FOLLOWS | FORWARD_FLAG_TRANSACTION;
	unsigned right = (frame->flags & ~others) >> FORWARD_RIGHT_SHIFT;

	return right < READER_ALL ? (enum reader_right)right : READER_ALL;
}

/* This node has just started, and may lack the items of what it is asked for: the other node asks again, or asks another
 * one. */
static bool
refuses_all(struct link *l, const struct frame *frame)
{
	if (likely(load_relaxed(&link_worker(l)->cluster->cluster->settled)) ||
	    right_of(frame) == READER_ALL)
		return false;
	reply_flags(l, frame->id, FRAME_NOT_MINE);
	return true;
}

/* Whether FRAME would pass a write of its client that has been refused: see order_token. In a
 * protocol without transactions, a token is that of an mg. */
static bool
passes_refusal(struct link *l, const struct frame *frame, const struct origin *origin)
{
	return origin->token != 0 &&
	    link_worker(l)->server->protocols[origin->protocol]->run_step != NULL &&
	    answerer_of(l)->refused + (uint32_t)(frame->id - origin->token) >= frame->id;
}

/* Whether a request from L with FLAGS could overtake a write of its client that waits. Until all
 * workers look for locks, a transaction that waits has not locked its keys. */
static bool
must_queue(struct link *l, uint8_t flags)
{
	const struct answerer *a = answerer_of(l);

	if (likely(LIST_EMPTY(&a->locked)) || a->granted != NULL)
		return false;
	return (a->waiting_writes > 0 && (flags & FORWARD_FLAG_FOLLOWS)) ||
	    !TAILQ_EMPTY(&link_worker(l)->awaits.early);
}

/* V has refused FRAME, a COMMAND. If that was for a key lock, FRAME waits, and is counted when it
 * runs. */
static bool
defers_command(struct link *l, const struct frame *frame, struct conn *v)
{
	uint64_t hash;

	if (!await_take_barred(v, &hash))
		return false;
	conn_inner_reset(v);
	(void)locked_defer(l, frame, forward_on_command, &hash, 1, await_barred_reads());
	return true;
}

/* The same for KEYS, which are in the worker's array. */
static bool
defers_keys(struct link *l, const struct frame *frame, struct conn *v, const struct keys_body *keys)
{
	uint64_t hashes[WORKER_BATCH];

	if (!await_take_barred(v, &hashes[0]))
		return false;
	for (unsigned i = 0; i < keys->count; i++)
		hashes[i] = v->worker->keys[i].hash;
	(void)locked_defer(l, frame, forward_on_keys, hashes, keys->count,
	    !keys->unlink && keys_only_read(keys->op));
	return true;
}

/* V authorizes its next command for USER, which is from link_user. */
static void
restrict_to(struct conn *v, const struct user *user)
{
	if (user == NULL)
		return;
	conn_front(v)->user = user;
	v->authenticated = user_is_free(user);
}

static __attribute__((noinline)) bool
answer_transaction(struct link *l, const struct frame *frame, struct conn *v, struct slice commands)
{
	if (link_role(l) == HANDSHAKE_PEER && protocol_of(v)->answer_transaction != NULL)
		return protocol_of(v)->answer_transaction(l, frame, v, commands);
	v->worker->awaits.bars_all = false;
	conn_inner_reset(v);
	return false;
}

bool
forward_on_command(struct link *l, const struct frame *frame)
{
	struct slice command = frame->body;
	struct origin origin;
	struct conn *v;
	uint64_t misses;

	if (!origin_read(frame->flags, &command, &origin))
		return false;
	v = inner_of(l, origin.protocol);
	if (refuses_all(l, frame))
		return true;
	if (v == NULL) {
		reply_flags(l, frame->id, FORWARD_REFUSES);
		return true;
	}
	if (unlikely(passes_refusal(l, frame, &origin))) {
		reply_flags(l, frame->id, FRAME_NOT_MINE);
		return true;
	}
	reader_set_right(v, right_of(frame));
	v->reads_primary = frame->flags & FORWARD_FLAG_PRIMARY;
	if (sync_is_on(v->worker))
		sync_mark(v->worker);
	if (unlikely(origin.user.name.len > 0))
		conn_front(v)->user = &origin.user;
	if (unlikely(v->worker->users != NULL))
		restrict_to(v, link_user(l, origin.user.name));
	v->dialect = origin.dialect;
	v->worker->awaits.pipeline = l;
	if (protocol_of(v)->run_step != NULL)
		v->slicing = answerer_of(l)->granted != NULL ? SLICING_LOCKED : SLICING_UNLOCKED;
	if (await_is_on(v->worker))
		v->worker->awaits.bars_all =
		    must_queue(l, frame->flags) || (origin.token != 0 && locked_precedes(l, frame));
	if (unlikely(frame->flags & FORWARD_FLAG_TRANSACTION))
		return answer_transaction(l, frame, v, command);
	misses = load_relaxed(&v->worker->counters.get_misses);
	v->worker->cluster->forward->attempt = (struct attempt){l, frame->id, origin.token};
	conn_input(v, command.ptr, command.len);
	v->worker->cluster->forward->attempt.link = NULL;
	v->worker->awaits.bars_all = false;
	if (unlikely(v->met_lock) && defers_command(l, frame, v))
		return true;
	counter_add(link_worker(l), forwarded_in, 1);
	if (unlikely(v->state == CONN_REPORT) && v->slicing == SLICING_LOCKED) {
		locked_take_over(l, v);
		return true;
	}
	if (await_is_on(v->worker) && locked_hold_reply(l, frame, v))
		return true;
	reply_executed(l, frame, v, load_relaxed(&v->worker->counters.get_misses) != misses);
	conn_inner_reset(v);
	return true;
}

bool
forward_on_keys(struct link *l, const struct frame *frame)
{
	uint32_t sizes[WORKER_BATCH];
	struct keys_body keys;
	struct slice head;
	struct conn *v;
	bool has_run;

	if (!keys_body_read(link_worker(l), frame->body, &keys))
		return false;
	v = inner_of(l, command_rows[keys.op].protocol);
	if (refuses_all(l, frame))
		return true;
	if (v == NULL) {
		reply_flags(l, frame->id, FORWARD_REFUSES);
		return true;
	}
	if (sync_is_on(v->worker))
		sync_mark(v->worker);
	v->worker->awaits.pipeline = l;
	keys.reads_primary = frame->flags & FORWARD_FLAG_PRIMARY;
	if (await_is_on(v->worker))
		v->worker->awaits.bars_all = must_queue(l, frame->flags);
	has_run = keys_execute(v, &keys, right_of(frame), sizes);
	v->worker->awaits.bars_all = false;
	if (!has_run) {
		if (!defers_keys(l, frame, v, &keys))
			refuse_key(l, frame);
		return true;
	}
	counter_add(link_worker(l), forwarded_in, keys.count);
	for (unsigned i = 0; i < keys.count; i++)
		sizes[i] = htole32(sizes[i]);
	head = slice_of((const char *)sizes, keys.count * sizeof(sizes[0]));
	if (unlikely(v->out.broken))
		reply_command(l, frame, v);
	else if (!sync_is_on(v->worker) || !sync_defer(l, frame, head, v))
		reply_from(l, frame->id, head, v, frame->credit);
	return true;
}

/* ---------------------------------------------------------------- long values */

static struct stream *
stream_find(const struct answerer *a, uint64_t number)
{
	struct stream *s;

	LIST_FOREACH(s, &a->streams, entry)
		if (s->number == number)
			return s;
	return NULL;
}

/* With QUEUES, the command is not executed even if BYTES complete it. */
static void
stream_input(struct stream *s, struct slice bytes, bool queues)
{
	uint64_t hash;

	s->since = replicate_position(s->conn->worker->cluster->replicate);
	s->conn->worker->awaits.bars_all = queues;
	if (unlikely(s->locked)) {
		s->conn->waiting = false;
		conn_resume(s->conn);
	} else {
		conn_input(s->conn, bytes.ptr, bytes.len);
	}
	s->conn->worker->awaits.bars_all = false;
	s->locked = await_take_barred(s->conn, &s->hash);
	if (await_take_served(s->conn, &hash) && store_is_held(s->conn->worker->store, hash)) {
		s->removed = true;
		s->hash = hash;
	}
}

/* HEAD is the command without its value. Where the stream cannot be had the other node learns it when the value
 * ends: no stream has that number then. */
static void
stream_begin(struct link *l, struct answerer *a, uint64_t number, const struct origin *origin,
    struct slice head)
{
	const struct slice name = origin->user.name;
	struct stream *s = a->stream_count < STREAMS_MAX ? calloc(1, sizeof(*s) + name.len) : NULL;

	if (s == NULL)
		return;
	s->number = number;
	if (link_copy_user(l, name, &s->own_user))
		s->conn = inner_new(l, origin->protocol);
	if (s->conn == NULL) {
		free(s->own_user);
		free(s);
		return;
	}
	s->conn->dialect = origin->dialect;
	if (name.len > 0) {
		s->user = origin->user;
		s->user.name.ptr = memcpy(s->name, name.ptr, name.len);
		conn_front(s->conn)->user = &s->user;
	}
	restrict_to(s->conn, s->own_user);
	LIST_INSERT_HEAD(&a->streams, s, entry);
	a->stream_count++;
	stream_input(s, head, false);
}

/* Answers the question FRAME, with which the value of S ends; S is NULL where stream_begin found no memory. If the
 * key is still locked, FRAME waits and comes here again. */
static void
stream_answer(struct link *l, struct answerer *a, const struct frame *frame, struct stream *s)
{
	if (s != NULL && s->locked)
		stream_input(s, SLICE_LITERAL(""), must_queue(l, frame->flags));
	if (s != NULL && (s->locked || s->removed)) {
		s->removed = false;
		if (!locked_defer(l, frame, forward_on_stream, &s->hash, 1, false))
			stream_free(a, s);
		return;
	}
	counter_add(link_worker(l), forwarded_in, 1);
	if (s == NULL) {
		reply_flags(l, frame->id, FORWARD_REFUSES);
		return;
	}
	sync_mark_since(link_worker(l), s->since);
	reply_command(l, frame, s->conn);
	stream_free(a, s);
}

bool
forward_on_stream(struct link *l, const struct frame *frame)
{
	struct answerer *a = answerer_make(l);
	struct origin origin;
	struct slice bytes;
	struct stream *s;
	uint64_t number;

	if (frame->body.len < NUMBER_SIZE)
		return false;
	if (a == NULL)
		return true;
	memcpy(&number, frame->body.ptr, sizeof(number));
	number = le64toh(number);
	bytes = slice_of(frame->body.ptr + NUMBER_SIZE, frame->body.len - NUMBER_SIZE);
	s = stream_find(a, number);
	if (frame->type == FRAME_STREAM_BEGIN) {
		if (s != NULL || !origin_read(frame->flags, &bytes, &origin))
			return false;
		stream_begin(l, a, number, &origin, bytes);
	} else if (frame->type == FRAME_STREAM_DATA) {
		/* Only STREAM_END tells whether the value follows another write. */
		if (s != NULL)
			stream_input(s, bytes, must_queue(l, FORWARD_FLAG_FOLLOWS));
	} else if (!(frame->flags & FORWARD_FLAG_ABORT)) {
		if (!refuses_all(l, frame))
			stream_answer(l, a, frame, s);
		else if (s != NULL)
			stream_free(a, s);
	} else if (s != NULL) {
		stream_free(a, s);
	}
	return true;
}
