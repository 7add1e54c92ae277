/* server/core/logins.c: see logins.h.
 *
 * A login belongs to its connection, but while the thread hashes its password: where the connection ends meanwhile, the thread frees it.
 *
 * How long an answer takes does not tell whether there is a user: a name that is unknown is given the hash of another user, and refused in the
 * end. A flood of wrong passwords takes one thread that gives way to all others, and a few hundred bytes for each connection. Hosts take
 * turns, so one that floods does not keep others out.
 */
#include "server/core/logins.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>

#include "auth/auth_sasl.h"
#include "auth/login_file.h"
#include "auth/password.h"
#include "auth/sasl_database.h"
#include "base/assert.h"
#include "base/atomics.h"
#include "base/log.h"
#include "server/core/logins_impl.h"
#include "server/core/worker.h"

#define LOOKED_AT 256u /* descriptors at once */

/* The hash of no password, for files in which nobody has one. */
#define NO_HASH                                                                                    \
	"scrypt:14:8:1:00000000000000000000000000000000:0000000000000000000000000000000000000000000000000000000000000000"

/* ---------------------------------------------------------------- the list of users */

static bool
load_users(struct logins *l, char error[USERS_ERROR_MAX])
{
	struct user_list *list = calloc(1, sizeof(*list));

	if (list == NULL) {
		(void)snprintf(error, USERS_ERROR_MAX, "out of memory");
		return false;
	}
	if (!l->read_users(&list->users, l->path, error)) {
		free(list);
		return false;
	}
	if (list->users.count == 0) {
		(void)snprintf(
		    error, USERS_ERROR_MAX, "the users file %s contains no users", l->path);
		users_fini(&list->users);
		free(list);
		return false;
	}
	if (list->users.odd_line > 0)
		log_warn("line %u of the users file %s: a key prefix looks like a pattern, but is "
			 "compared literally; only a trailing * is a wildcard",
		    list->users.odd_line, l->path);
	logins_publish(l, list);
	return true;
}

static bool
take_over(struct logins *l, struct users *users)
{
	struct user_list *list = calloc(1, sizeof(*list));

	if (list == NULL) {
		log_error("cannot load the users of %s: out of memory", l->path);
		return false;
	}
	list->users = *users;
	*users = (struct users){0};
	logins_publish(l, list);
	return true;
}

void
logins_replace(struct logins *l, struct users *users)
{
	if (l->is_given && users->count > 0)
		(void)take_over(l, users);
}

void
logins_names(struct logins *l, struct buffer *names)
{
	lock_take(&l->lock);
	password_file_names(&l->passwords, names);
	lock_release(&l->lock);
}

/* ---------------------------------------------------------------- loading */

static bool
load_passwords(struct logins *l, bool starting)
{
	struct password_file fresh, old;

	if (!password_file_init(&fresh, l->path, l->source == LOGINS_PWDB))
		return false;
	if (!starting)
		log_notice("read %u users from %s, owned by uid %u", fresh.count, l->path,
		    (unsigned)fresh.owner);
	lock_take(&l->lock);
	old = l->passwords;
	l->passwords = fresh;
	lock_release(&l->lock);
	password_file_fini(&old);
	return true;
}

/* Recipes for memcached also give the database of saslpasswd2 as the password file. */
static bool
start_sasl(struct logins *l)
{
	if (l->source == LOGINS_PWDB && sasl_database_is_at(l->path))
		l->source = LOGINS_LIBSASL;
	if (l->source == LOGINS_PWDB)
		l->asks_sasl = auth_sasl_init_beside_file();
	if (l->source != LOGINS_LIBSASL)
		return true;
	l->asks_sasl = auth_sasl_init(l->path);
	return l->asks_sasl;
}

/* On failure, logs why and keeps the current users. */
static bool
load(struct logins *l, bool starting)
{
	char error[USERS_ERROR_MAX];

	lock_assert_held(&l->reload_lock);
	file_watch_reset(&l->file, l->path);
	if (l->is_given)
		return true;
	if (starting && !start_sasl(l))
		return false;
	if (l->source == LOGINS_LIBSASL)
		return true;
	if (l->source != LOGINS_USERS)
		return load_passwords(l, starting);
	if (!load_users(l, error)) {
		log_error("%s%s",
		    starting ? "" : "cannot reload the users, keeping the current ones: ", error);
		return false;
	}
	return true;
}

