/* ringctl/session.c: see session.h. */
#include "ringctl/session.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>

#include "ringctl/kept.h"

#define RECEIVE_BYTES   ((size_t)256 << 10)
#define REPLY_LINE_MAX  1024u
#define ANSWER_MAX      ((size_t)1 << 30)
#define DEFAULT_TIMEOUT 10000 /* milliseconds; a node that is loaded with bulk work may be slow */

/* ---------------------------------------------------------------- reasons */

const char client_no_member[] =
    "the server is not part of a cluster (it was started without --peers or --join)";
const char client_refused[] =
    "authentication failed; check the user and password in the --user file or the URL";
static const char client_outdated[] =
    "the server's users are not current: until it reaches a majority of the nodes, it accepts only --secret";
const char client_denied[] = "permission denied for the user in the --user file or the URL";
const char client_needs_user[] =
    "authentication required; use --user=FILE with a NAME:PASSWORD line";
const char client_disabled[] = "the server was started with -X, which hides key names";
const char client_rejected[] = "the server rejected the request";
const char client_unsupported[] =
    "the node was started with -X, or its version does not support this command";
static const char client_locked[] =
    "authentication required; use --user=FILE with a NAME:PASSWORD line, or --secret=FILE with the cluster secret";

/* They differ in the exit status: memcached's reply counts as a refusal, and Redis' does not. */
#define CROWDED                                                                                    \
	"the server has reached its connection limit (connection_limit). Close leaked connections, or raise -c"
static const char client_crowded[] = CROWDED, client_crowded_redis[] = CROWDED;

static const char client_silent[] =
    "the server closed the connection without a reply. If it uses TLS, add --tls or use rediss://. If it accepts only the binary protocol (-S), use "
    "--secret=FILE with the cluster secret";
const char client_no_reply[] = "timed out waiting for a complete reply";
static const char client_timed_out[] = "timed out";
static const char client_only_redis[] =
    "this port speaks only the Redis protocol. ringctl needs a Ringcache port that accepts memcached's "
    "text protocol; check --server, and the server's -B and -l";

bool
client_needs_secret(const char *why)
{
	return why == client_locked || why == client_silent || why == client_outdated;
}

bool
client_is_crowded(const char *why)
{
	return why == client_crowded || why == client_crowded_redis;
}

bool
client_is_refusal(const char *why)
{
	return why == client_locked || why == client_refused || why == client_denied ||
	    why == client_no_member || why == client_needs_user || why == client_disabled ||
	    why == client_rejected || why == client_unsupported || why == client_crowded;
}

void
client_give_up(const struct options *o, const char *why)
{
	/* The secret has been tried wherever it helps. */
	if (why == client_locked && o->secret != NULL)
		why = client_needs_user;
	die(client_is_refusal(why) ? STATUS_REFUSED : STATUS_NO_SERVER, "%s: %s%s", o->server, why,
	    address_hint(o, why));
}

bool
session_was_refused(const struct session *s)
{
	return client_is_refusal(s->why) || secure_is_refusal(s->why);
}

bool
session_has_timed_out(const struct session *s)
{
	return s->why == client_timed_out;
}

static const char *
explain_long_work(struct session *s, int error)
{
	const bool timed_out = error == EAGAIN || error == ETIMEDOUT;

	if (error == EMSGSIZE)
		return "the reply is not in the memcached text protocol";
	return secure_failure(
	    &s->channel, timed_out ? client_timed_out : "the server closed the connection");
}

static const char *
explain_single_request(struct session *s, int error)
{
	/* A server that leaves a part of the request unread, as OpenSSL 3.5 does with plain text,
	 * resets the connection. */
	const bool is_closed = error == 0 || error == ECONNRESET;

	return secure_failure(
	    &s->channel, is_closed && s->awaits_reply ? client_silent : client_no_reply);
}

