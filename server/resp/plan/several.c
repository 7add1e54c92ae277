/* server/resp/plan/several.c: runs a command with several keys at once, if they are all this node's
 * and can be locked without waiting. That takes no plan and no message. */
#include "server/resp/plan/several.h"

#include <stdlib.h>
#include <sys/param.h>

#include "server/command/await.h"
#include "server/command/gate.h"
#include "server/command/needs_value.h"
#include "server/command/routes.h"
#include "server/command/write_scope.h"
#include "server/core/durable.h"
#include "server/core/outq_edit.h"
#include "server/core/report.h"
#include "server/core/shortcut.h"
#include "server/link/cluster.h"
#include "server/push/notify.h"
#include "server/replicate/wait.h"
#include "server/resp/item.h"
#include "server/resp/plan/plan.h"
#include "server/resp/program.h"
#include "server/resp/tally.h"
#include "server/resp/types/list/at_once.h"

void
report_suspend(struct conn *c)
{
	if (c->worker->cluster != NULL)
		replicate_track_conn(c); /* a turn that only continues a report has not done so */
	c->session->is_amid_reply = true;
	conn_set_state(c, CONN_COMMANDS);
}

void
report_resume(struct conn *c, struct conn_report *report)
{
	c->session->is_amid_reply = false;
	report_begin(c, report);
}

/* ---------------------------------------------------------------- at once */

#define KEYS_ON_STACK     32u
#define UNLOCKED_KEYS_MAX 256u
#define COPIED_AT_ONCE    ((size_t)2 << 20)

/* Prepares COUNT keys of CALL from number FIRST on. Those that need encoding get their NAMES. */
static void
prepare_keys(const struct resp_call *call, struct store_key *keys, uint32_t first, uint32_t count,
    char names[][STORE_KEY_MAX])
{
	const unsigned db = resp_db(call->conn);

	for (uint32_t i = 0; i < count; i++) {
		const struct slice name = stored_key_name(call, db, first + i, names[i]);

		keys[first + i].data = name.ptr;
		keys[first + i].len = (uint16_t)name.len;
	}
	store_prepare(call->conn->worker->store, keys + first, count);
}

/* Prepares the N KEYS of CALL. False if one is another node's, or has no room for CALL. */
static bool
prepare_own_keys(const struct resp_call *call, struct store_key *keys, uint32_t n)
{
	struct worker *w = call->conn->worker;
	const bool needs_room = resp_adds_data(call->cmd->op) && write_reserve_is_needed(w->store);
	char names[WORKER_BATCH][STORE_KEY_MAX];

	keys[0] = *call->key;
	for (uint32_t i = 0, prepared = 1; i < n; i++) {
		if (i == prepared) {
			const uint32_t count = MIN(n - i, WORKER_BATCH);

			prepare_keys(call, keys, i, count, names);
			prepared += count;
		}
		if ((w->cluster != NULL &&
			command_routes(w)->primary(w, &keys[i], false) != ROUTE_LOCAL) ||
		    (needs_room && room_for_key(w, &keys[i], false) != POOL_ROOM_FREE))
			return false;
	}
	return true;
}

/* EXISTS and TOUCH may be repeated unless they notify misses. So they first try without locks, and
 * keep their reply if no key was changed or locked meanwhile. */
static bool
run_unlocked(const struct resp_call *call, uint32_t n)
{
	const unsigned op = call->cmd->op;
	struct conn *c = call->conn;
	struct worker *w = c->worker;
	struct outq_mark start;
	uint64_t stamp, begun;

	if ((op != OP_RESP_EXISTS && op != OP_RESP_TOUCH) || n > UNLOCKED_KEYS_MAX ||
	    SHORTCUT_IS_OFF(RUN_UNLOCKED) || (notify_flags(w->server) & NOTIFY_CLASS_MISS) ||
	    !store_stamp_take(w->store, call->prepared, n, &stamp))
		return false;
	start = outq_mark(&c->out);
	begun = latency_ticks();
	resp_execute_quietly(call);
	if (!store_stamp_holds(w->store, call->prepared, n, stamp)) {
		outq_truncate(&c->out, &w->source, start);
		return false;
	}
	resp_tally_calls(resp_tally_command(w, op), 1, begun);
	latency_count(&w->tally, command_rows[op].latency, 1);
	counter_add(w, txn_commits, 1);
	return true;
}

