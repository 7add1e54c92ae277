/* server/tls/tls_options.c: see tls_options.h. */
#include "server/tls/tls_options.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

static bool
refuse(char error[TLS_ERROR_MAX], const char *what, const char *value)
{
	(void)snprintf(error, TLS_ERROR_MAX, "%s %s", what, value != NULL ? value : "the default");
	ERR_clear_error();
	return false;
}

/* Whether WORD is one of the two names, in whatever letters. */
static bool
is_named(const char *word, const char *name, const char *number)
{
	return strcasecmp(word, name) == 0 || strcmp(word, number) == 0;
}

int
tls_key_format(const struct settings *s)
{
	if (s->ssl_keyformat == NULL || is_named(s->ssl_keyformat, "PEM", "1"))
		return SSL_FILETYPE_PEM;
	return is_named(s->ssl_keyformat, "DER", "2") ? SSL_FILETYPE_ASN1 : -1;
}

bool
tls_check_key_format(const struct settings *s, char error[TLS_ERROR_MAX])
{
	return tls_key_format(s) >= 0 ||
	    refuse(error, "ssl_keyformat must be PEM or DER, not", s->ssl_keyformat);
}

static const struct version {
	const char *name, *number;
	int version;
} versions[] = {{"tlsv1.0", "0", TLS1_VERSION}, {"tlsv1.1", "1", TLS1_1_VERSION},
    {"tlsv1.2", "2", TLS1_2_VERSION}, {"tlsv1.3", "3", TLS1_3_VERSION}};

/* Returns the oldest version to speak; NULL where its name is none. */
static const struct version *
oldest_version(const struct settings *s)
{
	const char *name = s->ssl_min_version != NULL ? s->ssl_min_version : "tlsv1.2";

	for (size_t i = 0; i < sizeof(versions) / sizeof(versions[0]); i++)
		if (is_named(name, versions[i].name, versions[i].number))
			return &versions[i];
	return NULL;
}

const char *
tls_min_version(const struct settings *s)
{
	return oldest_version(s)->name;
}

bool
tls_set_options(SSL_CTX *context, const struct settings *s, char error[TLS_ERROR_MAX])
{
	const struct version *oldest = oldest_version(s);

	if (oldest == NULL || SSL_CTX_set_min_proto_version(context, oldest->version) != 1)
		return refuse(error, "ssl_min_version must be 0 (TLS 1.0) to 3 (TLS 1.3), not",
		    s->ssl_min_version);
	/* The list is of TLS 1.2; the ciphers of 1.3 have a list of their own. */
	if (s->ssl_ciphers != NULL && SSL_CTX_set_cipher_list(context, s->ssl_ciphers) != 1 &&
	    SSL_CTX_set_ciphersuites(context, s->ssl_ciphers) != 1)
		return refuse(error, "no known cipher in ssl_ciphers", s->ssl_ciphers);
	if (s->ssl_ciphersuites != NULL &&
	    SSL_CTX_set_ciphersuites(context, s->ssl_ciphersuites) != 1)
		return refuse(
		    error, "no known cipher suite in ssl_ciphersuites", s->ssl_ciphersuites);
	(void)SSL_CTX_set_options(context,
	    SSL_OP_NO_RENEGOTIATION | SSL_OP_CIPHER_SERVER_PREFERENCE |
		SSL_OP_IGNORE_UNEXPECTED_EOF | (s->ssl_kernel_tls ? SSL_OP_ENABLE_KTLS : 0));
	(void)SSL_CTX_set_mode(context,
	    SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
		SSL_MODE_RELEASE_BUFFERS);
	return true;
}

bool
tls_check_values(const struct settings *s, char error[TLS_ERROR_MAX])
{
	SSL_CTX *context;
	bool good;

	if (!tls_check_key_format(s, error))
		return false;
	if (s->ssl_min_version == NULL && s->ssl_ciphers == NULL && s->ssl_ciphersuites == NULL)
		return true;
	if ((context = SSL_CTX_new(TLS_method())) == NULL)
		return refuse(error, "cannot initialize", "OpenSSL");
	good = tls_set_options(context, s, error);
	SSL_CTX_free(context);
	ERR_clear_error();
	return good;
}
