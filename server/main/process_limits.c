/* server/main/process_limits.c: fits the number of clients to the limit on open files, and the
 * memory limit to the cgroup. See process.h. */
#include <sysexits.h>

#include "base/log.h"
#include "server/core/container.h"
#include "server/main/daemon.h"
#include "server/main/process.h"
#include "slab/headroom/memory_ceiling.h"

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

/* ---------------------------------------------------------------- memory */

static bool
is_standalone(const struct settings *s)
{
	return s->peers == NULL && s->join == NULL;
}

bool
starts_keeping_items(const struct settings *s)
{
	struct quota_table table;

	if (s->sidecar)
		return false;
	pools_peek_table(s, is_standalone(s) ? 0 : POOLS_LAST_NODE, &table);
	return store_would_keep_items(&table, s->eviction);
}

int
fit_container(struct process *p)
{
	struct settings *s = &p->settings;
	const bool is_redis = p->configuration.arguments.is_redis_server && is_standalone(s);

	if ((p->container = container_new(s, is_redis, starts_keeping_items(s))) != NULL)
		return 0;
	log_error("out of memory");
	return EX_OSERR;
}

void
free_container(struct process *p)
{
	container_free(&p->container);
}

int
log_container(struct process *p)
{
	container_log(p->container);
	return 0;
}
