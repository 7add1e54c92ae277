/* server/journal/replay.c: see replay.h. */
#include "server/journal/replay.h"

#include "server/journal/announce.h"
#include "server/journal/lanes.h"
#include "slab/crew.h"
#include "slab/headroom/overdraft.h"
#include "slab/strings/string_edit.h"

/* The store's clock follows the log's, so that expired items make room. It stays CLOCK_LAG seconds
 * behind, because a touch may have waited in the buffer while its item was due. If memory
 * is short, the store moves it further (slab/headroom/overdraft.h). */
#define CLOCK_LAG 10u

void
replay_init(struct replay *r, struct journal *j, struct lookahead *ahead)
{
	*r = (struct replay){.journal = j,
	    .store = j->store,
	    .loader = {.store = j->store, .origin = STORE_FROM_DISK},
	    .ahead = ahead,
	    .now = store_clock(j->store)};
}

void
replay_end_run(struct replay *r)
{
	lanes_end_run(r);
	store_abort(r->store, &r->observed.pending);
	store_abort(r->store, &r->saved.pending);
	replay_structure_fini(r);
	survivors_end_run(&r->survivors, r->store);
	r->announced = 0;
}

void
replay_fini(struct replay *r)
{
	replay_end_run(r);
	key_list_fini(&r->drops);
}

/* ---------------------------------------------------------------- items */

static inline bool
is_live(const struct replay *r, const struct item_record *item)
{
	return item->seqno > store_flushed_key(r->store, item->key) &&
	    (item->exptime == 0 || item->exptime + (item->ms != 0) > r->now);
}

void
replay_postpone(struct replay *r, const struct store_key *key)
{
	replay_abandon_tree(r, key);
	(void)store_delete(r->store, key);
	crew_exclude();
	key_list_add(r->journal->drops, slice_of(key->data, key->len));
}

/* A value that does not fit still replaces the one before it. */
void
replay_drop(struct replay *r, const struct store_key *key)
{
	crew_exclude();
	missing_add_refused(r->journal, key, r->loader.failure);
	replay_postpone(r, key);
}

/* If the source was in a deleted segment, the key is a miss until the snapshot's copy. */
void
replay_move(struct replay *r, const struct item_record *item)
{
	const enum item_result result = item_load_moved(&r->loader, item);

	if (result == ITEM_NO_MEMORY) {
		replay_drop(r, item->key);
	} else if (result != ITEM_STORED) {
		replay_postpone(r, item->key);
		if (item->value.len > 0 && item->value.len <= STORE_KEY_MAX) {
			const struct store_key source =
			    store_key(r->store, item->value.ptr, item->value.len);

			missing_rename(&r->journal->missing, &source, item->key);
		}
	}
}

/* The server may have overwritten the value in place, without memory for both. */
static ALWAYS_INLINE void
put(struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	const struct item_record item = replay_item_of(r, key, record);

	if (unlikely(!is_live(r, &item)))
		(void)store_delete(r->store, key);
	else if (unlikely(item_load_string(&r->loader, &item) != ITEM_STORED) &&
	    (store_delete(r->store, key) != STORE_OK ||
		item_load_string(&r->loader, &item) != ITEM_STORED))
		replay_drop(r, key);
}

static void
touch(struct replay *r, const struct item_record *item)
{
	struct store_entry entry;

	store_enter_from(r->store, item->key, &entry, STORE_FROM_DISK);
	if (entry.found && store_view_seqno(&entry.view) == item->seqno)
		store_entry_touch_ms(&entry, item->exptime, item->ms);
	store_leave(&entry);
}

/* The log does not say when a value came back from flash. */
static void
load_base(struct replay *r, const struct item_record *edit)
{
	struct store_key base = *edit->key;

	if (edit->offset == EDIT_IS_MOVE && edit->value.len > 0 && edit->value.len <= STORE_KEY_MAX)
		base = store_key(r->store, edit->value.ptr, edit->value.len);
	store_load_now(r->store, &base);
}

