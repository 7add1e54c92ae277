/* server/replicate/freshness.c: how old this node's replicas of each peer's keys can be.
 *
 * A link that looks healthy proves nothing. It can be silent, one of several can be dead, and the
 * stream on it can be far behind. So worker 0 asks each peer for its status several times a lease:
 *
 *	replica                                    primary
 *	PING, FRAME_STATUS, id = my clock    -->
 *	                                     <--   PONG, the same id, [lag 8][held 8][busy 8]
 *
 * LAG is the age in microseconds of the primary's oldest write that the replica has not
 * acknowledged, over all workers. The replica therefore has every write made before ID - LAG. That
 * time is on the replica's own clock, so a delayed PONG cannot make the replica look fresh. The
 * replica is fresh for two leases from then.
 *
 * A copy can hold back a hash tag for longer (edits/hold.h). HELD, which is left out if it is 0, has
 * a bit for each bucket of points with a hold. The replica serves no reads of those points.
 *
 * The primary asks its replica in the same way. BUSY, which is also left out if it is 0, says that a
 * large write delays the acknowledgements of a durable replica. That lag is not held against it.
 *
 * Without voters no failover ends the wait, so a replica also stays fresh while the primary's host
 * answers and its process does not: a process that has exited or is hung makes no writes.
 *
 * A node of release 0.2.0 or earlier sends a PONG without a lag, which counts as 0.
 */
#include <endian.h>
#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "cluster/changes.h"
#include "server/core/durable.h"
#include "server/core/lease.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/journal/kept.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/replicate/attach.h"
#include "server/replicate/edits/mend.h"
#include "server/replicate/lacks.h"
#include "server/replicate/position_table.h"
#include "server/replicate/state.h"

#define FRESH_LEASES 2u
#define ASKS         5u /* requests in FRESH_LEASES */
#define ASKS_STALE   25u

/* A stale replica has caught up when its lag is below this. */
#define CAUGHT_UP_US 100000u

/* Work on a large write counts for so long, which includes its sync. */
#define BUSY_US 1000000u

#define LAG_UNKNOWN UINT64_MAX

/* In nanoseconds, like all times of answer_clock. */
static uint64_t
fresh_for(const struct cluster *cl)
{
	return FRESH_LEASES * cl->lease;
}

static bool
is_fresh(const struct cluster *cl, const struct replicate_peer *peer, uint64_t now)
{
	uint64_t complete_at = load_relaxed(&peer->freshness.complete_at);

	return complete_at != 0 && now < complete_at + fresh_for(cl);
}

/* An idle node does not ask. That keeps it from serving reads, but it is no sign of a lost link. */
static bool
is_in_touch(const struct cluster *cl, const struct replicate_peer *peer, uint64_t now)
{
	uint64_t quiet_at = load_relaxed(&peer->freshness.quiet_at);

	return is_fresh(cl, peer, now) || (quiet_at != 0 && now < quiet_at + fresh_for(cl));
}

/* This node has every write that PEER made before the time AT. */
static void
note_complete(struct replicate_peer *peer, uint64_t at)
{
	if (at > load_relaxed(&peer->freshness.complete_at))
		store_relaxed(&peer->freshness.complete_at, at);
}

/* Whether this node is getting on with a large write: it receives or applies one of PEER, or its
 * journal saves one. A durable primary admits no writes for a late replica, so that work ends. */
static bool
is_busy(const struct cluster *cl, const struct replicate_peer *peer)
{
	const uint64_t at = load_relaxed(&peer->freshness.large_write_at);

	return DURABLE_OPTION(BUSY_REPLICA, &cl->replicate->options) &&
	    (peer->transport->clock() < at + BUSY_US || journal_is_saving(cl->server->journal));
}

/* ---------------------------------------------------------------- the primary */

/* What the streams of all workers to one peer have in common. */
struct streams {
	unsigned intact; /* how many are up and within their backlog */
	bool has_unfit;  /* the last ACK of some stream may cover a refused write */
	uint64_t oldest; /* when the oldest unacknowledged write was made; UINT64_MAX = none */
};

