/* slab/tree/undo.c: makes and drops the nodes of a tree, and undoes its edits.
 *
 * A thread cannot evict while it holds a stripe, so it takes only free chunks. If there are none, it
 * restores the bytes that it has overwritten, unlocks, evicts for *spare* nodes, and starts again.
 */
#include "slab/tree/spare.h"
#include "slab/tree/tree.h"

#include <limits.h>

#include "slab/class.h"
#include "slab/compact.h"

/* For node.saved. A leaf adds to SAVED_SLOTS what its overwritten values take of the log. */
#define SAVED_SLOTS     1u
#define SAVED_CELLS_MAX 232u
#define SAVED_WHOLE     UINT8_MAX

static_assert(SAVED_CELLS_MAX + sizeof(struct undo_record) < SAVED_WHOLE, "the count fits");

bool
undo_provide(struct tree *t, uint32_t nodes)
{
	const size_t room = undo_step_size(t) + nodes * sizeof(struct undo_record);

	if (structure_has_failed(t->owner))
		return false;
	if (!t->is_draft && !scratch_reserve(&t->undo, room))
		t->owner->failure = STRUCTURE_NO_MEMORY;
	else if (unlikely(nodes > 0))
		t->owner->failure = spare_provide(t, nodes);
	return !structure_has_failed(t->owner);
}

static struct node *
node_around(const struct store *st, char *at)
{
	const size_t offset = (size_t)(at - (char *)st->arena.base);
	const uint32_t in_page = (uint32_t)(offset & (st->page_size - 1));
	const uint32_t size =
	    st->classes[load_relaxed(&st->page_class[offset >> st->page_shift])].chunk_size;

	return (struct node *)(void *)(at - in_page % size);
}

/* Saves the first END bytes of NODE, without those between HEAP and FORM, which other threads use. */
static void
save_front(struct tree *t, struct node *node, size_t end, uint8_t saved)
{
	const size_t rest = offsetof(struct node, form);

	undo_append(t, &node->count, sizeof(node->count));
	undo_append(t, &node->heap, sizeof(node->heap));
	undo_append(t, (char *)node + rest, end - rest);
	store_relaxed(&node->saved, saved);
}

/* Most edits of a leaf write only to its slots and its gap, which needs no saving. The gap grows
 * into the cells only after they are saved. */
void
undo_save_node(struct tree *t, void *at, size_t n)
{
	struct node *node =
	    t->leaf != NULL && (uintptr_t)at - (uintptr_t)t->leaf < leaf_size(t->store, t->leaf)
	    ? t->leaf
	    : node_around(t->store, at);
	const bool is_leaf = node->form == NODE_LEAF;
	const size_t offset = (size_t)((char *)at - (char *)node);

	if (at == &node->parent || at == &node->next || node_is_blob(node)) {
		undo_append(t, at, n);
		return;
	}
	if (is_leaf && node->saved == 0)
		save_front(t, node, NODE_HEADER + node->count * SLOT_BYTES, SAVED_SLOTS);
	if (node->saved == SAVED_WHOLE || (is_leaf && offset + n <= node->heap))
		return;
	if (is_leaf && offset >= node->heap && node->saved + n < SAVED_CELLS_MAX) {
		undo_append(t, at, n);
		store_relaxed(
		    &node->saved, (uint8_t)(node->saved + n + sizeof(struct undo_record)));
	} else {
		save_front(t, node, node_size(t->store, node), SAVED_WHOLE);
	}
}

void
undo_save_finger(struct tree *t)
{
	undo_save_node(t, &t->leaf->count, sizeof(t->leaf->count));
	for (unsigned level = 0; level < t->head.depth; level++)
		undo_save_node(t, inner_counts(t->path[level].node), sizeof(uint32_t));
}

void
node_write(struct tree *t, void *to, const void *from, size_t n)
{
	undo_save(t, to, n);
	node_move(to, from, n);
}

static struct node *
node_make(struct tree *t, uint32_t ref, enum node_form form, uint32_t size)
{
	struct node *n = node_at(t->store, ref);
	const struct undo_record record = {.at = n, .kind = UNDO_NODE};
	const uint64_t before = tree_bytes(&t->head);

	if (!t->is_draft)
		buffer_append(&t->undo, slice_of((const char *)&record, sizeof(record)));
	store_relaxed(&n->next, 0u);
	store_relaxed(&n->parent, 0u);
	store_relaxed(&n->count, (uint16_t)0);
	store_relaxed(&n->form, (uint8_t)form);
	store_relaxed(&n->traits, (uint8_t)0);
	store_relaxed(&n->sharer, 0u);
	if (form == NODE_LEAF)
		store_relaxed(
		    &n->shortfall, (uint8_t)((t->store->node_size - size) / SHORTFALL_UNIT));
	ASSERT(form != NODE_LEAF || leaf_size(t->store, n) == size);
	if (form == NODE_TAIL)
		store_relaxed(&n->traits, (uint8_t)class_for(t->store, size));
	store_relaxed(&n->heap, (uint16_t)(form == NODE_TAIL ? 0 : size));
	store_release(&n->kind, (uint16_t)CHUNK_NODE);
	node_count(t->store, ref, 1);
	tree_set_bytes(&t->head, before + size);
	t->needs_home |= (before ^ (before + size)) > before;
	return n;
}

