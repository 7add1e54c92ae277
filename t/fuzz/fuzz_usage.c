/* t/fuzz/fuzz_usage.c: a line with a prefix, and then any answers of nodes. Both merges write valid
 * JSON. Each line is also taken for a key, which must match the prefix of its own group. */
#include <jansson.h>
#include <stdlib.h>

#include "cluster/usage/usage.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
check_merge(struct slice answers, const struct slice *prefix)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);
	json_t *parsed;

	ASSERT(out != NULL);
	ASSERT(prefix != NULL ? usage_write_memory(out, answers, *prefix, true)
			      : usage_write_commands(out, answers));
	ASSERT(fclose(out) == 0);
	ASSERT((parsed = json_loadb(text, len, JSON_ALLOW_NUL, NULL)) != NULL);
	json_decref(parsed);
	free(text);
}

static void
check_key(struct slice key, struct slice prefix)
{
	const struct key_parts parts = {.head = key};
	struct usage_name name, next;

	(void)usage_name_of(parts, prefix, ':', &name);
	ASSERT(usage_name_of(parts, SLICE_LITERAL(""), ':', &name));
	for (enum usage_width width = USAGE_IDS; width <= USAGE_ALL; width++) {
		name = usage_name_widen(slice_of(name.text, name.len), width, ':');
		ASSERT(usage_name_of(parts, slice_of(name.text, name.len), ':', &next));
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct slice text = slice_of((const char *)data, size), prefix;

	if (size == 0 || (prefix = slice_take_until(&text, '\n')).len > USAGE_PREFIX_MAX)
		return 0;
	check_merge(text, &prefix);
	check_merge(text, NULL);
	while (text.len > 0)
		check_key(slice_take_until(&text, '\n'), prefix);
	return 0;
}
