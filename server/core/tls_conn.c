/* server/core/tls_conn.c: see tls_conn.h. OpenSSL reads and writes the socket itself, as SSL_read(3) and SSL_write(3) say for sockets that
 * do not block: after "want read" or "want write" the same call follows when the socket is ready. */
#include "server/core/tls_conn.h"

#include <errno.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <string.h>
#include <sys/socket.h>

#include "base/assert.h"
#include "base/log.h"
#include "server/core/conn.h"
#include "server/core/conn_io.h"
#include "server/core/logins.h"
#include "server/core/worker.h"
#include "server/tls/tls.h"

/* The most that one record takes (RFC 8446, section 5.1). */
#define RECORD ((size_t)16 << 10)

/* Handshakes are dear: a turn has so many of their steps, so that clients that are connected do not wait for thousands that connect. */
#define STEPS 4u

/* Seconds that a client may take for each step of its handshake. */
#define PATIENCE 10u

/* Pieces of output that are looked at together. */
#define PIECES 64u

/* The connections of a worker that may keep their buffers, see keep_buffers. */
#define KEEPERS 128u

struct tls_session {
	SSL *ssl;
	int fd;
	bool ready;            /* hands are shaken */
	bool keeps;            /* it keeps its buffers, and counts in the worker's tls_keepers */
	bool emptied;          /* the last receive has left nothing in the socket */
	unsigned blocked;      /* what OpenSSL waits for, as bits of enum conn_want */
	uint32_t crls_checked; /* see tls_is_revoked */
};

static size_t
offset(const struct worker *w)
{
	return (w->driver->conn_size + 7) & ~(size_t)7;
}

size_t
tls_conn_size(const struct worker *w)
{
	return offset(w) + sizeof(struct tls_session);
}

static struct tls_session *
session_of(const struct conn *c)
{
	ASSERT(conn_is_secure(c));
	return (void *)((char *)conn_io(c) + offset(c->worker));
}

/* ---------------------------------------------------------------- the socket
 *
 * OpenSSL reads and writes sockets with read and write, which find out first that the descriptor is no file's. Clients are received from and
 * sent to with recv and send. */

static BIO_METHOD *method;

/* Takes what recv or send has returned. Returns what OpenSSL wants: 1 where bytes went, whose number *DONE is. */
static int
finish(BIO *bio, ssize_t n, int retry, size_t *done)
{
	BIO_clear_retry_flags(bio);
	*done = n > 0 ? (size_t)n : 0;
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		BIO_set_flags(bio, retry | BIO_FLAGS_SHOULD_RETRY);
	return n > 0 ? 1 : (int)n;
}

static int
socket_receive(BIO *bio, char *to, size_t size, size_t *done)
{
	struct tls_session *t = BIO_get_data(bio);
	const ssize_t n = recv(t->fd, to, size, 0);

	t->emptied = n < (ssize_t)size;
	if (n == 0)
		BIO_set_flags(bio, BIO_FLAGS_IN_EOF);
	return finish(bio, n, BIO_FLAGS_READ, done);
}

static int
socket_send(BIO *bio, const char *bytes, size_t len, size_t *done)
{
	const struct tls_session *t = BIO_get_data(bio);

	return finish(bio, send(t->fd, bytes, len, MSG_NOSIGNAL), BIO_FLAGS_WRITE, done);
}

static long
socket_control(BIO *bio, int command, long number, void *pointer)
{
	(void)number;
	(void)pointer;
	if (command == BIO_CTRL_EOF)
		return BIO_test_flags(bio, BIO_FLAGS_IN_EOF) != 0;
	return command == BIO_CTRL_FLUSH;
}

static void
make_method(void)
{
	method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "socket of a client");
	if (method == NULL)
		return;
	ASSERT(BIO_meth_set_read_ex(method, socket_receive) == 1 &&
	    BIO_meth_set_write_ex(method, socket_send) == 1 &&
	    BIO_meth_set_ctrl(method, socket_control) == 1);
}

/* Has the SSL of T speak over FD, which stays the caller's. False where memory is out. */
static bool
set_socket(struct tls_session *t, int fd)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	BIO *bio;

	(void)pthread_once(&once, make_method);
	if (method == NULL || (bio = BIO_new(method)) == NULL)
		return false;
	t->fd = fd;
	BIO_set_data(bio, t);
	BIO_set_init(bio, 1);
	SSL_set_bio(t->ssl, bio, bio);
	return true;
}

/* ---------------------------------------------------------------- buffers
 *
 * OpenSSL allocates 17 KB for the input of a connection and as much for its output. With SSL_MODE_RELEASE_BUFFERS it frees them whenever they are
 * empty, so that idle connections take little memory; but a short request costs less than the two allocations. So up to KEEPERS connections of a
 * worker keep their buffers until they have been idle for a second. */

