/* server/membership/status/gather.h: `stats nodes memory`, `commands` and `clients`, the answers of
 * all nodes in the form of cluster/usage/usage.h.
 *
 * A peer replies to FRAME_STATS at once, and an estimate of its memory takes longer. So the request
 * is "memory TICKET [PREFIX]", and it is repeated while the reply is "pending TICKET".
 *
 * The worker that owns the connection or the link calls these functions.
 */
#ifndef SERVER_MEMBERSHIP_STATUS_GATHER_H
#define SERVER_MEMBERSHIP_STATUS_GATHER_H

#include "server/stats/memory.h"

/* See cluster_hooks.gather. */
struct stats_cursor *membership_gather(
    struct conn *c, const char *group, const struct memory_question *q);

/* Answers a peer. ARGUMENTS is what follows "memory " in its request. */
void gather_answer_memory(struct worker *w, struct slice arguments, struct stats_sink *sink);

#endif
