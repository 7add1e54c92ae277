/* server/membership/epochs/publish.c: see publish.h. */
#include "server/membership/epochs/publish.h"

#include <time.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "base/log.h"
#include "base/probes.h"
#include "cluster/agreement/agreement.h"
#include "cluster/agreement/stale.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/link/cluster.h"
#include "server/membership/changes/regroup.h"
#include "server/membership/epochs/release.h"
#include "server/membership/epochs/votes.h"
#include "server/membership/impl.h"
#include "server/membership/repair/inherit.h"
#include "server/membership/thread.h"
#include "server/replicate/custody.h"
#include "server/replicate/replicate.h"
#include "server/settings/settings.h"

/* The most topologies that are remembered at a time: where more follow each other so fast, all items count as stale. */
#define STALE_MAX (2 * HISTORY_LENGTH)

/* The most nodes that have remainders of their own (see publish_version_stride): with more, too many versions would
 * stay unused. */
#define RANKS_MAX 16u

/* ---------------------------------------------------------------- the workers' answers */

bool
publish_is_taken(const struct cluster *cl)
{
	const struct server *server = cl->server;

	for (uint32_t i = 0; i < server->worker_count; i++)
		if (load_acquire(&server->workers[i]->cluster->taken) != cl->topology)
			return false;
	return true;
}

static bool
all_have_cleaned(const struct cluster *cl)
{
	const struct server *server = cl->server;

	for (uint32_t i = 0; i < server->worker_count; i++)
		if (load_acquire(&server->workers[i]->cluster->stale) != NULL)
			return false;
	return true;
}

bool
publish_reap(struct cluster *cl)
{
	ASSERT(membership_thread_is_own(cl->thread));
	if (cl->retired == NULL && cl->stale == NULL)
		return true;
	if (!publish_is_taken(cl))
		return false;
	stale_ownership_free(&cl->retired);
	if (all_have_cleaned(cl))
		stale_ownership_free(&cl->stale);
	return true;
}

/* ---------------------------------------------------------------- a new topology */

/* Whether most nodes of a cache have restarted without their state, and with a configuration from
 * before a switch. The arcs then show nothing about this node's items. */
static bool
undoes_switch(const struct cluster *cl, const struct topology *t)
{
	return topology_is_switch(t, cl->topology) && !topology_is_durable(cl->topology) &&
	    topology_epoch(cl->topology) > 1 && votes_rule(cl);
}

/* Whether T may follow the present topology. */
static bool
follows(const struct cluster *cl, const struct topology *t)
{
	const struct topology *old = cl->topology;

	if (topology_epoch(t) <= topology_epoch(old))
		return false;
	if (slice_equal(topology_options(t)->cluster, topology_options(old)->cluster) &&
	    (topology_may_follow(old, t) || undoes_switch(cl, t)))
		return true;
	log_warn("rejected topology epoch %llu: it has a different cluster ID or ring type",
	    (unsigned long long)topology_epoch(t));
	return false;
}

/* The way from the present topology to the next one, over those that this node has missed. */
struct passage {
	struct cluster *cl;
	struct unchanged unchanged;
	struct stale_ownership *stale; /* NULL = nothing in the store is stale so far */
	bool clean; /* a walk has removed what was not held by the topology that ends next */
	struct regrouping *regrouping;
	bool has_kept_all; /* see membership_thread */
};

/* FROM, which is the function's from then on, ends as TO begins: the store may have items that this node did not hold by
 * FROM. Where it holds the same by TO, that is for TO to tell when it ends. False where memory is out. */
static bool
pass(struct passage *p, struct topology *from, const struct topology *to)
{
	uint64_t until = topology_epoch(to);
	struct stale_ownership *stale;
	struct map_set dropped;
	bool drops, same;

	replicate_pass_topology(p->cl->replicate, from, to, p->cl->node_id);
	drops = inherit(p->cl, from, to, &dropped);
	custody_pass(p->cl->replicate, from, to, &dropped);
	learner_follow(p->cl, from, to);
	regroup_note(p->regrouping, from, to);
	/* A node that is rolled back to release 0.5.0 must not be sent topologies of two rings. */
	if (topology_is_switch(from, to))
		history_forget(&p->cl->history, until);
	unchanged_follow(&p->unchanged, from, to, p->cl->node_id);
	if (drops)
		p->unchanged.held = until;
	same = p->unchanged.held < until;
	if (p->has_kept_all)
		p->has_kept_all = !drops && stale_ownership_keeps_all(from, to, p->cl->node_id);
	if ((p->clean || same) && !drops) {
		p->clean &= same;
		topology_free(&from);
		return true;
	}
	stale = stale_ownership_new(p->stale, from, p->cl->node_id, until);
	if (stale == NULL) {
		topology_free(&from);
		return false;
	}
	stale_ownership_distrust(stale, &dropped);
	p->stale = stale;
	p->clean = false;
	return true;
}

