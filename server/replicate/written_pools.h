/* server/replicate/written_pools.h: the pools that each connection has written to at other nodes.
 *
 * To a primary, all clients behind a link are one writer. A FRAME_WAIT names these pools, so that
 * the refused writes of other clients to a full pool do not fail it. Each worker has a table by file
 * descriptor, which costs nothing without pools. Only that worker's thread uses it. */
#ifndef SERVER_REPLICATE_WRITTEN_POOLS_H
#define SERVER_REPLICATE_WRITTEN_POOLS_H

#include "server/replicate/pool_set.h"

struct conn;

#define WRITTEN_POOLS_UNKNOWN 0u

struct written_pools {
	uint32_t *bits; /* from malloc */
	size_t count;
	uint64_t serial; /* of the quota_rules that BITS refer to */
};

/* C has written to the pools with BITS (pool_set_bit), or to WRITTEN_POOLS_UNKNOWN. While the store
 * has RULES, call this before every write_tracking_note. */
void written_pools_note(const struct conn *c, const struct quota_rules *rules, uint32_t bits);

/* Returns the set of pools that C has written to through conn.links_written. */
uint64_t written_pools_of(const struct conn *c);

#endif
