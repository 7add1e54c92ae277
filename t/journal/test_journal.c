/* t/journal/test_journal.c: what a load returns of items, snapshots and notes, case by case. */
#include <criterion/criterion.h>
#include <errno.h>

#include "t/journal/cases.h"

TestSuite(items, .init = begin, .fini = end);
TestSuite(snapshots, .init = begin, .fini = end);
TestSuite(notes, .init = begin, .fini = end);

/* ---------------------------------------------------------------- items */

Test(items, keep_their_value_version_and_marks)
{
	const struct rig_item items[] = {{.id = 1}, {.id = 2, .size = 7, .version = 12345},
	    {.id = 3, .size = 50, .marks = STORE_STALE | STORE_TAGGED},
	    {.id = 4, .size = 50, .marks = STORE_COPY},
	    {.id = 5, .size = RIG_VALUE_MAX, .version = 9}};
	struct rig_item before[5];

	rig_start(&rig);
	for (unsigned key = 0; key < 5; key++) {
		rig_set(&rig, key, items[key]);
		before[key] = rig_get(&rig, key);
	}
	crash();
	for (unsigned key = 0; key < 5; key++) {
		const struct rig_item after = rig_get(&rig, key);

		cr_assert(after.id == items[key].id && after.size == items[key].size);
		cr_assert(after.version == before[key].version && after.marks == items[key].marks);
	}
	cr_assert(journal_loaded(rig.journal)->complete && !journal_loaded(rig.journal)->clean);
}

Test(items, age_while_the_server_is_down)
{
	rig_start(&rig);
	rig_set(&rig, 0, (struct rig_item){.id = 1, .ttl = 100});
	rig_set(&rig, 1, (struct rig_item){.id = 1, .ttl = 30});
	rig_set(&rig, 2, (struct rig_item){.id = 1, .ttl = 100, .size = 30000});
	rig_end(&rig, RIG_STOP);
	pass(30);
	rig_start(&rig);
	cr_assert(rig_get(&rig, 0).ttl == 70 && id_of(1) == 0 && rig_get(&rig, 2).ttl == 70);
}

Test(items, outlive_their_first_ttl_after_a_touch)
{
	rig_start(&rig);
	rig_set(&rig, 0, (struct rig_item){.id = 1, .ttl = 50});
	pass(49);
	rig_touch(&rig, 0, 1000);
	pass(100);
	rig_restart(&rig, RIG_STOP);
	cr_assert_eq(rig_get(&rig, 0).ttl, 900);
}

Test(items, do_not_return_after_a_shorter_ttl)
{
	rig_start(&rig);
	set(0, 1);
	rig_set(&rig, 0, (struct rig_item){.id = 2, .ttl = 1});
	pass(100);
	crash();
	cr_assert_eq(id_of(0), 0);
}

Test(items, stay_expired_if_the_clock_is_set_back)
{
	rig_start(&rig);
	rig_set(&rig, 0, (struct rig_item){.id = 1, .ttl = 10});
	rig_set(&rig, 1, (struct rig_item){.id = 1, .ttl = 100});
	pass(1);
	rig.disk.wall_step = -3600;
	pass(20);
	rig_end(&rig, RIG_STOP);
	rig.disk.wall_step = -7200;
	rig_start(&rig);
	cr_assert(id_of(0) == 0 && rig_get(&rig, 1).ttl == 79);
}

/* A power loss may take the empty blocks that had recorded the time. */
Test(items, stay_expired_after_a_power_loss_that_resets_the_clock)
{
	rig_start(&rig);
	for (int i = 0; i < 10; i++) {
		rig_set(&rig, 0, (struct rig_item){.id = 1, .ttl = 10});
		rig_sync(&rig);
		pass(10);
		rig_delete(&rig, 0);
		rig_sync(&rig);
		rig.disk.wall_step -= 3600;
		rig_restart(&rig, RIG_POWER_LOSS);
		cr_assert_eq(id_of(0), 0);
	}
}

