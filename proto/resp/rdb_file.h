/* proto/resp/rdb_file.h: what an RDB file has around its objects (rdb.h), for those who write one.
 *
 *	"REDIS0009"  aux fields  libraries  ([0xfe database] [0xfc expiry] type key value)*  0xff  CRC-64
 *
 * Keys may come in any order. The version is known only after the last key, so a writer begins with
 * any version, and then replaces the first bytes.
 */
#ifndef PROTO_RESP_RDB_FILE_H
#define PROTO_RESP_RDB_FILE_H

#include "base/buffer.h"

/* Versions of the RDB format. A server loads those up to its own, but Valkey refuses 12. */
enum rdb_version {
	RDB_REDIS_5 = 9,
	RDB_REDIS_7_0,     /* functions; a stream's counts for the lag of its groups */
	RDB_REDIS_7_2,     /* the time at which a consumer was active */
	RDB_REDIS_7_4,     /* hashes whose fields expire */
	RDB_VALKEY_9 = 80, /* the same, in another encoding */
};

#define RDB_FILE_MAGIC_SIZE 9u

enum {
	RDB_FILE_LIBRARY = 0xf5,
	RDB_FILE_AUX = 0xfa,
	RDB_FILE_EXPIRY = 0xfc,
	RDB_FILE_SELECT = 0xfe,
	RDB_FILE_END,
};

/* Returns the first bytes of a file with VERSION. They may lie in TEXT. */
struct slice rdb_file_magic(char text[RDB_FILE_MAGIC_SIZE + 1], enum rdb_version version);

/* Returns the oldest version that has TYPE, one of the types that we write. */
enum rdb_version rdb_file_version_of(unsigned type);

/* CRC covers the first LEN bytes of a file with the version FROM. Returns their checksum after the
 * magic has been replaced with that of TO. */
uint64_t rdb_file_change_version(
    uint64_t crc, uint64_t len, enum rdb_version from, enum rdb_version to);

/* These append to OUT. The last one writes what precedes a key; an EXPIRES_MS of 0 means never. */
void rdb_file_put_byte(struct buffer *out, unsigned byte);
void rdb_file_put_aux(struct buffer *out, const char *name, const char *value);
void rdb_file_put_database(struct buffer *out, unsigned database);
void rdb_file_put_type(struct buffer *out, uint64_t expires_ms, unsigned type);

#endif
