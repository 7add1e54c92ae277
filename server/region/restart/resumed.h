/* server/region/restart/resumed.h: where a loaded position is valid.
 *
 * A range is *resumed* while this node is its primary, has the items that it loaded, and no other
 * process has served the range since the stop. Saved log starts and checkpoints count only there.
 * Without a loaded position, no range is resumed.
 */
#ifndef SERVER_REGION_RESTART_RESUMED_H
#define SERVER_REGION_RESTART_RESUMED_H

#include "server/region/impl.h"

struct cluster;

/* ---------------------------------------------------------------- the main thread, without workers */

/* A position from the time STOPPED and the present topology is loaded. False if memory is out. */
bool resumed_begin(struct region *r, uint64_t stopped, bool had_followers);

/* As resumed_ranges, by the cluster's last topology. */
void resumed_ranges_at_stop(struct region *r, struct ring_times *to);

/* Whether a follower has read from this process, or has yet to return. */
bool resumed_expects_followers(struct region *r);

/* ---------------------------------------------------------------- any thread, without the lock of R */

/* Gives the resumed ranges a time in TO, which is empty. It stays so if memory is out. */
void resumed_ranges(struct worker *w, struct ring_times *to);

/* Whether the node has loaded a position in EPOCH, has kept its keys, and has not served them yet.
 * An EPOCH of 0 means any. */
bool resumed_is_starting(struct worker *w, uint64_t epoch);

/* Whether the nodes that stopped before this one have to wait for their keys: only this node has
 * the log and the checkpoints, and followers may not have reconnected yet. */
bool resumed_delays_handovers(const struct region *r);

/* Whether T gives keys to the node of CL. */
bool resumed_has_keys(const struct cluster *cl, const struct topology *t);

#endif
