/* server/region/remote.c: see remote.h. An entry never changes: new settings or files make a new
 * one, and the old one ends with its last reference. */
#include "server/region/remote.h"

#include <openssl/crypto.h>
#include <openssl/ssl.h>
#include <stdlib.h>

#include "base/atomics.h"
#include "base/file_watch.h"
#include "base/lock.h"
#include "base/log.h"
#include "base/text_file.h"
#include "net/tls_client.h"

#define LOGIN_FILE_MAX ((size_t)16 << 10)

struct entry {
	struct remote_access access;
	unsigned references;                     /* atomic */
	struct file_watch watches[REMOTE_FILES]; /* guarded by the lock LOADING */
};

struct entries {
	struct entry *at[REMOTES_MAX];
	unsigned count;
	char *text; /* the value of --remote, or NULL */
};

struct remotes {
	struct lock loading; /* held while files are read */
	struct entries prepared GUARDED_BY(loading);
	uint64_t versions GUARDED_BY(loading);

	struct lock lock;
	struct entries present; /* a change needs both locks, and a reader one of them */
};

/* ---------------------------------------------------------------- files */

static const char *
path_of(const struct remote *r, enum remote_file file)
{
	return r->files[file][0] != '\0' ? r->files[file] : NULL;
}

/* Returns what is wrong with LINE, or NULL. */
static const char *
take_login(struct remote_access *a, struct slice line)
{
	struct slice user;

	for (size_t i = 0; i < line.len; i++)
		if ((unsigned char)line.ptr[i] < ' ' || line.ptr[i] == 0x7f)
			return "it has control characters; expected one line user:password";
	if (line.len >= REMOTE_LOGIN_SIZE)
		return "the line is too long; expected user:password";
	user = slice_take_until(&line, ':');
	if (user.len == 0 || line.len == 0 || memchr(user.ptr, ' ', user.len) != NULL)
		return "expected one line user:password";
	memcpy(a->user, user.ptr, user.len);
	memcpy(a->password, line.ptr, line.len);
	return NULL;
}

static bool
load_login(struct remote_access *a, const char *path, char *error)
{
	struct text_file f;
	struct slice line, more;
	const int status = text_file_init(&f, path, LOGIN_FILE_MAX);
	const char *why = status != 0    ? strerror(status)
	    : !text_file_line(&f, &line) ? "it is empty; expected one line user:password"
	    : text_file_line(&f, &more)  ? "it has several lines; expected one line user:password"
					 : take_login(a, text_trimmed(line));

	text_file_fini(&f);
	if (why != NULL)
		(void)snprintf(error, REMOTE_ERROR_SIZE,
		    "remote %s: cannot use the login file %.300s: %s", a->remote.name, path, why);
	return why == NULL;
}

static bool
load_tls(struct remote_access *a, char *error)
{
	const struct remote *r = &a->remote;
	const struct tls_client_options options = {.ca = path_of(r, REMOTE_CA),
	    .cert = path_of(r, REMOTE_CERT),
	    .key = path_of(r, REMOTE_KEY)};
	const int len = snprintf(error, REMOTE_ERROR_SIZE, "remote %s: cannot load the ", r->name);

	a->tls = tls_client_context(&options, error + len, REMOTE_ERROR_SIZE - (size_t)len);
	return a->tls != NULL;
}

/* A pipe could block the thread that accepts connections, or the one that advances the clock. */
static bool
watch_files(struct entry *e, char *error)
{
	const struct remote *r = &e->access.remote;

	for (unsigned i = 0; i < REMOTE_FILES; i++) {
		file_watch_reset(&e->watches[i], path_of(r, i));
		if (e->watches[i].exists && !S_ISREG(e->watches[i].status.st_mode)) {
			(void)snprintf(error, REMOTE_ERROR_SIZE,
			    "remote %s: %s=%.300s is not a regular file", r->name,
			    remote_file_name(i), r->files[i]);
			return false;
		}
	}
	return true;
}

/* ---------------------------------------------------------------- entries */

static struct entry *
hold(struct entry *e)
{
	(void)add_relaxed(&e->references, 1);
	return e;
}

static void
release(struct entry *e)
{
	if (e == NULL || __atomic_sub_fetch(&e->references, 1, __ATOMIC_ACQ_REL) > 0)
		return;
	SSL_CTX_free(e->access.tls);
	OPENSSL_cleanse(e->access.password, sizeof(e->access.password));
	free(e);
}

static struct entry *
load(const struct remote *r, uint64_t version, char *error)
{
	struct entry *e = calloc(1, sizeof(*e));
	const char *login = path_of(r, REMOTE_LOGIN);

	if (e == NULL) {
		(void)snprintf(error, REMOTE_ERROR_SIZE, "remote %s: out of memory", r->name);
		return NULL;
	}
	memcpy(&e->access.remote, r, sizeof(*r));
	e->access.version = version;
	e->references = 1;
	if (watch_files(e, error) && (login == NULL || load_login(&e->access, login, error)) &&
	    (!r->uses_tls || load_tls(&e->access, error)))
		return e;
	release(e);
	return NULL;
}

