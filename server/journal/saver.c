/* server/journal/saver.c: logs what no observer can: snapshots and large values.
 *
 * A snapshot walks the store and appends every item to the log, among the other changes. Once it is
 * synced, the segments from before its start are of no more use.
 *
 * For a value that an observer has not logged whole, the log has a DEFERRED (large_string.c). The
 * saver pins a huge string, appends it in parts, and ends with a PUT if the item is still the same.
 * A tree that was stored whole takes the same way, through save_tree.c.
 *
 * The saver uses only the first quarter of the buffer, so it never causes clients' changes to be
 * left out. */
#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "server/journal/impl.h"
#include "server/journal/unsynced.h"

#define DEFERRED_MAX 65536u

#define STUB_SAVED_BYTES (LOGFILE_RECORD_HEAD + STUB_RECORD_MAX - STUB_TAIL_MAX) /* at least */

/* An automatic snapshot writes PACE_BYTES per microsecond, plus twice what clients write. */
#define PACE_BYTES  32u
#define PACE_FACTOR 2u

#define KEYS_INTERVAL_US  (300 * SECOND_US) /* between snapshots with --journal=keys */
#define HOLES_INTERVAL_US (10 * SECOND_US)  /* between snapshots that a slow disk calls for */
#define BUSY_REST_US      1000u
#define WALK_CALLS        8 /* in one step */

/* ---------------------------------------------------------------- the queue of large values */

static bool
enqueue(struct journal *j, const struct logfile_record *r, uint64_t position)
{
	struct deferred *d = malloc(sizeof(*d) + r->key.len);
	bool fits;

	if (d == NULL)
		return false;
	*d = (struct deferred){.position = position,
	    .behind = position + logfile_record_size(r),
	    .seqno = r->seqno,
	    .is_edit = r->version != 0,
	    .is_for_snapshot = r->warmth == DEFERRED_HAS_SOURCE,
	    .len = (uint8_t)r->key.len};
	memcpy(d->key, r->key.ptr, r->key.len);
	lock_take(&j->lock);
	if ((fits = j->deferred_count < DEFERRED_MAX)) {
		STAILQ_INSERT_TAIL(&j->deferred, d, link);
		j->deferred_count++;
		if (j->next_deferred == NULL)
			j->next_deferred = d;
	}
	lock_release(&j->lock);
	if (!fits)
		free(d);
	return fits;
}

void
saver_skip(struct journal *j, const char *action, int error)
{
	(void)add_relaxed(&j->skipped_values, 1);
	store_relaxed(&j->has_holes, true);
	if (!journal_is_strict(j))
		return;
	/* A writer that is amid a step must not find the record that calls the value saved. */
	buffer_overflow(&j->buffer);
	journal_fail(j, action, error);
}

void
saver_defer(struct journal *j, struct slice records, uint64_t position)
{
	const uint64_t end = position + records.len;
	struct logfile_record r;
	bool has_work = false;

	for (; logfile_record_decode(&r, &records) == LOGFILE_OK; position = end - records.len) {
		if (r.kind != LOGFILE_DEFERRED || r.warmth == DEFERRED_HAS_BASE)
			continue;
		if (r.warmth == DEFERRED_HAS_SOURCE && position >= j->writer.unfinished.moved)
			continue;
		has_work = true;
		if (enqueue(j, &r, position))
			continue;
		saver_skip(j, "keep up with large values", ENOBUFS);
		/* The snapshot must not wait for a copy that never comes. */
		if (j->writer.unfinished.moved == position + 1)
			j->writer.unfinished.moved = 0;
	}
	if (has_work)
		bell_ring(&j->saver_bell);
}

uint64_t
saver_confirm(struct journal *j, uint64_t synced)
{
	struct deferred *d;

	while ((d = STAILQ_FIRST(&j->deferred)) != NULL && d->end != 0 && d->end <= synced) {
		STAILQ_REMOVE_HEAD(&j->deferred, link);
		j->deferred_count--;
		free(d);
	}
	while (d != NULL && (d->is_for_snapshot || (d->end != 0 && d->end <= synced)))
		d = STAILQ_NEXT(d, link);
	return d != NULL && d->position < synced ? d->position : synced;
}

