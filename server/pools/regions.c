/* server/pools/regions.c: whether the cluster as a whole can share pools with other regions.
 * server/settings/sharing.h judges one node. All functions need the lock. */
#include "base/log.h"
#include "base/monotonic.h"
#include "cluster/agreement/agreement.h"
#include "server/pools/impl.h"
#include "server/settings/settings.h"

#define REVIEW_MS 500u

#define NAME_OF(top, i) (int)topology_node_name(top, i).len, topology_node_name(top, i).ptr

/* Returns what the member INDEX has last said of its options, or NULL if that does not matter. */
static const struct sharing_node *
member(const struct pools *p, const struct topology *top, unsigned index)
{
	const struct pools_vote *vote = pools_vote_of(p, topology_node(top, index)->id);

	return vote != NULL && vote->sharing.matters ? &vote->sharing : NULL;
}

static bool
has_one_region(const struct pools *p, const struct topology *top, char *why)
{
	const struct sharing_node *first = NULL;
	unsigned first_index = 0;

	for (unsigned i = 0; i < topology_count(top); i++) {
		const struct sharing_node *node = member(p, top, i);

		if (node == NULL || node->region[0] == '\0')
			continue;
		if (first == NULL) {
			first = node;
			first_index = i;
		} else if (strcmp(first->region, node->region) != 0) {
			(void)snprintf(why, POOLS_WHY_SIZE,
			    "node %.*s has --region=%s, but node %.*s has --region=%s; all nodes of a cluster that shares pools need the same name",
			    NAME_OF(top, first_index), first->region, NAME_OF(top, i),
			    node->region);
			return false;
		}
	}
	return true;
}

static bool
can_fail_over(
    const struct pools *p, const struct topology *top, const struct quota_pool *pool, char *why)
{
	(void)snprintf(why, POOLS_WHY_SIZE, "pool %s: " SHARING_NEEDS_FAILOVER ", which needs %s",
	    pool->name,
	    topology_options(top)->replicas == 0 ? "--replicas=1 or more"
						 : "three nodes, or two and etcd");
	return agreement_suits(top, p->settings->authority != NULL);
}

/* A cluster-wide value takes effect at the next restart. */
static bool
allows_overrides(const struct pools *p, const struct quota_table *next, char *why)
{
	const struct sharing_node later = {.matters = true, .obstacles = 1u << SHARING_MINORITY};
	struct override entry;

	return !overrides_find(&p->state.settings.table, "minority", &entry) ||
	    strcmp(entry.value, "serve") != 0 || sharing_is_safe(&later, next, why);
}

bool
pools_may_share(
    const struct pools *p, const struct worker *w, const struct quota_table *next, char *why)
{
	const struct quota_table *before = &p->state.record.table;
	const struct quota_pool *pool = sharing_grows(before, next);
	const struct topology *top = w->cluster != NULL ? w->cluster->topology : NULL;
	char error[QUOTA_ERROR_SIZE];

	if (pool == NULL || top == NULL)
		return sharing_permits(&p->state.vote.sharing, before, next, why);
	if (topology_options(top)->pins.len > 0) {
		(void)snprintf(why, POOLS_WHY_SIZE,
		    "a cluster with moved keys cannot share a pool; first run ringctl move --undo --all");
		return false;
	}
	for (unsigned i = 0; i < topology_count(top); i++) {
		const struct sharing_node *node = member(p, top, i);

		if (node != NULL && !sharing_permits(node, before, next, error)) {
			(void)snprintf(
			    why, POOLS_WHY_SIZE, "%s (node %.*s)", error, NAME_OF(top, i));
			return false;
		}
	}
	return has_one_region(p, top, why) && can_fail_over(p, top, pool, why) &&
	    allows_overrides(p, next, why);
}

static void
review(struct pools *p, const struct worker *w)
{
	const struct quota_table *table = &p->state.record.table;
	const struct quota_pool *pool = sharing_grows(NULL, table);
	const struct topology *top = w->cluster != NULL ? w->cluster->topology : NULL;
	char why[POOLS_WHY_SIZE];

	if (pool == NULL || p->is_provisional ||
	    (sharing_permits(&p->state.vote.sharing, NULL, table, why) &&
		(top == NULL ||
		    (has_one_region(p, top, why) && can_fail_over(p, top, pool, why))))) {
		p->sharing_fault[0] = '\0';
	} else if (strcmp(why, p->sharing_fault) != 0) {
		memcpy(p->sharing_fault, why, strlen(why) + 1);
		log_error("replication between regions cannot work: %s. Until that is fixed, or "
			  "`ringctl pools set` clears share or follow, followers flush the pool",
		    why);
	}
}

/* Only a cluster has a tick that repeats the call. */
void
pools_review_sharing(struct pools *p, const struct worker *w)
{
	const uint64_t now = monotonic_ms();

	if (w->cluster != NULL && now - p->reviewed < REVIEW_MS)
		return;
	p->reviewed = now;
	review(p, w);
}

bool
pools_can_run_with(struct pools *p, const struct quota_table *table)
{
	char error[QUOTA_ERROR_SIZE];

	if (sharing_is_safe(&p->state.vote.sharing, table, error))
		return true;
	if (!p->has_refused) {
		log_error("stopping, because this node cannot take the pools of its cluster: %s. "
			  "Remove the option, or clear the setting with `ringctl pools set`",
		    error);
		store_relaxed(&p->has_refused, true);
		p->server->hooks.shutdown(p->server->hooks.context, false);
	}
	return false;
}
