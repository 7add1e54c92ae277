/* server/flash/writer.c: the write buffer, and the threads that write and sync it.
 *
 * The buffer is a ring too, and has the bytes from WRITTEN to HEAD. A value may wrap around the end of
 * the buffer, but never around the end of the file. Only whole blocks are written, and each only once.
 *
 * For a large value the buffer *stretches*: its bytes move to a larger ring, whose pages are released
 * as soon as they are written. The writer moves them back when few are left.
 */
#include <errno.h>
#include <sys/mman.h>
#include <sys/param.h>

#include "base/monotonic.h"
#include "server/flash/impl.h"

#define WRITE_MAX   ((size_t)1 << 20)
#define LARGE_PART  4u    /* of the buffer: a larger value stretches it */
#define STRETCH_MS  1000u /* at least, because an expected value has yet to displace others */
#define FLUSH_MS    250u  /* a value waits so long for others that complete its write */
#define SYNC_US     1000000u
#define RETRY_MS    10000u
#define IDLE_US     100000u
#define LIMIT_PARTS (2 * FLASH_ZONES) /* of the file: what a crash can make the ring skip */

static bool write_some(struct flash_file *f, bool flushes);

/* ---------------------------------------------------------------- the buffer */

static bool
map_ring(struct write_ring *ring, size_t size)
{
	void *bytes = mmap(
	    NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	ASSERT(size % FLASH_BLOCK == 0);
	*ring = (struct write_ring){bytes != MAP_FAILED ? bytes : NULL, size};
	return ring->bytes != NULL;
}

bool
writer_init(struct flash_file *f, size_t buffer_size)
{
	f->head = f->written = f->synced = f->calm = f->buffered_from = f->first;
	if (!map_ring(&f->buffer, buffer_size))
		return false;
	/* A write then pins few pages. */
	(void)madvise(f->buffer.bytes, f->buffer.size, MADV_HUGEPAGE);
	f->ring = f->buffer;
	return true;
}

void
writer_fini(struct flash_file *f)
{
	if (f->stretch != 0)
		(void)munmap(f->ring.bytes, f->ring.size);
	if (f->buffer.bytes != NULL)
		(void)munmap(f->buffer.bytes, f->buffer.size);
}

/* Copies the bytes from FROM to END out of RING. */
static void
copy_out(const struct write_ring *ring, uint64_t from, uint64_t end, char *to)
{
	const size_t at = from % ring->size, first = MIN(end - from, ring->size - at);

	ASSERT(from <= end && end - from <= ring->size);
	memcpy(mempcpy(to, ring->bytes + at, first), ring->bytes, end - from - first);
}

static void
switch_ring(struct flash_file *f, struct write_ring to) REQUIRES(f->lock)
{
	const uint64_t from = load_relaxed(&f->written);
	const size_t at = from % to.size, first = MIN(f->head - from, to.size - at);

	copy_out(&f->ring, from, from + first, to.bytes + at);
	copy_out(&f->ring, from + first, f->head, to.bytes);
	f->ring = to;
	f->buffered_from = from;
}

/* A value may have to skip nearly its own size at the end of the file. The margin keeps
 * new bytes out of the pages that the writer is releasing. */
static void
stretch(struct flash_file *f, size_t size) REQUIRES(f->lock)
{
	const size_t most = roundup(2 * (size_t)f->value_max, FLASH_BLOCK);
	struct write_ring larger;

	if (f->stretch == 0) {
		if (!map_ring(&larger, f->buffer.size + most + 2 * WRITE_MAX))
			return;
		switch_ring(f, larger);
	}
	store_relaxed(&f->stretch, MAX(f->stretch, roundup(2 * size, FLASH_BLOCK)));
	f->stretched_ms = monotonic_ms();
}

void
flash_expect_value(struct flash *f, size_t size)
{
	for (unsigned i = 0; i < f->file_count; i++) {
		struct flash_file *file = f->files[i];

		if (size <= file->buffer.size / LARGE_PART || file_is_unusable(file))
			continue;
		lock_take(&file->lock);
		stretch(file, MIN(size, file->value_max));
		lock_release(&file->lock);
	}
}

/* The writer calls this between two writes. */
static void
unstretch(struct flash_file *f, uint64_t now)
{
	struct write_ring larger = {0};

	lock_take(&f->lock);
	if (file_buffer_used(f) <= f->buffer.size / LARGE_PART &&
	    now >= f->stretched_ms + STRETCH_MS) {
		larger = f->ring;
		switch_ring(f, f->buffer);
		store_relaxed(&f->stretch, (size_t)0);
	}
	lock_release(&f->lock);
	if (larger.bytes != NULL)
		(void)munmap(larger.bytes, larger.size);
}

/* Advances HEAD by N bytes, if the buffer has room. */
static bool
take_room(struct flash_file *f, size_t n) REQUIRES(f->lock)
{
	while (file_buffer_used(f) + n > f->buffer.size + f->stretch)
		if (f->flash->has_threads || !write_some(f, false))
			return false;
	store_relaxed(&f->head, f->head + n);
	return true;
}

static void
note_size(struct flash_file *f, uint32_t size) REQUIRES(f->lock)
{
	if (size < f->largest && f->head < f->largest_at + f->capacity)
		return;
	store_relaxed(&f->largest, size);
	f->largest_at = f->head;
}

bool
writer_append(struct flash_file *f, const struct store_view *view, uint64_t *position)
{
	const size_t size = view->size;
	uint64_t to_end;
	bool has_room;

	if (load_relaxed(&f->failed_ms) != 0 || size > f->value_max)
		return false;
	lock_take(&f->lock);
	if (size > f->buffer.size / LARGE_PART)
		stretch(f, size);
	to_end = f->capacity - f->head % f->capacity;
	has_room = size <= to_end || take_room(f, (size_t)to_end);
	*position = f->head;
	if (has_room && (has_room = take_room(f, size))) {
		const size_t at = *position % f->ring.size, first = MIN(size, f->ring.size - at);

		store_view_read(f->flash->store, view, 0, f->ring.bytes + at, first);
		store_view_read(f->flash->store, view, first, f->ring.bytes, size - first);
		note_size(f, view->size);
	}
	lock_release(&f->lock);
	if (has_room && (*position + size) / WRITE_MAX != *position / WRITE_MAX)
		bell_ring(&f->writer_bell);
	return has_room;
}

uint64_t
writer_copy(struct flash_file *f, const struct flash_place *place, char *value)
{
	const uint64_t end = place->position + place->size;
	uint64_t from = end;

	if (end <= load_acquire(&f->written) &&
	    place->position + f->buffer.size < load_relaxed(&f->head))
		return end;
	lock_take(&f->lock);
	if (f->stretch == 0 && place->position >= f->buffered_from &&
	    place->position + f->buffer.size >= f->head)
		from = place->position;
	else if (end > load_relaxed(&f->written))
		from = MAX(load_relaxed(&f->written), place->position);
	/* A stub from a memory file can lie beyond the head of an older copy of the file. */
	if (end <= f->head)
		copy_out(&f->ring, from, end, value + (from - place->position));
	lock_release(&f->lock);
	return from;
}

/* ---------------------------------------------------------------- writing */

static bool
note_result(struct flash_file *f, int error)
{
	if (error != 0) {
		(void)add_relaxed(&f->flash->n.write_errors, 1);
		store_relaxed(&f->last_error, error);
		store_relaxed(&f->failed_ms, monotonic_ms());
	}
	return error == 0;
}

/* Keeps the header's limit above END. */
static bool
write_header(struct flash_file *f, uint64_t end)
{
	const uint64_t step = f->capacity / LIMIT_PARTS / FLASH_BLOCK * FLASH_BLOCK;
	const uint64_t limit = end > f->saved_limit ? end + step : f->saved_limit;

	return note_result(f, file_write_header(f, load_relaxed(&f->synced), limit));
}

/* Returns the head, below which all bytes are complete, and the RING that has them. With FLUSHES, the
 * head first fills its block. Without threads, the caller may hold the lock. */
static uint64_t
complete_head(struct flash_file *f, bool flushes, struct write_ring *ring) NO_LOCK_ANALYSIS
{
	uint64_t head;

	if (f->flash->has_threads)
		lock_take(&f->lock);
	head = flushes ? roundup(f->head, FLASH_BLOCK) : f->head;
	store_relaxed(&f->head, head);
	*ring = f->ring;
	if (f->flash->has_threads)
		lock_release(&f->lock);
	return head / FLASH_BLOCK * FLASH_BLOCK;
}

/* N more bytes from RING are on the disk. The lock keeps writer_copy out of the pages that are released.
 * Pages may be larger than blocks, so the last one can still have unwritten bytes. */
static void
advance_written(struct flash_file *f, const struct write_ring *ring, size_t n) NO_LOCK_ANALYSIS
{
	const size_t page = (size_t)sysconf(_SC_PAGESIZE), at = f->written % ring->size;

	if (f->flash->has_threads)
		lock_take(&f->lock);
	store_release(&f->written, f->written + n);
	if (f->flash->has_threads)
		lock_release(&f->lock);
	if (ring->bytes != f->buffer.bytes && (at + n) / page > at / page)
		(void)madvise(ring->bytes + at / page * page, ((at + n) / page - at / page) * page,
		    MADV_DONTNEED);
}

/* One write. False if there was nothing to write, or the write has failed. */
static bool
write_some(struct flash_file *f, bool flushes)
{
	const uint64_t from = load_relaxed(&f->written), offset = from % f->capacity;
	const uint64_t rate = f->flash->options.write_rate;
	struct write_ring ring;
	size_t n = (size_t)MIN(complete_head(f, flushes, &ring) - from, WRITE_MAX);
	const size_t at = from % ring.size;

	n = (size_t)MIN(MIN(n, ring.size - at), f->capacity - offset);
	if (n == 0 || (from + n > f->saved_limit && !write_header(f, from + n)) ||
	    !note_result(f, file_write(f, ring.bytes + at, n, FLASH_BLOCK + offset)))
		return false;
	(void)add_relaxed(&f->flash->n.written_bytes, n);
	if (rate != 0)
		f->paced_us = MAX(f->paced_us, monotonic_us() - IDLE_US) + n * 1000000 / rate;
	advance_written(f, &ring, n);
	if (file_buffer_used(f) <= f->buffer.size / 2)
		store_release(&f->calm, from + n);
	return true;
}

/* After a failure, the disk counts as failed until it has taken the header and the next write. */
static bool
recover(struct flash_file *f)
{
	const uint64_t failed = load_relaxed(&f->failed_ms);

	if (write_header(f, 0))
		(void)write_some(f, true);
	if (load_relaxed(&f->failed_ms) != failed)
		return false;
	store_relaxed(&f->failed_ms, 0);
	return true;
}

/* Returns whether there may be more to do at once. */
static bool
step(struct flash_file *f, uint64_t now)
{
	const uint64_t failed = load_relaxed(&f->failed_ms);
	const size_t used = file_buffer_used(f);

	if (failed != 0)
		return now >= failed + RETRY_MS && recover(f);
	if (load_relaxed(&f->stretch) != 0)
		unstretch(f, now);
	if (used >= WRITE_MAX || (used > 0 && now >= f->flushed_ms + FLUSH_MS)) {
		const bool has_written = write_some(f, used < WRITE_MAX);

		/* The end of the buffer or the file can cut a flush short. */
		if (used >= WRITE_MAX || file_buffer_used(f) == 0)
			f->flushed_ms = now;
		if (has_written)
			return true;
	}
	if (load_relaxed(&f->synced) != f->saved_synced)
		(void)write_header(f, 0);
	return false;
}

void *
flash_writer_main(void *file)
{
	struct flash_file *f = file;

	while (!load_acquire(&f->flash->is_stopping)) {
		const uint64_t now_us = monotonic_us();
		bool has_more;

		if (now_us < f->paced_us) {
			bell_wait(&f->writer_bell, MIN(f->paced_us - now_us, IDLE_US));
			continue;
		}
		store_relaxed(&f->write_began_ms, now_us / 1000);
		has_more = step(f, now_us / 1000);
		store_relaxed(&f->write_began_ms, 0);
		if (!has_more)
			bell_wait(&f->writer_bell, IDLE_US);
	}
	return NULL;
}

/* ---------------------------------------------------------------- syncing */

static bool
sync_written(struct flash_file *f)
{
	const uint64_t written = load_acquire(&f->written);

	if (written != load_relaxed(&f->synced) &&
	    !note_result(f, fdatasync(f->fd) == 0 ? 0 : errno))
		return false;
	store_relaxed(&f->synced, written);
	return true;
}

/* A sync can take longer than the buffer lasts, so it has its own thread. */
void *
flash_syncer_main(void *file)
{
	struct flash_file *f = file;

	while (!load_acquire(&f->flash->is_stopping)) {
		if (load_relaxed(&f->failed_ms) == 0) {
			store_relaxed(&f->sync_began_ms, monotonic_ms());
			(void)sync_written(f);
			store_relaxed(&f->sync_began_ms, 0);
		}
		bell_wait(&f->syncer_bell, SYNC_US);
	}
	return NULL;
}

void
flash_writer_finish(struct flash_file *f)
{
	while (write_some(f, true))
		continue;
	if (file_buffer_used(f) == 0 && sync_written(f) &&
	    note_result(f, file_write_header(f, f->head, f->head)))
		(void)fdatasync(f->fd);
}
