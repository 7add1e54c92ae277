/* server/replicate/reclaim.h: returns the memory of acknowledged backlog entries to the kernel.
 *
 * A worker does so only after a second with few writes. Under load the ring wraps around and reuses
 * its pages, which costs less than a page fault for each of them. A peer that is down keeps the
 * entries that it has not acknowledged, so that it can resume without a resync.
 */
#ifndef SERVER_REPLICATE_RECLAIM_H
#define SERVER_REPLICATE_RECLAIM_H

#include <stdint.h>

struct replicate_worker;

struct reclaim {
	uint64_t growth;   /* bytes by which a large group has enlarged the backlog */
	uint64_t next;     /* the next look, by the transport's clock */
	uint64_t head;     /* of the backlog at the last look */
	uint64_t released; /* all peers had acknowledged the entries before this position */
};

/* W's thread calls it at each tick. */
void reclaim_tick(struct replicate_worker *w);

#endif
