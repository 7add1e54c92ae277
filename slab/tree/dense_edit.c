/* slab/tree/dense_edit.c: edits dense structures in their window. */
#include <stdlib.h>

#include "slab/tree/dense.h"

#define INTEGERS_MAX  512u /* in a structure whose cells have one width */
#define MESSAGE_FIRST 8u /* the key of a stream's message begins with this byte, or a higher one */

/* A block with more bytes is split even if it has few cells, since its mark then costs little. */
#define BLOCK_BYTES 320u
#define BLOCK_CELLS 4u

/* Beyond these limits, nodes take little more memory than Redis' forms do, and are faster. */
static const struct limits {
	uint32_t direct;     /* entries */
	uint32_t key, value; /* bytes */
	uint32_t bytes;
	uint32_t block; /* cells */
} limits[STORE_TYPES] = {
    [STORE_HASH] = {512, HASH_PREFIX + 64, 64, 56 << 10, 16},
    [STORE_SET_TYPE] = {128, HASH_PREFIX + 64, 64, 16 << 10, 24},
    [STORE_ZSET] = {128, HASH_PREFIX + 64, 64, 16 << 10, 16},
    [STORE_LIST] = {4096, 24, 24, 16 << 10, 64},
    [STORE_STREAM] = {1024, SHORT_MAX, SHORT_MAX, 16 << 10, 24},
    [STORE_EXPIRING_HASH] = {0, 0, 0, 0, 24},
};

uint32_t
dense_direct_max(enum store_type type)
{
	return type == STORE_SET_TYPE ? INTEGERS_MAX : limits[type].direct;
}

bool
dense_is_outgrown(enum store_type type, uint32_t rank, struct slice key)
{
	int64_t n;

	if (rank < limits[type].direct)
		return false;
	slice_advance(&key, HASH_PREFIX);
	return rank >= dense_direct_max(type) || !integer_parse(key, &n);
}

/* ---------------------------------------------------------------- the window */

bool
dense_reserve_window(struct dense *d)
{
	return likely(d->window != NULL) || (d->window = malloc(DENSE_WINDOW)) != NULL;
}

static ALWAYS_INLINE void
widen(struct dense *d, uint32_t from, uint32_t to)
{
	if (d->low == d->high && d->shift == 0)
		d->low = d->high = from;
	if (from < d->low) {
		memcpy(d->window + from, d->source + from, d->low - from);
		d->low = from;
	}
	if (to > d->high) {
		memcpy(d->window + d->high, dense_bytes(d, d->high), to - d->high);
		d->high = to;
	}
}

void
dense_widen(struct dense *d, uint32_t from, uint32_t to)
{
	widen(d, from, to);
}

void
dense_detach(struct dense *d)
{
	dense_widen(d, 0, d->len);
	d->source = d->window;
}

/* Replaces the bytes from FROM to TO, which begin in d->block, with room for N. */
static char *
splice(struct dense *d, uint32_t from, uint32_t to, uint32_t n)
{
	const uint32_t growth = n - (to - from);

	ASSERT(d->len + growth <= DENSE_WINDOW);
	widen(d, from, to);
	if (growth == 0)
		return d->window + from;
	if (d->high > to)
		memmove(d->window + from + n, d->window + to, d->high - to);
	d->high += growth;
	d->shift += growth;
	d->len += growth;
	d->known = 0;
	d->is_reshaped = true;
	return d->window + from;
}

/* ---------------------------------------------------------------- marks */

/* The block BLOCK has gained so many CELLS and BYTES, modulo 2^32. */
static void
shift_marks(struct dense *d, uint32_t block, uint32_t cells, uint32_t bytes)
{
	for (uint32_t i = block + 1; i <= d->block_count; i++) {
		d->marks[i].cell = (uint16_t)(d->marks[i].cell + cells);
		d->marks[i].offset = (uint16_t)(d->marks[i].offset + bytes);
	}
}

/* A list is not searched by key. */
static void
note_word(struct dense *d, uint32_t block)
{
	struct split_key key;

	if (d->type == STORE_LIST)
		return;
	cell_key(cell_at(dense_bytes(d, d->marks[block].offset)), &key);
	d->marks[block].word =
	    (uint32_t)(sought_of(slice_of(key.prefix, key.prefix_len), key.rest).word >> 32);
}

/* Lets a new block begin at CELL. */
static void
split(struct dense *d, uint32_t cell)
{
	const uint32_t offset = dense_offset(d, cell), block = d->block + 1;

	ASSERT(d->block_count < DENSE_BLOCKS_MAX);
	memmove(d->marks + block + 1, d->marks + block,
	    (++d->block_count - block) * sizeof(d->marks[0]));
	d->marks[block] = (struct dense_mark){(uint16_t)cell, (uint16_t)offset, 0};
	note_word(d, block);
}

