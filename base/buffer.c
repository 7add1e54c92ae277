/* base/buffer.c: see buffer.h. */
#include "base/buffer.h"

#include <endian.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/large_buffers.h"
#include "base/long_copy.h"
#include "base/progress.h"

#define CAPACITY_MIN 256u
#define KEPT_MAX     4096u

static struct large_buffers large = {.above = SIZE_MAX};

void
large_buffers_use(struct large_buffers provider)
{
	large = provider;
}

static void
free_data(const struct buffer *b)
{
	if (unlikely(b->capacity > large.above))
		large.give(b->data, b->capacity);
	else
		free(b->data);
}

static char *
move_data(const struct buffer *b, size_t capacity)
{
	char *data;

	if (likely(capacity <= large.above))
		return realloc(b->data, capacity);
	if ((data = large.take(capacity)) == NULL)
		return NULL;
	if (b->len > 0)
		memcpy(data, b->data, b->len);
	free_data(b);
	return data;
}

void
buffer_fini(struct buffer *b)
{
	free_data(b);
	*b = (struct buffer){0};
}

void
buffer_clear(struct buffer *b)
{
	if (b->capacity > KEPT_MAX || b->failed)
		buffer_fini(b);
	b->len = 0;
}

static __attribute__((noinline)) bool
make_room(struct buffer *b, size_t n)
{
	size_t capacity = b->capacity < CAPACITY_MIN ? CAPACITY_MIN : 2 * b->capacity;
	char *data;

	if (n > SIZE_MAX / 4 - b->len)
		return false;
	if (capacity < b->len + n)
		capacity = b->len + n;
	if ((data = move_data(b, capacity)) == NULL)
		return false;
	progress_add(capacity - b->capacity);
	b->data = data;
	b->capacity = capacity;
	return true;
}

char *
buffer_extend(struct buffer *b, size_t n)
{
	if (unlikely(b->failed || b->data == NULL || b->capacity - b->len < n) &&
	    (b->failed = b->failed || !make_room(b, n)))
		return NULL;
	b->len += n;
	return b->data + b->len - n;
}

void
buffer_append(struct buffer *b, struct slice bytes)
{
	char *p;

	if (copy_is_short(bytes.len)) {
		if ((p = buffer_extend(b, bytes.len)) != NULL)
			memcpy(p, bytes.ptr, bytes.len);
	} else if (bytes.len > 0 && (p = buffer_extend(b, bytes.len)) != NULL) {
		(void)copy_in_steps(p, bytes);
	}
}

void
buffer_printf(struct buffer *b, const char *format, ...)
{
	const size_t room = b->failed ? 0 : b->capacity - b->len;
	va_list arguments;
	char *p;
	int n;

	va_start(arguments, format);
	n = vsnprintf(room > 0 ? b->data + b->len : NULL, room, format, arguments);
	va_end(arguments);
	b->failed |= n < 0;
	if ((p = buffer_extend(b, (size_t)n + 1)) == NULL)
		return;
	if ((size_t)n >= room) {
		va_start(arguments, format);
		(void)vsnprintf(p, (size_t)n + 1, format, arguments);
		va_end(arguments);
	}
	b->len--;
}

void
buffer_append_u64(struct buffer *b, uint64_t number)
{
	const uint64_t bytes = htole64(number);
	char *p = buffer_extend(b, sizeof(bytes));

	if (p != NULL)
		memcpy(p, &bytes, sizeof(bytes));
}

char *
buffer_extend_counted(struct buffer *b, size_t n)
{
	const uint32_t len = htole32((uint32_t)n);
	char *p;

	ASSERT(n <= UINT32_MAX);
	p = buffer_extend(b, sizeof(len) + n);
	return p != NULL ? mempcpy(p, &len, sizeof(len)) : NULL;
}

void
buffer_append_counted(struct buffer *b, struct slice bytes)
{
	char *p = buffer_extend_counted(b, bytes.len);

	if (p != NULL && bytes.len > 0)
		memcpy(p, bytes.ptr, bytes.len);
}

size_t
buffer_begin_counted(struct buffer *b)
{
	(void)buffer_extend_counted(b, 0);
	return b->len;
}

void
buffer_end_counted(struct buffer *b, size_t begin)
{
	const uint32_t len = htole32((uint32_t)(b->len - begin));

	b->failed |= b->len - begin > UINT32_MAX;
	if (!b->failed)
		memcpy(b->data + begin - sizeof(len), &len, sizeof(len));
}

static bool
take(struct slice *from, void *to, size_t n)
{
	if (from->len < n)
		return false;
	memcpy(to, from->ptr, n);
	slice_advance(from, n);
	return true;
}

bool
slice_take_u64(struct slice *from, uint64_t *number)
{
	if (!take(from, number, sizeof(*number)))
		return false;
	*number = le64toh(*number);
	return true;
}

bool
slice_take_counted(struct slice *from, struct slice *bytes)
{
	uint32_t len;

	if (!take(from, &len, sizeof(len)) || from->len < le32toh(len))
		return false;
	*bytes = slice_of(from->ptr, le32toh(len));
	slice_advance(from, bytes->len);
	return true;
}

void
buffer_release_pages(struct buffer *b, size_t from, size_t to)
{
	const size_t page = (size_t)sysconf(_SC_PAGESIZE);
	const size_t skipped = -((uintptr_t)b->data + from) % page;

	ASSERT(from <= to && to <= b->len);
	if (to - from >= skipped + page)
		(void)madvise(
		    b->data + from + skipped, (to - from - skipped) / page * page, MADV_DONTNEED);
}
