/* server/journal/buffer.h: the ring buffer between the threads that change the store and the writer.
 *
 * Any thread reserves room by moving HEAD, fills it, and publishes the record by storing its length
 * with release order. Free room is all zeros, so the one consumer stops at the first length of 0.
 * It zeroes what it has taken and then moves TAIL, also with release order. Both are byte counts
 * that only grow. A record that would wrap continues into spare bytes after the ring instead.
 *
 * The ring is large for the sake of bursts, and is usually almost empty. A *sparse* ring has memory
 * only around its records: the consumer prefaults ahead of HEAD, and releases the steps that TAIL
 * has passed. One step of the ring always stays free, so no producer writes to such a step.
 *
 * A record that does not fit is dropped. Its thread sets the lowest bit of HEAD, which refuses all
 * later records too, and which puts the loss at a position that no written record reaches.
 *
 * A *checked* claim reads HEAD before it exchanges it, which moves that cache line twice. A *blind*
 * claim is one atomic add. A thread makes one if the record has at most BLIND_MAX bytes, and fits
 * above the level that the thread saw after its last claim. That level may be stale, but:
 *
 *  - Call a claim *sound* if it is checked, or if its thread has made a blind claim since. Either way
 *    the thread has seen it end within CAPACITY of TAIL, and the updates of HEAD pass that acquire
 *    on. After the last sound claim, each thread has at most one claim. Only BUFFER_THREADS threads
 *    make blind claims, and the ring has BLIND_MAX bytes for each above CAPACITY. So a blind claim
 *    always has room, though it may exceed its LIMIT.
 *  - A blind claim that finds the overflow bit is refused, but has moved HEAD. All later claims are
 *    refused too, so these bytes follow the last record, and stay zero. Their threads add them to
 *    ABANDONED, and the overflow ends only when the records and ABANDONED add up to HEAD. */
#ifndef SERVER_JOURNAL_BUFFER_H
#define SERVER_JOURNAL_BUFFER_H

#include <endian.h>

#include "base/atomics.h"
#include "cluster/logfile.h"

#define BUFFER_SIZE_DEFAULT ((size_t)32 << 20)
#define BUFFER_SIZE_MAX     ((size_t)128 << 20) /* of any release; a load relies on that */
#define BUFFER_RECORD_MAX   ((size_t)128 << 10)
#define BUFFER_PART_MAX     ((size_t)16 << 10)
#define BUFFER_HUGE_PAGE    ((size_t)2 << 20)
#define BUFFER_OVERFLOWED   1u
#define BUFFER_THREADS      256u

struct journal_buffer {
	char *bytes;
	size_t size;     /* a power of two */
	size_t capacity; /* the highest LIMIT that a producer may pass */
	size_t step, blind_max;
	_Alignas(64) uint64_t head;
	uint64_t abandoned;
	_Alignas(64) uint64_t tail;
	uint64_t prefaulted; /* a position; it belongs to the consumer */
	char *mapping;
	struct {
		_Alignas(64) size_t level;      /* SIZE = the next claim is checked */
		uint64_t groups[2], next_group; /* for group.c */
	} threads[1 + BUFFER_THREADS];          /* by buffer_thread */
};

/* From 1. It is 0 before the thread's first claim, and if BUFFER_THREADS other threads came first. */
extern _Thread_local unsigned buffer_thread __attribute__((tls_model("local-exec")));

/* STEP is 0, or for a sparse ring a power of two from the size of a page on. */
bool buffer_init(struct journal_buffer *b, size_t size, size_t step);
void journal_buffer_fini(struct journal_buffer *b);

/* The size that limits the work under a stripe lock, which must not grow with a larger buffer. */
static inline size_t
buffer_base_size(const struct journal_buffer *b)
{
	return b->size < BUFFER_SIZE_DEFAULT ? b->size : BUFFER_SIZE_DEFAULT;
}

static inline size_t
buffer_used(const struct journal_buffer *b)
{
	const uint64_t tail = load_acquire(&b->tail), head = load_relaxed(&b->head);

	return head > tail ? (size_t)(head - tail) : 0;
}

/* For buffer_claim. Returns the position, or BUFFER_OVERFLOWED if the claim is refused. */
uint64_t buffer_claim_checked(struct journal_buffer *b, size_t size, size_t limit);

/* Takes SIZE bytes from the position *HEAD on, unless the buffer would then hold more than LIMIT. The
 * update is sequentially consistent for the sake of a sleeping writer: see journal_append. */
static ALWAYS_INLINE bool
buffer_claim(struct journal_buffer *b, size_t size, size_t limit, uint64_t *head)
{
	size_t *level = &b->threads[buffer_thread].level;

	if (unlikely(size > b->blind_max || *level + size > limit))
		return (*head = buffer_claim_checked(b, size, limit)) != BUFFER_OVERFLOWED;
	*head = __atomic_fetch_add(&b->head, size, __ATOMIC_SEQ_CST);
	if (unlikely(*head & BUFFER_OVERFLOWED)) {
		*level = b->size;
		(void)__atomic_fetch_add(&b->abandoned, size, __ATOMIC_RELEASE);
		return false;
	}
	*level = *head + size - load_acquire(&b->tail);
	return true;
}

static ALWAYS_INLINE void
buffer_publish(
    struct journal_buffer *b, uint64_t position, const struct logfile_record *r, size_t length)
{
	char *to = b->bytes + (position & (b->size - 1));

	logfile_record_fill(to, r);
	store_release((uint32_t *)(void *)to, htole32((uint32_t)length));
	__builtin_prefetch(to + 1024, 1);
	__builtin_prefetch(to + 1024 + 64, 1);
}

/* Appends R unless the buffer would then hold more than LIMIT bytes. */
static ALWAYS_INLINE bool
buffer_put(struct journal_buffer *b, const struct logfile_record *r, size_t limit)
{
	const size_t length = logfile_record_length(r), size = logfile_padded(length);
	uint64_t head;

	ASSERT(size <= BUFFER_RECORD_MAX);
	if (!buffer_claim(b, size, limit, &head))
		return false;
	buffer_publish(b, head, r, length);
	return true;
}

/* The same for a value of any size. If it needs parts, no other record comes between them. */
bool buffer_put_parts(struct journal_buffer *b, const struct logfile_record *r, size_t limit);

/* The same, always in parts, for a value of R->size bytes that READ provides. */
typedef void buffer_reader(const void *context, size_t offset, char *to, size_t n);
bool buffer_put_read(struct journal_buffer *b, const struct logfile_record *r, buffer_reader *read,
    const void *context, size_t limit);

/* Reports a lost record. */
void buffer_overflow(struct journal_buffer *b);

static inline bool
buffer_has_overflowed(const struct journal_buffer *b)
{
	return load_relaxed(&b->head) & BUFFER_OVERFLOWED;
}

/* ---------------------------------------------------------------- for the consumer */

enum { BUFFER_HAS_GROUP = 1 }; /* no kind has the number 0 */

/* Returns published records from the tail on: at most MOST bytes, unless the first record alone is
 * longer. *KINDS gets a bit for each of their kinds, and BUFFER_HAS_GROUP if one has a group. */
struct slice buffer_peek(const struct journal_buffer *b, size_t most, unsigned *kinds);

/* Frees the first N bytes, which buffer_peek has returned. */
void buffer_take(struct journal_buffer *b, size_t n);

/* Drops the published records, and ends an overflow. False if a record is still being filled. */
bool buffer_discard(struct journal_buffer *b);

#endif
