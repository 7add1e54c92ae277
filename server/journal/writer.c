/* server/journal/writer.c: writes the buffer to the current segment, in blocks.
 *
 * The writer never waits for a sync and creates no file: the syncer hands it a spare segment. */
#include <errno.h>

#include "server/journal/impl.h"

#define TICK_US    5000u /* the longest that a change waits in the buffer of an idle writer */
#define HURRIED_US 100u

/* A standalone server reserves a range of sequence numbers, and renews it when half is used. After
 * a crash it continues above them, so no CAS token is given twice. */
#define RESERVED_SEQNOS (UINT64_C(1) << 26)

/* While a slow sync delays the spare, a segment grows beyond its size. After EXCESS_LAGGING buffers,
 * only keys are logged, and then the writer waits. */
#define EXCESS_LAGGING 2u
#define EXCESS_MAX     6u

/* Clients can keep renaming values faster than the saver copies them for a snapshot. */
#define MOVES_WAIT_US (5 * SECOND_US)
#define MOVES_QUEUED  1024u

/* Writes are refused if a value is deferred after so many buffers, or so long, of provisional blocks. */
#define OWED_BUFFERS 2u
#define OWED_US      (SECOND_US / 2)

/* What the other threads had said when a step began. */
struct orders {
	enum phase phase;
	uint64_t synced_place;
	bool has_spare, spare_failed, is_partial;
	bool is_incomplete; /* the load has lost writes, and no note says so yet */
	bool saves_space;   /* see space.c */
	bool has_gap;       /* changes were lost, and no snapshot is written yet */
	bool ends_snapshot; /* all of the snapshot is written */
	uint32_t snapshot_base;
	uint64_t snapshot_end, snapshot_walked_at;
};

static struct orders
read_orders(struct journal *j)
{
	struct orders o;

	lock_take(&j->lock);
	o = (struct orders){
	    .phase = j->phase,
	    .synced_place = j->synced.place,
	    .has_spare = j->spare_fd >= 0,
	    .spare_failed = j->no_space || j->spare_failed,
	    .saves_space = j->no_space && journal_is_strict(j),
	    .ends_snapshot = j->stage == SNAPSHOT_WALKED && j->buffer.tail >= j->snapshot_end,
	    .snapshot_base = j->snapshot_base,
	    .snapshot_end = j->snapshot_end,
	    .snapshot_walked_at = j->snapshot_walked_at,
	    .is_partial = j->broken || j->filling_holes,
	    .is_incomplete = j->written.firm < j->incomplete_until,
	    .has_gap = j->broken && j->stage != SNAPSHOT_WRITTEN,
	};
	lock_release(&j->lock);
	return o;
}

static bool
exceeds(const struct journal *j, unsigned buffers)
{
	return place_offset(j->writer.place) > j->options.segment_size + buffers * j->buffer.size;
}

/* ---------------------------------------------------------------- writing */

static void
set_write_full(struct journal *j, bool full)
{
	lock_take(&j->lock);
	j->write_full = full;
	journal_unlock_and_tell(j);
	bell_ring(&j->syncer_bell);
}

/* After a full disk, the same place is written again. If the history can give way, no write is
 * refused meanwhile. */
static bool
write_at(struct journal *j, struct slice head, struct slice body, uint32_t offset)
{
	const bool has_history = load_relaxed(&j->retention.count) > 0;
	const int result = j->disk->write(j->disk, j->writer.fd, head, body, offset);
	const bool is_full = result == -ENOSPC || result == -EDQUOT;

	if (is_full && has_history) {
		store_relaxed(&j->retention.writer_waits, true);
		bell_ring(&j->syncer_bell);
	} else if (is_full) {
		set_write_full(j, true);
	} else if (result != 0) {
		journal_fail(j, "write", -result);
	}
	return result == 0;
}

static bool
write_bytes(struct journal *j, struct slice head, struct slice body)
{
	struct writer *w = &j->writer;

	if (!write_at(j, head, body, place_offset(w->place)))
		return false;
	w->place += head.len + body.len;
	w->bytes += head.len + body.len;
	(void)add_relaxed(&j->disk_bytes, head.len + body.len);
	return true;
}

