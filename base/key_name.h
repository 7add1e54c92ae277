/* base/key_name.h: the names under which keys are stored. doc/dev/formats.md is the specification.
 *
 * A Redis client has many databases and keys of up to 64 KiB. The store, the ring and all files know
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
 *
 * Databases come in banks of 16. Those after bank 0 are *high*, and unknown to release 0.4.0. Their
 * names have two more bytes, and so two fewer of a short key or of the SHA-256:
 *
 *	 0     3    4           5    6
 *	 +-----+----+-----------+----+----------+
 *	 |magic|0x80|0x80 + bank|form| as above |
 *	 +-----+----+-----------+----+----------+
 *
 * No other key has such a name: in database 0, a short form is empty or goes on with the magic.
 */
#ifndef BASE_KEY_NAME_H
#define BASE_KEY_NAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "base/slice.h"

#define KEY_DATABASES     1024u
#define KEY_LOW_DATABASES 16u
#define KEY_BYTES_MAX     65536u
#define KEY_NAME_MAX      250u
#define KEY_HEAD_MAX      200u /* the bytes of a long key that its name has */

/* No text protocol can send the line feed, and UTF-8 has neither of the other two bytes. */
#define KEY_MAGIC "\xf5\n\xc1"

/* Begins the names of the server's own items, which Redis clients do not see among the keys. */
#define KEY_HIDDEN KEY_MAGIC "\xb0hidden:"

/* Begins a hidden name that has a chosen point on the ring (key_encode_placed). It has the form of a
 * long key with a hash tag in the last database, so that release 0.5.0 gives it the same point. */
#define KEY_PLACED KEY_MAGIC "\x80\xbf\xaf\xb0hidden:"

enum {
	KEY_AT_FORM = sizeof(KEY_MAGIC) - 1,
	KEY_AT_HEAD,
	KEY_AT_TAIL_LEN = KEY_AT_HEAD + KEY_HEAD_MAX,
	KEY_AT_POINTS = KEY_AT_TAIL_LEN + 2,
	KEY_AT_DIGEST = KEY_AT_POINTS + 12,
	KEY_AT_BANK = KEY_AT_FORM + 1,
	KEY_HIGH_SHIFT = 2, /* by which the fields from FORM on lie later in a high database */
};

enum {
	KEY_FORM_DATABASE = 0x0f,
	KEY_FORM_SHORT = 0x80,
	KEY_FORM_LONG = 0x90,
	KEY_FORM_LONG_TAGGED = 0xa0,
	KEY_BANK_0 = 0x80, /* so that no bank looks like the brace of a hash tag */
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
key_name_is_placed(struct slice name)
{
	return unlikely(name.len == KEY_NAME_MAX) && slice_has_prefix(name, KEY_PLACED);
}

static inline bool
key_name_is_hidden(struct slice name)
{
	return key_has_magic(name) &&
	    (slice_has_prefix(name, KEY_HIDDEN) || key_name_is_placed(name));
}

static inline bool
key_db_is_high(unsigned db)
{
	return unlikely(db >= KEY_LOW_DATABASES);
}

/* The number of databases that a server has with --databases=WANTED. */
static inline unsigned
key_db_count(uint64_t wanted)
{
	if (wanted < KEY_LOW_DATABASES)
		return KEY_LOW_DATABASES;
	return wanted < KEY_DATABASES ? (unsigned)wanted : KEY_DATABASES;
}

static inline size_t
key_db_shift(unsigned db)
{
	return key_db_is_high(db) ? KEY_HIGH_SHIFT : 0;
}

/* Whether NAME has a form at the offset AT, and a length that suits it. */
static inline bool
key_name_has_form(struct slice name, size_t at)
{
	const unsigned form =
	    name.len > at ? (unsigned char)name.ptr[at] & ~(unsigned)KEY_FORM_DATABASE : 0;

	return form == KEY_FORM_SHORT ||
	    ((form == KEY_FORM_LONG || form == KEY_FORM_LONG_TAGGED) && name.len == KEY_NAME_MAX);
}

static inline bool
key_name_is_encoded(struct slice name)
{
	return key_has_magic(name) && key_name_has_form(name, KEY_AT_FORM);
}

/* NAME begins like a short form of database 0. Returns its high database, or else 0. */
static inline unsigned
key_name_high_db(struct slice name)
{
	const unsigned char *bytes = (const unsigned char *)name.ptr;
	unsigned bank;

	if (!key_name_has_form(name, KEY_AT_FORM + KEY_HIGH_SHIFT))
		return 0;
	bank = bytes[KEY_AT_BANK] - (unsigned)KEY_BANK_0;
	if (bank == 0 || bank >= KEY_DATABASES / KEY_LOW_DATABASES)
		return 0;
	return bank * KEY_LOW_DATABASES + (bytes[KEY_AT_FORM + KEY_HIGH_SHIFT] & KEY_FORM_DATABASE);
}

/* Whether KEY of database DB is its own name. */
static inline bool
key_is_plain(unsigned db, struct slice key)
{
	return likely(db == 0 && key.len - 1 < KEY_NAME_MAX) &&
	    (!key_name_is_encoded(key) || key_name_is_placed(key));
}

/* The longest key that has the short form in database DB. */
static inline size_t
key_short_max(unsigned db)
{
	return KEY_NAME_MAX - KEY_AT_HEAD - key_db_shift(db);
}

/* Returns the bytes of KEY that its name has no room for. */
static inline struct slice
key_tail(unsigned db, struct slice key)
{
	if (likely(key.len <= key_short_max(KEY_DATABASES - 1)) || key.len <= key_short_max(db) ||
	    key_is_plain(db, key))
		return SLICE_LITERAL("");
	return slice_of(key.ptr + KEY_HEAD_MAX, key.len - KEY_HEAD_MAX);
}

static inline unsigned
key_name_db(struct slice name)
{
	if (!key_name_is_encoded(name))
		return 0;
	if (unlikely((unsigned char)name.ptr[KEY_AT_FORM] == KEY_FORM_SHORT))
		return key_name_high_db(name);
	return (unsigned)name.ptr[KEY_AT_FORM] & KEY_FORM_DATABASE;
}

/* Returns the KEY_FORM_ of NAME without the database, or 0 if NAME is not encoded. */
static inline unsigned
key_name_form(struct slice name)
{
	if (!key_name_is_encoded(name))
		return 0;
	return (unsigned char)name.ptr[KEY_AT_FORM + key_db_shift(key_name_db(name))] &
	    ~(unsigned)KEY_FORM_DATABASE;
}

/* Accepts any name. HEAD and TAIL_LEN add up to at most KEY_BYTES_MAX. */
static inline struct key_parts
key_name_parse(struct slice name)
{
	const unsigned char *bytes = (const unsigned char *)name.ptr;
	struct key_parts parts = {0, name, 0};

	if (likely(!key_name_is_encoded(name)))
		return parts;
	parts.db = key_name_db(name);
	bytes += key_db_shift(parts.db);
	slice_advance(&parts.head, KEY_AT_HEAD + key_db_shift(parts.db));
	if (bytes[KEY_AT_FORM] >= KEY_FORM_LONG) {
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
