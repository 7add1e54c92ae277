/* slab/keyspace.h: counts the keys of each database, and those with an expiry (store_keyspace).
 *
 * Each thread counts the changes that it makes. A write that replaces an item by one of the same
 * tally counts nothing, and a replica never counts, not even for a moment. The many high databases
 * have one counter each for all threads. Hidden items are listed instead (hidden.h).
 */
#ifndef SLAB_KEYSPACE_H
#define SLAB_KEYSPACE_H

#include "slab/hidden.h"
#include "slab/item.h"
#include "slab/thread.h"

/* How an item counts. */
enum tally { TALLY_NONE, TALLY_KEY, TALLY_EXPIRING };

static inline enum tally
tally_of(bool copy, uint32_t expiry)
{
	return copy ? TALLY_NONE : expiry == 0 ? TALLY_KEY : TALLY_EXPIRING;
}

/* IT is linked. */
static inline enum tally
item_tally(const struct item *it)
{
	return tally_of(item_is_copy(it), item_expiry(it));
}

/* Counts that the key of IT, whose stripe is locked, has gone from BEFORE to AFTER. */
static inline void
keyspace_count(const struct store *st, const struct item *it, enum tally before, enum tally after)
{
	const uint64_t keys = (uint64_t)((after != TALLY_NONE) - (before != TALLY_NONE));
	const uint64_t expiring =
	    (uint64_t)((after == TALLY_EXPIRING) - (before == TALLY_EXPIRING));
	unsigned db;

	if (likely(before == after))
		return;
	if (key_name_is_hidden(slice_of(it->data, it->nkey))) {
		if (before == TALLY_NONE)
			store_hidden_add(st, slice_of(it->data, it->nkey));
		return;
	}
	db = key_name_db(slice_of(it->data, it->nkey));
	if (key_db_is_high(db)) {
		(void)add_relaxed(&st->high_keyspace[db].keys, keys);
		(void)add_relaxed(&st->high_keyspace[db].expiring, expiring);
	} else {
		struct store_keyspace *mine = &thread_counters(st)->keyspace[db];

		bump_relaxed(&mine->keys, keys);
		bump_relaxed(&mine->expiring, expiring);
	}
}

#endif
