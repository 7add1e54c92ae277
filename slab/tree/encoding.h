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

/* ---------------------------------------------------------------- comparing keys */

/* The first 8 bytes of a key as a number with the same order, padded with zeros. */
static ALWAYS_INLINE uint64_t
key_word(const char *key, size_t len)
{
	uint64_t word = 0;

	if (likely(len >= sizeof(word))) {
		memcpy(&word, key, sizeof(word));
		return be64toh(word);
	}
	for (size_t i = 0; i < len; i++)
		word |= (uint64_t)(unsigned char)key[i] << (56 - 8 * i);
	return word;
}

/* A key that is looked for: PREFIX followed by REST. */
struct sought {
	struct slice prefix, rest;
	uint64_t word;
};

static inline struct sought
sought_of(struct slice prefix, struct slice rest)
{
	struct sought s = {prefix, rest, key_word(prefix.ptr, prefix.len)};

	if (prefix.len < sizeof(s.word))
		s.word |= key_word(rest.ptr, rest.len) >> (8 * prefix.len);
	return s;
}

/* Like memcmp: above 0 if KEY comes after S. */
static inline int
key_compare(struct slice key, const struct sought *s)
{
	size_t n = key.len < s->prefix.len ? key.len : s->prefix.len;
	int order = n > 0 ? memcmp(key.ptr, s->prefix.ptr, n) : 0;

	if (order != 0 || n < s->prefix.len)
		return order != 0 ? order : -1;
	slice_advance(&key, n);
	n = key.len < s->rest.len ? key.len : s->rest.len;
	order = n > 0 ? memcmp(key.ptr, s->rest.ptr, n) : 0;
	return order != 0 ? order : (key.len > s->rest.len) - (key.len < s->rest.len);
}

#endif
