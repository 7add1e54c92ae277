/* proto/resp/rdb_file.c: see rdb_file.h. */
#include "proto/resp/rdb_file.h"

#include <stdio.h>

#include "base/assert.h"
#include "proto/resp/rdb_writer.h"

/* ---------------------------------------------------------------- the checksum */

/* Multiplies two polynomials modulo that of the CRC. Their highest bit is the coefficient of 1. */
static uint64_t
multiply(uint64_t a, uint64_t b)
{
	const uint64_t polynomial = UINT64_C(0x95ac9329ac4bc9b5);
	uint64_t product = 0;

	for (; a != 0; a <<= 1) {
		product ^= a >> 63 ? b : 0;
		b = b >> 1 ^ (b & 1 ? polynomial : 0);
	}
	return product;
}

/* Continues CRC over COUNT zero bytes, each of which multiplies it by x^8. */
static uint64_t
checksum_zeros(uint64_t crc, uint64_t count)
{
	for (uint64_t power = UINT64_C(1) << (63 - 8); count > 0; count >>= 1) {
		crc = count & 1 ? multiply(crc, power) : crc;
		power = multiply(power, power);
	}
	return crc;
}

/* A CRC is linear, so the new head's share can replace the old one's without a second pass. */
uint64_t
rdb_file_change_version(uint64_t crc, uint64_t len, enum rdb_version from, enum rdb_version to)
{
	char old_text[RDB_FILE_MAGIC_SIZE + 1], new_text[RDB_FILE_MAGIC_SIZE + 1];
	const uint64_t change = dump_checksum(0, rdb_file_magic(old_text, from)) ^
	    dump_checksum(0, rdb_file_magic(new_text, to));

	ASSERT(len >= RDB_FILE_MAGIC_SIZE);
	return crc ^ checksum_zeros(change, len - RDB_FILE_MAGIC_SIZE);
}

/* ---------------------------------------------------------------- writing */

struct slice
rdb_file_magic(char text[RDB_FILE_MAGIC_SIZE + 1], enum rdb_version version)
{
	if (version == RDB_VALKEY_9)
		return SLICE_LITERAL("VALKEY080");
	(void)snprintf(text, RDB_FILE_MAGIC_SIZE + 1, "REDIS%04u", (unsigned)version % 100);
	return slice_of(text, RDB_FILE_MAGIC_SIZE);
}

enum rdb_version
rdb_file_version_of(unsigned type)
{
	switch (type) {
	case RDB_TYPE_STREAM_2:
		return RDB_REDIS_7_0;
	case RDB_TYPE_STREAM_3:
		return RDB_REDIS_7_2;
	case RDB_TYPE_HASH_OFFSETS:
		return RDB_REDIS_7_4;
	case RDB_TYPE_HASH_DEADLINES:
		return RDB_VALKEY_9;
	default:
		return RDB_REDIS_5;
	}
}

void
rdb_file_put_byte(struct buffer *out, unsigned byte)
{
	const char c = (char)byte;

	buffer_append(out, slice_of(&c, 1));
}

void
rdb_file_put_aux(struct buffer *out, const char *name, const char *value)
{
	rdb_file_put_byte(out, RDB_FILE_AUX);
	rdb_put_string(out, slice_of_string(name));
	rdb_put_string(out, slice_of_string(value));
}

void
rdb_file_put_database(struct buffer *out, unsigned database)
{
	rdb_file_put_byte(out, RDB_FILE_SELECT);
	rdb_put_length(out, database);
}

void
rdb_file_put_type(struct buffer *out, uint64_t expires_ms, unsigned type)
{
	if (expires_ms != 0) {
		rdb_file_put_byte(out, RDB_FILE_EXPIRY);
		buffer_append_u64(out, expires_ms);
	}
	rdb_file_put_byte(out, type);
}
