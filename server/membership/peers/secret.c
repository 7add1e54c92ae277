/* server/membership/peers/secret.c: see secret.h. */
#include "server/membership/peers/secret.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "cluster/secret_file.h"
#include "cluster/sidecar_secret.h"
#include "server/core/server.h"
#include "server/membership/impl.h"
#include "server/membership/membership.h"
#include "server/settings/settings.h"
#include "server/settings/settings_error.h"

struct secrets *
secret_read(const char *path, char *error)
{
	struct secret_file file;
	struct secrets *secrets = NULL;

	static_assert(SECRET_FILE_ERROR_MAX <= SETTINGS_ERROR_MAX, "the sentence has room");
	if (!secret_file_init(&file, path, error)) {
		secret_file_fini(&file);
		return NULL;
	}
	if (secret_file_is_guarded(&file))
		secrets = secrets_hold(file.secrets);
	else
		(void)fail(error,
		    "the secret file %s (mode %04o, owner %u) can be modified by other users; run chmod 600 on it",
		    path, (unsigned)file.mode & 07777u, (unsigned)file.owner);
	if (secrets != NULL && (file.mode & S_IROTH) != 0)
		log_warn(
		    "the secret file %s is world-readable; run chmod 600 on it, or chmod 440 to share it with a group",
		    path);
	secret_file_fini(&file);
	return secrets;
}

/* Returns SECRETS, unless they would give every sidecar the rights of a node. */
static struct secrets *
fit_role(const struct settings *s, struct secrets *secrets, char *error)
{
	if (secrets != NULL && !s->sidecar && sidecar_secret_is(secrets->list[0])) {
		secrets_release(&secrets);
		(void)fail(error,
		    "%s contains a sidecar secret; add --sidecar, or use the cluster secret",
		    s->secret);
	}
	return secrets;
}

struct secrets *
secret_of(const struct settings *s, char *error)
{
	struct secrets *secrets;

	if (s->secret != NULL || s->peer_tls != PEER_TLS_REQUIRE)
		return fit_role(s, secret_read(s->secret, error), error);
	if ((secrets = secrets_of_certificates()) == NULL)
		(void)fail(error, "out of memory");
	return secrets;
}

/* ---------------------------------------------------------------- reading it again */

/* As secret_read, for a process that serves: a pipe, which may never have anything more, is not waited for. */
static struct secrets *
read_again(const char *path, char *error)
{
	struct stat now;

	if (stat(path, &now) == 0 && !S_ISREG(now.st_mode)) {
		(void)fail(error, "%s is not a regular file and cannot be reloaded", path);
		return NULL;
	}
	if (faccessat(AT_FDCWD, path, R_OK, AT_EACCESS) != 0 && errno == EACCES) {
		(void)fail(error,
		    "user %u (-u) cannot read the secret file %s; make that user the file's owner",
		    (unsigned)geteuid(), path);
		return NULL;
	}
	return secret_read(path, error);
}

void
membership_reload(struct cluster *cl)
{
	const char *path = cl->server->settings->secret;
	char error[SETTINGS_ERROR_MAX];
	struct secrets *fresh;

	if (path == NULL)
		return;
	fresh = fit_role(cl->server->settings, read_again(path, error), error);
	if (fresh == NULL)
		log_error("cannot reload the cluster secret, keeping the current one: %s", error);
	else
		membership_thread_renew_secret(cl->thread, fresh);
}

void
secret_take(struct membership_thread *t, struct secrets *fresh)
{
	const char *path = t->cluster->server->settings->secret;
	struct secrets *before = t->cluster->secrets;
	bool same;

	ASSERT(membership_thread_is_own(t));
	secrets_keep(fresh, before);
	same = fresh->count == fresh->present && before->count == before->present;
	if (fresh->count > fresh->present)
		log_notice(
		    "loaded a new secret from %s; the previous secret is still accepted. After reloading all nodes, reload each node again to drop it",
		    path);
	else if (before->count > before->present)
		log_notice("dropped the previous secret; only the secret in %s is accepted", path);
	else
		log_info("the secret in %s is unchanged", path);
	if (before->count > before->present)
		bump_relaxed(&t->cluster->sidecars.secret_drops, 1);
	t->cluster->secrets = fresh;
	secrets_release(&before);
	/* SIGHUP may mean the file of users alone: handshakes that are under way go on then. */
	if (!same)
		dial_all_at_once(t);
}

/* ---------------------------------------------------------------- --watch-secret */

#define WATCH_MS 1000u

void
secret_tick(struct membership_thread *t)
{
	const struct settings *s = t->cluster->server->settings;
	struct secret_watch *w = &t->secret_watch;
	char error[SETTINGS_ERROR_MAX];
	struct secrets *fresh;
	bool changed;

	if (!s->watch_secret || monotonic_ms() < w->next)
		return;
	w->next = monotonic_ms() + WATCH_MS;
	changed = file_watch_changed(&w->file, s->secret);
	if (!w->file.exists || !(changed || w->failed))
		return;
	fresh = fit_role(s, read_again(s->secret, error), error);
	w->failed = fresh == NULL;
	if (w->failed && changed)
		log_error("cannot reload the cluster secret, keeping the current one: %s", error);
	if (w->failed)
		return;
	/* Taking the same secret again would drop the previous one. */
	if (slice_equal(fresh->list[0], t->cluster->secrets->list[0]))
		secrets_release(&fresh);
	else
		secret_take(t, fresh);
}
