/* slab/tree/dense.c: loads, stores and reads dense structures. */
#include "slab/tree/dense.h"

#include <stdlib.h>
#include <sys/param.h>

#include "slab/item.h"

#define SIGN          ((uint64_t)1 << 63)
#define INDEXED_AHEAD 15u /* cells */

/* ---------------------------------------------------------------- items */

static inline void
reset(struct dense *d, enum store_type type, bool is_tree, const char *source, uint32_t len)
{
	d->is_tree = is_tree;
	d->is_reshaped = false;
	d->type = (uint8_t)type;
	d->source = source;
	d->len = d->low = d->high = len;
	d->hint = d->shift = d->block = d->known = d->offsets[0] = 0;
	d->marks[0] = (struct dense_mark){0};
}

static void
reset_counts(struct dense *d, uint32_t cells)
{
	d->cells = d->direct = cells;
	d->link_count = d->names.len = 0;
	d->block_count = 1;
	d->marks[1] = (struct dense_mark){(uint16_t)cells, (uint16_t)d->len, 0};
}

void
dense_begin(struct dense *d, enum store_type type, bool is_tree)
{
	reset(d, type, is_tree, d->window, 0);
	reset_counts(d, 0);
	d->width = d->plain_len = 0;
	dense_measure(d);
}

static inline const char *
take(const char *from, void *to, size_t n)
{
	if (n > 0)
		memcpy(to, from, n);
	return from + n;
}

static inline void
load_tree(struct dense *d, enum store_type type, const char *stored)
{
	struct dense_head head;

	stored = take(stored, &head, sizeof(head));
	reset(d, type, true, stored, head.len);
	d->cells = head.cells;
	d->direct = head.direct;
	d->block_count = head.blocks;
	d->link_count = head.links;
	d->names.len = head.names;
	d->marks[head.blocks] = (struct dense_mark){head.cells, head.len, 0};
	dense_measure(d);
	stored = take(stored + head.len, d->marks + 1, (head.blocks - 1u) * sizeof(d->marks[0]));
	stored = take(stored, d->links, head.links * sizeof(d->links[0]));
	(void)take(stored, d->names.bytes, head.names);
}

void
dense_load(struct dense *d, enum store_type type, struct slice stored)
{
	const unsigned bits = dense_bits(stored);
	uint16_t head[2];

	d->width = (bits & (DENSE_MARK - 1)) >> DENSE_WIDTH_SHIFT;
	if (bits & DENSE_TREE) {
		load_tree(d, type, stored.ptr);
		return;
	}
	d->size = (uint32_t)stored.len;
	reset(
	    d, type, false, take(stored.ptr, head, sizeof(head)), d->size - (uint32_t)sizeof(head));
	reset_counts(d, bits & DENSE_COUNT);
	d->plain_len = head[1];
}

void
dense_fini(struct dense *d)
{
	free(d->window);
	d->window = NULL;
}

static char *
give(char *to, const void *from, size_t n)
{
	if (n > 0)
		chunk_write(to, from, n);
	return to + n;
}

static char *
store_head(const struct dense *d, char *to)
{
	const uint32_t bits = DENSE_MARK | d->width << DENSE_WIDTH_SHIFT;
	const uint16_t packed[] = {(uint16_t)(bits | d->cells), (uint16_t)d->plain_len};
	const struct dense_head tree = {(uint16_t)(bits | DENSE_TREE), (uint16_t)d->cells,
	    (uint16_t)d->direct, (uint16_t)d->len, (uint16_t)d->block_count,
	    (uint16_t)d->link_count, d->names.len};

	return d->is_tree ? give(to, &tree, sizeof(tree)) : give(to, packed, sizeof(packed));
}

