/* server/exec/exec.h: the memcached front end for the directories above it: its life, the fast path, and
 * what replies are made with.
 *
 * All functions but exec_init and exec_fini are called by the worker that owns the connection. They write their answers
 * into its output, never wait, and never touch its input.
 */
#ifndef SERVER_EXEC_EXEC_H
#define SERVER_EXEC_EXEC_H

#include <stdint.h>

#include "proto/classic.h"
#include "proto/command.h"
#include "server/command/keys.h"
#include "server/core/clock.h"
#include "server/core/conn.h"
#include "server/core/worker.h"
#include "server/exec/watch.h"
#include "server/settings/settings.h"
#include "slab/store.h"

/* ---------------------------------------------------------------- life */

/* Completes a server whose first part is filled in (server/core/server.h) with the memcached front end: from then on
 * it answers clients. Called before there are workers. False, and nothing is left, where memory is out. exec_fini is
 * for when the workers are gone. */
bool exec_init(struct server *server);
void exec_fini(struct server *server);

/* Makes commands wait for SOURCE (server/command/fetch.h). Call it before any client connects. */
void exec_use_source(struct server *server, const struct item_source *source);

/* A second has passed for SERVER, a struct server. Any thread may call this between the two. */
void exec_second(void *server);

/* ---------------------------------------------------------------- answers */

/* Appends LINE to what C's client is sent. */
void exec_reply(struct conn *c, struct slice line);

/* The same as the answer to CMD, which may have asked for none (noreply). */
static inline void
exec_reply_unless_quiet(struct conn *c, const struct command *cmd, struct slice line)
{
	if (!cmd->noreply)
		exec_reply(c, line);
}

/* ---------------------------------------------------------------- gets */

/* Answers one key of get, gets, gat or gats (OP); EXPTIME is as it came. */
void exec_key(struct conn *c, enum opcode op, const struct store_key *key, int32_t exptime);

/* Ends the answer to such a command, behind its last key. */
void exec_keys_end(struct conn *c);

/* ---------------------------------------------------------------- the fast path: runs of plain requests, see runs.c */

/* The requests that a run may consist of: keys of a multi-get, and the forms of proto/plain_read.h. */
enum read_form { READ_KEY, READ_GET, READ_MG, READ_BINARY };

/* Answers up to N (at least 1) reads in a row. KEYS are prepared and lie in the requests. Returns how many are
 * answered: fewer than N where the output is full, or where the next one is not simple and needs the parser's way or
 * exec_key. */
unsigned exec_reads(struct conn *c, unsigned form, const struct store_key *keys, unsigned n);

/* The same in a cluster, for reads whose items show that this node owns them: returns how many of the first are answered,
 * which may be none. Only while the marks of all items (STORE_COPY) are those of the worker's topology. */
unsigned exec_reads_own(struct conn *c, unsigned form, const struct store_key *keys, unsigned n);

/* The same as exec_reads for one read; false where it is not simple. */
bool exec_read_one(struct conn *c, unsigned form, const struct store_key *key);

/* These functions as a table, for READ_KEY and READ_GET. */
extern const struct key_runs exec_key_runs;

/* Stores SETS[i] under KEYS[i], N of them. Returns how many are stored and answered: the next one needs the parser's
 * way. */
unsigned exec_sets(
    struct conn *c, const struct plain_set *sets, const struct store_key *keys, unsigned n);

/* ---------------------------------------------------------------- time */

/* An expiry as clients write it (0, relative up to 30 days, absolute, negative) on the store's clock, where 0 is
 * never. What is in the past is 1: the clock begins there, so it has passed at once. */
static inline uint32_t
exec_exptime(const struct worker *w, int64_t exptime)
{
	return exptime == 0 ? 0 : clock_exptime(w->server->clock, exptime);
}

#endif
