/* server/forward/flush_news.c: FLUSH frames, by which nodes report flushes to each other, and the flush_all with a
 * delay.
 *
 *	FLUSH frame   [version 8][order 8][milliseconds 8]      its REPLY: [the highest version of the node 8]
 *
 * Every node notes when a delayed flush_all is due (cluster/flush_plan.h). When it is, the first node of the list that
 * can be reached goes through two rounds as flush.c does, and the others do so themselves if no report of the end
 * reaches them in time.
 *
 * A node that was away hears of the last flush when it is reached: in the handshake, and when the link is up, because a
 * flush may come between the two. Every node also passes on each flush that is new to it, so a flush
 * reaches any node that has a path to the others.
 */
#include <assert.h>
#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/log.h"
#include "server/command/flush.h"
#include "server/core/durable.h"
#include "server/core/region_hooks.h"
#include "server/forward/call_round.h"
#include "server/forward/flush_news.h"
#include "server/forward/impl.h"
#include "server/forward/sync.h"
#include "server/journal/announce.h"
#include "server/journal/journal.h"
#include "server/link/link.h"
#include "server/replicate/attach.h"
#include "server/settings/settings.h"

static_assert(sizeof(struct flush_news) == 24, "layout");

bool
flush_send(struct link *l, uint8_t flag, uint64_t id, const struct flush_news *news)
{
	const struct flush_news body = {
	    htole64(news->version), htole64(news->order), htole64(news->milliseconds)};

	return link_write(l, FRAME_FLUSH, flag, id, slice_of((const char *)&body, sizeof(body)));
}

/* As link_now, and the same for all workers. */
static uint64_t
clock_of(struct worker *w)
{
	return link_now(w) + w->cluster->stalled;
}

void
flush_hear(struct worker *w, const struct flush_news *news)
{
	uint64_t seconds = (news->milliseconds + 999) / 1000;
	bool later = news->order > 0 &&
	    flush_plan_learn(
		&w->cluster->cluster->flush, news->order, clock_of(w), news->milliseconds);

	ASSERT(worker_is_own(w));
	store_seqno_raise(w->store, news->order);
	if (news->version > store_flushed(w->store)) {
		server_tell_regions(w->server, NULL, FLUSH_STEP_BEGINS);
		store_flush_seqno(w->store, news->version, STORE_FROM_PEER);
		command_flushed(w, 0);
	} else if (later && seconds > 0) {
		command_flushed(w, w->now + (uint32_t)seconds);
	}
}

void
flush_note_version(uint64_t *highest, struct slice body)
{
	uint64_t version;

	if (body.len != sizeof(version))
		return;
	memcpy(&version, body.ptr, sizeof(version));
	version = le64toh(version);
	if (version > *highest && version <= STORE_SEQNO_MAX)
		*highest = version;
}

bool
flush_has_quorum(struct worker *w)
{
	const struct cluster_worker *cw = w->cluster;
	const struct keeper_page *page = cw->cluster->keeper.page;
	unsigned nodes = (unsigned)topology_count(cw->topology), unreachable = 0;

	if (cw->standing != CLUSTER_ANSWERS)
		return false;
	if (cw->votes)
		return page == NULL || !load_relaxed(&page->minority);
	for (unsigned i = 0; i < nodes; i++) {
		const struct link *l = link_to(w, i);

		unreachable += l != NULL && !link_up(l) &&
		    topology_node(cw->topology, i)->eligible && !replicate_has_exited(w, i);
	}
	return 2 * unreachable <= nodes;
}

bool
flush_needs(struct worker *w, unsigned node)
{
	const struct topology_node *n = topology_node(w->cluster->topology, node);

	return n->eligible && !n->witness &&
	    (w->cluster->votes ||
		(w->server->settings->minority == MINORITY_REFUSE &&
		    !replicate_has_exited(w, node)));
}

bool
flush_find_unreachable(struct worker *w, unsigned *node)
{
	const struct topology *t = w->cluster->topology;

	for (*node = 0; *node < topology_count(t); ++*node) {
		const struct link *l = link_to(w, *node);

		if (l != NULL && !link_answers(l) && topology_node(t, *node)->eligible &&
		    !topology_node(t, *node)->witness)
			return true;
	}
	return false;
}

void
flush_note_unanswered(const struct call_round *calls, uint64_t asked)
{
	if (asked >= STORE_SEQNO_MAX - FLUSH_UNASKED_VERSIONS)
		return;
	for (unsigned i = 0; i < calls->count; i++)
		if (calls->answers[i].was_asked && calls->answers[i].error != OUTCOME_OK)
			(void)flush_plan_raise_floor(&calls->worker->cluster->cluster->flush,
			    asked + FLUSH_UNASKED_VERSIONS);
}

uint64_t
flush_highest(struct worker *w)
{
	store_seqno_raise(w->store, flush_plan_raise_floor(&w->cluster->cluster->flush, 0));
	return store_seqno(w->store);
}

