/* server/resp/dump/records.h: turns the copies of a store's moment into *records*.
 *
 * A record is a struct dump_head, a key and a value. Those of the scan go to a batch, which the
 * dump's thread writes once it holds no lock. Those of writers go to the scratch. Records never
 * leave the process.
 */
#ifndef SERVER_RESP_DUMP_RECORDS_H
#define SERVER_RESP_DUMP_RECORDS_H

#include "server/core/objects.h"
#include "server/resp/dump/scratch.h"
#include "slab/moment/moment.h"

/* What the value of a record is. Objects (proto/resp/rdb.h) lack their first byte, which is TYPE. */
enum dump_kind {
	KIND_STRING,
	KIND_STUB, /* a struct stub */
	KIND_OBJECT,
	KIND_LEAD, /* the bytes number INDEX of a large tree or string; only in the batch */
	KIND_PART, /* the part INDEX of COUNT; TYPE is an enum store_type; only in the scratch */
};

/* Of several records for one TREE, only the one with INDEX 0 has the key. */
struct dump_head {
	uint64_t expires_ms, value_len;
	uint32_t key_len, tree, index;
	uint32_t count; /* of a LEAD: 0 unless it is the last */
	uint32_t entries;
	uint16_t database;
	uint8_t kind, type;
};

struct dump_records {
	/* The owner sets these before the moment, and zeroes the rest. Any thread reads them. */
	struct store *store;
	struct scratch *scratch;
	int64_t epoch_ms;
	bool is_for_valkey;
	const bool *is_cancelled; /* atomic */

	/* For the dump's thread. */
	struct buffer batch;
	uint32_t tree, leads; /* the tree that the last step has left unfinished, or 0 */
	uint32_t waits;       /* steps in a row that have waited for memory */
	bool has_read;
	struct object_cursor cursor;
};

/* Their context is a struct dump_records. */
extern const struct moment_ops dump_record_ops;

/* store_moment_step for a MOMENT with those functions. */
enum moment_step dump_records_step(struct dump_records *r, struct store_moment *moment);

#endif
