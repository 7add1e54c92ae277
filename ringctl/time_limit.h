/* ringctl/time_limit.h: the time limit of a wait for work whose length grows with the data.
 *
 * A limit that the user has given is the total time. A default limit counts from the last progress.
 */
#ifndef RINGCTL_TIME_LIMIT_H
#define RINGCTL_TIME_LIMIT_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/topology.h"

struct options;

struct time_limit {
	const struct options *o;
	uint64_t begun, limit, end, look_at; /* milliseconds, as monotonic_ms */
	uint64_t count;                      /* see time_limit_is_over */
	uint64_t work;                       /* the sum of the nodes' resyncs at the last look */
	unsigned nodes;                      /* that have reported it */
	uint64_t loaded[TOPOLOGY_NODES_MAX]; /* the most bytes of a load, by node */
};

/* SECONDS is o->wait or o->job_wait. */
struct time_limit time_limit_begin(const struct options *o, int seconds);

/* Whether the time is over. Loads and resyncs of any node count as progress, so this asks
 * o->server now and then. While o->server itself loads, it is assumed to advance, for over two hours. */
bool time_limit_with_nodes_is_over(struct time_limit *p);

/* The same for work of which the caller has a COUNT, which changes with each progress. */
bool time_limit_is_over(struct time_limit *p, uint64_t count);

/* The time that the wait was given in all, for a message. */
int time_limit_seconds(const struct time_limit *p);

#endif
