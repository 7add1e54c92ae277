/* slab/tree/dense_cell.c: see dense_cell.h. */
#include "slab/tree/dense_cell.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#define SCORE_MAX 0x1p53 /* up to here, each integer is a double */

#define HASH_SHORT_MAX 16u /* bytes */

/* A short word of a message is the byte WORD_BASE + its length, and then its bytes. */
#define WORD_BASE 8u
#define WORD_MAX  239u

int64_t
integer_load(struct slice bytes)
{
	uint64_t n = (unsigned char)bytes.ptr[bytes.len - 1] >= 0x80 ? UINT64_MAX : 0;

	for (size_t i = bytes.len; i-- > 0;)
		n = n << 8 | (unsigned char)bytes.ptr[i];
	return (int64_t)n;
}

struct slice
integer_format(struct slice bytes, char digits[DIGITS_MAX])
{
	const int64_t n = integer_load(bytes);
	const char *end;

	digits[0] = '-';
	end = number_format_u64(digits + (n < 0), n < 0 ? 0 - (uint64_t)n : (uint64_t)n);
	return slice_of(digits, (size_t)(end - digits));
}

static __attribute__((noinline)) uint32_t
hash_long(struct slice member)
{
	return (uint32_t)XXH3_64bits(member.ptr, member.len);
}

/* The compiler leaves out the code for longer members, and the registers that it would save. */
__attribute__((flatten)) uint32_t
structure_hash(struct slice member)
{
	if (member.len > HASH_SHORT_MAX)
		return hash_long(member);
	return (uint32_t)XXH3_64bits(member.ptr, member.len);
}

/* ---------------------------------------------------------------- encoding */

void
code_key(struct coded *c, struct slice key)
{
	if (key.len >= HASH_PREFIX && key.len <= SHORT_MAX && key.ptr[0] == 0) {
		const struct slice member = slice_of(key.ptr + HASH_PREFIX, key.len - HASH_PREFIX);

		if (key_word(key.ptr + 1, sizeof(uint32_t)) >> 32 == structure_hash(member)) {
			code_rest(c, member, CELL_HASHED);
			return;
		}
	}
	code_rest(c, key, 0);
}

static void
set_kind(struct coded *c, enum value_kind kind)
{
	c->head = (uint32_t)c->bytes.len << CELL_VALUE_SHIFT | kind;
}

void
code_score(struct coded *c, struct slice value)
{
	const uint64_t bits = score_bits(value);
	double score;

	memcpy(&score, &bits, sizeof(score));
	c->bytes = value;
	set_kind(c, VALUE_TEXT);
	if (value.len < 2 || value.len > sizeof(bits) || value.ptr[value.len - 1] == 0 ||
	    !(score >= -SCORE_MAX && score <= SCORE_MAX) || (double)(int64_t)score != score ||
	    integer_size((int64_t)score) >= value.len)
		return;
	integer_store(c->room, (int64_t)score);
	c->bytes = slice_of(c->room, integer_size((int64_t)score));
	set_kind(c, VALUE_SCORE);
}

/* Takes a short word off WORDS, with its length byte. */
static bool
take_word(struct slice *words, struct slice *word)
{
	const size_t len = words->len > 0 ? (unsigned char)words->ptr[0] - WORD_BASE : SIZE_MAX;

	if (len > WORD_MAX || len >= words->len)
		return false;
	*word = slice_of(words->ptr, 1 + len);
	slice_advance(words, word->len);
	return true;
}

/* Only one value can grow by more than the length byte of its name, so C has room. */
void
code_message(struct coded *c, struct slice value, struct field_names *names)
{
	struct slice words = value, name, word;
	char own[SHORT_MAX], *own_end = own, *to = c->room;
	struct coded part;

	c->bytes = value;
	set_kind(c, VALUE_TEXT);
	if (value.len == 0 || value.len > SHORT_MAX)
		return;
	while (words.len > 0) {
		if (!take_word(&words, &name) || !take_word(&words, &word))
			return;
		own_end = mempcpy(own_end, name.ptr, name.len);
		code_value(&part, slice_of(word.ptr + 1, word.len - 1));
		to = mempcpy(
		    head_put(to, part.head, CELL_VALUE_SHIFT), part.bytes.ptr, part.bytes.len);
	}
	name = slice_of(own, (size_t)(own_end - own));
	if (names->len == 0)
		memcpy(names->bytes, own, names->len = (uint16_t)name.len);
	if (!slice_equal(name, slice_of(names->bytes, names->len)))
		return;
	c->bytes = slice_of(c->room, (size_t)(to - c->room));
	set_kind(c, VALUE_WORDS);
}

/* ---------------------------------------------------------------- decoding */

struct slice
cell_member(struct dense_cell c, char digits[DIGITS_MAX])
{
	return c.key_head & CELL_INTEGER ? integer_format(cell_key_bytes(c), digits)
					 : cell_key_bytes(c);
}

void
cell_key(struct dense_cell c, struct split_key *key)
{
	key->rest = cell_member(c, key->digits);
	key->prefix_len = 0;
	if (c.key_head & CELL_HASHED) {
		const uint32_t hash = htobe32(structure_hash(key->rest));

		key->prefix[0] = 0;
		memcpy(key->prefix + 1, &hash, sizeof(hash));
		key->prefix_len = HASH_PREFIX;
	}
}

uint32_t
cell_put_key(struct dense_cell c, char *to)
{
	const uint32_t prefix = c.key_head & CELL_HASHED ? HASH_PREFIX : 0;
	const struct slice member = cell_member(c, to + prefix);

	if (!(c.key_head & CELL_INTEGER))
		bytes_copy(to + prefix, member.ptr, member.len);
	if (prefix > 0) {
		const uint32_t hash = htobe32(structure_hash(member));

		to[0] = 0;
		memcpy(to + 1, &hash, sizeof(hash));
	}
	return prefix + (uint32_t)member.len;
}

static struct slice
decode_score(struct slice bytes, char *room)
{
	const double score = (double)integer_load(bytes);
	uint64_t bits, big;

	memcpy(&bits, &score, sizeof(bits));
	ASSERT(bits != 0);
	big = htobe64(bits);
	memcpy(room, &big, sizeof(big));
	return slice_of(room, sizeof(big) - (size_t)__builtin_ctzll(bits) / 8);
}

static struct slice
decode_message(const char *from, const struct field_names *names, char *room)
{
	struct slice rest = slice_of(names->bytes, names->len), name;
	char *to = room;

	while (take_word(&rest, &name)) {
		struct slice word;
		uint32_t head;

		word.ptr = head_get(from, &head, CELL_VALUE_SHIFT);
		word.len = head >> CELL_VALUE_SHIFT;
		from = word.ptr + word.len;
		to = mempcpy(to, name.ptr, name.len);
		if (head & VALUE_INTEGER)
			word = integer_format(word, to + 1);
		else
			memcpy(to + 1, word.ptr, word.len);
		*to = (char)(WORD_BASE + word.len);
		to += 1 + word.len;
	}
	return slice_of(room, (size_t)(to - room));
}

struct slice
cell_decode_value(
    struct dense_cell c, const struct field_names *names, char room[SHORT_MAX + DIGITS_MAX])
{
	switch (c.value_head % (1u << CELL_VALUE_SHIFT)) {
	case VALUE_INTEGER:
		return integer_format(cell_value_bytes(c), room);
	case VALUE_SCORE:
		return decode_score(cell_value_bytes(c), room);
	default:
		return decode_message(c.value, names, room);
	}
}
