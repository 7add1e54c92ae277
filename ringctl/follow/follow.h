/* ringctl/follow/follow.h: `import --follow`, which keeps the target a copy of a live Redis. */
#ifndef RINGCTL_FOLLOW_FOLLOW_H
#define RINGCTL_FOLLOW_FOLLOW_H

#include "ringctl/upstream/upstream.h"

/* Dies if O has options that contradict --follow, or that require it. SOURCE is the argument. */
void follow_check_options(const struct options *o, const char *source);

/* Follows SOURCE until a signal or a failure, and returns the summary. *STATUS is STATUS_OK only if
 * the copy is complete. Dies, with nothing written, if the source or the target cannot be used. */
json_t *follow_run(
    const struct options *o, const struct upstream_settings *source, enum status *status);

void follow_print(json_t *result);

#endif
