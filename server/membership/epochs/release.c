/* server/membership/epochs/release.c: see release.h. */
#include "server/membership/epochs/release.h"

#include <assert.h>
#include <string.h>
#include <time.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "cluster/arcs.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/forward/forward.h"
#include "server/link/link.h"
#include "server/membership/impl.h"
#include "server/region/region.h"
#include "server/replicate/attach.h"
#include "server/replicate/handover.h"
#include "server/replicate/replicate.h"
#include "server/replicate/shortfall.h"
#include "server/replicate/waiver.h"
#include "server/settings/settings.h"
#include "server/txn/txn.h"

/* The last changes are waited for so long at most. */
#define RELEASE_MS 100u

/* Other nodes get the same topology at the same time. None publishes it before the others have released their keys, if they are
 * not slower than this. */
#define OVERLAP_MS 10u

/* A change without a vote cannot be given up, and the cluster thread must not look hung. So it waits only this long for a
 * transaction that has written. */
#define WITHOUT_VOTES_MS 1500u

static void
rest(void)
{
	const struct timespec moment = {0, 500000};

	(void)nanosleep(&moment, NULL);
}

/* Looks at one point of the ring, where NOW holds and NEXT follows. */
typedef bool point_test(const struct membership_thread *thread, const struct topology *now,
    const struct topology *next, uint32_t point);

/* Whether TEST says yes of some keys. */
static bool
any_point(const struct membership_thread *thread, const struct topology *next, point_test *test)
{
	const struct topology *now = thread->cluster->topology;
	struct arcs arcs = arcs_of(now, next);

	while (arcs_next(&arcs))
		if (test(thread, now, next, (uint32_t)arcs.begin))
			return true;
	return false;
}

static bool
is_given(const struct membership_thread *thread, const struct topology *now,
    const struct topology *next, uint32_t point)
{
	return cluster_owns(thread->cluster, now, point) &&
	    !cluster_owns(thread->cluster, next, point);
}

/* Whether this node gets the keys at POINT from another one that does not have NEXT yet. */
static bool
is_kept(const struct membership_thread *thread, const struct topology *now,
    const struct topology *next, uint32_t point)
{
	uint16_t owner;

	return cluster_owns(thread->cluster, next, point) &&
	    !cluster_owns(thread->cluster, now, point) &&
	    topology_holders(now, point, &owner, 1) > 0 &&
	    known_lags(&thread->known, topology_node(now, owner)->id, topology_epoch(next));
}

bool
release_is_awaited(const struct membership_thread *thread, const struct topology *t)
{
	ASSERT(membership_thread_is_own(thread));
	return any_point(thread, t, is_kept) && !any_point(thread, t, is_given);
}

/* Has W's next turn begin now, with release_take. */
static void
call(struct worker *w)
{
	store_relaxed(&w->cluster->tick, true);
	worker_wake(w);
}

/* Has all workers release what T takes, with GIVEN for reads as well, and waits until they have. A worker that clears its last
 * tick at the same moment may miss the call: so it is repeated. With a PATIENCE of 0 a worker can refuse; it is returned. */
static const struct cluster_worker *
ask_workers(struct cluster *cl, const struct topology *t, bool given, uint32_t patience)
{
	struct server *server = cl->server;

	for (uint32_t i = 0; i < server->worker_count; i++)
		store_relaxed(&server->workers[i]->cluster->refuses_release, false);
	store_relaxed(&cl->release_patience, patience);
	store_relaxed(&cl->given, given);
	store_release(&cl->next, t);
	for (uint32_t i = 0; i < server->worker_count; i++)
		call(server->workers[i]);
	for (uint32_t i = 0; i < server->worker_count; i++) {
		const struct cluster_worker *cw = server->workers[i]->cluster;

		while (load_acquire(&cw->next) != t || load_relaxed(&cw->given) != given) {
			if (patience == 0 && load_acquire(&cw->refuses_release))
				return cw;
			rest();
			busy_watch(server);
			call(server->workers[i]);
		}
	}
	return NULL;
}

static void
call_workers(struct cluster *cl, const struct topology *t, bool given)
{
	(void)ask_workers(cl, t, given, TXN_DRAIN_MS);
}

struct grant_barrier
release_copies(struct cluster *cl)
{
	struct grant_barrier barrier = {0};

	grant_barrier_begin(cl, &barrier);
	while (!grant_barrier_has_passed(cl, &barrier))
		rest();
	return barrier;
}

/* All workers have released keys, so they grant nothing even after the barrier. */
static void
invalidate_released(struct cluster *cl)
{
	struct grant_barrier barrier = release_copies(cl);

	grant_barrier_end(cl, &barrier);
}

/* Whether a node that owns keys by T, is connected, and would keep its replicas, may lack a write
 * that was made up to the time UNTIL, as monotonic_us. */
