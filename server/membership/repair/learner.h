/* server/membership/repair/learner.h: tracks the ranges that this node holds and has not copied yet
 * (cluster/agreement/complete.h).
 *
 *	a topology adds ranges --> learner --resync with their primary--> --journal synced--> complete
 *
 * A node that must keep all items becomes a learner again if it refuses a write
 * (server/replicate/shortfall.h). In a durable cluster, a learner lets its primaries confirm writes
 * without it (server/replicate/waiver.h). After a refusal that takes a new epoch, because the node
 * may have reported in this one that it is complete.
 *
 * Waiting writes start a re-replication at once (replace.h), but need only the new writes copied.
 * So a stand-in without room for the other items defers its resync until --replace-after is over.
 *
 * The ranks are kept with replication's peers, from where they reach the journal's notes. All
 * functions are for the cluster thread.
 */
#ifndef SERVER_MEMBERSHIP_REPAIR_LEARNER_H
#define SERVER_MEMBERSHIP_REPAIR_LEARNER_H

#include "cluster/agreement/complete.h"

struct cluster;
struct membership_thread;

struct learner {
	uint64_t complete_in; /* the last epoch in which the node had nothing left to learn */
	bool has_regular;     /* it learns only as a stand-in; kept up in a durable cluster */
	uint64_t deferred_at; /* as monotonic_ms; 0 = the copy is not deferred */

	/* What has held ever since the present epoch began. */
	struct learning learns_throughout;
	bool refused_throughout;

	uint64_t renewed_at; /* when the node last asked for a new epoch, as monotonic_ms */
	uint64_t
	    refused_at; /* when it refused a write as a complete holder; 0 = it has caught up */

	/* The primaries of EPOCH whose items are in the journal once it is synced up to POSITION. */
	struct map_set copied;
	uint64_t epoch, position;
	bool
	    withdraws_waiver; /* the copy of another primary has ended, but its waiver is not back */
};

/* The topology TO follows FROM, which is NULL if the node keeps no items from before. */
void learner_follow(struct cluster *cl, const struct topology *from, const struct topology *to);

/* Notices the copies that have ended. Every 20 ms. */
void learner_tick(struct membership_thread *t);

/* Whether a copy has ended, and waits only for its waiver or for the sync of a working journal. If
 * a topology comes before that, the node stays a learner until it has resynced again. */
bool learner_is_finishing(const struct membership_thread *t);

/* Returns what the voters must know, by the present topology. */
struct holder_report learner_report(const struct cluster *cl);

#endif
