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

/* These are the commands that Valkey allows, except for WATCH and those that wait. */
static bool
is_allowed(unsigned op)
{
	const struct resp_row *row = resp_row(op);
	struct slice subcommand = slice_of_string(row->name);
	const struct slice container = slice_take_until(&subcommand, '|');

	if (row->group == RESP_GROUP_CONNECTION || row->group == RESP_GROUP_PUBSUB)
		return op != OP_RESP_PING;
	for (size_t i = 0; i < sizeof(allowed) / sizeof(allowed[0]); i++)
		if (slice_is(container, allowed[i]) || strcmp(row->name, allowed[i]) == 0)
			return true;
	return slice_is(subcommand, "help");
}

/* A change of the settings has to reach the store, which the load is still making. */
bool
resp_waits_for_load(struct conn *c, struct command *cmd)
{
	c->session->met_load = true;
	if (cmd->op != OP_RESP_CONFIG_SET && cmd->op != OP_RESP_CONFIG_REWRITE)
		return false;
	return c->session->divert == NULL && c->session->port != PORT_SENTINEL &&
	    resp_is_paused(c, cmd, true);
}

bool
resp_passes_load_gate(const struct resp_call *call)
{
	call->session->met_load = false;
	if (!load_gate_is_closed(call->conn->worker->server) || is_allowed(call->cmd->op))
		return true;
	return resp_refuse(call, "LOADING Redis is loading the dataset in memory");
}