static const struct session_kind long_work = {REPLY_LINE_MAX, UINT64_MAX, explain_long_work};
static const struct session_kind single_request = {ANSWER_MAX, ANSWER_MAX, explain_single_request};

/* ---------------------------------------------------------------- sending and receiving */

void
session_close(struct session *s)
{
	if (s->is_open)
		channel_close(&s->channel);
	buffer_fini(&s->output);
	buffer_fini(&s->input);
	*s = (struct session){.why = s->why};
}

void
session_release(struct session *s, const struct options *o, const struct address *a)
{
	if (s->is_open && s->at == s->input.len)
		kept_put_client(o, a, &s->channel);
	session_close(s);
}

bool
session_fail(struct session *s, const char *why)
{
	s->why = why;
	session_close(s);
	return false;
}

static bool
fail_with(struct session *s, int error)
{
	ASSERT(s->is_open);
	return session_fail(s, s->kind->explain(s, error));
}

bool
session_send(struct session *s, struct slice bytes)
{
	ASSERT(s->output.len == 0);
	errno = 0;
	return s->is_open && (channel_send(&s->channel, bytes) || fail_with(s, errno));
}

/* Sends OUTPUT, and receives at least one more byte. The buffer grows with the bytes that arrive. */
static bool
receive(struct session *s)
{
	const struct slice output = buffer_bytes(&s->output);
	struct buffer *in = &s->input;
	ssize_t n;

	s->output.len = 0;
	if (!session_send(s, output))
		return false;
	ASSERT(s->channel.fd >= 0 && s->at <= in->len);
	if (s->received >= s->kind->input_max)
		return fail_with(s, EMSGSIZE);
	if (s->at > 0)
		memmove(in->data, in->data + s->at, in->len - s->at);
	in->len -= s->at;
	s->at = 0;
	if (in->len == 0)
		buffer_reset(in, 8 * RECEIVE_BYTES);
	n = channel_receive(&s->channel, buffer_reserve(in, RECEIVE_BYTES), RECEIVE_BYTES);
	if (n <= 0)
		return fail_with(s, n == 0 ? 0 : errno);
	in->len += (size_t)n;
	s->received += (size_t)n;
	s->awaits_reply = false;
	return true;
}

