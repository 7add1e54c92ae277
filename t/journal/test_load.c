/* t/journal/test_load.c: records that no server writes, rare errors of the disk, and how a load counts
 * its losses. */
#include <criterion/criterion.h>
#include <errno.h>

#include "base/losses.h"
#include "server/journal/announce.h"
#include "slab/strings/string_edit.h"
#include "t/journal/rig.h"
#include "t/lib/rounds.h"

static struct rig rig;
static const char zeros[JOURNAL_NOTE_MAX + 1];

static void
begin(void)
{
	rig_init(&rig, 1);
}

static void
end(void)
{
	rig_fini(&rig);
}

TestSuite(records, .init = begin, .fini = end);
TestSuite(disks, .init = begin, .fini = end);
TestSuite(losses, .init = begin, .fini = end);

static void
set(unsigned key, uint32_t size)
{
	rig_set(&rig, key, (struct rig_item){.id = 1, .size = size});
	rig_sync(&rig);
}

static bool
has(unsigned key)
{
	return rig_get(&rig, key).id != 0;
}

/* ---------------------------------------------------------------- records */

/* Ends with a crash. Key 0 is written before RECORD, and key 1 after it. */
static void
log_between_keys(const struct logfile_record *record)
{
	set(0, 10);
	journal_append(rig.journal, record);
	rig_sync(&rig);
	set(1, 10);
	rig_end(&rig, RIG_KILL);
}

Test(records, that_are_malformed_count_as_damage)
{
	const struct logfile_record malformed[] = {
	    {.kind = LOGFILE_REMOVE}, /* without a key */
	    {.kind = LOGFILE_END},
	    {.kind = LOGFILE_NOTE, .value = {zeros, JOURNAL_NOTE_MAX + 1}},
	    {.kind = LOGFILE_FLUSH_MARK, .flags = STORE_HIGH_DATABASES + 1},
	    {.kind = LOGFILE_FLUSH_MARK, .value = {zeros, STORE_PREFIX_MAX + 1}},
	};

	rig.options.segment_size = 256 << 10;
	rig.options.ends_durable = true;
	for (size_t i = 0; i < sizeof(malformed) / sizeof(malformed[0]); i++) {
		rig_make_durable(&rig);
		rig_start(&rig);
		log_between_keys(&malformed[i]);
		cr_assert_not(rig_try_start(&rig), "record %zu", i);
		rig.options.durable = false;
		rig_start(&rig);
		cr_assert(!has(0) && has(1) && !journal_loaded(rig.journal)->complete);
		rig_end(&rig, RIG_STOP);
	}
}

Test(records, with_an_oversized_edit_leave_a_miss)
{
	static struct {
		struct logged_edit head;
		char bytes[STRING_EDIT_BYTES_MAX + 1];
	} edit;

	rig_start(&rig);
	set(2, 200000);
	edit.head = (struct logged_edit){.size = htole32(200000), .offset = htole32(1)};
	log_between_keys(&(struct logfile_record){.kind = LOGFILE_DEFERRED,
	    .warmth = DEFERRED_HAS_BASE,
	    .version = store_seqno(rig.store),
	    .seqno = store_seqno(rig.store) + 1,
	    .key = SLICE_LITERAL("2"),
	    .value = {(const char *)&edit, sizeof(edit)}});
	rig_start(&rig);
	cr_assert(has(0) && has(1) && !has(2));
}

static void
push(unsigned key, uint32_t count)
{
	struct structure s;
	struct rig_key k;

	structure_init(&s, rig.store, rig_key(&rig, &k, key), SLICE_LITERAL(""), STORE_LIST);
	do {
		cr_assert_eq(structure_open(&s, STRUCTURE_WRITE), STRUCTURE_OK);
		for (uint32_t i = 0; i < count; i++)
			structure_insert(
			    &s, s.count, SLICE_LITERAL(""), slice_of(zeros, 20), SLICE_LITERAL(""));
	} while (structure_close(&s) == STRUCTURE_AGAIN);
	structure_fini(&s);
}

