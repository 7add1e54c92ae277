/* server/main/redis_data/state.c: see state.h. */
#include "server/main/redis_data/state.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/number.h"
#include "base/replace_file.h"
#include "server/journal/mixture.h"

#define TEXT_MAX 256u

/* The head of a file in format 65535. */
#define FENCE_HEAD "RINGLOG\n\xff\xff\0\0\n"

/* The subdirectory with the replaced journal, and the last segment of that journal. */
struct replaced_log {
	char name[JOURNAL_RESTORE_SIZE];
	uint32_t highest;
};

/* A text that has no newline is followed by a struct replaced_log, as "NAME HIGHEST". */
static const char *const lines[] = {[LOAD_UNSAVED] = "unsaved\n",
    [LOAD_DONE] = "done\n",
    [LOAD_BEGUN] =
	"The load of Redis' data has not finished. Start release 0.5.0 or later to repeat it.\n",
    [LOAD_MOVING] = "Start release 0.6.0 or later, which puts back the files in ",
    [LOAD_REPLACING] =
	"The load of an RDB file has not finished. Start release 0.6.0 or later, which puts back the journal in "};

static bool
path_in(char path[PATH_MAX], const char *directory, const char *name)
{
	return snprintf(path, PATH_MAX, "%s/%s", directory, name) < PATH_MAX;
}

/* False if the file is missing. Root may read it in a directory of the -u user, and must not wait
 * for a pipe. */
static bool
read_text(const char *directory, const char *name, char bytes[TEXT_MAX], struct slice *text)
{
	char path[PATH_MAX];
	ssize_t n = 0;
	int fd;

	if (!path_in(path, directory, name) || access(path, F_OK) != 0)
		return false;
	if ((fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)) >= 0) {
		n = read(fd, bytes, TEXT_MAX);
		(void)close(fd);
	}
	*text = slice_of(bytes, n > 0 ? (size_t)n : 0);
	return true;
}

static enum load_state
parse_fence(struct slice text, struct replaced_log *log)
{
	const struct slice head = SLICE_LITERAL(FENCE_HEAD);
	enum load_state state = LOAD_MOVING;
	struct slice name;

	if (text.len < head.len || memcmp(text.ptr, head.ptr, head.len) != 0)
		return LOAD_UNKNOWN;
	slice_advance(&text, head.len);
	if (slice_is(text, lines[LOAD_BEGUN]))
		return LOAD_BEGUN;
	while (state < LOAD_UNKNOWN && !slice_take_prefix(&text, lines[state]))
		state++;
	name = slice_take_until(&text, ' ');
	if (!slice_has_prefix(name, JOURNAL_RESTORE_PREFIX) || name.len >= sizeof(log->name) ||
	    memchr(name.ptr, '/', name.len) != NULL || !number_parse_u32(text, &log->highest))
		return LOAD_UNKNOWN;
	(void)snprintf(log->name, sizeof(log->name), "%.*s", (int)name.len, name.ptr);
	return state;
}

static enum load_state
read_state(const char *directory, struct replaced_log *log)
{
	char bytes[TEXT_MAX];
	struct slice text;

	if (read_text(directory, MIXTURE_FENCE_NAME, bytes, &text))
		return parse_fence(text, log);
	if (!read_text(directory, LOAD_STATE_NAME, bytes, &text))
		return LOAD_NEVER;
	return slice_is(text, lines[LOAD_UNSAVED]) ? LOAD_UNSAVED : LOAD_DONE;
}

enum load_state
load_state_read(const char *directory)
{
	return read_state(directory, &(struct replaced_log){0});
}

bool
load_state_replaces(const char *directory, const char *name)
{
	struct replaced_log log;

	return read_state(directory, &log) == LOAD_REPLACING && strcmp(log.name, name) == 0;
}

