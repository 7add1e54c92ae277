/* ringctl/parsers/rdb_file.h: reads an RDB file of Redis or Valkey as a stream of records.
 *
 *	"REDIS0012" | "VALKEY080"   ([opcode][data] | [type][key][value])*   0xff [CRC-64: 8]
 *
 * The reader accepts any bytes, and pulls them through a callback. It holds one record at a time, so
 * its memory is that of the largest key. proto/resp/rdb.h decodes the values, as it does for RESTORE.
 * rdb_load.h puts the records into a sink.
 */
#ifndef RINGCTL_PARSERS_RDB_FILE_H
#define RINGCTL_PARSERS_RDB_FILE_H

#include <sys/types.h>

#include "ringctl/parsers/item.h"

#define RDB_MAGIC_SIZE 9u

/* Whether a file that begins with HEAD is an RDB file. RDB_MAGIC_SIZE bytes are enough to tell. */
bool rdb_file_has_magic(struct slice head);

/* Like read(2): waits for at least one byte, and returns how many it has put at TO, 0 at the end, or
 * -1 with errno. The reader calls it only if it needs another byte, so a socket may stay open after
 * the file. */
typedef ssize_t rdb_file_read(void *context, char *to, size_t most);

enum rdb_record_kind {
	RDB_RECORD_KEY,     /* item, which may have expired; dropped */
	RDB_RECORD_SKIPPED, /* item; skip, and why in a few words. Only SKIP_DATABASE has a value */
	RDB_RECORD_LIBRARY, /* value: the code of a library of functions */
	RDB_RECORD_AUX, /* name, value: "repl-id", "repl-offset", "repl-stream-db", "lua", ... */
	RDB_RECORD_DROPPED, /* dropped: state that belongs to no key, such as a module's */
	RDB_RECORD_END,     /* the file is complete, and its checksum is right or absent */
	RDB_RECORD_ERROR,   /* see rdb_file_error */
};

/* All bytes last until the next call. Those of the file may be anything: print them as keys are. */
struct rdb_record {
	struct import_item item; /* a string's value is decoded; a structure's is an object */
	enum skip skip;
	const char *why;
	const char *dropped; /* NULL, or what Ringcache has no place for, as a printable noun */
	struct slice name, value;
};

struct rdb_file;

/* HEAD has the first bytes of the file, if the caller has read any already. NULL without memory. */
struct rdb_file *rdb_file_new(struct slice head, rdb_file_read *read, void *context);
void rdb_file_free(struct rdb_file **f);

/* Reads the next record. RDB_RECORD_END and RDB_RECORD_ERROR are final. Damage inside a value may
 * show only in the checksum, after the last key. */
enum rdb_record_kind rdb_file_next(struct rdb_file *f, struct rdb_record *record);

/* After the first record: whether the file has an RDB version above those of Redis 8.8 and Valkey 9.1.
 * Such a file is read as long as its types are known. */
bool rdb_file_is_newer(const struct rdb_file *f);

/* After RDB_RECORD_ERROR: printable text, such as
 * "the file is damaged at byte 4711, in key user:1 of database 0". */
const char *rdb_file_error(const struct rdb_file *f);

/* How many bytes the records so far have taken. After RDB_RECORD_END, the size of the file. */
uint64_t rdb_file_offset(const struct rdb_file *f);

/* After RDB_RECORD_END: the bytes that were read beyond the file. They last as long as F. */
struct slice rdb_file_rest(const struct rdb_file *f);

#endif
