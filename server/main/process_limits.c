/* server/main/process_limits.c: fits the number of clients to the limit on open files, and the
 * memory limit to the cgroup. See process.h. */
#include <malloc.h>
#include <sys/param.h>
#include <sysexits.h>

#include "base/log.h"
#include "server/core/container.h"
#include "server/core/pool.h"
#include "server/core/pool_keep.h"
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

#define MALLOC_PART  1024u /* of the container: larger blocks are mapped */
#define KEPT_PART    2048u /* for each size of free buffers in each worker */
#define MALLOC_LEAST (POOL_LARGEST + 4096)
#define MALLOC_MOST  (UINT64_C(32) << 20) /* glibc's own bound */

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

/* By default, each of glibc's arenas comes to keep as many large buffers as clients ever had at once.
 * A mapped buffer costs page faults, but has memory only where it is filled, and until it is freed. */
static void
tune_malloc(uint64_t container)
{
	const uint64_t kept = MAX(container / MALLOC_PART, MALLOC_LEAST);

	if (container == 0 || kept > MALLOC_MOST)
		return;
	pool_keep_at_most(container / KEPT_PART);
#ifdef M_MMAP_THRESHOLD
	(void)mallopt(M_MMAP_THRESHOLD, (int)kept);
	(void)mallopt(M_TRIM_THRESHOLD, 2 * (int)kept);
#endif
}

int
fit_container(struct process *p)
{
	struct settings *s = &p->settings;
	const bool is_redis = p->configuration.arguments.is_redis_server && is_standalone(s);

	if ((p->container = container_new(s, is_redis, starts_keeping_items(s))) == NULL) {
		log_error("out of memory");
		return EX_OSERR;
	}
	tune_malloc(container_stats(p->container).memory);
	return 0;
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
