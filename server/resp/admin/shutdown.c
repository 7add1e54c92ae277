/* server/resp/admin/shutdown.c: SHUTDOWN, which stops this node as a signal does. Like Redis' AOF, a
 * journal keeps its writes even with NOSAVE. A save of dump.rdb may come first: see dump/dumps.h. */
#include <fcntl.h>

#include "base/log.h"
#include "server/core/load_gate.h"
#include "server/core/worker.h"
#include "server/journal/journal.h"
#include "server/resp/call.h"
#include "server/resp/dump/commands.h"
#include "server/settings/settings.h"

enum { NOSAVE = 1, SAVE = 2, NOW = 4, FORCE = 8, ABORT = 16, SAFE = 32, FAILOVER = 64 };

static bool
parse_options(const struct resp_call *call, unsigned *options)
{
	static const char *const by_bit[] = {
	    "nosave", "save", "now", "force", "abort", "safe", "failover", NULL};

	*options = 0;
	for (uint32_t i = 1; i < call->argc; i++) {
		unsigned bit = 0;

		while (by_bit[bit] != NULL && !resp_word_is(call->argv[i], by_bit[bit]))
			bit++;
		if (by_bit[bit] == NULL)
			return false;
		*options |= 1u << bit;
	}
	if (*options & ABORT)
		return *options == ABORT;
	return (*options & (SAVE | NOSAVE)) != (SAVE | NOSAVE);
}

/* Returns why a stop would lose keys that the client expects to be saved, or NULL. */
static const char *
obstacle_to_saving(const struct server *server, unsigned options)
{
	if ((options & (NOSAVE | FORCE)) || load_gate_is_closed(server))
		return NULL;
	if (server->journal != NULL) {
		const enum journal_state state = journal_state(server->journal);

		return state == JOURNAL_FULL || state == JOURNAL_FAILED
		    ? "the journal cannot be written"
		    : NULL;
	}
	return (options & SAVE) && server->settings->memory_file == NULL &&
		dumps_saving(server) == NULL
	    ? "SAVE requires --data-dir"
	    : NULL;
}

/* A script starts the next server as soon as its connection ends. A second descriptor, which only
 * the exit closes, delays that until the ports and the journal are free. */
static void
close_at_exit(struct conn *c)
{
	(void)fcntl(c->fd, F_DUPFD_CLOEXEC, 0);
	conn_close(c, CONN_SHUTDOWN);
}

/* NOSAVE is Redis' way out of an endless script that has written. A memory file or
 * another node could keep half of a script, so with those it gets the usual time to finish. */
static void
abandon_scripts(const struct server *server)
{
	if (server->cluster != NULL || server->settings->memory_file != NULL)
		return;
	for (uint32_t i = 0; i < server->worker_count; i++)
		store_relaxed(&server->workers[i]->hurrying, true);
}

static struct dump_stop
stop_of(unsigned options)
{
	return (struct dump_stop){.save = options & SAVE,
	    .nosave = options & NOSAVE,
	    .force = options & FORCE,
	    .is_graceful = true};
}

void
resp_exec_shutdown(const struct resp_call *call)
{
	struct conn *c = call->conn;
	const struct server *server = c->worker->server;
	const char *obstacle;
	unsigned options;
	uint64_t ticket;

	if (!parse_options(call, &options)) {
		resp_syntax_error(c);
	} else if (options == ABORT) {
		resp_error(c, "ERR No shutdown in progress.");
	} else if (!load_relaxed(&server->settings->shutdown_command) ||
	    server->hooks.shutdown == NULL) {
		resp_error(c,
		    "ERR SHUTDOWN is not enabled: start the server with -A, or stop it with SIGTERM");
	} else if ((options & FAILOVER) && server->cluster == NULL) {
		resp_error(c, "ERR SHUTDOWN FAILOVER is only supported in cluster mode.");
	} else if ((obstacle = obstacle_to_saving(server, options)) != NULL) {
		log_warn("refused SHUTDOWN, because %s; add FORCE to stop anyway", obstacle);
		resp_error(c, "ERR Errors trying to SHUTDOWN. Check logs.");
	} else if ((ticket = dumps_delay_stop(dumps_of(server), stop_of(options))) != 0) {
		dump_await_stop(c, ticket);
	} else {
		if (options & NOSAVE)
			abandon_scripts(server);
		close_at_exit(c);
		server->hooks.shutdown(
		    server->hooks.context, !(options & NOW) || server->cluster == NULL);
	}
}
