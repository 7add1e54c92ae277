/* slab/tree/find.c: finds an entry of a tree by rank or by key. */
#include "slab/class.h"
#include "slab/tree/tree.h"

#define LANES        8u   /* counts that the compiler adds at once */
#define NEARBY       6u   /* cells on each side of a guess */
#define FEW_CHILDREN 8u   /* so many children of a busy root stay in the cache */
#define SLOTS_AHEAD  160u /* bytes of a leaf that usually cover its slots */

static inline uint32_t
sum_lanes(const uint32_t *counts)
{
	uint32_t total = 0;

	for (unsigned i = 0; i < LANES; i++)
		total += counts[i];
	return total;
}

static uint32_t
sum(const uint32_t *counts, uint32_t n)
{
	uint32_t total = 0;

	for (; n >= LANES; n -= LANES, counts += LANES)
		total += sum_lanes(counts);
	while (n > 0)
		total += counts[--n];
	return total;
}

/* The row of N, which has TOTAL entries, that has *RANK. *RANK becomes the rank in that child. */
static uint32_t
row_of_rank(struct node *n, uint32_t total, uint32_t *rank)
{
	const uint32_t *counts = inner_counts(n);
	uint32_t row = n->count - 1u, rest = *rank, step;

	if (rest >= total - counts[row]) {
		*rank -= total - counts[row];
		return row;
	}
	for (row = 0; row + LANES < n->count && rest >= (step = sum_lanes(counts + row));
	     row += LANES)
		rest -= step;
	for (; rest >= counts[row]; row++)
		rest -= counts[row];
	*rank = rest;
	return row;
}

void
tree_descend(struct tree *t, uint32_t rank)
{
	struct node *n = node_at(t->store, t->head.root);
	uint32_t total = t->head.count, rest = rank;

	ASSERT(rank < total);
	for (unsigned level = 0; level < t->head.depth; level++) {
		const uint32_t row = row_of_rank(n, total, &rest);

		t->path[level].node = n;
		t->path[level].row = row;
		total = inner_counts(n)[row];
		n = node_at(t->store, inner_refs(n)[row]);
	}
	t->leaf = n;
	t->base = rank - rest;
	structure_spend(t->owner, EFFORT_SEEK);
}

/* The first entries of a stream describe it, and the last entries of other types are an index. */
uint32_t
tree_home(struct tree *t)
{
	const struct store *st = t->store;
	const uint32_t count = t->head.count;
	const uint32_t i =
	    tree_seek(t, t->owner->type == STORE_STREAM ? count - 1 - count / 4 : count / 4);
	const uint32_t blob = link_load(node_link(st, t->leaf, i));

	return st->classes[ref_class(st, blob != 0 ? blob : ref_of(st, t->leaf))].number;
}

/* Compares a large key blob by blob, because SOUGHT may lie in the tree's own buffers. */
static int
compare_large(struct tree *t, struct entry cell, const struct sought *sought)
{
	const struct excerpt e = excerpt_of(t->store, cell);
	const struct slice parts[] = {sought->prefix, sought->rest};
	char copy[NODE_SIZE_MIN];
	uint32_t at = 0;

	for (unsigned i = 0; i < 2; i++) {
		for (struct slice part = parts[i]; part.len > 0;) {
			uint32_t n = part.len < sizeof(copy) ? (uint32_t)part.len : sizeof(copy);
			int order;

			if (at == e.key_len)
				return -1;
			n = n < e.key_len - at ? n : e.key_len - at;
			if ((order = memcmp(blob_read(t, &e, at, n, copy).ptr, part.ptr, n)) != 0)
				return order;
			slice_advance(&part, n);
			at += n;
		}
	}
	return at < e.key_len;
}

static ALWAYS_INLINE int
compare_cell(struct tree *t, const char *cell, const struct sought *sought)
{
	const struct entry e = entry_at(cell);
	const uint64_t word = key_word(e.body, e.key_len);

	if (likely(word != sought->word))
		return word < sought->word ? -1 : 1;
	if (cell_is_excerpt(e))
		return compare_large(t, e, sought);
	return key_compare(slice_of(e.body, e.key_len), sought);
}

static bool
begins_after(struct tree *t, struct node *n, uint32_t row, const struct sought *sought)
{
	if (inner_words(n)[row] < sought->word)
		return false;
	for (; n->form == NODE_INNER; row = 0)
		n = node_at(t->store, inner_refs(n)[row]);
	structure_spend(t->owner, EFFORT_EDIT);
	return compare_cell(t, leaf_cell(n, 0), sought) > 0;
}

/* The last row of N whose word is not above WORD, or the first. */
static inline uint32_t
row_of_word(struct node *n, uint64_t word)
{
	const node_word *words = inner_words(n);
	uint32_t row = 0;

	for (uint32_t left = n->count; left > 1; left -= left / 2)
		row += (left / 2) & -(uint32_t)(words[row + left / 2] <= word);
	return row;
}

/* The last row of N that does not begin after SOUGHT, or the first. */
static uint32_t
row_of_key(struct tree *t, struct node *n, const struct sought *sought)
{
	uint32_t low = 0, high = row_of_word(n, sought->word);

	if (likely(inner_words(n)[high] != sought->word))
		return high;
	while (low < high) {
		const uint32_t middle = (low + high + 1) / 2;

		if (begins_after(t, n, middle, sought))
			high = middle - 1;
		else
			low = middle;
	}
	return low;
}

/* Most of a search is waiting for memory. Keys that begin with a hash are evenly spread, so the
 * words around a child show where in the child to look first. */
