/* proto/resp/rdb_input.c: see rdb_input.h. */
#include "proto/resp/rdb_input.h"

#include "proto/resp/number.h"

/* Three bytes of LZF yield at most 264. A larger size is a lie, and must not cost memory. */
#define LZF_GROWTH_MAX (264u / 3)

uint64_t
rdb_take_little(struct rdb_input *in, unsigned n)
{
	return __builtin_bswap64(rdb_take_big(in, n)) >> (64 - 8 * n);
}

int64_t
rdb_take_signed(struct rdb_input *in, unsigned n)
{
	const uint64_t sign = UINT64_C(1) << (8 * n - 1);

	return (int64_t)((rdb_take_little(in, n) ^ sign) - sign);
}

static uint64_t
finish_length(struct rdb_input *in, uint64_t first)
{
	if (first < RDB_LENGTH_14)
		return first;
	if (first < RDB_LENGTH_32)
		return (first - RDB_LENGTH_14) << 8 | rdb_take_big(in, 1);
	rdb_require(in, first <= RDB_LENGTH_64, RDB_BAD);
	return rdb_take_big(in, first == RDB_LENGTH_32 ? 4 : 8);
}

uint64_t
rdb_take_length(struct rdb_input *in)
{
	return finish_length(in, rdb_take_big(in, 1));
}

struct dump_string
rdb_take_string(struct rdb_input *in, size_t most)
{
	const uint64_t first = rdb_take_big(in, 1);
	struct dump_string string = {.encoding = DUMP_PLAIN};
	char text[RESP_INTEGER_MAX];
	uint64_t stored, size;

	if (first >= RDB_INTEGER_8 && first <= RDB_INTEGER_32) {
		string.encoding = DUMP_INTEGER;
		string.integer = (int32_t)rdb_take_signed(in, 1u << (first - RDB_INTEGER_8));
		string.size = (size_t)(resp_format_integer(text, string.integer) - text);
		return string;
	}
	if (first == RDB_COMPRESSED) {
		string.encoding = DUMP_COMPRESSED;
		stored = rdb_take_length(in);
		size = rdb_take_length(in);
	} else {
		stored = size = finish_length(in, first);
	}
	rdb_require(in, stored <= UINT32_MAX && size <= stored * LZF_GROWTH_MAX, RDB_BAD);
	rdb_require(in, stored <= most && size <= most, RDB_TOO_LARGE);
	string.bytes = rdb_take(in, stored);
	string.size = (size_t)size;
	return string;
}
