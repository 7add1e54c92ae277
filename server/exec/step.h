/* server/exec/step.h: between the files that take a client's input. Each exec_step_... is the handler of a state
 * (struct conn_handler): it takes what it can off the front of INPUT, and returns false where it cannot go on without
 * more bytes.
 *
 *	CONN_COMMANDS   step.c      requests that are plain and stand in a row: the fast path
 *	                batch.c     all others, by the parser
 *	CONN_KEYS       multiget.c  the keys of a get, a chunk at a time
 *	CONN_STREAM     stream.c    a long value, as it arrives
 */
#ifndef SERVER_EXEC_STEP_H
#define SERVER_EXEC_STEP_H

#include <stdbool.h>

#include "base/slice.h"
#include "server/core/conn.h"
#include "server/core/worker.h"
#include "server/exec/exec.h"
#include "slab/store.h"

bool exec_step_commands(struct conn *c, struct slice *input);
bool exec_step_keys(struct conn *c, struct slice *input);
bool exec_step_stream(struct conn *c, struct slice *input);

/* Names the key of a command or run, which is then hashed with the others (store_prepare). BYTES stay where they
 * are. */
static inline void
key_set(struct store_key *key, struct slice bytes)
{
	key->data = bytes.ptr;
	key->len = (uint16_t)bytes.len;
}

/* ---------------------------------------------------------------- routed.c */

/* The fast path in a cluster. These answer the N reads or sets that INPUT begins with, here or at
 * their primaries. The requests are in the worker's arrays. They return how many are answered:
 * fewer if the output is full, or if the next request needs the parser. */
unsigned routed_reads(struct conn *c, enum read_form form, unsigned n, struct slice input);
unsigned routed_sets(struct conn *c, unsigned n, struct slice input);

/* The same for sets on a standalone server with --sync=always. */
unsigned held_sets(struct conn *c, unsigned n);

/* Sends request I of the run to NODE. A peer's request is refused instead. */
static inline void
routed_forward(
    struct conn *c, unsigned i, struct slice input, int node, const struct forward_how *how)
{
	const struct worker *w = c->worker;
	const size_t begin = i > 0 ? w->ends[i - 1] : 0;

	if (c->inner)
		c->not_owner = true;
	else
		command_routes(w)->forward(c, slice_of(w->keys[i].data, w->keys[i].len),
		    (unsigned)node, slice_of(input.ptr + begin, w->ends[i] - begin), how);
}

/* Executes N of a protocol's SETS here, from index FIRST on. Returns how many are answered. */
typedef unsigned local_sets(struct conn *c, const void *sets, unsigned first, unsigned n);

/* routed_sets for any protocol. Consecutive keys of this node are stored together. Such runs are
 * short, so their values are prefetched here, while other sets are forwarded. */
static ALWAYS_INLINE unsigned
routed_sets_with(struct conn *c, local_sets *here, const void *sets, unsigned n, struct slice input,
    const struct forward_how *how)
{
	struct worker *w = c->worker;
	int nodes[WORKER_BATCH];
	unsigned i;

	command_prepare_routes(w, w->keys, n);
	for (i = 0; i < n; i++) {
		nodes[i] = command_routes(w)->primary(w, &w->keys[i], false);
		if (i > 0 && w->ends[i] - w->ends[i - 1] >= STORE_PREPARED_VALUE_MIN &&
		    nodes[i] == ROUTE_LOCAL && nodes[i - 1] != ROUTE_LOCAL)
			store_prepare_value(&w->keys[i], w->ends[i] - w->ends[i - 1]);
	}
	for (i = 0; i < n && (i == 0 || !conn_full(c));) {
		unsigned own = i;

		while (own < n && nodes[own] == ROUTE_LOCAL)
			own++;
		if (own == i)
			routed_forward(c, i++, input, nodes[own], how);
		else if ((i += here(c, sets, i, own - i)) < own)
			break;
	}
	return i;
}

/* ---------------------------------------------------------------- batch.c */

/* Parses a batch of commands and executes it. The same result as a handler's. */
bool batch_step(struct conn *c, struct slice *input);

/* ---------------------------------------------------------------- multiget.c */

/* Begins CONN_KEYS: the next bytes of the input are KEYS of a get, gets, gat or gats (OP), and then TAIL bytes that
 * end the line. EXPTIME is as it came. */
void multiget_begin(
    struct conn *c, enum opcode op, int32_t exptime, struct slice keys, size_t tail);

/* The same for CMD, which ends END bytes into INPUT, from its key at FIRST on. Returns how far into INPUT it is
 * done. */
size_t multiget_begin_at(
    struct conn *c, const struct command *cmd, struct slice input, const char *first, size_t end);

/* ---------------------------------------------------------------- stream.c */

/* Begins CONN_STREAM, or refuses the command: HEAD are its bytes up to the value, which parse as PARSE_STREAM. */
void stream_begin(struct conn *c, struct slice head);

/* Drops what there is of a stream. For connections that leave CONN_STREAM before its end. */
void stream_free(struct conn *c);

/* Refuses the value that C is sending, as if memory was out, and drops the rest of it as it comes. */
void stream_give_up(struct conn *c);

#endif
