/* server/flash/reader.c: the threads that read values and verify their checksums.
 *
 * They use the kernel's AIO, because io_submit can block, and because many containers forbid io_uring.
 * Where that is unavailable too, they read one value at a time.
 *
 * Workers take a disk for hung if no read ends for a while. So a value is read in pieces, and a batch is
 * small enough for io_submit to return soon. Only one large value is read at a time, which bounds the
 * memory: the pages of the others are still untouched.
 */
#include <errno.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/param.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "server/flash/impl.h"

#define IN_FLIGHT_MAX 256u
#define BATCH_MAX     64u
#define PIECE_MAX     ((size_t)2 << 20) /* bytes of one read, and about those of a batch */

/* ---------------------------------------------------------------- one read */

struct flash_read *
read_new(const struct flash *flash, const struct stub *stub, size_t head_size)
{
	struct flash_file *f = flash->by_number[stub->place.file];
	const size_t lead = stub->place.position % f->alignment;
	char *memory =
	    malloc(head_size + f->alignment + roundup(lead + stub->place.size, f->alignment));
	struct flash_read *read = (void *)memory;

	ASSERT(head_size >= sizeof(*read));
	if (memory == NULL)
		return NULL;
	memset(memory, 0, head_size);
	read->stub = *stub;
	read->file = f;
	read->blocks = memory + head_size + (0 - (uintptr_t)(memory + head_size)) % f->alignment;
	read->value = read->blocks + lead;
	return read;
}

static void
verify(struct flash_read *read)
{
	const struct flash_place *place = &read->stub.place;
	struct flash_file *f = read->file;

	if (place_checksum(f, read->value, place->size) == place->checksum) {
		read->result = READ_OK;
	} else if (file_has_overwritten(f, place)) {
		read->result = READ_GONE;
	} else {
		read->result = READ_FAILED;
		if (place->position + place->size <= f->first_unsure || place->position >= f->first)
			(void)add_relaxed(&f->flash->n.checksum_errors, 1);
	}
}

/* btrfs reads through the page cache if the memory has yet to be faulted in. */
static void
touch_pages(char *bytes, size_t size)
{
	for (size_t at = 0; at < size; at += FLASH_BLOCK)
		bytes[at] = 0;
}

static void
next_piece(struct flash_read *read)
{
	struct iocb *piece = &read->iocb;

	ASSERT(read->left > 0);
	piece->aio_buf += piece->aio_nbytes;
	piece->aio_offset += (int64_t)piece->aio_nbytes;
	piece->aio_nbytes = MIN(read->left, PIECE_MAX);
	read->left -= piece->aio_nbytes;
	touch_pages((char *)(uintptr_t)piece->aio_buf, piece->aio_nbytes);
}

/* Fills the IOCB for the next piece. False if READ has ended without the disk. */
static bool
prepare(struct flash_read *read)
{
	const struct flash_place *place = &read->stub.place;
	const uint64_t begin = place->position - (uint64_t)(read->value - read->blocks);
	struct flash_file *f = read->file;
	uint64_t end;

	if (read->left > 0) {
		next_piece(read);
		return true;
	}
	if (file_has_overwritten(f, place)) {
		read->result = READ_GONE;
		return false;
	}
	if ((end = writer_copy(f, place, read->value)) == place->position) {
		verify(read);
		return false;
	}
	read->iocb = (struct iocb){.aio_data = (uintptr_t)read,
	    .aio_lio_opcode = IOCB_CMD_PREAD,
	    .aio_fildes = (uint32_t)f->fd,
	    .aio_buf = (uintptr_t)read->blocks,
	    .aio_offset = (int64_t)(FLASH_BLOCK + begin % f->capacity)};
	read->left = roundup(end - begin, f->alignment);
	next_piece(read);
	return true;
}

/* RESULT is the number of bytes, or a negative errno. Returns whether READ has ended. */
static bool
finish_piece(struct flash_read *read, int64_t result, uint64_t now_us)
{
	const uint64_t us = now_us - read->began_us;
	struct flash_file *f = read->file;
	struct flash_counters *n = &f->flash->n;
	unsigned bucket = 0;

	for (uint64_t bound = 100; us > bound && bucket + 1 < FLASH_READ_BUCKETS; bound *= 10)
		bucket++;
	(void)add_relaxed(&f->flash->reads_by_time[bucket], 1);
	(void)add_relaxed(&f->progress, 1);
	(void)add_relaxed(&n->reads, 1);
	(void)add_relaxed(&n->read_us, us);
	if (result == (int64_t)read->iocb.aio_nbytes) {
		(void)add_relaxed(&n->read_bytes, read->iocb.aio_nbytes);
		if (read->left == 0)
			verify(read);
		return read->left == 0;
	}
	read->result = READ_FAILED;
	(void)add_relaxed(&n->read_errors, 1);
	store_relaxed(&f->last_error, result < 0 ? (int)-result : EIO);
	store_relaxed(&f->read_failed_ms, now_us / 1000);
	return true;
}

