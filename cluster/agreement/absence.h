/* cluster/agreement/absence.h: which nodes are down or stopping, and whether their failover must wait
 * for their items. Private to next_map.c. */
#ifndef CLUSTER_AGREEMENT_ABSENCE_H
#define CLUSTER_AGREEMENT_ABSENCE_H

#include "cluster/agreement/agreement.h"

/* What becomes a map. */
struct draft {
	struct topology_node nodes[TOPOLOGY_NODES_MAX];
	struct map form;
	bool durable;
	bool delayed;  /* a failover waits (grace.h), and the silent node can release no keys */
	bool together; /* all silent nodes fail over, so none of them inherits keys */
};

/* Whether the node INDEX is to lose its keys. A ballot knows what the voters say that have promised; before there is one, this
 * node's own must do. */
bool absence_is_silent(struct agreement *a, unsigned index, uint64_t now);

/* Whether the process that has the keys of the node INDEX stops cleanly, or has done so. Its files
 * also count if a later process stops before it has got the keys. */
bool absence_is_leaving(struct agreement *a, unsigned index);

/* Whether the node INDEX has keys that no complete holder can take: the others are learners, behind,
 * ineligible in D, silent, or stopping too. Without files, one of several that stop may as well go
 * first. If the quorum ends anyway, a failover helps no client and only voids the node's files.
 * The node is also needed while another holder of its ranges may be reloading them from it.
 * If the node's process may still run, grace.h decides how long to wait for a complete holder. */
bool absence_is_needed(struct agreement *a, const struct draft *d, unsigned index, uint64_t now);

/* Whether the silent node INDEX may return with items that no live node can replace. */
bool absence_is_awaited(struct agreement *a, const struct draft *d, unsigned index, uint64_t now);

/* Whether any node is up and is not stopping. */
bool absence_any_stays(struct agreement *a, uint64_t now);

/* Whether the cluster can still decide when the nodes that are stopping have exited. */
bool absence_quorum_stays(struct agreement *a, uint64_t now);

#endif
