/* slab/tree/find.c: finds an entry of a tree by rank or by key. */
#include <sys/param.h>

#include "slab/class.h"
#include "slab/structure_skip.h"
#include "slab/tree/state.h"

#define LANES        8u   /* counts that the compiler adds at once */
#define NEARBY       6u   /* cells on each side of a guess */
#define FEW_CHILDREN 8u   /* so many children of a busy root stay in the cache */
#define SLOTS_AHEAD  160u /* bytes of a leaf that usually cover its slots */

#define FIRST_STEP 4u  /* cells: about the error of a guess */
#define CLOSE_PART 16u /* of the range of a leaf's words */

/* A command soon has a small tree in the cache. */
#define SMALL_BYTES  (128u << 10)
#define SMALL_EFFORT 100u /* in place of EFFORT_SEEK */
#define WARM_EFFORT  1000u

/* The highest key_word that begins with the byte 0 and a hash. */
#define MEMBER_WORD_MAX (UINT64_MAX >> 8)

static ALWAYS_INLINE bool
is_small(const struct tree *t)
{
	return tree_bytes(&t->head) <= SMALL_BYTES;
}

static ALWAYS_INLINE uint32_t
seek_effort(const struct tree *t)
{
	return is_small(t) ? SMALL_EFFORT : EFFORT_SEEK;
}

static inline uint32_t
sum_lanes(const uint32_t *counts)
{
	uint32_t total = 0;

	for (unsigned i = 0; i < LANES; i++)
		total += counts[i];
	return total;
}

static inline uint32_t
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
	structure_spend(t->owner, seek_effort(t));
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

/* For a CELL that has the word of SOUGHT. */
static __attribute__((noinline)) int
compare_rest(struct tree *t, const char *cell, const struct sought *sought)
{
	const struct entry e = entry_at(cell);

	if (cell_is_excerpt(e))
		return compare_large(t, e, sought);
	return key_compare_rest(slice_of(e.body, e.key_len), sought);
}

/* The key of CELL, or the front of it in an excerpt. Most heads have one byte for each length. */
static ALWAYS_INLINE struct slice
cell_front(const char *cell)
{
	const size_t head = (unsigned char)cell[0];
	struct entry e;

	if (likely((head & 0x81) == 0))
		return slice_of(cell + 1, head / 2);
	if (likely((head | (unsigned char)cell[1]) < 0x80))
		return slice_of(cell + 2, head / 2);
	e = entry_at(cell);
	return slice_of(e.body, e.key_len);
}

/* The word of ROW is not above that of SOUGHT. */
static bool
begins_after(struct tree *t, struct node *n, uint32_t row, const struct sought *sought)
{
	if (inner_words(n)[row] < sought->word)
		return false;
	for (; n->form == NODE_INNER; row = 0)
		n = node_at(t->store, inner_refs(n)[row]);
	structure_spend(t->owner, EFFORT_EDIT);
	return compare_rest(t, leaf_cell(n, 0), sought) > 0;
}

/* The last row of N whose word is not above WORD, or the first. */
static inline uint32_t
row_of_word(struct node *n, uint64_t word)
{
	const node_word *const words = inner_words(n), *row = words;

	for (size_t left = n->count; left > 1; left -= left / 2) {
		const node_word *middle = row + left / 2;

		row = row[left / 2] <= word ? middle : row;
	}
	return (uint32_t)(row - words);
}

/* The last row of N that does not begin after SOUGHT, or the first. HIGH is its row_of_word. */
static __attribute__((noinline)) uint32_t
row_of_key(struct tree *t, struct node *n, const struct sought *sought, uint32_t high)
{
	uint32_t low = sought->word > 0 ? row_of_word(n, sought->word - 1) : 0;

	while (low < high) {
		const uint32_t middle = (low + high + 1) / 2;

		if (begins_after(t, n, middle, sought))
			high = middle - 1;
		else
			low = middle;
	}
	return low;
}

/* The words of a node's keys lie from LEAST to about MOST. */
struct bounds {
	uint64_t least, most;
};

/* Of a root in which WORD is sought. Keys other than members tend to arrive at the end. */
static inline struct bounds
bounds_of_root(uint64_t word)
{
	return (struct bounds){0, word > MEMBER_WORD_MAX ? word : MEMBER_WORD_MAX};
}

static inline void
narrow(struct bounds *b, struct node *n, uint32_t row)
{
	b->least = inner_words(n)[row];
	if (row + 1 < n->count)
		b->most = inner_words(n)[row + 1];
}

/* Keys that begin with a hash are evenly spread, so the words around a leaf show at which of its
 * COUNT cells to look first. The division has 32 bits, because a wider one is slow. It
 * does not depend on COUNT, so it runs while the leaf is being fetched. */
