/* server/resp/run.c: checks a Redis command, and chooses its path. doc/dev/paths.md lists the paths.
 *
 *	authorize --> redirect --> session.divert --> route --+--> command_dispatch   no key, or one
 *	              (MOVED)      (MULTI)                    '--> run_several        more keys
 */
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/key_name.h"
#include "server/command/await.h"
#include "server/command/routes.h"
#include "server/command/write_scope.h"
#include "server/core/compat.h"
#include "server/core/finish.h"
#include "server/core/logins.h"
#include "server/forward/order.h"
#include "server/resp/admin/admin.h"
#include "server/resp/admin/monitor.h"
#include "server/resp/blocking.h"
#include "server/resp/convoy/write_convoy.h"
#include "server/resp/impl.h"
#include "server/resp/keys/databases.h"
#include "server/resp/mute.h"
#include "server/resp/plan/ahead.h"
#include "server/resp/plan/multi.h"
#include "server/resp/plan/plan.h"
#include "server/resp/plan/several.h"
#include "server/resp/pubsub.h"
#include "server/resp/script/script.h"
#include "server/resp/sentinel/sentinel.h"
#include "server/resp/slots/redirect.h"
#include "server/resp/tally.h"
#include "server/resp/tracking.h"
#include "server/resp/types/collection.h"
#include "server/resp/types/expiring/reaper.h"
#include "server/txn/txn.h"

/* ---------------------------------------------------------------- executors */

static resp_executor *const executors[RESP_OP_END - OP_RESP_INVALID] = {
#define RESP(symbol, name, group, arity, first, last, step, flags, needs, latency, executor,       \
    effect, key_flags, traits, ...)                                                                \
	(traits) & TRAIT_GATHERED ? gather_execute : resp_exec_##executor,
#include "proto/resp/tbl/commands.h"
};

static __attribute__((noinline)) void
execute_with_reserve(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	struct write_scope scope = {.access = room_for_command(c->worker, cmd, key)};

	write_scope_enter(&scope, c->worker->store);
	executors[cmd->op - OP_RESP_INVALID](cmd->resp.call);
	write_scope_leave(&scope);
}

static void
execute(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	const struct resp_tally *all = resp_tally_of(c->worker);
	struct resp_command_tally *tally = resp_tally_command(c->worker, cmd->op);
	const uint64_t errors = all->all_errors, begun = latency_ticks();
	const uint64_t reads = resp_tally_reads(c->worker);

	ASSERT(cmd->resp.call != NULL && cmd->resp.call->conn == c);
	if (unlikely(c->worker->reaper != NULL) && (cmd->resp.call->row->flags & CMD_WRITE))
		reaper_precede(cmd->resp.call);
	if ((cmd->resp.call->row->flags & CMD_WRITE) &&
	    write_reserve_access == RESERVE_ACCESS_NONE &&
	    write_reserve_is_needed(c->worker->store))
		execute_with_reserve(c, cmd, key);
	else
		executors[cmd->op - OP_RESP_INVALID](cmd->resp.call);
	resp_tally_calls(tally, !c->session->is_repeated, begun);
	if (!resp_tally_is_get(cmd->op))
		counter_add(c->worker, surplus,
		    resp_tally_reads(c->worker) - reads +
			(cmd->resp.call->key == NULL || c->session->is_repeated));
	c->session->is_repeated = false;
	if (unlikely(all->all_errors != errors))
		bump_relaxed(&tally->failed, 1);
}

exec_function *const resp_executors[RESP_OP_END] = {
#define RESP(symbol, ...) [OP_RESP_##symbol] = execute,
#include "proto/resp/tbl/commands.h"
};

/* The executor of rows that are never executed: the parser accepts a container only with a
 * subcommand. */
void
resp_exec_container(const struct resp_call *call)
{
	panic("the row %s was executed", call->row->name);
}

static struct command_call
command_call_of(const struct resp_call *call)
{
	return (struct command_call){
	    .cmd = call->cmd, .key = call->key, .bytes = call->cmd->resp.bytes};
}

bool
resp_run_here(const struct resp_call *call)
{
	const struct command_call steps = command_call_of(call);

	ASSERT(call->row->flags & CMD_KEY);
	return command_run_here(call->conn, &steps);
}

