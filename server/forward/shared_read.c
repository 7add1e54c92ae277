/* server/forward/shared_read.c: see shared_read.h. */
#include "server/forward/shared_read.h"

#include <endian.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/assert.h"
#include "server/core/logins.h"
#include "server/core/protocol.h"
#include "server/forward/impl.h"
#include "server/forward/order.h"
#include "server/forward/origin.h"
#include "server/forward/request.h"
#include "server/settings/settings.h"
#include "slab/quota.h"

#define SAMPLE_DISTANCE 16
#define ENGAGED_READS   256u
#define LARGE_TICKS     500u

/* One reply is copied at most so often, which bounds the worker's pause. */
#define FOLLOWERS_MAX 255u

/* The body of a frame, without the client's tag (protocol_ops.tag_at). */
struct read_body {
	struct slice front, back;
};

struct shared_read {
	struct forward *leader;        /* NULL once the call is over */
	struct forward_list followers; /* by forward.retry */
	unsigned joined;

	/* The leader's frame. BODY is valid while the read is in shared_reads.open. */
	uint64_t hash;
	struct read_body body;
	uint16_t credit;
	uint8_t type, flags;
	size_t user_len; /* see user_of */
	char user[];
};

static struct forward_worker *
part_of(const struct forward *f)
{
	return f->conn->worker->cluster->forward;
}

/* ---------------------------------------------------------------- leaving */

/* Separates S from its leader. No read can join it any more. */
static void
dismiss_leader(struct shared_read *s)
{
	struct shared_read **place = &part_of(s->leader)->shared.open[s->hash % SHARED_PLACES];

	if (*place == s)
		*place = NULL;
	s->leader->shared = NULL;
	s->leader->call.kind = &forward_call_kind;
	s->leader = NULL;
}

/* Removes the first follower of S and returns it, or NULL. */
static struct forward *
take_follower(struct shared_read *s)
{
	struct forward *f = TAILQ_FIRST(&s->followers);

	if (f != NULL) {
		TAILQ_REMOVE(&s->followers, f, retry);
		f->shared = NULL;
	}
	return f;
}

static const struct pending_call_kind leader_kind;

void
shared_read_leave(struct forward *f)
{
	struct shared_read *s = f->shared;

	if (f != s->leader) {
		TAILQ_REMOVE(&s->followers, f, retry);
		f->shared = NULL;
		return;
	}
	dismiss_leader(s);
	if ((s->leader = take_follower(s)) == NULL) {
		free(s);
		return;
	}
	link_call_move(&f->call, &s->leader->call);
	s->leader->call.kind = &leader_kind;
	s->leader->shared = s;
	s->leader->win_token = f->win_token; /* a win goes with the call */
	f->win_token = 0;
}

/* ---------------------------------------------------------------- the leader's call */

static struct shared_read *
of_call(struct pending_call *call)
{
	struct forward *f = (void *)((char *)call - offsetof(struct forward, call));

	ASSERT(f->shared != NULL && f->shared->leader == f);
	return f->shared;
}

/* Counts REPLY, which is for key number I. The tally keeps step, since F has the latency of a
 * forwarded read. */
static void
count_result(const struct forward *f, unsigned i, uint8_t flags, struct slice reply)
{
	const struct protocol_ops *protocol = protocol_of(f->conn);
	const struct slice name = f->ops->key(f, i);
	struct worker *w = f->conn->worker;
	const struct store_key key = store_key(w->store, name.ptr, name.len);
	enum get_result result = GET_RESULT_NONE;

	if (flags & FORWARD_MISSED)
		result = GET_RESULT_MISS;
	else if (protocol->get_result != NULL)
		result = protocol->get_result(f->reply_to.op, reply);
	hotkeys_count(&w->hotkeys, &key, 1, HOTKEYS_READ, result == GET_RESULT_MISS);
	if (result == GET_RESULT_NONE)
		return;
	quota_count_read(w->store, &key, result == GET_RESULT_HIT);
	counter_add(w, get_hits, result == GET_RESULT_HIT);
	counter_add(w, get_misses, result == GET_RESULT_MISS);
	w->tally.hits += result == GET_RESULT_HIT;
	w->tally.missed += result == GET_RESULT_MISS;
}

/* BODY is the reply to a KEYS frame with N keys. */
static void
count_results(const struct forward *f, struct slice body, unsigned n)
{
	uint32_t size;
	size_t at = n * sizeof(size);

	for (unsigned i = 0; i < n && at <= body.len; i++, at += size) {
		memcpy(&size, body.ptr + i * sizeof(size), sizeof(size));
		size = le32toh(size);
		if (size > body.len - at)
			return;
		count_result(f, i, 0, slice_of(body.ptr + at, size));
	}
}

