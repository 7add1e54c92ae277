/* t/journal/test_aside.c: which logs stay set aside, and what they contain. The files are real; only
 * the free space is simulated. */
#include <criterion/criterion.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>

#include "base/log.h"
#include "server/journal/aside.h"
#include "server/journal/impl.h"

static char directory[] = "/dev/shm/ringcache-XXXXXX";
static struct journal *journal;
static struct store *store;
static unsigned room_for = JOURNAL_ASIDES; /* with more logs set aside, the disk is full */

int __wrap_fstatvfs(int fd, struct statvfs *space);

int
__wrap_fstatvfs(int fd, struct statvfs *space)
{
	struct journal_aside logs[JOURNAL_ASIDES];

	(void)fd;
	*space = (struct statvfs){.f_frsize = 1u << 30,
	    .f_blocks = 1,
	    .f_bavail = journal_asides(journal, logs) <= room_for};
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
