/* t/journal/test_failures.c: each allocation of the journal fails in turn. A key then has its last
 * value or none, and never one that the log has overwritten. A durable journal loses no key. */
#include <criterion/criterion.h>
#include <errno.h>

#include "server/journal/replay.h"
#include "t/journal/rig.h"
#include "t/lib/failures.h"

enum { SMALL, IN_PARTS, DEFERRED, PATCHED, PACKED, TREE, EDITED, MOVED, SOURCE, KEYS };

static struct rig rig;

FAILING(void *, reallocarray, (void *old, size_t count, size_t n), (old, count, n))
FAILING(void *, aligned_alloc, (size_t alignment, size_t n), (alignment, n))

__typeof__(replay_block) real_block __asm__("__real_replay_block");
__typeof__(replay_block) wrap_block __asm__("__wrap_replay_block");

bool
wrap_block(struct replay *r, const struct logfile_block *block)
{
	const bool was_armed = failures.is_armed;
	bool is_valid;

	failures.is_armed = true;
	is_valid = real_block(r, block);
	failures.is_armed = was_armed;
	return is_valid;
}

static void
write_log(void)
{
	struct random_state chance = {7};
	struct change_group group = {0};

	for (unsigned key = 0; key < KEYS; key++)
		rig_set(&rig, key, (struct rig_item){.id = 1, .size = key == PATCHED ? 10000 : 10});
	rig_link_list(&rig, EDITED, true, &chance);
	rig_link_list(&rig, SOURCE, true, &chance);
	rig_sync(&rig);
	rig_set(&rig, SMALL, (struct rig_item){.id = 2, .size = 500});
	rig_set(&rig, IN_PARTS, (struct rig_item){.id = 2, .size = 9000});
	rig_set(&rig, DEFERRED, (struct rig_item){.id = 2, .size = 100000});
	rig_append(&rig, PATCHED, 100);
	rig_link_list(&rig, PACKED, false, &chance);
	rig_link_list(&rig, TREE, true, &chance);
	(void)change_group_enter(&group);
	cr_assert(rig_move(&rig, SOURCE, MOVED));
	change_group_leave(NULL);
	change_group_end(&group);
	for (unsigned i = 0; i < 10; i++) {
		(void)rig_edit(&rig, i % 2 == 0 ? EDITED : TREE, &chance);
		(void)saver_step(rig.journal);
		(void)writer_step(rig.journal);
	}
	rig_sync(&rig);
}

/* Returns the keys that are missing, as bits. */
static unsigned
compare(const struct rig_item *last)
{
	unsigned missing = 0;

	for (unsigned key = 0; key < KEYS; key++) {
		const struct rig_item item = rig_get(&rig, key);

		cr_assert(item.id == 0 || (item.id == last[key].id && item.size == last[key].size),
		    "key %u is stale after allocation %u has failed", key, failures.first);
		missing |= (unsigned)(item.id != last[key].id) << key;
	}
	store_check(rig.store);
	return missing;
}

/* Returns the keys that some failure has cost. */
static unsigned
fail_each(bool persists)
{
	unsigned missing = 0, lost;
	bool has_failed = true;

	for (unsigned first = 1; has_failed; first++) {
		struct rig_item last[KEYS];

		cr_assert(first < 5000);
		rig_init(&rig, 1);
		rig_start(&rig);
		write_log();
		for (unsigned key = 0; key < KEYS; key++)
			last[key] = rig_get(&rig, key);
		failures = (__typeof__(failures)){.persists = persists, .first = first};
		rig_restart(&rig, RIG_KILL);
		has_failed = failures.count >= first;
		missing |= lost = compare(last);
		cr_assert(has_failed || lost == 0);

		failures = (__typeof__(failures)){0};
		rig_restart(&rig, RIG_KILL);
		(void)compare(last);
		rig_fini(&rig);
	}
	return missing;
}

Test(failures, one_allocation_fails)
{
	cr_assert_neq(fail_each(false), 0);
}

Test(failures, all_allocations_fail_from_one_on)
{
	cr_assert_eq(fail_each(true), (1u << SOURCE) - 1);
}

/* ---------------------------------------------------------------- outside the replay */

/* The simulated disk allocates in these two calls, and must not fail. */
static struct journal_disk simulated;

static int
create_unarmed(struct journal_disk *d, uint32_t number)
{
	const bool was_armed = failures.is_armed;
	int result;

	failures.is_armed = false;
	result = simulated.create(d, number);
	failures.is_armed = was_armed;
	return result;
}