static bool
some_lack(struct cluster *cl, const struct topology *t, uint64_t until)
{
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);
		struct replicate_stats stats;

		if (node->id == cl->node_id || !node->eligible ||
		    replicate_would_drop(cl->replicate, node->id))
			continue;
		replicate_stats(cl->replicate, node->id, &stats);
		if (stats.links > 0 && replicate_lacks_since(cl->replicate, node->id) <= until)
			return true;
	}
	return false;
}

/* Waits until the other nodes have all changes that were made by now, for LEAST milliseconds and no longer than RELEASE_MS. */
static void
wait_for_others(struct cluster *cl, const struct topology *t, uint64_t least)
{
	const uint64_t until = monotonic_us();
	uint64_t begun = monotonic_ms(), passed;

	do {
		rest();
		passed = monotonic_ms() - begun;
	} while (passed < least || (passed < RELEASE_MS && some_lack(cl, t, until)));
}

void
release_keys(struct cluster *cl, const struct topology *t)
{
	ASSERT(membership_thread_is_own(cl->thread) && cl->next == NULL);
	if (!any_point(cl->thread, t, is_given))
		return;
	(void)ask_workers(cl, t, false, WITHOUT_VOTES_MS);
	invalidate_released(cl);
	wait_for_others(cl, t, OVERLAP_MS);
	store_release(&cl->next, (const struct topology *)NULL);
}

/* A node that lacks changes older than this many milliseconds is not about to get keys. */
#define NEARLY_MS        20u
#define NEARLY_SYNCED_MS 250u /* with --durable, where the lag includes up to two syncs */

/* Whether the node INDEX of T must have all writes at POINT as a replica. An incomplete holder stays
 * incomplete under T, and may need that change to get room. */
static bool
is_relied_on(const struct cluster *cl, const struct topology *t, unsigned index, uint32_t point)
{
	const struct topology_node *node = topology_node(t, index);
	unsigned now;

	if (!node->eligible || !shortfall_matters(cl->replicate) || node->id == cl->node_id ||
	    !topology_find_id(cl->topology, node->id, &now) ||
	    !topology_node(cl->topology, now)->eligible)
		return node->eligible;
	/* The range keeps its primary, whose writes go on waiting for that node. */
	if (node->awaited && !topology_node(cl->topology, now)->awaited &&
	    cluster_owns(cl, t, point))
		return false;
	if (cluster_owns(cl, t, point) && map_roles_of(cl->topology, point).copy == now &&
	    replicate_would_drop(cl->replicate, node->id))
		return false;
	return !topology_is_durable(t) ||
	    !waiver_covers(cl->replicate, cl->topology, point, node->id);
}

/* Finds the nodes that T gives something of this node's keys: they become the owner, or the first copy. */
static void
find_heirs(const struct cluster *cl, const struct topology *t, bool heirs[TOPOLOGY_NODES_MAX])
{
	const struct topology *now = cl->topology;
	const bool fails_back = changes_fail_back(now, t);
	struct arcs arcs = arcs_of(now, t);

	memset(heirs, 0, TOPOLOGY_NODES_MAX * sizeof(heirs[0]));
	while (arcs_next(&arcs)) {
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		unsigned n, i = 1;

		if (!cluster_owns(cl, now, (uint32_t)arcs.begin))
			continue;
		n = topology_holders(t, (uint32_t)arcs.begin, holders, TOPOLOGY_HOLDERS_MAX);
		while (i < n && !topology_node(t, holders[i])->eligible)
			i++;
		if (n > 0)
			heirs[holders[0]] = true;
		if (i < n)
			heirs[holders[i]] |= is_relied_on(cl, t, holders[i], (uint32_t)arcs.begin);
		/* Waits take the writes to keys that were handed over for confirmed. */
		while (topology_is_durable(now) && ++i < n &&
		    (fails_back || topology_node(t, holders[0])->id != cl->node_id))
			heirs[holders[i]] |= is_relied_on(cl, t, holders[i], (uint32_t)arcs.begin);
	}
}

/* Whether a node that gets keys by T may lack a write that was made up to the time UNTIL, as monotonic_us. One that T lists first has
 * had none so far. */
static bool
heirs_lack(struct cluster *cl, const struct topology *t, uint64_t until)
{
	bool heirs[TOPOLOGY_NODES_MAX];
	unsigned index;

	find_heirs(cl, t, heirs);
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);

		if (!heirs[i] || node->id == cl->node_id ||
		    !topology_find_id(cl->topology, node->id, &index))
			continue;
		if (replicate_lacks_since(cl->replicate, node->id) <= until ||
		    replicate_would_drop(cl->replicate, node->id))
			return true;
	}
	return false;
}

