/* t/fuzz/fuzz_rest.c: any bytes as REST requests from another node. */
#include "proto/rest.h"
#include "t/fuzz/parse.h"

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size > 0)
		fuzz_stream(rest_parse, data, size);
	return 0;
}
