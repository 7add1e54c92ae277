/* server/core/logins_conn.c: the user of a connection, and how it logs in. See logins.h. */
#include <stdlib.h>

#include "auth/audit.h"
#include "base/assert.h"
#include "server/core/dismiss.h"
#include "server/core/logins_impl.h"
#include "server/core/logins_sasl.h"
#include "server/core/protocol.h"
#include "server/core/tls_conn.h"
#include "server/core/worker.h"
#include "server/settings/settings.h"

/* Whether C has a place for its user: connections within the process and links have none, or need none. */
static bool
has_place(const struct conn *c)
{
	return c->worker->users != NULL && !c->inner && !c->linked &&
	    (c->from == NULL || !c->from->trusted);
}

const struct user *
conn_user(const struct conn *c)
{
	return has_place(c) || c->inner ? conn_front(c)->user : NULL;
}

struct slice
conn_user_name(const struct conn *c)
{
	const struct user *user = conn_user(c);

	if (user != NULL)
		return user->name;
	return slice_of_string(c->from != NULL && c->from->user != NULL ? c->from->user : "");
}

bool
conn_is_stranger(const struct conn *c)
{
	return !c->authenticated && conn_user(c) == NULL;
}

void
conn_free_user(struct conn *c)
{
	if (!has_place(c) || !conn_front(c)->owns_user)
		return;
	free((void *)(uintptr_t)conn_front(c)->user);
	conn_front(c)->user = NULL;
	conn_front(c)->owns_user = false;
}

/* Clients that have not logged in are asked with their first command whether they want to, even where they may do all. */
static void
set_user(struct conn *c, const struct user *user)
{
	conn_free_user(c);
	conn_front(c)->user = user;
	c->authenticated =
	    user != NULL && user_is_free(user) && !slice_is(user->name, USER_ANYBODY);
}

bool
conn_set_user(struct conn *c, struct slice name)
{
	const struct users *users = &c->worker->users->users;
	const struct user *user = name.len > 0 ? users_find(users, name) : NULL;

	ASSERT(has_place(c));
	if (user != NULL && user->is_disabled)
		user = NULL;
	set_user(c, user != NULL ? user : users_anybody(users));
	conn_front(c)->was_admitted = name.len == 0 && users_anybody(users) != NULL;
	return user != NULL;
}

/* Under Redis' rules, SUBSCRIBE has USER_WATCH too, but gives no right to memcached's `watch`. */
static bool
may_watch(const struct conn *c, const struct user *user)
{
	if (user == NULL)
		return false;
	return c->protocol == PROTOCOL_RESP ? user_has(user, USER_WATCH)
					    : user_shares(user, USER_WATCH);
}

static bool
loses_streams(const struct user *old, const struct user *user)
{
	return (user_shares(old, USER_WATCH) && !user_shares(user, USER_WATCH)) ||
	    (user_shares(old, USER_DUMP) && !user_shares(user, USER_DUMP));
}

/* Such a client is closed after its reply, if it has no user then. */
static bool
is_editing(const struct conn *c)
{
	const struct server *server = c->worker->server;

	return server->users != NULL && server->users_hooks->is_editing(c);
}

/* The commands that C has begun go on as OLD: a block must stay whole, and a sidecar names the user
 * when it repeats a request. */
static void
dismiss_user(struct conn *c, const struct user *old)
{
	const struct user *copy = NULL;

	conn_dismiss(c);
	if (c->owes_reply || !LIST_EMPTY(&c->forwards))
		copy = user_copy(old);
	set_user(c, copy);
	conn_front(c)->owns_user = copy != NULL;
}

bool
worker_has_logins(const struct worker *w)
{
	return w->server->auth_required || w->users != NULL;
}

void
conn_keep_admission(struct conn *c)
{
	if (c->worker->server->local_users == NULL || !has_place(c) || c->protocol != PROTOCOL_RESP)
		return;
	if (conn_front(c)->user == NULL && conn_front(c)->was_admitted)
		set_user(c, users_find(&c->worker->users->users, SLICE_LITERAL(USER_DEFAULT)));
}

/* With server.local_users, C's user OLD, which is NULL for a stranger, becomes USER, or goes if that
 * is NULL. Redis clients are treated as in Redis. The others may be in the middle of a stream. */
