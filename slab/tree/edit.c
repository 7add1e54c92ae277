/* slab/tree/edit.c: reads and edits an open structure or a draft, in any form.
 *
 * An edit is encoded first, and then made from those bytes. So its arguments may point into the
 * structure, and observers get exactly what was done.
 */
#include "base/long_copy.h"
#include "slab/moment/hooks.h"
#include "slab/pending.h"
#include "slab/tree/state.h"

#define EDIT_HEAD_MAX (1 + VARINT_MAX + ENTRY_HEAD_MAX)

/* Room for a type's own bytes in an entry whose data has the largest size. */
#define ENTRY_ALLOWANCE 64u

/* ---------------------------------------------------------------- reading */

/* A tree outside the store takes this branch too, so that it costs the other forms nothing. */
static ALWAYS_INLINE bool
is_dense_at(const struct structure *s, uint32_t rank)
{
	return s->form >= FORM_DENSE && rank < s->count;
}

static ALWAYS_INLINE struct outside_tree *
outside(struct structure *s)
{
	return (struct outside_tree *)s;
}

static struct slice
spend_on(struct structure *s, struct slice decoded)
{
	structure_spend(s, 2 * EFFORT_ENTRY + decoded.len / EFFORT_BYTES);
	return decoded;
}

/* Not if is_dense_at. False if the entry must be decoded; it is then number *I of the finger's leaf. */
static ALWAYS_INLINE bool
entry_of(struct structure *s, uint32_t rank, struct entry *e, uint32_t *i)
{
	static const char zeros[2 * ENTRY_ALLOWANCE];
	struct tree *t = &s->state->tree;

	if (unlikely(rank >= s->count)) {
		/* Imported entries need not have the layout that their type expects. */
		if (!structure_has_failed(s))
			s->failure = STRUCTURE_INVALID;
		*e = (struct entry){zeros, ENTRY_ALLOWANCE, ENTRY_ALLOWANCE};
	} else if (!s->is_tree) {
		*e = packed_entry(&s->state->packed, rank);
	} else {
		*i = tree_seek(t, rank);
		if (tree_must_decode(t))
			return false;
		*e = entry_at(leaf_cell(t->leaf, *i));
	}
	return true;
}

struct slice
structure_key(struct structure *s, uint32_t rank)
{
	struct entry e;
	uint32_t i;

	if (is_dense_at(s, rank)) {
		if (s->form == FORM_OUTSIDE)
			return outside(s)->key(outside(s), rank);
		return spend_on(s, dense_key(&s->state->dense, rank));
	}
	if (!entry_of(s, rank, &e, &i))
		return tree_decode_key(&s->state->tree, i);
	structure_spend(s, EFFORT_ENTRY + e.key_len / EFFORT_BYTES);
	return slice_of(e.body, e.key_len);
}

struct slice
structure_value(struct structure *s, uint32_t rank)
{
	struct entry e;
	uint32_t i;

	if (is_dense_at(s, rank)) {
		if (s->form == FORM_OUTSIDE)
			return outside(s)->value(outside(s), rank);
		return spend_on(s, dense_value(&s->state->dense, rank));
	}
	if (!entry_of(s, rank, &e, &i))
		return tree_decode_value(&s->state->tree, i);
	structure_spend(s, EFFORT_ENTRY + e.value_len / EFFORT_BYTES);
	return slice_of(e.body + e.key_len, e.value_len);
}

/* Only the lengths are valid. */
static ALWAYS_INLINE struct entry
lengths_of(struct structure *s, uint32_t rank)
{
	struct entry e;
	uint32_t i;

	if (is_dense_at(s, rank))
		return dense_lengths(&s->state->dense, rank);
	return entry_of(s, rank, &e, &i) ? e : tree_decode_lengths(&s->state->tree, i);
}

size_t
structure_value_len(struct structure *s, uint32_t rank)
{
	if (unlikely(s->form == FORM_OUTSIDE))
		return structure_value(s, rank).len;
	return lengths_of(s, rank).value_len;
}

