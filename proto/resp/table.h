/* proto/resp/table.h: the table of Redis commands (tbl/commands.h) as data. Any thread.
 *
 * Their opcodes follow OP_COUNT, and are valid indexes of command_infos and command_rows.
 */
#ifndef PROTO_RESP_TABLE_H
#define PROTO_RESP_TABLE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "proto/command.h"

/* These share a column with enum command_flag. */
enum resp_flag {
	RESP_REPEATABLE = 1u << 16, /* a second execution has the same effect and reply */
	RESP_NAMES_DB = 1u << 17,   /* an argument may be the number of a database */
	RESP_BLOCKING = 1u << 18,   /* it may wait for a key to change */
	RESP_STORES = 1u << 19,     /* it replaces its first key, and only reads the others */
	RESP_CONTAINER = 1u << 20,  /* its first argument names a subcommand */
	RESP_FAST = 1u << 21,       /* Redis calls it fast: it takes constant time */
	RESP_SUBSCRIBED = 1u << 22, /* a subscriber may send it in RESP2 */
	RESP_UNQUEUED = 1u << 23,   /* it runs at once inside MULTI */
	RESP_NO_MULTI = 1u << 24,   /* it is refused inside MULTI */
	RESP_CHANNELS = 1u << 25,   /* its keys are channels: they are authorized, but not routed */
	RESP_SECRET = 1u << 26,     /* its arguments are never logged */
	RESP_GET_OPTION = 1u << 27, /* with GET or IFEQ it also needs the permission `read` */
	RESP_ORDERED = 1u << 28,    /* it waits for the connection's writes to other nodes */
	RESP_PROGRAM = 1u << 29,    /* it is made of other commands: server/resp/program.h */
	RESP_INTERNAL = 1u << 30,   /* only programs issue it; to clients it is unknown */
};

/* What a write does to the data. A list move both pops and moves. */
enum resp_effect {
	/* It can leave more data than there was, so a full node refuses it (server/command/room.h). */
	RESP_ADDS = 1u << 0,
	/* It removes data, acknowledges it, or changes an expiry. A full node accepts it. */
	RESP_REMOVES = 1u << 1,
	/* Its reply has what it removes, so that reply is never dropped (server/command/delivery.h).
	 * Any script that may write counts as a pop. */
	RESP_POPS = 1u << 2,
	/* It takes data from its first key to its second. A durable cluster confirms the addition
	 * before the removal. */
	RESP_MOVES = 1u << 3,
};

enum resp_trait {
	/* Its function decides on snapshots of all its keys: server/resp/keys/gathered.h. */
	TRAIT_GATHERED = 1u << 0,
	/* A program that server/resp/types/list/at_once.c can execute without a transaction. */
	TRAIT_ONE_TURN = 1u << 1,
	/* A script may call it, although it is about the server, the connection or scripts. */
	TRAIT_FOR_SCRIPTS = 1u << 2,
	/* It changes at most one of its keys, as BLPOP does, so a failover cannot keep half of it. */
	TRAIT_WRITES_ONE_KEY = 1u << 3,

	/* A pop that takes one element. If it has a single key, an optional argument is a count. */
	TRAIT_POPS_ONE = 1u << 4,
	/* A removal that makes a pop of a transaction that has read, as LTRIM does after LRANGE. */
	TRAIT_POPS_AFTER_READ = 1u << 5,
	/* Producers send it before they add, so it does not show that their transaction makes room. */
	TRAIT_TIDIES = 1u << 6,
	/* A removal that frees no memory, or whose reply does not show whether it has. */
	TRAIT_FREES_NOTHING = 1u << 7,

	/* A few bytes of it can make a long value or reply, so it is in no short transaction. */
	TRAIT_INFLATES = 1u << 8,
	/* Its time hardly depends on the size of the stored value. */
	TRAIT_BOUNDED = 1u << 9,
	/* The same for a structure, but it may copy a string. */
	TRAIT_COPIES_STRING = 1u << 10,
	/* It never reads a stored value, so it loads none from flash. */
	TRAIT_SKIPS_VALUE = 1u << 11,
	/* The argument after its key, or its last argument, is a member that is worth prefetching. */
	TRAIT_MEMBER_FIRST = 1u << 12,
	TRAIT_MEMBER_LAST = 1u << 13,
};