void
await_blocked_clients(struct conn *c, const struct store_claim *claim)
{
	for (size_t i = 0; i < claim->count; i++)
		if (unlikely(claim->locks[i].has_reserved))
			await_served(c, &(struct store_key){.hash = claim->locks[i].note.hash});
}

static enum pop_result
execute_program(const struct resp_call *call)
{
	if (pop_suits_one_turn(call))
		return pop_execute(call);
	if (!program_is_short(call))
		return POP_DECLINED;
	resp_execute(call);
	return call->row->flags & CMD_WRITE ? POP_CHANGED : POP_UNCHANGED;
}

/* The keys of CALL are in CLAIM, which is entered. False if CALL has not run. */
static bool
execute_locked(const struct resp_call *call, const struct store_claim *claim, bool tears)
{
	struct worker *w = call->conn->worker;
	enum pop_result result = POP_CHANGED;

	if (!resp_is_program(call))
		resp_execute(call);
	else if ((result = execute_program(call)) == POP_CHANGED)
		await_blocked_clients(call->conn, claim);
	counter_add(w, txn_commits, result != POP_DECLINED);
	counter_add(w, txn_ungrouped, tears && result == POP_CHANGED);
	return result != POP_DECLINED;
}

static bool
run_locked(const struct resp_call *call, struct store_lock *locks, uint32_t n, bool tears)
{
	struct worker *w = call->conn->worker;
	struct key_wait wait = {
	    .claim = {.locks = locks, .count = n, .only_reads = !(call->row->flags & CMD_WRITE)},
	    .skips_values = unlikely(w->flash != NULL) && !command_needs_value(call->cmd)};
	bool ran = false;

	if (key_wait_begin(w, &wait)) {
		struct change_group group = {0};
		struct write_scope scope = {.claim = &wait.claim,
		    .group = &group,
		    .access =
			resp_adds_data(call->cmd->op) ? RESERVE_ACCESS_PART : RESERVE_ACCESS_ALL,
		    .ends_group = true};

		write_scope_enter(&scope, w->store);
		store_claim_stop_expiry(&wait.claim, worker_clock_ms(w));
		ran = execute_locked(call, &wait.claim, tears);
		write_scope_leave(&scope);
	}
	key_wait_end(&wait);
	return ran;
}

/* Whether CALL is an MGET that would copy too much into the output. No budget covers that memory if
 * the client does not read, but one covers the replies of a plan. Large values are not copied. */
static bool
copies_too_much(const struct resp_call *call)
{
	const uint32_t n = resp_key_count(call);
	struct store_view view;
	size_t copied = 0;
	struct target t;

	if (call->cmd->op != OP_RESP_MGET)
		return false;
	if (n * store_copied_max(call->conn->worker->store) <= COPIED_AT_ONCE)
		return false;
	for (uint32_t i = 0; i < n && copied <= COPIED_AT_ONCE; i++) {
		target_of(&t, call, i);
		if (item_peek(&t, 0, &view) && store_view_is_copied(&view))
			copied += view.size;
	}
	return copied > COPIED_AT_ONCE;
}

