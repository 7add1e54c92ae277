/* t/journal/test_groups.c: groups and stored trees at a crash, case by case. */
#include <criterion/criterion.h>
#include <errno.h>

#include "server/journal/kept.h"
#include "slab/structure.h"
#include "t/journal/rig.h"

static struct rig rig;
static struct change_group group;
static struct random_state chance = {1};

static void
begin(void)
{
	rig_init(&rig, 1);
	rig.options.clustered = true;
}

static void
end(void)
{
	rig_fini(&rig);
}

TestSuite(groups, .init = begin, .fini = end);
TestSuite(trees, .init = begin, .fini = end);

static void
set(unsigned key, uint32_t id)
{
	rig_set(&rig, key, (struct rig_item){.id = id, .size = 1000});
	rig_sync(&rig);
}

static uint32_t
id_of(unsigned key)
{
	return rig_get(&rig, key).id;
}

/* Syncs the buffer while the saver stands still. */
static void
sync_without_saver(void)
{
	journal_hurry(rig.journal);
	while (writer_step(rig.journal) || syncer_step(rig.journal))
		continue;
}

/* The group changes the keys 0 and 1. Another client's writes then fill several segments. */
static void
open_group_without_snapshot(void)
{
	rig_start(&rig);
	set(0, 1);
	set(1, 1);
	(void)change_group_enter(&group);
	rig_delete(&rig, 0);
	set(1, 2);
	change_group_leave(NULL);
	for (uint32_t id = 1; id <= 40; id++)
		set(2, id);
}

static void
open_group(void)
{
	open_group_without_snapshot();
	journal_snapshot(rig.journal);
	rig_sync(&rig);
}

Test(groups, that_are_open_delay_no_other_write_and_are_never_loaded)
{
	rig.options.sync = JOURNAL_SYNC_ALWAYS;
	open_group();
	cr_assert_eq(journal_synced(rig.journal), journal_position(rig.journal));
	for (int i = 0; i < 2; i++) {
		rig_restart(&rig, RIG_POWER_LOSS);
		cr_assert(id_of(0) == 1 && id_of(1) == 1 && id_of(2) == 40);
	}
}

/* Other threads take almost 2^32 ids while this one has a block, and would soon take that again. */
Test(groups, do_not_get_the_ids_of_an_old_block)
{
	uint32_t ids[4];

	rig_start(&rig);
	for (unsigned i = 0; i < 4; i++) {
		if (i == 3)
			rig.journal->group_ids += (UINT64_C(1) << 32) - (UINT64_C(1) << 20);
		(void)change_group_enter(&group);
		set(0, i + 1);
		change_group_leave(NULL);
		ids[i] = group.journal.id;
		cr_assert(ids[i] != 0 && journal_has_open_group(rig.journal));
		change_group_end(&group);
		cr_assert_not(journal_has_open_group(rig.journal));
	}
	cr_assert_eq(ids[2], ids[1] + 1);
	cr_assert_gt(ids[3], UINT32_MAX / 2);
}

Test(groups, let_a_snapshot_end_when_they_end)
{
	open_group();
	cr_assert_eq(rig_stats(&rig).snapshots, 0);
	change_group_end(&group);
	rig_sync(&rig);
	cr_assert_eq(rig_stats(&rig).snapshots, 1);
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert(id_of(0) == 0 && id_of(1) == 2);
}

Test(groups, do_not_bring_back_what_they_have_evicted)
{
	struct rig_key k;

	open_group();
	(void)change_group_enter(&group);
	(void)store_unlink_older(
	    rig.store, rig_key(&rig, &k, 2), STORE_SEQNO_MAX, STORE_EVENT_EVICT, STORE_FROM_SELF);
	change_group_leave(NULL);
	rig_delete(&rig, 2);
	rig_sync(&rig);
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert(id_of(1) == 1 && id_of(2) == 0);
}

/* The group's records are in the first segment, and the saver's copies of its values in a later one. */
static void
crash_after_copies_of_an_open_group(void)
{
	rig_start(&rig);
	set(1, 1);
	(void)change_group_enter(&group);
	set(0, 2);
	set(1, 2);
	change_group_leave(NULL);
	for (uint32_t id = 1; id <= 40; id++)
		set(2, id);
	journal_snapshot(rig.journal);
	rig_sync(&rig);
	rig_end(&rig, RIG_POWER_LOSS);
	group = (struct change_group){0};
}

Test(groups, stay_undone_when_a_full_disk_drops_their_segment)
{
	crash_after_copies_of_an_open_group();
	rig_start(&rig);
	rig_delete(&rig, 0);
	(void)segments_drop_oldest(rig.journal);
	rig_restart(&rig, RIG_STOP);
	cr_assert(id_of(0) == 0 && id_of(1) != 2);
}

