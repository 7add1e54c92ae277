/* ringctl/buffer.h: a growing byte buffer. A zeroed one is empty. Dies if memory is out. */
#ifndef RINGCTL_BUFFER_H
#define RINGCTL_BUFFER_H

#include <stdlib.h>
#include <string.h>

#include "base/slice.h"
#include "ringctl/ringctl.h"

struct buffer {
	char *data;
	size_t len, capacity;
};

/* Returns room for N bytes at the end. The caller adds what it writes there to B->len. */
static inline char *
buffer_reserve(struct buffer *b, size_t n)
{
	if (b->data == NULL || n > b->capacity - b->len) {
		b->capacity = b->len + n > 2 * b->capacity ? b->len + n + 1 : 2 * b->capacity + 1;
		b->data = allocated(realloc(b->data, b->capacity));
	}
	return b->data + b->len;
}

static inline void
buffer_append(struct buffer *b, const void *bytes, size_t n)
{
	if (n > 0)
		memcpy(buffer_reserve(b, n), bytes, n);
	b->len += n;
}

static inline struct slice
buffer_slice(const struct buffer *b)
{
	return slice_of(b->data, b->len);
}

static inline void
buffer_fini(struct buffer *b)
{
	free(b->data);
	*b = (struct buffer){0};
}

/* Empties B, and releases its memory if that is more than KEEP bytes. */
static inline void
buffer_clear(struct buffer *b, size_t keep)
{
	if (b->capacity > keep)
		buffer_fini(b);
	b->len = 0;
}

#endif
