/* server/core/objects.h: structures in the commands `backup`, `restore` and `stats bigkeys`.
 *
 * They travel as objects in Redis' RDB encoding (proto/resp/rdb.h). Only server/resp knows the
 * types, so it provides server->objects. The worker that owns the connection calls all functions.
 */
#ifndef SERVER_CORE_OBJECTS_H
#define SERVER_CORE_OBJECTS_H

#include "proto/command.h"
#include "proto/reply.h"
#include "slab/structure.h"

struct conn;
struct worker;

/* How far a structure has been written. It begins zeroed, except for the first two fields. */
struct object_cursor {
	bool is_for_dump; /* write what Redis 7.0 can read */
	uint8_t type;     /* 0, or the enum rdb_type that the caller has written already */
	unsigned stage;
	struct object_ranks {
		uint32_t next, end;
	} members, groups, consumers, ids;
	uint64_t packs, group, base_ms;
};

struct object_ops {
	/* Appends the next bytes of S to OUT, until s->effort is above BUDGET. True at the end. S must
	 * not change between the calls. */
	bool (*write)(
	    struct object_cursor *at, struct structure *s, uint64_t budget, struct buffer *out);

	/* Executes a `restore` with the flag o. HEAD has the expiry. */
	void (*restore)(struct conn *c, const struct command *cmd, const struct store_key *key,
	    const struct store_head *head);

	/* Gives up the object that C has begun to restore. */
	void (*abandon)(struct conn *c);

	/* What TYPE replies, and what HLEN, XLEN and their like do. */
	const char *(*type_name)(unsigned type);
	uint32_t (*length)(struct structure *s);

	/* Makes the empty PAYLOAD that of FUNCTION DUMP, unless there are no libraries. */
	void (*dump_functions)(const struct worker *w, struct buffer *payload);

	/* For other regions (doc/dev/formats.md): appends the members of S, which is no stream, to OUT. */
	void (*write_members)(struct structure *s, struct buffer *out);

	/* Puts the MEMBERS of a structure of TYPE, which may be malformed, into DRAFT. That is new, not a
	 * tree, and has the family of TYPE. Any error makes it fail. */
	void (*read_members)(struct structure *draft, unsigned type, struct slice members);
};

/* Writes the reply to a `restore` with the flag c, which has stored an item with SEQNO. */
#define OBJECT_RECEIPT_MAX (4 + REPLY_NUMBER_MAX)

static inline struct slice
object_receipt(char line[OBJECT_RECEIPT_MAX], uint64_t seqno)
{
	return slice_of(line, (size_t)(reply_number(mempcpy(line, "HD c", 4), seqno) - line));
}

#endif
