/* ringctl/session.h: a buffered connection to the client port, or to the source of an import.
 *
 * One thread at a time uses a session. A function that returns false has closed the session, and
 * WHY holds the reason. A returned slice is valid until the next call.
 */
#ifndef RINGCTL_SESSION_H
#define RINGCTL_SESSION_H

#include "base/printable.h"
#include "net/channel.h"
#include "ringctl/buffer.h"
#include "ringctl/ringctl.h"

struct session;

/* What differs between the uses of a session. */
struct session_kind {
	size_t line_max;    /* bytes */
	uint64_t input_max; /* bytes of all replies on a connection */

	/* Returns the reason for a failure, before S is closed. ERROR is an errno, 0 if the server
	 * has closed the connection, and EMSGSIZE if it has exceeded a limit. */
	const char *(*explain)(struct session *s, int error);
};

/* A zeroed session is closed. */
struct session {
	const struct session_kind *kind;
	bool is_open;
	bool awaits_reply; /* no byte has arrived since the opening request was sent */
	const char *why;   /* static storage, unless KIND supplies another */
	struct channel channel;
	struct buffer output; /* the caller's queue; it is sent before the next wait for input */
	struct buffer input;
	size_t at;         /* bytes of INPUT that were taken */
	uint64_t received; /* bytes on this connection */
};

/* Closes S if it is open, and connects to A. Sends nothing. KIND must outlive the connection. */
bool session_connect(struct session *s, const struct session_kind *kind, const struct options *o,
    const struct address *a);

/* Opens S for long work: connects to A, sends REQUEST and returns the first line of the reply. If
 * that line asks for a login and there is a --user, it starts again with a login. */
bool session_open(struct session *s, const struct options *o, const struct address *a,
    struct slice request, struct slice *line);

/* The same for a single request, with the usual --timeout and lines of any length. It fails if the
 * server denies the request: see client_is_refusal and client_needs_secret. */
bool session_ask(struct session *s, const struct options *o, const struct address *a,
    struct slice request, struct slice *line);

/* Frees the buffers too. S may be closed already. */
void session_close(struct session *s);

/* Like session_close, after the whole reply to session_ask. The next session_ask may reuse the
 * connection: see kept.h. */
void session_release(struct session *s, const struct options *o, const struct address *a);

/* Closes S for the reason WHY. Returns false. */
bool session_fail(struct session *s, const char *why);

/* Whether S failed for a reason that another attempt cannot change, such as a wrong password. */
bool session_was_refused(const struct session *s);

/* After session_open: whether S gave up on an open connection, so that the server may still
 * execute the request. */
bool session_has_timed_out(const struct session *s);

/* Sends BYTES at once. OUTPUT must be empty. */
bool session_send(struct session *s, struct slice bytes);

/* Read a line without its CRLF or LF, exactly N bytes, or at least one byte. */
bool session_line(struct session *s, struct slice *line);
bool session_bytes(struct session *s, size_t n, struct slice *bytes);
bool session_some(struct session *s, struct slice *bytes);

/* Writes the beginning of LINE to TEXT, so that it is safe on a terminal. Returns TEXT. */
#define SESSION_QUOTED    128u
#define SESSION_QUOTE_MAX (PRINTABLE_MAX(SESSION_QUOTED) + 1)
const char *session_quote(char text[SESSION_QUOTE_MAX], struct slice line);

/* Dies because SERVER answered COMMAND with LINE, which the caller did not expect. NEEDS names the
 * permissions of COMMAND. */
_Noreturn void session_reject(const struct options *o, struct slice server, const char *command,
    const char *needs, struct slice line);

#endif
