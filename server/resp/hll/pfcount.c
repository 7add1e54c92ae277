/* server/resp/hll/pfcount.c: PFCOUNT of one key, and the union of keys for PFCOUNT and PFMERGE. */
#include <endian.h>

#include "server/command/gate.h"
#include "server/command/routes.h"
#include "server/core/conn.h"
#include "server/core/worker.h"
#include "server/exec/pause.h"
#include "server/push/notify.h"
#include "server/resp/hll/value.h"
#include "server/resp/program.h"
#include "slab/locks/keylock.h"

/* ---------------------------------------------------------------- one key */

/* A read may run on a replica, and a transaction may have locked its key only to read it. */
static bool
may_write(const struct target *t)
{
	struct worker *w = t->conn->worker;

	return gate_is_open(w) && !pause_is_likely(w) && !store_claim_has(t->store, &t->key) &&
	    (w->cluster == NULL || command_routes(w)->primary(w, &t->key, false) == ROUTE_LOCAL);
}

/* Stores COUNT in the value, if that still has SEQNO. The command was admitted as a read, so it asks
 * again as a write. It has nothing more to read. */
static void
cache_count(const struct target *t, uint64_t seqno, int64_t count)
{
	const uint64_t bytes = htole64((uint64_t)count);
	struct store_entry entry;

	if (!may_write(t))
		return;
	store_dismiss(t->store);
	if (!store_admit(t->store, &t->key))
		return;
	store_enter(t->store, &t->key, &entry);
	if (store_entry_may_patch(&entry) && store_view_seqno(&entry.view) == seqno) {
		notify_begin(NOTIFY_SILENT);
		store_entry_patch(
		    &entry, t->tail.len + HLL_COUNT_AT, (const char *)&bytes, sizeof(bytes));
		store_entry_patched(&entry);
		notify_end();
	}
	store_leave(&entry);
	store_dismiss(t->store);
}

static void
count_registers(const struct target *t, const struct hll *h, uint64_t seqno)
{
	uint8_t registers[HLL_REGISTERS] = {0};
	int64_t count;

	if (!hll_unite(registers, slice_of((const char *)h->bytes, h->size))) {
		resp_error(t->conn, HLL_CORRUPT_ERROR);
		return;
	}
	count = hll_estimate(registers);
	cache_count(t, seqno, count);
	resp_integer(t->conn, count);
}

static void
count_one(const struct resp_call *call)
{
	const char *error;
	struct snapshot s;
	struct target t;
	uint64_t cached;
	struct hll h;

	target_of(&t, call, 0);
	snapshot_read(&s, &t, target_access(&t));
	item_count_read(&t, s.found);
	if (!s.found) {
		resp_integer(t.conn, 0);
		return;
	}
	error = hll_load(&h, &s, &t);
	snapshot_release(&s, &t);
	if (error != NULL) {
		resp_error(t.conn, "%s", error);
	} else if (h.bytes[HLL_STALE_AT] & HLL_STALE) {
		count_registers(&t, &h, s.seqno);
	} else {
		memcpy(&cached, h.bytes + HLL_COUNT_AT, sizeof(cached));
		resp_integer(t.conn, (int64_t)le64toh(cached));
	}
}

/* ---------------------------------------------------------------- a union */

struct uniting {
	uint32_t asked; /* the index of the key that was read last; argc after the write */
	bool has_dense;
	uint8_t *registers; /* in a buffer of POOL */
	struct pool *pool;
	size_t capacity;
};

static bool
keep_part(void *context, struct slice part)
{
	*(struct slice *)context = part;
	return false;
}

/* Unites VALUE where it lies, if it is dense and in one piece. The write of PFMERGE keeps the
 * registers of its destination, so those need not be read here. */
static bool
add_in_place(struct uniting *u, const struct resp_call *call, const struct snapshot *value,
    const struct target *t)
{
	struct slice bytes = {0};

	if (value->view.size != HLL_DENSE_SIZE)
		return false;
	(void)snapshot_visit(value, t, 0, HLL_DENSE_SIZE, keep_part, &bytes);
	if (hll_encoding_of(bytes.ptr, bytes.len) != HLL_DENSE)
		return false;
	u->has_dense = true;
	return (call->cmd->op == OP_RESP_PFMERGE && u->asked == 1) ||
	    hll_unite(u->registers, bytes);
}

static bool
add_value(struct program *p, void *state, const struct snapshot *value, const struct target *t)
{
	struct uniting *u = state;
	const char *error;
	struct hll h;

	if (add_in_place(u, p->call, value, t))
		return true;
	error = hll_load(&h, value, t);
	if (error == NULL && hll_unite(u->registers, slice_of((const char *)h.bytes, h.size))) {
		u->has_dense |= hll_encoding_of(h.bytes, h.size) == HLL_DENSE;
		return true;
	}
	resp_error(p->conn, "%s", error != NULL ? error : HLL_CORRUPT_ERROR);
	return false;
}

static void
store_union(struct program *p, const struct uniting *u)
{
	const char *ranks = (const char *)u->registers;

	if (p->is_at_once)
		hll_store_ranks(p->call, ranks, u->has_dense);
	else
		PROGRAM_CALL(p, SLICE_LITERAL("_pfraise"), p->call->argv[1],
		    slice_of_string(u->has_dense ? "dense" : "any"),
		    slice_of(ranks, HLL_REGISTERS));
}

static void
unite(struct program *p, void *state)
{
	const struct resp_call *call = p->call;
	const bool counts = call->cmd->op == OP_RESP_PFCOUNT;
	struct uniting *u = state;

	if (u->registers == NULL) {
		if ((u->registers = (uint8_t *)pool_take(u->pool, HLL_REGISTERS, &u->capacity)) ==
		    NULL) {
			resp_memory_error(p->conn);
			return;
		}
		memset(u->registers, 0, HLL_REGISTERS);
	}
	if (!program_take_string(p, add_value, u))
		return;
	while (++u->asked < call->argc) {
		/* Without a plan, the histograms take each key of PFCOUNT for a request. */
		counter_add(p->conn->worker, surplus, p->is_at_once && counts && u->asked > 1);
		if (!program_get(p, call->argv[u->asked], add_value, u))
			return;
	}
	if (counts)
		resp_integer(p->conn, hll_estimate(u->registers));
	else if (u->asked == call->argc)
		store_union(p, u);
	else
		resp_ok(p->conn);
}

static void
uniting_fini(void *state)
{
	struct uniting *u = state;

	pool_release(u->pool, (char *)u->registers, u->capacity);
}

void
resp_exec_pfmerge(const struct resp_call *call)
{
	static const struct program_ops ops = {.resume = unite, .fini = uniting_fini};
	const struct uniting u = {.pool = &call->conn->worker->pool};

	program_start(call, &ops, &u, sizeof(u));
}

void
resp_exec_pfcount(const struct resp_call *call)
{
	(resp_is_program(call) ? resp_exec_pfmerge : count_one)(call);
}
