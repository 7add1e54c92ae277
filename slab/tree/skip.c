/* slab/tree/skip.c: see slab/structure_skip.h. The key is coded once, and compared with the cells. */
#include "slab/structure_skip.h"

#include "slab/tree/legend.h"
#include "slab/tree/state.h"

#define SKIPPED_MAX 256u

static bool
dense_may_have(struct dense *d, uint32_t rank, const struct coded *key)
{
	struct dense_cell c;

	if (rank >= d->direct || d->width != 0)
		return true;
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
	e = s->is_tree ? tree_entry(t, rank) : packed_entry(&s->state->packed, rank);
	if (s->is_tree && tree_must_decode(t))
		return legend_may_have(t, e, key, coded);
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
