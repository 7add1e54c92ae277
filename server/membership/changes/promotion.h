/* server/membership/changes/promotion.h: a node's part in `ringctl promote` (cluster/agreement/forced_map.h).
 *
 *	ringctl                                      nodes that are up
 *	STATS "promote"                         -->  all report their copies; the operator confirms
 *	JOB "halt pause"                        -->  all stop serving and voting (halt.h)
 *	JOB "promote " [epoch 8][lost 8][map]   -->  all set their journals aside if LOST is not 0.
 *	                                             Only one gets the MAP, which its keeper decides
 *	JOB "halt resume", one lease later      -->  all serve
 *
 * LOST is the part of RING_SPACE without a complete copy. If ringctl dies, the pause ends by itself,
 * and not before the leases do.
 */
#ifndef SERVER_MEMBERSHIP_CHANGES_PROMOTION_H
#define SERVER_MEMBERSHIP_CHANGES_PROMOTION_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

struct membership_thread;
struct stats_sink;
struct topology;
struct worker;

struct promotion {
	uint64_t epoch, lost; /* of the last request */
	bool decides;         /* it had the map, so this node counts the loss */
};

/* Reports what W's node has. */
void promotion_tell(struct worker *w, struct stats_sink *sink);

/* The other functions are for the cluster thread. This one returns false if BODY is another job. */
bool promotion_on_request(struct membership_thread *t, struct slice body);

/* TOP is about to be published. */
void promotion_on_topology(struct membership_thread *t, const struct topology *top);

#endif
