/* server/main/process_region.c: the steps of server/region. See process.h. */
#include <sysexits.h>

#include "base/log.h"
#include "server/link/cluster.h"
#include "server/main/process.h"
#include "server/membership/epochs/votes.h"
#include "server/region/region.h"
#include "server/region/remote.h"
#include "server/settings/sharing.h"

bool
prepare_remotes(struct process *p, const struct settings *s, char *error)
{
	struct slice rest = buffer_bytes(&p->configuration.remote_origins), name, origin;
	char problem[REMOTE_ERROR_SIZE], head[QUOTA_NAME_MAX + sizeof("remote :")];

	if (remotes_prepare(p->remotes, s->remote, problem))
		return true;
	(void)snprintf(error, CONFIG_ERROR_MAX, "%s", problem);
	while (slice_take_counted(&rest, &name) && slice_take_counted(&rest, &origin)) {
		(void)snprintf(head, sizeof(head), "remote %.*s:", (int)name.len, name.ptr);
		if (slice_has_prefix(slice_of_string(problem), head))
			(void)snprintf(error, CONFIG_ERROR_MAX, "%.*s: %s", (int)origin.len,
			    origin.ptr, problem);
	}
	return false;
}

/* The files may be for root alone. */
int
load_remotes(struct process *p)
{
	char error[CONFIG_ERROR_MAX] = "out of memory";

	if ((p->remotes = remotes_new()) != NULL && prepare_remotes(p, &p->settings, error)) {
		remotes_commit(p->remotes);
		return 0;
	}
	remotes_free(&p->remotes);
	log_error("%s", error);
	return EX_CONFIG;
}

void
free_remotes(struct process *p)
{
	remotes_free(&p->remotes);
}

static bool
can_run_with_file(const struct settings *s, uint64_t id, char *error)
{
	struct quota_table table;
	struct sharing_node node;

	sharing_node_init(&node, s);
	if (s->sidecar || node.obstacles == 0)
		return true;
	pools_peek_table(s, id, &table);
	return sharing_is_safe(&node, &table, error);
}

/* The only node of a cluster adopts the file of a standalone server. */
int
check_saved_pools(struct process *p)
{
	const struct settings *s = &p->settings;
	const bool is_alone = p->cluster != NULL ? topology_count(p->cluster->topology) == 1
						 : s->peers == NULL && s->join == NULL;
	char error[QUOTA_ERROR_SIZE];

	if (can_run_with_file(s,
		p->cluster != NULL ? p->cluster->node_id
		    : is_alone     ? 0
				   : POOLS_LAST_NODE,
		error) &&
	    (p->cluster == NULL || !is_alone || can_run_with_file(s, 0, error)))
		return 0;
	log_error("the saved pools conflict with the options: %s. Start without that option, and "
		  "clear the setting with `ringctl pools set` first",
	    error);
	return EX_CONFIG;
}

int
open_region(struct process *p)
{
	if (p->settings.sidecar)
		return 0;
	if (!region_new(&p->server, p->remotes)) {
		log_error("out of memory");
		return EX_OSERR;
	}
	region_stay_silent(p->server.region, votes_lease(&p->settings));
	return 0;
}

void
close_region(struct process *p)
{
	region_free(&p->server.region);
}

int
start_region(struct process *p)
{
	if (p->server.region != NULL)
		region_start(p->server.region);
	return 0;
}

void
stop_region(struct process *p)
{
	if (p->server.region != NULL)
		region_stop(p->server.region);
}
