/* server/core/logins.h: authenticates the clients of every protocol, with --users, -Y or -S.
 *
 * -Y and -S check a password at once. They have no ACLs: a client that has logged in may do
 * everything, and its connection has no user. The rest of this comment is about --users.
 *
 * A password takes tens of milliseconds to check, so no worker does it. What was found out is remembered by a keyed digest: a login that was
 * there before is answered at once.
 *
 *	worker                                              thread "logins"
 *	conn_log_in      answers from the cache,
 *	                 or queues the login        ---->   hashes the passwords, one at a time
 *	logins_turn      wakes the connection       <----   wakes the worker
 *
 * The file is read again when it has changed. Each worker has the list of users by which it serves, and moves its connections to the new one
 * at once: users lose at that moment what they may no longer do.
 *
 * With --cluster-users, server/users supplies the lists, and a lease for them. Without the lease, an
 * empty list is in effect, so that no path has to check anything else. A connection that loses its
 * user is dismissed (dismiss.h), and keeps a copy of the user for the commands that it has begun.
 *
 * With server.local_users, commands supply the lists. A server without a login has no list until
 * then, and its connections have no user, so they cost what they would without logins.
 */
#ifndef SERVER_CORE_LOGINS_H
#define SERVER_CORE_LOGINS_H

#include <stdbool.h>
#include <stdint.h>

#include "auth/denials.h"
#include "auth/login_cache.h"
#include "auth/users.h"
#include "base/log.h"
#include "base/slice.h"

struct conn;
struct counters;
struct login;
struct logins;
struct server;
struct worker;

/* The file as it was read. */
struct user_list {
	struct users users;
	uint32_t references; /* under the lock of the logins */
	uint32_t workers;    /* likewise: how many have taken it as worker.users */
	uint32_t number;     /* of the lists that were in effect before it */
	uint64_t version;    /* of the cluster's users; 0 for a file */
	uint64_t digest;     /* of users_write_text; 0 if there are no users, or not yet known */
	bool is_outdated;    /* this is the empty list of logins without a lease */
};

#define LOGINS_NOT_CURRENT                                                                         \
	"this server's users are not current: it accepts clients again when it has reached a majority of the nodes"
#define LOGINS_NOT_SHARED                                                                          \
	"users are not cluster state here: edit the users file, or start all nodes with --cluster-users"

/* LIST may be NULL. */
static inline bool
user_list_is_outdated(const struct user_list *list)
{
	return list != NULL && list->is_outdated;
}

enum login_source {
	LOGINS_USERS,     /* --users */
	LOGINS_PASSWORD,  /* --password-file: LOGINS_USERS with another format */
	LOGINS_AUTH_FILE, /* -Y */
	LOGINS_PWDB,      /* -S with a file, which is reloaded at the next login if it changes */
	LOGINS_LIBSASL,   /* -S without a file */
};

/* PATH is the file of SOURCE, and outlives *OUT. On failure, logs why and returns false. */
bool logins_new(struct logins **out, enum login_source source, const char *path);

/* The same for USERS that no file of their own has (auth/acl.h). Takes them over, and leaves USERS
 * empty. PATH is for the log. */
bool logins_new_with(struct logins **out, struct users *users, const char *path);

/* The same for server.local_users. If USERS is empty, there is no list until logins_change. */
bool logins_new_local(struct logins **out, struct users *users, const char *path);
void logins_free(struct logins **logins);

/* Starts the thread of --users, when SERVER has workers. Zero or an errno. It ends before they do. */
int logins_start(struct logins *logins, struct server *server);
void logins_stop(struct logins *logins);

/* ---------------------------------------------------------------- any thread */

/* Reads the file again. Where it is wrong that is logged, and the old list holds. */
void logins_reload(struct logins *logins);

/* Puts USERS in the place of those of logins_new_with, and leaves USERS empty. Other logins, and an
 * empty USERS, change nothing. */
void logins_replace(struct logins *logins, struct users *users);

/* For logins_new_local: like logins_replace, for the result of a command. False if memory is out. */
bool logins_change(struct logins *logins, struct users *users);

/* Whether LOGINS, which may be NULL, have a list. Once they have one, they always do. */
bool logins_have_list(const struct logins *logins);

/* Whether the list that the server started with had the user USER_ANYBODY. */
bool logins_began_with_anybody(const struct logins *logins);

/* Appends the names in the file of -Y or -S to NAMES, counted. */
void logins_names(struct logins *logins, struct buffer *names);

/* For a call each second, by one thread. Does the same where the file has changed, and was left alone for a second since. Gives up logins that
 * have waited for a second or two and whose clients have hung up. */
void logins_second(struct logins *logins);

/* The current list, or NULL without --users. It is valid until it is released, which leaves NULL. */
const struct user_list *logins_take(struct logins *logins);
void logins_release(struct logins *logins, const struct user_list **list);

/* Like logins_take, but whatever the lease: the latest list, and that of this server's own file. */
const struct user_list *logins_take_latest(struct logins *logins);
const struct user_list *logins_take_own(struct logins *logins);

/* Puts TEXT, the cluster's users, into effect. From then on the file supplies only rename-command. */
bool logins_install(
    struct logins *logins, struct slice text, uint64_t version, char error[USERS_ERROR_MAX]);

/* The lease ends at a time of logins_clock: milliseconds that also pass while the machine sleeps.
 * UINT64_MAX, the default, means never. These take no lock. logins_are_current accepts NULL. */
uint64_t logins_clock(void);
uint64_t logins_lease(const struct logins *logins);
void logins_set_lease(struct logins *logins, uint64_t until);
bool logins_are_current(const struct logins *logins);

