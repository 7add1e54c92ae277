/* server/journal/load.c: journal_load. It replays the planned segments and begins the first run.
 *
 * The replay stops at the first place without a valid block. If no later block says that this place
 * was synced, a crash has torn the log there, and the log ends. Otherwise the log is damaged. The
 * lost part may have held a delete, so the load discards all earlier items and then continues.
 *
 * At the end the log must hold no item that the store lacks: a delete of such a key would find
 * nothing and not be logged, and a later load could bring the item back. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "server/journal/aside.h"
#include "server/journal/lanes.h"
#include "server/journal/prefetch.h"
#include "server/journal/reader.h"
#include "server/journal/replay.h"
#include "slab/flush.h"
#include "slab/headroom/overdraft.h"

/* Bounds on the store's clock, which has room for 17 years. Items that expired more than HISTORY
 * seconds ago are simply expired, and a longer downtime than DOWNTIME counts as that. */
#define HISTORY_SECONDS  (INT64_C(1) << 24)
#define DOWNTIME_SECONDS (UINT32_C(1) << 27)

#define DROPS_LEAST       ((size_t)16 << 20)
#define MAINTENANCE_BYTES ((uint64_t)1 << 20)

#define FORMAT_PROVISIONAL 3u /* the first with provisional blocks */

struct load {
	struct journal *journal;
	struct replay replay;
	struct reader reader, scout;
	struct lookahead ahead;
	struct prefetch prefetch;
	journal_progress *progress;
	void *context;
	uint64_t total, done, maintained;
	int error;

	uint64_t end;              /* the place after the last block; 0 = nothing was loaded */
	struct logfile_block last; /* without its payload */
	uint32_t first;            /* the first segment of the replay */
	uint32_t before_first;     /* the segment that FIRST continues; numbers can have gaps */
	uint64_t ceiling;          /* of the newest head */
	bool has_items, ended, damaged, is_foreign;
	bool needs_snapshot, has_read_error;

	bool has_scouted;
	uint64_t vouched; /* the highest place that a block after the first break calls synced */
};

/* ---------------------------------------------------------------- breaks */

static void
scout_segment(struct load *l, const struct segment *s, uint32_t offset)
{
	struct logfile_block block;

	reader_open(&l->scout, s->number, s->limit);
	while (reader_seek(&l->scout, &offset))
		while (reader_next(&l->scout, &offset, &block))
			if (block.synced > l->vouched)
				l->vouched = block.synced;
	/* Nobody knows what an unreadable segment would say. */
	if ((l->scout.failed || s->unreadable) && place_of(s->number, UINT32_MAX) > l->vouched)
		l->vouched = place_of(s->number, UINT32_MAX);
	l->has_read_error |= l->scout.failed;
	reader_close(&l->scout);
}

static bool
was_synced(struct load *l, const struct segment *s, uint32_t offset)
{
	const struct syncer *all = &l->journal->syncer;

	for (const struct segment *t = s; !l->has_scouted && t < all->segments + all->count; t++)
		if (!t->unused)
			scout_segment(l, t, t == s ? offset : 0);
	l->has_scouted = true;
	return l->reader.failed || l->vouched > place_of(s->number, offset);
}

static void
forget(struct load *l)
{
	if (l->has_items)
		replay_forget(&l->replay);
	l->has_items = l->replay.has_gap = false;
	l->end = 0;
}

/* Whether the load ends here. */
static bool
refuses_damage(struct load *l, uint32_t number, const char *what)
{
	const bool is_read_error = l->has_read_error || l->reader.failed || l->ahead.reader.failed;

	if (l->error == 0 && refusal_of_damage(l->journal, number, what, is_read_error))
		l->error = -EPERM;
	return l->error != 0;
}

