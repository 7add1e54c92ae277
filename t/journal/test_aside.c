/* t/journal/test_aside.c: which logs stay set aside, what they contain, and directories that
 * cannot be used. The files are real; only the free space and failures are simulated. */
#include <criterion/criterion.h>
#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/log.h"
#include "base/losses.h"
#include "cluster/topology.h"
#include "server/journal/announce.h"
#include "server/journal/aside.h"
#include "server/journal/impl.h"
#include "server/journal/timeline/timeline.h"
#include "slab/flush.h"
#include "t/lib/failures.h"

static char directory[] = "/dev/shm/ringcache-XXXXXX";
static struct journal *journal;
static struct store *store;
static unsigned room_for = JOURNAL_ASIDES; /* with more logs set aside, the disk is full */
static bool is_full, refuses_links;

__typeof__(linkat) real_linkat __asm__("__real_linkat");
__typeof__(linkat) wrap_linkat __asm__("__wrap_linkat");

int
wrap_linkat(int from_directory, const char *from, int to_directory, const char *to, int flags)
{
	if (!refuses_links)
		return real_linkat(from_directory, from, to_directory, to, flags);
	errno = EPERM;
	return -1;
}

int __wrap_fstatvfs(int fd, struct statvfs *space);

int
__wrap_fstatvfs(int fd, struct statvfs *space)
{
	struct journal_aside logs[JOURNAL_ASIDES];

	(void)fd;
	*space = (struct statvfs){.f_frsize = 1u << 30,
	    .f_blocks = 1,
	    .f_bavail = !is_full && journal_asides(journal, logs) <= room_for};
	return 0;
}

static void
start(void)
{
	const struct journal_options options = {
	    .directory = directory, .sync = JOURNAL_SYNC_ALWAYS};
	char error[JOURNAL_ERROR_MAX];
	const char *why;

	cr_assert_eq(store_new(&store, &(struct store_options){.memory_limit = 8u << 20}, &why), 0);
	cr_assert_not_null(journal = journal_open(&options, error));
	cr_assert_eq(journal_load(journal, store, NULL, NULL), 0);
}

static void
stop(void)
{
	journal_close(&journal);
	store_free(&store);
}

static void
set_up(void)
{
	log_set_level(LOG_LEVEL_ERROR);
	cr_assert_not_null(mkdtemp(directory));
	store_thread_join();
	start();
}

static int
remove_entry(const char *path, const struct stat *info, int type, struct FTW *where)
{
	(void)info;
	(void)type;
	(void)where;
	return remove(path);
}

static void
tear_down(void)
{
	stop();
	store_thread_leave();
	(void)nftw(directory, remove_entry, 4, FTW_DEPTH | FTW_PHYS);
}

TestSuite(aside, .init = set_up, .fini = tear_down);

static void
snapshot(void)
{
	journal_snapshot(journal);
	journal_settle(journal);
	cr_assert_eq(journal_state(journal), JOURNAL_OK);
}

static void
write_a_segment(void)
{
	static const char value[4096];
	const struct store_key key = store_key(store, "filler", 6);

	for (size_t bytes = 0; bytes < journal->options.segment_size; bytes += sizeof(value)) {
		cr_assert_eq(
		    store_set(store, &key, &(struct store_head){.size = sizeof(value)}, value),
		    STORE_OK);
		journal_settle(journal);
		cr_assert_eq(journal_state(journal), JOURNAL_OK);
	}
}

/* Stores so many ITEMS, drops them, and restarts. */
static void
drop(unsigned items, bool are_lost)
{
	for (unsigned i = 0; i < items; i++) {
		const struct store_key key = store_key(store, &"abcdefghi"[i], 1);

		cr_assert_eq(
		    store_set(store, &key, &(struct store_head){.size = 1}, "v"), STORE_OK);
	}
	journal_settle(journal);
	for (unsigned i = 0; i < items; i++) {
		const struct store_key key = store_key(store, &"abcdefghi"[i], 1);

		journal_set_aside(journal);
		cr_assert_eq(store_delete(store, &key), STORE_OK);
		journal_aside_note_lost(journal, are_lost);
		journal_settle(journal);
	}
	stop();
	start();
}

static uint64_t
items_in(uint32_t number)
{
	char path[128], error[JOURNAL_ERROR_MAX];
	struct journal_salvage salvage;
	struct store_stats stats;

	(void)snprintf(path, sizeof(path), "%s/" JOURNAL_ASIDE_NAME, directory, number);
	if (!journal_salvage(&salvage, path, error))
		return 0;
	cr_assert_not(salvage.damaged);
	store_stats(salvage.store, &stats);
	store_free(&salvage.store);
	return stats.items;
}

Test(aside, the_latest_log_and_the_most_valuable_stay)
{
	drop(5, true);
	drop(1, true);
	drop(9, false);
	drop(2, true);
	snapshot();
	cr_assert_eq(items_in(1), 5);
	cr_assert_eq(items_in(2) + items_in(3), 0);
	cr_assert_eq(items_in(4), 2);
}

Test(aside, logs_give_way_to_the_live_one)
{
	drop(5, true);
	drop(1, true);
	snapshot();
	room_for = 1;
	write_a_segment();
	cr_assert_eq(items_in(1), 5);
	cr_assert_eq(items_in(2), 0);
	room_for = 0;
	write_a_segment();
	cr_assert_eq(items_in(1), 0);
}

#define PATH_SIZE 128

static const char *
path_of(const char *name, char path[PATH_SIZE])
{
	(void)snprintf(path, PATH_SIZE, "%s/%s", directory, name);
	return path;
}

