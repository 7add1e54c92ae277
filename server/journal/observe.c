/* server/journal/observe.c: turns the store's mutations into records.
 *
 * The stripe is locked meanwhile, so the log has the changes of each key in their true order. */
#include <assert.h>

#include "server/journal/impl.h"

static_assert((int)STORE_STALE == LOGFILE_STALE && (int)STORE_WON == LOGFILE_WON &&
	(int)STORE_TAGGED == LOGFILE_TAGGED && (int)STORE_COPY == LOGFILE_COPY,
    "marks are logged as they are");
static_assert(STORE_KEY_MAX == LOGFILE_KEY_MAX && STORE_SEQNO_MAX == LOGFILE_SEQNO_MAX &&
	STORE_VALUE_MAX == LOGFILE_VALUE_MAX && STORE_TYPES == LOGFILE_TYPES,
    "the log takes every item, and the store every record");

/* The writer sets WRITER_ASLEEP and then reads the buffer's head; here the order is the reverse. All
 * four accesses are sequentially consistent, so one of the two threads sees the other. */
static inline void
wake_writer(struct journal *j)
{
	if (unlikely(__atomic_load_n(&j->writer_asleep, __ATOMIC_SEQ_CST))) {
		store_relaxed(&j->writer_asleep, false);
		bell_ring(&j->writer_bell);
	}
}

void
journal_wake_writer(struct journal *j)
{
	wake_writer(j);
}

void
journal_append(struct journal *j, const struct logfile_record *r)
{
	if (unlikely(!buffer_put(&j->buffer, r, j->buffer.capacity)))
		buffer_overflow(&j->buffer);
	wake_writer(j);
}

static enum logfile_cause
cause_of(const struct store_mutation *m)
{
	if (m->origin == STORE_FROM_CLIENT)
		return LOGFILE_BY_CLIENT;
	return m->origin == STORE_FROM_PEER ? LOGFILE_BY_PEER : LOGFILE_BY_EVICTION;
}

static inline uint32_t
group_of(struct journal *j, const struct store_mutation *m)
{
	return unlikely(change_group_current != NULL) ? journal_group_join(j, m) : 0;
}

static void
log_key(struct journal *j, const struct store_mutation *m, enum logfile_kind kind)
{
	journal_append(j,
	    &(struct logfile_record){
		.kind = (uint8_t)kind,
		.cause =
		    (uint8_t)(m->event == STORE_EVENT_EVICT ? LOGFILE_BY_EVICTION : cause_of(m)),
		.expiry = journal_log_time(j, m->view->exptime),
		.ms = m->view->ms,
		.group = group_of(j, m),
		.seqno = store_view_seqno(m->view),
		.key = slice_of(m->key->data, m->key->len),
	    });
}

/* The key becomes a miss in the log until the next snapshot. */
static void
log_hole(struct journal *j, const struct store_mutation *m)
{
	if (!load_relaxed(&j->has_holes))
		store_relaxed(&j->has_holes, true);
	if (j->options.scope == JOURNAL_ALL)
		(void)add_relaxed(&j->skipped_values, 1);
	log_key(j, m, LOGFILE_REMOVE);
}

static __attribute__((noinline)) void
log_large(struct journal *j, const struct store_mutation *m, struct logfile_record *put)
{
	large_string_log(j, m, put);
	wake_writer(j);
}

static void
log_item(struct journal *j, const struct store_mutation *m)
{
	const struct item_record item = item_record_of(j->store, m->key, m->view);
	struct logfile_record put = journal_record_of(j, &item, cause_of(m));

	put.group = group_of(j, m);
	if (unlikely(m->change != NULL) && large_string_log_edit(j, m, &put)) {
		wake_writer(j);
		return;
	}
	if (unlikely(put.value.len != m->view->size) && j->options.scope == JOURNAL_ALL)
		log_large(j, m, &put);
	else if (likely(buffer_put(&j->buffer, &put, load_relaxed(&j->put_limit))))
		wake_writer(j);
	else if (journal_is_strict(j))
		journal_append(j, &put);
	else
		log_hole(j, m);
}

/* Only the marks or the expiry of a stub can change. */
static __attribute__((noinline)) void
log_stub(struct journal *j, const struct store_mutation *m)
{
	if (!journal_put_stub(j, m->key, m->view, group_of(j, m)))
		log_hole(j, m);
}

/* ---------------------------------------------------------------- structures */

