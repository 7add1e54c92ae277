/* server/membership/peers/secret.h: reads the cluster's secret at the start, and again when an operator has changed it.
 *
 * To change the secret of a running cluster, the new file is copied to all nodes, then each node reads it again, then once
 * more. After the first time a node connects by the new secret and takes the one before, too, so it meets nodes that have not
 * read the file yet. The second time ends that. Links that are up stay in either case. */
#ifndef SERVER_MEMBERSHIP_PEERS_SECRET_H
#define SERVER_MEMBERSHIP_PEERS_SECRET_H

#include <stdint.h>

#include "base/file_watch.h"

struct membership_thread;
struct secrets;
struct settings;

/* State of --watch-secret. */
struct secret_watch {
	uint64_t next; /* when to look at the file again, as monotonic_ms */
	struct file_watch file;
	bool failed; /* the last reload failed; it is retried without another log line */
};

/* Returns what secret_read does for the file of --secret. Where nodes speak TLS alone there may be none: their certificates say who they are, and
 * all have the same secret, which is none. */
struct secrets *secret_of(const struct settings *s, char *error);

/* Reads the secret from the file PATH, which nobody else may be able to change. Returns what the caller holds then, or NULL
 * with a sentence in ERROR (SETTINGS_ERROR_MAX bytes). Any thread. */
struct secrets *secret_read(const char *path, char *error);

/* Puts FRESH, which has been read again and becomes the function's, in the place of the secrets that T's cluster has, and
 * tells the log what the operator does next. Only for the cluster's thread. */
void secret_take(struct membership_thread *t, struct secrets *fresh);

/* With --watch-secret, loads the file if it has a new secret. A node that restarts with that secret
 * is then accepted by the running nodes. The cluster's thread calls it at each tick. */
void secret_tick(struct membership_thread *t);

#endif