/* Extends the lease without evidence. After the end of the proven lease, which is that of
 * logins_set_lease, clients stay logged in, but conn_log_in waits. */
void logins_stretch_lease(struct logins *logins, uint64_t until);
uint64_t logins_proven_lease(const struct logins *logins);
bool logins_are_in_doubt(const struct logins *logins);

/* See server/stats/tbl/stats_users.h. */
struct logins_status {
	uint64_t version;
	uint32_t digest, sidecars_behind;
	bool is_current;
};

struct logins_status logins_status(struct logins *logins);
void logins_note_sidecars(struct logins *logins, unsigned behind);

/* Whether PASSWORD is that of the user NAME in LIST, as far as that is remembered. Sets *USER where it is right. */
enum login_answer logins_recall(struct logins *logins, const struct user_list *list,
    struct slice name, struct slice password, const struct user **user);

/* For a client without a struct conn: queues a login that logins_recall does not know. The eventfd
 * WAKE_FD is signalled when the password has been checked. Returns NULL if out of memory. */
struct login *logins_begin(
    struct logins *logins, struct slice name, struct slice password, int wake_fd);

/* Ends such a login, at any time, and leaves NULL. Returns LOGIN_NEW if it was not checked yet. */
enum login_answer login_end(struct login **login);

/* Adds those logins to auth_cmds and auth_errors, because no worker counts them. */
void logins_add_counters(const struct logins *logins, struct counters *sum);

/* ---------------------------------------------------------------- the worker that owns the connection */

/* Writes the protocol's reply to a login. */
typedef void login_reply(struct conn *c, const void *request, bool right);

/* Logs C's client out, and in as NAME if PASSWORD is right. Counts and audits the attempt, and calls
 * REPLY. With protocol_ops.keeps_login, a wrong password changes nothing. If the password must be
 * hashed, C is paused (report.h), and REPLY is called later with a copy of the SIZE bytes at
 * REQUEST, unless the client hangs up. */
void conn_log_in(struct conn *c, struct slice name, struct slice password, login_reply *reply,
    const void *request, size_t size);

/* Other work with passwords waits in the queue of the logins. Make a task with a zeroed request of
 * SIZE bytes (NULL if memory is out), fill the request, and start the task. The thread calls RUN, and
 * C is woken when the task is over. login_end wipes and frees a started task at any time. */
struct login *login_task_new(struct conn *c, size_t size);
void *login_task_request(struct login *task);
void login_task_start(struct login *task, void (*run)(void *request));
bool login_is_over(struct login *login);

/* The logins of logins_new_local have no thread until their first task, so call this before
 * login_task_start. False if no thread can be started. */
bool logins_need_thread(struct logins *logins);

/* For the RUN of a task, after logins_change: waits until all workers serve by the latest list, or
 * the server stops. */
void logins_await_workers(struct logins *logins);

/* Whether the clients of W have users or passwords. */
bool worker_has_logins(const struct worker *w);

/* As in Redis, a client that connected while "default" needed no password stays that user when it
 * gets one. This applies only to the Redis protocol, so call it when C turns out to speak that. */
void conn_keep_admission(struct conn *c);

/* Logs C's client out, if clients have to log in. */
void conn_log_out(struct conn *c);

/* Logs C's client out, and counts and audits a failed login: its request was malformed. */
void conn_refuse_login(struct conn *c);

/* Another thread has woken W: connections whose login is over go on, and all follow a new list. */
void logins_turn(struct worker *w);

/* Returns who C's client is: the line for anybody where it has not logged in, and NULL where there is none. NULL, too, of connections that are
 * not asked. */
const struct user *conn_user(const struct conn *c);

/* Frees the copy of its user that C, a dismissed connection, may have. */
void conn_free_user(struct conn *c);

/* The name under which a sidecar forwards the commands of C; empty if there is none. */
struct slice conn_user_name(const struct conn *c);

/* The name of C's user for actions.h; empty without a login. */
struct slice conn_actor(const struct conn *c);

/* Whether C's client has yet to authenticate. */
bool conn_is_stranger(const struct conn *c);

/* Whether C's next command may be a login, and so may contain a password. */
bool conn_may_log_in(const struct conn *c);

/* Whether C's client may win the right to refill a stale item (the meta flag W). A user who cannot
 * write, or a REST client, would never refill it, and would keep others from doing so. */
bool conn_may_refill(const struct conn *c);

/* The level at which administrative commands are audited: without -v if clients must authenticate
 * or --audit-keys is set. */
enum log_level audit_level(const struct server *server);

/* Adds DENIAL to ACL LOG, with C as its client. A failed login needs no object. */
void conn_note_denial(const struct conn *c, struct denial denial);

/* The same for a failed login. Unless it EXISTS, NAME may be a password, and is not kept. */
void conn_note_failed_login(const struct conn *c, struct slice name, bool exists);

/* As audit_flush, for the client of C. */
void conn_audit_flush(const struct conn *c, const char *command, bool by_prefix);

/* Writes an audit line (auth/audit.h) about C's client. */
void conn_audit(const struct conn *c, enum log_level level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Logs the access and returns true if --audit-keys selects KEY. Only the node that the client is
 * connected to does so, or the node that runs its script. */
bool conn_audit_key(const struct conn *c, const char *command, struct slice key, bool refused);

/* C, an inner connection, executes what ringctl sends to the peer port. No other node audits that. */
void conn_audit_as_operator(struct conn *c);

/* C's client is the user NAME from now on; false where there is none. An empty name: it is nobody. */
bool conn_set_user(struct conn *c, struct slice name);

#endif