static void
add_stream(struct streams *all, const struct replica_session *session)
{
	const struct peer_counts *counts = &session->counts;
	uint64_t since = load_acquire(&counts->lag_since);

	all->intact += load_relaxed(&counts->links) > 0 &&
	    load_relaxed(&counts->lag_bytes) <= load_relaxed(&session->worker->backlog.mask);
	all->has_unfit |= load_relaxed(&session->unfit);
	if (since != 0 && since < all->oldest)
		all->oldest = since;
}

static struct streams
streams_to(struct replicate *r, const struct replicate_peer *peer)
{
	struct streams all = {.oldest = UINT64_MAX};
	const struct replica_session *session;

	lock_take(&r->lock);
	for (unsigned i = 0; i < r->options.workers; i++) {
		if (r->workers[i] == NULL)
			continue;
		LIST_FOREACH(session, &r->workers[i]->sessions, entry)
			if (session->outgoing && session->peer == peer) {
				add_stream(&all, session);
				break;
			}
	}
	lock_release(&r->lock);
	return all;
}

static uint64_t
lag_of(struct replicate *r, struct replicate_peer *peer)
{
	const struct streams all = streams_to(r, peer);
	const uint64_t now = r->transport->clock();

	if (lacks_has_gap(peer) || all.intact < r->options.workers)
		return LAG_UNKNOWN;
	return now > all.oldest ? now - all.oldest : 0;
}

/* A write has its job before it stops counting as lag, so the jobs are read last. */
uint64_t
replicate_lacks_since(struct replicate *r, uint64_t node_id)
{
	const struct replicate_peer *peer = replicate_peer_get(r, node_id);
	struct streams all;

	if (peer == NULL)
		return 0;
	all = streams_to(r, peer);
	if (all.intact < r->options.workers || all.has_unfit || load_acquire(&peer->owed_jobs) > 0)
		return 0;
	return all.oldest;
}

/* Ask after lag_of: a write has its job before it stops counting as lag. A durable replica
 * also keeps outdated items outside holds, and nothing counts those by point. */
static uint64_t
held_buckets(const struct replicate *r, const struct replicate_peer *peer)
{
	uint64_t held = 0, jobs = 0;

	for (unsigned i = 0; i < HOLD_BUCKETS; i++) {
		const uint32_t n = load_acquire(&peer->held_jobs[i]);

		held |= (uint64_t)(n > 0) << i;
		jobs += n;
	}
	return DURABLE_OPTION(OWED_UNREAD, &r->options) && load_acquire(&peer->owed_jobs) > jobs
	    ? UINT64_MAX
	    : held;
}

/* After `ringctl shutdown` no node accepts writes, so replicas miss none while the links close. */
static bool
has_halted(const struct worker *w)
{
	return w->cluster->halt == HALT_QUIET && load_relaxed(&w->stopping);
}

bool
replicate_on_ping(struct link *l, const struct frame *frame)
{
	const struct cluster *cl = link_worker(l)->cluster->cluster;
	struct replica_session *session = *link_session(l);
	uint64_t status[3];
	size_t words = 3;

	if ((frame->flags & FRAME_HANDOVER) && session != NULL)
		return handover_receive(session, frame);
	if ((frame->flags & FRAME_WAIVER) && session != NULL)
		return waiver_receive(session, frame);
	if ((frame->flags & FRAME_POSITIONS) && session != NULL)
		return position_table_receive(l, frame);
	if (!(frame->flags & FRAME_STATUS) || session == NULL)
		return link_on_ping(l, frame);
	if (!has_halted(link_worker(l)))
		position_table_on_status(session, frame->body);
	status[0] = htole64(lag_of(cl->replicate, session->peer));
	status[1] = htole64(held_buckets(cl->replicate, session->peer));
	status[2] = htole64(link_version(l) >= FRAME_VERSION_0_5 && is_busy(cl, session->peer));
	while (words > 1 && status[words - 1] == 0)
		words--;
	(void)link_write(l, FRAME_PONG,
	    FRAME_STATUS | (load_relaxed(&cl->catching_up) ? FRAME_CATCHING_UP : 0), frame->id,
	    slice_of((const char *)status, words * sizeof(status[0])));
	return true;
}

