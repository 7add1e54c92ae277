/* auth/password.h: passwords as files keep them: hashed with scrypt (RFC 7914), which takes tens of milliseconds and 16 MB.
 *
 *	scrypt:14:8:1:30313233343536373839616263646566:5d2c...     log2(N), r, p, salt and digest in hexadecimal
 *
 * A user of Redis' ACL rules has a password list instead, which is quick to check: PASSWORD_ANY, or
 * some SHA-256 digests in hexadecimal, one after the other.
 *
 * Any thread.
 */
#ifndef AUTH_PASSWORD_H
#define AUTH_PASSWORD_H

#include <stdbool.h>

#include "base/slice.h"

#define PASSWORD_ANY        "nopass"
#define PASSWORD_SHA256_LEN 64u
#define PASSWORD_LIST_MAX   4u

/* Bytes of a hash or a list, with a zero behind it. */
#define PASSWORD_HASH_MAX (PASSWORD_LIST_MAX * PASSWORD_SHA256_LEN + 1)

/* Writes the hash of PASSWORD, with a new salt, to HASH as a string. False where memory is out. */
bool password_hash(struct slice password, char hash[PASSWORD_HASH_MAX]);

/* Whether HASH is one, whose costs are such that anybody can pay them. */
bool password_is_hash(struct slice hash);

/* Whether PASSWORD is that of HASH, which is one. False, too, where memory is out. */
bool password_fits(struct slice password, struct slice hash);

/* Writes the digest of PASSWORD as a string. */
void password_sha256(struct slice password, char digest[PASSWORD_SHA256_LEN + 1]);

/* Change LIST, a string. They return false if it is full, or lacks DIGEST. */
bool password_list_add(char list[PASSWORD_HASH_MAX], const char *digest);
bool password_list_remove(char list[PASSWORD_HASH_MAX], const char *digest);

/* The digests of LIST. An scrypt hash has none. */
unsigned password_list_count(struct slice list);
struct slice password_list_at(struct slice list, unsigned i);

/* Whether LIST accepts PASSWORD. The time taken does not reveal how much of it is right. */
bool password_list_fits(struct slice password, struct slice list);

#endif