/* Without the string that the edit builds on, the key is a miss until the saver's copy. */
static __attribute__((noinline)) void
edit(struct replay *r, struct item_record item)
{
	char patch[STRING_PATCH_MAX];
	enum item_result result;
	struct logged_edit logged;

	memcpy(&logged, item.value.ptr, sizeof(logged));
	slice_advance(&item.value, sizeof(logged));
	item.kind = ITEM_PATCH;
	item.base = item.token; /* the record's VERSION */
	item.token = le64toh(logged.version);
	item.offset = le32toh(logged.offset);
	item.size = le32toh(logged.size);
	if (item.offset < EDIT_IS_MOVE && item.value.len <= STRING_EDIT_BYTES_MAX)
		item.value = string_patch_of(patch, item.offset == 0, item.offset, item.value);
	else if (item.offset < EDIT_IS_MOVE)
		item.base = 0;
	large_string_note_edit(r->journal, item.key, 1);
	load_base(r, &item);
	if (item.offset == EDIT_IS_MOVE && is_live(r, &item)) {
		replay_move(r, &item);
		return;
	}
	result = is_live(r, &item) ? item_load(&r->loader, &item) : ITEM_MISSING_BASE;
	if (result == ITEM_MISSING_BASE)
		(void)store_delete(r->store, item.key);
	else if (result != ITEM_STORED)
		replay_drop(r, item.key);
}

/* ---------------------------------------------------------------- values in parts */

static bool
has_item(struct replay *r, const struct store_key *key, uint64_t seqno)
{
	struct store_entry entry;
	bool has;

	store_enter_from(r->store, key, &entry, STORE_FROM_DISK);
	has = entry.found && store_view_seqno(&entry.view) == seqno;
	store_leave(&entry);
	return has;
}

static void
end_parts(struct replay *r, struct item_parts *p, const struct item_record *item)
{
	if (!is_live(r, item))
		(void)store_delete(r->store, item->key);
	else if (item_parts_store(&r->loader, p, item) == ITEM_STORED)
		touch(r, item);
	else
		replay_drop(r, item->key);
	store_abort(r->store, &p->pending);
}

/* Parts without their beginning change nothing. The log has no older value then. A value that earlier
 * records have stored needs no second copy, and two copies might not fit. */
static void
add_part(struct replay *r, const struct item_record *item, const struct logfile_record *record)
{
	struct item_parts *p = record->cause == LOGFILE_BY_SNAPSHOT ? &r->saved : &r->observed;
	struct item_record part = *item;
	enum item_result result;

	if (part.offset == 0 && p == &r->saved)
		r->string_begun = (uintptr_t)record->key.ptr;
	if (part.offset == 0 && p == &r->saved && !r->has_gap &&
	    has_item(r, part.key, part.seqno)) {
		store_abort(r->store, &p->pending);
		store_warm(r->store, part.key, (uint8_t)(STORE_COLD + part.hits));
		return;
	}
	part.exptime = part.ms != 0 ? STORE_EXPTIME_MAX - 1 : 0; /* the PUT has the latest */
	if ((result = item_parts_add(&r->loader, p, &part)) == ITEM_NO_MEMORY)
		replay_drop(r, part.key);
	else if (result == ITEM_STORED && record->kind == LOGFILE_PUT)
		end_parts(r, p, item);
}

/* ---------------------------------------------------------------- blocks */

/* A dead stub is a removal, like any record of an unknown type. */
static void
put_other(struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	const struct item_record item = replay_item_of(r, key, record);

	if (record->type != LOGFILE_STUB || record->kind != LOGFILE_PUT || record->in_parts ||
	    !is_live(r, &item)) {
		replay_structure(r, key, record);
		return;
	}
	replay_abandon_tree(r, key);
	replay_stub(r, &item);
}

static ALWAYS_INLINE void
apply(struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	struct item_record item;

	/* The saver does not end a value that was replaced or removed meanwhile. */
	if (unlikely(item_parts_have(&r->saved, key)) &&
	    (record->kind == LOGFILE_REMOVE || record->seqno != r->saved.seqno))
		store_abort(r->store, &r->saved.pending);
	if (unlikely(record->type != LOGFILE_STRING)) {
		put_other(r, key, record);
		return;
	}
	if (unlikely(r->is_copying))
		replay_abandon_tree(r, key);
	if (likely(record->kind == LOGFILE_PUT && !record->in_parts)) {
		put(r, key, record);
		return;
	}
	item = replay_item_of(r, key, record);
	if (record->in_parts)
		add_part(r, &item, record);
	else if (record->kind == LOGFILE_TOUCH)
		touch(r, &item);
	else if (record->kind == LOGFILE_DEFERRED &&
	    record->value.len >= sizeof(struct logged_edit))
		edit(r, item);
	else /* store_delete would take a sequence number, whose line all threads share */
		(void)store_unlink_older(
		    r->store, key, STORE_SEQNO_MAX, STORE_EVENT_DELETE, STORE_FROM_DISK);
}