static int
write_unarmed(struct journal_disk *d, int fd, struct slice head, struct slice body, uint64_t offset)
{
	const bool was_armed = failures.is_armed;
	int result;

	failures.is_armed = false;
	result = simulated.write(d, fd, head, body, offset);
	failures.is_armed = was_armed;
	return result;
}

static void
prepare(bool is_durable)
{
	rig_init(&rig, 1);
	if (is_durable)
		rig_make_durable(&rig);
	rig.options.clustered = true;
	simulated = rig.disk.calls;
	rig.disk.calls.create = create_unarmed;
	rig.disk.calls.write = write_unarmed;
}

static void
arm(unsigned first)
{
	cr_assert(first < 500);
	failures = (__typeof__(failures)){.is_armed = true, .first = first};
}

/* Returns whether an allocation has failed. */
static bool
disarm(void)
{
	const bool has_failed = failures.count >= failures.first;

	failures = (__typeof__(failures)){0};
	return has_failed;
}

static void
set(unsigned key, uint32_t id, uint32_t size)
{
	rig_set(&rig, key, (struct rig_item){.id = id, .size = size});
}

static uint32_t
id_of(unsigned key)
{
	return rig_get(&rig, key).id;
}

static void
sync_without_saver(void)
{
	journal_hurry(rig.journal);
	while (writer_step(rig.journal) || syncer_step(rig.journal))
		continue;
}

static void
expect_recovery(void)
{
	for (int i = 0; i < 12; i++) {
		rig_pass(&rig, SECOND_US);
		rig_sync(&rig);
	}
	cr_assert_eq(journal_write_state(rig.journal), JOURNAL_OK);
	cr_assert_eq(journal_synced(rig.journal), journal_position(rig.journal));
	cr_assert_not(rig_stats(&rig).snapshot_running);
}

/* If the failure prevents the start, a second start follows. Returns as disarm. */
static bool
start_with_failure(unsigned first)
{
	char error[JOURNAL_ERROR_MAX];
	int result = -ENOMEM;
	const char *why;
	bool has_failed;

	cr_assert_eq(store_new(&rig.store, &rig.store_options, &why), 0);
	arm(first);
	if ((rig.journal = journal_open(&rig.options, error)) != NULL)
		result = journal_load(rig.journal, rig.store, NULL, NULL);
	else
		cr_assert_not_null(strstr(error, "memory"), "%s", error);
	has_failed = disarm();
	if (result != 0) {
		cr_assert(has_failed && (result == -ENOMEM || result == -EPERM));
		rig_restart(&rig, RIG_STOP);
	}
	return has_failed;
}

Test(failures, of_the_first_start_pass)
{
	bool has_failed = true;

	for (unsigned first = 1; has_failed; first++) {
		prepare(true);
		has_failed = start_with_failure(first);
		set(SMALL, 1, 10);
		expect_recovery();
		rig_restart(&rig, RIG_POWER_LOSS);
		cr_assert_eq(id_of(SMALL), 1);
		rig_fini(&rig);
	}
}

Test(failures, of_a_durable_start_lose_nothing_and_load_no_open_group)
{
	bool has_failed = true;

	for (unsigned first = 1; has_failed; first++) {
		struct change_group group = {0};
		uint32_t tree;

		prepare(true);
		rig_start(&rig);
		(void)journal_note(rig.journal, SLICE_LITERAL("synced"));
		set(SMALL, 1, 10);
		set(DEFERRED, 1, 10);
		rig_link_list(&rig, TREE, true, &(struct random_state){7});
		tree = id_of(TREE);
		(void)change_group_enter(&group);
		set(SMALL, 2, 10);
		change_group_leave(NULL);
		rig_sync(&rig);
		set(DEFERRED, 2, 40000);
		(void)journal_note(rig.journal, SLICE_LITERAL("skipped"));
		sync_without_saver();
		rig_end(&rig, RIG_KILL);

		has_failed = start_with_failure(first);
		cr_assert(id_of(SMALL) == 1 && id_of(DEFERRED) == 1 && id_of(TREE) == tree,
		    "allocation %u", first);
		cr_assert(slice_is(journal_loaded(rig.journal)->note, "synced"));
		cr_assert(slice_is(journal_loaded(rig.journal)->skipped_note, "skipped"));
		rig_fini(&rig);
	}
}

/* Replaces two values in a group. The saver has to log both. Returns the ID of the tree. */
static uint32_t
replace_with_large_values(void)
{
	struct change_group group = {0};

	rig_start(&rig);
	set(DEFERRED, 1, 10);
	set(TREE, 1, 10);
	rig_sync(&rig);
	(void)change_group_enter(&group);
	set(DEFERRED, 2, 40000);
	while (buffer_used(&rig.journal->buffer) < rig.options.buffer_size / 8 * 3)
		set(SMALL, 1, 4000);
	rig_link_list(&rig, TREE, true, &(struct random_state){7});
	change_group_leave(NULL);
	change_group_end(&group);
	return id_of(TREE);
}

