/* net/channel.c: see channel.h. */
#include "net/channel.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/time.h>
#include <unistd.h>

#include "net/tls_client.h"

static bool
set_timeout(int fd, int option, int milliseconds)
{
	const struct timeval limit = {
	    milliseconds / 1000, (suseconds_t)(milliseconds % 1000) * 1000};

	return setsockopt(fd, SOL_SOCKET, option, &limit, sizeof(limit)) == 0;
}

bool
channel_set_timeout(struct channel *c, int milliseconds)
{
	return set_timeout(c->fd, SO_RCVTIMEO, milliseconds);
}

bool
channel_set_timeouts(struct channel *c, int milliseconds)
{
	return set_timeout(c->fd, SO_SNDTIMEO, milliseconds) &&
	    channel_set_timeout(c, milliseconds);
}

/* A socket with a timeout returns EINTR after the process was stopped and continued, even without a
 * handler (signal(7)). So each call is repeated. A repeated connect goes on waiting. */
static bool
connect_fully(int fd, const struct sockaddr *address, socklen_t len)
{
	while (connect(fd, address, len) != 0) {
		if (errno == EALREADY)
			errno = EINPROGRESS;
		if (errno != EINTR)
			return errno == EISCONN;
	}
	return true;
}

/* Returns whether the TLS call with RESULT has to be repeated. */
static bool
was_interrupted(const struct channel *c, int result)
{
	const int error = result != 1 ? SSL_get_error(c->ssl, result) : SSL_ERROR_NONE;

	return errno == EINTR && (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE);
}

bool
channel_connect(struct channel *c, const struct sockaddr *address, socklen_t len, int milliseconds)
{
	int error;

	*c = (struct channel){.fd = socket(address->sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0)};
	if (c->fd >= 0 && channel_set_timeouts(c, milliseconds) &&
	    connect_fully(c->fd, address, len))
		return true;
	error = errno;
	channel_close(c);
	errno = error;
	return false;
}

bool
channel_start_tls(struct channel *c, SSL_CTX *context, const char *host)
{
	int result = 0;

	ERR_clear_error();
	c->ssl = tls_client_begin(context, host);
	if (c->ssl != NULL && SSL_set_fd(c->ssl, c->fd) == 1)
		while (was_interrupted(c, result = SSL_connect(c->ssl)))
			continue;
	c->tls_error = result == 1 ? 0 : ERR_peek_error();
	ERR_clear_error();
	return result == 1;
}

static bool
send_tls(struct channel *c, struct slice bytes)
{
	size_t n;
	char ignored;
	int result;

	ERR_clear_error();
	while (was_interrupted(c, result = SSL_write_ex(c->ssl, bytes.ptr, bytes.len, &n)))
		continue;
	if (result == 1)
		return true;
	c->tls_error = ERR_peek_error();
	/* A TLS 1.3 server rejects a certificate after the handshake and closes. Read its alert. */
	if (ERR_GET_LIB(c->tls_error) != ERR_LIB_SSL)
		(void)channel_receive(c, &ignored, 1);
	return false;
}

bool
channel_send(struct channel *c, struct slice bytes)
{
	if (c->ssl != NULL && bytes.len > 0)
		return send_tls(c, bytes);
	while (bytes.len > 0) {
		const ssize_t n = send(c->fd, bytes.ptr, bytes.len, MSG_NOSIGNAL);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return false;
		slice_advance(&bytes, (size_t)n);
	}
	return true;
}

static ssize_t
receive_once(struct channel *c, void *to, size_t size)
{
	size_t n;

	if (c->ssl == NULL)
		return recv(c->fd, to, size, 0);
	ERR_clear_error();
	errno = 0;
	if (SSL_read_ex(c->ssl, to, size, &n) == 1)
		return (ssize_t)n;
	if (SSL_get_error(c->ssl, 0) == SSL_ERROR_ZERO_RETURN)
		return 0;
	c->tls_error = ERR_peek_error();
	return -1;
}

ssize_t
channel_receive(struct channel *c, void *to, size_t size)
{
	ssize_t n;

	do
		n = receive_once(c, to, size);
	while (n < 0 && errno == EINTR);
	return n;
}

void
channel_close(struct channel *c)
{
	if (c->ssl != NULL) {
		if (SSL_is_init_finished(c->ssl))
			(void)SSL_shutdown(c->ssl);
		SSL_free(c->ssl);
		ERR_clear_error();
	}
	if (c->fd >= 0)
		(void)close(c->fd);
	*c = (struct channel){.fd = -1};
}
