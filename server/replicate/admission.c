/* server/replicate/admission.c: see admission.h. */
#include "server/replicate/admission.h"

#include <sys/param.h>

#include "base/assert.h"
#include "server/core/durable.h"
#include "server/replicate/edits/log.h"
#include "server/replicate/lacks.h"
#include "server/replicate/placement.h"
#include "server/replicate/trace.h"

/* The limits of the lag. Writes whose replies wait should not pile up unconfirmed. */
#define LAG_US      1000000u
#define HELD_LAG_US 250000u

/* The lag of one worker stops the others too, until it ends. If that worker stalls and cannot report
 * the end, they go on after so long. */
#define SHARED_US 1000000u

/* A replica that blocks writes for so long is reported. Its stand-in would need a resync too. */
#define BLOCKS_US        1000000u
#define RESYNC_BLOCKS_US 10000000u

/* The slowest rate at which a healthy replica stores and syncs a large value. */
#define COPY_BYTES_A_US 5u

/* It may be unfit, which the lag behind one large value is enough for. */
static bool
is_receiving(const struct replica_session *session)
{
	return session != NULL && session_is_up(session) && !lacks_has_gap(session->peer);
}

static bool
awaits_resync(const struct replica_session *session)
{
	return !is_receiving(session) || session->unfit;
}

static bool
is_late(const struct replicate_worker *w, uint64_t since, uint64_t now)
{
	return since != 0 &&
	    now > since + (w->replicate->options.holds_writes ? HELD_LAG_US : LAG_US);
}

static bool
is_behind(const struct replicate_worker *w, unsigned node, uint64_t now)
{
	return awaits_resync(w->outgoing[node]) ||
	    is_late(w, w->outgoing[node]->counts.lag_since, now) ||
	    now < load_relaxed(&w->outgoing[node]->peer->late_until);
}

/* If another worker still lags when this one withdraws its report, its next tick repeats that. */
static void
share_lag(struct replica_session *session, uint64_t now)
{
	const uint64_t since = session->counts.lag_since;
	const bool reports = since != 0 && now > since + LAG_US;

	if (reports || session->reports_lag)
		store_relaxed(&session->peer->late_until, reports ? now + SHARED_US : 0);
	session->reports_lag = reports;
}

/* Writes that wait for a copy are acknowledged, so they are no part of the lag. */
bool
admission_awaits_copy(
    const struct replica_session *session, const struct store_key *key, uint32_t point)
{
	struct replicate *r = session->worker->replicate;
	const unsigned log = edit_log_of(r, point);
	const struct jobs *jobs = &session->peer->followers[log].jobs;
	bool awaits;

	lock_take(&r->logs[log].lock);
	awaits = jobs_find_hold(jobs, point) != NULL || jobs_owe(jobs, key, STORE_SEQNO_MAX);
	lock_release(&r->logs[log].lock);
	return awaits;
}

/* Returns *SINCE, which begins at NOW if it is 0. */
static uint64_t
begun(uint64_t *since, uint64_t now)
{
	if (*since == 0)
		*since = now;
	return *since;
}

/* OWED is owed_since of the replica whose copy blocks POINT, or 0. Returns since when a copy has
 * done so, or UINT64_MAX. */
static uint64_t
note_copy(struct admission *a, uint32_t point, uint64_t owed, uint64_t now)
{
	const unsigned i = hold_bucket(point);

	if (a->copies[i].since < owed || (owed == 0 && a->copies[i].point == point))
		a->copies[i].since = 0;
	if (owed == 0)
		return UINT64_MAX;
	if (a->copies[i].point != point)
		a->copies[i].since = 0;
	a->copies[i].point = point;
	return begun(&a->copies[i].since, now);
}

bool
admission_is_closed(struct replicate_worker *w, const struct store_key *key, uint64_t *waited)
{
	const uint64_t now = w->replicate->transport->clock();
	const uint32_t point = placement_point_cached(w, key);
	struct admission *a = &w->admission;
	uint16_t nodes[HOLDERS_MAX];
	const unsigned n = waiver_confirmers(w, point, nodes);
	uint64_t since = UINT64_MAX, owed = 0, copying;

	ASSERT(replicate_worker_is_own(w) && DURABLE(ADMISSION, w));
	if (placement_primary_at(w, point) != w->placement.self)
		return false;
	for (const uint16_t *node = nodes; node < nodes + n; node++) {
		if (is_behind(w, *node, now))
			since = MIN(since, begun(&a->blocks_since[*node], now));
		else if (is_late(w, a->owed_since[*node], now) &&
		    admission_awaits_copy(w->outgoing[*node], key, point))
			owed = a->owed_since[*node];
	}
	copying = note_copy(a, point, owed, now);
	since = MIN(since, copying);
	if (n == 0 && replicate_least_copies(w) > 0)
		since = begun(&a->alone_since, now);
	*waited = since < now ? (now - since) / 1000 : 0;
	return since != UINT64_MAX;
}

