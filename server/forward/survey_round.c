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
#include <string.h>

#include "base/assert.h"
#include "proto/resp/table.h"
#include "server/forward/answer.h"
#include "server/forward/call_round.h"
#include "server/forward/impl.h"
#include "server/forward/request.h"
#include "server/link/sidecar.h"

#define HEAD_SIZE (2 * sizeof(uint64_t))

/* A flag of SURVEY frames: the mode is SURVEY_PRIMARIES. */
enum { FLAG_PRIMARY = 1 };

struct survey_round {
	struct forward head;
	struct survey *survey;
	const struct survey_topic *topic;
	enum survey_mode mode;
	unsigned node;
	uint64_t epoch;
	uint64_t timeout;   /* as link_now; 0 until the first attempt */
	struct buffer body; /* of the frame */

	/* Of the present attempt, in the topology of EPOCH. */
	struct call_round calls;
	bool has_keys[TOPOLOGY_NODES_MAX];   /* see survey_needs */
	bool is_covered[TOPOLOGY_NODES_MAX]; /* see survey_covers */

	size_t question_len;
	char question[];
};

static_assert(offsetof(struct survey_round, head) == 0, "a request begins with its head");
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

static bool
send_question(struct link *l, uint64_t id, const struct survey_topic *topic, struct slice question)
{
	const uint64_t head[] = {htole64(topic->id), 0};
	char *p;

	ASSERT(link_outgoing(l) && question.len <= SURVEY_QUESTION_MAX);
	if (link_version(l) < FRAME_VERSION_REDIS ||
	    (p = link_frame(l, sizeof(head) + question.len)) == NULL)
		return false;
	p = mempcpy(mempcpy(p, head, sizeof(head)), question.ptr, question.len);
	link_frame_end(l, FRAME_SURVEY, 0, id, p);
	return true;
}

bool
survey_tell(struct link *l, const struct survey_topic *topic, struct slice question)
{
	return send_question(l, 0, topic, question);
}

bool
survey_call(
    struct node_answer *a, struct link *l, const struct survey_topic *topic, struct slice question)
{
	const uint64_t id = call_round_expect(a, l);

	if (id != 0 && !send_question(l, id, topic, question))
		call_round_withdraw(a);
	return a->was_asked;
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

static bool
includes(const struct survey_round *r, unsigned node)
{
	if (r->node != SURVEY_EVERY_NODE)
		return r->node == node;
	return r->is_covered[node] && (r->mode != SURVEY_PRIMARIES || r->has_keys[node]);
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

/* Tries again at the next tick, or fails because of NODE if the time is over. */
static void
try_again(struct survey_round *r, unsigned node)
{
	struct forward *f = &r->head;
	struct worker *w = f->conn->worker;
	const enum outcome_kind error = r->calls.answers[node].error;
	const bool is_hopeless = error == OUTCOME_PEER_TOO_OLD || error == OUTCOME_NOT_PERMITTED ||
	    (error == OUTCOME_PEER_DOWN && !is_outdated(r) && forward_node_timed_out(w, node));

	f->name = r->calls.answers[node].name;
	if (is_hopeless || link_now(w) >= r->timeout)
		forward_fail_later(f, error);
	else
		forward_retry_later(f, error);
}

static void
merge_all(struct survey_round *r)
{
	struct survey *s = r->survey;

	for (unsigned i = 0; i < r->calls.count; i++) {
		const struct node_answer *a = &r->calls.answers[i];

		s->missing += a->error != OUTCOME_OK && r->has_keys[i] && includes(r, i);
		if (a->error == OUTCOME_OK && !s->ops->merge(s, buffer_bytes(&a->body))) {
			r->head.name = a->name;
			forward_fail_later(&r->head, OUTCOME_PEER_WRONG);
			return;
		}
	}
	finish(r);
}

static void
attempt_done(struct call_round *calls)
{
	struct survey_round *r = (void *)((char *)calls - offsetof(struct survey_round, calls));

	ASSERT(r->head.state == FORWARD_IDLE && r->survey->round == r && calls->open == 0);
	for (unsigned i = 0; i < calls->count && r->mode == SURVEY_PRIMARIES; i++)
		if (calls->answers[i].error != OUTCOME_OK && includes(r, i)) {
			try_again(r, i);
			return;
		}
	merge_all(r);
}

/* ---------------------------------------------------------------- asking */

static void
inquire(struct survey_round *r, unsigned node)
{
	struct worker *w = r->head.conn->worker;
	struct node_answer *a = &r->calls.answers[node];
	struct link *l = link_to(w, node);
	const bool as_primary = r->mode == SURVEY_PRIMARIES;

	if (node == w->cluster->self) {
		a->error = answer_here(
		    w, r->topic, slice_of(r->question, r->question_len), as_primary, &a->body);
	} else if (l == NULL || !link_up(l)) {
		a->error = OUTCOME_PEER_DOWN;
	} else if (link_version(l) < FRAME_VERSION_REDIS) {
		a->error = OUTCOME_PEER_TOO_OLD;
	} else if (link_retires(l) || (r->mode != SURVEY_REACHABLE && !link_answers(l))) {
		a->error = OUTCOME_PEER_SILENT;
	} else {
		link_act_for(l, r->head.conn);
		if (r->survey->reply_to.op >= RESP_OP_FIRST)
			link_name_command(
			    l, resp_row(r->survey->reply_to.op)->name, r->head.conn->dialect);
		if (!call_round_ask(
			a, l, FRAME_SURVEY, as_primary ? FLAG_PRIMARY : 0, buffer_bytes(&r->body)))
			a->error = OUTCOME_PEER_BUSY;
	}
}

/* False if memory is out. */
static bool
attempt_prepare(struct survey_round *r)
{
	struct worker *w = r->head.conn->worker;
	const struct topology *t = w->cluster->topology;

	call_round_fini(&r->calls);
	r->epoch = topology_epoch(t);
	r->body.len = 0;
	buffer_append_u64(&r->body, r->topic->id);
	buffer_append_u64(&r->body, topology_digest(t));
	buffer_append(&r->body, slice_of(r->question, r->question_len));
	return !r->body.failed && call_round_init(&r->calls, w);
}

/* F is the only request of its connection. */
static void
attempt(struct forward *f)
{
	struct survey_round *r = of(f);
	struct worker *w = f->conn->worker;

	ASSERT(worker_is_own(w) && f->state == FORWARD_IDLE && r->calls.open == 0);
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
	for (unsigned i = 0; i < r->calls.count; i++) {
		r->has_keys[i] = survey_needs(w, i);
		r->is_covered[i] = survey_covers(w, r->survey->reporter, i);
		if (includes(r, i))
			inquire(r, i);
	}
	if (r->calls.open == 0)
		attempt_done(&r->calls);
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

	call_round_fini(&r->calls);
	buffer_fini(&r->body);
	if (r->survey != NULL)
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
	struct survey_round *r =
	    forward_open(c, &round_ops, sizeof(*r), question.len, FORWARD_BLOCKS);
	struct forward *f;

	if (r == NULL)
		return;
	f = &r->head;
	r->survey = s;
	s->round = r;
	f->begins_alone = true;
	f->deadline = UINT64_MAX; /* it ends by itself */
	f->reply_to = s->reply_to;
	r->calls = (struct call_round){.done = attempt_done,
	    .answer_limit = SURVEY_ANSWER_MAX + 1,
	    .skips_silent = mode == SURVEY_RESPONSIVE};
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
