/* server/replicate/turn.c: what a worker does for replication at the end of each turn of its
 * loop, and every 20 ms. */
#include <sys/param.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "server/core/durable.h"
#include "server/replicate/admission.h"
#include "server/replicate/anti_entropy.h"
#include "server/replicate/edits/log.h"
#include "server/replicate/edits/turn.h"
#include "server/replicate/heat.h"
#include "server/replicate/lacks.h"
#include "server/replicate/mark.h"
#include "server/replicate/mutation.h"
#include "server/replicate/pace.h"
#include "server/replicate/placement.h"
#include "server/replicate/refill.h"
#include "server/replicate/reserve.h"
#include "server/replicate/round_walk.h"
#include "server/replicate/session.h"
#include "server/replicate/state.h"
#include "server/replicate/wall_clock.h"

/* A worker pauses for up to PAUSE_MAX_US in a turn, for a peer whose lag is below HEALTHY_US. */
#define PAUSE_MAX_US 10000u
#define HEALTHY_US   1000000u

/* A background round gets so many microseconds of each tick: one percent of a worker. */
#define BACKGROUND_SLICE_US 200u

/* If a walk has advanced within WALK_LIVELY_US and now waits, a worker looks again after WALK_POLL_US.
 * Otherwise it does so at its next tick. */
#define WALK_LIVELY_US 20000u
#define WALK_POLL_US   1000u

/* ---------------------------------------------------------------- the backlog */

/* Worker 0 moves the changes of threads that are no workers into its own backlog. Where some of
 * them were overwritten before, a round of anti-entropy with each peer must find them. */
static void
take_background(struct replicate_worker *w)
{
	struct replicate *r = w->replicate;
	struct backlog_entry *e;

	if (w->id != 0 || !load_relaxed(&r->background_pending))
		return;
	lock_take(&r->lock);
	if (r->background_taken < r->background.tail) {
		r->background_taken = r->background.tail;
		lacks_request_all(r, "the backlog of the background threads overflowed");
	}
	while ((e = backlog_next(&r->background, &r->background_taken)) != NULL) {
		const struct slice key = slice_of(e->key, e->nkey);
		const bool was_copy = e->what == BACKLOG_EVICT_COPY;
		enum backlog_what what = (enum backlog_what)e->what;

		if (what >= BACKLOG_EVICT && mutation_is_copy(w, key, was_copy) != was_copy)
			what = was_copy ? BACKLOG_EVICT_STRUCTURE : BACKLOG_EVICT_COPY;
		partial_note_name(r, key);
		(void)backlog_append(&w->backlog, what, key, e->seqno, 0);
	}
	store_relaxed(&r->background_pending, false);
	lock_release(&r->lock);
}

/* Gives the entries of this turn their time. The clock is read once for all. */
static void
set_entry_times(struct replicate_worker *w)
{
	uint64_t now;
	struct backlog_entry *e;

	ASSERT(w->timed <= w->backlog.head);
	if (w->timed == w->backlog.head)
		return;
	now = w->replicate->transport->clock();
	if (w->timed < w->backlog.tail)
		w->timed = w->backlog.tail;
	while ((e = backlog_next(&w->backlog, &w->timed)) != NULL)
		e->time = now;
}

void
replicate_note_alone(struct replicate_worker *w)
{
	uint64_t position = w->timed < w->backlog.tail ? w->backlog.tail : w->timed;
	const struct backlog_entry *e;

	ASSERT(replicate_worker_is_own(w));
	while (!load_relaxed(&w->replicate->wrote_alone) &&
	    (e = backlog_next(&w->backlog, &position)) != NULL)
		if (e->writer != 0 && e->what < BACKLOG_EVICT)
			store_relaxed(&w->replicate->wrote_alone, true);
}

bool
replicate_wrote_alone(const struct replicate *r)
{
	return load_relaxed(&r->wrote_alone);
}

/* Has the pace know whether clients are there. Returns the time. */
static uint64_t
note_clients(struct replicate_worker *w)
{
	const struct replicate_transport *transport = w->replicate->transport;
	uint64_t now = transport->clock();

	pace_note(&w->pace, transport->requests(), w->turn_began == 0 ? now : w->turn_began, now);
	return now;
}

