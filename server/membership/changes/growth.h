/* server/membership/changes/growth.h: a durable cluster of one node, and how it grows.
 *
 * Without voters the node sets the topology's flag itself, so that nodes without --durable stay out.
 *
 * Two nodes cannot vote unless they have etcd, so that stage is skipped. The second node stays a
 * non-member, and repeats its offer (joining.h) until a third one makes an offer too. One topology
 * then adds both, without keys. Nobody serves by that topology, and the first vote follows at once.
 * From there on, cluster/agreement/durable.h protects the first node's items.
 *
 * All functions are for the cluster thread.
 */
#ifndef SERVER_MEMBERSHIP_CHANGES_GROWTH_H
#define SERVER_MEMBERSHIP_CHANGES_GROWTH_H

#include <stdbool.h>
#include <stdint.h>

struct membership_thread;
struct topology;

struct growth {
	struct topology *waiting; /* the second node's last offer, or NULL */
	uint64_t offered_at;      /* as monotonic_ms */
};

/* Makes the flag of a cluster of one follow --durable. Every 20 ms. */
void growth_tick(struct membership_thread *t);

/* An operator or a new node offers TOP, which is the function's, to a cluster without voters.
 * Returns the topology to publish, or NULL. */
struct topology *growth_take_offer(struct membership_thread *t, struct topology *top);

#endif
