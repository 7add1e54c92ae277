/* ringctl/init/files.c: see files.h. */
#include "ringctl/init/files.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <signal.h>
#include <stdarg.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/replace_file.h"
#include "ringctl/ringctl.h"

#define COPY_MAX   (1u << 20)
#define WALK_DEPTH 8

static struct {
	struct path path;
	const char *directory, *archive;
	int lock;
} stage;

_Noreturn static void
fail(const char *action, const char *path, int error)
{
	die(STATUS_REFUSED, "cannot %s %s: %s", action, path, strerror(error));
}

struct path
path_of(const char *format, ...)
{
	struct path path;
	va_list arguments;
	int n;

	va_start(arguments, format);
	n = vsnprintf(path.text, sizeof(path.text), format, arguments);
	va_end(arguments);
	if (n < 0 || (size_t)n >= sizeof(path.text))
		die(STATUS_USAGE, "%.100s...: the path is too long", path.text);
	return path;
}

bool
path_exists(const char *path)
{
	struct stat info;

	return lstat(path, &info) == 0;
}

void
file_create(const char *path, mode_t mode, struct slice bytes)
{
	const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
	FILE *file = fd >= 0 ? fdopen(fd, "w") : NULL;

	if (file == NULL)
		fail("write", path, errno);
	if (fwrite(bytes.ptr, 1, bytes.len, file) != bytes.len || fflush(file) != 0 ||
	    fsync(fd) != 0) {
		const int error = errno;

		(void)unlink(path);
		fail("write", path, error);
	}
	(void)fclose(file);
}

void
file_copy(const char *path, mode_t mode, const char *source)
{
	char *bytes = allocated(malloc(COPY_MAX));
	FILE *file = fopen(source, "re");
	size_t len;

	if (file == NULL)
		fail("read", source, errno);
	len = fread(bytes, 1, COPY_MAX, file);
	if (!feof(file))
		fail("read", source, ferror(file) ? errno : EFBIG);
	(void)fclose(file);
	file_create(path, mode, slice_of(bytes, len));
	free(bytes);
}

int
directory_try_create(const char *path)
{
	for (size_t len = 1; path[len - 1] != '\0'; len++) {
		if (path[len] != '/' && path[len] != '\0')
			continue;
		if (mkdir(path_of("%.*s", (int)len, path).text, 0700) != 0 && errno != EEXIST)
			return errno;
	}
	return 0;
}

void
directory_create(const char *path)
{
	const int error = directory_try_create(path);

	if (error != 0)
		fail("create the directory", path, error);
}

/* ---------------------------------------------------------------- the stage */

static int
remove_entry(const char *path, const struct stat *info, int type, struct FTW *place)
{
	(void)info;
	(void)type;
	(void)place;
	return remove(path);
}

static void
remove_stage(void)
{
	(void)nftw(stage.path.text, remove_entry, WALK_DEPTH, FTW_DEPTH | FTW_PHYS);
}

const char *
stage_begin(const char *directory)
{
	ASSERT(stage.directory == NULL);
	stage.directory = directory;
	stage.path = path_of("%s/.ringctl-unfinished", directory);
	stage.lock = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (stage.lock < 0)
		fail("open the directory", directory, errno);
	/* NFS cannot lock a directory. */
	if (flock(stage.lock, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
		die(STATUS_REFUSED, "another ringctl init is changing %s; nothing was changed",
		    directory);
	remove_stage();
	if (mkdir(stage.path.text, 0700) != 0)
		fail("write to", directory, errno);
	on_die(remove_stage);
	return stage.path.text;
}

/* Returns where the STAGED path belongs below DIRECTORY. */
static struct path
place_in(const char *directory, const char *staged)
{
	return path_of("%s%s", directory, staged + strlen(stage.path.text));
}

static void
sync_directory(const char *path)
{
	const int error = write_small_file(path, O_RDONLY | O_DIRECTORY, SLICE_LITERAL(""), true);

	if (error != 0 && error != EINVAL)
		fail("sync", path, error);
}

/* Does all that can fail for lack of space, before the first file moves. */
static int
prepare_entry(const char *path, const struct stat *info, int type, struct FTW *place)
{
	const struct path target = place_in(stage.directory, path);
	struct path kept;

	if (type == FTW_D)
		sync_directory(path);
	if (place->level == 0 || !path_exists(target.text))
		return 0;
	if (stage.archive == NULL)
		die(STATUS_REFUSED,
		    "%s already exists, and nothing was changed; choose another directory with --dir",
		    target.text);
	kept = place_in(path_of("%s/%s", stage.directory, stage.archive).text, path);
	if (type == FTW_D)
		directory_create(kept.text);
	else
		file_copy(kept.text, info->st_mode & 0777, target.text);
	return 0;
}

static int
move_entry(const char *path, const struct stat *info, int type, struct FTW *place)
{
	struct path target = place_in(stage.directory, path);

	(void)info;
	(void)place;
	if (type == FTW_D && path_exists(target.text))
		return FTW_CONTINUE;
	if (rename(path, target.text) != 0)
		fail("write", target.text, errno);
	sync_directory(dirname(target.text));
	return FTW_SKIP_SUBTREE;
}

void
stage_publish(const char *archive)
{
	ASSERT(stage.directory != NULL);
	(void)signal(SIGHUP, SIG_IGN);
	(void)signal(SIGINT, SIG_IGN);
	(void)signal(SIGTERM, SIG_IGN);
	stage.archive = archive;
	if (nftw(stage.path.text, prepare_entry, WALK_DEPTH, FTW_PHYS) != 0 ||
	    nftw(stage.path.text, move_entry, WALK_DEPTH, FTW_PHYS | FTW_ACTIONRETVAL) != 0)
		fail("read", stage.path.text, errno);
	stage.archive = NULL;
}

void
stage_end(void)
{
	remove_stage();
	on_die(NULL);
	(void)close(stage.lock);
}
