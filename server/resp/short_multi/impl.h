/* server/resp/short_multi/impl.h: what the files of this directory share. The worker that owns the
 * connection calls all functions. */
#ifndef SERVER_RESP_SHORT_MULTI_IMPL_H
#define SERVER_RESP_SHORT_MULTI_IMPL_H

#include "server/command/room.h"
#include "server/core/worker.h"
#include "server/resp/call.h"
#include "server/resp/short_multi/short.h"
#include "slab/locks/keylock.h"

/* The limits of a transaction, and of one that is forwarded. No key can be too long in so few
 * bytes, and the parser keeps no progress. */
#define SHORT_BYTES_MAX     ((size_t)60 << 10)
#define SHORT_COMMANDS_MAX  200u
#define SHORT_FORWARDED_MAX WORKER_BATCH

/* The parsed commands of one or more transactions, in a buffer of the worker's pool. */
struct short_batch {
	size_t capacity; /* of the buffer */
	unsigned count;
	struct store_key keys[SHORT_COMMANDS_MAX];
	struct store_lock locks[SHORT_COMMANDS_MAX];
	struct command commands[SHORT_COMMANDS_MAX];
};

/* One of those transactions. Command I has key I and lock I. */
struct short_txn {
	struct command *commands;
	struct store_key *keys;
	struct store_lock *locks;
	unsigned count;
	struct slice bytes; /* without MULTI and EXEC */
	bool writes, pushes;
	bool reads_much; /* it reads a range or a whole value */
	struct room_need need;
};

static inline struct slice
short_key_name(const struct short_txn *t, unsigned i)
{
	return slice_of(t->keys[i].data, t->keys[i].len);
}

static inline bool
short_writes_key(const struct short_txn *t, unsigned i)
{
	return resp_row(t->commands[i].op)->flags & CMD_WRITE;
}

/* Whether command I of T may use the whole reserve. */
static inline bool
short_removes(const struct short_txn *t, unsigned i)
{
	return short_writes_key(t, i) && t->need.access == RESERVE_ACCESS_ALL;
}

/* ---------------------------------------------------------------- batch.c */

/* NULL if memory is out. */
struct short_batch *short_batch_new(struct worker *w);
void short_batch_free(struct worker *w, struct short_batch **batch);

/* Takes commands of C off INPUT into B for as long as they may be in a short transaction, and
 * describes them in T. Their keys are not hashed yet. */
void short_batch_take(
    struct short_batch *b, struct conn *c, struct slice *input, struct short_txn *t);

/* Takes all COMMANDS of a forwarded transaction into B, which is empty, and hashes their keys. False
 * if no node forwards such a transaction. */
bool short_batch_take_forwarded(
    struct short_batch *b, struct conn *v, struct slice commands, struct short_txn *t);

/* Whether the keys of T have one primary in every topology. W has a cluster. */
bool short_is_one_group(const struct worker *w, const struct short_txn *t);

/* ---------------------------------------------------------------- execute.c */

/* Whether the primary and the replicas have room for all writes of T. */
bool short_has_room(struct worker *w, const struct short_txn *t);

/* Whether this node may execute T, whose keys it owns, without any wait or refusal. */
bool short_is_admitted(struct worker *w, const struct short_txn *t);

/* Executes T for C and replies, under the claim that this thread has entered. Does nothing and
 * returns false if T might take long, unless it MUST_RUN. */
bool short_execute(struct conn *c, const struct short_txn *t, bool must_run);

/* The same under a claim of its own. Also false if a key is locked or has cached copies. */
bool short_lock_and_execute(struct conn *c, const struct short_txn *t, bool must_run);

/* ---------------------------------------------------------------- forward.c */

/* Has NODE execute T, and replies to the EXEC of C when NODE has answered. */
void short_forward(struct conn *c, const struct short_txn *t, unsigned node);

#endif
