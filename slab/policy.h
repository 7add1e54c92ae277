/* slab/policy.h: applies a sampling policy across the size classes of a pool.
 *
 * A class evicts only its own items. So before it does, it compares its victim with those of the other
 * classes from time to time, and takes a page from a class whose victim should clearly go first.
 * Samples are noisy, so "clearly" means 1.5 times the age, or an eighth more time to live. */
#ifndef SLAB_POLICY_H
#define SLAB_POLICY_H

#include "slab/class.h"

/* What a policy looks at. */
struct victim {
	uint32_t idle, remaining; /* seconds */
	uint64_t writes;          /* in the store since it was written */
	unsigned hits;
	bool is_fetched;
};

static inline bool
policy_ranks_items(enum store_eviction e)
{
	return e != STORE_EVICT_S3FIFO && e != STORE_EVICT_NONE && e != STORE_EVICT_RANDOM &&
	    e != STORE_EVICT_VOLATILE_RANDOM;
}

/* Whether C, which is about to evict, should compare now. */
bool policy_is_due(struct slab_class *c);

/* C has evicted so many more items than policy_is_due was asked about. */
void policy_count(struct slab_class *c, uint32_t evictions);

/* The class of TO's pool whose victim goes first, if it clearly goes before TO's; or 0. If TO has no
 * victim, any other qualifies. Class 0 stands for a store without pools. */
uint32_t policy_donor(struct store *st, struct slab_class *to);

/* Whether a page of FROM would cost items that should outlast TO's victim. The balancer's other rules
 * know only ages, which volatile-ttl ignores. */
bool policy_protects(struct store *st, struct slab_class *from, struct slab_class *to);

#endif