/* The worker has worked since BEGAN. What it has written is still to be sent, see replicate_next_turn. */
static void
count_work(struct replicate_worker *w, enum pace_work work, uint64_t began)
{
	w->worked = w->replicate->transport->clock();
	pace_worked(&w->pace, work, began, w->worked);
}

/* Bytes that the link of SESSION has to send; 0 while it is down. */
static size_t
unsent_of(const struct replica_session *session)
{
	return session_is_up(session) ? session->worker->replicate->transport->unsent(session->link)
				      : 0;
}

/* Bytes that were written on the link of SESSION since it had BEFORE to send. */
static size_t
written_since(const struct replica_session *session, size_t before)
{
	size_t unsent = unsent_of(session);

	return unsent > before ? unsent - before : 0;
}

/* ---------------------------------------------------------------- streams */

/* Publishes how far the peer is behind. */
static void
count_lag(struct replica_session *session)
{
	const uint64_t acked = session_acked(session);
	const struct backlog *b = &session->worker->backlog;
	uint64_t position = acked < b->tail ? b->tail : acked;
	const struct backlog_entry *e = backlog_next(b, &position);

	store_relaxed(&session->counts.lag_operations, e != NULL ? b->number - e->number + 1 : 0);
	store_relaxed(&session->counts.lag_bytes, b->head - acked);
	/* Pairs with add_stream, whose callers then read the bytes and the jobs. */
	store_release(&session->counts.lag_since, e != NULL ? e->time : 0);
}

/* The peer was behind when this turn began: sends for a moment, or for as long as the turn took so far. Sending a change
 * takes less than making it, so the peer catches up with clients who do nothing but write. */
static void
catch_up(struct replica_session *session)
{
	struct replicate_worker *w = session->worker;
	uint64_t now = note_clients(w);
	uint64_t took = w->turn_began == 0 ? 0 : now - w->turn_began;

	if (took < 2 * PACE_SLICE_US && pace_rest(&w->pace, now) > 0)
		return;
	stream_send(session, &session->stream, &w->backlog, false,
	    now + (took > PACE_SLICE_US ? took : PACE_SLICE_US));
	count_work(w, PACE_CHANGES, now);
}

/* Keeps a burst from overflowing the backlog. The pause begins when the stream is a quarter of the
 * backlog behind, and is longest at half. A peer that is hung or always too slow gets a resync. */
static void
slow_down(const struct replica_session *session)
{
	const struct replicate_worker *w = session->worker;
	const struct replicate_transport *transport = w->replicate->transport;
	const uint64_t quarter = (w->backlog.mask + 1) / 4,
		       ahead = w->backlog.head - session->stream.sent;

	if (ahead <= quarter || w->backlog.head == w->turn_head || transport->pause == NULL ||
	    stream_has_room(session) || session->unfit || lacks_has_gap(session->peer) ||
	    transport->clock() >= session->counts.lag_since + HEALTHY_US)
		return;
	transport->pause(ahead >= 2 * quarter
		? PAUSE_MAX_US
		: (uint32_t)((ahead - quarter) * PAUSE_MAX_US / quarter));
}

/* Sends the changes that the peer of SESSION has not got. */
static void
send_stream(struct replica_session *session)
{
	const struct replicate_worker *w = session->worker;
	const struct backlog *b = &w->backlog;
	struct stream *s = &session->stream;

	if (s->sent < b->tail)
		replica_session_skip_overwritten(session);
	if (unlikely(session->greeting_due))
		wall_clock_send(session);
	if (unlikely(session->greeting_due))
		return;
	if (unlikely(session->replays))
		refill_replay(session, w->replicate->transport->clock());
	else if (unlikely(s->sent < w->gather.position))
		catch_up(session);
	else if (s->sent < b->head)
		stream_send(session, s, b, false, UINT64_MAX);
}

/* The end of a turn for SESSION, which is outgoing. The entries from the position END on wait for
 * the next batch. True where something is left that could go. */
static bool
send_changes(struct replica_session *session, uint64_t end)
{
	const struct stream *s = &session->stream;
	const bool is_reachable = session_is_up(session) && session->node != NODE_NONE;
	const uint64_t records = session->counts.sent;

	ASSERT(
	    session->outgoing && s->acked <= s->sent && s->sent <= session->worker->backlog.head);
	if (unlikely(session->replay_limited))
		refill_update(session);
	if (is_reachable && s->sent < end)
		send_stream(session);
	if (unlikely(session->worker->gather.is_hurried) && session->may_owe_ack && is_reachable)
		stream_ask_for_ack(session);
	if (is_reachable)
		heat_send(session, session->counts.sent != records);
	if (!session_is_up(session) || s->sent >= end)
		return false;
	count_lag(session);
	slow_down(session);
	return true;
}

