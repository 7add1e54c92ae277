/* proto/resp/rdb_input.h: numbers and strings in Redis' RDB encoding.
 *
 * The functions take any bytes. After the first error they take nothing more and return zeros, so a
 * caller checks the status once for several calls.
 */
#ifndef PROTO_RESP_RDB_INPUT_H
#define PROTO_RESP_RDB_INPUT_H

#include "proto/resp/dump.h"

enum rdb_status {
	RDB_OK,
	RDB_END,
	RDB_MORE, /* the bytes end too early */
	RDB_BAD,
	RDB_UNSUPPORTED, /* a module's type, or an unknown one */
	RDB_TOO_LARGE,
	RDB_NO_MEMORY,
};

/* The first byte of a length. Below RDB_LENGTH_14 it is the length itself. */
enum {
	RDB_LENGTH_14 = 0x40, /* with the upper six bits of the length */
	RDB_LENGTH_32 = 0x80,
	RDB_LENGTH_64 = 0x81,
	RDB_INTEGER_8 = 0xc0,
	RDB_INTEGER_32 = 0xc2,
	RDB_COMPRESSED = 0xc3,
};

struct rdb_input {
	struct slice bytes;
	enum rdb_status status;
};

/* Sets STATUS unless CONDITION holds, or IN has an error already. */
static inline void
rdb_require(struct rdb_input *in, bool condition, enum rdb_status status)
{
	if (!condition && in->status == RDB_OK)
		in->status = status;
}

static inline struct slice
rdb_take(struct rdb_input *in, uint64_t n)
{
	const char *begin = in->bytes.ptr;

	rdb_require(in, n <= in->bytes.len, RDB_MORE);
	if (in->status != RDB_OK)
		return SLICE_LITERAL("");
	slice_advance(&in->bytes, (size_t)n);
	return slice_of(begin, (size_t)n);
}

/* Numbers of 1 to 8 bytes. A signed one is little endian. */
static inline uint64_t
rdb_take_big(struct rdb_input *in, unsigned n)
{
	const struct slice bytes = rdb_take(in, n);
	uint64_t v = 0;

	for (size_t i = 0; i < bytes.len; i++)
		v = v << 8 | (unsigned char)bytes.ptr[i];
	return v;
}

uint64_t rdb_take_little(struct rdb_input *in, unsigned n);
int64_t rdb_take_signed(struct rdb_input *in, unsigned n);

uint64_t rdb_take_length(struct rdb_input *in);

/* RDB_TOO_LARGE if the string has more than MOST bytes, even before they have arrived. */
struct dump_string rdb_take_string(struct rdb_input *in, size_t most);

#endif
