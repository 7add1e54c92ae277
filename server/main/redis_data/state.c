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

#define FENCE_NAME "journal-0999999999.log"

/* The head of a file in format 65535. */
#define FENCE                                                                                      \
	"RINGLOG\n\xff\xff\0\0\nThe load of Redis' data has not finished. Start release 0.5.0 or later to repeat it.\n"

static const char lines[][16] = {[LOAD_UNSAVED] = "unsaved\n", [LOAD_DONE] = "done\n"};

static bool
path_in(char path[PATH_MAX], const char *directory, const char *name)
{
	return snprintf(path, PATH_MAX, "%s/%s", directory, name) < PATH_MAX;
}

/* Root may read it in a directory of the -u user, and must not wait for a pipe. */
static bool
has_content(const char *path, struct slice content)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	char text[sizeof(FENCE)];
	ssize_t n;

	ASSERT(content.len < sizeof(text));
	if (fd < 0)
		return false;
	n = read(fd, text, sizeof(text));
	(void)close(fd);
	return n > 0 && slice_equal(slice_of(text, (size_t)n), content);
}

enum load_state
load_state_read(const char *directory)
{
	char path[PATH_MAX];

	if (path_in(path, directory, FENCE_NAME) && has_content(path, SLICE_LITERAL(FENCE)))
		return LOAD_BEGUN;
	if (!path_in(path, directory, LOAD_STATE_NAME) || access(path, F_OK) != 0)
		return LOAD_NEVER;
	return has_content(path, slice_of_string(lines[LOAD_UNSAVED])) ? LOAD_UNSAVED : LOAD_DONE;
}

/* The fence is written under another name, because a part of it would count as a journal. */
static int
put_fence(int fd, const char *directory)
{
	static const char draft[] = LOAD_STATE_NAME ".fence";
	char path[PATH_MAX];
	int error;

	if (!path_in(path, directory, draft))
		return ENAMETOOLONG;
	if ((error = replace_file(path, SLICE_LITERAL(FENCE))) != 0)
		return error;
	return renameat(fd, draft, fd, FENCE_NAME) == 0 && fsync(fd) == 0 ? 0 : errno;
}

static int
remove_fence(int fd)
{
	if (unlinkat(fd, FENCE_NAME, 0) != 0 && errno != ENOENT)
		return errno;
	return fsync(fd) == 0 ? 0 : errno;
}

int
load_state_write(const char *directory, enum load_state state)
{
	char path[PATH_MAX];
	int error, fd;

	ASSERT(state != LOAD_NEVER);
	if (!path_in(path, directory, LOAD_STATE_NAME))
		return ENAMETOOLONG;
	if (mkdir(directory, 0700) != 0 && errno != EEXIST)
		return errno;
	if ((fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0)
		return errno;
	if (state == LOAD_BEGUN)
		error = put_fence(fd, directory);
	else if ((error = replace_file(path, slice_of_string(lines[state]))) == 0)
		error = remove_fence(fd);
	(void)close(fd);
	return error;
}

/* The directory can have Redis' files too. */
static bool
is_leftover(const char *name)
{
	if (journal_owns_file(name))
		return strcmp(name, FENCE_NAME) != 0;
	return strcmp(name, "functions") == 0 || strcmp(name, LOAD_STATE_NAME) == 0;
}

static int
delete_leftovers(DIR *list, int fd)
{
	const struct dirent *entry;

	while ((entry = readdir(list)) != NULL)
		if (is_leftover(entry->d_name) && unlinkat(fd, entry->d_name, 0) != 0)
			return errno;
	return fsync(fd) == 0 ? remove_fence(fd) : errno;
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
