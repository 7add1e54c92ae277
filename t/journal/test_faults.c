/* t/journal/test_faults.c: what a load returns after each kind of disk fault. */
#include <criterion/criterion.h>
#include <errno.h>

#include "t/journal/cases.h"

TestSuite(faults, .init = begin, .fini = end);

/* ---------------------------------------------------------------- damaged files */

/* Keys 0 to 99 fill several segments. The one in the middle has the delete of key 0. */
static struct sim_file *
write_with_a_delete_in_the_middle(size_t *offset)
{
	uint64_t place;

	rig_start(&rig);
	fill(0, 50, 1);
	place = rig.journal->writer.place;
	rig_delete(&rig, 0);
	rig_sync(&rig);
	cr_assert_eq(place_segment(rig.journal->writer.place), place_segment(place));
	fill(50, 100, 1);
	rig_end(&rig, RIG_KILL);
	*offset = place_offset(place);
	return sim_disk_find(&rig.disk, place_segment(place));
}

/* Keys that were not loaded are gone for good, even if the damage is not. */
static void
expect_only_later_writes(unsigned first_safe)
{
	rig_start(&rig);
	cr_assert(count(0, 50, 0) == 50 && count(first_safe, 100, 1) == 100 - first_safe);
	cr_assert(!journal_loaded(rig.journal)->complete && state() == JOURNAL_OK);
	cr_assert_gt(sim_disk_nth(&rig.disk, 0)->number, 7);
	crash();
	cr_assert(count(0, 50, 0) == 50 && count(first_safe, 100, 1) == 100 - first_safe);
}

Test(faults, a_bad_block_costs_all_before_it)
{
	size_t offset;
	struct sim_file *f = write_with_a_delete_in_the_middle(&offset);

	sim_file_flip(f, offset + LOGFILE_BLOCK_HEAD + 1);
	expect_only_later_writes(50);
}

Test(faults, a_truncated_segment_costs_all_before_it)
{
	size_t offset;
	struct sim_file *f = write_with_a_delete_in_the_middle(&offset);

	sim_file_resize(f, offset);
	expect_only_later_writes(65);
}

Test(faults, a_missing_segment_costs_all_before_it)
{
	size_t offset;

	sim_file_delete(write_with_a_delete_in_the_middle(&offset));
	expect_only_later_writes(65);
}

Test(faults, missing_last_segments_cost_everything)
{
	size_t offset;
	const uint32_t number = write_with_a_delete_in_the_middle(&offset)->number;

	while (sim_disk_nth(&rig.disk, -1)->number >= number)
		sim_file_delete(sim_disk_nth(&rig.disk, -1));
	rig_start(&rig);
	cr_assert_eq(count(0, 100, 0), 100);
}

Test(faults, unreadable_segments_cost_everything)
{
	size_t offset;

	(void)write_with_a_delete_in_the_middle(&offset);
	rig.disk.failing = SIM_READ;
	rig_start(&rig);
	rig.disk.failing = 0;
	cr_assert_eq(count(0, 100, 0), 100);
	crash();
	cr_assert_eq(count(0, 100, 0), 100);
}

Test(faults, a_torn_tail_is_cut_off_at_any_byte)
{
	for (size_t kept = 0; kept < LOGFILE_BLOCK_HEAD + 32; kept++) {
		uint64_t place;
		struct sim_file *f;

		rig_start(&rig);
		fill(0, 2, 1);
		place = rig.journal->writer.place;
		rig_set(&rig, 0, (struct rig_item){.id = 2, .size = 7});
		(void)writer_step(rig.journal);
		rig_end(&rig, RIG_KILL);
		f = sim_disk_find(&rig.disk, place_segment(place));
		sim_file_resize(f, place_offset(place) + kept);
		if (kept % 2 == 0)
			sim_file_resize(f, place_offset(place) + 5000);
		rig_start(&rig);
		cr_assert(count(0, 2, 1) == 2 && journal_loaded(rig.journal)->complete);
		rig_end(&rig, RIG_KILL);
	}
}

Test(faults, a_newer_format_is_refused_untouched)
{
	char error[JOURNAL_ERROR_MAX];
	struct sim_file *f;
	size_t offset, used;

	f = write_with_a_delete_in_the_middle(&offset);
	memcpy(f->medium + 8, "\x05\x00\xfa\xff", 4);
	f->cache_differs = true;
	used = sim_disk_used(&rig.disk);
	cr_assert_null(journal_open(&rig.options, error));
	cr_assert(
	    strstr(error, "has format 5") != NULL && sim_disk_used(&rig.disk) == used, "%s", error);
}

static bool
cancel(void *context, uint64_t done, uint64_t total)
{
	(void)context;
	return done < total / 2;
}

Test(faults, a_cancelled_load_loses_nothing)
{
	char error[JOURNAL_ERROR_MAX];
	const char *why;
	size_t offset;

	(void)write_with_a_delete_in_the_middle(&offset);
	rig.journal = journal_open(&rig.options, error);
	cr_assert_eq(store_new(&rig.store, &rig.store_options, &why), 0);
	cr_assert_eq(journal_load(rig.journal, rig.store, cancel, NULL), -ECANCELED);
	rig_restart(&rig, RIG_STOP);
	cr_assert(id_of(0) == 0 && count(1, 100, 1) == 99);
}