/* ---------------------------------------------------------------- turns and ticks */

static bool
has_walks(const struct replicate *r)
{
	return mark_runs(r) || load_relaxed(&r->walk.passes) > 0;
}

/* Does a slice of the node's walks over the store. They may wait for a peer or for another worker,
 * and nobody wakes this worker when they can go on. A failback waits for the partial rounds only. */
static void
continue_walks(struct replicate_worker *w)
{
	const struct replicate *r = w->replicate;
	const uint64_t now = r->transport->clock(), until = now + PACE_SLICE_US;

	if (round_walk_run(w, WALK_CHANGED, until) || mark_go_on(w, until) ||
	    round_walk_run(w, WALK_STORE, until))
		w->walks = WALKS_NOW;
	else if (!has_walks(r))
		w->walks = WALKS_NOT;
	else if (now < load_relaxed(&r->walk.advanced_at) + WALK_LIVELY_US)
		w->walks = WALKS_SOON;
	else
		w->walks = w->id == 0 && mark_runs(r) ? WALKS_SOON : WALKS_NOT;
}

/* Gives each round of W a slice, which begins at NOW. */
static void
slice_rounds(struct replicate_worker *w, uint64_t now)
{
	struct replica_session *session;
	size_t bytes = 0;

	LIST_FOREACH(session, &w->sessions, entry) {
		size_t before = unsent_of(session);

		if (!anti_entropy_runs(session, false))
			continue;
		if (!refill_holds_round(session))
			anti_entropy_slice(session, now + PACE_SLICE_US);
		bytes += written_since(session, before);
	}
	refill_count(w->replicate, bytes, now);
}

/* Continues the rounds of W and the walks of the node, unless it rests. A walk sends nothing, so
 * --refill-rate does not limit it. */
static void
continue_rounds(struct replicate_worker *w)
{
	const uint64_t now = note_clients(w);

	if (pace_rest(&w->pace, now) > 0)
		return;
	if (refill_rest(w->replicate, now) == 0)
		slice_rounds(w, now);
	continue_walks(w);
	count_work(w, PACE_COMPARING, now);
}

/* Sends the streams and ACKs, and continues long groups and rounds. */
static void
visit_sessions(struct replicate_worker *w)
{
	struct gather *g = &w->gather;
	const uint64_t end = g->is_due ? w->backlog.head : g->position;
	bool more = false, rounds = w->walks != WALKS_NOT, owes = false;
	struct replica_session *session;

	if (end > g->position && !placement_all_hold(w))
		placement_sort_entries(w, MAX(g->position, w->backlog.tail));
	LIST_FOREACH(session, &w->sessions, entry) {
		if (session->outgoing)
			more |= send_changes(session, end);
		else if (unlikely(applier_is_busy(&session->receiver.applier)))
			more |= applier_turn(session);
		replica_session_send_ack(session);
		owes |= session->ack.due || session->replays;
		rounds |= session->anti_entropy != NULL && anti_entropy_runs(session, false);
	}
	g->position = end;
	w->is_quiet = !(more | rounds | owes);
	w->busy = more | rounds;
	if (unlikely(rounds))
		continue_rounds(w);
}

static void
count_lags(struct replicate_worker *w)
{
	struct replica_session *session;

	LIST_FOREACH(session, &w->sessions, entry)
		if (session->outgoing)
			count_lag(session);
}

void
replicate_hurry(struct replicate_worker *w)
{
	ASSERT(replicate_worker_is_own(w));
	w->hurries = true;
	w->is_quiet = false;
}

void
replicate_publish_lag(struct replicate_worker *w)
{
	ASSERT(replicate_worker_is_own(w));
	if (!w->has_placement)
		return;
	set_entry_times(w);
	count_lags(w);
}

/* Most turns of a busy worker only add to its next batch, and their cost must not depend on the
 * number of peers. The first entry of a batch is visited, because the lag begins with it. */
