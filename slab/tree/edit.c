/* slab/tree/edit.c: reads and edits an open structure or a draft, in either form.
 *
 * An edit is encoded first, and then made from those bytes. So its arguments may point into the
 * structure, and observers get exactly what was done.
 */
#include "slab/tree/state.h"

#define EDIT_HEAD_MAX (1 + VARINT_MAX + ENTRY_HEAD_MAX)

/* Room for a type's own bytes in an entry whose data has the largest size. */
#define ENTRY_ALLOWANCE 64u

/* ---------------------------------------------------------------- reading */

static ALWAYS_INLINE struct entry
entry_of(struct structure *s, uint32_t rank)
{
	static const char zeros[1 + 2 * ENTRY_ALLOWANCE] = {1}; /* a head that is not a stub's */

	if (unlikely(rank >= s->count)) {
		/* Imported entries need not have the layout that their type expects. */
		if (!structure_has_failed(s))
			s->failure = STRUCTURE_INVALID;
		return (struct entry){zeros + 1, ENTRY_ALLOWANCE, ENTRY_ALLOWANCE};
	}
	return s->is_tree ? tree_entry(&s->state->tree, rank)
			  : packed_entry(&s->state->packed, rank);
}

struct slice
structure_key(struct structure *s, uint32_t rank)
{
	const struct entry e = entry_of(s, rank);

	structure_spend(s, EFFORT_ENTRY + e.key_len / EFFORT_BYTES);
	if (s->is_tree && cell_is_stub(e))
		return blob_key(&s->state->tree, e);
	return slice_of(e.body, e.key_len);
}

struct slice
structure_value(struct structure *s, uint32_t rank)
{
	const struct entry e = entry_of(s, rank);

	structure_spend(s, EFFORT_ENTRY + e.value_len / EFFORT_BYTES);
	if (s->is_tree && cell_is_stub(e))
		return blob_value(&s->state->tree, e);
	return slice_of(e.body + e.key_len, e.value_len);
}

/* Only the lengths are valid. */
static ALWAYS_INLINE struct entry
lengths_of(struct structure *s, uint32_t rank)
{
	const struct entry e = entry_of(s, rank);
	struct stub stub;

	if (!s->is_tree || !cell_is_stub(e))
		return e;
	stub = stub_of(s->store, e);
	return (struct entry){NULL, stub.key_len, stub.value_len};
}

size_t
structure_value_len(struct structure *s, uint32_t rank)
{
	return lengths_of(s, rank).value_len;
}

bool
structure_find(struct structure *s, struct slice prefix, struct slice key, uint32_t *rank)
{
	const struct sought sought = sought_of(prefix, key);

	structure_spend(s, EFFORT_EDIT);
	if (s->is_tree)
		return tree_find(&s->state->tree, &sought, rank);
	return packed_find(&s->state->packed, &sought, rank);
}

uint64_t
structure_word(struct slice prefix, struct slice key)
{
	return sought_of(prefix, key).word;
}

void
structure_look_ahead(const struct structure *s, const uint64_t *words, unsigned n)
{
	ASSERT(s->is_tree && n <= STRUCTURE_AHEAD_MAX);
	tree_look_ahead(&s->state->tree, words, n);
}

bool
structure_search(struct structure *s, struct slice key, uint32_t *rank)
{
	ASSERT(!s->is_tree);
	structure_spend(s, EFFORT_ENTRY + (uint64_t)s->count * 2);
	return packed_search(&s->state->packed, key, rank);
}

/* ---------------------------------------------------------------- recording */

static char *
put_bytes(char *to, struct slice bytes)
{
	if (bytes.len > 0)
		bytes_copy(to, bytes.ptr, bytes.len);
	return to + bytes.len;
}

/* Writes the start of an edit, and returns room for an entry's head and N more bytes. NULL if S has
 * failed. */
static inline char *
edit_begin(struct structure *s, enum edit_kind kind, uint32_t rank, size_t n)
{
	struct buffer *edits = &s->state->edits;

	if (structure_has_failed(s))
		return NULL;
	ASSERT((s->how & STRUCTURE_WRITE) && rank <= s->count);
	if (!scratch_reserve(edits, EDIT_HEAD_MAX + n)) {
		s->failure = STRUCTURE_NO_MEMORY;
		return NULL;
	}
	structure_spend(s, EFFORT_EDIT + n / EFFORT_BYTES);
	edits->data[edits->len] = (char)kind;
	return varint_put(edits->data + edits->len + 1, rank);
}

/* The edit has been made, and its bytes reach to END. */
static inline void
edit_end(struct structure *s, const char *end)
{
	struct structure_state *state = s->state;

	s->count = s->is_tree ? state->tree.head.count : state->packed.count;
	if (state->tree.is_draft)
		undo_forget(&state->tree);
	else
		state->edits.len = (size_t)(end - state->edits.data);
}

/* ---------------------------------------------------------------- from packed to tree */

static bool
has_packed_room(const struct structure *s, size_t bytes)
{
	return s->tail.len + s->state->packed.len + ENTRY_HEAD_MAX + bytes <=
	    STRUCTURE_PACKED_BYTES;
}

bool
structure_stays_packed(const struct structure *s, size_t bytes)
{
	return !s->is_tree && s->count < STRUCTURE_PACKED_ENTRIES && has_packed_room(s, bytes);
}

