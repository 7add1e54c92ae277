/* t/fuzz/fuzz_manifest.c: any bytes as the manifest of a data directory, also with a valid checksum. */
#include <endian.h>
#include <stdint.h>
#include <xxhash.h>

#include "base/assert.h"
#include "server/journal/disk.h"
#include "server/journal/manifest.h"

#define CHECK_OFFSET 40u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char bytes[56] = "RCMANI01";
	struct manifest m;
	uint64_t check;

	(void)manifest_decode(&m, slice_of((const char *)data, size));
	if (size > 0)
		memcpy(bytes + 8, data, size < sizeof(bytes) - 8 ? size : sizeof(bytes) - 8);
	check = htole64(XXH3_64bits(bytes, CHECK_OFFSET));
	memcpy(bytes + CHECK_OFFSET, &check, sizeof(check));
	if (!manifest_decode(&m, slice_of(bytes, sizeof(bytes))))
		return 0;
	ASSERT(m.last <= SEGMENT_NUMBER_MAX && m.highest <= SEGMENT_NUMBER_MAX);
	ASSERT(m.files <= SIDE_FILES_ALL);
	bytes[size % CHECK_OFFSET] ^= 1;
	ASSERT(!manifest_decode(&m, slice_of(bytes, sizeof(bytes))));
	return 0;
}