void
resp_execute(const struct resp_call *call)
{
	const struct command_call steps = command_call_of(call);

	command_execute(call->conn, &steps);
}

void
resp_execute_quietly(const struct resp_call *call)
{
	executors[call->cmd->op - OP_RESP_INVALID](call);
}

/* ---------------------------------------------------------------- refusals */

bool
resp_refuse(const struct resp_call *call, const char *format, ...)
{
	char text[RESP_ERROR_MAX];
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	call->session->refused = true;
	resp_tally_refusal(call->conn->worker, call->cmd->resp.named);
	if (call->cmd->resp.named == OP_RESP_EXEC)
		resp_multi_abort(call->conn, text);
	else
		resp_error(call->conn, "%s", text);
	return false;
}

/* Redis quotes about 128 bytes of the arguments. */
bool
resp_refuse_unknown(const struct resp_call *call)
{
	char shown[128 + 4] = "";
	int n = 0;

	for (uint32_t i = 1; i < call->argc && n < 128; i++) {
		const int len = resp_shown(call->argv[i]);

		n += snprintf(shown + n, sizeof(shown) - (size_t)n, "'%.*s' ",
		    len < 128 - n ? len : 128 - n, call->argv[i].ptr);
	}
	return resp_refuse(call, "ERR unknown command '%.*s', with args beginning with: %s",
	    resp_shown(call->argv[0]), call->argv[0].ptr, shown);
}

bool
resp_refuse_subcommand(const struct resp_call *call, const char *container)
{
	char upper[64] = "";

	for (size_t i = 0; container[i] != '\0' && i < sizeof(upper) - 1; i++)
		upper[i] = (char)toupper((unsigned char)container[i]);
	return resp_refuse(call, "ERR unknown subcommand '%.*s'. Try %s HELP.",
	    resp_shown(call->argv[1]), call->argv[1].ptr, upper);
}

static bool
refuse_invalid(const struct resp_call *call)
{
	const unsigned named = call->cmd->resp.named;

	if (named == RESP_OP_NONE || (resp_row(named)->flags & RESP_INTERNAL) ||
	    resp_has_hidden_name(call))
		return resp_refuse_unknown(call);
	if ((resp_row(named)->flags & RESP_CONTAINER) && call->argc > 1)
		return resp_refuse_subcommand(call, resp_row(named)->name);
	return resp_refuse(
	    call, "ERR wrong number of arguments for '%s' command", resp_row(named)->name);
}

bool
resp_refuse_subscriber(const struct resp_call *call)
{
	return resp_refuse(call,
	    "ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / "
	    "RESET are allowed in this context",
	    call->row->name);
}

static bool
has_valid_keys(const struct resp_call *call)
{
	if (likely(call->cmd->used <= KEY_BYTES_MAX) || call->key == NULL)
		return true;
	for (uint32_t i = 0, n = resp_key_count(call); i < n; i++)
		if (call->argv[resp_key_index(call, i)].len > KEY_BYTES_MAX)
			return resp_refuse(
			    call, "ERR key is longer than %u bytes", (unsigned)KEY_BYTES_MAX);
	return true;
}

/* Commands of the connection and of this node's tools need no other node, and work in any cluster. */
static bool
suits_all_members(const struct resp_call *call)
{
	const struct resp_row *row = call->row;
	const bool writes = row->flags & CMD_WRITE;
	char why[COMPAT_WHY_MAX];

	if (!writes && call->key == NULL && row->group != RESP_GROUP_GENERIC &&
	    row->group != RESP_GROUP_PUBSUB)
		return true;
	return compat_permits(call->conn->worker, writes ? COMPAT_WRITES : COMPAT_READS, why) ||
	    resp_refuse(call, "ERR %s", why);
}

/* Any node may have to run a program, and release 0.3.0 knows neither SORT nor Redis' ACL rules. */
static bool
suits_hosts(const struct resp_call *call)
{
	const struct user *user = conn_user(call->conn);
	char why[COMPAT_WHY_MAX];

	return (call->cmd->op != OP_RESP_SORT && call->cmd->op != OP_RESP_SORT_RO &&
		   (user == NULL || user->rules.len == 0)) ||
	    compat_permits_frames_0_4(call->conn->worker, why) || resp_refuse(call, "ERR %s", why);
}

