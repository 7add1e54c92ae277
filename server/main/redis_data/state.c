/* server/main/redis_data/state.c: see state.h. */
#include "server/main/redis_data/state.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/replace_file.h"
#include "server/journal/peek.h"

#define NEWER_SECONDS 60

static const char lines[][16] = {
    [LOAD_BEGUN] = "begun\n", [LOAD_UNSAVED] = "unsaved\n", [LOAD_DONE] = "done\n"};

static bool
path_in(char path[PATH_MAX], const char *directory)
{
	return snprintf(path, PATH_MAX, "%s/" LOAD_STATE_NAME, directory) < PATH_MAX;
}

/* Root may read it in a directory of the -u user, and must not wait for a pipe. */
enum load_state
load_state_read(const char *directory)
{
	char path[PATH_MAX], text[sizeof(lines[0])];
	ssize_t n;
	int fd;

	if (!path_in(path, directory) || access(path, F_OK) != 0)
		return LOAD_NEVER;
	if ((fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)) < 0)
		return LOAD_DONE;
	n = read(fd, text, sizeof(text));
	(void)close(fd);
	for (enum load_state state = LOAD_BEGUN; n > 0 && state < LOAD_DONE; state++)
		if (slice_equal(slice_of(text, (size_t)n), slice_of_string(lines[state])))
			return state;
	return LOAD_DONE;
}

int
load_state_write(const char *directory, enum load_state state)
{
	char path[PATH_MAX];

	ASSERT(state != LOAD_NEVER);
	if (!path_in(path, directory))
		return ENAMETOOLONG;
	if (mkdir(directory, 0700) != 0 && errno != EEXIST)
		return errno;
	return replace_file(path, slice_of_string(lines[state]));
}

void
load_state_touch(const char *directory)
{
	char path[PATH_MAX];

	if (path_in(path, directory))
		(void)utimensat(AT_FDCWD, path, NULL, 0);
}

/* The directory can have Redis' files too. */
static const char *
next_leftover(DIR *list)
{
	const struct dirent *entry;

	while ((entry = readdir(list)) != NULL)
		if (journal_owns_file(entry->d_name) || strcmp(entry->d_name, "functions") == 0)
			return entry->d_name;
	return NULL;
}

static int
delete_leftovers(DIR *list, int fd)
{
	struct stat state, file;
	const char *name;

	if (fstatat(fd, LOAD_STATE_NAME, &state, 0) != 0)
		return errno;
	while ((name = next_leftover(list)) != NULL)
		if (fstatat(fd, name, &file, 0) == 0 &&
		    file.st_mtime > state.st_mtime + NEWER_SECONDS)
			return EEXIST;
	rewinddir(list);
	while ((name = next_leftover(list)) != NULL)
		if (unlinkat(fd, name, 0) != 0)
			return errno;
	if (fsync(fd) != 0 || unlinkat(fd, LOAD_STATE_NAME, 0) != 0 || fsync(fd) != 0)
		return errno;
	return 0;
}

int
load_state_undo(const char *directory)
{
	int error = 0;
	DIR *list;

	if (load_state_read(directory) != LOAD_BEGUN)
		return 0;
	if ((list = opendir(directory)) == NULL)
		return errno;
	/* The journal's lock. Its last holder may have finished the load just now. */
	if (flock(dirfd(list), LOCK_EX | LOCK_NB) != 0)
		error = errno;
	else if (load_state_read(directory) == LOAD_BEGUN)
		error = delete_leftovers(list, dirfd(list));
	(void)closedir(list);
	return error;
}
