/* proto/resp/dump.c: see dump.h. */
#include "proto/resp/dump.h"

#include <endian.h>
#include <lzf.h>
#include <string.h>

#include "base/assert.h"
#include "proto/resp/number.h"
#include "proto/resp/rdb.h"

/* ---------------------------------------------------------------- CRC-64/REDIS (Jones) */

#define CRC_POLYNOMIAL UINT64_C(0x95ac9329ac4bc9b5) /* reflected */

/* Row N has the CRC of a byte and N zeros. A CRC is linear, so 16 bytes take one step of independent
 * lookups (Kounavis and Berry, "slicing"). */
static uint64_t crc_table[16][256];

__attribute__((constructor)) static void
fill_crc_table(void)
{
	for (unsigned byte = 0; byte < 256; byte++) {
		uint64_t crc = byte;

		for (unsigned row = 0; row < 16; row++) {
			for (unsigned bit = 0; bit < 8; bit++)
				crc = crc >> 1 ^ (crc & 1 ? CRC_POLYNOMIAL : 0);
			crc_table[row][byte] = crc;
		}
	}
}

/* The CRC of the 8 bytes of WORD, followed by ZEROS zeros. */
static inline uint64_t
crc_of_word(uint64_t word, unsigned zeros)
{
	uint64_t(*t)[256] = &crc_table[zeros];

	return t[7][word & 0xff] ^ t[6][word >> 8 & 0xff] ^ t[5][word >> 16 & 0xff] ^
	    t[4][word >> 24 & 0xff] ^ t[3][word >> 32 & 0xff] ^ t[2][word >> 40 & 0xff] ^
	    t[1][word >> 48 & 0xff] ^ t[0][word >> 56];
}

uint64_t
dump_checksum(uint64_t crc, struct slice bytes)
{
	uint64_t words[2];
	size_t i = 0;

	for (; bytes.len - i >= sizeof(words); i += sizeof(words)) {
		memcpy(words, bytes.ptr + i, sizeof(words));
		crc = crc_of_word(le64toh(words[1]), 0) ^ crc_of_word(le64toh(words[0]) ^ crc, 8);
	}
	for (; i < bytes.len; i++)
		crc = crc_table[0][(crc ^ (unsigned char)bytes.ptr[i]) & 0xff] ^ crc >> 8;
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
dump_find_string(struct slice object, struct dump_string *string)
{
	struct rdb_input in = {.bytes = object};

	if (rdb_take_big(&in, 1) != RDB_TYPE_STRING)
		return DUMP_NOT_A_STRING;
	*string = rdb_take_string(&in, SIZE_MAX);
	return in.status == RDB_OK && in.bytes.len == 0 ? DUMP_OK : DUMP_BAD_FORMAT;
}

/* liblzf reads a byte even of empty input, and returns 0 for an error. It checks all other bounds. */
static bool
decompress(struct slice in, char *out, size_t size)
{
	return in.len > 0 && size > 0 && size <= UINT32_MAX &&
	    lzf_decompress(in.ptr, (unsigned)in.len, out, (unsigned)size) == size;
}

bool
dump_decode(const struct dump_string *string, char *out)
{
	char text[RESP_INTEGER_MAX];

	if (string->encoding == DUMP_COMPRESSED)
		return decompress(string->bytes, out, string->size);
	if (string->encoding == DUMP_INTEGER)
		(void)resp_format_integer(text, string->integer);
	memcpy(out, string->encoding == DUMP_INTEGER ? text : string->bytes.ptr, string->size);
	return true;
}

/* liblzf cannot pause. Its codes are
 *
 *	000LLLLL                       L + 1 bytes follow
 *	LLLddddd [more of L] dddddddd  L + 2 bytes from the distance d + 1; L = 7 has more
 */
bool
dump_decompress_some(struct dump_string *string, char *out, size_t *done, size_t n)
{
	const unsigned char *p = (const unsigned char *)string->bytes.ptr,
			    *end = p + string->bytes.len;
	size_t at = *done, len;

	ASSERT(string->encoding == DUMP_COMPRESSED && at <= string->size);
	for (; p < end && at - *done < n; at += len) {
		const unsigned code = *p++;
		size_t distance;

		len = code < 32 ? code + 1 : (code >> 5) + 2;
		if (code >> 5 == 7 && p < end)
			len += *p++;
		if (len > string->size - at || (size_t)(end - p) < (code < 32 ? len : 1))
			return false;
		if (code < 32) {
			memcpy(out + at, p, len);
			p += len;
			continue;
		}
		if ((distance = ((code & 31) << 8 | *p++) + 1) > at)
			return false;
		for (size_t i = at; i < at + len; i++) /* the two ranges may overlap */
			out[i] = out[i - distance];
	}
	*done = at;
	string->bytes = slice_of((const char *)p, (size_t)(end - p));
	return p < end || (at == string->size && at > 0);
}
