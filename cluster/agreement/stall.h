/* cluster/agreement/stall.h: recognizes that the servers of all nodes are paused at once.
 *
 * A keeper gives up the keys of a server that is paused for a lease. If all servers are paused, by
 * a shared host or by the same slow command, that helps no client. The keys would pass from one
 * paused node to the next, and every range would end at a primary that lacks its items.
 *
 * So the keeper of a paused server notifies the other keepers, and holds on to the keys while all of
 * them say the same. Safety does not depend on this: the node still serves only under its lease.
 */
#ifndef CLUSTER_AGREEMENT_STALL_H
#define CLUSTER_AGREEMENT_STALL_H

#include <stdbool.h>
#include <stdint.h>

struct agreement;
struct agreement_peer;
struct map_set;

/* A worker of this node is paused, and none has run for STILL. Call it at every tick of the pause. */
void stall_report(struct agreement *a, uint64_t still, uint64_t now);

/* Records such a report from PEER. */
void stall_note(struct agreement_peer *peer, uint64_t still, uint64_t now);

/* When NODE last got a lease that it could use for writes; 0 = not known. */
uint64_t stall_last_used_lease(struct agreement *a, uint64_t node);

/* A time at which all workers of PEER still made progress, as its keeper has since been heard
 * without such a report; 0 = not known. */
uint64_t stall_last_running(const struct agreement *a, const struct agreement_peer *peer);

/* Whether every other node that could take keys reports that its server is paused. */
bool stall_is_general(struct agreement *a, uint64_t now);

/* This keeper has not run for PAUSE. Peers that were paused with it get time to be heard again. */
void stall_resume(struct agreement *a, uint64_t pause, uint64_t now);

/* Removes the nodes from SILENT, a set in a promise, that may only seem silent because this keeper
 * was paused. */
void stall_spare_unheard(struct agreement *a, struct map_set *silent, uint64_t now);

#endif
