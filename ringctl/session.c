/* ringctl/session.c: see session.h. */
#include "ringctl/session.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#define RECEIVE_BYTES   ((size_t)256 << 10)
#define REPLY_LINE_MAX  1024u
#define DEFAULT_TIMEOUT 10000 /* milliseconds; a node that is loaded with bulk work may be slow */

void
session_close(struct session *s)
{
	if (s->is_open)
		channel_close(&s->channel);
	buffer_fini(&s->input);
	s->at = 0;
	s->is_open = false;
}

bool
session_fail(struct session *s, const char *why)
{
	s->why = why;
	session_close(s);
	return false;
}

/* A call on the channel has failed with ERROR, or with 0 at the end of the input. */
static bool
fail_with(struct session *s, int error)
{
	const bool timed_out = error == EAGAIN || error == ETIMEDOUT;

	return session_fail(s,
	    secure_failure(
		&s->channel, timed_out ? "timed out" : "the server closed the connection"));
}

bool
session_was_refused(const struct session *s)
{
	return client_is_refusal(s->why) || secure_is_refusal(s->why);
}

bool
session_send(struct session *s, struct slice bytes)
{
	errno = 0;
	return s->is_open && (channel_send(&s->channel, bytes) || fail_with(s, errno));
}

/* Receives at least one more byte. The buffer grows with the bytes that arrive. */
static bool
receive(struct session *s)
{
	struct buffer *in = &s->input;
	ssize_t n;

	if (!s->is_open)
		return false;
	if (s->at > 0)
		memmove(in->data, in->data + s->at, in->len - s->at);
	in->len -= s->at;
	s->at = 0;
	if (in->len == 0)
		buffer_reset(in, 8 * RECEIVE_BYTES);
	do
		n = channel_receive(&s->channel, buffer_reserve(in, RECEIVE_BYTES), RECEIVE_BYTES);
	while (n < 0 && errno == EINTR);
	if (n <= 0)
		return fail_with(s, n == 0 ? 0 : errno);
	in->len += (size_t)n;
	return true;
}

bool
session_line(struct session *s, struct slice *line)
{
	for (;;) {
		const size_t have = s->input.len - s->at;
		const char *begin = have > 0 ? s->input.data + s->at : "";
		const char *end = memchr(begin, '\n', have);

		if (end != NULL) {
			s->at += (size_t)(end + 1 - begin);
			*line = slice_of(
			    begin, (size_t)(end - begin) - (end > begin && end[-1] == '\r'));
			return true;
		}
		if (have > REPLY_LINE_MAX)
			return session_fail(s, "the reply is not in the memcached text protocol");
		if (!receive(s))
			return false;
	}
}

bool
session_bytes(struct session *s, size_t n, struct slice *bytes)
{
	while (s->input.len - s->at < n)
		if (!receive(s))
			return false;
	*bytes = slice_of(s->input.data + s->at, n);
	s->at += n;
	return true;
}

/* ---------------------------------------------------------------- opening */

bool
session_is_denied(struct slice line)
{
	return slice_is(line, "CLIENT_ERROR unauthenticated") ||
	    slice_is(line, "CLIENT_ERROR not permitted");
}

static bool
connect_to(struct session *s, const struct options *o, const struct address *a)
{
	struct options patient = *o;
	const int on = 1;

	session_close(s);
	patient.timeout = o->has_timeout ? o->timeout : DEFAULT_TIMEOUT;
	s->is_open = secure_open(&s->channel, &patient, a, &s->why);
	/* Otherwise the end of a batch waits for a delayed ACK. A Unix socket refuses the option. */
	if (s->is_open)
		(void)setsockopt(s->channel.fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	return s->is_open;
}

static bool
ask(struct session *s, struct slice request, struct slice *line)
{
	return session_send(s, request) && session_line(s, line);
}

bool
session_open(struct session *s, const struct options *o, const struct address *a,
    struct slice request, struct slice *line)
{
	char login[CLIENT_LOGIN_MAX];

	if (!connect_to(s, o, a) || !ask(s, request, line))
		return false;
	if (!session_is_denied(*line) || o->user == NULL)
		return true;
	if (!connect_to(s, o, a) || !ask(s, client_login(o, login), line))
		return false;
	return slice_is(*line, "STORED") ? ask(s, request, line) : session_fail(s, client_refused);
}

const char *
session_quote(char text[SESSION_QUOTE_MAX], struct slice line)
{
	struct slice quoted;

	line.len = line.len < SESSION_QUOTED ? line.len : SESSION_QUOTED;
	quoted = printable_write(text, line);
	text[quoted.len] = '\0';
	return text;
}

void
session_reject(const struct options *o, struct slice server, const char *command, const char *needs,
    struct slice line)
{
	const int len = (int)server.len;
	char text[SESSION_QUOTE_MAX];

	if (slice_is(line, "ERROR"))
		die(STATUS_REFUSED,
		    "%.*s does not know the %s command: it is too old, or not a Ringcache server. "
		    "Upgrade all nodes to the release of this ringctl",
		    len, server.ptr, command);
	if (session_is_denied(line))
		die(STATUS_REFUSED, "%.*s: permission denied: %s needs %s%s", len, server.ptr,
		    command, needs,
		    o->user == NULL ? "; log in with --user=FILE, which has a NAME:PASSWORD line"
				    : "");
	die(STATUS_REFUSED, "%.*s refused %s: %s", len, server.ptr, command,
	    session_quote(text, line));
}