bool
can_tear(const struct resp_call *call)
{
	const uint32_t n = stored_key_count(call);
	const struct cluster_worker *cw = call->conn->worker->cluster;
	const unsigned db = resp_db(call->conn);
	char one[STORE_KEY_MAX], other[STORE_KEY_MAX];
	struct slice first = {0};

	if (n < 2 || cw == NULL || !(call->row->flags & CMD_WRITE) ||
	    (call->row->traits & TRAIT_WRITES_ONE_KEY))
		return false;
	for (uint32_t i = 0; i < n; i++) {
		if (!resp_row_writes_key(call->row, i))
			continue;
		if (first.len == 0)
			first = stored_key_name(call, db, i, one);
		else if (!topology_are_grouped(
			     cw->topology, first, stored_key_name(call, db, i, other)))
			return true;
	}
	return false;
}

/* KEYS and LOCKS have room for the N keys of CALL. */
static bool
run_on_own_keys(const struct resp_call *call, struct store_key *keys, struct store_lock *locks,
    uint32_t n, bool tears)
{
	struct resp_call own = *call;
	bool ran;

	if (!prepare_own_keys(call, keys, n))
		return false;
	if (!(call->row->flags & RESP_NAMES_DB)) /* or a key lies in another database */
		own.prepared = keys;
	call->cmd->resp.call = &own;
	if (!(ran = run_unlocked(&own, n)) && !copies_too_much(&own)) {
		for (uint32_t i = 0; i < n; i++)
			locks[i].note.hash = keys[i].hash;
		ran = run_locked(&own, locks, n, tears);
	}
	call->cmd->resp.call = call;
	return ran;
}

bool
run_at_once(const struct resp_call *call)
{
	const struct conn *c = call->conn;
	const uint32_t n = stored_key_count(call);
	struct store_lock locks[KEYS_ON_STACK], *many;
	struct store_key keys[KEYS_ON_STACK];
	bool ran, tears;

	if (resp_is_program(call) && !pop_suits_one_turn(call) && !program_needs_no_commands(call))
		return false;
	if (SHORTCUT_IS_OFF(RUN_AT_ONCE) || n > PLAN_WHOLE_MAX ||
	    c->worker->server->source != NULL ||
	    ((call->row->flags & CMD_WRITE) && (!gate_is_open(c->worker) || !txn_may_start(c))) ||
	    moves_between_groups(call, resp_db(c)))
		return false;
	if ((tears = can_tear(call)) && !txn_may_tear(c->worker))
		return false;
	if (n <= KEYS_ON_STACK)
		return run_on_own_keys(call, keys, locks, n, tears);
	if ((many = malloc(n * (sizeof(locks[0]) + sizeof(keys[0])))) == NULL)
		return false;
	ran = run_on_own_keys(call, (struct store_key *)(void *)(many + n), many, n, tears);
	free(many);
	return ran;
}

/* ---------------------------------------------------------------- hash tags */

bool
is_one_group(const struct resp_call *call, unsigned db)
{
	const struct cluster_worker *cw = call->conn->worker->cluster;
	char buffer[STORE_KEY_MAX];
	uint32_t first = 0;

	for (uint32_t i = 0; cw != NULL && i < stored_key_count(call); i++) {
		const uint32_t point =
		    topology_point(cw->topology, stored_key_name(call, db, i, buffer));

		if (i > 0 && point != first)
			return false;
		first = point;
	}
	return true;
}

static bool
is_tagged(const struct resp_call *call, unsigned db, uint32_t i)
{
	char buffer[STORE_KEY_MAX];

	return topology_is_tagged(
	    call->conn->worker->cluster->topology, stored_key_name(call, db, i, buffer));
}

bool
moves_between_groups(const struct resp_call *call, unsigned db)
{
	const struct cluster_worker *cw = call->conn->worker->cluster;

	if (!(call->row->effect & RESP_MOVES) || cw == NULL)
		return false;
	if (!DURABLE_TOPOLOGY(SAFE_MOVE, cw->topology) && !call->conn->worker->holds_writes)
		return false;
	if (!is_one_group(call, db))
		return true;
	/* An untagged string bypasses the edit log, even if it has the point of the other key. */
	return !resp_is_program(call) && !(is_tagged(call, db, 0) && is_tagged(call, db, 1));
}
