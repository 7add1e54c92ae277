/* server/membership/changes/regroup.h: a node's part in `ringctl databases group` and `ungroup`.
 *
 * Everything else assumes that a stored key keeps its point on the ring. So the grouping of a
 * database changes only while it is empty and paused, in three topologies:
 *
 *	pause --all nodes have it, and count no key--> switch --all nodes have it--> resume
 *
 * A paused database has no primaries (server/forward/route.c), so no two nodes serve a key at
 * different points. A lagging replica or an old file can still have items from before the switch.
 * Each node that passes the switch, however late, sets a flush mark for all earlier epochs.
 *
 * `ringctl placement sharded` groups databases with their items (topology_options.kept). A node that
 * starts from its configuration has no groups, and must not flush those when it learns of them.
 */
#ifndef SERVER_MEMBERSHIP_CHANGES_REGROUP_H
#define SERVER_MEMBERSHIP_CHANGES_REGROUP_H

#include "base/key_name.h"
#include "cluster/topology.h"

struct cluster;
struct stats_sink;
struct worker;

/* For each database, the last epoch before its grouping changed; 0 if it has not. */
struct regrouping {
	uint64_t epochs[KEY_LOW_DATABASES];
};

/* Adds to R the databases whose grouping differs between FROM and the later topology TO. */
void regroup_note(struct regrouping *r, const struct topology *from, const struct topology *to);

/* Flushes the items of the epochs in R. Call it before the workers get the later topology. */
void regroup_flush(const struct regrouping *r, struct cluster *cl);

/* Report the lines of `stats cluster`; and to ringctl, this node's progress and key counts. */
void regroup_tell_setting(const struct topology *t, struct stats_sink *sink);
void regroup_tell_progress(const struct worker *w, struct stats_sink *sink);

#endif
