/* server/exec/step.c: the fast path of a client's input: requests of the plainest forms, recognised without a parser.
 *
 * Up to WORKER_BATCH requests of one form that stand in a row are cut, their keys are hashed together, and what their
 * look-ups will touch is prefetched; then runs.c answers them together. What is not plain, or turns out to need more
 * than a look, goes through parser and executors (batch.c), which know everything: the answers are the same.
 *
 * The instructions of this file and of runs.c are counted (bench/instructions).
 */
#include "server/exec/step.h"

#include "proto/classic.h"
#include "proto/plain_read.h"
#include "server/command/await.h"
#include "server/core/protocol.h"
#include "server/exec/exec.h"
#include "server/exec/fast_path.h"

/* Recognises a plain read between P and END: see proto/plain_read.h. */
typedef size_t plain_read(const char *p, const char *end, struct slice *key);

/* Cuts requests that READ recognises off the front of INPUT, into the worker's keys and ends; returns how many. */
static ALWAYS_INLINE unsigned
cut_reads(struct worker *w, struct slice input, plain_read *read)
{
	const char *at = input.ptr, *end = at + input.len;
	struct slice key;
	unsigned n = 0;
	size_t used;

	while (n < WORKER_BATCH && (used = read(at, end, &key)) != 0) {
		key_set(&w->keys[n], key);
		at += used;
		w->ends[n++] = (size_t)(at - input.ptr);
	}
	return n;
}

/* Answers a get that is not simple as an executor does. Not once keys may be locked. */
static void
answer_get(struct conn *c, const struct store_key *key)
{
	exec_key(c, OP_GET, key, 0);
	exec_keys_end(c);
}

/* Answers the one read that the input consists of. KEY is prepared, and this node's. False where the parser's way
 * must answer. */
static bool
run_one(struct conn *c, enum read_form form, const struct store_key *key)
{
	if (likely(exec_read_one(c, form, key)))
		return true;
	if (form != READ_GET || await_is_on(c->worker))
		return false;
	answer_get(c, key);
	return true;
}

static ALWAYS_INLINE enum latency_protocol
latency_of(enum read_form form)
{
	return form == READ_MG ? LATENCY_META : form == READ_BINARY ? LATENCY_BINARY : LATENCY_TEXT;
}

/* Whether this node may answer a read of KEY. */
static inline bool
is_here(struct conn *c, const struct store_key *key)
{
	return likely(c->worker->cluster == NULL) ||
	    (!c->inner &&
		command_routes(c->worker)->primary(c->worker, key, !c->reads_primary) ==
		    ROUTE_LOCAL);
}

/* Answers the reads of FORM, which READ recognises, that INPUT begins with. False where there are none, or where the
 * parser's way must answer the first. */
static ALWAYS_INLINE bool
run_reads(struct conn *c, struct slice *input, enum read_form form, plain_read *read)
{
	struct worker *w = c->worker;
	struct slice key;
	unsigned n;
	size_t used;

	used = read(input->ptr, input->ptr + input->len, &key);
	if (used == 0 || !fast_path_is_open(c, FAST_READS, FAST_INPUT))
		return false;
	worker_begin_reads(w, latency_of(form));
	if (used == input->len) {
		key_set(&w->keys[0], key);
		store_prepare_one(w->store, &w->keys[0]);
		if (is_here(c, &w->keys[0])) {
			if (!run_one(c, form, &w->keys[0]))
				return false;
			slice_advance(input, input->len);
			return true;
		}
	}
	n = cut_reads(w, *input, read);
	store_prepare(w->store, w->keys, n);
	n = likely(w->cluster == NULL) ? exec_reads(c, form, w->keys, n)
				       : routed_reads(c, form, n, *input);
	if (unlikely(n == 0) && form == READ_GET && !await_is_on(w)) {
		answer_get(c, &w->keys[0]);
		n = 1;
	}
	if (n > 0)
		slice_advance(input, w->ends[n - 1]);
	return n > 0;
}

/* Stores by the plain sets that INPUT begins with; returns how many are answered. */
static unsigned
run_sets(struct conn *c, struct slice input)
{
	struct worker *w = c->worker;
	unsigned n = 0;
	size_t used, at = 0;

	while (n < WORKER_BATCH &&
	    (used = classic_plain_set(
		 slice_of(input.ptr + at, input.len - at), &w->server->limits, &w->sets[n])) != 0) {
		key_set(&w->keys[n], w->sets[n].key);
		at += used;
		w->ends[n++] = at;
	}
	if (n == 0)
		return 0;
	store_prepare(w->store, w->keys, n);
	if (unlikely(w->cluster != NULL))
		return routed_sets(c, n, input);
	if (!fast_path_is_open(c, FAST_SETS, FAST_INPUT))
		return 0;
	if (unlikely(w->gates_writes))
		return held_sets(c, n);
	n = exec_sets(c, w->sets, w->keys, n);
	latency_count(&w->tally, LATENCY_CLASS(LATENCY_TEXT, LATENCY_SET), n);
	return n;
}

/* Begins to answer a get of several keys. False where INPUT does not begin with a whole line of one, and in a
 * cluster. */
static __attribute__((noinline)) bool
run_keys(struct conn *c, struct slice *input)
{
	struct slice keys;
	size_t used = likely(c->worker->cluster == NULL) ? classic_plain_keys(*input, &keys) : 0;
	size_t before;

	if (used == 0 || !fast_path_is_open(c, FAST_READS, FAST_INPUT))
		return false;
	before = (size_t)(keys.ptr - input->ptr);
	multiget_begin(c, OP_GET, 0, keys, used - before - keys.len);
	slice_advance(input, before);
	return exec_step_keys(c, input);
}

/* Answers the plain requests that INPUT begins with. False where there are none, or where the parser's way must
 * answer the first. */
static bool
run(struct conn *c, struct slice *input)
{
	unsigned n;

	if (c->protocol != PROTOCOL_TEXT)
		return c->protocol == PROTOCOL_BINARY
		    ? run_reads(c, input, READ_BINARY, plain_binary)
		    : protocol_of(c)->fast_path != NULL && protocol_of(c)->fast_path(c, input);
	if (input->ptr[0] == 'g')
		return run_reads(c, input, READ_GET, plain_get) || run_keys(c, input);
	if (input->ptr[0] == 'm')
		return run_reads(c, input, READ_MG, plain_mg);
	if (input->ptr[0] != 's' || (n = run_sets(c, *input)) == 0)
		return false;
	slice_advance(input, c->worker->ends[n - 1]);
	return true;
}

bool
exec_step_commands(struct conn *c, struct slice *input)
{
	if (input->len == 0)
		return false;
	if (fast_path_is_open(c, FAST_INPUT, FAST_NONE) && run(c, input))
		return true;
	return batch_step(c, input);
}