static inline uint32_t
guess_place(struct bounds b, uint32_t count, uint64_t word)
{
	const uint64_t range = b.most - b.least;
	const int shift = 44 - __builtin_clzll(range | 1u << 19);
	uint32_t fraction; /* in 12 bits */

	if (word >= b.most)
		return count - 1;
	if (word <= b.least)
		return 0;
	fraction = ((uint32_t)((word - b.least) >> shift) << 12) / ((uint32_t)(range >> shift) + 1);
	return fraction * count >> 12;
}

static_assert(NODE_SIZE_MAX / SLOT_BYTES < 1u << 12, "guess_place can name each cell");

static ALWAYS_INLINE void
fetch_cells(struct node *leaf, uint32_t guess)
{
	const uint32_t end = guess + NEARBY < leaf->count ? guess + NEARBY : leaf->count;

	for (uint32_t i = guess > NEARBY ? guess - NEARBY : 0; i < end; i++)
		__builtin_prefetch(leaf_cell(leaf, i));
}

/* A binary search of the cells from LOW to before HIGH that begins at any PROBE. It moves by at most STEP
 * cells at first, and by twice as many each time. */
struct search {
	size_t low, high, probe, step;
};

/* The probed cell IS_BELOW the sought one, or above. False if no cell is left. */
static ALWAYS_INLINE bool
search_goes_on(struct search *s, bool is_below)
{
	if (is_below) {
		s->low = s->probe + 1;
		s->probe += MIN(s->step, (s->high - s->probe) / 2);
	} else {
		s->high = s->probe;
		s->probe -= MIN(s->step, (s->probe - s->low + 1) / 2);
	}
	s->step *= 2;
	return s->low < s->high;
}

/* The key_word of what follows the first 8 bytes of KEY. */
static ALWAYS_INLINE uint64_t
second_word(struct slice key)
{
	const size_t size = sizeof(uint64_t);

	if (key.len >= 2 * size)
		return key_word(key.ptr + size, size);
	return key.len > size ? key_word(key.ptr + key.len - size, size) << 8 * (2 * size - key.len)
			      : 0;
}

static ALWAYS_INLINE uint64_t
sought_second_word(const struct sought *s)
{
	const size_t size = sizeof(s->word), skipped = size - s->prefix.len;

	if (s->prefix.len > size)
		return sought_of(slice_of(s->prefix.ptr + size, s->prefix.len - size), s->rest)
		    .word;
	return s->rest.len > skipped ? key_word(s->rest.ptr + skipped, s->rest.len - skipped) : 0;
}

/* Continues a search of the finger's leaf that has met the word of SOUGHT. Members with one score or
 * deadline all have it, so this compares a second word before it turns to the bytes. */
static __attribute__((noinline)) bool
search_ties(struct tree *t, const struct sought *sought, struct search s, uint32_t *at)
{
	const uint64_t word = sought->word, second = sought_second_word(sought);
	const size_t len = sought->prefix.len + sought->rest.len;
	struct node *leaf = t->leaf;
	int order;

	do {
		const char *cell = leaf_cell(leaf, (uint32_t)s.probe);
		const struct slice key = cell_front(cell);
		const uint64_t own = key_word(key.ptr, key.len);

		s.step *= 2; /* the words have said little about the place */
		if (own != word)
			order = own < word ? -1 : 1;
		else if (!leaf_spills(leaf) && second_word(key) != second)
			order = second_word(key) < second ? -1 : 1;
		else if (!leaf_spills(leaf) && len <= 2 * sizeof(word))
			order = (key.len > len) - (key.len < len);
		else
			order = compare_rest(t, cell, sought);
	} while (order != 0 && search_goes_on(&s, order < 0));
	*at = (uint32_t)(order == 0 ? s.probe : s.low);
	return order == 0;
}

/* Searches the finger's leaf, and sets *AT. */
static ALWAYS_INLINE bool
search_leaf(struct tree *t, const struct sought *sought, struct search s, uint32_t *at)
{
	struct node *leaf = t->leaf;
	const uint64_t word = sought->word;
	uint64_t own;

	do {
		const struct slice key = cell_front((char *)leaf + leaf_slots(leaf)[s.probe]);

		if ((own = key_word(key.ptr, key.len)) != word)
			continue;
		*at = (uint32_t)s.probe;
		if (key.len <= sizeof(word) && key.len == sought->prefix.len + sought->rest.len &&
		    !leaf_spills(leaf))
			return true;
		return search_ties(t, sought, s, at);
	} while (search_goes_on(&s, own < word));
	*at = (uint32_t)s.low;
	return false;
}

/* Scores, times and IDs are not evenly spread, but often close to the one before. */
static ALWAYS_INLINE bool
is_close_to_last(const struct tree *t, struct bounds b, uint64_t word)
{
	const uint64_t distance = word > t->last_word ? word - t->last_word : t->last_word - word;
	const uint64_t range = MIN(b.most - b.least, MEMBER_WORD_MAX);

	return distance <= range / CLOSE_PART && t->last_place <= t->leaf->count;
}