/* Whether the cells between two marks, taken TIMES, are too many for one block. */
static bool
is_long(const struct dense *d, struct dense_mark from, struct dense_mark to, uint32_t times)
{
	const uint32_t cells = times * (uint32_t)(to.cell - from.cell);

	return cells > limits[d->type].block ||
	    (cells > BLOCK_CELLS && times * (uint32_t)(to.offset - from.offset) > BLOCK_BYTES);
}

/* Removes the marks from FIRST to LAST that begin or end an empty block, or lie between two blocks that
 * would make half a block. */
static void
join_blocks(struct dense *d, uint32_t first, uint32_t last)
{
	uint32_t kept = first > 0 ? first : 1, i = kept;

	for (; i <= last && i < d->block_count; i++) {
		const struct dense_mark before = d->marks[kept - 1], after = d->marks[i + 1];

		if (before.cell < d->marks[i].cell && d->marks[i].cell < after.cell &&
		    is_long(d, before, after, 2))
			d->marks[kept++] = d->marks[i];
	}
	if (kept == i)
		return;
	memmove(d->marks + kept, d->marks + i, (d->block_count + 1 - i) * sizeof(d->marks[0]));
	d->block_count -= i - kept;
	d->block = d->known = d->offsets[0] = 0;
}

/* ---------------------------------------------------------------- cells */

/* The cells from FIRST on have moved by CHANGE, modulo 2^32. Compilers vectorize the inner loop. */
static void
renumber(struct dense *d, uint32_t first, uint32_t change)
{
	const int16_t least = (int16_t)(first * LINK_CELL);
	const uint16_t step = (uint16_t)(change * LINK_CELL);
	uint16_t *link = d->links, *const end = link + d->link_count;

	for (; end - link >= 8; link += 8)
		for (unsigned i = 0; i < 8; i++)
			link[i] = (uint16_t)(link[i] + ((int16_t)link[i] >= least ? step : 0));
	for (; link < end; link++)
		*link = (uint16_t)(*link + ((int16_t)*link >= least ? step : 0));
}

static inline uint32_t
coded_size(const struct coded *c, unsigned shift)
{
	char head[1 + VARINT_MAX];

	return (uint32_t)(head_put(head, c->head, shift) - head) + (uint32_t)c->bytes.len;
}

static inline char *
coded_put(char *to, const struct coded *c, unsigned shift)
{
	to = head_put(to, c->head, shift);
	if (c->bytes.len > 0)
		bytes_copy(to, c->bytes.ptr, c->bytes.len);
	return to + c->bytes.len;
}

/* Makes room for a new CELL of SIZE bytes. */
static char *
open_cell(struct dense *d, uint32_t cell, uint32_t size)
{
	const uint32_t offset = dense_offset(d, cell);
	char *to = splice(d, offset, offset, size);

	shift_marks(d, d->block, 1, size);
	if (cell < d->cells++)
		renumber(d, cell, 1);
	return to;
}

/* Blocks stay full while cells are added at either end. */
static void
add_cell(struct dense *d, uint32_t cell, const struct coded *key, const struct coded *value)
{
	const uint32_t value_size =
	    key->head & CELL_HAS_VALUE ? coded_size(value, CELL_VALUE_SHIFT) : 0;
	char *to = coded_put(
	    open_cell(d, cell, coded_size(key, CELL_KEY_SHIFT) + value_size), key, CELL_KEY_SHIFT);
	const uint32_t first = d->marks[d->block].cell, end = d->marks[d->block + 1].cell;

	if (value_size > 0)
		(void)coded_put(to, value, CELL_VALUE_SHIFT);
	if (cell == first && cell > 0)
		note_word(d, d->block);
	if (d->is_tree && is_long(d, d->marks[d->block], d->marks[d->block + 1], 1))
		split(d, cell == 0 ? 1 : cell + 1 == d->cells ? cell : (first + end) / 2);
}

/* No link leads to these cells. */
static void
remove_cells(struct dense *d, uint32_t cell, uint32_t n)
{
	const uint32_t to = dense_offset(d, cell + n), from = dense_offset(d, cell);
	const uint32_t first = d->block;
	uint32_t block = first;

	(void)splice(d, from, to, 0);
	for (; d->marks[block + 1].cell < cell + n; block++)
		d->marks[block + 1] = (struct dense_mark){(uint16_t)cell, (uint16_t)from, 0};
	shift_marks(d, block, 0 - n, from - to);
	d->cells -= n;
	renumber(d, cell, 0 - n);
	if (d->cells == 0)
		d->width = 0;
	join_blocks(d, first, block + 1);
	for (block = first > 0 ? first : 1; block < d->block_count && d->marks[block].cell <= cell;
	     block++)
		if (d->marks[block].cell == cell)
			note_word(d, block);
}

