/* slab/tree/leaf.c: inserts and removes the entries of a tree; splits and merges leaves.
 *
 * A removed cell stays in its leaf until the gap is too small. Writes into the gap are not saved for
 * undo, so whatever widens the gap saves those bytes.
 */
#include "slab/tree/tree.h"

static uint32_t
leaf_room(const struct store *st)
{
	return st->node_size - NODE_HEADER;
}

static uint32_t
leaf_load(const struct node *n)
{
	return n->used + n->count * SLOT_BYTES;
}

static bool
fits(const struct tree *t, uint32_t size)
{
	return leaf_load(t->leaf) + size + SLOT_BYTES <= leaf_room(t->store);
}

static void
set_sizes(struct tree *t, struct node *n, uint32_t count, uint32_t heap, uint32_t used)
{
	NODE_SET(t, n->count, count);
	NODE_SET(t, n->heap, heap);
	NODE_SET(t, n->used, used);
}

/* Makes the gap of N at least SIZE bytes wide. */
static void
widen_gap(struct tree *t, struct node *n, uint32_t size)
{
	uint32_t heap = t->store->node_size;
	char copy[NODE_SIZE_MAX];

	if (likely(NODE_HEADER + n->count * SLOT_BYTES + size <= n->heap))
		return;
	undo_save(t, n->data, leaf_room(t->store));
	for (uint32_t i = 0; i < n->count; i++) {
		const uint32_t len = cell_size(t->store, leaf_cell(n, i));

		heap -= len;
		bytes_copy(copy + heap, leaf_cell(n, i), len);
		store_relaxed(&leaf_slots(n)[i], (uint16_t)heap);
	}
	chunk_write((char *)n + heap, copy + heap, n->used);
	NODE_SET(t, n->heap, heap);
}

/* Takes COUNT cells of SIZE bytes in all out of N, from FIRST on. */
static void
cut_slots(struct tree *t, struct node *n, uint32_t first, uint32_t count, uint32_t size)
{
	const uint32_t left = n->count - count;
	uint16_t *slots = leaf_slots(n);

	undo_save(t, slots + left, (size_t)count * SLOT_BYTES);
	node_write(t, slots + first, slots + first + count, (size_t)(left - first) * SLOT_BYTES);
	set_sizes(t, n, left, n->heap, n->used - size);
}

/* Moves the cells of FROM, from FIRST up to END, to the end of TO, whose gap has room. */
static void
move_cells(struct tree *t, struct node *to, struct node *from, uint32_t first, uint32_t end)
{
	const struct store *st = t->store;
	uint32_t count = to->count, heap = to->heap;

	for (uint32_t i = first; i < end; i++) {
		const uint32_t len = cell_size(st, leaf_cell(from, i));
		const uint32_t blob = from->spills ? link_load(node_link(st, from, i)) : 0;

		heap -= len;
		chunk_write((char *)to + heap, leaf_cell(from, i), len);
		store_relaxed(&leaf_slots(to)[count++], (uint16_t)heap);
		if (blob != 0) {
			NODE_SET(t, node_at(st, blob)->parent, ref_of(st, to));
			NODE_SET(t, to->spills, 1);
		}
	}
	cut_slots(t, from, first, end - first, to->heap - heap);
	set_sizes(t, to, count, heap, to->used + (to->heap - heap));
}

/* ---------------------------------------------------------------- inserting */

/* Moves the cells of the finger's leaf from AT on to a new leaf. If either leaf is then empty, the
 * finger is on it. BLOBS more nodes stay spare. */
static bool
split(struct tree *t, uint32_t at, uint32_t blobs)
{
	struct node *left = t->leaf, *right;
	const uint32_t base = t->base;

	if (!undo_prepare(t, inner_split_cost(t) + blobs))
		return false;
	right = node_new(t, NODE_LEAF, 0);
	move_cells(t, right, left, at, left->count);
	inner_attach(t, left, right);
	if (right->count == 0)
		inner_point(t, right, base + at);
	else
		inner_point(t, left, base);
	return true;
}

/* Whether the two latest cells of N lie just before AT, or just after it. More are likely to follow,
 * and a split in the middle would leave half-empty leaves behind. */
static bool
is_in_sequence(const struct store *st, struct node *n, uint32_t at)
{
	const uint32_t second = n->heap + cell_size(st, (char *)n + n->heap);
	const uint16_t *slots = leaf_slots(n);

	return (at >= 2 && slots[at - 1] == n->heap && slots[at - 2] == second) ||
	    (at + 1 < n->count && slots[at] == n->heap && slots[at + 1] == second);
}

/* Puts the finger on a leaf that has room for a cell of SIZE at RANK. */
static bool
find_room(struct tree *t, uint32_t rank, uint32_t size, uint32_t blobs)
{
	for (;;) {
		uint32_t at = rank > 0 ? tree_seek(t, rank - 1) + 1 : tree_seek(t, 0);

		if (likely(fits(t, size)))
			return undo_prepare(t, blobs);
		if (at == t->leaf->count && rank < t->head.count) {
			tree_descend(t, rank);
			if (fits(t, size))
				return undo_prepare(t, blobs);
			tree_descend(t, rank - 1);
		}
		if (at == 0 || at == t->leaf->count)
			return split(t, at, blobs);
		if (!is_in_sequence(t->store, t->leaf, at))
			at = t->leaf->count / 2u;
		if (!split(t, at, blobs))
			return false;
	}
}

static bool
plant(struct tree *t, uint32_t blobs)
{
	if (!undo_prepare(t, 1 + blobs))
		return false;
	t->leaf = node_new(t, NODE_LEAF, 0);
	t->base = 0;
	t->head.root = ref_of(t->store, t->leaf);
	return true;
}

