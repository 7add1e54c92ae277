/* server/membership/peers/session.c: see session.h. */
#include "server/membership/peers/session.h"

#include <errno.h>
#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cluster/frame.h"
#include "cluster/secrets.h"
#include "server/membership/impl.h"
#include "server/membership/peers/peer_identity.h"
#include "server/tls/tls.h"

/* A node of a large cluster has hundreds of handshakes under way when all nodes start together. */
static const struct timeval LIMIT = {2, 0}, LIMIT_LARGE = {5, 0};

/* A node of version 0.2.0 closes a handshake in order when its own LIMIT has passed. A close that
 * comes later than so many milliseconds is taken for that. */
#define LATE_MS 1500u

/* Only a refusal closes a handshake in order, because a silent close is how a wrong secret is
 * answered. Any other end, including a timeout and the exit of the process, resets the connection:
 * see SO_LINGER in socket(7). */
static void
reset_on_close(struct session *s, bool reset)
{
	const struct linger linger = {.l_onoff = reset};

	s->resets = reset;
	(void)setsockopt(s->fd, SOL_SOCKET, SO_LINGER, &linger, sizeof(linger));
}

static void
finish(struct session *s, enum session_end how)
{
	if (how == SESSION_DONE || how == SESSION_REFUSED || how == SESSION_NO_TLS)
		reset_on_close(s, false);
	if (s->dial != NULL)
		dial_session_ended(s, how);
	else
		accept_session_ended(s, how);
}

static bool
is_late(const struct session *s)
{
	return monotonic_ms() - s->begun >= LATE_MS;
}

/* The connection of S has failed, or has made no progress. */
static void
give_up(struct session *s)
{
	if (!s->connected)
		finish(s, SESSION_UNREACHABLE);
	else if (s->tls_failed)
		finish(s, SESSION_NO_TLS);
	else
		finish(s, is_late(s) ? SESSION_TIMED_OUT : SESSION_DROPPED);
}

/* ---------------------------------------------------------------- TLS */

/* Whether S runs through a relay. A relay that cannot reach the target just closes the connection,
 * which says nothing about the TLS setup of either node. */
static bool
is_in_tunnel(const struct session *s)
{
	return s->dial != NULL && s->dial->via != 0 && !s->dial->tunnelling;
}

/* A call of OpenSSL has returned RESULT, which is a failure: does as one of the system's does. */
static ssize_t
fail(struct session *s, int result)
{
	const bool is_reset = errno == ECONNRESET || errno == EPIPE;
	const int error = SSL_get_error(s->ssl, result);
	char name[sizeof(s->address) + 8];

	s->waits = error == SSL_ERROR_WANT_READ ? EV_READ
	    : error == SSL_ERROR_WANT_WRITE     ? EV_WRITE
						: 0;
	s->tls_failed = error == SSL_ERROR_SSL && BIO_number_read(SSL_get_rbio(s->ssl)) > 0 &&
	    ERR_GET_REASON(ERR_peek_error()) != SSL_R_UNEXPECTED_EOF_WHILE_READING;
	(void)snprintf(name, sizeof(name), "peer %s", s->address);
	/* A node that exits resets its handshakes (reset_on_close), which is no fault of TLS. */
	if (s->waits == 0 && error != SSL_ERROR_ZERO_RETURN && !is_in_tunnel(s) &&
	    !(error == SSL_ERROR_SYSCALL && is_reset))
		tls_note_failure(s->thread->cluster->tls.tls, s->ssl, name);
	ERR_clear_error();
	errno = s->waits != 0 ? EAGAIN : EPROTO;
	return error == SSL_ERROR_ZERO_RETURN ? 0 : -1;
}

/* As send(2). A write that finds the connection closed during the TLS handshake is an error. */
static ssize_t
put(struct session *s, struct slice bytes)
{
	size_t n;
	int result;

	if (s->ssl == NULL)
		return send(s->fd, bytes.ptr, bytes.len, MSG_NOSIGNAL);
	ERR_clear_error();
	s->waits = 0;
	result = SSL_write_ex(s->ssl, bytes.ptr, bytes.len, &n);
	if (result == 1)
		return (ssize_t)n;
	(void)fail(s, result);
	return -1;
}

