/* server/membership/changes/roster.c: see roster.h. */
#include "server/membership/changes/roster.h"

#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "server/core/server.h"
#include "server/keeper/state_dir.h"
#include "server/link/cluster.h"
#include "server/settings/settings.h"
#include "slab/store.h"

#define RETRY_MS 5000u

/* The directory of saved_state_dir. */
static bool
name_directory(const struct settings *s, char path[PATH_MAX])
{
	const char *given = s->state_dir != NULL ? s->state_dir : s->data_dir;

	if (given != NULL)
		return snprintf(path, PATH_MAX, "%s", given) < PATH_MAX;
	return s->memory_file != NULL &&
	    snprintf(path, PATH_MAX, "%s.state", s->memory_file) < PATH_MAX;
}

/* Memory files lie in places like /dev/shm, where anybody may have prepared the name. */
static bool
is_beside_file(const struct settings *s)
{
	return s->state_dir == NULL && s->data_dir == NULL;
}

static bool
is_directory_of(const char *path, uid_t owner)
{
	struct stat info;

	return lstat(path, &info) == 0 && S_ISDIR(info.st_mode) && info.st_uid == owner;
}

/* ---------------------------------------------------------------- loading */

struct search {
	roster_is_self *is_self;
	void *context;
	struct topology *newest;
	bool has_voted;
};

static void
consider(void *search, uint64_t node, const struct topology *t, uint64_t history)
{
	struct search *s = search;
	struct topology *copy;
	unsigned index;

	if (!topology_find_id(t, node, &index) || !s->is_self(s->context, t, index))
		return;
	s->has_voted |= history != 0;
	if ((s->newest == NULL || topology_epoch(t) > topology_epoch(s->newest)) &&
	    topology_renew(&copy, t, topology_epoch(t)) == TOPOLOGY_OK) {
		topology_free(&s->newest);
		s->newest = copy;
	}
}

/* The process has not dropped its privileges yet. */
static uid_t
final_user(const struct settings *s)
{
	const struct passwd *user = geteuid() == 0 && s->user != NULL ? getpwnam(s->user) : NULL;

	return user != NULL ? user->pw_uid : geteuid();
}

struct topology *
roster_load(const struct settings *s, roster_is_self *is_self, void *context, bool *lasts)
{
	struct search search = {.is_self = is_self, .context = context};
	char path[PATH_MAX];

	if (name_directory(s, path) && (!is_beside_file(s) || is_directory_of(path, final_user(s))))
		state_dir_visit(path, consider, &search);
	*lasts = (s->failover != FAILOVER_OFF && (search.has_voted || s->authority != NULL)) ||
	    s->data_dir != NULL ||
	    (s->memory_file != NULL && store_saved_format(s->memory_file) != 0);
	return search.newest;
}

/* ---------------------------------------------------------------- saving */

/* THREAD owns the rest until it is joined. */
struct roster_job {
	pthread_t thread;
	char path[PATH_MAX];
	bool is_beside_file;
	struct state_dir dir;
	int error;
};

static void *
run_job(void *job)
{
	struct roster_job *j = job;

	(void)pthread_setname_np(pthread_self(), "roster");
	if (j->is_beside_file && mkdir(j->path, 0700) != 0 && !is_directory_of(j->path, geteuid()))
		j->error = EACCES;
	else
		j->error = state_dir_store_members(&j->dir);
	return NULL;
}

static void
note_result(struct roster *r, int error)
{
	if (error != 0 && r->retry_at == 0)
		log_warn("cannot save the cluster's members in the state directory: %s; until that "
			 "works, this node may need a node of --join to start",
		    strerror(error));
	if (error != 0)
		r->epoch = r->digest = 0;
	r->retry_at = error != 0 ? monotonic_ms() + RETRY_MS : 0;
	free(r->job);
	r->job = NULL;
}

static void
start_job(struct roster *r, const struct cluster *cl, const struct topology *members)
{
	const struct slice text = topology_encode(members);
	struct roster_job *j = r->job = calloc(1, sizeof(*j));
	int error;

	r->digest = topology_digest(members);
	if (j == NULL || !name_directory(cl->server->settings, j->path)) {
		note_result(r, j == NULL ? ENOMEM : 0);
		return;
	}
	ASSERT(text.len <= sizeof(j->dir.bytes));
	j->is_beside_file = is_beside_file(cl->server->settings);
	j->dir.path = j->path;
	j->dir.node = cl->node_id;
	j->dir.size = text.len;
	memcpy(j->dir.bytes, text.ptr, text.len);
	if ((error = pthread_create(&j->thread, NULL, run_job, j)) != 0)
		note_result(r, error);
}

void
roster_tick(struct roster *r, const struct cluster *cl)
{
	const uint64_t epoch = topology_epoch(cl->topology);
	struct topology *members;

	if (r->job != NULL && pthread_tryjoin_np(r->job->thread, NULL) == 0)
		note_result(r, r->job->error);
	if (r->job != NULL || r->epoch == epoch || monotonic_ms() < r->retry_at ||
	    topology_unmarked(&members, cl->topology, epoch) != TOPOLOGY_OK)
		return;
	r->epoch = epoch;
	if (topology_digest(members) != r->digest)
		start_job(r, cl, members);
	topology_free(&members);
}

/* A thread that hangs on the disk keeps its job until the process exits. */
void
roster_fini(struct roster *r)
{
	struct timespec until;

	if (r->job == NULL)
		return;
	(void)clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec++;
	if (pthread_timedjoin_np(r->job->thread, NULL, &until) == 0)
		note_result(r, r->job->error);
	else
		(void)pthread_detach(r->job->thread);
}
