/* base/slice.h: a pointer and a length, for bytes that the holder of the slice does not own; and copies of short
 * ones. */
#ifndef BASE_SLICE_H
#define BASE_SLICE_H

#include <stdbool.h>
#include <stddef.h>
#include <string.h>

#include "base/assert.h"

/* LEN bytes at PTR, without a terminator. Their owner says how long they are valid. PTR may be NULL where LEN is 0. */
struct slice {
	const char *ptr;
	size_t len;
};

/* The slice of a string literal, without its terminator. */
#define SLICE_LITERAL(s) ((struct slice){(s), sizeof(s) - 1})

static inline struct slice
slice_of(const char *ptr, size_t len)
{
	return (struct slice){ptr, len};
}

/* Of a C string, without its terminator. */
static inline struct slice
slice_of_string(const char *s)
{
	return slice_of(s, strlen(s));
}

/* Copies N bytes, at most 32, from FROM to P. Two copies that may overlap replace the loop and the call of memcpy. */
static inline void
bytes_copy_32(char *p, const char *from, size_t n)
{
	if (n >= 16) {
		memcpy(p, from, 16);
		memcpy(p + n - 16, from + n - 16, 16);
	} else if (n >= 8) {
		memcpy(p, from, 8);
		memcpy(p + n - 8, from + n - 8, 8);
	} else if (n >= 4) {
		memcpy(p, from, 4);
		memcpy(p + n - 4, from + n - 4, 4);
	} else {
		for (size_t i = 0; i < n; i++)
			p[i] = from[i];
	}
}

/* Copies N bytes from FROM to P. Fast for values: any size, but most are short. */
static inline void
bytes_copy(char *p, const char *from, size_t n)
{
	if (n <= 32) {
		bytes_copy_32(p, from, n);
	} else if (n <= 128) {
		char *end = p + n;
		const char *from_end = from + n;

		memcpy(p, from, 32);
		if (n > 64) {
			memcpy(p + 32, from + 32, 32);
			memcpy(end - 64, from_end - 64, 32);
		}
		memcpy(end - 32, from_end - 32, 32);
	} else {
		memcpy(p, from, n);
	}
}

/* Copies S to P and returns the end of the copy. Fast for keys, which are short. */
static inline char *
slice_copy_short(char *p, struct slice s)
{
	size_t n = s.len;

	if (__builtin_expect(n <= 32, 1)) {
		bytes_copy_32(p, s.ptr, n);
	} else {
		for (size_t i = 0; i < n - 32; i += 32)
			memcpy(p + i, s.ptr + i, 32);
		memcpy(p + n - 32, s.ptr + n - 32, 32);
	}
	return p + n;
}

static inline bool
slice_equal(struct slice a, struct slice b)
{
	return a.len == b.len && (a.len == 0 || memcmp(a.ptr, b.ptr, a.len) == 0);
}

/* Tells whether A has the bytes of the C string S. */
static inline bool
slice_is(struct slice a, const char *s)
{
	return slice_equal(a, slice_of_string(s));
}

/* Takes N bytes, at most all, off the front of S. */
static inline void
slice_advance(struct slice *s, size_t n)
{
	ASSERT(n <= s->len);
	s->ptr += n;
	s->len -= n;
}

static inline bool
slice_begins_with(struct slice s, struct slice prefix)
{
	return s.len >= prefix.len && slice_equal(slice_of(s.ptr, prefix.len), prefix);
}

static inline bool
slice_has_prefix(struct slice s, const char *prefix)
{
	return s.len >= strlen(prefix) && memcmp(s.ptr, prefix, strlen(prefix)) == 0;
}

/* Takes PREFIX off the front of S. Returns false, and leaves S unchanged, if it is not there. */
static inline bool
slice_take_prefix(struct slice *s, const char *prefix)
{
	if (!slice_has_prefix(*s, prefix))
		return false;
	slice_advance(s, strlen(prefix));
	return true;
}

/* Returns the part of S before the first C, and takes it off with C; all of S if it has no C. */
static inline struct slice
slice_take_until(struct slice *s, char c)
{
	const char *found = s->len > 0 ? memchr(s->ptr, c, s->len) : NULL;
	struct slice head = found != NULL ? slice_of(s->ptr, (size_t)(found - s->ptr)) : *s;

	slice_advance(s, found != NULL ? head.len + 1 : head.len);
	return head;
}

/* Like isspace(3) in the C locale. */
static inline bool
byte_is_space(char c)
{
	return c == ' ' || (c >= '\t' && c <= '\r');
}

static inline bool
byte_is_quote(char c)
{
	return c == '"' || c == '\'';
}

#endif
