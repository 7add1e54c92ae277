/* server/membership/restart/recovery_query.c: what the state of recovery.h allows the node to do. */
#include "server/membership/restart/logged.h"
#include "server/membership/restart/recovery_impl.h"

bool
recovery_is_pending(const struct cluster *cl)
{
	return cl->recovery != NULL &&
	    (cl->recovery->state == RECOVERY_PENDING || logged_is_busy(cl->recovery->logged));
}

bool
recovery_is_source(const struct cluster *cl)
{
	const struct recovery *r = cl->recovery;

	if (r == NULL || logged_is_busy(r->logged))
		return false;
	return topology_is_durable(cl->topology) ? !r->incomplete && is_eligible(cl, cl->topology)
						 : r->source;
}

bool
recovery_awaits_logs(const struct cluster *cl)
{
	return cl->recovery != NULL && logged_hears(cl->recovery->logged);
}

bool
recovery_may_ask_for_keys(struct cluster *cl)
{
	struct logged *logged = cl->recovery != NULL ? cl->recovery->logged : NULL;

	return !recovery_is_held(cl) &&
	    (logged == NULL || (!logged_is_busy(logged) && logged_may_ask_for_keys(logged)));
}

bool
recovery_has_synced_topology(const struct cluster *cl)
{
	return cl->recovery != NULL && logged_has_synced_topology(cl->recovery->logged);
}
