/* slab/tree/check.c: the invariants of a tree, for store_check and for loading a memory file. */
#include "slab/class.h"
#include "slab/tree/node.h"

struct survey {
	const struct store *store;
	const struct tree_head *head;
	node_filter *reach;
	void *context;
	uint32_t nodes;
	unsigned leaf_depth; /* 0 = no leaf was seen */
};

/* NULL unless REF is a node below PARENT. */
static struct node *
visit(struct survey *v, uint32_t ref, uint32_t parent)
{
	struct node *n;

	if (ref == 0 || !v->reach(v->context, ref))
		return NULL;
	n = node_at(v->store, ref);
	v->nodes++;
	if (v->store->classes[ref_class(v->store, ref)].number != v->store->node_class ||
	    n->nkey != 0)
		return NULL;
	return n->kind == CHUNK_NODE && n->parent == parent && n->next == 0 ? n : NULL;
}

/* REF is blob NUMBER of an entry's COUNT. */
static bool
blob_is_sound(struct survey *v, uint32_t ref, uint32_t parent, uint32_t number, uint32_t count)
{
	struct node *n = visit(v, ref, parent);
	const uint32_t first = BLOB_FANOUT * number + 1;
	uint32_t i = 0;

	if (n == NULL || n->form != NODE_BLOB)
		return false;
	for (; i < BLOB_FANOUT && first + i < count; i++)
		if (!blob_is_sound(v, link_load(node_link(v->store, n, i)), ref, first + i, count))
			return false;
	return n->count == i;
}

static bool
leaf_is_sound(struct survey *v, struct node *n, uint32_t ref)
{
	const struct store *st = v->store;
	uint32_t used = 0;

	if (NODE_HEADER + n->count * SLOT_BYTES > n->heap || n->heap + n->used > (int)st->node_size)
		return false;
	for (uint32_t i = 0; i < n->count; i++) {
		const struct entry e = entry_at(leaf_cell(n, i));
		const uint32_t at = leaf_slots(n)[i], size = cell_size(st, leaf_cell(n, i));

		if (at < n->heap || at + size > st->node_size)
			return false;
		if (entry_spills(e) &&
		    (!n->spills || entry_len(e) > v->head->longest ||
			!blob_is_sound(
			    v, link_load(node_link(st, n, i)), ref, 0, entry_blobs(st, e))))
			return false;
		used += size;
	}
	return used == n->used;
}

static bool
node_is_sound(struct survey *v, uint32_t ref, uint32_t parent, unsigned depth)
{
	const struct store *st = v->store;
	struct node *n = visit(v, ref, parent);

	if (n == NULL || n->count == 0 || depth > TREE_DEPTH_MAX)
		return false;
	if (n->form == NODE_LEAF) {
		if (v->leaf_depth == 0)
			v->leaf_depth = depth;
		return depth == v->leaf_depth && leaf_is_sound(v, n, ref);
	}
	if (n->form != NODE_INNER || n->count > inner_room(st))
		return false;
	for (uint32_t i = 0; i < n->count; i++) {
		const uint32_t child = inner_refs(st, n)[i];

		if (!node_is_sound(v, child, ref, depth + 1) ||
		    inner_counts(n)[i] != node_total(node_at(st, child)) ||
		    inner_words(st, n)[i] != node_first_word(st, node_at(st, child)))
			return false;
	}
	return true;
}

bool
tree_is_sound(const struct store *st, uint32_t ref, node_filter *reach, void *context)
{
	const struct tree_head *head = item_tree(item_at(st, ref));
	struct survey v = {.store = st, .head = head, .reach = reach, .context = context};

	return head->node_size == st->node_size && node_is_sound(&v, head->root, ref, 1) &&
	    v.nodes == head->nodes && node_total(node_at(st, head->root)) == head->count &&
	    v.leaf_depth == head->depth + 1u;
}
