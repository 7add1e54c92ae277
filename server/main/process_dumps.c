/* server/main/process_dumps.c: the steps that write dump.rdb. See process.h. */
#include <signal.h>
#include <sysexits.h>

#include "base/log.h"
#include "server/main/daemon.h"
#include "server/main/process.h"
#include "server/resp/dump/dumps.h"

int
start_dumps(struct process *p)
{
	int error;

	if (p->dump_record == NULL)
		return 0;
	(void)signal(SIGXFSZ, SIG_IGN);
	error = dumps_start(
	    &p->server, p->stale_rdb, p->dump_record, p->configuration.arguments.is_called_valkey);
	if (error == 0)
		return 0;
	log_error("cannot start the thread that saves %s: %s", p->stale_rdb, strerror(error));
	return EX_OSERR;
}

void
stop_dumps(struct process *p)
{
	dumps_stop(&p->server);
}

bool
saves_before_stop(struct process *p, bool is_graceful)
{
	struct dumps *dumps = dumps_of(&p->server);
	struct dump_stop how = dumps_stop_of_signal(dumps, daemon_was_interrupted());

	how.is_graceful = is_graceful;
	if (dumps_delay_stop(dumps, how) == 0)
		return false;
	log_notice("saving %s before the stop", p->stale_rdb);
	allow_long_work(p);
	return true;
}
