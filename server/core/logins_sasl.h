/* server/core/logins_sasl.h: the logins of -S that libsasl2 checks.
 *
 * A check can wait for a disk or for saslauthd, or derive a key, so it is a task of the thread
 * "logins". Between two steps of a mechanism, the task waits in logins.exchanges for its client.
 *
 * The worker that owns the connection calls all functions.
 */
#ifndef SERVER_CORE_LOGINS_SASL_H
#define SERVER_CORE_LOGINS_SASL_H

#include "server/core/logins.h"

/* A client's message for a mechanism other than PLAIN, and how to reply to it. */
struct login_step {
	bool is_first;
	struct slice mechanism, message;
	login_reply *reply;
	void (*challenge)(struct conn *c, const void *request, struct slice challenge);
};

/* Like conn_log_in, but calls STEP's challenge instead of its reply if the client must go on. SIZE
 * is the same for all steps. */
void conn_log_in_step(
    struct conn *c, const struct login_step *step, const void *request, size_t size);

/* The part of conn_log_in that asks libsasl2. */
void conn_log_in_by_sasl(struct conn *c, struct slice name, struct slice password,
    login_reply *reply, const void *request, size_t size);

/* Forgets the steps that C's client has taken, if any. Call it before C is freed. */
void conn_end_login_steps(struct conn *c);

#endif
