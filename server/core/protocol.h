/* server/core/protocol.h: the table of functions by which shared code speaks to a client.
 *
 * A protocol is one such table and one table of commands (proto/tbl/commands.h). Its front end puts
 * the table into server->protocols. Code outside the front end and the fast path never asks which
 * protocol a connection speaks.
 *
 * The worker that owns the connection calls all functions.
 */
#ifndef SERVER_CORE_PROTOCOL_H
#define SERVER_CORE_PROTOCOL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"
#include "proto/command.h"
#include "server/core/worker.h"

struct command_call;
struct frame;
struct key_plan;
struct outcome;
struct buffer;
struct slow_entry;
struct txn;

/* Executes CMD and writes the reply into C's output. KEY is its key, hashed, if it has one. An
 * executor never waits and never touches the input; a long reply is a report (report.h). */
typedef void exec_function(struct conn *c, const struct command *cmd, const struct store_key *key);

#define CLIENT_TAG_SIZE 4u

enum recognition { RECOGNITION_NO, RECOGNITION_YES, RECOGNITION_UNDECIDED };

enum get_result { GET_RESULT_NONE, GET_RESULT_HIT, GET_RESULT_MISS };

typedef void calls_visitor(
    void *context, const char *protocol, const char *command, uint64_t calls, uint64_t usec);

/* KEY is a name in the store, and lives during the call. */
typedef void request_key_visitor(void *context, struct slice key);

/* protocol_ops.inspect stops after so many keys, because it cannot yield as a multi-get does. */
#define INSPECTED_KEYS_MAX 4096u

/* What a client has said about itself. NULL: nothing. */
struct client_names {
	const char *name, *library, *version;
};

struct protocol_ops {
	const char *name; /* in `stats clients` */

	/* Whether WINDOW, the first bytes of a connection, is this protocol. Only RESP is asked. */
	enum recognition (*recognise)(const struct conn *c, struct slice window);

	/* Parses the first command of WINDOW (proto/command.h), and replies to a parse error. */
	enum parse_result (*parse)(
	    struct conn *c, struct slice window, struct command *cmd, struct parse_error *error);
	void (*reject)(struct conn *c, const struct command *cmd, const struct parse_error *error);

	/* Sets op and key of CMD by HEAD, the beginning of a command (COMMAND_HEAD_MAX), or returns
	 * false. NULL if PARSE returns PARSE_STREAM for long commands. */
	bool (*parse_head)(const struct conn *c, struct slice head, struct command *cmd);

	/* Returns the part of COMMAND that is probably its key, for prefetching. COMMAND may be any
	 * bytes. May be NULL. */
	struct slice (*guess_key)(struct slice command);

	/* Answers the plain requests that INPUT begins with, and takes them off. False if there are
	 * none. Called while FAST_INPUT is open. NULL if server/exec/step.c does it, or nobody. */
	bool (*fast_path)(struct conn *c, struct slice *input);

	/* The input is HELD bytes of a long command that has at least NEED. May pause C. Returns with how
	 * many bytes to parse again. May be NULL. */
	size_t (*incomplete)(struct conn *c, size_t held, size_t need);

	/* command_run, or a function with further checks that ends in command_dispatch. */
	bool (*run)(struct conn *c, const struct command_call *call);

	/* By enum opcode. STORE replaces the executor if the value has been streamed into PENDING. */
	exec_function *const *executors;
	void (*store)(struct conn *c, const struct command *cmd, const struct store_key *key,
	    struct store_pending *pending);

	/* Writes the reply for OUTCOME at P, which has OUTCOME_REPLY_MAX bytes, and returns its end.
	 * It writes nothing if the client has asked for no such reply. */
	char *(*write_outcome)(char *p, const struct reply_to *to, const struct outcome *outcome);

	/* Write the -vv lines for a request, a request that does not parse, and a reply. */
	void (*log_request)(const struct conn *c, const struct command *cmd, struct slice bytes);
	void (*log_invalid)(
	    const struct conn *c, struct slice bytes, const struct parse_error *error);
	void (*log_reply)(const struct conn *c, struct slice bytes);

	/* For --slow-arguments: sets the words of E to those of CMD, and its client's name to that
	 * of C. Both may be NULL. */
	void (*quote_command)(const struct command *cmd, struct slow_entry *e);
	void (*quote_client)(const struct conn *c, struct slow_entry *e);

	/* For ACL LOG: appends the line of CLIENT INFO, and returns the name of the last command. May be
	 * NULL. */
	const char *(*describe_client)(const struct conn *c, struct buffer *text);

	/* For `stats clients`; all may be NULL. INSPECT shows VISIT the keys of the request that WINDOW
	 * begins with, and returns its length, or 0 if it is not valid. It changes nothing, and is
	 * needed only if PARSE does. NAMES_OF needs a session. MAY_LIST_CLIENTS tells whether USER has
	 * PERMISSIONS for the protocol's own list of clients. */
	size_t (*inspect)(
	    const struct conn *c, struct slice window, request_key_visitor *visit, void *context);
	struct client_names (*names_of)(const struct conn *c);
	bool (*may_list_clients)(const struct user *user, unsigned permissions);