static void
follow_locally(struct conn *c, const struct user *old, const struct user *user)
{
	const bool is_anonymous = old == NULL || slice_is(old->name, USER_ANYBODY);
	const bool may_be_redis = c->protocol == PROTOCOL_RESP || c->protocol == PROTOCOL_UNKNOWN;

	if ((user == NULL && !is_anonymous) ||
	    (!may_be_redis && old != NULL && (user == NULL || loses_streams(old, user)))) {
		dismiss_user(c, old);
		return;
	}
	set_user(c, user);
	conn_keep_admission(c);
	if (c->session != NULL && protocol_of(c)->user_changed != NULL)
		protocol_of(c)->user_changed(c);
}

/* OLD as it is in USERS. NULL if it is gone, or has been removed in a list that this worker has missed. */
static const struct user *
successor(const struct users *users, const struct user *old)
{
	const struct user *user = users_find(users, old->name);

	return user != NULL && user->since != old->since && !slice_is(old->name, USER_ANYBODY)
	    ? NULL
	    : user;
}

/* C follows the list USERS. A client that is not in it any more is dismissed, and so is one that watches others and may not. */
static void
follow(struct conn *c, const struct users *users)
{
	const struct user *old = conn_front(c)->user, *user;

	if (conn_front(c)->owns_user)
		return;
	if (c->worker->server->local_users != NULL) {
		follow_locally(c, old, old != NULL ? successor(users, old) : users_anybody(users));
		return;
	}
	if (is_editing(c)) {
		set_user(c, old != NULL ? successor(users, old) : NULL);
		return;
	}
	if (old == NULL) {
		set_user(c, users_anybody(users));
		return;
	}
	user = successor(users, old);
	if (user == NULL && conn_front(c)->removes_itself) {
		set_user(c, NULL);
		return;
	}
	if ((user == NULL && !slice_is(old->name, USER_ANYBODY)) ||
	    (may_watch(c, old) && !may_watch(c, user)))
		dismiss_user(c, old);
	else
		set_user(c, user);
}

/* A handshake could not log its client in while the users were outdated. */
static void
log_in_by_certificates(struct worker *w)
{
	struct conn *c;

	TAILQ_FOREACH(c, &w->conns, all) {
		if (has_place(c) && conn_is_secure(c) && c->state == CONN_COMMANDS)
			tls_log_in(c);
	}
}

/* Takes over the reference to LIST. */
static void
follow_list(struct worker *w, const struct user_list *list)
{
	/* What every client is before the first list. */
	static const struct user unrestricted = {
	    .name = {USER_ANYBODY, 1}, .groups = USER_ALL, .rules = {"", 0}};
	const struct user_list *old = w->users;
	struct conn *c;

	w->users = list;
	TAILQ_FOREACH(c, &w->conns, all) {
		if (!has_place(c))
			continue;
		if (old == NULL) {
			conn_front(c)->user = &unrestricted;
			conn_front(c)->was_admitted = true;
		}
		follow(c, &list->users);
	}
	logins_count_worker(w->server->logins, list);
	if (user_list_is_outdated(old))
		log_in_by_certificates(w);
	logins_release(w->server->logins, &old);
}

/* After a pause, another worker can renew the lease before W has had a turn without it. W's clients
 * must go all the same: their users may have been removed and added again. */
static void
follow_latest_list(struct logins *l, struct worker *w)
{
	const struct user_list *list = logins_take(l);
	const uint32_t lapses = load_relaxed(&l->lapses);

	if (lapses != w->users_lapses && !user_list_is_outdated(w->users))
		follow_list(w, logins_take_nobody(l));
	w->users_lapses = lapses;
	follow_list(w, list);
}

static bool
has_latest_list(struct logins *l, const struct worker *w)
{
	const struct user_list *list = logins_are_current(l) ? load_acquire(&l->list) : &l->nobody;

	return w->users == list && w->users_lapses == load_relaxed(&l->lapses);
}