/* This is exact, so the entries of a packed structure stay packed in whatever order they are
 * inserted. A copy that became a tree would have the wrong layout for its type. */
static bool
takes_packed(const struct structure *s, size_t key_len, size_t value_len)
{
	char head[ENTRY_HEAD_MAX];
	const char *end = entry_put_head(head, (uint32_t)key_len, (uint32_t)value_len);

	return s->count < STRUCTURE_PACKED_ENTRIES &&
	    s->tail.len + s->state->packed.len + (size_t)(end - head) + key_len + value_len <=
	    STRUCTURE_PACKED_BYTES;
}

/* The packed bytes stay as they are. */
void
structure_grow(struct structure *s)
{
	struct packed *p = &s->state->packed;
	char *end;

	if (s->is_tree)
		return;
	end = edit_begin(s, EDIT_TREE, 0, 0);
	state_begin_tree(s, &(struct tree_head){0});
	if (end == NULL)
		return;
	if (s->state->tree.is_draft && !spare_item_alloc(s))
		s->failure = STRUCTURE_NO_MEMORY;
	packed_index(p, p->count);
	for (uint32_t rank = 0; rank < p->count && !structure_has_failed(s); rank++)
		tree_insert(&s->state->tree, rank, p->bytes + p->offsets[rank]);
	edit_end(s, end);
}

struct slice
structure_unpack(struct structure *s)
{
	const struct slice entries = slice_of(s->state->packed.bytes, s->state->packed.len);

	ASSERT(!s->is_tree);
	structure_remove(s, 0, s->count);
	structure_grow(s);
	return entries;
}

/* ---------------------------------------------------------------- editing */

static bool
accepts(struct structure *s, size_t bytes)
{
	if (structure_has_failed(s))
		return false;
	if (unlikely(bytes > s->store->options.item_size_max + ENTRY_ALLOWANCE))
		s->failure = STRUCTURE_ENTRY_TOO_LARGE;
	return !structure_has_failed(s);
}

void
structure_insert(
    struct structure *s, uint32_t rank, struct slice prefix, struct slice key, struct slice value)
{
	const size_t key_len = prefix.len + key.len, len = key_len + value.len;
	char *entry, *end;

	if (!accepts(s, len))
		return;
	if (unlikely(s->count == STRUCTURE_ENTRIES_MAX))
		s->failure = STRUCTURE_TOO_LARGE;
	if (!s->is_tree && !structure_stays_packed(s, len) && !takes_packed(s, key_len, value.len))
		structure_grow(s);
	if ((entry = edit_begin(s, EDIT_INSERT, rank, len)) == NULL)
		return;
	end = entry_put_head(entry, (uint32_t)key_len, (uint32_t)value.len);
	end = put_bytes(put_bytes(put_bytes(end, prefix), key), value);
	if (s->is_tree)
		tree_insert(&s->state->tree, rank, entry);
	else
		packed_splice(&s->state->packed, rank, 0, slice_of(entry, (size_t)(end - entry)));
	edit_end(s, end);
}

/* Replaces the entry at RANK with one that has VALUE, and is put together at ENTRY. */
static void
replace_entry(struct structure *s, uint32_t rank, struct slice value, char *entry)
{
	const struct slice key = structure_key(s, rank);
	char *end = entry_put_head(entry, (uint32_t)key.len, (uint32_t)value.len);

	end = put_bytes(put_bytes(end, key), value);
	if (!s->is_tree) {
		packed_splice(&s->state->packed, rank, 1, slice_of(entry, (size_t)(end - entry)));
		return;
	}
	/* In this order, a reader of a failed structure still finds the entry. */
	tree_insert(&s->state->tree, rank + 1, entry);
	tree_remove(&s->state->tree, rank, 1);
}

void
structure_set_value(struct structure *s, uint32_t rank, struct slice value)
{
	const struct entry old = lengths_of(s, rank);
	const size_t len = old.key_len + value.len;
	char *to, *end;

	if (!accepts(s, len))
		return;
	if (!s->is_tree && value.len > old.value_len &&
	    !has_packed_room(s, value.len - old.value_len))
		structure_grow(s);
	if ((to = edit_begin(s, EDIT_VALUE, rank, VARINT_MAX + value.len + len)) == NULL)
		return;
	to = varint_put(to, (uint32_t)value.len);
	end = put_bytes(to, value);
	value.ptr = to;
	if (!(s->is_tree ? tree_overwrite(&s->state->tree, rank, value)
			 : packed_overwrite(&s->state->packed, rank, value)))
		replace_entry(s, rank, value, end);
	edit_end(s, end);
}

void
structure_remove(struct structure *s, uint32_t rank, uint32_t n)
{
	char *to = n > 0 ? edit_begin(s, EDIT_REMOVE, rank, 0) : NULL;

	if (to == NULL)
		return;
	ASSERT(n <= s->count - rank);
	structure_spend(s, (uint64_t)n * EFFORT_ENTRY);
	if (s->is_tree)
		tree_remove(&s->state->tree, rank, n);
	else
		packed_splice(&s->state->packed, rank, n, SLICE_LITERAL(""));
	edit_end(s, varint_put(to, n));
}