/* Edits up to this size take little more room than the REMOVE that would lose the structure. */
#define SMALL_EDITS 256u

#define SMALL_TREE ((uint64_t)256 << 10) /* bytes of memory */

static size_t
limit_for(const struct journal *j, size_t bytes)
{
	const size_t limit = load_relaxed(&j->put_limit);

	if (journal_is_strict(j))
		return j->buffer.capacity;
	return bytes <= SMALL_EDITS ? limit + limit / 2 : limit;
}

static void
log_change(struct journal *j, const struct store_mutation *m, const struct logfile_record *r)
{
	if (likely(buffer_put_parts(&j->buffer, r, limit_for(j, r->value.len)))) {
		if (r->kind == LOGFILE_EDITS)
			save_tree_follow(j, m);
	} else if (journal_is_strict(j)) {
		buffer_overflow(&j->buffer);
	} else {
		log_hole(j, m);
	}
	wake_writer(j);
}

/* Edits do not have the tail of a long key, so they cannot create its item. */
static bool
has_usable_edits(const struct journal *j, const struct store_mutation *m)
{
	return m->change != NULL && m->change->edits.len <= buffer_base_size(&j->buffer) / 4 &&
	    (m->change->before != 0 || key_name_tail_len(slice_of(m->key->data, m->key->len)) == 0);
}

/* A durable log confirms nothing while it owes a tree, and a resync can replace trees without a
 * pause. So a small tree is logged at once, as the edits that build it. A tree that moves is not,
 * because a load would need memory for two. */
static bool
log_small_tree(struct journal *j, const struct store_mutation *m, struct logfile_record r)
{
	struct buffer edits = {0};
	bool is_logged;

	if (!j->options.durable || structure_view_bytes(m->view) > SMALL_TREE ||
	    journal_current_move() != NULL)
		return false;
	structure_view_edits(j->store, m->view, &edits);
	r.kind = LOGFILE_EDITS;
	r.version = 0;
	r.value = buffer_bytes(&edits);
	is_logged = !edits.failed && buffer_put_parts(&j->buffer, &r, j->buffer.size / 8 * 3);
	buffer_fini(&edits);
	wake_writer(j);
	return is_logged;
}

/* All writes would wait for the copy of a tree. So edits beyond the usual bound are logged too if they
 * are much shorter, and leave a quarter of the buffer to the writes that are already admitted. */
static bool
log_long_edits(struct journal *j, const struct store_mutation *m, struct logfile_record r)
{
	if (!j->options.durable || m->change == NULL || m->change->before == 0 ||
	    m->change->edits.len > structure_view_bytes(m->view) / 2)
		return false;
	r.kind = LOGFILE_EDITS;
	r.version = m->change->before;
	r.value = m->change->edits;
	if (!buffer_put_parts(&j->buffer, &r, buffer_base_size(&j->buffer) / 4 * 3))
		return false;
	save_tree_follow(j, m);
	wake_writer(j);
	return true;
}

static void
defer_tree(struct journal *j, const struct item_record *tree, bool is_new, struct logfile_record *r)
{
	struct buffer room = {0};

	r->kind = LOGFILE_DEFERRED;
	r->version = 0;
	r->warmth = j->options.durable && !is_new ? DEFERRED_IS_OWED : 0;
	journal_move_describe(tree, r, &room);
	if (r->warmth == DEFERRED_HAS_SOURCE)
		journal_append(j, r);
	else
		large_value_defer(j, tree->key, r);
	wake_writer(j);
	buffer_fini(&room);
}

static __attribute__((noinline)) void
log_edits(struct journal *j, const struct store_mutation *m)
{
	const struct item_record item = item_record_of_change(j->store, m->key, m->view, m->change);
	struct logfile_record r = journal_record_of(j, &item, cause_of(m));

	r.group = group_of(j, m);
	r.kind = LOGFILE_EDITS;
	r.version = item.base;
	log_change(j, m, &r);
}

static __attribute__((noinline)) void
log_structure(struct journal *j, const struct store_mutation *m)
{
	const struct item_record item = item_record_of(j->store, m->key, m->view);
	struct logfile_record r = journal_record_of(j, &item, cause_of(m));
	char room[STRUCTURE_PACKED_BYTES];

	r.group = group_of(j, m);
	if (j->options.scope == JOURNAL_KEYS)
		log_hole(j, m);
	else if (journal_complete_put(&r, &item, room))
		log_change(j, m, &r);
	else if (!log_long_edits(j, m, r) && (item.tail.len > 0 || !log_small_tree(j, m, r)))
		defer_tree(j, &item, m->created, &r);
}

