/* server/command/outcome.h: replies that shared code decides on, in no particular protocol.
 *
 * The code that refuses, forwards or delays a command ends it with an outcome. Only the client's
 * protocol turns the outcome into bytes (protocol_ops.write_outcome).
 */
#ifndef SERVER_COMMAND_OUTCOME_H
#define SERVER_COMMAND_OUTCOME_H

#include <stdint.h>

#include "base/slice.h"
#include "proto/command.h"

struct conn;

enum outcome_kind {
#define OUTCOME(symbol, ...) OUTCOME_##symbol,
#include "server/command/tbl/outcomes.h"
#undef OUTCOME
};

struct outcome {
	enum outcome_kind kind;
	struct slice peer; /* OUTCOME_PEER_...: the node's name; empty if the key has no node */
	struct slice why;  /* OUTCOME_REFUSED: the message */
	unsigned replicas; /* OUTCOME_REPLICAS: how many have the connection's writes */

	/* Whose command ends. Only the errors of outcome_is_outage need it; otherwise it may be NULL. */
	const struct conn *client;
};

/* A longer message is cut. */
#define OUTCOME_TEXT_MAX  256u
#define OUTCOME_REPLY_MAX (OUTCOME_TEXT_MAX + 64u)

/* Returns the error message of OUTCOME, which lies in TEXT. */
struct slice outcome_text(const struct outcome *outcome, char text[OUTCOME_TEXT_MAX]);

/* Whether a write that ends with KIND may not have been executed, through no fault of its client. */
bool outcome_loses_write(enum outcome_kind kind);

/* Whether KIND results from a failure or a change of the cluster, and so is likely to pass. False if the
 * write is known to be applied, because a retry would repeat it. */
bool outcome_is_outage(enum outcome_kind kind);

/* Counts a command of C that ends with KIND for failed_requests. outcome_reply calls it. */
void outcome_count(const struct conn *c, enum outcome_kind kind);

/* Appends the reply for OUTCOME to C's output. If a lost write has no reply, C's next `wait` fails. */
void outcome_reply(struct conn *c, struct reply_to to, struct outcome outcome);

/* Whether the last lost write that had a reply was one of C. It forgets that write. Whoever drops
 * such a reply calls outcome_lose_write for the client. */
bool outcome_take_loss(const struct conn *c);
void outcome_lose_write(struct conn *c);

#endif
