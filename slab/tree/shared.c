/* slab/tree/shared.c: the limit of structures in a pool with share=values. See slab/sharing.h.
 *
 * A tree does not know how much data it has, and counting takes a walk. But edits add no more data
 * than they have bytes. So a table remembers an upper bound for the trees that were written last,
 * and a write walks only if that bound is unknown, or passes the limit.
 */
#include <assert.h>

#include "slab/sharing.h"
#include "slab/tree/state.h"

#define BOUNDS     4096u
#define BOUND_BITS 20u
#define BOUND_MASK ((UINT64_C(1) << BOUND_BITS) - 1)
static_assert(STRUCTURE_SHARED_MAX < BOUND_MASK, "a bound fits below its tag");

/* By the key's hash: a tag of the key and its tree, and the bound. Each word is atomic, and stands alone. */
static uint64_t bounds[BOUNDS];

static uint64_t
tag_of(const struct structure *s, const struct tree_head *head)
{
	const uint64_t shape = tree_bytes(head) << 32 | head->count;

	return (s->key->hash ^ shape) * UINT64_C(0x9e3779b97f4a7c15) & ~BOUND_MASK;
}

static bool
may_exceed(const struct structure *s, uint64_t most)
{
	return structure_has_nodes(s) &&
	    tree_bytes(&s->state->tree.head) * STRUCTURE_DATA_PER_BYTE > most;
}

/* Stops above MOST. The members of all types but the list are the entries that begin with the byte 0. */
static uint64_t
count_data(struct structure *s, uint64_t most)
{
	const size_t prefix = s->type == STORE_LIST ? 0 : STRUCTURE_HASH_PREFIX;
	uint64_t bytes = 0;

	for (uint32_t rank = 0; rank < s->count && bytes <= most; rank++) {
		const struct slice key = structure_key(s, rank);
		size_t len = key.len - prefix;

		if (prefix > 0 && (key.len < prefix || key.ptr[0] != 0))
			break;
		len += s->type == STORE_ZSET ? 0 : structure_value_len(s, rank);
		bytes += len > 0 ? len : 1;
	}
	return bytes;
}

bool
structure_data_exceeds(struct structure *s, uint64_t most)
{
	return may_exceed(s, most) && count_data(s, most) > most;
}

/* S has nodes. WAS is its tree before the edits, or NULL. */
static bool
passes_limit(struct structure *s, const struct tree_head *was)
{
	const struct tree_head *head = &s->state->tree.head;
	uint64_t *place = &bounds[s->key->hash % BOUNDS];
	const uint64_t known = load_relaxed(place), added = s->state->edits.len;
	const bool shrinks = was != NULL &&
	    (added == 0 || (head->count < was->count && tree_bytes(head) <= tree_bytes(was)));
	uint64_t bound = UINT64_MAX;

	if (was != NULL && (known & ~BOUND_MASK) == tag_of(s, was))
		bound = (known & BOUND_MASK) + added;
	if (bound > STRUCTURE_SHARED_MAX && !shrinks)
		bound = count_data(s, STRUCTURE_SHARED_MAX);
	if (bound <= STRUCTURE_SHARED_MAX)
		store_relaxed(place, tag_of(s, head) | bound);
	return bound > STRUCTURE_SHARED_MAX && !shrinks;
}

bool
structure_is_not_shared(struct structure *s)
{
	const struct store_view *was = &s->entry.view;

	if (s->count == 0 || s->stamp.seqno != 0 || !store_shares_values(s->store, s->key))
		return false;
	if (s->type == STORE_STREAM)
		return !s->found || s->count > structure_view_count(was);
	return may_exceed(s, STRUCTURE_SHARED_MAX) &&
	    passes_limit(s, s->found && item_is_tree(was->item) ? item_tree(was->item) : NULL);
}
