/* ringctl/backup/infile.c: see infile.h. */
#include "ringctl/backup/infile.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "ringctl/progress.h"
#include "ringctl/ringctl.h"

#define TAIL_BYTES 1024u /* more than the block with the END record takes */

static size_t
read_file(void *infile, char *to, size_t size)
{
	struct infile *in = infile;
	size_t have = in->head.len < size ? in->head.len : size;

	memcpy(to, in->head.ptr, have);
	slice_advance(&in->head, have);
	while (have < size && in->error == 0) {
		const ssize_t n = read(in->fd, to + have, size - have);

		if (n == 0)
			break;
		if (n > 0)
			have += (size_t)n;
		else if (errno != EINTR)
			in->error = errno;
	}
	in->offset += have;
	return have;
}

static size_t
read_content(void *stream, char *to, size_t size)
{
	return unzstd_read(stream, to, size);
}

/* The reader takes a fault of the file or of its compression for the end of the input. */
static void
set_status(struct infile *in, enum backup_status status)
{
	in->status = status;
	if (status != BACKUP_END && status != BACKUP_TRUNCATED)
		return;
	if (in->error != 0 || in->stream.error != NULL)
		in->status = BACKUP_DAMAGED;
	else if (in->stream.is_truncated)
		in->status = BACKUP_TRUNCATED;
}

static void
read_head(struct infile *in)
{
	in->offset = 0;
	if (!unzstd_init(&in->stream, read_file, in))
		die(STATUS_REFUSED, "cannot read %s: out of memory", in->name);
	set_status(in, backup_reader_init(&in->reader, read_content, &in->stream));
}

void
infile_init_after(struct infile *in, int fd, const char *name, struct slice head)
{
	struct stat status;

	*in = (struct infile){.name = name, .fd = fd, .head = head};
	if (fstat(fd, &status) == 0 && S_ISREG(status.st_mode)) {
		in->start = lseek(fd, 0, SEEK_CUR) - (off_t)head.len;
		in->can_rewind = in->start >= 0;
		if (in->can_rewind && status.st_size > in->start)
			in->size = (uint64_t)(status.st_size - in->start);
	}
	read_head(in);
}

void
infile_init_fd(struct infile *in, int fd, const char *name)
{
	infile_init_after(in, fd, name, SLICE_LITERAL(""));
}

int
infile_open(const char *path, const char **name)
{
	const bool is_stdin = strcmp(path, "-") == 0;
	const int fd = is_stdin ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);

	*name = is_stdin ? "standard input" : path;
	if (fd < 0)
		die(STATUS_REFUSED, "cannot open %s: %s", *name, strerror(errno));
	if (isatty(fd))
		die(STATUS_USAGE, "%s is a terminal; pipe a backup into it, or name a file", *name);
	return fd;
}

void
infile_fini(struct infile *in)
{
	backup_reader_fini(&in->reader);
	unzstd_fini(&in->stream);
	(void)close(in->fd);
}

void
infile_begin_pass(const struct infile *in, const char *label)
{
	progress_begin(label);
	if (in->can_rewind)
		progress_expect(PROGRESS_BYTES, in->size);
	else
		progress_expect(PROGRESS_ITEMS, in->reader.head.items);
}

bool
infile_read(struct infile *in, struct backup_chunk *chunk)
{
	const uint64_t items = in->reader.totals.items, offset = in->offset;

	set_status(in, backup_read(&in->reader, chunk));
	progress_add(in->reader.totals.items - items, in->offset - offset);
	return in->status == BACKUP_OK;
}

bool
infile_check(struct infile *in)
{
	struct backup_chunk *chunk = allocated(malloc(sizeof(*chunk)));

	infile_begin_pass(in, "check");
	while (infile_read(in, chunk))
		;
	progress_end();
	free(chunk);
	return in->status == BACKUP_END;
}

