/* ringctl/follow/report.h: shows the lag and the summary. For the main thread. */
#ifndef RINGCTL_FOLLOW_REPORT_H
#define RINGCTL_FOLLOW_REPORT_H

#include "ringctl/follow/shard.h"

enum state {
#define STATE(symbol, name) STATE_##symbol,
#include "ringctl/follow/tbl/states.h"
#undef STATE
};

struct lag {
	enum state state;
	uint64_t bytes; /* of the streams; it has no meaning beyond STATE_STREAMING */
	uint64_t ms;
	uint64_t doubtful;
	struct totals totals;
};

/* It begins zeroed. */
struct reporter {
	enum state state;
	uint64_t shown_ms;
};

/* Shows LAG if the state has changed or a second has passed. */
void report_lag(struct reporter *r, const struct options *o, const struct lag *lag);

/* Returns the result of the command, after all shards have ended. */
json_t *report_summary(const struct crew *c, const struct lag *last, uint64_t milliseconds);

#endif
