/* t/fuzz/fuzz_flush_marks.c: any bytes as the flush marks of a frame or of a memory file. */
#include <string.h>

#include "slab/flush.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct slice rest = slice_of((const char *)data, size);
	const char *begin = rest.ptr;
	struct store_flush_mark mark;
	char again[STORE_FLUSH_MARK_MAX];

	for (; store_flush_mark_decode(&mark, &rest); begin = rest.ptr) {
		ASSERT(mark.seqno <= STORE_SEQNO_MAX && mark.database <= STORE_HIGH_DATABASES);
		ASSERT(store_flush_mark_encode(again, &mark) - again == rest.ptr - begin);
		ASSERT(memcmp(again, begin, (size_t)(rest.ptr - begin)) == 0);
	}
	return 0;
}
