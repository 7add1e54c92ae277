/* slab/tree/legend.c: see legend.h. */
#include "slab/tree/legend.h"

#define MESSAGE_KEY_MIN 8           /* the first byte of a stream's other keys is lower */
#define PLAIN_MARK      VALUE_WORDS /* no coded message begins with this byte */

static void
put_cell(char *to, struct slice key, size_t marks, struct slice value)
{
	to = entry_put_head(to, (uint32_t)key.len, (uint32_t)(marks + value.len));
	bytes_copy(to, key.ptr, key.len);
	memset(to + key.len, PLAIN_MARK, marks);
	bytes_copy(to + key.len + marks, value.ptr, value.len);
}

static bool
is_integer(struct entry cell)
{
	return cell.value_len == 0 && cell.key_len - 1 < INTEGER_SIZE;
}

static bool
is_wrapped(struct entry cell)
{
	return cell.key_len == 0 && cell.value_len > 0;
}

/* ---------------------------------------------------------------- coding */

static bool
choose_integer(struct entry e, struct coding *c)
{
	int64_t n;

	if (e.value_len > 0 || !integer_parse(slice_of(e.body, e.key_len), &n))
		return false;
	integer_store(entry_put_head(c->cell, integer_size(n), 0), n);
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
	put_cell(c->cell, slice_of(e.body, e.key_len), 0, value.bytes);
	return true;
}

void
legend_choose(const struct tree *t, struct entry e, struct coding *c)
{
	c->legend_size = c->names.len = 0;
	if (t->owner->type == STORE_LIST ? choose_integer(e, c) : choose_names(e, c))
		c->legend_size = (uint32_t)sizeof(c->names.len) + (c->names.len + 1u) / 2 * 2;
}

const char *
legend_escape(const struct tree *t, const char *encoded, char room[CODED_MAX])
{
	const struct entry e = entry_at(encoded);
	const bool has_names = leaf_legend(t->store, t->leaf)->len > 0;

	if (has_names && e.value_len > 0)
		put_cell(room, slice_of(e.body, e.key_len), 1,
		    slice_of(e.body + e.key_len, e.value_len));
	else if (!has_names && (is_integer(e) || is_wrapped(e)))
		put_cell(room, SLICE_LITERAL(""), 0,
		    slice_of(encoded, (size_t)(e.body - encoded) + entry_len(e)));
	else
		return encoded;
	return room;
}

/* ---------------------------------------------------------------- decoding */

static bool
has_integers(const struct tree *t)
{
	return legend_size(t->leaf) > 0 && leaf_legend(t->store, t->leaf)->len == 0;
}

struct slice
tree_decode_key(struct tree *t, struct entry cell)
{
	if (cell_is_excerpt(cell))
		return blob_key(t, cell);
	if (has_integers(t) && is_integer(cell))
		return cell_member((struct dense_cell){.key = cell.body,
				       .key_head = cell.key_len << CELL_KEY_SHIFT | CELL_INTEGER},
		    t->digits);
	if (has_integers(t) && is_wrapped(cell))
		cell = entry_at(cell.body);
	return slice_of(cell.body, cell.key_len);
}

bool
legend_may_have(struct tree *t, struct entry cell, struct slice key, const struct coded *coded)
{
	if (cell_is_excerpt(cell))
		return excerpt_of(t->store, cell).key_len == key.len;
	if (has_integers(t) && is_integer(cell))
		return coded->head == (cell.key_len << CELL_KEY_SHIFT | CELL_INTEGER) &&
		    memcmp(cell.body, coded->bytes.ptr, cell.key_len) == 0;
	return slice_equal(tree_decode_key(t, cell), key);
}

struct slice
tree_decode_value(struct tree *t, struct entry cell)
{
	const char *value = cell.body + cell.key_len;

	if (cell_is_excerpt(cell))
		return blob_value(t, cell);
	if (legend_size(t->leaf) == 0 || cell.value_len == 0)
		return slice_of(value, cell.value_len);
	if (has_integers(t)) {
		cell = is_wrapped(cell) ? entry_at(cell.body) : cell;
		return slice_of(cell.body + cell.key_len, cell.value_len);
	}
	if (value[0] == PLAIN_MARK)
		return slice_of(value + 1, cell.value_len - 1);
	structure_spend(t->owner, EFFORT_EDIT);
	return cell_decode_value((struct dense_cell){.value = value, .value_head = VALUE_WORDS},
	    leaf_legend(t->store, t->leaf), t->message);
}

/* What the caller has read stays valid. */
struct entry
tree_decode_lengths(struct tree *t, struct entry cell)
{
	struct tree copy;
	struct excerpt excerpt;

	if (cell_is_excerpt(cell)) {
		excerpt = excerpt_of(t->store, cell);
		return (struct entry){NULL, excerpt.key_len, excerpt.value_len};
	}
	copy.store = t->store;
	copy.owner = t->owner;
	copy.leaf = t->leaf;
	return (struct entry){NULL, (uint32_t)tree_decode_key(&copy, cell).len,
	    (uint32_t)tree_decode_value(&copy, cell).len};
}
