/* t/fuzz/fuzz_aof.c: any append-only file. Its commands lie within it, and each of their steps names
 * only words that it has. */
#include <stdint.h>

#include "proto/resp/keys.h"
#include "ringctl/aof/reader.h"
#include "ringctl/replay/translate.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static ssize_t
read_some(void *context, char *to, size_t most)
{
	struct slice *rest = context;
	size_t n = rest->len < 7 ? rest->len : 7;

	n = n < most ? n : most;
	bytes_copy(to, rest->ptr, n);
	slice_advance(rest, n);
	return (ssize_t)n;
}

static void
check_step(void *copy, const struct step *step)
{
	for (uint32_t i = 0; i < step->argc; i++)
		buffer_append(copy, step->argv[i]);
	buffer_clear(copy);
	ASSERT(step->fields + step->field_count <= step->argc && step->deadline >> 63 == 0);
	ASSERT(step->argc >= 2 || step->kind == STEP_GLOBAL || step->kind == STEP_UNKNOWN);
	if (step->kind == STEP_UPDATE) {
		const struct resp_row *row = resp_row(step->op);
		const struct resp_keys keys = resp_row_keys(row, step->argv, step->argc);

		ASSERT(keys.count > 0 && resp_keys_index(row, keys, keys.count - 1) < step->argc);
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct slice rest = slice_of(size > 0 ? (const char *)data : "", size);
	struct aof_reader reader = {.read = read_some,
	    .context = &rest,
	    .renamed = slice_of(rest.ptr, size < 64 ? size : 64)};
	struct buffer copy = {0};
	struct translator translator = {.emit = check_step, .context = &copy, .now_ms = 1};
	enum aof_result result;

	while ((result = aof_next(&reader)) == AOF_COMMAND) {
		const bool translated = translate(&translator, reader.argv, reader.argc);

		ASSERT(translated && reader.offset <= size && data[reader.offset - 1] == '\n');
	}
	ASSERT(result == AOF_END ? reader.offset == size : reader.offset <= size);
	ASSERT(result != AOF_ERROR || reader.why != NULL);
	translator_fini(&translator);
	buffer_fini(&copy);
	aof_reader_fini(&reader);
	return 0;
}