struct node *
node_new(struct tree *t, enum node_form form)
{
	return node_make(t, spare_pop(t->owner), form, t->store->node_size);
}

struct node *
node_take(struct tree *t, uint32_t nodes, enum node_form form, uint32_t size)
{
	const bool is_full_sized = size == t->store->node_size;
	uint32_t ref;

	if (!undo_prepare(t, nodes + is_full_sized))
		return NULL;
	if (is_full_sized)
		return node_new(t, form);
	t->owner->failure = spare_provide_small(t, nodes, size, &ref);
	return structure_has_failed(t->owner) ? NULL : node_make(t, ref, form, size);
}

struct node *
node_try(struct tree *t, enum node_form form, uint32_t size)
{
	const uint32_t ref = chunk_take(t->store, spare_class(t->owner, size));

	return ref != 0 ? node_make(t, ref, form, size) : NULL;
}

struct node *
node_smaller(struct tree *t, const struct node *old, uint32_t size)
{
	const uint32_t ref = compact_chunk(t->store, size, node_size(t->store, old));

	return ref != 0 ? node_make(t, ref, old->form, size) : NULL;
}

void
node_drop(struct tree *t, struct node *n, uint64_t bytes)
{
	const struct store *st = t->store;

	NODE_SET(t, n->parent, 0);
	NODE_SET(t, n->next, t->dropped);
	t->dropped = ref_of(st, n);
	tree_set_bytes(&t->head, tree_bytes(&t->head) - bytes);
	t->needs_home |= st->classes[ref_class(st, t->dropped)].number == t->head.home;
	structure_spend(t->owner, (1 + bytes / NODE_SIZE_MIN) * EFFORT_EDIT);
}

/* A parent must be restored in one access. */
static void
restore(void *at, const char *saved, size_t n)
{
	if (n == REF_BYTES && (uintptr_t)at % REF_BYTES == 0)
		store_relaxed((uint32_t *)at, link_load(saved));
	else
		chunk_write(at, saved, n);
}

/* The new cell is the first of the heap again. */
static void
undo_insert(struct tree *t, struct undo_record record)
{
	struct node *n = record.at;
	const uint32_t size = (uint32_t)leaf_bytes(t->store, n, record.index).len;

	ASSERT(leaf_slots(n)[record.index] == record.slot);
	slot_remove(n, record.index, size);
	store_relaxed(&n->heap, (uint16_t)(n->heap + size));
	inner_restore(t, n, record.depth, UINT32_MAX);
}

static void
undo_remove(struct tree *t, struct undo_record record)
{
	struct node *n = record.at;

	slot_insert(n, record.index, record.slot, 0);
	store_relaxed(&n->used, (uint16_t)(n->used + leaf_bytes(t->store, n, record.index).len));
	inner_restore(t, n, record.depth, 1);
}

static struct undo_record
undo_pop(struct tree *t)
{
	struct undo_record record;

	memcpy(&record, t->undo.data + t->undo.len - sizeof(record), sizeof(record));
	t->undo.len -= sizeof(record) + record.len;
	return record;
}

void
undo_unmark(struct tree *t)
{
	while (t->undo.len > 0) {
		struct node *n = node_around(t->store, undo_pop(t).at);

		if (!node_is_blob(n))
			store_relaxed(&n->saved, (uint8_t)0);
	}
}

static void
node_unmake(struct tree *t, struct node *n)
{
	const uint32_t ref = ref_of(t->store, n);

	node_count(t->store, ref, -1);
	spare_push(t->owner, ref, node_size(t->store, n));
}

void
undo_all(struct tree *t)
{
	while (t->undo.len > 0) {
		const struct undo_record record = undo_pop(t);

		if (record.kind == UNDO_NODE)
			node_unmake(t, record.at);
		else if (record.kind == UNDO_INSERT)
			undo_insert(t, record);
		else if (record.kind == UNDO_REMOVE)
			undo_remove(t, record);
		else
			restore(record.at, t->undo.data + t->undo.len, record.len);
	}
	t->dropped = 0;
}

void
undo_forget(struct tree *t)
{
	t->undo.len = 0;
	if (t->dropped != 0)
		(void)nodes_free(t->store, &t->dropped, UINT_MAX);
}
