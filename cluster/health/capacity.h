/* cluster/health/capacity.h: how much can still be written before the first node is full.
 *
 * A node gets the part of all new data that it holds of the ring, as primary or as replica. So free
 * memory on a node that holds nothing adds nothing, and the fullest holder limits the cluster.
 * A durable cluster cannot evict, so each node sets room aside for its part of a failed node's
 * keys (doc/memory.md).
 */
#ifndef CLUSTER_HEALTH_CAPACITY_H
#define CLUSTER_HEALTH_CAPACITY_H

#include "base/buffer.h"
#include "cluster/health/facts.h"

enum capacity_doubt {
	CAPACITY_KNOWN,
	CAPACITY_NO_QUORUM,
	CAPACITY_SILENT_PRIMARY,
	CAPACITY_RECOVERING,
	CAPACITY_OLD_FLASH,
};

/* Bytes of items in memory and on flash, without replicas, and at most INT64_MAX. Unless DOUBT is
 * CAPACITY_KNOWN, they cover only what the nodes have reported. */
struct capacity {
	enum capacity_doubt doubt;
	uint64_t used, writable;
	uint64_t on_flash;     /* the part of WRITABLE */
	uint64_t for_failover; /* can be written beyond WRITABLE while no node fails */
	unsigned limited_by;   /* an index in struct facts */
};

/* False if no node that holds keys has reported its memory. */
bool capacity_of(const struct facts *f, struct capacity *c);

/* Appends C, which capacity_of has filled from F, to TEXT: one line without a period. */
void capacity_describe(const struct facts *f, const struct capacity *c, struct buffer *text);

#endif
