/* ringctl/backup/output.c: see output.h. */
#include "ringctl/backup/output.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "ringctl/progress.h"

#define BATCH_BYTES     ((size_t)256 << 10) /* stays in the CPU's cache until it is written */
#define PART_BYTES      ((size_t)512 << 10) /* a larger value is written in parts */
#define WRITEBACK_BYTES (UINT64_C(8) << 20)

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
fail(const struct output *out, const char *verb)
{
	die(STATUS_REFUSED, "cannot %s %s: %s%s", verb, out->name, strerror(errno),
	    out->path != NULL ? "; no file was changed" : "");
}

static void
open_temporary(struct output *out)
{
	static const int signals[] = {SIGHUP, SIGINT, SIGTERM};

	errno = ENAMETOOLONG;
	if (snprintf(temporary, sizeof(temporary), "%s.partial-XXXXXX", out->path) >=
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
check_replaceable(const struct output *out)
{
	const int fd = open(out->name, O_RDONLY | O_CLOEXEC);
	char bytes[LOGFILE_HEAD];
	const ssize_t len = fd >= 0 ? read(fd, bytes, sizeof(bytes)) : -1;
	struct logfile_head head;

	if (len < 0)
		fail(out, "read the existing file");
	(void)close(fd);
	if (len > 0 &&
	    (logfile_head_decode(&head, slice_of(bytes, (size_t)len)) != LOGFILE_OK ||
		head.purpose != LOGFILE_BACKUP))
		die(STATUS_USAGE,
		    "%s exists and is not a backup that this ringctl can read; choose another name, or "
		    "use --force to replace it",
		    out->name);
}

static void
open_file(struct output *out, bool force)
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

/* If standard error is closed, the backup could get its descriptor, and with it all messages. */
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
output_init(struct output *out, const char *path, bool force)
{
	const bool is_stdout = strcmp(path, "-") == 0 || strcmp(path, "/dev/stdout") == 0;

	*out = (struct output){
	    .name = is_stdout ? "standard output" : path, .created = (uint32_t)time(NULL)};
	(void)pthread_mutex_init(&out->lock, NULL);
	(void)signal(SIGPIPE, SIG_IGN);
	(void)signal(SIGXFSZ, SIG_IGN);
	occupy_stderr();
	if (path[0] == '\0')
		die(STATUS_USAGE, "the file name is empty; use - for standard output");
	if (getrandom(&out->id, sizeof(out->id), 0) != (ssize_t)sizeof(out->id))
		fail(out, "get a random id for");
	if (!is_stdout)
		open_file(out, force);
	else if ((out->fd = dup(STDOUT_FILENO)) < 0 || dup2(STDERR_FILENO, STDOUT_FILENO) < 0)
		fail(out, "use");
	if (isatty(out->fd))
		die(STATUS_USAGE, "%s is a terminal; redirect it, or name a file", out->name);
	if (is_stderr(out->fd))
		die(STATUS_USAGE,
		    "%s also receives the messages of ringctl, which would corrupt the backup; remove "
		    "2>&1, or redirect standard error elsewhere",
		    out->name);
}

/* ---------------------------------------------------------------- writing, under the lock */

static void
write_all(struct output *out, struct slice bytes)
{
	out->position += bytes.len;
	while (bytes.len > 0) {
		const ssize_t n = write(out->fd, bytes.ptr, bytes.len);

		if (n < 0 && errno != EINTR)
			fail(out, "write to");
		slice_advance(&bytes, n < 0 ? 0 : (size_t)n);
	}
}

/* Lets the disk work during the backup, and not only in the final sync. */
static void
start_writeback(struct output *out)
{
	if (out->path == NULL || out->position - out->flushed < WRITEBACK_BYTES)
		return;
	(void)sync_file_range(out->fd, (off_t)out->flushed, (off_t)(out->position - out->flushed),
	    SYNC_FILE_RANGE_WRITE);
	out->flushed = out->position;
}

static void
write_block(struct output *out, struct buffer *records)
{
	const struct logfile_block block = {.position = out->position,
	    .payload = buffer_bytes(records),
	    .wall = (uint32_t)time(NULL)};
	char head[LOGFILE_BLOCK_HEAD];

	logfile_block_seal(head, &block, out->id);
	write_all(out, slice_of(head, sizeof(head)));
	write_all(out, block.payload);
	records->len = 0;
	start_writeback(out);
}

static void
append_record(struct buffer *records, const struct logfile_record *record)
{
	const size_t size = logfile_record_size(record);

	(void)logfile_record_encode(buffer_reserve(records, size), record);
	records->len += size;
}

/* A structure may be too large for the fields of a PIECE. */
static void
write_parts(struct output *out, struct buffer *records, const struct logfile_record *item)
{
	const uint8_t kind = item->type == LOGFILE_STRING ? LOGFILE_PIECE : LOGFILE_LEAD;
	struct logfile_record part = *item;
	struct slice rest = item->value;

	part.in_parts = kind == LOGFILE_PIECE;
	part.size = (uint32_t)rest.len;
	while (rest.len > 0) {
		part.kind = rest.len > PART_BYTES ? kind : LOGFILE_PUT;
		part.offset = (uint32_t)(item->value.len - rest.len);
		part.value = slice_of(rest.ptr, rest.len > PART_BYTES ? PART_BYTES : rest.len);
		slice_advance(&rest, part.value.len);
		append_record(records, &part);
		write_block(out, records);
	}
}

/* ---------------------------------------------------------------- the interface */

void
output_begin(struct output *out, uint64_t items)
{
	char bytes[LOGFILE_HEAD];

	logfile_head_encode(bytes,
	    &(struct logfile_head){
		.purpose = LOGFILE_BACKUP, .id = out->id, .items = items, .wall = out->created});
	write_all(out, slice_of(bytes, sizeof(bytes)));
}

/* Writes BATCH, and then LARGE unless that is NULL. The totals of BATCH include LARGE. */
static void
write_batch(struct output *out, struct output_batch *batch, const struct logfile_record *large)
{
	(void)pthread_mutex_lock(&out->lock);
	if (batch->records.len > 0)
		write_block(out, &batch->records);
	if (large != NULL)
		write_parts(out, &batch->records, large);
	out->totals.items += batch->totals.items;
	out->totals.bytes += batch->totals.bytes;
	(void)pthread_mutex_unlock(&out->lock);
	progress_add(batch->totals.items, batch->totals.bytes);
	batch->totals = (struct backup_totals){0};
}

void
output_add(struct output *out, struct output_batch *batch, const struct logfile_record *item)
{
	const bool is_large = item->value.len > PART_BYTES;

	batch->totals.items++;
	batch->totals.bytes += item->key.len + item->value.len;
	if (!is_large)
		append_record(&batch->records, item);
	if (is_large || batch->records.len >= BATCH_BYTES)
		write_batch(out, batch, is_large ? item : NULL);
}

void
output_flush(struct output *out, struct output_batch *batch)
{
	write_batch(out, batch, NULL);
	buffer_fini(&batch->records);
}

void
output_finish(struct output *out)
{
	struct buffer records = {0};
	char totals[BACKUP_TOTALS];

	backup_totals_encode(totals, out->totals);
	append_record(&records,
	    &(struct logfile_record){.kind = LOGFILE_END,
		.key = SLICE_LITERAL(""),
		.value = slice_of(totals, sizeof(totals))});
	write_block(out, &records);
	buffer_fini(&records);
	/* Pipes and sockets cannot be synced. Standard output may be a file all the same. */
	if ((fsync(out->fd) != 0 && errno != EINVAL && errno != EROFS) || close(out->fd) != 0)
		fail(out, "write to");
	if (out->path != NULL) {
		if (rename(temporary, out->path) != 0)
			fail(out, "replace");
		sync_directory_of(out->path);
	}
	free(out->path);
	out->path = NULL;
	(void)pthread_mutex_destroy(&out->lock);
}
