/* slab/tree/state.h: the working memory of an open structure or a draft.
 *
 * Each thread has one state for the structure that it has open. A draft has its own.
 */
#ifndef SLAB_TREE_STATE_H
#define SLAB_TREE_STATE_H

#include "base/key_name.h"
#include "slab/tree/dense.h"
#include "slab/tree/packed.h"
#include "slab/tree/tree.h"

struct structure_state {
	bool is_open, is_locked;
	uint32_t removed;    /* entries, by the last removal */
	struct buffer edits; /* since it was opened; a draft keeps none */
	struct tree tree;
	struct packed packed;
	struct dense dense;
};

/* The value of the structure IT behind the tail of its key. IT is not large. */
static inline struct slice
item_stored(struct item *it)
{
	const size_t tail_len = key_name_tail_len(slice_of(it->data, it->nkey));

	return slice_of(item_value(it) + tail_len, it->vlen - tail_len);
}

/* Has DENSE_MARK if IT is a dense structure. */
static inline unsigned
item_dense_bits(struct item *it)
{
	return item_type(it) == STORE_STRING || item_is_large(it) ? 0 : dense_bits(item_stored(it));
}

/* STATE is large, and most of it is written before it is read. */
static inline void
state_init(struct structure_state *state)
{
	state->is_open = state->is_locked = false;
	state->edits = (struct buffer){0};
	state->tree = (struct tree){0};
	state->packed.offsets[0] = 0;
	state->dense.window = NULL;
}

/* Makes S an empty packed structure that uses STATE. */
static inline void
state_begin(struct structure *s, struct structure_state *state)
{
	s->state = state;
	s->found = s->is_tree = false;
	s->form = FORM_PLAIN;
	s->type = s->wanted_type;
	s->count = 0;
	s->seqno = s->effort = 0;
	s->failure = STRUCTURE_OK;
	s->stamp = (struct structure_stamp){.origin = STORE_FROM_CLIENT};
	state->packed.entries = state->packed.bytes;
	state->packed.is_delayed = false;
	state->packed.count = state->packed.len = state->packed.known = state->removed = 0;
}

/* Makes S the tree HEAD. */
static inline void
state_begin_tree(struct structure *s, const struct tree_head *head)
{
	struct tree *t = &s->state->tree;

	t->store = s->store;
	t->owner = s;
	t->head = *head;
	t->leaf = t->twin = NULL;
	t->lacking = t->lacking_size = 0;
	t->needs_home = false;
	s->is_tree = true;
	s->form = FORM_NODES;
	s->count = head->count;
}

/* Frees the buffers of STATE that use more memory than KEPT. */
void state_trim(struct structure_state *state, size_t kept);

/* Frees the calling thread's buffers. */
void state_leave_thread(void);

/* Reads the structure in a view under its stripe's lock, while the thread may have another one open. */
struct view_reader {
	struct structure structure;
	struct structure_state state;
};

/* HEAD is NULL, or the present state of a tree that is being edited. NULL if memory is out; call
 * view_reader_fini in any case. */
struct structure *view_reader_init(struct view_reader *r, struct store *st,
    const struct store_key *key, const struct store_view *view, const struct tree_head *head);
void view_reader_fini(struct view_reader *r);

/* Makes S a tree with the same entries, unless it is one (edit.c). */
void structure_grow(struct structure *s);

/* ---------------------------------------------------------------- draft.c
 *
 * ENTRIES may be malformed. */

/* Gives an empty tree nodes if the ENTRIES that it is about to get would outgrow the dense form. */
void draft_expect(struct structure *draft, struct slice entries);

/* Takes the first of ENTRIES, and appends them as they are encoded. False if it can take none so. */
bool draft_append(struct structure *draft, struct slice *entries);

/* ---------------------------------------------------------------- form.c */

/* Makes S the dense structure in STORED. */
void form_load_dense(struct structure *s, enum store_type type, struct slice stored);

/* Makes a plain S dense if that is worth it, and returns whether it did. */
bool form_compress(struct structure *s);

/* Makes the packed S a tree with the same entries. What was read from S stays valid. */
void form_grow(struct structure *s);

/* Gives the tree S nodes. form_settle does so only if S cannot be stored without them, and returns
 * false if S has failed. For a draft, both may evict. */
void form_make_nodes(struct structure *s);
bool form_settle(struct structure *s);

/* Copies the entries of S, which has nodes and keeps them, to its dense state. False if they do not
 * fit that form. */
bool form_copy_to_dense(struct structure *s);

/* Edits of a dense S. False if S has got nodes instead, and the caller must make the edit there. */
bool form_insert(struct structure *s, uint32_t rank, const char *encoded);
bool form_set_value(struct structure *s, uint32_t rank, struct slice value);
bool form_remove(struct structure *s, uint32_t rank, uint32_t n);

/* Writes the entries of the packed D in the plain encoding, and returns their length. */
size_t form_put_plain(struct dense *d, char to[STRUCTURE_PACKED_BYTES]);

/* The pages of C, and of the other classes of its pool that are shielding dense trees. */
uint64_t forms_dense_pages(const struct store *st, const struct slab_class *c);

/* Whether any item is dense. No other thread may use the store. */
bool forms_have_dense(const struct store *st);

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
