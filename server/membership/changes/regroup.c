/* server/membership/changes/regroup.c: see regroup.h. */
#include "server/membership/changes/regroup.h"

#include <stdio.h>

#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/forward/route.h"
#include "server/link/cluster.h"
#include "server/membership/epochs/release.h"
#include "server/stats/stats.h"
#include "slab/flush.h"

#define LIST_MAX (KEY_LOW_DATABASES * sizeof("15,"))

void
regroup_note(struct regrouping *r, const struct topology *from, const struct topology *to)
{
	const uint32_t changed = topology_regrouped(from, to) & ~topology_options(to)->kept;

	for (unsigned db = 0; db < KEY_LOW_DATABASES; db++)
		if (changed >> db & 1)
			r->epochs[db] = topology_epoch(from);
}

void
regroup_flush(const struct regrouping *r, struct cluster *cl)
{
	for (unsigned db = 0; db < KEY_LOW_DATABASES; db++) {
		const struct store_flush_mark mark = {
		    ((r->epochs[db] + 1) << TOPOLOGY_EPOCH_SHIFT) - 1, db, SLICE_LITERAL("")};
		struct grant_barrier barrier;

		if (r->epochs[db] == 0)
			continue;
		/* Even an empty database can have cached copies, of evicted keys. */
		barrier = release_copies(cl);
		(void)store_flush_prefix(cl->server->store, &mark, STORE_FROM_PEER);
		grant_barrier_end(cl, &barrier);
	}
}

static struct slice
list_databases(char text[LIST_MAX], uint32_t databases)
{
	size_t len = 0;

	for (unsigned db = 0; db < KEY_LOW_DATABASES; db++)
		if (databases >> db & 1)
			len += (size_t)snprintf(text + len, LIST_MAX - len, "%u,", db);
	return len > 0 ? slice_of(text, len - 1) : SLICE_LITERAL("none");
}

void
regroup_tell_setting(const struct topology *t, struct stats_sink *sink)
{
	const struct stats_label *label = NULL;
	char text[LIST_MAX];

	STAT_TEXT(grouped_databases, TEXT, "", list_databases(text, topology_options(t)->grouped),
	    "Redis databases whose keys all have one primary, or none");
}

/* The loads pair with publish_taken, so the counts include all writes by earlier topologies. */
static bool
all_workers_have(const struct server *server, const struct topology *t)
{
	for (uint32_t i = 0; i < server->worker_count; i++)
		if (load_acquire(&server->workers[i]->cluster->taken) != t)
			return false;
	return true;
}

void
regroup_tell_progress(const struct worker *w, struct stats_sink *sink)
{
	const struct cluster_worker *cw = w->cluster;
	const bool is_applied = all_workers_have(w->server, cw->topology);
	const bool is_exact = !cluster_has_keys(cw) || route_is_marked(w);
	const struct stats_label *label = NULL;
	uint32_t occupied = 0;

	for (unsigned db = 0; cluster_has_keys(cw) && db < KEY_LOW_DATABASES; db++)
		occupied |= (uint32_t)(store_keyspace(w->store, db).keys != 0) << db;
	STAT(regroup_epoch, GAUGE, "number", is_applied ? topology_epoch(cw->topology) : 0,
	    "the epoch of all workers, or 0 if they differ");
	STAT(regroup_occupied, GAUGE, "number", occupied,
	    "a bit for each database in which this node is the primary of a key");
	STAT(regroup_exact, GAUGE, "number", is_exact, "0 while the node is counting its keys");
}