static __attribute__((noinline)) void
store_all(struct dense *d, char *to)
{
	bool moves;

#if defined(TSAN_BUILD)
	if (d->window != NULL)
		dense_detach(d); /* chunk_write has no form for ranges that overlap */
#endif
	to = store_head(d, to);
	moves = to != d->source;
	if (d->high < d->len && (moves || d->shift != 0))
		memmove(to + d->high, dense_bytes(d, d->high), d->len - d->high);
	if (moves)
		(void)give(to, d->source, d->low);
	if (d->low < d->high)
		(void)give(to + d->low, d->window + d->low, d->high - d->low);
	if (!d->is_tree)
		return;
	to = give(to + d->len, d->marks + 1, (d->block_count - 1) * sizeof(d->marks[0]));
	to = give(to, d->links, d->link_count * sizeof(d->links[0]));
	(void)give(to, d->names.bytes, d->names.len);
}

void
dense_store(struct dense *d, char *to)
{
	if (d->is_reshaped || d->source != to + sizeof(struct dense_head) || !d->is_tree)
		store_all(d, to);
	else if (d->low < d->high)
		chunk_write(
		    to + sizeof(struct dense_head) + d->low, d->window + d->low, d->high - d->low);
}

/* ---------------------------------------------------------------- cells */

static void
enter_block(struct dense *d, uint32_t block)
{
	d->block = block;
	d->known = 0;
	d->offsets[0] = d->marks[block].offset;
}

static void
enter_block_of(struct dense *d, uint32_t cell)
{
	uint32_t low = 0, high = d->block_count;

	/* Most edits of a list are at its ends. */
	if (cell >= d->marks[high - 1].cell)
		low = high - 1;
	else if (cell < d->marks[1].cell)
		high = 1;
	while (high - low > 1) {
		const uint32_t middle = (low + high) / 2;

		if (d->marks[middle].cell <= cell)
			low = middle;
		else
			high = middle;
	}
	if (low != d->block)
		enter_block(d, low);
}

/* Finds the offsets in d->block up to its cell I, which is beyond d->known. A reader that has gone
 * from cell to cell is likely to go on, and gets a few more. */
static uint32_t
index_block(struct dense *d, uint32_t i)
{
	const uint32_t last = d->marks[d->block + 1].cell - d->marks[d->block].cell - 1u;
	uint32_t known = d->known, offset = d->offsets[known];
	const uint32_t end = i == known + 1 && i > 1 ? MIN(i + INDEXED_AHEAD, last) : i;

	while (known < end) {
		const char *at = dense_bytes(d, offset);

		offset += (uint32_t)(cell_end(cell_at(at)) - at);
		d->offsets[++known] = (uint16_t)offset;
	}
	d->known = known;
	return d->offsets[i];
}

uint32_t
dense_seek(struct dense *d, uint32_t cell)
{
	if (d->width != 0)
		return cell * d->width;
	if (cell < d->marks[d->block].cell || cell >= d->marks[d->block + 1].cell)
		enter_block_of(d, cell);
	if (cell == d->cells)
		return d->len;
	cell -= d->marks[d->block].cell;
	return cell <= d->known ? d->offsets[cell] : index_block(d, cell);
}

static ALWAYS_INLINE struct dense_cell
cell_of(struct dense *d, uint32_t cell)
{
	return dense_cell_at(d, dense_bytes(d, dense_offset(d, cell)));
}

struct dense_cell
dense_cell(struct dense *d, uint32_t cell)
{
	return cell_of(d, cell);
}

/* ---------------------------------------------------------------- entries */

static inline uint32_t
link_of(const struct dense *d, uint32_t rank)
{
	return rank < d->direct ? rank * LINK_CELL + LINK_OWN : d->links[rank - d->direct];
}

static void
score_key(struct dense *d, struct dense_cell c, struct split_key *key)
{
	char room[SHORT_MAX + DIGITS_MAX];
	const uint64_t bits = score_bits(cell_value(c, &d->names, room));
	const uint64_t order = htobe64(bits > SIGN ? ~bits : bits | SIGN);

	key->prefix[0] = 1;
	memcpy(key->prefix + 1, &order, sizeof(order));
	key->prefix_len = 1 + sizeof(order);
	key->rest = cell_member(c, key->digits);
}

