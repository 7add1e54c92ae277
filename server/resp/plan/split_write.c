/* server/resp/plan/split_write.c: see split_write.h.
 *
 *	question   [enum question 8][ticket 8]
 *	answer     nothing. A node that holds split writes back refuses MAY_BEGIN with "not now"
 */
#include "server/resp/plan/split_write.h"

#include <endian.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/random.h>

#include "server/core/worker.h"
#include "server/exec/moment/split.h"
#include "server/forward/call_round.h"
#include "server/forward/survey.h"
#include "server/journal/announce.h"
#include "server/link/cluster.h"

#define RETRY_MS 2u   /* below the shortest time between two holds */
#define RENEW_MS 100u /* a new link has the ticket this late at most */

enum question { MAY_BEGIN, IS_UNDER_WAY, HAS_ENDED };

enum stage {
	READY,
	RESTING, /* it was held back */
	ASKING,  /* from here on, other nodes may have the ticket */
	BEGUN,
};

struct split_write {
	struct alarm alarm; /* the first member */
	struct worker *worker;
	struct conn *conn; /* NULL once it has BEGUN */
	void (*wake)(struct conn *c);
	bool is_script, has_written;
	enum stage stage;
	uint64_t ticket;         /* of the present attempt; not 0 */
	struct call_round calls; /* while ASKING */
};

/* ---------------------------------------------------------------- at the other nodes */

static bool
answer_question(struct worker *w, struct slice question, struct buffer *answer UNUSED)
{
	uint64_t kind, ticket;

	if (!slice_take_u64(&question, &kind) || !slice_take_u64(&question, &ticket))
		return false;
	if (kind > HAS_ENDED || ticket == 0)
		return false;
	if (kind == MAY_BEGIN && split_writes_are_held(w->server))
		return false;
	journal_announce_split(w->server->journal, ticket, kind != HAS_ENDED);
	if (kind == HAS_ENDED)
		split_end_remote(w, ticket);
	else
		split_note_remote(w, ticket);
	return true;
}

const struct survey_topic split_write_topic = {SURVEY_SPLIT_WRITE, answer_question};

/* ---------------------------------------------------------------- telling them */

/* The answers go to CALLS, unless that is NULL. */
static void
send_all(const struct split_write *s, enum question kind, struct call_round *calls)
{
	const uint64_t words[] = {htole64(kind), htole64(s->ticket)};
	const struct slice question = slice_of((const char *)words, sizeof(words));
	struct worker *w = s->worker;

	for (unsigned node = 0; w->cluster != NULL && node < TOPOLOGY_NODES_MAX; node++) {
		struct link *l = link_to(w, node);

		if (l == NULL || link_version(l) < FRAME_VERSION_0_5)
			continue;
		if (calls != NULL && survey_needs(w, node))
			(void)survey_call(&calls->answers[node], l, &split_write_topic, question);
		else
			(void)survey_tell(l, &split_write_topic, question);
	}
}

/* A hung node is waited for only until it has failed over. */
static bool
awaits_answer(const struct split_write *s)
{
	const struct worker *w = s->worker;

	for (unsigned i = 0; i < s->calls.count; i++) {
		const struct node_answer *a = &s->calls.answers[i];
		unsigned node;

		if (a->call.link == NULL)
			continue;
		if (topology_find_id(w->cluster->topology, a->node_id, &node) &&
		    survey_needs(w, node))
			return true;
	}
	return false;
}

static bool
was_refused(const struct split_write *s)
{
	for (unsigned i = 0; i < s->calls.count; i++)
		if (s->calls.answers[i].error == OUTCOME_PEER_UNSETTLED)
			return true;
	return false;
}

/* ---------------------------------------------------------------- the stages */

static void
ring_in(struct split_write *s, unsigned milliseconds)
{
	alarm_set(s->worker, &s->alarm, worker_clock_ms(s->worker) + milliseconds);
}

static void
on_alarm(struct alarm *alarm)
{
	struct split_write *s = (struct split_write *)alarm;

	ASSERT(s->stage != READY);
	if (s->stage == RESTING) {
		s->stage = READY;
	} else {
		send_all(s, IS_UNDER_WAY, NULL);
		ring_in(s, RENEW_MS);
	}
	if (s->stage != BEGUN)
		s->wake(s->conn);
}

static void
on_answers(struct call_round *calls)
{
	struct split_write *s = (void *)((char *)calls - offsetof(struct split_write, calls));

	ASSERT(s->stage == ASKING);
	s->wake(s->conn);
}

static void
rest(struct split_write *s)
{
	s->stage = RESTING;
	ring_in(s, RETRY_MS);
}

static void
begin(struct split_write *s)
{
	s->stage = BEGUN;
	s->conn = NULL;
	journal_announce_split(s->worker->server->journal, s->ticket, true);
	if (!s->is_script)
		split_count_own(s->worker, true);
}

static void
ask(struct split_write *s)
{
	struct worker *w = s->worker;
	const bool is_held = !s->is_script && split_writes_are_held(w->server);

	ASSERT(getrandom(&s->ticket, sizeof(s->ticket), 0) == (ssize_t)sizeof(s->ticket));
	s->ticket |= 1;
	if (!is_held && w->cluster == NULL) {
		begin(s);
	} else if (!is_held && call_round_init(&s->calls, w)) {
		s->stage = ASKING;
		send_all(s, s->has_written ? IS_UNDER_WAY : MAY_BEGIN, &s->calls);
		ring_in(s, RENEW_MS);
	} else {
		rest(s);
	}
}

static void
take_answers(struct split_write *s)
{
	if (was_refused(s)) {
		send_all(s, HAS_ENDED, NULL);
		journal_announce_split(s->worker->server->journal, s->ticket, false);
		rest(s);
	} else {
		begin(s);
	}
	call_round_fini(&s->calls);
}

bool
split_write_proceed(struct split_write *s)
{
	ASSERT(worker_is_own(s->worker));
	if (s->stage == READY)
		ask(s);
	if (s->stage == ASKING && !awaits_answer(s))
		take_answers(s);
	return s->stage == BEGUN;
}

/* ---------------------------------------------------------------- life */

struct split_write *
split_write_new(struct conn *c)
{
	struct split_write *s = malloc(sizeof(*s));

	if (s != NULL)
		*s = (struct split_write){.alarm.ring = on_alarm,
		    .worker = c->worker,
		    .conn = c,
		    .wake = conn_wake,
		    .calls = {.done = on_answers, .answer_limit = CALL_ROUND_SHORT}};
	return s;
}

struct split_write *
split_write_of_script(struct conn *c, void (*wake)(struct conn *c), bool has_written)
{
	struct split_write *s = split_write_new(c);

	if (s != NULL) {
		s->wake = wake;
		s->is_script = true;
		s->has_written = has_written;
	}
	return s;
}

void
split_write_free(struct split_write **split)
{
	struct split_write *s = *split;

	if (s == NULL)
		return;
	alarm_cancel(s->worker, &s->alarm);
	call_round_fini(&s->calls);
	if (s->stage >= ASKING)
		send_all(s, HAS_ENDED, NULL);
	if (s->stage == BEGUN)
		journal_announce_split(s->worker->server->journal, s->ticket, false);
	if (s->stage == BEGUN && !s->is_script)
		split_count_own(s->worker, false);
	free(s);
	*split = NULL;
}
