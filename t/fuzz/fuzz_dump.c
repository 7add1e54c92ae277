/* t/fuzz/fuzz_dump.c: any payload of RESTORE. It gets a valid checksum, so that it is decoded. */
#include <stdint.h>
#include <stdlib.h>

#include "base/assert.h"
#include "proto/resp/dump.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* VALUE is the result of liblzf, or NULL if that has refused STRING. */
static void
decompress_in_steps(struct dump_string string, const char *value)
{
	char *out = malloc(string.size > 0 ? string.size : 1);
	size_t done = 0;
	bool is_valid;

	ASSERT(out != NULL);
	do
		is_valid = dump_decompress_some(&string, out, &done, 7);
	while (is_valid && string.bytes.len > 0);
	ASSERT(is_valid == (value != NULL));
	ASSERT(value == NULL || memcmp(out, value, string.size) == 0);
	free(out);
}

static void
restore(struct slice payload)
{
	struct dump_string string;
	const enum dump_result result =
	    dump_find_string(slice_of(payload.ptr, payload.len - DUMP_TAIL_SIZE), &string);
	char *value;

	ASSERT(dump_checksum(0, payload) == 0);
	if (result != DUMP_OK)
		return;
	ASSERT(string.size <= 88 * payload.len);
	if ((value = malloc(string.size > 0 ? string.size : 1)) == NULL)
		return;
	if (string.encoding == DUMP_COMPRESSED)
		decompress_in_steps(string, dump_decode(&string, value) ? value : NULL);
	else
		ASSERT(dump_decode(&string, value));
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