static inline void
link_key(struct dense *d, uint32_t link, struct split_key *key)
{
	if (link % LINK_CELL == LINK_OWN) {
		cell_key(cell_of(d, link / LINK_CELL), key);
	} else if (link % LINK_CELL == LINK_SCORE) {
		score_key(d, dense_cell(d, link / LINK_CELL), key);
	} else {
		key->rest = SLICE_LITERAL("\1");
		key->prefix_len = 0;
	}
}

static inline struct slice
link_value(struct dense *d, uint32_t link, char room[SHORT_MAX + DIGITS_MAX])
{
	uint32_t hash;

	if (link % LINK_CELL == LINK_OWN)
		return cell_value(cell_of(d, link / LINK_CELL), &d->names, room);
	if (link % LINK_CELL == LINK_SCORE)
		return SLICE_LITERAL("");
	d->hint = link / LINK_CELL;
	hash = htobe32(structure_hash(cell_member(dense_cell(d, d->hint), room)));
	return slice_of(memcpy(room, &hash, sizeof(hash)), sizeof(hash));
}

void
dense_follow(struct dense *d, uint32_t link, struct dense_entry *e)
{
	link_key(d, link, &e->key);
	e->value = link_value(d, link, e->room);
}

void
dense_entry(struct dense *d, uint32_t rank, struct dense_entry *e)
{
	dense_follow(d, link_of(d, rank), e);
}

static char *
put_head(const struct dense_entry *e, char *to)
{
	return entry_put_head(
	    to, e->key.prefix_len + (uint32_t)e->key.rest.len, (uint32_t)e->value.len);
}

uint32_t
dense_entry_size(const struct dense_entry *e)
{
	char head[ENTRY_HEAD_MAX];

	return (uint32_t)(put_head(e, head) - head) + e->key.prefix_len +
	    (uint32_t)(e->key.rest.len + e->value.len);
}

static char *
put_key(const struct split_key *key, char *to)
{
	return mempcpy(mempcpy(to, key->prefix, key->prefix_len), key->rest.ptr, key->rest.len);
}

char *
dense_entry_put(const struct dense_entry *e, char *to)
{
	return mempcpy(put_key(&e->key, put_head(e, to)), e->value.ptr, e->value.len);
}

static __attribute__((noinline)) struct entry
decode_lengths(struct dense *d, uint32_t rank)
{
	struct dense_entry e;

	dense_entry(d, rank, &e);
	return (struct entry){
	    NULL, e.key.prefix_len + (uint32_t)e.key.rest.len, (uint32_t)e.value.len};
}

struct entry
dense_lengths(struct dense *d, uint32_t rank)
{
	struct dense_cell c;

	if (rank >= d->direct)
		return decode_lengths(d, rank);
	c = cell_of(d, rank);
	if ((c.key_head & CELL_INTEGER) || c.value_head % (1u << CELL_VALUE_SHIFT) != VALUE_TEXT)
		return decode_lengths(d, rank);
	return (struct entry){NULL,
	    (uint32_t)cell_key_bytes(c).len + (c.key_head & CELL_HASHED ? HASH_PREFIX : 0),
	    (uint32_t)cell_value_bytes(c).len};
}

static __attribute__((noinline)) struct slice
decode_key(struct dense *d, uint32_t rank)
{
	const uint32_t link = link_of(d, rank);
	struct split_key key;

	if (link % LINK_CELL == LINK_OWN) {
		const struct dense_cell c = cell_of(d, link / LINK_CELL);

		if (!(c.key_head & CELL_HASHED))
			return cell_member(c, d->key);
		cell_key(c, &key);
	} else if (link % LINK_CELL == LINK_ORDER) {
		return SLICE_LITERAL("\1");
	} else {
		link_key(d, link, &key);
	}
	return slice_of(d->key, (size_t)(put_key(&key, d->key) - d->key));
}

struct slice
dense_key(struct dense *d, uint32_t rank)
{
	if (rank < d->direct && d->width == 0) {
		const struct dense_cell c = cell_at(dense_bytes(d, dense_offset(d, rank)));

		if (!(c.key_head & (CELL_HASHED | CELL_INTEGER)))
			return cell_key_bytes(c);
	}
	return decode_key(d, rank);
}