void
logins_reload(struct logins *l)
{
	lock_take(&l->reload_lock);
	(void)load(l, false);
	lock_release(&l->reload_lock);
}

/* An editor may write the users file in pieces, and a missing user would be disconnected. A change
 * to the file of -S applies at once, as in memcached. */
void
logins_follow_file(struct logins *l)
{
	lock_take(&l->reload_lock);
	if (l->source == LOGINS_USERS ? file_watch_settled(&l->file, l->path)
				      : file_watch_changed(&l->file, l->path) && l->file.exists)
		(void)load(l, false);
	lock_release(&l->reload_lock);
}

/* ---------------------------------------------------------------- what is remembered */

/* Returns the hash for the password of NAME, which has none: that of a user, always the same one. */
static struct slice
hash_of_another(const struct logins *l, const struct user_list *list, struct slice name)
{
	const struct slice none = SLICE_LITERAL("");
	const unsigned count = list->users.count;
	const struct login_digest digest = login_cache_digest(l->cache, name, none, none);
	unsigned at = digest.bytes[0] | (unsigned)digest.bytes[1] << 8;

	for (unsigned i = 0; i < count; i++) {
		struct slice hash = list->users.list[(at + i) % count].hash;

		if (password_list_is_slow(hash))
			return hash;
	}
	return SLICE_LITERAL(NO_HASH);
}

/* Returns the user NAME, if it has an scrypt hash, and in *HASH by what to check one. */
static const struct user *
find(const struct logins *l, const struct user_list *list, struct slice name, struct slice *hash)
{
	const struct user *user = users_find(&list->users, name);

	if (user != NULL && password_list_is_slow(user->hash)) {
		*hash = user->hash;
		return user;
	}
	*hash = hash_of_another(l, list, name);
	return NULL;
}

enum login_answer
logins_recall(struct logins *l, const struct user_list *list, struct slice name,
    struct slice password, const struct user **user)
{
	struct login_digest digest;
	enum login_answer answer;
	struct slice hash;

	*user = users_find(&list->users, name);
	hash = *user != NULL && !(*user)->is_disabled ? (*user)->hash : SLICE_LITERAL("");
	if (password_list_fits(password, hash))
		return LOGIN_RIGHT;
	if (list->users.is_acl || name.len > USER_TEXT_MAX || password.len > USER_TEXT_MAX)
		return LOGIN_WRONG;
	*user = find(l, list, name, &hash);
	digest = login_cache_digest(l->cache, name, hash, password);
	lock_take(&l->lock);
	answer = login_cache_get(l->cache, &digest);
	lock_release(&l->lock);
	if (answer == LOGIN_RIGHT && (*user == NULL || (*user)->is_disabled))
		return LOGIN_WRONG;
	return answer;
}

/* ---------------------------------------------------------------- the thread */

static bool
is_same_host(const struct endpoint *a, const struct endpoint *b)
{
	return a->transport == b->transport &&
	    memcmp(a->address, b->address, sizeof(a->address)) == 0;
}

/* Takes the next login off the queue: one of another host than the last, if there is one. NULL where there is none. */
static struct login *
take_next(struct logins *l)
{
	struct login *next, *login;

	lock_take(&l->lock);
	next = TAILQ_FIRST(&l->queue);
	TAILQ_FOREACH(login, &l->queue, entry) {
		if (is_same_host(&login->from, &l->served))
			continue;
		next = login;
		break;
	}
	if (next != NULL) {
		TAILQ_REMOVE(&l->queue, next, entry);
		next->state = LOGIN_HASHES;
		l->served = next->from;
	}
	lock_release(&l->lock);
	return next;
}

/* LOGIN is over: wakes the thread that waits for it. */
static void
tell(struct logins *l, struct login *login)
{
	lock_assert_held(&l->lock);
	if (login->conn == NULL) {
		login->state = LOGIN_TOLD;
		(void)add_relaxed(&l->auth_cmds, (uint64_t)1);
		(void)add_relaxed(&l->auth_errors, (uint64_t)!login->right);
		(void)eventfd_write(login->wake_fd, 1);
		return;
	}
	login->state = LOGIN_OVER;
	TAILQ_INSERT_TAIL(&l->over, login, entry);
	(void)add_relaxed(&l->over_count, 1u);
	worker_wake(login->conn->worker);
}

