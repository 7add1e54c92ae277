/* server/resp/bits/bit_loops.c: see bit_loops.h. A vector form leaves its last bytes to the plain one. */
#include "server/resp/bits/bit_loops.h"

#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/vector.h"

/* ---------------------------------------------------------------- plain */

static inline uint64_t
word_at(const char *bytes)
{
	uint64_t word;

	memcpy(&word, bytes, sizeof(word));
	return word;
}

static uint64_t
count_plain(const char *bytes, size_t n)
{
	uint64_t count = 0;
	size_t at = 0;

	for (; at + sizeof(uint64_t) <= n; at += sizeof(uint64_t))
		count += (unsigned)__builtin_popcountll(word_at(bytes + at));
	for (; at < n; at++)
		count += (unsigned)__builtin_popcount((uint8_t)bytes[at]);
	return count;
}

static size_t
span_plain(const char *bytes, size_t n, uint8_t byte)
{
	size_t at = 0;

	while (at + sizeof(uint64_t) <= n && word_at(bytes + at) == UINT64_MAX / UINT8_MAX * byte)
		at += sizeof(uint64_t);
	while (at < n && (uint8_t)bytes[at] == byte)
		at++;
	return at;
}

static inline uint64_t
combine_words(enum logic logic, uint64_t a, uint64_t b)
{
	if (logic == LOGIC_AND)
		return a & b;
	if (logic == LOGIC_OR)
		return a | b;
	return logic == LOGIC_XOR ? a ^ b : ~b;
}

static void
combine_plain(enum logic logic, char *to, const char *from, size_t n)
{
	size_t at = 0;

	for (; at + sizeof(uint64_t) <= n; at += sizeof(uint64_t)) {
		const uint64_t word = combine_words(logic, word_at(to + at), word_at(from + at));

		memcpy(to + at, &word, sizeof(word));
	}
	for (; at < n; at++)
		to[at] = (char)combine_words(logic, (uint8_t)to[at], (uint8_t)from[at]);
}

const struct bit_loops bit_loops_plain = {count_plain, span_plain, combine_plain};

/* ---------------------------------------------------------------- vectors */

#if defined(VECTOR_BYTES)

#define GROUP       (8 * VECTOR_BYTES)
#define COUNTED_MAX (UINT8_MAX / 8 * GROUP) /* more bytes could overflow a lane */

/* Adds the bits of A and B to those of *SUM, each place on its own. Returns the carries. */
static inline VECTOR_CODE byte_vector
add_bits(byte_vector *sum, byte_vector a, byte_vector b)
{
	const byte_vector either = a ^ b, carries = (a & b) | (*sum & either);

	*sum ^= either;
	return carries;
}

/* Adds four vectors, and returns the carries out of *TWOS. */
static inline VECTOR_CODE byte_vector
add_four(byte_vector *ones, byte_vector *twos, const char *p)
{
	const byte_vector a = add_bits(ones, vector_load(p), vector_load(p + VECTOR_BYTES));
	const byte_vector b =
	    add_bits(ones, vector_load(p + 2 * VECTOR_BYTES), vector_load(p + 3 * VECTOR_BYTES));

	return add_bits(twos, a, b);
}

/* Harley and Seal's method, which counts the bits of only one vector for each group. See Mula, Kurz
 * and Lemire, "Faster Population Counts Using AVX2 Instructions", 2018. */
static VECTOR_CODE uint64_t
count_vectors(const char *bytes, size_t n)
{
	byte_vector ones = {0}, twos = {0}, fours = {0}, rest = {0};
	const size_t grouped = n / GROUP * GROUP;
	uint64_t count = 0;
	size_t at = 0;

	while (at < grouped) {
		byte_vector eights = {0};

		for (const size_t end = MIN(grouped, at + COUNTED_MAX); at < end; at += GROUP) {
			const byte_vector a = add_four(&ones, &twos, bytes + at);
			const byte_vector b = add_four(&ones, &twos, bytes + at + GROUP / 2);

			eights += vector_popcounts(add_bits(&fours, a, b));
		}
		count += 8 * (uint64_t)vector_sum(eights);
	}
	for (; at + VECTOR_BYTES <= n; at += VECTOR_BYTES)
		rest += vector_popcounts(vector_load(bytes + at));
	rest += vector_popcounts(ones) + 2 * vector_popcounts(twos) + 4 * vector_popcounts(fours);
	return count + vector_sum(rest) + count_plain(bytes + at, n - at);
}

static VECTOR_CODE size_t
span_vectors(const char *bytes, size_t n, uint8_t byte)
{
	size_t at = 0;

	while (at + VECTOR_BYTES <= n && vector_is_zero(vector_load(bytes + at) ^ byte))
		at += VECTOR_BYTES;
	return at + span_plain(bytes + at, n - at, byte);
}

static ALWAYS_INLINE VECTOR_CODE void
combine_whole(enum logic logic, char *to, const char *from, size_t n)
{
#pragma GCC unroll 4
	for (size_t at = 0; at < n; at += VECTOR_BYTES) {
		const byte_vector a = vector_load(to + at), b = vector_load(from + at);

		if (logic == LOGIC_AND)
			vector_store(to + at, a & b);
		else if (logic == LOGIC_OR)
			vector_store(to + at, a | b);
		else if (logic == LOGIC_XOR)
			vector_store(to + at, a ^ b);
		else
			vector_store(to + at, ~b);
	}
}

/* Each logic gets a loop of its own. */
static VECTOR_CODE void
combine_vectors(enum logic logic, char *to, const char *from, size_t n)
{
	const size_t whole = n / VECTOR_BYTES * VECTOR_BYTES;

	combine_plain(logic, to + whole, from + whole, n - whole);
	if (logic == LOGIC_AND)
		combine_whole(LOGIC_AND, to, from, whole);
	else if (logic == LOGIC_OR)
		combine_whole(LOGIC_OR, to, from, whole);
	else if (logic == LOGIC_XOR)
		combine_whole(LOGIC_XOR, to, from, whole);
	else
		combine_whole(LOGIC_NOT, to, from, whole);
}

#endif

const struct bit_loops *
bit_loops(void)
{
#if defined(VECTOR_BYTES)
	static const struct bit_loops vectors = {count_vectors, span_vectors, combine_vectors};

	if (vector_is_supported())
		return &vectors;
#endif
	return &bit_loops_plain;
}
