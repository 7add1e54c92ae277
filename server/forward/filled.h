/* server/forward/filled.h: the ranges of the ring in which this node has every item, so that it can
 * serve reads in place of the primary without needless misses.
 *
 * A resync with the primary fills a range. Every topology change makes resyncs due again, and they
 * can take minutes. Meanwhile a range stays filled if this node held it in full before the change,
 * whoever its primary is now. Whether the items are recent is another question (reader_trusts).
 *
 * After a failover, a later replica may lack the last writes that the new primary has. So it keeps
 * such a range only if it was fresh, and only for the two leases that a lost link allows.
 */
#ifndef SERVER_FORWARD_FILLED_H
#define SERVER_FORWARD_FILLED_H

#include <stdbool.h>
#include <stdint.h>

struct topology;
struct worker;

enum filled_state { FILLED_KEPT, FILLED_BRIEFLY, FILLED_NOT };

/* What one worker has carried over from earlier topologies. */
struct filled {
	uint64_t epoch;  /* of the topology that STATES is for */
	uint64_t until;  /* when FILLED_BRIEFLY ends, as answer_clock */
	uint8_t *states; /* enum filled_state by range; NULL = nothing was carried over */
};

/* W has taken the topology that follows FROM, and its replication has not yet. */
void filled_follow(struct worker *w, const struct topology *from);

/* What this node has carried over of the range of POINT. FILLED_NOT if it is no holder. */
enum filled_state filled_state(const struct worker *w, uint32_t point);

void filled_free(struct filled *f);

#endif
