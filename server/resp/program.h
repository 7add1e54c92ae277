/* server/resp/program.h: a Redis command that is made of other Redis commands.
 *
 * A row with RESP_PROGRAM is executed when its transaction has locked all of its keys, on any node
 * and on an inner connection. Its executor must not touch the store. It parses the arguments, and
 * either replies with an error or calls program_start. RESUME then runs again and again:
 *
 *	switch (s->stage++) {
 *	case 0:  PROGRAM_CALL(p, SLICE_LITERAL("LINDEX"), p->call->argv[1], SLICE_LITERAL("0"));
 *	         return;
 *	case 1:  if (!program_passes_error(p) && resp_take(&p->result, &value)) ...
 *
 * Each time, RESUME issues one command, or yields. If it does neither, the program is over, and all
 * that it has written to p->conn (reply.h) is its reply. Until the first write, the transaction may
 * drop the program and run the executor again. Nothing is undone, so check types before writing.
 *
 * If all keys have one primary, the program runs there, and a command costs little more than its
 * executor. Otherwise a command for another node takes a round trip. The same holds inside MULTI and
 * in a script. One worker calls all functions.
 *
 * A program that needs no commands for local keys may run *at once*: on the client's connection, to its
 * end, and without a transaction. It must be short then.
 */
#ifndef SERVER_RESP_PROGRAM_H
#define SERVER_RESP_PROGRAM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/resp/take.h"
#include "server/resp/call.h"

struct snapshot;
struct target;

/* The keys of a transaction, with those that its programs lock as they go. */
#define PROGRAM_KEYS_MAX 2000000u

struct program {
	const struct resp_call *call; /* valid, with its arguments, until the program is over */
	struct conn *conn;            /* has the client's database and version of RESP */
	struct slice result;          /* of the last command, until the next one runs */
	uint16_t dialect;             /* for commands: at first the client's database, and RESP2 */
	bool is_at_once;
};

struct program_ops {
	void (*resume)(struct program *p, void *state);

	/* Frees what STATE owns, whether the program is over or dropped. May be NULL. */
	void (*fini)(void *state);
};

/* The last thing that the executor of CALL does. SIZE bytes of STATE are copied, and do not move
 * again. STATE owns nothing yet. */
void program_start(
    const struct resp_call *call, const struct program_ops *ops, const void *state, size_t size);

/* The program CALL may run at once if both are true. The second needs its keys local and locked. */
bool program_needs_no_commands(const struct resp_call *call);
bool program_is_short(const struct resp_call *call);

/* ---------------------------------------------------------------- for RESUME */

/* Appends a copy of a word to the command that is executed when RESUME returns.
 *
 * The command may be any that has only keys of the program or of program_may_read, also another
 * program, or a row with RESP_INTERNAL. It never blocks. It is left out of command statistics and
 * permission checks, but sends its keyspace events. If memory is out, the transaction fails. */
void program_word(struct program *p, struct slice word);
void program_integer(struct program *p, int64_t n);
void program_words(struct program *p, const struct slice *words, size_t n);

#define PROGRAM_CALL(p, ...)                                                                       \
	program_words(p, (const struct slice[]){__VA_ARGS__},                                      \
	    sizeof((const struct slice[]){__VA_ARGS__}) / sizeof(struct slice))

/* Whether the next command may read KEY, which is not a key of the program and has at most
 * KEY_BYTES_MAX bytes. That command locks it, so the transaction should be open (txn_open). If the
 * user lacks the permission or the keys are too many, replaces the reply by an error. */
bool program_may_read(struct program *p, struct slice key);

/* Has READ run at once, like a command that only reads keys of the program and has no result. C has
 * p->dialect. False if that takes a command, which it never does if p->is_at_once. */
typedef void program_reader(struct conn *c, void *context);
bool program_read_here(struct program *p, program_reader *read, void *context);

/* Gets a string for snapshot_visit and its relatives, until it returns. False after an error reply. */
typedef bool program_string_reader(
    struct program *p, void *state, const struct snapshot *value, const struct target *t);

/* Passes the string of KEY to READ, if there is one. On this node, that takes no copy. If it returns
 * false, so must RESUME: it has replied with an error, has yielded, or has issued a GET. */
bool program_get(struct program *p, struct slice key, program_string_reader *read, void *state);

/* RESUME begins with this, which passes the result of that GET to READ. False after an error reply. */
bool program_take_string(struct program *p, program_string_reader *read, void *state);

/* Whether some commands take a round trip. */
bool program_is_spread(struct program *p);

/* Lets other clients have their turn, with the keys locked. Between commands, that happens anyway. */
void program_yield(struct program *p);

/* Whether p->result is an error. If so, it replaces the reply, and RESUME should return. */
bool program_passes_error(struct program *p);

/* Drops what has been written to p->conn. */
void program_clear_reply(struct program *p);

/* Replaces the reply by the error for a failed allocation, and returns false. */
bool program_lack_memory(struct program *p);

/* Accounts for N more bytes that the program holds (server/txn/budget.h). If the budget is used up,
 * replaces the reply by an error and returns false. */
bool program_reserve(struct program *p, size_t n);

#endif
