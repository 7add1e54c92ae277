/* t/fuzz/fuzz_double.c: any score. It has the value that strtod finds, and so has its printed text. */
#include <stdint.h>
#include <stdlib.h>

#include "proto/resp/double.h"
#include "proto/resp/number.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static uint64_t
bits_of(double v)
{
	uint64_t bits;

	memcpy(&bits, &v, sizeof(bits));
	return bits;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct slice input = slice_of((const char *)data, size);
	char text[RESP_FLOAT_MAX], printed[RESP_DOUBLE_MAX], *end;
	double score, bound;
	const bool is_score = resp_parse_double(input, &score);

	if (!resp_parse_double_bound(input, &bound)) {
		ASSERT(!is_score);
		return 0;
	}
	ASSERT(!is_score || bits_of(score) == bits_of(bound));
	bytes_copy(text, input.ptr, size);
	text[size] = '\0';
	ASSERT(bits_of(strtod(text, &end)) == bits_of(bound) && *end == '\0');
	*resp_format_double(printed, bound) = '\0';
	ASSERT(bits_of(strtod(printed, &end)) == bits_of(bound) && *end == '\0');
	return 0;
}
