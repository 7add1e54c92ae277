/* slab/moment/hooks.h: what the store tells its moments. The caller holds the stripe of the key, and
 * has seen that store_has_moments. */
#ifndef SLAB_MOMENT_HOOKS_H
#define SLAB_MOMENT_HOOKS_H

#include "slab/state.h"

struct structure;

static inline bool
store_has_moments(const struct store *st)
{
	return unlikely(load_relaxed(&st->moment_count) != 0);
}

/* KEY may get an item, or its item may change. */
__attribute__((cold)) void moments_before_change(struct store *st, const struct store_key *key);

/* The item of KEY, if it has one, is about to leave the index or to give its nodes away. */
__attribute__((cold)) void moments_before_removal(struct store *st, const struct store_key *key);

/* In the tree S, REMOVED entries from RANK on are about to be replaced by ADDED others. If both
 * are 0, the entry at RANK gets another value. */
__attribute__((cold)) void moments_before_edit(
    const struct structure *s, uint32_t rank, uint32_t removed, uint32_t added);

#endif
