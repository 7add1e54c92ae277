/* server/journal/disk.c: see disk.h. */
#include "server/journal/disk.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/monotonic.h"
#include "base/number.h"

#define NAME_SIZE 32

/* Bytes that an allocation leaves free, for the voter's file in the same directory. */
#define HEADROOM ((uint64_t)512 << 10)

struct real_disk {
	struct journal_disk calls;
	int directory;  /* holds the lock */
	int access;     /* O_RDWR or O_RDONLY */
	uint64_t end;   /* see journal_disk_new_read_only */
	int marker;     /* -1 = not open */
	bool has_moved; /* a segment was retained after the last sync of the directory */
};

static int
directory_of(const struct journal_disk *d)
{
	return ((const struct real_disk *)d)->directory;
}

static int
result_of(int result)
{
	return result < 0 ? -errno : result;
}

static const char *
name_of(uint32_t number, char name[NAME_SIZE])
{
	(void)snprintf(name, NAME_SIZE, SEGMENT_NAME, number);
	return name;
}

static const char *
retained_name_of(uint32_t number, char name[NAME_SIZE])
{
	(void)snprintf(name, NAME_SIZE, RETAINED_NAME "/" SEGMENT_NAME, number);
	return name;
}

uint32_t
journal_disk_number_of(const char *name)
{
	struct slice rest = slice_of_string(name);
	char expected[NAME_SIZE];
	uint32_t number;

	(void)slice_take_until(&rest, '-');
	if (!number_parse_u32(slice_take_until(&rest, '.'), &number))
		return 0;
	return strcmp(name, name_of(number, expected)) == 0 ? number : 0;
}

static int
visit_entries(DIR *dir, segment_visitor *visit, void *context)
{
	for (int result = 0;;) {
		const struct dirent *entry;

		errno = 0;
		if ((entry = readdir(dir)) == NULL)
			return -errno;
		if (journal_disk_number_of(entry->d_name) != 0)
			result = visit(context, journal_disk_number_of(entry->d_name));
		if (result != 0)
			return result;
	}
}

int
journal_disk_descriptor(const struct journal_disk *d)
{
	return directory_of(d);
}

DIR *
journal_disk_open_directory(int at, const char *name)
{
	const int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;

	if (dir == NULL && fd >= 0)
		(void)close(fd);
	return dir;
}

static int
list_directory(struct journal_disk *d, const char *name, segment_visitor *visit, void *context)
{
	DIR *dir = journal_disk_open_directory(directory_of(d), name);
	const int result = dir != NULL ? visit_entries(dir, visit, context) : -errno;

	if (dir != NULL)
		(void)closedir(dir);
	return result;
}

static int
list_segments(struct journal_disk *d, segment_visitor *visit, void *context)
{
	return list_directory(d, ".", visit, context);
}

static int
open_segment(struct journal_disk *d, uint32_t number, uint64_t *size)
{
	const struct real_disk *real = (const struct real_disk *)d;
	char name[NAME_SIZE];
	const int flags = real->access | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
	int fd = openat(directory_of(d), name_of(number, name), flags);
	struct stat info;
	int error;

	if (fd < 0 && errno == ENOENT)
		fd = openat(directory_of(d), retained_name_of(number, name), flags);
	if (fd < 0)
		return -errno;
	error = fstat(fd, &info) != 0 ? errno : S_ISREG(info.st_mode) ? 0 : EINVAL;
	if (error != 0) {
		(void)close(fd);
		return -error;
	}
	*size = (uint64_t)info.st_size;
	if (number == real->end >> 32 && *size > (uint32_t)real->end)
		*size = (uint32_t)real->end;
	(void)posix_fadvise(fd, 0, 0, POSIX_FADV_SEQUENTIAL);
	return fd;
}