/* The log's clock cannot tell whether the item expired within its last second. */
Test(items, stay_expired_within_their_last_second)
{
	struct store_head head = {0};
	struct store_entry entry;
	struct rig_key k;
	uint64_t now;

	rig_start(&rig);
	now = store_clock_ms(rig.store);
	store_head_expire(&head, now + 100);
	cr_assert_eq(store_set(rig.store, rig_key(&rig, &k, 0), &head, ""), STORE_OK);
	cr_assert_eq(store_set(rig.store, rig_key(&rig, &k, 1), &head, ""), STORE_OK);
	store_clock_hold(now + 200);
	rig_delete(&rig, 0);
	store_clock_hold(0);
	rig_restart(&rig, RIG_STOP);
	for (unsigned key = 0; key < 2; key++) {
		store_enter(rig.store, rig_key(&rig, &k, key), &entry);
		store_leave(&entry);
		cr_assert_eq(entry.found, key == 1);
	}
	cr_assert_eq(entry.view.ms, 101);
}

static void
take_a_while(void *context)
{
	(void)context;
	rig.disk.now_us += SECOND_US / 7;
}

Test(items, age_during_a_slow_stop)
{
	const uint64_t expires = rig.disk.now_us / SECOND_US + 1000;

	rig.options.scope = JOURNAL_KEYS;
	rig_start(&rig);
	rig_set(&rig, 0, (struct rig_item){.id = 1, .ttl = 1000});
	for (int i = 0; i < 20; i++) {
		set(1, 1);
		rig_pass(&rig, SECOND_US - rig.disk.now_us % SECOND_US);
		rig.disk.meanwhile = take_a_while;
		rig_end(&rig, RIG_STOP);
		rig.disk.meanwhile = NULL;
		rig_start(&rig);
	}
	cr_assert_eq(rig.disk.now_us / SECOND_US + rig_get(&rig, 0).ttl, expires);
}

Test(items, get_their_ttl_after_decades_of_downtime)
{
	rig_start(&rig);
	set(0, 1);
	for (int i = 0; i < 6; i++) {
		rig_end(&rig, RIG_STOP);
		rig.disk.wall_step += 300000000;
		rig_start(&rig);
	}
	rig_set(&rig, 1, (struct rig_item){.id = 1, .ttl = 10});
	rig_restart(&rig, RIG_STOP);
	cr_assert(id_of(0) == 1 && rig_get(&rig, 1).ttl == 10);
}

Test(items, outlive_a_ttl_that_was_removed_long_ago)
{
	rig_start(&rig);
	for (unsigned key = 0; key < 3; key++)
		rig_set(&rig, key, (struct rig_item){.id = 1, .ttl = 100});
	rig_pass(&rig, SECOND_US);
	rig_touch(&rig, 0, 0);
	rig_touch(&rig, 1, 1000);
	rig_end(&rig, RIG_STOP);
	rig.disk.wall_step += 365 * 86400;
	rig_start(&rig);
	crash();
	cr_assert(id_of(0) == 1 && id_of(1) == 0 && id_of(2) == 0);
}

Test(items, stay_flushed)
{
	rig_start(&rig);
	set(0, 1);
	store_flush(rig.store, 0);
	set(1, 1);
	crash();
	cr_assert(id_of(0) == 0 && id_of(1) == 1);
}

static void
flush_prefix(const char *prefix)
{
	const struct store_flush_mark mark = {store_seqno(rig.store), 0, slice_of_string(prefix)};

	cr_assert(store_flush_prefix(rig.store, &mark, STORE_FROM_CLIENT));
}

Test(items, stay_flushed_by_prefix_after_the_mark_is_dropped)
{
	rig_start(&rig);
	fill(0, 30, 1);
	flush_prefix("1");
	set(10, 2);
	crash();
	cr_assert(count(0, 30, 1) == 19 && id_of(10) == 2 && id_of(11) == 0);
	flush_prefix("2");
	store_sweep_all(rig.store);
	crash();
	cr_assert(count(0, 30, 1) == 8 && id_of(10) == 2);
	cr_assert_eq(store_flush_stats(rig.store).marks, 0);
}

