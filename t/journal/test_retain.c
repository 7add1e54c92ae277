/* t/journal/test_retain.c: the history of --journal-retain, on the simulated disk. */
#include <criterion/criterion.h>

#include "t/journal/rig.h"
#include "t/lib/rounds.h"

#define KEYS    16u
#define RETAIN  10u
#define SECONDS 256u
#define SEGMENT ((size_t)16 << 10)

static struct rig rig;
static uint32_t first_wall, last_id;

/* The segments that a load needed in each second: FIRST to LAST, except for empty spares. */
static struct {
	uint32_t first, last;
} needed[SECONDS];
static bool has_blocks[1024];

static uint32_t
second(void)
{
	return rig.disk.calls.wall(&rig.disk.calls) - first_wall;
}

static void
begin_cache(void)
{
	rig_init(&rig, 1 + last_id);
	rig.options.retain_seconds = RETAIN;
	first_wall = rig.disk.calls.wall(&rig.disk.calls);
	memset(needed, 0, sizeof(needed));
	memset(has_blocks, 0, sizeof(has_blocks));
}

static void
begin(void)
{
	begin_cache();
	rig.options.sync = JOURNAL_SYNC_ALWAYS;
	rig_make_durable(&rig);
	rig_start(&rig);
}

static void
end(void)
{
	rig_fini(&rig);
}

TestSuite(durable, .init = begin, .fini = end);
TestSuite(cache, .init = begin_cache, .fini = end);

static void
end_second(void)
{
	const struct mark *synced = &rig.journal->synced;

	rig_sync(&rig);
	ASSERT(second() < SECONDS && place_segment(synced->place) < sizeof(has_blocks));
	needed[second()].first = synced->base;
	needed[second()].last = place_segment(synced->place);
	for (uint32_t n = synced->base; n <= place_segment(synced->place); n++)
		has_blocks[n] |= sim_disk_find(&rig.disk, n) != NULL;
	rig_pass(&rig, SECOND_US);
}

/* Each second fills about a segment. */
static void
write_for(unsigned seconds)
{
	for (unsigned i = 0; i < seconds && !rig.disk.dead; i++) {
		last_id++;
		for (unsigned key = 0; key < KEYS; key++)
			rig_set(&rig, key, (struct rig_item){.id = last_id, .size = 800});
		end_second();
	}
}

static void
idle_for(unsigned seconds)
{
	for (unsigned i = 0; i < seconds; i++)
		end_second();
}

static bool
is_covered(uint32_t s)
{
	for (uint32_t n = needed[s].first; n <= needed[s].last; n++)
		if (has_blocks[n] && sim_disk_find(&rig.disk, n) == NULL &&
		    sim_disk_find_retained(&rig.disk, n) == NULL)
			return false;
	return true;
}

/* Checks the statistics against the disk, and returns the covered seconds. */
static uint64_t
check_history(void)
{
	const struct journal_stats stats = rig_stats(&rig);
	uint64_t bytes = 0, files = 0;

	for (unsigned i = 0; i < rig.disk.file_count; i++) {
		files += rig.disk.files[i].retained;
		bytes += rig.disk.files[i].retained ? rig.disk.files[i].size : 0;
	}
	cr_assert(stats.retained_segments == files && stats.retained_bytes == bytes);
	for (uint32_t age = 1; age <= stats.retained_seconds; age++)
		cr_assert(is_covered(second() - age), "%u s before second %u", age, second());
	return stats.retained_seconds;
}

/* ---------------------------------------------------------------- time */

Test(durable, covers_the_duration_across_flushes_and_restarts)
{
	for (unsigned i = 1; i <= 4 * RETAIN; i++) {
		if (i % 7 == 0) {
			store_flush(rig.store, 0);
			journal_snapshot(rig.journal);
		}
		write_for(1);
		if (i % 5 == 0)
			rig_restart(&rig, (enum rig_end)(i % 3));
		cr_assert_eq(check_history(), i < RETAIN ? i : RETAIN);
	}
	cr_assert_not(is_covered(2 * RETAIN));
	cr_assert_eq(rig_stats(&rig).early_deletions, 0);
}

