/* t/fuzz/fuzz_import_memcached.c: any line from memcached. What is accepted is within the limits. */
#include <stdint.h>

#include "ringctl/parsers/memcached_reply.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct slice line = slice_of((const char *)data, size);
	char buffer[IMPORT_KEY_MAX];
	struct listed_key key;
	struct value_head head;

	if (dump_line_parse(line, buffer, &key) == DUMP_KEY)
		ASSERT(key.key.len > 0 && key.key.len <= IMPORT_KEY_MAX &&
		    key.expires < UINT64_MAX / 1000);
	if (meta_head_parse(line, &head) == VALUE_HIT)
		ASSERT(head.size <= IMPORT_VALUE_MAX && head.ttl >= -1 && head.ttl <= INT32_MAX);
	if (classic_head_parse(line, &head) == VALUE_HIT)
		ASSERT(head.has_value && head.size <= IMPORT_VALUE_MAX && head.key.len > 0);
	ASSERT(!version_lacks_dump(line) || size >= strlen("1.0"));
	return 0;
}
