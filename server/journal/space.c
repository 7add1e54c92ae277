/* server/journal/space.c: how the saver frees a full disk with --sync=always.
 *
 * No segment may be dropped in that mode, so only a snapshot frees space, and it needs space first.
 * A full disk shows when the spare cannot be allocated, just after a segment has begun. Writes are
 * refused from then on, and the saver keeps the rest of that segment for a snapshot that fits.
 *
 * Writes in flight can use up that room too. Then the old segments go once the store is empty. */
#include "server/journal/impl.h"
#include "server/journal/kept.h"
#include "slab/compress/compressor.h"

/* Parts of a segment. A snapshot stops at EARLY_PART of the last segment that exists. One of
 * TINY_PART is tried even without reserved space. */
#define EARLY_PART 4u
#define TINY_PART  8u

/* The journal has plain values. */
uint64_t
space_of_items(struct store *st)
{
	const struct compressor_stats c = compressor_stats(st);
	struct store_stats live;

	store_stats(st, &live);
	return live.bytes + (c.plain_bytes > c.stored_bytes ? c.plain_bytes - c.stored_bytes : 0);
}

/* A snapshot begins when the log has twice the size of the items and a segment (saver.c), and adds
 * the items once more. The log grows by whole segments, so it cannot use a smaller rest. */
uint64_t
journal_space_needed(struct journal *j)
{
	const uint64_t segment = j->options.segment_size;
	const uint64_t peak = 3 * space_of_items(j->store) + segment;
	uint64_t needed, available, total;
	struct journal_stats stats;

	journal_stats(j, &stats);
	needed = peak > stats.bytes + segment ? peak - stats.bytes : segment;
	if (j->disk->space(j->disk, &available, &total) && available / segment * segment < needed)
		return available / segment * segment;
	return needed;
}

static void
note_item(void *found, const struct store_key *key UNUSED, const struct store_view *view UNUSED,
    int slab_class UNUSED)
{
	*(bool *)found = true;
}

/* Only a group can hide an item from the walk, by renaming it. */
static bool
store_is_empty(struct journal *j)
{
	const uint64_t ended = journal_group_count(j, GROUP_ENDED);
	bool found = journal_has_open_group(j);
	uint64_t cursor = 0;

	while (!found && store_walk(j->store, &cursor, note_item, &found))
		store_thread_quiescent();
	return !found && journal_group_count(j, GROUP_BEGUN) == ended;
}

/* An item that is stored during the walk is logged in the segment SYNCED or later. */
static void
find_dead_segments(struct journal *j, uint32_t synced)
{
	const uint64_t now = journal_now(j), position = journal_position(j);

	if (load_relaxed(&j->dead_before) >= synced || now < j->saver.empty_check_at)
		return;
	j->saver.empty_check_at = now + SECOND_US;
	if (!store_is_empty(j))
		return;
	store_relaxed(&j->empty_at, position);
	store_release(&j->dead_before, synced); /* pairs with the acquire in syncer.c */
	journal_snapshot(j);
	bell_ring(&j->syncer_bell);
}

/* ROOM bytes are reserved. Once a snapshot fits, it is not judged again while there is any room. */
static enum space_verdict
judge_full(struct journal *j, uint64_t room, bool is_walking, bool would_gain)
{
	const uint64_t all = space_of_items(j->store);
	const bool all_fit = all <= room || all <= j->options.segment_size / TINY_PART;
	struct saver *s = &j->saver;

	s->fits = all_fit ||
	    (is_walking && room > 0 &&
		(s->fits || all / 100 * (100 - load_relaxed(&j->snapshot_percent)) <= room));
	if (all_fit && would_gain)
		return SPACE_BEGIN;
	return s->fits ? SPACE_FITS : SPACE_WAIT;
}

enum space_verdict
space_judge(struct journal *j)
{
	const uint64_t size = j->options.segment_size;
	bool is_full, is_stuck, is_walking, would_gain;
	uint64_t end, limit;
	uint32_t synced;

	if (!journal_is_strict(j) || j->settling)
		return SPACE_ENOUGH;
	lock_take(&j->lock);
	is_full = j->no_space || j->write_full;
	is_stuck = j->write_full || (j->no_space && j->broken);
	is_walking = j->stage == SNAPSHOT_WALKING;
	would_gain = (is_walking || j->stage == SNAPSHOT_NONE) &&
	    (is_walking ? j->snapshot_base : j->written.base) < place_segment(j->written.place);
	end = place_offset(j->written.place) + buffer_used(&j->buffer);
	limit = (j->spare_fd >= 0 ? size : 0) + size / EARLY_PART;
	synced = place_segment(j->synced.place);
	lock_release(&j->lock);
	if (is_stuck)
		find_dead_segments(j, synced);
	if (is_full)
		return judge_full(j, end < size ? size - end : 0, is_walking, would_gain);
	j->saver.fits = false;
	/* If clients fill that room anyway, a snapshot that waited would never end. */
	return end < limit || j->saver.bytes < saver_bytes_of_others(j) ? SPACE_ENOUGH : SPACE_WAIT;
}
