/* cluster/key_encode.c: see key_encode.h. It uses OpenSSL's deprecated digest functions for the
 * reason given in ring_hash.c. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include "cluster/key_encode.h"

#include <assert.h>
#include <endian.h>
#include <openssl/sha.h>
#include <string.h>

#include "cluster/ring_impl.h"

static_assert(KEY_AT_DIGEST + SHA256_DIGEST_LENGTH == KEY_NAME_MAX, "layout");
static_assert(KEY_AT_POINTS + RING_HASHES * sizeof(uint32_t) == KEY_AT_DIGEST, "layout");
static_assert(KEY_BYTES_MAX - KEY_HEAD_MAX <= UINT16_MAX, "the length of a tail has two bytes");

static void
write_digest(char *name, struct slice key, size_t len)
{
	unsigned char digest[SHA256_DIGEST_LENGTH];
	SHA256_CTX state;

	(void)SHA256_Init(&state);
	(void)SHA256_Update(&state, key.ptr, key.len);
	(void)SHA256_Final(digest, &state);
	memcpy(name + KEY_AT_DIGEST, digest, len);
}

/* A name must not depend on the cluster, so it has the tag's point for every hash function. */
static void
write_points(char *name, struct slice tag)
{
	for (enum ring_hash hash = 0; hash < RING_HASHES; hash++) {
		const uint32_t point = tag.len > 0 ? htole32(ring_hash(hash, tag)) : 0;

		memcpy(name + KEY_AT_POINTS + hash * sizeof(point), &point, sizeof(point));
	}
}

/* The KEY_AT_ offsets count from NAME. */
static void
encode_long(char *name, unsigned db, struct slice key)
{
	const uint16_t tail_len = htole16((uint16_t)(key.len - KEY_HEAD_MAX));
	const struct slice tag = ring_hash_tag(key);

	name[KEY_AT_FORM] =
	    (char)((tag.len > 0 ? KEY_FORM_LONG_TAGGED : KEY_FORM_LONG) | (db & KEY_FORM_DATABASE));
	memcpy(name + KEY_AT_HEAD, key.ptr, KEY_HEAD_MAX);
	memcpy(name + KEY_AT_TAIL_LEN, &tail_len, sizeof(tail_len));
	write_points(name, tag);
	write_digest(name, key, SHA256_DIGEST_LENGTH - key_db_shift(db));
}

struct slice
key_encode_any(char buffer[KEY_NAME_MAX], unsigned db, struct slice key)
{
	char *fields = buffer + key_db_shift(db);

	ASSERT(db < KEY_DATABASES && key.len <= KEY_BYTES_MAX);
	memcpy(buffer, KEY_MAGIC, KEY_AT_FORM);
	if (key_db_is_high(db)) {
		buffer[KEY_AT_FORM] = (char)KEY_FORM_SHORT;
		buffer[KEY_AT_BANK] = (char)(KEY_BANK_0 + db / KEY_LOW_DATABASES);
	}
	if (unlikely(key.len > key_short_max(db))) {
		encode_long(fields, db, key);
		return slice_of(buffer, KEY_NAME_MAX);
	}
	fields[KEY_AT_FORM] = (char)(KEY_FORM_SHORT | (db & KEY_FORM_DATABASE));
	if (key.len > 0)
		memcpy(fields + KEY_AT_HEAD, key.ptr, key.len);
	return slice_of(buffer, key_db_shift(db) + KEY_AT_HEAD + key.len);
}

struct slice
key_encode_placed(char buffer[KEY_NAME_MAX], struct slice text, uint32_t point)
{
	char *points = buffer + KEY_HIGH_SHIFT + KEY_AT_POINTS;

	ASSERT(text.len < KEY_PLACED_TEXT_MAX && memchr(text.ptr, '{', text.len) == NULL);
	memset(buffer, 0, KEY_NAME_MAX);
	memcpy(mempcpy(buffer, KEY_PLACED, sizeof(KEY_PLACED) - 1), text.ptr, text.len);
	point = htole32(point);
	for (enum ring_hash hash = 0; hash < RING_HASHES; hash++)
		memcpy(points + hash * sizeof(point), &point, sizeof(point));
	return slice_of(buffer, KEY_NAME_MAX);
}
