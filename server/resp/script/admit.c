/* server/resp/script/admit.c: who may use the commands for scripts and functions. See script.h. */
#include "base/log.h"
#include "server/command/authorize.h"
#include "server/core/logins.h"
#include "server/resp/function/function.h"
#include "server/resp/impl.h"
#include "server/resp/script/cache.h"
#include "server/resp/script/script.h"
#include "server/resp/script/vm.h"
#include "server/settings/settings.h"

/* Libraries hide the error from their callers, so the operator is told. */
static void
note_refusal(struct worker *w, bool are_enabled, const char *why)
{
	counter_add(w, scripts_refused, 1);
	if (!__atomic_exchange_n(&scripts_of(w)->has_logged[are_enabled], true, __ATOMIC_RELAXED))
		log_warn(
		    "refused a client's Lua script: %s. Locks and counters of that client may fail "
		    "silently. Further refusals are only counted (scripts_refused)",
		    why);
}

bool
scripts_are_enabled(const struct resp_call *call)
{
	const char *why = vm_is_available
	    ? "scripts are disabled; start every node with --scripts to enable them"
	    : "scripts need a server that was built with LuaJIT, and the option --scripts";

	if (vm_is_available && load_relaxed(&call->conn->worker->server->settings->scripts))
		return true;
	note_refusal(call->conn->worker, false, why);
	return resp_refuse(call, "ERR %s", why);
}

/* FORCE is the only argument of a KILL. Any other fails a transaction, as in Redis. */
static bool
is_invalid_kill(const struct resp_call *call)
{
	if (call->cmd->op != OP_RESP_SCRIPT_KILL && call->cmd->op != OP_RESP_FUNCTION_KILL)
		return false;
	return call->argc > 3 || (call->argc == 3 && !resp_word_is(call->argv[2], "force"));
}

bool
script_authorize(const struct resp_call *call)
{
	const struct user *user = conn_user(call->conn);
	const bool is_function = function_is_call(call) || function_is_subcommand(call);

	if (is_invalid_kill(call))
		return resp_refuse(
		    call, "ERR wrong number of arguments for '%s' command", call->row->name);
	if (is_function ? function_is_inert(call)
			: !resp_is_program(call) && call->cmd->op != OP_RESP_SCRIPT_EXISTS &&
		    call->cmd->op != OP_RESP_SCRIPT_SHOW)
		return resp_authorize(call);
	if (user != NULL && !user_has(user, USER_SCRIPT) && call->cmd->op != OP_RESP_FUNCTION_KILL)
		note_refusal(call->conn->worker, true, "its user lacks the permission script");
	return resp_authorize(call) && scripts_are_enabled(call) &&
	    (!is_function || function_suits_members(call));
}
