/* slab/tree/state.h: the working memory of an open structure or a draft.
 *
 * Each thread has one state for the structure that it has open. A draft has its own.
 */
#ifndef SLAB_TREE_STATE_H
#define SLAB_TREE_STATE_H

#include "slab/tree/packed.h"
#include "slab/tree/tree.h"

struct structure_state {
	bool is_open, is_locked;
	struct buffer edits; /* since it was opened; a draft keeps none */
	struct tree tree;
	struct packed packed;
};

/* Makes S an empty packed structure that uses STATE. */
static inline void
state_begin(struct structure *s, struct structure_state *state)
{
	s->state = state;
	s->found = s->is_tree = false;
	s->type = s->wanted_type;
	s->count = 0;
	s->seqno = s->effort = 0;
	s->failure = STRUCTURE_OK;
	s->stamp = (struct structure_stamp){.origin = STORE_FROM_CLIENT};
	state->packed.count = state->packed.len = state->packed.known = 0;
}

/* Makes S the tree HEAD. */
static inline void
state_begin_tree(struct structure *s, const struct tree_head *head)
{
	struct tree *t = &s->state->tree;

	t->store = s->store;
	t->owner = s;
	t->head = *head;
	t->leaf = NULL;
	t->lacking = t->lacking_size = 0;
	t->needs_home = false;
	s->is_tree = true;
	s->count = head->count;
}

/* Frees the buffers of STATE that are larger than KEPT. */
void state_trim(struct structure_state *state, size_t kept);

/* Frees the calling thread's buffers. */
void state_leave_thread(void);

/* Makes S a tree with the same entries, unless it is one (edit.c). */
void structure_grow(struct structure *s);

/* ---------------------------------------------------------------- commit.c */

/* Stores S through its entry, and tells observers CHANGE, which may be NULL. After STRUCTURE_AGAIN,
 * call spare_item_alloc. After any error the store is unchanged. */
enum structure_result structure_commit(struct structure *s, const struct structure_change *change);

/* Evicts until S has a spare item that fits it. The caller holds no stripe. */
bool spare_item_alloc(struct structure *s);
void spare_item_free(struct structure *s);

/* Makes the nodes of S those of the item REF, so that they are freed with it. */
void tree_give(struct structure *s, uint32_t ref);

#endif
