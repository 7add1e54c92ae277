/* t/journal/test_large.c: a crash at each step after a write to a large string. */
#include <criterion/criterion.h>
#include <xxhash.h>

#include "t/journal/rig.h"

#define LARGE      20000u
#define HUGE_VALUE 40000u /* above a quarter of the rig's buffer */

enum command { TOUCH, PERSIST, EXPIRE, INVALIDATE, APPEND, PREPEND, PATCH, OVERWRITE, COMMANDS };

static struct rig rig;

static void
change_in_place(enum command command)
{
	struct store_entry entry;
	struct rig_key k;

	store_enter(rig.store, rig_key(&rig, &k, 0), &entry);
	if (command == INVALIDATE) {
		store_entry_mark(&entry, STORE_STALE, 0, STORE_VERSION_NEXT);
	} else if (store_entry_may_patch(&entry)) {
		store_entry_patch(&entry, 8300, "one", 3);
		store_entry_patch(&entry, 8000, "two", 3);
		store_entry_patched(&entry);
	}
	store_leave(&entry);
}

static void
prepend(void)
{
	const struct store_put put = {.mode = STORE_PREPEND, .version = 77};
	const struct store_head head = {.size = 5};
	struct store_pending pending;
	struct rig_key k;
	uint64_t version;

	cr_assert_eq(
	    store_offer(rig.store, &pending, rig_key(&rig, &k, 0), &head, "front"), STORE_OK);
	cr_assert_eq(store_put(rig.store, &k.key, &pending, &put, &version), STORE_OK);
}

static void
execute(enum command command, uint32_t size)
{
	if (command == TOUCH || command == PERSIST)
		rig_touch(&rig, 0, command == TOUCH ? 2050 : 0);
	else if (command == EXPIRE)
		rig_expire(&rig, 0, 3050);
	else if (command == APPEND)
		rig_append(&rig, 0, 100);
	else if (command == PREPEND)
		prepend();
	else if (command == OVERWRITE)
		rig_set(&rig, 0, (struct rig_item){.id = 2, .size = size});
	else
		change_in_place(command);
}

/* Of the value, its token, flags and marks, and roughly its TTL. 0 = a miss. */
static uint64_t
digest(void)
{
	static char value[RIG_VALUE_MAX];
	struct store_entry entry;
	const struct store_view *v = &entry.view;
	uint64_t result = 0;
	struct rig_key k;

	store_enter(rig.store, rig_key(&rig, &k, 0), &entry);
	if (entry.found) {
		const uint64_t meta[] = {v->version, v->flags, v->marks, v->ms, v->exptime / 100};

		store_view_read(rig.store, v, 0, value, v->size);
		result = XXH3_64bits_withSeed(value, v->size, XXH3_64bits(meta, sizeof(meta)));
	}
	store_leave(&entry);
	return result;
}

static void
start_with_value(enum journal_sync sync, uint32_t size)
{
	rig_init(&rig, 1);
	rig.options.sync = sync;
	rig.options.segment_size = 256 << 10;
	rig_start(&rig);
	rig_set(&rig, 0, (struct rig_item){.id = 1, .size = size, .ttl = 1050});
	rig_sync(&rig);
}

/* The saver comes last, so all else is synced before each of its steps. */
static bool
step(void)
{
	journal_hurry(rig.journal);
	return syncer_step(rig.journal) || writer_step(rig.journal) || saver_step(rig.journal);
}

/* Returns whether the crash has interrupted the journal. */
static bool
crash_after(unsigned steps, enum command command, uint32_t size)
{
	const uint64_t before = digest();
	uint64_t after, position;
	bool is_busy = true, is_safe;

	execute(command, size);
	after = digest();
	position = journal_position(rig.journal);
	for (unsigned i = 0; i < steps; i++)
		is_busy = step();
	is_safe = journal_synced(rig.journal) >= position;
	rig_restart(&rig, RIG_KILL);
	cr_assert(before != after && (is_busy || is_safe));
	cr_assert(digest() == after || (digest() == before && !is_safe),
	    "command %d, %u bytes, %u steps", (int)command, size, steps);
	rig_fini(&rig);
	return is_busy;
}

