/* server/resp/plan/multi.h: the queue of a MULTI (multi.c), and its execution (exec.c). The worker that
 * owns the connection calls all functions. */
#ifndef SERVER_RESP_PLAN_MULTI_H
#define SERVER_RESP_PLAN_MULTI_H

#include <stddef.h>

#include "base/buffer.h"
#include "server/resp/call.h"
#include "server/txn/budget.h"
#include "server/txn/txn.h"

/* The limits of one transaction, beside PLAN_KEYS_MAX. Its bytes may also be those of one command of
 * the largest size. */
#define MULTI_COMMANDS_MAX 250000u
#define MULTI_BYTES_MAX    ((size_t)128 << 20)
#define WATCH_KEYS_MAX     100000u

/* session->multi, from the first MULTI or WATCH until EXEC, DISCARD or UNWATCH. */
struct resp_multi {
	struct buffer queue; /* counted: one byte for exec.c, and the command */
	size_t commands, keys;
	uint16_t dialect;        /* of the next command in the queue */
	struct txn_watch *watch; /* NULL: no key is watched */
	struct txn_share share;  /* for both */
	bool is_declined;        /* the fast path has looked at it: see short_multi/short.h */

	/* On the cluster port: a command with a key has come; it got MOVED for SLOT. */
	bool has_key, has_moved;
	uint16_t slot;
};

/* Executes MULTI for C, which is not in one. Replies. If C HAS_INPUT behind it, this may begin a
 * report: see write_convoy.h. */
void resp_multi_begin(struct conn *c, bool has_input);

/* Takes NULL too. */
void resp_multi_free(struct resp_multi **multi);

/* Ends C's MULTI and its watches. */
void resp_multi_clear(struct conn *c);

/* The same for an EXEC that is refused with ERROR. Replies. */
void resp_multi_abort(struct conn *c, const char *error);

/* Keeps the spelling of CALL, an EXEC, for monitor_note_exec. */
void resp_multi_note_exec(const struct resp_call *call);

/* Executes the queue of MULTI, which it takes over, and replies. */
void resp_multi_execute(struct conn *c, struct resp_multi *multi);

#endif
