/* server/command/command.c: see command.h. */
#include "server/command/command.h"

#include "base/assert.h"
#include "base/losses.h"
#include "proto/meta.h"
#include "proto/resp/table.h"
#include "server/command/authorize.h"
#include "server/command/await.h"
#include "server/command/gate.h"
#include "server/command/hold.h"
#include "server/command/keys.h"
#include "server/command/needs_value.h"
#include "server/command/outcome.h"
#include "server/command/routes.h"
#include "server/core/logins.h"
#include "server/core/protocol.h"
#include "server/core/region_hooks.h"
#include "server/core/test_flash.h"
#include "server/flash/flash.h"
#include "server/settings/settings.h"
#include "slab/quota.h"

/* The protocol and the latency statistics of each surface. */
#define CLASSIC_ROW(kind) PROTOCOL_TEXT, LATENCY_CLASS(LATENCY_TEXT, kind)
#define ADMIN_ROW(kind)   PROTOCOL_TEXT, LATENCY_CLASS(LATENCY_TEXT, kind)
#define META_ROW(kind)    PROTOCOL_TEXT, LATENCY_CLASS(LATENCY_META, kind)
#define BINARY_ROW(kind)  PROTOCOL_BINARY, LATENCY_CLASS(LATENCY_BINARY, kind)
#define REST_ROW(kind)    PROTOCOL_REST, LATENCY_CLASS(LATENCY_META, kind)
#define RESP_ROW(kind)    PROTOCOL_RESP, LATENCY_CLASS(LATENCY_RESP, kind)

