/* server/journal/manifest.c: see manifest.h. The file is overwritten in place, which needs no space,
 * and lies in one sector.
 *
 *	 0     8    16     20        24      28        32             36    40      48      56
 *	 +-----+----+------+---------+-------+---------+--------------+-----+-------+-------+---------+
 *	 |magic| id | last | stopped | first | highest | separated_at | tag | check | files | padding |
 *	 +-----+----+------+---------+-------+---------+--------------+-----+-------+-------+---------+
 *
 * FILES has a byte for each side file. It lies outside the checksum, so that the threads that save
 * those files need no lock against the syncer. */
#include "server/journal/manifest.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/log.h"
#include "base/replace_file.h"
#include "server/journal/impl.h"

#define MAGIC       "RCMANI01"
#define PADDING_MAX 256u
#define ID_PATTERN  "-????????????????"

/* Little endian. */
struct manifest_bytes {
	char magic[8];
	uint64_t id;
	uint32_t last, stopped, first, highest, separated_at, tag;
	uint64_t check;
	uint8_t files[8];
};
_Static_assert(sizeof(struct manifest_bytes) == 56, "files have this layout");
_Static_assert(SIDE_FILES <= 8, "each kind has a byte");

#define FILES_OFFSET offsetof(struct manifest_bytes, files)

enum side_file
manifest_kind_of(const char *name)
{
	static const char *const patterns[SIDE_FILES] = {[SIDE_MARKER] = MARKER_NAME,
	    [SIDE_FUNCTIONS] = "functions",
	    [SIDE_POOLS] = "pools" ID_PATTERN,
	    [SIDE_SETTINGS] = "settings" ID_PATTERN,
	    [SIDE_USERS] = "users" ID_PATTERN};
	enum side_file kind = 0;

	while (kind < SIDE_FILES && fnmatch(patterns[kind], name, 0) != 0)
		kind++;
	return kind;
}

/* ---------------------------------------------------------------- reading */

static uint64_t
check_of(const struct manifest_bytes *b)
{
	return htole64(XXH3_64bits(b, offsetof(struct manifest_bytes, check)));
}

bool
manifest_decode(struct manifest *m, struct slice bytes)
{
	struct manifest_bytes b;

	if (bytes.len < sizeof(b))
		return false;
	memcpy(&b, bytes.ptr, sizeof(b));
	if (memcmp(b.magic, MAGIC, sizeof(b.magic)) != 0 || b.check != check_of(&b))
		return false;
	*m = (struct manifest){.id = le64toh(b.id),
	    .last = le32toh(b.last),
	    .is_stopped = b.stopped != 0,
	    .separated_at = le32toh(b.separated_at),
	    .tag = le32toh(b.tag),
	    .first = le32toh(b.first),
	    .highest = le32toh(b.highest)};
	for (unsigned kind = 0; kind < SIDE_FILES; kind++)
		if (b.files[kind] != 0)
			m->files |= 1u << kind;
	return m->last <= SEGMENT_NUMBER_MAX && m->highest <= SEGMENT_NUMBER_MAX;
}