/* A cluster node needs its marks for peers that were down. */
Test(items, keep_their_flush_marks_through_a_snapshot)
{
	rig.options.clustered = true;
	rig_start(&rig);
	fill(0, 20, 1);
	flush_prefix("1");
	fill(20, 60, 1);
	journal_snapshot(rig.journal);
	rig_sync(&rig);
	cr_assert_eq(rig_stats(&rig).snapshots, 1);
	crash();
	cr_assert(count(0, 60, 1) == 49 && store_flush_stats(rig.store).marks == 1);
}

/* The flushing thread has paused before its report, while another one acknowledges a miss. */
Test(items, stay_flushed_if_a_position_covers_an_unreported_flush)
{
	struct journal_flushes seen = {0};
	uint64_t position;

	rig_start(&rig);
	fill(0, 1, 1);
	store_unobserve(rig.store, journal_observe, rig.journal);
	store_flush(rig.store, 0);
	position = journal_position_with_flushes(rig.journal, &seen);
	cr_assert_gt(position, journal_synced(rig.journal));
	cr_assert_eq(journal_position_with_flushes(rig.journal, &seen), position);
	store_observe(rig.store, journal_observe, rig.journal);
	crash();
	cr_assert_eq(id_of(0), 0);
}

Test(items, wait_for_a_delayed_flush_across_restarts)
{
	rig_start(&rig);
	set(0, 1);
	store_flush(rig.store, store_clock(rig.store) + 20);
	crash();
	rig_restart(&rig, RIG_STOP);
	cr_assert_eq(id_of(0), 1);
	rig_end(&rig, RIG_KILL);
	pass(20);
	rig_start(&rig);
	cr_assert_eq(id_of(0), 0);
	set(1, 1);
	crash();
	cr_assert(id_of(0) == 0 && id_of(1) == 1);
}

Test(items, never_get_the_token_of_a_lost_write)
{
	uint64_t lost;

	rig_start(&rig);
	for (unsigned i = 0; i < 3; i++) {
		store_seqno_raise(rig.store, store_seqno(rig.store) + 30000000);
		set(0, 1);
		rig_run(&rig);
	}
	set(0, 2);
	lost = rig_get(&rig, 0).version;
	rig_restart(&rig, RIG_POWER_LOSS);
	set(0, 3);
	cr_assert_gt(rig_get(&rig, 0).version, lost);
}

Test(items, skip_no_token_after_an_orderly_stop)
{
	rig_start(&rig);
	set(0, 1);
	rig_restart(&rig, RIG_STOP);
	set(1, 1);
	cr_assert(rig_get(&rig, 1).version == rig_get(&rig, 0).version + 1 &&
	    journal_loaded(rig.journal)->clean);
}

/* Deletes find nothing of the items that did not fit, and still must count. */
static void
delete_all_and_grow(unsigned keys)
{
	for (unsigned key = 0; key < keys; key++) {
		rig_delete(&rig, key);
		rig_run(&rig);
	}
	rig.store_options.memory_limit = 4 << 20;
	rig.store_options.item_size_max = 0;
	rig.store_options.eviction = STORE_EVICT_S3FIFO;
	crash();
	cr_assert_eq(count(0, keys, 0), keys);
}

static void
load_into_less_memory(enum store_eviction eviction)
{
	rig.options.segment_size = 256 << 10;
	rig_start(&rig);
	fill(0, 2500, 1);
	fill(0, 2500, 2);
	rig.store_options.memory_limit = 1 << 20;
	rig.store_options.eviction = eviction;
	crash();
	cr_assert(count(0, 2500, 1) == 0 && count(0, 2500, 2) > 500 && count(0, 2500, 0) > 500);
	delete_all_and_grow(2500);
}

Test(items, load_into_less_memory)
{
	load_into_less_memory(STORE_EVICT_S3FIFO);
}

Test(items, load_into_less_memory_without_evictions)
{
	load_into_less_memory(STORE_EVICT_NONE);
}

Test(items, above_a_lower_size_limit_are_misses)
{
	rig_start(&rig);
	fill(0, 3, 1);
	rig_set(&rig, 0, (struct rig_item){.id = 2, .size = 5000});
	rig_set(&rig, 1, (struct rig_item){.id = 2, .size = 50000});
	rig.store_options.item_size_max = 2000;
	crash();
	cr_assert(id_of(0) == 0 && id_of(1) == 0 && id_of(2) == 1);
	delete_all_and_grow(3);
}

