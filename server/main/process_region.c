/* server/main/process_region.c: the steps of server/region. See process.h. */
#include <limits.h>
#include <sysexits.h>

#include "base/log.h"
#include "server/journal/journal.h"
#include "server/link/cluster.h"
#include "server/main/process.h"
#include "server/membership/epochs/votes.h"
#include "server/region/region.h"
#include "server/region/remote.h"
#include "server/region/restart/file.h"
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

/* False if the server saves no items. */
static bool
find_position(const struct settings *s, char path[PATH_MAX])
{
	if (s->data_dir != NULL)
		return snprintf(path, PATH_MAX, "%s/regions", s->data_dir) < PATH_MAX;
	return s->memory_file != NULL &&
	    snprintf(path, PATH_MAX, "%s.regions", s->memory_file) < PATH_MAX;
}

void
peek_region(struct process *p)
{
	char path[PATH_MAX];

	if (find_position(&p->settings, path))
		position_peek_seed(path, &p->hash_seed);
}

void
seal_region(struct process *p, uint64_t stop_id)
{
	char path[PATH_MAX];

	if (p->has_saved_region && find_position(&p->settings, path))
		region_seal(path, stop_id);
}

/* 0 unless the items are from a clean stop. */
static uint64_t
loaded_stop_id(const struct process *p)
{
	const struct slice section = store_section(p->store, SECTION_STOP_ID);
	uint64_t stop_id = 0;
	const char *why;

	if (p->journal != NULL)
		return journal_loaded(p->journal)->stop_id;
	if (store_restarted(p->store, &why) && section.len == sizeof(stop_id))
		memcpy(&stop_id, section.ptr, sizeof(stop_id));
	return stop_id;
}

int
open_region(struct process *p)
{
	char path[PATH_MAX];

	if (p->settings.sidecar)
		return 0;
	if (!region_new(&p->server, p->remotes)) {
		log_error("out of memory");
		return EX_OSERR;
	}
	if (find_position(&p->settings, path))
		region_load(p->server.region, path, loaded_stop_id(p));
	region_stay_silent(p->server.region, votes_lease(&p->settings));
	return 0;
}

void
close_region(struct process *p)
{
	char path[PATH_MAX];

	if (p->server.region != NULL && find_position(&p->settings, path))
		p->has_saved_region = region_save(p->server.region, path, p->hash_seed);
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
