/* slab/tree/node.c: see node.h. */
#include "slab/queue.h"
#include "slab/thread.h"
#include "slab/tree/tree.h"

#define CLIMB_MAX         (TREE_DEPTH_MAX + 12u) /* the blobs of 1 GiB have 11 levels */
#define CHILDREN_PER_WORK 4u

#define OLD_FRONT_MIN 16u
#define SHORT_COPY    16u /* bytes */

uint32_t
node_size_for(const struct store *st, uint64_t bytes)
{
	if (bytes >= NODE_SIZE_MIN || class_for(st, (uint32_t)bytes) == st->node_class)
		return st->node_size;
	return st->classes[class_for(st, (uint32_t)bytes)].chunk_size;
}

void
node_count(struct store *st, uint32_t ref, int change)
{
	(void)add_relaxed(&st->classes[ref_class(st, ref)].nodes, (uint64_t)change);
}

bool
nodes_exist(const struct store *st)
{
	for (uint32_t id = 1; id <= classes_made(st); id++)
		if (class_has_nodes(&st->classes[id]))
			return true;
	return false;
}

/* It had the number and the size of the nodes in place of their bytes, and 16 bits of depth. */
void
tree_head_upgrade(const struct store *st, struct tree_head *head)
{
	if (head->bytes_high != st->node_size)
		return;
	tree_set_bytes(head, (uint64_t)head->bytes_low * st->node_size);
	head->depth |= head->home;
	head->home = (uint8_t)st->node_class;
}

static struct excerpt
old_excerpt_of(const struct store *st, struct entry cell)
{
	const uint32_t rest = entry_len(cell) % blob_room(st);
	const uint32_t front = rest > OLD_FRONT_MIN && rest <= CELL_BODY_MAX ? rest : OLD_FRONT_MIN;

	return (struct excerpt){cell.key_len, cell.value_len, slice_of(cell.body, front),
	    slice_of(cell.body, 0), cell.body + front};
}

struct excerpt
excerpt_of(const struct store *st, struct entry cell)
{
	const char *link = cell.body + cell.key_len;
	struct entry rest;
	uint32_t back;

	if (unlikely(entry_len(cell) > CELL_BODY_MAX))
		return old_excerpt_of(st, cell);
	rest = entry_at(link + REF_BYTES);
	back = (uint32_t)(link + cell.value_len - rest.body);
	return (struct excerpt){cell.key_len + rest.key_len, rest.value_len + back,
	    slice_of(cell.body, cell.key_len), slice_of(rest.body, back), link};
}

char *
node_link(const struct store *st, struct node *n, uint32_t i)
{
	if (n->form == NODE_INNER)
		return (char *)&inner_refs(n)[i];
	if (n->form == NODE_BLOB)
		return n->data + (size_t)i * REF_BYTES;
	if (!leaf_has_excerpt(n, i))
		return NULL;
	return n->data + (excerpt_of(st, entry_at(leaf_cell(n, i))).link - n->data);
}

static uint32_t
link_count(const struct node *n)
{
	return (n->form == NODE_LEAF ? leaf_spills(n) : n->form != NODE_TAIL) ? n->count : 0;
}

uint32_t
node_total(struct node *n)
{
	uint32_t total = 0;

	if (n->form == NODE_LEAF)
		return n->count;
	for (uint32_t i = 0; i < n->count; i++)
		total += inner_counts(n)[i];
	return total;
}

uint64_t
node_first_word(struct node *n)
{
	struct entry e;

	if (n->count == 0)
		return 0;
	if (n->form == NODE_INNER)
		return inner_words(n)[0];
	if (slot_is_integer(leaf_slots(n)[0]))
		return 0;
	e = entry_at(leaf_cell(n, 0));
	return key_word(e.body, e.key_len);
}

/* ---------------------------------------------------------------- moving */

static_assert(SHORT_COPY <= SHORT_CELL_MAX, "leaf_copy_cells");
static_assert(EXCERPT_ABOVE <= SHORT_CELL_MAX, "tree_insert");

/* A short cell takes one move. That also copies some bytes before it, which are no part of the header,
 * and which the next cell overwrites. */
uint32_t
leaf_copy_cells(const struct store *st, struct node *to, uint32_t heap, uint16_t *slots,
    struct node *from, uint32_t first, uint32_t n)
{
	const uint16_t *const source = leaf_slots(from) + first;
	const size_t least = NODE_HEADER + SHORT_COPY, end = heap;
	char copy[NODE_SIZE_MAX];
	size_t at = heap;

	for (size_t i = 0; i < n; i++) {
		const size_t slot = source[i];
		struct slice cell;

		if (likely(slot - least < SLOT_TAG - least &&
			(cell.len = short_cell_size((char *)from + slot)) <= SHORT_COPY)) {
			memcpy(copy + at - SHORT_COPY, (char *)from + slot + cell.len - SHORT_COPY,
			    SHORT_COPY);
			at -= cell.len;
			store_relaxed(&slots[i], (uint16_t)at);
		} else {
			cell = leaf_bytes(st, from, first + (uint32_t)i);
			at -= cell.len;
			bytes_copy(copy + at, cell.ptr, cell.len);
			store_relaxed(&slots[i], slot_moved((uint32_t)slot, (uint32_t)at));
		}
	}
	chunk_write((char *)to + at, copy + at, end - at);
	return (uint32_t)at;
}

