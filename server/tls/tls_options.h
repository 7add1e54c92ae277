/* server/tls/tls_options.h: interprets the ssl_* options that specify no file. Any thread. The
 * functions return false with a sentence in ERROR. */
#ifndef SERVER_TLS_TLS_OPTIONS_H
#define SERVER_TLS_TLS_OPTIONS_H

#include "server/tls/tls.h"

bool tls_check_key_format(const struct settings *s, char error[TLS_ERROR_MAX]);

/* Sets the minimum version, the ciphers and the modes of CONTEXT. */
bool tls_set_options(SSL_CTX *context, const struct settings *s, char error[TLS_ERROR_MAX]);

/* Checks all of these options without loading a certificate. */
bool tls_check_values(const struct settings *s, char error[TLS_ERROR_MAX]);

#endif