Test(items, that_were_evicted_do_not_return)
{
	rig.options.segment_size = 256 << 10;
	rig.store_options.memory_limit = 1 << 20;
	rig_start(&rig);
	fill(0, 1200, 1);
	cr_assert_gt(count(0, 1200, 0), 100);
	delete_all_and_grow(1200);
}

/* ---------------------------------------------------------------- snapshots */

Test(snapshots, keep_the_log_within_four_times_the_data)
{
	rig_start(&rig);
	for (uint32_t id = 1; id <= 20; id++) {
		for (unsigned key = 0; key < 200; key++) {
			set(key, id);
			rig_run(&rig);
			cr_assert_leq(sim_disk_used(&rig.disk), (size_t)4 * 200 * 1000);
		}
	}
	cr_assert_gt(rig_stats(&rig).snapshots, 5);
	crash();
	cr_assert_eq(count(0, 200, 20), 200);
}

Test(snapshots, clear_away_the_segments_of_many_restarts)
{
	rig_start(&rig);
	set(0, 1);
	for (int i = 0; i < 40; i++) {
		pass(2);
		crash();
	}
	cr_assert(id_of(0) == 1 && rig_stats(&rig).segments < 20);
}

Test(snapshots, bring_the_values_of_a_journal_of_keys)
{
	rig.options.scope = JOURNAL_KEYS;
	rig_start(&rig);
	fill(0, 3, 1);
	rig_set(&rig, 3, (struct rig_item){.id = 1, .size = 30000});
	cr_assert_lt(rig_stats(&rig).written_bytes, 1000);
	pass(310);
	set(0, 2);
	rig_delete(&rig, 1);
	crash();
	cr_assert(id_of(0) == 0 && id_of(1) == 0 && id_of(2) == 1 && id_of(3) == 1);
	cr_assert(!journal_loaded(rig.journal)->complete);
	set(0, 3);
	rig_restart(&rig, RIG_STOP);
	cr_assert(id_of(0) == 3 && journal_loaded(rig.journal)->complete);
}

/* ---------------------------------------------------------------- notes */

static void
write_note(void)
{
	rig.options.clustered = true;
	rig_start(&rig);
	(void)journal_note(rig.journal, SLICE_LITERAL("old"));
	(void)journal_note(rig.journal, SLICE_LITERAL("new"));
	fill(0, 50, 1);
}

Test(notes, outlive_snapshots_failures_and_restarts)
{
	write_note();
	journal_snapshot(rig.journal);
	crash();
	journal_fail(rig.journal, "write", EIO);
	pass(3);
	crash();
	cr_assert(slice_is(journal_loaded(rig.journal)->note, "new") && count(0, 50, 1) == 50);
	cr_assert_eq(store_seqno(rig.store), 50);
}

Test(notes, from_before_a_crash_do_not_become_clean)
{
	write_note();
	crash();
	rig_restart(&rig, RIG_STOP);
	cr_assert(!journal_loaded(rig.journal)->clean);
	(void)journal_note(rig.journal, SLICE_LITERAL("last"));
	rig_restart(&rig, RIG_STOP);
	cr_assert(journal_loaded(rig.journal)->clean);
}

Test(notes, behind_a_gap_are_reported_once)
{
	rig.options.sync = JOURNAL_SYNC_ALWAYS;
	write_note();
	journal_fail(rig.journal, "write", EIO);
	for (int i = 0; i < 10; i++)
		(void)(writer_step(rig.journal) || syncer_step(rig.journal));
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert(journal_loaded(rig.journal)->has_gap &&
	    slice_is(journal_loaded(rig.journal)->note, "new"));
	crash();
	cr_assert(
	    !journal_loaded(rig.journal)->has_gap && journal_loaded(rig.journal)->note.len == 0);
}

Test(notes, make_a_standalone_server_start_empty)
{
	write_note();
	rig.options.clustered = false;
	crash();
	cr_assert_eq(count(0, 50, 0), 50);
	set(0, 2);
	crash();
	cr_assert(id_of(0) == 2 && id_of(1) == 0 && journal_loaded(rig.journal)->note.len == 0);
}