uint64_t
flush_version(struct worker *w, uint64_t highest, bool complete)
{
	store_seqno_raise(w->store, highest);
	highest = store_seqno(w->store);
	if (!complete && highest < STORE_SEQNO_MAX - FLUSH_UNASKED_VERSIONS)
		store_seqno_raise(w->store, highest + FLUSH_UNASKED_VERSIONS);
	(void)flush_highest(w);
	return store_seqno_take(w->store);
}

uint64_t
flush_so_far(struct worker *w)
{
	server_will_flush(w->server);
	server_tell_regions(w->server, NULL, FLUSH_STEP_BEGINS);
	journal_announce_flush(w->server->journal);
	return store_flush_now(w->store, STORE_FROM_CLIENT, STORE_SEQNO_MAX);
}

bool
flush_is_outdated(uint64_t asked, uint64_t highest)
{
	return highest > flush_reach(asked);
}

bool
flush_is_ahead(const struct worker *w, uint64_t version)
{
	return w->cluster->votes &&
	    version >> TOPOLOGY_EPOCH_SHIFT > topology_epoch(w->cluster->topology);
}

/* Answers the first round, whose sender was at the version ASKED. The frame may have been stuck in
 * a partition while the flush ended without this node; later writes must survive it. */
static uint64_t
answer_first_round(struct worker *w, uint64_t asked)
{
	uint64_t flushed, highest;

	server_will_flush(w->server);
	server_tell_regions(w->server, NULL, FLUSH_STEP_BEGINS);
	journal_announce_flush(w->server->journal);
	flushed = store_flush_now(w->store, STORE_FROM_PEER, flush_reach(asked));
	highest = flush_highest(w);
	return flush_is_outdated(asked, highest) ? highest : flushed;
}

/* What this node knows of the last flush. */
static struct flush_news
last_news(struct worker *w)
{
	struct flush_news news = {.version = store_flushed(w->store)};

	news.order = flush_plan_last(&w->cluster->cluster->flush, clock_of(w), &news.milliseconds);
	return news;
}

/* Sends NEWS without waiting for a reply: requests are numbered from 1 on, so the link ignores the
 * reply to 0. If L has no room, a new link will carry the news. */
static void
pass_on(struct link *l, const struct flush_news *news)
{
	if (!flush_send(l, news->milliseconds > 0 ? FLUSH_FLAG_TELL : FLUSH_FLAG_DONE, 0, news))
		link_break(l, "cannot send a flush: the link's output is full");
}

static void
pass_on_to_all(struct worker *w)
{
	struct flush_news *passed = &w->cluster->forward->passed_on, news = last_news(w);

	if (news.version == passed->version && news.order == passed->order)
		return;
	*passed = news;
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++) {
		struct link *l = link_to(w, i);

		if (l != NULL && link_up(l))
			pass_on(l, &news);
	}
}

void
forward_link_up(struct link *l)
{
	struct flush_news news = last_news(link_worker(l));

	if (link_outgoing(l) && (news.version > 0 || news.order > 0))
		pass_on(l, &news);
}

static struct flush_news
news_of(const struct frame *frame)
{
	struct flush_news news;

	memcpy(&news, frame->body.ptr, sizeof(news));
	return (struct flush_news){
	    le64toh(news.version), le64toh(news.order), le64toh(news.milliseconds)};
}

static void
take_flush(struct link *l, const struct frame *frame)
{
	struct worker *w = link_worker(l);
	const struct flush_news news = news_of(frame);
	uint64_t version;
	const struct slice reply = {(const char *)&version, sizeof(version)};
	const bool ends_delayed = frame->flags == FLUSH_FLAG_DONE &&
	    flush_plan_done(&w->cluster->cluster->flush, news.order);

	if (frame->flags != FLUSH_FLAG_ASK)
		flush_hear(w, &news);
	if (frame->flags == FLUSH_FLAG_TELL && news.milliseconds == 0)
		journal_announce_end(w->server->journal, NULL, news.version);
	if (ends_delayed)
		journal_flush_done(w->server->journal, news.order);
	version = htole64(frame->flags == FLUSH_FLAG_ASK ? answer_first_round(w, news.version)
							 : store_seqno(w->store));
	if (frame->flags != FLUSH_FLAG_TELL || !sync_defer_flush(l, frame, reply))
		(void)link_write(l, FRAME_REPLY, FRAME_LAST, frame->id, reply);
}

bool
forward_on_flush(struct link *l, const struct frame *frame)
{
	struct flush_news news;

	if (frame->body.len != sizeof(news))
		return false;
	news = news_of(frame);
	if (frame->flags != FLUSH_FLAG_ASK && frame->flags != FLUSH_FLAG_TELL &&
	    frame->flags != FLUSH_FLAG_DONE)
		return false;
	if (news.version > STORE_SEQNO_MAX || news.order > STORE_SEQNO_MAX ||
	    news.milliseconds > FLUSH_DELAY_MAX)
		return false;
	flush_gate_pass(l, frame,
	    frame->flags == FLUSH_FLAG_ASK || news.version > store_flushed(link_worker(l)->store),
	    take_flush);
	return true;
}

