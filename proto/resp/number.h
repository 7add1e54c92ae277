/* proto/resp/number.h: values that are numbers, as Redis reads and writes them. Integers are
 * parsed by resp_parse_integer (parse.h). */
#ifndef PROTO_RESP_NUMBER_H
#define PROTO_RESP_NUMBER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/number.h"
#include "base/slice.h"

/* The most bytes of an integer, and of a float with its terminator. */
#define RESP_INTEGER_MAX 21u
#define RESP_FLOAT_MAX   5120u

/* Writes V at P, which has RESP_INTEGER_MAX bytes, and returns the end. */
char *resp_format_integer(char *p, int64_t v);

/* Parses the whole of S like strtold(3). Infinity is accepted. NaN, leading spaces, and numbers that
 * overflow or underflow to zero are not. */
bool resp_parse_float(struct slice s, long double *out);

/* Writes the finite V at P, which has RESP_FLOAT_MAX bytes, and returns the end. The text has no
 * exponent, at most 17 decimals, and no trailing zeros. */
char *resp_format_float(char *p, long double v);

#define STREAM_ID_TEXT_MAX (2 * NUMBER_U64_MAX_LEN + 8)

/* Writes an ID such as "1526919030474-55" to TEXT, and returns it. */
static inline struct slice
stream_format_id(char text[STREAM_ID_TEXT_MAX], uint64_t ms, uint64_t seq)
{
	char *p = number_format_u64(text, ms);

	*p++ = '-';
	return slice_of(text, (size_t)(number_format_u64(p, seq) - text));
}

/* The position of a range's INDEX among LENGTH bytes or bits. A negative index counts from the end. */
static inline int64_t
resp_range_position(int64_t index, int64_t length)
{
	if (index >= 0)
		return index;
	return index + length > 0 ? index + length : 0;
}

#endif