Test(groups, stay_undone_after_a_crash_during_the_next_start)
{
	bool has_crashed = true;

	for (uint64_t call = 1; has_crashed; call++) {
		rig.options.sync = JOURNAL_SYNC_ALWAYS;
		crash_after_copies_of_an_open_group();
		rig.disk.crash_at = call;
		rig_start(&rig);
		has_crashed = rig.disk.dead;
		rig_restart(&rig, RIG_KILL);
		cr_assert(id_of(0) == 0 && id_of(1) == 1, "crash in call %d", (int)call);
		end();
		begin();
	}
}

static void
set_pools(const char *text)
{
	rig_set_pools(&rig, text);
	journal_snapshot(rig.journal);
	rig_sync(&rig);
}

/* The log has no record of the group's write to key 1. */
static void
open_group_and_turn_the_journal_on(void)
{
	uint64_t position;

	rig_start(&rig);
	set_pools("a,prefix=1,journal=no");
	set(0, 1);
	(void)change_group_enter(&group);
	position = journal_position(rig.journal);
	set(1, 2);
	cr_assert_eq(journal_position(rig.journal), position);
	set(0, 2);
	change_group_leave(NULL);
	set_pools("a,prefix=1");
}

Test(groups, stay_undone_when_their_pool_gets_the_journal)
{
	open_group_and_turn_the_journal_on();
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert(id_of(0) == 1 && id_of(1) == 0);
}

Test(groups, are_saved_after_their_end_when_their_pool_gets_the_journal)
{
	open_group_and_turn_the_journal_on();
	change_group_end(&group);
	rig_sync(&rig);
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert(id_of(0) == 2 && id_of(1) == 2);
}

static struct journal_disk working_disk;
static int reads_until_error;

static ssize_t
read_with_one_error(struct journal_disk *disk, int fd, char *to, size_t len, uint64_t offset)
{
	return reads_until_error-- == 0 ? -EIO : working_disk.read(disk, fd, to, len, offset);
}

Test(groups, are_not_undone_by_a_read_error)
{
	for (int reads = 0; reads_until_error <= 0; reads++) {
		open_group_without_snapshot();
		change_group_end(&group);
		rig_end(&rig, RIG_STOP);
		working_disk = rig.disk.calls;
		rig.disk.calls.read = read_with_one_error;
		reads_until_error = reads;
		rig_start(&rig);
		cr_assert(id_of(0) == 0 && id_of(1) != 1, "stale after an error in read %d", reads);
		end();
		begin();
	}
}

/* Returns the id of the tree, which has the key 0. */
static uint32_t
start_with_tree(enum journal_sync sync)
{
	rig.options.sync = sync;
	rig_start(&rig);
	(void)journal_note(rig.journal, SLICE_LITERAL("before"));
	rig_link_list(&rig, 0, true, &chance);
	rig_sync(&rig);
	return id_of(0);
}

static void
rename_in_group(void)
{
	(void)change_group_enter(&group);
	cr_assert(rig_move(&rig, 0, 1));
	change_group_leave(NULL);
}

Test(trees, need_no_copy_to_survive_a_rename)
{
	const uint32_t id = start_with_tree(JOURNAL_SYNC_SECOND);

	rename_in_group();
	change_group_end(&group);
	sync_without_saver();
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert(id_of(0) == 0 && id_of(1) == id);
}

/* Returns whether the rename is confirmed while the saver stands still. */
static bool
rename_at_once(unsigned from, unsigned to)
{
	(void)change_group_enter(&group);
	cr_assert(rig_move(&rig, from, to));
	change_group_leave(NULL);
	change_group_end(&group);
	sync_without_saver();
	return journal_synced(rig.journal) == journal_position(rig.journal);
}

Test(trees, and_large_strings_are_renamed_without_a_copy)
{
	const uint32_t id = start_with_tree(JOURNAL_SYNC_ALWAYS);
	uint64_t before;

	rig_set(&rig, 5, (struct rig_item){.id = 7, .size = 100000});
	rig_sync(&rig);
	before = journal_position(rig.journal);
	cr_assert(rename_at_once(0, 1) && rename_at_once(5, 0) && rename_at_once(1, 2));
	rig_sync(&rig);
	cr_assert_lt(journal_position(rig.journal), before + 1000);
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert(id_of(0) == 7 && id_of(1) == 0 && id_of(2) == id && id_of(5) == 0);
}

