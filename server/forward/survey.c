/* server/forward/survey.c: the report of a survey, and its rounds on a standalone server. */
#include "server/forward/survey.h"

#include <stddef.h>
#include <stdlib.h>

#include "base/assert.h"
#include "server/command/outcome.h"
#include "server/core/dismiss.h"
#include "server/core/worker.h"
#include "server/forward/survey_round.h"
#include "server/link/cluster.h"

static enum report_result
survey_more(struct conn *c, struct conn_report *report)
{
	struct survey *s = (struct survey *)report;

	/* The reply slot of a round keeps the connection from getting here. */
	ASSERT(worker_is_own(c->worker) && c == s->conn && s->round == NULL);
	/* A client that waits for its reply is not idle. */
	store_relaxed(&c->last_active, c->worker->now);
	if (!s->rests && (s->failed || !s->ops->step(s)))
		return REPORT_DONE;
	return s->rests ? REPORT_PAUSE : REPORT_MORE;
}

static void
survey_free(struct conn_report *report)
{
	struct survey *s = (struct survey *)report;

	alarm_cancel(s->conn->worker, &s->alarm);
	if (s->round != NULL)
		survey_round_cancel(s);
	if (s->ops->fini != NULL)
		s->ops->fini(s);
	free(s);
}

void *
survey_begin(struct conn *c, struct reply_to to, const struct survey_ops *ops, size_t size)
{
	struct survey *s = calloc(1, size);

	ASSERT(size >= sizeof(*s) && conn_can_wait(c));
	if (s == NULL) {
		outcome_reply(c, to, (struct outcome){.kind = OUTCOME_NO_MEMORY});
		return NULL;
	}
	*s = (struct survey){
	    .report = {.more = survey_more, .free = survey_free},
	    .ops = ops,
	    .conn = c,
	    .reply_to = to,
	};
	report_begin(c, &s->report);
	if (command_infos[to.op].flags & CMD_WRITE)
		conn_owe_reply(c);
	return s;
}

static void
end_rest(struct alarm *alarm)
{
	struct survey *s = (void *)((char *)alarm - offsetof(struct survey, alarm));

	s->rests = false;
	conn_wake(s->conn);
}

void
survey_rest(struct survey *s, unsigned milliseconds)
{
	struct worker *w = s->conn->worker;

	s->rests = true;
	s->alarm.ring = end_rest;
	alarm_set(w, &s->alarm, worker_clock_ms(w) + milliseconds);
}

void
survey_fail(struct survey *s, enum outcome_kind error)
{
	s->failed = true;
	outcome_reply(s->conn, s->reply_to, (struct outcome){.kind = error});
}

static void
ask_standalone(struct survey *s, const struct survey_topic *topic, struct slice question)
{
	struct buffer answer = {0};

	if (!topic->answer(s->conn->worker, question, &answer) || answer.failed ||
	    !s->ops->merge(s, buffer_bytes(&answer)))
		survey_fail(s, OUTCOME_NO_MEMORY);
	buffer_fini(&answer);
}

void
survey_ask(struct survey *s, const struct survey_topic *topic, struct slice question, unsigned node,
    enum survey_mode mode)
{
	ASSERT(s->round == NULL && question.len <= SURVEY_QUESTION_MAX);
	ASSERT(node == SURVEY_EVERY_NODE || node < survey_node_count(s->conn->worker));
	s->missing = 0;
	if (s->conn->worker->cluster == NULL)
		ask_standalone(s, topic, question);
	else
		survey_round_begin(s, topic, question, node, mode);
}

unsigned
survey_node_count(const struct worker *w)
{
	return w->cluster == NULL ? 1 : (unsigned)topology_count(w->cluster->topology);
}

/* Without replicas, no other node takes the keys of a node that has failed over. */
bool
survey_needs(const struct worker *w, unsigned node)
{
	const struct topology *t = w->cluster != NULL ? w->cluster->topology : NULL;

	return t == NULL ||
	    (!topology_node(t, node)->witness &&
		(topology_node(t, node)->eligible || topology_options(t)->replicas == 0));
}

bool
survey_covers(const struct worker *w, uint64_t reporter, unsigned node)
{
	const struct topology *t = w->cluster != NULL ? w->cluster->topology : NULL;

	return t == NULL || reporter == SURVEY_ALL_KEYS ||
	    topology_node(t, topology_reporter(t, node))->id == reporter;
}
