/* proto/resp/dump.c: see dump.h. */
#include "proto/resp/dump.h"

#include <string.h>

#include "base/assert.h"
#include "proto/resp/number.h"

/* Redis accepts payloads up to its own version. This is that of Redis 5. */
#define VERSION_WRITTEN 9u

enum { TYPE_STRING = 0, TYPE_LAST = 31 };

/* The first byte of a length. Below LENGTH_14 it is the length itself. */
enum {
	LENGTH_14 = 0x40, /* with the upper six bits of the length */
	LENGTH_32 = 0x80,
	LENGTH_64 = 0x81,
	INTEGER_8 = 0xc0,
	INTEGER_32 = 0xc2,
	COMPRESSED = 0xc3,
};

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

static char *
write_big_endian(char *p, uint32_t v, unsigned n)
{
	while (n-- > 0)
		*p++ = (char)(v >> (8 * n));
	return p;
}

static char *
write_little_endian(char *p, uint64_t v, unsigned n)
{
	for (unsigned i = 0; i < n; i++)
		*p++ = (char)(v >> (8 * i));
	return p;
}

char *
dump_write_head(char *p, uint32_t size)
{
	*p++ = TYPE_STRING;
	if (size < 1u << 6)
		return write_big_endian(p, size, 1);
	if (size < 1u << 14)
		return write_big_endian(p, LENGTH_14 << 8 | size, 2);
	*p++ = (char)LENGTH_32;
	return write_big_endian(p, size, 4);
}

char *
dump_write_tail(char *p, uint64_t crc)
{
	char *end = write_little_endian(p, VERSION_WRITTEN, 2);

	return write_little_endian(end, dump_checksum(crc, slice_of(p, 2)), 8);
}

/* ---------------------------------------------------------------- reading */

/* Takes N bytes off IN, and appends them to the digits of *V in base 256. */
static bool
take_big_endian(struct slice *in, unsigned n, uint64_t *v)
{
	if (in->len < n)
		return false;
	for (unsigned i = 0; i < n; i++)
		*v = *v << 8 | (unsigned char)in->ptr[i];
	slice_advance(in, n);
	return true;
}

static bool
take_byte(struct slice *in, uint64_t *v)
{
	*v = 0;
	return take_big_endian(in, 1, v);
}

static uint64_t
read_little_endian(const char *p, unsigned n)
{
	uint64_t v = 0;

	while (n-- > 0)
		v = v << 8 | (unsigned char)p[n];
	return v;
}

static bool
take_length(struct slice *in, uint64_t *length)
{
	uint64_t first;

	if (!take_byte(in, &first) || first > LENGTH_64)
		return false;
	if (first < LENGTH_32) {
		*length = first % LENGTH_14;
		return take_big_endian(in, first >= LENGTH_14, length);
	}
	*length = 0;
	return take_big_endian(in, first == LENGTH_32 ? 4 : 8, length);
}

static bool
parse_integer(struct slice in, unsigned width, struct dump_string *string)
{
	const int64_t sign = INT64_C(1) << (8 * width - 1);
	char text[RESP_INTEGER_MAX];

	if (in.len != width)
		return false;
	string->encoding = DUMP_INTEGER;
	string->integer = (int32_t)(((int64_t)read_little_endian(in.ptr, width) ^ sign) - sign);
	string->size = (size_t)(resp_format_integer(text, string->integer) - text);
	return true;
}

/* Three bytes of LZF yield at most 264. A larger size is a lie, and must not cost memory. */
static bool
parse_compressed(struct slice in, struct dump_string *string)
{
	uint64_t stored, size;

	if (!take_length(&in, &stored) || !take_length(&in, &size) || stored != in.len ||
	    size > stored * (264 / 3))
		return false;
	*string = (struct dump_string){.size = size, .bytes = in, .encoding = DUMP_COMPRESSED};
	return true;
}

static bool
parse_string(struct slice in, struct dump_string *string)
{
	struct slice rest = in;
	uint64_t first, size;

	if (!take_byte(&rest, &first))
		return false;
	if (first >= INTEGER_8 && first <= INTEGER_32)
		return parse_integer(rest, 1u << (first - INTEGER_8), string);
	if (first == COMPRESSED)
		return parse_compressed(rest, string);
	if (!take_length(&in, &size) || size != in.len)
		return false;
	*string = (struct dump_string){.size = size, .bytes = in, .encoding = DUMP_PLAIN};
	return true;
}

enum dump_result
dump_parse(struct slice payload, struct dump_string *string)
{
	uint64_t type;

	if (payload.len < DUMP_TAIL_SIZE ||
	    dump_checksum(0, slice_of(payload.ptr, payload.len - 8)) !=
		read_little_endian(payload.ptr + payload.len - 8, 8))
		return DUMP_BAD_CHECKSUM;
	payload.len -= DUMP_TAIL_SIZE;
	if (!take_byte(&payload, &type) || type > TYPE_LAST)
		return DUMP_BAD_FORMAT;
	if (type != TYPE_STRING)
		return DUMP_NOT_A_STRING;
	return parse_string(payload, string) ? DUMP_OK : DUMP_BAD_FORMAT;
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
	uint64_t n = first >> 5, more = 0, back = first & 0x1f;

	if (!take_big_endian(in, n == 7, &more) || !take_big_endian(in, 1, &back))
		return false;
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