/* Returns whether READ has ended. */
static bool
read_piece(struct flash_read *read)
{
	const struct iocb *piece = &read->iocb;
	ssize_t done;

	read->began_us = monotonic_us();
	do
		done = pread(read->file->fd, (void *)(uintptr_t)piece->aio_buf, piece->aio_nbytes,
		    piece->aio_offset);
	while (done < 0 && errno == EINTR);
	return finish_piece(read, done < 0 ? -errno : done, monotonic_us());
}

void
read_now(struct flash_read *read)
{
	while (prepare(read) && !read_piece(read))
		continue;
}

void
read_evict(const struct flash_read *read)
{
	ASSERT(read->result != READ_OK);
	store_stub_evict(read->file->flash->store, &read->stub,
	    read->result == READ_GONE ? FLASH_EVICTED_FULL : FLASH_EVICTED_ERROR);
}

/* ---------------------------------------------------------------- mailboxes */

void
read_mailbox_init(struct read_mailbox *mailbox)
{
	lock_init(&mailbox->lock, LOCK_FLASH_MAIL);
	TAILQ_INIT(&mailbox->reads);
}

void
read_mailbox_take(struct read_mailbox *mailbox, struct read_list *reads)
{
	TAILQ_INIT(reads);
	lock_take(&mailbox->lock);
	TAILQ_CONCAT(reads, &mailbox->reads, entry);
	lock_release(&mailbox->lock);
}

/* Empties READS, and wakes each owner once. The lock keeps the worker from ending meanwhile. */
static void
deliver(struct read_list *reads)
{
	while (!TAILQ_EMPTY(reads)) {
		struct read_mailbox *mailbox = TAILQ_FIRST(reads)->mailbox;
		struct flash_read *next;
		bool was_empty;

		lock_take(&mailbox->lock);
		was_empty = TAILQ_EMPTY(&mailbox->reads);
		for (struct flash_read *read = TAILQ_FIRST(reads); read != NULL; read = next) {
			next = TAILQ_NEXT(read, entry);
			if (read->mailbox != mailbox)
				continue;
			TAILQ_REMOVE(reads, read, entry);
			TAILQ_INSERT_TAIL(&mailbox->reads, read, entry);
		}
		if (mailbox->worker == NULL)
			bell_ring(&mailbox->bell);
		else if (was_empty)
			worker_wake(mailbox->worker);
		lock_release(&mailbox->lock);
	}
}

/* ---------------------------------------------------------------- the thread */

/* READ has ended, or else it queues for its next piece. The end of a large one admits the next. */
static void
pass_on(struct flash_reader *r, struct flash_read *read, bool has_ended)
{
	if (has_ended) {
		TAILQ_INSERT_TAIL(&r->ended, read, entry);
		if (read != r->large || (read = r->large = TAILQ_FIRST(&r->waiting)) == NULL)
			return;
		TAILQ_REMOVE(&r->waiting, read, entry);
	}
	lock_take(&r->lock);
	TAILQ_INSERT_TAIL(&r->queue, read, entry);
	lock_release(&r->lock);
}

static struct flash_read *
take_read(struct flash_reader *r) REQUIRES(r->lock)
{
	struct flash_read *read;

	while ((read = TAILQ_FIRST(&r->queue)) != NULL) {
		TAILQ_REMOVE(&r->queue, read, entry);
		if (read->stub.place.size <= FLASH_LARGE)
			return read;
		if (r->large == NULL || r->large == read)
			return r->large = read;
		TAILQ_INSERT_TAIL(&r->waiting, read, entry);
	}
	return NULL;
}

/* Takes as many reads as may begin. If there is none, the thread counts as asleep. */
static unsigned
take_batch(struct flash_reader *r, struct flash_read **batch)
{
	const unsigned most = r->context != 0 ? MIN(BATCH_MAX, IN_FLIGHT_MAX - r->in_flight) : 1;
	size_t bytes = 0;
	unsigned n = 0;

	lock_take(&r->lock);
	for (; n < most && bytes < PIECE_MAX && (batch[n] = take_read(r)) != NULL; n++)
		bytes += batch[n]->stub.place.size;
	r->is_asleep = n == 0;
	lock_release(&r->lock);
	return n;
}