/* Reads the totals if BYTES, the last ones of the file, begin with the block of the END record. */
static bool
decode_end(const struct infile *in, struct slice bytes, struct backup_totals *totals)
{
	const uint64_t position = in->size - bytes.len;
	struct logfile_record end;
	struct logfile_block block;
	uint64_t numbers[2];
	size_t used;

	if (logfile_block_decode(&block, bytes, in->reader.head.id, position, &used) !=
		LOGFILE_OK ||
	    logfile_record_decode(&end, &block.payload) != LOGFILE_OK)
		return false;
	if (end.kind != LOGFILE_END || end.value.len < sizeof(numbers))
		return false;
	memcpy(numbers, end.value.ptr, sizeof(numbers));
	*totals =
	    (struct backup_totals){.items = le64toh(numbers[0]), .bytes = le64toh(numbers[1])};
	return true;
}

struct backup_totals
infile_totals(struct infile *in)
{
	const size_t len = in->size < TAIL_BYTES ? (size_t)in->size : TAIL_BYTES;
	const bool is_plain = in->status == BACKUP_OK && !in->stream.is_compressed;
	struct backup_totals totals;
	char tail[TAIL_BYTES];

	if (is_plain &&
	    pread(in->fd, tail, len, in->start + (off_t)(in->size - len)) == (ssize_t)len)
		for (size_t i = 0; i < len; i++)
			if (decode_end(in, slice_of(tail + i, len - i), &totals))
				return totals;
	(void)infile_check(in);
	return in->reader.totals;
}

void
infile_rewind(struct infile *in)
{
	ASSERT(in->can_rewind);
	backup_reader_fini(&in->reader);
	unzstd_fini(&in->stream);
	if (lseek(in->fd, in->start, SEEK_SET) < 0)
		in->error = errno;
	read_head(in);
}

static void
describe_damage(const struct infile *in, char text[INFILE_FAULT_MAX])
{
	const uint64_t at = in->reader.position;

	if (in->error != 0)
		(void)snprintf(text, INFILE_FAULT_MAX, "cannot be read: %s", strerror(in->error));
	else if (in->stream.error != NULL)
		(void)snprintf(text, INFILE_FAULT_MAX,
		    "%sis corrupt: zstd reports \"%s\" within the first %" PRIu64 " bytes",
		    at == 0 ? "is not a Ringcache backup, or " : "", in->stream.error, in->offset);
	else
		(void)snprintf(text, INFILE_FAULT_MAX,
		    "is corrupt: the %s at byte %" PRIu64 "%s is not valid",
		    at == 0 ? "header" : "block", at,
		    in->stream.is_compressed ? " of the decompressed data" : "");
}

const char *
infile_fault(const struct infile *in, char text[INFILE_FAULT_MAX])
{
	ASSERT(in->status != BACKUP_OK && in->status != BACKUP_END);
	switch (in->status) {
	case BACKUP_JOURNAL:
		return "is a journal segment, not a backup; use it with --data-dir, or restore its directory";
	case BACKUP_FOREIGN:
		return "is not a Ringcache backup; if it is compressed other than with zstd, decompress "
		       "it first. For JSON Lines or Redis, use ringctl import";
	case BACKUP_NO_MEMORY:
		return "has a value that does not fit into memory";
	case BACKUP_TRUNCATED:
		(void)snprintf(text, INFILE_FAULT_MAX,
		    "is truncated: it ends after %" PRIu64 " bytes, before the end of the backup",
		    in->offset);
		return in->offset == 0 ? "is empty" : text;
	case BACKUP_TRAILING:
		(void)snprintf(text, INFILE_FAULT_MAX,
		    "has other data after the end of the backup, from byte %" PRIu64,
		    in->reader.position);
		return text;
	case BACKUP_NEWER:
		(void)snprintf(text, INFILE_FAULT_MAX,
		    "has format version %u, and this ringctl reads up to version %u; use a newer ringctl",
		    in->reader.head.version, LOGFILE_VERSION);
		return text;
	default:
		describe_damage(in, text);
		return text;
	}
}
