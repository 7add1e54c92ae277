/* slab/tree/transfer.c: entries and edits for peers and files. The decoders accept any bytes. */
#include "base/long_copy.h"
#include "slab/tree/state.h"

static ALWAYS_INLINE bool
take_number(struct slice *from, uint32_t *n)
{
	uint64_t number = 0;

	for (size_t i = 0; i < VARINT_MAX && i < from->len; i++) {
		const unsigned char byte = (unsigned char)from->ptr[i];

		number |= (uint64_t)(byte & 0x7f) << (7 * i);
		if (byte < 0x80) {
			*n = (uint32_t)number;
			slice_advance(from, i + 1);
			return number <= UINT32_MAX;
		}
	}
	return false;
}

static bool
take_bytes(struct slice *from, uint32_t n, struct slice *bytes)
{
	if (from->len < n)
		return false;
	*bytes = slice_of(from->ptr, n);
	slice_advance(from, n);
	return true;
}

/* ---------------------------------------------------------------- entries */

bool
structure_take_entry(struct slice *entries, struct slice *key, struct slice *value)
{
	struct slice rest = *entries;
	uint32_t head, value_len = 0;

	if (!take_number(&rest, &head) || ((head & 1) && !take_number(&rest, &value_len)) ||
	    !take_bytes(&rest, head / 2, key) || !take_bytes(&rest, value_len, value))
		return false;
	*entries = rest;
	return true;
}

/* Most are too short to be worth a call. */
static ALWAYS_INLINE char *
put_bytes(char *to, struct slice bytes)
{
	if (bytes.len > 32)
		return long_copy(to, bytes);
	bytes_copy_32(to, bytes.ptr, bytes.len);
	return to + bytes.len;
}

void
structure_encode_entry(struct buffer *to, struct slice prefix, struct slice key, struct slice value)
{
	char *at = buffer_extend(to, ENTRY_HEAD_MAX + prefix.len + key.len + value.len);

	if (at == NULL)
		return;
	at = entry_put_head(at, (uint32_t)(prefix.len + key.len), (uint32_t)value.len);
	at = put_bytes(put_bytes(put_bytes(at, prefix), key), value);
	to->len = (size_t)(at - to->data);
}

uint32_t
structure_export(struct structure *s, uint32_t rank, size_t bytes, struct buffer *to)
{
	const size_t begin = to->len;
	uint32_t n = 0;

	for (; rank + n < s->count && to->len - begin < bytes; n++) {
		const struct slice key = structure_key(s, rank + n),
				   value = structure_value(s, rank + n);

		structure_encode_entry(to, SLICE_LITERAL(""), key, value);
		if (to->failed)
			break;
	}
	return n;
}

void
structure_import(struct structure *s, struct slice entries)
{
	struct slice key, value;

	while (entries.len > 0 && !structure_has_failed(s)) {
		if (structure_take_entry(&entries, &key, &value))
			structure_insert(s, s->count, SLICE_LITERAL(""), key, value);
		else
			s->failure = STRUCTURE_INVALID;
	}
}

/* ---------------------------------------------------------------- edits */

struct edit {
	unsigned kind; /* enum edit_kind */
	uint32_t rank;
	uint32_t span; /* the entries that it removes or changes */
	struct slice key, value;
};

/* EDITS is not empty. */
static bool
take_edit(struct slice *edits, struct edit *e)
{
	uint32_t len;

	*e = (struct edit){.kind = (unsigned char)edits->ptr[0]};
	slice_advance(edits, 1);
	if (!take_number(edits, &e->rank))
		return false;
	switch (e->kind) {
	case EDIT_INSERT:
		return structure_take_entry(edits, &e->key, &e->value);
	case EDIT_REMOVE:
		return take_number(edits, &e->span);
	case EDIT_VALUE:
		e->span = 1;
		return take_number(edits, &len) && take_bytes(edits, len, &e->value);
	default:
		return e->kind == EDIT_TREE;
	}
}

