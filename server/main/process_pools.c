/* server/main/process_pools.c: the steps for the table of pools and the cluster's users. See process.h. */
#include <sysexits.h>

#include "base/log.h"
#include "cluster/compat_state.h"
#include "server/link/cluster.h"
#include "server/main/process.h"
#include "server/membership/upgrade/compat.h"
#include "server/pools/pools.h"
#include "server/users/users.h"

int
load_pools(struct process *p)
{
	const uint64_t node = p->cluster != NULL ? p->cluster->node_id : 0;

	if (p->settings.sidecar)
		return 0;
	if (p->cluster != NULL && topology_count(p->cluster->topology) == 1)
		pools_adopt_file(&p->settings, node);
	p->pools = pools_new(p->store, &p->settings, node);
	if (p->pools != NULL)
		return 0;
	log_error("out of memory");
	return EX_OSERR;
}

/* Saved pools keep release 0.2.0 out, even if the node has lost its items and their mark. */
int
attach_pools(struct process *p)
{
	const struct overrides_hooks hooks = overrides_hooks_of(p);

	if (p->pools != NULL)
		pools_attach(p->pools, &p->server, &hooks);
	if (p->cluster != NULL && pools_exist(p->pools))
		compat_raise(p->cluster, compat_state_next(COMPAT_STATE_FIRST, COMPAT_MARKED));
	return 0;
}

int
start_pools(struct process *p)
{
	if (p->pools != NULL)
		pools_start(p->pools, &p->live.peeked);
	return 0;
}

void
stop_pools(struct process *p)
{
	if (p->pools != NULL)
		pools_stop(p->pools);
}

int
open_users(struct process *p)
{
	return !p->settings.cluster_users || cluster_users_new(&p->server) ? 0 : EX_CONFIG;
}

void
close_users(struct process *p)
{
	cluster_users_free(&p->server.users);
}

int
start_users(struct process *p)
{
	if (p->server.users != NULL)
		cluster_users_start(p->server.users);
	return 0;
}

void
stop_users(struct process *p)
{
	if (p->server.users != NULL)
		cluster_users_stop(p->server.users);
}

int
await_users(struct process *p)
{
	if (p->server.users != NULL)
		cluster_users_wait(p->server.users);
	return 0;
}
