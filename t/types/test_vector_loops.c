/* t/types/test_vector_loops.c: this CPU's loops for bitmaps and HyperLogLog against the plain ones.
 * Each input ends where its allocation does, so that AddressSanitizer sees a read beyond it. */
#include <criterion/criterion.h>
#include <string.h>

#include "server/resp/bits/bit_loops.h"
#include "server/resp/hll/hll_loops.h"
#include "t/lib/random.h"

#define BYTES_MAX  2100u
#define LONG_BYTES 20000u /* more than a lane of counts can take twice */

static void *
random_bytes(struct random_state *r, size_t n)
{
	unsigned char *bytes = malloc(n);

	if (bytes == NULL)
		abort();
	for (size_t i = 0; i < n; i++)
		bytes[i] = (unsigned char)random_next(r);
	return bytes;
}

static void
compare_combinations(struct random_state *r, const char *from, size_t n)
{
	char *fast = random_bytes(r, n), *plain = random_bytes(r, n);

	for (unsigned logic = 0; logic < LOGICS; logic++) {
		for (size_t i = 0; i < n; i++)
			fast[i] = plain[i] = (char)random_next(r);
		bit_loops()->combine((enum logic)logic, fast, from, n);
		bit_loops_plain.combine((enum logic)logic, plain, from, n);
		cr_assert(memcmp(fast, plain, n) == 0, "logic %u, %zu bytes", logic, n);
	}
	free(fast);
	free(plain);
}

static void
check_equal_bytes(struct random_state *r, const struct bit_loops *loops, char *bytes, size_t n)
{
	for (unsigned byte = 0; byte <= UINT8_MAX; byte += UINT8_MAX) {
		const size_t other = random_below(r, n);

		memset(bytes, (int)byte, n);
		cr_assert(loops->count(bytes, n) == (byte != 0 ? 8 * n : 0));
		cr_assert(loops->span(bytes, n, (uint8_t)byte) == n);
		bytes[other] = (char)(byte ^ 1u << random_below(r, 8));
		cr_assert(loops->span(bytes, n, (uint8_t)byte) == other);
	}
}

Test(vector_loops, bitmaps_of_each_length)
{
	struct random_state r;

	random_init(&r);
	for (size_t n = 1; n <= LONG_BYTES; n += n < BYTES_MAX ? 1 : 997) {
		const size_t offset = random_below(&r, 32);
		char *memory = random_bytes(&r, offset + n), *bytes = memory + offset;

		cr_assert(bit_loops()->count(bytes, n) == bit_loops_plain.count(bytes, n));
		compare_combinations(&r, bytes, n);
		check_equal_bytes(&r, bit_loops(), bytes, n);
		check_equal_bytes(&r, &bit_loops_plain, bytes, n);
		free(memory);
	}
}

static void
compare_tallies(const uint8_t registers[HLL_REGISTERS])
{
	unsigned fast[HLL_RANK_MAX + 1] = {0}, plain[HLL_RANK_MAX + 1] = {0};

	hll_loops()->tally(registers, fast);
	hll_loops_plain.tally(registers, plain);
	cr_assert(memcmp(fast, plain, sizeof(fast)) == 0);
}

static void
check_raising(struct random_state *r, const struct hll_loops *loops)
{
	unsigned char *dense = random_bytes(r, HLL_DENSE_SIZE - HLL_HEAD);
	uint8_t *ranks = random_bytes(r, HLL_REGISTERS);
	uint8_t expected[HLL_REGISTERS], raised[HLL_REGISTERS] = {0};

	for (unsigned i = 0; i < HLL_REGISTERS; i++)
		expected[i] = ranks[i] & HLL_RANK_MAX;
	hll_loops_plain.unite(expected, dense);
	loops->raise(dense, ranks);
	hll_loops_plain.unite(raised, dense);
	cr_assert(memcmp(raised, expected, sizeof(raised)) == 0);
	free(ranks);
	free(dense);
}

Test(vector_loops, registers_of_each_rank)
{
	static uint8_t fast[HLL_REGISTERS], plain[HLL_REGISTERS];
	struct random_state r;

	random_init(&r);
	for (unsigned rank = 0; rank <= HLL_RANK_MAX; rank++) {
		unsigned char *dense = random_bytes(&r, HLL_DENSE_SIZE - HLL_HEAD);

		memset(fast, (int)rank, sizeof(fast));
		compare_tallies(fast);
		for (unsigned i = 0; i < HLL_REGISTERS; i++)
			fast[i] = plain[i] = (uint8_t)random_below(&r, rank + 1);
		hll_loops()->unite(fast, dense);
		hll_loops_plain.unite(plain, dense);
		cr_assert(memcmp(fast, plain, sizeof(fast)) == 0, "rank %u", rank);
		compare_tallies(fast);
		check_raising(&r, hll_loops());
		check_raising(&r, &hll_loops_plain);
		free(dense);
	}
}