/* A read that the kernel does not accept is made with pread, which reports the error. Nobody waits for
 * a value any more once the readers stop. */
static void
begin_batch(struct flash_reader *r, struct flash_read **batch, unsigned n, bool is_stopping)
{
	const uint64_t now_us = monotonic_us();
	struct iocb *iocbs[BATCH_MAX];
	long count = 0;

	for (unsigned i = 0; i < n; i++) {
		if (is_stopping || !prepare(batch[i])) {
			pass_on(r, batch[i], true);
			continue;
		}
		batch[i]->began_us = now_us;
		batch[i]->iocb.aio_flags = IOCB_FLAG_RESFD;
		batch[i]->iocb.aio_resfd = (uint32_t)r->wake_fd;
		iocbs[count++] = &batch[i]->iocb;
	}
	deliver(&r->ended);
	for (long i = 0, taken; i < count; i += MAX(taken, 1)) {
		struct flash_read *read = (void *)(uintptr_t)iocbs[i]->aio_data;

		taken =
		    r->context != 0 ? syscall(SYS_io_submit, r->context, count - i, iocbs + i) : 0;
		if (taken > 0)
			r->in_flight += (unsigned)taken;
		else
			pass_on(r, read, read_piece(read));
	}
}

static void
reap(struct flash_reader *r)
{
	struct io_event events[IN_FLIGHT_MAX];
	struct timespec none = {0};
	const long n = r->in_flight > 0
	    ? syscall(SYS_io_getevents, r->context, 0, IN_FLIGHT_MAX, events, &none)
	    : 0;
	const uint64_t now_us = n > 0 ? monotonic_us() : 0;

	for (long i = 0; i < n; i++) {
		struct flash_read *read = (void *)(uintptr_t)events[i].data;

		pass_on(r, read, finish_piece(read, events[i].res, now_us));
		r->in_flight--;
	}
}

/* It ends only when all reads are in their mailboxes, so that their owners can free them. */
static void *
reader_main(void *reader)
{
	struct flash_read *batch[BATCH_MAX];
	struct flash_reader *r = reader;
	eventfd_t ignored;

	for (;;) {
		const bool is_stopping = load_acquire(&r->file->flash->readers_stop);
		const unsigned n = take_batch(r, batch);

		if (n > 0)
			begin_batch(r, batch, n, is_stopping);
		else if (is_stopping && r->in_flight == 0)
			break;
		else
			(void)eventfd_read(r->wake_fd, &ignored);
		reap(r);
		deliver(&r->ended);
	}
	if (r->context != 0)
		(void)syscall(SYS_io_destroy, r->context);
	return NULL;
}

int
reader_start(struct flash_reader *r, struct flash_file *f)
{
	int error;

	r->file = f;
	lock_init(&r->lock, LOCK_FLASH_MAIL);
	TAILQ_INIT(&r->queue);
	TAILQ_INIT(&r->ended);
	TAILQ_INIT(&r->waiting);
	if ((r->wake_fd = eventfd(0, EFD_CLOEXEC)) < 0)
		return -errno;
	if (syscall(SYS_io_setup, IN_FLIGHT_MAX, &r->context) != 0 && r == f->readers)
		log_warn("flash: reads will be slower, because asynchronous I/O is unavailable: %s",
		    errno == EAGAIN ? "raise the sysctl fs.aio-max-nr" : strerror(errno));
	if ((error = pthread_create(&r->thread.id, NULL, reader_main, r)) != 0) {
		(void)close(r->wake_fd);
		return -error;
	}
	(void)pthread_setname_np(r->thread.id, "flash read");
	r->thread.is_started = true;
	return 0;
}

/* It fails only if the counter is full, and then the thread is awake. */
void
reader_wake(struct flash_reader *r)
{
	(void)eventfd_write(r->wake_fd, 1);
}

void
reader_submit(struct flash_reader *r, struct read_list *reads)
{
	bool was_asleep;

	lock_take(&r->lock);
	TAILQ_CONCAT(&r->queue, reads, entry);
	was_asleep = r->is_asleep;
	r->is_asleep = false;
	lock_release(&r->lock);
	if (was_asleep)
		reader_wake(r);
}
