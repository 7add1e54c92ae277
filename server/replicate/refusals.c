/* server/replicate/refusals.c: see refusals.h. */
#include "server/replicate/refusals.h"

static void
advance(uint64_t *last, uint64_t position)
{
	if (*last < position)
		*last = position;
}

void
refusals_add(struct refusals *r, uint32_t writer, uint64_t pools, uint64_t position)
{
	const uint64_t table = pools & ~POOL_SET_BITS;

	if (writer == REFUSALS_ANY_WRITER)
		advance(&r->any_writer, position);
	else
		advance(&r->by_writer[writer % REFUSALS_WRITERS], position);
	if (pools == POOL_SET_ALL) {
		advance(&r->any_pool, position);
		return;
	}
	for (unsigned i = 0; i < QUOTA_POOLS_MAX; i++) {
		if (table != r->table)
			advance(&r->any_pool, r->by_pool[i]);
		if (pools >> i & 1)
			advance(&r->by_pool[i], position);
	}
	r->table = table;
}

bool
refusals_find(const struct refusals *r, uint32_t writer, uint64_t position, uint64_t *pools)
{
	*pools = r->table;
	for (unsigned i = 0; i < QUOTA_POOLS_MAX; i++)
		*pools |= (uint64_t)(position < r->by_pool[i]) << i;
	if (position < r->any_pool)
		*pools = POOL_SET_ALL;
	return position < r->any_writer || position < r->by_writer[writer % REFUSALS_WRITERS];
}
