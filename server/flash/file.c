/* server/flash/file.c: opens and allocates a file, and keeps its header.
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
 *
 * The random ID also has the number by which stubs refer to the file: 0 if it is odd, and otherwise
 * the next five bits.
 */
#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>

#include "base/log.h"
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
fail(const struct flash_file *f, char error[FLASH_ERROR_MAX], const char *what, int number)
{
	(void)snprintf(error, FLASH_ERROR_MAX, "%.300s %s%s%s", f->path, what,
	    number != 0 ? ": " : "", number != 0 ? strerror(number) : "");
	return false;
}

/* ---------------------------------------------------------------- writing */

int
file_write(const struct flash_file *f, const char *bytes, size_t n, uint64_t offset)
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
file_write_header(struct flash_file *f, uint64_t synced, uint64_t limit)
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

static uint8_t
number_of(uint64_t id)
{
	return id & 1 ? 0 : (uint8_t)((id >> 1) % FLASH_FILES_MAX);
}

/* The file that has NUMBER, or NULL. */
static struct flash_file *
owner_of(const struct flash *flash, unsigned number)
{
	for (unsigned i = 0; i < flash->file_count; i++)
		if (flash->files[i]->id != 0 && flash->files[i]->number == number)
			return flash->files[i];
	return NULL;
}

/* A file that was left out of a run can return with the number of its successor. Stubs refer to the one
 * that was written last. */
static void
settle_number(struct flash_file *f)
{
	struct flash_file *other = owner_of(f->flash, f->number), *older;

	if (other == NULL)
		return;
	older = other->modified_ms < f->modified_ms ? other : f;
	older->why_is_new = "it was not in use together with the other files";
	older->id = older->first = older->first_unsure = 0;
}

static void
draw_id(struct flash_file *f)
{
	uint64_t id, number = 0;

	while (owner_of(f->flash, (unsigned)number) != NULL)
		number++;
	ASSERT(getrandom(&id, sizeof(id), 0) == (ssize_t)sizeof(id));
	f->id = number == 0 ? id | 1 : (id * FLASH_FILES_MAX + number) << 1;
	f->number = number_of(f->id);
	ASSERT(f->number == number);
}

/* Continues the file with the header H, or sets why it starts empty. */
static void
resume(struct flash_file *f, const struct header *h, const struct stat *info)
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
	f->number = number_of(f->id);
	f->first_unsure = f->saved_synced = le64toh(h->synced);
	f->first = f->saved_limit = limit;
	f->modified_ms =
	    (uint64_t)info->st_mtim.tv_sec * 1000 + (uint64_t)info->st_mtim.tv_nsec / 1000000;
	settle_number(f);
}

static bool
read_header(struct flash_file *f, const struct stat *info, char error[FLASH_ERROR_MAX])
{
	union block block = {0};

	if (info->st_size > 0 && pread(f->fd, block.bytes, sizeof(block.bytes), 0) < 0)
		return fail(f, error, "cannot be read", errno);
	if (memcmp(block.header.magic, MAGIC, sizeof(block.header.magic)) == 0)
		resume(f, &block.header, info);
	else if (info->st_size == 0 || f->flash->options.is_ext_path)
		f->why_is_new = "it is new";
	else
		return fail(f, error, "is not a flash file; delete it, or choose another path", 0);
	return true;
}

static bool
has_space(const struct flash_file *f, char error[FLASH_ERROR_MAX])
{
	const uint64_t size = f->capacity + FLASH_BLOCK;
	struct statvfs space;
	struct stat info;
	uint64_t usable;
	char what[128];

	if (fstatvfs(f->fd, &space) != 0 || fstat(f->fd, &info) != 0)
		return true;
	usable = (uint64_t)space.f_bavail * space.f_frsize + (uint64_t)info.st_blocks * SECTOR;
	if (usable >= size)
		return true;
	(void)snprintf(what, sizeof(what),
	    "needs %llu MB, but its file system has room for %llu MB",
	    (unsigned long long)(size >> 20), (unsigned long long)(usable >> 20));
	return fail(f, error, what, 0);
}

