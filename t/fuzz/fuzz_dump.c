/* t/fuzz/fuzz_dump.c: any payload of RESTORE. It gets a valid checksum, so that it is decoded. */
#include <stdint.h>

#include "base/assert.h"
#include "proto/resp/dump.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
restore(struct slice payload)
{
	struct dump_string string;
	const enum dump_result result = dump_parse(payload, &string);
	char *value;

	ASSERT(result != DUMP_BAD_CHECKSUM);
	if (result != DUMP_OK)
		return;
	ASSERT(string.size <= 88 * payload.len);
	if ((value = malloc(string.size > 0 ? string.size : 1)) == NULL)
		return;
	ASSERT(dump_decode(&string, value) || string.encoding == DUMP_COMPRESSED);
	free(value);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *payload = malloc(size + DUMP_TAIL_SIZE);

	if (payload == NULL)
		return 0;
	memcpy(payload, data, size);
	(void)dump_write_tail(
	    payload + size, DUMP_FOR_REDIS_5, dump_checksum(0, slice_of(payload, size)));
	restore(slice_of(payload, size + DUMP_TAIL_SIZE));
	free(payload);
	return 0;
}