static uint64_t
next_ceiling(const struct journal *j)
{
	const uint64_t seqno = store_seqno(j->store);

	if (j->options.clustered || seqno > STORE_SEQNO_MAX - RESERVED_SEQNOS)
		return seqno;
	return seqno + RESERVED_SEQNOS / 2 > j->writer.ceiling ? seqno + RESERVED_SEQNOS
							       : j->writer.ceiling;
}

static bool
write_head(struct journal *j)
{
	struct logfile_head *head = &j->writer.head;
	char bytes[LOGFILE_HEAD];
	struct store_stats live;

	store_stats(j->store, &live);
	head->allows_high_databases = store_uses_high_databases(j->store);
	head->items = live.items;
	head->bytes = live.bytes;
	head->ceiling = next_ceiling(j);
	head->time = journal_log_time(j, store_clock(j->store));
	head->wall = j->disk->wall(j->disk);
	logfile_head_encode(bytes, head);
	return write_bytes(j, slice_of(bytes, sizeof(bytes)), slice_of(NULL, 0));
}

/* Says when the store's second NOW began, relative to the Unix second WALL. */
static uint16_t
phase_of(const struct journal *j, uint32_t now, uint32_t wall)
{
	const int64_t phase =
	    store_epoch(j->store) + ((int64_t)now - wall) * 1000 + LOGFILE_PHASE_ZERO;

	return phase > 0 && phase < 2 * LOGFILE_PHASE_ZERO ? (uint16_t)phase : 0;
}

/* A durable log has every synced write, even after a failure. */
static bool
lacks_items(const struct journal *j, const struct orders *o)
{
	if (j->options.durable)
		return o->is_incomplete;
	return (o->is_partial && !o->ends_snapshot) || load_relaxed(&j->has_holes);
}

/* The store is read after PAYLOAD was taken, so the block has the effect of every flush in it. */
static struct logfile_block
block_of(const struct journal *j, const struct orders *o, struct slice payload)
{
	const uint32_t now = store_clock(j->store);
	struct logfile_block block = {
	    .position = j->writer.place,
	    .payload = payload,
	    .synced = o->synced_place,
	    .time = journal_log_time(j, now),
	    .wall = j->disk->wall(j->disk),
	    .base = o->ends_snapshot ? o->snapshot_base : j->writer.base,
	    .flags = lacks_items(j, o) ? LOGFILE_PARTIAL : 0,
	};

	block.phase = phase_of(j, now, block.wall);
	block.flush_at = journal_log_time(j, store_flush_due(j->store));
	block.flushed = store_flushed(j->store);
	block.ceiling = next_ceiling(j);
	return block;
}

static bool
write_block(struct journal *j, const struct logfile_block *block)
{
	char head[LOGFILE_BLOCK_HEAD];

	logfile_block_seal(head, block, j->id);
	return write_bytes(j, slice_of(head, sizeof(head)), block->payload);
}

/* ---------------------------------------------------------------- reporting progress */

/* Dates the marks, for the seconds by which the journal is behind. */
static void
probe(struct journal *j, uint64_t now) REQUIRES(j->lock)
{
	struct writer *w = &j->writer;

	if (j->written.position < w->probe_position)
		return;
	j->written.as_of = w->probe_at;
	w->probe_position = journal_position(j);
	w->probe_at = now;
	if (j->written.position == w->probe_position)
		j->written.as_of = now;
	if (j->synced.position == j->written.position)
		j->synced.as_of = j->written.as_of;
}

