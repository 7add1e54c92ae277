/* server/membership/upgrade/downgrade.h: finds and deletes the items that release 0.2.0 cannot hold, for
 * `ringctl downgrade`. The phases are those of cluster/compat_state.h.
 *
 * In DROPPING each primary deletes its items as a client would, so that replicas and journals keep
 * no previous value of these keys. ringctl moves on to CLOSED when all nodes are done, so that
 * no node can send such an item any more. A second walk then removes replicas whose delete is still
 * on its way, and only after that does the node admit old nodes.
 */
#ifndef SERVER_MEMBERSHIP_UPGRADE_DOWNGRADE_H
#define SERVER_MEMBERSHIP_UPGRADE_DOWNGRADE_H

#include <stdbool.h>

struct cluster;
struct stats_sink;
struct store;
struct worker;

/* At each tick of a worker: continues the walk of the present phase, if there is one. */
void downgrade_tick(struct worker *w);

/* Reports this node's state and progress to ringctl. */
void downgrade_tell(const struct cluster *cl, struct stats_sink *sink);

/* Whether ST has a structure or an expiry in milliseconds, which 0.2.0 would refuse. It may walk
 * the whole store. Encoded names prove nothing: a binary key of a memcached client can look like
 * one. */
bool downgrade_is_needed(struct store *st);

#endif
