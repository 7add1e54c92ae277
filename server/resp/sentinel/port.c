/* server/resp/sentinel/port.c: which commands the sentinel port has, and who may run them.
 *
 * These checks replace those of server/resp/run.c. No command is routed, queued or monitored.
 */
#include <stdlib.h>

#include "server/core/logins.h"
#include "server/resp/impl.h"
#include "server/resp/sentinel/impl.h"
#include "server/resp/tally.h"
#include "server/settings/settings.h"

enum access {
	UNKNOWN,
	DISCOVERY, /* clients need it to find the master: for any user, and --sentinel-anonymous */
	ANY_USER,  /* no ACL rule applies */
	PERMITTED, /* as on the client port */
};

static resp_executor refuse_publish;

/* offer_of adds the other subcommands of SENTINEL and ACL. A command without an executor here has
 * its usual one. */
static const struct offer {
	uint16_t op;
	enum access access;
	resp_executor *execute;
} offers[] = {
    {OP_RESP_ACL, PERMITTED, NULL},
    {OP_RESP_AUTH, DISCOVERY, NULL},
    {OP_RESP_CLIENT, PERMITTED, NULL},
    {OP_RESP_CLIENT_CACHING, DISCOVERY, NULL},
    {OP_RESP_CLIENT_CAPA, DISCOVERY, NULL},
    {OP_RESP_CLIENT_GETNAME, DISCOVERY, NULL},
    {OP_RESP_CLIENT_GETREDIR, DISCOVERY, NULL},
    {OP_RESP_CLIENT_HELP, PERMITTED, NULL},
    {OP_RESP_CLIENT_ID, DISCOVERY, NULL},
    {OP_RESP_CLIENT_INFO, PERMITTED, NULL},
    {OP_RESP_CLIENT_KILL, PERMITTED, NULL},
    {OP_RESP_CLIENT_LIST, PERMITTED, NULL},
    {OP_RESP_CLIENT_NO_EVICT, PERMITTED, NULL},
    {OP_RESP_CLIENT_REPLY, PERMITTED, NULL},
    {OP_RESP_CLIENT_SETINFO, DISCOVERY, NULL},
    {OP_RESP_CLIENT_SETNAME, DISCOVERY, NULL},
    {OP_RESP_CLIENT_TRACKING, DISCOVERY, NULL},
    {OP_RESP_CLIENT_TRACKINGINFO, DISCOVERY, NULL},
    {OP_RESP_CLIENT_UNBLOCK, PERMITTED, NULL},
    {OP_RESP_CLIENT_UNPAUSE, PERMITTED, resp_exec_no_effect},
    {OP_RESP_COMMAND, PERMITTED, NULL},
    {OP_RESP_COMMAND_COUNT, PERMITTED, NULL},
    {OP_RESP_COMMAND_DOCS, PERMITTED, NULL},
    {OP_RESP_COMMAND_GETKEYS, PERMITTED, NULL},
    {OP_RESP_COMMAND_GETKEYSANDFLAGS, PERMITTED, NULL},
    {OP_RESP_COMMAND_HELP, PERMITTED, NULL},
    {OP_RESP_COMMAND_INFO, PERMITTED, NULL},
    {OP_RESP_COMMAND_LIST, PERMITTED, NULL},
    {OP_RESP_HELLO, DISCOVERY, NULL},
    {OP_RESP_INFO, PERMITTED, NULL},
    {OP_RESP_PING, DISCOVERY, NULL},
    {OP_RESP_PSUBSCRIBE, DISCOVERY, sentinel_exec_subscribe},
    {OP_RESP_PUBLISH, ANY_USER, refuse_publish},
    {OP_RESP_PUNSUBSCRIBE, DISCOVERY, sentinel_exec_unsubscribe},
    {OP_RESP_QUIT, DISCOVERY, NULL},
    {OP_RESP_RESET, DISCOVERY, NULL},
    {OP_RESP_ROLE, DISCOVERY, sentinel_exec_role},
    {OP_RESP_SENTINEL_FAILOVER, ANY_USER, NULL},
    {OP_RESP_SENTINEL_MONITOR, ANY_USER, NULL},
    {OP_RESP_SENTINEL_REMOVE, ANY_USER, NULL},
    {OP_RESP_SENTINEL_RESET, ANY_USER, NULL},
    {OP_RESP_SENTINEL_SET, ANY_USER, NULL},
    {OP_RESP_SUBSCRIBE, DISCOVERY, sentinel_exec_subscribe},
    {OP_RESP_UNSUBSCRIBE, DISCOVERY, sentinel_exec_unsubscribe},
};

