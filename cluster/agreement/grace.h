/* cluster/agreement/grace.h: delays a failover that would drop items (--failover-grace).
 *
 * A replica that may have missed writes drops its items when it becomes their primary (source.h).
 * A learner (complete.h) has not even got them all.
 * Packet loss makes replicas lag and primaries miss their leases at the same time, so a few bad
 * seconds could empty a cluster in which every node runs.
 *
 * So each node reports with its lease requests which primaries it could not replace. Unless the
 * replicas of a silent primary have just reported that they could, voters neither propose nor accept
 * its failover until the grace period ends. A primary whose process has exited gets no grace.
 *
 * The silent node stays eligible and misses writes meanwhile; lease_news.h makes it notice that.
 * Release 0.2.0 sends no such news, so nothing waits while one of its nodes is a member.
 */
#ifndef CLUSTER_AGREEMENT_GRACE_H
#define CLUSTER_AGREEMENT_GRACE_H

#include "cluster/agreement/complete.h"
#include "cluster/agreement/vote.h"

struct agreement;

/* What a server knows of the ranges of which it is a regular holder. */
enum regular_ranges {
	REGULAR_DOUBTED,  /* it has refused a write, or does not go by the present map yet */
	REGULAR_UNPROVEN, /* it has them all, unless a job runs */
	REGULAR_COMPLETE,
};

/* What a node knows about a peer, or about itself. */
struct grace_peer {
	struct holder_report report; /* the last one, by the indices of the map of EPOCH */
	uint64_t epoch, reported;
	uint64_t learned; /* when the last VOTE_LEARNS came */
	bool fenced; /* the peer's keeper has given up the keys of a server that was only paused */
	uint64_t began, last; /* when the peer's failover was first and last found to drop items */
};

/* Who would take over the ranges of the primaries FAILING in the map with DIGEST. A voter needs that
 * in every tick of a grace period, and a walk over the ring of a large cluster takes milliseconds. */
struct grace_heirs {
	uint64_t digest;
	struct map_set failing;
	struct {
		struct map_set eligible; /* the first eligible replica of each range */
		struct map_set
		    failed_over; /* the replicas of the ranges that have no eligible one */
	} of[TOPOLOGY_NODES_MAX];
};

/* Adds this node's report to M, a VOTE_LEASE or VOTE_GONE. The sender's own bit means FENCED. */
void grace_report(struct agreement *a, struct vote_message *m, uint64_t now);

/* Records the report in M, if it has one. */
void grace_note(struct agreement *a, uint64_t from, const struct vote_message *m, uint64_t now);

/* Returns the last report of the node INDEX for the present map, or NULL. A report that is not
 * recent counts only if the node is AWAY. */
const struct holder_report *grace_report_of(
    struct agreement *a, unsigned index, bool away, uint64_t now);

/* Whether the process that has the items of the node INDEX may still exist. */
bool grace_may_return(struct agreement *a, unsigned index);

/* Whether the failover of the nodes FAILING is to wait. All of them wait or none does, so that no
 * silent node inherits the keys of another. */
bool grace_delays(struct agreement *a, const struct map_set *failing, uint64_t now);

/* Whether this node's vote for PROPOSAL is to wait. A ballot can take seconds on a bad network, so
 * the replicas may have fallen behind since it was proposed. */
bool grace_delays_vote(struct agreement *a, const struct map *proposal, uint64_t now);

#endif
