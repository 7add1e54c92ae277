/* server/journal/replay_structure.c: replays the records of structures. See replay.h.
 *
 * Edits apply only to the state that they were made on, which its sequence number identifies. A tree
 * that arrives in slices is a draft until its last entry, so no key ever has a part of one. */
#include "server/journal/replay.h"

#include "slab/crew.h"

/* RECORD, whose whole value is BYTES. Only a record that begins an item has the tail of its key. */
static ALWAYS_INLINE struct item_record
item_of(const struct replay *r, const struct store_key *key, const struct logfile_record *record,
    struct slice bytes)
{
	struct item_record item = replay_item_of(r, key, record);

	item.kind = record->kind == LOGFILE_PUT ? ITEM_PACKED
	    : record->kind == LOGFILE_EDITS     ? ITEM_EDITS
						: ITEM_SLICE;
	item.rank = record->kind == LOGFILE_ENTRIES ? record->flags : 0;
	item.base = item.kind == ITEM_EDITS ? record->version : 0;
	item.value = bytes;
	if (item.rank == 0 && item.base == 0)
		item_record_split(&item, record->key, bytes);
	return item;
}

/* Collects the parts of a value. True once RECORD has completed it. */
static bool
join(struct joined *parts, const struct store_key *key, const struct logfile_record *record)
{
	if (record->offset == 0) {
		parts->bytes.len = 0;
		parts->hash = key->hash;
		parts->first = *record;
	}
	if (parts->hash != key->hash || parts->first.seqno != record->seqno ||
	    parts->first.flags != record->flags || parts->first.size != record->size ||
	    (parts->bytes.len != record->offset && !parts->bytes.failed))
		return false;
	buffer_append(&parts->bytes, record->value);
	return record->offset + record->value.len == record->size;
}

/* The sequence number of the item under KEY, or 0. Leaves the key's tail in r->tail. */
static uint64_t
look_up(struct replay *r, const struct store_key *key)
{
	struct store_entry entry;
	uint64_t seqno;

	r->tail.len = 0;
	store_enter_from(r->store, key, &entry, STORE_FROM_DISK);
	seqno = entry.found ? store_view_seqno(&entry.view) : 0;
	if (entry.found && key_name_tail_len(slice_of(key->data, key->len)) > 0) {
		const struct item_record item = item_record_of(r->store, key, &entry.view);

		item_record_append_tail(&item, &r->tail);
	}
	store_leave(&entry);
	return seqno;
}

/* ---------------------------------------------------------------- trees in slices */

void
replay_end_draft(struct replay *r)
{
	structure_draft_free(&r->draft);
	buffer_fini(&r->slice.bytes);
	buffer_fini(&r->held);
	r->is_copying = r->is_amid_slice = false;
}

static bool
is_copying(const struct replay *r, const struct store_key *key)
{
	return r->is_copying && r->slice.hash == key->hash;
}

void
replay_abandon_tree(struct replay *r, const struct store_key *key)
{
	if (is_copying(r, key))
		replay_end_draft(r);
}

/* A tree that earlier records have built needs no second copy. Two copies might not fit. */
static void
begin_slice(struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	if (record->flags == 0) {
		replay_end_draft(r);
		r->is_copying = look_up(r, key) != record->seqno;
	} else if (r->is_amid_slice || !item_draft_is(r->draft, record->key, record->seqno) ||
	    r->draft->count != record->flags) {
		replay_end_draft(r);
	}
	r->tree_begun = (uintptr_t)record->key.ptr;
	r->latest = replay_item_of(r, key, record);
	r->is_amid_slice = r->is_copying;
}

