/* cluster/md5_lanes.c: see md5_lanes.h. */
#include "cluster/md5_lanes.h"

#include <endian.h>
#include <string.h>

#include "base/assert.h"

#define BLOCK       64u
#define WORDS       16u
#define STEPS       64u
#define LENGTH_SIZE 8u

/* Two vectors of eight lanes fill the gaps in each other's chain of steps. */
#define WIDTH   8u
#define VECTORS (MD5_LANES / WIDTH)

typedef uint32_t vector __attribute__((vector_size(WIDTH * sizeof(uint32_t))));

/* The same word of all texts. */
union row {
	vector vectors[VECTORS];
	uint32_t lanes[MD5_LANES];
};

static const uint32_t initial[4] = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476};

/* 2^32 * |sin(step + 1)| */
static const uint32_t sines[STEPS] = {0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf,
    0x4787c62a, 0xa8304613, 0xfd469501, 0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122,
    0xfd987193, 0xa679438e, 0x49b40821, 0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d,
    0x02441453, 0xd8a1e681, 0xe7d3fbc8, 0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905,
    0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a, 0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44,
    0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70, 0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039,
    0xe6db99e5, 0x1fa27cf8, 0xc4ac5665, 0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3,
    0x8f0ccc92, 0xffeff47d, 0x85845dd1, 0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82,
    0xbd3af235, 0x2ad7d2bb, 0xeb86d391};

static const struct round {
	uint8_t first_word, stride, rotations[4];
} rounds[4] = {
    {0, 1, {7, 12, 17, 22}},
    {1, 5, {5, 9, 14, 20}},
    {5, 3, {4, 11, 16, 23}},
    {0, 7, {6, 10, 15, 21}},
};

static ALWAYS_INLINE void
step(vector *state, const vector *word, uint32_t sine, unsigned i)
{
	const unsigned rotation = rounds[i / WORDS].rotations[i % 4];
	const vector b = state[1], c = state[2], d = state[3];
	vector a = state[0] + *word + sine;

	if (i < WORDS)
		a += d ^ (b & (c ^ d));
	else if (i < 2 * WORDS)
		a += (c & ~d) | (b & d);
	else if (i < 3 * WORDS)
		a += b ^ (c ^ d);
	else
		a += c ^ (b | ~d);
	state[0] = d;
	state[1] = b + (a << rotation | a >> (32 - rotation));
	state[2] = b;
	state[3] = c;
}

static ALWAYS_INLINE void
compress(union row *digest, const union row *block)
{
	/* If gcc 12 sees the constants, it builds 64 vectors on the stack for every call. */
	const uint32_t *volatile opaque = sines, *table = opaque;
	vector low[4], high[4];

#pragma GCC unroll 4
	for (unsigned i = 0; i < 4; i++) {
		low[i] = digest[i].vectors[0];
		high[i] = digest[i].vectors[1];
	}
#pragma GCC unroll 64
	for (unsigned i = 0; i < STEPS; i++) {
		const struct round *round = &rounds[i / WORDS];
		const union row *word = &block[(round->first_word + i * round->stride) % WORDS];

		step(low, &word->vectors[0], table[i], i);
		step(high, &word->vectors[1], table[i], i);
	}
#pragma GCC unroll 4
	for (unsigned i = 0; i < 4; i++) {
		digest[i].vectors[0] += low[i];
		digest[i].vectors[1] += high[i];
	}
}

/* Puts the padded block of TEXT that begins at OFFSET into LANE of BLOCK, which is zeroed. Returns
 * whether that is the last block. */
static ALWAYS_INLINE bool
load(union row *block, unsigned lane, struct slice text, size_t offset)
{
	const size_t left = text.len > offset ? text.len - offset : 0;
	const size_t whole = left < BLOCK ? left / 4 : WORDS;
	uint32_t word;

	for (size_t i = 0; i < whole; i++) {
		memcpy(&word, text.ptr + offset + 4 * i, sizeof(word));
		block[i].lanes[lane] = le32toh(word);
	}
	if (text.len >= offset && left < BLOCK) {
		word = 0x80;
		for (size_t i = 1; i <= left % 4; i++)
			word = word << 8 | (uint8_t)text.ptr[text.len - i];
		block[whole].lanes[lane] = word;
	}
	if (left >= BLOCK - LENGTH_SIZE)
		return false;
	block[WORDS - 2].lanes[lane] = (uint32_t)(text.len << 3);
	block[WORDS - 1].lanes[lane] = (uint32_t)(text.len >> 29);
	return true;
}

static ALWAYS_INLINE void
digest_all(const struct slice *texts, unsigned n, uint32_t *words)
{
	union row digest[4], block[WORDS];
	uint32_t open = (1u << n) - 1;

	ASSERT(n <= MD5_LANES);
	for (unsigned i = 0; i < 4; i++)
		digest[i].vectors[0] = digest[i].vectors[1] = (vector){0} + initial[i];
	for (size_t offset = 0; open != 0; offset += BLOCK) {
		uint32_t ends = 0;

#pragma GCC unroll 16
		for (unsigned i = 0; i < WORDS; i++)
			block[i].vectors[0] = block[i].vectors[1] = (vector){0};
		for (unsigned i = 0; i < n; i++)
			ends |= (uint32_t)load(block, i, texts[i], offset) << i;
		compress(digest, block);
		for (uint32_t left = ends & open; left != 0; left &= left - 1)
			words[__builtin_ctz(left)] = digest[0].lanes[__builtin_ctz(left)];
		open &= ~ends;
	}
}

void
md5_lanes_portable(const struct slice *texts, unsigned n, uint32_t *words)
{
	digest_all(texts, n, words);
}

#if defined(__x86_64__)
static __attribute__((target("avx2"))) void
digest_with_avx2(const struct slice *texts, unsigned n, uint32_t *words)
{
	digest_all(texts, n, words);
}
#endif

void
md5_lanes(const struct slice *texts, unsigned n, uint32_t *words)
{
#if defined(__x86_64__)
	if (__builtin_cpu_supports("avx2")) {
		digest_with_avx2(texts, n, words);
		return;
	}
#endif
	md5_lanes_portable(texts, n, words);
}
