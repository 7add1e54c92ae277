/* server/membership/status/unsafe.c: see unsafe.h. */
#include "server/membership/status/unsafe.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/machine.h"
#include "cluster/topology.h"
#include "server/core/server.h"
#include "server/membership/status/peer_view.h"
#include "server/settings/peak_memory.h"
#include "server/settings/settings.h"
#include "slab/headroom/memory_ceiling.h"

#define MEGABYTE (UINT64_C(1) << 20)

/* ---------------------------------------------------------------- memory */

static uint64_t
memory_limit(const struct server *server)
{
	struct store_stats stats;

	store_stats(server->store, &stats);
	return stats.memory_limit;
}

/* Only primaries count the keys without a TTL, which a volatile policy must keep. */
bool
unsafe_is_overfull(const struct server *server, const struct peer_view *peers)
{
	struct store_stats stats;

	store_stats(server->store, &stats);
	if (store_unevictable_bytes(server->store) > stats.memory_limit)
		return true;
	if (stats.memory_above_limit == 0)
		return false;
	return !peers->has_all_primaries || peers->unevictable_bytes > stats.memory_limit;
}

bool
unsafe_has_less_memory(const struct server *server, const struct peer_view *peers)
{
	return peers->memory_limit > memory_limit(server);
}

/* What the process takes with BYTES of items. That estimate is generous, so it counts only against a
 * limit that an update may have lowered, and not on a machine that is smaller than others. */
static uint64_t
process_size(const struct server *server, const struct peer_view *peers, uint64_t bytes)
{
	const uint64_t own = machine_memory();

	if (peers->machine_memory <= own || machine_cgroup_memory("") > own)
		return bytes;
	return peak_memory_steady(server->settings, bytes);
}

/* The peers' items count too: the update would reach them next, and this node may be an empty spare. */
static bool
lacks_memory(const struct server *server, const struct peer_view *peers, struct health_report *r)
{
	const uint64_t own = store_unevictable_bytes(server->store);
	const uint64_t needed = MAX(own, peers->unevictable_bytes);
	uint64_t size;

	if (needed == 0 || server->settings->witness)
		return false;
	if (needed > memory_limit(server) && unsafe_has_less_memory(server, peers))
		return health_found(r, HEALTH_UNSAFE,
		    "its memory (-m) is %" PRIu64 " MB, but a node must hold %" PRIu64
		    " MB of items that may not be evicted. Roll back, or delete items",
		    memory_limit(server) / MEGABYTE, howmany(needed, MEGABYTE));
	size = process_size(server, peers, needed);
	if (size > machine_memory())
		return health_found(r, HEALTH_UNSAFE,
		    "its container or machine has %" PRIu64 " MB, but a node needs %" PRIu64
		    " MB for the items that may not be evicted. Raise that limit, or delete items",
		    machine_memory() / MEGABYTE, howmany(size, MEGABYTE));
	return false;
}

/* ---------------------------------------------------------------- databases */

/* Returns the number after the highest database in which this node is the primary of a key. */
static unsigned
used_databases(const struct store *st)
{
	unsigned end = store_databases_end(st);

	while (end > 0 && store_keyspace(st, end - 1).keys == 0)
		end--;
	return end;
}

static bool
lacks_databases(const struct server *server, const struct peer_view *peers, struct health_report *r)
{
	const unsigned own = used_databases(server->store);
	const unsigned count = MAX(server->settings->databases, KEY_LOW_DATABASES);
	const uint64_t used = MAX(own, peers->used_databases);

	if (used <= count || peers->databases <= count)
		return false;
	return health_found(r, HEALTH_UNSAFE,
	    "--databases is %u, but database %" PRIu64
	    " has keys, which clients could no longer reach. Roll back, or empty that database",
	    count, used - 1);
}

/* ---------------------------------------------------------------- the topology */

/* A node follows the cluster in spite of these options. They would take effect at the next start of
 * all nodes, and invalidate the saved items. */
static bool
contradicts_ring(const struct settings *s, const struct topology *t, struct health_report *r)
{
	const struct topology_options *cluster = topology_options(t);

	if (s->peers == NULL)
		return false;
	if (s->ring_points != cluster->points)
		return health_found(r, HEALTH_UNSAFE,
		    "--ring-points differs from the cluster's value, which cannot change. Roll back. For "
		    "another ring, restore a backup into a new cluster");
	if (s->replicas != cluster->replicas)
		return health_found(r, HEALTH_UNSAFE,
		    "--replicas is %u, but the cluster has %u. Roll back, or change the cluster with: "
		    "ringctl replicas %u",
		    s->replicas, (unsigned)cluster->replicas, s->replicas);
	return false;
}

/* The node follows the cluster here too, so the update would succeed and shard nothing. The reverse
 * is safe: `ringctl placement sharded` leaves all nodes with --placement=single. */
static bool
awaits_sharding(const struct settings *s, const struct topology *t, struct health_report *r)
{
	return s->placement == PLACEMENT_SHARDED && topology_is_single(t) &&
	    health_found(r, HEALTH_UNSAFE,
		"--placement is sharded, but the cluster has a single primary. Roll back, or shard "
		"the cluster with: %s",
		settings_shard_command(s));
}

static bool
contradicts_topology(const struct settings *s, const struct topology *t, struct health_report *r)
{
	return contradicts_ring(s, t, r) || awaits_sharding(s, t, r);
}

/* ---------------------------------------------------------------- all settings */

bool
unsafe_find(const struct server *server, const struct topology *t, const struct peer_view *peers,
    struct health_report *r)
{
	if (peers->has_fitting && contradicts_topology(server->settings, t, r))
		return true;
	return lacks_memory(server, peers, r) || lacks_databases(server, peers, r);
}

size_t
unsafe_write_figures(const struct server *server, const struct topology *t, char *text, size_t size)
{
	struct health_report unused;

	return (size_t)snprintf(text, size,
	    "options_fit %d\nunevictable_bytes %" PRIu64 "\ndatabases %u\nused_databases %u\n"
	    "machine_memory %" PRIu64 "\n",
	    !contradicts_topology(server->settings, t, &unused),
	    store_unevictable_bytes(server->store), server->settings->databases,
	    used_databases(server->store), machine_memory());
}
