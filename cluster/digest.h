/* cluster/digest.h: finds out which items two nodes hold differently, without sending them.
 *
 * A hash of the key puts each item into one of DIGEST_PARTS partitions. The digest of a partition is the sum, modulo
 * 2^64, of a number for each item, which depends on all that must be equal on both nodes. So the order of the items
 * does not matter. The nodes then compare only those partitions item by item whose digests differ.
 *
 * Each comparison takes a new seed for the hash. Differences that cancel each other out in one comparison show in the
 * next.
 */
#ifndef CLUSTER_DIGEST_H
#define CLUSTER_DIGEST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

#define DIGEST_PARTS 4096u

struct digest {
	uint64_t seed;
	uint64_t parts[DIGEST_PARTS];
};

/* What must be equal on both nodes. Two copies of a key with one sequence number have the same value, so the value is
 * left out. */
struct digest_item {
	struct slice key;
	uint64_t seqno;
	int64_t expiry; /* seconds of the wall clock; 0 = never */
	uint8_t marks;
};

/* A set of partitions. */
struct digest_set {
	uint64_t bits[DIGEST_PARTS / 64];
};

void digest_init(struct digest *d, uint64_t seed);

/* Returns the number that ITEM adds to the partition *PART of a digest with SEED. */
uint64_t digest_term(uint64_t seed, const struct digest_item *item, unsigned *part);

/* Returns the partition of KEY in a digest with SEED. */
unsigned digest_part(uint64_t seed, struct slice key);

/* Puts the partitions in which A and B differ into SET, and returns how many these are. A and B have the same seed. */
unsigned digest_differ(const struct digest *a, const struct digest *b, struct digest_set *set);

static inline bool
digest_set_has(const struct digest_set *set, unsigned part)
{
	return set->bits[part / 64] >> (part % 64) & 1;
}

#endif
