/* server/membership/changes/join.c: see join.h. */
#include "server/membership/changes/join.h"

#include "base/atomics.h"
#include "base/log.h"
#include "cluster/secrets.h"
#include "server/core/server.h"
#include "server/link/consult.h"
#include "server/membership/impl.h"
#include "server/membership/restart/vet.h"
#include "server/settings/profile.h"
#include "server/settings/settings.h"

/* The milliseconds for which the answers of others are awaited, and between two questions. */
#define CONSULT_MS 1000u
#define AGAIN_MS   5000u

/* The voters' topology has arrived so long after their first answers. */
#define CONFIRM_MS 1000u

/* This node, with the list MINE, takes that of the cluster, which has EPOCH and does not name it. */
static void
wait_to_be_listed(struct membership_thread *t, struct topology *mine, uint64_t epoch)
{
	struct join *j = &t->join;

	topology_free(&j->listed);
	j->listed = mine;
	/* MINE may be a saved topology, whose marks must not become part of an offer. */
	if (j->unconfirmed != NULL) {
		topology_free(&j->listed);
		j->listed = j->unconfirmed;
		j->unconfirmed = NULL;
	}
	j->epoch = epoch;
	if (t->cluster->server->settings->join != NULL)
		return;
	log_warn(
	    "this node is not in the cluster's topology yet and forwards all requests; add it with `ringctl nodes add`%s",
	    t->cluster->server->settings->durable
		? ""
		: ", or restart the other nodes with the same --peers");
}

/* Returns the list of any node of MINE that answers, if it does not name this one. */
static struct topology *
ask_one(const struct cluster *cl, const struct topology *mine)
{
	const uint64_t end = monotonic_ms() + 2 * CONSULT_MS, self = cl->node_id;
	struct topology *theirs = NULL;
	struct consult_failure failure;
	unsigned index;

	for (unsigned i = 0; i < topology_count(mine) && theirs == NULL && monotonic_ms() < end;
	     i++)
		if (topology_node(mine, i)->id != self)
			theirs = consult_node(mine, i, cl->secrets, cl->tls, CONSULT_MS, &failure);
	/* One that has not begun either may be the next to ask this node. */
	if (theirs != NULL &&
	    (topology_find_id(theirs, self, &index) ||
		topology_epoch(theirs) < topology_epoch(mine) ||
		topology_digest(theirs) == topology_digest(mine)))
		topology_free(&theirs);
	return theirs;
}

/* Whether the first topology, from --peers or a durable journal, may wrongly list a joining node. */
static bool
may_be_outside(const struct settings *s)
{
	return s->join != NULL && (s->peers != NULL || s->durable || profile_is_strict());
}

unsigned
join_at_start(struct membership_thread *t)
{
	struct cluster *cl = t->cluster;
	struct topology *mine = (struct topology *)(uintptr_t)cl->topology;
	uint64_t begun = monotonic_ms();
	struct topology *theirs;

	ASSERT(!t->started && cl->server->worker_count == 0);
	if (may_be_outside(cl->server->settings))
		(void)topology_unmarked(&t->join.unconfirmed, mine, 1);
	/* A peer may have lost its disk. Only the voters can take this node's keys. */
	if (topology_is_durable(mine) && cl->loaded_version != 0)
		return 0;
	theirs = cl->server->settings->join != NULL
	    ? ask_one(cl, mine)
	    : consult(mine, cl->node_id, NULL, cl->secrets, cl->tls, CONSULT_MS);
	if (theirs != NULL && cl->server->settings->join == NULL && !vet_ring(t, theirs)) {
		topology_free(&theirs);
	} else if (theirs != NULL) {
		cl->topology = theirs;
		wait_to_be_listed(t, mine, topology_epoch(theirs));
	}
	return (unsigned)(monotonic_ms() - begun);
}

/* Whether this node would have heard of a later topology. */
static bool
is_informed(const struct membership_thread *t)
{
	const struct cluster *cl = t->cluster;
	const struct votes_figures votes = votes_figures(cl);

	if (t->known.epoch > topology_epoch(cl->topology))
		return false;
	if (votes_rule(cl))
		return 2 * votes.voters_heard > votes.voters;
	return !votes_may_rule(cl) && thread_reaches_primaries(t);
}

/* No member may have answered at the start, or the node may have been removed while it was down.
 * It then joins. A node that has been a member during this run stays out once it is removed. */
