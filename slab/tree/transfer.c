/* slab/tree/transfer.c: entries and edits for peers and files. The decoders accept any bytes. */
#include <sys/param.h>

#include "base/long_copy.h"
#include "slab/tree/state.h"

#define EFFORT_COPIED 4u  /* of an entry that is copied with its neighbours */
#define LEAF_COPY_MIN 32u /* fewer entries are not worth a copy of their whole leaf */
#define KEYS_AT_ONCE  64u /* are decoded between two tests of a limit in bytes */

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

static void
export_entry(struct structure *s, uint32_t rank, struct buffer *to)
{
	struct dense_entry e;
	char *at;

	if (s->form != FORM_DENSE) {
		const struct slice key = structure_key(s, rank);

		structure_encode_entry(to, SLICE_LITERAL(""), key, structure_value(s, rank));
		return;
	}
	dense_entry(&s->state->dense, rank, &e);
	if ((at = buffer_extend(to, dense_entry_size(&e))) != NULL)
		structure_spend(s,
		    2 * (uint64_t)EFFORT_ENTRY +
			(size_t)(dense_entry_put(&e, at) - at) / EFFORT_BYTES);
}

/* Whether RANK is entry *I of the finger's leaf, and the cells there are encoded entries. */
static inline bool
has_plain_leaf(struct structure *s, uint32_t rank, uint32_t *i)
{
	if (!structure_has_nodes(s))
		return false;
	*i = tree_seek(&s->state->tree, rank);
	return !tree_must_decode(&s->state->tree);
}

/* Appends the cells of LEAF from FIRST on, until TO has LEN bytes or more. Returns how many. */
static uint32_t
export_cells(struct structure *s, struct node *leaf, uint32_t first, size_t len, struct buffer *to)
{
	char *const begin = buffer_extend(to, leaf->used), *at = begin;
	uint32_t i = first;

	if (begin == NULL)
		return 0;
	to->len -= leaf->used;
	for (; i < leaf->count && to->len + (size_t)(at - begin) < len; i++) {
		const char *cell = leaf_cell(leaf, i);
		const struct entry e = entry_at(cell);
		const size_t size = (size_t)(e.body - cell) + entry_len(e);

		bytes_copy(at, cell, size);
		at += size;
	}
	to->len += (size_t)(at - begin);
	structure_spend(s, (i - first) * EFFORT_ENTRY + (size_t)(at - begin) / EFFORT_BYTES);
	return i - first;
}

uint32_t
structure_export(struct structure *s, uint32_t rank, size_t bytes, struct buffer *to)
{
	const size_t len = bytes < SIZE_MAX - to->len ? to->len + bytes : SIZE_MAX;
	struct packed *p = &s->state->packed;
	uint32_t next = rank, i;

	if (s->form == FORM_PLAIN && rank == 0 && p->len <= bytes) {
		buffer_append(to, slice_of(packed_entries(p), p->len));
		structure_spend(s, EFFORT_ENTRY + p->len / EFFORT_BYTES);
		return to->failed ? 0 : s->count;
	}
	while (next < s->count && to->len < len && !to->failed) {
		if (has_plain_leaf(s, next, &i)) {
			next += export_cells(s, s->state->tree.leaf, i, len, to);
		} else {
			export_entry(s, next, to);
			next += !to->failed;
		}
	}
	return next - rank;
}

/* The place of ENTRY in a copy that has the bytes of FROM at OFFSET. */
static inline struct structure_place
place_of(const char *entry, const char *from, uint32_t offset)
{
	const struct entry e = entry_at(entry);

	return (struct structure_place){offset + (uint32_t)(e.body - from), e.key_len, e.value_len};
}

/* Copies all bytes of CELLS, which has the N entries at OFFSETS from BASE. */
static inline void
copy_cells(struct slice cells, const char *base, const uint16_t *offsets, uint32_t n,
    struct buffer *to, struct structure_place *places)
{
	const uint32_t begin = (uint32_t)to->len;

	buffer_append(to, cells);
	for (uint32_t i = 0; i < n; i++)
		places[i] = place_of(base + offsets[i], cells.ptr, begin);
}

/* Decodes up to N direct cells from RANK on, as far as they have only a key. Returns how many. */
static uint32_t
copy_keys(struct structure *s, uint32_t rank, uint32_t n, struct buffer *to,
    struct structure_place *places)
{
	struct dense *d = &s->state->dense;
	const uint32_t first = rank, end = MIN(rank + MIN(n, KEYS_AT_ONCE), d->direct);
	uint32_t offset = rank < end ? dense_offset(d, rank) : 0;

	for (; rank < end && scratch_reserve(to, HASH_PREFIX + SHORT_MAX); rank++, places++) {
		const char *const at = dense_bytes(d, offset);
		const struct dense_cell c = dense_cell_at(d, at);
		char *const key = to->data + to->len;

		if ((c.key_head & CELL_HAS_VALUE) || cell_key_bytes(c).len > SHORT_MAX)
			break;
		*places = (struct structure_place){(uint32_t)to->len, cell_put_key(c, key), 0};
		to->len += places->key_len;
		offset += (uint32_t)(cell_end(c) - at);
	}
	structure_spend(s, (uint64_t)(rank - first) * EFFORT_ENTRY);
	return rank - first;
}

/* Copies at least one entry from RANK on, and at most N. Returns how many. */
static uint32_t
copy_some(struct structure *s, uint32_t rank, uint32_t n, struct buffer *to,
    struct structure_place *places)
{
	struct packed *p = &s->state->packed;
	const size_t begin = to->len;
	uint32_t i;

	if (s->form == FORM_PLAIN) {
		const char *base = packed_entries(p);

		if (rank + n > p->known)
			packed_index(p, rank + n);
		copy_cells(slice_of(base + p->offsets[rank],
			       (size_t)(p->offsets[rank + n] - p->offsets[rank])),
		    base, p->offsets + rank, n, to, places);
		return n;
	}
	if (n >= LEAF_COPY_MIN && has_plain_leaf(s, rank, &i)) {
		struct node *leaf = s->state->tree.leaf;
		const char *base = (const char *)leaf;

		n = n < leaf->count - i ? n : leaf->count - i;
		copy_cells(slice_of(base + leaf->heap, leaf_size(s->store, leaf) - leaf->heap),
		    base, leaf_slots(leaf) + i, n, to, places);
		return n;
	}
	if (s->form == FORM_DENSE && (i = copy_keys(s, rank, n, to, places)) > 0)
		return i;
	export_entry(s, rank, to);
	if (!to->failed)
		*places = place_of(to->data + begin, to->data, 0);
	return 1;
}

uint32_t
structure_copy(struct structure *s, uint32_t rank, uint32_t n, size_t bytes, struct buffer *to,
    struct structure_place *places)
{
	uint32_t done = 0;

	ASSERT(to->len == 0 && rank <= s->count && n <= s->count - rank);
	while (done < n && to->len < bytes && !to->failed)
		done += copy_some(s, rank + done, n - done, to, places + done);
	structure_spend(s, (uint64_t)done * EFFORT_COPIED + to->len / EFFORT_BYTES);
	return to->failed ? 0 : done;
}

void
structure_import(struct structure *s, struct slice entries)
{
	const bool is_draft = s->state->tree.is_draft;
	struct slice key, value;

	if (is_draft)
		draft_expect(s, entries);
	while (entries.len > 0 && !structure_has_failed(s)) {
		if (is_draft && draft_append(s, &entries))
			continue;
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