static bool
suits_releases(const struct resp_call *call)
{
	return call->row->flags & RESP_PROGRAM ? suits_hosts(call) : resp_admit_database(call);
}

/* Whether CALL may be executed or queued. If not, replies. The order of the checks is Redis'. */
static ALWAYS_INLINE bool
admit(const struct resp_call *call, bool is_special)
{
	const unsigned flags = call->row->flags;

	if (unlikely(call->cmd->op == OP_RESP_INVALID || (flags & RESP_INTERNAL)))
		return refuse_invalid(call);
	store_relaxed(&call->session->last_op, call->cmd->op);
	if (unlikely(call->row->group == RESP_GROUP_SCRIPTING) ? !script_authorize(call)
							       : !resp_authorize(call))
		return false;
	if (!has_valid_keys(call) ||
	    (unlikely(flags & (RESP_PROGRAM | RESP_NAMES_DB)) && !suits_releases(call)))
		return false;
	if (unlikely(call->session->divert != NULL) && (flags & RESP_NO_MULTI))
		return resp_refuse(call, "ERR Command not allowed inside a transaction");
	if (is_special && resp_is_cluster_client(call->conn) && !redirect_admit(call))
		return false;
	if (is_special && resp_is_subscriber(call->conn) && !(flags & RESP_SUBSCRIBED))
		return resp_refuse_subscriber(call);
	return likely(compat_is_settled(call->conn->worker->server)) || suits_all_members(call);
}

/* For subscribers, during a load, and for the clients of other ports than the client port. The
 * sentinel port executes its own commands, and admits none to the further steps. */
static __attribute__((noinline)) bool
admit_special(const struct resp_call *call)
{
	bool is_admitted;

	if (call->session->port == PORT_SENTINEL) {
		sentinel_run(call);
		return false;
	}
	if (call->session->subscriptions > 0)
		resp_catch_up(call->conn);
	is_admitted =
	    admit(call, true) && (!call->session->met_load || resp_passes_load_gate(call));
	if (unlikely(call->session->moved != NULL))
		redirect_pass(call);
	return is_admitted;
}

/* ---------------------------------------------------------------- several keys */

/* A replica may lack a write from before the WATCH, and EXEC would not notice that the client has
 * read a stale value. So such reads run as plans, which ask only primaries. */
static bool
reads_under_watch(const struct resp_call *call)
{
	return unlikely(call->session->multi != NULL) && call->conn->worker->cluster != NULL &&
	    !(call->row->flags & CMD_WRITE);
}

/* Only a transaction asks the item source for keys other than a command's first. */
static bool
goes_one_by_one(const struct resp_call *call)
{
	return call->cmd->op == OP_RESP_MGET && call->conn->worker->server->source == NULL &&
	    !reads_under_watch(call) &&
	    (resp_key_count(call) > PLAN_WHOLE_MAX || !is_one_group(call, resp_db(call->conn)));
}

static bool
goes_in_portions(const struct resp_call *call)
{
	return resp_key_count(call) > PORTION_KEYS && call->cmd->op != OP_RESP_MGET &&
	    !(call->row->traits & TRAIT_GATHERED) && !(call->row->flags & RESP_PROGRAM);
}

static void
run_whole(const struct resp_call *call)
{
	if (unlikely(call->conn->worker->holds_writes) && write_convoy_lead(call))
		return;
	if (call->row->group == RESP_GROUP_SCRIPTING)
		script_run(call);
	else
		run_as_plan(call);
}

bool
resp_needs_locks(const struct resp_call *call)
{
	if (resp_is_program(call))
		return true;
	return call->key != NULL &&
	    (call->cmd->op == OP_RESP_WATCH || stored_key_count(call) > 1 ||
		reads_under_watch(call));
}

static void
run_several(const struct resp_call *call)
{
	if (call->conn->inner)
		call->conn->not_owner = true; /* peers send these as transactions */
	else if (call->cmd->op == OP_RESP_WATCH)
		resp_execute(call);
	else if (!has_whole_pairs(call))
		resp_arity_error(call);
	else if (run_at_once(call))
		return;
	else if (goes_one_by_one(call))
		mget_one_by_one(call);
	else if (goes_in_portions(call))
		run_in_portions(call);
	else if (resp_key_count(call) > PLAN_KEYS_MAX)
		resp_error(call->conn, "ERR a transaction can have at most %u keys", PLAN_KEYS_MAX);
	else
		run_whole(call);
}