/* As recv(2). */
static ssize_t
take(struct session *s, void *to, size_t size)
{
	size_t n;
	int result;

	if (s->ssl == NULL)
		return recv(s->fd, to, size, 0);
	ERR_clear_error();
	s->waits = 0;
	result = SSL_read_ex(s->ssl, to, size, &n);
	return result == 1 ? (ssize_t)n : fail(s, result);
}

/* The first byte of a record that begins a handshake (RFC 8446, section 5.1). */
#define TLS_HANDSHAKE 22

/* The other end has connected, and has sent something: begins TLS where that does. False where it must and does not, or memory is out. */
static bool
look(struct session *s)
{
	const struct cluster *cl = s->thread->cluster;
	unsigned char first = 0;
	ssize_t n = recv(s->fd, &first, 1, MSG_PEEK);

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return true;
	s->looks = false;
	if (n == 1 && first == TLS_HANDSHAKE)
		return (s->ssl = peer_identity_accept(s->thread->cluster, s->fd)) != NULL;
	s->tls_failed = first == HANDSHAKE_FIRST_BYTE && cl->tls.mode == PEER_TLS_REQUIRE;
	if (n == 1 && cl->tls.mode == PEER_TLS_REQUIRE)
		log_warn(
		    "rejected %s on the peer port: it does not use TLS, and --peer-tls=require is set",
		    s->address);
	return cl->tls.mode != PEER_TLS_REQUIRE;
}

/* Has the session, which begins, speak TLS where the cluster does. False where memory is out. */
static bool
begin_tls(struct session *s)
{
	const struct cluster *cl = s->thread->cluster;
	char host[TOPOLOGY_NAME_MAX + 1];
	unsigned node;

	if (cl->tls.mode == PEER_TLS_OFF)
		return true;
	s->looks = s->dial == NULL;
	if (s->looks || s->dial->clear)
		return true;
	if (!topology_find_id(cl->topology, dial_peer(s->dial), &node))
		return false;
	(void)snprintf(host, sizeof(host), "%.*s", (int)topology_node(cl->topology, node)->host.len,
	    topology_node(cl->topology, node)->host.ptr);
	return (s->ssl = tls_between(cl->tls.tls, host, s->fd)) != NULL;
}

/* ---------------------------------------------------------------- bytes */

/* Sends all that the handshake has to say, as far as the socket takes it. False where the connection is broken. */
static bool
send_out(struct session *s)
{
	ASSERT(s->out_at <= s->out.len);
	while (s->out_at < s->out.len) {
		ssize_t n = put(s, slice_of(s->out.ptr + s->out_at, s->out.len - s->out_at));

		if (n < 0)
			return errno == EAGAIN || errno == EINTR;
		s->out_at += (size_t)n;
	}
	s->out = handshake_output(&s->handshake);
	s->out_at = 0;
	return s->out.len == 0 || send_out(s);
}

/* Receives what the handshake wants, as far as it has arrived, once all that it has said is sent. False where the
 * connection is broken. */
static bool
receive(struct session *s)
{
	size_t want;

	while (s->out_at == s->out.len && (want = handshake_wants(&s->handshake)) > 0) {
		ssize_t n;

		ASSERT(s->in_len < want && want <= sizeof(s->in));
		n = take(s, s->in + s->in_len, want - s->in_len);
		if (n < 0)
			return errno == EAGAIN || errno == EINTR;
		if (n == 0 && s->heard && is_late(s))
			return false;
		if (n == 0) {
			s->closed = true;
			handshake_closed(&s->handshake);
			return true;
		}
		s->tls_failed |= !s->heard && s->ssl == NULL && s->in[0] == TLS_HANDSHAKE;
		s->heard = true;
		s->in_len += (size_t)n;
		if (s->in_len < want)
			continue;
		s->in_len = 0;
		handshake_take(&s->handshake, s->in);
		if (!send_out(s))
			return false;
	}
	return true;
}

/* Whether the socket, which can be written for the first time, has a connection. */
static bool
has_connected(struct session *s)
{
	int error = 0;
	socklen_t len = sizeof(error);

	s->connected = getsockopt(s->fd, SOL_SOCKET, SO_ERROR, &error, &len) == 0 && error == 0;
	s->port_closed = error == ECONNREFUSED;
	return s->connected;
}

/* ---------------------------------------------------------------- events */

