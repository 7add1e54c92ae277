/* slab/tree/draft.c: structures that are built outside the index, and linked whole.
 *
 * A draft has its spare item as soon as it has nodes. So a large draft that is given up is
 * freed in slices, like any other large item.
 */
#include <stdlib.h>

#include "slab/compact.h"
#include "slab/flush.h"
#include "slab/index.h"
#include "slab/moment/hooks.h"
#include "slab/queue.h"
#include "slab/quota/slot.h"
#include "slab/tree/state.h"

struct draft {
	struct structure structure;
	struct structure_state state;
	struct store_key key;
	uint32_t pages; /* that do not count against the limit */
	bool is_copy;   /* it has the form that was chosen for its original */
	char names[];   /* the key, then the tail */
};

struct structure *
structure_draft_new(struct store *st, const struct store_key *key, struct slice tail,
    enum store_type type, bool is_tree)
{
	struct draft *d = malloc(sizeof(*d) + key->len + tail.len);
	struct structure *s;

	if (d == NULL)
		return NULL;
	s = &d->structure;
	*s = (struct structure){0};
	d->pages = 0;
	d->is_copy = false;
	state_init(&d->state);
	d->key = store_key(st, memcpy(d->names, key->data, key->len), key->len);
	if (tail.len > 0)
		memcpy(d->names + key->len, tail.ptr, tail.len);
	structure_init(s, st, &d->key, slice_of(d->names + key->len, tail.len), type);
	state_begin(s, &d->state);
	s->how = STRUCTURE_WRITE;
	d->state.tree.is_draft = true;
	if (type == STORE_STRING || type >= STORE_TYPES ||
	    tail.len != key_name_tail_len(slice_of(key->data, key->len)))
		s->failure = STRUCTURE_INVALID;
	if (is_tree)
		structure_grow(s);
	return s;
}

static void
draft_count_pages(struct structure *draft, uint64_t bytes)
{
	struct draft *d = (struct draft *)draft;
	const uint32_t pages = (uint32_t)(bytes >> draft->store->page_shift);

	memory_ceiling_count_draft(draft->store, d->pages, pages);
	d->pages = pages;
}

uint64_t
structure_draft_bytes(const struct structure *draft)
{
	return structure_has_nodes(draft) ? tree_bytes(&draft->state->tree.head) : 0;
}

void
structure_draft_exempt(struct structure *draft)
{
	if (memory_ceiling_covers(draft->store, quota_slot(draft->store, draft->key)))
		draft_count_pages(draft, structure_draft_bytes(draft));
}

void
structure_draft_free(struct structure **draft)
{
	struct structure *s = *draft;

	if (s == NULL)
		return;
	draft_count_pages(s, 0);
	if (structure_has_nodes(s) && s->spare_item != 0)
		tree_give(s, s->spare_item);
	structure_fini(s);
	state_trim(s->state, 0);
	free(s);
	*draft = NULL;
}

/* ---------------------------------------------------------------- appending many entries */

void
draft_expect(struct structure *draft, struct slice entries)
{
	struct slice key, value;

	if (draft->form != FORM_DENSE || !draft->is_tree || draft->count > 0 ||
	    structure_has_failed(draft))
		return;
	for (uint32_t rank = 0; structure_take_entry(&entries, &key, &value); rank++) {
		if (key.len < HASH_PREFIX || key.ptr[0] != 0)
			return;
		if (dense_is_outgrown(draft->type, rank, key)) {
			form_make_nodes(draft);
			return;
		}
	}
}

static uint32_t
size_after(struct slice entries, uint32_t used)
{
	return entry_short_size(slice_of(entries.ptr + used, entries.len - used));
}

/* These three return the bytes that they have taken. */
static uint32_t
append_packed(struct structure *draft, struct slice entries)
{
	struct packed *p = &draft->state->packed;
	uint32_t used = 0, size;

	ASSERT(p->entries == p->bytes);
	while ((size = size_after(entries, used)) > 0 && p->count < STRUCTURE_PACKED_ENTRIES &&
	    draft->tail.len + p->len + used + size <= STRUCTURE_PACKED_BYTES) {
		p->count++;
		used += size;
	}
	memcpy(p->bytes + p->len, entries.ptr, used);
	p->len += used;
	draft->count = p->count;
	return used;
}

