/* t/journal/test_durable.c: the journal with --durable --sync=second, case by case. */
#include <criterion/criterion.h>

#include "t/journal/rig.h"

static struct rig rig;

static void
begin(void)
{
	rig_init(&rig, 1);
	rig_make_durable(&rig);
	rig.options.clustered = true;
	rig_start(&rig);
	(void)journal_note(rig.journal, SLICE_LITERAL("first"));
	rig_set(&rig, 0, (struct rig_item){.id = 1, .size = 100});
	rig_sync(&rig);
}

static void
end(void)
{
	rig_fini(&rig);
}

TestSuite(durable, .init = begin, .fini = end);

static void
set(unsigned key, uint32_t id)
{
	rig_set(&rig, key, (struct rig_item){.id = id, .size = 1000});
}

static void
sync_without_saver(void)
{
	journal_hurry(rig.journal);
	while (writer_step(rig.journal) || syncer_step(rig.journal))
		continue;
}

static bool
is_complete(void)
{
	return journal_loaded(rig.journal)->complete;
}

Test(durable, admits_writes_for_two_seconds_of_a_hung_disk)
{
	unsigned tenths = 0;

	for (int i = 0; i < 50; i++) {
		set(1, 1);
		rig_pass(&rig, SECOND_US / 10);
		(void)saver_step(rig.journal);
		cr_assert_eq(journal_write_state(rig.journal), JOURNAL_OK);
		rig_run(&rig);
	}
	rig_sync(&rig);
	for (; tenths < 50 && journal_write_state(rig.journal) == JOURNAL_OK; tenths++) {
		set(1, 2);
		rig_pass(&rig, SECOND_US / 10);
		(void)saver_step(rig.journal);
	}
	cr_assert_eq(tenths, 20);
	rig_run(&rig);
	cr_assert_eq(journal_write_state(rig.journal), JOURNAL_OK);
}

Test(durable, keeps_its_items_and_its_note_after_a_failure)
{
	rig.disk.failing = SIM_SYNC;
	set(1, 1);
	sync_without_saver();
	cr_assert_eq(journal_write_state(rig.journal), JOURNAL_FAILED);
	rig.disk.failing = 0;
	rig_pass(&rig, 2 * SECOND_US);
	(void)journal_note(rig.journal, SLICE_LITERAL("after the gap"));
	sync_without_saver();
	for (int i = 0; i < 2; i++) {
		rig_restart(&rig, RIG_POWER_LOSS);
		cr_assert(is_complete() && !journal_loaded(rig.journal)->has_gap);
		cr_assert(slice_is(journal_loaded(rig.journal)->note, "first"));
		cr_assert_eq(rig_get(&rig, 0).id, 1);
	}
}

Test(durable, loads_a_touch_that_has_waited_for_the_disk)
{
	rig_touch(&rig, 0, 5);
	for (unsigned key = 1; key < 5; key++)
		set(key, 1);
	rig_touch(&rig, 0, 0);
	rig_pass(&rig, 60 * SECOND_US);
	rig_sync(&rig);
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert_eq(rig_get(&rig, 0).id, 1);
}

/* Returns the id of the tree. */
static uint32_t
link_from_peer(unsigned entries)
{
	static const char bytes[1000];
	struct rig_key k;
	struct structure *s = structure_draft_new(
	    rig.store, rig_key(&rig, &k, 0), SLICE_LITERAL(""), STORE_LIST, true);

	for (unsigned i = 0; i < entries; i++)
		structure_insert(s, 0, SLICE_LITERAL(""), SLICE_LITERAL("e"),
		    slice_of(bytes, sizeof(bytes) - i));
	s->stamp.origin = STORE_FROM_PEER;
	cr_assert_eq(structure_draft_link(s, NULL, NULL), STRUCTURE_OK);
	structure_draft_free(&s);
	return rig_get(&rig, 0).id;
}

Test(durable, keeps_a_value_until_the_tree_of_a_peer_is_saved)
{
	(void)link_from_peer(400);
	sync_without_saver();
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert_eq(rig_get(&rig, 0).id, 1);
}

Test(durable, confirms_a_small_tree_without_the_saver)
{
	const uint32_t id = link_from_peer(20);

	sync_without_saver();
	cr_assert_eq(journal_synced(rig.journal), journal_position(rig.journal));
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert_eq(rig_get(&rig, 0).id, id);
}

Test(durable, finds_damage_in_the_last_block)
{
	struct sim_file *f = sim_disk_nth(&rig.disk, 0);

	rig_end(&rig, RIG_KILL);
	sim_file_flip(f, f->size - 1);
	rig_start(&rig);
	cr_assert(!is_complete());
}

Test(durable, remembers_damage_until_the_next_note)
{
	rig_restart(&rig, RIG_STOP);
	rig_end(&rig, RIG_STOP);
	sim_file_delete(sim_disk_nth(&rig.disk, 0));
	rig_start(&rig);
	rig_restart(&rig, RIG_KILL);
	cr_assert(!is_complete());
	(void)journal_note(rig.journal, SLICE_LITERAL("incomplete"));
	rig_sync(&rig);
	set(1, 1);
	rig_sync(&rig);
	rig_restart(&rig, RIG_KILL);
	cr_assert(is_complete());
}

Test(durable, loses_nothing_to_a_read_error)
{
	unsigned refusals = 0;

	rig_end(&rig, RIG_KILL);
	rig.disk.failing = SIM_READ;
	rig.disk.fail_one_in = 12;
	for (int i = 0; i < 40; i++) {
		if (!rig_try_start(&rig)) {
			refusals++;
			continue;
		}
		cr_assert(is_complete() && rig_get(&rig, 0).id == 1);
		rig_end(&rig, RIG_KILL);
	}
	cr_assert(refusals > 0 && refusals < 40);
}
