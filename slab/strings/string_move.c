/* slab/strings/string_move.c: see string_move.h. */
#include "slab/strings/string_move.h"

#include "base/progress.h"
#include "slab/class.h"
#include "slab/index.h"
#include "slab/ref.h"
#include "slab/strings/concat.h"
#include "slab/strings/seek.h"

static bool
has_string(const struct store_entry *entry, uint64_t seqno, uint32_t size)
{
	return store_entry_has_string(entry) && store_view_seqno(&entry->view) == seqno &&
	    entry->view.size == size;
}

static bool
may_give_pieces(const struct store_entry *entry, const struct store_pending *to)
{
	const struct store *st = entry->store;

	return store_entry_may_patch(entry) && item_is_large(entry->view.item) &&
	    item_is_large(item_at(st, to->ref)) &&
	    ref_slot(st, entry->view.ref) == ref_slot(st, to->ref);
}

/* The page mover leaves the pieces alone until their new owner is linked. */
static void
give_pieces(const struct store_entry *entry, struct store_pending *to)
{
	const struct store *st = entry->store;
	struct aux *aux = item_aux(entry->view.item);

	seek_forget_all(st, entry->view.ref);
	for (uint32_t p = aux->piece; p != 0; p = load_relaxed(&piece_at(st, p)->next)) {
		store_relaxed(&piece_at(st, p)->owner, to->ref);
		progress_add(PIECE_HEADER);
		to->tail = p;
	}
	store_relaxed(&item_aux(item_at(st, to->ref))->piece, aux->piece);
	store_relaxed(&aux->piece, 0u);
	to->written = to->size;
}

/* Leaves ENTRY meanwhile, because the copy may evict. */
static enum store_result
copy_bytes(struct store_entry *entry, uint64_t seqno, struct store_pending *to)
{
	const struct store_entry before = *entry;
	enum store_result result = STORE_NOT_FOUND;
	struct old_value old;

	store_leave(entry);
	if (old_value_take(before.store, before.key, &(struct store_put){0}, &old) == STORE_OK &&
	    old.seqno == seqno && old.view.size == to->size)
		result = old_value_write(before.store, to, &old);
	old_value_release(before.store, &old);
	store_enter_from(before.store, before.key, entry, before.origin);
	return result;
}

enum store_result
string_move(struct store *st, const struct store_key *source, uint64_t seqno,
    enum store_origin origin, struct store_pending *to)
{
	enum store_result result = STORE_OK;
	struct store_entry entry;

	ASSERT(to->ref != 0 && to->written == 0);
	store_enter_from(st, source, &entry, origin);
	if (!has_string(&entry, seqno, to->size))
		result = STORE_NOT_FOUND;
	else if (!index_reserve(st, to->ref))
		result = STORE_NO_MEMORY;
	else if (may_give_pieces(&entry, to))
		give_pieces(&entry, to);
	else
		result = copy_bytes(&entry, seqno, to);
	if (result == STORE_OK && has_string(&entry, seqno, to->size))
		store_entry_delete(&entry);
	store_leave(&entry);
	if (result != STORE_OK)
		store_abort(st, to);
	return result;
}
