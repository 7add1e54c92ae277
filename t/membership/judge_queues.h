/* t/membership/judge_queues.h: Redis clients of a durable cluster that keep queues (whole_options.queues).
 *
 * A queue is the keys of one hash tag or of a grouped database. Each transaction reads them all, and
 * adds its id to each. One key, the trail, lists all ids in order, so it decides what the others must hold.
 * The stores of the holders are checked too, because any of them may be promoted next.
 *
 * A mover passes a list between two keys without a hash tag. A failure may leave both, but never none.
 */
#ifndef T_MEMBERSHIP_JUDGE_QUEUES_H
#define T_MEMBERSHIP_JUDGE_QUEUES_H

#include "t/membership/whole.h"

#define JUDGE_QUEUES 3u
#define JUDGE_MOVERS 2u

#define QUEUE_IDS    1200u /* after so many transactions, a queue begins again with other keys */
#define QUEUE_DIGITS 4u

struct judge;

struct judge_queue {
	struct whole_client connection;
	uint64_t due;     /* when it gives up, or sends again */
	unsigned replies; /* that it waits for; 0 = idle */
	unsigned generation, id;
	bool waits;       /* WAITAOF follows the request */
	bool is_checked;  /* a reply was judged since judge_queues_settle began */
	size_t confirmed; /* transactions; the trail begins with their ids for ever */
	char trail[QUEUE_IDS * QUEUE_DIGITS + 1];
};

struct judge_queues {
	struct judge_queue all[JUDGE_QUEUES + JUDGE_MOVERS];
	uint64_t epoch; /* the highest that any node has had */
	bool is_single; /* the placement of that epoch */
	bool are_void;  /* until the faults are healed; then they begin again */
};

/* The parts of judge_step, judge_settle and judge_end for these clients. */
void judge_queues_step(struct judge *j);
void judge_queues_settle(struct judge *j);
void judge_queues_end(struct judge *j);

#endif