static void
rename_key(unsigned from, unsigned to)
{
	struct change_group group = {0};

	(void)change_group_enter(&group);
	cr_assert(rig_move(&rig, from, to));
	change_group_leave(NULL);
	change_group_end(&group);
}

/* Writes in flight are logged after the mark. */
static void
log_mark_early(const struct store_flush_mark *mark)
{
	const struct logfile_record r =
	    journal_record_of_mark(mark, LOGFILE_FLUSH_MARK, LOGFILE_BY_PEER);

	journal_append(rig.journal, &r);
}

enum { PATCHED, IN_PARTS, PACKED, TREE, STORED, NEW_TREE, NEW_STRING, SURVIVORS };
enum { OLD_TREE = SURVIVORS, OLD_STRING, UNEDITED, EARLIER, KEYS };

static void
create_between_rounds(void)
{
	struct random_state chance = {7};

	rig_set(&rig, PATCHED, (struct rig_item){.id = 1, .size = 2000});
	rig_set(&rig, IN_PARTS, (struct rig_item){.id = 2, .size = 20000});
	rig_set(&rig, OLD_STRING, (struct rig_item){.id = 3, .size = 20000});
	rig_link_list(&rig, STORED, true, &chance);
	for (unsigned i = 0; i < 3; i++) {
		rig_append(&rig, PATCHED, 10);
		push(PACKED, 2);
		push(TREE, 100);
		push(OLD_TREE, 100);
		push(UNEDITED, 2);
	}
}

/* PAUSE is the number of syncs between the rounds, each with 8 KB of other writes. */
static void
edit_during_flush(bool by_mark, unsigned pause)
{
	struct store_flush_mark mark = {.prefix = SLICE_LITERAL("")};
	struct rig_item live[KEYS];

	rig_start(&rig);
	set(EARLIER, 10);
	journal_announce_flush(rig.journal);
	store_flush(rig.store, 0);
	create_between_rounds();
	for (unsigned i = 0; i < pause; i++)
		set(EARLIER, 8000);
	mark.seqno = store_seqno(rig.store);
	if (by_mark)
		log_mark_early(&mark);
	rig_append(&rig, PATCHED, 10);
	rig_append(&rig, IN_PARTS, 10);
	for (unsigned key = PACKED; key <= STORED; key++)
		push(key, 1);
	rename_key(OLD_TREE, NEW_TREE);
	rename_key(OLD_STRING, NEW_STRING);
	if (by_mark)
		cr_assert(store_flush_prefix(rig.store, &mark, STORE_FROM_PEER));
	else
		store_flush_seqno(rig.store, mark.seqno, STORE_FROM_PEER);
	push(TREE, 1);
	for (unsigned key = 0; key < KEYS; key++) {
		live[key] = rig_get(&rig, key);
		cr_assert_eq(live[key].id != 0, key < SURVIVORS);
	}
	rig_sync(&rig);
	rig_restart(&rig, RIG_KILL);
	for (unsigned key = 0; key < KEYS; key++) {
		const struct rig_item loaded = rig_get(&rig, key);

		cr_assert(
		    loaded.id == live[key].id && loaded.size == live[key].size, "key %u", key);
	}
	cr_assert_eq(losses_read(LOSS_JOURNAL_INCOMPLETE).items, 0);
	rig_end(&rig, RIG_STOP);
}

Test(records, that_carry_an_item_past_a_flush_keep_it)
{
	rig.options.clustered = true;
	rig.options.segment_size = 1 << 20;
	rig.options.buffer_size = 1 << 20;
	for (unsigned i = 0; i < 4; i++)
		edit_during_flush(i % 2 == 1, i / 2);
	edit_during_flush(false, 2200);
}

