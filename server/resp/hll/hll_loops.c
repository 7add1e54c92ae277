/* server/resp/hll/hll_loops.c: see hll_loops.h. */
#include "server/resp/hll/hll_loops.h"

#include <sys/param.h>

#include "base/vector.h"

/* ---------------------------------------------------------------- plain */

static inline void
unite_from(size_t index, uint8_t registers[HLL_REGISTERS], const unsigned char *dense)
{
	for (const unsigned char *p = dense + index / 4 * 3; index < HLL_REGISTERS; p += 3) {
		const unsigned four = p[0] | (unsigned)p[1] << 8 | (unsigned)p[2] << 16;

		for (unsigned i = 0; i < 4; i++, index++)
			registers[index] =
			    (uint8_t)MAX(registers[index], four >> 6 * i & HLL_RANK_MAX);
	}
}

static void
unite_plain(uint8_t registers[HLL_REGISTERS], const unsigned char *dense)
{
	unite_from(0, registers, dense);
}

static inline void
raise_from(size_t index, unsigned char *dense, const uint8_t ranks[HLL_REGISTERS])
{
	for (unsigned char *p = dense + index / 4 * 3; index < HLL_REGISTERS; p += 3) {
		const unsigned four = p[0] | (unsigned)p[1] << 8 | (unsigned)p[2] << 16;
		unsigned raised = 0;

		for (unsigned i = 0; i < 4; i++, index++)
			raised |= MAX(ranks[index] & HLL_RANK_MAX, four >> 6 * i & HLL_RANK_MAX)
			    << 6 * i;
		p[0] = (unsigned char)raised;
		p[1] = (unsigned char)(raised >> 8);
		p[2] = (unsigned char)(raised >> 16);
	}
}

static void
raise_plain(unsigned char *dense, const uint8_t ranks[HLL_REGISTERS])
{
	raise_from(0, dense, ranks);
}

static void
tally_plain(const uint8_t registers[HLL_REGISTERS], unsigned with_rank[HLL_RANK_MAX + 1])
{
	static const uint8_t zeros[8];

	for (const uint8_t *p = registers; p < registers + HLL_REGISTERS; p += sizeof(zeros)) {
		if (memcmp(p, zeros, sizeof(zeros)) == 0)
			with_rank[0] += sizeof(zeros);
		else
			for (unsigned i = 0; i < sizeof(zeros); i++)
				with_rank[p[i]]++;
	}
}

const struct hll_loops hll_loops_plain = {unite_plain, raise_plain, tally_plain};

/* ---------------------------------------------------------------- vectors */

#if defined(VECTOR_BYTES)

#define BLOCK (64 * VECTOR_BYTES) /* registers; their counts cannot overflow a lane */

/* The last vector would be read from beyond the value. */
static VECTOR_CODE void
unite_vectors(uint8_t registers[HLL_REGISTERS], const unsigned char *dense)
{
	const size_t end = HLL_REGISTERS - VECTOR_BYTES;

	unite_from(end, registers, dense);
#pragma GCC unroll 4
	for (size_t i = 0; i < end; i += VECTOR_BYTES, dense += VECTOR_BYTES / 4 * 3)
		vector_store(
		    registers + i, vector_max(vector_load(registers + i), vector_sixes(dense)));
}

static VECTOR_CODE void
raise_vectors(unsigned char *dense, const uint8_t ranks[HLL_REGISTERS])
{
	const size_t end = HLL_REGISTERS - VECTOR_BYTES;

	raise_from(end, dense, ranks);
#pragma GCC unroll 4
	for (size_t i = 0; i < end; i += VECTOR_BYTES, dense += VECTOR_BYTES / 4 * 3)
		vector_put_sixes(
		    dense, vector_max(vector_load(ranks + i) & HLL_RANK_MAX, vector_sixes(dense)));
}

/* A comparison gives -1 for true. Two sums halve the chain of dependent instructions. */
static inline VECTOR_CODE unsigned
count_in_block(const uint8_t *block, uint8_t rank)
{
	byte_vector even = {0}, odd = {0};

	for (size_t i = 0; i < BLOCK; i += 2 * VECTOR_BYTES) {
		even -= (byte_vector)(vector_load(block + i) == rank);
		odd -= (byte_vector)(vector_load(block + i + VECTOR_BYTES) == rank);
	}
	return vector_sum(even + odd);
}

/* High ranks are rare, so a pass for each rank soon has found all registers. */
static VECTOR_CODE void
tally_vectors(const uint8_t registers[HLL_REGISTERS], unsigned with_rank[HLL_RANK_MAX + 1])
{
	for (const uint8_t *block = registers; block < registers + HLL_REGISTERS; block += BLOCK) {
		for (unsigned rank = 0, found = 0; found < BLOCK && rank <= HLL_RANK_MAX; rank++) {
			const unsigned count = count_in_block(block, (uint8_t)rank);

			with_rank[rank] += count;
			found += count;
		}
	}
}

#endif

const struct hll_loops *
hll_loops(void)
{
#if defined(VECTOR_BYTES)
	static const struct hll_loops vectors = {unite_vectors, raise_vectors, tally_vectors};

	if (vector_is_supported())
		return &vectors;
#endif
	return &hll_loops_plain;
}
