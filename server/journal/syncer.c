/* server/journal/syncer.c: syncs what is written, advances journal_synced, and cleans up after a
 * failure. It alone creates and deletes segments (segments.c). */
#include <errno.h>
#include <sys/param.h>

#include "server/journal/impl.h"
#include "server/journal/kept.h"
#include "server/journal/unsynced.h"

/* Dropping pages has a price per call. */
#define FORGET_BYTES ((uint64_t)4 << 20)

/* A sync also comes after so many bytes, so that the kernel never has much to write at once. */
static uint64_t
sync_bytes(const struct journal *j)
{
	return MIN(j->options.segment_size / 2, journal_sync_bytes(j));
}

bool
syncer_is_due(const struct journal *j, uint64_t now)
{
	const struct mark *written = &j->written, *synced = &j->synced;
	const uint64_t wanted = load_relaxed(&j->wanted);

	if (j->phase != PHASE_RUNNING || written->place < place_of(j->run_base, 0) ||
	    written->place == synced->place)
		return false;
	if (j->sync_now || written->bytes - synced->bytes >= sync_bytes(j))
		return true;
	if (written->position == synced->position)
		return false;
	/* A client may be waiting for blocks that were synced while they were provisional. */
	return wanted > synced->position ||
	    (wanted > synced->firm && written->firm > synced->firm) ||
	    (j->options.sync != JOURNAL_SYNC_NEVER && now >= j->sync_began_at + SECOND_US);
}

/* ---------------------------------------------------------------- syncing */

/* A sync in progress. */
struct round {
	struct mark mark;
	uint64_t run, began_at;
	bool ends_snapshot;
};

/* A failed sync is never repeated: the kernel may have dropped the pages and call them clean. */
static int
sync_segments(struct journal *j, uint64_t place)
{
	struct syncer *s = &j->syncer;

	for (size_t i = segments_first_open(s); i < s->count; i++) {
		const struct segment *segment = &s->segments[i];
		const int result = segment->fd >= 0 && segment->number <= place_segment(place)
		    ? j->disk->sync(j->disk, segment->fd)
		    : 0;

		if (result != 0)
			return result;
	}
	return 0;
}

static void
forget_pages(struct journal *j, uint64_t place)
{
	struct syncer *s = &j->syncer;

	if (place - s->forgotten < MIN(FORGET_BYTES, journal_sync_bytes(j) / 2))
		return;
	s->forgotten = place;
	for (size_t i = segments_first_open(s); i < s->count; i++)
		if (s->segments[i].fd >= 0 && s->segments[i].number <= place_segment(place))
			j->disk->forget(j->disk, s->segments[i].fd,
			    s->segments[i].number == place_segment(place) ? place_offset(place)
									  : UINT32_MAX);
}

static void
advance_safe(struct journal *j, uint64_t position) REQUIRES(j->lock)
{
	if (position > j->safe)
		store_release(&j->safe, position);
}

static void
report_synced(struct journal *j) REQUIRES(j->lock)
{
	if (!journal_is_strict(j))
		advance_safe(j, j->synced.position);
	else if (!j->broken)
		advance_safe(j, saver_confirm(j, j->synced.firm));
}

static void
publish_sync(struct journal *j, const struct round *r)
{
	const uint64_t now = journal_now(j);

	lock_take(&j->lock);
	j->stats.syncs++;
	j->stats.sync_microseconds += now - r->began_at;
	j->synced = r->mark;
	store_release(&j->on_disk, r->mark.position); /* the buffer's head is not below it */
	report_synced(j);
	if (j->safe < j->synced.position && j->deferred_count > 0)
		store_relaxed(&j->saving_until, now + SAVING_US);
	journal_unlock_and_tell(j);
}

static void
finish_snapshot(struct journal *j, const struct round *r)
{
	const uint64_t now = journal_now(j);
	const uint32_t wall = j->disk->wall(j->disk);

	lock_take(&j->lock);
	if (j->run == r->run) {
		j->stage = SNAPSHOT_NONE;
		j->broken = false;
		j->snapshot_ended_at = now;
		j->drops_repaired = j->drops_seen;
		j->bytes_after_snapshot = load_relaxed(&j->disk_bytes);
		j->stats.snapshots++;
		j->stats.snapshot_milliseconds = (now - j->snapshot_began_at) / 1000;
		j->stats.snapshot_time = wall;
		report_synced(j);
	}
	journal_unlock_and_tell(j);
	bell_ring(&j->saver_bell);
}

static void
run_round(struct journal *j, const struct round *r)
{
	int result = sync_segments(j, r->mark.place);

	if (result != 0) {
		journal_fail(j, "sync", -result);
		return;
	}
	j->syncer.run_synced = true;
	forget_pages(j, r->mark.place); /* before waiting writes take their place */
	publish_sync(j, r);
	marker_advance(j, r->mark.place);
	segments_close_before(j, place_segment(r->mark.place));
	if ((result = segments_trim(j, r->mark.base)) != 0)
		journal_fail(j, "delete a segment", -result);
	else if (r->ends_snapshot)
		finish_snapshot(j, r);
}

