/* slab/keyspace.h: counts the keys of each database, and those that expire (store_keyspace).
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

/* How an item counts: a set of bits. The others come only with TALLY_KEY. */
enum tally { TALLY_NONE = 0, TALLY_KEY = 1, TALLY_EXPIRING = 2, TALLY_EXPIRING_FIELDS = 4 };

/* For a string. */
static inline enum tally
tally_of(bool copy, uint32_t expiry)
{
	return copy ? TALLY_NONE : expiry == 0 ? TALLY_KEY : TALLY_KEY | TALLY_EXPIRING;
}

/* How IT would count if it were a COPY, or were none. */
static inline enum tally
item_tally_as(const struct item *it, bool copy)
{
	const enum tally tally = tally_of(copy, item_expiry(it));

	if (unlikely(item_ext_kind(it) >> EXT_TYPE_SHIFT == STORE_EXPIRING_HASH) && !copy)
		return tally | TALLY_EXPIRING_FIELDS;
	return tally;
}

/* IT is linked. */
static inline enum tally
item_tally(const struct item *it)
{
	const uint64_t version = version_load(it);

	if (likely(!(version & VERSION_EXT)))
		return tally_of(version & VERSION_COPY, item_expiry(it));
	return item_tally_as(it, item_is_copy(it));
}

/* 1, 0 or -1, modulo 2^64. */
static inline uint64_t
tally_change(enum tally before, enum tally after, enum tally bit)
{
	return (uint64_t)(((after & bit) != 0) - ((before & bit) != 0));
}

/* Counts that the key of IT, whose stripe is locked, has gone from BEFORE to AFTER. */
static inline void
keyspace_count(const struct store *st, const struct item *it, enum tally before, enum tally after)
{
	const uint64_t keys = tally_change(before, after, TALLY_KEY);
	const uint64_t expiring = tally_change(before, after, TALLY_EXPIRING);
	const uint64_t hashes = tally_change(before, after, TALLY_EXPIRING_FIELDS);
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
		if (unlikely(hashes != 0))
			(void)add_relaxed(&st->high_keyspace[db].expiring_hashes, hashes);
	} else {
		struct store_keyspace *mine = &thread_counters(st)->keyspace[db];

		bump_relaxed(&mine->keys, keys);
		bump_relaxed(&mine->expiring, expiring);
		if (unlikely(hashes != 0))
			bump_relaxed(&mine->expiring_hashes, hashes);
	}
}

#endif
