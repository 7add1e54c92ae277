/* t/grant/leased.h: lets one node of t/lib/nodes.h grant read leases without a keeper. */
#ifndef T_GRANT_LEASED_H
#define T_GRANT_LEASED_H

#include "t/lib/nodes.h"

static inline void
node_give_lease(struct nodes *ns, unsigned i)
{
	static struct keeper_page page;
	struct worker *w = node_worker(ns, i);

	w->lease_epoch = topology_epoch(w->cluster->topology);
	page.leases[0] = (struct answer_lease){w->lease_epoch, UINT64_MAX};
	w->lease = &page.leases[0];
	w->cluster->votes = true;
	ns->nodes[i].cluster.keeper.page = &page;
}

#endif