const struct command_row command_rows[RESP_OP_END] = {
#define COMMAND(symbol, surface, name, arguments, grammar, executor, flags, needs, latency, help)  \
	[OP_##symbol] = {surface##_ROW(LATENCY_##latency), NEEDS_##needs},
#include "proto/tbl/commands.h"
#define RESP(symbol, name, group, arity, first, last, step, flags, needs, latency, ...)            \
	[OP_RESP_##symbol] = {RESP_ROW(LATENCY_##latency), NEEDS_##needs},
#include "proto/resp/tbl/commands.h"
};

/* ---------------------------------------------------------------- execute and count */

static uint64_t
gets_so_far(const struct worker *w)
{
	return load_relaxed(&w->counters.get_hits) + load_relaxed(&w->counters.get_misses);
}

/* The latency of a get is derived from the hit and miss counters. A get that moves neither has
 * only set an expiry, and counts as a touch. */
void
command_execute(struct conn *c, const struct command_call *call)
{
	const struct protocol_ops *protocol = protocol_of(c);
	const struct command *cmd = call->cmd;
	struct worker *w = c->worker;
	const unsigned class = command_rows[cmd->op].latency;
	const bool is_get = class % LATENCY_KINDS == LATENCY_GET_HIT;
	const uint64_t before = gets_so_far(w);

	ASSERT(worker_is_own(w) && (c->state == CONN_COMMANDS || c->state == CONN_KEYS));
	if (is_get)
		worker_begin_reads(w, (enum latency_protocol)(class / LATENCY_KINDS));
	if (unlikely(call->pending != NULL))
		protocol->store(c, cmd, call->key, call->pending);
	else
		protocol->executors[cmd->op](c, cmd, call->key);
	if ((command_infos[cmd->op].flags & CMD_KEYS) && !call->more_keys)
		protocol->end_keys(c);
	if (is_get && unlikely(gets_so_far(w) == before))
		latency_count(&w->tally, class - LATENCY_GET_HIT + LATENCY_TOUCH, 1);
	else if (!is_get && likely(cmd->op != OP_STATS || !conn_is_monitoring(c)))
		latency_count(&w->tally, class, 1);
}

/* ---------------------------------------------------------------- the gate, and replicas */

/* Executes CALL on a standalone server, whose reply waits for the disk. A flush or a Redis
 * command that has begun a report has no reply yet, and waits by itself. */
static void
execute_held(struct conn *c, const struct command_call *call)
{
	struct hold *h = hold_begin(c);

	command_execute(c, call);
	hold_end(h, command_reply_to(call->cmd),
	    c->state == CONN_REPORT && (command_is_flush(call->cmd) || c->protocol == PROTOCOL_RESP)
		? 0
		: 1,
	    !call->more_keys);
}

static ALWAYS_INLINE bool
run_admitted(struct conn *c, const struct command_call *call)
{
	const struct command *cmd = call->cmd;
	const unsigned flags = command_infos[cmd->op].flags;
	const struct worker *w = c->worker;
	unsigned replicas = 0;

	if (unlikely(!gate_passes(c, cmd, call->key)))
		return false;
	if (w->cluster != NULL && (flags & CMD_REPLICAS))
		replicas = protocol_of(c)->replicas(cmd);
	if (likely(replicas == 0 && !w->gates_writes) || command_only_reads(cmd))
		command_execute(c, call);
	else if (w->cluster != NULL)
		command_routes(w)->execute_replicated(c, call, replicas);
	else
		(w->holds_writes ? execute_held : command_execute)(c, call);
	return true;
}

/* `mg N` changes no item that exists, so it leaves cached copies alone. If the item was evicted,
 * its empty successor is a miss, and the write that fills it waits. */
static bool
only_marks_a_miss(const struct command *cmd)
{
	return cmd->op == OP_MG &&
	    !(cmd->meta.flags & (META_FLAG('R') | META_FLAG('T') | META_FLAG('E')));
}

/* Nobody waits for the reply to a restore as for a write, so it pauses rather than evict. A large value
 * of memcached's protocols has waited while it arrived, unless it was forwarded. Then its client's next
 * value waits for this reply. */
static bool
awaits_disk(const struct conn *c, const struct command_call *call)
{
	const struct flash *flash = c->worker->server->flash;
	const struct command *cmd = call->cmd;

	if (cmd->op == OP_RESTORE || cmd->op == OP_RESP_RESTORE)
		return flash_is_busy(flash);
	if (cmd->op > OP_COUNT)
		return flash_delays_value(flash, cmd->resp.bytes.len);
	return c->inner && call->pending != NULL && flash_delays_value(flash, call->pending->size);
}

/* False, and the command is dismissed, if it has to wait for the disk. */
static __attribute__((noinline)) bool
passes_flash(struct conn *c, const struct command_call *call, bool reads)
{
	const struct command *cmd = call->cmd;

	if (awaits_disk(c, call)) {
		store_dismiss(c->worker->store);
		await_disk(c, call->key);
		return false;
	}
	if (cmd->op > OP_COUNT)
		flash_expect_value(c->worker->server->flash, cmd->resp.bytes.len);
	return !command_needs_value(cmd) || await_value(c, call->key, reads);
}

static __attribute__((noinline)) bool
run_unless_locked(struct conn *c, const struct command_call *call)
{
	const bool reads = command_only_reads(call->cmd) || only_marks_a_miss(call->cmd);
	bool ran;

	if (!await_admit(c, call->key, reads))
		return false;
	if (unlikely(c->worker->flash != NULL) && !passes_flash(c, call, reads))
		return false;
	ran = run_admitted(c, call);
	store_dismiss(c->worker->store);
	if (c->protocol == PROTOCOL_RESP && !reads &&
	    unlikely(store_is_reserved(c->worker->store, call->key)))
		await_served(c, call->key);
	worker_test_flash(c->worker);
	return ran;
}

bool
command_run_here(struct conn *c, const struct command_call *call)
{
	return await_is_on(c->worker) ? run_unless_locked(c, call) : run_admitted(c, call);
}

/* ---------------------------------------------------------------- route */

/* Whether CMD, whose key belongs to another node, may be sent there. If not, replies. */
static bool
may_forward(struct conn *c, const struct command *cmd)
{
	if (likely(!(command_infos[cmd->op].flags & CMD_UNFORWARDED)))
		return true;
	outcome_reply(c, command_reply_to(cmd), (struct outcome){.kind = OUTCOME_KEY_MOVED});
	return false;
}

/* Sends the first COMMAND_HEAD_MAX bytes of CALL to NODE. The others follow like a large value. */
static __attribute__((noinline)) void
forward_long(struct conn *c, const struct command_call *call, unsigned node)
{
	struct command cmd = *call->cmd;

	cmd.size = (uint32_t)(call->bytes.len - COMMAND_HEAD_MAX - protocol_of(c)->trailer.len);
	command_routes(c->worker)->forward_value(
	    c, &cmd, node, slice_of(call->bytes.ptr, COMMAND_HEAD_MAX));
}

/* Sends CALL to NODE. */
static void
forward(struct conn *c, const struct command_call *call, unsigned node)
{
	const struct command_routes *routes = command_routes(c->worker);
	const struct command *cmd = call->cmd;

	if (command_infos[cmd->op].flags & CMD_KEYS)
		(void)routes->split(c, call->key, 1,
		    &(struct key_plan){
			.op = cmd->op, .exptime = cmd->exptime, .ends = !call->more_keys});
	else if (unlikely(call->bytes.len > COMMAND_HEAD_MAX))
		forward_long(c, call, node);
	else if (unlikely(c->worker->near != NULL) && routes->execute_cached(c, call, node))
		return;
	else if (may_forward(c, cmd))
		routes->forward(c, cmd->key, node, call->bytes,
		    &(struct forward_how){
			command_reply_to(cmd), command_only_reads(cmd), command_only_wins(cmd)});
}

/* The node for an mg that this node may answer from a replica. Only the primary can choose the
 * client that recomputes a stale item. */
static __attribute__((noinline)) int
route_to_win(struct conn *c, struct store_key *key)
{
	struct worker *w = c->worker;
	const int primary = command_routes(w)->primary(w, key, false);
	struct store_view view;

	if (primary == ROUTE_LOCAL || c->inner || !conn_may_refill(c) ||
	    !command_routes(w)->answers(w, (unsigned)primary))
		return ROUTE_LOCAL;
	do {
		if (!store_read_begin(w->store, key, STORE_READ_META, &view))
			return ROUTE_LOCAL;
	} while (!store_read_end(w->store, &view));
	return (view.marks & (STORE_STALE | STORE_WON)) == STORE_STALE ? primary : ROUTE_LOCAL;
}

static ALWAYS_INLINE bool
dispatch(struct conn *c, const struct command_call *call)
{
	const struct command *cmd = call->cmd;
	const unsigned flags = command_infos[cmd->op].flags;
	int node = ROUTE_LOCAL;

	if (c->worker->cluster != NULL && (flags & (CMD_KEY | CMD_KEYS))) {
		node = command_route(c, call->key, command_only_reads(cmd));
		if (cmd->op == OP_MG && node == ROUTE_LOCAL &&
		    c->worker->server->settings->read_replicas)
			node = route_to_win(c, call->key);
	}
	/* A peer sends only commands with one key, and they are never forwarded again. */
	if (unlikely(c->inner) && (node != ROUTE_LOCAL || !(flags & CMD_KEY))) {
		c->not_owner = true;
		return false;
	}
	if (node != ROUTE_LOCAL)
		forward(c, call, (unsigned)node);
	else if (flags & (CMD_KEY | CMD_KEYS))
		return command_run_here(c, call);
	else if ((flags & CMD_WRITE) && c->worker->holds_writes && c->worker->cluster == NULL)
		execute_held(c, call);
	else
		command_execute(c, call);
	return true;
}

bool
command_dispatch(struct conn *c, const struct command_call *call)
{
	return dispatch(c, call);
}

/* Dispatches CALL as if its connection insisted on the primary. */
static __attribute__((noinline)) bool
dispatch_to_primary(struct conn *c, const struct command_call *call)
{
	const bool before = c->reads_primary;
	bool ran;

	c->reads_primary = true;
	ran = command_dispatch(c, call);
	c->reads_primary = before;
	return ran;
}

bool
command_run(struct conn *c, const struct command_call *call)
{
	if (unlikely(!authorize(c, call->cmd)))
		return false;
	if (unlikely(c->worker->server->audited != NULL) && !command_has_waited(c))
		authorize_audit(c, call->cmd);
	if (c->worker->cluster != NULL &&
	    (call->cmd->op == OP_MG || call->cmd->op == OP_REST_GET) &&
	    unlikely(meta_reads_primary(call->cmd)))
		return dispatch_to_primary(c, call);
	return dispatch(c, call);
}

/* ---------------------------------------------------------------- large values */

/* The node that executes writes of KEY. */
static int
primary_of(struct worker *w, const struct store_key *key)
{
	return w->cluster == NULL ? ROUTE_LOCAL : command_routes(w)->primary(w, key, false);
}

bool
command_begin_value(struct conn *c, const struct command_call *call)
{
	const struct command *cmd = call->cmd;
	int node;

	if (authorize(c, cmd)) {
		if (unlikely(c->worker->server->audited != NULL))
			authorize_audit(c, cmd);
		if ((node = primary_of(c->worker, call->key)) == ROUTE_LOCAL)
			return true;
		if (c->inner) {
			c->not_owner = true;
		} else if (may_forward(c, cmd)) {
			command_routes(c->worker)->forward_value(
			    c, cmd, (unsigned)node, call->bytes);
			return false;
		}
	}
	conn_swallow(c, cmd->size + protocol_of(c)->trailer.len);
	return false;
}

/* The key may have moved to another node while the value arrived. */
void
command_end_value(struct conn *c, const struct command_call *call)
{
	ASSERT(call->pending != NULL && (command_infos[call->cmd->op].flags & CMD_VALUE));
	if (likely(primary_of(c->worker, call->key) == ROUTE_LOCAL))
		(void)command_run_here(c, call);
	else if (c->inner)
		c->not_owner = true;
	else
		outcome_reply(
		    c, command_reply_to(call->cmd), (struct outcome){.kind = OUTCOME_KEY_MOVED});
}

/* ---------------------------------------------------------------- removals */

void
command_unlink(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	const int node = c->inner ? ROUTE_LOCAL : primary_of(c->worker, key);

	if (settings_keep_previous(c->worker->server->settings))
		return;
	if (node == ROUTE_LOCAL) {
		command_unlink_here(c->worker, key);
		await_invalidated(c, key);
	} else {
		command_routes(c->worker)->forward_unlink(c, cmd, key, (unsigned)node);
	}
}

void
command_unlink_here(struct worker *w, const struct store_key *key)
{
	region_intent = INTENT_WRITE;
	if (!settings_keep_previous(w->server->settings) &&
	    gate_refusal(w, GATE_UNLINK, key) == OUTCOME_OK && command_remove(w, key) == STORE_OK)
		losses_add(LOSS_OVERWRITE_REFUSED, 1);
	region_intent = INTENT_AS_SEEN;
}

enum store_result
command_remove(struct worker *w, const struct store_key *key)
{
	enum store_result result;

	do {
		result = store_delete(w->store, key);
	} while (result == STORE_NOT_FOUND && !command_remove_missing(w, key));
	return result;
}

bool
command_remove_missing(struct worker *w, const struct store_key *key)
{
	if (unlikely(quota_rules(w->store) != NULL) && w->server->region != NULL &&
	    !w->server->region_hooks->missing(w, key))
		return false;
	return w->cluster == NULL ||
	    w->server->cluster_hooks->delete_missing(w, key) == STORE_NOT_FOUND;
}

void
command_remove_in_regions(struct worker *w, const struct store_key *key)
{
	if (w->server->region != NULL && w->server->region_hooks->shares(w, key))
		(void)command_remove_missing(w, key);
}
