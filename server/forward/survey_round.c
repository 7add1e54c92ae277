/* server/forward/survey_round.c: the kind of request that is one round of a survey (survey.h).
 *
 *	SURVEY frame   [topic 8][digest of the topology 8][question]
 *	its REPLY      the answer, in as many frames as it needs; or FRAME_NOT_MINE: not now
 *
 * The reply slot blocks the connection, and stays empty unless the round fails. The answers are kept
 * until all are complete, so a repeated round merges nothing twice.
 */
#include "server/forward/survey_round.h"

#include <assert.h>
#include <endian.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "server/forward/answer.h"
#include "server/forward/impl.h"
#include "server/forward/request.h"
#include "server/link/sidecar.h"

#define HEAD_SIZE (2 * sizeof(uint64_t))

/* A flag of SURVEY frames: the mode is SURVEY_PRIMARIES. */
enum { FLAG_PRIMARY = 1 };

/* What one node is asked. */
struct inquiry {
	struct pending_call call;
	struct survey_round *round;
	struct buffer answer;
	unsigned node; /* in the topology of the round's epoch */
	const struct forward_name *name;
	bool has_keys;           /* see survey_needs */
	enum outcome_kind error; /* why there is no answer */
};

struct survey_round {
	struct forward head;
	struct survey *survey;
	const struct survey_topic *topic;
	enum survey_mode mode;
	unsigned node;
	uint64_t epoch;
	uint64_t timeout;   /* as link_now; 0 until the first attempt */
	struct buffer body; /* of the frame */

	/* Those of the present attempt, of which OPEN are not over. */
	struct inquiry *inquiries;
	unsigned count, open;

	size_t question_len;
	char question[];
};

static_assert(offsetof(struct survey_round, head) == 0, "a request begins with its head");
static_assert(offsetof(struct inquiry, call) == 0, "an inquiry begins with its call");
static_assert(HEAD_SIZE + SURVEY_QUESTION_MAX <= FRAME_BODY_MAX, "a question is one frame");

static struct survey_round *
of(struct forward *f)
{
	return (void *)f;
}

/* ---------------------------------------------------------------- answering */

/* Whether this node is the primary of exactly the keys that its topology gives it. */
static bool
answers_for_its_keys(const struct cluster_worker *cw)
{
	return load_relaxed(&cw->cluster->settled) && cw->standing == CLUSTER_ANSWERS &&
	    cluster_has_keys(cw) && (cw->next == NULL || !cw->given);
}

static enum outcome_kind
answer_here(struct worker *w, const struct survey_topic *topic, struct slice question,
    bool as_primary, struct buffer *answer)
{
	if ((as_primary && !answers_for_its_keys(w->cluster)) ||
	    !topic->answer(w, question, answer))
		return OUTCOME_PEER_UNSETTLED;
	return answer->failed || answer->len > SURVEY_ANSWER_MAX ? OUTCOME_PEER_REFUSED
								 : OUTCOME_OK;
}

static void
send_answer(struct link *l, uint64_t id, struct slice answer)
{
	do {
		const struct slice part =
		    slice_of(answer.ptr, answer.len < FRAME_BODY_MAX ? answer.len : FRAME_BODY_MAX);

		slice_advance(&answer, part.len);
		if (!link_write(l, FRAME_REPLY, answer.len == 0 ? FRAME_LAST : 0, id, part))
			return;
	} while (answer.len > 0);
}

bool
survey_tell(struct link *l, const struct survey_topic *topic, struct slice question)
{
	const uint64_t head[] = {htole64(topic->id), 0};
	char *p;

	ASSERT(link_outgoing(l) && question.len <= SURVEY_QUESTION_MAX);
	if (link_version(l) < FRAME_VERSION_REDIS ||
	    (p = link_frame(l, sizeof(head) + question.len)) == NULL)
		return false;
	p = mempcpy(mempcpy(p, head, sizeof(head)), question.ptr, question.len);
	link_frame_end(l, FRAME_SURVEY, 0, 0, p);
	return true;
}

bool
survey_on_frame(struct link *l, const struct frame *frame, const struct survey_topic *const *topics)
{
	struct worker *w = link_worker(l);
	const struct topology *t = w->cluster->topology;
	const bool as_primary = frame->flags & FLAG_PRIMARY;
	enum outcome_kind result = OUTCOME_PEER_UNSETTLED;
	struct slice question = frame->body;
	struct buffer answer = {0};
	uint64_t id, digest;

	if (link_outgoing(l) || !slice_take_u64(&question, &id) ||
	    !slice_take_u64(&question, &digest))
		return false;
	while (*topics != NULL && (*topics)->id != id)
		topics++;
	if (*topics == NULL)
		result = OUTCOME_PEER_REFUSED;
	else if (!as_primary || (frame->epoch == topology_epoch(t) && digest == topology_digest(t)))
		result = answer_here(w, *topics, question, as_primary, &answer);
	if (result == OUTCOME_OK)
		send_answer(l, frame->id, buffer_bytes(&answer));
	else
		reply_flags(l, frame->id,
		    result == OUTCOME_PEER_REFUSED ? FORWARD_REFUSES : FRAME_NOT_MINE);
	buffer_fini(&answer);
	return true;
}