static void
report_damage(struct load *l, uint32_t number, const char *what)
{
	lanes_drain(&l->replay);
	if (l->journal->salvage != NULL) {
		l->damaged = true;
		return;
	}
	if (refuses_damage(l, number, what))
		return;
	if (l->has_items)
		missing_add_all(l->journal, MISSING_DAMAGED);
	if (!l->damaged || l->has_items)
		log_warn("journal: %s/" SEGMENT_NAME " %s; only later writes are loaded",
		    l->journal->options.directory, number, what);
	l->damaged = true;
	forget(l);
}

/* No valid block is at *OFFSET. Returns whether the segment continues, from the new *OFFSET. */
static bool
pass_break(struct load *l, const struct segment *s, uint32_t *offset)
{
	if (!was_synced(l, s, *offset)) {
		l->ended = true;
		return false;
	}
	report_damage(
	    l, s->number, l->reader.failed || s->unreadable ? "cannot be read" : "is damaged");
	return reader_seek(&l->reader, offset);
}

/* ---------------------------------------------------------------- segments */

/* Past this limit, a snapshot is cheaper than a REMOVE for each dropped key. */
static void
limit_drops(struct load *l)
{
	const struct key_list *drops = &l->replay.drops;
	const uint64_t limit = DROPS_LEAST + l->journal->options.memory_limit / 64;

	l->needs_snapshot |= drops->bytes.failed || drops->bytes.len > limit;
	if (l->needs_snapshot)
		key_list_fini(&l->replay.drops);
}

static bool
is_plausible(const struct load *l, const struct logfile_block *block)
{
	return block->base <= l->reader.number &&
	    journal_store_time(l->journal, block->time) <= DOWNTIME_SECONDS;
}

static void
skip_records(struct journal *j, struct logfile_block *block)
{
	struct logfile_record r;

	while (logfile_record_decode(&r, &block->payload) == LOGFILE_OK) {
		if (r.kind != LOGFILE_NOTE)
			continue;
		j->skipped_note.len = 0;
		buffer_append(&j->skipped_note, r.value);
	}
	block->payload.len = 0;
}

/* Such a run is provisional until its snapshot is complete. If it is loaded, it needs no older item,
 * and some of those were deleted in the gap. */
static bool
begins_run_after_gap(const struct segment *s, const struct logfile_block *block)
{
	return s->has_head && (s->head.flags & LOGFILE_AFTER_GAP) &&
	    place_offset(block->position) == LOGFILE_HEAD && (block->flags & LOGFILE_PROVISIONAL);
}

/* The head of a skipped block still counts: its time has passed, and its CAS tokens are used. */
static void
load_block(struct load *l, const struct segment *s, struct logfile_block *block, uint32_t behind)
{
	const enum lookahead_verdict verdict = lookahead_judge(&l->ahead, s, block);
	const uint64_t done = l->done + behind;

	if (verdict == LOOKAHEAD_LOAD && begins_run_after_gap(s, block))
		forget(l);
	if (verdict == LOOKAHEAD_UNREADABLE)
		report_damage(l, l->ahead.reader.number, "cannot be read");
	else
		l->has_items = true;
	if (verdict != LOOKAHEAD_LOAD)
		skip_records(l->journal, block);
	if (is_plausible(l, block) && replay_block(&l->replay, block)) {
		l->last = *block;
		l->end = place_of(l->reader.number, behind);
	} else {
		report_damage(l, l->reader.number, "has a malformed block");
	}
	if (l->ahead.no_memory)
		l->error = -ENOMEM;
	limit_drops(l);
	if (done - l->maintained >= MAINTENANCE_BYTES) {
		l->maintained = done;
		prefetch_advance(&l->prefetch, done);
		(void)store_maintenance(l->replay.store);
	}
	if (l->progress != NULL && !l->progress(l->context, done, l->total))
		l->error = -ECANCELED;
}

/* A run after a gap is skipped or replaces all items, so a durable log shows no gap. */
static void
enter_head(struct load *l, const struct segment *s)
{
	if (!(l->last.flags & LOGFILE_SEALED))
		replay_end_run(&l->replay);
	l->replay.has_gap |= l->has_items && (s->head.flags & LOGFILE_AFTER_GAP) &&
	    (!l->journal->options.durable || s->head.version < FORMAT_PROVISIONAL);
	l->end = place_of(s->number, LOGFILE_HEAD);
	l->last.flags &= (uint8_t)~LOGFILE_SEALED;
}