/* The read-ahead of survivors.h has a limit, and can fail. */
static __attribute__((noinline)) void
count_lost_survivor(
    struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	const struct slice name = survivors_base_of(record);
	const struct store_key base = {.data = name.ptr, .len = (uint16_t)name.len};

	if (name.len == 0 || record->version > store_flushed_key(r->store, &base) ||
	    record->seqno <= store_flushed_key(r->store, key))
		return;
	crew_exclude();
	missing_add(&r->journal->missing, key, NULL, MISSING_BASE);
	key_list_add(r->journal->drops, record->key);
}

static bool
postpones(struct replay *r, const struct logfile_block *block, const struct store_flush_mark *round)
{
	if (!r->journal->options.clustered)
		return false;
	r->has_flushed = true;
	return survivors_postpone(&r->survivors, r->journal, r->segment, block, round);
}

static bool
apply_flush_mark(
    struct replay *r, const struct logfile_block *block, const struct logfile_record *record)
{
	const struct store_flush_mark mark = {record->seqno, record->flags, record->value};

	if (mark.database > STORE_HIGH_DATABASES || mark.prefix.len > STORE_PREFIX_MAX)
		return false;
	if (store_flush_mark_is_news(r->store, &mark) && postpones(r, block, &mark))
		return true;
	(void)store_flush_prefix(r->store, &mark, STORE_FROM_DISK);
	if (record->kind == LOGFILE_FLUSH_MARK_DROP)
		store_release_flush_mark(r->store, &mark);
	return true;
}

/* Heads may show only the second round of a flush. If that has to wait, the announced first round
 * must still make room. */
static void
apply_first_round(struct replay *r, const struct logfile_block *block)
{
	if (r->announced < block->flushed)
		store_flush_seqno(r->store, r->announced, STORE_FROM_DISK);
}

static bool
apply_keyless(
    struct replay *r, const struct logfile_block *block, const struct logfile_record *record)
{
	if (record->kind == LOGFILE_FLUSH && record->flags == ANNOUNCES_FLUSH) {
		r->announced = record->seqno;
		apply_first_round(r, block);
	}
	if (record->kind == LOGFILE_FLUSH && record->cause == LOGFILE_BY_PEER && record->seqno != 0)
		r->flush_done = record->seqno;
	if (record->kind != LOGFILE_NOTE)
		return record->kind == LOGFILE_FLUSH || record->kind == LOGFILE_COMMIT;
	if (record->value.len > JOURNAL_NOTE_MAX)
		return false;
	memcpy(r->journal->note, record->value.ptr, record->value.len);
	r->journal->note_len = record->value.len;
	return true;
}

/* The saver's copy has no group. It would count once the group's older segment is deleted. */
static bool
is_withheld(struct replay *r, const struct store_key *key, const struct logfile_record *record)
{
	if (!lookahead_withholds(r->ahead, record, key->hash))
		return false;
	if (record->group == 0) {
		key_list_add(&r->drops, record->key);
		r->has_undone_copy = true;
	}
	return true;
}

void
replay_batch_apply(struct replay *r, struct replay_batch *b, bool is_in_doubt)
{
	if (b->count > 0)
		store_prepare(r->store, b->keys, b->count);
	for (unsigned i = 0; i < b->count; i++) {
		const struct logfile_record *record = &b->records[i];
		const struct store_key *key = &b->keys[i];

		if (unlikely(is_in_doubt) && is_withheld(r, key, record))
			continue;
		if (unlikely(r->has_flushed) && record->version != 0)
			count_lost_survivor(r, key, record);
		apply(likely(r->lanes == NULL) ? r : lanes_choose(r, key->hash), key, record);
		if (unlikely(r->journal->missing.keys != NULL)) {
			crew_exclude();
			missing_follow(r->journal, key, record);
		}
	}
	b->count = 0;
}

/* A flush mark ends the batch, because an earlier record may move a tree out of its reach. */
static ALWAYS_INLINE bool
batch_add(struct replay *r, struct replay_batch *b, const struct logfile_block *block,
    struct slice *bytes)
{
	struct logfile_record *record = &b->records[b->count];

