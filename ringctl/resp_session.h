/* ringctl/resp_session.h: Redis commands, replies and the login on a session (session.h). */
#ifndef RINGCTL_RESP_SESSION_H
#define RINGCTL_RESP_SESSION_H

#include "ringctl/session.h"

/* One element of a reply. The elements of an array follow it. */
struct session_reply {
	char type;         /* '+', '-', ':', '$' or '*' */
	int64_t number;    /* an integer, or a length; -1 for nil */
	struct slice text; /* valid until the next read */
};

/* Append a command to B, which may be a session's output. STRINGS end with NULL. Both die if memory
 * is out. */
void buffer_put_command(struct buffer *b, const struct slice *words, size_t count);
void buffer_put_strings(struct buffer *b, const char *const *strings);

/* Reads one element. Fails if it is a bulk string of more than STRING_MAX bytes. */
bool resp_session_read(struct session *s, int64_t string_max, struct session_reply *reply);

/* Logs in to the cluster as --user, which must be set. A refusal is a reply, not a failure.
 * A server whose only user is "default", without a password, needs no login: the reply is OK. */
bool resp_session_log_in(struct session *s, const struct options *o, struct session_reply *reply);

#endif
