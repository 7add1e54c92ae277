/* ringctl/import/at_start.c: see at_start.h. */
#include "ringctl/import/at_start.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/large_buffers.h"
#include "base/number.h"
#include "ringctl/ringctl.h"
#include "ringctl/upstream/spool.h"

#define DROP_BYTES  ((uint64_t)1 << 20)
#define SMALL_BYTES ((size_t)1 << 20) /* a buffer or table that any server has room for */
#define SHARE       32u               /* or this part of the server's memory */

static struct at_start server;

/* A huge key lies in unlinked files, whose pages the kernel can write out. Without room on the disk,
 * it lies in memory. */
static char *
map_buffer(size_t capacity)
{
	const int fd = spool_open_file();
	const bool has_file = fd >= 0 && fallocate(fd, 0, 0, (off_t)capacity) == 0;
	char *data = mmap(NULL, capacity, PROT_READ | PROT_WRITE,
	    has_file ? MAP_SHARED : MAP_PRIVATE | MAP_ANONYMOUS, has_file ? fd : -1, 0);

	if (fd >= 0)
		(void)close(fd);
	return data != MAP_FAILED ? data : NULL;
}

static void
unmap_buffer(char *data, size_t capacity)
{
	(void)munmap(data, capacity);
}

static size_t
share(void)
{
	return MAX(SMALL_BYTES, server.memory_limit / SHARE);
}

static void
map_spared_keys(struct spared_keys *s)
{
	const off_t size = lseek(SPARED_KEYS_FD, 0, SEEK_END);

	s->size = size > 0 ? (size_t)size : 0;
	s->counts = mmap(NULL, s->size, PROT_READ | PROT_WRITE, MAP_SHARED, SPARED_KEYS_FD, 0);
	if (s->counts == MAP_FAILED)
		die(STATUS_REFUSED, "cannot map the server's table of keys: %s", strerror(errno));
}

void
at_start_begin(bool is_log)
{
	const char *text = getenv("RINGCTL_SERVER_MEMORY");
	struct slice rest = slice_of_string(text != NULL ? text : "");
	const struct slice eviction = slice_take_until(&rest, ' ');

	if (!number_parse_u64(rest, &server.memory_limit) || server.memory_limit == 0)
		die(STATUS_USAGE, "--at-start is only for a ringcached of the same release");
	if (slice_is(eviction, "any"))
		server.eviction = EVICTS_ANY;
	else if (slice_is(eviction, "expiring"))
		server.eviction = EVICTS_EXPIRING;
	if (is_log && server.eviction == EVICTS_EXPIRING)
		map_spared_keys(&server.spared);
	large_buffers_use((struct large_buffers){share(), map_buffer, unmap_buffer});
}

const struct at_start *
at_start(void)
{
	return server.memory_limit != 0 ? &server : NULL;
}

size_t
at_start_fit(size_t bytes)
{
	while (at_start() != NULL && bytes > share())
		bytes /= 2;
	return bytes;
}

void
at_start_drop_pages(int fd, uint64_t offset, size_t n)
{
	if (at_start() != NULL && (n == 0 || offset % DROP_BYTES < n))
		(void)posix_fadvise(fd, 0, (off_t)offset, POSIX_FADV_DONTNEED);
}