static int
create_segment(struct journal_disk *d, uint32_t number)
{
	char name[NAME_SIZE];

	return result_of(openat(
	    directory_of(d), name_of(number, name), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
}

static int
remove_file(struct journal_disk *d, const char *name)
{
	return unlinkat(directory_of(d), name, 0) == 0 || errno == ENOENT ? 0 : -errno;
}

static int
remove_segment(struct journal_disk *d, uint32_t number)
{
	char name[NAME_SIZE];

	return remove_file(d, name_of(number, name));
}

static int
list_retained(struct journal_disk *d, segment_visitor *visit, void *context)
{
	const int result = list_directory(d, RETAINED_NAME, visit, context);

	return result == -ENOENT ? 0 : result;
}

static int
stat_retained(struct journal_disk *d, uint32_t number, uint64_t *size, uint32_t *left_at)
{
	char name[NAME_SIZE];
	struct stat info;

	if (fstatat(directory_of(d), retained_name_of(number, name), &info, AT_SYMLINK_NOFOLLOW) !=
	    0)
		return -errno;
	*size = (uint64_t)info.st_size;
	*left_at = (uint32_t)info.st_mtime;
	return S_ISREG(info.st_mode) ? 0 : -EINVAL;
}

static int
remove_retained(struct journal_disk *d, uint32_t number)
{
	char name[NAME_SIZE];

	return remove_file(d, retained_name_of(number, name));
}

/* If both names are links to one file, a rename does nothing. */
static int
retain_segment(struct journal_disk *d, uint32_t number)
{
	const int at = directory_of(d);
	char from[NAME_SIZE], to[NAME_SIZE];

	if (mkdirat(at, RETAINED_NAME, 0700) != 0 && errno != EEXIST)
		return -errno;
	if (utimensat(at, name_of(number, from), NULL, AT_SYMLINK_NOFOLLOW) != 0 ||
	    renameat(at, from, at, retained_name_of(number, to)) != 0)
		return -errno;
	((struct real_disk *)d)->has_moved = true;
	return remove_file(d, from);
}

static void
try_sync_directory(int at, const char *name)
{
	const int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd >= 0) {
		(void)fsync(fd);
		(void)close(fd);
	}
}

/* Some network file systems cannot sync a directory. */
static int
sync_directory(struct journal_disk *d)
{
	struct real_disk *real = (struct real_disk *)d;

	if (real->has_moved)
		try_sync_directory(real->directory, RETAINED_NAME);
	real->has_moved = false;
	return fsync(real->directory) == 0 || errno == EINVAL ? 0 : -errno;
}

static bool
read_space(struct journal_disk *d, uint64_t *available, uint64_t *total)
{
	struct statvfs space;

	if (fstatvfs(directory_of(d), &space) != 0 || space.f_blocks == 0)
		return false;
	*available = (uint64_t)space.f_bavail * space.f_frsize;
	*total = (uint64_t)space.f_blocks * space.f_frsize;
	return true;
}

/* Without fallocate, a full disk shows in the free space or in a later write. */
static int
allocate_segment(struct journal_disk *d, int fd, uint64_t size)
{
	uint64_t available, total;

	if (read_space(d, &available, &total) && available < size + HEADROOM)
		return -ENOSPC;
	if (fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, (off_t)size) == 0)
		return 0;
	return errno == ENOSPC || errno == EDQUOT ? -errno : 0;
}

static uint64_t
shrink_segment(struct journal_disk *d, int fd)
{
	struct stat info;

	(void)d;
	if (fstat(fd, &info) != 0)
		return 0;
	if (ftruncate(fd, info.st_size) != 0)
		errno = 0; /* the space returns when the segment is deleted */
	return (uint64_t)info.st_size;
}

ssize_t
journal_disk_read(struct journal_disk *d, int fd, char *to, size_t n, uint64_t offset)
{
	size_t done = 0;

	(void)d;
	while (done < n) {
		const ssize_t got = pread(fd, to + done, n - done, (off_t)(offset + done));

		if (got == 0)
			break;
		if (got < 0 && errno != EINTR)
			return -errno;
		done += got > 0 ? (size_t)got : 0;
	}
	return (ssize_t)done;
}

static struct iovec
vector_of(struct slice bytes)
{
	return (struct iovec){(void *)(uintptr_t)bytes.ptr, bytes.len};
}

static int
write_segment(struct journal_disk *d, int fd, struct slice head, struct slice body, uint64_t offset)
{
	(void)d;
	while (head.len + body.len > 0) {
		const struct iovec parts[] = {vector_of(head), vector_of(body)};
		const ssize_t result = pwritev(fd, parts, 2, (off_t)offset);
		const size_t n = result > 0 ? (size_t)result : 0;

		if (result == 0 || (result < 0 && errno != EINTR))
			return result == 0 ? -EIO : -errno;
		if (n > head.len)
			slice_advance(&body, n - head.len);
		slice_advance(&head, n < head.len ? n : head.len);
		offset += n;
	}
	return 0;
}

static int
sync_segment(struct journal_disk *d, int fd)
{
	(void)d;
	return result_of(fdatasync(fd));
}

