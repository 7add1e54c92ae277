/* server/users/users.c: the life cycle, and the users in effect. See users.h. */
#include <inttypes.h>
#include <unistd.h>

#include "base/log.h"
#include "server/stats/checkup.h"
#include "server/users/impl.h"

#define EAGER_PROBE_MS 100u /* while the users are not current */
#define START_WAIT_MS  250u

void
users_wake(struct cluster_users *u)
{
	lock_assert_held(&u->lock);
	store_relaxed(&u->is_due, true);
	if (u->is_running)
		worker_wake(u->server->workers[0]);
}

void
users_state_changed(struct cluster_users *u)
{
	u->changed_at = logins_clock();
	u->must_send = true;
	users_save(u);
}

/* ---------------------------------------------------------------- the users in effect */

bool
users_install(struct cluster_users *u, struct slice text, uint64_t version, uint64_t last_edit)
{
	char error[USERS_ERROR_MAX];

	if (!logins_install(u->server->logins, text, version, error)) {
		if (!u->has_install_failed)
			log_error("cannot use version %" PRIu64 " of the cluster's users: %s",
			    version, error);
		u->has_install_failed = true;
		return false;
	}
	if (u->version == 0)
		log_notice("the users are cluster state, at version %" PRIu64, version);
	if (last_edit != u->last_edit)
		u->current_sidecars = 0;
	if (version != u->version)
		u->seed_at_change = u->own.seed;
	u->has_install_failed = false;
	u->version = version;
	store_relaxed(&u->last_edit, last_edit);
	return true;
}

bool
users_install_agreed(struct cluster_users *u)
{
	const struct users_record *r = &u->own.state.agreed;

	if (r->version == 0 || (r->version == u->version && r->edits[0] == u->last_edit))
		return true;
	return users_install(u, users_text(u, r->digest), r->version, r->edits[0]);
}

/* A reload can change the first users, and the commands that rename-command disables. */
static void
follow_own_users(struct cluster_users *u)
{
	struct logins *logins = u->server->logins;
	const struct user_list *list = u->own_users;
	bool has_changed;

	u->own_users = logins_take_own(logins);
	has_changed = list != u->own_users;
	logins_release(logins, &list);
	if (!has_changed)
		return;
	u->own.seed = u->own_users->digest;
	u->must_send = true;
	if (u->version == 0)
		return;
	list = logins_take_latest(logins);
	(void)users_install(u, list->users.file.text, u->version, u->last_edit);
	logins_release(logins, &list);
}

/* A sidecar without --cluster-users is always behind, and nothing waits for it. */
static void
count_sidecars(struct cluster_users *u)
{
	const struct cluster *cl = u->server->cluster;
	const unsigned attached =
	    cl != NULL && u->version > 0 ? load_relaxed(&cl->sidecars.count) : 0;

	logins_note_sidecars(
	    u->server->logins, attached > u->current_sidecars ? attached - u->current_sidecars : 0);
	if (u->current_sidecars < u->sidecars || u->own.in_use == u->version)
		return;
	u->own.in_use = u->version;
	users_wake(u);
	u->must_send = true;
}

/* ---------------------------------------------------------------- workers */

/* Any worker probes, so that one that is busy does not cost the node its lease. */
static void
probe_all(struct cluster_users *u, struct worker *w, uint64_t now)
{
	store_relaxed(
	    &u->next_probe, now + (now < users_lease(u) ? USERS_PROBE_MS : EAGER_PROBE_MS));
	for (unsigned i = 0; w->cluster != NULL && i < topology_count(w->cluster->topology); i++)
		users_probe(u, link_to(w, i));
	users_renew(u, w);
	users_wake(u);
}

static void
work(struct cluster_users *u, struct worker *w)
{
	ASSERT(w->id == 0);
	store_relaxed(&u->is_due, false);
	follow_own_users(u);
	if (w->server->settings->sidecar)
		return;
	if (w->cluster != NULL)
		users_catch_up(u, w);
	users_renew(u, w);
	users_propose(u, w);
	count_sidecars(u);
	checkup_note_ignored_users(
	    w->server->checkup, u->version > 0 && u->own.seed != u->seed_at_change);
	if (u->must_send && w->cluster != NULL)
		users_send(u, w);
}