static void
wipe_and_free(struct login *login)
{
	if (login->discard != NULL)
		login->discard(login->request);
	explicit_bzero(login, sizeof(*login) + login->request_size);
	free(login);
}

/* The password of LOGIN was checked. Its worker is to know, unless the connection has ended. */
static void
finish(struct logins *l, struct login *login, const struct login_digest *digest, bool right)
{
	bool abandoned;

	lock_take(&l->lock);
	if (digest != NULL)
		login_cache_put(l->cache, digest, right);
	abandoned = login->state == LOGIN_ABANDONED;
	if (!abandoned) {
		login->right = right;
		tell(l, login);
	}
	lock_release(&l->lock);
	if (abandoned)
		wipe_and_free(login);
}

/* Many clients with one password come at once when a server starts: only the first of them takes a hash. */
static void
check(struct logins *l, struct login *login)
{
	const struct slice password = slice_of(login->password, login->password_len);
	const struct slice hash = slice_of_string(login->hash);
	struct login_digest digest;
	enum login_answer answer;

	if (login->run != NULL) {
		login->run(login->request);
		finish(l, login, NULL, true);
		return;
	}
	digest =
	    login_cache_digest(l->cache, slice_of(login->name, login->name_len), hash, password);
	lock_take(&l->lock);
	answer = login_cache_get(l->cache, &digest);
	lock_release(&l->lock);
	if (answer == LOGIN_NEW)
		answer = password_fits(password, hash) && login->exists ? LOGIN_RIGHT : LOGIN_WRONG;
	finish(l, login, &digest, answer == LOGIN_RIGHT);
}

/* It has the priority of the workers: a lower one would starve it on a busy machine. */
static void *
logins_main(void *logins)
{
	struct logins *l = logins;
	struct login *login;

	(void)pthread_setname_np(pthread_self(), "logins");
	while (sem_wait(&l->wanted) == 0 || errno == EINTR) {
		if (load_acquire(&l->stopping))
			break;
		if ((login = take_next(l)) != NULL)
			check(l, login);
	}
	return NULL;
}

/* ---------------------------------------------------------------- each second */

/* Gives up those of N logins in the queue whose clients send nothing more. */
static void
give_up(struct logins *l, struct login *const *logins, struct pollfd *ends, unsigned n)
{
	lock_assert_held(&l->lock);
	if (n == 0 || poll(ends, n, 0) <= 0)
		return;
	for (unsigned i = 0; i < n; i++) {
		if (ends[i].revents == 0)
			continue;
		TAILQ_REMOVE(&l->queue, logins[i], entry);
		logins[i]->given_up = true;
		tell(l, logins[i]);
	}
}

/* A connection is not read while its password waits, so its driver does not see that the client has gone. One that has only said all that it
 * will say looks the same, and may still want an answer: hence the second. */
static void
look_for_gone(struct logins *l)
{
	struct login *some[LOOKED_AT], *login, *next;
	struct pollfd ends[LOOKED_AT];
	unsigned n = 0;

	lock_take(&l->lock);
	for (login = TAILQ_FIRST(&l->queue); login != NULL; login = next) {
		next = TAILQ_NEXT(login, entry);
		if (login->waited && login->conn != NULL && login->run == NULL) {
			ends[n] = (struct pollfd){.fd = login->conn->fd, .events = POLLRDHUP};
			some[n++] = login;
		}
		login->waited = true;
		if (n == LOOKED_AT || next == NULL) {
			give_up(l, some, ends, n);
			n = 0;
		}
	}
	lock_release(&l->lock);
}

void
logins_second(struct logins *l)
{
	if (l->source != LOGINS_USERS || l->is_local)
		return;
	logins_follow_file(l);
	look_for_gone(l);
}

/* ---------------------------------------------------------------- logins */

