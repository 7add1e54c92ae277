/* server/flash/file.c: opens and allocates the file, and keeps its header.
 *
 * The header is the start of the first block, in little endian:
 *
 *	 0       8        16   24     32       40      48
 *	 +-------+--------+----+------+--------+-------+----------+
 *	 | magic | format | id | size | synced | limit | checksum |
 *	 +-------+--------+----+------+--------+-------+----------+
 *
 * The next process writes from LIMIT on. An outdated header costs values, but cannot make a wrong one
 * pass its checksum.
 */
#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "cluster/checksum.h"
#include "server/flash/impl.h"

#define MAGIC  "RCFLASH\n"
#define FORMAT 1u
#define SECTOR 512u

#define POSITION_MAX (UINT64_C(1) << 55) /* a file starts over long before a stub's limit */

struct header {
	char magic[8];
	uint64_t format, id, size, synced, limit, checksum;
};

static_assert(sizeof(struct header) == 56, "files have this layout");

union block {
	_Alignas(FLASH_BLOCK) char bytes[FLASH_BLOCK];
	struct header header;
};

static bool
fail(const struct flash *f, char error[FLASH_ERROR_MAX], const char *what, int number)
{
	(void)snprintf(error, FLASH_ERROR_MAX, "%.300s %s%s%s", f->options.path, what,
	    number != 0 ? ": " : "", number != 0 ? strerror(number) : "");
	return false;
}

/* ---------------------------------------------------------------- writing */

int
file_write(const struct flash *f, const char *bytes, size_t n, uint64_t offset)
{
	ASSERT(n % FLASH_BLOCK == 0 && offset % FLASH_BLOCK == 0);
	while (n > 0) {
		const ssize_t done = pwrite(f->fd, bytes, n, (off_t)offset);

		if (done < 0 && errno == EINTR)
			continue;
		if (done <= 0)
			return done < 0 ? errno : EIO;
		bytes += done;
		offset += (uint64_t)done;
		n -= (size_t)done;
	}
	return 0;
}

static uint64_t
header_checksum(const struct header *h)
{
	return htole64(checksum_of(h, offsetof(struct header, checksum), 0));
}

int
file_write_header(struct flash *f, uint64_t synced, uint64_t limit)
{
	union block block = {0};
	int error;

	block.header = (struct header){.format = htole64(FORMAT),
	    .id = htole64(f->id),
	    .size = htole64(f->capacity + FLASH_BLOCK),
	    .synced = htole64(synced),
	    .limit = htole64(limit)};
	memcpy(block.header.magic, MAGIC, sizeof(block.header.magic));
	block.header.checksum = header_checksum(&block.header);
	if ((error = file_write(f, block.bytes, sizeof(block.bytes), 0)) == 0) {
		f->saved_synced = synced;
		f->saved_limit = limit;
	}
	return error;
}

/* ---------------------------------------------------------------- opening */

/* Continues the file with the header H, or sets why it starts empty. */
static void
resume(struct flash *f, const struct header *h, const struct stat *info)
{
	const uint64_t size = f->capacity + FLASH_BLOCK, limit = le64toh(h->limit);

	if (le64toh(h->format) != FORMAT)
		f->why_is_new = "another release has written it";
	else if (h->checksum != header_checksum(h) || h->id == 0 || limit % FLASH_BLOCK != 0 ||
	    le64toh(h->synced) > limit)
		f->why_is_new = "its header is damaged";
	else if (le64toh(h->size) != size || (uint64_t)info->st_size != size)
		f->why_is_new = "its size has changed";
	else if (limit > POSITION_MAX)
		f->why_is_new = "it has used up its positions";
	if (f->why_is_new != NULL)
		return;
	f->id = le64toh(h->id);
	f->first_unsure = f->saved_synced = le64toh(h->synced);
	f->first = f->saved_limit = limit;
}