/* ---------------------------------------------------------------- the end of an attempt */

static void
inquiries_free(struct survey_round *r)
{
	for (unsigned i = 0; i < r->count; i++) {
		link_cancel(&r->inquiries[i].call);
		buffer_fini(&r->inquiries[i].answer);
	}
	free(r->inquiries);
	r->inquiries = NULL;
	r->count = r->open = 0;
}

static void
finish(struct survey_round *r)
{
	struct forward *f = &r->head;
	struct conn *c = f->conn;

	if (r->mode == SURVEY_PRIMARIES)
		conn_note_executed(c, true); /* so the lease is checked before the send */
	f->begun = c->worker->tally.begun;   /* the slow log follows the report, not its rounds */
	outq_slot_close(&c->out, &c->worker->source, f->slot);
	forward_end(f);
}

static bool
is_outdated(const struct survey_round *r)
{
	return r->epoch != topology_epoch(r->head.conn->worker->cluster->topology);
}

/* Tries again at the next tick, or fails because of Q if the time is over. */
static void
try_again(struct survey_round *r, const struct inquiry *q)
{
	struct forward *f = &r->head;
	struct worker *w = f->conn->worker;
	const bool is_hopeless = q->error == OUTCOME_PEER_TOO_OLD ||
	    q->error == OUTCOME_NOT_PERMITTED ||
	    (q->error == OUTCOME_PEER_DOWN && !is_outdated(r) &&
		forward_node_timed_out(w, q->node));

	if (is_hopeless || link_now(w) >= r->timeout)
		forward_fail_later(f, q->error);
	else
		forward_retry_later(f, q->error);
}

static void
merge_all(struct survey_round *r)
{
	struct survey *s = r->survey;

	for (unsigned i = 0; i < r->count; i++) {
		const struct inquiry *q = &r->inquiries[i];

		s->missing += q->error != OUTCOME_OK && q->has_keys;
		if (q->error == OUTCOME_OK && !s->ops->merge(s, buffer_bytes(&q->answer))) {
			r->head.name = q->name;
			forward_fail_later(&r->head, OUTCOME_PEER_WRONG);
			return;
		}
	}
	finish(r);
}

static void
attempt_done(struct survey_round *r)
{
	for (unsigned i = 0; i < r->count && r->mode == SURVEY_PRIMARIES; i++)
		if (r->inquiries[i].error != OUTCOME_OK) {
			r->head.name = r->inquiries[i].name;
			try_again(r, &r->inquiries[i]);
			return;
		}
	merge_all(r);
}

/* ---------------------------------------------------------------- asking */

static void
inquiry_done(struct inquiry *q, enum outcome_kind error)
{
	link_cancel(&q->call);
	q->error = error;
	if (--q->round->open == 0)
		attempt_done(q->round);
}

static void
on_reply(struct pending_call *call, uint8_t flags, struct slice body, bool last)
{
	struct inquiry *q = (void *)call;

	buffer_append(&q->answer, body);
	if (flags & FRAME_NOT_MINE)
		inquiry_done(q, OUTCOME_PEER_UNSETTLED);
	else if (flags & FORWARD_FORBIDDEN)
		inquiry_done(q, OUTCOME_NOT_PERMITTED);
	else if (flags & FORWARD_REFUSES)
		inquiry_done(q, OUTCOME_PEER_REFUSED);
	else if (q->answer.failed || q->answer.len > SURVEY_ANSWER_MAX)
		inquiry_done(q, OUTCOME_PEER_MEMORY);
	else if (last)
		inquiry_done(q, OUTCOME_OK);
}

static void
on_failure(struct pending_call *call, enum link_failure why UNUSED)
{
	inquiry_done((void *)call, OUTCOME_PEER_SILENT);
}

static void
on_silence(struct pending_call *call)
{
	struct inquiry *q = (void *)call;

	if (q->round->mode == SURVEY_RESPONSIVE)
		inquiry_done(q, OUTCOME_PEER_SILENT);
}

static const struct pending_call_kind call_kind = {
    .reply = on_reply, .fail = on_failure, .silent = on_silence};

