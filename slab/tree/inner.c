/* slab/tree/inner.c: keeps the inner nodes of a tree in step with its leaves.
 *
 * A row has the exact first word of its child, not just a separator. So an entry may be inserted on
 * either side of the boundary between two leaves, and edits need only ranks.
 */
#include "slab/tree/tree.h"

#define ROOT_SIZE_MIN 128u

static bool
is_root(const struct tree *t, const struct node *n)
{
	return n == node_at(t->store, t->head.root);
}

static struct node *
child_at(const struct tree *t, struct node *n, uint32_t row)
{
	return node_at(t->store, inner_refs(n)[row]);
}

/* The row of N in its parent. */
static uint32_t
row_of(const struct tree *t, const struct node *n)
{
	struct node *parent = node_at(t->store, n->parent);
	const uint32_t *refs = inner_refs(parent), ref = ref_of(t->store, n);
	uint32_t row = 0;

	while (row < parent->count && refs[row] != ref)
		row++;
	ASSERT(row < parent->count);
	return row;
}

static void
set_word(struct tree *t, struct node *n, uint32_t row, uint64_t word)
{
	undo_save(t, &inner_words(n)[row], sizeof(word));
	chunk_write(&inner_words(n)[row], &word, sizeof(word));
}

/* Moves the rows of FROM, from FIRST to the end, to AT in TO, where they are the last. */
static void
move_rows(struct tree *t, struct node *to, uint32_t at, struct node *from, uint32_t first)
{
	const struct store *st = t->store;
	const size_t n = from->count - first;

	node_write(t, inner_counts(to) + at, inner_counts(from) + first, n * sizeof(uint32_t));
	node_write(t, inner_refs(to) + at, inner_refs(from) + first, n * sizeof(uint32_t));
	node_write(t, inner_words(to) + at, inner_words(from) + first, n * sizeof(uint64_t));
	NODE_SET(t, from->count, first);
	NODE_SET(t, to->count, at + n);
	for (uint32_t row = at; to != from && row < to->count; row++)
		NODE_SET(t, child_at(t, to, row)->parent, ref_of(st, to));
}

static void
insert_row(struct tree *t, struct node *n, uint32_t row, struct node *child, uint32_t total)
{
	move_rows(t, n, row + 1, n, row);
	NODE_SET(t, inner_counts(n)[row], total);
	NODE_SET(t, inner_refs(n)[row], ref_of(t->store, child));
	set_word(t, n, row, node_first_word(child));
	NODE_SET(t, child->parent, ref_of(t->store, n));
}

/* ---------------------------------------------------------------- growing */

static bool
is_full(const struct node *n)
{
	return n->count == inner_room(n);
}

void
inner_replace(struct tree *t, struct node *from, struct node *to)
{
	NODE_SET(t, to->parent, from->parent);
	if (is_root(t, from))
		t->head.root = ref_of(t->store, to);
	else
		NODE_SET(t, inner_refs(node_at(t->store, from->parent))[row_of(t, from)],
		    ref_of(t->store, to));
	node_drop(t, from, node_size(t->store, from));
}

/* Puts the empty node ROOT above the root. */
static void
raise_root(struct tree *t, struct node *root)
{
	struct node *child = node_at(t->store, t->head.root);

	NODE_SET(t, root->parent, child->parent);
	insert_row(t, root, 0, child, t->head.count);
	t->head.root = ref_of(t->store, root);
	t->head.depth++;
	ASSERT(t->head.depth < TREE_DEPTH_MAX);
}

static void
move_root(struct tree *t, struct node *to)
{
	struct node *from = node_at(t->store, t->head.root);

	move_rows(t, to, 0, from, 0);
	inner_replace(t, from, to);
}

/* Only a root whose children are leaves can be smaller than the full size. */
bool
inner_make_room(struct tree *t)
{
	struct node *root = node_at(t->store, t->head.root);
	const bool has_parent = t->head.depth > 0;

	if (has_parent && (root->heap == t->store->node_size || !is_full(root)))
		return true;
	root = node_take(t, 0, NODE_INNER,
	    node_size_for(t->store, has_parent ? 2u * root->heap : ROOT_SIZE_MIN));
	if (root == NULL)
		return false;
	if (has_parent)
		move_root(t, root);
	else
		raise_root(t, root);
	inner_point(t, t->leaf, t->base);
	return true;
}

uint32_t
inner_split_cost(const struct tree *t)
{
	unsigned level = t->head.depth;

	while (level > 0 && is_full(t->path[level - 1].node))
		level--;
	return (t->head.depth - level) + (level == 0);
}

void
inner_attach(struct tree *t, struct node *left, struct node *right)
{
	const uint32_t moved = node_total(right);
	struct node *parent;
	uint32_t row;

	if (is_root(t, left))
		raise_root(t, node_new(t, NODE_INNER));
	parent = node_at(t->store, left->parent);
	if (is_full(parent)) {
		struct node *half = node_new(t, NODE_INNER);

		move_rows(t, half, 0, parent, parent->count / 2u);
		inner_attach(t, parent, half);
		parent = node_at(t->store, left->parent);
	}
	row = row_of(t, left);
	NODE_SET(t, inner_counts(parent)[row], inner_counts(parent)[row] - moved);
	insert_row(t, parent, row + 1, right, moved);
	t->leaf = NULL;
}

