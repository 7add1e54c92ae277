/* server/resp/script/eval.c: EVAL, its variants and SCRIPT LOAD as programs; what a script may do. */
#include <string.h>
#include <sys/param.h>

#include "base/key_name.h"
#include "base/log.h"
#include "base/monotonic.h"
#include "proto/resp/number.h"
#include "server/command/authorize.h"
#include "server/core/logins.h"
#include "server/link/cluster.h"
#include "server/resp/acl/acl.h"
#include "server/resp/admin/monitor.h"
#include "server/resp/function/function.h"
#include "server/resp/impl.h"
#include "server/resp/item.h"
#include "server/resp/plan/plan.h"
#include "server/resp/program/frame.h"
#include "server/resp/script/script.h"
#include "server/resp/script/vm.h"
#include "server/settings/settings.h"
#include "slab/quota.h"

/* Without an explicit --script-timeout, each key that a script has locked adds this much time. A
 * key can take more than 10 microseconds on a busy node. */
#define KEY_US 50u

struct run {
	struct program *program;
	struct script *script; /* NULL: other nodes are asked for it */
	struct vm *vm;
	uint64_t begun;       /* as monotonic_us */
	uint64_t waited;      /* txn_waited_us then */
	enum txn_reach reach; /* of the transaction then */
	bool has_asked;       /* other nodes, to fetch or to share the script */
	bool has_written;
	bool is_removing;            /* its last command decides whether it begins with a removal */
	bool frees_nothing;          /* whatever its reply */
	bool is_busy;                /* it counts in scripts.busy */
	uint32_t kills[2];           /* scripts.kills when it became busy */
	struct busy_function listed; /* in place of those two, for a function */
};

/* ---------------------------------------------------------------- the commands of a script */

static bool
is_for_scripts(const struct resp_call *call)
{
	switch (call->row->group) {
	case RESP_GROUP_CONNECTION:
	case RESP_GROUP_SERVER:
	case RESP_GROUP_SCRIPTING:
		return call->row->traits & TRAIT_FOR_SCRIPTS;
	case RESP_GROUP_PUBSUB:
		return !(call->row->flags & RESP_SUBSCRIBED);
	case RESP_GROUP_TRANSACTIONS:
		return false;
	default:
		return true;
	}
}

static bool
is_valid(const struct resp_call *call)
{
	const unsigned named = call->cmd->resp.named;

	if (named == RESP_OP_NONE || (resp_row(named)->flags & RESP_INTERNAL) ||
	    (call->cmd->op == OP_RESP_INVALID && (resp_row(named)->flags & RESP_CONTAINER) &&
		call->argc > 1))
		return resp_refuse(call, "ERR Unknown Redis command called from script");
	if (call->cmd->op == OP_RESP_INVALID)
		return resp_refuse(
		    call, "ERR Wrong number of args calling Redis command from script");
	if (is_for_scripts(call))
		return true;
	resp_error(call->conn, "ERR This Redis command is not allowed from script");
	return false;
}

static bool
is_permitted(const struct resp_call *call)
{
	const struct user *user = conn_user(call->conn);
	struct slice key;

	if (user == NULL || resp_is_permitted(call))
		return true;
	if (resp_has_hidden_name(call))
		return resp_refuse(call, "ERR Unknown Redis command called from script");
	resp_note_denial(call, DENIED_IN_SCRIPT);
	if (resp_has_foreign_key(call, &key))
		return resp_refuse(call, "ERR ACL failure in script: No permissions to access a %s",
		    call->row->flags & RESP_CHANNELS ? "channel" : "key");
	if (resp_lacks_database(call))
		return resp_refuse(
		    call, "ERR ACL failure in script: No permissions to access database");
	return resp_refuse(call,
	    "ERR ACL failure in script: User %.*s has no permissions to run the '%s' command",
	    (int)resp_user_name(call->conn).len, resp_user_name(call->conn).ptr, call->row->name);
}