/* The words say nothing about the place in a leaf whose keys differ in their first byte. */
static ALWAYS_INLINE struct search
search_begin(const struct tree *t, struct bounds b, uint64_t word)
{
	const uint32_t count = t->leaf->count;

	ASSERT(count > 0);
	if (word > MEMBER_WORD_MAX && is_close_to_last(t, b, word))
		return (struct search){0, count, MIN(t->last_place, count - 1), 1};
	if ((b.least ^ b.most) > MEMBER_WORD_MAX)
		return (struct search){0, count, count / 2, count};
	return (struct search){0, count, guess_place(b, count, word), FIRST_STEP};
}

static ALWAYS_INLINE bool
find_in_leaf(
    struct tree *t, const struct sought *sought, struct bounds b, bool is_fetched, uint32_t *at)
{
	const uint64_t word = sought->word;
	const struct search s = search_begin(t, b, word);
	bool found;

	/* Otherwise each probe would wait for memory. */
	if (!is_fetched && (t->owner->effort < WARM_EFFORT || !is_small(t)))
		fetch_cells(t->leaf, (uint32_t)s.probe);
	found = search_leaf(t, sought, s, at);
	if (word > MEMBER_WORD_MAX) {
		t->last_word = word;
		t->last_place = *at;
	}
	return found;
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

/* Descends for all words together, level by level, so that their cache misses overlap. If they
 * ARE_CLOSE, a word often has the child of the word before. */
static ALWAYS_INLINE void
descend_all(struct tree *t, const uint64_t *words, unsigned n, bool are_close, struct node **nodes,
    struct bounds *bounds)
{
	for (unsigned i = 0; i < n; i++) {
		nodes[i] = node_at(t->store, t->head.root);
		bounds[i] = bounds_of_root(words[i]);
	}
	for (unsigned level = 0; level < t->head.depth; level++) {
		for (unsigned i = 0; i < n; i++) {
			uint32_t row;

			if (are_close && i > 0 && words[i] >= bounds[i - 1].least &&
			    words[i] < bounds[i - 1].most) {
				nodes[i] = nodes[i - 1];
				bounds[i] = bounds[i - 1];
				continue;
			}
			row = row_of_word(nodes[i], words[i]);
			t->hints[i].rows[level] = (uint8_t)row;
			narrow(&bounds[i], nodes[i], row);
			nodes[i] = fetch_child(t, level, nodes[i], row);
		}
	}
}

void
tree_look_ahead(struct tree *t, const uint64_t *words, unsigned n)
{
	struct node *nodes[STRUCTURE_AHEAD_MAX];
	struct bounds bounds[STRUCTURE_AHEAD_MAX];

	if (t->head.depth == 0)
		return;
	descend_all(t, words, n, false, nodes, bounds);
	t->next_hint = 0;
	for (unsigned i = 0; i < n; i++) {
		t->hints[i].word = words[i];
		fetch_cells(nodes[i], guess_place(bounds[i], nodes[i]->count, words[i]));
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
		t->owner->effort -= seek_effort(t); /* the edit pays for it */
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

static ALWAYS_INLINE bool
is_row_of_word(struct node *n, uint32_t row, uint64_t word)
{
	return row < n->count && inner_words(n)[row] <= word &&
	    (row + 1 == n->count || word < inner_words(n)[row + 1]);
}

/* With a HINT, the nodes on the way have been fetched. */
static ALWAYS_INLINE bool
find(struct tree *t, const struct sought *sought, const struct tree_hint *hint, uint32_t *rank)
{
	struct bounds bounds = bounds_of_root(sought->word);
	uint32_t at;
	struct node *n;
	bool found;

	structure_spend(t->owner, EFFORT_EDIT + seek_effort(t));
	*rank = 0;
	if (t->head.root == 0)
		return false;
	n = node_at(t->store, t->head.root);
	t->base = 0;
	for (unsigned level = 0; level < t->head.depth; level++) {
		uint32_t row = hint != NULL && is_row_of_word(n, hint->rows[level], sought->word)
		    ? hint->rows[level]
		    : row_of_word(n, sought->word);

		if (unlikely(inner_words(n)[row] == sought->word))
			row = row_of_key(t, n, sought, row);
		narrow(&bounds, n, row);
		t->path[level].node = n;
		t->path[level].row = row;
		t->base += sum(inner_counts(n), row);
		n = hint != NULL ? node_at(t->store, inner_refs(n)[row])
				 : fetch_child(t, level, n, row);
	}
	t->leaf = n;
	found = find_in_leaf(t, sought, bounds, hint != NULL, &at);
	*rank = t->base + at;
	return found;
}

static __attribute__((noinline)) bool
find_with_hint(struct tree *t, const struct sought *sought, uint32_t *rank)
{
	const struct tree_hint *hint = &t->hints[t->next_hint];

	t->next_hint = (t->next_hint + 1) % STRUCTURE_AHEAD_MAX;
	return find(t, sought, hint, rank);
}

bool
tree_find(struct tree *t, const struct sought *sought, uint32_t *rank)
{
	if (t->hints[t->next_hint].word == sought->word)
		return find_with_hint(t, sought, rank);
	return find(t, sought, NULL, rank);
}

/* ---------------------------------------------------------------- many members at once */

#define WINDOW       32u /* cells around a guess: three times its usual error on each side */
#define PREFIX_SHIFT (64 - 8 * STRUCTURE_HASH_PREFIX)

/* The first STRUCTURE_HASH_PREFIX bytes of the key of CELL, as a number. */
static ALWAYS_INLINE uint64_t
cell_prefix(const char *cell)
{
	const size_t head = (unsigned char)cell[0];
	struct slice key;

	/* The word that ends with those bytes lies in the leaf, however short the key is. */
	if (likely((signed char)cell[0] >= 2 * (int)STRUCTURE_HASH_PREFIX &&
		(unsigned char)cell[1] < 0x80))
		return key_word(cell + (head & 1) + 1 + STRUCTURE_HASH_PREFIX - sizeof(uint64_t),
			   sizeof(uint64_t)) &
		    UINT64_MAX >> PREFIX_SHIFT;
	key = cell_front(cell);
	return key_word(key.ptr, key.len) >> PREFIX_SHIFT;
}

/* SLOT is the last one of the window at FIRST that is not above the hash of P, or else FIRST. */
static ALWAYS_INLINE enum structure_verdict
judge(struct structure_probe *p, struct node *leaf, const uint16_t *first, const uint16_t *slot)
{
	const uint64_t own = cell_prefix((char *)leaf + *slot);
	struct entry e;

	if (own > p->hash)
		return slot == leaf_slots(leaf) ? STRUCTURE_MISSING : STRUCTURE_UNKNOWN;
	if (own < p->hash)
		return slot + 1 < first + WINDOW ? STRUCTURE_MISSING : STRUCTURE_UNKNOWN;
	e = entry_at((char *)leaf + *slot);
	if (cell_is_excerpt(e) || e.key_len != STRUCTURE_HASH_PREFIX + p->member.len ||
	    !slice_equal(slice_of(e.body + STRUCTURE_HASH_PREFIX, p->member.len), p->member))
		return STRUCTURE_UNKNOWN;
	p->value = slice_of(e.body + e.key_len, e.value_len);
	return STRUCTURE_FOUND;
}

/* The binary searches run side by side and without branches, so the CPU overlaps their loads. */
void
structure_probe(struct structure *s, struct structure_probe *probes, unsigned n)
{
	struct tree *t = &s->state->tree;
	const uint16_t *firsts[STRUCTURE_AHEAD_MAX], *slots[STRUCTURE_AHEAD_MAX],
	    *lasts[STRUCTURE_AHEAD_MAX];
	struct node *leaves[STRUCTURE_AHEAD_MAX];
	struct bounds bounds[STRUCTURE_AHEAD_MAX];
	uint64_t words[STRUCTURE_AHEAD_MAX];

	ASSERT(structure_has_nodes(s) && s->count > 0 && n <= STRUCTURE_AHEAD_MAX);
	structure_spend(s, (uint64_t)n * seek_effort(t) / 3);
	for (unsigned i = 0; i < n; i++)
		words[i] = (uint64_t)probes[i].hash << PREFIX_SHIFT |
		    key_word(probes[i].member.ptr, probes[i].member.len) >> (64 - PREFIX_SHIFT);
	descend_all(t, words, n, true, leaves, bounds);
	for (unsigned i = 0; i < n; i++) {
		const uint32_t guess = guess_place(bounds[i], leaves[i]->count, words[i]);

		slots[i] = firsts[i] =
		    leaf_slots(leaves[i]) + (MAX(guess, WINDOW / 2) - WINDOW / 2);
		lasts[i] = leaf_slots(leaves[i]) + leaves[i]->count - 1;
	}
	for (unsigned step = WINDOW / 2; step > 0; step /= 2) {
		for (unsigned i = 0; i < n; i++) {
			const uint16_t *slot = slots[i], *middle = MIN(slot + step, lasts[i]);

			slots[i] = cell_prefix((char *)leaves[i] + *middle) <= probes[i].hash
			    ? middle
			    : slot;
		}
	}
	for (unsigned i = 0; i < n; i++)
		probes[i].verdict = judge(&probes[i], leaves[i], firsts[i], slots[i]);
}
