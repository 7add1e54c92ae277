/* t/lib/slow_sums.c: for LD_PRELOAD. While the file $SLOW_SUMS_FILE exists, the checksum of a page of
 * a memory file takes a microsecond for each byte. */
#include <dlfcn.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

#define STEP 10000

uint64_t XXH3_64bits(const void *bytes, size_t n);

uint64_t
XXH3_64bits(const void *bytes, size_t n)
{
	uint64_t (*real)(const void *, size_t);
	const char *path = getenv("SLOW_SUMS_FILE");

	for (size_t left = n; left >= STEP && path != NULL && access(path, F_OK) == 0; left -= STEP)
		(void)usleep(STEP);
	*(void **)&real = dlsym(RTLD_NEXT, "XXH3_64bits");
	return real(bytes, n);
}