static bool
has_valid_keys(const struct resp_call *call, const struct txn *t)
{
	if (resp_key_count(call) > PLAN_KEYS_MAX)
		return resp_refuse(
		    call, "ERR a command of a script can have at most %u keys", PLAN_KEYS_MAX);
	if (txn_key_count(t) + resp_key_count(call) > PROGRAM_KEYS_MAX)
		return resp_refuse(call, "ERR a script can use at most %u keys", PROGRAM_KEYS_MAX);
	if (txn_key_count(t) > PLAN_KEYS_MAX && txn_budget_is_overdrawn(call->conn->worker->server))
		return resp_refuse(call, "OOM the keys of this script take too much memory");
	for (uint32_t i = 0; call->key != NULL && i < resp_key_count(call); i++)
		if (call->argv[resp_key_index(call, i)].len > KEY_BYTES_MAX)
			return resp_refuse(call, "ERR key is longer than %u bytes", KEY_BYTES_MAX);
	return true;
}

static struct txn *
txn_of(const struct run *r)
{
	return frame_of(r->program)->context->txn;
}

static void
set_busy(struct run *r, bool is_busy)
{
	struct scripts *all = scripts_of(r->program->conn->worker);

	if (r->is_busy == is_busy)
		return;
	r->is_busy = is_busy;
	if (r->script->library != NULL) {
		if (is_busy)
			r->listed = (struct busy_function){.call = r->program->call,
			    .name = r->script->text,
			    .begun = r->begun,
			    .has_written = r->has_written};
		functions_set_busy(r->program->conn->worker, &r->listed, is_busy);
		return;
	}
	r->kills[false] = load_relaxed(&all->kills[false]);
	r->kills[true] = load_relaxed(&all->kills[true]);
	(void)add_relaxed(&all->busy[r->has_written], is_busy ? 1 : UINT32_MAX);
}

static void
answer_acl_check(const struct resp_call *call)
{
	if (call->cmd->op == OP_RESP_INVALID || resp_has_hidden_name(call))
		resp_error(call->conn, "ERR Invalid command passed to redis.acl_check_cmd()");
	else
		resp_raw(
		    call->conn, slice_of_string(resp_is_permitted(call) ? "#t\r\n" : "#f\r\n"));
}

/* A removal that finds nothing makes no room, as in a rate limiter that first drops old entries. */
static void
note_removal(struct run *r)
{
	static const char *const nothing[] = {":0\r\n", "$-1\r\n", "*-1\r\n", "*0\r\n", "_\r\n"};
	const struct slice result = r->program->result;
	bool is_nothing = r->frees_nothing || result.len == 0 || result.ptr[0] == '-';

	for (size_t i = 0; i < sizeof(nothing) / sizeof(nothing[0]); i++)
		is_nothing |= slice_is(result, nothing[i]);
	if (is_nothing)
		frame_of(r->program)->context->access = RESERVE_ACCESS_NONE;
	r->is_removing = false;
}

/* The worst room for the keys of R. Those of the other scripts in its convoy do not count. */
static enum pool_room
room_for_script(const struct run *r)
{
	const struct resp_call *call = r->program->call;
	enum pool_room worst = POOL_ROOM_FREE;
	struct resp_key k;

	if (!frame_of(r->program)->context->is_convoy)
		return txn_room(txn_of(r));
	for (uint32_t i = 0; i < resp_key_count(call); i++) {
		enum pool_room room;

		resp_key_init(&k, call->conn, call->argv[resp_key_index(call, i)]);
		room = room_for_key(call->conn->worker, &k.key, false);
		worst = room > worst ? room : worst;
	}
	return worst;
}

