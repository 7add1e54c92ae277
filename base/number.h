/* base/number.h: one strict parser of decimal numbers, and fast decimal output.
 *
 * All functions are pure: any thread.
 */
#ifndef BASE_NUMBER_H
#define BASE_NUMBER_H

#include <assert.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

/* The most bytes that number_format_u64 writes. */
#define NUMBER_U64_MAX_LEN 20

/* Parse the whole of S: one or more decimal digits, without blanks or a sign. False, and *OUT as it was, where S is
 * anything else or the type cannot hold the number. */
bool number_parse_u64(struct slice s, uint64_t *out);
bool number_parse_u32(struct slice s, uint32_t *out);

/* The same, with or without a '-' in front. */
bool number_parse_i64(struct slice s, int64_t *out);
bool number_parse_i32(struct slice s, int32_t *out);

/* The text of a number below 1000: LEN digits, "\r\n", then NULs. number_shorts has them by number. */
struct number_short {
	char line[7];
	uint8_t len;
};
static_assert(sizeof(struct number_short) == 8, "a single store copies one");
extern const struct number_short number_shorts[1000];

/* The slow half of number_format_u64, for V from 1000 on. */
char *number_format_long(char *p, uint64_t v);

/* Writes V in decimal to P, without a terminator, and returns the end of the digits. P has NUMBER_U64_MAX_LEN bytes;
 * where the caller knows that V is short, it may have as many as V has digits, but 4 at least, because a short number
 * is written with bytes behind its end. */
static inline char *
number_format_u64(char *p, uint64_t v)
{
	if (__builtin_expect(v >= 1000, 0))
		return number_format_long(p, v);
	memcpy(p, number_shorts[v].line, 4);
	return p + number_shorts[v].len;
}

/* The same with "\r\n" behind the digits, which the returned end includes. P has 2 bytes more, and 8 at least. */
static inline char *
number_format_line(char *p, uint64_t v)
{
	if (__builtin_expect(v >= 1000, 0)) {
		p = number_format_long(p, v);
		memcpy(p, "\r\n", 2);
		return p + 2;
	}
	memcpy(p, &number_shorts[v], sizeof(number_shorts[v]));
	return p + number_shorts[v].len + 2;
}

/* Writes V to TEXT, and returns the digits. */
static inline struct slice
number_slice(char text[NUMBER_U64_MAX_LEN], uint64_t v)
{
	return slice_of(text, (size_t)(number_format_u64(text, v) - text));
}

/* Returns how many digits V has. */
size_t number_length_u64(uint64_t v);

/* For qsort and tsearch: orders objects that begin with a uint64_t. */
static inline int
number_compare_u64(const void *left, const void *right)
{
	const uint64_t *a = left, *b = right;

	return (*a > *b) - (*a < *b);
}

/* The value of the hexadecimal digit C, or -1. */
static inline int
number_hex_digit(char c)
{
	if (c >= '0' && c <= '9')
		return c - '0';
	return (c | 0x20) >= 'a' && (c | 0x20) <= 'f' ? (c | 0x20) - 'a' + 10 : -1;
}

#endif
