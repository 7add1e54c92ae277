/* proto/resp/dump.h: the payload of DUMP and RESTORE, in Redis' RDB encoding. For a string:
 *
 *	[type: 1][length: 1 to 9][the string][RDB version: 2][CRC-64 of all before it: 8]
 *	'---------- head --------'           '------------------ tail -----------------'
 *
 * Redis may also encode the string as an integer, or compress it with LZF. Both are read, and
 * neither is written. Other types have the same tail, and rdb.h reads what precedes it.
 */
#ifndef PROTO_RESP_DUMP_H
#define PROTO_RESP_DUMP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

#define DUMP_HEAD_MAX   6u
#define DUMP_TAIL_SIZE  10u
#define DUMP_LENGTH_MAX 9u

/* Redis accepts payloads up to its own RDB version. */
enum dump_version { DUMP_FOR_REDIS_5 = 9, DUMP_FOR_REDIS_7, DUMP_FOR_VALKEY_9 = 80 };

/* Continues the checksum CRC, which starts at 0, over BYTES. Over an intact payload it is 0. */
uint64_t dump_checksum(uint64_t crc, struct slice bytes);

/* Write at P and return the end. SIZE is that of the string; CRC covers the head and the string. */
char *dump_write_head(char *p, uint32_t size);
char *dump_write_tail(char *p, enum dump_version version, uint64_t crc);
char *dump_write_length(char *p, uint64_t n);

/* The same for V in N bytes, big or little endian. */
char *dump_write_big(char *p, uint64_t v, unsigned n);
char *dump_write_little(char *p, uint64_t v, unsigned n);

enum dump_result {
	DUMP_OK,
	DUMP_BAD_FORMAT,
	DUMP_NOT_A_STRING,
};

/* The string of a payload. */
struct dump_string {
	size_t size;        /* when it is decoded */
	struct slice bytes; /* in the payload */
	enum { DUMP_PLAIN, DUMP_INTEGER, DUMP_COMPRESSED } encoding;
	int32_t integer;
};

/* Finds the string in OBJECT, a payload without its tail. The RDB version does not matter: all
 * versions of Redis and Valkey encode strings alike. */
enum dump_result dump_find_string(struct slice object, struct dump_string *string);

/* Writes string->size bytes to OUT. False if the compressed data is corrupt. */
bool dump_decode(const struct dump_string *string, char *out);

/* The same in steps, for a compressed string. OUT has *DONE bytes, and gets about N more. Their code
 * is taken off string->bytes, which is empty at the end. */
bool dump_decompress_some(struct dump_string *string, char *out, size_t *done, size_t n);

#endif