static void
crash_at_each_step(enum journal_sync sync, uint32_t size, enum command end)
{
	for (enum command command = 0; command < end; command++) {
		unsigned steps = 0;

		do
			start_with_value(sync, size);
		while (crash_after(++steps, command, size));
	}
}

Test(large, strings_have_the_previous_or_the_next_state)
{
	crash_at_each_step(JOURNAL_SYNC_SECOND, LARGE, COMMANDS);
	crash_at_each_step(JOURNAL_SYNC_SECOND, HUGE_VALUE, OVERWRITE);
}

Test(large, strings_of_any_size_have_one_of_them_with_always)
{
	crash_at_each_step(JOURNAL_SYNC_ALWAYS, LARGE, COMMANDS);
	crash_at_each_step(JOURNAL_SYNC_ALWAYS, HUGE_VALUE, COMMANDS);
}

Test(large, strings_survive_a_snapshot_while_they_keep_changing)
{
	uint64_t last;

	start_with_value(JOURNAL_SYNC_SECOND, LARGE);
	journal_snapshot(rig.journal);
	for (int i = 0; i < 6000; i++) {
		execute(i % 2 ? PATCH : EXPIRE, LARGE);
		(void)saver_step(rig.journal);
		while (writer_step(rig.journal) || syncer_step(rig.journal))
			continue;
		if (i == 4500)
			journal_snapshot(rig.journal);
	}
	cr_assert_gt(sim_disk_nth(&rig.disk, 0)->number, 1);
	cr_assert_lt(rig_stats(&rig).written_bytes, 100 * (uint64_t)LARGE);
	last = digest();
	rig_restart(&rig, RIG_KILL);
	cr_assert_eq(digest(), last);
	rig_fini(&rig);
}

Test(large, edits_are_not_followed_by_the_value)
{
	static const uint32_t sizes[] = {8400, LARGE, HUGE_VALUE};

	for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
		uint64_t before, last;

		start_with_value(JOURNAL_SYNC_ALWAYS, sizes[i]);
		before = rig_stats(&rig).written_bytes;
		for (enum command command = 0; command < OVERWRITE; command++) {
			execute(command, sizes[i]);
			rig_sync(&rig);
		}
		cr_assert_lt(rig_stats(&rig).written_bytes - before, 2000);
		last = digest();
		rig_restart(&rig, RIG_POWER_LOSS);
		cr_assert_eq(digest(), last);
		rig_fini(&rig);
	}
}

/* The edit comes at each step of the saver, which copies the value for a write or for a snapshot. */
Test(large, an_edit_does_not_lose_the_value_that_is_being_saved)
{
	for (unsigned steps = 0; steps < 80; steps++) {
		uint64_t last;

		start_with_value(JOURNAL_SYNC_SECOND, HUGE_VALUE);
		for (int i = 0; steps % 2 == 0 && i < 8; i++) {
			execute(OVERWRITE, HUGE_VALUE);
			rig_sync(&rig);
		}
		if (steps % 2 == 0)
			journal_snapshot(rig.journal);
		else
			execute(OVERWRITE, HUGE_VALUE);
		while (steps % 2 == 0 && rig.journal->saver.pin == NULL)
			cr_assert(step());
		for (unsigned i = 0; i < steps / 2; i++)
			(void)step();
		execute(APPEND, HUGE_VALUE);
		execute(EXPIRE, HUGE_VALUE);
		rig_sync(&rig);
		last = digest();
		rig_restart(&rig, RIG_KILL);
		cr_assert_eq(digest(), last, "%u steps", steps);
		rig_fini(&rig);
	}
}

static bool has_other_writer;

__typeof__(journal_position) real_position __asm__("__real_journal_position");
__typeof__(journal_position) wrap_position __asm__("__wrap_journal_position");

uint64_t
wrap_position(const struct journal *j)
{
	if (has_other_writer)
		journal_append(rig.journal, &(struct logfile_record){.kind = LOGFILE_FLUSH});
	return real_position(j);
}

