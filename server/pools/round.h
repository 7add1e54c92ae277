/* server/pools/round.h: what every proposer of a vote (record.h) does, whatever the vote is about: it
 * counts the members, judges a step, and backs off after a conflict. */
#ifndef SERVER_POOLS_ROUND_H
#define SERVER_POOLS_ROUND_H

#include <stdbool.h>
#include <stdint.h>

struct worker;

struct pools_tally {
	unsigned members, connected, agreeing;
	bool has_straggler; /* a connected member does not agree yet */
};

enum pools_step { POOLS_STEP_WAITS, POOLS_STEP_PASSED, POOLS_STEP_LOST };

typedef bool pools_agrees(const void *context, uint64_t node);

/* Asks AGREES about each member in W's topology. A standalone server is the only member, with id 0. */
struct pools_tally pools_count(struct worker *w, pools_agrees *agrees, const void *context);

/* Judges step 1, or step 2 if the proposer HAS_WRITTEN. It IS_OVERTAKEN if it has promised a higher
 * ballot. A straggler delays a step. Pure. */
enum pools_step pools_step_of(struct pools_tally t, bool has_written, bool is_overtaken);

/* Returns a random pause in milliseconds, which grows with the earlier CONFLICTS. */
uint64_t pools_backoff(unsigned conflicts);

#endif
