/* t/base/test_file_watch.c: the ways in which people and tools change a file. */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <unistd.h>

#include "base/file_watch.h"

static char directory[] = P_tmpdir "/file_watch.XXXXXX";
static struct file_watch watch;

/* Every version of a file gets a modification time within the same second. */
static void
write_file(const char *path, const char *text, long nanoseconds)
{
	const struct timespec times[2] = {{1000, nanoseconds}, {1000, nanoseconds}};
	FILE *f = fopen(path, "w");

	cr_assert(f != NULL && fputs(text, f) >= 0 && fclose(f) == 0);
	cr_assert_eq(utimensat(AT_FDCWD, path, times, 0), 0);
}

static void
set_up(void)
{
	cr_assert(mkdtemp(directory) != NULL && chdir(directory) == 0);
	write_file("file", "one", 0);
	file_watch_reset(&watch, "file");
}

static int
remove_one(const char *path, const struct stat *info, int type, struct FTW *walk)
{
	(void)info, (void)type, (void)walk;
	return remove(path);
}

static void
tear_down(void)
{
	(void)nftw(directory, remove_one, 4, FTW_DEPTH | FTW_PHYS);
}

TestSuite(file_watch, .init = set_up, .fini = tear_down);

static void
expect_one_change(const char *path)
{
	cr_assert(file_watch_changed(&watch, path));
	cr_assert_not(file_watch_changed(&watch, path));
}

Test(file_watch, sees_a_rewrite_within_the_same_second)
{
	cr_assert_not(file_watch_changed(&watch, "file"));
	write_file("file", "two", 500000000);
	expect_one_change("file");
}

Test(file_watch, sees_a_new_mode)
{
	cr_assert_eq(chmod("file", 0400), 0);
	expect_one_change("file");
}

Test(file_watch, sees_deletion_and_return)
{
	cr_assert_eq(unlink("file"), 0);
	expect_one_change("file");
	cr_assert_not(watch.exists);
	cr_assert_not(file_watch_changed(&watch, NULL));
	write_file("file", "one", 0);
	expect_one_change("file");
	cr_assert(watch.exists);
}

Test(file_watch, sees_the_link_swap_of_kubernetes)
{
	cr_assert(mkdir("..1", 0700) == 0 && mkdir("..2", 0700) == 0);
	write_file("..1/key", "one", 0);
	write_file("..2/key", "two", 0);
	cr_assert(symlink("..1", "..data") == 0 && symlink("..data/key", "key") == 0);
	file_watch_reset(&watch, "key");
	cr_assert(symlink("..2", "..data_tmp") == 0 && rename("..data_tmp", "..data") == 0);
	expect_one_change("key");
}

Test(file_watch, ignores_the_times_of_a_pipe)
{
	const struct timespec times[2] = {{1000, 0}, {1000, 0}};

	cr_assert(unlink("file") == 0 && mkfifo("file", 0600) == 0);
	expect_one_change("file");
	cr_assert_eq(utimensat(AT_FDCWD, "file", times, 0), 0);
	cr_assert_not(file_watch_changed(&watch, "file"));
}

Test(file_watch, waits_until_the_writer_has_finished)
{
	cr_assert_not(file_watch_settled(&watch, "file"));
	write_file("file", "t", 0);
	cr_assert_not(file_watch_settled(&watch, "file"));
	write_file("file", "tw", 0);
	cr_assert_not(file_watch_settled(&watch, "file"));
	cr_assert(file_watch_settled(&watch, "file"));
	cr_assert_not(file_watch_settled(&watch, "file"));
}

Test(file_watch, forgets_a_change_that_was_loaded_meanwhile)
{
	write_file("file", "other", 0);
	cr_assert_not(file_watch_settled(&watch, "file"));
	file_watch_reset(&watch, "file");
	cr_assert_not(file_watch_settled(&watch, "file"));
}
