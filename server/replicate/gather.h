/* server/replicate/gather.h: when a worker sends its backlog and its edit log.
 *
 * A packet costs both nodes as much as a client's request, whatever it carries. So a busy worker sends
 * its changes in batches, and asks for few acknowledgements. The first change after a pause goes out
 * at once, and so does everything when a client waits. Only the worker's thread calls these functions.
 */
#ifndef SERVER_REPLICATE_GATHER_H
#define SERVER_REPLICATE_GATHER_H

#include <stdbool.h>
#include <stdint.h>

struct replicate_worker;

/* The time from one batch to the next. It grows with the number of short packets that the node
 * has sent since the previous batch. */
#define GATHER_US     1000u
#define GATHER_MAX_US 4000u

#define GATHER_ENDS 8u /* more batches than are sent while an ACK travels */

/* Times are by the transport's clock. */
struct gather {
	uint64_t position;     /* the head of the backlog at the last batch */
	uint64_t log_position; /* the same for the worker's edit log */
	uint64_t sent_at, next_at;
	uint64_t hurried_at; /* when a client last began to wait */

	unsigned short_packets; /* those of the node after this worker's last batch */
	unsigned batches;
	uint64_t ends[GATHER_ENDS]; /* POSITION of the last batches, by their number */

	/* Of this turn, or else of the last one. */
	bool is_hurried;   /* a client has begun to wait, here or at a writer of the log */
	bool is_due;       /* it sends a batch */
	bool is_waiting;   /* it does not, and a turn must follow at NEXT_AT */
	bool is_busy;      /* the last batch came right after the one before */
	bool is_unhurried; /* frames may get DATA_UNHURRIED */
};

/* Decides whether the turn that W is ending sends a batch. */
void gather_decide(struct replicate_worker *w);

/* W has sent that batch. Sets the time of the next one. */
void gather_end(struct replicate_worker *w);

/* Returns the highest position up to POSITION at which a recent batch has ended, or 0. */
uint64_t gather_end_before(const struct gather *g, uint64_t position);

/* Microseconds from NOW until G needs a turn, or UINT32_MAX. */
static inline uint32_t
gather_rest(const struct gather *g, uint64_t now)
{
	if (!g->is_waiting)
		return UINT32_MAX;
	return g->next_at > now ? (uint32_t)(g->next_at - now) : 0;
}

#endif