/* ---------------------------------------------------------------- shrinking */

/* N has another first entry. */
static void
pass_word_up(struct tree *t, struct node *n)
{
	const uint64_t word = node_first_word(n);

	for (uint32_t row = 0; row == 0 && !is_root(t, n); n = node_at(t->store, n->parent)) {
		row = row_of(t, n);
		set_word(t, node_at(t->store, n->parent), row, word);
	}
}

static void
lower_root(struct tree *t)
{
	struct node *root = node_at(t->store, t->head.root);

	while (root->form == NODE_INNER && root->count == 1) {
		struct node *child = child_at(t, root, 0);

		NODE_SET(t, child->parent, root->parent);
		NODE_SET(t, root->count, 0);
		node_drop(t, root, root->heap);
		t->head.root = ref_of(t->store, child);
		t->head.depth--;
		root = child;
	}
}

void
inner_trim(struct tree *t)
{
	const struct node *root;
	struct node *smaller;

	if (t->head.depth != 1)
		return;
	root = node_at(t->store, t->head.root);
	if (root->count > inner_room(root) / 4 || root->heap < 2 * ROOT_SIZE_MIN)
		return;
	if ((smaller = node_try(t, NODE_INNER, node_size_for(t->store, root->heap / 2u))) != NULL) {
		move_root(t, smaller);
		t->leaf = NULL;
	}
}

void
inner_pack(struct tree *t)
{
	const struct node *root = node_at(t->store, t->head.root);
	uint32_t size = ROOT_SIZE_MIN;
	struct node *smaller;

	if (t->head.depth != 1)
		return;
	while (size < NODE_HEADER + root->count * ROW_BYTES)
		size *= 2;
	if ((smaller = node_smaller(t, root, node_size_for(t->store, size))) != NULL) {
		move_root(t, smaller);
		t->leaf = NULL;
	}
}

static void remove_row(struct tree *t, struct node *n, uint32_t row);

/* Merges the child in ROW of PARENT into the child before, if both are thin. */
static bool
merge_inner(struct tree *t, struct node *parent, uint32_t row)
{
	uint32_t *counts = inner_counts(parent);
	struct node *left, *right;

	if (row == 0 || row == parent->count)
		return false;
	left = child_at(t, parent, row - 1);
	right = child_at(t, parent, row);
	if ((uint32_t)left->count + right->count > inner_room(left) * 3 / 4)
		return false;
	move_rows(t, left, left->count, right, 0);
	NODE_SET(t, counts[row - 1], counts[row - 1] + counts[row]);
	remove_row(t, parent, row);
	return true;
}

static void
remove_row(struct tree *t, struct node *n, uint32_t row)
{
	node_drop(t, child_at(t, n, row), node_size(t->store, child_at(t, n, row)));
	move_rows(t, n, row, n, row + 1);
	t->leaf = NULL;
	if (n->count == 0) {
		inner_detach(t, n);
		return;
	}
	if (row == 0)
		pass_word_up(t, n);
	if (is_root(t, n))
		lower_root(t);
	else if (!merge_inner(t, node_at(t->store, n->parent), row_of(t, n)))
		(void)merge_inner(t, node_at(t->store, n->parent), row_of(t, n) + 1);
}

void
inner_detach(struct tree *t, struct node *n)
{
	ASSERT(n->count == 0);
	if (!is_root(t, n)) {
		remove_row(t, node_at(t->store, n->parent), row_of(t, n));
		return;
	}
	node_drop(t, n, node_size(t->store, n));
	t->head.root = 0;
	t->head.depth = 0;
	t->leaf = NULL;
}

void
inner_shift(struct tree *t, struct node *parent, uint32_t row)
{
	NODE_SET(t, inner_counts(parent)[row - 1], child_at(t, parent, row - 1)->count);
	NODE_SET(t, inner_counts(parent)[row], child_at(t, parent, row)->count);
	set_word(t, parent, row, node_first_word(child_at(t, parent, row)));
	t->leaf = NULL;
}

/* ---------------------------------------------------------------- the finger */

void
inner_point(struct tree *t, struct node *leaf, uint32_t base)
{
	const struct node *n = leaf;

	t->leaf = leaf;
	t->base = base;
	for (unsigned level = t->head.depth; level-- > 0; n = t->path[level].node) {
		t->path[level].node = node_at(t->store, n->parent);
		t->path[level].row = row_of(t, n);
	}
}

void
inner_recount(struct tree *t, uint32_t at, uint32_t change)
{
	for (unsigned level = 0; level < t->head.depth; level++)
		undo_save(
		    t, &inner_counts(t->path[level].node)[t->path[level].row], sizeof(uint32_t));
	inner_add(t, at, change);
}

void
inner_restore(const struct tree *t, const struct node *n, unsigned depth, uint32_t change)
{
	for (; depth > 0; depth--) {
		struct node *parent = node_at(t->store, n->parent);
		uint32_t *count = &inner_counts(parent)[row_of(t, n)];

		store_relaxed(count, *count + change);
		n = parent;
	}
}

void
inner_note_first(struct tree *t)
{
	const uint64_t word = node_first_word(t->leaf);

	for (unsigned level = t->head.depth; level-- > 0;) {
		set_word(t, t->path[level].node, t->path[level].row, word);
		if (t->path[level].row > 0)
			break;
	}
}