/* False if the tree cannot be kept. */
static bool
end_slice(struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	const struct item_record slice = item_of(r, key, record, buffer_bytes(&r->slice.bytes));
	const struct item_record held = {.kind = ITEM_EDITS,
	    .type = r->latest.type,
	    .base = slice.seqno,
	    .seqno = r->latest.seqno,
	    .value = buffer_bytes(&r->held)};
	bool is_complete, is_stored;

	ASSERT(r->is_copying && r->is_amid_slice);
	r->is_amid_slice = false;
	if (r->slice.bytes.failed || r->held.failed ||
	    item_draft_add(&r->loader, &r->draft, &slice) != ITEM_STORED)
		return false;
	is_complete = r->draft->count == record->version;
	item_draft_edit(r->draft, &held, is_complete);
	r->held.len = 0;
	if (!is_complete)
		return !structure_has_failed(r->draft);
	is_stored = item_draft_store(&r->loader, r->draft, &r->latest) == ITEM_STORED;
	replay_end_draft(r);
	return is_stored;
}

static void
drop_draft(struct replay *r, const struct store_key *key, uint64_t bytes)
{
	crew_exclude();
	r->journal->missing.needs.bytes += bytes;
	replay_drop(r, key);
}

static void
add_entries(struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	const uint64_t drafted = r->draft != NULL ? structure_draft_bytes(r->draft) : 0;

	if (record->offset == 0)
		begin_slice(r, key, record);
	if (r->is_amid_slice && join(&r->slice, key, record) && !end_slice(r, key, record))
		drop_draft(r, key, drafted);
}

static void
edit_draft(struct replay *r, const struct item_record *edits)
{
	ASSERT(r->is_amid_slice || r->draft != NULL);
	if (edits->base != r->latest.seqno) {
		replay_end_draft(r);
		return;
	}
	r->latest = *edits;
	if (r->is_amid_slice)
		buffer_append(&r->held, edits->value);
	else
		item_draft_edit(r->draft, edits, false);
	if (r->draft != NULL && structure_has_failed(r->draft))
		drop_draft(r, edits->key, structure_draft_bytes(r->draft));
}

/* ---------------------------------------------------------------- linked structures */

/* Applies a PUT or EDITS. Behind a gap, an item that the edits do not fit has the last acknowledged
 * state, and stays. */
static void
apply_whole(struct replay *r, const struct store_key *key, const struct logfile_record *record,
    struct slice bytes)
{
	struct item_record item = item_of(r, key, record, bytes);
	uint64_t seqno = 0;

	if (item.base == 0) {
		replay_abandon_tree(r, item.key);
	} else {
		if (is_copying(r, item.key))
			edit_draft(r, &item);
		seqno = look_up(r, item.key);
		item.tail = buffer_bytes(&r->tail);
	}
	if (seqno == item.base && item_load(&r->loader, &item) != ITEM_STORED)
		replay_drop(r, item.key);
	else if (seqno != item.base && seqno != 0 && !r->has_gap)
		(void)store_delete(r->store, item.key);
}

static void
add_edits(struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	if (!join(&r->edits, key, record))
		return;
	if (r->edits.bytes.failed)
		replay_drop(r, key);
	else
		apply_whole(r, key, record, buffer_bytes(&r->edits.bytes));
	buffer_fini(&r->edits.bytes);
}

static void
move_tree(struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	struct item_record item = item_of(r, key, record, record->value);

	replay_abandon_tree(r, key);
	item.base = record->version;
	replay_move(r, &item);
}

void
replay_structure(struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	const bool is_live =
	    record->type < STORE_TYPES && record->seqno > store_flushed_key(r->store, key);

	if (record->kind == LOGFILE_ENTRIES) {
		if (is_live)
			add_entries(r, key, record);
	} else if (is_live && record->kind == LOGFILE_EDITS && record->in_parts) {
		add_edits(r, key, record);
	} else if (is_live && record->kind == LOGFILE_DEFERRED && record->version != 0) {
		move_tree(r, key, record);
	} else if (is_live && !record->in_parts &&
	    (record->kind == LOGFILE_EDITS || record->kind == LOGFILE_PUT)) {
		apply_whole(r, key, record, record->value);
	} else {
		replay_abandon_tree(r, key);
		(void)store_delete(r->store, key);
	}
}

void
replay_structure_fini(struct replay *r)
{
	replay_end_draft(r);
	buffer_fini(&r->edits.bytes);
	buffer_fini(&r->tail);
}
