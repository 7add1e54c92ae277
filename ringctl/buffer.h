/* ringctl/buffer.h: additions to base/buffer.h. These functions die if memory is out, so their
 * callers need not check whether the buffer has failed. */
#ifndef RINGCTL_BUFFER_H
#define RINGCTL_BUFFER_H

#include <stdlib.h>

#include "base/buffer.h"
#include "ringctl/ringctl.h"

/* Returns room for N bytes at the end. The caller adds what it writes there to B->len. */
static inline char *
buffer_reserve(struct buffer *b, size_t n)
{
	char *room = allocated(buffer_extend(b, n));

	b->len -= n;
	return room;
}

/* Appends N BYTES. */
static inline void
buffer_put(struct buffer *b, const void *bytes, size_t n)
{
	if (n > 0)
		memcpy(allocated(buffer_extend(b, n)), bytes, n);
}

/* Empties B, and releases its memory if that is more than KEEP bytes. */
static inline void
buffer_reset(struct buffer *b, size_t keep)
{
	if (b->capacity > keep)
		buffer_fini(b);
	b->len = 0;
}

#endif
