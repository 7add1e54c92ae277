/* cluster/health/failback_need.h: whether a cluster can do without a node that has returned.
 *
 * Until its failback, such a node gets the writes of its ranges, but is no eligible holder of them.
 * The rules are pure. server/membership/repair/failback.h applies them.
 */
#ifndef CLUSTER_HEALTH_FAILBACK_NEED_H
#define CLUSTER_HEALTH_FAILBACK_NEED_H

#include "cluster/health/facts.h"

#define FAILBACK_REASON_MAX 192u

/* Whether the member SELF must fail back at once, if each write needs REPLICAS replicas. REASON then
 * has a clause such as "b is down". Walks over the ring. */
bool failback_is_needed(
    const struct facts *f, unsigned self, unsigned replicas, char reason[FAILBACK_REASON_MAX]);

#endif
