/* cluster/agreement/lease_news.h: tells a replica until when its primaries may have accepted writes.
 *
 * A replica cannot tell a dead primary from a broken link. So each grant names the nodes to which
 * that voter has just granted a lease. Any two majorities share a voter, so a node with a lease
 * hears of every other lease.
 *
 * A node without a lease hears nothing, but it can stay eligible (grace.h). It then assumes that all
 * other nodes are serving. Its requests state how long the gap is, and the grants cover all of it.
 * A voter that does not remember that far back names every node.
 */
#ifndef CLUSTER_AGREEMENT_LEASE_NEWS_H
#define CLUSTER_AGREEMENT_LEASE_NEWS_H

#include "cluster/agreement/vote.h"

struct agreement;

/* Records the end of this node's lease. Call it after each event. */
void lease_news_track(struct agreement *a, uint64_t now);

/* For how long this node has been eligible without a lease; 0 if only for a moment. */
uint64_t lease_news_gap(const struct agreement *a, uint64_t now);

/* Adds the leases of the last WINDOW nanoseconds to ANSWER, which grants QUESTION. */
void lease_news_tell(struct agreement *a, const struct vote_message *question,
    struct vote_message *answer, uint64_t window, uint64_t now);

/* Records the leases that the grant M names. */
void lease_news_take(struct agreement *a, const struct vote_message *m);

/* Records the renewals at the authority. A node that reaches only the authority keeps its lease,
 * and no peer can report that. */
void lease_news_take_renewals(struct agreement *a);

/* The latest time at which NODE may have got a lease that it could use; 0 = none is known. */
uint64_t lease_news_latest(struct agreement *a, uint64_t node, uint64_t now);

#endif