static void
keep_buffers(struct worker *w, struct tls_session *t)
{
	if (likely(t->keeps) || w->tls_keepers >= KEEPERS)
		return;
	t->keeps = true;
	w->tls_keepers++;
	(void)SSL_clear_mode(t->ssl, SSL_MODE_RELEASE_BUFFERS);
}

static void
release_buffers(struct worker *w, struct tls_session *t)
{
	if (!t->keeps)
		return;
	ASSERT(w->tls_keepers > 0);
	t->keeps = false;
	w->tls_keepers--;
	(void)SSL_set_mode(t->ssl, SSL_MODE_RELEASE_BUFFERS);
	/* Does nothing where they are in use: then they go when they are empty. */
	(void)SSL_free_buffers(t->ssl);
}

/* ---------------------------------------------------------------- begin and end */

bool
tls_begin(struct conn *c)
{
	const struct server *server = c->worker->server;
	/* The kernel's TLS wants OpenSSL's own way with sockets. */
	const bool kernel = server->settings->ssl_kernel_tls;
	struct tls_session *t = session_of(c);

	t->ssl = tls_accept(server->tls, (uintptr_t)c->from, c->from->tls, kernel ? c->fd : -1);
	return t->ssl != NULL && (kernel || set_socket(t, c->fd));
}

const struct listener tls_peers = {.fd = -1, .protocol = BINDING_AUTO, .tls = TLS_MUTUAL};

void
tls_take(struct conn *c, SSL *ssl)
{
	struct tls_session *t = session_of(c);

	ASSERT(c->from == &tls_peers && SSL_is_init_finished(ssl));
	SSL_set_read_ahead(ssl, 1);
	*t = (struct tls_session){.ssl = ssl, .ready = true};
	/* Where memory is out it keeps OpenSSL's own way with sockets. */
	if (!c->worker->server->settings->ssl_kernel_tls)
		(void)set_socket(t, c->fd);
	/* It may have read more already. */
	worker_queue_turn(c->worker, c);
}

void
tls_end_output(struct conn *c)
{
	const struct tls_session *t = session_of(c);

	if (t->ssl != NULL && t->ready)
		(void)SSL_shutdown(t->ssl);
	ERR_clear_error();
}

void
tls_end(struct conn *c)
{
	struct tls_session *t = session_of(c);

	if (t->ssl == NULL)
		return;
	/* A client that gets no alert takes the end for an attack (RFC 8446, section 6.1). Its own is not waited for. */
	if (t->ready)
		(void)SSL_shutdown(t->ssl);
	ERR_clear_error();
	release_buffers(c->worker, t);
	SSL_free(t->ssl);
	t->ssl = NULL;
}

/* ---------------------------------------------------------------- calls that may have to wait */

/* A call has returned RESULT, which is a failure. True where it has to wait; false where the connection is over. */
static bool
waits(struct tls_session *t, int result)
{
	switch (SSL_get_error(t->ssl, result)) {
	case SSL_ERROR_WANT_READ:
		t->blocked = CONN_WANT_INPUT;
		return true;
	case SSL_ERROR_WANT_WRITE:
		t->blocked = CONN_WANT_OUTPUT;
		return true;
	default:
		return false;
	}
}

/* The handshake of C has failed, see tls_note_failure. */
static void
note_failure(const struct conn *c, const struct tls_session *t)
{
	char address[ENDPOINT_TEXT_MAX], name[ENDPOINT_TEXT_MAX + 8];

	endpoint_text(&c->endpoint, address);
	(void)snprintf(name, sizeof(name), "client %s", address);
	tls_note_failure(c->worker->server->tls, t->ssl, name);
}

/* A client whose certificate names a user is that user. */
static void
take_user(struct conn *c, const struct tls_session *t)
{
	char text[USER_TEXT_MAX];

	if (c->worker->users != NULL && !c->worker->users->users.is_acl)
		(void)conn_set_user(c, tls_client_name(t->ssl, text, sizeof(text)));
}

void
tls_log_in(struct conn *c)
{
	const struct tls_session *t = session_of(c);

	if (t->ssl != NULL && t->ready)
		take_user(c, t);
}

/* Goes on with the handshake. Returns 0 when it is done, else what tls_serve does. */
static unsigned
shake_hands(struct conn *c, struct tls_session *t)
{
	const OSSL_HANDSHAKE_STATE before = SSL_get_state(t->ssl);
	int result;

	if (c->worker->handshake_steps >= STEPS)
		return CONN_WANT_TURN;
	c->worker->handshake_steps++;
	ERR_clear_error();
	result = SSL_do_handshake(t->ssl);
	if (result == 1) {
		t->ready = true;
		tls_note_handshake(c->worker->server->tls, t->ssl);
		take_user(c, t);
		return 0;
	}
	if (waits(t, result)) {
		if (SSL_get_state(t->ssl) != before)
			store_relaxed(&c->last_active, c->worker->now);
		return t->blocked;
	}
	note_failure(c, t);
	return CONN_WANT_CLOSE;
}

