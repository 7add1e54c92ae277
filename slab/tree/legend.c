/* slab/tree/legend.c: see legend.h. */
#include "slab/tree/legend.h"

#define MESSAGE_KEY_MIN 8           /* the first byte of a stream's other keys is lower */
#define PLAIN_MARK      VALUE_WORDS /* no coded message begins with this byte */

/* Returns its size. */
static uint32_t
put_cell(char *cell, struct slice key, size_t marks, struct slice value)
{
	char *to = entry_put_head(cell, (uint32_t)key.len, (uint32_t)(marks + value.len));

	bytes_copy(to, key.ptr, key.len);
	memset(to + key.len, PLAIN_MARK, marks);
	bytes_copy(to + key.len + marks, value.ptr, value.len);
	return (uint32_t)((size_t)(to - cell) + key.len + marks + value.len);
}

/* ---------------------------------------------------------------- coding */

static bool
choose_integer(struct entry e, struct coding *c)
{
	int64_t n;

	if (e.value_len > 0 || !integer_parse(slice_of(e.body, e.key_len), &n))
		return false;
	if (n >= SLOT_INTEGER_MIN && n < SLOT_INTEGER_MIN + (int64_t)SLOT_IMMEDIATE) {
		c->slot = SLOT_IMMEDIATE + (uint32_t)(n - SLOT_INTEGER_MIN);
		return true;
	}
	integer_store(c->cell, n);
	c->size = integer_size(n);
	c->slot = (c->size - 1) * SLOT_TAG;
	return true;
}

static bool
choose_names(struct entry e, struct coding *c)
{
	struct coded value;

	if (e.key_len == 0 || (unsigned char)e.body[0] < MESSAGE_KEY_MIN)
		return false;
	code_message(&value, slice_of(e.body + e.key_len, e.value_len), &c->names);
	if (c->names.len == 0 || sizeof(c->names.len) + c->names.len > LEGEND_MAX)
		return false;
	c->names.bytes[c->names.len] = 0;
	c->size = put_cell(c->cell, slice_of(e.body, e.key_len), 0, value.bytes);
	return true;
}

void
legend_choose(const struct tree *t, struct entry e, struct coding *c)
{
	c->legend_size = c->slot = c->size = c->names.len = 0;
	if (t->owner->type == STORE_LIST ? choose_integer(e, c) : choose_names(e, c))
		c->legend_size = (uint32_t)sizeof(c->names.len) + (c->names.len + 1u) / 2 * 2;
}

const char *
legend_escape(const struct tree *t, const char *encoded, char room[CODED_MAX])
{
	const struct entry e = entry_at(encoded);

	if (leaf_legend(t->store, t->leaf)->len == 0 || e.value_len == 0)
		return encoded;
	(void)put_cell(
	    room, slice_of(e.body, e.key_len), 1, slice_of(e.body + e.key_len, e.value_len));
	return room;
}

/* ---------------------------------------------------------------- decoding */

/* The bytes of the integer I of N, as code_key has them. They may lie in ROOM. */
static inline struct slice
integer_bytes(const struct store *st, struct node *n, uint32_t i, char room[INTEGER_SIZE])
{
	const int64_t small = (int64_t)leaf_slots(n)[i] - SLOT_IMMEDIATE + SLOT_INTEGER_MIN;

	if (leaf_slots(n)[i] < SLOT_IMMEDIATE)
		return leaf_bytes(st, n, i);
	integer_store(room, small);
	return slice_of(room, integer_size(small));
}

static inline struct slice
decode_key(struct tree *t, uint32_t i)
{
	char room[INTEGER_SIZE];
	struct entry cell;

	if (slot_is_integer(leaf_slots(t->leaf)[i]))
		return integer_format(integer_bytes(t->store, t->leaf, i, room), t->digits);
	cell = entry_at(leaf_cell(t->leaf, i));
	return cell_is_excerpt(cell) ? blob_key(t, cell) : slice_of(cell.body, cell.key_len);
}

static inline struct slice
decode_value(struct tree *t, uint32_t i)
{
	struct entry cell;
	const char *value;

	if (slot_is_integer(leaf_slots(t->leaf)[i]))
		return SLICE_LITERAL("");
	cell = entry_at(leaf_cell(t->leaf, i));
	value = cell.body + cell.key_len;
	if (cell_is_excerpt(cell))
		return blob_value(t, cell);
	if (legend_size(t->leaf) == 0 || cell.value_len == 0 ||
	    leaf_legend(t->store, t->leaf)->len == 0)
		return slice_of(value, cell.value_len);
	if (value[0] == PLAIN_MARK)
		return slice_of(value + 1, cell.value_len - 1);
	structure_spend(t->owner, EFFORT_EDIT);
	return cell_decode_value((struct dense_cell){.value = value, .value_head = VALUE_WORDS},
	    leaf_legend(t->store, t->leaf), t->message);
}

static inline struct slice
spend_on(struct tree *t, struct slice decoded)
{
	structure_spend(t->owner, EFFORT_ENTRY + decoded.len / EFFORT_BYTES);
	return decoded;
}

struct slice
tree_decode_key(struct tree *t, uint32_t i)
{
	return spend_on(t, decode_key(t, i));
}

struct slice
tree_decode_value(struct tree *t, uint32_t i)
{
	return spend_on(t, decode_value(t, i));
}

bool
legend_may_have(struct tree *t, uint32_t i, struct slice key, const struct coded *coded)
{
	char room[INTEGER_SIZE];
	struct entry cell;

	if (slot_is_integer(leaf_slots(t->leaf)[i]))
		return coded->head % (1u << CELL_KEY_SHIFT) == CELL_INTEGER &&
		    slice_equal(integer_bytes(t->store, t->leaf, i, room), coded->bytes);
	cell = entry_at(leaf_cell(t->leaf, i));
	if (cell_is_excerpt(cell))
		return excerpt_of(t->store, cell).key_len == key.len;
	return slice_equal(slice_of(cell.body, cell.key_len), key);
}

/* What the caller has read stays valid. */
struct entry
tree_decode_lengths(struct tree *t, uint32_t i)
{
	struct tree copy;
	struct excerpt excerpt;

	if (leaf_has_excerpt(t->leaf, i)) {
		excerpt = excerpt_of(t->store, entry_at(leaf_cell(t->leaf, i)));
		return (struct entry){NULL, excerpt.key_len, excerpt.value_len};
	}
	copy.store = t->store;
	copy.owner = t->owner;
	copy.leaf = t->leaf;
	return (struct entry){NULL, (uint32_t)tree_decode_key(&copy, i).len,
	    (uint32_t)tree_decode_value(&copy, i).len};
}
