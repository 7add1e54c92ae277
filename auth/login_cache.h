/* auth/login_cache.h: what has come of passwords that were checked before, so that none is hashed twice.
 *
 * It keeps no password: a login is known by a digest of name, hash and password under a random key. The caller has a lock for all but
 * login_cache_digest.
 */
#ifndef AUTH_LOGIN_CACHE_H
#define AUTH_LOGIN_CACHE_H

#include <stdbool.h>

#include "base/slice.h"

#define LOGIN_DIGEST 32u
#define LOGIN_CACHED 4096u /* a power of two */

enum login_answer {
	LOGIN_WRONG,
	LOGIN_RIGHT,
	LOGIN_NEW, /* it takes a hash to find out */
};

struct login_digest {
	unsigned char bytes[LOGIN_DIGEST];
};

struct login_cache {
	unsigned char key[LOGIN_DIGEST];
	struct login_outcome {
		struct login_digest login;
		bool known, right;
	} outcomes[LOGIN_CACHED];
};

/* False where the system has no random key. CACHE is zeroed. */
bool login_cache_init(struct login_cache *cache);

/* Neither NAME nor HASH has a zero in it. NAME and PASSWORD have USER_TEXT_MAX bytes at most, HASH has PASSWORD_HASH_MAX. */
struct login_digest login_cache_digest(
    const struct login_cache *cache, struct slice name, struct slice hash, struct slice password);

enum login_answer login_cache_get(
    const struct login_cache *cache, const struct login_digest *login);

/* A wrong password, which anybody can make up, does not take the place of a right one. */
void login_cache_put(struct login_cache *cache, const struct login_digest *login, bool right);

#endif
