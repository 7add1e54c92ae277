/* auth/password.h: passwords as files keep them: hashed with scrypt (RFC 7914), which takes tens of milliseconds and 16 MB.
 *
 *	scrypt:14:8:1:30313233343536373839616263646566:5d2c...     log2(N), r, p, salt and digest in hexadecimal
 *
 * A user has a list of hashes, oldest first, or PASSWORD_ANY. Redis' hashes are SHA-256 digests in
 * hexadecimal, and quick to check. In a users file, a list has the form
 *
 *	scrypt:14:8:1:3031...:5d2c...,sha256:2bb8...
 *
 * In memory, digests may also follow each other without "sha256:" and commas.
 *
 * Any thread.
 */
#ifndef AUTH_PASSWORD_H
#define AUTH_PASSWORD_H

#include <stdbool.h>

#include "base/buffer.h"
#include "base/slice.h"

#define PASSWORD_ANY        "nopass"
#define PASSWORD_SHA256_LEN 64u
#define PASSWORD_LIST_MAX   4u

/* Bytes of a hash or a list, with a zero behind it. */
#define PASSWORD_HASH_MAX 456u

/* Writes the hash of PASSWORD, with a new salt, to HASH as a string. False where memory is out. */
bool password_hash(struct slice password, char hash[PASSWORD_HASH_MAX]);

/* Whether HASH is one, whose costs are such that anybody can pay them. */
bool password_is_hash(struct slice hash);

/* Whether PASSWORD is accepted by LIST. False, too, where memory is out. */
bool password_fits(struct slice password, struct slice list);

/* Writes the hashes of LIST that PASSWORD fits to FOUND. If there are none, writes a new hash: with
 * the salt and costs of LIST's last scrypt hash, or else a digest. So all nodes make the same hash
 * of a password. False if memory is out. */
bool password_hash_like(struct slice password, struct slice list, char found[PASSWORD_HASH_MAX]);

/* Writes the digest of PASSWORD as a string. */
void password_sha256(struct slice password, char digest[PASSWORD_SHA256_LEN + 1]);

bool password_is_sha256(struct slice digest);

/* Takes the next hash off LIST; a digest comes without "sha256:". False at the end. */
bool password_list_take(struct slice *list, struct slice *hash);

/* The number of hashes in LIST, and whether scrypt has made any. */
unsigned password_count(struct slice list);
bool password_list_is_slow(struct slice list);

/* Check and write the form of a users file. PASSWORD_ANY is written, but is not valid. */
bool password_list_is_valid(struct slice list);
void password_list_print(struct slice list, struct buffer *text);

/* Change LIST, a string. They return false if it is full, or lacks HASH. */
bool password_list_add(char list[PASSWORD_HASH_MAX], struct slice hash);
bool password_list_remove(char list[PASSWORD_HASH_MAX], struct slice hash);

/* The digests of LIST. An scrypt hash has none. */
unsigned password_list_count(struct slice list);
struct slice password_list_at(struct slice list, unsigned i);

/* Like password_fits, but ignores scrypt hashes. The time taken does not reveal how much of PASSWORD
 * is right. */
bool password_list_fits(struct slice password, struct slice list);

#endif