/* Returns true if S ends with a seal. */
static bool
load_blocks(struct load *l, const struct segment *s)
{
	uint32_t offset = s->has_head ? LOGFILE_HEAD : 0;
	struct logfile_block block;

	if (s->has_head)
		enter_head(l, s);
	else if (!pass_break(l, s, &offset))
		return false;
	while (offset != s->limit && l->error == 0) {
		if (lanes_read(&l->replay, &l->reader, &offset, &block)) {
			load_block(l, s, &block, offset);
			if (block.flags & LOGFILE_SEALED)
				return true;
		} else if (!pass_break(l, s, &offset)) {
			return false;
		}
	}
	return false;
}

static void
leave_segment(struct load *l, const struct segment *s)
{
	struct journal_disk *disk = l->journal->disk;
	const int fd = l->reader.fd;

	lanes_drain(&l->replay);
	if (fd >= 0 && l->error == 0)
		disk->forget(disk, fd, UINT32_MAX);
	reader_close(&l->reader);
	l->needs_snapshot |= s->is_unsynced;
	l->done += s->size;
}

static void
load_segment(struct load *l, struct segment *s, const struct segment *end)
{
	bool sealed = false;

	if (l->first == 0) {
		const uint32_t previous = s->has_head ? place_segment(s->head.previous) : 0;

		l->first = s->number;
		l->before_first = previous != 0 ? previous : s->number - 1;
	}
	reader_open(&l->reader, s->number, s->limit);
	l->replay.segment = s;
	if (!l->ended)
		sealed = load_blocks(l, s);
	leave_segment(l, s);
	/* A log that is set aside may end with a seal. */
	sealed &= l->journal->salvage == NULL || s + 1 < end;
	if (sealed && s->limit == 0 && (s + 1 == end || s[1].number != s->number + 1))
		report_damage(l, s->number + 1, "is missing");
}

/* The store was emptied while the disk was full, and the log had no room to say so. */
static bool
forget_if_emptied(struct load *l)
{
	struct journal *j = l->journal;
	const size_t note_len = j->note_len;

	if (l->last.base >= j->marker.empty_before || l->error != 0)
		return false;
	replay_forget(&l->replay);
	missing_fini(&j->missing);
	j->note_len = note_len;
	l->needs_snapshot = true;
	return true;
}

static void
load_segments(struct load *l)
{
	const struct syncer *all = &l->journal->syncer;

	lanes_start(&l->replay);
	prefetch_start(&l->prefetch, l->journal, l->replay.lanes == NULL);
	for (size_t i = 0; i < all->count && l->error == 0; i++)
		if (!all->segments[i].unused)
			load_segment(l, &all->segments[i], all->segments + all->count);
	prefetch_stop(&l->prefetch);
	lanes_stop(&l->replay);
	replay_end_run(&l->replay);
	reader_close(&l->ahead.reader);
	if (marker_is_ahead(l->journal, l->end))
		report_damage(
		    l, place_segment(l->journal->marker.place), "is missing, cut short or damaged");
	for (size_t i = 0; i < all->count; i++)
		all->segments[i].unused |= all->segments[i].number > place_segment(l->end);
	if (l->damaged)
		l->journal->marker.empty_before = 0;
	if (forget_if_emptied(l))
		return;
	if (!l->damaged && l->last.base != 0 && l->first > l->last.base &&
	    !refuses_damage(l, l->before_first, "is missing"))
		log_warn(
		    "journal: %s/" SEGMENT_NAME
		    " is missing, or was deleted because the disk was full; only later writes are loaded",
		    l->journal->options.directory, l->before_first);
	l->damaged |= l->last.base != 0 && l->first > l->last.base;
}

/* ---------------------------------------------------------------- before the replay */

