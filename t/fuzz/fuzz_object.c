/* t/fuzz/fuzz_object.c: any bytes as a structure in Redis' RDB encoding.
 *
 * The result must not depend on the size of the pieces. A structure that is accepted can be written
 * out, and that object yields the same structure again. */
#include <stdint.h>

#include "server/resp/types/object/object.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct store *st;

/* Builds OBJECT from pieces of PIECE bytes, and writes the structure to OUT. */
static enum structure_result
convert(struct slice object, size_t piece, struct buffer *out)
{
	const struct store_key key = store_key(st, "k", 1);
	struct slice input = slice_of(object.ptr, 0);
	struct object_cursor cursor = {0};
	enum structure_result result;
	struct object_builder b;

	object_builder_init(&b, st, &key, SLICE_LITERAL(""));
	for (size_t at = 0; at < object.len; at += piece) {
		input.len += object.len - at < piece ? object.len - at : piece;
		while (object_build(&b, &input, 1000))
			continue;
	}
	result = object_verdict(&b);
	while (result == STRUCTURE_OK && !object_write(&cursor, b.draft, b.draft->effort, out))
		continue;
	object_builder_fini(&b);
	return result;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct store_options options = {.memory_limit = 64u << 20, .index_power = 10};
	const struct slice object = slice_of((const char *)data, size);
	struct buffer whole = {0}, in_pieces = {0}, again = {0};
	enum structure_result result;
	const char *error;

	store_thread_join();
	if (st == NULL)
		ASSERT(store_new(&st, &options, &error) == 0);
	result = convert(object, size, &whole);
	ASSERT(convert(object, 1, &in_pieces) == result);
	ASSERT(slice_equal(buffer_bytes(&whole), buffer_bytes(&in_pieces)));
	if (result == STRUCTURE_OK) {
		ASSERT(convert(buffer_bytes(&whole), 100, &again) == STRUCTURE_OK);
		ASSERT(again.len == whole.len);
	}
	buffer_fini(&whole);
	buffer_fini(&in_pieces);
	buffer_fini(&again);
	store_thread_leave();
	return 0;
}