/* With --sync=always, the entry holds journal_synced back until the value is synced too. The FLUSH
 * record changes nothing, but shows the writer which value is done (unfinished.h). It is appended
 * under the lock, because a sync that ended before END is set would not release the entry. */
static void
finish_deferred(struct journal *j, struct deferred *d)
{
	store_relaxed(&j->strings.saved_until, d->behind);
	lock_take(&j->lock);
	journal_append(j,
	    &(struct logfile_record){.kind = LOGFILE_FLUSH,
		.cause = LOGFILE_BY_SNAPSHOT,
		.seqno = d->position,
		.value = slice_of(d->key, d->len)});
	j->deferred_end = d->end = journal_position(j);
	j->next_deferred = STAILQ_NEXT(d, link);
	if (!journal_is_strict(j))
		(void)saver_confirm(j, UINT64_MAX);
	lock_release(&j->lock);
	if (journal_is_strict(j))
		journal_hurry(j);
}

/* ---------------------------------------------------------------- one item */

void
saver_append(struct journal *j, const struct logfile_record *r)
{
	journal_append(j, r);
	if (j->saver.source == NULL)
		j->saver.bytes += logfile_record_size(r);
}

static bool
is_amid_item(const struct saver *s)
{
	return s->pin != NULL || s->has_tree;
}

/* A later change has its own records. But an edit builds on the value that the saver owes. */
static bool
is_superseded(const struct journal *j, const struct store_view *view)
{
	const struct deferred *d = j->saver.source;

	return d != NULL && !d->is_for_snapshot && d->seqno != store_view_seqno(view) &&
	    (d->is_edit || !journal_is_strict(j) || large_string_is_huge(j, view));
}

/* For all items but trees. False if the buffer has no room. */
static bool
begin_value(struct journal *j, struct store_entry *entry)
{
	struct saver *s = &j->saver;
	const struct item_record item = item_record_of(j->store, entry->key, &entry->view);
	char room[STRUCTURE_PACKED_BYTES];

	s->piece = journal_record_of(j, &item, LOGFILE_BY_SNAPSHOT);
	if (journal_complete_put(&s->piece, &item, room)) {
		saver_append(j, &s->piece);
	} else if (!large_string_is_huge(j, &entry->view)) {
		if (!large_string_put(j, &s->piece, &item, j->buffer.size / 8 * 3))
			return false;
		s->bytes += s->source == NULL ? entry->view.size : 0;
		bell_ring(&j->writer_bell);
	} else {
		s->piece.kind = LOGFILE_PIECE;
		s->piece.in_parts = true;
		s->piece.size = entry->view.size;
		s->item = entry->view.item;
		s->pin = store_entry_pin(entry);
		s->pin_cursor = 0;
		store_relaxed(&j->strings.pinned, entry->key->hash | HASH_IN_USE);
	}
	return true;
}

static bool
save_stub(struct journal *j, const struct store_key *key, const struct store_view *view)
{
	if (!journal_put_stub(j, key, view, 0))
		return false;
	j->saver.bytes += j->saver.source == NULL ? STUB_SAVED_BYTES + key->len : 0;
	return true;
}

/* Logs the item under NAME, or begins to. False if the caller must try again later. */
static bool
begin_item(struct journal *j, struct slice name)
{
	struct saver *s = &j->saver;
	struct store_entry entry;
	struct store_key key;
	bool is_wanted, has_begun = true;

	ASSERT(!is_amid_item(s));
	memcpy(s->key, name.ptr, name.len);
	key = store_key(j->store, s->key, name.len);
	store_enter_from(j->store, &key, &entry, STORE_FROM_SELF);
	is_wanted = entry.found && omit_judge(j, &key) == OMIT_NOTHING;
	if (is_wanted && omit_delays_copies(j))
		has_begun = false;
	else if (is_wanted && structure_view_is_tree(&entry.view))
		save_tree_begin(j, &entry);
	else if (is_wanted && store_view_is_stub(&entry.view))
		has_begun = save_stub(j, &key, &entry.view);
	else if (is_wanted && !is_superseded(j, &entry.view))
		has_begun = begin_value(j, &entry);
	store_leave(&entry);
	return has_begun;
}