/* One block has both rounds of a flush, a survivor, and items that need the flushed memory. */
Test(records, that_follow_a_postponed_flush_get_its_memory)
{
	const struct rig_item item = {.id = 1, .size = 4000};
	const unsigned later = 220;
	uint64_t agreed;
	unsigned key = later;

	rig_make_durable(&rig);
	rig.options.clustered = true;
	rig.options.segment_size = 8 << 20;
	rig.options.buffer_size = 8 << 20;
	rig_start(&rig);
	push(1, 2); /* reserves pages for the survivor */
	push(2, 3);
	do {
		rig_set(&rig, ++key, item);
		rig_run(&rig);
	} while (has(key));
	journal_announce_flush(rig.journal);
	store_flush(rig.store, 0);
	for (unsigned i = 0; i < 1000; i++)
		(void)store_maintenance(rig.store);
	push(0, 2);
	agreed = store_seqno(rig.store);
	push(0, 1);
	store_flush_seqno(rig.store, agreed, STORE_FROM_PEER);
	for (key = 1; key <= later; key++)
		rig_set(&rig, key, item);
	cr_assert(has(0) && has(1) && has(later));
	rig_sync(&rig);
	rig_restart(&rig, RIG_KILL);
	for (key = 0; key < 2 * later; key++)
		cr_assert_eq(has(key), key <= later, "key %u", key);
}

static struct journal_disk plain_disk;
static uint64_t bytes_read;

static ssize_t
read_and_count(struct journal_disk *d, int fd, char *to, size_t n, uint64_t offset)
{
	const ssize_t result = plain_disk.read(d, fd, to, n, offset);

	bytes_read += result > 0 ? (uint64_t)result : 0;
	return result;
}

Test(records, of_an_idle_node_are_not_all_read_twice_after_a_flush)
{
	static const char value[4000];
	const uint64_t size = 200 << 20, ahead = 160 << 20;
	const struct logfile_record copy = {.kind = LOGFILE_PUT,
	    .cause = LOGFILE_BY_SNAPSHOT,
	    .seqno = 1,
	    .key = {"0", 1},
	    .value = {value, sizeof(value)}};

	if (!is_full_form())
		return;
	rig.options.clustered = true;
	rig.options.segment_size = 210 << 20;
	rig_start(&rig);
	store_flush_seqno(rig.store, store_seqno(rig.store) + 1, STORE_FROM_PEER);
	set(1, 10);
	while (journal_position(rig.journal) < size) {
		for (unsigned i = 0; i < 10; i++)
			journal_append(rig.journal, &copy);
		while (buffer_used(&rig.journal->buffer) > 0)
			cr_assert(writer_step(rig.journal));
	}
	plain_disk = rig.disk.calls;
	rig.disk.calls.read = read_and_count;
	rig_restart(&rig, RIG_KILL);
	cr_assert(has(1) && bytes_read > size && bytes_read < size + ahead, "%u MiB",
	    (unsigned)(bytes_read >> 20));
}

Test(losses, count_a_write_that_too_many_flushes_have_overtaken)
{
	struct store_flush_mark mark = {.prefix = SLICE_LITERAL("")};

	rig.options.clustered = true;
	rig_start(&rig);
	push(0, 2);
	mark.seqno = store_seqno(rig.store);
	log_mark_early(&mark);
	mark.database = 1;
	for (unsigned i = 0; i < 100; i++)
		log_mark_early(&mark);
	push(0, 1);
	rig_sync(&rig);
	rig_restart(&rig, RIG_KILL);
	cr_assert(!has(0) && losses_read(LOSS_JOURNAL_INCOMPLETE).items == 1);
}

