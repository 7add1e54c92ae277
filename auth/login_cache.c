/* auth/login_cache.c: see login_cache.h. */
#include "auth/login_cache.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <string.h>

#include "auth/password.h"
#include "auth/users.h"
#include "base/assert.h"

bool
login_cache_init(struct login_cache *cache)
{
	return RAND_bytes(cache->key, sizeof(cache->key)) == 1;
}

static void
add(char **p, struct slice text)
{
	if (text.len > 0)
		memcpy(*p, text.ptr, text.len);
	*p += text.len;
	*(*p)++ = '\0';
}

/* A zero ends name and hash, so no two logins are one text. */
struct login_digest
login_cache_digest(
    const struct login_cache *cache, struct slice name, struct slice hash, struct slice password)
{
	char text[2 * USER_TEXT_MAX + PASSWORD_HASH_MAX + 3], *end = text;
	struct login_digest digest;
	unsigned len = LOGIN_DIGEST;

	ASSERT(name.len <= USER_TEXT_MAX && password.len <= USER_TEXT_MAX &&
	    hash.len <= PASSWORD_HASH_MAX);
	add(&end, name);
	add(&end, hash);
	add(&end, password);
	ASSERT(HMAC(EVP_sha256(), cache->key, sizeof(cache->key), (const unsigned char *)text,
		   (size_t)(end - text), digest.bytes, &len) != NULL);
	explicit_bzero(text, sizeof(text));
	return digest;
}

static unsigned
place_of(const struct login_digest *login)
{
	return (login->bytes[0] | (unsigned)login->bytes[1] << 8) % LOGIN_CACHED;
}

enum login_answer
login_cache_get(const struct login_cache *cache, const struct login_digest *login)
{
	const struct login_outcome *outcome = &cache->outcomes[place_of(login)];

	if (!outcome->known || memcmp(&outcome->login, login, sizeof(*login)) != 0)
		return LOGIN_NEW;
	return outcome->right ? LOGIN_RIGHT : LOGIN_WRONG;
}

void
login_cache_put(struct login_cache *cache, const struct login_digest *login, bool right)
{
	struct login_outcome *outcome = &cache->outcomes[place_of(login)];

	if (outcome->known && outcome->right && !right)
		return;
	*outcome = (struct login_outcome){.login = *login, .known = true, .right = right};
}