/* Otherwise btrfs needs new space for each round of the ring, and may write through the page cache.
 * It accepts this only for an empty file. */
static void
forbid_copy_on_write(const struct flash_file *f)
{
	struct statfs system;
	int flags = 0;

	if (fstatfs(f->fd, &system) != 0 || system.f_type != BTRFS_SUPER_MAGIC)
		return;
	if (ioctl(f->fd, FS_IOC_GETFLAGS, &flags) != 0 || ftruncate(f->fd, 0) != 0)
		return;
	flags = (flags | FS_NOCOW_FL) & ~FS_COMPR_FL;
	(void)ioctl(f->fd, FS_IOC_SETFLAGS, &flags);
}

/* The header comes first, so that a crash leaves a file that the next start recognizes. A file system
 * that cannot allocate gets a sparse file. */
static bool
allocate(struct flash_file *f, char error[FLASH_ERROR_MAX])
{
	const off_t size = (off_t)(f->capacity + FLASH_BLOCK);
	int failure = 0;

	if (f->why_is_new != NULL) {
		draw_id(f);
		forbid_copy_on_write(f);
		failure =
		    fchmod(f->fd, 0600) != 0 && errno != EPERM ? errno : file_write_header(f, 0, 0);
	}
	if (failure == 0 && ftruncate(f->fd, size) != 0)
		failure = errno;
	if (failure == 0 && fallocate(f->fd, 0, 0, size) != 0 && errno != EOPNOTSUPP)
		failure = errno;
	return failure == 0 || fail(f, error, "cannot be allocated", failure);
}

/* A trial would not do: btrfs serves a misaligned direct read through the page cache. It reports no
 * alignment, and neither does Linux before 6.1. */
static uint32_t
read_alignment(const struct flash_file *f)
{
	struct statx info;

	if (statx(f->fd, "", AT_EMPTY_PATH, STATX_DIOALIGN, &info) != 0 ||
	    !(info.stx_mask & STATX_DIOALIGN))
		return FLASH_BLOCK;
	if (info.stx_dio_offset_align == 0) {
		log_warn(
		    "flash: %s will fill the page cache, because its file system ignores O_DIRECT "
		    "for it; check the mount options",
		    f->path);
		return FLASH_BLOCK;
	}
	return MIN(MAX(info.stx_dio_offset_align, info.stx_dio_mem_align), FLASH_BLOCK);
}

bool
file_allocate(struct flash_file *f, char error[FLASH_ERROR_MAX])
{
	if (!has_space(f, error) || !allocate(f, error))
		return false;
	f->alignment = read_alignment(f);
	return true;
}

/* The lock does not keep this process out, and closing a second descriptor would release it. */
static bool
is_open_already(const struct flash_file *f)
{
	struct stat own, other;

	if (stat(f->path, &own) != 0)
		return false;
	for (unsigned i = 0; i < f->flash->file_count; i++)
		if (fstat(f->flash->files[i]->fd, &other) == 0 && other.st_dev == own.st_dev &&
		    other.st_ino == own.st_ino)
			return true;
	return false;
}

/* O_NONBLOCK keeps a FIFO from blocking the start. The lock is memcached's, so the two servers keep each
 * other out. */
bool
file_open(struct flash_file *f, char error[FLASH_ERROR_MAX])
{
	const int flags = O_RDWR | O_CLOEXEC | O_NOCTTY | O_NONBLOCK;
	struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
	struct stat info;

	if (is_open_already(f))
		return fail(f, error, "is listed twice", 0);
	f->fd = open(f->path, flags | O_CREAT | O_EXCL, 0600);
	if (!(f->is_created = f->fd >= 0) && errno == EEXIST)
		f->fd = open(f->path, flags);
	if (f->fd < 0)
		return fail(f, error, "cannot be opened", errno);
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
	return read_header(f, &info, error);
}

void
file_close(struct flash_file *f, bool is_refused)
{
	if (is_refused && f->is_created)
		(void)unlink(f->path);
	if (f->fd >= 0)
		(void)close(f->fd);
	f->fd = -1;
}