static uint32_t
seconds_since(const struct journal *j, uint32_t wall)
{
	const uint32_t now = j->disk->wall(j->disk);

	return now < wall ? 0 : now - wall < DOWNTIME_SECONDS ? now - wall : DOWNTIME_SECONDS;
}

static void
size_index(const struct journal *j, const struct logfile_head *head)
{
	const uint64_t limit = store_limit(j->store);

	store_expect(j->store,
	    head->bytes > limit ? head->items / (head->bytes / (limit / 64)) * 64 : head->items);
}

/* The plan may be wrong without this head. */
static void
check_head(struct load *l, const struct segment *s)
{
	if (s->unreadable && (!s->unused || !l->journal->exists) &&
	    refusal_of_damage(l->journal, s->number, "cannot be read", true))
		l->error = -EPERM;
}

/* Chooses the store's clock so that the whole log fits on it. */
static void
prepare(struct load *l)
{
	struct journal *j = l->journal;
	const struct logfile_head *oldest = NULL, *newest = NULL;

	for (size_t i = 0; i < j->syncer.count; i++) {
		const struct segment *s = &j->syncer.segments[i];

		l->total += s->unused ? 0 : s->size;
		if (s->has_head && !s->unused) {
			oldest = oldest != NULL ? oldest : &s->head;
			newest = &s->head;
		}
	}
	l->last.time = l->last.wall = j->disk->wall(j->disk);
	j->zero = (int64_t)l->last.time - REPLAY_FIRST_TIME;
	if (newest == NULL)
		return;
	l->last = (struct logfile_block){.time = newest->time, .wall = newest->wall};
	l->ceiling = newest->ceiling;
	j->zero = (int64_t)oldest->time - REPLAY_FIRST_TIME;
	if (j->zero < newest->time - HISTORY_SECONDS)
		j->zero = newest->time - HISTORY_SECONDS;
	size_index(j, newest);
}

/* ---------------------------------------------------------------- after the replay */

static bool
is_clean(const struct load *l)
{
	return l->last.flags & LOGFILE_CLEAN;
}

/* Continues the store's clock to the millisecond from LAST, the time of the last block. */
static bool
resume_exactly(const struct load *l, uint32_t last)
{
	const struct journal *j = l->journal;
	const int64_t epoch_ms =
	    ((int64_t)l->last.wall - last) * 1000 + l->last.phase - LOGFILE_PHASE_ZERO;

	return l->last.phase != 0 && last >= REPLAY_FIRST_TIME &&
	    j->disk->wall(j->disk) >= l->last.wall &&
	    store_epoch_resume(j->store, epoch_ms, last, j->disk->wall(j->disk));
}

/* Otherwise both clocks count whole seconds. After a crash, one more second makes sure that an item that had
 * expired, and whose delete therefore found nothing, stays expired. */
static void
catch_up(struct load *l)
{
	struct journal *j = l->journal;
	const uint32_t last = journal_store_time(j, l->last.time);
	uint32_t now = (last < DOWNTIME_SECONDS ? last : DOWNTIME_SECONDS) +
	    seconds_since(j, l->last.wall) + (j->exists && !is_clean(l));

	store_seqno_raise(j->store, l->last.ceiling);
	if (!is_clean(l))
		store_seqno_raise(j->store, l->ceiling);
	if (!resume_exactly(l, last))
		store_clock_set(j->store, now > REPLAY_FIRST_TIME ? now : REPLAY_FIRST_TIME);
	if (l->last.flush_at != 0)
		store_flush(j->store, journal_store_time(j, l->last.flush_at));
	journal_take_clock(j);
}

static void
warn_of_clock(const struct load *l)
{
	const uint32_t now = l->journal->disk->wall(l->journal->disk);

	if (now < l->last.wall)
		log_warn(
		    "journal: the system clock is %u s earlier than the end of the log, so TTLs have "
		    "not run while the server was down",
		    l->last.wall - now);
}

