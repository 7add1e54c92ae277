/* cluster/ring_hash.c: turns bytes into points.
 *
 * Workers hash the keys of requests here, where nothing may be allocated or fail. OpenSSL's EVP functions allocate for
 * each digest, even with a context that is kept. Its plain MD5 functions, which are deprecated, do not.
 */
#define OPENSSL_SUPPRESS_DEPRECATED
#include <assert.h>
#include <openssl/md5.h>
#include <string.h>

#include "base/key_name.h"
#include "cluster/md5_lanes.h"
#include "cluster/ring_impl.h"
#include "cluster/slot.h"

static_assert(MD5_DIGEST_LENGTH == RING_DIGEST_POINTS * sizeof(uint32_t), "four numbers");

#define FNV_64_OFFSET UINT32_C(0x84222325) /* low half of the 64-bit offset basis */
#define FNV_64_PRIME  UINT32_C(0x000001b3) /* low half of the 64-bit prime */

static uint32_t
little_endian(const unsigned char *p)
{
	return p[0] | (uint32_t)p[1] << 8 | (uint32_t)p[2] << 16 | (uint32_t)p[3] << 24;
}

void
ring_hash_md5(struct slice text, uint32_t words[RING_DIGEST_POINTS])
{
	unsigned char digest[MD5_DIGEST_LENGTH];
	MD5_CTX state;

	(void)MD5_Init(&state);
	(void)MD5_Update(&state, text.ptr, text.len);
	(void)MD5_Final(digest, &state);
	for (unsigned i = 0; i < RING_DIGEST_POINTS; i++)
		words[i] = little_endian(digest + i * sizeof(uint32_t));
}

static uint32_t
signed_byte(char c)
{
	return (uint32_t)(int32_t)(signed char)c;
}

uint32_t
ring_hash_one_at_a_time(struct slice text)
{
	uint32_t h = 0;

	for (size_t i = 0; i < text.len; i++) {
		h += signed_byte(text.ptr[i]);
		h += h << 10;
		h ^= h >> 6;
	}
	h += h << 3;
	h ^= h >> 11;
	h += h << 15;
	return h;
}

uint32_t
ring_hash_fnv1a_64(struct slice text)
{
	uint32_t h = FNV_64_OFFSET;

	for (size_t i = 0; i < text.len; i++) {
		h ^= signed_byte(text.ptr[i]);
		h *= FNV_64_PRIME;
	}
	return h;
}

uint32_t
ring_hash(enum ring_hash hash, struct slice text)
{
	uint32_t words[RING_DIGEST_POINTS];

	switch (hash) {
	case RING_HASH_ONE_AT_A_TIME:
		return ring_hash_one_at_a_time(text);
	case RING_HASH_FNV1A_64:
		return ring_hash_fnv1a_64(text);
	default:
		ring_hash_md5(text, words);
		return words[0];
	}
}

struct slice
ring_hash_tag(struct slice key)
{
	const char *open = key.len > 0 ? memchr(key.ptr, '{', key.len) : NULL, *close;

	if (open == NULL)
		return SLICE_LITERAL("");
	close = memchr(open, '}', (size_t)(key.ptr + key.len - open));
	return close != NULL ? slice_of(open + 1, (size_t)(close - open - 1)) : SLICE_LITERAL("");
}

/* KIND is a byte, which leaves out RING_GROUPED at no cost. */
static enum ring_hash
hash_of(uint8_t kind)
{
	if (kind == RING_KETAMA100)
		return RING_HASH_ONE_AT_A_TIME;
	return kind == RING_TWEMPROXY ? RING_HASH_FNV1A_64 : RING_HASH_MD5;
}

/* Whether NAME, which has FORM, is in a grouped database. A name without a form is in database 0. */
static inline bool
is_in_group(enum ring_kind kind, struct slice name, unsigned form)
{
	return form != 0 ? ring_kind_groups(kind, key_name_db(name)) : kind & RING_GROUPED;
}