/* Whether this node's items are newer than the topologies that it has missed. That is so if it
 * started empty and accepted writes with a majority that had forgotten them too. Voters give no keys
 * back to a process that they never heard, so if others served its keys since, it is ineligible. */
static bool
is_newer_than_history(const struct cluster *cl)
{
	return topology_epoch(cl->topology) == 1 && cl->loaded_version == 0 &&
	    cl->keeper.page != NULL && replicate_wrote_alone(cl->replicate) &&
	    agreement_suits(cl->topology, cl->server->settings->authority != NULL);
}

/* Passes straight from FROM to T. */
static bool
pass_resumed(struct passage *p, const struct topology *from, const struct topology *t)
{
	struct topology *copy;

	if (from != p->cl->topology)
		unchanged_begin(&p->unchanged, topology_epoch(from) < topology_epoch(t) ? from : t);
	if (topology_epoch(from) >= topology_epoch(t))
		return true;
	return topology_renew(&copy, from, topology_epoch(from)) == TOPOLOGY_OK && pass(p, copy, t);
}

/* Passes from FROM, which is the function's, to T, over topologies that this node cannot learn. */
static bool
pass_unknown(struct passage *p, struct topology *from, const struct topology *t)
{
	custody_pass(p->cl->replicate, from, t, NULL);
	learner_follow(p->cl, NULL, t);
	regroup_note(p->regrouping, from, t);
	unchanged_begin(&p->unchanged, t);
	replicate_refill(p->cl->replicate, topology_epoch(t));
	p->stale = stale_ownership_unknown(from, topology_epoch(t));
	return p->stale != NULL;
}

/* The same in a durable cluster. The node has stayed complete where it is an eligible regular holder.
 * Its other items stay until a resync replaces them, because they may be the best copy left. */
static bool
pass_unknown_durable(struct passage *p, struct topology *from, const struct topology *t)
{
	const bool passed = pass(p, from, t);

	learner_follow(p->cl, NULL, t);
	inherit_doubt_all(p->cl, t, SOURCE_VOID);
	unchanged_begin(&p->unchanged, t);
	return passed;
}

/* Passes from FROM, which is the function's, over the topologies that this node has missed to T. False where memory is
 * out. */
static bool
pass_all(struct passage *p, struct topology *from, const struct topology *t)
{
	for (uint64_t epoch = topology_epoch(from) + 1; epoch < topology_epoch(t); epoch++) {
		struct topology *next = history_topology(&p->cl->history, epoch);

		if (next == NULL) {
			topology_free(&from);
			return false;
		}
		if (!pass(p, from, next)) {
			topology_free(&next);
			return false;
		}
		from = next;
	}
	return pass(p, from, t);
}

/* Whether it is known what this node held in all epochs from the present one, which is OLD's, to that of T. */
static bool
knows_all_until(struct cluster *cl, const struct topology *old, const struct topology *t)
{
	uint64_t first = topology_epoch(old), end = topology_epoch(t);

	return topology_may_follow(old, t) &&
	    stale_ownership_length(cl->stale) + (end - first) <= STALE_MAX &&
	    history_has(&cl->history, first + 1, end);
}

/* Works out what the store may have that is stale once T has replaced the present topology, and has that freed when no
 * worker uses it any more. Where this node has missed topologies that it cannot learn, nobody knows what it did not hold:
 * all items count as stale. False where memory is out. */
static bool
retire(struct cluster *cl, const struct topology *t, struct regrouping *regrouping)
{
	struct topology *old = (struct topology *)(uintptr_t)cl->topology, *copy;
	uint64_t epoch = topology_epoch(old);
	const struct topology *resumed = is_newer_than_history(cl) ? old : cl->resumes_from;
	const bool durable = topology_is_durable(t);
	bool known = resumed != NULL || knows_all_until(cl, old, t);
	uint64_t since = cl->unchanged.epoch == epoch ? cl->unchanged.held : epoch;
	bool clean = replicate_marked_epoch(cl->replicate) >= since,
	     goes_on = (known || durable) && !clean;
	struct passage p = {cl, cl->unchanged, goes_on ? cl->stale : NULL, clean, regrouping,
	    known && resumed == NULL && (clean || cl->thread->has_kept_all)};
	struct stale_ownership *retired = NULL;
	bool passed;

	ASSERT(cl->retired == NULL);
	if (resumed != NULL)
		passed = pass_resumed(&p, resumed, t);
	else if (topology_renew(&copy, old, epoch) != TOPOLOGY_OK)
		return false;
	else if (durable && !known)
		passed = pass_unknown_durable(&p, copy, t);
	else
		passed = known ? pass_all(&p, copy, t) : pass_unknown(&p, copy, t);
	if (passed)
		retired = stale_ownership_new(
		    goes_on ? NULL : cl->stale, old, cl->node_id, topology_epoch(t));
	cl->thread->has_kept_all = retired != NULL && p.has_kept_all;
	if (retired == NULL) {
		/* What was added to cl->stale is true all the same. */
		if (goes_on)
			cl->stale = p.stale;
		else
			stale_ownership_free(&p.stale);
		return false;
	}
	cl->retired = retired;
	cl->stale = p.stale;
	cl->unchanged = p.unchanged;
	return true;
}