static void
code_value_of(struct dense *d, struct coded *c, struct slice value)
{
	if (d->type == STORE_ZSET)
		code_score(c, value);
	else
		code_value(c, value);
}

static void
code_entry(struct dense *d, struct entry e, struct coded *key, struct coded *value)
{
	const struct slice bytes = slice_of(e.body + e.key_len, e.value_len);

	code_key(key, slice_of(e.body, e.key_len));
	key->head |= e.value_len > 0 ? CELL_HAS_VALUE : 0;
	if (d->type == STORE_STREAM && d->is_tree && e.key_len > 0 &&
	    (unsigned char)e.body[0] >= MESSAGE_FIRST)
		code_message(value, bytes, &d->names);
	else
		code_value_of(d, value, bytes);
}

/* Whether D may grow by a cell for such a key and value, with a mark, a link and field names. */
static bool
has_room(struct dense *d, size_t key_len, size_t value_len)
{
	const struct limits *l = &limits[d->type];
	size_t size;

	dense_measure(d);
	size = d->size + ENTRY_HEAD_MAX + key_len + value_len + sizeof(struct dense_mark);
	return !d->is_tree ||
	    (key_len <= l->key && value_len <= l->value && key_len + value_len <= SHORT_MAX &&
		size <= l->bytes && size <= d->most && d->block_count + 1 < DENSE_BLOCKS_MAX);
}

/* ---------------------------------------------------------------- integers of one width */

/* Gives each integer WIDTH bytes, or a cell with a head if that is 0. */
static void
change_width(struct dense *d, uint32_t width)
{
	const uint32_t count = d->cells, old = d->width, plain_len = d->plain_len;
	char integers[INTEGERS_MAX * INTEGER_SIZE];
	struct coded key;

	dense_detach(d);
	ASSERT(d->len <= sizeof(integers));
	memcpy(integers, d->window, d->len);
	dense_begin(d, d->type, d->is_tree);
	d->width = width;
	for (uint32_t i = 0; i < count; i++) {
		const int64_t n = integer_load(slice_of(integers + (size_t)i * old, old));

		integer_store(key.room, n);
		key.bytes = slice_of(key.room, integer_size(n));
		key.head = integer_size(n) << CELL_KEY_SHIFT | CELL_INTEGER |
		    (d->is_tree ? CELL_HASHED : 0);
		if (width != 0)
			memcpy(open_cell(d, i, width), key.room, width);
		else
			add_cell(d, i, &key, NULL);
	}
	d->direct = count;
	d->plain_len = plain_len;
}

/* One width lets a packed list reach its last element at once. It must not cost much memory. */
static bool
suits_list(const struct dense *d, size_t size)
{
	return d->type == STORE_LIST && !d->is_tree &&
	    (d->cells == 0 || (size + 1 >= d->width && size <= d->width + 1));
}

static bool
keeps_width(const struct dense *d, const struct coded *key)
{
	return (d->width != 0 || d->cells == 0) &&
	    (d->type == STORE_SET_TYPE || suits_list(d, key->bytes.len)) &&
	    d->cells < INTEGERS_MAX &&
	    key->head % (1u << CELL_KEY_SHIFT) == (CELL_INTEGER | (d->is_tree ? CELL_HASHED : 0));
}

static void
add_integer(struct dense *d, uint32_t rank, const struct coded *key)
{
	if (key->bytes.len > d->width)
		change_width(d, (uint32_t)key->bytes.len);
	memcpy(open_cell(d, rank, d->width), key->room, d->width);
	d->direct++;
}

/* ---------------------------------------------------------------- links */

static bool
link_yields(struct dense *d, uint32_t link, struct entry e)
{
	struct dense_entry own;

	if (link / LINK_CELL >= d->direct ||
	    !(dense_cell(d, link / LINK_CELL).key_head & CELL_HASHED))
		return false;
	dense_follow(d, link, &own);
	return own.key.prefix_len + own.key.rest.len == e.key_len &&
	    memcmp(own.key.prefix, e.body, own.key.prefix_len) == 0 &&
	    memcmp(own.key.rest.ptr, e.body + own.key.prefix_len, own.key.rest.len) == 0 &&
	    slice_equal(own.value, slice_of(e.body + e.key_len, e.value_len));
}