bool
tls_conn_is_revoked(struct conn *c)
{
	struct tls_session *t = conn_is_secure(c) ? session_of(c) : NULL;
	char name[USER_TEXT_MAX];
	struct slice subject;

	if (t == NULL || t->ssl == NULL || !t->ready ||
	    !tls_is_revoked(c->worker->server->tls, t->ssl, &t->crls_checked))
		return false;
	subject = tls_client_name(t->ssl, name, sizeof(name));
	log_info("closing a connection of the revoked certificate '%.*s'", (int)subject.len,
	    subject.ptr);
	return true;
}

bool
tls_sweep(struct conn *c)
{
	const uint32_t idle = c->worker->now - c->last_active;
	struct tls_session *t = session_of(c);

	if (t->ready && idle > 1)
		release_buffers(c->worker, t);
	if (t->ready || idle <= PATIENCE)
		return false;
	ERR_clear_error();
	note_failure(c, t);
	return true;
}

/* Empties the queue of errors, which SSL_get_error looks at. It nearly always is empty, and clearing it writes all of its places. */
static void
forget_errors(void)
{
	if (ERR_peek_error() != 0)
		ERR_clear_error();
}

/* Takes and executes what has come. False where the socket is empty, or C ends: without that the driver may hear of no byte that has come
 * before. */
static bool
receive(struct conn *c, struct tls_session *t)
{
	size_t taken = 0, size, n;
	char *room;
	int result;

	while (taken < WORKER_RECEIVE && (conn_want(c) & CONN_WANT_INPUT)) {
		if ((room = conn_receive_buffer(c, &size)) == NULL)
			return false;
		forget_errors();
		result = SSL_read_ex(t->ssl, room, size, &n);
		if (result == 1) {
			keep_buffers(c->worker, t);
			conn_received(c, n);
			/* Before the receive buffer is used for what is to be sent. */
			worker_note_served(c->worker, c, room == c->worker->receive ? n : 0);
			taken += n;
			/* No call to learn that nothing is left. */
			if (t->emptied && !SSL_has_pending(t->ssl))
				return false;
			continue;
		}
		if (!waits(t, result))
			conn_end_of_input(c);
		return false;
	}
	return true;
}

/* Returns the front of the output in one piece: as it lies there, or a copy of up to a record. */
static struct slice
front(struct conn *c)
{
	struct iovec pieces[PIECES];
	char *copy = c->worker->receive;
	size_t len = 0;
	unsigned n;

	if (outq_is_plain(&c->out))
		return outq_plain(&c->out);
	n = outq_gather(&c->out, &c->worker->source, pieces, PIECES);
	ASSERT(n > 0);
	if (n == 1 || pieces[0].iov_len >= RECORD)
		return slice_of(pieces[0].iov_base, pieces[0].iov_len);
	for (unsigned i = 0; i < n && len < RECORD; i++) {
		size_t part = pieces[i].iov_len < RECORD - len ? pieces[i].iov_len : RECORD - len;

		memcpy(copy + len, pieces[i].iov_base, part);
		len += part;
	}
	return slice_of(copy, len);
}

/* Sends what there is. False where the connection is broken. */
static bool
send_output(struct conn *c, struct tls_session *t)
{
	if (outq_sendable(&c->out) && !worker_may_send(c->worker, c))
		return false;
	while (outq_sendable(&c->out)) {
		struct slice bytes = front(c);
		size_t n;
		int result;

		forget_errors();
		result = SSL_write_ex(t->ssl, bytes.ptr, bytes.len, &n);
		if (result != 1)
			return waits(t, result);
		conn_sent(c, n);
	}
	return true;
}

unsigned
tls_serve(struct conn *c)
{
	struct tls_session *t = session_of(c);
	unsigned want;
	bool more;

	ASSERT(worker_is_own(c->worker));
	t->blocked = 0;
	if (!t->ready && (want = shake_hands(c, t)) != 0)
		return want;
	more = receive(c, t);
	if (!send_output(c, t))
		return CONN_WANT_CLOSE;
	want = conn_want(c);
	if (want == CONN_WANT_CLOSE)
		return want;
	/* What OpenSSL holds already makes no socket ready. */
	if ((want & CONN_WANT_INPUT) && more)
		want |= CONN_WANT_TURN;
	/* Also what is received may have to wait for output: new keys. */
	if ((want & CONN_WANT_OUTPUT) || t->blocked == CONN_WANT_OUTPUT)
		want = (want & ~(unsigned)CONN_WANT_OUTPUT) | t->blocked;
	return want & ~(unsigned)CONN_WANT_CLOSE;
}
