/* ringctl/follow/backlog.c: see backlog.h. */
#include "ringctl/follow/backlog.h"

#include <errno.h>
#include <pthread.h>
#include <unistd.h>

#include "ringctl/buffer.h"
#include "ringctl/upstream/spool.h"

#define KEPT_BYTES (1u << 20) /* of the file, when it is empty */

struct backlog {
	int fd;
	uint64_t limit;

	pthread_mutex_t lock; /* guards the file and the rest */
	pthread_cond_t filled;
	uint64_t head, tail; /* bytes taken and put since the ring was last empty */
};

_Noreturn static void
fail(int error)
{
	die(STATUS_REFUSED,
	    "cannot keep the source's stream in %s: %s; set TMPDIR to another directory, or lower "
	    "--spool",
	    spool_directory(), strerror(error));
}

struct backlog *
backlog_new(uint64_t limit)
{
	struct backlog *b = allocated(calloc(1, sizeof(*b)));

	ASSERT(limit >= BACKLOG_LIMIT_MIN);
	if ((b->fd = spool_open_file()) < 0)
		fail(errno);
	b->limit = limit;
	(void)pthread_mutex_init(&b->lock, NULL);
	(void)pthread_cond_init(&b->filled, NULL);
	return b;
}

void
backlog_free(struct backlog **b)
{
	(void)close((*b)->fd);
	(void)pthread_cond_destroy(&(*b)->filled);
	(void)pthread_mutex_destroy(&(*b)->lock);
	free(*b);
	*b = NULL;
}

/* How many of LEN bytes lie between POSITION and the end of the file. */
static size_t
before_wrap(const struct backlog *b, uint64_t position, size_t len)
{
	const uint64_t room = b->limit - position % b->limit;

	return len < room ? len : (size_t)room;
}

static void
write_tail(struct backlog *b, struct slice bytes)
{
	while (bytes.len > 0) {
		const ssize_t n = pwrite(b->fd, bytes.ptr, before_wrap(b, b->tail, bytes.len),
		    (off_t)(b->tail % b->limit));

		if (n <= 0)
			fail(n < 0 ? errno : ENOSPC);
		slice_advance(&bytes, (size_t)n);
		b->tail += (size_t)n;
	}
}

static void
read_head(struct backlog *b, void *to, size_t len)
{
	for (size_t done = 0; done < len;) {
		const ssize_t n = pread(b->fd, (char *)to + done,
		    before_wrap(b, b->head, len - done), (off_t)(b->head % b->limit));

		if (n <= 0)
			fail(n < 0 ? errno : EIO);
		done += (size_t)n;
		b->head += (size_t)n;
	}
	ASSERT(b->head <= b->tail);
}

static void
make_empty(struct backlog *b)
{
	if (b->tail > KEPT_BYTES && ftruncate(b->fd, KEPT_BYTES) != 0)
		fail(errno);
	b->head = b->tail = 0;
}

bool
backlog_put(struct backlog *b, const struct chunk *chunk, const char *bytes)
{
	const uint64_t room = chunk->kind == CHUNK_SNAPSHOT ? b->limit / 2 : b->limit;
	bool fits;

	(void)pthread_mutex_lock(&b->lock);
	if (chunk->kind == CHUNK_RESTART)
		make_empty(b);
	if ((fits = b->tail - b->head + sizeof(*chunk) + chunk->len <= room)) {
		write_tail(b, slice_of((const char *)chunk, sizeof(*chunk)));
		write_tail(b, slice_of(bytes, chunk->len));
		(void)pthread_cond_signal(&b->filled);
	}
	(void)pthread_mutex_unlock(&b->lock);
	return fits;
}

bool
backlog_take(struct backlog *b, unsigned wait_ms, struct chunk *chunk, struct buffer *to)
{
	const uint64_t due = monotonic_ms() + wait_ms;
	const struct timespec until = {(time_t)(due / 1000), (long)(due % 1000) * 1000000};
	bool found;

	(void)pthread_mutex_lock(&b->lock);
	while (b->head == b->tail &&
	    pthread_cond_clockwait(&b->filled, &b->lock, CLOCK_MONOTONIC, &until) == 0)
		continue;
	if ((found = b->head < b->tail)) {
		read_head(b, chunk, sizeof(*chunk));
		if (chunk->len > 0)
			read_head(b, allocated(buffer_extend(to, chunk->len)), chunk->len);
		if (b->head == b->tail)
			make_empty(b);
	}
	(void)pthread_mutex_unlock(&b->lock);
	return found;
}

bool
backlog_is_empty(struct backlog *b)
{
	bool is_empty;

	(void)pthread_mutex_lock(&b->lock);
	is_empty = b->head == b->tail;
	(void)pthread_mutex_unlock(&b->lock);
	return is_empty;
}
