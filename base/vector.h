/* base/vector.h: vectors of bytes, with AVX2 on x86-64 and NEON on arm64.
 *
 * VECTOR_BYTES is not defined for other CPUs. C's operators work on each lane. A function that uses
 * vectors is marked VECTOR_CODE, and may be called only if vector_is_supported.
 *
 *	vector_popcounts   the number of bits that are 1, in each lane
 *	vector_sum         of all lanes
 *	vector_max         of each pair of lanes
 *	vector_sixes       VECTOR_BYTES numbers of 6 bits each, low bits first. It may read VECTOR_BYTES.
 *	vector_put_sixes   the reverse, for lanes below 64. It writes only those bytes.
 */
#ifndef BASE_VECTOR_H
#define BASE_VECTOR_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#if defined(__x86_64__)
#include <immintrin.h>
#define VECTOR_BYTES ((size_t)32)
#define VECTOR_CODE  __attribute__((target("avx2")))
#elif defined(__AARCH64EL__)
#include <arm_neon.h>
#define VECTOR_BYTES ((size_t)16)
#define VECTOR_CODE
#endif

#if defined(VECTOR_BYTES)

typedef uint8_t byte_vector __attribute__((vector_size(VECTOR_BYTES)));
typedef uint16_t pair_vector __attribute__((vector_size(VECTOR_BYTES)));
typedef uint32_t word_vector __attribute__((vector_size(VECTOR_BYTES)));

/* Gives each three of 12 bytes a word of their own, with the middle byte in both halves. */
#define VECTOR_TRIPLES 0, 1, 1, 2, 3, 4, 4, 5, 6, 7, 7, 8, 9, 10, 10, 11

/* Takes the low three bytes of each word. */
#define VECTOR_PACKED 0, 1, 2, 4, 5, 6, 8, 9, 10, 12, 13, 14, 0, 0, 0, 0

static inline VECTOR_CODE byte_vector
vector_load(const void *from)
{
	byte_vector v;

	memcpy(&v, from, sizeof(v));
	return v;
}

static inline VECTOR_CODE void
vector_store(void *to, byte_vector v)
{
	memcpy(to, &v, sizeof(v));
}

#if defined(__x86_64__)

static inline bool
vector_is_supported(void)
{
	return __builtin_cpu_supports("avx2");
}

static inline VECTOR_CODE bool
vector_is_zero(byte_vector v)
{
	return _mm256_testz_si256((__m256i)v, (__m256i)v);
}

/* It looks each half of a byte up in a table. */
static inline VECTOR_CODE byte_vector
vector_popcounts(byte_vector v)
{
	const __m256i table = _mm256_broadcastsi128_si256(
	    _mm_setr_epi8(0, 1, 1, 2, 1, 2, 2, 3, 1, 2, 2, 3, 2, 3, 3, 4));
	const byte_vector low = v & 15, high = (byte_vector)((word_vector)v >> 4) & 15;

	return (byte_vector)_mm256_shuffle_epi8(table, (__m256i)low) +
	    (byte_vector)_mm256_shuffle_epi8(table, (__m256i)high);
}

static inline VECTOR_CODE unsigned
vector_sum(byte_vector v)
{
	const __m256i sums = _mm256_sad_epu8((__m256i)v, _mm256_setzero_si256());

	return (unsigned)(sums[0] + sums[1] + sums[2] + sums[3]);
}

static inline VECTOR_CODE byte_vector
vector_max(byte_vector a, byte_vector b)
{
	return (byte_vector)_mm256_max_epu8((__m256i)a, (__m256i)b);
}

/* A shuffle of bytes stays within each half. */
static inline VECTOR_CODE word_vector
vector_triples(byte_vector v)
{
	const __m256i halves =
	    _mm256_permutevar8x32_epi32((__m256i)v, _mm256_setr_epi32(0, 1, 2, 0, 3, 4, 5, 0));

	return (word_vector)_mm256_shuffle_epi8(
	    halves, (__m256i)(byte_vector){VECTOR_TRIPLES, VECTOR_TRIPLES});
}

/* The multiplications shift each second lane, and add it to its neighbour. */
static inline VECTOR_CODE void
vector_put_sixes(void *to, byte_vector v)
{
	const __m256i pairs = _mm256_maddubs_epi16((__m256i)v, _mm256_set1_epi16(1 | 64 << 8));
	const __m256i words = _mm256_madd_epi16(pairs, _mm256_set1_epi32(1 | 4096 << 16));
	const __m256i halves =
	    _mm256_shuffle_epi8(words, (__m256i)(byte_vector){VECTOR_PACKED, VECTOR_PACKED});
	const __m256i packed =
	    _mm256_permutevar8x32_epi32(halves, _mm256_setr_epi32(0, 1, 2, 4, 5, 6, 0, 0));
	const __m128i low = _mm256_castsi256_si128(packed),
		      high = _mm256_extracti128_si256(packed, 1);

	memcpy(to, &low, sizeof(low));
	memcpy((char *)to + sizeof(low), &high, sizeof(high) / 2);
}

#else

static inline bool
vector_is_supported(void)
{
	return true;
}

static inline bool
vector_is_zero(byte_vector v)
{
	return vmaxvq_u32((uint32x4_t)v) == 0;
}

static inline byte_vector
vector_popcounts(byte_vector v)
{
	return vcntq_u8(v);
}

static inline unsigned
vector_sum(byte_vector v)
{
	return vaddlvq_u8(v);
}

static inline byte_vector
vector_max(byte_vector a, byte_vector b)
{
	return vmaxq_u8(a, b);
}

static inline word_vector
vector_triples(byte_vector v)
{
	return (word_vector)vqtbl1q_u8(v, (byte_vector){VECTOR_TRIPLES});
}

static inline void
vector_put_sixes(void *to, byte_vector v)
{
	const word_vector w = (word_vector)v;
	const word_vector words =
	    (w & 0x3f) | (w >> 2 & 0xfc0) | (w >> 4 & 0x3f000) | (w >> 6 & 0xfc0000);
	const byte_vector packed = vqtbl1q_u8((byte_vector)words, (byte_vector){VECTOR_PACKED});

	memcpy(to, &packed, VECTOR_BYTES / 4 * 3);
}

#endif

/* The multiplication gives both halves of a word their two numbers at the bits 4 to 15. */
static inline VECTOR_CODE byte_vector
vector_sixes(const void *from)
{
	const pair_vector factors = (pair_vector)((word_vector){0} + (16 | 1 << 16));
	const pair_vector p = (pair_vector)vector_triples(vector_load(from)) * factors;

	return (byte_vector)((p >> 4 & 0x3f) | (p >> 2 & 0x3f00));
}

#endif

#endif