bool
admission_is_stuck(const struct replicate_worker *w, uint32_t point, uint64_t milliseconds)
{
	const uint64_t now = w->replicate->transport->clock();
	uint16_t nodes[HOLDERS_MAX];
	const unsigned n = waiver_confirmers(w, point, nodes);

	for (const uint16_t *node = nodes; node < nodes + n; node++) {
		const struct replica_session *session = w->outgoing[*node];

		if (awaits_resync(session) ||
		    is_late(w, session->counts.lag_since, now - MIN(now, 1000 * milliseconds)))
			return true;
	}
	return n == 0 && replicate_least_copies(w) > 0;
}

/* A replica stores a value only after its last byte, and sends no ACK before. So each time that the link
 * has taken more, the replica gets the time to store all bytes so far. */
static void
watch_copy(struct replica_session *session, uint64_t now)
{
	const struct long_value *value = &session->stream.value;
	struct replicate_peer *peer = session->peer;
	uint64_t taken = long_value_is_under_way(value) ? value->record.offset : 0, due;

	if (!is_receiving(session) || load_relaxed(&peer->owed_jobs) == 0 ||
	    !edit_sender_has_jobs(session))
		session->copy_from = session->counts.edit_bytes;
	taken += session->counts.edit_bytes - session->copy_from;
	due = now + taken / COPY_BYTES_A_US;
	if (taken != session->copy_taken && due > load_relaxed(&peer->copy_due))
		store_relaxed(&peer->copy_due, due);
	session->copy_taken = taken;
}

bool
admission_allows_copy(const struct replicate_worker *w, uint64_t position)
{
	const uint64_t now = w->replicate->transport->clock();
	bool has_copy = false;

	ASSERT(replicate_worker_is_own(w));
	for (unsigned i = 0; i < w->placement.count; i++) {
		const struct replica_session *session = w->outgoing[i];

		if (!waiver_is_follower(w, i))
			continue;
		if (is_receiving(session) && now < load_relaxed(&session->peer->copy_due))
			has_copy = true;
		else if (!replicate_has_acked(w, i, position))
			return false;
	}
	return has_copy;
}

/* After a restart all replicas resync. The last one gets twice as long as the others have needed. */
static uint64_t
blamed_from(const struct admission *a, const struct replica_session *session, uint64_t since)
{
	if (!awaits_resync(session))
		return MAX(since, load_relaxed(&session->peer->freshness.busy_at)) + BLOCKS_US;
	return since + RESYNC_BLOCKS_US + 2 * (MAX(a->most_behind_at, since) - since);
}

static void
trace_blocker(const struct replica_session *session)
{
	trace_peer(session->peer, "writes wait",
	    awaits_resync(session) ? "it is down or needs a resync" : "it lags too far behind");
}

/* If most replicas are behind, the fault is more likely this node's. */
void
admission_tick(struct replicate_worker *w)
{
	const uint64_t now = w->replicate->transport->clock();
	struct admission *a = &w->admission;
	unsigned behind = 0, followers = 0;
	uint64_t blocker = 0;

	for (unsigned i = 0; i < w->placement.count; i++) {
		const struct replica_session *session = w->outgoing[i];
		const bool is_owed = session != NULL && load_relaxed(&session->peer->owed_jobs) > 0;

		if (session != NULL)
			watch_copy(w->outgoing[i], now);
		if (!waiver_is_follower(w, i)) {
			a->blocks_since[i] = a->owed_since[i] = 0;
			continue;
		}
		followers++;
		if (session != NULL)
			share_lag(w->outgoing[i], now);
		a->owed_since[i] = is_owed ? begun(&a->owed_since[i], now) : 0;
		if (!is_behind(w, i, now)) {
			a->blocks_since[i] = 0;
			continue;
		}
		if (a->blocks_since[i] != 0 && session != NULL)
			trace_blocker(session);
		behind++;
		if (a->blocks_since[i] != 0 && now > blamed_from(a, session, a->blocks_since[i]))
			blocker = w->placement.ids[i];
	}
	if (2 * behind > followers + 1)
		a->most_behind_at = now;
	else if (blocker != 0)
		store_relaxed(&w->replicate->blocker, blocker);
}

uint64_t
admission_take_blocker(struct replicate *r)
{
	return __atomic_exchange_n(&r->blocker, 0, __ATOMIC_RELAXED);
}
