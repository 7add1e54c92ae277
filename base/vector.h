/* base/vector.h: vectors of bytes, with AVX2 on x86-64 and NEON on arm64.
 *
 * VECTOR_BYTES is not defined for other CPUs. C's operators work on each lane. A function that uses
 * vectors is marked VECTOR_CODE, and may be called only if vector_is_supported.
 *
 *	vector_popcounts   the number of bits that are 1, in each lane
 *	vector_sum         of all lanes
 *	vector_max         of each pair of lanes
 *	vector_sixes       VECTOR_BYTES numbers of 6 bits each, low bits first. It may read VECTOR_BYTES.
 *	vector_put_sixes   the reverse, for lanes below 64. It may write VECTOR_BYTES.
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
typedef uint32_t word_vector __attribute__((vector_size(VECTOR_BYTES)));

/* Gives each three of 12 bytes a word of their own. */
#define VECTOR_TRIPLES 0, 1, 2, 0, 3, 4, 5, 0, 6, 7, 8, 0, 9, 10, 11, 0

/* The reverse. */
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

static inline VECTOR_CODE byte_vector
vector_packed(word_vector w)
{
	const __m256i halves =
	    _mm256_shuffle_epi8((__m256i)w, (__m256i)(byte_vector){VECTOR_PACKED, VECTOR_PACKED});

	return (byte_vector)_mm256_permutevar8x32_epi32(
	    halves, _mm256_setr_epi32(0, 1, 2, 4, 5, 6, 0, 0));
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

static inline byte_vector
vector_packed(word_vector w)
{
	return vqtbl1q_u8((byte_vector)w, (byte_vector){VECTOR_PACKED});
}

#endif

static inline VECTOR_CODE byte_vector
vector_sixes(const void *from)
{
	const word_vector w = vector_triples(vector_load(from));

	return (byte_vector)((w & 0x3f) | (w << 2 & 0x3f00) | (w << 4 & 0x3f0000) |
	    (w << 6 & 0x3f000000));
}

static inline VECTOR_CODE void
vector_put_sixes(void *to, byte_vector v)
{
	const word_vector w = (word_vector)v;

	vector_store(to,
	    vector_packed(
		(w & 0x3f) | (w >> 2 & 0xfc0) | (w >> 4 & 0x3f000) | (w >> 6 & 0xfc0000)));
}

#endif

#endif
