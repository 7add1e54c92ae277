/* ringctl/session.h: a connection to the client port that stays open, with buffered input.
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

/* A zeroed session is closed. */
struct session {
	bool is_open;
	const char *why; /* static storage */
	struct channel channel;
	struct buffer input;
	size_t at; /* bytes of INPUT that were taken */
};

/* Connects to A, sends REQUEST and returns the first line of the reply. If that line asks for a
 * login and there is a --user, it starts again with a login. */
bool session_open(struct session *s, const struct options *o, const struct address *a,
    struct slice request, struct slice *line);

/* Does nothing if S is closed. */
void session_close(struct session *s);

/* Closes S for the reason WHY. Returns false. */
bool session_fail(struct session *s, const char *why);

/* Whether S failed for a reason that another attempt cannot change, such as a wrong password. */
bool session_was_refused(const struct session *s);

bool session_send(struct session *s, struct slice bytes);

/* Read a line, without its CRLF, or exactly N bytes. */
bool session_line(struct session *s, struct slice *line);
bool session_bytes(struct session *s, size_t n, struct slice *bytes);

/* Whether LINE refuses a command for lack of a login or a permission. */
bool session_is_denied(struct slice line);

/* Writes the beginning of LINE to TEXT, so that it is safe on a terminal. Returns TEXT. */
#define SESSION_QUOTED    128u
#define SESSION_QUOTE_MAX (PRINTABLE_MAX(SESSION_QUOTED) + 1)
const char *session_quote(char text[SESSION_QUOTE_MAX], struct slice line);

/* Dies because SERVER answered COMMAND with LINE, which the caller did not expect. NEEDS names the
 * permissions of COMMAND. */
_Noreturn void session_reject(const struct options *o, struct slice server, const char *command,
    const char *needs, struct slice line);

#endif