/* The primary does not see F, a frame of TYPE with the reply BODY, so this node counts its keys. */
static void
count_follower(const struct forward *f, uint8_t type, uint8_t flags, struct slice body)
{
	struct worker *w = f->conn->worker;
	unsigned n = 0;

	while (f->ops->key(f, n).len > 0)
		n++;
	counter_add(w, shared_reads, n);
	if (type == FRAME_KEYS)
		count_results(f, body, n);
	else if (n > 0)
		count_result(f, 0, flags, body);
}

/* Gives the followers of S the only frame of the reply. They stay if memory is out. */
static void
answer_followers(
    struct shared_read *s, const struct protocol_ops *protocol, uint8_t flags, struct slice body)
{
	const bool is_answer = !(flags & (FRAME_NOT_MINE | FORWARD_REFUSES));
	struct forward *f;
	char *copy = NULL;

	if (s->type == FRAME_COMMAND && protocol->share_reply != NULL && body.len > 0) {
		if ((copy = malloc(body.len)) == NULL)
			return;
		body.ptr = memcpy(copy, body.ptr, body.len);
	}
	while ((f = take_follower(s)) != NULL) {
		if (copy != NULL)
			protocol->share_reply(copy, body.len, &f->reply_to);
		if (is_answer)
			count_follower(f, s->type, flags, body);
		forward_call_kind.reply(&f->call, flags, body, true);
	}
	free(copy);
}

static void
on_reply(struct pending_call *call, uint8_t flags, struct slice body, bool last)
{
	struct shared_read *s = of_call(call);
	const struct protocol_ops *protocol = protocol_of(s->leader->conn);
	struct forward_worker *fw = part_of(s->leader);
	struct forward *f;

	if (flags == 0 && body.len == 0) { /* a heartbeat */
		forward_call_kind.reply(call, flags, body, last);
		TAILQ_FOREACH(f, &s->followers, retry)
			f->deadline = s->leader->deadline;
		return;
	}
	dismiss_leader(s);
	forward_call_kind.reply(call, flags, body, last);
	if (last)
		answer_followers(s, protocol, flags, body);
	else
		fw->shared.large[s->hash % SHARED_PLACES] =
		    (struct shared_large){s->hash, fw->ticks};
	while ((f = take_follower(s)) != NULL)
		order_repeat_read(f);
	free(s);
}

static void
on_failure(struct pending_call *call, enum link_failure why)
{
	struct shared_read *s = of_call(call);
	struct forward *f;

	dismiss_leader(s);
	forward_call_kind.fail(call, why);
	while ((f = take_follower(s)) != NULL)
		forward_call_kind.fail(&f->call, why);
	free(s);
}

static void
on_remainder(struct pending_call *call, uint16_t kib)
{
	forward_call_kind.blocked(call, kib);
}

/* The leader comes last, so that only a follower that keeps waiting inherits the call. */
static void
on_silence(struct pending_call *call)
{
	struct forward *f, *next;

	for (f = TAILQ_FIRST(&of_call(call)->followers); f != NULL; f = next) {
		next = TAILQ_NEXT(f, retry);
		forward_call_kind.silent(&f->call);
	}
	forward_call_kind.silent(call);
}

static const struct pending_call_kind leader_kind = {
    .blocked = on_remainder, .reply = on_reply, .fail = on_failure, .silent = on_silence};

/* ---------------------------------------------------------------- joining */

static struct read_body
body_of(const struct forward *f, const struct frame *frame)
{
	const size_t tag_at = protocol_of(f->conn)->tag_at;
	struct slice command = frame->body;
	struct origin origin;

	if (tag_at == 0 || frame->type != FRAME_COMMAND ||
	    !origin_read(frame->flags, &command, &origin))
		return (struct read_body){SLICE_LITERAL(""), frame->body};
	ASSERT(command.len >= tag_at + CLIENT_TAG_SIZE);
	slice_advance(&command, tag_at + CLIENT_TAG_SIZE);
	return (struct read_body){
	    slice_of(frame->body.ptr, frame->body.len - command.len - CLIENT_TAG_SIZE), command};
}

