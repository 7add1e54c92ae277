/* slab/tree/shrink.c: see shrink.h. Entries and ranks stay the same, so observers are not told. */
#include "slab/tree/shrink.h"

#include "slab/compact.h"
#include "slab/expire.h"
#include "slab/index.h"
#include "slab/moment/hooks.h"
#include "slab/queue.h"
#include "slab/read.h"
#include "slab/release.h"
#include "slab/relocate.h"
#include "slab/thread.h"
#include "slab/tree/state.h"

#define EFFORT_PER_WORK 200u
#define OPEN_WORK       4u

/* The thread's own state may belong to the edit that needs the memory. */
struct shrinking {
	struct structure structure;
	struct structure_state state;
	const struct store_view *view;
};

/* VIEW is of a tree with nodes or a dense tree, whose stripe is locked. No step can be undone. */
static void
shrinking_init(struct shrinking *g, struct store *st, const struct store_key *key,
    const struct store_view *view)
{
	struct structure *s = &g->structure;

	memset(g, 0, sizeof(*g));
	g->view = view;
	g->state.tree.is_draft = true;
	structure_init(s, st, key, SLICE_LITERAL(""), view->type);
	s->tail.len = key_name_tail_len(slice_of(key->data, key->len));
	state_begin(s, &g->state);
	if (item_is_tree(view->item))
		state_begin_tree(s, item_tree(view->item));
	else
		form_load_dense(s, view->type, item_stored(view->item));
}

static void
shrinking_fini(struct shrinking *g)
{
	undo_forget(&g->state.tree);
	state_trim(&g->state, 0);
	thread_worked += OPEN_WORK + g->structure.effort / EFFORT_PER_WORK;
}

/* Gives the item its changed tree. Returns the bytes saved. */
static uint64_t
update_head(struct shrinking *g)
{
	struct tree *t = &g->state.tree;
	struct item *it = g->view->item;
	const uint64_t before = tree_bytes(item_tree(it)), saved = before - tree_bytes(&t->head);

	ASSERT(saved <= before && t->head.count == item_tree(it)->count);
	if (t->dropped == 0)
		return 0;
	stripe_change(stripe_of(t->store, g->structure.key->hash));
	thread_count_growth(t->store, queue_class_id(t->store, it), item_is_copy(it), -saved);
	tree_give(&g->structure, g->view->ref);
	queue_move_tree(t->store, g->view->ref, tree_home(t));
	return saved;
}

/* Replaces the item in SLOT with one that has the dense form of G. Returns the bytes saved, or 0. */
static uint64_t
store_dense(struct shrinking *g, struct slot slot)
{
	const struct structure *s = &g->structure;
	struct store *st = s->store;
	struct item *it = g->view->item;
	const uint32_t vlen = (uint32_t)s->tail.len + g->state.dense.size;
	const uint32_t size = value_offset(it->nkey, item_ext_size(item_ext_kind(it)), vlen) + vlen;
	const uint64_t before = item_asks(it);
	char *value = buffer_extend(&g->state.edits, vlen);
	uint32_t copy;

	if (value == NULL || (copy = compact_chunk(st, size, before)) == 0)
		return 0;
	if (!queue_try_detach(st, g->view->ref)) {
		chunk_free(st, copy);
		compact_expect(st, g->view->ref);
		return 0;
	}
	if (store_has_moments(st))
		moments_before_removal(st, s->key);
	if (s->tail.len > 0)
		store_view_read(st, g->view, 0, value, s->tail.len);
	dense_store(&g->state.dense, value + s->tail.len);
	stripe_change(stripe_of(st, s->key->hash));
	item_reencode(st, g->view->ref, copy, slot, slice_of(value, vlen));
	return before - size;
}

static uint64_t
shrink_step(struct shrinking *g, struct slot slot, uint32_t *rank)
{
	const uint32_t first = *rank;
	uint64_t saved;

	*rank = 0;
	if (load_acquire(&item_aux(g->view->item)->references) != 1) {
		compact_expect(g->structure.store, g->view->ref);
		return 0;
	}
	if (!structure_has_nodes(&g->structure))
		return store_dense(g, slot);
	if (first == 0 && form_copy_to_dense(&g->structure) && (saved = store_dense(g, slot)) > 0)
		return saved;
	if (first < g->structure.count)
		*rank = tree_pack(&g->state.tree, first);
	return update_head(g);
}

/* Whether IT has nodes, or the length of a padded dense tree (see stays_padded in commit.c). */
static bool
is_candidate(const struct item *it)
{
	return load_relaxed(&it->nkey) != 0 && item_type(it) != STORE_STRING &&
	    (item_is_large(it) || load_relaxed(&it->vlen) == PIN_MIN + 1);
}

uint64_t
tree_shrink(struct store *st, uint32_t ref, uint32_t *rank)
{
	struct item *it = item_at(st, ref);
	uint32_t next = *rank;
	struct store_view view;
	struct store_key key;
	struct shrinking g;
	struct stripe *stripe;
	struct slot slot;
	uint64_t saved;

	*rank = 0;
	if (!is_candidate(it))
		return 0;
	key = item_key(st, it);
	stripe = stripe_of(st, key.hash);
	stripe_lock(stripe);
	if (!index_find_ref(st, key.hash, ref, &slot) || !is_candidate(it) || item_dead(st, it)) {
		stripe_unlock(stripe);
		return 0;
	}
	key = item_key(st, it); /* the first reading may have been of an earlier item */
	item_view(st, ref, &view);
	shrinking_init(&g, st, &key, &view);
	saved = shrink_step(&g, slot, &next);
	stripe_unlock(stripe);
	shrinking_fini(&g);
	deferred_free(st);
	*rank = next;
	return saved;
}

static void
compact_item(void *context, const struct store_key *key, const struct store_view *view,
    int slab_class UNUSED)
{
	struct shrinking g;

	if (!item_is_tree(view->item))
		return;
	shrinking_init(&g, context, key, view);
	tree_compact(&g.state.tree);
	(void)update_head(&g);
	shrinking_fini(&g);
}

void
trees_compact(struct store *st)
{
	uint64_t cursor = 0;

	while (store_walk(st, &cursor, compact_item, st))
		;
}