/* ---------------------------------------------------------------- running */

static bool
is_diverted(const struct resp_call *call)
{
	return unlikely(call->session->divert != NULL) && !(call->row->flags & RESP_UNQUEUED) &&
	    call->session->divert(call);
}

/* A command that rebuilds a large structure, or has very many arguments, can outlast --peer-timeout. A
 * transaction sends heartbeats meanwhile, and a planned change waits for it. */
static bool
is_long(const struct resp_call *call)
{
	if (unlikely(call->cmd->op == OP_RESP_RESTORE))
		return !call->conn->inner && call->argv[3].len > (size_t)64 << 10;
	return unlikely(call->argc > COLLECTION_MANY_ARGUMENTS) && call->key != NULL &&
	    !call->conn->inner && !resp_needs_locks(call);
}

/* Copying this many bytes takes about as long as parsing one argument. */
#define BYTES_PER_ARGUMENT ((size_t)32)

/* The plan needs a copy of CALL, which stays in the input until its last slice is copied. Each turn
 * parses CALL again, so slices of a fixed size would take quadratic time. */
static bool
run_long(const struct resp_call *call)
{
	const size_t most = MAX(TXN_COPIED_AT_ONCE, call->argc * BYTES_PER_ARGUMENT);
	struct buffer *staged = &call->session->staged;
	struct slice rest = call->cmd->resp.bytes;

	if (staged->len > 0)
		slice_advance(&rest, staged->len - RESP_STAGED_FRONT);
	else if (buffer_extend(staged, RESP_STAGED_FRONT + rest.len) != NULL)
		staged->len = RESP_STAGED_FRONT;
	buffer_append(staged, slice_of(rest.ptr, MIN(rest.len, most)));
	if (rest.len > most && !staged->failed) {
		await_turn(call->conn);
		return false;
	}
	run_as_plan(call);
	buffer_fini(staged);
	return true;
}

static __attribute__((noinline)) bool
is_taken_by_tracking(const struct resp_call *call)
{
	tracking_note(call, resp_db(call->conn));
	if (!tracking_needs_plan(call) || (call->row->flags & RESP_BLOCKING) || is_long(call))
		return false;
	run_several(call);
	return true;
}

static bool
run_blocking(const struct resp_call *call)
{
	return (call->conn->worker->holds_writes && write_convoy_attempt(call)) ||
	    blocking_run(call);
}

static ALWAYS_INLINE bool
route(const struct resp_call *call, const struct command_call *steps)
{
	if (unlikely(call->session->tracker != NULL) && is_taken_by_tracking(call))
		return true;
	if (unlikely(call->row->flags & RESP_BLOCKING) && run_blocking(call))
		return true;
	if (unlikely(resp_needs_locks(call)))
		run_several(call);
	else if (is_long(call))
		return run_long(call);
	else if (unlikely(call->conn->worker->holds_writes) && write_convoy_run(call))
		return true;
	else if (likely(call->key != NULL) || !resp_row_is_movable(call->row))
		return command_dispatch(call->conn, steps);
	else if (call->conn->inner)
		call->conn->not_owner = true;
	else
		resp_execute(call);
	return true;
}

/* A command that has to wait for a lock comes here again, and is logged only then. */
static __attribute__((noinline)) bool
route_monitored(const struct resp_call *call, const struct command_call *steps)
{
	bool accepted;

	if (call->session->monitor != NULL && (call->row->flags & (CMD_READ | CMD_WRITE)))
		return resp_refuse(call, "ERR Replica can't interact with the keyspace");
	accepted = route(call, steps);
	if (!call->conn->inner && !command_waits(call->conn))
		monitor_note(call);
	return accepted;
}