static struct entry *
find(const struct entries *list, const char *name)
{
	for (unsigned i = 0; i < list->count; i++)
		if (strcmp(list->at[i]->access.remote.name, name) == 0)
			return list->at[i];
	return NULL;
}

/* Returns a reference to the entry of LIST with the settings R, or NULL. */
static struct entry *
hold_same(const struct entries *list, const struct remote *r)
{
	struct entry *e = find(list, r->name);

	return e != NULL && remote_equal(&e->access.remote, r) ? hold(e) : NULL;
}

static void
clear(struct entries *list)
{
	for (unsigned i = 0; i < list->count; i++)
		release(list->at[i]);
	free(list->text);
	*list = (struct entries){0};
}

/* ---------------------------------------------------------------- readers */

const struct remote_access *
remotes_acquire(struct remotes *all, const char *name)
{
	struct entry *e;

	lock_take(&all->lock);
	if ((e = find(&all->present, name)) != NULL)
		(void)hold(e);
	lock_release(&all->lock);
	return e != NULL ? &e->access : NULL;
}

void
remote_release(const struct remote_access **access)
{
	release((struct entry *)(uintptr_t)*access);
	*access = NULL;
}

uint64_t
remotes_version(struct remotes *all, const char *name)
{
	const struct remote_access *access = remotes_acquire(all, name);
	const uint64_t version = access != NULL ? access->version : 0;

	remote_release(&access);
	return version;
}

void
remotes_print(struct remotes *all, char *text, size_t size)
{
	lock_take(&all->lock);
	(void)snprintf(text, size, "%s", all->present.text != NULL ? all->present.text : "");
	lock_release(&all->lock);
}

/* ---------------------------------------------------------------- changes */

struct remotes *
remotes_new(void)
{
	struct remotes *all = calloc(1, sizeof(*all));

	if (all != NULL) {
		lock_init(&all->loading, LOCK_AUTH_RELOAD);
		lock_init(&all->lock, LOCK_REGION);
	}
	return all;
}

void
remotes_free(struct remotes **all) NO_LOCK_ANALYSIS
{
	if (*all == NULL)
		return;
	clear(&(*all)->prepared);
	clear(&(*all)->present);
	free(*all);
	*all = NULL;
}

/* The files of an unchanged remote are not read again, since only root may be able to. */
bool
remotes_prepare(struct remotes *all, const char *list, char error[REMOTE_ERROR_SIZE])
{
	struct slice rest = slice_of_string(list != NULL ? list : "");
	struct entries next = {0};
	struct remote r;
	bool good = list == NULL || (next.text = strdup(list)) != NULL;

	(void)snprintf(error, REMOTE_ERROR_SIZE, "out of memory");
	lock_take(&all->loading);
	while (good && remote_list_next(&rest, &r)) {
		struct entry *e = hold_same(&all->present, &r);

		ASSERT(next.count < REMOTES_MAX);
		if ((good = e != NULL || (e = load(&r, ++all->versions, error)) != NULL))
			next.at[next.count++] = e;
	}
	clear(&all->prepared);
	all->prepared = next;
	lock_release(&all->loading);
	return good;
}

static bool
is_due(struct file_watch *w, const char *path, bool at_once)
{
	const bool was_unsettled = w->unsettled;

	return at_once ? file_watch_changed(w, path) || was_unsettled : file_watch_settled(w, path);
}

static void
reload_if_changed(struct remotes *all, unsigned index, uint64_t version, bool at_once)
{
	struct entry *old = all->present.at[index], *fresh;
	const struct remote *r = &old->access.remote;
	char error[REMOTE_ERROR_SIZE];
	bool has_changed = false;

	for (unsigned i = 0; i < REMOTE_FILES; i++)
		has_changed |= is_due(&old->watches[i], path_of(r, i), at_once);
	if (!has_changed)
		return;
	if ((fresh = load(r, version, error)) == NULL) {
		log_error(
		    "%s; keeping the login and the certificates that were loaded before", error);
		return;
	}
	log_notice("remote %s: reloaded its files", r->name);
	lock_take(&all->lock);
	all->present.at[index] = fresh;
	lock_release(&all->lock);
	release(old);
}

void
remotes_commit(struct remotes *all)
{
	struct entries next, old;

	lock_take(&all->loading);
	next = all->prepared;
	all->prepared = (struct entries){0};
	for (unsigned i = 0; i < next.count; i++) {
		struct entry *later = hold_same(&all->present, &next.at[i]->access.remote);

		if (later != NULL) { /* its files may have been reloaded since remotes_prepare */
			release(next.at[i]);
			next.at[i] = later;
		}
	}
	lock_take(&all->lock);
	old = all->present;
	all->present = next;
	lock_release(&all->lock);
	clear(&old);
	lock_release(&all->loading);
}

void
remotes_follow_files(struct remotes *all, bool at_once)
{
	lock_take(&all->loading);
	for (unsigned i = 0; i < all->present.count; i++)
		reload_if_changed(all, i, ++all->versions, at_once);
	lock_release(&all->loading);
}
