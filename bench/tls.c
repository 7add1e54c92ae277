/* bench/tls.c: see tls.h. */
#include "bench/tls.h"
#include "net/tls_client.h"

#include <errno.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <stdio.h>

static SSL_CTX *
configure(SSL_CTX *context)
{
	/* OpenSSL writes to sockets as to files. */
	(void)signal(SIGPIPE, SIG_IGN);
	(void)SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
	(void)SSL_CTX_set_options(context, SSL_OP_IGNORE_UNEXPECTED_EOF);
	(void)SSL_CTX_set_mode(context, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
	return context;
}

SSL_CTX *
tls_client(const char *ca)
{
	const struct tls_client_options options = {.ca = ca, .insecure = ca == NULL};
	char error[PATH_MAX];
	SSL_CTX *context = tls_client_context(&options, error, sizeof(error));

	if (context != NULL)
		return configure(context);
	fprintf(stderr, "cannot load the %s\n", error);
	return NULL;
}

SSL_CTX *
tls_server(const char *file)
{
	SSL_CTX *context = SSL_CTX_new(TLS_server_method());

	if (context != NULL && SSL_CTX_use_certificate_chain_file(context, file) == 1 &&
	    SSL_CTX_use_PrivateKey_file(context, file, SSL_FILETYPE_PEM) == 1) {
		/* One call of the system for a record, not one for its head and one for the rest. */
		SSL_CTX_set_read_ahead(context, 1);
		return configure(context);
	}
	fprintf(stderr, "cannot load %s: %s\n", file,
	    tls_error_text(ERR_peek_error(), "no certificate found"));
	SSL_CTX_free(context);
	return NULL;
}

/* A call for SSL has failed. Returns what recv and send return then, with errno. Empties the queue of errors, so that no call has to do that
 * before it begins. */
static ssize_t
failed(const SSL *ssl)
{
	const int why = SSL_get_error(ssl, 0), system = errno;

	ERR_clear_error();
	errno = EPROTO;
	if (why == SSL_ERROR_WANT_READ || why == SSL_ERROR_WANT_WRITE)
		errno = EAGAIN;
	else if (why == SSL_ERROR_SYSCALL)
		errno = system;
	return why == SSL_ERROR_ZERO_RETURN ? 0 : -1;
}

ssize_t
tls_send(SSL *ssl, const char *bytes, size_t len)
{
	size_t n;

	return SSL_write_ex(ssl, bytes, len, &n) == 1 ? (ssize_t)n : failed(ssl);
}

ssize_t
tls_receive(SSL *ssl, char *to, size_t room)
{
	size_t n;

	return SSL_read_ex(ssl, to, room, &n) == 1 ? (ssize_t)n : failed(ssl);
}