/* Whether there is room for the rest of the script, unless an earlier write has settled that. */
static bool
has_room(struct run *r, const struct resp_call *call)
{
	struct program_context *x = frame_of(r->program)->context;
	enum pool_room room, own, worst;
	enum write_effect kind;

	if (x->access != RESERVE_ACCESS_NONE || call->key == NULL ||
	    !write_reserve_is_needed(x->worker->store))
		return true;
	if ((kind = write_effect_of(x->worker, call->cmd, call->key)) == WRITE_REMOVES) {
		x->access = RESERVE_ACCESS_ALL;
		r->is_removing = true;
		r->frees_nothing = call->row->traits & TRAIT_FREES_NOTHING;
		return true;
	}
	room = room_for_script(r);
	own = room_for_key(x->worker, call->key, txn_may_spread(x->txn));
	worst = r->script->allows_oom ? POOL_ROOM_FREE : MAX(own, room);
	if (r->has_written)
		kind = WRITE_UPDATES;
	if (kind == WRITE_MAY_UPDATE && worst == POOL_ROOM_FULL &&
	    !frame_settle_effect(frame_of(r->program), &kind))
		return false;
	if (!room_admits(worst, kind)) {
		if (call->row->last == RESP_STORE_OPTION && resp_key_count(call) == 1)
			return true; /* it has no STORE */
		if (own < room) {
			txn_count_refusal(x->txn);
		} else {
			counter_add(x->worker, store_no_memory, 1);
			quota_count_refusal(x->worker->store, call->key);
		}
		return !item_reply_refusal(call->conn, STORE_NO_MEMORY);
	}
	x->access = RESERVE_ACCESS_PART;
	return true;
}

/* A script's writes are replicated when it ends, so WAIT finds no replicas. */
static void
answer_wait(const struct run *r, const struct resp_call *call)
{
	if (monitor_is_on(call->conn->worker))
		monitor_note_scripted(call, &frame_of(r->program)->context->monitored);
	if (call->cmd->op == OP_RESP_WAITAOF)
		resp_exec_waitaof(call);
	else
		resp_integer(call->conn, 0);
}

/* program_frame.admit. */
static bool
admit(void *state, const struct resp_call *call)
{
	const unsigned op = call->cmd->op;
	const bool writes =
	    (call->row->flags & CMD_WRITE) || op == OP_RESP_PUBLISH || op == OP_RESP_SPUBLISH;
	struct run *r = state;

	if (vm_only_asks(r->vm)) {
		answer_acl_check(call);
		return false;
	}
	if (!is_valid(call) || !is_permitted(call) || !has_valid_keys(call, txn_of(r)))
		return false;
	if (op == OP_RESP_WAIT || op == OP_RESP_WAITAOF) {
		answer_wait(r, call);
		return false;
	}
	/* A sidecar's clients get a node's keys, but not what its other clients have sent. */
	if (frame_of(r->program)->context->for_sidecar &&
	    (op == OP_RESP_SLOWLOG_GET || op == OP_RESP_SLOWLOG_RESET))
		return resp_refuse(call, "ERR This Redis command is not allowed from script");
	if (writes && (r->script->shebang.no_writes || !(r->program->call->row->flags & CMD_WRITE)))
		return resp_refuse(
		    call, "ERR Write commands are not allowed from read-only scripts.");
	if (writes && !has_room(r, call))
		return false;
	resp_audit(call);
	if (!writes || op == OP_RESP_SWAPDB) /* which always fails */
		return true;
	if (call->key == NULL)
		txn_note_effect(txn_of(r));
	if (!r->has_written)
		set_busy(r, false);
	r->has_written = frame_of(r->program)->keeps_reply = true;
	frame_of(r->program)->context->member_has_written = true;
	return true;
}

/* ---------------------------------------------------------------- running */

static void
stop(struct run *r, const char *error)
{
	counter_add(r->program->conn->worker, scripts_stopped, 1);
	program_clear_reply(r->program);
	resp_error(r->program->conn, "%s%s script: %s", error,
	    r->has_written ? " Its earlier writes remain." : "", script_name(r->script));
}

/* Whether R or its transaction has written. The other members of a convoy do not count. */
static bool
follows_write(const struct run *r)
{
	const struct program_context *x = frame_of(r->program)->context;

	return r->has_written || (x->is_convoy ? x->member_has_written : txn_has_written(x->txn));
}

