/* server/stats/memory.c: see memory.h. */
#include "server/stats/memory.h"

#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "base/lock.h"
#include "base/monotonic.h"
#include "proto/escape.h"
#include "server/core/worker.h"
#include "server/settings/settings.h"
#include "server/stats/estimate.h"

#define TOPICS      8u /* prefixes that can wait at a time */
#define REST_FACTOR 9u
#define REST_MAX_US 2000000u /* time in which the worker was preempted counts as work too */
#define KEEP_US     250000u  /* for an answer that nobody has fetched yet */

/* A prefix that was asked for, and its last answer. */
struct topic {
	size_t prefix_len;
	char prefix[USAGE_PREFIX_MAX];
	uint64_t asked_us;  /* the last time */
	uint64_t wanted_us; /* since when somebody waits for a new estimate to begin; 0 = nobody */
	uint64_t number;    /* of the estimate in TEXT; 0 = none */
	uint64_t kept_until_us;
	struct buffer text;
	size_t without_names; /* bytes of TEXT */
};

struct sampler {
	/* The working worker's own. */
	struct alarm alarm; /* the first member */
	struct worker *worker;
	struct estimate *estimate;
	uint64_t worked_us;

	struct lock lock;      /* guards the rest */
	struct topic *current; /* NULL = idle */
	uint64_t begun;        /* the number of the last estimate that has begun */
	uint64_t rests_until_us;
	struct topic topics[TOPICS];
};

struct sampler *
sampler_new(void)
{
	struct sampler *s = calloc(1, sizeof(*s));

	if (s != NULL)
		lock_init(&s->lock, LOCK_SAMPLER);
	return s;
}

void
sampler_free(struct sampler **sampler)
{
	struct sampler *s = *sampler;

	*sampler = NULL;
	if (s == NULL)
		return;
	estimate_free(&s->estimate);
	for (unsigned i = 0; i < TOPICS; i++)
		buffer_fini(&s->topics[i].text);
	lock_fini(&s->lock);
	free(s);
}

/* ---------------------------------------------------------------- working */

/* Hands the answer to the topic. BEGUN_US is the start of this slice. */
static void
finish(struct sampler *s, uint64_t begun_us)
{
	struct buffer text = {.failed = s->estimate == NULL};
	const size_t without_names = s->estimate != NULL ? estimate_write(s->estimate, &text) : 0;
	uint64_t rest_us;

	estimate_free(&s->estimate);
	rest_us = REST_FACTOR * (s->worked_us + monotonic_us() - begun_us);
	lock_take(&s->lock);
	buffer_fini(&s->current->text);
	s->current->text = text;
	s->current->without_names = without_names;
	s->current->number = s->begun;
	s->current->kept_until_us = monotonic_us() + KEEP_US;
	s->current = NULL;
	s->rests_until_us = monotonic_us() + (rest_us < REST_MAX_US ? rest_us : REST_MAX_US);
	lock_release(&s->lock);
}

static void
work(struct alarm *alarm)
{
	struct sampler *s = (struct sampler *)alarm;
	const uint64_t begun_us = monotonic_us();

	ASSERT(worker_is_own(s->worker));
	if (s->estimate == NULL || !estimate_step(s->estimate)) {
		finish(s, begun_us);
		return;
	}
	s->worked_us += monotonic_us() - begun_us;
	alarm_set(s->worker, alarm, worker_clock_ms(s->worker) + 1);
}

/* The prefix of TOPIC cannot change while it is the current one. */
static void
begin(struct sampler *s, struct worker *w, const struct topic *topic)
{
	const uint64_t begun_us = monotonic_us();
	uint64_t seed;

	ASSERT(s->estimate == NULL);
	ASSERT(getrandom(&seed, sizeof(seed), 0) == (ssize_t)sizeof(seed));
	s->worker = w;
	s->estimate = estimate_new(w->server, slice_of(topic->prefix, topic->prefix_len), seed);
	s->worked_us = monotonic_us() - begun_us;
	s->alarm.ring = work;
	alarm_set(w, &s->alarm, worker_clock_ms(w) + 1);
}

/* ---------------------------------------------------------------- asking */

bool
memory_question_init(struct memory_question *q, struct slice argument, bool shows_names)
{
	*q = (struct memory_question){.shows_names = shows_names};
	q->prefix_len = unescape_key(q->prefix, sizeof(q->prefix), argument);
	return q->prefix_len > 0 || argument.len == 0;
}

