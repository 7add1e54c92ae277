/* slab/tree/leaf.c: inserts and removes the entries of a tree; splits and merges leaves.
 *
 * A removed cell stays in its leaf until the gap is too small, unless it borders on the gap. Writes
 * into the gap are not saved for undo, so whatever widens the gap saves those bytes.
 *
 * The leaves of a small tree are only as large as their cells need. A full-sized leaf gives cells to a
 * sibling before it splits. A thin leaf gives all its cells to its siblings, or else becomes smaller.
 */
#include "slab/compact.h"
#include "slab/tree/legend.h"

#define SIZE_STEP  256u /* between the sizes of leaves */
#define SLACK_PART 256u /* of a tree's bytes may be free in each leaf */
#define SHARE_PART 16u  /* a sibling takes cells if this part of it is free */
#define SHARES_MAX 2u   /* for one insert; the new cell may belong into the sibling */
#define MERGE_PART 16u  /* this part stays free in a merge */
#define CELL_SHORT 18u  /* with shorter cells, splits are cheaper than sharing and waste little */

/* For tree_pack. It fills so many leaves at once, if that frees such a part of them. */
#define PACK_LEAVES        32u
#define PACK_PART          16u
#define PACK_PART_SEQUENCE 28u
#define PACK_STEP          64u /* between the sizes of a tree's only leaf */

static uint32_t
leaf_room(const struct store *st, const struct node *n)
{
	return leaf_size(st, n) - NODE_HEADER;
}

static uint32_t
full_room(const struct store *st)
{
	return st->node_size - NODE_HEADER;
}

static uint32_t
leaf_load(const struct node *n)
{
	return n->used + n->count * SLOT_BYTES;
}

static ALWAYS_INLINE uint32_t
entry_load(const struct store *st, struct node *n, uint32_t i)
{
	return (uint32_t)leaf_bytes(st, n, i).len + SLOT_BYTES;
}

static uint32_t
leaf_free(const struct store *st, const struct node *n)
{
	return n != NULL ? leaf_room(st, n) - leaf_load(n) : 0;
}

static uint32_t
gap_size(const struct node *n)
{
	return n->heap - NODE_HEADER - n->count * SLOT_BYTES;
}

static bool
has_short_cells(const struct node *n)
{
	return n->used < n->count * CELL_SHORT;
}

static uint32_t
size_in_steps(const struct tree *t, uint64_t room, uint32_t step)
{
	const uint64_t least = NODE_HEADER + room + SHORTFALL_UNIT;
	const uint32_t size = node_size_for(t->store, (least + step - 1) / step * step);

	return size - (size - t->store->node_size) % SHORTFALL_UNIT;
}

static uint32_t
size_with(const struct tree *t, uint64_t room)
{
	return size_in_steps(t, room, SIZE_STEP);
}

/* The size of a leaf of T that has LOAD, and may grow. */
static uint32_t
size_for(const struct tree *t, uint32_t load)
{
	return size_with(t, load + tree_bytes(&t->head) / SLACK_PART);
}

static void
set_sizes(struct tree *t, struct node *n, uint32_t count, uint32_t heap, uint32_t used)
{
	NODE_SET(t, n->count, count);
	NODE_SET(t, n->heap, heap);
	NODE_SET(t, n->used, used);
}

static void
note_excerpt(struct tree *t, struct node *n)
{
	if (!leaf_spills(n))
		NODE_SET(t, n->traits, n->traits | LEAF_SPILLS);
}

/* Gives the empty leaf N the legend NAMES of SIZE, which may be 0. */
static void
set_legend(struct tree *t, struct node *n, const struct field_names *names, uint32_t size)
{
	const uint32_t end = leaf_size(t->store, n);

	if (size == 0 && legend_size(n) == 0)
		return;
	if (n->heap < end)
		undo_save(t, n->data, leaf_room(t->store, n));
	chunk_write((char *)n + end - size, names, size);
	set_sizes(t, n, 0, end - size, size);
	NODE_SET(t, n->traits, size);
}

