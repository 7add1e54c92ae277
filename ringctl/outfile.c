/* ringctl/outfile.c: see outfile.h. */
#include "ringctl/outfile.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/assert.h"
#include "ringctl/ringctl.h"

#define WRITEBACK_BYTES (UINT64_C(8) << 20)
#define ENCODED_BYTES   ((size_t)128 << 10) /* in one write */
#define ZSTD_LEVEL      1                   /* the nodes wait for the compression */

#define HELD_IN_RAM_MAX (UINT64_C(64) << 20) /* on a tmpfs, whose memory a server may need */

/* ---------------------------------------------------------------- the temporary file */

static char temporary[PATH_MAX];

static void
remove_temporary(void)
{
	(void)unlink(temporary);
}

static void
on_signal(int number)
{
	remove_temporary();
	(void)signal(number, SIG_DFL);
	(void)raise(number);
}

_Noreturn static void
fail(const struct outfile *out, const char *verb)
{
	die(STATUS_REFUSED, "cannot %s %s: %s%s", verb, out->name, strerror(errno),
	    out->path != NULL ? "; no file was changed" : "");
}

static void
open_temporary(struct outfile *out)
{
	static const int signals[] = {SIGHUP, SIGINT, SIGTERM};

	errno = ENAMETOOLONG;
	if (snprintf(temporary, sizeof(temporary), "%s" OUTFILE_PARTIAL, out->path) >=
		(int)sizeof(temporary) ||
	    (out->fd = mkostemp(temporary, O_CLOEXEC)) < 0)
		fail(out, "create");
	on_die(remove_temporary);
	/* A signal that nohup or a shell has disabled stays so. */
	for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++)
		if (signal(signals[i], on_signal) == SIG_IGN)
			(void)signal(signals[i], SIG_IGN);
}

/* Makes the new name durable. Some file systems cannot sync a directory. */
static void
sync_directory_of(char *path)
{
	const int fd = open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd >= 0) {
		(void)fsync(fd);
		(void)close(fd);
	}
}

/* ---------------------------------------------------------------- opening */

/* Protects other files from a mistyped name. An empty file may be replaced. */
static void
check_replaceable(const struct outfile *out)
{
	const int fd = open(out->name, O_RDONLY | O_CLOEXEC);
	char *bytes = allocated(malloc(OUTFILE_HEAD));
	const ssize_t len = fd >= 0 ? read(fd, bytes, OUTFILE_HEAD) : -1;

	if (len < 0)
		fail(out, "read the existing file");
	(void)close(fd);
	if (len > 0 && !out->kind->is_own(slice_of(bytes, (size_t)len)))
		die(STATUS_USAGE,
		    "%s exists and is not %s; choose another name, or use --force to replace it",
		    out->name, out->kind->description);
	free(bytes);
}

static void
open_file(struct outfile *out, bool force)
{
	struct stat status;
	const bool exists = stat(out->name, &status) == 0;

	if (!exists && lstat(out->name, &status) == 0)
		die(STATUS_USAGE, "%s is a broken symbolic link; name the file itself", out->name);
	if (exists && S_ISBLK(status.st_mode))
		die(STATUS_USAGE, "%s is a block device; name a file", out->name);
	if (exists && !S_ISREG(status.st_mode)) {
		if ((out->fd = open(out->name, O_WRONLY | O_CLOEXEC | O_NOCTTY)) < 0)
			fail(out, "open");
		return;
	}
	if (exists && !force)
		check_replaceable(out);
	/* A symbolic link stays, and its target is replaced. */
	if ((out->path = exists ? realpath(out->name, NULL) : strdup(out->name)) == NULL)
		fail(out, "open");
	open_temporary(out);
}

/* If standard error is closed, the file could get its descriptor, and with it all messages. */
static void
occupy_stderr(void)
{
	const int fd = fcntl(STDERR_FILENO, F_GETFD) < 0 ? open("/dev/null", O_WRONLY) : -1;

	if (fd >= 0 && fd != STDERR_FILENO) {
		(void)dup2(fd, STDERR_FILENO);
		(void)close(fd);
	}
}