struct slice
dense_value(struct dense *d, uint32_t rank)
{
	return link_value(d, link_of(d, rank), d->value);
}

uint32_t
dense_follower(const struct dense *d, uint32_t rank)
{
	for (uint32_t i = 0; i < d->link_count; i++)
		if (d->links[i] / LINK_CELL == rank)
			return d->direct + i;
	return 0;
}

/* ---------------------------------------------------------------- searching */

/* Like key_compare, for the key at RANK. */
static int
compare_rank(struct dense *d, uint32_t rank, const struct sought *sought)
{
	char whole[SHORT_MAX + DIGITS_MAX];
	struct split_key key;
	uint64_t word;

	link_key(d, link_of(d, rank), &key);
	word = sought_of(slice_of(key.prefix, key.prefix_len), key.rest).word;
	if (word != sought->word)
		return word < sought->word ? -1 : 1;
	if (key.prefix_len > 0)
		key.rest = slice_of(whole, (size_t)(put_key(&key, whole) - whole));
	return key_compare_rest(key.rest, sought);
}

static bool
bisect(struct dense *d, const struct sought *sought, uint32_t low, uint32_t high, uint32_t *rank)
{
	while (low < high) {
		const uint32_t middle = (low + high) / 2;
		const int order = compare_rank(d, middle, sought);

		if (order == 0) {
			*rank = middle;
			return true;
		}
		low = order < 0 ? middle + 1 : low;
		high = order < 0 ? high : middle;
	}
	*rank = low;
	return false;
}

/* The last block of direct cells whose first key is not above SOUGHT, or the first block. Unless
 * IS_EXACT, only the marks' words are compared. */
static ALWAYS_INLINE uint32_t
find_block(struct dense *d, const struct sought *sought, bool is_exact)
{
	const uint32_t word = (uint32_t)(sought->word >> 32);
	uint32_t low = 0, high = d->block_count;

	while (high > 1 && d->marks[high - 1].cell >= d->direct)
		high--;
	while (high - low > 1) {
		const uint32_t middle = (low + high) / 2;
		const struct dense_mark *m = &d->marks[middle];

		if (m->word < word ||
		    (m->word == word && (!is_exact || compare_rank(d, m->cell, sought) <= 0)))
			low = middle;
		else
			high = middle;
	}
	return low;
}

/* The first cell of BLOCK that has KEY, or else END. It computes no hash. */
static ALWAYS_INLINE uint32_t
scan(struct dense *d, uint32_t block, uint32_t end, const struct coded *key)
{
	const uint32_t first = d->marks[block].cell, start = d->marks[block].offset;
	const uint32_t stop = d->marks[block + 1].offset, head = key->head | CELL_HAS_VALUE;
	const struct slice bytes = key->bytes;
	uint16_t *offset = d->offsets, *const last = offset + (end - first);
	const char *base, *at;

	enter_block(d, block);
	/* The block must lie in one piece, which it does before the first edit. */
	if (d->low < stop && d->high > start)
		dense_widen(d, start, stop);
	at = first < end ? dense_bytes(d, start) : NULL;
	for (base = at; offset < last; *++offset = (uint16_t)(start + (at - base))) {
		const struct dense_cell c = cell_at(at);

		/* Names that are alike tend to differ at the end. */
		if ((c.key_head | CELL_HAS_VALUE) == head &&
		    (bytes.len == 0 ||
			(c.key[bytes.len - 1] == bytes.ptr[bytes.len - 1] &&
			    memcmp(c.key, bytes.ptr, bytes.len) == 0)))
			break;
		at = cell_end(c);
	}
	d->known = (uint32_t)(offset - d->offsets);
	return first + d->known;
}

/* The offset of the integer with BYTES from FROM to TO, which lie together, or else TO. */
static uint32_t
find_integer(const struct dense *d, uint32_t from, uint32_t to, const char *bytes)
{
	while (from < to) {
		const char *const start = dense_bytes(d, from),
				  *at = memchr(start, bytes[0], to - from);

		if (at == NULL)
			break;
		from += (uint32_t)(at - start) / d->width * d->width;
		if (memcmp(dense_bytes(d, from), bytes, d->width) == 0)
			return from;
		from += d->width;
	}
	return to;
}

