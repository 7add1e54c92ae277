/* proto/resp/number.c: see number.h. */
#include "proto/resp/number.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/number.h"

#define DECIMALS_ONE UINT64_C(100000000000000000) /* 1, with the 17 decimals of a float */
#define HALF         (UINT64_C(1) << 63)

__extension__ typedef unsigned __int128 uint128;

char *
resp_format_integer(char *p, int64_t v)
{
	if (v >= 0)
		return number_format_u64(p, (uint64_t)v);
	*p = '-';
	return number_format_u64(p + 1, 0 - (uint64_t)v);
}

bool
resp_parse_float(struct slice s, long double *out)
{
	char text[RESP_FLOAT_MAX], *end;
	long double v;

	if (s.len == 0 || s.len >= sizeof(text) || byte_is_space(s.ptr[0]))
		return false;
	memcpy(text, s.ptr, s.len);
	text[s.len] = '\0';
	errno = 0;
	v = strtold(text, &end);
	if (end != text + s.len || isnan(v) || (errno == ERANGE && (isinf(v) || v == 0)))
		return false;
	*out = v;
	return true;
}

/* Returns the whole part of *V, and replaces *V by its fraction times 2^64. */
static inline uint64_t
take_whole(long double *v)
{
	const uint64_t whole = (uint64_t)*v;

	*v = (*v - (long double)whole) * 0x1p64L;
	return whole;
}

/* Writes what printf does for "%.17Lf", but without the sign. That is exact if the bits of V lie
 * within 63 places before the binary point and 128 after it; otherwise it returns NULL. */
static char *
format_fixed(char *p, long double v)
{
	uint64_t whole, high, low, decimals, cut;
	uint128 below, product;
	char *point;

	if (v >= 0x1p63L)
		return NULL;
	whole = take_whole(&v);
	high = take_whole(&v);
	low = take_whole(&v);
	if (v > 0)
		return NULL;
	below = (uint128)low * DECIMALS_ONE;
	product = (uint128)high * DECIMALS_ONE + (uint64_t)(below >> 64);
	decimals = (uint64_t)(product >> 64);

	/* A tie goes to the even digit. The lowest bit of CUT stands for all that follow it. */
	cut = (uint64_t)product | ((uint64_t)below != 0);
	decimals += cut > HALF || (cut == HALF && decimals % 2 == 1);
	point = number_format_u64(p, whole + decimals / DECIMALS_ONE);
	p = number_format_u64(point, DECIMALS_ONE + decimals % DECIMALS_ONE);
	*point = '.'; /* in place of the 1 that has kept the zeros */
	return p;
}

char *
resp_format_float(char *p, long double v)
{
	char *digits = p + (v < 0), *end;

	ASSERT(isfinite(v));
	*p = '-';
	if ((end = format_fixed(digits, fabsl(v))) == NULL) {
		const int len = snprintf(p, RESP_FLOAT_MAX, "%.17Lf", v);

		ASSERT(len > 0 && len < (int)RESP_FLOAT_MAX);
		end = p + len;
	}
	while (end[-1] == '0')
		end--;
	if (end[-1] == '.')
		end--;
	if (!slice_is(slice_of(p, (size_t)(end - p)), "-0"))
		return end;
	*p = '0';
	return p + 1;
}