/* ---------------------------------------------------------------- the replica */

/* PEER has answered the request made at ASKED with LAG. */
static void
take_lag(const struct cluster *cl, struct replicate_peer *peer, uint64_t asked, uint64_t lag)
{
	const bool lags = lag != LAG_UNKNOWN && lag >= fresh_for(cl) / 1000;

	/* The replica serves no reads, but it has not lost touch. */
	if (lag != LAG_UNKNOWN && is_busy(cl, peer) && is_in_touch(cl, peer, asked)) {
		raise_relaxed(&peer->freshness.quiet_at, asked);
		if (lags)
			return;
	}
	/* So many writes are not just in flight if the primary fails now. The first answer on a new
	 * link does not count, because the writes from the moment of the break are being replayed. */
	if (lags && peer->freshness.lagged && lacks_trust(peer) == SOURCE_CURRENT)
		lacks_doubt_changes(peer, "this node lags too far behind");
	peer->freshness.lagged = lags;
	if (lag >= fresh_for(cl) / 1000 || lag * 1000 >= asked)
		return;
	store_relaxed(&peer->freshness.reported_at, asked - lag * 1000);
	if (is_in_touch(cl, peer, answer_clock()) ||
	    (lag < CAUGHT_UP_US && load_relaxed(&peer->rounds) == 0))
		note_complete(peer, asked - lag * 1000);
}

bool
replicate_on_pong(struct link *l, const struct frame *frame)
{
	struct replica_session *session = *link_session(l);
	struct freshness *f;
	struct slice body = frame->body;
	uint64_t lag = 0, held = 0, busy = 0;

	if (!link_on_pong(l, frame))
		return false;
	if ((frame->flags & FRAME_WAIVER) && session != NULL)
		return waiver_receive(session, frame);
	if ((frame->flags & FRAME_POSITIONS) && session != NULL)
		return position_table_receive(l, frame);
	if (frame->id == 0 || session == NULL || frame->id > answer_clock())
		return true;
	if (slice_take_u64(&body, &lag) && slice_take_u64(&body, &held))
		(void)slice_take_u64(&body, &busy);
	f = &session->peer->freshness;
	if (busy != 0)
		store_relaxed(&f->busy_at, session->peer->transport->clock());
	store_relaxed(&f->held, held);
	store_relaxed(&f->flags, frame->flags);
	store_relaxed(&f->answered, frame->id);
	take_lag(link_worker(l)->cluster->cluster, session->peer, frame->id, lag);
	return true;
}

/* Whether W's node belongs to a large cluster with automatic failover and has nothing to do
 * (server/membership/idle.h). Its replicas may then go stale: a read waits for the failover. */
static bool
node_is_idle(const struct worker *w)
{
	for (uint32_t i = 0; i < w->server->worker_count; i++)
		if (!load_relaxed(&w->server->workers[i]->cluster->idle))
			return false;
	return w->cluster->votes;
}

/* A replica that is stale, or half-way there, asks again soon after each answer. It then serves,
 * and can be promoted, as soon as it has caught up. */
static uint64_t
interval_of(const struct cluster *cl, const struct replicate_peer *peer, uint64_t now)
{
	const bool answered = load_relaxed(&peer->freshness.answered) == peer->freshness.asked;

	return fresh_for(cl) /
	    (answered && !is_fresh(cl, peer, now + fresh_for(cl) / 2) ? ASKS_STALE : ASKS);
}

/* The peer's host has the last request, and the peer has not answered it. */
static bool
is_hung(const struct replica_session *session)
{
	const struct freshness *f = &session->peer->freshness;

	return load_relaxed(&f->answered) != f->asked && link_has_delivered(session->link);
}