/* scan for integers of one width. KEY has all INTEGER_SIZE bytes in its room. */
static uint32_t
scan_integers(const struct dense *d, const struct coded *key)
{
	const uint32_t ends[] = {d->low, d->high, d->len};

	if (!(key->head & CELL_INTEGER) || key->bytes.len > d->width)
		return d->cells;
	for (uint32_t i = 0, offset = 0; i < sizeof(ends) / sizeof(ends[0]); i++)
		if ((offset = find_integer(d, offset, ends[i], key->room)) < ends[i])
			return offset / d->width;
	return d->cells;
}

bool
dense_search(struct dense *d, struct slice key, uint32_t *rank)
{
	struct coded coded;

	ASSERT(!d->is_tree);
	code_key(&coded, key);
	if (d->width != 0)
		*rank = coded.head & CELL_HASHED ? d->cells : scan_integers(d, &coded);
	else
		*rank = scan(d, 0, d->cells, &coded);
	return *rank < d->cells;
}

/* The end of the direct cells in BLOCK. */
static uint32_t
direct_end(const struct dense *d, uint32_t block)
{
	return d->marks[block + 1].cell < d->direct ? d->marks[block + 1].cell : d->direct;
}

/* Whether SOUGHT is not below the key of the first link. Computed keys begin with 1. */
static inline bool
is_among_links(struct dense *d, const struct sought *sought)
{
	return d->link_count > 0 &&
	    (sought->word >> 56 != 0 || d->links[0] % LINK_CELL == LINK_OWN) &&
	    compare_rank(d, d->direct, sought) <= 0;
}

static __attribute__((noinline)) bool
bisect_direct(struct dense *d, const struct sought *sought, uint32_t *rank)
{
	const uint32_t block = find_block(d, sought, true);

	return bisect(d, sought, d->marks[block].cell, direct_end(d, block), rank);
}

/* Hashes are spread evenly, so this takes about four probes, each of which prints an integer. */
static __attribute__((noinline)) bool
interpolate(struct dense *d, const struct sought *sought, uint32_t *rank)
{
	const uint64_t hash = sought->word >> 24;
	uint64_t least = 0, above = (uint64_t)1 << 32;
	uint32_t low = 0, high = d->cells;
	char digits[DIGITS_MAX];

	while (low < high) {
		uint64_t own;

		*rank = low + (uint32_t)((hash - least) * (high - low) / (above - least));
		own = structure_hash(cell_member(cell_of(d, *rank), digits));
		if (own == hash)
			return compare_rank(d, *rank, sought) == 0 ||
			    bisect(d, sought, low, high, rank);
		if (own < hash) {
			low = *rank + 1;
			least = own;
		} else {
			high = *rank;
			above = own;
		}
	}
	*rank = low;
	return false;
}

bool
dense_find_member(struct dense *d, const struct sought *sought, uint32_t *rank)
{
	struct coded member;
	uint32_t block, end;

	if (d->width != 0 && d->is_tree)
		return interpolate(d, sought, rank);
	if (d->width != 0 || is_among_links(d, sought))
		return dense_find(d, sought, rank);
	block = find_block(d, sought, false);
	end = direct_end(d, block);
	code_rest(&member, sought->rest, CELL_HASHED);
	return (*rank = scan(d, block, end, &member)) < end || bisect_direct(d, sought, rank);
}

bool
dense_find(struct dense *d, const struct sought *sought, uint32_t *rank)
{
	if (is_among_links(d, sought))
		return bisect(d, sought, d->direct, dense_count(d), rank);
	/* A reader of a hash's order goes on to the member with that hash. */
	if (sought->rest.len == 0 && d->hint - 1 < d->direct && d->hint < d->direct &&
	    compare_rank(d, d->hint, sought) > 0 && compare_rank(d, d->hint - 1, sought) < 0) {
		*rank = d->hint;
		return false;
	}
	return bisect_direct(d, sought, rank);
}
