/* proto/resp/number.c: see number.h. */
#include "proto/resp/number.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/number.h"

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

char *
resp_format_float(char *p, long double v)
{
	const int len = snprintf(p, RESP_FLOAT_MAX, "%.17Lf", v);
	char *end = p + len;

	ASSERT(isfinite(v) && len > 0 && len < (int)RESP_FLOAT_MAX);
	while (end[-1] == '0')
		end--;
	if (end[-1] == '.')
		end--;
	if (!slice_is(slice_of(p, (size_t)(end - p)), "-0"))
		return end;
	*p = '0';
	return p + 1;
}
