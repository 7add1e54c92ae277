/* server/membership/repair/failback.c: see failback.h. */
#include "server/membership/repair/failback.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/atomics.h"
#include "base/log.h"
#include "cluster/health/failback_need.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/forward/call_round.h"
#include "server/membership/impl.h"
#include "server/membership/status/stats.h"
#include "server/settings/settings.h"
#include "server/stats/stats.h"

#define ROUND_MS 200u

/* How long a write that lacked a replica is reported. One that the crash itself stalled is older. */
#define WANTED_MS 2000u

/* A client that doubles its pause tries again within about the time for which it has tried so far. */
#define LONG_ABSENCE_MS 5000u
#define MARGIN_MS       2000u
#define DELAY_MAX_MS    35000u

/* What the peers have answered. Times are monotonic_ms. */
struct peer_advice {
	uint64_t ready_since; /* as it was when they were asked */
	uint64_t reconnected_at;
	bool is_needed;
	char reason[FAILBACK_REASON_MAX];
};

struct failback {
	/* Worker 0. */
	struct call_round calls; /* the first member */
	uint64_t next_round;
	uint64_t asked_for; /* the READY_SINCE of CALLS */

	/* Atomic. */
	uint64_t ready_since; /* the polls run unless this is 0; earlier answers are outdated */
	uint64_t seconds_left;
	uint64_t replica_wanted_at;

	struct lock lock;
	struct peer_advice advice GUARDED_BY(lock);

	/* The cluster thread. */
	uint64_t returned_at; /* 0 unless a delay is possible */
	bool is_waived;       /* until this node has its keys */
	bool is_logged;
};

bool
failback_init(struct membership_thread *t)
{
	if ((t->failback = calloc(1, sizeof(*t->failback))) == NULL)
		return false;
	lock_init(&t->failback->lock, LOCK_CLUSTER);
	return true;
}

void
failback_fini(struct membership_thread *t)
{
	if (t->failback != NULL)
		lock_fini(&t->failback->lock);
	free(t->failback);
	t->failback = NULL;
}

static struct failback *
failback_of(const struct cluster *cl)
{
	return cl->thread != NULL ? cl->thread->failback : NULL;
}

uint64_t
failback_wait_seconds(const struct cluster *cl)
{
	const struct failback *f = failback_of(cl);

	return f != NULL ? load_relaxed(&f->seconds_left) : 0;
}

void
failback_tell(const struct cluster *cl, struct stats_sink *sink)
{
	const uint64_t seconds = failback_wait_seconds(cl);
	const struct stats_label *label = NULL;

	if (seconds > 0)
		STAT(failback_wait_seconds, GAUGE, "seconds", seconds, "");
}

/* ---------------------------------------------------------------- the cluster thread */

void
failback_note_wanted_replica(struct membership_thread *t)
{
	ASSERT(membership_thread_is_own(t));
	store_relaxed(&t->failback->replica_wanted_at, monotonic_ms());
}

static bool
is_enabled(const struct settings *s)
{
	const int32_t delay = load_relaxed(&s->failback_delay);

	if (delay < 0)
		return s->redis_cluster_port != 0 || s->sentinel_port != 0;
	return delay > 0;
}

/* Returns how much longer to wait, in milliseconds. If that is 0, *WHY may say why. */
static uint64_t
time_left(const struct membership_thread *t, const struct peer_advice *a, const char **why)
{
	const int32_t delay = load_relaxed(&t->cluster->server->settings->failback_delay);
	const uint64_t end =
	    delay < 0 ? a->reconnected_at : t->failback->returned_at + (uint64_t)delay * 1000;
	const uint64_t now = monotonic_ms();

	if (now >= end)
		return 0;
	if (a->is_needed)
		*why = a->reason;
	else if (job_board_runs(&t->cluster->job))
		*why = "a membership change is in progress";
	return *why == NULL ? end - now : 0;
}

static void
end_delay(struct failback *f)
{
	store_relaxed(&f->ready_since, 0);
	store_relaxed(&f->seconds_left, 0);
	f->returned_at = 0;
	f->is_logged = false;
}

/* Whether other nodes serve this node's keys after a failover, and a delay could apply. */
static bool
may_wait(struct membership_thread *t)
{
	const struct cluster *cl = t->cluster;
	struct failback *f = t->failback;
	unsigned self;

	/* A node that joins has no clients that wait for it. */
	if (!topology_find_id(cl->topology, cl->node_id, &self)) {
		f->is_waived = true;
		return false;
	}
	if (topology_node(cl->topology, self)->eligible) {
		f->is_waived = false;
		return false;
	}
	return t->settle.lost && !f->is_waived && !topology_node(cl->topology, self)->witness &&
	    load_relaxed(&t->leave.begun) == 0 && is_enabled(cl->server->settings);
}