/* Has on_io called for the events WHAT from now on. False where memory is out. */
static bool
wait_for(struct session *s, short what)
{
	return event_del(s->io) == 0 &&
	    event_assign(s->io, event_get_base(s->io), s->fd, (short)(what | EV_PERSIST),
		event_get_callback(s->io), s) == 0 &&
	    event_add(s->io, NULL) == 0;
}

static void
on_io(evutil_socket_t fd, short what, void *arg)
{
	struct session *s = arg;

	(void)fd;
	(void)what;
	ASSERT(membership_thread_is_own(s->thread));
	if ((!s->connected && !has_connected(s)) || (s->looks && !look(s)) || !send_out(s) ||
	    !receive(s)) {
		give_up(s);
		return;
	}
	if (s->out_at == s->out.len && s->handshake.state != HANDSHAKE_GOING)
		finish(s, s->handshake.state == HANDSHAKE_DONE ? SESSION_DONE : SESSION_REFUSED);
	else if (!wait_for(s,
		     s->waits != 0                ? s->waits
			 : s->out_at < s->out.len ? EV_READ | EV_WRITE
						  : EV_READ))
		finish(s, SESSION_UNREACHABLE);
}

static void
on_timeout(evutil_socket_t fd, short what, void *arg)
{
	struct session *s = arg;

	(void)fd;
	(void)what;
	give_up(s);
}

/* ---------------------------------------------------------------- life */

struct session *
session_new(struct membership_thread *t, struct event_base *base, int fd, struct dial *dial,
    const struct hello *mine)
{
	struct session *s = calloc(1, sizeof(*s));
	unsigned char nonce[HANDSHAKE_NONCE];

	if (s == NULL) {
		(void)close(fd);
		return NULL;
	}
	s->thread = t;
	s->dial = dial;
	s->fd = fd;
	s->connected = dial == NULL;
	s->begun = monotonic_ms();
	reset_on_close(s, true);
	s->secrets = secrets_hold(t->cluster->secrets);
	ASSERT(dial == NULL || dial->secret < s->secrets->count);
	s->handshake.secret = s->secrets->list[dial == NULL ? 0 : dial->secret];
	s->handshake.others = s->secrets->list + 1;
	s->handshake.other_count = s->secrets->count - 1;
	s->handshake.mine = *mine;
	s->handshake.highest =
	    t->cluster->keeper.page != NULL ? FRAME_VERSION_VOTES : FRAME_VERSION_0_2;
	s->handshake.judge = session_judge;
	s->handshake.context = s;
	s->handshake.asks = dial != NULL;
	ASSERT(getrandom(nonce, sizeof(nonce), 0) == (ssize_t)sizeof(nonce));
	handshake_begin(&s->handshake, nonce);
	s->io = event_new(base, fd, EV_READ | (dial != NULL ? EV_WRITE : 0) | EV_PERSIST, on_io, s);
	s->timeout = event_new(base, -1, 0, on_timeout, s);
	if (s->io != NULL && s->timeout != NULL && begin_tls(s) && event_add(s->io, NULL) == 0 &&
	    event_add(s->timeout, cluster_is_large(t) ? &LIMIT_LARGE : &LIMIT) == 0)
		return s;
	session_free(s, true);
	return NULL;
}

void
session_set_address(struct session *s, const struct sockaddr *address, socklen_t len)
{
	char host[48], port[8];

	if (getnameinfo(address, len, host, sizeof(host), port, sizeof(port),
		NI_NUMERICHOST | NI_NUMERICSERV) == 0)
		(void)snprintf(s->address, sizeof(s->address), "%s:%s", host, port);
}

void
session_stop(struct session *s)
{
	(void)event_del(s->io);
	(void)event_del(s->timeout);
}

void
session_free(struct session *s, bool close_socket)
{
	if (s->io != NULL)
		event_free(s->io);
	if (s->timeout != NULL)
		event_free(s->timeout);
	/* That this is the end of what we say is an answer, too: see handshake_closed. */
	if (close_socket && !s->resets && s->ssl != NULL && SSL_is_init_finished(s->ssl))
		(void)SSL_shutdown(s->ssl);
	SSL_free(s->ssl);
	if (close_socket || s->passed)
		(void)close(s->fd);
	secrets_release(&s->secrets);
	explicit_bzero(s, sizeof(*s));
	free(s);
}
