/* server/resp/dump/scratch.c: see scratch.h. Writers fill one buffer while the thread writes the
 * other. */
#include "server/resp/dump/scratch.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>

#include "base/atomics.h"
#include "base/lock.h"
#include "base/monotonic.h"
#include "base/replace_file.h"
#include "server/journal/bell.h"
#include "server/journal/disk.h"

#define BLOCK_BYTES ((size_t)64 << 10) /* wake the thread */
#define TICK_US     10000u
#define REST_NS     100000
#define PATIENCE_MS 1000u

struct scratch {
	struct lock lock;
	struct buffer fresh GUARDED_BY(lock);
	uint64_t added GUARDED_BY(lock), written GUARDED_BY(lock);
	int error GUARDED_BY(lock);

	uint64_t released; /* atomic */
	bool is_over;      /* atomic */
	struct bell bell;
	pthread_t thread;
	struct dump_file file; /* the thread's, but for its constant fields */
	uint64_t cached;       /* the owner's: bytes that its reads have brought into the cache */
};

static void
rest(void)
{
	(void)nanosleep(&(struct timespec){.tv_nsec = REST_NS}, NULL);
}

static void
write_fresh(struct scratch *s, struct buffer *spare)
{
	struct buffer records;
	int error;

	lock_take(&s->lock);
	records = s->fresh;
	s->fresh = *spare;
	error = s->error;
	lock_release(&s->lock);
	if (error == 0 && records.len > 0)
		error = dump_file_append(&s->file, buffer_bytes(&records));
	if (records.len > 4 * BLOCK_BYTES)
		buffer_fini(&records);
	records.len = 0;
	*spare = records;
	lock_take(&s->lock);
	if (error == 0)
		s->written = s->file.size;
	else
		s->error = error;
	lock_release(&s->lock);
}

static void *
scratch_main(void *scratch)
{
	struct scratch *s = scratch;
	struct buffer spare = {0};
	uint64_t discarded = 0;

	(void)pthread_setname_np(pthread_self(), "dump-scratch");
	while (!load_relaxed(&s->is_over)) {
		const uint64_t released = load_acquire(&s->released);

		if (released >= discarded + 2 * BLOCK_BYTES)
			dump_file_discard(&s->file, discarded = released);
		write_fresh(s, &spare);
		bell_wait(&s->bell, TICK_US);
	}
	buffer_fini(&spare);
	return NULL;
}

struct scratch *
scratch_new(const char *directory, const struct dump_budget *budget)
{
	const int fd = open_unnamed_file(directory);
	struct scratch *s;
	int error = ENOMEM;

	if (fd < 0)
		return NULL;
	if ((s = calloc(1, sizeof(*s))) != NULL) {
		lock_init(&s->lock, LOCK_SPILL);
		dump_file_init(&s->file, fd, budget);
		if ((error = pthread_create(&s->thread, NULL, scratch_main, s)) == 0)
			return s;
		lock_fini(&s->lock);
	}
	free(s);
	(void)close(fd);
	errno = error;
	return NULL;
}

void
scratch_free(struct scratch **scratch) NO_LOCK_ANALYSIS
{
	struct scratch *s = *scratch;

	if (s == NULL)
		return;
	store_relaxed(&s->is_over, true);
	bell_ring(&s->bell);
	(void)pthread_join(s->thread, NULL);
	(void)close(s->file.fd);
	buffer_fini(&s->fresh);
	lock_fini(&s->lock);
	free(s);
	*scratch = NULL;
}

/* Waits until at most BYTES are in memory. The patience starts over whenever the disk gets on. */
static void
wait_for_disk(struct scratch *s, uint64_t bytes) REQUIRES(s->lock)
{
	uint64_t deadline = 0, written = 0;

	while (s->error == 0 && s->added - s->written > bytes) {
		if (deadline == 0 || s->written != written)
			deadline = monotonic_ms() + PATIENCE_MS;
		else if (monotonic_ms() > deadline)
			s->error = DUMP_TOO_SLOW;
		written = s->written;
		lock_release(&s->lock);
		bell_ring(&s->bell);
		rest();
		lock_take(&s->lock);
	}
}

/* A large record is alone in memory, and is not copied. */
bool
scratch_add(struct scratch *s, struct buffer *record)
{
	const uint64_t room = s->file.budget->window / 4 * 3, len = record->len;
	const bool is_large = len > room / 2;
	bool is_added, has_block;

	lock_take(&s->lock);
	wait_for_disk(s, is_large ? 0 : room - len);
	if (s->error == 0 && is_large) {
		const struct buffer empty = s->fresh;

		s->fresh = *record;
		*record = empty;
	} else if (s->error == 0) {
		buffer_append(&s->fresh, buffer_bytes(record));
	}
	if (s->fresh.failed)
		s->error = ENOMEM;
	s->added += len;
	if (is_large)
		wait_for_disk(s, room / 2);
	is_added = s->error == 0;
	has_block = s->fresh.len >= BLOCK_BYTES;
	lock_release(&s->lock);
	if (has_block)
		bell_ring(&s->bell);
	buffer_fini(record);
	return is_added;
}

int
scratch_size(struct scratch *s, bool is_complete, uint64_t *size)
{
	int error;

	lock_take(&s->lock);
	while (is_complete && s->error == 0 && s->written < s->added) {
		lock_release(&s->lock);
		bell_ring(&s->bell);
		rest();
		lock_take(&s->lock);
	}
	*size = s->written;
	error = s->error;
	lock_release(&s->lock);
	return error;
}

int
scratch_read(struct scratch *s, uint64_t offset, size_t len, struct buffer *to)
{
	ssize_t n;

	to->len = 0;
	if (len == 0)
		return 0;
	if (buffer_extend(to, len) == NULL)
		return ENOMEM;
	if ((s->cached += len) >= s->file.budget->window) {
		(void)posix_fadvise(s->file.fd, 0, 0, POSIX_FADV_DONTNEED);
		s->cached = 0;
	}
	if ((n = journal_disk_read(NULL, s->file.fd, to->data, len, offset)) < 0)
		return (int)-n;
	return (size_t)n == len ? 0 : EIO;
}

/* The release keeps the reads before the thread's discard. */
void
scratch_release(struct scratch *s, uint64_t end)
{
	store_release(&s->released, end);
}