/* Values of the column `last`, for keys whose places depend on the arguments (keys.h). */
enum {
	RESP_NUMKEYS = -100,      /* the word before `first` is the number of keys */
	RESP_DEST_NUMKEYS = -101, /* `first` is a key; then come a number and so many keys */
	RESP_STREAMS = -102,      /* from `first` on: options, STREAMS, keys, and as many ids */
	RESP_STORE_OPTION =
	    -103, /* `first` is only read; the key after STORE, if any, is replaced */
};

enum resp_group {
	RESP_GROUP_STRING,
	RESP_GROUP_GENERIC,
	RESP_GROUP_CONNECTION,
	RESP_GROUP_SERVER,
	RESP_GROUP_CLUSTER,
	RESP_GROUP_PUBSUB,
	RESP_GROUP_TRANSACTIONS,
	RESP_GROUP_BITMAP,
	RESP_GROUP_HASH,
	RESP_GROUP_SET,
	RESP_GROUP_LIST,
	RESP_GROUP_SORTED_SET,
	RESP_GROUP_STREAM,
	RESP_GROUP_HYPERLOGLOG,
	RESP_GROUP_GEO,
	RESP_GROUP_SENTINEL,
	RESP_GROUP_SCRIPTING,
};

/* The real commands are RESP_OP_FIRST to RESP_OP_END - 1. */
enum resp_opcode {
	RESP_OP_NONE = OP_COUNT,
#define RESP(symbol, ...) OP_RESP_##symbol,
#include "proto/resp/tbl/commands.h"
	RESP_OP_END,
	RESP_OP_FIRST = OP_RESP_EMPTY + 1,
};

/* The command_info.flags of a row. */
#define RESP_COMMAND_FLAGS(first, flags)                                                           \
	(((flags) & (RESP_REPEATABLE - 1)) |                                                       \
	    ((first) > 0 && !((flags)&RESP_CHANNELS) ? CMD_KEY : 0) |                              \
	    ((flags)&RESP_PROGRAM ? CMD_UNBATCHED : 0))

struct resp_row {
	const char *name, *arguments, *help;
	uint32_t flags;     /* enum command_flag, enum resp_flag */
	uint32_t traits;    /* enum resp_trait */
	uint16_t key_flags; /* see resp_key_flags */
	uint8_t effect;     /* enum resp_effect */
	int8_t arity, last;
	uint8_t first, step;
	uint8_t group; /* enum resp_group */
};

extern const struct resp_row resp_rows[RESP_OP_END - OP_RESP_INVALID];

static inline const struct resp_row *
resp_row(unsigned op)
{
	return &resp_rows[op - OP_RESP_INVALID];
}

/* Whether OP, of any protocol, may add a job to a queue. */
static inline bool
resp_is_push(unsigned op)
{
	return op >= RESP_OP_FIRST && (resp_row(op)->flags & RESP_ORDERED);
}

static inline bool
resp_adds_data(unsigned op)
{
	return resp_row(op)->effect & RESP_ADDS;
}

static inline bool
resp_has_trait(unsigned op, enum resp_trait trait)
{
	return resp_row(op)->traits & trait;
}

#define RESP_KEY_FLAGS 9u

/* Among those: ACCESS; UPDATE, INSERT and DELETE. */
enum { RESP_KEY_IS_READ = 0x10, RESP_KEY_IS_WRITTEN = 0xe0 };

/* Returns a bit for each flag of key number KEY of OP. All keys after the first have the same. */
unsigned resp_key_flags(unsigned op, uint32_t key);

/* Returns "RO", "access" and so on for the number of such a bit. */
const char *resp_key_flag_name(unsigned flag);

/* Returns the subcommand WORD of the container PARENT, or the command WORD if PARENT is
 * RESP_OP_NONE. Case is ignored. RESP_OP_NONE if there is none. */
unsigned resp_find(unsigned parent, struct slice word);

#define RESP_WORD_MAX 255u

/* Has resp_find return the command OP for NAME too. NAME is unused so far, in lower case, of at most
 * RESP_WORD_MAX bytes, and stays valid. At most once for each OP, and before other threads parse. */
void resp_add_name(unsigned op, const char *name);

/* Whether ROW accepts ARGC words. */
static inline bool
resp_row_accepts(const struct resp_row *row, uint32_t argc)
{
	return row->arity >= 0 ? argc == (uint32_t)row->arity : argc >= (uint32_t)-row->arity;
}

/* Whether WORD is LOWER, which is in lower case, if case is ignored. */
bool resp_word_is(struct slice word, const char *lower);

#endif
