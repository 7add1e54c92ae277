/* server/flash/writer.c: the write buffer, and the threads that write and sync it.
 *
 * The buffer is a ring too, and has the bytes from WRITTEN to HEAD. A value may wrap around the end of
 * the buffer, but never around the end of the file. Only whole blocks are written, and each only once.
 */
#include <errno.h>
#include <sys/param.h>

#include "base/monotonic.h"
#include "server/flash/impl.h"

#define WRITE_MAX   ((size_t)1 << 20)
#define FLUSH_MS    250u /* a value waits so long for others that complete its write */
#define SYNC_US     1000000u
#define RETRY_MS    10000u
#define IDLE_US     100000u
#define LIMIT_PARTS (2 * FLASH_ZONES) /* of the file: what a crash can make the ring skip */

static bool write_some(struct flash *f, bool flushes);

/* ---------------------------------------------------------------- the buffer */

/* Advances HEAD by N bytes, if the buffer has room. Pairs with the release in write_some. */
static bool
take_room(struct flash *f, size_t n) REQUIRES(f->lock)
{
	while (f->head + n > load_acquire(&f->written) + f->buffer_size)
		if (f->has_threads || !write_some(f, false))
			return false;
	store_relaxed(&f->head, f->head + n);
	return true;
}

bool
writer_append(struct flash *f, const struct store_view *view, uint64_t *position)
{
	const size_t size = view->size;
	bool has_room = load_relaxed(&f->failed_ms) == 0;
	uint64_t to_end;

	lock_take(&f->lock);
	to_end = f->capacity - f->head % f->capacity;
	if (has_room && size > to_end)
		has_room = take_room(f, (size_t)to_end);
	*position = f->head;
	if (has_room && (has_room = take_room(f, size))) {
		const size_t at = *position % f->buffer_size,
			     first = MIN(size, f->buffer_size - at);

		store_view_read(f->store, view, 0, f->buffer + at, first);
		store_view_read(f->store, view, first, f->buffer, size - first);
	}
	lock_release(&f->lock);
	if (!has_room)
		store_relaxed(&f->refused_ms, monotonic_ms());
	else if ((*position + size) / WRITE_MAX != *position / WRITE_MAX)
		bell_ring(&f->writer_bell);
	return has_room;
}

uint64_t
writer_copy(struct flash *f, const struct flash_place *place, char *value)
{
	const uint64_t end = place->position + place->size;
	uint64_t from = end;

	if (end <= load_acquire(&f->written) &&
	    place->position + f->buffer_size < load_relaxed(&f->head))
		return end;
	lock_take(&f->lock);
	if (place->position >= f->first && place->position + f->buffer_size >= f->head)
		from = place->position;
	else if (end > load_relaxed(&f->written))
		from = MAX(load_relaxed(&f->written), place->position);
	/* A stub from a memory file can lie beyond the head of an older copy of the file. */
	for (uint64_t at = from, n; at < end && end <= f->head; at += n) {
		n = MIN(end - at, f->buffer_size - at % f->buffer_size);
		memcpy(value + (at - place->position), f->buffer + at % f->buffer_size, n);
	}
	lock_release(&f->lock);
	return from;
}

/* ---------------------------------------------------------------- writing */

static bool
note_result(struct flash *f, int error)
{
	if (error != 0) {
		(void)add_relaxed(&f->n.write_errors, 1);
		store_relaxed(&f->last_error, error);
		store_relaxed(&f->failed_ms, monotonic_ms());
	}
	return error == 0;
}

/* Keeps the header's limit above END. */
static bool
write_header(struct flash *f, uint64_t end)
{
	const uint64_t step = f->capacity / LIMIT_PARTS / FLASH_BLOCK * FLASH_BLOCK;
	const uint64_t limit = end > f->saved_limit ? end + step : f->saved_limit;

	return note_result(f, file_write_header(f, load_relaxed(&f->synced), limit));
}

/* The head, below which all bytes are complete. With FLUSHES, it first fills its block. Without threads,
 * the caller may hold the lock. */
static uint64_t
complete_head(struct flash *f, bool flushes) NO_LOCK_ANALYSIS
{
	uint64_t head;

	if (f->has_threads)
		lock_take(&f->lock);
	head = flushes ? roundup(f->head, FLASH_BLOCK) : f->head;
	store_relaxed(&f->head, head);
	if (f->has_threads)
		lock_release(&f->lock);
	return head / FLASH_BLOCK * FLASH_BLOCK;
}

/* One write. False if there was nothing to write, or the write has failed. */
static bool
write_some(struct flash *f, bool flushes)
{
	const uint64_t from = load_relaxed(&f->written), offset = from % f->capacity;
	const size_t at = from % f->buffer_size;
	size_t n = (size_t)MIN(complete_head(f, flushes) - from, WRITE_MAX);

	n = (size_t)MIN(MIN(n, f->buffer_size - at), f->capacity - offset);
	if (n == 0 || (from + n > f->saved_limit && !write_header(f, from + n)) ||
	    !note_result(f, file_write(f, f->buffer + at, n, FLASH_BLOCK + offset)))
		return false;
	(void)add_relaxed(&f->n.written_bytes, n);
	if (f->options.write_rate != 0)
		f->paced_us = MAX(f->paced_us, monotonic_us() - IDLE_US) +
		    n * 1000000 / f->options.write_rate;
	store_release(&f->written, from + n);
	if (flash_buffer_used(f) <= f->buffer_size / 2)
		store_release(&f->calm, from + n);
	return true;
}

/* After a failure, the disk counts as failed until it has taken the header and the next write. */
static bool
recover(struct flash *f)
{
	const uint64_t errors = load_relaxed(&f->n.write_errors);

	if (write_header(f, 0))
		(void)write_some(f, true);
	if (load_relaxed(&f->n.write_errors) != errors)
		return false;
	store_relaxed(&f->failed_ms, 0);
	return true;
}

/* Returns whether there may be more to do at once. */
static bool
step(struct flash *f, uint64_t now)
{
	const uint64_t failed = load_relaxed(&f->failed_ms);
	const size_t used = flash_buffer_used(f);

	if (failed != 0)
		return now >= failed + RETRY_MS && recover(f);
	if (used >= WRITE_MAX || (used > 0 && now >= f->flushed_ms + FLUSH_MS)) {
		const bool has_written = write_some(f, used < WRITE_MAX);

		/* The end of the buffer or the file can cut a flush short. */
		if (used >= WRITE_MAX || flash_buffer_used(f) == 0)
			f->flushed_ms = now;
		if (has_written)
			return true;
	}
	if (load_relaxed(&f->synced) != f->saved_synced)
		(void)write_header(f, 0);
	return false;
}

void *
flash_writer_main(void *flash)
{
	struct flash *f = flash;

	while (!load_acquire(&f->is_stopping)) {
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
sync_written(struct flash *f)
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
flash_syncer_main(void *flash)
{
	struct flash *f = flash;

	while (!load_acquire(&f->is_stopping)) {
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
flash_writer_finish(struct flash *f)
{
	while (write_some(f, true))
		continue;
	if (flash_buffer_used(f) == 0 && sync_written(f) &&
	    note_result(f, file_write_header(f, f->head, f->head)))
		(void)fdatasync(f->fd);
}
