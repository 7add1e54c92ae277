/* server/membership/status/actions.h: `stats actions`: the lines of server/core/actions.h from all
 * nodes that answer, each after a line "node <id>". The worker of the connection or link calls. */
#ifndef SERVER_MEMBERSHIP_STATUS_ACTIONS_H
#define SERVER_MEMBERSHIP_STATUS_ACTIONS_H

#include "server/stats/stats.h"

/* NULL if memory is out. */
struct stats_cursor *membership_actions(struct conn *c);

/* Answers a peer. Key prefixes are left out if either node has -X. */
void membership_tell_actions(const struct worker *w, bool with_prefixes, struct stats_sink *sink);

#endif
