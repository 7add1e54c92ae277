/* t/fuzz/fuzz_import_json.c: any file. Its lines do not depend on how it arrives, and each of them
 * is a valid item or has an error message. A structure becomes an object that can be read. */
#include <stdint.h>
#include <stdlib.h>

#include "ringctl/parsers/json_value.h"
#include "ringctl/parsers/lines.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static uint64_t
mix(uint64_t digest, struct slice line, uint64_t number)
{
	for (size_t i = 0; i < line.len; i++)
		digest = digest * 31 + (unsigned char)line.ptr[i];
	return digest * 31 + number;
}

static void
check_object(struct slice object)
{
	struct rdb_reader reader = {.string_max = object.len};
	enum rdb_status status;
	struct rdb_event event;

	while ((status = rdb_next(&reader, &object, &event)) == RDB_OK)
		;
	ASSERT(status == RDB_END && object.len == 0);
	rdb_reader_fini(&reader);
}

static void
check_item(struct json_value *value, struct slice line)
{
	struct json_item j = {0};

	if (!json_item_init(&j, line, 1) || !json_value_add(value, &j)) {
		ASSERT(j.error[0] != '\0');
	} else if (j.item.is_structure && !j.has_more) {
		check_object(j.item.value);
	} else {
		ASSERT(j.item.is_redis || (j.item.key.len > 0 && j.item.key.len <= IMPORT_KEY_MAX));
		ASSERT(j.part > 1 || j.item.key.len + j.item.value.len < line.len);
	}
	json_item_fini(&j);
}

/* Returns a digest of the lines of INPUT, which is fed in pieces of STEP bytes. */
static uint64_t
read_all(struct slice input, size_t step)
{
	struct lines *l = calloc(1, sizeof(*l));
	struct json_value value = {0};
	struct slice piece, line;
	uint64_t digest = 0;

	ASSERT(l != NULL);
	do {
		piece = slice_of(input.ptr, input.len < step ? input.len : step);
		slice_advance(&input, piece.len);
		lines_feed(l, piece);
		while (lines_next(l, &line)) {
			digest = mix(digest, line, l->number);
			check_item(&value, line);
		}
	} while (piece.len > 0 && l->error == NULL);
	digest += l->error != NULL;
	json_value_fini(&value);
	lines_fini(l);
	free(l);
	return digest;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct slice input = slice_of((const char *)data, size);

	ASSERT(read_all(input, 1) == read_all(input, LINES_FEED_MAX));
	return 0;
}
