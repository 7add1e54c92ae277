/* server/forward/fetching.c: see fetching.h. */
#include "server/forward/fetching.h"

#include "base/assert.h"
#include "server/command/fetch.h"
#include "server/command/keys.h"
#include "server/core/protocol.h"
#include "server/forward/answer.h"
#include "server/forward/impl.h"
#include "server/forward/origin.h"
#include "server/forward/request.h"
#include "server/replicate/wait.h"

/* A link is not read while its parked frames take more memory. The second limit applies while the
 * first frame waits for the peers' reports, because these arrive behind the peers' requests. */
#define PARKED_MAX      ((size_t)16 << 20)
#define PARKED_HELD_MAX ((size_t)256 << 20)

struct parked {
	struct fetch_wait wait; /* the first member */
	struct parked *next;
	struct link *link;
	struct frame frame;
	char body[];
};

struct fetching {
	struct fetch_wait wait; /* the first member */
	struct worker *worker;
};

/* ---------------------------------------------------------------- the keys of a frame */

/* A malformed frame needs nothing here: its handler rejects it. */
static void
ask_for_command(struct worker *w, struct fetch_wait *wait, uint8_t flags, struct slice body)
{
	enum parse_result result;
	struct parse_error error;
	struct origin origin;
	struct command cmd;
	struct conn *v;
	unsigned needs;

	if (!origin_read(flags, &body, &origin) || body.len == 0)
		return;
	if ((v = forward_inner(w, origin.protocol)) == NULL) {
		wait->refused = true;
		return;
	}
	v->dialect = origin.dialect;
	do {
		result = protocol_of(v)->parse(v, body, &cmd, &error);
		if (result == PARSE_MORE && protocol_of(v)->parse_head != NULL &&
		    protocol_of(v)->parse_head(v, body, &cmd))
			result = PARSE_STREAM;
		if ((needs = fetch_needs(result, &cmd, &error)) != 0)
			fetch_ask(w, wait, cmd.key, needs);
		slice_advance(&body, result == PARSE_COMMAND ? cmd.used : body.len);
	} while ((flags & FORWARD_FLAG_TRANSACTION) && body.len > 0);
}

static void
ask_for_keys(struct worker *w, struct fetch_wait *wait, struct slice body)
{
	struct keys_body keys;
	unsigned needs = FETCH_DROP;

	if (!keys_body_read(w, body, &keys))
		return;
	if (!keys.unlink)
		needs = keys_only_read(keys.op) ? FETCH_ITEM : FETCH_ITEM | FETCH_DROP;
	for (unsigned i = 0; i < keys.count; i++)
		fetch_ask(w, wait, keys_body_next(&keys), needs);
}

static void
ask(struct parked *p)
{
	struct worker *w = link_worker(p->link);
	struct slice body = p->frame.body;

	fetch_begin(w, &p->wait);
	if (p->frame.type == FRAME_KEYS) {
		ask_for_keys(w, &p->wait, body);
	} else if (p->frame.type == FRAME_COMMAND) {
		ask_for_command(w, &p->wait, p->frame.flags, body);
	} else if (p->frame.type == FRAME_STREAM_BEGIN && body.len > sizeof(uint64_t)) {
		slice_advance(&body, sizeof(uint64_t));
		ask_for_command(w, &p->wait, p->frame.flags, body);
	}
	fetch_submit(w);
}

/* ---------------------------------------------------------------- parked frames */

static struct conn *
conn_of(const struct link *l)
{
	return (struct conn *)(uintptr_t)link_conn(l);
}

static ALWAYS_INLINE bool
dispatch(struct link *l, const struct frame *frame)
{
	if (likely(frame->type == FRAME_COMMAND))
		return forward_on_command(l, frame);
	if (frame->type == FRAME_KEYS)
		return forward_on_keys(l, frame);
	return (frame->type == FRAME_WAIT ? replicate_on_wait : forward_on_stream)(l, frame);
}

/* A refused stream is not begun, so its last frame is refused. */
static bool
execute(const struct parked *p)
{
	ASSERT(!fetch_waits(&p->wait));
	if (p->wait.refused && p->frame.type != FRAME_STREAM_BEGIN)
		reply_flags(p->link, p->frame.id, FORWARD_REFUSES);
	return p->wait.refused || dispatch(p->link, &p->frame);
}