bool
failback_is_due(struct membership_thread *t, bool is_ready)
{
	struct failback *f = t->failback;
	struct peer_advice advice;
	const char *why = NULL;
	uint64_t left;

	ASSERT(membership_thread_is_own(t));
	if (!may_wait(t)) {
		end_delay(f);
		return is_ready;
	}
	if (f->returned_at == 0)
		f->returned_at = monotonic_ms();
	/* A peer would seem to be down. */
	if (!is_ready || dial_lacks_link(t)) {
		store_relaxed(&f->ready_since, 0);
		store_relaxed(&f->seconds_left, 0);
		return false;
	}
	if (f->ready_since == 0)
		store_relaxed(&f->ready_since, monotonic_ms());
	lock_take(&f->lock);
	advice = f->advice;
	lock_release(&f->lock);
	if (advice.ready_since != f->ready_since)
		return false;
	if ((left = time_left(t, &advice, &why)) == 0) {
		if (why != NULL)
			log_notice("failing back without further delay, because %s", why);
		f->is_waived = true;
		end_delay(f);
		return true;
	}
	store_relaxed(&f->seconds_left, (left + 999) / 1000);
	if (!f->is_logged)
		log_notice(
		    "this node has caught up, and fails back in %llu s, so that clients can reconnect first (--failback-delay)",
		    (unsigned long long)f->seconds_left);
	f->is_logged = true;
	return false;
}

/* ---------------------------------------------------------------- worker 0 */

static void
judge(const struct worker *w, const struct facts *facts, struct peer_advice *a)
{
	const struct settings *s = w->server->settings;

	for (unsigned i = 0; i < facts->count; i++) {
		const uint64_t wait = MIN(facts->nodes[i].reconnect_wait_ms, DELAY_MAX_MS);

		if (wait > 0)
			a->reconnected_at = MAX(a->reconnected_at, monotonic_ms() + wait);
	}
	a->is_needed = failback_is_needed(
	    facts, w->cluster->self, MAX(s->min_replicas, s->sync_replicas), a->reason);
}

/* Without memory for the answers there is no delay. */
static void
end_round(struct call_round *calls, const struct worker *w)
{
	struct failback *f = (struct failback *)calls;
	struct facts *facts = membership_facts(calls, w);
	struct peer_advice a = {
	    .ready_since = f->asked_for, .is_needed = true, .reason = "memory is out"};

	if (facts != NULL && w->cluster->self != CLUSTER_NOT_LISTED)
		judge(w, facts, &a);
	free(facts);
	call_round_fini(calls);
	lock_take(&f->lock);
	f->advice = a;
	lock_release(&f->lock);
}

static void
on_answers(struct call_round *calls)
{
	end_round(calls, calls->worker);
}

void
failback_worker_tick(struct worker *w)
{
	struct failback *f = w->id == 0 ? failback_of(w->server->cluster) : NULL;
	const uint64_t ready_since = f != NULL ? load_relaxed(&f->ready_since) : 0;

	ASSERT(worker_is_own(w));
	if (ready_since == 0 || f->calls.open > 0 ||
	    (ready_since == f->asked_for && monotonic_ms() < f->next_round))
		return;
	f->next_round = monotonic_ms() + ROUND_MS;
	f->asked_for = ready_since;
	f->calls.done = on_answers;
	if (!membership_ask_nodes(&f->calls, w) || f->calls.open == 0)
		end_round(&f->calls, w);
}

void
failback_worker_fini(struct worker *w)
{
	if (w->id == 0 && failback_of(w->server->cluster) != NULL)
		call_round_fini(&failback_of(w->server->cluster)->calls);
}

/* ---------------------------------------------------------------- a peer */

/* Returns how long clients may still need to reconnect to the node of L, in milliseconds. */
static uint64_t
reconnect_wait(const struct link *l, uint64_t now)
{
	uint64_t returned;
	const uint64_t absence = link_absence(l, &returned);
	const uint64_t end = returned + MIN(absence + MARGIN_MS, DELAY_MAX_MS);

	return absence > LONG_ABSENCE_MS && now < end ? end - now : 0;
}

static bool
awaits_replicas(const struct cluster *cl)
{
	const struct failback *f = failback_of(cl);
	const uint64_t at = f != NULL ? load_relaxed(&f->replica_wanted_at) : 0;

	return at != 0 && monotonic_ms() < at + WANTED_MS;
}

size_t
failback_write_advice(struct link *l, char *text, size_t size)
{
	struct worker *w = link_worker(l);
	const struct topology *t = w->cluster->topology;
	unsigned node;
	size_t len;

	if (link_role(l) != HANDSHAKE_PEER || !topology_find_id(t, link_node_id(l), &node) ||
	    topology_node(t, node)->eligible || link_to(w, node) == NULL)
		return 0;
	len = (size_t)snprintf(text, size, "reconnect_wait_ms %llu\nawaits_replicas %d\n",
	    (unsigned long long)reconnect_wait(link_to(w, node), link_now(w)),
	    awaits_replicas(w->server->cluster));
	return len < size ? len : 0;
}
