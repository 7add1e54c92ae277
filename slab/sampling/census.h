/* slab/sampling/census.h: a sample of the items with a known probability for each, for estimates of what
 * fills the memory.
 *
 * An item gets into the sample in one of two independent ways:
 *
 * - By its key. The census visits a share Q of the hash space. This estimates numbers of items
 *   well, but would miss or multiply a huge one.
 * - By its memory. Probes hit the pages like a Poisson process, one in GAP bytes on average, and
 *   each finds the item that owns the byte. A huge item cannot escape them.
 *
 * So an item of B bytes is in the sample with probability P = 1 - (1 - Q) * exp(-B / GAP), and is
 * visited once. Weighted with 1 / P, sums are unbiased (Horvitz and Thompson, 1952). If Q is 1,
 * there are no probes, and all sums are exact.
 *
 * One thread at a time uses a census. It holds nothing of the store between two calls.
 */
#ifndef SLAB_SAMPLING_CENSUS_H
#define SLAB_SAMPLING_CENSUS_H

#include "slab/store.h"

struct store_census;

struct store_census_size {
	uint32_t keys;   /* about so many items are chosen by their key */
	uint32_t probes; /* about so many probes are made */
};

/* Items with STORE_COPY are not visited: store_stats has their exact sums. */
struct store_census_item {
	struct slice name; /* valid during the visit */
	uint64_t bytes;    /* as in store_stats.bytes */
	double probability;
	uint32_t exptime;
	uint8_t type; /* its store_type_family */
	bool is_dead; /* expired or flushed, and not freed yet */
};

/* Called with the item's stripe locked. It must not call the store. */
typedef void store_census_visitor(void *context, const struct store_census_item *item);

/* NULL if memory is out. SEED chooses the sample. */
struct store_census *store_census_new(
    struct store *st, struct store_census_size size, uint64_t seed);
void store_census_free(struct store_census **census);

/* Visits the next items of the sample: about 1,000 at most. False after the last. */
bool store_census_step(struct store_census *census, store_census_visitor *visit, void *context);

/* An item with more bytes than this is missed less than once in 20,000 censuses. 0 if the census
 * visits every item. */
uint64_t store_census_sure_bytes(const struct store_census *census);

/* The bytes of the largest item known in SLOTS, a bit for each. A call measures that item again, and
 * makes a few probes for a larger one: an item with a tenth of the memory is found within about one
 * call. Only one thread may call it. */
uint64_t store_census_largest(struct store *st, uint32_t slots);

#endif