/* A link that yields E, or LINK_OWN. Most often its member has just been written. */
static uint32_t
link_for(struct dense *d, struct entry e)
{
	const uint32_t skipped = 1 + sizeof(uint64_t);
	const enum link_kind kind = d->type == STORE_HASH ? LINK_ORDER : LINK_SCORE;
	struct slice member = SLICE_LITERAL("");
	char prefix[HASH_PREFIX] = {0};
	struct sought sought;
	uint32_t hash, cell;

	if (d->type == STORE_HASH && e.key_len == 1 && e.value_len == sizeof(hash))
		memcpy(&hash, e.body + 1, sizeof(hash));
	else if (d->type == STORE_ZSET && e.key_len >= skipped && e.body[0] == 1)
		hash = htobe32(
		    structure_hash(member = slice_of(e.body + skipped, e.key_len - skipped)));
	else
		return LINK_OWN;
	if (link_yields(d, d->hint * LINK_CELL + kind, e))
		return d->hint * LINK_CELL + kind;
	memcpy(prefix + 1, &hash, sizeof(hash));
	sought = sought_of(slice_of(prefix, sizeof(prefix)), member);
	(void)dense_find(d, &sought, &cell);
	return link_yields(d, cell * LINK_CELL + kind, e) ? cell * LINK_CELL + kind : LINK_OWN;
}

static void
add_link(struct dense *d, uint32_t i, uint32_t link)
{
	memmove(d->links + i + 1, d->links + i, (d->link_count++ - i) * sizeof(d->links[0]));
	d->links[i] = (uint16_t)link;
	d->is_reshaped = true;
}

/* Gives the entry of link I a cell of its own. This may exceed the limits, so that a removal needs
 * no nodes: the link's entry is usually removed next. */
static bool
copy_link(struct dense *d, uint32_t i)
{
	char plain[ENTRY_HEAD_MAX + SHORT_MAX + DIGITS_MAX];
	struct dense_entry e;
	struct coded key, value;

	if (d->links[i] % LINK_CELL == LINK_OWN)
		return true;
	if (d->len + sizeof(plain) > DENSE_WINDOW || d->block_count + 1 >= DENSE_BLOCKS_MAX)
		return false;
	dense_follow(d, d->links[i], &e);
	(void)dense_entry_put(&e, plain);
	code_entry(d, entry_at(plain), &key, &value);
	d->links[i] = (uint16_t)(d->cells * LINK_CELL + LINK_OWN);
	add_cell(d, d->cells, &key, &value);
	return true;
}

/* Does so for the links from FIRST on that lead to the N direct cells from CELL on. */
static bool
copy_links_to(struct dense *d, uint32_t cell, uint32_t n, uint32_t first)
{
	for (uint32_t i = first; i < d->link_count; i++)
		if (unlikely(d->links[i] - cell * LINK_CELL < n * LINK_CELL) && !copy_link(d, i))
			return false;
	return true;
}

static void
remove_links(struct dense *d, uint32_t first, uint32_t n)
{
	for (uint32_t i = first + n; i-- > first;)
		if (d->links[i] % LINK_CELL == LINK_OWN)
			remove_cells(d, d->links[i] / LINK_CELL, 1);
	d->link_count -= n;
	memmove(
	    d->links + first, d->links + first + n, (d->link_count - first) * sizeof(d->links[0]));
	d->is_reshaped = true;
}

/* ---------------------------------------------------------------- edits */

/* The bytes of the N entries from RANK on in the plain encoding; 0 in a tree. */
static uint32_t
plain_size(struct dense *d, uint32_t rank, uint32_t n)
{
	struct dense_entry e;
	uint32_t size = 0;

	for (uint32_t i = 0; i < n && !d->is_tree; i++) {
		dense_entry(d, rank + i, &e);
		size += dense_entry_size(&e);
	}
	return size;
}

static bool
insert_cell(struct dense *d, uint32_t rank, struct entry e)
{
	const bool is_direct = rank <= d->direct;
	struct coded key, value;

	code_entry(d, e, &key, &value);
	if (keeps_width(d, &key)) {
		add_integer(d, rank, &key);
		return true;
	}
	if (d->is_tree && is_direct && d->direct >= limits[d->type].direct)
		return false;
	if (d->width != 0)
		change_width(d, 0);
	d->hint = is_direct ? rank : d->cells;
	add_cell(d, d->hint, &key, &value);
	if (is_direct)
		d->direct++;
	else
		add_link(d, rank - d->direct, d->hint * LINK_CELL + LINK_OWN);
	return true;
}