/* The error if R has to stop after ELAPSED microseconds, or NULL. */
static const char *
reason_to_stop(const struct run *r, uint64_t elapsed)
{
	const struct worker *w = r->program->conn->worker;
	const struct settings *s = w->server->settings;
	const uint32_t *kills = scripts_of(w)->kills;
	const uint64_t timeout = load_relaxed(&s->script_timeout) * UINT64_C(1000);
	const bool is_explicit = load_relaxed(&s->given[SETTING_script_timeout]);
	uint64_t excused;

	if (r->is_busy && load_relaxed(&r->listed.is_killed))
		return "ERR Script killed by user with FUNCTION KILL...";
	if (r->is_busy && r->script->library == NULL &&
	    (r->kills[true] != load_relaxed(&kills[true]) ||
		(!r->has_written && r->kills[false] != load_relaxed(&kills[false]))))
		return "ERR Script killed by user with SCRIPT KILL...";
	if (settings_finish_scripts(s) && follows_write(r))
		return NULL;
	if (elapsed / 1000 >= load_relaxed(&s->script_max_time) && !is_explicit)
		return "ERR Script stopped: it has run for longer than --max-script-time.";
	if (likely(elapsed < timeout))
		return NULL;
	excused = txn_waited_us(txn_of(r)) - r->waited + txn_key_count(txn_of(r)) * KEY_US;
	return is_explicit || elapsed >= timeout + excused
	    ? "ERR Script stopped: it has run for longer than --script-timeout."
	    : NULL;
}

/* Returns whether the script has come to its end. */
static bool
run_some(struct run *r)
{
	static const char *const errors[] = {
	    [VM_OVER_LIMIT] = "ERR Script stopped: it needs more memory than --script-memory.",
	    [VM_NO_MEMORY] = "OOM Script stopped: scripts take too much memory on this node.",
	    [VM_TOO_DEEP] = "ERR Script stopped: C stack overflow."};
	struct worker *w = r->program->conn->worker;
	const uint64_t now = monotonic_us();
	enum vm_status status = VM_NO_MEMORY;
	const char *reason;

	if (r->begun == 0) {
		r->begun = now;
		r->waited = txn_waited_us(txn_of(r));
	}
	set_busy(r, (now - r->begun) / 1000 >= load_relaxed(&scripts_of(w)->busy_ms));
	if ((reason = reason_to_stop(r, now - r->begun)) != NULL)
		stop(r, reason);
	else if (r->vm == NULL || (status = vm_resume(r->vm, now)) > VM_DONE)
		stop(r, errors[status]);
	return status == VM_DONE;
}

/* A script that has needed more than its transaction's reach gets that from the start next time. */
static void
fini(void *state)
{
	struct run *r = state;

	if (r->program == NULL)
		return;
	if (r->vm != NULL && txn_reach(txn_of(r)) > r->reach)
		store_relaxed(&r->script->reach, (uint8_t)txn_reach(txn_of(r)));
	set_busy(r, false);
	vm_end(&r->vm);
	script_memo_release(&r->program->conn->worker->programs->memo, &r->script);
}

static bool
names_sha(const struct resp_call *call)
{
	return call->cmd->op == OP_RESP_EVALSHA || call->cmd->op == OP_RESP_EVALSHA_RO;
}

static bool
names_script(const struct resp_call *call, const struct script *s)
{
	if (function_is_call(call) != (s->library != NULL))
		return false;
	if (!names_sha(call))
		return slice_equal(call->argv[1], slice_of(s->text, s->len));
	return slice_equal(call->argv[1], slice_of(s->sha, SHA_LEN)) && load_relaxed(&s->compiles);
}

/* The result is the memo's last script, and is valid until the worker's next call. Only a script that
 * the memo lacks takes a SHA-1 and the cache's lock. */
static struct script *
script_of(const struct resp_call *call, char error[SOURCE_ERROR_MAX])
{
	struct worker *w = call->conn->worker;
	struct script_memo *memo = &w->programs->memo;
	struct scripts *all = scripts_of(call->conn->worker);
	const size_t changes = load_relaxed(&all->changes);
	const bool is_current = memo->changes == changes && memo->second == w->now;
	struct script *s;

	for (unsigned i = 0; is_current && i < memo->count; i++) {
		if (names_script(call, memo->scripts[memo->last]))
			return memo->scripts[memo->last];
		memo->last = (memo->last + 1) % memo->count;
	}
	if (function_is_call(call))
		s = functions_find(w, call->argv[1]);
	else
		s = names_sha(call) ? scripts_find(all, call->argv[1])
				    : scripts_add(all, call->argv[1], false, error);
	if (!is_current || memo->count == SCRIPT_MEMO_MAX)
		script_memo_clear(memo);
	memo->changes = changes;
	memo->second = w->now;
	if (s != NULL)
		memo->scripts[memo->last = memo->count++] = s;
	return s;
}

