/* t/membership/judge_switch.h: an operator who runs `ringctl placement sharded` (whole_options.switches).
 *
 * The operator repeats the request until the cluster is sharded, whatever fails meanwhile, and then
 * edits the configuration of some nodes. The judge uses the points of the sharded ring throughout.
 */
#ifndef T_MEMBERSHIP_JUDGE_SWITCH_H
#define T_MEMBERSHIP_JUDGE_SWITCH_H

#include "t/membership/whole.h"

struct judge;

struct judge_switch {
	enum ring_kind kind;
	uint32_t grouped;
	unsigned edits; /* the nodes, a bit each, that get the new ring in their configuration */
	uint64_t due;   /* the next request; NEVER = the operator has not begun */
};

/* The parts of judge_begin and judge_step. */
void judge_switch_begin(struct judge *j);
void judge_switch_step(struct judge *j);

/* The operator begins after MILLISECONDS. */
void judge_switch_schedule(struct judge *j, unsigned milliseconds);

/* Whether the operator is still waiting for the result. All nodes must be up. */
bool judge_switch_is_pending(const struct judge *j);

#endif
