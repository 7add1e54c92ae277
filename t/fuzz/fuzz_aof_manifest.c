/* t/fuzz/fuzz_aof_manifest.c: any manifest. An accepted one names only files of its directory. */
#include <stdint.h>

#include "ringctl/aof/manifest.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct manifest m;
	const char *why = manifest_parse(&m, slice_of((const char *)data, size));

	ASSERT(why != NULL || m.count > 0);
	for (unsigned i = 0; i < m.count; i++)
		ASSERT(m.names[i][0] != '\0' && strchr(m.names[i], '/') == NULL);
	manifest_fini(&m);
	return 0;
}
