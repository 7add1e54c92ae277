/* proto/resp/rdb_writer.h: makes an object of the events of rdb.h.
 *
 * The writer needs no count in advance: it gives each count five bytes, and fills them in later. It
 * trusts the order of the events, and leaves out what the chosen type has no place for.
 */
#ifndef PROTO_RESP_RDB_WRITER_H
#define PROTO_RESP_RDB_WRITER_H

#include "proto/resp/rdb.h"

/* Begins zeroed, and may be used for one object after another. */
struct rdb_writer {
	struct buffer out; /* if it has failed, memory is out */

	/* The writer's own. */
	struct buffer fields; /* of the next message */
	struct rdb_writer_state {
		enum rdb_type type;
		int64_t base_ms;
		size_t members, consumers, ids; /* where these counts are; 0 = nowhere yet */
		bool has_groups, has_messages;
		uint64_t field_count;
		struct listpack_writer pack;
		size_t pack_count; /* where the open pack has its count of messages; 0 = none */
		struct rdb_id base, first;
	} at;
};

/* TYPE is a list, set, sorted set or hash without packs, or a stream. For RDB_TYPE_HASH_OFFSETS,
 * BASE_MS is the earliest deadline. */
void rdb_writer_begin(struct rdb_writer *w, enum rdb_type type, int64_t base_ms);

void rdb_writer_add(struct rdb_writer *w, const struct rdb_event *e);

/* Returns the object, which lasts until the next call. A stream must have had its RDB_META. */
struct slice rdb_writer_end(struct rdb_writer *w);

void rdb_writer_fini(struct rdb_writer *w);

/* Append a length and a string in the RDB encoding. */
void rdb_put_length(struct buffer *out, uint64_t n);
void rdb_put_string(struct buffer *out, struct slice string);

#endif
