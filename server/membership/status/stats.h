/* server/membership/status/stats.h: what a node tells of its cluster: the figures of `stats cluster`, for which it asks all
 * nodes. The worker that owns the connection or the link calls all functions. */
#ifndef SERVER_MEMBERSHIP_STATUS_STATS_H
#define SERVER_MEMBERSHIP_STATUS_STATS_H

#include <stdbool.h>

#include "base/slice.h"

struct call_round;
struct conn;
struct facts;
struct frame;
struct link;
struct stats_cursor;
struct stats_sink;
struct worker;

/* Begins `stats cluster`: see struct stats_group. Asks all other nodes for their figures, and tells those of all
 * nodes when the last one has answered or the peer timeout is over. C's worker has a cluster. */
struct stats_cursor *membership_stats(struct conn *c);

/* Begins CALLS, in which every node answers with those statistics. False if memory is out. */
bool membership_ask_nodes(struct call_round *calls, struct worker *w);

/* Returns the answers of CALLS by W's present topology; a node without one is down. The facts point
 * into the answers, and the caller frees them. NULL if memory is out. */
struct facts *membership_facts(const struct call_round *calls, const struct worker *w);

/* Tells `stats node`: what `stats cluster` has of the list and of this node. It asks no other node. C's worker has a cluster. */
void membership_tell_node(struct conn *c, struct stats_sink *sink);

/* Answers FRAME_STATS, by which another node or an operator asks for this node's figures. True: the link goes on. */
bool membership_on_stats(struct link *l, const struct frame *frame);

/* Takes the next line "<name> <value>\n" off TEXT, a reply to FRAME_STATS. False if there is none. */
bool membership_next_stat(struct slice *text, struct slice *name, struct slice *value);

#endif