struct login *
login_new(struct logins *l, const struct user_list *list, struct slice name, struct slice password,
    size_t size)
{
	struct login *login = calloc(1, sizeof(*login) + size);
	struct slice hash;

	ASSERT(name.len <= USER_TEXT_MAX && password.len <= USER_TEXT_MAX);
	if (login == NULL)
		return NULL;
	login->logins = l;
	login->request_size = size;
	login->exists = find(l, list, name, &hash) != NULL;
	login->name_len = (unsigned)name.len;
	login->password_len = (unsigned)password.len;
	bytes_copy(login->name, name.ptr, name.len);
	bytes_copy(login->password, password.ptr, password.len);
	bytes_copy(login->hash, hash.ptr, hash.len);
	return login;
}

/* With IS_LOCAL, ends the tasks that no thread will run: a MULTI block must be able to finish. */
static void
cancel_tasks(struct logins *l)
{
	struct login *task;

	lock_assert_held(&l->lock);
	while (l->is_local && l->server == NULL && (task = TAILQ_FIRST(&l->queue)) != NULL) {
		TAILQ_REMOVE(&l->queue, task, entry);
		tell(l, task);
	}
}

void
logins_enqueue(struct logins *l, struct login *login)
{
	lock_take(&l->lock);
	TAILQ_INSERT_TAIL(&l->queue, login, entry);
	cancel_tasks(l);
	lock_release(&l->lock);
	(void)sem_post(&l->wanted);
}

struct login *
logins_begin(struct logins *l, struct slice name, struct slice password, int wake_fd)
{
	const struct user_list *list = logins_take(l);
	struct login *login = login_new(l, list, name, password, 0);

	logins_release(l, &list);
	if (login == NULL)
		return NULL;
	login->wake_fd = wake_fd;
	logins_enqueue(l, login);
	return login;
}

/* Takes LOGIN out of the queue that it is in. False where the thread has it, which frees it then. */
static bool
take_back(struct login *login)
{
	struct logins *l = login->logins;
	bool mine;

	lock_take(&l->lock);
	mine = login->state != LOGIN_HASHES;
	if (login->state == LOGIN_QUEUED)
		TAILQ_REMOVE(&l->queue, login, entry);
	if (login->state == LOGIN_OVER) {
		TAILQ_REMOVE(&l->over, login, entry);
		(void)sub_relaxed(&l->over_count, 1u);
	}
	if (!mine)
		login->state = LOGIN_ABANDONED;
	lock_release(&l->lock);
	return mine;
}

void
login_repeat(struct login *login, struct slice hash)
{
	const bool is_mine = take_back(login);

	ASSERT(is_mine && hash.len < sizeof(login->hash));
	*(char *)mempcpy(login->hash, hash.ptr, hash.len) = '\0';
	login->state = LOGIN_QUEUED;
	logins_enqueue(login->logins, login);
}

void
login_resume(struct login *login, const struct user_list *list)
{
	const struct slice name = slice_of(login->name, login->name_len);
	struct slice hash;

	login->is_held = false;
	login->exists = find(login->logins, list, name, &hash) != NULL;
	login_repeat(login, hash);
}

enum login_answer
login_end(struct login **out)
{
	struct login *login = *out;
	enum login_answer answer = LOGIN_NEW;

	*out = NULL;
	if (!take_back(login))
		return answer;
	if (login->state >= LOGIN_OVER)
		answer = login->right ? LOGIN_RIGHT : LOGIN_WRONG;
	wipe_and_free(login);
	return answer;
}

void
logins_add_counters(const struct logins *l, struct counters *sum)
{
	sum->auth_cmds += load_relaxed(&l->auth_cmds);
	sum->auth_errors += load_relaxed(&l->auth_errors);
}

/* ---------------------------------------------------------------- their life */

static bool
make_cache(struct logins *l)
{
	l->cache = calloc(1, sizeof(*l->cache));
	if (l->cache != NULL && login_cache_init(l->cache))
		return true;
	free(l->cache);
	return false;
}

