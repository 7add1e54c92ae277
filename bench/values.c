/* bench/values.c: see values.h. */
#include "bench/values.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"

static bool
map_file(struct values *v, int fd, const char **why)
{
	struct stat status;
	void *map;

	*why = "expected a regular file with at least one value";
	if (fstat(fd, &status) != 0 || !S_ISREG(status.st_mode) || status.st_size == 0)
		return false;
	map = mmap(NULL, (size_t)status.st_size, PROT_READ, MAP_PRIVATE | MAP_POPULATE, fd, 0);
	if (map == MAP_FAILED) {
		*why = strerror(errno);
		return false;
	}
	v->map = map;
	v->map_size = (size_t)status.st_size;
	return true;
}

/* Returns the number of records, or 0 if the last is incomplete. Fills in ALL unless it is NULL. */
static size_t
split_records(struct slice file, struct slice *all)
{
	size_t count = 0;

	for (size_t at = 0; at < file.len; count++) {
		uint32_t size;

		if (file.len - at < sizeof(size))
			return 0;
		memcpy(&size, file.ptr + at, sizeof(size));
		size = le32toh(size);
		at += sizeof(size);
		if (file.len - at < size)
			return 0;
		if (all != NULL)
			all[count] = slice_of(file.ptr + at, size);
		at += size;
	}
	return count;
}

bool
values_init(struct values *v, const char *path, const char **why)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	bool is_mapped;

	*v = (struct values){0};
	if (fd < 0) {
		*why = strerror(errno);
		return false;
	}
	is_mapped = map_file(v, fd, why);
	(void)close(fd);
	if (!is_mapped)
		return false;
	*why =
	    "the last record is incomplete; expected a 4-byte little-endian length before each value";
	v->count = split_records(slice_of(v->map, v->map_size), NULL);
	if (v->count == 0)
		return false;
	v->all = calloc(v->count, sizeof(*v->all));
	ASSERT(v->all != NULL);
	(void)split_records(slice_of(v->map, v->map_size), v->all);
	return true;
}

void
values_fini(struct values *v)
{
	free(v->all);
	if (v->map != NULL)
		(void)munmap(v->map, v->map_size);
}