	/* If CMD is a login in the guise of another command, handles it and returns true. Called
	 * while conn_may_log_in. NULL if the protocol has commands for logging in. */
	bool (*log_in)(struct conn *c, const struct command *cmd);

	/* With server.local_users, the user of C, which has a session, may have new rules. Ends C if
	 * it has a subscription that they forbid. May be NULL. */
	void (*user_changed)(struct conn *c);

	/* For CMD_REPLICAS: the number of replicas that CMD wants to wait for. */
	unsigned (*replicas)(const struct command *cmd);

	/* For CMD_KEYS (server/command/keys.h). PLAN_KEYS lets PLAN use the fast path if it can.
	 * END_KEYS ends the reply after the last key. IS_KEY_REPLY checks that BYTES, which lie AT
	 * bytes into a peer's reply of SIZE bytes, belong to KEY. */
	void (*plan_keys)(const struct conn *c, struct key_plan *plan);
	void (*end_keys)(struct conn *c);
	bool (*is_key_reply)(
	    struct slice key, bool ends, size_t size, size_t at, struct slice bytes);

	/* Turns REPLY, the LEN bytes that another client got for the same read, into the reply for TO.
	 * The reads may differ in CLIENT_TAG_SIZE bytes at TAG_AT. NULL if replies are equal. */
	void (*share_reply)(char *reply, size_t len, const struct reply_to *to);

	/* Whether the read OP of one key has found it, as far as its REPLY shows. May be NULL. */
	enum get_result (*get_result)(unsigned op, struct slice reply);

	/* Executes KEY_OP for KEY on the inner connection C. NULL if there is no KEY_OP. Otherwise
	 * the protocol also has PLAN_KEYS, but needs no IS_KEY_REPLY. */
	void (*run_key)(struct conn *c, struct store_key *key);

	/* Executes STEP of a transaction (server/txn/txn.h) on the inner connection C, and replies.
	 * The keys are locked and have passed the gate. NULL if the protocol has no transactions. */
	void (*run_step)(struct conn *c, struct slice step);

	/* With run_step: whether the first write among the counted STEPS is WRITE_UPDATES (command/room.h). */
	bool (*updates_first)(struct conn *c, struct slice steps);

	/* Makes the transaction for the STEPS of a guest (txn_is_guest), as the user of the inner
	 * connection C, and does not start it. NULL if STEPS are refused, or memory is out. */
	struct txn *(*host)(struct conn *c, struct slice steps);

	/* Executes the COMMANDS of FRAME, which has FORWARD_FLAG_TRANSACTION, and answers FRAME now or
	 * later. Resets V, the inner connection of L. False if COMMANDS are malformed. May be NULL. */
	bool (*answer_transaction)(
	    struct link *l, const struct frame *frame, struct conn *v, struct slice commands);

	/* Replaces worker_queue_turn for a connection with conn_front.scripted. */
	void (*wake_scripted)(struct conn *c);

	/* W is stopping, and is about to send to its peers for the last time. Only RESP is told. */
	void (*worker_stops)(struct worker *w);

	/* W has no clients any more, and is about to be freed. May be NULL. */
	void (*worker_fini)(struct worker *w);

	/* For protocols with a conn.session. IS_SUBSCRIBED tells whether the client waits for messages,
	 * and so is never idle. REPORT_ENDED is called after the last piece of a report. */
	bool (*is_subscribed)(const struct conn *c);
	void (*report_ended)(struct conn *c);

	/* Before each turn of a report of C, which has a session: sets outq.extra_room (finish.h). */
	void (*run_ahead)(struct conn *c);

	/* Whether CMD waits during CLIENT PAUSE (server/exec/pause.h). NULL: its row decides. */
	bool (*is_paused)(struct conn *c, struct command *cmd, bool pauses_all);

	/* Whether CMD waits while the load gate is closed (load_gate.h). If not, RUN must refuse it
	 * unless it needs no item. NULL: all commands wait. */
	bool (*waits_for_load)(struct conn *c, struct command *cmd);

	/* Called each second while C, which has a session, has a large input buffer: input_budget.h. */
	void (*check_stall)(struct conn *c);

	/* W was woken by another thread or an alarm. Only RESP is told. */
	void (*woken)(struct worker *w);

	/* Reports the calls and the execution time of each command. NULL if they are not counted. */
	void (*visit_calls)(const struct server *server, calls_visitor *visit, void *context);

	/* Frees conn.session. NULL if the protocol has none. */
	void (*free_session)(struct conn *c);

	uint32_t frame_version; /* the lowest with which a peer can execute its commands */
	uint16_t key_op;        /* a read without CMD_KEYS that is forwarded in batches */
	struct slice trailer;   /* the bytes that follow a value */
	uint8_t latency;        /* enum latency_protocol of forwarded commands */
	uint8_t tag_at;         /* see SHARE_REPLY; 0 = commands have no tag */
	bool keeps_login;       /* a failed login does not end the previous one */
};

static inline const struct protocol_ops *
protocol_of(const struct conn *c)
{
	return c->worker->server->protocols[c->protocol];
}

#endif