/* The point of NAME in a database that honours hash tags. */
static uint32_t
tagged_point(enum ring_kind kind, struct slice name)
{
	const enum ring_hash hash = hash_of((uint8_t)ring_kind_base(kind));
	const unsigned form = key_name_form(name);
	struct slice tag;

	if (ring_kind_is_single(kind))
		return RING_SINGLE_POINT;
	if (is_in_group(kind, name, form))
		return ring_group_point(key_name_db(name));
	if (form == KEY_FORM_LONG_TAGGED)
		return little_endian((const unsigned char *)name.ptr +
		    key_db_shift(key_name_db(name)) + KEY_AT_POINTS + hash * sizeof(uint32_t));
	tag = form == KEY_FORM_LONG ? SLICE_LITERAL("") : ring_hash_tag(name);
	return ring_hash(hash, tag.len > 0 ? tag : name);
}

/* The point of NAME on RING_SLOTS. The name of a long key has no CRC, so it shows the slot only if
 * its head has the whole tag. */
static __attribute__((noinline)) uint32_t
slotted_point(enum ring_kind kind, struct slice name)
{
	struct key_parts key;

	if (likely(!key_name_is_encoded(name) && !(kind & RING_GROUPED)))
		return slot_point_of_key(name);
	key = key_name_parse(name);
	if (ring_kind_groups(kind, key.db) ||
	    (key_name_form(name) != KEY_FORM_SHORT && ring_hash_tag(key.head).len == 0))
		return tagged_point(kind, name);
	return slot_point_of_key(key.head);
}

uint32_t
ring_hash_key(enum ring_kind kind, struct slice key)
{
	if (unlikely(kind & RING_HASH_TAGS))
		return ring_kind_base(kind) == RING_SLOTS ? slotted_point(kind, key)
							  : tagged_point(kind, key);
	if (key_name_db(key) != 0)
		return tagged_point(kind, key);
	return ring_hash(hash_of((uint8_t)kind), key);
}

/* Whether the point of KEY is the hash of its whole name. */
static inline bool
is_untagged(enum ring_kind kind, struct slice key)
{
	return likely(!(kind & RING_HASH_TAGS) && !key_has_magic(key)) ||
	    !ring_key_is_tagged(kind, key);
}

void
ring_hash_keys(enum ring_kind kind, const struct slice *keys, unsigned n, uint32_t *points)
{
	const enum ring_kind base = ring_kind_base(kind);
	const bool uses_md5 =
	    likely(base == RING_NATIVE) || base == RING_LIBMEMCACHED || base == RING_SPYMEMCACHED;
	unsigned hashed = 0;

	while (uses_md5 && n - hashed > 1) {
		const unsigned lanes = n - hashed < MD5_LANES ? n - hashed : MD5_LANES;

		md5_lanes(keys + hashed, lanes, points + hashed);
		hashed += lanes;
	}
	for (unsigned i = 0; i < n; i++)
		if (i >= hashed || !is_untagged(kind, keys[i]))
			points[i] = ring_hash_key(kind, keys[i]);
}

bool
ring_key_is_tagged(enum ring_kind kind, struct slice key)
{
	const unsigned form = key_name_form(key);

	if (!(kind & RING_HASH_TAGS) && key_name_db(key) == 0)
		return false;
	return ring_kind_is_single(kind) || form == KEY_FORM_LONG_TAGGED ||
	    is_in_group(kind, key, form) || (form != KEY_FORM_LONG && ring_hash_tag(key).len > 0);
}

/* Whether KEY is tagged exactly if its name has a hash tag. */
static bool
shows_its_tag(enum ring_kind kind, struct slice key)
{
	const unsigned db = key_name_db(key);

	if ((db == 0 && !(kind & RING_HASH_TAGS)) || ring_kind_groups(kind, db))
		return false;
	return key.len < KEY_NAME_MAX || key_name_form(key) <= KEY_FORM_SHORT;
}

bool
ring_keys_are_grouped(enum ring_kind kind, struct slice a, struct slice b)
{
	if (ring_kind_is_single(kind) || slice_equal(a, b))
		return true;
	if (shows_its_tag(kind, a) && shows_its_tag(kind, b)) {
		const struct slice tag = ring_hash_tag(a);

		return tag.len > 0 && slice_equal(tag, ring_hash_tag(b));
	}
	if (key_name_is_placed(a) || key_name_is_placed(b))
		return ring_hash_key(kind, a) == ring_hash_key(kind, b);
	return ring_key_is_tagged(kind, a) && ring_key_is_tagged(kind, b) &&
	    ring_hash_key(kind, a) == ring_hash_key(kind, b);
}
