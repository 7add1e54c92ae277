/* slab/tree/check.c: the invariants of a tree, for store_check and for loading a memory file. */
#include "slab/class.h"
#include "slab/tree/legend.h"

struct survey {
	const struct store *store;
	const struct tree_head *head;
	node_filter *reach;
	void *context;
	uint64_t bytes;
	uint64_t
	    shared; /* a sum over the shared blobs, from which their second excerpts subtract */
	unsigned leaf_depth; /* 0 = no leaf was seen */
};

/* NULL unless REF is a node below PARENT. */
static struct node *
visit(struct survey *v, uint32_t ref, uint32_t parent)
{
	const struct store *st = v->store;
	struct node *n;
	uint32_t size;

	if (ref == 0 || !v->reach(v->context, ref))
		return NULL;
	n = node_at(st, ref);
	size = node_size(st, n);
	v->bytes += size;
	if (size <= NODE_HEADER || size > st->node_size ||
	    size > st->classes[ref_class(st, ref)].chunk_size || n->nkey != 0)
		return NULL;
	return n->kind == CHUNK_NODE && n->parent == parent && n->next == 0 ? n : NULL;
}

/* REF is blob NUMBER of those that have LEN bytes. */
static bool
blob_is_sound(struct survey *v, uint32_t ref, uint32_t parent, uint32_t number, uint32_t len)
{
	const struct store *st = v->store;
	const uint32_t first = BLOB_FANOUT * number + 1, count = blob_count(st, len);
	struct node *n = visit(v, ref, parent);
	uint32_t i = 0;

	if (n == NULL || !node_is_blob(n) || (number > 0 && *blob_sharer(n) != 0))
		return false;
	if (n->form == NODE_TAIL)
		return number + 1 == count &&
		    TAIL_HEADER + len - number * blob_room(st) <= node_size(st, n);
	if (n->form != NODE_BLOB || n->heap != st->node_size)
		return false;
	for (; i < BLOB_FANOUT && first + i < count; i++)
		if (!blob_is_sound(v, link_load(node_link(st, n, i)), ref, first + i, len))
			return false;
	return n->count == i;
}

static bool
has_link_before(const struct store *st, struct node *leaf, uint32_t end, uint32_t blob)
{
	for (uint32_t i = 0; i < end; i++)
		if (link_load(node_link(st, leaf, i)) == blob)
			return true;
	return false;
}

/* Cell I of the leaf REF is an excerpt. */
static bool
excerpt_is_sound(struct survey *v, uint32_t ref, uint32_t i)
{
	const struct store *st = v->store;
	struct node *leaf = node_at(st, ref);
	const struct excerpt excerpt = excerpt_of(st, entry_at(leaf_cell(leaf, i)));
	const uint32_t first = link_load(excerpt.link), len = excerpt_spilled(&excerpt);
	struct node *blob;

	if (!leaf_spills(leaf) || excerpt.key_len + excerpt.value_len > v->head->longest ||
	    len == 0 || first == 0 || ref_page(st, first) >= st->pages_made)
		return false;
	blob = node_at(st, first);
	if (*blob_sharer(blob) == ref &&
	    (blob->parent != ref || has_link_before(st, leaf, i, first))) {
		v->shared -= (uint64_t)first * len;
		return true;
	}
	if (*blob_sharer(blob) != 0)
		v->shared += (uint64_t)first * len;
	return blob_is_sound(v, first, ref, 0, len);
}

static bool
leaf_is_sound(struct survey *v, struct node *n, uint32_t ref)
{
	const uint32_t end = leaf_size(v->store, n) - legend_size(n);
	uint32_t used = legend_size(n);

	if (NODE_HEADER + n->count * SLOT_BYTES > n->heap || n->heap + n->used > (int)(end + used))
		return false;
	if (used > 0 && sizeof(uint16_t) + leaf_legend(v->store, n)->len > used)
		return false;
	for (uint32_t i = 0; i < n->count; i++) {
		const struct slice cell = leaf_bytes(v->store, n, i);

		if (slot_is_integer(leaf_slots(n)[i]) && legend_size(n) == 0)
			return false;
		if (cell.len > 0 &&
		    (cell.ptr < (char *)n + n->heap || cell.ptr + cell.len > (char *)n + end))
			return false;
		if (leaf_has_excerpt(n, i) && !excerpt_is_sound(v, ref, i))
			return false;
		used += (uint32_t)cell.len;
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
	if (n->form != NODE_INNER || n->count > inner_room(n) ||
	    (n->heap < st->node_size && v->head->depth > 1))
		return false;
	for (uint32_t i = 0; i < n->count; i++) {
		const uint32_t child = inner_refs(n)[i];

		if (!node_is_sound(v, child, ref, depth + 1) ||
		    inner_counts(n)[i] != node_total(node_at(st, child)) ||
		    inner_words(n)[i] != node_first_word(node_at(st, child)))
			return false;
	}
	return true;
}

bool
tree_is_sound(const struct store *st, uint32_t ref, node_filter *reach, void *context)
{
	const struct tree_head *head = item_tree(item_at(st, ref));
	struct survey v = {.store = st, .head = head, .reach = reach, .context = context};

	return node_is_sound(&v, head->root, ref, 1) && v.shared == 0 &&
	    v.bytes == tree_bytes(head) && node_total(node_at(st, head->root)) == head->count &&
	    v.leaf_depth == head->depth + 1u;
}