bool
release_lags(struct cluster *cl, const struct topology *t)
{
	const uint64_t nearly = cl->server->settings->durable ? NEARLY_SYNCED_MS : NEARLY_MS;

	return heirs_lack(cl, t, monotonic_us() - 1000 * nearly);
}

enum release_result
release_for(struct cluster *cl, const struct topology *t)
{
	const bool may_refuse =
	    topology_is_switch(cl->topology, t) || any_point(cl->thread, t, is_given);
	const struct cluster_worker *refuser;

	ASSERT(membership_thread_is_own(cl->thread) && cl->next == NULL);
	if (blocker_is_fresh(cl->thread) || release_lags(cl, t) ||
	    region_delays_handover(cl->server->region, t))
		return RELEASE_LATER;
	refuser = ask_workers(cl, t, false, may_refuse ? 0 : TXN_DRAIN_MS);
	if (refuser != NULL) {
		blocker_note(cl->thread, t, refuser->blocker);
		call_workers(cl, cl->topology, false);
	} else {
		blocker_end(cl->thread);
	}
	store_release(&cl->next, (const struct topology *)NULL);
	return refuser == NULL ? RELEASE_BEGUN : RELEASE_REFUSED;
}

void
release_give(struct cluster *cl, const struct topology *t)
{
	ASSERT(membership_thread_is_own(cl->thread) && cl->next == NULL);
	/* If only replicas change, as when a holder has crashed, its read lease delays nothing. */
	if (any_point(cl->thread, t, is_given))
		invalidate_released(cl);
	handover_complete(cl, t);
	call_workers(cl, t, true);
	store_release(&cl->next, (const struct topology *)NULL);
}

void
release_undo(struct cluster *cl)
{
	ASSERT(membership_thread_is_own(cl->thread) && cl->next == NULL);
	call_workers(cl, cl->topology, false);
	store_release(&cl->next, (const struct topology *)NULL);
}

void
release_late(struct cluster *cl, const struct topology *t)
{
	const struct topology *released = cl->thread->votes.released;

	ASSERT(membership_thread_is_own(cl->thread) && cl->next == NULL);
	if ((released != NULL && topology_digest(released) == topology_digest(t)) ||
	    !any_point(cl->thread, t, is_given))
		return;
	call_workers(cl, t, true);
	/* After a pause, acknowledgements that confirm pops may still be unread. */
	if (topology_is_durable(cl->topology))
		wait_for_others(cl, t, OVERLAP_MS);
	store_release(&cl->next, (const struct topology *)NULL);
}

bool
release_is_done(struct cluster *cl, const struct topology *t, uint64_t since)
{
	uint64_t end = monotonic_ms() + OVERLAP_MS;

	ASSERT(membership_thread_is_own(cl->thread));
	while (heirs_lack(cl, t, since)) {
		if (monotonic_ms() >= end)
			return false;
		rest();
	}
	return true;
}

/* Whether the transactions of W allow the release for NEXT. */
static bool
has_drained(struct worker *w, const struct topology *next)
{
	struct cluster_worker *cw = w->cluster;
	const uint32_t patience = load_relaxed(&cw->cluster->release_patience);
	enum txn_drain state = TXN_DRAIN_DONE;

	static_assert(sizeof(cw->blocker) == TXN_NAME_MAX, "it takes a transaction's name");
	if (next == cw->topology) {
		txn_drain_cancel(w);
		return true;
	}
	if (patience == 0 && load_relaxed(&cw->refuses_release))
		return false;
	if (patience == 0 && topology_is_switch(cw->topology, next))
		state = txn_drain_own(w, cw->blocker);
	if (patience != TXN_DRAIN_MS) /* see release_for and release_keys */
		txn_drain_announce(w);
	if (state == TXN_DRAIN_DONE)
		state = txn_drain(w, patience != 0 ? patience : TXN_DRAIN_MS, cw->blocker);
	if (state != TXN_DRAIN_BLOCKED || patience != 0)
		return state != TXN_DRAIN_WAITS;
	store_release(&cw->refuses_release, true);
	return false;
}

void
release_take(struct worker *w)
{
	struct cluster_worker *cw = w->cluster;
	const struct topology *next = load_acquire(&cw->cluster->next);
	bool given = load_relaxed(&cw->cluster->given);
	uint64_t offered = load_acquire(&cw->cluster->offered);

	if (offered != cw->offered)
		links_offer_topology(w, offered);
	cw->offered = offered;

	/* What was released stays so until the worker takes the topology, or is asked for keys that the present one takes: there are none. */
	if (next == NULL && cw->next == cw->topology)
		store_release(&cw->next, next);
	if (next == NULL || (next == cw->next && given == cw->given) || !has_drained(w, next))
		return;
	if (given)
		handover_announce(w, next);
	replicate_on_release(w);
	store_relaxed(&cw->given, given);
	store_release(&cw->next, next);
	forward_on_release(w);
}
