/* t/fuzz/fuzz_pem.c: any PEM file. Normalizing stays within its buffer, and is idempotent. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "net/pem.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
check_again(struct slice once)
{
	char *twice = malloc(PEM_NORMALIZED_MAX(once.len));
	size_t len = 0;

	ASSERT(twice != NULL && pem_normalize(once, twice, &len) == 0);
	ASSERT(slice_equal(once, slice_of(twice, len)));
	ASSERT(len == 0 || (twice[0] != ' ' && twice[len - 1] == '\n'));
	free(twice);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *once = malloc(PEM_NORMALIZED_MAX(size));
	size_t len = 0;

	ASSERT(once != NULL);
	if (pem_normalize(slice_of((const char *)data, size), once, &len) == 0)
		check_again(slice_of(once, len));
	free(once);
	return 0;
}
