/* proto/resp/plain.h: the most frequent Redis requests, recognised without the parser.
 *
 *	GET key      SET key value      SET key value EX|PX n      SETEX|PSETEX key n value
 *
 * They are arrays, and their words may have any case. Each function takes one request off P and
 * returns its end. NULL: the bytes before END are something else, or not whole, and the parser must
 * look at them. The parser accepts the same requests with the same arguments.
 *
 * This is the fast path: its instructions are counted (bench/instructions), and it has no asserts.
 */
#ifndef PROTO_RESP_PLAIN_H
#define PROTO_RESP_PLAIN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/assert.h"
#include "base/slice.h"

/* The shortest plain request is a GET of the empty key. */
#define RESP_PLAIN_MIN 19

struct resp_plain_set {
	struct slice key, value;
	uint64_t ttl_ms; /* 0: no expiry */
};

/* Whether the 8 bytes at P are TEXT. CASES has a space where TEXT has a letter, and else 0. */
static ALWAYS_INLINE bool
resp_plain_is(const char *p, const char text[8], const char cases[8])
{
	uint64_t got, wanted, mask;

	memcpy(&got, p, 8);
	memcpy(&wanted, text, 8);
	memcpy(&mask, cases, 8);
	return (got | mask) == wanted;
}

static ALWAYS_INLINE bool
resp_plain_ends_line(const char *p)
{
	return memcmp(p, "\r\n", 2) == 0;
}

/* Takes a bulk string of up to 99,999 bytes. */
static ALWAYS_INLINE const char *
resp_plain_bulk(const char *p, const char *end, struct slice *bulk)
{
	size_t len, digit;

	if (unlikely(end - p < 7 || p[0] != '$' || (len = (unsigned char)p[1] - (size_t)'0') > 9))
		return NULL;
	p += 2;
#pragma GCC unroll 4
	for (int i = 0; i < 4; i++, p++) {
		if ((digit = (unsigned char)*p - (size_t)'0') > 9)
			break;
		if (unlikely(len == 0))
			return NULL;
		len = len * 10 + digit;
	}
	if (unlikely((size_t)(end - p) < len + 4 || !resp_plain_ends_line(p) ||
		!resp_plain_ends_line(p + 2 + len)))
		return NULL;
	*bulk = slice_of(p + 2, len);
	return p + len + 4;
}

/* Takes a positive number of up to 12 digits, and multiplies it by UNIT. */
static ALWAYS_INLINE const char *
resp_plain_ttl(const char *p, const char *end, uint64_t unit, uint64_t *ttl_ms)
{
	struct slice text;
	uint64_t n = 0;

	p = resp_plain_bulk(p, end, &text);
	if (unlikely(p == NULL || text.len - 1 >= 12 || text.ptr[0] == '0'))
		return NULL;
	for (size_t i = 0; i < text.len; i++) {
		const unsigned digit = (unsigned char)text.ptr[i] - (unsigned)'0';

		if (unlikely(digit > 9))
			return NULL;
		n = n * 10 + digit;
	}
	*ttl_ms = n * unit;
	return p;
}

static ALWAYS_INLINE const char *
resp_plain_get(const char *p, const char *end, struct slice *key)
{
	if (unlikely(end - p < RESP_PLAIN_MIN) || memcmp(p, "*2\r\n$3\r\n", 8) != 0 ||
	    !resp_plain_is(p + 5, "3\r\nget\r\n", "\0\0\0   \0\0"))
		return NULL;
	return resp_plain_bulk(p + 13, end, key);
}

/* Takes the beginning of an MGET with 1 to 998 keys, and sets *KEYS to their number. */
static inline const char *
resp_plain_mget(const char *p, const char *end, unsigned *keys)
{
	unsigned words = 0, digit;

	if (end - p < RESP_PLAIN_MIN || *p++ != '*' || *p == '0')
		return NULL;
	for (int i = 0; i < 3 && (digit = (unsigned char)*p - (unsigned)'0') <= 9; i++, p++)
		words = words * 10 + digit;
	if (!resp_plain_is(p + 4, "\r\nmget\r\n", "\0\0    \0\0") || memcmp(p, "\r\n$4", 4) != 0 ||
	    words < 2)
		return NULL;
	*keys = words - 1;
	return p + 12;
}

/* P is behind the name of SETEX or PSETEX. */
static inline const char *
resp_plain_setex(const char *p, const char *end, uint64_t unit, struct resp_plain_set *set)
{
	if ((p = resp_plain_bulk(p, end, &set->key)) == NULL ||
	    (p = resp_plain_ttl(p, end, unit, &set->ttl_ms)) == NULL)
		return NULL;
	return resp_plain_bulk(p, end, &set->value);
}

static ALWAYS_INLINE const char *
resp_plain_set(const char *p, const char *end, struct resp_plain_set *set)
{
	bool expires;

	if (unlikely(end - p < RESP_PLAIN_MIN))
		return NULL;
	expires = memcmp(p, "*5\r\n$3\r\n", 8) == 0;
	if (!expires && memcmp(p, "*3\r\n$3\r\n", 8) != 0) {
		if (memcmp(p, "*4\r\n$5\r\n", 8) == 0 &&
		    resp_plain_is(p + 7, "\nsetex\r\n", "\0     \0\0"))
			return resp_plain_setex(p + 15, end, 1000, set);
		if (memcmp(p, "*4\r\n$6\r\n", 8) == 0 &&
		    resp_plain_is(p + 8, "psetex\r\n", "      \0\0"))
			return resp_plain_setex(p + 16, end, 1, set);
		return NULL;
	}
	if (!resp_plain_is(p + 5, "3\r\nset\r\n", "\0\0\0   \0\0") ||
	    (p = resp_plain_bulk(p + 13, end, &set->key)) == NULL ||
	    (p = resp_plain_bulk(p, end, &set->value)) == NULL)
		return NULL;
	set->ttl_ms = 0;
	if (!expires)
		return p;
	if (end - p >= 8 && resp_plain_is(p, "$2\r\nex\r\n", "\0\0\0\0  \0\0"))
		return resp_plain_ttl(p + 8, end, 1000, &set->ttl_ms);
	if (end - p >= 8 && resp_plain_is(p, "$2\r\npx\r\n", "\0\0\0\0  \0\0"))
		return resp_plain_ttl(p + 8, end, 1, &set->ttl_ms);
	return NULL;
}

#endif