/* What the requests of one turn have in common. */
struct asking {
	uint64_t now;
	bool idle;
	bool at_once;      /* BODY has news */
	struct slice body; /* see position_table.h */
};

static void
watch_peer(struct worker *w, const struct replica_session *session, const struct asking *ask)
{
	const uint64_t now = ask->now;
	const struct cluster *cl = w->cluster->cluster;
	struct freshness *f = &session->peer->freshness;
	uint64_t interval;
	bool lapsed;

	/* This node's first link to the peer. Reads also need a resync, which follows. */
	if (f->asked == 0 && session_is_up(session))
		note_complete(session->peer, now);
	lapsed = !is_in_touch(cl, session->peer, now);
	store_relaxed(&f->lapsed, lapsed);
	store_relaxed(&f->voted, w->cluster->votes);
	store_relaxed(&f->unwatched, lapsed && !w->cluster->votes && !load_relaxed(&f->exited));
	store_relaxed(
	    &f->sole, w->cluster->votes && changes_waits_skip_nobody(w->cluster->topology));
	if (!session_is_up(session)) {
		mend_note_silence(session);
		return;
	}
	interval = interval_of(cl, session->peer, now);
	if (mend_is_timed(session))
		interval = MIN(interval, MEND_ASK_US * UINT64_C(1000));
	if (ask->idle && !lapsed && !(load_relaxed(&f->flags) & FRAME_CATCHING_UP)) {
		store_relaxed(&f->quiet_at, now);
	} else if (ask->at_once || now - f->asked >= interval) {
		if (!w->cluster->votes && !lapsed && is_hung(session))
			note_complete(session->peer, f->asked);
		if (!ask->at_once && load_relaxed(&f->answered) != f->asked)
			mend_note_silence(session);
		f->asked = now;
		(void)link_write(session->link, FRAME_PING, FRAME_STATUS, now, ask->body);
	}
}

void
replicate_ask_status(struct worker *w)
{
	const struct replicate_worker *rw = w->cluster->replicate;
	struct asking ask;
	uint64_t log_time;

	if (w->id != 0)
		return;
	ask.idle = load_relaxed(&w->cluster->idle) && node_is_idle(w);
	ask.now = answer_clock();
	ask.body = position_table_announce(
	    rw->replicate, ask.idle || has_halted(w), &log_time, &ask.at_once);
	for (unsigned i = 0; i < rw->placement.count; i++)
		if (rw->outgoing[i] != NULL)
			watch_peer(w, rw->outgoing[i], &ask);
}

void
replicate_note_dial(struct cluster *cl, uint64_t node_id, bool refused)
{
	struct replicate_peer *peer = replicate_peer_get(cl->replicate, node_id);
	const uint64_t now = answer_clock();
	struct freshness *f;

	if (peer == NULL)
		return;
	f = &peer->freshness;
	/* A process that is not running makes no writes. A replica that was stale stays stale. */
	refused = refused && streams_to(cl->replicate, peer).intact == 0 &&
	    (load_relaxed(&f->exited) || load_relaxed(&f->complete_at) == 0 ||
		is_fresh(cl, peer, now));
	store_relaxed(&f->exited, refused);
	if (refused)
		note_complete(peer, now);
}

void
replicate_note_hung(struct cluster *cl, uint64_t node_id)
{
	struct replicate_peer *peer = replicate_peer_get(cl->replicate, node_id);
	const uint64_t now = answer_clock();

	if (peer != NULL && is_fresh(cl, peer, now))
		note_complete(peer, now);
}

/* ---------------------------------------------------------------- questions */

/* NULL if memory is out. */
static const struct replicate_peer *
peer_at(const struct worker *w, unsigned node)
{
	const struct replicate_worker *rw = w->cluster->replicate;

	ASSERT(worker_is_own(w) && node < rw->placement.count);
	return rw->outgoing[node] != NULL ? rw->outgoing[node]->peer
					  : replicate_peer_get(rw->replicate, rw->ids[node]);
}

