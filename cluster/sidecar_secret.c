/* cluster/sidecar_secret.c: see sidecar_secret.h. */
#include "cluster/sidecar_secret.h"

#include <openssl/evp.h>
#include <string.h>

#include "base/assert.h"
#include "cluster/handshake.h"

#define PREFIX "sidecar-"
#define LABEL  "ringcache sidecar:"

bool
sidecar_secret_is(struct slice secret)
{
	return secret.len == SIDECAR_SECRET_LEN && slice_has_prefix(secret, PREFIX);
}

bool
sidecar_secret_derive(struct slice secret, char derived[SIDECAR_SECRET_LEN])
{
	static const char digits[] = "0123456789abcdef";
	const size_t len = strlen(LABEL) + secret.len;
	char text[sizeof(LABEL) + HANDSHAKE_SECRET_MAX], *p;
	unsigned char digest[32] = {0};
	bool hashed;

	ASSERT(secret.len <= HANDSHAKE_SECRET_MAX);
	if (sidecar_secret_is(secret)) {
		memcpy(derived, secret.ptr, secret.len);
		return true;
	}
	memcpy(mempcpy(text, LABEL, strlen(LABEL)), secret.ptr, secret.len);
	hashed = EVP_Digest(text, len, digest, NULL, EVP_sha256(), NULL) == 1;
	explicit_bzero(text, len);
	p = mempcpy(derived, PREFIX, strlen(PREFIX));
	for (size_t i = 0; i < sizeof(digest); i++) {
		*p++ = digits[digest[i] >> 4];
		*p++ = digits[digest[i] & 15];
	}
	return hashed;
}