/* Reports that BLOCK is written. */
static void
publish(struct journal *j, const struct logfile_block *block, bool ends_snapshot)
{
	struct writer *w = &j->writer;
	const bool lagging = exceeds(j, EXCESS_LAGGING);
	bool changed;

	w->block_at = journal_now(j);
	w->base = block->base;
	w->is_provisional = block->flags & LOGFILE_PROVISIONAL;
	lock_take(&j->lock);
	j->sync_now |= ends_snapshot ||
	    place_segment(w->place) != place_segment(j->written.place) ||
	    (block->ceiling != w->ceiling && !j->options.clustered) ||
	    (block->flags & LOGFILE_CLEAN);
	w->ceiling = block->ceiling;
	j->written = (struct mark){j->buffer.tail, w->place, w->bytes, j->written.as_of, w->base,
	    w->is_provisional ? j->written.firm : j->buffer.tail};
	probe(j, w->block_at);
	if (ends_snapshot && j->stage == SNAPSHOT_WALKED) {
		j->stage = SNAPSHOT_WRITTEN;
		j->filling_holes = false;
	}
	changed = j->write_full || j->lagging != lagging;
	j->write_full = false;
	j->lagging = lagging;
	if (changed)
		journal_unlock_and_tell(j);
	else
		lock_release(&j->lock);
}

static void
wake_syncer_if_due(struct journal *j)
{
	const uint64_t now = journal_now(j);
	bool due;

	lock_take(&j->lock);
	due = syncer_is_due(j, now);
	lock_release(&j->lock);
	if (due)
		bell_ring(&j->syncer_bell);
}

/* ---------------------------------------------------------------- segments and runs */

/* Every segment gets the note, so that it outlives the older segments. */
static void
take_spare(struct journal *j, uint64_t previous, uint8_t flags) REQUIRES(j->lock)
{
	struct writer *w = &j->writer;

	if (j->spare_number <= load_relaxed(&j->manifest.covered))
		flags |= LOGFILE_IN_MANIFEST;
	w->fd = j->spare_fd;
	w->place = place_of(j->spare_number, 0);
	w->head = (struct logfile_head){.purpose = LOGFILE_JOURNAL,
	    .flags = flags | LOGFILE_KNOWS_STUBS,
	    .id = j->id,
	    .position = w->place,
	    .previous = previous};
	j->spare_fd = -1;
	journal_repeat_note(j);
}

/* The seal shows a later load that the next segment must exist. */
static bool
rotate(struct journal *j, struct orders *o)
{
	struct logfile_block seal;

	o->ends_snapshot = false;
	seal = block_of(j, o, slice_of(NULL, 0));
	seal.flags |= LOGFILE_SEALED | (j->writer.is_provisional ? LOGFILE_PROVISIONAL : 0);
	if (!write_block(j, &seal))
		return false;
	lock_take(&j->lock);
	if (j->phase == PHASE_RUNNING)
		take_spare(j, j->writer.place, 0);
	lock_release(&j->lock);
	bell_ring(&j->saver_bell);
	return true;
}

/* After a failure the old log lacks deletes, so the new run does not continue it. With
 * --sync=always it does: no missing change was acknowledged, and the old log has all that were. */
static void
begin_run(struct journal *j) REQUIRES(j->lock)
{
	const uint64_t previous = j->broken && !journal_is_strict(j) ? 0 : j->synced.place;

	take_spare(j, previous, j->broken && previous != 0 ? LOGFILE_AFTER_GAP : 0);
	j->writer.base = previous != 0 ? j->synced.base : j->spare_number;
	unfinished_fini(&j->writer.unfinished);
	j->run_base = j->spare_number;
	j->phase = PHASE_RUNNING;
}

static bool
step_between_runs(struct journal *j)
{
	const uint64_t now = journal_now(j);
	bool broken, is_empty, worked = true;

	lock_take(&j->lock);
	broken = j->broken;
	lock_release(&j->lock);
	is_empty = !broken || buffer_discard(&j->buffer);
	lock_take(&j->lock);
	if (j->phase == PHASE_BROKEN) {
		j->writer.fd = -1;
		j->write_full = j->lagging = false;
		j->phase = PHASE_RELEASED;
	} else if (j->phase == PHASE_FRESH && j->spare_fd >= 0 && is_empty &&
	    now >= j->may_begin_at) {
		begin_run(j);
	} else {
		worked = false;
	}
	lock_release(&j->lock);
	if (worked)
		bell_ring(&j->syncer_bell);
	return worked;
}

