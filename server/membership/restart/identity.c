/* server/membership/restart/identity.c: see identity.h. */
#include "server/membership/restart/identity.h"

#include <sys/random.h>

#include "base/atomics.h"
#include "base/log.h"
#include "server/core/server.h"
#include "server/link/consult.h"
#include "server/membership/impl.h"
#include "server/membership/restart/lone.h"
#include "server/membership/restart/vet.h"
#include "server/settings/settings.h"
#include "server/settings/settings_error.h"

/* The longest wait for peers at the start. Handshakes find those that answer later. */
#define ASK_MS 2000u

/* ---------------------------------------------------------------- refusing */

void
identity_advise(const struct settings *s)
{
	log_error(
	    "if this node has the right data, and other nodes were started without their volumes: "
	    "stop all nodes, mount every node's own data directory,%s%s and only then start all nodes. "
	    "A rolling restart does not work. To keep what clients wrote meanwhile, first copy the "
	    "interim data directories of the stopped nodes, and at the end pass each copy to "
	    "`ringctl restore --force`",
	    s->state_dir != NULL
		? " delete the files voter-* in each --state-dir that was in use meanwhile,"
		: "",
	    s->authority != NULL ? " delete the key `map` under the --authority prefix in etcd,"
				 : "");
	log_error("if the other nodes have the right data: stop this node, and start it with its "
		  "own data directory or an empty one%s",
	    s->state_dir != NULL ? ", and with an empty --state-dir" : "");
}

static bool
describe(char *error, const struct settings *s, uint64_t own, uint64_t theirs)
{
	return fail(error,
	    "refusing to join: %.300s belongs to the cluster with the identity " IDENTITY_FORMAT
	    ", but running nodes have the identity " IDENTITY_FORMAT "; no item was changed",
	    s->data_dir != NULL ? s->data_dir : "this node", own, theirs);
}

bool
identity_vet(
    const struct cluster *cl, const struct settings *s, const struct topology *members, char *error)
{
	const struct identity_claim own = {.number = cl->identity, .is_binding = true};
	uint64_t theirs;

	ASSERT(cl->keeper.page == NULL);
	if (own.number == 0)
		return true;
	theirs = consult_identity(members, cl->node_id, &own, cl->secrets, cl->tls, ASK_MS);
	if (theirs == 0)
		return true;
	identity_advise(s);
	return describe(error, s, own.number, theirs);
}

void
identity_on_refusal(struct membership_thread *t, const struct session *s)
{
	const struct cluster *cl = t->cluster;
	const struct identity_claim own = identity_of_node(cl),
				    *theirs = &s->handshake.theirs.identity;
	const unsigned nodes = (unsigned)topology_count(cl->topology);
	char error[SETTINGS_ERROR_MAX];
	unsigned foreign = 0;

	ASSERT(membership_thread_is_own(t) && s->handshake.refusal == REFUSAL_IDENTITY);
	if (own.has_quorum || !identity_conflicts(&own, theirs))
		return;
	for (unsigned i = 0; i < nodes; i++)
		foreign += known_is_foreign(&t->known, topology_node(cl->topology, i)->id);
	if (!t->identity.has_advised)
		identity_advise(cl->server->settings);
	t->identity.has_advised = true;
	if (!identity_is_outnumbered(nodes, foreign, theirs->has_quorum))
		return;
	(void)describe(error, cl->server->settings, own.number, theirs->number);
	(void)vet_refuse(t, error);
}

/* ---------------------------------------------------------------- what the node says */

static bool
has_quorum(const struct cluster *cl)
{
	const struct votes_figures votes = votes_figures(cl);

	return 2 * votes.voters_heard > votes.voters;
}

/* The first node of a cluster that has grown lists only itself, also after it has lost its disk. */
static bool
is_lone_and_empty(const struct cluster *cl)
{
	struct store_stats stats;

	if (topology_count(cl->topology) > 1)
		return false;
	store_stats(cl->server->store, &stats);
	return stats.items == 0;
}

