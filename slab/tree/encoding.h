/* slab/tree/encoding.h: entries and edits as bytes. Peers and files rely on this encoding.
 *
 * A *number* has 7 bits in each byte, the lowest first; the top bit says that a byte follows.
 *
 *	entry   number: 2 * key length, plus 1 if the value is not empty
 *	        number: value length, only in that case
 *	        the key, then the value
 *
 *	edit    EDIT_INSERT, number: rank, entry
 *	        EDIT_REMOVE, number: rank, number: how many entries
 *	        EDIT_VALUE,  number: rank, number: length, the new value
 *	        EDIT_TREE,   number: 0. The structure becomes a tree, with the same entries.
 */
#ifndef SLAB_TREE_ENCODING_H
#define SLAB_TREE_ENCODING_H

#include <endian.h>
#include <stdint.h>
#include <string.h>

#include "base/assert.h"
#include "base/slice.h"

#define VARINT_MAX     5u /* bytes */
#define ENTRY_HEAD_MAX (VARINT_MAX + VARINT_MAX)

enum edit_kind { EDIT_INSERT = 1, EDIT_REMOVE, EDIT_VALUE, EDIT_TREE };

static inline char *
varint_put(char *to, uint32_t n)
{
	for (; unlikely(n >= 0x80); n >>= 7)
		*to++ = (char)(n | 0x80);
	*to++ = (char)n;
	return to;
}

/* For bytes that this process has written or checked. */
static ALWAYS_INLINE const char *
varint_get(const char *from, uint32_t *n)
{
	uint32_t byte = (unsigned char)*from++;

	*n = byte & 0x7f;
	for (unsigned shift = 7; unlikely(byte >= 0x80); shift += 7) {
		byte = (unsigned char)*from++;
		*n |= (byte & 0x7f) << (shift % 32);
	}
	return from;
}

/* An entry's *body* is its key followed by its value. */
struct entry {
	const char *body;
	uint32_t key_len, value_len;
};

static inline char *
entry_put_head(char *to, uint32_t key_len, uint32_t value_len)
{
	to = varint_put(to, 2 * key_len + (value_len > 0));
	return value_len > 0 ? varint_put(to, value_len) : to;
}

static ALWAYS_INLINE struct entry
entry_at(const char *from)
{
	struct entry e = {0};

	e.body = varint_get(from, &e.key_len);
	if (e.key_len & 1)
		e.body = varint_get(e.body, &e.value_len);
	e.key_len /= 2;
	return e;
}

static inline uint32_t
entry_len(struct entry e)
{
	return e.key_len + e.value_len;
}

/* The size of the first of ENTRIES, which may be malformed, if each number of its head has one byte.
 * Otherwise 0. */
static inline uint32_t
entry_short_size(struct slice entries)
{
	const unsigned char *head = (const unsigned char *)entries.ptr;
	uint32_t size;

	if (entries.len == 0 || head[0] >= 0x80)
		return 0;
	size = 1 + head[0] / 2u;
	if (head[0] & 1) {
		if (entries.len < 2 || head[1] == 0 || head[1] >= 0x80)
			return 0;
		size += 1u + head[1];
	}
	return size <= entries.len ? size : 0;
}

/* The size of the entry at FROM with its head, if that is at most SHORT_CELL_MAX. Otherwise the result
 * is merely larger. */
#define SHORT_CELL_MAX 64u

static ALWAYS_INLINE uint32_t
short_cell_size(const char *from)
{
	const uint32_t head = (unsigned char)from[0];

	return 1 + head / 2 + (head & 1 ? 1u + (unsigned char)from[1] : 0);
}

/* ---------------------------------------------------------------- comparing keys */

/* The first 8 bytes of a key as a number with the same order, padded with zeros. */
static ALWAYS_INLINE uint64_t
key_word(const char *key, size_t len)
{
	const unsigned char *bytes = (const unsigned char *)key;
	uint32_t front, back;
	uint64_t word;

	if (likely(len >= sizeof(word))) {
		memcpy(&word, key, sizeof(word));
		return be64toh(word);
	}
	/* The parts of a shorter key may overlap. */
	if (len >= sizeof(front)) {
		memcpy(&front, key, sizeof(front));
		memcpy(&back, key + len - sizeof(back), sizeof(back));
		return (uint64_t)be32toh(front) << 32 | (uint64_t)be32toh(back) << (64 - 8 * len);
	}
	if (len == 0)
		return 0;
	return (uint64_t)bytes[0] << 56 | (uint64_t)bytes[len / 2] << (56 - 8 * (len / 2)) |
	    (uint64_t)bytes[len - 1] << (64 - 8 * len);
}

/* A key that is looked for: PREFIX followed by REST. */
struct sought {
	struct slice prefix, rest;
	uint64_t word;
};

static ALWAYS_INLINE struct sought
sought_of(struct slice prefix, struct slice rest)
{
	struct sought s = {prefix, rest, key_word(prefix.ptr, prefix.len)};

	if (prefix.len < sizeof(s.word))
		s.word |= key_word(rest.ptr, rest.len) >> (8 * prefix.len);
	return s;
}

/* key_compare for a KEY that has the word of S. */
static inline int
key_compare_rest(struct slice key, const struct sought *s)
{
	const size_t len = s->prefix.len + s->rest.len, common = key.len < len ? key.len : len;
	size_t at = sizeof(s->word);

	for (; at < common && at < s->prefix.len; at++)
		if (key.ptr[at] != s->prefix.ptr[at])
			return (unsigned char)key.ptr[at] - (unsigned char)s->prefix.ptr[at];
	if (at + sizeof(s->word) < common) {
		const int order =
		    memcmp(key.ptr + at, s->rest.ptr + (at - s->prefix.len), common - at);

		if (order != 0)
			return order;
		at = common;
	}
	for (; at < common; at++)
		if (key.ptr[at] != s->rest.ptr[at - s->prefix.len])
			return (unsigned char)key.ptr[at] -
			    (unsigned char)s->rest.ptr[at - s->prefix.len];
	return (key.len > len) - (key.len < len);
}

/* Like memcmp: above 0 if KEY comes after S. */
static ALWAYS_INLINE int
key_compare(struct slice key, const struct sought *s)
{
	const uint64_t word = key_word(key.ptr, key.len);

	if (word != s->word)
		return word < s->word ? -1 : 1;
	return key_compare_rest(key, s);
}

#endif
