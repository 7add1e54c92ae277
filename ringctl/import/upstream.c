/* ringctl/import/upstream.c: see upstream.h. */
#include "ringctl/import/upstream.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/printable.h"
#include "net/tls_client.h"

#define RECEIVE_SIZE 65536u
#define LINE_SIZE    8192u
#define QUOTED_MAX   160u

bool
upstream_fail(struct upstream *s, enum status status, const char *format, ...)
{
	va_list arguments;

	if (s->status != STATUS_OK)
		return false;
	s->status = status;
	va_start(arguments, format);
	(void)vsnprintf(s->error, sizeof(s->error), format, arguments);
	va_end(arguments);
	return false;
}

bool
upstream_reject(struct upstream *s, const char *text, struct slice reply)
{
	const char *password = s->settings->url.login.password;
	char quoted[PRINTABLE_MAX(QUOTED_MAX)];

	if (password[0] != '\0' && memmem(reply.ptr, reply.len, password, strlen(password)) != NULL)
		reply = SLICE_LITERAL("(not shown, because it contains the password)");
	reply.len = reply.len < QUOTED_MAX ? reply.len : QUOTED_MAX;
	reply = printable_write(quoted, reply);
	return upstream_fail(s, STATUS_REFUSED, "%s: %.*s", text, (int)reply.len, reply.ptr);
}

bool
upstream_deny(struct upstream *s)
{
	if (s->settings->url.login.password[0] != '\0')
		return upstream_fail(s, STATUS_REFUSED,
		    "authentication failed; check the source's user and password");
	return upstream_fail(s, STATUS_REFUSED,
	    "authentication required; use --source-user=FILE with a NAME:PASSWORD line, or set "
	    "RINGCTL_SOURCE_PASSWORD");
}

/* ERROR is the errno of the call that failed, or 0 if the server has closed the connection. */
static bool
fail_transport(struct upstream *s, int error)
{
	const struct channel *c = &s->channel;

	if (c->ssl != NULL && SSL_get_verify_result(c->ssl) != X509_V_OK)
		return upstream_fail(s, STATUS_REFUSED,
		    "the server's certificate is not accepted: %s; check the host name and "
		    "--source-ca",
		    X509_verify_cert_error_string(SSL_get_verify_result(c->ssl)));
	if (ERR_GET_LIB(c->tls_error) == ERR_LIB_SSL && !s->has_replied)
		return upstream_fail(s, STATUS_REFUSED,
		    "TLS failed: %s; check that the port uses TLS, and whether it requires "
		    "--source-cert",
		    tls_error_text(c->tls_error, "unknown error"));
	if (error == EAGAIN)
		return upstream_fail(s, STATUS_NO_SERVER,
		    "no reply within %d ms%s; --timeout sets this limit", s->settings->timeout,
		    c->ssl != NULL && !SSL_is_init_finished(c->ssl) ? " in the TLS handshake" : "");
	s->closed = true;
	return upstream_fail(s, STATUS_NO_SERVER, "%s%s",
	    error == 0 ? "the server closed the connection" : strerror(error),
	    s->has_replied ? ""
		: c->ssl == NULL
		? "; if the port uses TLS, add --source-tls"
		: "; check that the port uses TLS, and whether it requires --source-cert");
}

bool
upstream_init(
    struct upstream *s, const struct upstream_settings *settings, const struct url_server *server)
{
	const struct options plaintext = {.timeout = settings->timeout};
	const struct address address = {
	    .host = slice_of_string(server->host), .port = server->port};
	const int on = 1;
	const char *why;

	*s = (struct upstream){.settings = settings, .server = server, .channel.fd = -1};
	if (!secure_open(&s->channel, &plaintext, &address, &why))
		return upstream_fail(s, STATUS_NO_SERVER, "cannot connect: %s", why);
	/* Otherwise the last TLS record of a batch waits for an ACK. A Unix socket refuses this. */
	(void)setsockopt(s->channel.fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	errno = 0;
	return settings->tls == NULL || server->host[0] == '/' ||
	    channel_start_tls(&s->channel, settings->tls, server->host) || fail_transport(s, errno);
}

void
upstream_fini(struct upstream *s)
{
	channel_close(&s->channel);
	buffer_fini(&s->in);
	buffer_fini(&s->out);
}

void
upstream_write(struct upstream *s, struct slice bytes)
{
	buffer_put(&s->out, bytes.ptr, bytes.len);
}

void
upstream_printf(struct upstream *s, const char *format, ...)
{
	char text[2 * LOGIN_TEXT_MAX + 64];
	va_list arguments;
	int len;

	va_start(arguments, format);
	len = vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	ASSERT(len >= 0 && (size_t)len < sizeof(text));
	upstream_write(s, slice_of(text, (size_t)len));
}

static void
drop_taken(struct upstream *s)
{
	if (s->taken > 0)
		memmove(s->in.data, s->in.data + s->taken, s->in.len - s->taken);
	s->in.len -= s->taken;
	s->taken = 0;
}

static bool
receive(struct upstream *s)
{
	const struct slice output = buffer_bytes(&s->out);
	ssize_t n;

	s->out.len = 0;
	if (!channel_send(&s->channel, output))
		return fail_transport(s, errno);
	drop_taken(s);
	/* A socket with a timeout returns EINTR after the process was stopped and continued. */
	do
		n = channel_receive(
		    &s->channel, buffer_reserve(&s->in, RECEIVE_SIZE), RECEIVE_SIZE);
	while (n < 0 && errno == EINTR);
	if (n <= 0)
		return fail_transport(s, n == 0 ? 0 : errno);
	s->in.len += (size_t)n;
	s->has_replied = true;
	return true;
}

static size_t
buffered(const struct upstream *s)
{
	return s->in.len - s->taken;
}

bool
upstream_exactly(struct upstream *s, size_t len, struct slice *bytes)
{
	while (buffered(s) < len)
		if (!receive(s))
			return false;
	*bytes = slice_of(s->in.data + s->taken, len);
	s->taken += len;
	return true;
}

bool
upstream_some(struct upstream *s, struct slice *bytes)
{
	return (buffered(s) > 0 || receive(s)) && upstream_exactly(s, buffered(s), bytes);
}

bool
upstream_line(struct upstream *s, struct slice *line)
{
	const char *end;

	while (
	    buffered(s) == 0 || (end = memchr(s->in.data + s->taken, '\n', buffered(s))) == NULL) {
		if (buffered(s) > LINE_SIZE)
			return upstream_reject(s, "the server sent a line that is too long",
			    slice_of(s->in.data + s->taken, buffered(s)));
		if (!receive(s))
			return false;
	}
	*line = slice_of(s->in.data + s->taken, (size_t)(end - s->in.data) - s->taken);
	s->taken += line->len + 1;
	line->len -= line->len > 0 && end[-1] == '\r';
	return true;
}
