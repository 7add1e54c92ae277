/* ringctl/upstream/upstream.c: see upstream.h. */
#include "ringctl/upstream/upstream.h"

#include <assert.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/host_port.h"
#include "base/printable.h"
#include "net/tls_client.h"

#define LINE_SIZE  8192u
#define QUOTED_MAX 160u
#define TIMEOUT_MS 10000

/* ---------------------------------------------------------------- settings */

static const struct side {
	const char *name, *whose, *user_option, *variable;
} sides[] = {
    [UPSTREAM_SOURCE] = {"source", "the source's", "--source-user", "RINGCTL_SOURCE_PASSWORD"},
    [UPSTREAM_TARGET] = {"target", "the target's", "--target-user", "RINGCTL_TARGET_PASSWORD"},
};

/* The file at PATH overrides the URL, which overrides the environment. */
static void
choose_login(const struct side *side, const char *path, struct login_file *login)
{
	const char *password = getenv(side->variable);
	char error[LOGIN_ERROR_MAX];

	if (path != NULL) {
		if (!login_file_read(login, side->user_option, path, error))
			die(STATUS_USAGE, "%s", error);
	} else if (login->password[0] == '\0' && password != NULL &&
	    !host_copy(login->password, sizeof(login->password), slice_of_string(password))) {
		die(STATUS_USAGE, "%s is longer than %u bytes", side->variable, LOGIN_TEXT_MAX - 1);
	}
}

void
upstream_settings_init(struct upstream_settings *settings, enum upstream_side side,
    const struct options *o, const struct import_options *own, char *url)
{
	struct url *parsed = &settings->url;
	const char *why = url_parse(slice_of_string(url), parsed), *name = sides[side].name;

	if (why != NULL)
		die(STATUS_USAGE, "invalid %s URL: %s", name, why);
	if (parsed->userinfo.len > 0)
		memset(url + (parsed->userinfo.ptr - url), '*', parsed->userinfo.len);
	if (own->key != NULL && own->cert == NULL)
		die(STATUS_USAGE, "--%s-key requires --%s-cert", name, name);
	if (own->hash != NULL && parsed->protocol != URL_MEMCACHED)
		die(STATUS_USAGE, "--%s-hash applies only to memcached://", name);
	if (o->has_redis_db && parsed->protocol != URL_REDIS && side == UPSTREAM_SOURCE)
		die(STATUS_USAGE, "--redis-db applies only to redis://");
	parsed->has_database |= o->has_redis_db;
	choose_login(&sides[side], own->user, &parsed->login);
	settings->side = side;
	settings->tls = parsed->tls || own->tls
	    ? secure_context(own->ca, own->cert, own->key, sides[side].whose)
	    : NULL;
	settings->timeout = o->has_timeout ? o->timeout : TIMEOUT_MS;
	settings->busy_wait = o->wait;
}

/* ---------------------------------------------------------------- connections */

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
	const struct side *side = &sides[s->settings->side];

	if (s->settings->url.login.password[0] != '\0')
		return upstream_fail(s, STATUS_REFUSED,
		    "authentication failed; check %s user and password", side->whose);
	return upstream_fail(s, STATUS_REFUSED,
	    "authentication required; use %s=FILE with a NAME:PASSWORD line (:PASSWORD for Redis' requirepass), or set %s",
	    side->user_option, side->variable);
}

