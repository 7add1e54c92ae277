/* cluster/changes.h: what the next list of nodes changes for one node, and for what it shares with each other one.
 *
 * Two nodes that both hold a key compare their items after a change of the topology, because changes of the item may have
 * gone to other holders. They need not where the list leaves alone what both hold, and which of them is the primary.
 */
#ifndef CLUSTER_CHANGES_H
#define CLUSTER_CHANGES_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/topology.h"

struct changes {
	bool own; /* the node comes to hold keys or loses some, or is the primary of others */
	bool shared
	    [TOPOLOGY_NODES_MAX]; /* by index in the next list: what both hold, or its primary, is another */

	/* Two reasons for SHARED, and one for OWN. */
	bool keys[TOPOLOGY_NODES_MAX];       /* what both hold is another */
	bool from_third[TOPOLOGY_NODES_MAX]; /* one of the two takes over keys of a third node */
	bool held;                           /* the node comes to hold keys or loses some */
};

/* Compares the list FROM with TO, which follows it, as the node with this id sees them. See arcs_are_comparable.
 * Walks over both rings, some milliseconds for 100 nodes, unless the lists are the same but for their epochs. */
void changes_between(const struct topology *from, const struct topology *to, uint64_t node_id,
    struct changes *changes);

/* Whether T has keys of which no other node than INDEX can be the primary: their other holders are not eligible, or are
 * AWAY, which has a place for each node of T. */
bool changes_need(const struct topology *t, unsigned index, const bool *away);

/* Whether each key has an owner by the list TO, which follows FROM, that holds it by FROM. Walks over both rings. */
bool changes_keep_owners(const struct topology *from, const struct topology *to);

/* The same, summed up over all lists so far: the epochs since which nothing has changed. */
struct unchanged {
	uint64_t epoch; /* of the present list; 0 = none yet */
	uint64_t own, held;
	uint64_t shared[TOPOLOGY_NODES_MAX]; /* by index in the present list */
};

/* Begins anew with the list T: all of it has changed. */
void unchanged_begin(struct unchanged *since, const struct topology *t);

/* The list TO follows FROM. Where SINCE is not of FROM, all that FROM says counts as new. */
void unchanged_follow(struct unchanged *since, const struct topology *from,
    const struct topology *to, uint64_t node_id);

/* Whether no wait under T can succeed without an ineligible replica: each key has just one replica,
 * or no eligible one. Such a replica then lacks no confirmed write. */
bool changes_waits_skip_nobody(const struct topology *t);

/* Whether a node that is ineligible in FROM is eligible in TO. */
bool changes_fail_back(const struct topology *from, const struct topology *to);

#endif