Test(large, a_saved_string_is_not_owed_if_another_write_has_followed_its_edit)
{
	struct rig_key k;

	start_with_value(JOURNAL_SYNC_ALWAYS, HUGE_VALUE);
	execute(OVERWRITE, HUGE_VALUE);
	has_other_writer = true;
	execute(PATCH, HUGE_VALUE);
	has_other_writer = false;
	cr_assert(large_value_is_owed(rig.journal, rig_key(&rig, &k, 0)));
	rig_sync(&rig);
	cr_assert_not(large_value_is_owed(rig.journal, &k.key));
	rig_fini(&rig);
}

/* The bytes overwrite others, are appended, or are prepended. */
Test(large, an_edit_without_a_patch_loads)
{
	static const uint32_t offsets[] = {100, LARGE, 0};
	static char expected[LARGE + 3], loaded[LARGE + 3];

	for (size_t i = 0; i < sizeof(offsets) / sizeof(offsets[0]); i++) {
		const uint32_t size = i == 0 ? LARGE : LARGE + 3;
		const struct logged_edit head = {0, htole32(size), htole32(offsets[i])};
		char bytes[sizeof(head) + 3];
		struct store_entry entry;
		struct rig_key k;

		start_with_value(JOURNAL_SYNC_SECOND, LARGE);
		store_enter(rig.store, rig_key(&rig, &k, 0), &entry);
		store_view_read(
		    rig.store, &entry.view, 0, expected + (offsets[i] == 0 ? 3 : 0), LARGE);
		store_leave(&entry);
		memcpy(mempcpy(bytes, &head, sizeof(head)), "new", 3);
		memcpy(expected + offsets[i], bytes + sizeof(head), 3);
		journal_append(rig.journal,
		    &(struct logfile_record){.kind = LOGFILE_DEFERRED,
			.version = entry.view.version,
			.seqno = store_seqno_take(rig.store),
			.key = {k.key.data, k.key.len},
			.value = {bytes, sizeof(bytes)}});
		rig_sync(&rig);
		rig_restart(&rig, RIG_KILL);
		store_enter(rig.store, rig_key(&rig, &k, 0), &entry);
		cr_assert(entry.found && entry.view.size == size);
		store_view_read(rig.store, &entry.view, 0, loaded, size);
		store_leave(&entry);
		cr_assert_arr_eq(loaded, expected, size);
		rig_fini(&rig);
	}
}

/* Clients fill the buffer again after each block. */
Test(large, writes_do_not_starve_the_snapshots)
{
	for (enum journal_sync sync = JOURNAL_SYNC_SECOND; sync <= JOURNAL_SYNC_ALWAYS; sync++) {
		uint32_t id = 0;

		rig_init(&rig, 1);
		rig.options.sync = sync;
		rig_start(&rig);
		for (int i = 0; i < 1000; i++) {
			while (buffer_used(&rig.journal->buffer) < 36000 &&
			    rig.journal->deferred_count == 0 &&
			    !rig.journal->writer.is_provisional) {
				const size_t before = buffer_used(&rig.journal->buffer);

				id++;
				rig_set(&rig, id % 8, (struct rig_item){.id = id, .size = 9000});
				if (buffer_used(&rig.journal->buffer) < before + 9000)
					break;
			}
			(void)saver_step(rig.journal);
			(void)writer_step(rig.journal);
			journal_hurry(rig.journal);
			(void)syncer_step(rig.journal);
			cr_assert_lt(sim_disk_used(&rig.disk), 1 << 20, "sync %d", (int)sync);
		}
		rig_fini(&rig);
	}
}

/* A client overwrites huge values without waiting for replies, unless it is refused. */
Test(large, endless_overwrites_do_not_stop_the_syncs)
{
	uint32_t id = 0;

	rig_init(&rig, 1);
	rig.options.sync = JOURNAL_SYNC_ALWAYS;
	rig_start(&rig);
	for (int i = 0; i < 2000; i++) {
		(void)saver_step(rig.journal);
		if (journal_write_state(rig.journal) == JOURNAL_OK) {
			id++;
			rig_set(&rig, id % 4, (struct rig_item){.id = id, .size = HUGE_VALUE});
		}
		while (writer_step(rig.journal) || syncer_step(rig.journal))
			journal_hurry(rig.journal);
		rig_pass(&rig, 5000);
	}
	cr_assert_gt(id, 100);
	cr_assert_gt(journal_synced(rig.journal), journal_position(rig.journal) / 2);
	rig_fini(&rig);
}
