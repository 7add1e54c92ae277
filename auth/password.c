/* auth/password.c: see password.h. */
#include "auth/password.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <openssl/sha.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/number.h"

#define SALT   16u
#define DIGEST 32u

/* The costs of new hashes, and the most that those of a file may cost. */
#define LOG_N     14u
#define BLOCK     8u
#define PARALLEL  1u
#define LOG_N_MAX 17u
#define BLOCK_MAX 8u
#define MEMORY    ((uint64_t)160 << 20)

struct hash {
	uint32_t log_n, block, parallel;
	unsigned char salt[SALT], digest[DIGEST];
};

static bool
derive(struct slice password, const struct hash *h, unsigned char digest[DIGEST])
{
	return EVP_PBE_scrypt(password.ptr, password.len, h->salt, SALT, UINT64_C(1) << h->log_n,
		   h->block, h->parallel, MEMORY, digest, DIGEST) == 1;
}

/* ---------------------------------------------------------------- its text */

static char *
write_hex(char *p, const unsigned char *bytes, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		*p++ = "0123456789abcdef"[bytes[i] >> 4];
		*p++ = "0123456789abcdef"[bytes[i] & 15];
	}
	return p;
}

/* The value of a digit, or 16. */
static unsigned
digit(char c)
{
	if (c >= '0' && c <= '9')
		return (unsigned)(c - '0');
	return c >= 'a' && c <= 'f' ? (unsigned)(c - 'a') + 10 : 16;
}

static bool
read_hex(struct slice text, unsigned char *bytes, size_t n)
{
	if (text.len != 2 * n)
		return false;
	for (size_t i = 0; i < n; i++) {
		unsigned high = digit(text.ptr[2 * i]), low = digit(text.ptr[2 * i + 1]);

		if (high > 15 || low > 15)
			return false;
		bytes[i] = (unsigned char)(high << 4 | low);
	}
	return true;
}

/* Takes what stands in front of the next colon off TEXT, with the colon. */
static struct slice
next_part(struct slice *text)
{
	const char *colon = text->len > 0 ? memchr(text->ptr, ':', text->len) : NULL;
	struct slice part = {text->ptr, colon != NULL ? (size_t)(colon - text->ptr) : text->len};

	slice_advance(text, part.len + (colon != NULL));
	return part;
}

static bool
parse(struct slice text, struct hash *h)
{
	return slice_is(next_part(&text), "scrypt") &&
	    number_parse_u32(next_part(&text), &h->log_n) &&
	    number_parse_u32(next_part(&text), &h->block) &&
	    number_parse_u32(next_part(&text), &h->parallel) &&
	    read_hex(next_part(&text), h->salt, SALT) && read_hex(text, h->digest, DIGEST) &&
	    h->log_n >= 1 && h->log_n <= LOG_N_MAX && h->block >= 1 && h->block <= BLOCK_MAX &&
	    h->parallel >= 1 && h->parallel <= 16;
}

/* ---------------------------------------------------------------- hashing */

bool
password_hash(struct slice password, char hash[PASSWORD_HASH_MAX])
{
	struct hash h = {.log_n = LOG_N, .block = BLOCK, .parallel = PARALLEL};
	char *p;

	if (RAND_bytes(h.salt, SALT) != 1 || !derive(password, &h, h.digest))
		return false;
	p = hash + snprintf(hash, PASSWORD_HASH_MAX, "scrypt:%u:%u:%u:", LOG_N, BLOCK, PARALLEL);
	p = write_hex(p, h.salt, SALT);
	*p++ = ':';
	p = write_hex(p, h.digest, DIGEST);
	*p = '\0';
	ASSERT(p < hash + PASSWORD_HASH_MAX);
	return true;
}

bool
password_is_hash(struct slice hash)
{
	struct hash h;

	return hash.len < PASSWORD_HASH_MAX && parse(hash, &h);
}

bool
password_fits(struct slice password, struct slice hash)
{
	unsigned char digest[DIGEST];
	struct hash h;

	ASSERT(password_is_hash(hash));
	return parse(hash, &h) && derive(password, &h, digest) &&
	    CRYPTO_memcmp(digest, h.digest, DIGEST) == 0;
}

/* ---------------------------------------------------------------- Redis' passwords */

void
password_sha256(struct slice password, char digest[PASSWORD_SHA256_LEN + 1])
{
	unsigned char bytes[SHA256_DIGEST_LENGTH];

	ASSERT(SHA256((const void *)password.ptr, password.len, bytes) != NULL);
	*write_hex(digest, bytes, sizeof(bytes)) = '\0';
}

unsigned
password_list_count(struct slice list)
{
	return slice_has_prefix(list, "scrypt:") ? 0 : (unsigned)(list.len / PASSWORD_SHA256_LEN);
}

struct slice
password_list_at(struct slice list, unsigned i)
{
	ASSERT(i < password_list_count(list));
	return slice_of(list.ptr + (size_t)i * PASSWORD_SHA256_LEN, PASSWORD_SHA256_LEN);
}

/* Returns the offset of DIGEST in LIST, or that behind the last digest. */
static size_t
offset_of(struct slice list, const char *digest)
{
	unsigned i = 0;

	while (i < password_list_count(list) &&
	    CRYPTO_memcmp(password_list_at(list, i).ptr, digest, PASSWORD_SHA256_LEN) != 0)
		i++;
	return (size_t)i * PASSWORD_SHA256_LEN;
}

bool
password_list_add(char list[PASSWORD_HASH_MAX], const char *digest)
{
	const size_t at = offset_of(slice_of_string(list), digest);

	if (at + PASSWORD_SHA256_LEN >= PASSWORD_HASH_MAX)
		return false;
	if (at + PASSWORD_SHA256_LEN > strlen(list))
		memcpy(list + at, digest, PASSWORD_SHA256_LEN + 1);
	return true;
}

bool
password_list_remove(char list[PASSWORD_HASH_MAX], const char *digest)
{
	const size_t len = strlen(list), at = offset_of(slice_of(list, len), digest);
	const size_t end = at + PASSWORD_SHA256_LEN;

	if (end <= len)
		memmove(list + at, list + end, len - end + 1);
	return end <= len;
}

bool
password_list_fits(struct slice password, struct slice list)
{
	char digest[PASSWORD_SHA256_LEN + 1];

	password_sha256(password, digest);
	return offset_of(list, digest) + PASSWORD_SHA256_LEN <= list.len ||
	    slice_is(list, PASSWORD_ANY);
}