static void
wake_conns(struct logins *l, const struct worker *w)
{
	const bool holds = logins_are_in_doubt(l) || !has_latest_list(l, w);
	struct login *login, *next;

	lock_take(&l->lock);
	for (login = TAILQ_FIRST(&l->over); login != NULL; login = next) {
		next = TAILQ_NEXT(login, entry);
		if (login->conn->worker != w || (holds && login->is_held))
			continue;
		TAILQ_REMOVE(&l->over, login, entry);
		login->state = LOGIN_TOLD;
		(void)sub_relaxed(&l->over_count, 1u);
		conn_wake(login->conn);
	}
	lock_release(&l->lock);
}

void
logins_turn(struct worker *w)
{
	struct logins *l = w->server->logins;

	ASSERT(worker_is_own(w));
	if (l == NULL)
		return;
	if (!has_latest_list(l, w))
		follow_latest_list(l, w);
	if (load_relaxed(&l->over_count) > 0)
		wake_conns(l, w);
}

/* ---------------------------------------------------------------- logging in */

/* A client that has not logged in sends ordinary sets too, and their values are read as "NAME
 * PASSWORD". People also swap the two. So the log gets a NAME only if such a user EXISTS. */
void
conn_count_failed_login(struct conn *c, struct slice name, bool exists)
{
	char from[ENDPOINT_TEXT_MAX];

	counter_add(c->worker, auth_errors, 1);
	endpoint_text(&c->endpoint, from);
	audit_failed_login(from, exists ? name : SLICE_LITERAL(""));
	conn_note_failed_login(c, name, exists);
}

/* Whether any password would do for NAME. Such a login must not outlast a first password. */
static bool
proves_nothing(const struct conn *c, struct slice name)
{
	return c->worker->server->local_users != NULL && c->protocol != PROTOCOL_RESP &&
	    slice_is(name, USER_DEFAULT) && users_anybody(&c->worker->users->users) != NULL;
}

/* Applies the result of a login with --users. Returns RIGHT. */
static bool
conclude(struct conn *c, struct slice name, bool right)
{
	if (right && proves_nothing(c, name))
		conn_log_out(c);
	else if (right)
		(void)conn_set_user(c, name);
	else if (!c->worker->users->is_outdated)
		conn_count_failed_login(
		    c, name, users_find(&c->worker->users->users, name) != NULL);
	return right;
}

bool
login_is_over(struct login *login)
{
	bool over;

	lock_take(&login->logins->lock);
	over = login->state >= LOGIN_OVER;
	lock_release(&login->logins->lock);
	return over;
}

/* Whether a login must wait, because W's users may lack a change that has been confirmed. */
static bool
must_hold(const struct worker *w, struct slice name, struct slice password)
{
	struct logins *l = w->server->logins;

	if (w->server->users == NULL || name.len > USER_TEXT_MAX || password.len > USER_TEXT_MAX)
		return false;
	return logins_are_in_doubt(l) || !has_latest_list(l, w);
}

static void
hold(struct logins *l, struct login *login)
{
	login->is_held = true;
	login->state = LOGIN_OVER;
	lock_take(&l->lock);
	TAILQ_INSERT_TAIL(&l->over, login, entry);
	(void)add_relaxed(&l->over_count, 1u);
	lock_release(&l->lock);
}

/* Only its worker changes the state of a held login. */
static enum report_result
check_held(struct conn *c, struct login *login, struct slice name)
{
	const struct slice password = slice_of(login->password, login->password_len);
	const struct user_list *list = c->worker->users;
	enum login_answer answer = LOGIN_WRONG;
	const struct user *user;

	if (login->state != LOGIN_TOLD)
		return REPORT_PAUSE;
	if (!list->is_outdated)
		answer = logins_recall(login->logins, list, name, password, &user);
	if (answer == LOGIN_NEW) {
		login_resume(login, list);
		return REPORT_PAUSE;
	}
	login->reply(c, login->request, conclude(c, name, answer == LOGIN_RIGHT));
	return REPORT_DONE;
}

static enum report_result
login_more(struct conn *c, struct conn_report *report)
{
	struct login *login = (struct login *)(void *)report;
	const struct slice name = slice_of(login->name, login->name_len);
	const struct user *user = users_find(&c->worker->users->users, name);

	if (login->is_held)
		return check_held(c, login, name);
	if (!login_is_over(login))
		return REPORT_PAUSE;
	if (login->given_up)
		return REPORT_CLOSE;
	if (login->right && user != NULL && !slice_is(user->hash, login->hash)) {
		login_repeat(login, user->hash); /* a rotation must not fail a login */
		return REPORT_PAUSE;
	}
	login->reply(c, login->request,
	    conclude(c, name, login->right && user != NULL && !user->is_disabled));
	return REPORT_DONE;
}