static uint32_t
guess_place(struct node *parent, uint32_t row, uint64_t word)
{
	const node_word *words = inner_words(parent) + row;
	const uint32_t count = inner_counts(parent)[row];

	if (row + 1 == parent->count || word >= words[1])
		return count - 1;
	return word <= words[0]
	    ? 0
	    : (uint32_t)((word - words[0]) / ((words[1] - words[0]) / count + 1));
}

/* Searches the cells from LOW to before HIGH, and sets *AT. */
static bool
search_cells(struct tree *t, const struct sought *sought, uint32_t low, uint32_t high, uint32_t *at)
{
	for (uint32_t i = low; i < high; i++)
		__builtin_prefetch(leaf_cell(t->leaf, i));
	while (low < high) {
		const uint32_t middle = (low + high) / 2;
		const int order = compare_cell(t, leaf_cell(t->leaf, middle), sought);

		if (order == 0) {
			*at = middle;
			return true;
		}
		low = order < 0 ? middle + 1 : low;
		high = order < 0 ? high : middle;
	}
	*at = low;
	return false;
}

static bool
find_in_leaf(struct tree *t, const struct sought *sought, uint32_t guess, uint32_t *at)
{
	const uint32_t count = t->leaf->count, low = guess > NEARBY ? guess - NEARBY : 0;
	const uint32_t high = guess + NEARBY < count ? guess + NEARBY : count;

	if (search_cells(t, sought, low, high, at))
		return true;
	if (*at == low)
		return search_cells(t, sought, 0, low, at);
	return *at == high && search_cells(t, sought, high, count, at);
}

/* Returns the child in ROW of N, which is at LEVEL, and fetches what a search reads first. */
static ALWAYS_INLINE struct node *
fetch_child(const struct tree *t, unsigned level, struct node *n, uint32_t row)
{
	const struct store *st = t->store;
	struct node *child = node_at(st, inner_refs(n)[row]);

	if (level + 1 == t->head.depth)
		prefetch_bytes(child, SLOTS_AHEAD);
	else if (level > 0 || n->count > FEW_CHILDREN)
		prefetch_bytes(child, st->node_size * 7 / 8);
	return child;
}

/* Descends for all words together, level by level, so that their cache misses overlap. */
void
tree_look_ahead(const struct tree *t, const uint64_t *words, unsigned n)
{
	struct node *nodes[STRUCTURE_AHEAD_MAX];
	uint32_t guesses[STRUCTURE_AHEAD_MAX] = {0};

	if (t->head.depth == 0)
		return;
	for (unsigned i = 0; i < n; i++)
		nodes[i] = node_at(t->store, t->head.root);
	for (unsigned level = 0; level < t->head.depth; level++) {
		for (unsigned i = 0; i < n; i++) {
			const uint32_t row = row_of_word(nodes[i], words[i]);

			if (level + 1 == t->head.depth)
				guesses[i] = guess_place(nodes[i], row, words[i]);
			nodes[i] = fetch_child(t, level, nodes[i], row);
		}
	}
	for (unsigned i = 0; i < n; i++) {
		uint32_t at = guesses[i] > NEARBY ? guesses[i] - NEARBY : 0;

		for (; at < guesses[i] + NEARBY && at < nodes[i]->count; at++)
			__builtin_prefetch(leaf_cell(nodes[i], at));
		/* Where a new cell would go. */
		__builtin_prefetch((char *)nodes[i] + nodes[i]->heap - 1);
		__builtin_prefetch((char *)nodes[i] + nodes[i]->heap - NODE_HEADER);
	}
}

void
tree_fetch_ranks(struct tree *t, const uint32_t *ranks, unsigned n)
{
	struct node *leaves[STRUCTURE_AHEAD_MAX];
	uint32_t places[STRUCTURE_AHEAD_MAX];

	for (unsigned i = 0; i < n; i++) {
		struct node *parent;
		uint32_t row;

		tree_descend(t, ranks[i]);
		t->owner->effort -= EFFORT_SEEK; /* the edit pays for it */
		leaves[i] = t->leaf;
		places[i] = ranks[i] - t->base;
		prefetch_bytes(t->leaf, SLOTS_AHEAD);
		/* A thin leaf tries to merge with its neighbours. */
		parent = t->path[t->head.depth - 1].node;
		row = t->path[t->head.depth - 1].row;
		prefetch_chunk(t->store, inner_refs(parent)[row - (row > 0)], NODE_HEADER);
		prefetch_chunk(
		    t->store, inner_refs(parent)[row + (row + 1 < parent->count)], NODE_HEADER);
	}
	for (unsigned i = 0; i < n; i++)
		__builtin_prefetch((char *)leaves[i] + leaf_slots(leaves[i])[places[i]] % SLOT_TAG);
}

bool
tree_find(struct tree *t, const struct sought *sought, uint32_t *rank)
{
	const struct store *st = t->store;
	uint32_t guess = t->head.count / 2, base = 0;
	struct node *n;
	bool found;

	*rank = 0;
	if (t->head.root == 0)
		return false;
	n = node_at(st, t->head.root);
	for (unsigned level = 0; level < t->head.depth; level++) {
		const uint32_t row = row_of_key(t, n, sought);
		struct node *child = fetch_child(t, level, n, row);

		t->path[level].node = n;
		t->path[level].row = row;
		if (level + 1 == t->head.depth)
			guess = guess_place(n, row, sought->word);
		base += sum(inner_counts(n), row);
		n = child;
	}
	t->leaf = n;
	t->base = base;
	structure_spend(t->owner, EFFORT_SEEK);
	found = find_in_leaf(t, sought, guess, rank);
	*rank += base;
	return found;
}
