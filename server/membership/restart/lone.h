/* server/membership/restart/lone.h: judges the items that a cluster of one node has loaded.
 *
 * Such a node adopts the files of a standalone server, and other nodes can then join. But the files
 * may be an old copy, from before the cluster grew. So the node first gives former peers time to
 * connect, and its first topology with other nodes must be one that adds them.
 * recovery.c carries out the verdicts. All functions are for the cluster's thread.
 */
#ifndef SERVER_MEMBERSHIP_RESTART_LONE_H
#define SERVER_MEMBERSHIP_RESTART_LONE_H

#include <stdbool.h>
#include <stdint.h>

struct cluster;
struct membership_thread;
struct topology;

enum lone_verdict { LONE_UNKNOWN, LONE_CURRENT, LONE_OUTDATED };

/* The node is about to publish TOP, its first topology with other nodes. */
enum lone_verdict lone_judge_topology(
    const struct membership_thread *t, const struct topology *top);

/* Judges by the peers that have connected in the WAITED milliseconds. */
enum lone_verdict lone_judge_peers(const struct cluster *cl, uint64_t waited);

/* Makes the delayed flush_all of a standalone server one of the cluster. */
void lone_adopt_flush(struct cluster *cl);

#endif