Test(trees, are_copied_if_they_are_renamed_before_they_are_saved)
{
	uint32_t id;

	(void)start_with_tree(JOURNAL_SYNC_ALWAYS);
	rig_link_list(&rig, 0, true, &chance);
	id = id_of(0);
	cr_assert(!rename_at_once(0, 1) && !rename_at_once(1, 2));
	rig_sync(&rig);
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert_eq(id_of(2), id);
}

Test(trees, and_strings_that_do_not_fit_are_missed_under_their_new_name)
{
	rig_make_durable(&rig);
	(void)start_with_tree(JOURNAL_SYNC_ALWAYS);
	rig_set(&rig, 5, (struct rig_item){.id = 7, .size = 200000});
	rig_sync(&rig);
	cr_assert(rename_at_once(5, 6));
	rig_end(&rig, RIG_KILL);
	rig.store_options.item_size_max = 100000;
	cr_assert_not(rig_try_start(&rig));
}

Test(trees, excuse_a_late_sync_only_while_the_disk_advances)
{
	(void)start_with_tree(JOURNAL_SYNC_ALWAYS);
	rig_pass(&rig, 3 * SECOND_US);
	set(2, 1);
	cr_assert_not(journal_is_saving(rig.journal));
	rig_link_list(&rig, 0, true, &chance);
	sync_without_saver();
	cr_assert(journal_is_saving(rig.journal));
	rig_pass(&rig, 3 * SECOND_US);
	cr_assert_not(journal_is_saving(rig.journal));
}

Test(trees, delay_a_snapshot_with_their_renames_only_for_a_while)
{
	const uint32_t id = start_with_tree(JOURNAL_SYNC_ALWAYS);
	const uint64_t snapshots = rig_stats(&rig).snapshots;
	unsigned key = 0;

	journal_snapshot(rig.journal);
	while (rig.journal->saver.items == 0)
		cr_assert(saver_step(rig.journal));
	rig.journal->saver.scan.is_walked = true;
	for (; rename_at_once(key, key + 1); key++) {
		cr_assert(key < 30 && rig_stats(&rig).snapshots == snapshots);
		(void)saver_step(rig.journal);
		rig_pass(&rig, SECOND_US);
	}
	cr_assert_geq(key, 5);
	rig_sync(&rig);
	cr_assert_gt(rig_stats(&rig).snapshots, snapshots);
	cr_assert(rename_at_once(key + 1, 0));
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert_eq(id_of(0), id);
}

/* The walk sees only the previous name, which is gone when the saver wants to copy the tree. */
Test(trees, survive_a_rename_during_a_snapshot)
{
	const uint32_t id = start_with_tree(JOURNAL_SYNC_SECOND);

	journal_snapshot(rig.journal);
	while (rig.journal->saver.items == 0)
		cr_assert(saver_step(rig.journal));
	rename_in_group();
	change_group_end(&group);
	rig.journal->saver.scan.is_walked = true; /* wherever the new name lies in the index */
	while (saver_step(rig.journal))
		continue;
	sync_without_saver();
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert_eq(id_of(1), id);
}

Test(trees, survive_a_snapshot_while_they_have_no_name)
{
	const uint32_t id = start_with_tree(JOURNAL_SYNC_ALWAYS);
	struct rig_key k;

	(void)change_group_enter(&group);
	change_group_begin_move(rig_key(&rig, &k, 0), rig_get(&rig, 0).version);
	rig_delete(&rig, 0);
	change_group_leave(NULL);
	journal_snapshot(rig.journal);
	rig_sync(&rig);
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert_eq(id_of(0), id);
}

/* The saver looks for the renamed tree while a second rename, which began after the walk, has it. */
Test(trees, keep_the_old_segments_however_long_a_rename_takes)
{
	const uint32_t id = start_with_tree(JOURNAL_SYNC_SECOND);
	struct rig_key k;

	for (uint32_t n = 1; n <= 40; n++)
		set(2, n);
	rig_delete(&rig, 2);
	journal_snapshot(rig.journal);
	while (rig.journal->stage != SNAPSHOT_WALKING || rig.journal->saver.items == 0)
		cr_assert(saver_step(rig.journal));
	rename_in_group();
	change_group_end(&group);
	rig.journal->saver.scan.is_walked = true;
	while (rig.journal->stage != SNAPSHOT_WALKED)
		cr_assert(saver_step(rig.journal));
	sync_without_saver();
	(void)change_group_enter(&group);
	change_group_begin_move(rig_key(&rig, &k, 1), rig_get(&rig, 1).version);
	rig_delete(&rig, 1);
	change_group_leave(NULL);
	rig_sync(&rig);
	rig_pass(&rig, 10 * SECOND_US);
	rig_sync(&rig);
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert_eq(id_of(1), id);
}

