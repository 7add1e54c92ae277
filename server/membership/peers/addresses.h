/* server/membership/peers/addresses.h: lets named nodes move to new addresses.
 *
 * A node listens where its own entry in --peers says. If the cluster's topology has another address
 * for it, the node asks for a topology with the new one. The nodes have to reach each other to
 * decide that, so a dial that fails at the topology's address tries the one in --peers next. The
 * handshake verifies which node has answered.
 *
 * Only the cluster thread calls these functions. */
#ifndef SERVER_MEMBERSHIP_PEERS_ADDRESSES_H
#define SERVER_MEMBERSHIP_PEERS_ADDRESSES_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/topology.h"

struct membership_thread;
struct resolve;

struct addresses {
	struct topology *configured; /* that of --peers */
	struct resolve *lookup;      /* of this node's host in the cluster's topology, or NULL */
	bool moved;                  /* this node cannot be reached at that address */
	bool settled;                /* from now on only an operator changes the address */
	uint64_t next;               /* when to ask again, as monotonic_ms; 0 = not yet planned */
};

/* Call this while the cluster still has the topology of --peers. False if memory is out. */
bool addresses_init(struct membership_thread *t);
void addresses_fini(struct membership_thread *t);

/* Returns the entry in --peers for NODE if it has another address, otherwise NULL. */
const struct topology_node *addresses_alternative(
    const struct membership_thread *t, const struct topology_node *node);

/* Announces this node's address if the topology has another. Call it every 20 ms. */
void addresses_tick(struct membership_thread *t);

#endif