static void
discard_if_foreign(struct load *l)
{
	const struct journal *j = l->journal;

	if (j->note_len == 0 || j->options.clustered || l->error != 0)
		return;
	if (refusal_of_foreign_log(l->journal)) {
		l->error = -EPERM;
		return;
	}
	log_warn(
	    "journal: a cluster node wrote %s, and other nodes may have changed its items; starting empty",
	    j->options.directory);
	missing_add_all(l->journal, MISSING_FOREIGN);
	l->is_foreign = true;
	forget(l);
}

static void
log_drops(struct load *l)
{
	struct journal *j = l->journal;
	struct slice name;

	while (key_list_take(&l->replay.drops, &name)) {
		const struct store_key key = store_key(j->store, name.ptr, name.len);
		struct store_entry entry;

		store_enter_from(j->store, &key, &entry, STORE_FROM_DISK);
		if (!entry.found)
			journal_append(j,
			    &(struct logfile_record){
				.kind = LOGFILE_REMOVE, .cause = LOGFILE_BY_EVICTION, .key = name});
		store_leave(&entry);
		if (buffer_used(&j->buffer) > j->buffer.size / 4)
			journal_settle(j);
	}
}

/* If the disk does not allow that, the journal starts as failed. */
static void
settle_or_fail(struct journal *j, bool needs_snapshot)
{
	const uint64_t snapshots = j->stats.snapshots;

	j->snapshot_wanted = needs_snapshot;
	journal_settle(j);
	if (j->broken ||
	    (j->syncer.run_synced && j->synced.position == journal_position(j) &&
		(!needs_snapshot || j->stats.snapshots > snapshots)))
		return;
	journal_fail(j, "write", ENOSPC);
	journal_settle(j);
}

/* A record of a dropped mark would set that mark again in the next load. */
bool
journal_forget_flushes(struct journal *j)
{
	bool had_any;

	store_flush_cancel(j->store);
	store_unobserve(j->store, journal_observe, j);
	had_any = store_forget_flushes(j->store);
	store_observe(j->store, journal_observe, j);
	/* Without its flushes, the log must not pass for that of the note's cluster. */
	if (had_any && j->note_len > 0)
		(void)journal_note(j, SLICE_LITERAL("?"));
	if (had_any)
		settle_or_fail(j, true);
	return had_any;
}

/* The log must match the store, and the ceiling be synced, before a client is served. */
static void
begin_logging(struct load *l)
{
	struct journal *j = l->journal;
	const bool needs_snapshot = l->end != 0 &&
	    (l->needs_snapshot || l->damaged || l->replay.has_gap || l->replay.has_undone_copy);

	j->written = (struct mark){.place = l->end,
	    .as_of = journal_now(j),
	    .base = l->last.base != 0 ? l->last.base : l->first};
	j->synced = j->written;
	j->snapshot_ended_at = j->written.as_of;
	/* The snapshot hides the gap, so the next load must not find a note that overlooks it. */
	if (l->replay.has_gap)
		j->note_len = 0;
	if (j->options.clustered && !j->loaded.complete && (j->exists || l->damaged))
		j->incomplete_until = UINT64_MAX;
	j->note_is_doubtful = j->note_len > 0 && !is_clean(l);
	/* Even before a snapshot: a crash during its clean-up leaves a tail of the old log. */
	log_drops(l);
	if (needs_snapshot)
		log_notice(
		    "journal: saving a snapshot, because the log has items that were not loaded");
	settle_or_fail(j, needs_snapshot);
}

static int
report(const struct load *l, uint64_t began_at)
{
	struct journal *j = l->journal;
	struct store_stats live;

	if (j->skipped_note.failed)
		return -ENOMEM;
	if (j->note_len > 0) {
		if ((j->loaded_note = malloc(j->note_len)) == NULL)
			return -ENOMEM;
		memcpy(j->loaded_note, j->note, j->note_len);
	}
	store_stats(j->store, &live);
	j->loaded = (struct journal_loaded){
	    .flush_done = l->replay.flush_done,
	    .found = j->exists,
	    .clean = is_clean(l) && l->end != 0,
	    .stop_id = is_clean(l) && l->end != 0 ? j->id ^ l->end : 0,
	    .complete = j->exists && !l->damaged && !l->is_foreign &&
		!(l->last.flags & LOGFILE_PARTIAL) && missing_on_flash(j) == 0,
	    .has_gap = l->replay.has_gap,
	    .note = slice_of(j->loaded_note, j->note_len),
	    .skipped_note = buffer_bytes(&j->skipped_note),
	    .items = live.items,
	    .bytes = l->total,
	    .milliseconds = (journal_now(j) - began_at) / 1000,
	};
	return 0;
}