/* It stops when the draft gets nodes. */
static uint32_t
append_dense(struct structure *draft, struct slice entries)
{
	uint32_t used = 0, size;

	while ((size = size_after(entries, used)) > 0 && !structure_has_failed(draft) &&
	    form_insert(draft, draft->count, entries.ptr + used)) {
		draft->count += !structure_has_failed(draft);
		used += size;
	}
	undo_forget(&draft->state->tree);
	return used;
}

/* What the last leaf can take once it is full-sized; or a new leaf, if that is less than LEAST. */
static uint32_t
room_at_end(struct tree *t, uint32_t least)
{
	const uint32_t full = t->store->node_size - NODE_HEADER;
	uint32_t load;

	if (t->head.count == 0)
		return full;
	(void)tree_seek(t, t->head.count - 1);
	load = t->leaf->used + t->leaf->count * SLOT_BYTES;
	return load + least <= full ? full - load : full;
}

static uint32_t
append_to_leaf(struct structure *draft, struct slice entries)
{
	struct tree *t = &draft->state->tree;
	const uint32_t room = room_at_end(t, size_after(entries, 0) + SLOT_BYTES);
	uint16_t offsets[NODE_SIZE_MAX / SLOT_BYTES];
	uint32_t count = 0, used = 0, size, at, heap;

	while ((size = size_after(entries, used)) > 0 &&
	    used + size + (count + 1) * SLOT_BYTES <= room) {
		if (size > EXCERPT_ABOVE) {
			const struct entry e = entry_at(entries.ptr + used);

			if (entry_len(e) > EXCERPT_ABOVE && blob_is_wanted(t, e))
				break;
		}
		offsets[count++] = (uint16_t)used;
		used += size;
	}
	if (count == 0 || !tree_open_end(t, used + count * SLOT_BYTES))
		return 0;
	at = t->leaf->count;
	heap = t->leaf->heap - used;
	chunk_write((char *)t->leaf + heap, entries.ptr, used);
	for (uint32_t i = 0; i < count; i++)
		store_relaxed(&leaf_slots(t->leaf)[at + i], (uint16_t)(heap + offsets[i]));
	leaf_set_sizes(t->leaf, at + count, heap, t->leaf->used + used);
	inner_recount(t, at, count);
	draft->count = t->head.count;
	structure_spend(draft, (uint64_t)count * EFFORT_ENTRY);
	return used;
}

/* The cells of a list or a stream may differ from its entries. */
bool
draft_append(struct structure *draft, struct slice *entries)
{
	uint32_t used = 0;

	ASSERT(draft->state->tree.is_draft && !structure_has_failed(draft));
	if (draft->form == FORM_PLAIN) {
		used = append_packed(draft, *entries);
	} else if (draft->form == FORM_DENSE) {
		used = draft->is_tree ? append_dense(draft, *entries) : 0;
	} else if (draft->type != STORE_LIST && draft->type != STORE_STREAM &&
	    draft->count < STRUCTURE_ENTRIES_MAX - NODE_SIZE_MAX) {
		used = append_to_leaf(draft, *entries);
		undo_forget(&draft->state->tree);
	}
	slice_advance(entries, used);
	structure_spend(draft, used / EFFORT_BYTES);
	return used > 0;
}

/* ---------------------------------------------------------------- linking */

/* Gives DRAFT its last form and an item for that. False if it has failed. */
static bool
finish(struct structure *draft)
{
	if (structure_has_failed(draft) || !form_settle(draft))
		return false;
	if (!((struct draft *)draft)->is_copy)
		(void)form_compress(draft);
	if (draft->count > 0 && !spare_item_alloc(draft))
		draft->failure = STRUCTURE_NO_MEMORY;
	return !structure_has_failed(draft);
}