bool
replicate_turn_end(struct replicate_worker *w)
{
	struct gather *g = &w->gather;
	bool visits;

	ASSERT(replicate_worker_is_own(w));
	if (!w->has_placement)
		return false;
	take_background(w);
	heat_collect(w);
	visits = !w->is_quiet;
	if (!visits && g->position == w->backlog.head && !w->acked &&
	    !edit_logs_are_used(w->replicate))
		return false;
	visits |= w->timed == g->position && w->timed < w->backlog.head;
	set_entry_times(w);
	gather_decide(w);
	if ((visits |= g->is_due))
		visit_sessions(w);
	/* This comes last, because streams and rounds add jobs. */
	if (edit_logs_are_used(w->replicate))
		visits |= edits_turn_end(w, visits);
	if (visits)
		count_lags(w);
	if (g->is_due)
		gather_end(w);
	if (w->acked && w->on_acked != NULL)
		w->on_acked(w->on_acked_context);
	w->acked = w->hurries = false;
	return w->busy | g->is_waiting | (w->edits_rest != UINT32_MAX);
}

/* Whether SESSION has changes to send at this moment. */
static bool
has_changes(const struct replica_session *session)
{
	const struct replicate_worker *w = session->worker;

	return session_is_up(session) && session->outgoing && session->node != NODE_NONE &&
	    session->stream.sent < w->gather.position && stream_can_send(session, &session->stream);
}

uint32_t
replicate_next_turn(struct replicate_worker *w)
{
	uint64_t now = w->replicate->transport->clock(), left;
	uint64_t wait = MIN(gather_rest(&w->gather, now), w->edits_rest);
	const struct replica_session *session;

	/* With long values the kernel takes as long to send them as the worker took to copy them. */
	if (w->worked != 0)
		pace_worked(&w->pace, PACE_CHANGES, w->worked, now);
	w->worked = 0;
	if (w->is_quiet)
		return (uint32_t)wait;
	if (w->walks != WALKS_NOT) {
		left = pace_rest(&w->pace, now);
		wait = MIN(wait, w->walks == WALKS_NOW ? left : MAX(left, WALK_POLL_US));
	}
	LIST_FOREACH(session, &w->sessions, entry) {
		if (applier_is_busy(&session->receiver.applier))
			left = 0;
		else if (has_changes(session))
			left = session->replays ? refill_rest(w->replicate, now)
						: pace_rest(&w->pace, now);
		else if (session->anti_entropy != NULL && !refill_holds_round(session) &&
		    session_is_up(session) && anti_entropy_runs(session, false) &&
		    anti_entropy_can_go_on(session))
			left = pace_rest(&w->pace, now) + refill_rest(w->replicate, now);
		else
			continue; /* the next tick looks again at a round that is held back */
		wait = left < wait ? left : wait;
	}
	return (uint32_t)wait;
}

/* Begins the round that is due on SESSION, which is up, and continues a background round. */
static void
tick_round(struct replica_session *session)
{
	uint64_t until;
	enum lacks_round_kind due =
	    anti_entropy_runs(session, false) ? LACKS_NO_ROUND : lacks_round_due(session);

	if (due != LACKS_NO_ROUND)
		anti_entropy_begin(session, due == LACKS_BACKGROUND_ROUND);
	if (!anti_entropy_runs(session, true))
		return;
	until = session->worker->replicate->transport->clock() + BACKGROUND_SLICE_US;
	anti_entropy_slice(session, until);
	(void)round_walk_run(session->worker, WALK_BACKGROUND, until);
}

bool
replicate_tick(struct replicate_worker *w)
{
	struct replica_session *session;
	bool more;

	ASSERT(replicate_worker_is_own(w));
	memset(w->headroom, HEADROOM_UNKNOWN, sizeof(w->headroom));
	w->is_quiet = false;
	heat_tick(w);
	partial_tick(w);
	reclaim_tick(w);
	reserve_tick(w);
	if (DURABLE(ADMISSION, w))
		admission_tick(w);
	if (edit_logs_are_used(w->replicate))
		edit_log_reclaim(w);
	more = mark_slice(w);
	w->walks = has_walks(w->replicate) ? WALKS_NOW : WALKS_NOT;
	LIST_FOREACH(session, &w->sessions, entry) {
		if (!session_is_up(session))
			continue;
		session->ack.due |= session->ack.is_deferred;
		lacks_tick(session);
		if (session->outgoing)
			waiver_tick(session);
		tick_round(session);
		replica_session_report_fit(session);
		more |= anti_entropy_runs(session, false);
	}
	return more;
}
