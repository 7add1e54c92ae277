/* server/resp/types/object/object.h: converts between structures and objects (proto/resp/rdb.h). */
#ifndef SERVER_RESP_TYPES_OBJECT_OBJECT_H
#define SERVER_RESP_TYPES_OBJECT_OBJECT_H

#include "proto/resp/rdb.h"
#include "server/core/objects.h"
#include "server/resp/types/stream/build.h"

extern const struct object_ops resp_object_ops;

/* See object_ops.write. */
bool object_write(
    struct object_cursor *at, struct structure *s, uint64_t budget, struct buffer *out);

/* Returns the oldest type that keeps all of S, for object_cursor.type. Valkey and Redis refuse each
 * other's type for fields with TTLs. */
enum rdb_type object_oldest_type(struct structure *s, bool is_for_valkey);

/* See object_ops.write_members and read_members. */
void object_write_members(struct structure *s, struct buffer *out);
void object_read_members(struct structure *draft, unsigned type, struct slice members);

/* Builds a draft, so the thread must have no open structure or entry. */
struct object_builder {
	enum structure_result failure; /* STRUCTURE_INVALID for a bad object */
	bool is_unsupported;           /* that is because of its type */
	bool is_complete;
	uint64_t effort; /* of the last object_build */

	/* build.c's own. */
	struct store *store;
	const struct store_key *key;
	struct slice tail;
	struct rdb_reader reader;
	struct structure *draft;
	struct stream_builder stream;
	struct buffer words; /* of a message, or the encoded members that the draft still lacks */
	uint32_t queued;     /* members in WORDS, while the draft is packed */
	uint32_t top_hash;   /* the highest members_hash in a tree */
	uint64_t hashes[64]; /* of a packed draft: a bit for each members_hash modulo 4,096 */
};

/* KEY and TAIL must stay until object_builder_fini, which also takes a zeroed builder. */
void object_builder_init(
    struct object_builder *b, struct store *st, const struct store_key *key, struct slice tail);
void object_builder_fini(struct object_builder *b);

/* Takes what it can off INPUT. Returns true if it has stopped only because its effort is above
 * BUDGET. Pass the rest of INPUT again, with any further bytes. */
bool object_build(struct object_builder *b, struct slice *input, uint64_t budget);

/* Whether the bytes so far are one whole object: STRUCTURE_OK, or the error. */
enum structure_result object_verdict(const struct object_builder *b);

/* Whether it is whole, and a hash that release 0.3.0 cannot hold. */
bool object_has_deadlines(const struct object_builder *b);

/* Stores a whole object with the expiry of HEAD. STRUCTURE_REFUSED if MODE is STORE_ADD and the key
 * has an item. */
enum structure_result object_link(
    struct object_builder *b, const struct store_head *head, enum store_mode mode);

#endif