static bool
is_dense_tree(const struct store_entry *entry, uint64_t seqno)
{
	return entry->found && entry->view.version == seqno &&
	    (item_dense_bits(entry->view.item) & DENSE_TREE);
}

/* Gives DRAFT a copy of the structure in VIEW, which has no nodes. */
static void
copy_stored(struct structure *draft, const struct store_view *view)
{
	struct slice stored = item_stored(view->item);
	struct packed *p = &draft->state->packed;

	if (!(dense_bits(stored) & DENSE_MARK)) {
		draft->count = p->count = dense_bits(stored);
		slice_advance(&stored, PACKED_HEADER);
		ASSERT(draft->form == FORM_PLAIN && stored.len <= sizeof(p->bytes));
		memcpy(p->bytes, stored.ptr, p->len = (uint32_t)stored.len);
	} else if (dense_reserve_window(&draft->state->dense)) {
		form_load_dense(draft, view->type, stored);
		dense_detach(&draft->state->dense);
	} else {
		draft->failure = STRUCTURE_NO_MEMORY;
	}
}

bool
structure_draft_copy(struct structure *draft, const struct store_key *key, uint64_t seqno)
{
	struct store_entry entry;
	bool copies;

	ASSERT(draft->count == 0 && !structure_has_failed(draft));
	store_enter(draft->store, key, &entry);
	copies = entry.found && entry.view.version == seqno && entry.view.type != STORE_STRING &&
	    !item_is_large(entry.view.item) &&
	    structure_view_is_tree(&entry.view) == draft->is_tree;
	if (copies)
		copy_stored(draft, &entry.view);
	store_leave(&entry);
	((struct draft *)draft)->is_copy = copies;
	return copies && !structure_has_failed(draft);
}

/* The draft gets all the memory that it needs before the item is deleted. */
bool
structure_draft_take(struct structure *draft, const struct store_key *key, uint64_t seqno)
{
	struct store_entry entry;
	bool is_copied, taken;

	ASSERT(draft->is_tree && draft->count == 0 && !structure_has_failed(draft));
	is_copied = structure_draft_copy(draft, key, seqno);
	if (!is_copied && !structure_has_failed(draft))
		form_make_nodes(draft);
	if (!finish(draft))
		return false;
	if (!index_reserve(draft->store, draft->spare_item)) {
		draft->failure = STRUCTURE_NO_MEMORY;
		return false;
	}
	store_enter_from(draft->store, key, &entry, draft->stamp.origin);
	/* Compaction has made the tree dense meanwhile, which happens once per version. */
	if (!is_copied && is_dense_tree(&entry, seqno)) {
		store_leave(&entry);
		return structure_draft_take(draft, key, seqno);
	}
	taken = entry.found && entry.view.version == seqno &&
	    (is_copied || item_is_tree(entry.view.item));
	if (taken && !is_copied) {
		if (store_has_moments(draft->store))
			moments_before_removal(draft->store, key);
		state_begin_tree(draft, item_tree(entry.view.item));
		tree_give(draft, draft->spare_item);
		store_relaxed(&item_tree(entry.view.item)->root, 0u);
		compact_follow(draft->store, entry.view.ref, draft->spare_item);
		strays_note(draft->store, queue_class(draft->store, entry.view.item),
		    item_at(draft->store, draft->spare_item));
	}
	if (taken)
		store_entry_delete(&entry);
	store_leave(&entry);
	if (!taken)
		structure_remove(draft, 0, draft->count);
	return taken;
}

enum structure_result
structure_draft_link(struct structure *draft, store_guard *guard, void *context)
{
	const uint64_t seqno = draft->stamp.seqno;
	enum structure_result result = STRUCTURE_REFUSED;

	if (!finish(draft))
		return draft->failure;
	store_enter_from(draft->store, draft->key, &draft->entry, draft->stamp.origin);
	if ((seqno == 0 || seqno > store_flushed_key(draft->store, draft->key)) &&
	    (guard == NULL || guard(context, &draft->entry)))
		result = structure_commit(draft, NULL);
	store_leave(&draft->entry);
	ASSERT(result != STRUCTURE_AGAIN);
	return result;
}