static void
report_losses(const struct load *l)
{
	struct journal *j = l->journal;

	missing_report(j, l->damaged, l->last.flags & LOGFILE_PARTIAL);
	if (j->salvage == NULL)
		return;
	j->salvage->wall = l->last.wall;
	j->salvage->damaged = l->damaged;
	j->salvage->refused = missing_refused(j);
	j->salvage->on_flash = missing_on_flash(j);
}

/* The last check of a start, and its first change to the directory. */
static int
accept_load(struct journal *j)
{
	int result;

	if (refusal_of_limits(j))
		return -EPERM;
	if ((result = marker_follow_options(j)) != 0) {
		(void)snprintf(j->refusal, sizeof(j->refusal),
		    "cannot %s the file \"" MARKER_NAME "\": %s",
		    j->options.durable ? "create" : "delete", strerror(-result));
		return -EPERM;
	}
	segments_shrink_loaded(j);
	manifest_resume(j);
	retain_init(j);
	return 0;
}

static void
load(struct load *l)
{
	struct journal *j = l->journal;
	const uint64_t began_at = journal_now(j);

	prepare(l);
	for (size_t i = 0; i < j->syncer.count; i++)
		check_head(l, &j->syncer.segments[i]);
	j->drops = &l->replay.drops;
	store_observe(j->store, journal_observe, j);
	store_observe_stubs(j->store, journal_observe_stub, j);
	store_keep_flush_marks(j->store, true);
	overdraft_begin(j->store);
	load_segments(l);
	store_keep_flush_marks(j->store, j->options.clustered);
	store_sweep_all(j->store);
	discard_if_foreign(l);
	warn_of_clock(l);
	catch_up(l);
	overdraft_end(j->store);
	limit_drops(l);
	j->drops = NULL;
	if (l->error == 0)
		l->error = report(l, began_at);
	if (l->error == 0 && j->salvage == NULL)
		l->error = accept_load(j);
	if (l->error == 0)
		report_losses(l);
	missing_fini(&j->missing);
	if (l->error == 0 && j->salvage == NULL)
		begin_logging(l);
	else
		journal_stop_observing(j);
}

/* Huge pages are much cheaper to fault in, but a sparse ring holds two or three steps. */
static size_t
buffer_step(const struct journal_options *o)
{
	if (!o->has_sparse_buffer)
		return 0;
	return o->memory_limit >= 256 * BUFFER_HUGE_PAGE ? BUFFER_HUGE_PAGE : BUFFER_HUGE_PAGE / 8;
}

int
journal_load(struct journal *j, struct store *st, journal_progress *progress, void *context)
{
	struct load l = {.journal = j, .progress = progress, .context = context, .error = -ENOMEM};
	const bool has_reader = reader_init(&l.reader, j->disk, j->id);
	const bool has_lookahead = lookahead_init(&l.ahead, j);

	ASSERT(j->store == NULL);
	j->store = st;
	replay_init(&l.replay, j, &l.ahead);
	if (reader_init(&l.scout, j->disk, j->id) && has_reader && has_lookahead &&
	    buffer_init(&j->buffer, j->options.buffer_size, buffer_step(&j->options))) {
		l.error = 0;
		load(&l);
	}
	replay_fini(&l.replay);
	lookahead_fini(&l.ahead);
	reader_fini(&l.scout);
	reader_fini(&l.reader);
	store_stats_reset(st);
	if (l.error != 0 || j->salvage != NULL)
		j->store = NULL;
	return l.error;
}
