/* server/keeper/etcd_tls.c: see etcd_tls.h. */
#include "server/keeper/etcd_tls.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/host_port.h"
#include "base/log.h"

/* ---------------------------------------------------------------- files */

static SSL_CTX *
context_new(const struct tls_client_options *f, char error[ETCD_ERROR_MAX])
{
	char cause[ETCD_ERROR_MAX - sizeof("cannot load the etcd")];
	SSL_CTX *context;

	if (f->cert == NULL && f->key != NULL) {
		(void)snprintf(error, ETCD_ERROR_MAX,
		    "--authority-cert is required to use the --authority-key file %s", f->key);
		return NULL;
	}
	if ((context = tls_client_context(f, cause, sizeof(cause))) == NULL)
		(void)snprintf(error, ETCD_ERROR_MAX, "cannot load the etcd %s", cause);
	else
		(void)SSL_CTX_set_options(context, SSL_OP_IGNORE_UNEXPECTED_EOF);
	return context;
}

bool
etcd_tls_check(const struct tls_client_options *files, char error[ETCD_ERROR_MAX])
{
	SSL_CTX *context = context_new(files, error);

	SSL_CTX_free(context);
	return context != NULL;
}

/* Loads the files where that is due. False with a message in ERROR where there is nothing to go on with. */
static bool
follow_files(struct etcd_tls *t, char error[ETCD_ERROR_MAX])
{
	const char *const files[] = {t->files.ca, t->files.cert, t->files.key};
	bool changed = false;
	SSL_CTX *fresh;

	for (unsigned i = 0; i < 3; i++)
		changed |= file_watch_changed(&t->seen[i], files[i]);
	if (t->context != NULL && !changed && !t->reload_failed)
		return true;
	fresh = context_new(&t->files, error);
	t->reload_failed = fresh == NULL;
	if (fresh != NULL) {
		SSL_CTX_free(t->context);
		t->context = fresh;
	} else if (t->context != NULL && changed) {
		log_warn("etcd: %s; keeping the previous files", error);
	}
	return t->context != NULL;
}

/* ---------------------------------------------------------------- connections */

SSL *
etcd_tls_begin(struct etcd_tls *t, const struct etcd_url *url, char error[ETCD_ERROR_MAX])
{
	struct slice host = host_without_interface(slice_of_string(url->host));
	char name[sizeof(url->host)];
	SSL *ssl;

	ASSERT(url->tls && url->host[0] != '\0');
	if (!follow_files(t, error))
		return NULL;
	/* Certificates contain neither an interface nor the final dot of an absolute name. */
	if (host.len > 0 && host.ptr[host.len - 1] == '.')
		host.len--;
	(void)host_copy(name, sizeof(name), host);
	if ((ssl = tls_client_begin(t->context, name)) != NULL) {
		SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
		return ssl;
	}
	(void)snprintf(error, ETCD_ERROR_MAX, "cannot start a TLS handshake with %s", url->host);
	ERR_clear_error();
	return NULL;
}

void
etcd_tls_fini(struct etcd_tls *t)
{
	SSL_CTX_free(t->context);
	t->context = NULL;
}

/* ---------------------------------------------------------------- troubles */

static const struct {
	int reason;
	const char *text;
} reasons[] = {
    {SSL_R_WRONG_VERSION_NUMBER, "does not use TLS; use an http:// URL"},
    {SSL_R_HTTP_REQUEST, "does not use TLS; use an http:// URL"},
    {SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED,
	"requires a client certificate; set --authority-cert"},
    {SSL_R_SSLV3_ALERT_BAD_CERTIFICATE,
	"rejected the client certificate or requires one; check --authority-cert"},
    {SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED,
	"reports that the --authority-cert certificate has expired"},
    {SSL_R_TLSV1_ALERT_UNKNOWN_CA, "does not trust the CA that signed --authority-cert"},
};

/* Writes what is wrong with the certificate of the other side. */
static void
tell_verify(long result, char *text, size_t size)
{
	if (result == X509_V_ERR_HOSTNAME_MISMATCH || result == X509_V_ERR_IP_ADDRESS_MISMATCH)
		(void)snprintf(text, size, "presented a certificate for a different host name");
	else if (result == X509_V_ERR_CERT_HAS_EXPIRED || result == X509_V_ERR_CERT_NOT_YET_VALID)
		(void)snprintf(text, size,
		    "presented a certificate outside its validity period: %s",
		    X509_verify_cert_error_string(result));
	else
		(void)snprintf(text, size,
		    "presented an untrusted certificate (check --authority-ca): %s",
		    X509_verify_cert_error_string(result));
}

bool
etcd_tls_trouble(const SSL *ssl, unsigned long code, char *text, size_t size)
{
	const char *reason = ERR_reason_error_string(code);
	long result = SSL_get_verify_result(ssl);

	if (result != X509_V_OK) {
		tell_verify(result, text, size);
		return true;
	}
	for (size_t i = 0; i < sizeof(reasons) / sizeof(reasons[0]); i++)
		if (ERR_GET_LIB(code) == ERR_LIB_SSL && ERR_GET_REASON(code) == reasons[i].reason)
			reason = reasons[i].text;
	if (code == 0 || ERR_SYSTEM_ERROR(code) || reason == NULL)
		return false;
	(void)snprintf(text, size, "%s", reason);
	return true;
}