/* Makes sure that the large entry E can be read back. */
static bool
admit_large(struct tree *t, struct entry e)
{
	if (!scratch_reserve(&t->key, entry_len(e)) || !scratch_reserve(&t->value, entry_len(e))) {
		t->owner->failure = STRUCTURE_NO_MEMORY;
		return false;
	}
	if (entry_len(e) > t->head.longest)
		t->head.longest = entry_len(e);
	return true;
}

/* Writes what the cell of E does not keep to blobs, and their reference to LINK. */
static void
spill(struct tree *t, struct entry e, char *link)
{
	const uint32_t kept = entry_kept(t->store, e);
	const uint32_t blob =
	    blob_write(t, ref_of(t->store, t->leaf), slice_of(e.body + kept, entry_len(e) - kept));

	chunk_write(link, &blob, sizeof(blob));
	NODE_SET(t, t->leaf->spills, 1);
}

void
tree_insert(struct tree *t, uint32_t rank, const char *encoded)
{
	const struct entry e = entry_at(encoded);
	const uint32_t size = cell_size(t->store, encoded), blobs = entry_blobs(t->store, e);
	uint32_t at, heap;
	struct node *n;
	uint16_t *slot;

	if (blobs > 0 && !admit_large(t, e))
		return;
	if (!(t->head.root == 0 ? plant(t, blobs) : find_room(t, rank, size, blobs)))
		return;
	n = t->leaf;
	at = rank - t->base;
	widen_gap(t, n, size + SLOT_BYTES);
	heap = n->heap - size;
	chunk_write((char *)n + heap, encoded, blobs > 0 ? size - REF_BYTES : size);
	if (blobs > 0)
		spill(t, e, (char *)n + n->heap - REF_BYTES);
	slot = leaf_slots(n) + at;
	node_write(t, slot + 1, slot, (size_t)(n->count - at) * SLOT_BYTES);
	NODE_SET(t, *slot, heap);
	set_sizes(t, n, n->count + 1u, heap, n->used + size);
	inner_recount(t, at, 1);
}

bool
tree_overwrite(struct tree *t, uint32_t rank, struct slice value)
{
	const uint32_t at = tree_seek(t, rank);
	char *cell = leaf_cell(t->leaf, at);
	const struct entry e = entry_at(cell);

	if (entry_spills(e) || e.value_len != value.len)
		return false;
	if (undo_prepare(t, 0))
		node_write(t, cell + (e.body - cell) + e.key_len, value.ptr, value.len);
	return true;
}

/* ---------------------------------------------------------------- removing */

/* Merges the leaf in ROW of PARENT into the leaf before, if that leaves some room. */
static bool
merge_leaves(struct tree *t, struct node *parent, uint32_t row)
{
	struct node *left, *right;

	if (row == 0 || row == parent->count)
		return false;
	left = node_at(t->store, inner_refs(t->store, parent)[row - 1]);
	right = node_at(t->store, inner_refs(t->store, parent)[row]);
	if (leaf_load(left) + leaf_load(right) > leaf_room(t->store) * 7 / 8)
		return false;
	widen_gap(t, left, leaf_load(right));
	move_cells(t, left, right, 0, right->count);
	inner_join(t, parent, row);
	return true;
}

static void
remove_cells(struct tree *t, uint32_t first, uint32_t count)
{
	const struct store *st = t->store;
	struct node *n = t->leaf;
	uint32_t size = 0;

	for (uint32_t i = first; i < first + count; i++) {
		const struct entry e = entry_at(leaf_cell(n, i));

		size += cell_size(st, leaf_cell(n, i));
		if (entry_spills(e))
			node_drop(
			    t, node_at(st, link_load(node_link(st, n, i))), entry_blobs(st, e));
	}
	cut_slots(t, n, first, count, size);
	inner_recount(t, first, -count);
	if (n->count == 0) {
		inner_detach(t, n);
	} else if (t->head.depth > 0 && leaf_load(n) < leaf_room(st) * 7 / 16) {
		struct node *parent = t->path[t->head.depth - 1].node;
		const uint32_t row = t->path[t->head.depth - 1].row;

		if (!merge_leaves(t, parent, row))
			(void)merge_leaves(t, parent, row + 1);
	}
}

void
tree_remove(struct tree *t, uint32_t rank, uint32_t n)
{
	while (n > 0 && undo_prepare(t, 0)) {
		const uint32_t first = tree_seek(t, rank), rest = t->leaf->count - first;
		const uint32_t count = n < rest ? n : rest;

		remove_cells(t, first, count);
		n -= count;
	}
}

/* ---------------------------------------------------------------- compacting */

/* Fills the leaf that begins at BASE from the next leaf. Returns the rank at which to continue. */
static uint32_t
fill_leaf(struct tree *t, uint32_t base)
{
	struct node *left, *right;
	uint32_t end, n = 0, load;

	tree_descend(t, base);
	left = t->leaf;
	if ((end = base + left->count) == t->head.count)
		return end;
	tree_descend(t, end);
	right = t->leaf;
	for (load = leaf_load(left); n < right->count; n++)
		if ((load += cell_size(t->store, leaf_cell(right, n)) + SLOT_BYTES) >
		    leaf_room(t->store))
			break;
	if (n == 0)
		return end;
	widen_gap(t, left, leaf_room(t->store) - leaf_load(left));
	move_cells(t, left, right, 0, n);
	inner_recount(t, 0, -n);
	inner_point(t, left, base);
	inner_recount(t, end - base, n);
	if (right->count > 0)
		return end + n;
	inner_detach(t, right);
	return base;
}

void
tree_compact(struct tree *t)
{
	ASSERT(t->is_draft);
	for (uint32_t rank = 0; rank < t->head.count;)
		rank = fill_leaf(t, rank);
}
