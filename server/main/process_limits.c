/* server/main/process_limits.c: fits the number of clients to the limit on open files. See
 * process.h. */
#include "base/log.h"
#include "server/main/daemon.h"
#include "server/main/process.h"

/* Like Redis, the profile lowers its default to what is possible. */
int
raise_limits(struct process *p)
{
	struct settings *s = &p->settings;

	if (settings_replace_redis(s) && !s->given[SETTING_conn_limit]) {
		const uint32_t clients = daemon_provide_clients(s, s->conn_limit);

		if (clients < s->conn_limit)
			log_warn(
			    "the limit on open files allows only %u of %u clients; raise ulimit -n",
			    clients, s->conn_limit);
		s->conn_limit = clients;
	}
	return daemon_raise_limits(s, &p->clients);
}

int
check_limits(struct process *p)
{
	return settings_replace_redis(&p->settings) ? raise_limits(p) : 0;
}

uint32_t
provide_clients(void *process, uint32_t wanted)
{
	const struct process *p = process;

	return daemon_provide_clients(&p->settings, wanted);
}