/* A pinned item keeps its address. If the key has another item by now, that has its own record. */
static void
end_item(struct journal *j)
{
	struct saver *s = &j->saver;
	const struct store_key key = store_key(j->store, s->key, s->piece.key.len);
	struct store_entry entry;

	store_enter_from(j->store, &key, &entry, STORE_FROM_SELF);
	if (entry.found && entry.view.item == s->item &&
	    store_view_seqno(&entry.view) == s->piece.seqno) {
		const struct item_record item = item_record_of(j->store, &key, &entry.view);
		struct logfile_record put = journal_record_of(j, &item, LOGFILE_BY_SNAPSHOT);

		put.in_parts = true;
		put.size = put.offset = s->piece.size;
		saver_append(j, &put);
	}
	store_relaxed(&j->strings.pinned, 0);
	store_leave(&entry);
	store_unpin(j->store, s->pin);
	s->pin = NULL;
}

static void
log_piece(struct journal *j)
{
	struct saver *s = &j->saver;
	struct slice *value = &s->piece.value;

	ASSERT(s->piece.kind == LOGFILE_PIECE && s->piece.offset <= s->piece.size);
	if (!store_pin_next(j->store, s->pin, &s->pin_cursor, &value->ptr, &value->len)) {
		end_item(j);
		return;
	}
	saver_append(j, &s->piece);
	s->piece.offset += (uint32_t)value->len;
}

/* Continues the large value in progress, or begins NEXT. False if that has to wait. */
static bool
step_large(struct journal *j, struct deferred *next)
{
	struct saver *s = &j->saver;

	if (s->pin != NULL) {
		log_piece(j);
	} else if (s->has_tree) {
		s->delays_writes = next != NULL && journal_is_strict(j);
		save_tree_step(j);
	} else {
		s->source = next;
		if (!begin_item(j, slice_of(next->key, next->len))) {
			s->source = NULL;
			return false;
		}
	}
	if (!is_amid_item(s) && s->source != NULL) {
		finish_deferred(j, s->source);
		s->source = NULL;
	}
	return true;
}

/* Logs the item for the snapshot, or defers it. */
static bool
visit(void *context, const struct store_key *key, const struct store_view *view)
{
	struct journal *j = context;
	const struct item_record item = item_record_of(j->store, key, view);
	char room[STRUCTURE_PACKED_BYTES];
	struct logfile_record put;

	j->saver.items++;
	if (omit_judge(j, key) != OMIT_NOTHING)
		return false;
	if (store_view_is_stub(view))
		return omit_delays_copies(j) || !save_stub(j, key, view);
	put = journal_record_of(j, &item, LOGFILE_BY_SNAPSHOT);
	if (unlikely(omit_delays_copies(j) || !journal_complete_put(&put, &item, room) ||
		!buffer_put(&j->buffer, &put, j->buffer.size / 8 * 3)))
		return true;
	j->saver.bytes += logfile_record_size(&put);
	return false;
}

static bool
take_deferred(void *journal, const struct store_key *key)
{
	return begin_item(journal, slice_of(key->data, key->len));
}

static const struct item_scan_ops snapshot_ops = {.visit = visit, .take = take_deferred};

/* ---------------------------------------------------------------- when a snapshot begins */

/* What the other threads had said when a step began. */
struct orders {
	bool may_append, is_walking, may_begin;
	bool wanted, broken, full;
	enum space_verdict space;
	struct deferred *deferred;
	uint64_t since_begin, since_end, bytes_after_snapshot;
};

static struct orders
read_orders(struct journal *j)
{
	const uint64_t now = journal_now(j);
	const enum space_verdict space = space_judge(j);
	struct orders o;

	lock_take(&j->lock);
	o = (struct orders){
	    .may_append = j->phase == PHASE_RUNNING &&
		place_segment(j->written.place) >= j->run_base &&
		(j->spare_fd >= 0 || space >= SPACE_FITS ||
		    place_offset(j->written.place) < j->options.segment_size),
	    .is_walking = j->stage == SNAPSHOT_WALKING,
	    .may_begin = j->stage == SNAPSHOT_NONE,
	    .wanted = j->snapshot_wanted,
	    .broken = j->broken,
	    .full = j->no_space,
	    .space = space,
	    .deferred = j->next_deferred,
	    .since_begin = now - j->snapshot_began_at,
	    .since_end = now > j->snapshot_ended_at ? now - j->snapshot_ended_at : 0,
	    .bytes_after_snapshot = j->bytes_after_snapshot,
	};
	lock_release(&j->lock);
	return o;
}