static void
confirm(struct membership_thread *t)
{
	const struct topology *present = t->cluster->topology;
	struct join *j = &t->join;
	unsigned self;

	if (j->unconfirmed == NULL)
		return;
	if (!topology_find_id(present, t->cluster->node_id, &self))
		wait_to_be_listed(t, NULL, topology_epoch(present));
	else if (j->doubted_at == 0 || !is_informed(t))
		j->doubted_at = monotonic_ms();
	else if (monotonic_ms() - j->doubted_at >= CONFIRM_MS)
		topology_free(&j->unconfirmed);
}

void
join_on_member(struct membership_thread *t)
{
	ASSERT(membership_thread_is_own(t));
	topology_free(&t->join.unconfirmed);
}

/* ---------------------------------------------------------------- a node with the same list */

void
join_on_node(struct membership_thread *t, const struct hello *theirs)
{
	const struct join *j = &t->join;
	uint64_t epoch = topology_epoch(t->cluster->topology);
	struct topology *top;

	ASSERT(membership_thread_is_own(t));
	if (t->cluster->server->settings->durable || topology_is_durable(t->cluster->topology))
		return;
	/* With --join, the node fetches its items before it takes keys. */
	if (t->cluster->server->settings->join != NULL)
		return;
	/* With another epoch, an operator has given a list since: that counts. */
	if (j->listed == NULL || epoch != j->epoch || theirs->epoch > epoch ||
	    theirs->digest != topology_digest(j->listed) ||
	    topology_renew(&top, j->listed, epoch + 1) != TOPOLOGY_OK)
		return;
	thread_publish(t, top);
}

/* ---------------------------------------------------------------- asking again */

static void *
thread_main(void *thread)
{
	struct membership_thread *t = thread;
	struct join *j = &t->join;

	(void)pthread_setname_np(pthread_self(), "join");
	j->theirs = consult(j->mine, t->cluster->node_id, &t->locator.hints, j->secrets,
	    t->cluster->tls, CONSULT_MS);
	store_release(&j->answered, true);
	return NULL;
}

void
join_on_other_list(struct membership_thread *t, const struct hello *theirs)
{
	const struct topology *present = t->cluster->topology;
	struct join *j = &t->join;
	unsigned self;

	join_on_node(t, theirs);
	/* A node that has met one with the same list is a part of a cluster, and stays with that. */
	if (j->asking || monotonic_ms() < j->again_at || known_has_met_any(&t->known) ||
	    !topology_find_id(present, t->cluster->node_id, &self) ||
	    topology_renew(&j->mine, present, topology_epoch(present)) != TOPOLOGY_OK)
		return;
	j->again_at = monotonic_ms() + AGAIN_MS;
	j->answered = false;
	j->secrets = secrets_hold(t->cluster->secrets);
	j->asking = pthread_create(&j->thread, NULL, thread_main, t) == 0;
	if (j->asking)
		return;
	secrets_release(&j->secrets);
	topology_free(&j->mine);
}

/* Ends the thread, which has answered or is about to. */
static void
end_asking(struct join *j)
{
	if (j->asking)
		(void)pthread_join(j->thread, NULL);
	secrets_release(&j->secrets);
	j->asking = false;
}

void
join_tick(struct membership_thread *t)
{
	const struct topology *present = t->cluster->topology;
	struct join *j = &t->join;
	struct topology *top;

	ASSERT(membership_thread_is_own(t));
	confirm(t);
	if (!j->asking || !load_acquire(&j->answered))
		return;
	end_asking(j);
	/* Each of two running nodes with different rings would stop for the other. */
	if (j->theirs != NULL && topology_count(j->theirs) <= 2 &&
	    consult_is_other_ring(j->mine, j->theirs))
		topology_free(&j->theirs);
	/* The next epoch makes the workers turn to another list, and is harmless for the nodes that have it. */
	if (j->theirs != NULL && !known_has_met_any(&t->known) &&
	    topology_epoch(present) == topology_epoch(j->mine) && vet_ring(t, j->theirs) &&
	    topology_renew(&top, j->theirs, topology_epoch(present) + 1) == TOPOLOGY_OK) {
		wait_to_be_listed(t, j->mine, topology_epoch(top));
		j->mine = NULL;
		thread_publish(t, top);
	}
	topology_free(&j->mine);
	topology_free(&j->theirs);
}

void
join_fini(struct membership_thread *t)
{
	struct join *j = &t->join;

	ASSERT(!t->started);
	end_asking(j);
	roster_fini(&j->roster);
	topology_free(&j->unconfirmed);
	topology_free(&j->growth.waiting);
	topology_free(&j->listed);
	topology_free(&j->mine);
	topology_free(&j->theirs);
}
