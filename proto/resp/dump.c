/* proto/resp/dump.c: see dump.h. */
#include "proto/resp/dump.h"

#include <string.h>

#include "base/assert.h"
#include "proto/resp/number.h"
#include "proto/resp/rdb.h"

/* ---------------------------------------------------------------- CRC-64/REDIS (Jones) */

/* A CRC is linear, so the row of a byte is the sum of the rows of its bits. */
#define CRC_BIT(byte, bit, row) ((byte) >> (bit)&1 ? UINT64_C(row) : 0)
#define CRC_1(n)                                                                                   \
	(CRC_BIT(n, 0, 0x7ad870c830358979) ^ CRC_BIT(n, 1, 0xf5b0e190606b12f2) ^                   \
	    CRC_BIT(n, 2, 0xc038e5739841b68f) ^ CRC_BIT(n, 3, 0xab28ecb46814fe75) ^                \
	    CRC_BIT(n, 4, 0x7d08ff3b88be6f81) ^ CRC_BIT(n, 5, 0xfa11fe77117cdf02) ^                \
	    CRC_BIT(n, 6, 0xdf7adabd7a6e2d6f) ^ CRC_BIT(n, 7, 0x95ac9329ac4bc9b5))
#define CRC_4(n)  CRC_1(n), CRC_1((n) + 1), CRC_1((n) + 2), CRC_1((n) + 3)
#define CRC_16(n) CRC_4(n), CRC_4((n) + 4), CRC_4((n) + 8), CRC_4((n) + 12)
#define CRC_64(n) CRC_16(n), CRC_16((n) + 16), CRC_16((n) + 32), CRC_16((n) + 48)

static const uint64_t crc_table[256] = {CRC_64(0), CRC_64(64), CRC_64(128), CRC_64(192)};

uint64_t
dump_checksum(uint64_t crc, struct slice bytes)
{
	for (size_t i = 0; i < bytes.len; i++)
		crc = crc_table[(crc ^ (unsigned char)bytes.ptr[i]) & 0xff] ^ (crc >> 8);
	return crc;
}

/* ---------------------------------------------------------------- writing */

char *
dump_write_big(char *p, uint64_t v, unsigned n)
{
	while (n-- > 0)
		*p++ = (char)(v >> (8 * n));
	return p;
}

char *
dump_write_little(char *p, uint64_t v, unsigned n)
{
	for (unsigned i = 0; i < n; i++)
		*p++ = (char)(v >> (8 * i));
	return p;
}

char *
dump_write_length(char *p, uint64_t n)
{
	if (n < 1u << 6)
		return dump_write_big(p, n, 1);
	if (n < 1u << 14)
		return dump_write_big(p, RDB_LENGTH_14 << 8 | n, 2);
	*p++ = (char)(n <= UINT32_MAX ? RDB_LENGTH_32 : RDB_LENGTH_64);
	return dump_write_big(p, n, n <= UINT32_MAX ? 4 : 8);
}

char *
dump_write_head(char *p, uint32_t size)
{
	*p++ = RDB_TYPE_STRING;
	return dump_write_length(p, size);
}

char *
dump_write_tail(char *p, enum dump_version version, uint64_t crc)
{
	char *end = dump_write_little(p, version, 2);

	return dump_write_little(end, dump_checksum(crc, slice_of(p, 2)), 8);
}

/* ---------------------------------------------------------------- reading */

enum dump_result
dump_parse(struct slice payload, struct dump_string *string)
{
	struct rdb_input in = {.bytes = payload};

	if (payload.len < DUMP_TAIL_SIZE || dump_checksum(0, payload) != 0)
		return DUMP_BAD_CHECKSUM;
	in.bytes.len -= DUMP_TAIL_SIZE;
	if (rdb_take_big(&in, 1) != RDB_TYPE_STRING)
		return DUMP_NOT_A_STRING;
	*string = rdb_take_string(&in, SIZE_MAX);
	return in.status == RDB_OK && in.bytes.len == 0 ? DUMP_OK : DUMP_BAD_FORMAT;
}

/* ---------------------------------------------------------------- LZF
 *
 *	000LLLLL <L + 1 bytes>            literal bytes
 *	LLLDDDDD DDDDDDDD                 repeat L + 2 bytes from D + 1 bytes back
 *	111DDDDD LLLLLLLL DDDDDDDD        the same for L + 9 bytes
 */

struct output {
	char *bytes;
	size_t len, size;
};

static bool
take_byte(struct slice *in, uint64_t *v)
{
	if (in->len == 0)
		return false;
	*v = (unsigned char)in->ptr[0];
	slice_advance(in, 1);
	return true;
}

static bool
copy_literal(struct slice *in, size_t n, struct output *out)
{
	if (n > in->len || n > out->size - out->len)
		return false;
	memcpy(out->bytes + out->len, in->ptr, n);
	out->len += n;
	slice_advance(in, n);
	return true;
}

static bool
copy_repeat(struct slice *in, uint64_t first, struct output *out)
{
	uint64_t n = first >> 5, more = 0, back;

	if ((n == 7 && !take_byte(in, &more)) || !take_byte(in, &back))
		return false;
	back |= (first & 0x1f) << 8;
	n += more + 2;
	if (back >= out->len || n > out->size - out->len)
		return false;
	/* The source may overlap what is being written. */
	for (; n > 0; n--, out->len++)
		out->bytes[out->len] = out->bytes[out->len - back - 1];
	return true;
}

static bool
decompress(struct slice in, struct output *out)
{
	uint64_t first;

	while (take_byte(&in, &first))
		if (!(first < 32 ? copy_literal(&in, first + 1, out)
				 : copy_repeat(&in, first, out)))
			return false;
	return out->len == out->size;
}

bool
dump_decode(const struct dump_string *string, char *out)
{
	char text[RESP_INTEGER_MAX];

	if (string->encoding == DUMP_COMPRESSED)
		return decompress(string->bytes, &(struct output){out, 0, string->size});
	if (string->encoding == DUMP_INTEGER)
		(void)resp_format_integer(text, string->integer);
	memcpy(out, string->encoding == DUMP_INTEGER ? text : string->bytes.ptr, string->size);
	return true;
}
