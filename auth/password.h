/* auth/password.h: passwords as files keep them: hashed with scrypt (RFC 7914), which takes tens of milliseconds and 16 MB.
 *
 *	scrypt:14:8:1:30313233343536373839616263646566:5d2c...     log2(N), r, p, salt and digest in hexadecimal
 *
 * Any thread.
 */
#ifndef AUTH_PASSWORD_H
#define AUTH_PASSWORD_H

#include <stdbool.h>

#include "base/slice.h"

/* Bytes of a hash, with a zero behind it. */
#define PASSWORD_HASH_MAX 128u

/* Writes the hash of PASSWORD, with a new salt, to HASH as a string. False where memory is out. */
bool password_hash(struct slice password, char hash[PASSWORD_HASH_MAX]);

/* Whether HASH is one, whose costs are such that anybody can pay them. */
bool password_is_hash(struct slice hash);

/* Whether PASSWORD is that of HASH, which is one. False, too, where memory is out. */
bool password_fits(struct slice password, struct slice hash);

#endif
