/* slab/sampling/sampled.h: a sample of the keys: why reads of them miss (sampled.c), and how a cache with
 * more memory would do on them (miniature.c).
 *
 * One key of 64, or of a higher power of two, is in the sample. Its hash decides, so all that
 * happens to a key is seen, or nothing (SHARDS: Waldspurger et al., FAST 2015). For all other keys
 * this costs a test of bits that are at hand, and only where they are stored, missed, or leave, or
 * where a read raises a hit counter.
 */
#ifndef SLAB_SAMPLING_SAMPLED_H
#define SLAB_SAMPLING_SAMPLED_H

#include "slab/index.h"

/* What became of a key. */
enum fate {
	FATE_PRESENT,
	FATE_EVICTED,
	FATE_EXPIRED,
	FATE_DELETED,
	FATE_FLUSHED,
	FATE_MOVED /* to another node: this one forgets it */
};

/* 0 or a negative errno; sampled_fini also takes what a failed sampled_init leaves. */
int sampled_init(struct store *st);
void sampled_fini(struct store *st);

/* Whether the keys of stripe S may be in the sample. */
static inline bool
stripe_is_sampled(const struct stripe *s)
{
	return unlikely(((uintptr_t)s & STORE_SAMPLED_BITS) == 0);
}

/* The slow halves of the functions below. */
void sampled_take_put(const struct store *st, uint64_t hash, struct item *it);
void sampled_take_hit(const struct store *st, const struct item *it);
void sampled_take_miss(const struct store *st, uint64_t hash);
void sampled_take_gone(
    const struct store *st, uint64_t hash, const struct item *it, enum fate fate);

/* IT has been linked under a key with HASH. The caller holds its stripe, as for sampled_gone. */
static inline void
sampled_put(const struct store *st, uint64_t hash, struct item *it)
{
	if (store_samples(hash))
		sampled_take_put(st, hash, it);
}

/* A read has raised the hit counter of IT, whose stripe is S. The caller need not hold that. */
static inline void
sampled_hit(const struct store *st, const struct item *it, const struct stripe *s)
{
	if (stripe_is_sampled(s))
		sampled_take_hit(st, it);
}

/* A read of the key with HASH has missed. */
static inline void
sampled_miss(const struct store *st, uint64_t hash)
{
	if (store_samples(hash))
		sampled_take_miss(st, hash);
}

/* IT has replaced its compressed or plain form. */
void sampled_swap(const struct store *st, uint64_t hash, struct item *it);

/* IT leaves the index, or has just left it. */
static inline void
sampled_gone(const struct store *st, uint64_t hash, const struct item *it, enum fate fate)
{
	if (store_samples(hash))
		sampled_take_gone(st, hash, it, fate);
}

/* Begins another window of the advice where the present one is old. For the maintenance thread. */
void sampled_maintenance(struct store *st);

/* Sets all counts to zero. */
void sampled_reset(struct store *st);

/* Checks all invariants; for store_check. */
void sampled_check(const struct store *st);

#endif