/* In a cluster, each tick wakes the workers. Otherwise the health check does, once a second. */
static void
woken(struct worker *w)
{
	struct cluster_users *u = w->server->users;
	const uint64_t now = logins_clock();
	const bool is_due = w->id == 0 && load_relaxed(&u->is_due);

	if (w->id != 0 && w->server->settings->sidecar)
		return;
	if (!is_due && now < load_relaxed(&u->next_probe) && load_relaxed(&u->waiting) == 0)
		return;
	lock_take(&u->lock);
	if (now >= u->next_probe)
		probe_all(u, w, now);
	if (u->is_running && w->id == 0)
		work(u, w);
	users_resume_clients(u, w);
	lock_release(&u->lock);
}

/* ---------------------------------------------------------------- life */

static bool
prepare(struct cluster_users *u)
{
	follow_own_users(u);
	logins_set_lease(u->server->logins, u->server->cluster != NULL ? 0 : UINT64_MAX);
	if (u->server->settings->sidecar)
		return true;
	if (!users_load(u) || !users_install_agreed(u))
		return false;
	if (u->version == 0 && u->own.seed == 0 && u->own_users->users.count > 0) {
		log_error(
		    "the users of %s cannot become cluster state because of a name or a selector: " USER_NAME_ADVICE,
		    u->server->settings->users);
		return false;
	}
	if (u->server->cluster != NULL)
		return true;
	u->own.state.is_voter = true;
	if (u->version > 0 || u->own.seed != 0)
		return true;
	log_error(
	    "--cluster-users has no saved users in %s; give the first users with --users", u->path);
	return false;
}

bool
cluster_users_new(struct server *server)
{
	static const struct users_hooks hooks = {users_command, woken, users_is_editing};
	struct cluster_users *u = calloc(1, sizeof(*u));

	if (u == NULL) {
		log_error("out of memory");
		return false;
	}
	u->server = server;
	u->node = server->cluster != NULL ? server->cluster->node_id : 0;
	u->started_at = logins_clock();
	lock_init(&u->lock, LOCK_USERS);
	TAILQ_INIT(&u->requests);
	if (!prepare(u)) {
		cluster_users_free(&u);
		return false;
	}
	server->users = u;
	server->users_hooks = &hooks;
	return true;
}

void
cluster_users_free(struct cluster_users **users)
{
	struct cluster_users *u = *users;

	if (u == NULL)
		return;
	ASSERT(TAILQ_EMPTY(&u->requests) && !u->is_running);
	for (unsigned i = 0; i < USERS_TEXTS; i++)
		buffer_fini(&u->texts[i].bytes);
	buffer_fini(&u->fetch.bytes);
	logins_release(u->server->logins, &u->own_users);
	lock_fini(&u->lock);
	free(u);
	*users = NULL;
}

void
cluster_users_start(struct cluster_users *u)
{
	lock_take(&u->lock);
	u->is_running = true;
	if (!u->server->settings->sidecar)
		users_state_changed(u);
	users_wake(u);
	lock_release(&u->lock);
}

void
cluster_users_wait(struct cluster_users *u)
{
	for (unsigned ms = 0; ms < START_WAIT_MS && !logins_are_current(u->server->logins); ms++)
		(void)usleep(1000);
}

/* From here on no thread wakes a worker, which may have ended. Probes go on while clients are served. */
void
cluster_users_stop(struct cluster_users *u)
{
	struct users_request *r;

	lock_take(&u->lock);
	TAILQ_FOREACH(r, &u->requests, entry) {
		if (r->state != USERS_FINISHED)
			users_give_up(u, r, USERS_STOPPING);
	}
	u->is_running = false;
	lock_release(&u->lock);
	pools_saver_stop(&u->saver);
}