static bool
have_same_legend(const struct store *st, const struct node *a, const struct node *b)
{
	return legend_matches(st, a, leaf_legend(st, b), legend_size(b));
}

static void
drop_removed_cells(struct tree *t, struct node *n)
{
	const uint32_t end = leaf_size(t->store, n) - legend_size(n);

	undo_save(t, n->data, leaf_room(t->store, n));
	NODE_SET(t, n->heap, leaf_copy_cells(t->store, n, end, leaf_slots(n), n, 0, n->count));
}

/* Makes the gap of N at least SIZE bytes wide. */
static ALWAYS_INLINE void
widen_gap(struct tree *t, struct node *n, uint32_t size)
{
	if (unlikely(gap_size(n) < size))
		drop_removed_cells(t, n);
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

/* Moves N cells of FROM, from FIRST on, to AT in TO, whose gap has room. */
static void
move_cells(
    struct tree *t, struct node *to, uint32_t at, struct node *from, uint32_t first, uint32_t n)
{
	const struct store *st = t->store;
	uint16_t *slots = leaf_slots(to) + at;
	uint32_t heap;

	undo_save(t, slots, (size_t)(to->count - at) * SLOT_BYTES);
	node_write(t, slots + n, slots, (size_t)(to->count - at) * SLOT_BYTES);
	heap = leaf_copy_cells(st, to, to->heap, slots, from, first, n);
	for (uint32_t i = 0; leaf_spills(from) && i < n; i++) {
		const uint32_t blob = link_load(node_link(st, from, first + i));
		uint32_t *holder;

		if (blob == 0)
			continue;
		holder = node_holder(node_at(st, blob), ref_of(st, from));
		NODE_SET(t, *holder, ref_of(st, to));
		note_excerpt(t, to);
	}
	cut_slots(t, from, first, n, to->heap - heap);
	set_sizes(t, to, to->count + n, heap, to->used + (to->heap - heap));
}

/* ---------------------------------------------------------------- siblings */

enum side { FRONT, BACK };

/* Cells at one side of a leaf. */
struct span {
	uint32_t count, load;
};

/* As many cells as have at most LOAD. */
static struct span
span_within(const struct store *st, struct node *n, enum side side, uint32_t load)
{
	struct span span = {0};

	for (; span.count < n->count; span.count++) {
		const uint32_t i = side == FRONT ? span.count : n->count - 1u - span.count;
		const uint32_t next = span.load + entry_load(st, n, i);

		if (next > load)
			break;
		span.load = next;
	}
	return span;
}

/* A leaf with its parent. A sibling is NULL if it is missing, or has another legend. */
struct family {
	struct node *parent, *leaf, *siblings[2];
	uint32_t row;
};

/* The finger's leaf is not the root. */
static struct family
family_of(const struct tree *t)
{
	struct family f = {.parent = t->path[t->head.depth - 1].node,
	    .leaf = t->leaf,
	    .row = t->path[t->head.depth - 1].row};

	if (f.row > 0)
		f.siblings[FRONT] = node_at(t->store, inner_refs(f.parent)[f.row - 1]);
	if (f.row + 1 < f.parent->count)
		f.siblings[BACK] = node_at(t->store, inner_refs(f.parent)[f.row + 1]);
	for (unsigned side = FRONT; side <= BACK; side++)
		if (f.siblings[side] != NULL &&
		    !have_same_legend(t->store, f.siblings[side], f.leaf))
			f.siblings[side] = NULL;
	return f;
}

/* Moves SPAN to the sibling on its SIDE. */
static void
give(struct tree *t, const struct family *f, enum side side, struct span span)
{
	struct node *to = f->siblings[side];

	if (span.count == 0)
		return;
	widen_gap(t, to, span.load);
	if (side == FRONT)
		move_cells(t, to, to->count, f->leaf, 0, span.count);
	else
		move_cells(t, to, 0, f->leaf, f->leaf->count - span.count, span.count);
	inner_shift(t, f->parent, f->row + (side == BACK));
}

/* ---------------------------------------------------------------- sizes */

/* Puts the empty leaf TO in the place of the finger's leaf. */
static void
move_leaf(struct tree *t, struct node *to)
{
	struct node *from = t->leaf;

	set_legend(t, to, leaf_legend(t->store, from), legend_size(from));
	move_cells(t, to, 0, from, 0, from->count);
	inner_replace(t, from, to);
	t->leaf = to;
}

static bool
enlarge(struct tree *t, uint32_t load)
{
	struct node *to = node_take(t, 0, NODE_LEAF, size_for(t, load));

	if (to != NULL)
		move_leaf(t, to);
	return to != NULL;
}

/* Makes the finger's leaf as small as SIZE if that frees much and evicts nothing. */
static void
trim(struct tree *t, uint32_t size)
{
	struct node *to;

	if (size + SIZE_STEP * 3 / 2 <= leaf_size(t->store, t->leaf) &&
	    (to = node_try(t, NODE_LEAF, size)) != NULL)
		move_leaf(t, to);
}

/* ---------------------------------------------------------------- inserting */

/* Moves the cells of the finger's leaf from AT on to a new leaf. If either leaf is then empty, the
 * finger is on it. Both have room for MORE, as far as the full size allows. */
static bool
split(struct tree *t, uint32_t at, uint32_t more)
{
	struct node *left = t->leaf, *right;
	const uint32_t base = t->base;
	uint32_t size = size_for(t, more);

	if (!inner_make_room(t))
		return false;
	for (uint32_t i = at, load = more + legend_size(left);
	     size < t->store->node_size && i < left->count; i++) {
		load += entry_load(t->store, left, i);
		size = size_for(t, load);
	}
	if ((right = node_take(t, inner_split_cost(t), NODE_LEAF, size)) == NULL)
		return false;
	if (at < left->count)
		set_legend(t, right, leaf_legend(t->store, left), legend_size(left));
	move_cells(t, right, 0, left, at, left->count - at);
	inner_attach(t, left, right);
	if (right->count == 0) {
		inner_point(t, right, base + at);
		return true;
	}
	inner_point(t, left, base);
	trim(t, size_for(t, leaf_load(left) + more));
	return true;
}

/* Gives the emptier sibling of the finger's leaf so many cells that both have about the same room. */
static bool
share(struct tree *t, uint32_t more)
{
	const struct store *st = t->store;
	const struct family f = family_of(t);
	const enum side side =
	    leaf_free(st, f.siblings[FRONT]) > leaf_free(st, f.siblings[BACK]) ? FRONT : BACK;
	const uint32_t room = leaf_free(st, f.siblings[side]);
	struct span span;

	prefetch_bytes(f.leaf, leaf_size(st, f.leaf) - 1); /* a split moves many cells too */
	if (room < full_room(st) / SHARE_PART || room < more)
		return false;
	span = span_within(st, f.leaf, side, (room + more) / 2);
	if (span.count == 0 || span.count == f.leaf->count || !undo_prepare(t, 0))
		return false;
	give(t, &f, side, span);
	return true;
}

static bool
are_latest(const struct store *st, struct node *n, uint32_t last, uint32_t before)
{
	const struct slice cell = leaf_bytes(st, n, last);

	return cell.ptr == (char *)n + n->heap &&
	    leaf_bytes(st, n, before).ptr == cell.ptr + cell.len;
}

/* Whether the two latest cells of N lie just before AT, or just after it. More are likely to follow,
 * and a split in the middle would leave half-empty leaves behind. */
static bool
is_in_sequence(const struct store *st, struct node *n, uint32_t at)
{
	return (at >= 2 && are_latest(st, n, at - 1, at - 2)) ||
	    (at + 1 < n->count && are_latest(st, n, at, at + 1));
}

/* Puts the finger on the leaf for RANK, and returns whether that has room for MORE. */
static ALWAYS_INLINE bool
seek_room(struct tree *t, uint32_t rank, uint32_t more)
{
	const uint32_t at = rank > 0 ? tree_seek(t, rank - 1) + 1 : tree_seek(t, 0);

	if (likely(leaf_room(t->store, t->leaf) - leaf_load(t->leaf) >= more))
		return true;
	if (at < t->leaf->count || rank == t->head.count)
		return false;
	tree_descend(t, rank);
	if (leaf_free(t->store, t->leaf) >= more)
		return true;
	tree_descend(t, rank - 1);
	return false;
}

/* Makes room for MORE at RANK after seek_room has failed. */
static bool
make_room(struct tree *t, uint32_t rank, uint32_t more)
{
	const bool is_inside = rank > 0 && rank < t->head.count;
	unsigned shares =
	    is_inside && t->head.depth > 0 && !has_short_cells(t->leaf) ? SHARES_MAX : 0;

	do {
		const uint32_t at = rank - t->base, count = t->leaf->count;
		const uint32_t load = leaf_load(t->leaf) + more;
		uint32_t cut = at;

		if (load <= full_room(t->store))
			return enlarge(t, load);
		if (shares > 0 && share(t, more)) {
			shares--;
			continue;
		}
		if (is_inside && !is_in_sequence(t->store, t->leaf, at))
			cut = count / 2;
		if (!split(t, cut, more))
			return false;
		if (cut == 0 || cut == count)
			return true;
	} while (!seek_room(t, rank, more));
	return true;
}

static bool
plant(struct tree *t, uint32_t load)
{
	if ((t->leaf = node_take(t, 0, NODE_LEAF, size_for(t, load))) == NULL)
		return false;
	t->base = 0;
	t->head.root = ref_of(t->store, t->leaf);
	return true;
}

/* Puts the finger on a leaf that has room for MORE at RANK. That leaf may be empty. */
static ALWAYS_INLINE bool
find_room(struct tree *t, uint32_t rank, uint32_t more)
{
	if (unlikely(t->head.root == 0))
		return plant(t, more);
	return seek_room(t, rank, more) ? undo_prepare(t, 0) : make_room(t, rank, more);
}

/* Makes CELL number AT of the finger's leaf, whose gap has room. TAG is the slot without the offset. */
static ALWAYS_INLINE void
put_in_gap(struct tree *t, uint32_t at, struct slice cell, uint32_t tag)
{
	struct node *n = t->leaf;
	const uint32_t size = (uint32_t)cell.len, heap = n->heap - size;
	const uint16_t slot = (uint16_t)(size > 0 ? tag + heap : tag);

	undo_save_slot(t, UNDO_INSERT, at, slot);
	store_relaxed(&n->heap, (uint16_t)heap);
	node_put((char *)n + heap, cell.ptr, size);
	slot_insert(n, at, slot, size);
	inner_add(t, at, 1);
}

static void
put_cell(struct tree *t, uint32_t rank, const char *cell, uint32_t size, uint32_t tag)
{
	widen_gap(t, t->leaf, size + SLOT_BYTES);
	put_in_gap(t, rank - t->base, slice_of(cell, size), tag);
}

static __attribute__((noinline)) void
insert_large(struct tree *t, uint32_t rank, struct entry e)
{
	char cell[EXCERPT_MAX];
	struct node *blob = blob_make(t, e, cell);

	if (blob == NULL)
		return;
	if (!find_room(t, rank, cell_size(t->store, cell) + SLOT_BYTES)) {
		blob_release(t, entry_at(cell), 0);
		return;
	}
	put_cell(t, rank, cell, cell_size(t->store, cell), 0);
	blob_adopt(t, blob, ref_of(t->store, t->leaf));
	note_excerpt(t, t->leaf);
}

static bool
suits_leaf(const struct tree *t, const struct coding *c)
{
	return c->legend_size > 0 && legend_matches(t->store, t->leaf, &c->names, c->legend_size);
}

/* ENCODED has SIZE. */
static __attribute__((noinline)) void
insert_coded(struct tree *t, uint32_t rank, const char *encoded, uint32_t size)
{
	struct coding c;

	legend_choose(t, entry_at(encoded), &c);
	if (c.legend_size > 0 && t->head.root != 0 && seek_room(t, rank, c.size + SLOT_BYTES) &&
	    suits_leaf(t, &c)) {
		if (undo_prepare(t, 0))
			put_cell(t, rank, c.cell, c.size, c.slot);
		return;
	}
	if (!find_room(t, rank, size + ESCAPE_GROWTH + SLOT_BYTES + c.legend_size))
		return;
	if (t->leaf->count == 0)
		set_legend(t, t->leaf, &c.names, c.legend_size);
	if (suits_leaf(t, &c)) {
		put_cell(t, rank, c.cell, c.size, c.slot);
		return;
	}
	if (legend_size(t->leaf) > 0) {
		encoded = legend_escape(t, encoded, c.cell);
		size = cell_size(t->store, encoded);
	}
	put_cell(t, rank, encoded, size, 0);
}

static bool
is_sequence(const struct tree *t)
{
	return t->owner->type == STORE_LIST || t->owner->type == STORE_STREAM;
}

static __attribute__((noinline)) void
insert_any(struct tree *t, uint32_t rank, const char *encoded)
{
	const struct entry e = entry_at(encoded);
	const uint32_t size = (uint32_t)(e.body - encoded) + entry_len(e);

	if (entry_len(e) > EXCERPT_ABOVE && blob_is_wanted(t, e))
		insert_large(t, rank, e);
	else if (is_sequence(t))
		insert_coded(t, rank, encoded, size);
	else if (find_room(t, rank, size + SLOT_BYTES))
		put_cell(t, rank, encoded, size, 0);
}

/* Most entries are short, and belong where a search has just put the finger. */
void
tree_insert(struct tree *t, uint32_t rank, const char *encoded)
{
	const uint32_t size = short_cell_size(encoded), at = rank - t->base;
	const struct node *n = t->leaf;

	if (n == NULL || at - 1 >= n->count || size > EXCERPT_ABOVE || is_sequence(t) ||
	    gap_size(n) < size + SLOT_BYTES)
		insert_any(t, rank, encoded);
	else if (undo_prepare(t, 0))
		put_in_gap(t, at, slice_of(encoded, size), 0);
}

bool
tree_open_end(struct tree *t, uint32_t load)
{
	if (!find_room(t, t->head.count, load))
		return false;
	widen_gap(t, t->leaf, load);
	return true;
}

bool
tree_overwrite(struct tree *t, uint32_t rank, struct slice value)
{
	const uint32_t at = tree_seek(t, rank);
	struct entry e;
	char *cell;

	if (slot_is_integer(leaf_slots(t->leaf)[at]))
		return false;
	e = entry_at(cell = leaf_cell(t->leaf, at));
	if (cell_is_excerpt(e))
		return blob_overwrite(t, e, value);
	if (e.value_len != value.len || legend_size(t->leaf) > 0)
		return false;
	if (undo_prepare(t, 0))
		node_write(t, cell + (e.body - cell) + e.key_len, value.ptr, value.len);
	return true;
}

/* ---------------------------------------------------------------- removing */

/* What the sibling N takes in a merge. */
static uint32_t
merge_room(const struct store *st, const struct node *n)
{
	const uint32_t room = leaf_free(st, n), kept = full_room(st) / MERGE_PART;

	return room > kept ? room - kept : 0;
}

/* Gives all cells of the finger's leaf to its siblings, if they have room. */
static bool
dissolve(struct tree *t)
{
	const struct store *st = t->store;
	const struct family f = family_of(t);
	const uint32_t before = merge_room(st, f.siblings[FRONT]),
		       behind = merge_room(st, f.siblings[BACK]);
	struct span front, back = {f.leaf->count, leaf_load(f.leaf) - legend_size(f.leaf)};

	if (before + behind < back.load)
		return false;
	front = span_within(st, f.leaf, FRONT, before);
	back = (struct span){back.count - front.count, back.load - front.load};
	if (back.load > behind)
		return false;
	give(t, &f, FRONT, front);
	give(t, &f, BACK, back);
	inner_detach(t, f.leaf);
	return true;
}

/* Replaces the finger's leaf and its smaller sibling with one leaf, if they fit and that evicts nothing.
 * Leaves that were trimmed have no room for each other. */
static bool
combine(struct tree *t)
{
	const struct family f = family_of(t);
	const enum side side = f.siblings[FRONT] == NULL ||
		(f.siblings[BACK] != NULL &&
		    leaf_load(f.siblings[BACK]) < leaf_load(f.siblings[FRONT]))
	    ? BACK
	    : FRONT;
	const enum side toward = side == FRONT ? BACK : FRONT;
	struct family other = {.parent = f.parent,
	    .leaf = f.siblings[side],
	    .row = side == FRONT ? f.row - 1 : f.row + 1};
	struct span span;
	uint32_t load;

	if (other.leaf == NULL)
		return false;
	span = (struct span){other.leaf->count, leaf_load(other.leaf) - legend_size(other.leaf)};
	load = leaf_load(f.leaf) + span.load;
	if (load > full_room(t->store) - full_room(t->store) / MERGE_PART ||
	    (other.siblings[toward] = node_try(t, NODE_LEAF, size_with(t, load))) == NULL)
		return false;
	move_leaf(t, other.siblings[toward]);
	give(t, &other, toward, span);
	inner_detach(t, other.leaf);
	return true;
}

static bool
is_thin(const struct store *st, const struct node *n)
{
	return leaf_load(n) < full_room(st) * (has_short_cells(n) ? 7 : 11) / 16;
}

static bool
is_at_an_end(const struct tree *t)
{
	return t->base == 0 || t->base + t->leaf->count == t->head.count;
}

/* Removes cell AT of the finger's leaf. It is no excerpt. */
static ALWAYS_INLINE void
cut_cell(struct tree *t, uint32_t at)
{
	struct node *n = t->leaf;
	const struct slice cell = leaf_bytes(t->store, n, at);

	undo_save_slot(t, UNDO_REMOVE, at, leaf_slots(n)[at]);
	slot_remove(n, at, (uint32_t)cell.len);
	inner_add(t, at, UINT32_MAX);
	if (cell.ptr == (char *)n + n->heap) {
		undo_save(t, (char *)n + n->heap, cell.len);
		NODE_SET(t, n->heap, n->heap + cell.len);
	}
}

static __attribute__((noinline)) void
cut_cells(struct tree *t, uint32_t first, uint32_t count)
{
	const struct store *st = t->store;
	struct node *n = t->leaf;
	uint32_t size = 0;

	for (uint32_t i = first; i < first + count; i++) {
		size += (uint32_t)leaf_bytes(st, n, i).len;
		if (leaf_spills(n) && leaf_has_excerpt(n, i))
			blob_release(t, entry_at(leaf_cell(n, i)), ref_of(st, n));
	}
	cut_slots(t, n, first, count, size);
	inner_recount(t, first, -count);
}

/* Frees the finger's leaf, which is thin, or makes it smaller. */
static __attribute__((noinline)) void
shrink_leaf(struct tree *t)
{
	struct node *n = t->leaf;

	if (n->count == 0) {
		inner_detach(t, n);
	} else if (t->head.depth == 0 || (!dissolve(t) && !combine(t))) {
		/* The first and the last leaf of a queue are about to be empty. */
		trim(t, is_at_an_end(t) ? size_for(t, leaf_load(n)) : size_with(t, leaf_load(n)));
		return;
	}
	inner_trim(t);
}

static ALWAYS_INLINE void
remove_cells(struct tree *t, uint32_t first, uint32_t count)
{
	struct node *n = t->leaf;

	if (count == 1 && !leaf_spills(n))
		cut_cell(t, first);
	else
		cut_cells(t, first, count);
	/* The pops of a long queue leave no slack. */
	if ((t->head.depth <= 1 || !is_at_an_end(t)) && t->owner->found)
		compact_expect(t->store, t->owner->entry.view.ref);
	if (n->count == 0 || is_thin(t->store, n))
		shrink_leaf(t);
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

/* Fills the leaf that begins at BASE from the next leaf, apart from KEPT bytes. Returns the rank at
 * which to continue. */
static uint32_t
fill_leaf(struct tree *t, uint32_t base, uint32_t kept)
{
	struct node *left, *right;
	uint32_t end, n;

	tree_descend(t, base);
	left = t->leaf;
	if ((end = base + left->count) == t->head.count || leaf_free(t->store, left) <= kept)
		return end;
	tree_descend(t, end);
	right = t->leaf;
	if (!have_same_legend(t->store, left, right) ||
	    (n = span_within(t->store, right, FRONT, leaf_free(t->store, left) - kept).count) == 0)
		return end;
	widen_gap(t, left, leaf_free(t->store, left));
	move_cells(t, left, left->count, right, 0, n);
	structure_spend(t->owner, (uint64_t)left->count * EFFORT_ENTRY);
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
		rank = fill_leaf(t, rank, 0);
}

/* Whether the leaves from BASE on have a PART free, beyond KEPT bytes each. *END is the rank behind. */
static bool
are_worth_filling(struct tree *t, uint32_t base, uint32_t kept, uint32_t part, uint32_t *end)
{
	uint32_t size = 0, unused = 0, leaves = 0;

	for (*end = base; leaves < PACK_LEAVES && *end < t->head.count; leaves++) {
		tree_descend(t, *end);
		*end += t->leaf->count;
		size += leaf_size(t->store, t->leaf);
		unused += leaf_free(t->store, t->leaf);
	}
	return unused >= leaves * kept + size / part;
}

/* Gives the leaf that has RANK a smaller size. Larger trees keep to the few classes of SIZE_STEP. */
static void
fit_leaf(struct tree *t, uint32_t rank)
{
	const bool is_only = t->head.depth == 0;
	struct node *to;

	tree_descend(t, rank);
	if (!is_only && leaf_free(t->store, t->leaf) < leaf_size(t->store, t->leaf) / 4)
		return;
	to = node_smaller(
	    t, t->leaf, size_in_steps(t, leaf_load(t->leaf), is_only ? PACK_STEP : SIZE_STEP));
	if (to != NULL)
		move_leaf(t, to);
}

/* Where keys arrive in any order, full leaves would all split at their next insert. */
uint32_t
tree_pack(struct tree *t, uint32_t rank)
{
	const uint32_t kept =
	    is_sequence(t) || t->head.depth <= 1 ? 0 : full_room(t->store) / MERGE_PART;
	uint32_t end;

	ASSERT(t->is_draft && rank < t->head.count);
	rank -= tree_seek(t, rank);
	if (!are_worth_filling(
		t, rank, kept, is_sequence(t) ? PACK_PART_SEQUENCE : PACK_PART, &end))
		rank = end;
	while (rank < end) {
		const uint32_t next = fill_leaf(t, rank, kept);

		if (next != rank)
			fit_leaf(t, rank);
		rank = next;
	}
	if (rank < t->head.count)
		return rank;
	inner_pack(t);
	return 0;
}
