/* t/lib/coverage.c: keeps gcc's coverage counters in a file. Only --enable-coverage links it.
 *
 * libgcov saves its counters in exit(), which a killed server or a keeper never calls, and into
 * files that a server cannot write after it has changed its user. So each process maps a file
 * PROGRAM.N.counters over its counters before main(), and adds to what earlier processes left
 * there. A forked child shares the file of its parent. Other processes that run at the same time
 * take different files, so that they do not compete for cache lines.
 *
 * With COVERAGE_DUMP=FILE, the program only adds that file to the .gcda files, and exits.
 *
 * System calls are direct, because tests replace their functions to inject failures. */
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef PROGRAM
#define PROGRAM "program"
#endif

#define FILES_MAX 1024

extern char coverage_begin[], coverage_end[];

void __gcov_dump(void);
void __real___gcov_init(void *object);
void __wrap___gcov_init(void *object);

/* Hides the counters from libgcov, which would reset them in fork() and save them in exit(). */
void
__wrap___gcov_init(void *object)
{
	if (getenv("COVERAGE_DUMP") != NULL)
		__real___gcov_init(object);
}

/* The mapping keeps the lock after the descriptor is closed, until the process ends. */
static bool
map_counters(const char *path, int sharing)
{
	const long size = coverage_end - coverage_begin;
	const long fd = syscall(SYS_openat, AT_FDCWD, path, O_RDWR | O_CREAT, 0644);
	bool mapped = false;

	if (fd < 0)
		return false;
	if (sharing == MAP_PRIVATE || syscall(SYS_flock, fd, LOCK_EX | LOCK_NB) == 0)
		mapped = syscall(SYS_ftruncate, fd, size) == 0 &&
		    syscall(SYS_mmap, coverage_begin, size, PROT_READ | PROT_WRITE,
			sharing | MAP_FIXED, fd, 0L) != -1;
	(void)syscall(SYS_close, fd);
	return mapped;
}

/* gcc's constructors, which call __gcov_init, have priority 100. */
__attribute__((constructor(101))) static void
start_counting(void)
{
	const char *dump = getenv("COVERAGE_DUMP");
	const rlim_t size = (rlim_t)(coverage_end - coverage_begin);
	struct rlimit limit;
	char path[PATH_MAX];

	if (dump != NULL) {
		if (!map_counters(dump, MAP_PRIVATE))
			_exit(EXIT_FAILURE);
		__gcov_dump();
		_exit(EXIT_SUCCESS);
	}
	if (size == 0 || getrlimit(RLIMIT_FSIZE, &limit) != 0 || limit.rlim_cur < size)
		return;
	for (int n = 0; n < FILES_MAX; n++) {
		(void)snprintf(path, sizeof(path), "%s.%d.counters", PROGRAM, n);
		if (map_counters(path, MAP_SHARED))
			return;
	}
}