static void
free_first(struct answerer *a)
{
	struct parked *p = a->parked;

	a->parked = p->next;
	a->parked_bytes -= sizeof(*p) + p->frame.body.len;
	fetch_cancel(link_worker(p->link), &p->wait);
	free(p);
}

/* Executes the frames of L that need not wait any longer. False if one breaks the protocol. */
static bool
unpark(struct link *l)
{
	struct answerer *a = answerer_of(l);
	struct worker *w = link_worker(l);
	bool good = true;

	ASSERT(worker_is_own(w) && (a->parked == NULL) == (a->parked_bytes == 0));
	while (good && a->parked != NULL && !fetch_waits(&a->parked->wait)) {
		if (fetch_is_current(w, &a->parked->wait)) {
			good = execute(a->parked);
			free_first(a);
			continue;
		}
		for (struct parked *p = a->parked; p != NULL; p = p->next)
			if (!fetch_is_current(w, &p->wait))
				ask(p);
	}
	conn_pause(conn_of(l),
	    a->parked != NULL &&
		a->parked_bytes > (a->parked->wait.held ? PARKED_HELD_MAX : PARKED_MAX));
	return good;
}

static void
on_parked_done(struct fetch_wait *wait)
{
	struct link *l = ((struct parked *)wait)->link;

	if (!link_up(l))
		return;
	replicate_track_conn(conn_of(l));
	worker_queue_turn(link_worker(l), conn_of(l));
	if (!unpark(l))
		link_break(l, "received an unexpected frame");
}

static __attribute__((noinline)) bool
park(struct link *l, const struct frame *frame)
{
	struct answerer *a = answerer_make(l);
	struct parked *p = a != NULL ? malloc(sizeof(*p) + frame->body.len) : NULL;

	if (p == NULL) {
		link_break(l, "out of memory for a request");
		return true;
	}
	*p = (struct parked){.wait.done = on_parked_done, .link = l, .frame = *frame};
	p->frame.body.ptr = memcpy(p->body, frame->body.ptr, frame->body.len);
	*(a->parked != NULL ? &a->last_parked->next : &a->parked) = p;
	a->last_parked = p;
	a->parked_bytes += sizeof(*p) + frame->body.len;
	ask(p);
	return unpark(l);
}

bool
forward_on_request(struct link *l, const struct frame *frame)
{
	return likely(link_worker(l)->server->source == NULL) ? dispatch(l, frame) : park(l, frame);
}

void
fetching_link_closed(struct link *l)
{
	struct answerer *a = answerer_of(l);

	while (a != NULL && a->parked != NULL)
		free_first(a);
}

/* ---------------------------------------------------------------- retries on this node */

static void
on_retry_done(struct fetch_wait *wait)
{
	forward_work_retries(((struct fetching *)wait)->worker, true);
}

static void
ask_for_retry(struct forward *f, struct slice key)
{
	struct worker *w = f->conn->worker;

	f->fetching->worker = w;
	f->fetching->wait.done = on_retry_done;
	fetch_begin(w, &f->fetching->wait);
	fetch_ask(w, &f->fetching->wait, key, f->reads ? FETCH_ITEM : FETCH_ITEM | FETCH_DROP);
	fetch_submit(w);
}

bool
fetching_delays(struct forward *f, struct slice key)
{
	struct worker *w = f->conn->worker;
	const bool first = f->fetching == NULL;

	if (f->late)
		return false;
	if (first && (f->fetching = calloc(1, sizeof(*f->fetching))) == NULL) {
		forward_fail_later(f, OUTCOME_NO_MEMORY);
		return true;
	}
	if (first)
		f->deadline = link_now(w) + forward_patience(w);
	if (first || !fetch_is_current(w, &f->fetching->wait))
		ask_for_retry(f, key);
	if (fetch_waits(&f->fetching->wait))
		forward_retry_later(f, f->reads ? OUTCOME_PEER_SILENT : OUTCOME_NOT_INVALIDATED);
	else if (f->fetching->wait.refused)
		forward_fail_later(f, OUTCOME_NOT_INVALIDATED);
	return f->state != FORWARD_IDLE;
}

void
fetching_cancel(struct forward *f)
{
	fetch_cancel(f->fetching->worker, &f->fetching->wait);
	free(f->fetching);
	f->fetching = NULL;
}
