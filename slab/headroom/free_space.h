/* slab/headroom/free_space.h: how much item memory is left before the store evicts or refuses.
 *
 * Any thread may call the function, with no lock held. It reads each size class once. */
#ifndef SLAB_HEADROOM_FREE_SPACE_H
#define SLAB_HEADROOM_FREE_SPACE_H

#include "slab/quota.h"

struct pool_space {
	uint64_t bytes;  /* that the pool can still take; the pools share free_space.bytes */
	bool may_refuse; /* its policy does not evict every item */
	bool is_capped;  /* its own maximum limits BYTES, not the store's */
	bool is_full; /* it refuses new data now; with a volatile policy, a write may know better */
};

struct free_space {
	uint64_t bytes;
	struct pool_space pools[QUOTA_SLOTS];
};

void free_space_measure(struct store *st, struct free_space *space);

#endif