/* ---------------------------------------------------------------- a delayed flush_all that is due */

struct flush_due {
	struct flush_gate gate;
	struct worker *worker;
	struct flush_news news; /* as sent in the first round */
	struct call_round calls;
};

void
flush_due_free(struct worker *w)
{
	struct flush_due *due = w->cluster->forward->due;

	if (due == NULL)
		return;
	flush_gate_leave(&due->gate);
	call_round_fini(&due->calls);
	free(due);
	w->cluster->forward->due = NULL;
}

/* All nodes have answered the first round, or cannot: sends the second, and waits for no answers. */
static void
due_done(struct flush_due *due)
{
	struct worker *w = due->worker;
	struct flush_news news = due->news;
	unsigned node;
	bool complete = !flush_find_unreachable(w, &node);

	flush_note_unanswered(&due->calls, news.version);
	for (unsigned i = 0; i < due->calls.count; i++) {
		const struct node_answer *a = &due->calls.answers[i];

		complete &= !a->was_asked || a->error == OUTCOME_OK;
		flush_note_version(&news.version, buffer_bytes(&a->body));
	}
	/* A version that misses some primary would pass for the whole flush: try again. */
	if (w->cluster->votes &&
	    (!complete || !flush_has_quorum(w) || flush_is_ahead(w, news.version)))
		return;
	if (!flush_plan_done(&w->cluster->cluster->flush, news.order))
		return;
	store_flush_seqno(w->store, flush_version(w, news.version, complete), STORE_FROM_SELF);
	journal_flush_done(w->server->journal, news.order);
	pass_on_to_all(w);
}

static void
due_answered(struct call_round *calls)
{
	struct flush_due *due = calls->worker->cluster->forward->due;

	ASSERT(worker_is_own(calls->worker) && calls == &due->calls && calls->open == 0);
	due_done(due);
	flush_due_free(due->worker);
}

/* Begins the first round, unless the flush was done or replaced while the gate was shut. */
static void
due_ask_all(struct flush_gate *gate)
{
	struct flush_due *due = (struct flush_due *)gate;
	struct worker *w = due->worker;

	due->calls = (struct call_round){.done = due_answered, .answer_limit = CALL_ROUND_SHORT};
	if (!flush_plan_due(&w->cluster->cluster->flush, clock_of(w), &due->news.order) ||
	    !call_round_init(&due->calls, w)) {
		flush_due_free(w);
		return;
	}
	due->news.version = flush_so_far(w);
	for (unsigned i = 0; i < due->calls.count; i++) {
		struct link *l = link_to(w, i);
		const uint64_t id = call_round_expect(&due->calls.answers[i], l);

		if (id != 0 && !flush_send(l, FLUSH_FLAG_ASK, id, &due->news))
			call_round_withdraw(&due->calls.answers[i]);
	}
	if (due->calls.open == 0)
		due_answered(&due->calls);
}

static void
due_begin(struct worker *w)
{
	struct flush_due *due = calloc(1, sizeof(*due));

	ASSERT(w->cluster->forward->due == NULL);
	if (due == NULL)
		return;
	w->cluster->forward->due = due;
	due->worker = w;
	if (flush_gate_enter(w, &due->gate, due_ask_all))
		due_ask_all(&due->gate);
}

/* Whether no node before this one in the list can be reached. */
static bool
is_first(struct worker *w)
{
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++) {
		struct link *l = link_to(w, i);

		if (i < w->cluster->self && l != NULL && link_up(l))
			return false;
	}
	return true;
}

static void
cancel_delayed(struct worker *w)
{
	const struct flush_news news = last_news(w);

	if (news.milliseconds > 0 && flush_plan_done(&w->cluster->cluster->flush, news.order))
		log_warn(
		    "cancelled a delayed flush_all because the cluster is durable; send it again without a delay");
}

void
flush_tick(struct worker *w)
{
	struct flush_plan *plan = &w->cluster->cluster->flush;
	uint64_t now = clock_of(w), order;
	uint64_t late = 2 * (uint64_t)w->server->settings->peer_timeout;
	unsigned node;

	if (w->id != 0)
		return;
	if (DURABLE_TOPOLOGY(NO_DELAYED_FLUSH, w->cluster->topology))
		cancel_delayed(w);
	pass_on_to_all(w);
	if (w->cluster->forward->due != NULL ||
	    DURABLE_TOPOLOGY(NO_DELAYED_FLUSH, w->cluster->topology) ||
	    !flush_plan_due(plan, now, &order))
		return;
	if (w->cluster->votes && (!flush_has_quorum(w) || flush_find_unreachable(w, &node)))
		return;
	/* A node that has just loaded the flush would carry it out before it has met its peers. */
	if (!w->cluster->votes && load_acquire(&w->cluster->cluster->withheld))
		return;
	/* The others carry it out when they have not heard of its end for so long. */
	if (is_first(w) || (now > late && flush_plan_due(plan, now - late, &order)))
		due_begin(w);
}
