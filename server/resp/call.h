/* server/resp/call.h: one Redis command with its arguments, as its executor gets it.
 *
 * An executor writes one reply (reply.h). It never blocks: it begins a report
 * (server/core/report.h) to wait or to write a long reply. The arguments are valid until it
 * returns. The worker that owns the connection calls all functions.
 */
#ifndef SERVER_RESP_CALL_H
#define SERVER_RESP_CALL_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "cluster/key_encode.h"
#include "proto/resp/keys.h"
#include "proto/resp/parse.h"
#include "proto/resp/table.h"
#include "server/resp/reply.h"
#include "server/resp/session.h"
#include "slab/store.h"

#define RESP_CALL_WORDS 16u

struct resp_call {
	struct conn *conn;
	struct resp_session *session;
	const struct resp_row *row;
	struct command *cmd;
	uint32_t argc;
	const struct slice *argv; /* argv[0] is the name */
	struct store_key *key;    /* the first key, encoded and hashed; NULL if there is none */
	struct resp_keys keys;

	/* The hashes and hints of all keys, or NULL. Their names may be gone: see target_of. */
	const struct store_key *prepared;

	struct resp_item *items; /* only with TRAIT_GATHERED: see keys/gathered.h */

	/* For call.c: the arguments lie in CMD, in WORDS, or in MEMORY from the worker's pool. */
	struct slice words[RESP_CALL_WORDS];
	char *memory;
	size_t capacity;
};

typedef void resp_executor(const struct resp_call *call);

#define RESP(symbol, name, group, arity, first, last, step, flags, needs, latency, executor, ...)  \
	resp_executor resp_exec_##executor;
#include "proto/resp/tbl/commands.h"

/* Makes a call of CMD, which C's protocol has parsed. If CMD has a key, its hash is put into KEY.
 * False if memory is out: the error has been replied then, and CALL needs no resp_call_fini. */
bool resp_call_init(
    struct resp_call *call, struct conn *c, struct command *cmd, struct store_key *key);
void resp_call_fini(struct resp_call *call);

/* The same for a KEY that is hashed already. The caller updates worker.now_ms. */
bool resp_call_init_hashed(
    struct resp_call *call, struct conn *c, struct command *cmd, struct store_key *key);

/* A command that was parsed from stored bytes. It must not move. */
struct stored_call {
	struct resp_call call;
	struct command cmd;
	struct store_key key;
};

/* Parses BYTES for C. False after an error reply; otherwise resp_call_fini must follow. */
bool stored_call_init(struct stored_call *s, struct conn *c, struct slice bytes);

/* The number of keys, or of channels with RESP_CHANNELS. */
static inline uint32_t
resp_key_count(const struct resp_call *call)
{
	return call->keys.count;
}

/* The index in argv of key I. */
static inline uint32_t
resp_key_index(const struct resp_call *call, uint32_t i)
{
	return resp_keys_index(call->row, call->keys, i);
}

/* keys/gathered.c: the database of the second key of CALL. It is DB, that of the first, unless MOVE
 * or COPY specifies another valid one. */
unsigned resp_gathered_target_db(const struct resp_call *call, unsigned db);

/* Whether every key of CALL has its value, as MSET requires. */
bool has_whole_pairs(const struct resp_call *call);

/* How many stored keys CALL uses: MOVE has one more than it has key arguments. */
static inline uint32_t
stored_key_count(const struct resp_call *call)
{
	return call->cmd->op == OP_RESP_MOVE ? 2 : resp_key_count(call);
}

/* The stored name of key I, which may lie in NAME, if CALL runs in the database DB. */
static inline struct slice
stored_key_name(const struct resp_call *call, unsigned db, uint32_t i, char name[STORE_KEY_MAX])
{
	if (unlikely(call->row->flags & RESP_NAMES_DB) && i == 1) {
		db = resp_gathered_target_db(call, db);
		i = call->cmd->op == OP_RESP_MOVE ? 0 : 1;
	}
	return key_encode(name, db, call->argv[resp_key_index(call, i)]);
}

/* Whether CALL runs as a program (program.h). It need not have keys. */
static inline bool
resp_is_program(const struct resp_call *call)
{
	const struct resp_row *row = call->row;

	if (likely(!(row->flags & RESP_PROGRAM)))
		return false;
	/* With one key, these are ordinary commands. */
	if (row->last == RESP_STREAMS || row->group == RESP_GROUP_GEO ||
	    call->cmd->op == OP_RESP_PFCOUNT)
		return resp_key_count(call) > 1;
	return true;
}

/* A key as the store knows it. KEY points into NAME or into the client's key. */
struct resp_key {
	struct store_key key;
	char name[STORE_KEY_MAX];
};

/* Encodes KEY, of at most KEY_BYTES_MAX bytes, for C's database, and hashes it. */
void resp_key_init(struct resp_key *k, const struct conn *c, struct slice key);

/* Parses argument I. If it is not an integer, replies and returns false. */
bool resp_integer_arg(const struct resp_call *call, uint32_t i, int64_t *out);

/* Replies that CALL has the wrong number of arguments. */
void resp_arity_error(const struct resp_call *call);

/* The precision for "%.*s" that shows at most 128 bytes of an argument in an error. */
static inline int
resp_shown(struct slice argument)
{
	return argument.len < 128 ? (int)argument.len : 128;
}

/* ---------------------------------------------------------------- run.c */

/* Takes CALL, whose keys are this node's, through gate, executor and statistics, and delays the
 * reply for --sync-replicas and --sync=always. False if the gate has refused it. */
bool resp_run_here(const struct resp_call *call);

/* Only executes and counts CALL. */
void resp_execute(const struct resp_call *call);

/* Only executes CALL. */
void resp_execute_quietly(const struct resp_call *call);

/* Whether CALL has several keys, is WATCH, or is a read that follows a WATCH in a cluster. */
bool resp_needs_locks(const struct resp_call *call);

#endif