Test(durable, keeps_an_old_snapshot_for_the_duration_after_a_flush)
{
	write_for(2);
	idle_for(3 * RETAIN);
	store_flush(rig.store, 0);
	journal_snapshot(rig.journal);
	idle_for(1);
	rig_restart(&rig, RIG_POWER_LOSS);
	idle_for(RETAIN - 1);
	cr_assert(check_history() == RETAIN && rig_stats(&rig).retained_segments > 0);
	cr_assert_eq(rig_get(&rig, 0).id, 0);
	idle_for(3);
	cr_assert(check_history() == RETAIN && rig_stats(&rig).retained_segments == 0);
}

Test(durable, follows_the_option)
{
	uint64_t covered;

	write_for(2 * RETAIN);
	journal_retain(rig.journal, 2, true);
	rig_run(&rig);
	cr_assert(check_history() == 2 && !is_covered(RETAIN));
	journal_retain(rig.journal, rig.options.retain_seconds = 100, true);
	covered = check_history();
	cr_assert_not(is_covered(second() - (uint32_t)covered - 1));
	write_for(RETAIN);
	rig_restart(&rig, RIG_STOP);
	cr_assert_eq(check_history(), covered + RETAIN);
	rig.options.retain_seconds = 0;
	rig.options.retain_is_given = true;
	rig_restart(&rig, RIG_STOP);
	write_for(RETAIN);
	cr_assert(check_history() == 0 && rig_stats(&rig).retained_segments == 0);
	cr_assert_eq(rig_stats(&rig).early_deletions, 0);
}

/* The history has the first RETAIN seconds, and restarts add nothing to it. */
static void
expect_history_kept(void)
{
	uint64_t files;

	write_for(2 * RETAIN);
	files = rig_stats(&rig).retained_segments;
	rig_restart(&rig, RIG_STOP);
	write_for(RETAIN);
	for (uint32_t s = 0; s < RETAIN; s++)
		cr_assert(is_covered(s), "second %u", s);
	cr_assert(rig_stats(&rig).retained_segments == files && !is_covered(2 * RETAIN));
}

Test(durable, outlives_a_start_without_the_option_but_not_a_full_disk)
{
	write_for(RETAIN);
	rig.options.retain_seconds = 0;
	rig_restart(&rig, RIG_POWER_LOSS);
	expect_history_kept();
	rig.disk.capacity = sim_disk_used(&rig.disk);
	write_for(2);
	cr_assert(!is_covered(0) && rig_stats(&rig).early_deletions > 0);
	cr_assert_eq(journal_state(rig.journal), JOURNAL_OK);
}

Test(durable, outlives_a_reload_without_the_option)
{
	write_for(RETAIN);
	journal_retain(rig.journal, rig.options.retain_seconds = 0, false);
	expect_history_kept();
}

Test(durable, files_from_the_future_keep_no_others)
{
	uint64_t files;

	rig.disk.wall_step = 100;
	write_for(RETAIN);
	files = rig_stats(&rig).retained_segments;
	rig.disk.wall_step = 0;
	write_for(RETAIN);
	cr_assert_gt(rig_stats(&rig).retained_segments, files);
	idle_for(2 * RETAIN);
	cr_assert_eq(rig_stats(&rig).retained_segments, files);
}

/* ---------------------------------------------------------------- space */

/* The caller holds a lock, so a failure must not end the test here. */
static void
expect_no_refusal(void *journal)
{
	cr_expect_eq(journal_state(journal), JOURNAL_OK);
}

static void
expect_only_history_lost(void)
{
	const struct journal_stats stats = rig_stats(&rig);

	cr_assert(stats.early_deletions > 0 && stats.dropped_segments == 0 && stats.errors == 0);
	cr_assert(check_history() > RETAIN && !is_covered(0));
	journal_listen(rig.journal, NULL, NULL);
	rig_restart(&rig, RIG_POWER_LOSS);
	for (unsigned key = 0; key < KEYS; key++)
		cr_assert_eq(rig_get(&rig, key).id, last_id);
}

