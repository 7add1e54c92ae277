/* server/resp/admin/derived.h: values that both INFO and MEMORY derive from the statistics. */
#ifndef SERVER_RESP_ADMIN_DERIVED_H
#define SERVER_RESP_ADMIN_DERIVED_H

#include "slab/store.h"

static inline double
ratio(uint64_t part, uint64_t whole)
{
	return whole > 0 ? (double)part / (double)whole : 0;
}

/* Pages are never less than the items in them, but the two are not read at the same moment. */
static inline uint64_t
peak_of(const struct store_stats *store)
{
	return store->memory_taken > store->bytes ? store->memory_taken : store->bytes;
}

#endif