static struct offer
offer_of(unsigned op)
{
	for (size_t i = 0; i < sizeof(offers) / sizeof(offers[0]); i++)
		if (offers[i].op == op)
			return offers[i];
	if (op >= RESP_OP_FIRST && resp_row(op)->group == RESP_GROUP_SENTINEL)
		return (struct offer){.access = DISCOVERY};
	if (op >= RESP_OP_FIRST && slice_has_prefix(slice_of_string(resp_row(op)->name), "acl|"))
		return (struct offer){.access = PERMITTED};
	return (struct offer){.access = UNKNOWN};
}

bool
sentinel_offers(unsigned op)
{
	return offer_of(op).access != UNKNOWN;
}

bool
sentinel_is_anonymous(const struct conn *c)
{
	return c->session->port == PORT_SENTINEL && c->worker->server->settings->sentinel_anonymous;
}

static void
refuse_publish(const struct resp_call *call)
{
	resp_error(call->conn,
	    slice_is(call->argv[1], "__sentinel__:hello")
		? "ERR Redis' sentinels cannot join a Ringcache cluster"
		: "ERR Only HELLO messages are accepted by Sentinel instances.");
}

/* ---------------------------------------------------------------- running */

/* CALL has the wrong number of arguments, or a name that this port does not have. */
static bool
refuse_invalid(const struct resp_call *call)
{
	const unsigned first = resp_find(RESP_OP_NONE, call->argv[0]);
	const unsigned named = call->cmd->resp.named;

	call->cmd->resp.named = RESP_OP_NONE; /* or an EXEC would abort a transaction */
	if (!sentinel_offers(first))
		return resp_refuse_unknown(call);
	if (!sentinel_offers(named) ||
	    ((resp_row(named)->flags & RESP_CONTAINER) && call->argc > 1))
		return resp_refuse_subcommand(call, resp_row(first)->name);
	return resp_refuse(
	    call, "ERR wrong number of arguments for '%s' command", resp_row(named)->name);
}

/* Whether CALL may be executed. If not, replies. */
static bool
admit(const struct resp_call *call, enum access access)
{
	const bool is_open = (call->row->flags & CMD_UNAUTHENTICATED) ||
	    (access == DISCOVERY && sentinel_is_anonymous(call->conn));

	if (access == UNKNOWN)
		return refuse_invalid(call);
	store_relaxed(&call->session->last_op, call->cmd->op);
	if (user_list_is_outdated(call->conn->worker->users) && !is_open)
		return resp_refuse(call, "LOADING " LOGINS_NOT_CURRENT);
	if (conn_is_stranger(call->conn) && !is_open)
		return resp_refuse(call,
		    "NOAUTH Authentication required. The sentinel port has the same users as the "
		    "client port: set the sentinel password in your client.");
	if (access == PERMITTED && !resp_authorize(call))
		return false;
	if (resp_is_subscriber(call->conn) && !(call->row->flags & RESP_SUBSCRIBED))
		return resp_refuse_subscriber(call);
	return true;
}

static void
execute(const struct resp_call *call, resp_executor *own)
{
	const uint64_t begun = latency_ticks();

	if (own == NULL) {
		resp_execute(call);
		return;
	}
	own(call);
	resp_tally_calls(resp_tally_command(call->conn->worker, call->cmd->op), 1, begun);
}

void
sentinel_run(const struct resp_call *call)
{
	const struct offer offer = offer_of(call->cmd->op);

	if (admit(call, offer.access))
		execute(call, offer.execute);
	conn_note_executed(call->conn, false); /* no reply depends on the lease */
}

/* ---------------------------------------------------------------- life */

struct sentinel *
sentinel_new(void)
{
	return calloc(1, sizeof(struct sentinel));
}

void
sentinel_free(struct sentinel **sentinel)
{
	free(*sentinel);
	*sentinel = NULL;
}