bool
publish_may_hold_stale(const struct cluster *cl)
{
	return cl->stale != NULL && !cl->thread->has_kept_all &&
	    stale_ownership_affects(cl->stale, cl->topology, cl->node_id);
}

/* A CAS token must name one item in the whole cluster, and no two changes of a key may have one version: so all nodes
 * give different ones. A version is a multiple of the stride and a remainder, and each node has its own remainder, by
 * its rank among the ids. The stride is twice the number of nodes, rounded up to a power of two, so there is a second
 * half of remainders. This node uses its one of those for versions of epochs whose topology it has not seen: it may
 * take itself for a primary that it is no longer, and no primary of such an epoch gives them.
 *
 * Where nodes vote, others may have changed the keys of this one while it stood still. What it changes by a topology that
 * is over has to be older than that, so it gets versions from the last eighth of that epoch, which primaries do not reach. */
void
publish_version_stride(struct cluster *cl, const struct topology *t)
{
	uint64_t until = (topology_epoch(t) + 1) << TOPOLOGY_EPOCH_SHIFT;
	uint32_t ranks = 1, rank = 0;
	unsigned self;

	if (!topology_find_id(t, cl->node_id, &self))
		return;
	while (ranks < topology_count(t) && ranks < RANKS_MAX)
		ranks *= 2;
	for (unsigned i = 0; i < topology_count(t); i++)
		rank += topology_node(t, i)->id < cl->node_id;
	store_version_stride(cl->server->store, 2 * ranks, rank % ranks, until);
	if (cl->keeper.page != NULL)
		store_version_late(
		    cl->server->store, until - (UINT64_C(1) << (TOPOLOGY_EPOCH_SHIFT - 3)));
}

/* All workers take T at the beginning of their next turn, which begins now. */
static void
wake_workers(struct cluster *cl)
{
	struct server *server = cl->server;

	for (uint32_t i = 0; i < server->worker_count; i++)
		worker_wake(server->workers[i]);
}

static void
log_topology(const struct cluster *cl, const struct topology *t)
{
	unsigned self;

	log_info("topology epoch %llu: %zu nodes", (unsigned long long)topology_epoch(t),
	    topology_count(t));
	PROBE_FIRE(2, nodes, topology_epoch(t), topology_count(t));
	if (!topology_find_id(t, cl->node_id, &self))
		log_notice(
		    "this node is not in topology epoch %llu; it stores no items and forwards all requests",
		    (unsigned long long)topology_epoch(t));
}

bool
publish_topology(struct cluster *cl, struct topology *t)
{
	const struct timespec moment = {0, 1000000};
	const struct topology *before = cl->topology; /* valid until the next publish_reap */
	const uint64_t begun = monotonic_ms();
	struct regrouping regrouping = {{0}};

	ASSERT(membership_thread_is_own(cl->thread));
	if (!follows(cl, t)) {
		topology_free(&t);
		return false;
	}
	while (!publish_reap(cl))
		(void)nanosleep(&moment, NULL);
	if (!retire(cl, t, &regrouping)) {
		log_error("cannot apply a topology change: out of memory");
		topology_free(&t);
		return false;
	}
	history_add(&cl->history, t);
	if (votes_rule(cl))
		release_late(cl, t);
	else
		release_keys(cl, t);
	/* No worker may give a version of the epoch before for a key that it holds by T: the versions come first. */
	publish_version_stride(cl, t);
	store_seqno_raise(cl->server->store, topology_epoch(t) << TOPOLOGY_EPOCH_SHIFT);
	regroup_flush(&regrouping, cl);
	store_relaxed(&cl->thread->epoch, topology_epoch(t));
	store_release(&cl->topology, t);
	wake_workers(cl);
	events_on_topology(cl->thread, before, t, begun);
	log_topology(cl, t);
	return true;
}

/* ---------------------------------------------------------------- a worker's part */

bool
publish_is_due(const struct cluster_worker *cw)
{
	return load_acquire(&cw->cluster->topology) != cw->topology;
}

void
publish_take(struct cluster_worker *cw)
{
	cw->topology = load_acquire(&cw->cluster->topology);
	store_relaxed(&cw->stale, (const struct stale_ownership *)cw->cluster->stale);
	store_relaxed(&cw->next, (const struct topology *)NULL);
	store_relaxed(&cw->given, false);
	if (!topology_find_id(cw->topology, cw->cluster->node_id, &cw->self))
		cw->self = CLUSTER_NOT_LISTED;
}

void
publish_taken(struct cluster_worker *cw)
{
	store_release(&cw->taken, cw->topology);
}

void
publish_cleaned(struct cluster_worker *cw)
{
	ASSERT(load_relaxed(&cw->taken) == cw->topology);
	store_release(&cw->stale, (const struct stale_ownership *)NULL);
}