/* Cuts E down to the first COUNT entries. False if nothing is left of it. */
static bool
clip(struct edit *e, uint32_t count)
{
	if (e->rank >= count)
		return e->kind == EDIT_TREE;
	if (e->span > count - e->rank)
		e->span = count - e->rank;
	return true;
}

static void
make_edit(struct structure *s, const struct edit *e)
{
	if (e->rank > s->count || e->span > s->count - e->rank)
		s->failure = STRUCTURE_INVALID;
	else if (e->kind == EDIT_INSERT)
		structure_insert(s, e->rank, SLICE_LITERAL(""), e->key, e->value);
	else if (e->kind == EDIT_REMOVE)
		structure_remove(s, e->rank, e->span);
	else if (e->kind == EDIT_VALUE)
		structure_set_value(s, e->rank, e->value);
	else
		structure_grow(s);
}

/* Prefetches for the removals that EDITS begin with, and returns their number. Each rank is
 * corrected by the removals before it, which have not been made yet. */
static unsigned
fetch_removals(struct structure *s, struct slice edits)
{
	uint32_t ranks[STRUCTURE_AHEAD_MAX] = {0};
	unsigned n = 0;
	struct edit e;

	while (n < STRUCTURE_AHEAD_MAX && edits.len > 0 && edits.ptr[0] == EDIT_REMOVE &&
	    take_edit(&edits, &e) && e.span == 1 && (uint64_t)e.rank + n < s->count) {
		uint32_t before = 0;

		for (unsigned i = 0; i < n; i++)
			before += ranks[i] <= e.rank;
		ranks[n++] = e.rank + before;
	}
	if (n > 1)
		tree_fetch_ranks(&s->state->tree, ranks, n);
	return n;
}

static void
make_edits(struct structure *s, struct slice edits, bool is_part)
{
	unsigned fetched = 0;
	struct edit e;

	while (edits.len > 0 && !structure_has_failed(s)) {
		if (fetched == 0 && structure_has_nodes(s) && s->state->tree.head.depth > 1)
			fetched = fetch_removals(s, edits);
		fetched -= fetched > 0;
		if (!take_edit(&edits, &e))
			s->failure = STRUCTURE_INVALID;
		else if (!is_part || clip(&e, s->count))
			make_edit(s, &e);
	}
}

void
structure_apply(struct structure *s, struct slice edits)
{
	make_edits(s, edits, false);
}

void
structure_apply_part(struct structure *s, struct slice edits)
{
	make_edits(s, edits, true);
}

static void
add_edit_head(struct buffer *to, enum edit_kind kind, uint32_t rank)
{
	char head[1 + VARINT_MAX] = {(char)kind};

	buffer_append(to, slice_of(head, (size_t)(varint_put(head + 1, rank) - head)));
}

/* The thread's own state may belong to the edit that is being observed. */
void
structure_view_edits(struct store *st, const struct store_view *view, struct buffer *to)
{
	struct structure_state state = {0};
	struct structure s = {.store = st, .state = &state};
	struct tree *t = &state.tree;

	ASSERT(structure_view_is_tree(view));
	if (item_is_tree(view->item))
		state_begin_tree(&s, item_tree(view->item));
	else
		form_load_dense(&s, view->type, item_stored(view->item));
	add_edit_head(to, EDIT_TREE, 0);
	if (!scratch_reserve_entry(t, t->head.longest))
		to->failed = true;
	for (uint32_t rank = 0; rank < s.count && !to->failed; rank++) {
		add_edit_head(to, EDIT_INSERT, rank);
		(void)structure_export(&s, rank, 1, to);
	}
	state_trim(&state, 0);
}

uint32_t
structure_edits_shift(struct slice edits, uint32_t count)
{
	struct edit e;

	while (edits.len > 0 && take_edit(&edits, &e))
		if (clip(&e, count))
			count =
			    count + (e.kind == EDIT_INSERT) - (e.kind == EDIT_REMOVE ? e.span : 0);
	return count;
}
