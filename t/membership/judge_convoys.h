/* t/membership/judge_convoys.h: Redis clients that count in pipelines (whole_options.convoys).
 *
 * Each client pipelines MULTI blocks for several hash tags, which its node sends as write convoys.
 * A block raises two keys of its tag by one. A block with a reply must have run exactly once, and
 * after the earlier blocks of its tag. A block without a reply may run once, at any time.
 */
#ifndef T_MEMBERSHIP_JUDGE_CONVOYS_H
#define T_MEMBERSHIP_JUDGE_CONVOYS_H

#include "t/membership/whole.h"

#define JUDGE_CONVOYS 4u
#define CONVOY_TAGS   6u
#define CONVOY_BLOCKS 12u /* in a pipeline */

struct judge;

struct judge_convoy {
	struct whole_client connection;
	uint64_t due; /* when it gives up, or sends again */
	unsigned generation;

	unsigned sent, answered; /* blocks of the pipeline; equal = idle */
	size_t taken;            /* bytes of their replies */
	uint8_t tags[CONVOY_BLOCKS];

	int64_t values[CONVOY_TAGS]; /* the last replies */
	int64_t unsure[CONVOY_TAGS]; /* blocks without a reply that have not been seen to run */
};

/* The parts of judge_step and judge_end for these clients. */
void judge_convoys_step(struct judge *j);
void judge_convoys_end(struct judge *j);

#endif