/* Returns the topic of Q, which may replace the least recent one. NULL if all are in use. */
static struct topic *
topic_of(struct sampler *s, const struct memory_question *q, uint64_t now_us) REQUIRES(s->lock)
{
	struct topic *oldest = NULL;

	for (struct topic *t = s->topics; t < s->topics + TOPICS; t++) {
		if (t->asked_us != 0 &&
		    slice_equal(
			slice_of(t->prefix, t->prefix_len), slice_of(q->prefix, q->prefix_len)))
			return t;
		if (t != s->current && t->wanted_us == 0 && t->kept_until_us <= now_us &&
		    (oldest == NULL || t->asked_us < oldest->asked_us))
			oldest = t;
	}
	if (oldest != NULL) {
		buffer_fini(&oldest->text);
		*oldest = (struct topic){.prefix_len = q->prefix_len};
		memcpy(oldest->prefix, q->prefix, q->prefix_len);
	}
	return oldest;
}

/* If an estimate may begin, makes the topic that has waited longest the current one, and returns
 * it. */
static const struct topic *
take_turn(struct sampler *s, uint64_t now_us) REQUIRES(s->lock)
{
	if (s->current != NULL || now_us < s->rests_until_us)
		return NULL;
	for (struct topic *t = s->topics; t < s->topics + TOPICS; t++)
		if (t->wanted_us != 0 &&
		    (s->current == NULL || t->wanted_us < s->current->wanted_us))
			s->current = t;
	if (s->current != NULL) {
		s->current->wanted_us = 0;
		s->begun++;
	}
	return s->current;
}

static void
fetch_answer(struct topic *t, bool shows_names, struct buffer *out)
{
	t->kept_until_us = 0;
	if (t->text.failed) {
		buffer_printf(out, "error the node is out of memory\n");
		return;
	}
	buffer_append(out, slice_of(t->text.data, shows_names ? t->text.len : t->without_names));
	buffer_printf(out, "names %d\n", shows_names);
}

bool
memory_ask(struct worker *w, struct memory_question *q, struct buffer *out)
{
	const bool shows_names = q->shows_names && load_relaxed(&w->server->settings->dump_enabled);
	struct sampler *s = w->server->sampler;
	const uint64_t now_us = monotonic_us();
	const struct topic *turn = NULL;
	struct topic *t;
	bool is_ready;

	if (q->prefix_len > 0 && !shows_names) {
		buffer_printf(out, "error the node was started with -X, which hides key names\n");
		return true;
	}
	lock_take(&s->lock);
	/* A peer may have a ticket of this node's previous process. */
	if (q->ticket == 0 || q->ticket > s->begun)
		q->ticket = s->begun + 1;
	t = topic_of(s, q, now_us);
	is_ready = t != NULL && t->number >= q->ticket;
	if (t != NULL)
		t->asked_us = now_us;
	if (is_ready)
		fetch_answer(t, shows_names, out);
	else if (t != NULL && t->wanted_us == 0 && (t != s->current || s->begun < q->ticket))
		t->wanted_us = now_us;
	if (!is_ready)
		turn = take_turn(s, now_us);
	lock_release(&s->lock);
	if (turn != NULL)
		begin(s, w, turn);
	return is_ready;
}

/* ---------------------------------------------------------------- for a connection */

struct memory_cursor {
	struct stats_cursor base;
	struct alarm alarm;
	struct conn *conn;
	struct memory_question question;
	bool is_ready;
	struct buffer answer;
	struct slice unsent;
};

static void
poll_again(struct alarm *alarm)
{
	const struct memory_cursor *m =
	    (void *)((char *)alarm - offsetof(struct memory_cursor, alarm));

	conn_wake(m->conn);
}

static enum report_result
memory_more(struct stats_cursor *cursor, struct stats_sink *sink)
{
	struct memory_cursor *m = (struct memory_cursor *)cursor;
	struct worker *w = m->conn->worker;

	if (!m->is_ready) {
		if (!memory_ask(w, &m->question, &m->answer)) {
			alarm_set(
			    w, &m->alarm, worker_clock_ms(w) + memory_next_poll(&m->question));
			return REPORT_PAUSE;
		}
		m->is_ready = true;
		m->unsent = m->answer.failed ? SLICE_LITERAL("error the node is out of memory\n")
					     : buffer_bytes(&m->answer);
	}
	return stats_tell_lines(sink, &m->unsent) ? REPORT_MORE : REPORT_DONE;
}

static void
memory_free(struct stats_cursor *cursor)
{
	struct memory_cursor *m = (struct memory_cursor *)cursor;

	alarm_cancel(m->conn->worker, &m->alarm);
	buffer_fini(&m->answer);
	free(m);
}

struct stats_cursor *
stats_memory(struct conn *c, const struct memory_question *q)
{
	struct memory_cursor *m = malloc(sizeof(*m));

	if (m == NULL)
		return NULL;
	*m = (struct memory_cursor){.base = {memory_more, memory_free},
	    .alarm.ring = poll_again,
	    .conn = c,
	    .question = *q};
	return &m->base;
}