static void
fill(size_t capacity, bool hides_space)
{
	rig.disk.capacity = capacity;
	rig.disk.hides_space = hides_space;
	journal_retain(rig.journal, SECONDS, true);
	journal_listen(rig.journal, expect_no_refusal, rig.journal);
	write_for(50);
}

Test(durable, gives_way_to_another_program_while_idle)
{
	fill(0, false);
	idle_for(3);
	rig.disk.capacity = sim_disk_used(&rig.disk);
	idle_for(1);
	cr_assert_leq(sim_disk_used(&rig.disk), rig.disk.capacity - rig.disk.capacity / 10);
	expect_only_history_lost();
}

Test(durable, gives_way_to_the_log)
{
	fill(30 * SEGMENT, false);
	expect_only_history_lost();
}

Test(durable, gives_way_under_a_quota)
{
	fill(30 * SEGMENT, true);
	expect_only_history_lost();
}

Test(cache, gives_way_before_a_live_segment)
{
	rig_start(&rig);
	fill(30 * SEGMENT, true);
	expect_only_history_lost();
}

Test(durable, gives_way_to_a_write_without_reserved_space)
{
	fill(0, true);
	for (unsigned i = 0; i < rig.disk.file_count; i++)
		rig.disk.files[i].allocated = 0;
	rig.disk.capacity = sim_disk_used(&rig.disk);
	write_for(1);
	expect_only_history_lost();
}

/* ---------------------------------------------------------------- faults */

Test(cache, keeps_a_discarded_log_and_never_loads_it)
{
	rig_start(&rig);
	write_for(3);
	rig.disk.failing = SIM_WRITE;
	rig_delete(&rig, 0);
	rig_end(&rig, RIG_STOP);
	cr_assert_null(sim_disk_nth(&rig.disk, 0));
	rig.disk.failing = 0;
	rig_start(&rig);
	cr_assert_eq(rig_get(&rig, 0).id, 0);
	write_for(RETAIN - 3);
	cr_assert_eq(check_history(), RETAIN);
}

Test(durable, a_failed_move_costs_only_history)
{
	write_for(2);
	rig.disk.failing = SIM_CREATE;
	store_flush(rig.store, 0);
	journal_snapshot(rig.journal);
	idle_for(1);
	cr_assert(rig_stats(&rig).early_deletions > 0 && rig_stats(&rig).errors == 0);
	cr_assert_eq(check_history(), 1);
}

Test(durable, notices_that_the_history_was_deleted)
{
	write_for(RETAIN);
	for (unsigned i = 0; i < rig.disk.file_count; i++)
		if (rig.disk.files[i].retained)
			sim_file_delete(&rig.disk.files[i]);
	idle_for(1);
	cr_assert_lt(check_history(), RETAIN);
}

/* The calls are those of a snapshot, of its clean-up and of an expiry. */
Test(durable, survives_a_crash_at_every_call)
{
	bool has_crashed = true;

	for (unsigned round = 0; has_crashed; round++) {
		end();
		begin();
		journal_retain(rig.journal, rig.options.retain_seconds = 2, true);
		write_for(7);
		rig.disk.crash_at = rig.disk.call_count + 1 + round / SIZED(1, 20);
		journal_snapshot(rig.journal);
		for (unsigned i = 0; i < 3 && !rig.disk.dead; i++)
			end_second();
		has_crashed = rig.disk.dead;
		rig_restart(&rig, RIG_POWER_LOSS);
		for (unsigned key = 0; key < KEYS; key++)
			cr_assert_eq(rig_get(&rig, key).id, last_id);
		cr_assert_eq(check_history(), 2, "round %u", round);
		journal_snapshot(rig.journal); /* or an automatic one could retain files later */
		idle_for(8);
		cr_assert(check_history() == 2 && rig_stats(&rig).retained_segments == 0);
	}
}