static void
edit_unknown_state(bool is_amid_copy)
{
	rig.options.segment_size = 256 << 10;
	rig_start(&rig);
	rig_link_list(&rig, 2, true, &(struct random_state){7});
	if (is_amid_copy) {
		cr_assert(writer_step(rig.journal));
		while (rig.journal->saver.piece.offset == 0)
			cr_assert(saver_step(rig.journal));
		cr_assert(rig.journal->saver.has_tree);
	} else {
		rig_sync(&rig);
	}
	journal_append(rig.journal,
	    &(struct logfile_record){.kind = LOGFILE_EDITS,
		.type = STORE_LIST,
		.version = store_seqno(rig.store) + 1,
		.seqno = store_seqno(rig.store) + 2,
		.key = SLICE_LITERAL("2")});
	set(1, 10);
	rig_restart(&rig, RIG_KILL);
	cr_assert(has(1) && !has(2));
}

Test(records, that_edit_an_unknown_state_remove_the_tree)
{
	edit_unknown_state(false);
}

Test(records, that_edit_an_unknown_state_end_the_copy_of_the_tree)
{
	edit_unknown_state(true);
}

Test(records, that_are_being_filled_delay_the_run_after_a_failure)
{
	const struct logfile_record record = {.kind = LOGFILE_REMOVE, .key = {"0", 1}};
	struct journal_buffer *buffer;
	uint64_t position;

	rig_start(&rig);
	set(0, 10);
	buffer = &rig.journal->buffer;
	cr_assert(buffer_claim(buffer, logfile_record_size(&record), buffer->size, &position));
	journal_fail(rig.journal, "write", EIO);
	rig_sync(&rig);
	cr_assert_eq(rig.journal->phase, PHASE_FRESH);
	buffer_publish(buffer, position, &record, logfile_record_length(&record));
	rig_pass(&rig, SECOND_US);
	rig_sync(&rig);
	rig_pass(&rig, SECOND_US);
	rig_sync(&rig);
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert(has(0));
}

/* ---------------------------------------------------------------- disks */

static int
refuse_marker(struct journal_disk *d UNUSED, bool exists UNUSED)
{
	return -EROFS;
}

Test(disks, that_take_no_marker_prevent_a_durable_start)
{
	rig_start(&rig);
	set(0, 10);
	rig_end(&rig, RIG_STOP);
	rig_make_durable(&rig);
	rig.disk.calls.set_marker = refuse_marker;
	cr_assert_not(rig_try_start(&rig));
	sim_disk_allow_marker(&rig.disk);
	rig_start(&rig);
	cr_assert(has(0) && rig.disk.has_marker);
}

/* The saver has found the store empty on a full disk, but the syncer confirms a write first. */
Test(disks, are_not_declared_empty_after_a_confirmed_write)
{
	uint64_t empty_at;

	rig_make_durable(&rig);
	rig_start(&rig);
	empty_at = journal_position(rig.journal);
	set(0, 10);
	cr_assert_not(marker_declare_empty(rig.journal, empty_at));
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert(has(0));
}

static struct journal_disk simulated;

static int
create_at_most_four(struct journal_disk *d, uint32_t number)
{
	return sim_disk_nth(&rig.disk, 3) != NULL ? -ENOSPC : simulated.create(d, number);
}

Test(disks, without_inodes_cost_the_oldest_items)
{
	simulated = rig.disk.calls;
	rig.disk.calls.create = create_at_most_four;
	rig_start(&rig);
	for (unsigned key = 0; key < 100; key++)
		set(key, 1000);
	cr_assert(rig_stats(&rig).dropped_segments > 0 && rig_stats(&rig).errors == 0);
	rig.disk.calls = simulated;
	rig_restart(&rig, RIG_POWER_LOSS);
	cr_assert(!has(0) && has(99));
}

