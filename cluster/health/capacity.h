/* cluster/health/capacity.h: how much can still be written before the first node is full.
 *
 * A node gets the part of all new data that it holds of the ring, as primary or as replica. So free
 * memory on a node that holds nothing adds nothing, and the fullest holder limits the cluster.
 */
#ifndef CLUSTER_HEALTH_CAPACITY_H
#define CLUSTER_HEALTH_CAPACITY_H

#include "cluster/health/facts.h"

/* Bytes of item memory, without replicas, and at most INT64_MAX. */
struct capacity {
	uint64_t used, writable;
	unsigned limited_by; /* an index in struct facts */
};

/* False if no node that holds keys has reported its memory. */
bool capacity_of(const struct facts *f, struct capacity *c);

#endif