/* ---------------------------------------------------------------- the step */

static size_t
payload_max(const struct journal *j)
{
	const size_t share = j->options.segment_size / 16;

	return share < LOGFILE_PAYLOAD_MAX ? share : LOGFILE_PAYLOAD_MAX;
}

/* An empty block once a second records the time, and vouches for what is synced. */
static bool
needs_empty_block(const struct journal *j, const struct orders *o)
{
	const struct writer *w = &j->writer;

	return o->ends_snapshot || place_offset(w->place) == LOGFILE_HEAD ||
	    (!j->settling && !o->saves_space && journal_now(j) - w->block_at >= SECOND_US);
}

/* The walk may have seen the changes of an open group, or missed a value that has moved. A load needs
 * the older segments until both are complete in the newer ones. */
static bool
needs_old_segments(const struct journal *j, const struct orders *o)
{
	const struct unfinished *u = &j->writer.unfinished;

	if (open_groups_begin_before(&u->groups, o->snapshot_end) || u->saved < u->moved ||
	    unfinished_awaits_group(u))
		return true;
	if (!unfinished_lacks_value(u))
		return false;
	return journal_is_strict(j) || j->options.durable ||
	    journal_now(j) - o->snapshot_walked_at < MOVES_WAIT_US;
}

/* Only with --sync=always may a load skip written blocks: nothing in them was acknowledged. */
static bool
is_provisional(const struct journal *j, const struct orders *o)
{
	return journal_is_strict(j) &&
	    ((o->has_gap && !o->ends_snapshot) || unfinished_lacks_value(&j->writer.unfinished));
}

/* Call it for each BLOCK before its records leave the buffer. */
static void
watch_debt(struct journal *j, const struct logfile_block *block)
{
	struct writer *w = &j->writer;

	if (!(block->flags & LOGFILE_PROVISIONAL)) {
		if (j->owes_too_much)
			store_relaxed(&j->owes_too_much, false);
	} else if (!w->is_provisional) {
		w->debt_position = j->buffer.tail;
		w->debt_at = journal_now(j);
	} else if (w->unfinished.owed > j->buffer.tail &&
	    (j->buffer.tail - w->debt_position > OWED_BUFFERS * j->buffer.size ||
		journal_now(j) - w->debt_at > OWED_US)) {
		store_relaxed(&j->owes_too_much, true);
	}
}

/* Call it after buffer_peek: a snapshot that begins later finds the values under their new names.
 * If renames keep a snapshot from ending, they count as new values, for which writes wait. */
static void
watch_moves(struct journal *j)
{
	const uint64_t now = journal_now(j);
	bool copies;

	lock_take(&j->lock);
	j->writer.unfinished.has_snapshot =
	    j->stage == SNAPSHOT_WALKING || j->stage == SNAPSHOT_WALKED;
	copies = j->deferred_count > MOVES_QUEUED ||
	    (j->stage == SNAPSHOT_WALKED && now > j->snapshot_walked_at + MOVES_WAIT_US);
	lock_release(&j->lock);
	if (copies != j->copies_moves)
		store_relaxed(&j->copies_moves, copies);
}

static bool
needs_newer_format(const struct journal *j)
{
	return !j->writer.head.allows_high_databases && store_uses_high_databases(j->store);
}

/* For a log that gets no next segment. Its records cannot wait, because their deletes may free the
 * space. The head lies in one sector, so a crash leaves either version. */
static bool
upgrade_head(struct journal *j)
{
	struct logfile_head head = j->writer.head;
	char bytes[LOGFILE_HEAD];

	head.allows_high_databases = true;
	logfile_head_encode(bytes, &head);
	if (!write_at(j, slice_of(bytes, sizeof(bytes)), slice_of(NULL, 0), 0))
		return false;
	j->writer.head = head;
	return true;
}

