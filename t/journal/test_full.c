/* t/journal/test_full.c: loads of a store that was full, and the way out of a full disk. */
#include <criterion/criterion.h>

#include "t/journal/rig.h"

#define KEPT 1500u /* keys without a TTL */

static struct rig rig;

static void
begin(void)
{
	rig_init(&rig, 1);
	rig.options.sync = JOURNAL_SYNC_ALWAYS;
}

static void
end(void)
{
	rig_fini(&rig);
}

TestSuite(memory, .init = begin, .fini = end);
TestSuite(disk, .init = begin, .fini = end);

static void
set(unsigned key, uint32_t size, uint32_t ttl)
{
	rig_set(&rig, key, (struct rig_item){.id = 1 + key, .size = size, .ttl = ttl});
	rig_run(&rig);
}

static void
pass_second(void)
{
	rig_pass(&rig, SECOND_US);
	for (int i = 0; i < 200; i++)
		(void)store_maintenance(rig.store);
	rig_sync(&rig);
}

/* ---------------------------------------------------------------- memory */

/* No snapshot shortens the log. */
static void
start_with(enum store_eviction eviction)
{
	rig.options.segment_size = 64 << 20;
	rig.store_options.eviction = eviction;
	rig_start(&rig);
}

static void
restart_and_compare(void)
{
	static uint32_t before[KEPT];

	for (unsigned key = 0; key < KEPT; key++)
		before[key] = rig_get(&rig, key).id;
	rig_restart(&rig, RIG_STOP);
	pass_second();
	store_check(rig.store);
	for (unsigned key = 0; key < KEPT; key++)
		cr_assert_eq(rig_get(&rig, key).id, before[key], "key %u", key);
}

/* Key 3 is touched at its last moment, and each touch is written only in the next second. */
static void
grow_among_short_lives(enum store_eviction eviction)
{
	struct random_state chance = {1};
	unsigned kept = 4, other = KEPT;

	start_with(eviction);
	set(3, 1000, 1);
	for (int second = 0; second < 8; second++) {
		for (unsigned i = 0; i < 180; i++) {
			set(other++, 5000, 1);
			set(kept++, 1000, 0);
			if (i % 10 == 0)
				(void)rig_edit(&rig, i % 3, &chance);
		}
		rig_touch(&rig, 3, second < 7 ? 2 : 0);
		pass_second();
	}
	cr_assert(rig_get(&rig, 3).id != 0 && rig_get(&rig, kept - 1).id != 0);
	restart_and_compare();
}

Test(memory, of_expired_items_is_free_for_a_load)
{
	grow_among_short_lives(STORE_EVICT_NONE);
}

Test(memory, of_expired_items_causes_no_eviction_in_a_load)
{
	grow_among_short_lives(STORE_EVICT_S3FIFO);
}

Test(memory, of_flushed_items_is_free_for_other_sizes)
{
	start_with(STORE_EVICT_NONE);
	for (unsigned key = 0; key < 20000; key++)
		set(key, 150, 0);
	store_flush(rig.store, 0);
	pass_second();
	for (unsigned key = 0; key < KEPT; key++)
		set(key, 2000 + key, 0);
	restart_and_compare();
}

/* The server has overwritten the items in place. */
Test(memory, that_is_full_takes_overwrites_and_copies)
{
	start_with(STORE_EVICT_NONE);
	for (int round = 0; round < 2; round++)
		for (unsigned key = 0; key < KEPT; key++)
			set(key, 4000, 0);
	cr_assert(rig_get(&rig, 0).id != 0 && rig_get(&rig, KEPT - 1).id == 0);
	journal_snapshot(rig.journal);
	rig_sync(&rig);
	restart_and_compare();
	set(KEPT, 4000, 0);
	cr_assert_eq(rig_get(&rig, KEPT).id, 0, "the load has kept memory above the limit");
}

static bool
insert_anywhere(unsigned key, struct random_state *chance)
{
	static const char bytes[1000];
	const struct slice value = slice_of(bytes, random_below(chance, 500) == 0 ? 1000 : 100);
	enum structure_result result;
	struct structure s;
	struct rig_key k;

	structure_init(&s, rig.store, rig_key(&rig, &k, key), SLICE_LITERAL(""), STORE_LIST);
	do {
		ASSERT(structure_open(&s, STRUCTURE_WRITE) == STRUCTURE_OK);
		structure_insert(&s, (uint32_t)random_below(chance, s.count + 1), SLICE_LITERAL(""),
		    slice_of((const char *)&chance->state, sizeof(chance->state)), value);
	} while ((result = structure_close(&s)) == STRUCTURE_AGAIN);
	structure_fini(&s);
	rig_run(&rig);
	return result == STRUCTURE_OK;
}