/* A snapshot halves a log that is twice the live data. On a full disk, any gain is worth it. Each
 * restart adds a segment, however small. */
static bool
has_outgrown(const struct journal *j, const struct orders *o)
{
	const uint64_t bytes = load_relaxed(&j->disk_bytes), segment = j->options.segment_size;

	if (load_relaxed(&j->segment_count) > 2 * (bytes / segment) + 16)
		return true;
	if (bytes < o->bytes_after_snapshot + segment || (bytes < 4 * segment && !o->full))
		return false;
	return bytes > (o->full ? 1 : 2) * space_of_items(j->store) + segment;
}

static bool
is_due(const struct journal *j, const struct orders *o)
{
	const uint64_t interval =
	    j->options.scope == JOURNAL_KEYS ? KEYS_INTERVAL_US : HOLES_INTERVAL_US;

	/* The writer knows no group whose records were lost. New writes are refused meanwhile. */
	if (o->broken && journal_is_strict(j) && journal_has_open_group(j))
		return false;
	if (o->space == SPACE_BEGIN || !o->may_begin)
		return o->space == SPACE_BEGIN;
	if (o->wanted || j->settling)
		return o->wanted;
	return o->broken || (load_relaxed(&j->has_holes) && o->since_end >= interval) ||
	    has_outgrown(j, o);
}

static void
begin_snapshot(struct journal *j, const struct orders *o)
{
	struct saver *s = &j->saver;
	const uint64_t now = journal_now(j);
	struct store_stats live;

	store_stats(j->store, &live);
	item_scan_begin(&s->scan, j->store, &snapshot_ops, j);
	s->marks_saved = false;
	s->paced = !o->wanted && !(o->broken && journal_is_strict(j));
	s->mark_serial = s->bytes = s->items = 0;
	s->items_expected = live.items;
	s->first_position = journal_position(j);
	store_relaxed(&j->snapshot_percent, 0);
	lock_take(&j->lock);
	if (j->phase == PHASE_RUNNING && place_segment(j->written.place) >= j->run_base) {
		j->stage = SNAPSHOT_WALKING;
		j->snapshot_wanted &= !o->wanted;
		j->snapshot_base = place_segment(j->written.place);
		j->snapshot_began_at = now;
		j->drops_seen = load_relaxed(&j->dropped_segments);
		j->filling_holes |= __atomic_exchange_n(&j->has_holes, false, __ATOMIC_RELAXED);
	}
	lock_release(&j->lock);
}

/* ---------------------------------------------------------------- the walk */

static bool
save_mark(void *context, const struct store_flush_mark *mark)
{
	struct journal *j = context;
	const struct logfile_record r =
	    journal_record_of_mark(mark, LOGFILE_FLUSH_MARK, LOGFILE_BY_SNAPSHOT);

	j->saver.marks_saved = buffer_put(&j->buffer, &r, j->buffer.size / 8 * 3);
	return j->saver.marks_saved;
}

/* The segments with the marks' first records will be deleted. */
static void
save_marks(struct journal *j)
{
	struct saver *s = &j->saver;

	s->marks_saved = true;
	s->mark_serial = store_visit_flush_marks(j->store, s->mark_serial, save_mark, j);
	bell_ring(&j->writer_bell);
}

/* A snapshot that ran out of memory is dropped, and begins again. */
static void
end_snapshot(struct journal *j, bool complete)
{
	const uint64_t now = journal_now(j);

	lock_take(&j->lock);
	if (j->stage == SNAPSHOT_WALKING) {
		j->stage = complete ? SNAPSHOT_WALKED : SNAPSHOT_NONE;
		j->snapshot_wanted |= !complete && !j->settling;
		j->snapshot_walked_at = now;
		j->snapshot_end = journal_position(j);
		if (complete)
			store_relaxed(&j->strings.whole_until, j->saver.first_position + 2);
	}
	lock_release(&j->lock);
	bell_ring(&j->writer_bell);
}

uint64_t
saver_bytes_of_others(const struct journal *j)
{
	const uint64_t all = journal_position(j) - j->saver.first_position;

	return all > j->saver.bytes ? all - j->saver.bytes : 0;
}

