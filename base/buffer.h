/* base/buffer.h: bytes that grow at the end, and numbers in them.
 *
 * A zeroed buffer is empty. If memory runs out, the buffer is marked as failed and ignores further
 * bytes, so the caller checks once, at the end.
 */
#ifndef BASE_BUFFER_H
#define BASE_BUFFER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

struct buffer {
	char *data;
	size_t len, capacity;
	bool failed;
};

/* Frees the bytes. B is empty afterwards, and can be used again. */
void buffer_fini(struct buffer *b);

/* The same, but a small B keeps its memory for the next bytes. */
void buffer_clear(struct buffer *b);

/* Appends N bytes, which the caller writes at the result. NULL if B has failed. */
char *buffer_extend(struct buffer *b, size_t n);

void buffer_append(struct buffer *b, struct slice bytes);
void buffer_printf(struct buffer *b, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Appends NUMBER in 8 bytes, little endian. */
void buffer_append_u64(struct buffer *b, uint64_t number);

/* Like buffer_extend and buffer_append, after the length in 4 bytes, little endian. */
char *buffer_extend_counted(struct buffer *b, size_t n);
void buffer_append_counted(struct buffer *b, struct slice bytes);

/* The same for all that is appended between these two calls. The second takes the first's result. */
size_t buffer_begin_counted(struct buffer *b);
void buffer_end_counted(struct buffer *b, size_t begin);

/* Valid until the next change of B. */
static inline struct slice
buffer_bytes(const struct buffer *b)
{
	return slice_of(b->data != NULL ? b->data : "", b->len);
}

/* Take what the functions above have appended off the front of FROM. False if it is too short. */
bool slice_take_u64(struct slice *from, uint64_t *number);
bool slice_take_counted(struct slice *from, struct slice *bytes);

/* Gives the memory of the bytes from FROM to TO back to the system. Their content is undefined then. */
void buffer_release_pages(struct buffer *b, size_t from, size_t to);

#endif
