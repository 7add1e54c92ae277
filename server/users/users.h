/* server/users/users.h: users as cluster state (--cluster-users): agrees on each edit with the other
 * nodes, saves the result, and gives it to the logins (server/core/logins.h) and to sidecars. */
#ifndef SERVER_USERS_USERS_H
#define SERVER_USERS_USERS_H

#include "auth/users_edit.h"
#include "server/link/link.h"

struct cluster_users;
struct server;

/* ---------------------------------------------------------------- the main thread */

/* Loads the saved users, and sets server->users. Call it before the workers start. On failure, logs
 * why and returns false. */
bool cluster_users_new(struct server *server);
void cluster_users_free(struct cluster_users **u);

/* Call these after the workers have started, and before they stop. */
void cluster_users_start(struct cluster_users *u);
void cluster_users_stop(struct cluster_users *u);

/* Waits a moment for the users to be current, so that the first clients get no error. */
void cluster_users_wait(struct cluster_users *u);

/* ---------------------------------------------------------------- workers */

enum users_verdict {
	USERS_CHANGED, /* a majority has saved the change */
	USERS_REFUSED, /* by users_edit */
	USERS_FAILED,  /* the change was not made, and never will be */
	USERS_UNKNOWN, /* the nodes decide as soon as a majority is connected */
};

struct users_outcome {
	enum users_verdict verdict;
	struct users_edit_result edit; /* its problem explains each verdict but USERS_CHANGED */
	uint64_t version;              /* of the users after the change */
	unsigned confirmed, members;   /* nodes that use them with all their sidecars; all nodes */
};

typedef void users_replier(
    struct conn *c, const void *request, const struct users_outcome *outcome);

/* Applies EDIT (auth/users_edit.h) to the latest agreed users. Pauses C (report.h), whose command
 * this is, and calls REPLY with a copy of the SIZE bytes at REQUEST, unless C closes first. REPLY may
 * be called at once. An empty EDIT only confirms that a majority has saved the users. */
void cluster_users_edit(
    struct conn *c, struct slice edit, users_replier *reply, const void *request, size_t size);

/* These also work without --cluster-users. */
void cluster_users_link_up(struct link *l);
void cluster_users_link_down(struct link *l);
link_handler cluster_users_on_frame;
link_handler cluster_users_on_operator; /* for a POOLS frame that begins with "users " */

/* A worker is in a long turn, and may hold any lock. If that keeps the node from probing its peers,
 * its users stay current, because a slow command must not disconnect all clients. */
void cluster_users_note_busy(struct cluster_users *u);

/* At each tick: tells the sidecar of L if there are new users. */
void cluster_users_tell_sidecar(struct link *l);

/* ---------------------------------------------------------------- any thread */

/* The host of the member NODE has refused a connection, so its process is down. U may be NULL. */
void cluster_users_note_down(struct cluster_users *u, uint64_t node);

/* Writes a line for `stats cluster` with the first few sidecars that lack the users in effect, if there
 * are any. Returns its length. U may be NULL. */
size_t cluster_users_write_late_sidecars(struct cluster_users *u, char *text, size_t size);

#endif