bool
session_line(struct session *s, struct slice *line)
{
	for (size_t searched = 0;;) {
		const size_t have = s->input.len - s->at;
		const char *begin = have > 0 ? s->input.data + s->at : "";
		const char *end = memchr(begin + searched, '\n', have - searched);

		if (end != NULL) {
			s->at += (size_t)(end + 1 - begin);
			*line = slice_of(
			    begin, (size_t)(end - begin) - (end > begin && end[-1] == '\r'));
			return true;
		}
		if (s->is_open && have > s->kind->line_max)
			return fail_with(s, EMSGSIZE);
		if (!receive(s))
			return false;
		searched = have;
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

bool
session_some(struct session *s, struct slice *bytes)
{
	return (s->at < s->input.len || receive(s)) &&
	    session_bytes(s, s->input.len - s->at, bytes);
}

/* ---------------------------------------------------------------- opening */

/* Whether LINE refuses a command for lack of a login or a permission. */
static bool
is_denied(struct slice line)
{
	return slice_is(line, "CLIENT_ERROR unauthenticated") ||
	    slice_is(line, "CLIENT_ERROR not permitted");
}

static bool
is_outdated(struct slice line)
{
	return slice_has_prefix(line, "SERVER_ERROR this server's users are not current");
}

bool
session_connect(struct session *s, const struct session_kind *kind, const struct options *o,
    const struct address *a)
{
	const int on = 1;

	session_close(s);
	s->kind = kind;
	s->is_open = secure_open(&s->channel, o, a, &s->why);
	/* Otherwise the end of a batch waits for a delayed ACK. A Unix socket refuses the option. */
	if (s->is_open)
		(void)setsockopt(s->channel.fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	return s->is_open;
}

/* A Redis server answers "get" with a bulk string, and ringctl's other requests with an error. No
 * reply of the text protocol begins like these. */
static bool
is_redis_reply(struct slice line)
{
	return slice_has_prefix(line, "-") || slice_has_prefix(line, "$");
}

static bool
ask(struct session *s, struct slice request, struct slice *line)
{
	ASSERT(s->is_open && !s->awaits_reply);
	s->awaits_reply = session_send(s, request);
	return s->awaits_reply && session_line(s, line) &&
	    (!is_redis_reply(*line) || session_fail(s, client_only_redis));
}

/* Connects again, with a login as --user. Only for a server that has asked for one.
 *
 * A login is a set. Where the server has none it would be stored: so it expires at once. The key
 * matters where a server does something for clients that have not logged in. */
static bool
log_in(struct session *s, const struct options *o, const struct address *a)
{
	const char *user = user_of(o);
	char login[USER_MAX + 64];
	struct slice line;

	ASSERT(s->is_open);
	(void)snprintf(login, sizeof(login), "set auth 0 -1 %zu\r\n%s\r\n", strlen(user), user);
	return session_connect(s, s->kind, o, a) && session_send(s, slice_of_string(login)) &&
	    session_line(s, &line) &&
	    (slice_is(line, "STORED") ||
		session_fail(s, is_outdated(line) ? client_outdated : client_refused));
}

bool
session_open(struct session *s, const struct options *o, const struct address *a,
    struct slice request, struct slice *line)
{
	struct options patient = *o;

	patient.timeout = o->has_timeout ? o->timeout : DEFAULT_TIMEOUT;
	if (!session_connect(s, &long_work, &patient, a) || !ask(s, request, line))
		return false;
	if (!is_denied(*line) || o->user == NULL)
		return true;
	return log_in(s, &patient, a) && ask(s, request, line);
}

static bool
resume_or_connect(struct session *s, const struct options *o, const struct address *a)
{
	session_close(s);
	s->kind = &single_request;
	s->is_open = kept_take_client(o, a, &s->channel);
	return s->is_open || session_connect(s, &single_request, o, a);
}

/* A server that wants a password takes any set for a login. So it is asked with another command first. */
bool
session_ask(struct session *s, const struct options *o, const struct address *a,
    struct slice request, struct slice *line)
{
	const bool is_set = slice_has_prefix(request, "set ");
	const bool is_stats = slice_has_prefix(request, "stats");
	const struct slice first = is_set ? SLICE_LITERAL("version\r\n") : request;

	if (kept_is_locked(o, a))
		return session_fail(s, client_locked);
	if (!resume_or_connect(s, o, a) || !ask(s, first, line))
		return false;
	if (is_outdated(*line))
		return session_fail(s, client_outdated);
	if (is_stats && slice_is(*line, "ERROR Too many open connections"))
		return session_fail(s, client_crowded);
	if (is_stats && slice_is(*line, "-ERR max number of clients reached"))
		return session_fail(s, client_crowded_redis);
	if (!is_denied(*line))
		return !is_set ||
		    (session_connect(s, &single_request, o, a) && ask(s, request, line));
	if (o->user == NULL) {
		kept_note_locked(o, a);
		return session_fail(s, client_locked);
	}
	return log_in(s, o, a) && ask(s, request, line) &&
	    (!is_denied(*line) || session_fail(s, client_denied));
}

/* ---------------------------------------------------------------- unexpected replies */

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
	if (is_denied(line))
		die(STATUS_REFUSED, "%.*s: permission denied: %s needs %s%s", len, server.ptr,
		    command, needs,
		    o->user == NULL ? "; log in with --user=FILE, which has a NAME:PASSWORD line"
				    : "");
	die(STATUS_REFUSED, "%.*s refused %s: %s", len, server.ptr, command,
	    session_quote(text, line));
}
