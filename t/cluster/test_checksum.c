/* t/cluster/test_checksum.c: the checksum is XXH3, and leaves no state that slows the thread down. */
#include <criterion/criterion.h>
#include <xxhash.h>

#include "cluster/checksum.h"

static char bytes[5000];

Test(checksum, equals_xxh3_at_every_length)
{
	for (size_t i = 0; i < sizeof(bytes); i++)
		bytes[i] = (char)(i * 131 >> 3);
	for (size_t n = 0; n < sizeof(bytes); n++)
		cr_assert_eq(checksum_of(bytes, n, n), XXH3_64bits_withSeed(bytes, n, n));
}

#if defined(__x86_64__)
#include <cpuid.h>

#define HAS_XINUSE   4u    /* in EAX of CPUID leaf 13, subleaf 1 */
#define UPPER_HALVES 0x44u /* in XINUSE: of YMM0 to YMM15, and of ZMM0 to ZMM15 */

static bool
upper_halves_are_in_use(void)
{
	uint32_t low, high;

	__asm__ volatile("xgetbv" : "=a"(low), "=d"(high) : "c"(1) : "memory");
	return low & UPPER_HALVES;
}

/* A context switch can mark unused registers as used, so the test asks for a majority. */
Test(checksum, clears_the_upper_halves_of_vector_registers)
{
	unsigned a, b, c, d, dirty = 0;

	if (!__builtin_cpu_supports("avx") || !__get_cpuid_count(13, 1, &a, &b, &c, &d) ||
	    !(a & HAS_XINUSE))
		cr_skip_test("this CPU does not report which registers are in use");
	for (size_t n = 200; n < 1200; n++) {
		__asm__ volatile("vzeroupper" : : : "memory");
		if (upper_halves_are_in_use())
			continue;
		(void)checksum_of(bytes, n, 1);
		dirty += upper_halves_are_in_use();
	}
	cr_assert_lt(dirty, 500);
}
#endif