static bool
run(const struct resp_call *call, const struct command_call *steps)
{
	if (unlikely(call->session->special != 0) ? !admit_special(call) : !admit(call, false)) {
		buffer_fini(&call->session->staged);
		call->session->audited_ahead = 0; /* a second audit line is better than none */
		return false;
	}
	if (is_diverted(call)) {
		bump_relaxed(&call->session->queued, 1);
		return true;
	}
	return monitor_is_on(call->conn->worker) ? route_monitored(call, steps)
						 : route(call, steps);
}

/* After so much progress, which takes some microseconds, the clock is read again. */
#define CLOCK_WORK 16384u

/* Whether CMD lies in W's batch behind another command. It has arrived before that one read the clock. */
static bool
follows_in_batch(const struct worker *w, const struct command *cmd)
{
	return (uintptr_t)cmd - (uintptr_t)&w->commands[1] < (WORKER_BATCH - 1) * sizeof(*cmd);
}

static __attribute__((noinline)) void
end_long_command(struct conn *c, uint64_t work)
{
	(void)worker_clock_ms(c->worker);
	if (work >= WORKER_STEP_WORK)
		resp_pace(c, work);
}

static bool
run_command(struct conn *c, const struct command_call *call)
{
	/* The command lies in the worker's batch, which is not constant. */
	struct command *cmd = (struct command *)(uintptr_t)call->cmd;
	const uint64_t effort = progress_count;
	struct resp_call resp;
	bool accepted;

	if (!follows_in_batch(c->worker, cmd))
		(void)worker_clock_ms(c->worker);
	if (unlikely(!resp_call_init_hashed(&resp, c, cmd, call->key))) {
		buffer_fini(&c->session->staged);
		c->session->refused = true;
		c->session->audited_ahead = 0;
		/* The next commands rely on a MULTI, WATCH or EXEC. */
		if (resp.row->flags & RESP_UNQUEUED)
			conn_close(c, CONN_ERROR);
		return false;
	}
	accepted = run(&resp, call);
	resp_call_fini(&resp);
	if (unlikely(c->worker->awaits.resumed == c)) /* the next command has not waited */
		c->worker->awaits.resumed = NULL;
	if (unlikely((c->session->divert != NULL) != (c->session->queued > 0)))
		store_relaxed(&c->session->queued, c->session->divert != NULL);
	if (unlikely(progress_count - effort >= CLOCK_WORK))
		end_long_command(c, progress_count - effort);
	return accepted;
}

static bool
run_or_mute(struct conn *c, const struct command_call *call)
{
	if (unlikely(c->session->mutes != 0))
		return resp_run_muted(c, call, run_command);
	return run_command(c, call);
}

/* Whether CALL is a push that stays in the input until earlier writes are answered. A short one
 * for another node waits as a request (order.h). */
static __attribute__((noinline)) bool
push_stays(struct conn *c, const struct command_call *call)
{
	struct worker *w = c->worker;

	if (w->cluster == NULL || c->inner || c->session->divert != NULL ||
	    (call->bytes.len <= COMMAND_HEAD_MAX &&
		command_routes(w)->primary(w, call->key, false) != ROUTE_LOCAL) ||
	    !order_blocks_push(c))
		return false;
	await_stay(c);
	return true;
}

bool
resp_run(struct conn *c, const struct command_call *call)
{
	resp_upload_end(c);
	if (unlikely(call->cmd->op == OP_RESP_EMPTY))
		return true;
	if (unlikely(load_relaxed(&c->session->killed))) {
		conn_close(c, CONN_NORMAL);
		return false;
	}
	if (!LIST_EMPTY(&c->forwards) && resp_is_push(call->cmd->op) && push_stays(c, call))
		return false;
	if (unlikely(c->session->tracker != NULL))
		return tracking_run(c, call, run_or_mute);
	return run_or_mute(c, call);
}

bool
resp_report_step(struct conn *c, struct slice *input)
{
	bool more;

	if (unlikely(c->out.broken) && conn_report_owes(c))
		return true; /* it goes on when the driver has dropped the output */
	script_take_followers(c, input);
	if (unlikely(c->worker->holds_writes))
		write_convoy_lend_input(c, input);
	if (c->protocol != PROTOCOL_RESP || c->session == NULL)
		return report_step(c, input);
	if (c->session->mutes & RESP_MUTES_THIS)
		more = resp_step_muted(c, input);
	else
		more = report_step(c, input);
	ahead_after_step(c);
	return more;
}