/* A snapshot is loaded into full nodes, and the later inserts split nearly all of them. */
Test(memory, of_trees_does_not_grow_in_a_load)
{
	struct random_state chance = {1};
	uint64_t snapshots;

	rig.options.segment_size = 1 << 20;
	rig.store_options.eviction = STORE_EVICT_NONE;
	rig_start(&rig);
	for (unsigned i = 0; i < 21000; i++)
		ASSERT(insert_anywhere(i % 3, &chance));
	journal_snapshot(rig.journal);
	rig_sync(&rig);
	snapshots = rig_stats(&rig).snapshots;
	for (unsigned i = 0; insert_anywhere(i % 3, &chance); i++)
		continue;
	cr_assert_eq(rig_stats(&rig).snapshots, snapshots);
	restart_and_compare();
}

Test(memory, of_a_full_pool_takes_its_items_again)
{
	struct random_state chance = {1};

	rig.pools = "a,prefix=1,max=1m,eviction=noeviction";
	start_with(STORE_EVICT_S3FIFO);
	for (unsigned i = 0; i < 6000; i++) {
		set(1000 + (unsigned)random_below(&chance, 500),
		    (uint32_t)random_below(&chance, 16u << random_below(&chance, 11)), 0);
		set(10000 + i, 1000, 1);
		if (i % 300 == 0)
			pass_second();
	}
	restart_and_compare();
}

/* ---------------------------------------------------------------- the disk */

/* The keys from 1000 on fill it. */
static void
fill_disk(unsigned burst)
{
	unsigned key = 1000;

	rig.disk.capacity = 150000;
	rig_start(&rig);
	for (unsigned kept = 2; kept < 7; kept++)
		set(kept, 1000, 0);
	for (; rig_stats(&rig).state == JOURNAL_OK; key++)
		set(1000 + key % 80, 1000, 0);
	while (burst-- > 0)
		set(key++, 1000, 0);
	journal_snapshot(rig.journal);
	for (int i = 0; i < 1000; i++) {
		rig_pass(&rig, SECOND_US);
		rig_run(&rig);
	}
	cr_assert_eq(rig_stats(&rig).state, JOURNAL_FULL);
}

static void
expect_recovery(bool keeps)
{
	for (int i = 0; i < 4; i++)
		pass_second();
	cr_assert_eq(rig_stats(&rig).state, JOURNAL_OK);
	set(0, 1000, 0);
	rig_sync(&rig);
	cr_assert_eq(journal_synced(rig.journal), journal_position(rig.journal));
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert(journal_loaded(rig.journal)->complete);
	cr_assert(rig_get(&rig, 0).id == 1 && rig_get(&rig, 1050).id == 0);
	for (unsigned kept = 2; kept < 7; kept++)
		cr_assert_eq(rig_get(&rig, kept).id != 0, keeps);
}

Test(disk, is_freed_by_a_flush)
{
	fill_disk(0);
	store_flush(rig.store, 0);
	expect_recovery(false);
}

Test(disk, is_freed_by_a_flush_of_most_keys)
{
	fill_disk(0);
	(void)store_flush_prefix_now(
	    rig.store, 0, SLICE_LITERAL("1"), STORE_FROM_CLIENT, STORE_SEQNO_MAX);
	expect_recovery(true);
}

Test(disk, is_freed_by_a_flush_that_cannot_be_written)
{
	fill_disk(50);
	cr_assert(rig.journal->write_full);
	store_flush(rig.store, 0);
	expect_recovery(false);
}

Test(disk, is_freed_or_keeps_all_items_with_durable)
{
	bool has_crashed = true;

	for (uint64_t call = 1; has_crashed; call++) {
		rig_make_durable(&rig);
		fill_disk(50);
		store_flush(rig.store, 0);
		rig.disk.crash_at = rig.disk.call_count + call;
		for (int i = 0; i < 4; i++)
			pass_second();
		has_crashed = rig.disk.dead;
		cr_assert(has_crashed || rig_stats(&rig).state == JOURNAL_OK);
		rig_restart(&rig, RIG_POWER_LOSS);
		for (unsigned key = 1000; key < 1080; key++)
			cr_assert_eq(rig_get(&rig, key).id != 0, rig_get(&rig, 2).id != 0);
		store_flush(rig.store, 0);
		expect_recovery(false);
		end();
		begin();
	}
}

Test(disk, is_freed_by_a_flush_after_a_restart)
{
	fill_disk(50);
	rig.disk.capacity = sim_disk_used(&rig.disk);
	rig_restart(&rig, RIG_KILL);
	pass_second();
	cr_assert(rig_get(&rig, 2).id != 0 && rig_stats(&rig).state == JOURNAL_FULL);
	store_flush(rig.store, 0);
	expect_recovery(false);
}
