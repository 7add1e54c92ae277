/* proto/resp/number.h: values that are numbers, as Redis reads and writes them. Integers are
 * parsed by resp_parse_integer (parse.h). */
#ifndef PROTO_RESP_NUMBER_H
#define PROTO_RESP_NUMBER_H

#include <stdbool.h>
#include <stdint.h>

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

#endif