/* The same, but NULL also if memory is out. */
static const struct script *
known_script(const struct resp_call *call)
{
	char error[SOURCE_ERROR_MAX];

	return program_worker_init(call->conn->worker) ? script_of(call, error) : NULL;
}

bool
script_uses_keys(const struct resp_call *call)
{
	const struct settings *settings = call->conn->worker->server->settings;
	const struct script *s =
	    vm_is_available && load_relaxed(&settings->scripts) ? known_script(call) : NULL;

	return s != NULL && (call->key != NULL || load_relaxed(&s->reach) != TXN_CLOSED);
}

enum script_order
script_order_of(const struct resp_call *call)
{
	const struct script *s = known_script(call);

	return s != NULL && load_relaxed(&s->reach) == TXN_CLOSED ? s->order : SCRIPT_ALONE;
}

/* The libraries need not be known to be current: a peer sends changes on the link that brings a pause. */
bool
script_has_no_writes(const struct resp_call *call)
{
	const struct script *s = call->row->last == RESP_NUMKEYS ? known_script(call) : NULL;

	return s != NULL && s->shebang.no_writes;
}

/* Redis Cluster fails a script that uses a key of another node, so its clients' scripts do not. */
static bool
is_bound_to_slot(const struct conn *c)
{
	return resp_is_cluster_client(c) && c->worker->cluster != NULL &&
	    ring_kind_base(topology_kind(c->worker->cluster->topology)) == RING_SLOTS;
}

/* A node that lacks the script fetches it, and starts again with its reach. After other commands that
 * may be too late. */
void
script_declare(const struct resp_call *call, struct txn *t, unsigned db)
{
	char error[SOURCE_ERROR_MAX];
	struct script *s;

	if (call->cmd->op == OP_RESP_SCRIPT_LOAD || !program_worker_init(call->conn->worker))
		return;
	if (function_is_subcommand(call)) {
		function_declare(call, t, db);
		return;
	}
	txn_run_once(t);
	if (is_bound_to_slot(call->conn))
		txn_expect_one_slot(t);
	if (call->row->flags & CMD_WRITE)
		txn_write_all(t);
	if ((s = script_of(call, error)) != NULL) {
		txn_open(t, (enum txn_reach)load_relaxed(&s->reach), db);
	} else if (function_is_call(call)) {
		function_declare(call, t, db);
	} else if (!call->conn->inner || conn_front(call->conn)->for_sidecar) {
		txn_open(t, txn_key_count(t) > 0 ? TXN_GROUP : TXN_CLOSED, db);
		txn_stay(t);
	}
}

/* Whether the number of keys is valid. If not, replies. */
static bool
has_key_count(const struct resp_call *call)
{
	int64_t keys;

	if (!resp_parse_integer(call->argv[2], &keys))
		resp_error(call->conn, "%s",
		    function_is_call(call) ? "ERR Bad number of keys provided"
					   : RESP_NOT_AN_INTEGER);
	else if (keys > call->argc - 3)
		resp_error(call->conn, "ERR Number of keys can't be greater than number of args");
	else if (keys < 0)
		resp_error(call->conn, "ERR Number of keys can't be negative");
	else
		return true;
	return false;
}

/* Whether this node has the latest functions. If not, the program fetches them, or has failed. */
static bool
has_functions(struct program *p, struct run *r)
{
	if (r->has_asked)
		return !program_passes_error(p);
	if (functions_are_current(p->conn->worker))
		return true;
	r->has_asked = true;
	PROGRAM_CALL(p, SLICE_LITERAL("FETCH_FUNCTIONS"));
	return false;
}

