/* slab/sharing.h: the face of the store for pools with share=values: what kind of change an observer
 * sees, and which structures such a pool accepts. */
#ifndef SLAB_SHARING_H
#define SLAB_SHARING_H

#include "slab/quota.h"
#include "slab/structure.h"

/* The thread has joined, and may hold any lock. */
static inline bool
store_shares_values(const struct store *st, const struct store_key *key)
{
	const struct quota_rules *rules = quota_rules(st);

	return unlikely(rules != NULL) &&
	    rules->pools[quota_match(rules, slice_of(key->data, key->len))]->share ==
	    QUOTA_SHARE_VALUES;
}

/* ---------------------------------------------------------------- for observers */

struct store_intent {
	bool only_expiry;       /* the SET or TOUCH changes nothing else */
	uint64_t expiry_before; /* with ONLY_EXPIRY; as store_view_expiry */
};

/* Describes the mutation that this thread is making. */
extern _Thread_local struct store_intent store_intent;

/* store_entry_put of a value that the client has sent without a condition: see store_mutation.replaces. */
bool store_entry_set(
    struct store_entry *entry, struct store_pending *pending, uint64_t version, uint8_t marks);

/* ---------------------------------------------------------------- structures */

/* The *data* of a structure is the bytes of its members, or fields and values. An empty one counts as 1. */
#define STRUCTURE_SHARED_MAX    ((uint64_t)256 << 10)
#define STRUCTURE_DATA_PER_BYTE 3u /* of memory, at most: lists code their integers */

/* Whether the edits of S so far would end in STRUCTURE_NOT_SHARED: they make or grow a stream, or leave
 * more data than the limit and are no removal. A change with a sequence number was decided elsewhere,
 * and passes. Both functions call structure_key. */
bool structure_is_not_shared(struct structure *s);

/* S is no stream, and MOST is no less than the limit. The time grows with MOST. */
bool structure_data_exceeds(struct structure *s, uint64_t most);

#endif
