/* server/resp/admin/loading.c: what Redis clients may do while the server loads its keys. See admin.h
 * and server/core/load_gate.h. */
#include <string.h>

#include "server/core/load_gate.h"
#include "server/resp/admin/admin.h"
#include "server/resp/impl.h"

/* Besides the groups for connections and pub/sub. A container stands for all of its subcommands. */
static const char *const allowed[] = {"acl", "cluster|info", "cluster|myid", "cluster|myshardid",
    "cluster|nodes", "cluster|shards", "cluster|slots", "command", "config|get", "config|resetstat",
    "discard", "exec", "info", "lastsave", "latency", "memory|malloc-stats", "memory|purge",
    "monitor", "multi", "role", "shutdown", "slowlog", "time", "unwatch"};

static bool
sets_only_password(const struct resp_call *call)
{
	return call->cmd->op == OP_RESP_CONFIG_SET && call->argc == 4 &&
	    resp_word_is(call->argv[2], "requirepass");
}

/* These are the commands that Valkey allows, except for WATCH and those that wait. */
static bool
is_allowed(const struct resp_call *call)
{
	const unsigned op = call->cmd->op;
	const struct resp_row *row = resp_row(op);
	struct slice subcommand = slice_of_string(row->name);
	const struct slice container = slice_take_until(&subcommand, '|');

	if (row->group == RESP_GROUP_CONNECTION || row->group == RESP_GROUP_PUBSUB)
		return op != OP_RESP_PING;
	for (size_t i = 0; i < sizeof(allowed) / sizeof(allowed[0]); i++)
		if (slice_is(container, allowed[i]) || strcmp(row->name, allowed[i]) == 0)
			return true;
	return slice_is(subcommand, "help") || sets_only_password(call);
}

/* A change of the settings has to reach the store, which the load is still making. A password does
 * not, and must keep the waiting clients out. */
bool
resp_waits_for_load(struct conn *c, struct command *cmd)
{
	struct resp_call call;
	struct store_key key;
	bool waits;

	c->session->met_load = true;
	if (cmd->op != OP_RESP_CONFIG_SET && cmd->op != OP_RESP_CONFIG_REWRITE)
		return false;
	if (c->session->divert != NULL || c->session->port == PORT_SENTINEL)
		return false;
	if (!resp_call_init(&call, c, cmd, &key)) {
		c->out.broken = true;
		return true;
	}
	waits = !sets_only_password(&call);
	resp_call_fini(&call);
	return waits && resp_is_paused(c, cmd, true);
}

bool
resp_gets_loading(const struct resp_call *call)
{
	return call->session->met_load && load_gate_is_closed(call->conn->worker->server) &&
	    !is_allowed(call);
}

bool
resp_passes_load_gate(const struct resp_call *call)
{
	const bool is_refused = resp_gets_loading(call);

	call->session->met_load = false;
	return !is_refused || resp_refuse(call, "LOADING Redis is loading the dataset in memory");
}