/* Whether the script is ready to run. */
static bool
prepare(struct program *p, struct run *r)
{
	struct script_memo *memo = &p->conn->worker->programs->memo;
	char error[SOURCE_ERROR_MAX];

	r->program = p;
	if (function_is_call(p->call) && !has_functions(p, r))
		return false;
	if ((r->script = script_of(p->call, error)) != NULL)
		memo->runs[memo->last]++;
	if (r->script == NULL && function_is_call(p->call)) {
		resp_error(p->conn, "ERR Function not found");
	} else if (r->script == NULL && !names_sha(p->call)) {
		resp_error(p->conn, "ERR %s", error);
	} else if (r->script == NULL && r->has_asked) {
		resp_error(p->conn, "NOSCRIPT No matching script. Please use EVAL.");
	} else if (r->script == NULL) {
		r->has_asked = true;
		PROGRAM_CALL(p, SLICE_LITERAL("SCRIPT"), SLICE_LITERAL("EXISTS"), p->call->argv[1]);
	} else if (function_is_call(p->call) && !has_key_count(p->call)) {
		return false;
	} else if (txn_start_again(txn_of(r))) {
		txn_open(
		    txn_of(r), (enum txn_reach)load_relaxed(&r->script->reach), resp_db(p->conn));
		frame_of(p)->is_dropped = true;
	} else if ((r->script->shebang.len > 0 || r->script->library != NULL) &&
	    !r->script->shebang.no_writes && !(p->call->row->flags & CMD_WRITE)) {
		resp_error(
		    p->conn, "ERR Can not execute a script with write flag using *_ro command.");
	} else {
		r->reach = txn_reach(txn_of(r));
		r->vm = vm_begin(p, r->script, false);
		frame_of(p)->admit = admit;
		return true;
	}
	return false;
}

/* The first write of a busy script changes how it is listed, which run_some completes. */
bool
script_run_ahead(struct program *p)
{
	struct program_frame *f = frame_of(p);
	struct run *r = (void *)f->state.data;

	if (f->admit != admit || (r->is_busy && !r->has_written) || !frame_run_ahead(f))
		return false;
	if (r->is_removing)
		note_removal(r);
	return true;
}

static void
eval_resume(struct program *p, void *state)
{
	struct run *r = state;

	if (r->is_removing)
		note_removal(r);
	if ((r->vm != NULL || prepare(p, r)) && run_some(r))
		counter_add(p->conn->worker, scripts_run, 1);
}

const char *
script_sha_of(const struct program_frame *f)
{
	return f->admit == admit ? script_name(((const struct run *)(void *)f->state.data)->script)
				 : NULL;
}

void
resp_exec_eval(const struct resp_call *call)
{
	static const struct program_ops ops = {eval_resume, fini};

	if (scripts_are_enabled(call) && (function_is_call(call) || has_key_count(call)))
		program_start(call, &ops, &(struct run){0}, sizeof(struct run));
}

static void
load_resume(struct program *p, void *state)
{
	const struct slice text = p->call->argv[2];
	char error[SOURCE_ERROR_MAX];
	struct run *r = state;

	if (r->program == NULL) {
		r->program = p;
		r->reach = TXN_WIDE;
		if ((r->script = scripts_add(scripts_of(p->conn->worker), text, false, error)) ==
		    NULL) {
			resp_error(p->conn, "ERR %s", error);
			return;
		}
		r->vm = vm_begin(p, r->script, true);
	}
	if (r->has_asked) {
		resp_bulk_string(p->conn, r->script->sha);
	} else if (run_some(r) && outq_bytes(&p->conn->out) == 0) {
		r->has_asked = true;
		PROGRAM_CALL(p, SLICE_LITERAL("SHARE_SCRIPT"), text);
	}
}

void
resp_exec_script_load(const struct resp_call *call)
{
	static const struct program_ops ops = {load_resume, fini};

	if (scripts_are_enabled(call))
		program_start(call, &ops, &(struct run){0}, sizeof(struct run));
}
