/* t/fuzz/fuzz_keep.c: any bytes as the argument of ringctl backup --keep. */
#include <ctype.h>

#include "base/assert.h"
#include "ringctl/parsers/keep.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	bool has_unit = false;
	struct keep keep;

	if (keep_parse(&keep, slice_of((const char *)data, size)) != NULL)
		return 0;
	for (size_t i = 0; i < size; i++)
		has_unit |= isalpha(data[i]) != 0;
	/* A count that passed for seconds would delete nearly all backups. */
	ASSERT((keep.seconds > 0) == has_unit);
	ASSERT(keep.count > 0 || keep.seconds > 0);
	return 0;
}
