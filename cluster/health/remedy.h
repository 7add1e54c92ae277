/* cluster/health/remedy.h: what to do about nodes that are down, incomplete or drained. A remedy
 * names only commands that the cluster accepts in its present state. F is about a cluster. */
#ifndef CLUSTER_HEALTH_REMEDY_H
#define CLUSTER_HEALTH_REMEDY_H

#include "base/buffer.h"
#include "cluster/health/facts.h"

/* The nodes for which a durable cluster waits. */
struct outage {
	bool awaited[TOPOLOGY_NODES_MAX]; /* down or incomplete, and keys wait for it */
	bool needs_votes;                 /* no key is served before more nodes are up */
	bool fails_over; /* the voters are about to end the wait for all awaited nodes */
	double waiting;  /* share of the keys */
};

struct outage outage_of(const struct facts *f);

/* Whether too few nodes are up for a vote. False with etcd. */
bool outage_lacks_quorum(const struct facts *f);

/* The functions below append to TEXT. This one appends nothing unless keys wait for a node because
 * of --durable. Its remedy then replaces all others. */
void remedy_for_outage(const struct facts *f, struct buffer *text);

void remedy_for_down(const struct facts *f, unsigned node, struct buffer *text);
/* The same, for a reader who has just been told that NODE is down. */
void remedy_for_down_briefly(const struct facts *f, unsigned node, struct buffer *text);
void remedy_for_drained(
    const struct facts *f, unsigned node, bool has_caught_up, struct buffer *text);

#endif
