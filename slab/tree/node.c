/* slab/tree/node.c: see node.h. */
#include "slab/tree/node.h"
#include "slab/class.h"
#include "slab/thread.h"

#define CLIMB_MAX         (TREE_DEPTH_MAX + 12u) /* the blobs of 1 GiB have 11 levels */
#define CHILDREN_PER_WORK 4u

char *
node_link(const struct store *st, struct node *n, uint32_t i)
{
	char *cell;

	if (n->form == NODE_INNER)
		return (char *)&inner_refs(st, n)[i];
	if (n->form == NODE_BLOB)
		return n->data + (size_t)i * REF_BYTES;
	cell = leaf_cell(n, i);
	return entry_spills(entry_at(cell)) ? cell + cell_size(st, cell) - REF_BYTES : NULL;
}

static uint32_t
link_count(const struct node *n)
{
	return n->form != NODE_LEAF || n->spills ? n->count : 0;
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
node_first_word(const struct store *st, struct node *n)
{
	struct entry e;

	if (n->count == 0)
		return 0;
	if (n->form == NODE_INNER)
		return inner_words(st, n)[0];
	e = entry_at(leaf_cell(n, 0));
	return key_word(e.body, e.key_len);
}

/* ---------------------------------------------------------------- moving */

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
	const size_t rest = offsetof(struct node, form);
	char *link = link_in_tree(st, owner, ref);

	if (link == NULL)
		return false;
	store_relaxed(&to->next, 0u);
	store_relaxed(&to->parent, from->parent);
	store_relaxed(&to->count, from->count);
	store_relaxed(&to->heap, from->heap);
	chunk_write((char *)to + rest, (char *)from + rest, st->node_size - rest);
	store_release(&to->kind, (uint16_t)CHUNK_NODE);
	chunk_write(link, &copy, sizeof(copy));
	for (uint32_t i = 0; i < link_count(to); i++) {
		const uint32_t child = link_load(node_link(st, to, i));

		if (child != 0)
			store_release(&node_at(st, child)->parent, copy);
	}
	store_relaxed(&from->parent, 0u);
	thread_worked += 1 + link_count(to) / CHILDREN_PER_WORK;
	return true;
}

/* ---------------------------------------------------------------- freeing */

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

			if (child == 0)
				continue;
			store_relaxed(&node_at(st, child)->parent, 0u);
			store_relaxed(&node_at(st, child)->next, list);
			list = child;
		}
		store_relaxed(&n->parent, 0u);
		chunk_free(st, ref);
	}
	store_relaxed(first, list);
	thread_worked += freed;
	return freed;
}