/* ---------------------------------------------------------------- disks that are full, slow or dead */

Test(faults, a_full_disk_costs_the_oldest_items)
{
	rig.disk.capacity = 100000;
	rig_start(&rig);
	fill(0, 300, 1);
	cr_assert(state() == JOURNAL_FULL && rig_stats(&rig).dropped_segments > 0);
	cr_assert_eq(rig_stats(&rig).errors, 0);
	crash();
	cr_assert(count(0, 200, 0) == 200 && count(290, 300, 1) == 10);
	rig.disk.capacity = 0;
	cr_assert_eq(state(), JOURNAL_FULL);
	pass(2);
	cr_assert_eq(state(), JOURNAL_OK);
}

Test(faults, a_full_disk_costs_no_synced_write_with_always)
{
	unsigned key = 0;

	rig.options.sync = JOURNAL_SYNC_ALWAYS;
	rig.disk.capacity = 100000;
	rig_start(&rig);
	for (; state() == JOURNAL_OK; key++)
		fill(key, key + 1, 1);
	cr_assert(state() == JOURNAL_FULL &&
	    journal_synced(rig.journal) == journal_position(rig.journal));
	crash();
	cr_assert(count(0, key, 1) == key && state() == JOURNAL_FULL);
	rig.disk.capacity = 0;
	pass(1);
	cr_assert_eq(state(), JOURNAL_OK);
}

static void
outrun_the_disk(unsigned writes)
{
	rig_start(&rig);
	fill(0, 100, 1);
	for (unsigned i = 0; i < writes; i++)
		set(i % 100, 2);
	cr_assert_eq(state(), JOURNAL_BEHIND);
}

Test(faults, a_slow_disk_costs_values_but_no_deletes)
{
	outrun_the_disk(100);
	cr_assert_gt(rig_stats(&rig).skipped_values, 0);
	crash();
	cr_assert(count(0, 100, 1) == 0 && count(0, 100, 2) > 50 && count(0, 100, 0) > 0);
}

Test(faults, a_snapshot_fills_the_holes_of_a_slow_disk)
{
	outrun_the_disk(100);
	pass(12);
	crash();
	cr_assert(count(0, 100, 2) == 100 && journal_loaded(rig.journal)->complete);
}

Test(faults, an_overflow_voids_the_log)
{
	outrun_the_disk(5000);
	rig_delete(&rig, 99);
	for (int i = 0; i < 10; i++)
		(void)(writer_step(rig.journal) || syncer_step(rig.journal));
	cr_assert(state() == JOURNAL_FAILED && rig_stats(&rig).last_error == ENOBUFS);
	cr_assert_eq(journal_synced(rig.journal), journal_position(rig.journal));
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert_eq(count(0, 100, 0), 100);
}

static void
fail_for_a_while(unsigned calls)
{
	rig_start(&rig);
	fill(0, 50, 1);
	rig.disk.failing = calls;
	rig_delete(&rig, 0);
	set(1, 2);
	rig_sync(&rig);
	pass(10);
	cr_assert(state() == JOURNAL_FAILED && rig_stats(&rig).last_error == EIO);
	cr_assert(rig_stats(&rig).behind_seconds >= 10 && rig_stats(&rig).segments < 10);
}

static void
expect_repair(void)
{
	rig.disk.failing = 0;
	pass(3);
	cr_assert(
	    state() == JOURNAL_OK && journal_synced(rig.journal) == journal_position(rig.journal));
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert(id_of(0) == 0 && id_of(1) == 2 && count(2, 50, 1) == 48);
}

Test(faults, a_disk_that_takes_no_write_is_emptied)
{
	fail_for_a_while(SIM_WRITE);
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert_eq(count(0, 50, 0), 50);
}

Test(faults, a_snapshot_repairs_failed_syncs)
{
	fail_for_a_while(SIM_SYNC);
	expect_repair();
}

Test(faults, a_snapshot_repairs_a_dead_disk)
{
	fail_for_a_while(SIM_ALL_CHANGES);
	cr_assert_lt(journal_synced(rig.journal), journal_position(rig.journal));
	expect_repair();
}

Test(faults, always_promises_nothing_until_the_repair)
{
	rig.options.sync = JOURNAL_SYNC_ALWAYS;
	fail_for_a_while(SIM_SYNC);
	cr_assert_lt(journal_synced(rig.journal), journal_position(rig.journal));
	expect_repair();
}

Test(faults, always_keeps_the_old_log_through_a_failure)
{
	rig.options.sync = JOURNAL_SYNC_ALWAYS;
	fail_for_a_while(SIM_WRITE);
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert_eq(count(2, 50, 1), 48);
}

Test(faults, a_hung_sync_shows_as_behind)
{
	rig_start(&rig);
	pass(100);
	cr_assert_eq(rig_stats(&rig).behind_seconds, 0);
	for (int i = 0; i < 7; i++) {
		set(0, 1);
		(void)writer_step(rig.journal);
		rig_pass(&rig, SECOND_US);
	}
	cr_assert(state() == JOURNAL_BEHIND && rig_stats(&rig).behind_seconds == 7);
	rig_run(&rig);
	cr_assert(state() == JOURNAL_OK && rig_stats(&rig).behind_seconds == 0);
}