/* Returns OUTCOME_OK if Q has been sent. */
static enum outcome_kind
inquiry_send(struct survey_round *r, struct inquiry *q)
{
	struct link *l = link_to(r->head.conn->worker, q->node);
	uint64_t id;

	if (l == NULL || !link_up(l))
		return OUTCOME_PEER_DOWN;
	if (link_version(l) < FRAME_VERSION_REDIS)
		return OUTCOME_PEER_TOO_OLD;
	if (link_retires(l) || (r->mode != SURVEY_REACHABLE && !link_answers(l)))
		return OUTCOME_PEER_SILENT;
	link_act_for(l, r->head.conn);
	q->call.kind = &call_kind;
	id = link_expect(l, &q->call);
	if (id == 0 ||
	    !link_write(l, FRAME_SURVEY, r->mode == SURVEY_PRIMARIES ? FLAG_PRIMARY : 0, id,
		buffer_bytes(&r->body))) {
		link_cancel(&q->call);
		return OUTCOME_PEER_BUSY;
	}
	r->open++;
	return OUTCOME_OK;
}

static void
inquire(struct survey_round *r, unsigned node)
{
	struct worker *w = r->head.conn->worker;
	struct inquiry *q = &r->inquiries[r->count++];

	q->round = r;
	q->node = node;
	q->name = forward_name_of(w, node);
	q->has_keys = survey_needs(w, node);
	if (node != w->cluster->self)
		q->error = inquiry_send(r, q);
	else
		q->error = answer_here(w, r->topic, slice_of(r->question, r->question_len),
		    r->mode == SURVEY_PRIMARIES, &q->answer);
}

/* False if memory is out. */
static bool
attempt_prepare(struct survey_round *r)
{
	const struct topology *t = r->head.conn->worker->cluster->topology;

	inquiries_free(r);
	r->epoch = topology_epoch(t);
	r->body.len = 0;
	buffer_append_u64(&r->body, r->topic->id);
	buffer_append_u64(&r->body, topology_digest(t));
	buffer_append(&r->body, slice_of(r->question, r->question_len));
	r->inquiries =
	    calloc(r->node == SURVEY_EVERY_NODE ? topology_count(t) : 1, sizeof(*r->inquiries));
	return r->inquiries != NULL && !r->body.failed;
}

/* F is the only request of its connection. */
static void
attempt(struct forward *f)
{
	struct survey_round *r = of(f);
	struct worker *w = f->conn->worker;

	if (r->timeout == 0)
		r->timeout = link_now(w) + forward_patience(w);
	if (r->node != SURVEY_EVERY_NODE && is_outdated(r)) {
		finish(r);
		return;
	}
	if (!attempt_prepare(r)) {
		forward_fail_later(f, OUTCOME_NO_MEMORY);
		return;
	}
	for (unsigned i = 0; i < survey_node_count(w); i++)
		if (r->node == i ||
		    (r->node == SURVEY_EVERY_NODE &&
			(r->mode != SURVEY_PRIMARIES || survey_needs(w, i))))
			inquire(r, i);
	if (r->open == 0)
		attempt_done(r);
}

/* ---------------------------------------------------------------- the request */

static void
round_fail(struct forward *f, struct slice error)
{
	of(f)->survey->failed = true;
	forward_fail_one(f, error);
}

static void
round_free(struct forward *f)
{
	struct survey_round *r = of(f);

	inquiries_free(r);
	buffer_fini(&r->body);
	r->survey->round = NULL;
}

static const struct forward_ops round_ops = {
    .again = attempt,
    .fail = round_fail,
    .free = round_free,
};

void
survey_round_begin(struct survey *s, const struct survey_topic *topic, struct slice question,
    unsigned node, enum survey_mode mode)
{
	struct conn *c = s->conn;
	struct survey_round *r = forward_new(c, &round_ops, sizeof(*r), question.len);
	struct forward *f;

	if (r == NULL)
		return;
	f = &r->head;
	r->survey = s;
	s->round = r;
	if ((f->slot = outq_slot(&c->out, &c->worker->source, FORWARD_BLOCKS)) == NULL) {
		forward_free(f);
		return;
	}
	f->begins_alone = true;
	f->deadline = UINT64_MAX; /* it ends by itself */
	f->reply_to = s->reply_to;
	r->topic = topic;
	r->mode = mode;
	r->node = node;
	r->epoch = topology_epoch(c->worker->cluster->topology);
	r->question_len = question.len;
	if (question.len > 0)
		memcpy(r->question, question.ptr, question.len);
	if (LIST_NEXT(f, entry) == NULL)
		attempt(f);
}

void
survey_round_cancel(struct survey *s)
{
	struct forward *f = &s->round->head;

	outq_slot_close(&s->conn->out, &s->conn->worker->source, f->slot);
	forward_free(f);
}
