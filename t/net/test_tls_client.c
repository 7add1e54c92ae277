/* t/net/test_tls_client.c: what a TLS client checks. t/tls has the tests with real certificates. */
#include <criterion/criterion.h>
#include <openssl/ssl.h>

#include "net/pem.h"
#include "net/tls_client.h"

static char error[200];

static SSL_CTX *
context_of(struct tls_client_options options)
{
	return tls_client_context(&options, error, sizeof(error));
}

Test(tls_client, verifies_by_default)
{
	SSL_CTX *context = context_of((struct tls_client_options){0});

	cr_assert_not_null(context);
	cr_expect_eq(SSL_CTX_get_verify_mode(context), SSL_VERIFY_PEER);
	cr_expect(SSL_CTX_get_verify_callback(context) == pem_reject_revoked);
	cr_expect_eq(SSL_CTX_get_min_proto_version(context), TLS1_2_VERSION);
	SSL_CTX_free(context);
}

Test(tls_client, expects_the_name_or_the_address)
{
	SSL_CTX *context = context_of((struct tls_client_options){0});
	SSL *by_name = tls_client_begin(context, "cache.example");
	SSL *by_address = tls_client_begin(context, "127.0.0.1");
	char *address = X509_VERIFY_PARAM_get1_ip_asc(SSL_get0_param(by_address));

	cr_expect_str_eq(X509_VERIFY_PARAM_get0_host(SSL_get0_param(by_name), 0), "cache.example");
	cr_expect_str_eq(SSL_get_servername(by_name, TLSEXT_NAMETYPE_host_name), "cache.example");
	cr_expect_str_eq(address, "127.0.0.1");
	cr_expect_null(SSL_get_servername(by_address, TLSEXT_NAMETYPE_host_name));
	cr_expect_null(tls_client_begin(context, ""));
	OPENSSL_free(address);
	SSL_free(by_name);
	SSL_free(by_address);
	SSL_CTX_free(context);
}

Test(tls_client, names_the_file_that_it_cannot_load)
{
	cr_expect_null(context_of((struct tls_client_options){.ca = "missing.pem"}));
	cr_expect_str_eq(error, "CA certificates missing.pem: No such file or directory");
	cr_expect_null(context_of((struct tls_client_options){.cert = "missing.pem"}));
	cr_expect_str_eq(error, "client certificate missing.pem: No such file or directory");
}
