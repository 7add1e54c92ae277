/* proto/resp/rdb.h: reads a hash, set, list, sorted set or stream in Redis' RDB encoding.
 *
 * An *object* is a byte for its type and then the data: a payload of DUMP without the tail (dump.h).
 * The reader turns it into *events*, one for each call, so the caller can stop after any of them. It
 * accepts any bytes, in pieces of any size. It checks the encoding, but does not look for duplicates.
 */
#ifndef PROTO_RESP_RDB_H
#define PROTO_RESP_RDB_H

#include "proto/resp/rdb_pack.h"

/* The first byte of an object. */
enum rdb_type {
	RDB_TYPE_STRING,
	RDB_TYPE_LIST,
	RDB_TYPE_SET,
	RDB_TYPE_ZSET_TEXT,
	RDB_TYPE_HASH,
	RDB_TYPE_ZSET,
	RDB_TYPE_MODULE = 7, /* not decoded */
	RDB_TYPE_HASH_TIMES, /* no server uses this number: see below */
	RDB_TYPE_HASH_ZIPMAP,
	RDB_TYPE_LIST_ZIPLIST,
	RDB_TYPE_SET_INTSET,
	RDB_TYPE_ZSET_ZIPLIST,
	RDB_TYPE_HASH_ZIPLIST,
	RDB_TYPE_QUICKLIST,
	RDB_TYPE_STREAM,
	RDB_TYPE_HASH_LISTPACK,
	RDB_TYPE_ZSET_LISTPACK,
	RDB_TYPE_QUICKLIST_2,
	RDB_TYPE_STREAM_2, /* Redis 7.0: with the counts for a group's lag */
	RDB_TYPE_SET_LISTPACK,
	RDB_TYPE_STREAM_3, /* Redis 7.2: with the time at which a consumer was active */

	/* Hashes whose fields expire. The release candidate of Redis 7.4 wrote no base time. Its 22
	 * (deadline or 0, field, value) clashes with Valkey's, and is RDB_TYPE_HASH_TIMES here. */
	RDB_TYPE_HASH_DEADLINES,      /* Valkey 9.0: field, value, deadline or -1 */
	RDB_TYPE_HASH_LISTPACK_TIMES, /* that release candidate: field, value, deadline or 0 */
	RDB_TYPE_HASH_OFFSETS,        /* Redis 7.4: a base time; offset + 1 or 0, field, value */
	RDB_TYPE_HASH_LISTPACK_DEADLINES, /* Redis 7.4: a base time; field, value, deadline or 0 */

	RDB_TYPE_STREAM_4, /* Redis 8.6: with the records of idempotent producers */
	RDB_TYPE_STREAM_5, /* Redis 8.8: with the entries that XNACK has released */
	RDB_TYPE_ARRAY,    /* Redis 8.8; not decoded */
	RDB_TYPES,
};

/* The numbers of enum store_type. */
enum rdb_family { RDB_OTHER, RDB_HASH, RDB_SET, RDB_LIST, RDB_ZSET, RDB_STREAM };

/* A stream is: (FIELD+ MESSAGE)* META (GROUP PENDING* (CONSUMER OWNED*)*)*
 * Entries that XNACK has released get a consumer with an empty name, as in Redis' XPENDING. */
enum rdb_event_kind {
	RDB_NOTHING,
	RDB_MEMBER,   /* name; of a hash: value, time_ms (its deadline); of a sorted set: score */
	RDB_FIELD,    /* name, value */
	RDB_MESSAGE,  /* id */
	RDB_META,     /* id: the last; deleted_id; count: of messages; added */
	RDB_GROUP,    /* name, id: the last delivered; count: of entries read */
	RDB_PENDING,  /* id, time_ms, count: of deliveries */
	RDB_CONSUMER, /* name, time_ms, active_ms */
	RDB_OWNED,    /* id */
};

struct rdb_id {
	uint64_t ms, seq;
};

/* What the kind does not use is 0. The slices last until the next call, if the input does. */
struct rdb_event {
	enum rdb_event_kind kind;
	struct slice name, value;
	struct {
		double score; /* never NaN */
		struct rdb_id id, deleted_id;
		uint64_t count, added;
		int64_t time_ms, active_ms;
	} n;
};

/* What an object has, and its events lack. */
enum {
	RDB_DROPPED_RECORDS = 1,  /* of XADD IDMP */
	RDB_DROPPED_RELEASES = 2, /* the order of the entries that XNACK has released */
};

/* Begins zeroed, except for STRING_MAX. */
struct rdb_reader {
	size_t string_max; /* bytes of an element or a pack */

	/* Set by the first event. */
	enum rdb_type type;
	enum rdb_family family;
	uint64_t announced; /* members of RDB_TYPE_HASH or RDB_TYPE_SET; otherwise 0 */

	uint64_t decoded; /* bytes of strings so far */
	unsigned dropped; /* RDB_DROPPED_ bits */

	/* The reader's own. */
	struct rdb_place {
		unsigned stage;
		uint64_t left; /* members, packs, groups or producers */
		uint64_t consumers, ids;
	} at;
	struct buffer strings[2];
	char texts[2][RESP_INTEGER_MAX];
	struct rdb_pack pack;
	int64_t base_ms;

	/* In a pack of a stream. */
	struct rdb_id base, id;
	struct rdb_pack shared,
	    names; /* the fields that messages may share, and the rest of them */
	uint64_t shared_count, fields, flags;
	bool is_amid_message;
};

/* RDB_OTHER unless the reader decodes objects of TYPE. */
enum rdb_family rdb_family_of(unsigned type);

/* Takes the next event off INPUT. After RDB_MORE, call again with the rest of INPUT and more bytes.
 * Any other result but RDB_OK is final. After RDB_END, INPUT has what follows the object. */
enum rdb_status rdb_next(struct rdb_reader *r, struct slice *input, struct rdb_event *event);

void rdb_reader_fini(struct rdb_reader *r);

#endif
