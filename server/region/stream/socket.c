/* server/region/stream/socket.c: see socket.h. A bufferevent would read 4 KiB for each turn of the loop. */
#include "server/region/stream/socket.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <unistd.h>

/* One read takes a whole TLS record, so OpenSSL keeps nothing that the loop would not see. */
#define READ_BYTES ((size_t)32 << 10)
#define RUN_BYTES  ((size_t)256 << 10)

static void
fail(struct tap_socket *s, int error)
{
	s->has_failed = true;
	if (s->error == 0)
		s->error = error;
}

static void
watch(struct tap_socket *s, struct event *event)
{
	if (event_add(event, NULL) != 0)
		fail(s, ENOMEM);
}

void
tap_socket_open(struct tap_socket *s, struct event_base *base, const struct resolved_address *to,
    SSL *ssl, event_callback_fn ready, void *context)
{
	const int on = 1;

	*s = (struct tap_socket){.ssl = ssl};
	s->fd = socket(to->address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	s->is_open = s->fd >= 0;
	if (!s->is_open ||
	    (connect(s->fd, (const struct sockaddr *)&to->address, to->len) != 0 &&
		errno != EINPROGRESS)) {
		fail(s, errno);
		return;
	}
	(void)setsockopt(s->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	s->readable = event_new(base, s->fd, EV_READ | EV_PERSIST, ready, context);
	s->writable = event_new(base, s->fd, EV_WRITE, ready, context);
	if (s->readable == NULL || s->writable == NULL ||
	    (ssl != NULL && SSL_set_fd(ssl, s->fd) != 1)) {
		fail(s, ENOMEM);
		return;
	}
	if (ssl != NULL) {
		(void)SSL_set_mode(
		    ssl, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
		(void)SSL_set_options(ssl, SSL_OP_IGNORE_UNEXPECTED_EOF);
	}
	watch(s, s->writable);
}

void
tap_socket_close(struct tap_socket *s)
{
	if (s->readable != NULL)
		event_free(s->readable);
	if (s->writable != NULL)
		event_free(s->writable);
	SSL_free(s->ssl);
	if (s->is_open)
		(void)close(s->fd);
	buffer_fini(&s->in);
	buffer_fini(&s->out);
	*s = (struct tap_socket){0};
}

void
tap_socket_listen(struct tap_socket *s, bool listens)
{
	if (listens)
		watch(s, s->readable);
	else
		(void)event_del(s->readable);
}

/* A call of OpenSSL has moved no bytes. */
static void
note_tls_result(struct tap_socket *s)
{
	const int error = errno, result = SSL_get_error(s->ssl, 0);

	if (result == SSL_ERROR_WANT_WRITE) {
		watch(s, s->writable);
	} else if (result != SSL_ERROR_WANT_READ) {
		if (result == SSL_ERROR_SSL && s->tls_error == 0)
			s->tls_error = ERR_peek_error();
		fail(s, result == SSL_ERROR_SYSCALL ? error : 0);
	}
	ERR_clear_error();
}

/* These two return 0 if they have to wait, or have failed. */
static size_t
send_some(struct tap_socket *s, struct slice bytes)
{
	size_t sent = 0;
	ssize_t n;

	if (s->ssl != NULL) {
		if (SSL_write_ex(s->ssl, bytes.ptr, bytes.len, &sent) != 1)
			note_tls_result(s);
	} else if ((n = send(s->fd, bytes.ptr, bytes.len, MSG_NOSIGNAL)) >= 0) {
		sent = (size_t)n;
	} else if (errno == EAGAIN || errno == EINTR) {
		watch(s, s->writable);
	} else {
		fail(s, errno);
	}
	return sent;
}

static size_t
receive_some(struct tap_socket *s, char *to, size_t size)
{
	size_t received = 0;
	ssize_t n;

	if (s->ssl != NULL) {
		if (SSL_read_ex(s->ssl, to, size, &received) != 1)
			note_tls_result(s);
	} else if ((n = recv(s->fd, to, size, 0)) > 0) {
		received = (size_t)n;
	} else if (n == 0 || (errno != EAGAIN && errno != EINTR)) {
		fail(s, n == 0 ? 0 : errno);
	}
	return received;
}

static void
drop_front(struct buffer *b, size_t n)
{
	if (n > 0)
		memmove(b->data, b->data + n, b->len - n);
	b->len -= n;
}

void
tap_socket_flush(struct tap_socket *s)
{
	struct slice left = buffer_bytes(&s->out);
	size_t n;

	if (s->out.failed)
		fail(s, ENOMEM);
	while (s->is_connected && !s->has_failed && left.len > 0 && (n = send_some(s, left)) > 0)
		slice_advance(&left, n);
	drop_front(&s->out, s->out.len - left.len);
}

static bool
finish_connecting(struct tap_socket *s)
{
	int error = 0;
	socklen_t len = sizeof(error);

	if (getsockopt(s->fd, SOL_SOCKET, SO_ERROR, &error, &len) != 0 || error != 0) {
		fail(s, error != 0 ? error : errno);
		return false;
	}
	s->is_connected = true;
	tap_socket_listen(s, true);
	return true;
}

/* It also reads after a send has failed, because the other side may have said why. */
size_t
tap_socket_run(struct tap_socket *s)
{
	size_t total = 0, n;
	char *to;

	if (s->has_failed || (!s->is_connected && !finish_connecting(s)))
		return 0;
	tap_socket_flush(s);
	drop_front(&s->in, s->taken);
	s->taken = 0;
	do {
		if ((to = buffer_extend(&s->in, READ_BYTES)) == NULL) {
			fail(s, ENOMEM);
			break;
		}
		n = receive_some(s, to, READ_BYTES);
		s->in.len -= READ_BYTES - n;
		total += n;
	} while (n > 0 && total < RUN_BYTES);
	tap_socket_flush(s); /* the read may have completed the TLS handshake */
	return total;
}

struct slice
tap_socket_input(const struct tap_socket *s)
{
	struct slice input = buffer_bytes(&s->in);

	slice_advance(&input, s->taken);
	return input;
}

void
tap_socket_leave(struct tap_socket *s, struct slice left)
{
	ASSERT(left.len <= s->in.len - s->taken);
	s->taken = s->in.len - left.len;
}