static void
login_free(struct conn_report *report)
{
	struct login *login = (struct login *)(void *)report;

	(void)login_end(&login);
}

/* conn_log_in with -Y or -S. As in memcached, the password file comes before libsasl2. */
static void
log_in_without_users(struct conn *c, struct slice name, struct slice password, login_reply *reply,
    const void *request, size_t size)
{
	struct logins *l = c->worker->server->logins;
	enum password_match match;

	if (l->source == LOGINS_PWDB)
		logins_follow_file(l);
	lock_take(&l->lock);
	match = password_file_check(&l->passwords, name, password);
	lock_release(&l->lock);
	if (match != PASSWORD_RIGHT && l->asks_sasl) {
		conn_log_in_by_sasl(c, name, password, reply, request, size);
		return;
	}
	if (match == PASSWORD_RIGHT)
		c->authenticated = true;
	else
		conn_count_failed_login(c, name, match == PASSWORD_WRONG);
	reply(c, request, match == PASSWORD_RIGHT);
}

/* Applies --default-user to NAME. */
static struct slice
meant_user(const struct worker *w, struct slice name)
{
	const char *other = w->server->settings->default_user;

	if (other == NULL || !slice_is(name, USER_DEFAULT))
		return name;
	if (w->users != NULL && users_find(&w->users->users, name) != NULL)
		return name;
	return slice_of_string(other);
}

void
conn_log_in(struct conn *c, struct slice name, struct slice password, login_reply *reply,
    const void *request, size_t size)
{
	struct worker *w = c->worker;
	struct logins *l = w->server->logins;
	const struct user *user;
	enum login_answer answer;
	struct login *login;
	bool is_held;

	ASSERT(worker_is_own(w) && l != NULL);
	counter_add(w, auth_cmds, 1);
	name = meant_user(w, name);
	if (!protocol_of(c)->keeps_login)
		conn_log_out(c);
	if (l->source != LOGINS_USERS) {
		log_in_without_users(c, name, password, reply, request, size);
		return;
	}
	if (w->users == NULL ||
	    w->users->is_outdated) { /* NULL: W is about to get the first list */
		reply(c, request, false);
		return;
	}
	is_held = must_hold(w, name, password);
	answer = is_held ? LOGIN_NEW : logins_recall(l, w->users, name, password, &user);
	if (answer != LOGIN_NEW || (login = login_new(l, w->users, name, password, size)) == NULL) {
		reply(c, request, conclude(c, name, answer == LOGIN_RIGHT));
		return;
	}
	login->report = (struct conn_report){.more = login_more, .free = login_free};
	login->conn = c;
	login->from = c->endpoint;
	login->reply = reply;
	memcpy(login->request, request, size);
	report_begin(c, &login->report);
	if (is_held)
		hold(l, login);
	else
		logins_enqueue(l, login);
}

void
conn_log_out(struct conn *c)
{
	if (!worker_has_logins(c->worker))
		return;
	if (c->worker->users != NULL)
		(void)conn_set_user(c, SLICE_LITERAL(""));
	c->authenticated = false;
}

void
conn_refuse_login(struct conn *c)
{
	conn_log_out(c);
	counter_add(c->worker, auth_cmds, 1);
	conn_count_failed_login(c, SLICE_LITERAL(""), false);
}

/* ---------------------------------------------------------------- tasks */

struct login *
login_task_new(struct conn *c, size_t size)
{
	struct login *task = calloc(1, sizeof(*task) + size);

	if (task != NULL) {
		task->logins = c->worker->server->logins;
		task->request_size = size;
		task->conn = c;
		task->from = c->endpoint;
	}
	return task;
}

void *
login_task_request(struct login *task)
{
	return task->request;
}

void
login_task_start(struct login *task, void (*run)(void *request))
{
	task->run = run;
	logins_enqueue(task->logins, task);
}