struct identity_claim
identity_of_node(const struct cluster *cl)
{
	const struct own_identity *own = &cl->thread->identity;

	return (struct identity_claim){.number = own->number,
	    .is_binding = own->is_binding && !is_lone_and_empty(cl),
	    .has_quorum = own->is_voted && has_quorum(cl)};
}

bool
identity_is_foreign(const struct cluster *cl, const struct identity_claim *theirs)
{
	const struct identity_claim own = identity_of_node(cl);

	return identity_conflicts(&own, theirs);
}

/* ---------------------------------------------------------------- learning it */

/* A number in a note with a durable topology binds the next process. */
static void
publish(const struct membership_thread *t, const struct topology *top)
{
	const struct own_identity *own = &t->identity;
	struct cluster *cl = t->cluster;

	ASSERT(own->number != 0 || !own->is_binding);
	store_relaxed(
	    &cl->identity, own->is_binding || !topology_is_durable(top) ? own->number : 0);
	if (cl->keeper.page != NULL)
		store_relaxed(&cl->keeper.page->identity, own->number);
}

void
identity_init(struct membership_thread *t)
{
	const uint64_t number = t->cluster->identity;

	t->identity = (struct own_identity){.number = number, .is_binding = number != 0};
	publish(t, t->cluster->topology);
}

void
identity_on_peer(struct membership_thread *t, const struct identity_claim *theirs)
{
	const struct cluster *cl = t->cluster;
	struct own_identity *own = &t->identity;

	ASSERT(membership_thread_is_own(t));
	if (theirs->number == 0 || !cl->server->settings->durable ||
	    identity_of_node(cl).is_binding)
		return;
	if (!own->is_voted && (own->number == 0 || theirs->is_binding))
		own->number = theirs->number;
	if (own->number == theirs->number && theirs->is_binding)
		own->is_binding = true;
	publish(t, cl->topology);
}

/* An earlier release draws a new history if it has to bootstrap the voters again. And the map of a
 * loaded directory may be an old copy, so such a node first meets all members. */
static bool
may_bind(const struct membership_thread *t, const struct topology *top)
{
	const struct cluster *cl = t->cluster;

	for (unsigned i = 0; i < topology_count(top); i++)
		if (known_lacks_identity(&t->known, topology_node(top, i)->id))
			return false;
	return cl->loaded_version == 0 || (known_has_met_all(&t->known) && has_quorum(cl));
}

static void
review(struct membership_thread *t, const struct topology *top)
{
	struct own_identity *own = &t->identity;

	if (own->is_voted)
		own->is_binding = topology_is_durable(top) && (own->is_binding || may_bind(t, top));
	publish(t, top);
}

void
identity_on_map(struct membership_thread *t, uint64_t history, const struct topology *top)
{
	struct own_identity *own = &t->identity;

	ASSERT(membership_thread_is_own(t));
	if (history == 0)
		return;
	if (history != own->number && identity_of_node(t->cluster).is_binding)
		log_warn(
		    "the cluster's identity changes from " IDENTITY_FORMAT " to " IDENTITY_FORMAT
		    ", through a node or a directory of release 0.4.0; check that every node has its own "
		    "data directory",
		    own->number, history);
	if (history != own->number)
		*own = (struct own_identity){.number = history};
	own->is_voted = true;
	review(t, top);
}

/* Loaded files may be from before the cluster grew, so former peers get time to connect. */
static void
review_lone(struct membership_thread *t)
{
	const struct cluster *cl = t->cluster;
	struct own_identity *own = &t->identity;

	if (own->number == 0) {
		if (cl->loaded_version != 0 &&
		    lone_judge_peers(cl, monotonic_ms() - t->known.begun) != LONE_CURRENT)
			return;
		ASSERT(getrandom(&own->number, sizeof(own->number), 0) ==
		    (ssize_t)sizeof(own->number));
		own->number |= 1;
	}
	own->is_binding = topology_is_durable(cl->topology);
}

void
identity_tick(struct membership_thread *t)
{
	const struct topology *top = t->cluster->topology;

	ASSERT(membership_thread_is_own(t));
	if (topology_count(top) == 1 && topology_node(top, 0)->id == t->cluster->node_id)
		review_lone(t);
	review(t, top);
}
