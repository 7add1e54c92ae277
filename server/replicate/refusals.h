/* server/replicate/refusals.h: remembers refused writes after they have left a worker's backlog.
 *
 * It keeps the position behind the last refusal of each pool and of each writer. So it can blame a
 * writer wrongly, but it never overlooks a refusal. These functions are pure. */
#ifndef SERVER_REPLICATE_REFUSALS_H
#define SERVER_REPLICATE_REFUSALS_H

#include "server/replicate/pool_set.h"

#define REFUSALS_WRITERS    1021u /* a prime, because writers are made from addresses */
#define REFUSALS_ANY_WRITER 0u

/* Zeroed at first. */
struct refusals {
	uint64_t table; /* the hash in the sets that BY_POOL was made from */
	uint64_t any_pool, by_pool[QUOTA_POOLS_MAX];
	uint64_t any_writer, by_writer[REFUSALS_WRITERS];
};

/* A write of WRITER to one of POOLS was refused. It ends at POSITION or earlier. */
void refusals_add(struct refusals *r, uint32_t writer, uint64_t pools, uint64_t position);

/* Whether a write of WRITER behind POSITION may have been refused, and in which *POOLS. */
bool refusals_find(const struct refusals *r, uint32_t writer, uint64_t position, uint64_t *pools);

#endif
