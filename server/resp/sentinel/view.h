/* server/resp/sentinel/view.h: the cluster as one worker describes it to Sentinel clients.
 *
 * A view is a copy, so it stays valid after its topology has been freed. Replies are made from a new
 * view, and events from the difference between two. The worker that makes a view calls all functions.
 */
#ifndef SERVER_RESP_SENTINEL_VIEW_H
#define SERVER_RESP_SENTINEL_VIEW_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/topology.h"
#include "server/resp/announce.h"
#include "server/settings/sentinel_names.h"

/* Bytes of "[host]:port" with its terminator. */
#define VIEW_ADDRESS_MAX (ANNOUNCE_HOST_MAX + sizeof("[]:65535"))

struct view_node {
	uint64_t id;
	struct announced
	    told; /* at PORT_SENTINEL_REPLICA, the port at which it is listed as a replica */
	char server_id[ANNOUNCED_ID_DIGITS + 1], sentinel_id[ANNOUNCED_ID_DIGITS + 1];
	uint64_t quiet_ms; /* since the worker last heard from it */
	bool is_self, is_up, is_witness;
	bool reports_role; /* that port is not just its client port */
	bool is_in_sync;   /* it is not drained, and has not failed over */
	bool is_new;       /* for events.c: it has not been up since it joined */
};

/* What changes a view. Two that are equal make the same view, apart from view_node.quiet_ms. */
struct view_basis {
	uint64_t epoch, announced_version;
	bool has_quorum;
	bool is_up[TOPOLOGY_NODES_MAX];
};

struct view {
	struct view_basis basis;
	struct sentinel_names names;
	struct view_master {
		const struct view_node *node;
		bool is_down;
	} masters[SENTINEL_NAMES_MAX]; /* in the order of NAMES */
	bool is_by_role;               /* see view_adapt_to_roles */
	unsigned count;
	struct view_node nodes[]; /* in the order of the topology */
};

/* Returns the present view of C's worker, which the caller frees. NULL if memory is out. */
struct view *view_new(const struct conn *c);

/* Changes V for a client that follows roles (role.c). Such a client must know each node by one
 * address, and a node has only one role, so all names get the master of the first. */
void view_adapt_to_roles(struct view *v);

/* Changes V to list the replicas at their client ports. */
void view_use_client_ports(struct view *v);

void view_basis_of(struct worker *w, struct view_basis *basis);
bool view_basis_equal(const struct view_basis *a, const struct view_basis *b);

/* Returns the id of the first name's master. W is in a cluster. */
uint64_t view_first_master(const struct worker *w);

/* Whether the node NODE_ID serves keys by W's topology, on which all nodes agree. */
bool view_serves(const struct worker *w, uint64_t node_id);

/* Whether V is still the view of W. */
bool view_is_current(const struct view *v, struct worker *w);

/* Whether N, if it is up, is listed as a replica of MASTER, or as another sentinel. */
static inline bool
view_is_replica(const struct view_node *n, const struct view_node *master)
{
	return n->id != master->id && !n->is_witness && n->told.ports[PORT_CLIENT] != 0;
}

static inline bool
view_is_sentinel(const struct view_node *n)
{
	return !n->is_self && n->told.ports[PORT_SENTINEL] != 0;
}

/* Returns the name of N as a replica, which it writes to TEXT, or as a sentinel. */
const char *view_name(const struct view_node *n, enum port_role role, char text[VIEW_ADDRESS_MAX]);

#endif
