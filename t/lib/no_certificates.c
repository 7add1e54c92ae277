/* t/lib/no_certificates.c: shortens the start of Criterion's process for each case.
 *
 * Criterion links libgit2 for its diffs, and Debian's libgit2 parses all CA certificates when it
 * starts. This replaces the function that it calls. Ringcache itself does not use Mbed TLS. */
#include "base/assert.h"

int mbedtls_x509_crt_parse_file(void *chain, const char *path);

int
mbedtls_x509_crt_parse_file(void *chain UNUSED, const char *path UNUSED)
{
	return 0;
}