/* Large values that outrun the disk would otherwise keep the log growing. */
static void
report_starvation(struct journal *j, const struct orders *o)
{
	const bool is_starved =
	    o->is_walking && saver_bytes_of_others(j) > j->saver.bytes + j->buffer.size / 4;

	if (is_starved != load_relaxed(&j->snapshot_is_starved))
		store_relaxed(&j->snapshot_is_starved, is_starved);
}

static bool
is_ahead(const struct journal *j, const struct orders *o)
{
	const struct saver *s = &j->saver;

	return s->paced && !o->wanted &&
	    s->bytes > PACE_BYTES * o->since_begin + PACE_FACTOR * saver_bytes_of_others(j);
}

static bool
step_snapshot(struct journal *j, const struct orders *o)
{
	struct saver *s = &j->saver;
	enum item_scan_result result;

	ASSERT(o->is_walking && !is_amid_item(s));
	if (is_ahead(j, o) || o->space == SPACE_WAIT)
		return false;
	if (!s->marks_saved) {
		save_marks(j);
		return true;
	}
	result = item_scan_run(&s->scan, WALK_CALLS);
	store_relaxed(&j->snapshot_percent,
	    s->items < s->items_expected ? 100 * s->items / s->items_expected : 99);
	if (result == ITEM_SCAN_DONE || result == ITEM_SCAN_NO_MEMORY)
		end_snapshot(j, result == ITEM_SCAN_DONE);
	else if (load_relaxed(&j->writer_asleep))
		bell_ring(&j->writer_bell);
	return result != ITEM_SCAN_PAUSED;
}

/* ---------------------------------------------------------------- the step */

/* A snapshot leaves at least half of the unsynced bytes to the clients, unless they outrun it.
 * Deferred values go ahead of the clients too. */
static bool
awaits_sync(const struct journal *j, const struct orders *o)
{
	if (j->settling)
		return false;
	if (o->deferred == NULL && !load_relaxed(&j->snapshot_is_starved))
		return journal_unsynced(j) > 2 * journal_sync_bytes(j);
	/* Only if clients wait at the bound is there sure to be room above it. */
	return j->options.durable && !j->options.clustered &&
	    journal_unsynced(j) / 5 * 4 > j->options.unsynced_max;
}

/* Large values and the snapshot take turns, so that neither starves. */
bool
saver_step(struct journal *j)
{
	struct saver *s = &j->saver;
	const bool purges = omit_follow_table(j);
	const struct orders o = read_orders(j);

	s->is_busy =
	    is_amid_item(s) || o.deferred != NULL || o.is_walking || o.wanted || o.broken || purges;
	report_starvation(j, &o);
	if (journal_has_window(j))
		journal_watch_window(j);
	if (j->options.durable)
		journal_watch_stall(j);
	if (!o.may_append || omit_delays_copies(j))
		return false;
	if (!is_amid_item(s) && is_due(j, &o)) {
		begin_snapshot(j, &o);
		return true;
	}
	if (buffer_used(&j->buffer) > MIN(j->buffer.size / 4, j->options.burst_max / 2) ||
	    awaits_sync(j, &o))
		return false;
	if (purges && !is_amid_item(s))
		omit_purge(j);
	s->is_snapshots_turn = !s->is_snapshots_turn;
	if (!is_amid_item(s) && o.is_walking && (o.deferred == NULL || s->is_snapshots_turn) &&
	    step_snapshot(j, &o))
		return true;
	if (o.deferred == NULL && (!is_amid_item(s) || o.space == SPACE_WAIT))
		return purges && !is_amid_item(s);
	return step_large(j, o.deferred);
}

uint64_t
saver_rest(struct journal *j)
{
	if (!j->saver.is_busy)
		return j->options.durable ? WINDOW_STEP_US - journal_now(j) % WINDOW_STEP_US
					  : SECOND_US;
	return journal_state(j) == JOURNAL_OK ? BUSY_REST_US : 10 * BUSY_REST_US;
}

void
saver_fini(struct journal *j)
{
	struct deferred *d;

	if (j->saver.pin != NULL)
		store_unpin(j->store, j->saver.pin);
	buffer_fini(&j->saver.slice);
	item_scan_fini(&j->saver.scan);
	while ((d = STAILQ_FIRST(&j->deferred)) != NULL) {
		STAILQ_REMOVE_HEAD(&j->deferred, link);
		free(d);
	}
}