static void
push(size_t size)
{
	static const char element[RIG_VALUE_MAX];
	enum structure_result result;
	struct structure s;
	struct rig_key k;

	structure_init(&s, rig.store, rig_key(&rig, &k, 0), SLICE_LITERAL(""), STORE_LIST);
	do {
		cr_assert_eq(structure_open(&s, STRUCTURE_WRITE), STRUCTURE_OK);
		structure_insert(
		    &s, s.count, SLICE_LITERAL(""), slice_of(element, size), SLICE_LITERAL(""));
	} while ((result = structure_close(&s)) == STRUCTURE_AGAIN);
	cr_assert_eq(result, STRUCTURE_OK);
	structure_fini(&s);
}

/* Two such pushes do not fit into the buffer together. */
Test(trees, are_copied_for_a_long_push_only_if_the_buffer_lacks_room)
{
	rig_make_durable(&rig);
	(void)start_with_tree(JOURNAL_SYNC_ALWAYS);
	for (unsigned i = 0; i < 15; i++) {
		push(20000);
		rig_sync(&rig);
	}
	for (unsigned pushes = 1; pushes <= 2; pushes++) {
		uint32_t id;

		for (unsigned i = 0; i < pushes; i++)
			push(rig.journal->buffer.size / 8 * 5);
		id = id_of(0);
		sync_without_saver();
		cr_assert_eq(
		    journal_synced(rig.journal) == journal_position(rig.journal), pushes == 1);
		if (pushes > 1)
			rig_sync(&rig);
		cr_assert_eq(rig_stats(&rig).errors, 0);
		rig_restart(&rig, RIG_POWER_LOSS);
		cr_assert_eq(id_of(0), id);
		rig_sync(&rig);
	}
}

Test(trees, survive_a_flush_of_their_previous_name)
{
	const uint32_t id = start_with_tree(JOURNAL_SYNC_SECOND);
	struct rig_key k;
	const struct store_key *source = rig_key(&rig, &k, 0);

	rename_in_group();
	change_group_end(&group);
	(void)store_flush_prefix_now(
	    rig.store, 0, slice_of(source->data, source->len), STORE_FROM_CLIENT, STORE_SEQNO_MAX);
	cr_assert_eq(id_of(1), id);
	sync_without_saver();
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert_eq(id_of(1), id);
}

/* The group's client has disconnected, so only the earlier write asks for a sync. */
Test(trees, delay_other_writes_only_until_their_group_ends)
{
	uint64_t position;

	(void)start_with_tree(JOURNAL_SYNC_ALWAYS);
	rig_link_list(&rig, 0, true, &chance);
	rename_in_group();
	set(2, 1);
	position = journal_position(rig.journal);
	cr_assert_lt(journal_synced(rig.journal), position);
	change_group_end(&group);
	rig_run(&rig);
	cr_assert_geq(journal_synced(rig.journal), position);
}

static bool preempts_saver;

__typeof__(journal_append) real_append __asm__("__real_journal_append");
__typeof__(journal_append) wrap_append __asm__("__wrap_journal_append");

/* Runs the writer and the syncer right after the saver's last record, unless they would block. */
void
wrap_append(struct journal *j, const struct logfile_record *r)
{
	real_append(j, r);
	if (preempts_saver && r->kind == LOGFILE_FLUSH && !lock_is_held(&j->lock))
		sync_without_saver();
}

Test(trees, are_acknowledged_if_the_sync_overtakes_the_saver)
{
	preempts_saver = true;
	(void)start_with_tree(JOURNAL_SYNC_ALWAYS);
	cr_assert_eq(journal_synced(rig.journal), journal_position(rig.journal));
}

static void
replace_tree_and_crash(void)
{
	rig_link_list(&rig, 0, true, &chance);
	(void)journal_note(rig.journal, SLICE_LITERAL("after"));
	sync_without_saver();
	rig_restart(&rig, RIG_POWER_LOSS);
}

Test(trees, stay_until_their_successor_is_saved_with_always)
{
	const uint32_t id = start_with_tree(JOURNAL_SYNC_ALWAYS);

	replace_tree_and_crash();
	cr_assert_eq(id_of(0), id);
	cr_assert(slice_is(journal_loaded(rig.journal)->note, "before"));
	cr_assert(slice_is(journal_loaded(rig.journal)->skipped_note, "after"));
}

Test(trees, do_not_return_once_their_successor_was_acknowledged)
{
	(void)start_with_tree(JOURNAL_SYNC_SECOND);
	replace_tree_and_crash();
	cr_assert_eq(id_of(0), 0);
}
