/* t/membership/judge_placement.h: an operator who runs `ringctl placement sharded` and `ringctl move`.
 *
 * With whole_options.switches, the operator repeats the request until the cluster is sharded, whatever
 * fails meanwhile, and then edits the configuration of some nodes. The judge uses the points of the
 * sharded ring throughout. With whole_options.pins, the operator then moves ranges, undoes moves and
 * cancels jobs, without waiting for any of that.
 */
#ifndef T_MEMBERSHIP_JUDGE_PLACEMENT_H
#define T_MEMBERSHIP_JUDGE_PLACEMENT_H

#include "t/membership/whole.h"

struct judge;

struct judge_placement {
	enum ring_kind kind;
	uint32_t grouped;
	unsigned edits; /* the nodes, a bit each, that get the new ring in their configuration */
	unsigned moves; /* requests that are left */
	uint64_t due;   /* the next request; NEVER = the operator has not begun */
};

/* The parts of judge_begin and judge_step. */
void judge_placement_begin(struct judge *j);
void judge_placement_step(struct judge *j);

/* The operator begins after MILLISECONDS. */
void judge_placement_schedule(struct judge *j, unsigned milliseconds);

/* Whether the operator is still waiting for the result. All nodes must be up. */
bool judge_placement_is_pending(const struct judge *j);

#endif
