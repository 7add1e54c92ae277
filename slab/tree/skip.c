/* slab/tree/skip.c: searches that compare cells as they are stored: see slab/structure_skip.h. */
#include "slab/structure_skip.h"

#include "slab/tree/legend.h"
#include "slab/tree/state.h"

#define SKIPPED_MAX 256u

static bool
dense_may_have(struct dense *d, uint32_t rank, const struct coded *key)
{
	struct dense_cell c;

	if (rank >= d->direct || (d->width != 0 && d->is_tree))
		return true;
	if (d->width != 0)
		return key->head % (1u << CELL_KEY_SHIFT) == CELL_INTEGER &&
		    *dense_bytes(d, rank * d->width) == key->room[0];
	c = cell_at(dense_bytes(d, dense_offset(d, rank)));
	return (c.key_head & ~CELL_HAS_VALUE) == key->head &&
	    slice_equal(cell_key_bytes(c), key->bytes);
}

static bool
may_have(struct structure *s, uint32_t rank, struct slice key, const struct coded *coded)
{
	struct tree *t = &s->state->tree;
	struct entry e;

	if (s->form == FORM_DENSE)
		return dense_may_have(&s->state->dense, rank, coded);
	if (s->is_tree) {
		const uint32_t i = tree_seek(t, rank);

		if (tree_must_decode(t))
			return legend_may_have(t, i, key, coded);
		e = entry_at(leaf_cell(t->leaf, i));
	} else {
		e = packed_entry(&s->state->packed, rank);
	}
	return slice_equal(slice_of(e.body, e.key_len), key);
}

uint32_t
structure_skip(
    struct structure *s, uint32_t rank, uint32_t most, bool is_backward, struct slice key)
{
	struct coded coded;
	uint32_t n = 0;

	ASSERT(
	    most == 0 || (rank < s->count && most <= (is_backward ? rank + 1 : s->count - rank)));
	code_key(&coded, key);
	while (n < most && n < SKIPPED_MAX &&
	    !may_have(s, is_backward ? rank - n : rank + n, key, &coded))
		n++;
	structure_spend(s, (uint64_t)n * EFFORT_ENTRY);
	return n;
}

bool
structure_count_below(struct structure *s, int64_t n, uint32_t *rank)
{
	const struct dense *d = &s->state->dense;

	ASSERT(!s->is_tree);
	if (s->form != FORM_DENSE || d->width == 0)
		return false;
	*rank = 0;
	for (uint32_t left = d->cells; left > 0; left /= 2) {
		const uint32_t probe = *rank + (left - 1) / 2;

		if (integer_load(slice_of(dense_bytes(d, probe * d->width), d->width)) < n)
			*rank = probe + 1;
	}
	return true;
}

/* The order of a hash is the second half of its entries, each with the hash of a member as its value. */
static uint32_t
order_of(struct tree *t, uint32_t rank)
{
	const struct entry member = tree_entry(t, rank);
	char order[ENTRY_HEAD_MAX + STRUCTURE_HASH_PREFIX];
	const char *hash = entry_put_head(order, 1, sizeof(uint32_t)) + 1;
	uint32_t sought, own;

	if (member.key_len < STRUCTURE_HASH_PREFIX)
		return 0;
	memcpy(&sought, member.body + 1, sizeof(sought));
	for (rank = t->head.count / 2; rank < t->head.count; rank = t->base + t->leaf->count) {
		const uint32_t first = tree_seek(t, rank);

		structure_spend(t->owner, t->leaf->count - first);
		for (uint32_t i = first; i < t->leaf->count; i++) {
			const char *cell = leaf_cell(t->leaf, i);

			if (cell[0] != order[0] || cell[1] != order[1])
				return 0;
			memcpy(&own, cell + (hash - order), sizeof(own));
			if (own == sought)
				return t->base + i;
		}
	}
	return 0;
}

uint32_t
structure_follower(const struct structure *s, uint32_t rank)
{
	if (s->form == FORM_DENSE)
		return dense_follower(&s->state->dense, rank);
	return structure_has_nodes(s) && s->type == STORE_HASH && rank < s->count
	    ? order_of(&s->state->tree, rank)
	    : 0;
}