static bool
read_header(struct flash *f, const struct stat *info, char error[FLASH_ERROR_MAX])
{
	union block block = {0};

	if (info->st_size > 0 && pread(f->fd, block.bytes, sizeof(block.bytes), 0) < 0)
		return fail(f, error, "cannot be read", errno);
	if (memcmp(block.header.magic, MAGIC, sizeof(block.header.magic)) == 0)
		resume(f, &block.header, info);
	else if (info->st_size == 0 || f->options.overwrites)
		f->why_is_new = "it is new";
	else
		return fail(f, error, "is not a flash file; delete it, or choose another path", 0);
	return true;
}

static bool
has_space(const struct flash *f, const struct stat *info, char error[FLASH_ERROR_MAX])
{
	const uint64_t size = f->capacity + FLASH_BLOCK;
	struct statvfs space;
	uint64_t usable;
	char what[128];

	if (fstatvfs(f->fd, &space) != 0)
		return true;
	usable = (uint64_t)space.f_bavail * space.f_frsize + (uint64_t)info->st_blocks * SECTOR;
	if (usable >= size)
		return true;
	(void)snprintf(what, sizeof(what),
	    "needs %llu MB, but its file system has room for %llu MB",
	    (unsigned long long)(size >> 20), (unsigned long long)(usable >> 20));
	return fail(f, error, what, 0);
}

/* The header comes first, so that a crash leaves a file that the next start recognizes. A file system
 * that cannot allocate gets a sparse file. */
static bool
allocate(struct flash *f, char error[FLASH_ERROR_MAX])
{
	const off_t size = (off_t)(f->capacity + FLASH_BLOCK);
	int failure = 0;

	if (f->why_is_new != NULL) {
		ASSERT(getrandom(&f->id, sizeof(f->id), 0) == (ssize_t)sizeof(f->id));
		f->id |= 1;
		failure =
		    fchmod(f->fd, 0600) != 0 && errno != EPERM ? errno : file_write_header(f, 0, 0);
	}
	if (failure == 0 && ftruncate(f->fd, size) != 0)
		failure = errno;
	if (failure == 0 && fallocate(f->fd, 0, 0, size) != 0 && errno != EOPNOTSUPP)
		failure = errno;
	return failure == 0 || fail(f, error, "cannot be allocated", failure);
}

/* The lock is memcached's, so the two servers keep each other out. */
static bool
prepare(struct flash *f, char error[FLASH_ERROR_MAX])
{
	struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
	union block block;
	struct stat info;

	if (fstat(f->fd, &info) != 0 || !S_ISREG(info.st_mode))
		return fail(f, error, "is not a regular file", 0);
	if (fcntl(f->fd, F_SETLK, &lock) != 0)
		return errno == EAGAIN || errno == EACCES
		    ? fail(f, error, "is in use by another process", 0)
		    : fail(f, error, "cannot be locked", errno);
	if (fcntl(f->fd, F_SETFL, O_DIRECT) != 0)
		return fail(f, error, "is on a file system without direct I/O (O_DIRECT)", 0);
	/* Otherwise a read after a write changes the inode. Only the file's owner may set this. */
	(void)fcntl(f->fd, F_SETFL, O_DIRECT | O_NOATIME);
	if (!read_header(f, &info, error) || !has_space(f, &info, error) || !allocate(f, error))
		return false;
	f->alignment =
	    pread(f->fd, block.bytes + SECTOR, SECTOR, SECTOR) == SECTOR ? SECTOR : FLASH_BLOCK;
	return true;
}

/* O_NONBLOCK keeps a FIFO from blocking the start. */
bool
file_open(struct flash *f, char error[FLASH_ERROR_MAX])
{
	const int flags = O_RDWR | O_CLOEXEC | O_NOCTTY | O_NONBLOCK;
	bool is_created;

	f->capacity = f->options.size / FLASH_BLOCK * FLASH_BLOCK - FLASH_BLOCK;
	f->fd = open(f->options.path, flags | O_CREAT | O_EXCL, 0600);
	if (!(is_created = f->fd >= 0) && errno == EEXIST)
		f->fd = open(f->options.path, flags);
	if (f->fd < 0)
		return fail(f, error, "cannot be opened", errno);
	if (prepare(f, error))
		return true;
	if (is_created)
		(void)unlink(f->options.path);
	(void)close(f->fd);
	f->fd = -1;
	return false;
}
