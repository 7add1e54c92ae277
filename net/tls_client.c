/* net/tls_client.c: see tls_client.h. */
#include "net/tls_client.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>

#include "net/pem.h"

static bool
refuse(char *error, size_t size, const char *what, const char *file, const char *cause)
{
	(void)snprintf(error, size, "%s %s: %s", what, file, cause);
	ERR_clear_error();
	return false;
}

static bool
load_trust(SSL_CTX *context, const char *ca, char *error, size_t size)
{
	char cause[PEM_ERROR_MAX];

	SSL_CTX_set_verify(context, SSL_VERIFY_PEER, pem_reject_revoked);
	if (ca == NULL)
		return SSL_CTX_set_default_verify_paths(context) == 1 ||
		    refuse(error, size, "CA certificates", "of the system", "out of memory");
	return pem_load_cas(context, ca, cause) ||
	    refuse(error, size, "CA certificates", ca, cause);
}

static bool
load_identity(SSL_CTX *context, const struct tls_client_options *o, char *error, size_t size)
{
	const char *key = o->key != NULL ? o->key : o->cert;
	char cause[PEM_ERROR_MAX];

	if (!pem_load_chain(context, o->cert, cause))
		return refuse(error, size, "client certificate", o->cert, cause);
	return pem_load_key(context, key, o->may_prompt ? PEM_KEY_PROMPT : 0, cause) ||
	    refuse(error, size, "client key", key, cause);
}

SSL_CTX *
tls_client_context(const struct tls_client_options *options, char *error, size_t size)
{
	SSL_CTX *context = SSL_CTX_new(TLS_client_method());

	if (context == NULL) {
		(void)refuse(error, size, "TLS", "library",
		    tls_error_text(ERR_peek_error(), "out of memory"));
		return NULL;
	}
	(void)SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
	(void)SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION);
	(void)SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
	if ((options->insecure || load_trust(context, options->ca, error, size)) &&
	    (options->cert == NULL || load_identity(context, options, error, size)))
		return context;
	SSL_CTX_free(context);
	return NULL;
}

SSL *
tls_client_begin(SSL_CTX *context, const char *host)
{
	/* SSL_set1_host would take an empty name as a request to check none. */
	SSL *ssl = host[0] != '\0' ? SSL_new(context) : NULL;

	if (ssl == NULL)
		return NULL;
	SSL_set_connect_state(ssl);
	if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) == 1 ||
	    (SSL_set1_host(ssl, host) == 1 && SSL_set_tlsext_host_name(ssl, host) == 1))
		return ssl;
	SSL_free(ssl);
	return NULL;
}

const char *
tls_error_text(unsigned long code, const char *otherwise)
{
	const char *text =
	    ERR_SYSTEM_ERROR(code) ? strerror(ERR_GET_REASON(code)) : ERR_reason_error_string(code);

	return text != NULL ? text : otherwise;
}