bool
structure_find(struct structure *s, struct slice prefix, struct slice key, uint32_t *rank)
{
	const struct sought sought = sought_of(prefix, key);

	if (structure_has_nodes(s))
		return tree_find(&s->state->tree, &sought, rank);
	structure_spend(s, EFFORT_EDIT);
	if (s->form == FORM_DENSE)
		return dense_find(&s->state->dense, &sought, rank);
	if (s->form == FORM_OUTSIDE)
		return outside(s)->find(outside(s), prefix, key, rank);
	return packed_find(&s->state->packed, &sought, rank);
}

bool
structure_find_member(struct structure *s, struct slice member, uint32_t *rank)
{
	const uint32_t hash = structure_hash(member), big = htobe32(hash);
	char prefix[STRUCTURE_HASH_PREFIX] = {0};
	struct sought sought = {{prefix, sizeof(prefix)}, member,
	    (uint64_t)hash << 24 | key_word(member.ptr, member.len) >> 8 * sizeof(prefix)};

	memcpy(prefix + 1, &big, sizeof(big));
	if (structure_has_nodes(s))
		return tree_find(&s->state->tree, &sought, rank);
	structure_spend(s, EFFORT_EDIT);
	if (s->form == FORM_DENSE)
		return dense_find_member(&s->state->dense, &sought, rank);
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
	if (structure_has_nodes(s))
		tree_look_ahead(&s->state->tree, words, n);
}

bool
structure_search(struct structure *s, struct slice key, uint32_t *rank)
{
	ASSERT(!s->is_tree);
	structure_spend(s, EFFORT_ENTRY + (uint64_t)s->count * 2);
	if (s->form == FORM_DENSE)
		return dense_search(&s->state->dense, key, rank);
	return packed_search(&s->state->packed, key, rank);
}

/* ---------------------------------------------------------------- recording */

static __attribute__((noinline)) char *
put_long_bytes(char *to, struct slice bytes)
{
	if (!copy_is_short(bytes.len))
		return copy_in_steps(to, bytes);
	bytes_copy(to, bytes.ptr, bytes.len);
	return to + bytes.len;
}

static ALWAYS_INLINE char *
put_bytes(char *to, struct slice bytes)
{
	if (bytes.len > 32)
		return put_long_bytes(to, bytes);
	bytes_copy_32(to, bytes.ptr, bytes.len);
	return to + bytes.len;
}

/* Writes the start of an edit, and returns room for an entry's head and N more bytes. NULL if S has
 * failed. */
static ALWAYS_INLINE char *
edit_begin(struct structure *s, enum edit_kind kind, uint32_t rank, size_t n)
{
	struct buffer *edits = &s->state->edits;
	char *to;

	if (structure_has_failed(s))
		return NULL;
	ASSERT((s->how & STRUCTURE_WRITE) && rank <= s->count);
	if (!scratch_reserve(edits, EDIT_HEAD_MAX + n)) {
		s->failure = STRUCTURE_NO_MEMORY;
		return NULL;
	}
	structure_spend(s, EFFORT_EDIT + n / EFFORT_BYTES);
	to = edits->data + edits->len;
	*to = (char)kind;
	return varint_put(to + 1, rank);
}

