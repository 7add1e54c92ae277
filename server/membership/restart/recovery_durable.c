/* server/membership/restart/recovery_durable.c: recovery.h in a durable cluster, which discards nothing.
 *
 * No write is confirmed without an eligible holder (cluster/agreement/durable.h). So it does not
 * matter how long the node was down, or who has served its ranges. The only question is whether its
 * directory still has everything that the node had synced:
 *
 *	yes                          it asks for its keys without a resync, and is their source
 *	empty, damaged or outdated   it is *incomplete*, and neither serves nor resyncs while it is
 *	                             eligible. The voters fail it over when its ranges can spare it
 *
 * The journal's notes remember that the node is incomplete, until a map gives it keys.
 */
#include "base/log.h"
#include "server/core/server.h"
#include "server/journal/aside.h"
#include "server/membership/repair/inherit.h"
#include "server/membership/restart/logged.h"
#include "server/membership/restart/lone.h"
#include "server/membership/restart/recovery_impl.h"
#include "server/membership/restart/vet.h"
#include "server/replicate/replicate.h"
#include "server/settings/settings.h"

void
recovery_distrust(struct cluster *cl, const char *why)
{
	struct recovery *r = cl->recovery;

	log_warn("this node may lack confirmed writes, and serves no keys until it has copied them "
		 "from other nodes: %s",
	    why);
	journal_set_aside(cl->server->journal);
	r->incomplete = r->distrusted = true;
	r->incarnation = 0;
	r->state = RECOVERY_DONE;
	logged_abandon(r->logged, 0);
	inherit_doubt_all(cl, cl->topology, SOURCE_VOID);
	learner_follow(cl, NULL, cl->topology);
}

/* Before the voters have answered, a node cannot tell a first start from a lost disk. */
bool
recovery_is_held(const struct cluster *cl)
{
	const struct recovery *r = cl->recovery;

	if (r == NULL || !r->incomplete || !is_eligible(cl, cl->topology))
		return false;
	return topology_is_durable(cl->topology) ||
	    (cl->server->settings->durable && !r->followed &&
		(votes_may_rule(cl) || topology_count(cl->topology) <= 2));
}

void
recovery_follow_durable(
    struct cluster *cl, const struct keeper_message *m, const struct topology *top)
{
	struct recovery *r = cl->recovery;
	const bool eligible = is_eligible(cl, top), has_keys = eligible && !m->flag;
	const bool is_named = eligible && !r->distrusted &&
	    (m->incarnation == r->saved.incarnation || logged_names(r->logged, m->incarnation));

	if (is_named || has_keys) {
		r->incomplete = false;
		r->incarnation = m->incarnation;
	}
	r->unnamed = eligible && !is_named && !has_keys;
	if (has_keys)
		logged_abandon(r->logged, 0);
	if (r->state != RECOVERY_DONE)
		r->state = eligible && !has_keys ? RECOVERY_RESUMES : RECOVERY_DONE;
}

/* A map that names another process hints at an old copy, so the node then waits for every primary.
 * It is no proof: the node may have crashed before it could note its process. */
void
recovery_tick_durable(struct membership_thread *t)
{
	struct cluster *cl = t->cluster;
	struct recovery *r = cl->recovery;
	const char *fault = r->followed || topology_count(cl->topology) == 1
	    ? logged_tick_durable(r->logged, t, r->unnamed)
	    : NULL;

	if (r->saved.topology != NULL)
		(void)loaders_tick(t, ABSENT_IGNORED);
	if (fault != NULL)
		recovery_distrust(cl, fault);
	if (!r->incomplete && !logged_is_busy(r->logged))
		replicate_take_nothing_until(cl->replicate, cl->loaded_version);
}

const struct topology *
recovery_configured(const struct cluster *cl)
{
	const struct recovery *r = cl->recovery;

	return r != NULL && r->configured != NULL &&
		vet_is_binding(cl->server->settings, cl->topology, true)
	    ? r->configured
	    : cl->topology;
}

bool
recovery_begin_lone(struct cluster *cl)
{
	struct recovery *r = cl->recovery;

	if (r == NULL || recovery_is_pending(cl) ||
	    lone_judge_peers(cl, monotonic_ms() - r->begun) != LONE_CURRENT)
		return false;
	r->incomplete = r->distrusted = false;
	r->is_lone = true;
	return true;
}