static int
open_file(int directory, const char *path, int flags)
{
	return openat(directory, path, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
}

int
manifest_read(struct manifest *m, int directory)
{
	const int fd = open_file(directory, MANIFEST_NAME, O_RDONLY);
	char bytes[sizeof(struct manifest_bytes)];
	ssize_t n;

	if (fd < 0)
		return errno;
	n = journal_disk_read(NULL, fd, bytes, sizeof(bytes), 0);
	(void)close(fd);
	return n > 0 && manifest_decode(m, slice_of(bytes, (size_t)n)) ? 0 : ENOENT;
}

/* ---------------------------------------------------------------- writing */

static bool
put(int fd, const void *bytes, size_t n, size_t offset)
{
	errno = ENOSPC;
	return pwrite(fd, bytes, n, (off_t)offset) == (ssize_t)n;
}

/* rsync skips a file that has the same size and was written in the same second. */
static off_t
size_for(const struct manifest *m)
{
	return (off_t)(sizeof(struct manifest_bytes) + (2 * m->last + m->is_stopped) % PADDING_MAX);
}

/* Unless CLEARS, the file keeps the side files that it has. */
static int
store(const struct manifest *m, int directory, bool clears)
{
	const int fd = open_file(directory, MANIFEST_NAME, O_WRONLY | O_CREAT);
	struct manifest_bytes b = {.id = htole64(m->id),
	    .last = htole32(m->last),
	    .first = htole32(m->first),
	    .highest = htole32(m->highest),
	    .stopped = htole32(m->is_stopped),
	    .separated_at = htole32(m->separated_at),
	    .tag = htole32(m->tag)};
	bool good = true;
	int error;

	if (fd < 0)
		return errno;
	memcpy(b.magic, MAGIC, sizeof(b.magic));
	b.check = check_of(&b);
	for (unsigned kind = 0; kind < SIDE_FILES; kind++) {
		b.files[kind] = m->files >> kind & 1;
		if (good && !clears && b.files[kind] != 0)
			good = put(fd, &b.files[kind], 1, FILES_OFFSET + kind);
	}
	good = good && put(fd, &b, clears ? sizeof(b) : FILES_OFFSET, 0) &&
	    ftruncate(fd, size_for(m)) == 0 && fdatasync(fd) == 0;
	error = good ? 0 : errno;
	(void)close(fd);
	return error;
}

int
manifest_write(const struct manifest *m, int directory)
{
	const int error = store(m, directory, true);

	if (error != 0)
		return error;
	return fsync(directory) == 0 || errno == EINVAL ? 0 : errno;
}

/* After a failure, the next manifest_cover finds the file. */
static void
enter_side_file(const char *path)
{
	const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;
	const enum side_file kind = manifest_kind_of(name);
	char manifest[PATH_MAX], is_entered = 0;
	int fd;

	(void)snprintf(manifest, sizeof(manifest), "%.*s" MANIFEST_NAME, (int)(name - path), path);
	if (kind == SIDE_FILES || (fd = open_file(AT_FDCWD, manifest, O_RDWR)) < 0)
		return;
	if (journal_disk_read(NULL, fd, &is_entered, 1, FILES_OFFSET + kind) == 1 &&
	    is_entered == 0 && put(fd, "\1", 1, FILES_OFFSET + kind))
		(void)fdatasync(fd);
	(void)close(fd);
}

int
manifest_replace_file(const char *path, struct slice bytes)
{
	enter_side_file(path);
	return replace_file(path, bytes);
}

/* ---------------------------------------------------------------- the syncer */

static unsigned
find_side_files(int directory)
{
	DIR *dir = journal_disk_open_directory(directory, ".");
	unsigned files = 0;

	if (dir == NULL)
		return SIDE_FILES_ALL;
	for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)
		files |= 1u << manifest_kind_of(entry->d_name);
	(void)closedir(dir);
	return files & SIDE_FILES_ALL;
}

/* An archive that is unpacked under a running server must count at the next start. */
static bool
was_put_back(struct journal *j, int directory)
{
	struct manifest_keeper *k = &j->manifest;
	struct manifest m = {0};

	if (k->was_put_back || k->covered == 0 || manifest_read(&m, directory) != 0)
		return k->was_put_back;
	k->was_put_back = m.id != j->id || m.last < k->covered || m.is_stopped;
	if (k->was_put_back)
		log_warn("journal: files in %s were replaced while this server was running; "
			 "stop it, put the files back again, and start it",
		    j->options.directory);
	return k->was_put_back;
}

/* Nothing saves a side file before journal_start, so only then may one leave the manifest. The caller
 * syncs the directory. */
static void
update(struct journal *j, uint32_t last, bool is_stopped)
{
	const int directory = journal_disk_descriptor(j->own_disk);
	const struct manifest m = {.id = j->id,
	    .last = last,
	    .is_stopped = is_stopped,
	    .files = find_side_files(directory)};
	const bool clears = j->settling && j->manifest.covered == 0;
	const int error = was_put_back(j, directory) ? 0 : store(&m, directory, clears);

	if (error == 0)
		store_relaxed(&j->manifest.covered, last);
	else if (!j->manifest.has_warned)
		log_warn("journal: cannot write %s/" MANIFEST_NAME
			 ": %s; unpack an archive only into an empty directory",
		    j->options.directory, strerror(error));
	j->manifest.has_warned = error != 0;
}

/* A stop deletes the spare segment, which an archive of that run has as an empty file. Unpacking it
 * would empty a later segment of the same number. */
void
manifest_resume(struct journal *j)
{
	struct manifest m = {0};

	if (j->own_disk != NULL && manifest_read(&m, journal_disk_descriptor(j->own_disk)) == 0 &&
	    (m.id == j->id || m.id == 0))
		j->syncer.next_number = MAX(j->syncer.next_number, m.last + (m.is_stopped ? 2 : 1));
}

void
manifest_cover(struct journal *j, uint32_t number)
{
	if (j->own_disk != NULL && number > j->manifest.covered)
		update(j, number, false);
}

void
manifest_stop(struct journal *j)
{
	if (j->own_disk != NULL && j->syncer.count > 0)
		update(j, j->syncer.segments[j->syncer.count - 1].number, true);
}
