/* server/tls/tls_describe.c: the name in a client's certificate, and the reason for a failed
 * handshake. See tls.h. */
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <string.h>

#include "server/tls/tls.h"
#include "server/tls/tls_trust.h"

/* Writes the common name of CERTIFICATE as UTF-8. */
static struct slice
common_name(const X509 *certificate, char *text, size_t size)
{
	const X509_NAME *subject = X509_get_subject_name(certificate);
	int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1), len = -1;
	unsigned char *name = NULL;
	struct slice result = {text, 0};

	if (at >= 0)
		len = ASN1_STRING_to_UTF8(
		    &name, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
	if (len > 0 && (size_t)len <= size) {
		memcpy(text, name, (size_t)len);
		result.len = (size_t)len;
	}
	OPENSSL_free(name);
	return result;
}

struct slice
tls_client_name(const SSL *ssl, char *text, size_t size)
{
	X509 *certificate = SSL_get_peer_certificate(ssl);
	struct slice name = {text, 0};

	if (certificate != NULL && SSL_get_verify_result(ssl) == X509_V_OK)
		name = common_name(certificate, text, size);
	X509_free(certificate);
	return name;
}

/* Returns why the certificate of SSL's other end was rejected. */
static const char *
verify_failure(const SSL *ssl)
{
	const long result = SSL_get_verify_result(ssl);
	const bool is_peer =
	    SSL_CTX_get_verify_callback(SSL_get_SSL_CTX(ssl)) == tls_trust_verify_peer;

	if (is_peer && result == X509_V_ERR_INVALID_PURPOSE)
		return "not a node certificate: it must allow server and client authentication, and have the host of a member or a name in --peer-names";
	return X509_verify_cert_error_string(result);
}

const char *
tls_failure_reason(const SSL *ssl)
{
	const unsigned long code = ERR_peek_error();

	if (code == 0)
		return "the handshake did not complete";
	if (ERR_GET_LIB(code) != ERR_LIB_SSL)
		return ERR_reason_error_string(code);
	switch (ERR_GET_REASON(code)) {
	case SSL_R_WRONG_VERSION_NUMBER:
	case SSL_R_HTTP_REQUEST:
		return "the other side sent plaintext";
	case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
		return "no certificate was presented";
	case SSL_R_CERTIFICATE_VERIFY_FAILED:
		return verify_failure(ssl);
	case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
	case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
	case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
	case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
	case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
	case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
		return "the other side rejected this server's certificate";
	default:
		return ERR_reason_error_string(code);
	}
}