/* The fence is written under another name, because a part of it would count as a journal. */
static int
put_fence(int fd, const char *directory, enum load_state state, const struct replaced_log *log)
{
	static const char draft[] = LOAD_STATE_NAME ".fence";
	char path[PATH_MAX], text[TEXT_MAX] = FENCE_HEAD;
	size_t len = sizeof(FENCE_HEAD) - 1;
	int error;

	len += (size_t)snprintf(text + len, sizeof(text) - len, "%s", lines[state]);
	if (log != NULL)
		len += (size_t)snprintf(
		    text + len, sizeof(text) - len, "%s %u", log->name, log->highest);
	ASSERT(len < sizeof(text));
	if (!path_in(path, directory, draft))
		return ENAMETOOLONG;
	if ((error = replace_file(path, slice_of(text, len))) != 0)
		return error;
	return renameat(fd, draft, fd, MIXTURE_FENCE_NAME) == 0 && fsync(fd) == 0 ? 0 : errno;
}

static int
remove_file(int fd, const char *name)
{
	if (unlinkat(fd, name, 0) != 0 && errno != ENOENT)
		return errno;
	return fsync(fd) == 0 ? 0 : errno;
}

int
load_state_write(const char *directory, enum load_state state)
{
	char path[PATH_MAX];
	int error, fd;

	ASSERT(state > LOAD_NEVER && state <= LOAD_BEGUN);
	if (!path_in(path, directory, LOAD_STATE_NAME))
		return ENAMETOOLONG;
	if (mkdir(directory, 0700) != 0 && errno != EEXIST)
		return errno;
	if ((fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0)
		return errno;
	if (state == LOAD_BEGUN)
		error = put_fence(fd, directory, state, NULL);
	else if ((error = replace_file(path, slice_of_string(lines[state]))) == 0)
		error = remove_file(fd, MIXTURE_FENCE_NAME);
	(void)close(fd);
	return error;
}

/* ---------------------------------------------------------------- under the journal's lock */

static int
replace(int fd, const char *directory, struct replaced_log *log)
{
	int error;

	/* Another server is between this step and journal_open. */
	if (load_state_read(directory) >= LOAD_BEGUN)
		return EWOULDBLOCK;
	mixture_name_aside(fd, log->name);
	if ((error = put_fence(fd, directory, LOAD_MOVING, log)) != 0 ||
	    (error = mixture_set_aside(fd, log->name, &log->highest)) != 0)
		return error;
	return put_fence(fd, directory, LOAD_REPLACING, log);
}

/* The last holder of the lock may have finished the load just now. */
static int
undo(int fd, const char *directory, struct replaced_log *log)
{
	const enum load_state state = read_state(directory, log);
	int error = 0;

	if (state < LOAD_BEGUN || state == LOAD_UNKNOWN)
		return state == LOAD_UNKNOWN ? EPROTO : 0;
	if (state != LOAD_MOVING)
		error = mixture_delete_log(fd, log->highest);
	if (error == 0 && state == LOAD_REPLACING)
		error = put_fence(fd, directory, LOAD_MOVING, log);
	if (error == 0)
		error = state == LOAD_BEGUN ? remove_file(fd, LOAD_STATE_NAME)
					    : mixture_put_back(fd, log->name);
	return error != 0 ? error : remove_file(fd, MIXTURE_FENCE_NAME);
}

static int
run_locked(int (*step)(int, const char *, struct replaced_log *), const char *directory,
    struct replaced_log *log)
{
	const int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int error;

	if (fd < 0)
		return errno;
	error = flock(fd, LOCK_EX | LOCK_NB) == 0 ? step(fd, directory, log) : errno;
	(void)close(fd);
	return error;
}

int
load_state_replace(const char *directory, char name[JOURNAL_RESTORE_SIZE])
{
	struct replaced_log log = {0};
	const int error = run_locked(replace, directory, &log);

	memcpy(name, log.name, sizeof(log.name));
	return error;
}

int
load_state_undo(const char *directory)
{
	if (load_state_read(directory) < LOAD_BEGUN)
		return 0;
	return run_locked(undo, directory, &(struct replaced_log){0});
}
