/* server/membership/repair/replace.h: there are as many copies as are asked for, also while a node is down.
 *
 * A node that has been down for --replace-after is marked as replaced in the list of nodes. It stays a holder of its keys,
 * but does not count as one, so the next node of the ring gets copies of them (cluster/topology.h). The mark changes no
 * owner. A shorter absence costs no copying.
 *
 *	down for --replace-after ---> marked, by the first node of the list that lives, where that sees most nodes of the
 *	                              list: of two halves of a cut network, one does it at most
 *	back, and has compared   ---> the node takes the mark away itself, and what is superfluous goes
 *
 * With automatic failover there is a shortcut. If a write cannot get its replicas (wait, Psync,
 * --sync-replicas, --min-replicas), its node marks any node that has failed over or is drained. A
 * restart therefore costs a re-replication only if clients depend on replicas in the meantime.
 * A durable cluster also does so without writes, if the node is down.
 *
 * Without voters, ringctl uses the mark to copy a node's items before their primary changes. The
 * node leaves such a mark alone while it is ineligible, or while ringctl keeps repeating its offer.
 *
 * Several nodes may decide at the same time, since each sees the others with its own eyes. All choose the same list then
 * (topology_settle_tie), and none of these lists takes an item from its last holder.
 *
 * Nodes of version 0.1.0 cannot read such lists, nor those with zones. While one is listed, there are no marks. One that comes
 * back and finds a list that it cannot read is refused, until the others have made one that it can. They do that where it
 * costs no item.
 */
#ifndef SERVER_MEMBERSHIP_REPAIR_REPLACE_H
#define SERVER_MEMBERSHIP_REPAIR_REPLACE_H

#include <stdbool.h>
#include <stdint.h>

struct membership_thread;
struct topology;

struct replace {
	uint64_t next;            /* when to look again, as monotonic_ms */
	uint64_t epoch, epoch_at; /* the epoch at the last look, and when it was first seen */
	uint64_t logged;          /* the epoch in which a change of the marks was last logged */
	uint64_t held;            /* when an operator last marked this node; 0 = no such mark */
	bool told;                /* the log has told of a node that cannot read the list */
};

/* Marks the nodes that are due, or this one no more. The cluster's thread calls it every 20 ms. */
void replace_tick(struct membership_thread *t);

/* An operator offers TOP, which may be the present topology. */
void replace_heed(struct membership_thread *t, const struct topology *top);

#endif
