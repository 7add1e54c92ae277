/* t/journal/file_copies.h: copies, compares and removes files, as an operator's tools do. */
#ifndef T_JOURNAL_FILE_COPIES_H
#define T_JOURNAL_FILE_COPIES_H

#include <criterion/criterion.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/monotonic.h"
#include "base/replace_file.h"

static inline int
remove_entry(const char *path, const struct stat *info, int type, struct FTW *where)
{
	(void)info;
	(void)type;
	(void)where;
	return remove(path);
}

static inline void
remove_tree(const char *path)
{
	(void)nftw(path, remove_entry, 4, FTW_DEPTH | FTW_PHYS);
}

static inline void
await_tick(void)
{
	const uint64_t now = clock_read_ns(CLOCK_REALTIME);

	while (clock_read_ns(CLOCK_REALTIME_COARSE) <= now)
		(void)usleep(500);
}

static inline struct slice
read_all(const char *path)
{
	static char bytes[4u << 20];
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	const ssize_t n = fd >= 0 ? read(fd, bytes, sizeof(bytes)) : 0;

	cr_assert(n >= 0 && (size_t)n < sizeof(bytes));
	if (fd >= 0)
		(void)close(fd);
	return slice_of(fd >= 0 ? bytes : NULL, (size_t)n);
}

/* The ways of cp, of tar, and of rsync, which skips equal files. */
enum tool { IN_PLACE, REPLACING, SKIPPING, TOOLS };

static inline uint64_t
digest_of(const char *path)
{
	const struct slice bytes = read_all(path);

	return bytes.ptr != NULL ? XXH3_64bits(bytes.ptr, bytes.len) : 0;
}

static inline bool
copy_file(const char *from, const char *to, enum tool tool)
{
	const bool differs = digest_of(from) != digest_of(to);
	struct stat info;

	if (stat(from, &info) != 0 || (tool == SKIPPING && !differs))
		return false;
	if (tool != IN_PLACE)
		(void)unlink(to);
	cr_assert(write_small_file(to, O_WRONLY | O_CREAT | O_TRUNC, read_all(from), false) == 0);
	if (tool != IN_PLACE)
		cr_assert(utimensat(AT_FDCWD, to, (struct timespec[]){info.st_atim, info.st_mtim},
			      0) == 0);
	return differs && info.st_size > 0 && strstr(to, "/journal-") == strchr(to, '/');
}

#endif
