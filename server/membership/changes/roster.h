/* server/membership/changes/roster.h: the members that a node with --join remembers across restarts.
 *
 * Such a node needs a topology before its keeper starts and its items are loaded, and the nodes of
 * --join may be down or gone. So it keeps the file members-ID in its state directory: the text of
 * the topology without marks, as of the last membership change. The voter's file serves too, since a
 * node may have run with --peers or with release 0.3.0.
 *
 * A roster only takes the place of --peers. It makes no vote and no item valid.
 */
#ifndef SERVER_MEMBERSHIP_CHANGES_ROSTER_H
#define SERVER_MEMBERSHIP_CHANGES_ROSTER_H

#include <stdbool.h>
#include <stdint.h>

struct cluster;
struct roster_job;
struct settings;
struct topology;

/* Whether node INDEX of T is this process. Several nodes may share a directory. */
typedef bool roster_is_self(void *context, const struct topology *t, unsigned index);

/* Returns the newest saved topology that lists this node, which the caller frees, or NULL. Changes no
 * file. *LASTS: the cluster's membership survives a stop of all nodes, in votes or with the items. */
struct topology *roster_load(
    const struct settings *s, roster_is_self *is_self, void *context, bool *lasts);

/* Zeroed at first. Belongs to the cluster thread. */
struct roster {
	uint64_t epoch;         /* of the topology that was last looked at */
	uint64_t digest;        /* of the members in the file; 0 = unknown */
	uint64_t retry_at;      /* after a failure, as monotonic_ms; otherwise 0 */
	struct roster_job *job; /* the write in progress, or NULL */
};

/* Saves the members of cl->topology if they have changed. Never waits for the disk. */
void roster_tick(struct roster *r, const struct cluster *cl);

/* Gives a write in progress a second to end. */
void roster_fini(struct roster *r);

#endif
