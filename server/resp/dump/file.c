/* server/resp/dump/file.c: see file.h. */
#include "server/resp/dump/file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "base/log.h"

#define KICKS 4u /* in one window */

const char *
dump_error_text(int error)
{
	switch (error) {
	case DUMP_NO_ROOM:
		return "the journal needs the remaining disk space";
	case DUMP_TOO_SLOW:
		return "the disk is too slow for the clients' writes";
	case DUMP_NO_MOMENT:
		return "a script or transaction did not end in time";
	case DUMP_FLASH_LOST:
		return "a value on flash was overwritten or cannot be read";
	case DUMP_CANCELLED:
		return "it was cancelled";
	default:
		return strerror(error);
	}
}

void
dump_file_init(struct dump_file *f, int fd, const struct dump_budget *budget)
{
	struct stat info;

	*f = (struct dump_file){.fd = fd, .budget = budget};
	f->is_beside_journal = fstat(fd, &info) != 0 || info.st_dev == budget->device;
}

int
dump_file_check_room(const struct dump_file *f, uint64_t bytes)
{
	const uint64_t reserve = load_relaxed(&f->budget->reserve);
	struct statvfs disk;
	uint64_t available;

	if (!f->is_beside_journal || fstatvfs(f->fd, &disk) != 0 || disk.f_blocks == 0)
		return 0;
	available = (uint64_t)disk.f_bavail * disk.f_frsize;
	if (available >= reserve + bytes)
		return 0;
	log_warn("no room for a dump of at least %" PRIu64 " bytes: %" PRIu64 " of %" PRIu64
		 " bytes are free, and the journal may grow by %" PRIu64 ". Enlarge the volume",
	    f->size + bytes, available, (uint64_t)disk.f_blocks * disk.f_frsize, reserve);
	return DUMP_NO_ROOM;
}

/* Starts the writeback of dirty pages, and drops the others. Unlike sync_file_range, this also
 * works on an overlay. */
static void
kick(struct dump_file *f)
{
	(void)posix_fadvise(f->fd, 0, 0, POSIX_FADV_DONTNEED);
	f->kicked = f->size;
}

int
dump_file_sync(struct dump_file *f)
{
	if (fdatasync(f->fd) != 0)
		return errno;
	kick(f);
	f->clean = f->size;
	return 0;
}

int
dump_file_append(struct dump_file *f, struct slice bytes)
{
	const uint64_t window = f->budget->window;
	int error = dump_file_check_room(f, bytes.len);

	while (error == 0 && bytes.len > 0) {
		const ssize_t n =
		    pwrite(f->fd, bytes.ptr, MIN(bytes.len, window / KICKS), (off_t)f->size);

		if (n <= 0)
			return n < 0 ? errno : ENOSPC;
		slice_advance(&bytes, (size_t)n);
		f->size += (uint64_t)n;
		if (f->size - f->clean >= window)
			error = dump_file_sync(f);
		else if (f->size - f->kicked >= window / KICKS)
			kick(f);
	}
	return error;
}

int
dump_file_truncate(struct dump_file *f, uint64_t size)
{
	ASSERT(size <= f->size);
	f->size = size;
	f->clean = MIN(f->clean, size);
	f->kicked = MIN(f->kicked, size);
	return ftruncate(f->fd, (off_t)size) == 0 ? 0 : errno;
}

void
dump_file_discard(struct dump_file *f, uint64_t end)
{
	ASSERT(end > 0 && end <= f->size);
	if (fallocate(f->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, (off_t)end) != 0)
		return;
	f->clean = MAX(f->clean, end);
	f->kicked = MAX(f->kicked, end);
}
