/* t/fuzz/fuzz_sort.c: the options of SORT. Spaces divide the input into words.
 *
 * The parser must store to just the key that was authorized and locked, and each pattern must consist
 * of parts of one word.
 */
#include <stdint.h>

#include "server/resp/types/sort/options.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define WORDS_MAX 64u

static void
check_pattern(const struct sort_pattern *p)
{
	if (p->kind != SORT_KEY)
		return;
	ASSERT(memchr(p->prefix.ptr, '*', p->prefix.len) == NULL);
	ASSERT(p->prefix.ptr[p->prefix.len] == '*' &&
	    p->suffix.ptr == p->prefix.ptr + p->prefix.len + 1);
	ASSERT(p->field.len == 0 ||
	    (p->field.ptr == p->suffix.ptr + p->suffix.len + 2 &&
		memcmp(p->field.ptr - 2, "->", 2) == 0));
}

static void
check(unsigned op, const struct slice *argv, uint32_t argc)
{
	struct command cmd = {.op = (uint16_t)op};
	const struct resp_call call = {.row = resp_row(op),
	    .cmd = &cmd,
	    .argc = argc,
	    .argv = argv,
	    .keys = resp_row_keys(resp_row(op), argv, argc)};
	struct sort_options o;

	if (sort_options_parse(&o, &call) == NULL) {
		ASSERT(sort_get_count(&o) > 0 && o.stores == (resp_key_count(&call) == 2));
		ASSERT(!o.stores || resp_word_is(argv[resp_key_index(&call, 1) - 1], "store"));
		check_pattern(&o.by);
		for (size_t i = 0; i < sort_get_count(&o); i++)
			check_pattern(sort_get_at(&o, i));
	}
	buffer_fini(&o.outputs);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct slice argv[WORDS_MAX] = {SLICE_LITERAL("sort"), SLICE_LITERAL("key")};
	struct slice input = slice_of((const char *)data, size);
	uint32_t argc = 2;

	while (input.len > 0 && argc < WORDS_MAX)
		argv[argc++] = slice_take_until(&input, ' ');
	check(OP_RESP_SORT, argv, argc);
	check(OP_RESP_SORT_RO, argv, argc);
	return 0;
}
