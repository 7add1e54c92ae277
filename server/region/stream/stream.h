/* server/region/stream/stream.h: both ends of the connections between regions. */
#ifndef SERVER_REGION_STREAM_STREAM_H
#define SERVER_REGION_STREAM_STREAM_H

#include "server/region/impl.h"

/* Executes `changes`. */
void stream_command(struct conn *c, const struct command *cmd);

/* The earliest time from which on a connected follower would still ask for changes of this node's ranges, if it had to
 * ask another node now. That includes those that it has yet to repeat (redelete). REGION_NEVER if there is no follower. Any
 * thread. */
uint64_t stream_followers_need(struct region *r);

/* See struct region_hooks. */
void stream_send_last(struct worker *w);

#endif
