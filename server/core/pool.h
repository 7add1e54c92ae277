/* server/core/pool.h: the buffers of one worker.
 *
 * A free buffer waits in a list of its size. The one that was freed last is handed out first, while it is still in the
 * processor's cache. Sizes are powers of two from 1 KiB on; buffers above POOL_LARGEST come from malloc and go back to
 * it. A list keeps at most POOL_KEEP bytes.
 *
 * A pool belongs to the thread of its worker, which makes all calls.
 */
#ifndef SERVER_CORE_POOL_H
#define SERVER_CORE_POOL_H

#include <stddef.h>
#include <stdint.h>

#include "base/atomics.h"

#define POOL_SMALLEST ((size_t)1 << 10)
#define POOL_LARGEST  ((size_t)1 << 17)
#define POOL_CLASSES  8
#define POOL_KEEP     ((size_t)1 << 20)

struct pool_free;

struct pool {
	struct pool_free *free[POOL_CLASSES];
	uint32_t free_count[POOL_CLASSES];

	/* Atomic: other threads read these for `stats`. */
	size_t bytes_out;   /* capacity of the buffers that are in use */
	size_t bytes_free;  /* capacity of the free ones */
	uint64_t count_out; /* buffers in use */
	uint64_t failures;  /* times that malloc has failed */
};

void pool_init(struct pool *pool);

/* Frees the lists. No buffer is in use. */
void pool_fini(struct pool *pool);

/* Returns a buffer of at least WANT bytes, and in *CAPACITY how many it has; NULL where memory is out. The caller owns
 * it until pool_release. */
char *pool_take(struct pool *pool, size_t want, size_t *capacity);

/* Prefetches the buffer that the next pool_take of WANT bytes returns. */
void pool_prefetch(const struct pool *pool, size_t want);

/* Replaces BUFFER, of *CAPACITY bytes, by one of at least WANT, which are more, with a copy of the first USED bytes.
 * Sets *CAPACITY. NULL where memory is out: the caller still owns BUFFER. */
char *pool_grow(struct pool *pool, char *buffer, size_t used, size_t want, size_t *capacity);

/* Frees BUFFER, of the CAPACITY that pool_take said. BUFFER may be NULL. */
void pool_release(struct pool *pool, char *buffer, size_t capacity);

/* Count a buffer of CAPACITY bytes as free while its owner keeps it for the next use, and as in use again. */
static inline void
pool_count_free(struct pool *pool, size_t capacity)
{
	bump_relaxed(&pool->bytes_out, -capacity);
	bump_relaxed(&pool->bytes_free, capacity);
	bump_relaxed(&pool->count_out, -UINT64_C(1));
}

static inline void
pool_count_used(struct pool *pool, size_t capacity)
{
	bump_relaxed(&pool->bytes_out, capacity);
	bump_relaxed(&pool->bytes_free, -capacity);
	bump_relaxed(&pool->count_out, 1);
}

#endif