/* ---------------------------------------------------------------- other events */

/* The log's clock never goes back, so an expired item stays expired once a block with a later time
 * is synced. Empty blocks cause no sync, so one record covers all expiries of a second. An
 * expiry in milliseconds needs a separate record. */
static void
log_expiry(struct journal *j, const struct store_mutation *m)
{
	const uint32_t now = store_clock(j->store), exptime = m->view->exptime;

	if (m->view->ms != 0 && exptime <= now) {
		log_key(j, m, LOGFILE_REMOVE);
		return;
	}
	if (exptime <= load_acquire(&j->logged_time) || exptime > now)
		return;
	journal_append(
	    j, &(struct logfile_record){.kind = LOGFILE_FLUSH, .cause = LOGFILE_BY_EVICTION});
	store_release(&j->logged_time, now);
}

/* A write in flight can be logged after the mark that flushes it. So the record of the drop
 * repeats the mark, and a tail of the log that has the write has the mark too. */
static void
log_flush_mark(struct journal *j, const struct store_mutation *m, enum logfile_kind kind)
{
	const struct logfile_record r =
	    journal_record_of_mark(store_mutation_mark(m), kind, cause_of(m));

	journal_append(j, &r);
}

/* Handles M if its pool has journal=no. The purge has not seen the items that had expired. */
static __attribute__((noinline)) bool
log_omitted(struct journal *j, const struct store_mutation *m)
{
	const enum omit_verdict verdict = m->key != NULL ? omit_judge(j, m->key) : OMIT_NOTHING;

	if (m->event == STORE_EVENT_EXPIRE)
		return verdict == OMIT_RECORD &&
		    m->view->exptime > load_relaxed(&j->omissions.purged_at) + 1;
	if (verdict == OMIT_VALUE)
		log_key(j, m, LOGFILE_REMOVE);
	else if (verdict == OMIT_RECORD)
		omit_write(j);
	return verdict != OMIT_NOTHING;
}

static __attribute__((noinline)) void
note_evicted_by_load(struct journal *j, const struct store_mutation *m)
{
	key_list_add(j->drops, slice_of(m->key->data, m->key->len));
	missing_add(&j->missing, m->key, m->view, MISSING_EVICTED);
}

/* Evictions are logged because a later delete of the key finds nothing and calls no observer. */
void
journal_observe(void *context, const struct store_mutation *m)
{
	struct journal *j = context;

	if (unlikely(j->drops != NULL)) {
		if (m->event == STORE_EVENT_EVICT)
			note_evicted_by_load(j, m);
		return;
	}
	if (unlikely(quota_rules(j->store) != NULL) && log_omitted(j, m))
		return;
	switch (m->event) {
	case STORE_EVENT_SET:
	case STORE_EVENT_MARK:
		if (store_view_is_stub(m->view))
			log_stub(j, m);
		else if (likely(m->view->type == STORE_STRING))
			log_item(j, m);
		else if (j->options.scope != JOURNAL_KEYS && has_usable_edits(j, m))
			log_edits(j, m);
		else
			log_structure(j, m);
		break;
	case STORE_EVENT_DELETE:
		if (likely(change_group_current == NULL) || !journal_move_takes(j, m))
			log_key(j, m, LOGFILE_REMOVE);
		break;
	case STORE_EVENT_EVICT:
		log_key(j, m, LOGFILE_REMOVE);
		break;
	case STORE_EVENT_TOUCH:
		log_key(j, m, LOGFILE_TOUCH);
		break;
	case STORE_EVENT_FLUSH:
	case STORE_EVENT_FLUSH_AT:
		journal_append(j,
		    &(struct logfile_record){.kind = LOGFILE_FLUSH, .cause = (uint8_t)cause_of(m)});
		break;
	case STORE_EVENT_FLUSH_MARK:
		log_flush_mark(j, m, LOGFILE_FLUSH_MARK);
		break;
	case STORE_EVENT_FLUSH_MARK_DROP:
		log_flush_mark(j, m, LOGFILE_FLUSH_MARK_DROP);
		break;
	case STORE_EVENT_EXPIRE:
		log_expiry(j, m);
		break;
	}
}

void
journal_stop_observing(struct journal *j)
{
	store_unobserve(j->store, journal_observe, j);
	store_observe_stubs(j->store, NULL, NULL);
}