Test(aside, a_disk_without_hard_links_keeps_no_partial_log)
{
	struct journal_aside logs[JOURNAL_ASIDES];
	char path[PATH_SIZE];

	drop(5, true);
	refuses_links = true;
	drop(2, true);
	cr_assert_eq(journal_asides(journal, logs), 1);
	cr_assert(logs[0].number == 1 && logs[0].lost == 5);
	cr_assert_neq(access(path_of("set-aside-2", path), F_OK), 0);
}

Test(aside, an_empty_directory_is_no_log)
{
	char path[PATH_SIZE], error[JOURNAL_ERROR_MAX];
	struct journal_aside logs[JOURNAL_ASIDES];
	struct journal_salvage salvage;

	stop();
	cr_assert_eq(mkdir(path_of("set-aside-1", path), 0700), 0);
	start();
	cr_assert_eq(journal_asides(journal, logs), 0);
	cr_assert_not(journal_salvage(&salvage, path, error));
	cr_assert_not_null(strstr(error, "it has no journal"), "%s", error);
}

Test(aside, a_disk_without_room_for_a_segment_is_full)
{
	stop();
	is_full = true;
	start();
	cr_assert_eq(journal_state(journal), JOURNAL_FULL);
}

/* Also removes PATH. */
static void
expect_refusal(const char *path, int reason)
{
	char error[JOURNAL_ERROR_MAX], expected[JOURNAL_ERROR_MAX];

	cr_assert_null(journal_open(&(struct journal_options){.directory = directory}, error));
	(void)snprintf(expected, sizeof(expected), "cannot use %s: %s", path, strerror(reason));
	cr_assert_str_eq(error, expected);
	cr_assert_eq(remove(path), 0);
}

Test(aside, a_segment_or_marker_that_is_no_file_prevents_the_start)
{
	char path[PATH_SIZE];

	stop();
	cr_assert_eq(symlink("journal-0000000001.log", path_of("journal-0000000009.log", path)), 0);
	expect_refusal(path, ELOOP);
	cr_assert_eq(mkfifo(path, 0600), 0);
	expect_refusal(path, EINVAL);
	cr_assert_eq(mkfifo(path_of(MARKER_NAME, path), 0600), 0);
	expect_refusal(path, ESPIPE);
	start();
	cr_assert(journal_loaded(journal)->clean);
}

Test(aside, a_start_without_memory_unlocks_the_directory)
{
	char error[JOURNAL_ERROR_MAX];

	stop();
	for (unsigned first = 1; journal == NULL; first++) {
		failures = (__typeof__(failures)){.is_armed = true, .first = first};
		journal = journal_open(&(struct journal_options){.directory = directory}, error);
		failures.is_armed = false;
		cr_assert_eq(journal != NULL, failures.count < first);
		cr_assert(journal != NULL || strstr(error, "memory") != NULL, "%s", error);
	}
	journal_close(&journal);
	start();
	cr_assert(journal_loaded(journal)->clean);
}

Test(aside, a_salvage_without_memory_fails_or_counts_its_losses)
{
	bool has_failed = true;

	drop(5, true);
	for (unsigned first = 1; has_failed; first++) {
		uint64_t items;

		failures = (__typeof__(failures)){.is_armed = true, .first = first};
		losses_reset();
		items = items_in(1);
		items += losses_read(LOSS_LOAD_NO_ROOM).items;
		failures.is_armed = false;
		has_failed = failures.count >= first;
		cr_assert(items == 5 || (items == 0 && has_failed), "allocation %u", first);
	}
}

Test(aside, a_name_that_an_operator_has_taken_is_skipped)
{
	char path[PATH_SIZE], elsewhere[PATH_SIZE];

	drop(5, true);
	stop();
	cr_assert_eq(rename(path_of("set-aside-1", path), path_of("elsewhere", elsewhere)), 0);
	start();
	cr_assert_eq(rename(elsewhere, path), 0);
	cr_assert_eq(symlink("elsewhere", path_of("set-aside-2", path)), 0);
	drop(2, true);
	cr_assert_eq(items_in(1), 5);
	cr_assert_eq(items_in(3), 2);
}

static void
ignore_note(void *context UNUSED, const struct timeline_note *note UNUSED)
{
}

static bool
ignore_progress(void *context UNUSED, uint64_t done UNUSED, uint64_t total UNUSED)
{
	return true;
}

static void
flush_round(struct store_flush_mark *mark)
{
	mark->seqno++;
	cr_assert(store_flush_prefix(store, mark, STORE_FROM_PEER));
}

Test(aside, a_flush_begins_with_the_news_that_overtakes_its_announcement)
{
	const struct timeline_observer observer = {ignore_note, ignore_progress, NULL};
	const uint64_t epoch = (uint64_t)2 << TOPOLOGY_EPOCH_SHIFT;
	struct store_flush_mark mark = {epoch, 0, SLICE_LITERAL("job:")};
	char error[JOURNAL_ERROR_MAX];
	struct timeline t;

	for (unsigned i = 0; i < 2; i++) {
		flush_round(&mark);
		journal_announce_mark(journal, mark.database, mark.prefix);
		flush_round(&mark);
		journal_announce_end(journal, &mark, mark.seqno);
	}
	journal_settle(journal);
	cr_assert(timeline_init(&t, directory, error) && timeline_scan(&t, &observer));
	cr_assert_eq(t.flush_count, 2);
	cr_assert(t.flushes[0].seqno == epoch + 2 && t.flushes[1].seqno == epoch + 4);
	timeline_fini(&t);
}
