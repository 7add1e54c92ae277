/* server/journal/state.c: positions, notes, failures and statistics. See journal.h. */
#include <string.h>

#include "base/log.h"
#include "server/journal/impl.h"
#include "server/journal/unsynced.h"

/* Statistics report a journal as behind after this delay, even if its buffer has room. */
#define BEHIND_SECONDS 5u

/* ---------------------------------------------------------------- positions */

uint64_t
journal_position(const struct journal *j)
{
	return load_relaxed(&j->buffer.head);
}

/* A flush takes no lock, so others can see its effect before its record exists. Any record will do
 * instead: the head of each block has the store's flush state. */
uint64_t
journal_position_with_flushes(struct journal *j, struct journal_flushes *seen)
{
	const uint32_t due = store_flush_due(j->store);
	const uint64_t seqno = store_flushed(j->store);

	if (unlikely(seqno != seen->seqno || due != seen->due)) {
		*seen = (struct journal_flushes){seqno, due};
		journal_append(
		    j, &(struct logfile_record){.kind = LOGFILE_FLUSH, .cause = LOGFILE_BY_CLIENT});
	}
	return journal_position(j);
}

uint64_t
journal_synced(const struct journal *j)
{
	return load_acquire(&j->safe);
}

void
journal_hurry(struct journal *j)
{
	const uint64_t position = journal_position(j);

	if (load_relaxed(&j->wanted) >= position)
		return;
	raise_relaxed(&j->wanted, position);
	bell_ring(&j->writer_bell);
}

void
journal_listen(struct journal *j, journal_listener *listener, void *context)
{
	lock_take(&j->listener_lock);
	j->listener = listener;
	j->listener_context = context;
	lock_release(&j->listener_lock);
}

void
journal_repeat_note(struct journal *j)
{
	if (j->note_len > 0)
		journal_append(j,
		    &(struct logfile_record){
			.kind = LOGFILE_NOTE, .value = slice_of(j->note, j->note_len)});
}

void
journal_flush_done(struct journal *j, uint64_t order)
{
	if (j != NULL)
		journal_append(j,
		    &(struct logfile_record){
			.kind = LOGFILE_FLUSH, .cause = LOGFILE_BY_PEER, .seqno = order});
}

uint64_t
journal_note(struct journal *j, struct slice note)
{
	ASSERT(note.len > 0 && note.len <= JOURNAL_NOTE_MAX);
	lock_take(&j->lock);
	memcpy(j->note, note.ptr, note.len);
	j->note_len = note.len;
	j->note_is_doubtful = false;
	journal_repeat_note(j);
	if (j->incomplete_until == UINT64_MAX)
		j->incomplete_until = journal_position(j);
	lock_release(&j->lock);
	return journal_position(j);
}

/* Any record will do: the head of each block has the store's version. */
void
journal_advance_version(struct journal *j)
{
	store_seqno_raise(j->store, store_seqno(j->store) + 1);
	journal_append(
	    j, &(struct logfile_record){.kind = LOGFILE_FLUSH, .cause = LOGFILE_BY_EVICTION});
}

void
journal_snapshot(struct journal *j)
{
	lock_take(&j->lock);
	j->snapshot_wanted = true;
	lock_release(&j->lock);
	bell_ring(&j->saver_bell);
}

/* ---------------------------------------------------------------- state */

static enum journal_state
judge(const struct journal *j) REQUIRES(j->lock)
{
	if (j->no_space || j->write_full)
		return JOURNAL_FULL;
	if (j->broken)
		return JOURNAL_FAILED;
	return j->lagging ? JOURNAL_BEHIND : JOURNAL_OK;
}

static size_t
put_limit_of(const struct journal *j) REQUIRES(j->lock)
{
	return j->options.scope == JOURNAL_KEYS || j->lagging ? 0 : j->options.burst_max;
}

static void
log_state(const struct journal *j, enum journal_state before, enum journal_state now)
{
	if (now == JOURNAL_FULL)
		log_warn("journal: the disk of %s is full; %s", j->options.directory,
		    journal_is_strict(j) ? "writes are refused until there is space"
					 : "the oldest items will be missing after a restart");
	else if (now == JOURNAL_OK && before != JOURNAL_BEHIND)
		log_notice("journal: %s works again", j->options.directory);
}

void
journal_unlock_and_tell(struct journal *j)
{
	const enum journal_state before = load_relaxed(&j->state), now = judge(j);

	if (now != before)
		store_relaxed(&j->state, now);
	if (put_limit_of(j) != load_relaxed(&j->put_limit))
		store_relaxed(&j->put_limit, put_limit_of(j));
	lock_release(&j->lock);
	if (now != before)
		log_state(j, before, now);
	lock_take(&j->listener_lock);
	if (j->listener != NULL)
		j->listener(j->listener_context);
	lock_release(&j->listener_lock);
}

/* A disk that keeps failing is retried every second, but logged only when its error changes. */
void
journal_fail(struct journal *j, const char *action, int error)
{
	bool is_news;

	lock_take(&j->lock);
	is_news = !j->broken || error != j->stats.last_error;
	j->stats.errors++;
	j->stats.resets += !j->broken;
	j->stats.last_error = error;
	j->broken = true;
	j->run++;
	j->phase = PHASE_BROKEN;
	j->stage = SNAPSHOT_NONE;
	journal_unlock_and_tell(j);
	if (is_news)
		log_warn("journal: cannot %s in %s: %s; %s until a new snapshot is saved", action,
		    j->options.directory, strerror(error),
		    journal_is_strict(j) ? "writes are refused" : "a restart would lose items");
	bell_ring(&j->writer_bell);
}