/* Returns the item above REF, or 0. PATH gets the *DEPTH nodes from REF to the root. */
static uint32_t
climb(const struct store *st, uint32_t ref, uint32_t path[CLIMB_MAX], unsigned *depth)
{
	for (*depth = 0; ref != 0 && *depth < CLIMB_MAX; (*depth)++) {
		const struct node *n = node_at(st, ref);

		if (load_relaxed(&n->nkey) != 0)
			return *depth > 0 ? ref : 0;
		/* Acquire: pairs with the release that makes a chunk a node, after its parent. */
		if (load_acquire(&n->kind) != CHUNK_NODE)
			return 0;
		path[*depth] = ref;
		ref = load_acquire(&n->parent);
	}
	return 0;
}

uint32_t
node_owner(const struct store *st, uint32_t ref)
{
	uint32_t path[CLIMB_MAX];
	unsigned depth;

	return climb(st, ref, path, &depth);
}

uint32_t
node_size_guess(const struct store *st, uint32_t ref)
{
	const struct node *n = node_at(st, ref);
	const struct node header = {.heap = load_relaxed(&n->heap),
	    .form = load_relaxed(&n->form),
	    .traits = load_relaxed(&n->traits),
	    .shortfall = load_relaxed(&n->shortfall)};

	return node_size(st, &header);
}

static char *
link_to(const struct store *st, struct node *n, uint32_t child)
{
	for (uint32_t i = 0; i < link_count(n); i++)
		if (link_load(node_link(st, n, i)) == child)
			return node_link(st, n, i);
	return NULL;
}

/* Where the tree OWNER refers to REF; NULL if it does not. The way up may have led through other
 * trees, so each step is confirmed from above. */
static char *
link_in_tree(const struct store *st, uint32_t owner, uint32_t ref)
{
	char *link = (char *)&item_tree(item_at(st, owner))->root;
	uint32_t path[CLIMB_MAX];
	unsigned depth;

	if (climb(st, ref, path, &depth) != owner || depth == 0 ||
	    link_load(link) != path[depth - 1])
		return NULL;
	while (link != NULL && --depth > 0)
		link = link_to(st, node_at(st, path[depth]), path[depth - 1]);
	return link;
}

bool
node_replace(struct store *st, uint32_t owner, uint32_t ref, uint32_t copy)
{
	struct node *from = node_at(st, ref), *to = node_at(st, copy);
	const struct slab_class *c = &st->classes[ref_class(st, copy)];
	const size_t rest = offsetof(struct node, form);
	char *link = link_in_tree(st, owner, ref);

	if (link == NULL || node_size(st, from) > c->chunk_size)
		return false;
	store_relaxed(&to->next, 0u);
	store_relaxed(&to->parent, from->parent);
	store_relaxed(&to->count, from->count);
	store_relaxed(&to->heap, from->heap);
	chunk_write((char *)to + rest, (char *)from + rest, node_size(st, from) - rest);
	store_release(&to->kind, (uint16_t)CHUNK_NODE);
	chunk_write(link, &copy, sizeof(copy));
	if (node_is_blob(to) && *blob_sharer(to) != 0) {
		link = link_to(st, node_at(st, *blob_sharer(to)), ref);
		ASSERT(link_load(link) == ref); /* the sharer refers to the blob too */
		chunk_write(link, &copy, sizeof(copy));
	}
	for (uint32_t i = 0; i < link_count(to); i++) {
		const uint32_t child = link_load(node_link(st, to, i));

		if (child != 0)
			store_release(node_holder(node_at(st, child), ref), copy);
	}
	store_relaxed(&from->parent, 0u);
	node_count(st, ref, -1);
	node_count(st, copy, 1);
	if (st->classes[ref_class(st, ref)].number == item_tree(item_at(st, owner))->home)
		queue_move_tree(st, owner, c->number);
	thread_worked += 1 + link_count(to) / CHILDREN_PER_WORK;
	return true;
}

/* ---------------------------------------------------------------- freeing */

/* Takes CHILD from its parent REF. False if it has another parent. */
static bool
orphan(struct node *child, uint32_t ref)
{
	const uint32_t sharer = node_is_blob(child) ? *blob_sharer(child) : 0;

	if (child->parent == ref)
		store_release(&child->parent, sharer);
	if (sharer != 0)
		store_relaxed(blob_sharer(child), 0u);
	return sharer == 0;
}

unsigned
nodes_free(struct store *st, uint32_t *first, unsigned most)
{
	uint32_t list = *first;
	unsigned freed = 0;

	for (; list != 0 && freed < most; freed++) {
		const uint32_t ref = list;
		struct node *n = node_at(st, ref);

		list = n->next;
		for (uint32_t i = 0; i < link_count(n); i++) {
			const uint32_t child = link_load(node_link(st, n, i));

			if (child == 0 || !orphan(node_at(st, child), ref))
				continue;
			store_relaxed(&node_at(st, child)->next, list);
			list = child;
		}
		store_relaxed(&n->parent, 0u);
		node_count(st, ref, -1);
		chunk_free(st, ref);
	}
	store_relaxed(first, list);
	thread_worked += freed;
	return freed;
}
