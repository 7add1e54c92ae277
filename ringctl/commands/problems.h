/* ringctl/commands/problems.h: the diagnosis of cluster/health in `status` and `top`. STATS are those
 * of `stats cluster`, or of `stats` if T is NULL. */
#ifndef RINGCTL_COMMANDS_PROBLEMS_H
#define RINGCTL_COMMANDS_PROBLEMS_H

#include "cluster/health/facts.h"
#include "ringctl/ringctl.h"

/* The caller frees the result, before T and STATS. */
struct facts *facts_from(const struct topology *t, json_t *stats);

/* Adds "problems" and "capacity" to the result of `status`. */
void status_add_problems(json_t *status, const struct topology *t, json_t *stats);

/* Whether one of its problems makes requests fail. */
bool status_is_failing(json_t *status);

void status_print_capacity(json_t *status);

#endif
