/* proto/resp/double.h: doubles, such as scores, as Redis 7.2 reads and writes them. Any thread. */
#ifndef PROTO_RESP_DOUBLE_H
#define PROTO_RESP_DOUBLE_H

#include <stdbool.h>

#include "base/slice.h"

#define RESP_DOUBLE_MAX 32u

/* Parses the whole of S like strtod(3). Infinity is accepted. NaN, leading spaces, numbers that
 * overflow or underflow to zero, and texts of RESP_FLOAT_MAX bytes or more are not. */
bool resp_parse_double(struct slice s, double *out);

/* The same for the end of a range, where Redis is lenient: S may be empty, begin with spaces, be out
 * of range, which sets errno to ERANGE, or end at a zero byte. */
bool resp_parse_double_bound(struct slice s, double *out);

/* Writes a text that parses as V at P, which has RESP_DOUBLE_MAX bytes, and returns the end. */
char *resp_format_double(char *p, double v);

#endif