/* Cached pages count against a container's memory limit. */
static void
forget_segment(struct journal_disk *d, int fd, uint64_t size)
{
	(void)d;
	(void)posix_fadvise(fd, 0, (off_t)size, POSIX_FADV_DONTNEED);
}

static void
prefetch_segment(struct journal_disk *d, int fd, uint64_t offset, size_t n)
{
	(void)d;
	(void)posix_fadvise(fd, (off_t)offset, (off_t)n, POSIX_FADV_WILLNEED);
}

static void
close_segment(struct journal_disk *d, int fd)
{
	(void)d;
	(void)close(fd);
}

static int
open_marker(struct journal_disk *d, int flags)
{
	struct real_disk *real = (struct real_disk *)d;

	if (real->marker < 0)
		real->marker = openat(real->directory, MARKER_NAME,
		    real->access | O_NOFOLLOW | O_CLOEXEC | flags, 0600);
	return result_of(real->marker);
}

static ssize_t
read_marker(struct journal_disk *d, char *to, size_t n)
{
	const int fd = open_marker(d, 0);

	return fd < 0 ? fd : journal_disk_read(d, fd, to, n, 0);
}

static int
set_marker(struct journal_disk *d, bool exists)
{
	const int result =
	    exists ? open_marker(d, O_CREAT) : result_of(unlinkat(directory_of(d), MARKER_NAME, 0));

	return result < 0 ? result : sync_directory(d);
}

static int
write_marker(struct journal_disk *d, struct slice bytes, bool syncs)
{
	const int fd = open_marker(d, 0);
	const int result = fd < 0 ? fd : write_segment(d, fd, bytes, SLICE_LITERAL(""), 0);

	return result == 0 && syncs ? sync_segment(d, fd) : result;
}

static uint64_t
read_monotonic(struct journal_disk *d)
{
	(void)d;
	return monotonic_us();
}

static uint32_t
read_wall(struct journal_disk *d)
{
	(void)d;
	return (uint32_t)(clock_read_ns(CLOCK_REALTIME) / 1000000000u);
}

static const struct journal_disk real_calls = {
    .list = list_segments,
    .open = open_segment,
    .create = create_segment,
    .remove = remove_segment,
    .sync_directory = sync_directory,
    .allocate = allocate_segment,
    .shrink = shrink_segment,
    .read = journal_disk_read,
    .write = write_segment,
    .sync = sync_segment,
    .forget = forget_segment,
    .close = close_segment,
    .now_us = read_monotonic,
    .wall = read_wall,
    .prefetch = prefetch_segment,
    .read_marker = read_marker,
    .set_marker = set_marker,
    .write_marker = write_marker,
    .list_retained = list_retained,
    .stat_retained = stat_retained,
    .retain = retain_segment,
    .remove_retained = remove_retained,
    .space = read_space,
};

/* A new directory survives a power loss only if its parent is synced. */
static int
open_directory(const char *path)
{
	const bool created = mkdir(path, 0700) == 0;
	const int why_not = errno;
	const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int error;

	if (fd < 0)
		return errno == ENOENT && !created ? -why_not : -errno;
	if (created)
		try_sync_directory(fd, "..");
	if (access(path, R_OK | W_OK | X_OK) == 0 && flock(fd, LOCK_EX | LOCK_NB) == 0)
		return fd;
	error = errno;
	(void)close(fd);
	return -error;
}

static int
disk_new(struct journal_disk **out, int fd, int mode, uint64_t end)
{
	struct real_disk *d;

	if (fd < 0)
		return fd;
	if ((d = malloc(sizeof(*d))) == NULL) {
		(void)close(fd);
		return -ENOMEM;
	}
	*d = (struct real_disk){real_calls, fd, mode, end, -1, false};
	*out = &d->calls;
	return 0;
}

int
journal_disk_new(struct journal_disk **out, const char *path)
{
	return disk_new(out, open_directory(path), O_RDWR, UINT64_MAX);
}

int
journal_disk_new_read_only(struct journal_disk **out, const char *path, uint64_t end)
{
	const int fd = result_of(open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC));

	if (fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
		(void)close(fd);
		return -EWOULDBLOCK;
	}
	return disk_new(out, fd, O_RDONLY, end);
}

void
journal_disk_free(struct journal_disk **disk)
{
	if (*disk == NULL)
		return;
	if (((struct real_disk *)*disk)->marker >= 0)
		(void)close(((struct real_disk *)*disk)->marker);
	(void)close(directory_of(*disk));
	free(*disk);
	*disk = NULL;
}