static bool
sync_if_due(struct journal *j)
{
	struct round r = {.began_at = journal_now(j)};
	bool due;

	lock_take(&j->lock);
	if ((due = syncer_is_due(j, r.began_at))) {
		r.mark = j->written;
		r.run = j->run;
		r.ends_snapshot = j->stage == SNAPSHOT_WRITTEN;
		j->sync_now = false;
		j->sync_began_at = r.began_at;
	}
	lock_release(&j->lock);
	if (due)
		run_round(j, &r);
	return due;
}

/* ---------------------------------------------------------------- after a failure */

/* Deletes the segments of runs that never came to a sync. The first of them stays, because a seal
 * may promise it. */
static void
remove_attempts(struct journal *j, uint32_t synced, uint32_t end)
{
	const struct syncer *s = &j->syncer;

	for (size_t i = 0; i < s->count; i++)
		if (s->segments[i].number > synced) {
			(void)segments_remove(j, s->segments[i].number + 1, end);
			return;
		}
}

/* The log lacks changes now. The best way to void it is a new run, which keeps the ceiling. If that
 * has failed too, or must wait, the files go. */
static void
clean_up(struct journal *j)
{
	struct syncer *s = &j->syncer;
	const uint64_t now = journal_now(j);
	const bool at_once = s->run_synced && now >= s->broken_at + SECOND_US;
	uint32_t end, synced;
	bool voided = false;

	lock_take(&j->lock);
	end = j->spare_fd >= 0 ? j->spare_number : UINT32_MAX;
	synced = place_segment(j->synced.place);
	lock_release(&j->lock);
	segments_close_before(j, end);
	if (journal_is_strict(j))
		remove_attempts(j, synced, end);
	else if (!at_once)
		voided = segments_remove(j, 0, end);
	s->run_synced = false;
	s->broken_at = now;
	s->retry_at = at_once ? now : now + SECOND_US;
	lock_take(&j->lock);
	if (j->phase == PHASE_RELEASED)
		j->phase = PHASE_FRESH;
	j->may_begin_at = s->retry_at;
	/* Without a log, a crash brings nothing back. */
	if (voided)
		advance_safe(j, journal_position(j));
	journal_unlock_and_tell(j);
	bell_ring(&j->writer_bell);
}

/* The writer has met a full disk. */
static bool
make_room(struct journal *j)
{
	if (journal_is_strict(j))
		return false;
	lock_take(&j->lock);
	j->write_full = false;
	j->no_space = true;
	lock_release(&j->lock);
	if (!segments_drop_oldest(j))
		journal_fail(j, "write", ENOSPC);
	bell_ring(&j->writer_bell);
	return true;
}

static void
remove_dead_segments(struct journal *j)
{
	const uint32_t end = load_acquire(&j->dead_before);

	if (j->syncer.count > 0 && j->syncer.segments[0].number < end &&
	    !(marker_declare_empty(j, load_relaxed(&j->empty_at)) && segments_remove(j, 0, end)))
		store_relaxed(&j->dead_before, 0);
}

/* ---------------------------------------------------------------- the step */

/* A run gets a spare only when its current segment has been synced. So at most two segments have
 * unsynced blocks, and a seal is never written before its successor exists. */
static bool
needs_spare(const struct journal *j) REQUIRES(j->lock)
{
	if (j->spare_fd >= 0)
		return false;
	return j->phase == PHASE_FRESH ||
	    (j->phase == PHASE_RUNNING && place_segment(j->synced.place) == j->spare_number);
}

bool
syncer_step(struct journal *j)
{
	bool worked = sync_if_due(j);
	bool wants_spare, wants_room;
	enum phase phase;
	int full_spare;

	remove_dead_segments(j);
	lock_take(&j->lock);
	phase = j->phase;
	wants_spare = needs_spare(j);
	wants_room = j->write_full && phase == PHASE_RUNNING;
	full_spare = j->no_space ? j->spare_fd : -1;
	lock_release(&j->lock);
	worked |= retain_step(j, wants_spare);
	aside_step(j, wants_spare || wants_room);
	if (full_spare >= 0)
		segments_check_space(j, full_spare);
	if (phase == PHASE_RELEASED) {
		clean_up(j);
		return true;
	}
	return (wants_room && make_room(j)) ||
	    (wants_spare && segments_make_spare(j, phase == PHASE_FRESH)) || worked;
}

uint64_t
syncer_rest(struct journal *j)
{
	const uint64_t now = journal_now(j);
	uint64_t due;

	lock_take(&j->lock);
	due = j->sync_began_at + SECOND_US;
	lock_release(&j->lock);
	if (j->syncer.retry_at > now && (due <= now || j->syncer.retry_at < due))
		due = j->syncer.retry_at;
	return due > now ? due - now : SECOND_US;
}
