/* cluster/identity.h: tells clusters apart that have the same name, nodes and addresses.
 *
 * The identity is the history of the voters' map (agreement/map.h), which a durable cluster keeps
 * for life. server/membership/restart/identity.h has the rules of a node.
 */
#ifndef CLUSTER_IDENTITY_H
#define CLUSTER_IDENTITY_H

#include <inttypes.h>
#include <stdbool.h>

#define IDENTITY_FORMAT "%016" PRIx64
#define IDENTITY_TEXT   17u /* bytes, with the NUL */

/* What a node says in a handshake. All zeros from a release before 0.5.0. */
struct identity_claim {
	uint64_t number; /* odd; 0 = the node knows none */
	bool is_binding; /* the node is durable, and accepts no other number */
	bool has_quorum;
};

/* Whether two nodes must not be linked. A node that is neither bound nor part of a working cluster
 * follows its peers. So does one cache beside another, because a cache may bootstrap again. */
static inline bool
identity_conflicts(const struct identity_claim *a, const struct identity_claim *b)
{
	if (a->number == 0 || b->number == 0 || a->number == b->number)
		return false;
	if (a->is_binding)
		return b->is_binding || b->has_quorum;
	return a->has_quorum && b->is_binding;
}

/* Whether a node without a quorum is the stranger in its topology of NODES nodes, if FOREIGN of them
 * conflict with it. HAVE_QUORUM: a node that conflicts has one. That decides among two nodes with
 * etcd, and for a cluster of one. */
static inline bool
identity_is_outnumbered(unsigned nodes, unsigned foreign, bool have_quorum)
{
	return 2 * foreign > nodes || (have_quorum && foreign + 1 == nodes);
}

#endif