/* The primary checks the users of a sidecar, which a KEYS frame does not contain. */
static struct slice
user_of(const struct forward *f)
{
	return f->conn->worker->server->settings->sidecar ? conn_user_name(f->conn)
							  : SLICE_LITERAL("");
}

static uint64_t
hash_of(struct read_body body)
{
	return XXH3_64bits_withSeed(
	    body.back.ptr, body.back.len, XXH3_64bits(body.front.ptr, body.front.len));
}

/* Whether the frame of LEADER comes behind all that F's connection has sent to that node. */
static bool
keeps_order(const struct forward *f, const struct forward *leader)
{
	if (f->follows_write || f != LIST_FIRST(&f->conn->forwards))
		return false;
	for (const struct forward *e = LIST_NEXT(f, entry); e != NULL; e = LIST_NEXT(e, entry))
		if (e->state != FORWARD_ASKED || e->outdated ||
		    (e->node == f->node && e->call.position >= leader->call.position))
			return false;
	return true;
}

/* With less credit than the leader, F could get more bytes than its connection may hold. */
static bool
may_join(const struct shared_read *s, const struct forward *f, const struct link *l,
    const struct frame *frame, struct read_body body)
{
	const struct forward *leader = s->leader;

	return leader->call.link == l && link_call_is_unsent(&leader->call) &&
	    s->joined < FOLLOWERS_MAX && s->type == frame->type && s->flags == frame->flags &&
	    s->credit <= frame->credit && leader->reads_primary == f->reads_primary &&
	    slice_equal(s->body.front, body.front) && slice_equal(s->body.back, body.back) &&
	    slice_equal(slice_of(s->user, s->user_len), user_of(f)) && keeps_order(f, leader);
}

static void
follow(struct shared_read *s, struct forward *f)
{
	s->leader->call.kind = &leader_kind;
	s->joined++;
	TAILQ_INSERT_TAIL(&s->followers, f, retry);
	f->shared = s;
	f->call.position = s->leader->call.position;
	f->state = FORWARD_ASKED;
}

/* NULL if memory is out. */
static struct shared_read *
lead(struct forward *f, const struct frame *frame, struct read_body body, uint64_t hash)
{
	const struct slice user = user_of(f);

	if ((f->shared = malloc(sizeof(*f->shared) + user.len)) == NULL)
		return NULL;
	*f->shared = (struct shared_read){.leader = f,
	    .hash = hash,
	    .body = body,
	    .credit = frame->credit,
	    .type = frame->type,
	    .flags = frame->flags,
	    .user_len = user.len};
	bytes_copy(f->shared->user, user.ptr, user.len);
	TAILQ_INIT(&f->shared->followers);
	return f->shared;
}

/* Whether the frame of F repeats a recent sample. A frame that is alone on L could join nothing. */
static bool
sample_repeats(const struct forward *f, const struct link *l, const struct frame *frame)
{
	uint64_t hash, *sample;

	if (link_unsent(l) == 0 || !f->conn->worker->server->settings->share_reads)
		return false;
	hash = hash_of(body_of(f, frame));
	sample = &part_of(f)->shared.samples[hash % SHARED_SAMPLES];
	if (*sample == hash)
		return true;
	*sample = hash;
	return false;
}

static bool
is_large(const struct forward_worker *fw, uint64_t hash)
{
	const struct shared_large *large = &fw->shared.large[hash % SHARED_PLACES];

	return large->hash == hash && fw->ticks - large->seen < LARGE_TICKS;
}

bool
shared_read_joins(struct forward *f, struct link *l, const struct frame *frame)
{
	struct shared_reads *all = &part_of(f)->shared;
	struct shared_read **place;
	struct read_body body;
	uint64_t hash;

	ASSERT(f->reads && f->shared == NULL);
	if (all->engaged == 0 && !sample_repeats(f, l, frame)) {
		all->skip = SAMPLE_DISTANCE;
		return false;
	}
	all->skip = 0;
	all->engaged = all->engaged > 0 ? all->engaged - 1 : ENGAGED_READS;
	body = body_of(f, frame);
	hash = hash_of(body);
	if (f->conn->inner || f->win_token != 0 || conn_is_tracked(f->conn) ||
	    command_is_random(f->reply_to.op) || is_large(part_of(f), hash))
		return false;
	place = &all->open[hash % SHARED_PLACES];
	if (*place == NULL || (*place)->hash != hash || !may_join(*place, f, l, frame, body)) {
		*place = lead(f, frame, body, hash);
		return false;
	}
	follow(*place, f);
	all->engaged = ENGAGED_READS;
	return true;
}
