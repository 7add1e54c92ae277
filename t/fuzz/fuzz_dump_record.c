/* t/fuzz/fuzz_dump_record.c: any bytes as the file dump-record, also with a valid checksum. Whatever
 * it said, a start and a save replace it with a record that knows the saved dump. */
#include <endian.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/assert.h"
#include "base/slice.h"
#include "server/journal/dump_record.h"

#define PRESENT_OFFSET 8u
#define NEXT_OFFSET    32u
#define CHECK_OFFSET   88u
#define DUMP           "REDIS0009"

/* The bits of the first byte of the input. */
enum { HAS_JOURNAL = 1, HAS_DUMP = 2, IS_PRESENT = 4, IS_NEXT = 8 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static char directory[] = "/tmp/ringcache-fuzz-XXXXXX", dump_path[PATH_MAX], record_path[PATH_MAX];

static void
remove_files(void)
{
	(void)unlink(dump_path);
	(void)unlink(record_path);
	(void)rmdir(directory);
}

static void
make_directory(void)
{
	ASSERT(mkdtemp(directory) != NULL && atexit(remove_files) == 0);
	(void)snprintf(dump_path, sizeof(dump_path), "%s/dump.rdb", directory);
	(void)snprintf(record_path, sizeof(record_path), "%s/" DUMP_RECORD_NAME, directory);
}

static void
put_file(const char *path, const void *bytes, size_t size)
{
	const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	ASSERT(fd >= 0 && write(fd, bytes, size) == (ssize_t)size);
	ASSERT(ftruncate(fd, (off_t)size) == 0 && close(fd) == 0);
}

static struct dump_finding
examine(bool has_journal)
{
	struct dump_record *r = dump_record_new(directory, dump_path, has_journal);
	struct dump_finding found;

	ASSERT(r != NULL);
	found = dump_record_examine(r);
	dump_record_free(&r);
	ASSERT(found.change != DUMP_UNREADABLE);
	ASSERT((found.change == DUMP_DOUBTFUL) == (found.reason != NULL));
	ASSERT((found.change <= DUMP_DELETED) == (access(dump_path, F_OK) != 0));
	return found;
}

/* Without a journal, because its watcher would take most of the time. */
static void
save(void)
{
	struct dump_record *r = dump_record_new(directory, dump_path, false);
	struct dump_finding found;
	int fd;

	ASSERT(r != NULL);
	(void)dump_record_examine(r);
	ASSERT(dump_record_start(r) == 0);
	(void)dump_record_is_foreign(r);
	put_file(dump_path, "saved", 5);
	fd = open(dump_path, O_RDONLY | O_CLOEXEC);
	ASSERT(fd >= 0 && dump_record_prepare(r, fd) == 0 && close(fd) == 0);
	dump_record_commit(r);
	ASSERT(!dump_record_is_foreign(r));
	dump_record_free(&r);
	found = examine(false);
	ASSERT(found.change == DUMP_DOUBTFUL || (found.change == DUMP_SAME && found.is_own));
}

static void
put_digest(char *to)
{
	const XXH128_hash_t hash = XXH3_128bits(DUMP, strlen(DUMP));
	const uint64_t words[] = {htole64(strlen(DUMP)), htole64(hash.low64), htole64(hash.high64)};

	memcpy(to, words, sizeof(words));
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char bytes[CHECK_OFFSET + 8] = "RCDUMP01";
	const unsigned mode = size > 0 ? data[0] : 0;
	enum dump_change change;
	uint64_t check;

	if (dump_path[0] == '\0')
		make_directory();
	(void)unlink(dump_path);
	if (mode & HAS_DUMP)
		put_file(dump_path, DUMP, strlen(DUMP));
	put_file(record_path, data, size);
	(void)examine(mode & HAS_JOURNAL);

	if (size > 0)
		memcpy(
		    bytes + PRESENT_OFFSET, data + 1, MIN(size - 1, CHECK_OFFSET - PRESENT_OFFSET));
	if (mode & IS_PRESENT)
		put_digest(bytes + PRESENT_OFFSET);
	if (mode & IS_NEXT)
		put_digest(bytes + NEXT_OFFSET);
	check = htole64(XXH3_64bits(bytes, CHECK_OFFSET));
	memcpy(bytes + CHECK_OFFSET, &check, sizeof(check));
	bytes[size % sizeof(bytes)] ^= 1;
	put_file(record_path, bytes, sizeof(bytes));
	ASSERT(examine(false).change == (mode & HAS_DUMP ? DUMP_UNRECORDED : DUMP_ABSENT));

	bytes[size % sizeof(bytes)] ^= 1;
	put_file(record_path, bytes, sizeof(bytes));
	change = examine(mode & HAS_JOURNAL).change;
	ASSERT(change != DUMP_UNRECORDED);
	ASSERT(!(mode & (IS_PRESENT | IS_NEXT)) || change != DUMP_REPLACED);
	save();
	return 0;
}