/* Records that may be of a high database wait for a head that keeps release 0.4.0 out. */
static struct slice
next_records(struct journal *j, unsigned *kinds)
{
	const struct slice records = buffer_peek(&j->buffer, payload_max(j), kinds);

	if (!needs_newer_format(j))
		return records;
	*kinds = 0;
	return slice_of(records.ptr, 0);
}

static bool
write_records(struct journal *j, struct orders *o)
{
	struct unfinished *u = &j->writer.unfinished;
	unsigned kinds;
	const struct slice records = next_records(j, &kinds);
	struct logfile_block block;

	if ((kinds & 1u << LOGFILE_DEFERRED) || j->copies_moves)
		watch_moves(j);
	if (kinds & (BUFFER_HAS_GROUP | 1u << LOGFILE_DEFERRED | 1u << LOGFILE_FLUSH))
		unfinished_read(u, records, j->buffer.tail, journal_is_strict(j));
	if (u->groups.incomplete) {
		journal_fail(j, "log a transaction", ENOMEM);
		return true;
	}
	o->ends_snapshot = o->ends_snapshot && !needs_old_segments(j, o);
	if (records.len == 0 && !needs_empty_block(j, o))
		return false;
	block = block_of(j, o, records);
	if (kinds & BUFFER_HAS_GROUP)
		block.flags |= LOGFILE_GROUPED;
	if (is_provisional(j, o))
		block.flags |= LOGFILE_PROVISIONAL;
	if (!write_block(j, &block))
		return false;
	if (kinds & 1u << LOGFILE_DEFERRED)
		saver_defer(j, records, j->buffer.tail);
	watch_debt(j, &block);
	buffer_take(&j->buffer, records.len);
	publish(j, &block, o->ends_snapshot);
	return true;
}

static bool
step_in_run(struct journal *j, struct orders *o)
{
	const uint32_t offset = place_offset(j->writer.place), size = j->options.segment_size;
	const bool is_full = offset + payload_max(j) + 2 * (size_t)LOGFILE_BLOCK_HEAD > size;

	if (buffer_has_overflowed(&j->buffer)) {
		journal_fail(j, "keep up with the writes", ENOBUFS);
		return true;
	}
	if (offset == 0)
		return write_head(j);
	if (o->has_spare && (is_full || needs_newer_format(j)))
		return rotate(j, o);
	if (o->spare_failed && needs_newer_format(j))
		return upgrade_head(j);
	return !exceeds(j, EXCESS_MAX) && write_records(j, o);
}

bool
writer_step(struct journal *j)
{
	struct orders o = read_orders(j);
	const bool worked = o.phase == PHASE_RUNNING ? step_in_run(j, &o) : step_between_runs(j);

	wake_syncer_if_due(j);
	return worked;
}

uint64_t
writer_rest(struct journal *j)
{
	const uint64_t quiet = journal_now(j) - j->writer.block_at, tail = j->buffer.tail;

	/* A thread is still filling a record that a client waits for. */
	if (load_relaxed(&j->wanted) > tail && journal_state(j) == JOURNAL_OK)
		return HURRIED_US;
	if (quiet < 2 * (uint64_t)TICK_US || quiet >= SECOND_US)
		return TICK_US;
	__atomic_store_n(&j->writer_asleep, true, __ATOMIC_SEQ_CST);
	return __atomic_load_n(&j->buffer.head, __ATOMIC_SEQ_CST) == tail ? SECOND_US - quiet
									  : TICK_US;
}

void
writer_finish(struct journal *j)
{
	struct orders o = read_orders(j);
	struct logfile_block block;

	if (o.phase != PHASE_RUNNING || place_offset(j->writer.place) == 0 ||
	    buffer_used(&j->buffer) > 0 || j->writer.is_provisional)
		return;
	o.ends_snapshot = false;
	block = block_of(j, &o, slice_of(NULL, 0));
	block.ceiling = store_seqno(j->store);
	if (!j->note_is_doubtful && !j->broken)
		block.flags |= LOGFILE_CLEAN;
	if (write_block(j, &block))
		publish(j, &block, false);
}