bool
dense_insert(struct dense *d, uint32_t rank, struct entry e)
{
	const uint32_t link = d->is_tree && rank >= d->direct ? link_for(d, e) : LINK_OWN;
	char head[ENTRY_HEAD_MAX];

	if ((link != LINK_OWN || rank > d->direct) && d->link_count == DENSE_LINKS_MAX)
		return false;
	if (link != LINK_OWN) {
		add_link(d, rank - d->direct, link);
		return true;
	}
	d->plain_len +=
	    (uint32_t)(entry_put_head(head, e.key_len, e.value_len) - head) + entry_len(e);
	return has_room(d, e.key_len, e.value_len) && insert_cell(d, rank, e);
}

/* VALUE is empty if its head is 0. */
static void
replace_value(struct dense *d, uint32_t cell, const struct coded *value)
{
	const uint32_t offset = dense_offset(d, cell),
		       size = value->head != 0 ? coded_size(value, CELL_VALUE_SHIFT) : 0;
	const char *at = dense_bytes(d, offset);
	const struct dense_cell c = cell_at(at);
	const uint32_t from = offset + (uint32_t)(c.key - at) + (uint32_t)cell_key_bytes(c).len;
	const uint32_t end = offset + (uint32_t)(cell_end(c) - at);
	char *to;

	dense_widen(d, offset, end);
	to = splice(d, from, end, size);
	d->window[offset] = (char)((d->window[offset] & ~1) | (size > 0 ? 1 : 0));
	if (size > 0)
		(void)coded_put(to, value, CELL_VALUE_SHIFT);
	if (size != end - from)
		shift_marks(d, d->block, 0, size - (end - from));
}

static_assert(CELL_HAS_VALUE == 1, "replace_value");

bool
dense_set_value(struct dense *d, uint32_t rank, struct slice value)
{
	const bool is_direct = rank < d->direct;
	uint32_t before;
	struct coded coded;

	if (!has_room(d, 0, value.len))
		return false;
	if (d->width != 0)
		change_width(d, 0);
	if (is_direct ? d->type == STORE_ZSET && !copy_links_to(d, rank, 1, 0)
		      : !copy_link(d, rank - d->direct))
		return false;
	before = plain_size(d, rank, 1);
	d->hint = is_direct ? rank : d->links[rank - d->direct] / LINK_CELL;
	code_value_of(d, &coded, value);
	replace_value(d, d->hint, &coded);
	d->plain_len += plain_size(d, rank, 1) - before;
	return true;
}

bool
dense_overwrite(struct dense *d, uint32_t rank, struct slice value)
{
	struct coded coded;
	struct dense_cell c;
	uint32_t offset;
	const char *at;

	if (rank >= d->direct || value.len == 0)
		return false;
	code_value(&coded, value);
	offset = dense_offset(d, rank);
	c = cell_at(at = dense_bytes(d, offset));
	if (c.value_head != coded.head || !dense_reserve_window(d))
		return false;
	widen(d, offset, offset + (uint32_t)(cell_end(c) - at));
	bytes_copy(d->window + offset + (c.value - at), coded.bytes.ptr, coded.bytes.len);
	return true;
}

bool
dense_remove(struct dense *d, uint32_t rank, uint32_t n)
{
	const uint32_t direct = rank >= d->direct ? 0 : n < d->direct - rank ? n : d->direct - rank;

	if (direct > 0 && !copy_links_to(d, rank, direct, n - direct))
		return false;
	d->plain_len -= plain_size(d, rank, n);
	if (n > direct)
		remove_links(d, rank + direct - d->direct, n - direct);
	if (direct > 0) {
		remove_cells(d, rank, direct);
		d->direct -= direct;
	}
	return true;
}

void
dense_grow(struct dense *d)
{
	const uint32_t block = limits[d->type].block;

	dense_detach(d);
	if (d->width != 0)
		change_width(d, 0);
	d->is_tree = true;
	for (uint32_t cell = block; cell < d->cells; cell += block)
		split(d, cell);
}

int
dense_saving(enum store_type type, struct entry e)
{
	const struct slice value = slice_of(e.body + e.key_len, e.value_len);
	int saving =
	    -(e.key_len >= 0xff >> CELL_KEY_SHIFT) - (e.value_len >= 0xff >> CELL_VALUE_SHIFT);
	struct coded score;
	int64_t n;

	if (integer_parse(slice_of(e.body, e.key_len), &n))
		saving = (int)(e.key_len - integer_size(n)) + (type == STORE_SET_TYPE);
	if (type == STORE_ZSET) {
		code_score(&score, value);
		return saving + (int)(value.len - score.bytes.len);
	}
	return saving + (integer_parse(value, &n) ? (int)(value.len - integer_size(n)) : 0);
}