	ASSERT(b->count < REPLAY_BATCH);
	if (logfile_record_decode(record, bytes) != LOGFILE_OK)
		return false;
	if (likely(record->key.len > 0)) {
		b->keys[b->count++] =
		    (struct store_key){.data = record->key.ptr, .len = (uint16_t)record->key.len};
		return true;
	}
	if (record->kind != LOGFILE_FLUSH_MARK && record->kind != LOGFILE_FLUSH_MARK_DROP)
		return apply_keyless(r, block, record);
	replay_batch_apply(r, b, r->ahead->at_end);
	return apply_flush_mark(r, block, record);
}

bool
replay_batch_add(struct replay *r, struct replay_batch *b, const struct logfile_block *block,
    struct slice *bytes)
{
	return batch_add(r, b, block, bytes);
}

static bool
replay_records(struct replay *r, const struct logfile_block *block)
{
	struct slice bytes = block->payload;
	struct replay_batch batch;

	batch.count = 0;
	while (bytes.len > 0) {
		if (!batch_add(r, &batch, block, &bytes))
			return false;
		if (batch.count == REPLAY_BATCH || bytes.len == 0)
			replay_batch_apply(r, &batch, r->ahead->at_end);
	}
	return true;
}

/* If the disk stalls, a touch waits longer than CLOCK_LAG. So with --durable, a block's time counts
 * only after all records that can have been in the buffer then. */
static void
follow_clock(struct replay *r, uint32_t block_time, size_t bytes)
{
	uint32_t time = block_time;

	if (r->journal->options.durable || r->journal->salvage != NULL) {
		if ((r->bytes_since += bytes) < r->journal->buffer.size)
			return;
		time = r->next_time;
		r->next_time = block_time;
		r->bytes_since = 0;
	}
	if (time > r->now + CLOCK_LAG) {
		lanes_drain(r);
		r->now = time - CLOCK_LAG;
		store_clock_set(r->store, r->now);
	}
}

static void
apply_head(struct replay *r, const struct logfile_block *block)
{
	const struct store_flush_mark all = {
	    block->flushed, SURVIVORS_ALL_DATABASES, SLICE_LITERAL("")};

	if (postpones(r, block, &all))
		apply_first_round(r, block);
	else
		store_flush_seqno(r->store, all.seqno, STORE_FROM_DISK);
}

static bool
has_many_marks(const struct replay *r)
{
	return store_flush_stats(r->store).marks > 2 * STORE_FLUSH_MARKS_MAX;
}

/* Whether BLOCK needs nothing but the replay of all its records. */
static bool
is_uneventful(const struct replay *r, const struct logfile_block *block)
{
	return r->is_ancient == (block->time <= r->journal->zero) && !r->ahead->at_end &&
	    block->flushed == store_flushed(r->store) && r->survivors.postponed == NULL &&
	    !has_many_marks(r);
}

static bool
replay_serially(struct replay *r, const struct logfile_block *block, uint32_t time)
{
	bool is_sound;

	lanes_drain(r);
	r->is_ancient = block->time <= r->journal->zero;
	overdraft_date(r->store, time);
	/* The node has joined another cluster; see journal_forget_flushes. */
	if (block->flushed < store_flushed(r->store))
		(void)store_forget_flushes(r->store);
	if (block->flushed > store_flushed(r->store))
		apply_head(r, block);
	if (has_many_marks(r))
		store_sweep_all(r->store);
	is_sound = replay_records(r, block);
	lanes_forget_abandoned(r);
	if (is_sound)
		survivors_release(&r->survivors, r->store, block->position);
	return is_sound;
}

bool
replay_block(struct replay *r, const struct logfile_block *block)
{
	const uint32_t time = journal_store_time(r->journal, block->time);
	const bool is_deferred =
	    r->lanes != NULL && is_uneventful(r, block) && lanes_defer(r, block, time);

	if (!is_deferred && !replay_serially(r, block, time))
		return false;
	follow_clock(r, time, block->payload.len);
	return true;
}

/* ---------------------------------------------------------------- starting over */

static bool
remove_item(void *store, const struct store_key *key)
{
	(void)store_delete(store, key);
	return true;
}

/* A flush will not do: snapshots that follow have items with old sequence numbers. */
void
replay_forget(struct replay *r)
{
	replay_fini(r);
	r->journal->note_len = 0;
	(void)item_scan_all(r->store, &(struct item_scan_ops){.take = remove_item}, r->store);
}
