/* server/membership/status/advance.h: which nodes advance with a load or a resync.
 *
 * A built-in time limit counts from the last advance of the work that it waits for. So a node sends
 * each peer a notice: a FRAME_STATS without a reply, which earlier releases take for a question.
 *
 *	"advance"                          once a second from worker 0, while its resyncs advance
 *	"advance NODE DONE TOTAL SECONDS"  while it loads its items: its id, bytes, and the time
 *	                                   left. It has no links yet, and connects as an operator
 */
#ifndef SERVER_MEMBERSHIP_STATUS_ADVANCE_H
#define SERVER_MEMBERSHIP_STATUS_ADVANCE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

struct advance;
struct cluster;
struct link;
struct membership_thread;
struct stats_label;
struct stats_sink;
struct worker;

#define ADVANCE_NOTICE "advance"

/* For cluster->advance. NULL if memory is out. The other functions accept a cluster without one. */
struct advance *advance_new(void);
void advance_free(struct advance **a);

/* For the owner of the process, each time that the load has advanced by some seconds' work. It
 * waits for no peer. */
void advance_announce_load(
    const struct cluster *cl, uint64_t done, uint64_t total, uint64_t seconds_left);

/* For each worker, at each tick. */
void advance_worker_tick(struct worker *w);

/* Takes what follows ADVANCE_NOTICE in a frame. False if it is malformed. */
bool advance_on_notice(struct link *l, struct slice words);

/* Passes the notices on to the keeper. The cluster's thread, at each tick. */
void advance_tick(struct membership_thread *t);

/* Any thread may call the rest. Times are monotonic_ms, and 0 means never. */

/* When a resync of this node or of a peer, or the load of a peer, last advanced. */
uint64_t advance_last_resync(const struct cluster *cl);
uint64_t advance_last_load(const struct cluster *cl);

/* Reports the statistics of this node's resyncs. */
void advance_tell(const struct cluster *cl, struct stats_sink *sink);

/* Reports those of a peer's load, if it has advanced in the last seconds. */
void advance_tell_load(const struct cluster *cl, uint64_t node_id, const struct stats_label *label,
    struct stats_sink *sink);

#endif