/* Whether messages would end up in the file or pipe FD. */
static bool
is_stderr(int fd)
{
	struct stat a, b;

	return fstat(fd, &a) == 0 && fstat(STDERR_FILENO, &b) == 0 && !S_ISCHR(a.st_mode) &&
	    a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

void
outfile_init(struct outfile *out, const struct outfile_kind *kind, const char *path, bool force)
{
	const bool is_stdout = strcmp(path, "-") == 0 || strcmp(path, "/dev/stdout") == 0;

	*out = (struct outfile){
	    .kind = kind, .name = is_stdout ? "standard output" : path, .held.fd = -1};
	(void)signal(SIGPIPE, SIG_IGN);
	(void)signal(SIGXFSZ, SIG_IGN);
	occupy_stderr();
	if (path[0] == '\0')
		die(STATUS_USAGE, "the file name is empty; use - for standard output");
	if (!is_stdout)
		open_file(out, force);
	else if ((out->fd = dup(STDOUT_FILENO)) < 0 || dup2(STDERR_FILENO, STDOUT_FILENO) < 0)
		fail(out, "use");
	if (!kind->is_text && isatty(out->fd))
		die(STATUS_USAGE, "%s is a terminal; redirect it, or name a file", out->name);
	if (is_stderr(out->fd))
		die(STATUS_USAGE,
		    "%s also receives the messages of ringctl, which would corrupt the %s; remove "
		    "2>&1, or redirect standard error elsewhere",
		    out->name, kind->noun);
}

/* ---------------------------------------------------------------- writing */

static void
write_all(struct outfile *out, struct slice bytes)
{
	while (bytes.len > 0) {
		const ssize_t n = write(out->fd, bytes.ptr, bytes.len);

		if (n < 0 && errno != EINTR)
			fail(out, "write to");
		slice_advance(&bytes, n < 0 ? 0 : (size_t)n);
	}
}

/* Lets the disk work meanwhile, and not only in the final sync. */
static void
start_writeback(struct outfile *out)
{
	if (out->path == NULL || out->size - out->flushed < WRITEBACK_BYTES)
		return;
	(void)sync_file_range(
	    out->fd, (off_t)out->flushed, (off_t)(out->size - out->flushed), SYNC_FILE_RANGE_WRITE);
	out->flushed = out->size;
}

void
outfile_hold(struct outfile *out, int fd)
{
	struct statfs disk;

	ASSERT(out->path == NULL && out->size == 0 && out->held.fd < 0);
	out->held.fd = fd;
	out->held.room = out->held.sent = 0;
	if (fstatfs(fd, &disk) != 0)
		return;
	out->held.room = disk.f_bavail * (uint64_t)disk.f_frsize / 2;
	if (disk.f_type == TMPFS_MAGIC)
		out->held.room = MIN(out->held.room, HELD_IN_RAM_MAX);
}

static void
end_hold(struct outfile *out)
{
	(void)close(out->held.fd);
	out->held.fd = -1;
}

size_t
outfile_release(struct outfile *out)
{
	static char bytes[ENCODED_BYTES];
	const size_t len = MIN(sizeof(bytes), out->size - out->held.sent);

	if (out->held.fd < 0)
		return 0;
	errno = EIO;
	if (pread(out->held.fd, bytes, len, (off_t)out->held.sent) != (ssize_t)len)
		fail(out, "read the temporary file for");
	write_all(out, slice_of(bytes, len));
	out->held.sent += len;
	if (out->held.sent == out->size)
		end_hold(out);
	return len;
}

static bool
hold_back(const struct outfile *out, struct slice bytes)
{
	if (out->held.fd < 0 || out->size + bytes.len > out->held.room)
		return false;
	return pwrite(out->held.fd, bytes.ptr, bytes.len, (off_t)out->size) == (ssize_t)bytes.len;
}

static void
append(struct outfile *out, struct slice bytes)
{
	if (!hold_back(out, bytes)) {
		while (outfile_release(out) > 0)
			continue;
		write_all(out, bytes);
	}
	out->size += bytes.len;
	start_writeback(out);
}

/* Returns RESULT, which a function of zstd has returned, unless it is an error. */
static size_t
check_zstd(const struct outfile *out, size_t result)
{
	if (ZSTD_isError(result))
		die(STATUS_REFUSED, "cannot compress %s: %s", out->name, ZSTD_getErrorName(result));
	return result;
}

static void
append_compressed(struct outfile *out, struct slice bytes, ZSTD_EndDirective directive)
{
	static char encoded[ENCODED_BYTES];
	ZSTD_inBuffer from = {.src = bytes.ptr, .size = bytes.len};
	size_t pending;

	do {
		ZSTD_outBuffer to = {.dst = encoded, .size = sizeof(encoded)};

		pending =
		    check_zstd(out, ZSTD_compressStream2(out->encoder, &to, &from, directive));
		append(out, slice_of(encoded, to.pos));
	} while (from.pos < from.size || (directive == ZSTD_e_end && pending > 0));
}

void
outfile_compress(struct outfile *out)
{
	ZSTD_CCtx *encoder = allocated(ZSTD_createCCtx());

	ASSERT(out->position == 0 && out->encoder == NULL);
	(void)check_zstd(out, ZSTD_CCtx_setParameter(encoder, ZSTD_c_compressionLevel, ZSTD_LEVEL));
	(void)check_zstd(out, ZSTD_CCtx_setParameter(encoder, ZSTD_c_checksumFlag, 1));
	out->encoder = encoder;
}

void
outfile_write(struct outfile *out, struct slice bytes)
{
	if (out->encoder != NULL)
		append_compressed(out, bytes, ZSTD_e_continue);
	else
		append(out, bytes);
	out->position += bytes.len;
}

void
outfile_rewrite_head(struct outfile *out, struct slice bytes)
{
	ASSERT(out->path != NULL && out->encoder == NULL && bytes.len <= out->position);
	if (lseek(out->fd, 0, SEEK_SET) < 0)
		fail(out, "write to");
	write_all(out, bytes);
	if (lseek(out->fd, 0, SEEK_END) < 0)
		fail(out, "write to");
}

bool
outfile_can_restart(const struct outfile *out)
{
	return out->path != NULL || out->held.fd >= 0 || out->size == 0;
}

bool
outfile_restart(struct outfile *out)
{
	if (!outfile_can_restart(out))
		return false;
	if (out->held.fd >= 0) {
		end_hold(out);
	} else if (out->size > 0) {
		if (ftruncate(out->fd, 0) != 0 || lseek(out->fd, 0, SEEK_SET) < 0)
			fail(out, "write to");
	}
	if (out->encoder != NULL)
		(void)check_zstd(out, ZSTD_CCtx_reset(out->encoder, ZSTD_reset_session_only));
	out->position = out->size = out->flushed = 0;
	return true;
}

const char *
outfile_close(struct outfile *out)
{
	ASSERT(out->fd >= 0 && out->held.fd < 0);
	if (out->encoder != NULL) {
		append_compressed(out, SLICE_LITERAL(""), ZSTD_e_end);
		(void)ZSTD_freeCCtx(out->encoder);
		out->encoder = NULL;
	}
	/* Pipes and sockets cannot be synced. Standard output may be a file all the same. */
	if ((fsync(out->fd) != 0 && errno != EINVAL && errno != EROFS) || close(out->fd) != 0)
		fail(out, "write to");
	out->fd = -1;
	return out->path != NULL ? temporary : NULL;
}

void
outfile_finish(struct outfile *out)
{
	if (out->fd >= 0)
		(void)outfile_close(out);
	if (out->path != NULL) {
		if (rename(temporary, out->path) != 0)
			fail(out, "replace");
		sync_directory_of(out->path);
	}
	free(out->path);
	out->path = NULL;
}
