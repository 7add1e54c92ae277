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

#define SCRYPT_MARK "scrypt:"
#define SHA256_MARK "sha256:"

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

/* H has the costs and the salt. */
static bool
write_hash(struct slice password, struct hash *h, char hash[PASSWORD_HASH_MAX])
{
	char *p;

	if (!derive(password, h, h->digest))
		return false;
	p = hash +
	    snprintf(
		hash, PASSWORD_HASH_MAX, SCRYPT_MARK "%u:%u:%u:", h->log_n, h->block, h->parallel);
	p = write_hex(p, h->salt, SALT);
	*p++ = ':';
	p = write_hex(p, h->digest, DIGEST);
	*p = '\0';
	ASSERT(p < hash + PASSWORD_HASH_MAX);
	return true;
}

bool
password_hash(struct slice password, char hash[PASSWORD_HASH_MAX])
{
	struct hash h = {.log_n = LOG_N, .block = BLOCK, .parallel = PARALLEL};

	return RAND_bytes(h.salt, SALT) == 1 && write_hash(password, &h, hash);
}

bool
password_is_hash(struct slice hash)
{
	struct hash h;

	return hash.len < PASSWORD_HASH_MAX && parse(hash, &h);
}

bool
password_fits(struct slice password, struct slice list)
{
	bool fits = password_list_fits(password, list);
	unsigned char digest[DIGEST];
	struct slice hash;
	struct hash h;

	while (!fits && password_list_take(&list, &hash))
		fits = parse(hash, &h) && derive(password, &h, digest) &&
		    CRYPTO_memcmp(digest, h.digest, DIGEST) == 0;
	return fits;
}

bool
password_hash_like(struct slice password, struct slice list, char found[PASSWORD_HASH_MAX])
{
	char fresh[PASSWORD_HASH_MAX];
	struct hash theirs, own;
	struct slice hash;

	found[0] = '\0';
	password_sha256(password, fresh);
	if (password_list_fits(password, list))
		(void)password_list_add(found, slice_of_string(fresh));
	while (password_list_take(&list, &hash)) {
		if (!parse(hash, &theirs))
			continue;
		own = theirs;
		if (!write_hash(password, &own, fresh))
			return false;
		if (CRYPTO_memcmp(own.digest, theirs.digest, DIGEST) == 0)
			(void)password_list_add(found, hash);
	}
	return found[0] != '\0' || password_list_add(found, slice_of_string(fresh));
}

/* ---------------------------------------------------------------- Redis' passwords */

void
password_sha256(struct slice password, char digest[PASSWORD_SHA256_LEN + 1])
{
	unsigned char bytes[SHA256_DIGEST_LENGTH];

	ASSERT(SHA256((const void *)password.ptr, password.len, bytes) != NULL);
	*write_hex(digest, bytes, sizeof(bytes)) = '\0';
}

bool
password_is_sha256(struct slice digest)
{
	unsigned char bytes[SHA256_DIGEST_LENGTH];

	return read_hex(digest, bytes, sizeof(bytes));
}

/* ---------------------------------------------------------------- lists */

static bool
is_scrypt(struct slice hash)
{
	return slice_has_prefix(hash, SCRYPT_MARK);
}

bool
password_list_take(struct slice *list, struct slice *hash)
{
	(void)slice_take_prefix(list, ",");
	if (is_scrypt(*list)) {
		*hash = slice_take_until(list, ',');
		return true;
	}
	(void)slice_take_prefix(list, SHA256_MARK);
	if (list->len < PASSWORD_SHA256_LEN)
		return false;
	*hash = slice_of(list->ptr, PASSWORD_SHA256_LEN);
	slice_advance(list, PASSWORD_SHA256_LEN);
	return true;
}

unsigned
password_count(struct slice list)
{
	unsigned count = 0;

	for (struct slice hash; password_list_take(&list, &hash);)
		count++;
	return count;
}

unsigned
password_list_count(struct slice list)
{
	unsigned count = 0;

	for (struct slice hash; password_list_take(&list, &hash);)
		count += !is_scrypt(hash);
	return count;
}

bool
password_list_is_slow(struct slice list)
{
	return password_list_count(list) < password_count(list);
}

struct slice
password_list_at(struct slice list, unsigned i)
{
	struct slice hash = {0};

	ASSERT(i < password_list_count(list));
	for (unsigned digests = 0; digests <= i && password_list_take(&list, &hash);)
		digests += !is_scrypt(hash);
	return hash;
}

bool
password_list_is_valid(struct slice list)
{
	bool good = list.len > 0 && list.len < PASSWORD_HASH_MAX && list.ptr[list.len - 1] != ',' &&
	    password_count(list) <= PASSWORD_LIST_MAX;

	while (good && list.len > 0) {
		struct slice hash = slice_take_until(&list, ',');

		good = slice_take_prefix(&hash, SHA256_MARK) ? password_is_sha256(hash)
							     : password_is_hash(hash);
	}
	return good;
}

void
password_list_print(struct slice list, struct buffer *text)
{
	struct slice hash;

	if (slice_is(list, PASSWORD_ANY))
		buffer_append(text, list);
	for (const char *comma = ""; password_list_take(&list, &hash); comma = ",")
		buffer_printf(text, "%s%s%.*s", comma, is_scrypt(hash) ? "" : SHA256_MARK,
		    (int)hash.len, hash.ptr);
}

static bool
has_hash(struct slice list, struct slice wanted)
{
	for (struct slice hash; password_list_take(&list, &hash);)
		if (hash.len == wanted.len && CRYPTO_memcmp(hash.ptr, wanted.ptr, hash.len) == 0)
			return true;
	return false;
}

/* A list of digests gets no commas: a sidecar of release 0.4.0 proves that it has the same bytes. */
bool
password_list_add(char list[PASSWORD_HASH_MAX], struct slice hash)
{
	const struct slice old = slice_of_string(strcmp(list, PASSWORD_ANY) == 0 ? "" : list);

	if (has_hash(old, hash))
		return true;
	if (password_count(old) == PASSWORD_LIST_MAX || old.len + 1 + hash.len >= PASSWORD_HASH_MAX)
		return false;
	(void)snprintf(list + old.len, PASSWORD_HASH_MAX - old.len, "%s%.*s",
	    password_list_is_slow(old) ? "," : "", (int)hash.len, hash.ptr);
	return true;
}

bool
password_list_remove(char list[PASSWORD_HASH_MAX], struct slice hash)
{
	struct slice rest = slice_of_string(list), other;
	char kept[PASSWORD_HASH_MAX] = "";

	if (!has_hash(rest, hash))
		return false;
	while (password_list_take(&rest, &other))
		if (!slice_equal(other, hash))
			(void)password_list_add(kept, other);
	memcpy(list, kept, sizeof(kept));
	return true;
}

bool
password_list_fits(struct slice password, struct slice list)
{
	char digest[PASSWORD_SHA256_LEN + 1];

	password_sha256(password, digest);
	return has_hash(list, slice_of_string(digest)) || slice_is(list, PASSWORD_ANY);
}
