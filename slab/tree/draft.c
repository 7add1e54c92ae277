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
	char names[];   /* the key, then the tail */
};

struct structure *
structure_draft_new(struct store *st, const struct store_key *key, struct slice tail,
    enum store_type type, bool is_tree)
{
	struct draft *d = calloc(1, sizeof(*d) + key->len + tail.len);
	struct structure *s;

	if (d == NULL)
		return NULL;
	s = &d->structure;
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

/* Gives DRAFT its last form and an item for that. False if it has failed. */
static bool
finish(struct structure *draft)
{
	if (structure_has_failed(draft) || !form_settle(draft))
		return false;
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

/* Copies the item under KEY to DRAFT if it is a dense tree with SEQNO. */
static bool
copy_dense(struct structure *draft, const struct store_key *key, uint64_t seqno)
{
	struct store_entry entry;
	bool is_dense;

	if (!dense_reserve_window(&draft->state->dense)) {
		draft->failure = STRUCTURE_NO_MEMORY;
		return false;
	}
	store_enter(draft->store, key, &entry);
	is_dense = is_dense_tree(&entry, seqno);
	if (is_dense) {
		form_load_dense(draft, entry.view.type, item_stored(entry.view.item));
		dense_detach(&draft->state->dense);
	}
	store_leave(&entry);
	return is_dense;
}

/* The draft gets all the memory that it needs before the item is deleted. */
bool
structure_draft_take(struct structure *draft, const struct store_key *key, uint64_t seqno)
{
	struct store_entry entry;
	bool is_copied, taken;

	ASSERT(draft->is_tree && draft->count == 0 && !structure_has_failed(draft));
	is_copied = copy_dense(draft, key, seqno);
	if (!is_copied)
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