/* ERROR is the errno of the call that failed, or 0 if the server has closed the connection. */
static bool
fail_transport(struct upstream *s, int error)
{
	const struct channel *c = &s->session.channel;
	const char *side = sides[s->settings->side].name, *cause;
	const bool has_replied = s->session.received > 0;

	if (c->ssl != NULL && SSL_get_verify_result(c->ssl) != X509_V_OK)
		return upstream_fail(s, STATUS_REFUSED,
		    "the server's certificate is not accepted: %s; check the host name and "
		    "--%s-ca",
		    X509_verify_cert_error_string(SSL_get_verify_result(c->ssl)), side);
	if (ERR_GET_LIB(c->tls_error) == ERR_LIB_SSL && !has_replied)
		return upstream_fail(s, STATUS_REFUSED,
		    "TLS failed: %s; check that the port uses TLS, and whether it requires "
		    "--%s-cert",
		    tls_error_text(c->tls_error, "unknown error"), side);
	s->is_silent = error == EAGAIN;
	if (s->is_silent)
		return upstream_fail(s, STATUS_NO_SERVER,
		    "no reply within %d ms%s; --timeout sets this limit", s->settings->timeout,
		    c->ssl != NULL && !SSL_is_init_finished(c->ssl) ? " in the TLS handshake" : "");
	s->closed = true;
	cause = error == 0 ? "the server closed the connection" : strerror(error);
	if (has_replied)
		return upstream_fail(s, STATUS_NO_SERVER, "%s", cause);
	if (c->ssl == NULL)
		return upstream_fail(
		    s, STATUS_NO_SERVER, "%s; if the port uses TLS, add --%s-tls", cause, side);
	return upstream_fail(s, STATUS_NO_SERVER,
	    "%s; check that the port uses TLS, and whether it requires --%s-cert", cause, side);
}

static_assert(offsetof(struct upstream, session) == 0, "explain casts a session to its upstream");

static const char *
explain(struct session *session, int error)
{
	struct upstream *s = (struct upstream *)session;
	struct slice unread = buffer_bytes(&session->input);

	slice_advance(&unread, session->at);
	if (error == EMSGSIZE)
		(void)upstream_reject(s, "the server sent a line that is too long", unread);
	else
		(void)fail_transport(s, error);
	return s->error;
}

/* With TLS, the certificate must match NAME. */
static bool
connect_as(struct upstream *s, const struct upstream_settings *settings,
    const struct url_server *server, const char *name)
{
	static const struct session_kind source = {LINE_SIZE, UINT64_MAX, explain};
	const struct options plaintext = {.timeout = settings->timeout};
	const struct address address = {
	    .host = slice_of_string(server->host), .port = server->port};

	*s = (struct upstream){.settings = settings, .server = server};
	if (!session_connect(&s->session, &source, &plaintext, &address))
		return upstream_fail(s, STATUS_NO_SERVER, "cannot connect: %s", s->session.why);
	errno = 0;
	return settings->tls == NULL || server->host[0] == '/' ||
	    channel_start_tls(&s->session.channel, settings->tls, name) || fail_transport(s, errno);
}

static bool
has_other_name(const struct upstream *s)
{
	const SSL *ssl = s->session.channel.ssl;
	const long result = ssl != NULL ? SSL_get_verify_result(ssl) : X509_V_OK;

	return result == X509_V_ERR_HOSTNAME_MISMATCH || result == X509_V_ERR_IP_ADDRESS_MISMATCH;
}

static bool
is_in_url(struct url url, const struct url_server *server)
{
	struct url_server named;

	while (url_next_server(&url, &named))
		if (strcmp(named.host, server->host) == 0)
			return true;
	return false;
}

/* The nodes of a cluster often announce IP addresses, and share a certificate for the cluster's name. */
bool
upstream_init(
    struct upstream *s, const struct upstream_settings *settings, const struct url_server *server)
{
	struct url url = settings->url;
	struct url_server named;
	bool ok = connect_as(s, settings, server, server->host);

	while (!ok && has_other_name(s) && !is_in_url(settings->url, server) &&
	    url_next_server(&url, &named)) {
		upstream_fini(s);
		ok = connect_as(s, settings, server, named.host);
	}
	return ok;
}

void
upstream_fini(struct upstream *s)
{
	session_close(&s->session);
}

void
upstream_write(struct upstream *s, struct slice bytes)
{
	buffer_put(&s->session.output, bytes.ptr, bytes.len);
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
