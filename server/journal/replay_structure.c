/* server/journal/replay_structure.c: replays the records of structures. See replay.h.
 *
 * Edits apply only to the state that they were made on, which its sequence number identifies. A tree
 * that arrives in slices is a draft until its last entry, so no key ever has a part of one. */
#include "server/journal/replay.h"

static struct structure_stamp
stamp_of(const struct replay *r, const struct logfile_record *record)
{
	return (struct structure_stamp){.exptime = journal_store_time(r->journal, record->expiry),
	    .ms = record->ms,
	    .marks = record->marks & STORE_COPY,
	    .seqno = record->seqno,
	    .origin = STORE_FROM_DISK};
}

/* A value that is too short yields a wrong tail, which the store refuses. */
static struct slice
take_tail(const struct logfile_record *record, struct slice *value)
{
	const size_t len = key_name_parse(record->key).tail_len;
	const struct slice tail = slice_of(value->ptr, len <= value->len ? len : 0);

	slice_advance(value, tail.len);
	return tail;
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
	if (entry.found) {
		const struct item_record item = item_record_of(r->store, key, &entry.view);

		item_record_append_tail(&item, &r->tail);
	}
	store_leave(&entry);
	return seqno;
}

/* ---------------------------------------------------------------- trees in slices */

static bool
has_draft(const struct replay *r, const struct store_key *key)
{
	return r->draft != NULL &&
	    slice_equal(
		slice_of(key->data, key->len), slice_of(r->draft->key->data, r->draft->key->len));
}

static void
end_draft(struct replay *r)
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
		end_draft(r);
}

/* A tree that earlier records have built needs no second copy. Two copies might not fit. */
static void
begin_slice(struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	if (record->flags == 0) {
		end_draft(r);
		r->is_copying = look_up(r, key) != record->seqno;
	} else if (!has_draft(r, key) || r->is_amid_slice || r->draft->count != record->flags ||
	    r->stamp.seqno != record->seqno) {
		end_draft(r);
	}
	r->stamp = stamp_of(r, record);
	r->is_amid_slice = r->is_copying;
}

/* False if the tree cannot be kept. */
static bool
end_slice(struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	struct slice entries = buffer_bytes(&r->slice.bytes);
	enum structure_result result;

	r->is_amid_slice = false;
	if (r->draft == NULL)
		r->draft = structure_draft_new(
		    r->store, key, take_tail(record, &entries), record->type, true);
	if (r->draft == NULL || r->slice.bytes.failed || r->held.failed)
		return false;
	structure_import(r->draft, entries);
	if (r->draft->count != record->version) {
		structure_apply_part(r->draft, buffer_bytes(&r->held));
		r->held.len = 0;
		return !structure_has_failed(r->draft);
	}
	structure_apply(r->draft, buffer_bytes(&r->held));
	r->draft->stamp = r->stamp;
	result = structure_draft_link(r->draft, NULL, NULL);
	end_draft(r);
	return result == STRUCTURE_OK;
}

static void
add_entries(struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	if (record->offset == 0)
		begin_slice(r, key, record);
	if (r->is_amid_slice && join(&r->slice, key, record) && !end_slice(r, key, record))
		replay_drop(r, key);
}

static void
edit_draft(struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	if (record->version != r->stamp.seqno) {
		end_draft(r);
		return;
	}
	r->stamp = stamp_of(r, record);
	if (r->is_amid_slice)
		buffer_append(&r->held, record->value);
	else
		structure_apply_part(r->draft, record->value);
	if (r->draft != NULL && structure_has_failed(r->draft))
		replay_drop(r, key);
}

/* ---------------------------------------------------------------- linked structures */

/* Applies a PUT or EDITS. Unless IS_NEW, look_up has found the item that it builds on. */
static void
change(
    struct replay *r, const struct store_key *key, const struct logfile_record *record, bool is_new)
{
	struct slice value = record->value;
	const struct slice tail = is_new ? take_tail(record, &value) : buffer_bytes(&r->tail);
	const unsigned how = STRUCTURE_WRITE | (is_new ? STRUCTURE_REPLACE : 0);
	enum structure_result result;
	struct structure s;

	structure_init(&s, r->store, key, tail, record->type);
	do {
		if ((result = structure_open(&s, how)) != STRUCTURE_OK)
			break;
		if (!is_new && s.seqno != record->version)
			s.failure = STRUCTURE_INVALID;
		else if (record->kind == LOGFILE_PUT)
			structure_import(&s, value);
		else
			structure_apply(&s, value);
		/* The types lay out a tree differently. */
		if (record->kind == LOGFILE_PUT && s.is_tree)
			s.failure = STRUCTURE_INVALID;
		s.stamp = stamp_of(r, record);
	} while ((result = structure_close(&s)) == STRUCTURE_AGAIN);
	structure_fini(&s);
	if (result != STRUCTURE_OK)
		replay_drop(r, key);
	else if (record->kind == LOGFILE_PUT && record->warmth > 0)
		store_warm(r->store, key, (uint8_t)(STORE_COLD + record->warmth));
}

/* Behind a gap, an item that the edits do not fit has the last acknowledged state, and stays. */
static void
apply_whole(struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	uint64_t seqno;

	if (record->kind == LOGFILE_PUT || record->version == 0) {
		replay_abandon_tree(r, key);
		change(r, key, record, true);
		return;
	}
	if (is_copying(r, key))
		edit_draft(r, key, record);
	if ((seqno = look_up(r, key)) == record->version)
		change(r, key, record, false);
	else if (seqno != 0 && !r->has_gap)
		(void)store_delete(r->store, key);
}

static void
add_edits(struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	struct logfile_record whole = *record;

	if (!join(&r->edits, key, record))
		return;
	whole.value = buffer_bytes(&r->edits.bytes);
	if (r->edits.bytes.failed)
		replay_drop(r, key);
	else
		apply_whole(r, key, &whole);
	buffer_fini(&r->edits.bytes);
}

/* Without the source, the key is a miss until the saver's copy. A durable log always has that. */
static void
move_tree(struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	struct slice name = record->value;
	struct structure *draft =
	    structure_draft_new(r->store, key, take_tail(record, &name), record->type, true);
	bool moved = false;

	replay_abandon_tree(r, key);
	if (draft != NULL && !structure_has_failed(draft) && name.len > 0 &&
	    name.len <= STORE_KEY_MAX) {
		const struct store_key source = store_key(r->store, name.ptr, name.len);

		draft->stamp = stamp_of(r, record);
		moved = structure_draft_take(draft, &source, record->version) &&
		    structure_draft_link(draft, NULL, NULL) == STRUCTURE_OK;
	}
	structure_draft_free(&draft);
	if (!moved && r->journal->options.durable)
		replay_postpone(r, key);
	else if (!moved)
		replay_drop(r, key);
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
		apply_whole(r, key, record);
	} else {
		replay_abandon_tree(r, key);
		(void)store_delete(r->store, key);
	}
}

void
replay_structure_fini(struct replay *r)
{
	end_draft(r);
	buffer_fini(&r->edits.bytes);
	buffer_fini(&r->tail);
}
