/* cluster/checksum.c: see checksum.h. */
#include "cluster/checksum.h"

#include <xxhash.h>

#if defined(HAVE_XXH3_DISPATCH)
#include <xxh_x86dispatch.h>

/* XXH3 uses no vectors up to this length. */
#define SCALAR_MAX 240u

/* Debian 12's libxxhash 0.8.1 returns with the upper halves of the vector registers in use. Until
 * they are cleared, an Intel CPU stalls at every change between our SSE code and the AVX code of
 * memcpy, which is several times in each later command of this thread. */
static __attribute__((target("avx"), noinline)) uint64_t
hash_and_clear(const void *bytes, size_t n, uint64_t seed)
{
	const uint64_t hash = XXH3_64bits_withSeed_dispatch(bytes, n, seed);

	__builtin_ia32_vzeroupper();
	return hash;
}
#endif

uint64_t
checksum_of(const void *bytes, size_t n, uint64_t seed)
{
#if defined(HAVE_XXH3_DISPATCH)
	if (n > SCALAR_MAX && __builtin_cpu_supports("avx"))
		return hash_and_clear(bytes, n, seed);
#endif
	return XXH3_64bits_withSeed(bytes, n, seed);
}
