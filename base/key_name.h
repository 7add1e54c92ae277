/* base/key_name.h: the names under which keys are stored. doc/dev/formats.md is the specification.
 *
 * A Redis client has 16 databases and keys of up to 64 KiB. The store, the ring and all files know
 * only names of 1 to 250 bytes. Most keys of database 0 are their own name; memcached clients always
 * use names. Any other key is encoded (cluster/key_encode.h):
 *
 *	 0     3    4
 *	 +-----+----+--------------------+
 *	 |magic|form| key, 0 to 246 bytes|
 *	 +-----+----+--------------------+
 *
 *	 0     3    4      204      206      218       250
 *	 +-----+----+------+--------+--------+---------+
 *	 |magic|form| head |tail_len| points | SHA-256 |    a long key
 *	 +-----+----+------+--------+--------+---------+
 *
 * FORM has the database and the KEY_FORM_ bits. The rest of a long key, its tail, is stored in
 * front of the value. POINTS are those of its hash tag, which may lie in the tail.
 */
#ifndef BASE_KEY_NAME_H
#define BASE_KEY_NAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "base/slice.h"

#define KEY_DATABASES 16u
#define KEY_BYTES_MAX 65536u
#define KEY_NAME_MAX  250u
#define KEY_HEAD_MAX  200u /* the bytes of a long key that its name has */

/* No text protocol can send the line feed, and UTF-8 has neither of the other two bytes. */
#define KEY_MAGIC "\xf5\n\xc1"

/* Begins the names of the server's own items, which Redis clients do not see among the keys. */
#define KEY_HIDDEN KEY_MAGIC "\xb0hidden:"

enum {
	KEY_AT_FORM = sizeof(KEY_MAGIC) - 1,
	KEY_AT_HEAD,
	KEY_AT_TAIL_LEN = KEY_AT_HEAD + KEY_HEAD_MAX,
	KEY_AT_POINTS = KEY_AT_TAIL_LEN + 2,
	KEY_AT_DIGEST = KEY_AT_POINTS + 12,
};

enum {
	KEY_FORM_DATABASE = 0x0f,
	KEY_FORM_SHORT = 0x80,
	KEY_FORM_LONG = 0x90,
	KEY_FORM_LONG_TAGGED = 0xa0,
};

/* What a name shows of its key, which is HEAD and TAIL_LEN more bytes. */
struct key_parts {
	unsigned db;
	struct slice head; /* points into the name */
	size_t tail_len;
};

static inline bool
key_has_magic(struct slice key)
{
	return unlikely(key.len >= KEY_AT_FORM && key.ptr[0] == KEY_MAGIC[0]) &&
	    key.ptr[1] == KEY_MAGIC[1] && key.ptr[2] == KEY_MAGIC[2];
}

static inline bool
key_name_is_hidden(struct slice name)
{
	return key_has_magic(name) && slice_has_prefix(name, KEY_HIDDEN);
}

/* Returns the KEY_FORM_ of NAME without the database, or 0 if NAME is not encoded. */
static inline unsigned
key_name_form(struct slice name)
{
	unsigned form;

	if (!key_has_magic(name) || name.len < KEY_AT_HEAD)
		return 0;
	form = (unsigned char)name.ptr[KEY_AT_FORM] & ~(unsigned)KEY_FORM_DATABASE;
	if (form == KEY_FORM_LONG || form == KEY_FORM_LONG_TAGGED)
		return name.len == KEY_NAME_MAX ? form : 0;
	return form == KEY_FORM_SHORT ? form : 0;
}

/* Whether KEY of database DB is its own name. */
static inline bool
key_is_plain(unsigned db, struct slice key)
{
	return likely(db == 0 && key.len - 1 < KEY_NAME_MAX) && key_name_form(key) == 0;
}

/* Returns the bytes of KEY that its name has no room for. */
static inline struct slice
key_tail(unsigned db, struct slice key)
{
	if (likely(key.len <= KEY_NAME_MAX - KEY_AT_HEAD) || key_is_plain(db, key))
		return SLICE_LITERAL("");
	return slice_of(key.ptr + KEY_HEAD_MAX, key.len - KEY_HEAD_MAX);
}

static inline unsigned
key_name_db(struct slice name)
{
	return key_name_form(name) == 0 ? 0 : (unsigned)name.ptr[KEY_AT_FORM] & KEY_FORM_DATABASE;
}

/* Accepts any name. HEAD and TAIL_LEN add up to at most KEY_BYTES_MAX. */
static inline struct key_parts
key_name_parse(struct slice name)
{
	const unsigned char *bytes = (const unsigned char *)name.ptr;
	const unsigned form = key_name_form(name);
	struct key_parts parts = {key_name_db(name), name, 0};

	if (likely(form == 0))
		return parts;
	slice_advance(&parts.head, KEY_AT_HEAD);
	if (form != KEY_FORM_SHORT) {
		parts.head.len = KEY_HEAD_MAX;
		parts.tail_len = bytes[KEY_AT_TAIL_LEN] | (size_t)bytes[KEY_AT_TAIL_LEN + 1] << 8;
		if (parts.tail_len > KEY_BYTES_MAX - KEY_HEAD_MAX)
			parts.tail_len = KEY_BYTES_MAX - KEY_HEAD_MAX;
	}
	return parts;
}

/* The TAIL_LEN of key_name_parse. */
static inline size_t
key_name_tail_len(struct slice name)
{
	return likely(name.len != KEY_NAME_MAX) ? 0 : key_name_parse(name).tail_len;
}

#endif