enum journal_state
journal_state(const struct journal *j)
{
	const enum journal_state state = load_relaxed(&j->state);

	if (state == JOURNAL_OK && buffer_used(&j->buffer) > j->buffer.size / 2)
		return JOURNAL_BEHIND;
	return state;
}

/* Steps are counted, not timed, so a pause of this process does not count against the disk. */
void
journal_watch_stall(struct journal *j)
{
	const uint64_t step = journal_now(j) / WINDOW_STEP_US, synced = journal_synced(j);
	struct stall *s = &j->stall;
	uint64_t bytes;

	lock_take(&j->lock);
	bytes = j->synced.bytes; /* these grow amid a large item too */
	lock_release(&j->lock);
	if (synced != s->synced || bytes != s->bytes || synced >= journal_position(j))
		store_relaxed(&s->steps, 0);
	else if (step != s->step)
		store_relaxed(&s->steps, s->steps + 1);
	store_release(&s->synced, synced);
	s->bytes = bytes;
	s->step = step;
}

static bool
has_stalled_for(const struct journal *j, uint64_t steps)
{
	return load_acquire(&j->stall.synced) == journal_synced(j) &&
	    load_relaxed(&j->stall.steps) >= steps;
}

bool
journal_is_stalled(const struct journal *j)
{
	return has_stalled_for(j, SECOND_US / 2 / WINDOW_STEP_US);
}

static bool
is_overdue(const struct journal *j)
{
	if (!journal_has_window(j))
		return has_stalled_for(j, 3 * SECOND_US / WINDOW_STEP_US);
	return load_relaxed(&j->overdue) > journal_synced(j);
}

enum journal_state
journal_write_state(const struct journal *j)
{
	const enum journal_state state = journal_state(j);

	if (state == JOURNAL_OK && (load_relaxed(&j->owes_too_much) || is_overdue(j)))
		return JOURNAL_BEHIND;
	return state;
}

bool
journal_is_crowded(const struct journal *j)
{
	return journal_unsynced(j) > j->options.unsynced_max;
}

void
journal_watch_window(struct journal *j)
{
	const uint64_t step = journal_now(j) / WINDOW_STEP_US, position = journal_position(j);
	struct window *w = &j->saver.window;

	if (step - w->step > WINDOW_STEPS + 1)
		w->step = step - WINDOW_STEPS - 1;
	while (w->step < step) {
		uint64_t *oldest = &w->positions[++w->step % WINDOW_STEPS];

		store_relaxed(&j->overdue, *oldest);
		*oldest = position;
	}
}

const char *
journal_state_name(enum journal_state state)
{
	static const char *const names[] = {"ok", "behind", "full", "failed"};

	return names[state];
}

/* ---------------------------------------------------------------- statistics */

static uint64_t
seconds_behind(const struct journal *j, uint64_t now) REQUIRES(j->lock)
{
	const struct mark *m = j->options.sync == JOURNAL_SYNC_NEVER ? &j->written : &j->synced;

	return journal_position(j) > m->position && now > m->as_of ? (now - m->as_of) / SECOND_US
								   : 0;
}

void
journal_stats(struct journal *j, struct journal_stats *stats)
{
	const uint64_t now = journal_now(j);

	lock_take(&j->lock);
	*stats = j->stats;
	stats->behind_seconds = seconds_behind(j, now);
	stats->written_bytes = j->written.bytes;
	stats->snapshot_running = j->stage != SNAPSHOT_NONE;
	stats->snapshot_wanted = j->snapshot_wanted;
	lock_release(&j->lock);
	stats->state = journal_state(j);
	if (stats->state == JOURNAL_OK &&
	    (stats->behind_seconds >= BEHIND_SECONDS || is_overdue(j)))
		stats->state = JOURNAL_BEHIND;
	stats->buffer_used = buffer_used(&j->buffer);
	stats->buffer_size = j->buffer.size;
	stats->bytes = load_relaxed(&j->disk_bytes);
	stats->segments = load_relaxed(&j->segment_count);
	stats->dropped_segments = load_relaxed(&j->dropped_segments);
	stats->skipped_values = load_relaxed(&j->skipped_values);
	stats->snapshot_percent = stats->snapshot_running ? load_relaxed(&j->snapshot_percent) : 0;
	retain_stats(j, stats);
}

/* ---------------------------------------------------------------- a disk that hangs */

void
journal_warn_of_disk(const struct journal *j, const char *what)
{
	log_warn("journal: the disk of %s %s; %s", j->options.directory, what,
	    journal_has_window(j) ? "a crash would undo up to 2 s of acknowledged writes"
		: journal_is_strict(j)
		? "all acknowledged writes are synced"
		: "if the server is killed now, empty the directory before the next start, or "
		  "stale values come back");
}

/* It takes two checks in a row, because a process that was paused is late for a moment too. */
void
journal_watch_lag(struct journal *j)
{
	const uint64_t now = journal_now(j);
	struct saver *s = &j->saver;
	struct journal_stats stats;
	bool is_late;

	if (now - s->lag_checked_at < SECOND_US)
		return;
	journal_stats(j, &stats);
	is_late = stats.state == JOURNAL_BEHIND && stats.behind_seconds >= BEHIND_SECONDS;
	if (is_late && s->was_late && !s->lag_logged) {
		journal_warn_of_disk(j, "is too slow or hung");
		s->lag_logged = true;
	} else if (s->lag_logged && stats.state == JOURNAL_OK && stats.behind_seconds <= 1) {
		log_notice("journal: the disk of %s has caught up", j->options.directory);
		s->lag_logged = false;
	}
	s->was_late = is_late;
	s->lag_checked_at = now;
}
