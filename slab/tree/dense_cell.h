/* slab/tree/dense_cell.h: one entry of a dense structure, without the bytes that can be computed.
 *
 *	head: 8 * bytes of the key + CELL_ bits     the key
 *	head: 4 * bytes of the value + value_kind   the value; both only with CELL_HAS_VALUE
 *
 * A *head* is one byte. If the length does not fit, its bits are all set, and it follows as a number.
 *
 * The encoder knows the layouts of the types only as patterns that are worth trying. It checks each
 * of them, so any entry comes back byte for byte. Only memory files have these cells.
 */
#ifndef SLAB_TREE_DENSE_CELL_H
#define SLAB_TREE_DENSE_CELL_H

#include <stdbool.h>

#include "base/number.h"
#include "slab/structure.h"
#include "slab/tree/encoding.h"

#define CELL_HAS_VALUE   1u
#define CELL_INTEGER     2u /* the key is a decimal number, stored as an integer */
#define CELL_HASHED      4u /* the key lacks its first HASH_PREFIX bytes: see structure_hash */
#define CELL_KEY_SHIFT   3u
#define CELL_VALUE_SHIFT 2u

#define HASH_PREFIX  STRUCTURE_HASH_PREFIX
#define SHORT_MAX    256u /* bytes of the longest key or value that is tried */
#define DIGITS_MAX   (1 + NUMBER_U64_MAX_LEN)
#define INTEGER_SIZE 8u /* an integer has up to so many bytes: two's complement, little endian */

enum value_kind {
	VALUE_TEXT,
	VALUE_INTEGER,
	VALUE_SCORE, /* an integer, for a double in big endian without its trailing zero bytes */
	VALUE_WORDS, /* a stream's message without its field names: each value like a cell's */
};

/* The field names that the messages of a stream share, each behind its length byte. */
struct field_names {
	uint16_t len;
	char bytes[SHORT_MAX];
};

struct dense_cell {
	const char *key, *value;
	uint32_t key_head, value_head; /* VALUE_HEAD is 0 without a value */
};

static inline struct slice
cell_key_bytes(struct dense_cell c)
{
	return slice_of(c.key, c.key_head >> CELL_KEY_SHIFT);
}

static inline struct slice
cell_value_bytes(struct dense_cell c)
{
	return slice_of(c.value, c.value_head >> CELL_VALUE_SHIFT);
}

static inline char *
head_put(char *to, uint32_t head, unsigned shift)
{
	const uint32_t escape = 0x100 - (1u << shift);

	*to++ = (char)(head < escape ? head : head | escape);
	return head < escape ? to : varint_put(to, head >> shift);
}

static ALWAYS_INLINE const char *
head_get(const char *from, uint32_t *head, unsigned shift)
{
	const uint32_t escape = 0x100 - (1u << shift);
	uint32_t len;

	if (likely((*head = (unsigned char)*from++) < escape))
		return from;
	from = varint_get(from, &len);
	*head = len << shift | (*head - escape);
	return from;
}

static ALWAYS_INLINE struct dense_cell
cell_at(const char *from)
{
	struct dense_cell c = {0};

	c.key = head_get(from, &c.key_head, CELL_KEY_SHIFT);
	c.value = c.key + cell_key_bytes(c).len;
	if (c.key_head & CELL_HAS_VALUE)
		c.value = head_get(c.value, &c.value_head, CELL_VALUE_SHIFT);
	return c;
}

static inline const char *
cell_end(struct dense_cell c)
{
	return c.value + cell_value_bytes(c).len;
}

/* ---------------------------------------------------------------- integers */

/* Accepts only what would be printed again: not "007", "-0" or "+1". */
static inline bool
integer_parse(struct slice text, int64_t *n)
{
	const size_t sign = text.len > 1 && text.ptr[0] == '-';

	if (text.len - 1 >= NUMBER_U64_MAX_LEN || (unsigned)(text.ptr[sign] - '0') > 9)
		return false;
	return (text.ptr[sign] != '0' || text.len == 1) && number_parse_i64(text, n);
}

/* The bytes that N needs. */
static inline uint32_t
integer_size(int64_t n)
{
	return (uint32_t)(63 - __builtin_clrsbll(n)) / 8 + 1;
}

/* Writes INTEGER_SIZE bytes, of which the first integer_size count. */
static inline void
integer_store(char *to, int64_t n)
{
	const uint64_t little = htole64((uint64_t)n);

	memcpy(to, &little, sizeof(little));
}

int64_t integer_load(struct slice bytes);
struct slice integer_format(struct slice bytes, char digits[DIGITS_MAX]);

/* ---------------------------------------------------------------- encoding */

/* A key or a value with its head. BYTES points into the original or into ROOM. */
struct coded {
	uint32_t head;
	struct slice bytes;
	char room[SHORT_MAX + INTEGER_SIZE];
};

/* Sets the bytes of C, and returns whether they are an integer. */
static ALWAYS_INLINE bool
code_text(struct coded *c, struct slice text)
{
	int64_t n;

	c->bytes = text;
	if (!integer_parse(text, &n))
		return false;
	integer_store(c->room, n);
	c->bytes = slice_of(c->room, integer_size(n));
	return true;
}

/* For a key, or for its REST if BITS is CELL_HASHED. The head lacks CELL_HAS_VALUE. */
static inline void
code_rest(struct coded *c, struct slice rest, uint32_t bits)
{
	bits |= code_text(c, rest) ? CELL_INTEGER : 0;
	c->head = (uint32_t)c->bytes.len << CELL_KEY_SHIFT | bits;
}

static inline void
code_value(struct coded *c, struct slice value)
{
	const enum value_kind kind = code_text(c, value) ? VALUE_INTEGER : VALUE_TEXT;

	c->head = (uint32_t)c->bytes.len << CELL_VALUE_SHIFT | kind;
}

void code_key(struct coded *c, struct slice key);
void code_score(struct coded *c, struct slice value);

/* The first message that is short enough gives NAMES its field names. */
void code_message(struct coded *c, struct slice value, struct field_names *names);

/* ---------------------------------------------------------------- decoding */

/* A key is PREFIX_LEN bytes of PREFIX, followed by REST, which may point into DIGITS. */
struct split_key {
	struct slice rest;
	uint32_t prefix_len;
	char prefix[1 + sizeof(uint64_t)], digits[DIGITS_MAX];
};

/* The key of C without the prefix of CELL_HASHED. */
struct slice cell_member(struct dense_cell c, char digits[DIGITS_MAX]);
void cell_key(struct dense_cell c, struct split_key *key);

/* Writes the whole key of C, and returns its length. TO has room for DIGITS_MAX after the prefix. */
uint32_t cell_put_key(struct dense_cell c, char *to);

struct slice cell_decode_value(
    struct dense_cell c, const struct field_names *names, char room[SHORT_MAX + DIGITS_MAX]);

/* The value of C, in place or in ROOM. */
static inline struct slice
cell_value(struct dense_cell c, const struct field_names *names, char room[SHORT_MAX + DIGITS_MAX])
{
	if (c.value_head % (1u << CELL_VALUE_SHIFT) == VALUE_TEXT)
		return cell_value_bytes(c);
	return cell_decode_value(c, names, room);
}

/* The bits of the double in the value of a sorted set's entry. */
static inline uint64_t
score_bits(struct slice value)
{
	return key_word(value.ptr, value.len);
}

#endif
