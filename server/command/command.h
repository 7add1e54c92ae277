/* server/command/command.h: the steps that every command takes, whatever its protocol.
 *
 *	authorize --> route --+--> await --> gate --> execute --> count
 *	                      |
 *	                      '--> forward to the key's primary, which takes the same steps
 *
 * A front end parses a command and calls command_run. Only the fast path (server/exec/step.c)
 * bypasses these steps. A Redis command that locks several keys is routed and gated as a transaction
 * (server/txn). The worker that owns the connection calls all functions.
 */
#ifndef SERVER_COMMAND_COMMAND_H
#define SERVER_COMMAND_COMMAND_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "proto/command.h"
#include "server/core/worker.h"

/* The columns of a command's row that only the server understands. */
struct command_row {
	uint8_t protocol;    /* enum protocol */
	uint8_t latency;     /* LATENCY_CLASS */
	uint16_t permission; /* bits of enum user_group; see command_groups */
};
extern const struct command_row command_rows[];

/* One command on its way through the steps. */
struct command_call {
	const struct command *cmd;
	struct store_key *key; /* its first key, hashed, if it has one */
	struct slice bytes;    /* as the client sent it; without the value if that is streamed */
	struct store_pending *pending; /* a streamed value that is complete; otherwise NULL */
	bool more_keys;                /* command_keys will continue the reply */
};

/* Takes CALL through all steps. False if it was refused, or has to wait (await.h). */
bool command_run(struct conn *c, const struct command_call *call);

/* The steps from routing on, for a front end that has authorized CALL itself. */
bool command_dispatch(struct conn *c, const struct command_call *call);

/* A longer command does not fit into a frame. If it is for another node, the connection enters
 * CONN_RELAY, and all but this many of its bytes stay in the input. They must contain its key. */
#define COMMAND_HEAD_MAX ((size_t)96 << 10)

/* A large value is streamed, so its command takes the steps in two parts. command_begin_value
 * authorizes and routes it. If it returns true, the caller receives the value into call->pending
 * and calls command_end_value. Otherwise the value is forwarded or dropped. */
bool command_begin_value(struct conn *c, const struct command_call *call);
void command_end_value(struct conn *c, const struct command_call *call);

/* The steps after routing, for a key of this node. False if the gate has refused CALL, or if its key
 * is locked: see command_waits. */
bool command_run_here(struct conn *c, const struct command_call *call);

/* The last two steps: executes CALL and counts it. */
void command_execute(struct conn *c, const struct command_call *call);

/* Deletes KEY at its primary because CMD, which was to replace its value, was refused. A client
 * must not take the old value for the new one. With --durable the value stays. */
void command_unlink(struct conn *c, const struct command *cmd, const struct store_key *key);

/* The same for a key of this node. */
void command_unlink_here(struct worker *w, const struct store_key *key);

/* Deletes KEY here, and on other nodes that may have it although it is not here. STORE_OK or
 * STORE_NOT_FOUND. */
enum store_result command_remove(struct worker *w, const struct store_key *key);

/* The second half of command_remove, for a caller that has not found KEY. False if an item has
 * arrived meanwhile: the caller starts again. */
bool command_remove_missing(struct worker *w, const struct store_key *key);

#endif
