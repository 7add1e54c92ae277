/* server/core/logins_impl.h: what logins.c and logins_conn.c share. */
#ifndef SERVER_CORE_LOGINS_IMPL_H
#define SERVER_CORE_LOGINS_IMPL_H

#include <semaphore.h>
#include <sys/queue.h>

#include "auth/password.h"
#include "auth/password_file.h"
#include "base/file_watch.h"
#include "base/lock.h"
#include "server/core/endpoint.h"
#include "server/core/logins.h"
#include "server/core/report.h"

enum login_state {
	LOGIN_QUEUED,    /* in logins.queue */
	LOGIN_HASHES,    /* the thread has it */
	LOGIN_ABANDONED, /* the same, and its connection has ended */
	LOGIN_OVER,      /* in logins.over */
	LOGIN_TOLD,      /* the worker knows that it is over */
};

struct login {
	struct conn_report report;
	struct logins *logins;
	TAILQ_ENTRY(login) entry;
	struct conn *conn; /* NULL: see logins_begin */
	int wake_fd;
	struct endpoint from;
	enum login_state state; /* under the lock */
	bool exists;            /* there is such a user, and the hash is its own */
	bool right, given_up;   /* OVER, TOLD */
	bool is_held;           /* OVER, TOLD: not checked yet, because of logins_are_in_doubt */
	bool waited;            /* QUEUED: a second ago, too; under the lock */
	unsigned name_len, password_len;
	char name[USER_TEXT_MAX], password[USER_TEXT_MAX];
	char hash[PASSWORD_HASH_MAX];
	login_reply *reply;
	void (*run)(void *request);     /* NULL unless it is a task */
	void (*discard)(void *request); /* frees what the request owns; may be NULL */
	size_t request_size;
	max_align_t request[];
};

TAILQ_HEAD(login_queue, login);

struct logins {
	enum login_source source; /* never LOGINS_PASSWORD */
	bool (*read_users)(struct users *users, const char *path, char error[USERS_ERROR_MAX]);
	const char *path;
	bool is_given;  /* see logins_new_with */
	bool is_local;  /* see logins_new_local */
	bool asks_sasl; /* libsasl2 has users: see logins_sasl.h */
	bool began_with_anybody;
	sem_t followed; /* with IS_LOCAL: all workers may have the latest list now */
	sem_t wanted;   /* counts what was queued, and the wish to end */
	bool stopping;  /* atomic */
	uint64_t auth_cmds, auth_errors; /* atomic; see logins_add_counters */
	uint64_t current_until;          /* atomic; see logins_lease */
	uint64_t stretched_until;        /* atomic; see logins_stretch_lease */
	uint32_t lapses;                 /* atomic; how often a lease was set after one had ended */
	uint32_t sidecars_behind;        /* atomic */
	struct user_list nobody;         /* in effect without a lease */

	struct lock reload_lock;
	struct file_watch file GUARDED_BY(reload_lock);

	struct lock lock;
	struct server *server GUARDED_BY(
	    lock); /* NULL: it has no workers, or they are about to end */
	pthread_t thread;
	bool has_thread GUARDED_BY(lock);
	const struct user_list *list GUARDED_BY(lock); /* atomic: workers compare it with theirs */
	const struct user_list *own GUARDED_BY(lock);  /* see logins_take_own */
	struct password_file passwords GUARDED_BY(lock);
	struct login_queue queue GUARDED_BY(lock), over GUARDED_BY(lock);
	struct login_queue exchanges GUARDED_BY(lock); /* see logins_sasl.h */
	uint32_t over_count;                           /* atomic */
	struct endpoint served GUARDED_BY(lock);       /* who was served last */
	struct login_cache *cache; /* under the lock, but for its key; NULL with IS_LOCAL */
};

/* Returns a login with room for a request of SIZE bytes, or NULL if out of memory. */
struct login *login_new(struct logins *l, const struct user_list *list, struct slice name,
    struct slice password, size_t size);
void logins_enqueue(struct logins *l, struct login *login);

/* Queues LOGIN, which is over, again with its user's new HASH. */
void login_repeat(struct login *login, struct slice hash);

/* Queues LOGIN, which was held, with its user's hash in LIST. */
void login_resume(struct login *login, const struct user_list *list);

/* Takes over LIST, which has the users of the file, and tells the workers. */
void logins_publish(struct logins *l, struct user_list *list);

/* Like logins_take, for the empty list. */
const struct user_list *logins_take_nobody(struct logins *l);

/* Counts a worker that now serves by LIST. */
void logins_count_worker(struct logins *l, const struct user_list *list);

/* Counts and audits a failed login. The log gets NAME only if such a user EXISTS. */
void conn_count_failed_login(struct conn *c, struct slice name, bool exists);

/* Reloads the file if it has changed. */
void logins_follow_file(struct logins *l);

#endif
