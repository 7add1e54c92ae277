/* server/membership/repair/unfit.c: see unfit.h. */
#include "server/membership/repair/unfit.h"

#include "base/log.h"
#include "server/core/server.h"
#include "server/journal/journal.h"
#include "server/journal/kept.h"
#include "server/membership/impl.h"
#include "server/replicate/admission.h"
#include "server/replicate/shortfall.h"

#define LOOK_MS 100u
#define LOG_MS  10000u
#define BAD_MS  1000u /* a disk counts as bad, or as good again, after so long */

static void
report(struct membership_thread *t, uint64_t node_id, const char *why)
{
	const struct topology *top = t->cluster->topology;
	struct unfit *u = &t->unfit;
	struct slice name;
	unsigned index;

	if (!topology_find_id(top, node_id, &index) || !topology_node(top, index)->eligible ||
	    topology_node(top, index)->witness)
		return;
	votes_report(t, KEEPER_UNFIT, node_id);
	if (u->logged != 0 && u->looked < u->logged + LOG_MS)
		return;
	u->logged = u->looked;
	name = topology_node_name(top, index);
	log_warn(
	    "node %.*s blocks writes because %s; asking the voters to drain it until it recovers",
	    (int)name.len, name.ptr, why);
}

/* A stand-in may have the room. But if a learner lacks it, a drain would only burden more nodes. */
static bool
lacks_room(const struct membership_thread *t)
{
	const uint64_t since = t->learner.refused_at;

	return since != 0 && t->unfit.looked >= since + BAD_MS && t->room.reason != NULL;
}

void
unfit_tick(struct membership_thread *t)
{
	struct cluster *cl = t->cluster;
	struct unfit *u = &t->unfit;

	ASSERT(membership_thread_is_own(t));
	if (!shortfall_matters(cl->replicate) || !votes_rule(cl) ||
	    monotonic_ms() < u->looked + LOOK_MS)
		return;
	u->looked = monotonic_ms();
	if (lacks_room(t)) {
		report(t, cl->node_id, "it cannot store all of its items");
		store_relaxed(&cl->replica_wanted, true);
	}
	if (!topology_is_durable(cl->topology) || cl->server->journal == NULL)
		return;
	if (journal_write_state(cl->server->journal) == JOURNAL_OK) {
		u->bad_since = 0;
		report(t, admission_take_blocker(cl->replicate),
		    "its replication or its disk stays behind");
		return;
	}
	(void)admission_take_blocker(cl->replicate);
	if (u->bad_since == 0 || journal_is_saving(cl->server->journal))
		u->bad_since = u->looked;
	u->bad_until = u->looked + BAD_MS;
	if (u->looked >= u->bad_since + BAD_MS)
		report(t, cl->node_id, "its disk is slow, full or failing");
}

/* Nobody else serves the keys of an eligible node, so it may as well serve reads. */
bool
unfit_refuses_keys(const struct membership_thread *t)
{
	const struct topology *top = t->cluster->topology;
	unsigned self;

	return t->unfit.looked < t->unfit.bad_until && topology_is_durable(top) &&
	    topology_find_id(top, t->cluster->node_id, &self) &&
	    !topology_node(top, self)->eligible;
}