/* The disk is not full, as when the process has no free descriptor. */
Test(disks, without_a_spare_still_log_high_databases)
{
	const struct sim_file *last;
	struct logfile_head head;

	rig_start(&rig);
	rig.disk.failing = SIM_CREATE;
	for (unsigned key = 0; key < 20; key++)
		set(key, 1000);
	cr_assert(rig.journal->spare_fd < 0 && journal_state(rig.journal) == JOURNAL_OK);
	store_use_high_databases(rig.store);
	set(20, 10);
	cr_assert_eq(journal_synced(rig.journal), journal_position(rig.journal));
	rig_end(&rig, RIG_POWER_LOSS);
	last = sim_disk_nth(&rig.disk, -1);
	cr_assert_eq(logfile_head_decode(&head, slice_of(last->bytes, last->size)), LOGFILE_OK);
	cr_assert_eq(head.version, LOGFILE_VERSION);
	rig.disk.failing = 0;
	rig_start(&rig);
	cr_assert(has(0) && has(19) && has(20));
}

static void
take_a_second(void *context UNUSED)
{
	rig.disk.now_us += SECOND_US;
}

Test(disks, that_are_slow_get_the_whole_snapshot_of_a_stop)
{
	rig.options.scope = JOURNAL_KEYS;
	rig_start(&rig);
	for (unsigned key = 0; key < 300; key++)
		set(key, 1000);
	rig.disk.meanwhile = take_a_second;
	rig_restart(&rig, RIG_STOP);
	cr_assert_eq(journal_loaded(rig.journal)->items, 300);
}

/* ---------------------------------------------------------------- losses */

Test(losses, of_many_keys_are_estimated_from_a_sample)
{
	struct rig_key k;
	uint64_t count;

	rig_start(&rig);
	for (unsigned key = 0; key < 120000; key++)
		missing_add(&rig.journal->missing, rig_key(&rig, &k, key), NULL, MISSING_REFUSED);
	count = missing_refused(rig.journal);
	cr_assert(rig.journal->missing.shift == 1 && count > 118000 && count < 122000);
	missing_fini(&rig.journal->missing);
}

/* The head of the only segment describes an empty store, so it cannot show that -m is too small. */
Test(losses, include_evictions_from_the_last_segment)
{
	rig.options.segment_size = 8 << 20;
	rig_start(&rig);
	for (unsigned key = 0; key < 500; key++)
		set(key, 4000);
	rig.store_options.memory_limit = 1 << 20;
	rig_restart(&rig, RIG_KILL);
	cr_assert_lt(journal_loaded(rig.journal)->items, 500);
	cr_assert_eq(
	    losses_read(LOSS_LOAD_NO_ROOM).items, 500 - journal_loaded(rig.journal)->items);
}

Test(losses, of_a_large_key_are_refused_with_a_size_that_suffices)
{
	static const char option[] = "--memory-limit=";
	char error[JOURNAL_ERROR_MAX];
	const char *why, *advice;
	struct structure *tree;
	struct rig_key k;

	rig_make_durable(&rig);
	rig.options.segment_size = 1 << 20;
	rig.store_options.eviction = STORE_EVICT_S3FIFO;
	rig_start(&rig);
	tree = structure_draft_new(
	    rig.store, rig_key(&rig, &k, 0), SLICE_LITERAL(""), STORE_LIST, true);
	for (uint32_t i = 0; i < 5000; i++)
		structure_insert(
		    tree, i, SLICE_LITERAL(""), SLICE_LITERAL("e"), slice_of(zeros, 200));
	cr_assert_eq(structure_draft_link(tree, NULL, NULL), STRUCTURE_OK);
	structure_draft_free(&tree);
	rig_end(&rig, RIG_STOP);

	rig.store_options.memory_limit = 1 << 20;
	cr_assert_not_null(rig.journal = journal_open(&rig.options, error));
	cr_assert_eq(store_new(&rig.store, &rig.store_options, &why), 0);
	cr_assert_eq(journal_load(rig.journal, rig.store, NULL, NULL), -EPERM);
	advice = strstr(journal_refusal(rig.journal), option);
	cr_assert_not_null(advice, "%s", journal_refusal(rig.journal));
	rig.store_options.memory_limit = strtoul(advice + strlen(option), NULL, 10) << 20;
	rig_restart(&rig, RIG_STOP);
	cr_assert(has(0));
}
