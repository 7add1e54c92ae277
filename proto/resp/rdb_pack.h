/* proto/resp/rdb_pack.h: *packs*, the compact containers that Redis stores as one RDB string.
 *
 *	listpack   [bytes: 4][count: 2] ([encoding][data][length, backwards])* [0xff]
 *	ziplist    [bytes: 4][last: 4][count: 2] ([previous length][encoding][data])* [0xff]
 *	intset     [width: 4][count: 4] [integer]*
 *	zipmap     [count: 1] ([length][field] [length][padding: 1][value][padding])* [0xff]
 *
 * The reader accepts any bytes. It ignores the fields that only serve to read backwards.
 */
#ifndef PROTO_RESP_RDB_PACK_H
#define PROTO_RESP_RDB_PACK_H

#include "base/buffer.h"
#include "proto/resp/number.h"
#include "proto/resp/rdb_input.h"

enum rdb_pack_kind { RDB_UNPACKED, RDB_LISTPACK, RDB_ZIPLIST, RDB_INTSET, RDB_ZIPMAP };

struct rdb_pack {
	struct rdb_input in; /* the elements that are left */
	enum rdb_pack_kind kind;
	unsigned width;
	bool is_counted;
	uint64_t left;
};

/* BYTES must stay while the pack is read. */
struct rdb_pack rdb_pack_open(enum rdb_pack_kind kind, struct slice bytes);

/* Take the next element. The first writes an integer to TEXT; the second fails for a string. */
struct slice rdb_pack_take(struct rdb_pack *p, char text[RESP_INTEGER_MAX]);
int64_t rdb_pack_take_integer(struct rdb_pack *p);

/* Writes a listpack as an RDB string at the end of OUT. */
struct listpack_writer {
	struct buffer *out;
	size_t begin;
	uint64_t count;
};

struct listpack_writer listpack_begin(struct buffer *out);
void listpack_add(struct listpack_writer *w, struct slice string);
void listpack_add_integer(struct listpack_writer *w, int64_t integer);
void listpack_end(struct listpack_writer *w);

#endif