/* GIVEN is NULL if the users are in the file PATH. */
static bool
make(struct logins **out, enum login_source source, const char *path, struct users *given,
    bool is_local)
{
	const bool is_password = source == LOGINS_PASSWORD;
	struct logins *l = calloc(1, sizeof(*l));
	bool good;

	if (is_password)
		source = LOGINS_USERS;
	if (l == NULL || (source == LOGINS_USERS && !is_local && !make_cache(l))) {
		log_error("out of memory");
		free(l);
		return false;
	}
	l->source = source;
	l->read_users = is_password ? login_file_read_users : users_init;
	l->path = path;
	l->current_until = UINT64_MAX;
	l->nobody = (struct user_list){.references = 1, .is_outdated = true};
	l->is_given = given != NULL;
	l->is_local = is_local;
	l->began_with_anybody = given != NULL && users_anybody(given) != NULL;
	lock_init(&l->reload_lock, LOCK_AUTH_RELOAD);
	lock_init(&l->lock, LOCK_AUTH);
	TAILQ_INIT(&l->queue);
	TAILQ_INIT(&l->over);
	TAILQ_INIT(&l->exchanges);
	ASSERT(sem_init(&l->wanted, 0, 0) == 0);
	ASSERT(sem_init(&l->followed, 0, 0) == 0);
	*out = l;
	if (is_local && given->count == 0)
		return true;
	lock_take(&l->reload_lock);
	good = given != NULL ? take_over(l, given) : load(l, true);
	lock_release(&l->reload_lock);
	if (!good)
		logins_free(out);
	return good;
}

bool
logins_new(struct logins **out, enum login_source source, const char *path)
{
	return make(out, source, path, NULL, false);
}

bool
logins_new_with(struct logins **out, struct users *users, const char *path)
{
	ASSERT(users->is_acl || users->count == 0);
	return make(out, LOGINS_USERS, path, users, false);
}

bool
logins_new_local(struct logins **out, struct users *users, const char *path)
{
	ASSERT(users->is_acl || users->count == 0);
	return make(out, LOGINS_USERS, path, users, true);
}

void
logins_free(struct logins **logins)
{
	struct logins *l = *logins;

	*logins = NULL;
	if (l == NULL)
		return;
	ASSERT(TAILQ_EMPTY(&l->queue) && TAILQ_EMPTY(&l->over) && TAILQ_EMPTY(&l->exchanges));
	logins_release(l, &l->list);
	logins_release(l, &l->own);
	password_file_fini(&l->passwords);
	if (l->asks_sasl)
		auth_sasl_fini();
	(void)sem_destroy(&l->wanted);
	(void)sem_destroy(&l->followed);
	if (l->cache != NULL)
		explicit_bzero(l->cache, sizeof(*l->cache));
	free(l->cache);
	lock_fini(&l->lock);
	lock_fini(&l->reload_lock);
	explicit_bzero(l, sizeof(*l));
	free(l);
}

static int
start_thread(struct logins *l)
{
	int error = 0;

	lock_assert_held(&l->lock);
	if (!l->has_thread)
		error = pthread_create(&l->thread, NULL, logins_main, l);
	l->has_thread = error == 0;
	return error;
}

bool
logins_need_thread(struct logins *l)
{
	bool has_thread;

	lock_take(&l->lock);
	has_thread = l->server != NULL && start_thread(l) == 0;
	lock_release(&l->lock);
	return has_thread;
}

int
logins_start(struct logins *l, struct server *server)
{
	int error;

	if (l->source != LOGINS_USERS && !l->asks_sasl)
		return 0;
	store_relaxed(&l->stopping, false);
	lock_take(&l->lock);
	error = l->is_local ? 0 : start_thread(l);
	l->server = error == 0 ? server : NULL;
	/* One may have begun with the list before the last. */
	for (uint32_t i = 0; i < server->worker_count; i++)
		worker_wake(server->workers[i]);
	lock_release(&l->lock);
	return error;
}

void
logins_stop(struct logins *l)
{
	bool had_thread;

	if (l->source != LOGINS_USERS && !l->asks_sasl)
		return;
	lock_take(&l->lock);
	l->server = NULL;
	cancel_tasks(l);
	had_thread = l->has_thread;
	l->has_thread = false;
	lock_release(&l->lock);
	store_release(&l->stopping, true);
	(void)sem_post(&l->wanted);
	(void)sem_post(&l->followed);
	if (had_thread)
		(void)pthread_join(l->thread, NULL);
}