/* The edit has been made, and its bytes reach to END. */
static inline void
edit_end(struct structure *s, const char *end)
{
	struct structure_state *state = s->state;

	s->count = structure_has_nodes(s) ? state->tree.head.count : state->packed.count;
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

void
structure_grow(struct structure *s)
{
	char *end;

	if (s->is_tree)
		return;
	if ((end = edit_begin(s, EDIT_TREE, 0, 0)) == NULL) {
		state_begin_tree(s, &(struct tree_head){0});
		return;
	}
	form_grow(s);
	edit_end(s, end);
}

struct slice
structure_unpack(struct structure *s)
{
	const struct slice entries = slice_of(s->state->packed.bytes, s->state->packed.len);

	ASSERT(!s->is_tree);
	if (s->form == FORM_DENSE)
		(void)form_put_plain(&s->state->dense, s->state->packed.bytes);
	else
		packed_detach(&s->state->packed);
	structure_remove(s, 0, s->count);
	structure_grow(s);
	return entries;
}

/* ---------------------------------------------------------------- editing */

static inline void
announce_edit(const struct structure *s, uint32_t rank, uint32_t removed, uint32_t added)
{
	if (store_has_moments(s->store))
		moments_before_edit(s, rank, removed, added);
}

static ALWAYS_INLINE bool
accepts(struct structure *s, size_t bytes)
{
	if (structure_has_failed(s))
		return false;
	if (unlikely(bytes > s->store->options.item_size_common + ENTRY_ALLOWANCE) &&
	    !item_admit_uncommon(s->store, bytes - ENTRY_ALLOWANCE))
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
	end = put_bytes(put_bytes(end, prefix), key);
	if (value.len > 0)
		end = put_bytes(end, value);
	if (s->form == FORM_PLAIN) {
		packed_splice(&s->state->packed, rank, 0, slice_of(entry, (size_t)(end - entry)));
	} else if (structure_has_nodes(s) || !form_insert(s, rank, entry)) {
		announce_edit(s, rank, 0, 1);
		tree_insert(&s->state->tree, rank, entry);
	}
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

/* Writes an EDIT_VALUE, with room for N more bytes. Returns the copy of VALUE; its PTR is NULL if S
 * has failed. */
static ALWAYS_INLINE struct slice
begin_value(struct structure *s, uint32_t rank, struct slice value, size_t n)
{
	char *to = edit_begin(s, EDIT_VALUE, rank, VARINT_MAX + value.len + n);

	if (to != NULL)
		(void)put_bytes(to = varint_put(to, (uint32_t)value.len), value);
	return slice_of(to, value.len);
}

/* The most common write to a dense tree needs no test of any limit. */
static inline bool
overwrites_dense(struct structure *s, uint32_t rank, struct slice value)
{
	if (!s->is_tree || s->type != STORE_HASH || value.len > SHORT_MAX || rank >= s->count)
		return false;
	value = begin_value(s, rank, value, 0);
	if (value.ptr == NULL || !dense_overwrite(&s->state->dense, rank, value))
		return false;
	edit_end(s, value.ptr + value.len);
	return true;
}

static ALWAYS_INLINE void
set_value(struct structure *s, uint32_t rank, struct slice value)
{
	const struct entry old = lengths_of(s, rank);
	const size_t len = old.key_len + value.len;
	struct buffer *edits = &s->state->edits;
	char *end;

	if (!accepts(s, len))
		return;
	if (!s->is_tree && value.len > old.value_len &&
	    !has_packed_room(s, value.len - old.value_len))
		structure_grow(s);
	if ((value = begin_value(s, rank, value, len)).ptr == NULL)
		return;
	end = edits->data + (value.ptr + value.len - edits->data);
	announce_edit(s, rank, 0, 0);
	if ((s->form != FORM_DENSE || !form_set_value(s, rank, value)) &&
	    !(s->is_tree ? tree_overwrite(&s->state->tree, rank, value)
			 : packed_overwrite(&s->state->packed, rank, value)))
		replace_entry(s, rank, value, end);
	edit_end(s, end);
}

void
structure_set_value(struct structure *s, uint32_t rank, struct slice value)
{
	if (s->form != FORM_DENSE || !overwrites_dense(s, rank, value))
		set_value(s, rank, value);
}

void
structure_remove(struct structure *s, uint32_t rank, uint32_t n)
{
	char *to = n > 0 ? edit_begin(s, EDIT_REMOVE, rank, 0) : NULL;

	if (to == NULL)
		return;
	ASSERT(n <= s->count - rank);
	if (n > 1)
		structure_spend(s, (uint64_t)n * EFFORT_ENTRY);
	s->state->removed = n;
	if (s->form == FORM_PLAIN) {
		packed_splice(&s->state->packed, rank, n, SLICE_LITERAL(""));
	} else if (structure_has_nodes(s) || !form_remove(s, rank, n)) {
		announce_edit(s, rank, n, 0);
		tree_remove(&s->state->tree, rank, n);
	}
	edit_end(s, varint_put(to, n));
}