bool
replicate_is_fresh(const struct worker *w, unsigned node)
{
	const struct replicate_peer *peer = peer_at(w, node);

	return peer != NULL && is_fresh(w->cluster->cluster, peer, answer_clock());
}

static uint64_t
held_by(const struct worker *w, unsigned node)
{
	const struct replica_session *session = w->cluster->replicate->outgoing[node];

	return session != NULL ? load_relaxed(&session->peer->freshness.held) : 0;
}

bool
replicate_has_holds(const struct worker *w, unsigned node)
{
	return held_by(w, node) != 0;
}

bool
replicate_is_held(const struct worker *w, unsigned node, uint32_t point)
{
	return held_by(w, node) >> hold_bucket(point) & 1;
}

bool
replicate_is_reported_fresh(const struct worker *w, unsigned node)
{
	return replicate_is_fresh(w, node) &&
	    answer_clock() <
	    load_relaxed(&peer_at(w, node)->freshness.reported_at) + fresh_for(w->cluster->cluster);
}

/* A resync that has just ended counts, because the peer's next status may be yet to come. */
uint64_t
replicate_covered_until(const struct cluster *cl, uint64_t node_id)
{
	const struct replicate_peer *peer = replicate_peer_get(cl->replicate, node_id);
	uint64_t finished, since_resync, now, at;

	if (peer == NULL)
		return 0;
	finished = load_relaxed(&peer->finished);
	now = answer_clock(); /* first, so that a pause here makes the resync look older */
	since_resync = (cl->replicate->transport->clock() - finished) * 1000;
	at = now > since_resync ? now - since_resync : 0;
	at = MAX(at, load_relaxed(&peer->freshness.complete_at));
	at = MAX(at, load_relaxed(&peer->freshness.quiet_at));
	return at != 0 ? at + fresh_for(cl) : 0;
}

bool
replicate_was_cut_off(const struct cluster *cl, uint64_t node_id)
{
	return cl->keeper.page != NULL &&
	    keeper_time_of(cl->keeper.page->leased, node_id) > replicate_covered_until(cl, node_id);
}

bool
replicate_has_exited(const struct worker *w, unsigned node)
{
	const struct replicate_peer *peer = peer_at(w, node);

	return peer != NULL && load_relaxed(&peer->freshness.exited);
}

bool
replicate_sends_status(struct link *l)
{
	const struct replica_session *session = *link_session(l);

	return session != NULL && (load_relaxed(&session->peer->freshness.flags) & FRAME_STATUS);
}

bool
replicate_peer_catches_up(const struct cluster *cl)
{
	struct replicate *r = cl->replicate;
	const uint64_t now = answer_clock();
	const struct replicate_peer *peer;
	bool any = false;

	lock_take(&r->lock);
	LIST_FOREACH(peer, &r->peers, entry)
		any |= (load_relaxed(&peer->freshness.flags) & FRAME_CATCHING_UP) &&
		    now < load_relaxed(&peer->freshness.answered) + fresh_for(cl);
	lock_release(&r->lock);
	return any;
}

/* Whether W has just resumed, and PEER has not confirmed since that W's node has its writes. */
static bool
has_slept_through(struct worker *w, const struct replicate_peer *peer)
{
	uint64_t ago;

	return link_worker_was_paused(w, &ago) &&
	    load_relaxed(&peer->freshness.reported_at) + ago * 1000000 < answer_clock();
}

void
replicate_status_link_down(struct link *l)
{
	const struct replica_session *session = *link_session(l);

	if (session == NULL)
		return;
	/* Without voters, nobody else notices that this node was paused while its primary went on. */
	if (!link_worker(l)->cluster->votes && has_slept_through(link_worker(l), session->peer))
		lacks_doubt_changes(session->peer, "this node was paused");
	if (!link_outgoing(l) || link_worker(l)->id != 0)
		return;
	store_relaxed(&session->peer->freshness.answered, 0);
	/* The next link asks at once. 0 would stand for the first link. */
	if (session->peer->freshness.asked != 0)
		session->peer->freshness.asked = 1;
}