static void
fail_each_while_logging(bool is_durable, bool crashes_at_once)
{
	uint64_t skipped = 0;
	bool has_failed = true;

	for (unsigned first = 1; has_failed; first++) {
		bool is_confirmed;
		uint64_t position;
		uint32_t tree;

		prepare(is_durable);
		tree = replace_with_large_values();
		position = journal_position(rig.journal);
		arm(first);
		for (int i = 0; i < 100 && failures.count < first; i++) {
			(void)saver_step(rig.journal);
			sync_without_saver();
		}
		has_failed = disarm();
		skipped += rig_stats(&rig).skipped_values;
		if (!crashes_at_once)
			expect_recovery();
		is_confirmed = journal_synced(rig.journal) >= position;
		rig_restart(&rig, RIG_KILL);
		if (is_confirmed)
			cr_assert(
			    id_of(DEFERRED) == 2 && id_of(TREE) == tree, "allocation %u", first);
		else
			cr_assert(id_of(DEFERRED) == 1 && id_of(TREE) == 1, "allocation %u", first);
		rig_fini(&rig);
	}
	cr_assert_geq(skipped, 3); /* two entries of the queue, and a slice */
}

Test(failures, while_logging_are_repaired_by_a_snapshot)
{
	fail_each_while_logging(false, false);
	fail_each_while_logging(true, false);
}

Test(failures, while_logging_keep_the_confirmed_values)
{
	fail_each_while_logging(true, true);
}

static void
rename_source(void)
{
	struct change_group group = {0};

	(void)change_group_enter(&group);
	(void)rig_move(&rig, SOURCE, MOVED);
	change_group_leave(NULL);
	change_group_end(&group);
}

Test(failures, of_a_rename_leave_the_log_equal_to_the_store)
{
	bool has_failed = true;

	for (unsigned first = 1; has_failed; first++) {
		uint32_t source, moved;

		prepare(true);
		rig_start(&rig);
		set(SOURCE, 1, 40000);
		rig_sync(&rig);
		arm(first);
		rename_source();
		has_failed = disarm();
		source = id_of(SOURCE);
		moved = id_of(MOVED);
		cr_assert_eq(source + moved, 1, "allocation %u", first);
		rig_sync(&rig);
		rig_restart(&rig, RIG_POWER_LOSS);
		cr_assert(id_of(SOURCE) == source && id_of(MOVED) == moved, "allocation %u", first);
		rig_fini(&rig);
	}
}

Test(failures, of_a_rename_do_not_keep_a_snapshot_from_ending)
{
	bool has_failed = true;

	for (unsigned first = 1; has_failed; first++) {
		prepare(false);
		rig_start(&rig);
		set(SOURCE, 1, 40000);
		rig_sync(&rig);
		journal_snapshot(rig.journal);
		cr_assert(saver_step(rig.journal) && rig_stats(&rig).snapshot_running);
		rename_source();
		arm(first);
		sync_without_saver();
		has_failed = disarm();
		expect_recovery();
		rig_restart(&rig, RIG_POWER_LOSS);
		cr_assert(id_of(SOURCE) == 0 && id_of(MOVED) == 1);
		rig_fini(&rig);
	}
}

static bool saver_interrupts; /* the writer, after that has found the run intact */

__typeof__(buffer_peek) real_peek __asm__("__real_buffer_peek");
__typeof__(buffer_peek) wrap_peek __asm__("__wrap_buffer_peek");

struct slice
wrap_peek(const struct journal_buffer *b, size_t most, unsigned *kinds)
{
	while (saver_interrupts)
		saver_interrupts = saver_step(rig.journal);
	return real_peek(b, most, kinds);
}

Test(failures, of_a_copy_amid_a_step_of_the_writer_keep_the_previous_value)
{
	prepare(false);
	rig.options.sync = JOURNAL_SYNC_ALWAYS;
	rig_start(&rig);
	set(TREE, 1, 10);
	rig_sync(&rig);
	rig_link_list(&rig, TREE, true, &(struct random_state){7});
	sync_without_saver();
	arm(1);
	saver_interrupts = true;
	(void)writer_step(rig.journal);
	cr_assert(disarm() && journal_state(rig.journal) == JOURNAL_FAILED);
	rig_restart(&rig, RIG_KILL);
	cr_assert_eq(id_of(TREE), 1);
	rig_fini(&rig);
}
