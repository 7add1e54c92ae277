/* t/fuzz/fuzz_resp.c: any bytes as Redis requests.
 *
 * What must hold: the result does not depend on how the bytes arrive, all arguments can be read,
 * and the fast path accepts only what the parser accepts, with the same arguments.
 */
#include <stdlib.h>

#include "proto/resp/parse.h"
#include "proto/resp/plain.h"
#include "proto/resp/table.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define WORDS 5u

static const struct resp_limits limits = {.command_max = 1 << 20};

/* Feeds WINDOW as a connection does: with as many bytes as the parser has asked for. */
static void
check_pieces(struct slice window, enum parse_result result, const struct command *whole)
{
	struct resp_progress progress = {0};
	enum parse_result found = PARSE_MORE;
	struct command cmd = {.need = 1};
	struct parse_error error;
	struct slice key;
	unsigned op;

	while (found == PARSE_MORE && cmd.need <= window.len) {
		const size_t n = cmd.need;
		char *copy = malloc(n);

		ASSERT(copy != NULL);
		memcpy(copy, window.ptr, n);
		if (n < 100 && resp_parse_head(slice_of(copy, n), &op, &key))
			ASSERT(result != PARSE_COMMAND || op == whole->op);
		found = resp_parse(slice_of(copy, n), &limits, &progress, &cmd, &error);
		ASSERT(found != PARSE_MORE || cmd.need > n);
		free(copy);
	}
	ASSERT(found == result);
	ASSERT(result != PARSE_COMMAND || (cmd.op == whole->op && cmd.used == whole->used));
}

static void
read_words(const struct command *cmd, char *text, struct slice words[WORDS])
{
	struct resp_reader reader = resp_reader_of(cmd->resp.bytes, text);
	size_t sum = 0;

	for (uint32_t i = 0; i < cmd->resp.argc; i++) {
		const struct slice word = resp_read(&reader);

		ASSERT(i >= cmd->resp.kept || slice_equal(word, cmd->resp.words[i]));
		sum += word.len;
		if (i < WORDS)
			words[i] = word;
	}
	ASSERT(sum < cmd->used);
}

static void
check_plain_set(
    const struct resp_plain_set *set, const struct command *cmd, const struct slice *words)
{
	const bool is_set = resp_word_is(words[0], "set");
	const struct slice unit = words[is_set ? 3 : 0];
	int64_t ttl = 0;

	ASSERT(is_set || resp_word_is(words[0], "setex") || resp_word_is(words[0], "psetex"));
	ASSERT(slice_equal(set->key, words[1]) && slice_equal(set->value, words[is_set ? 2 : 3]));
	if (cmd->resp.argc > 3)
		ASSERT(resp_parse_integer(words[is_set ? 4 : 2], &ttl) && ttl > 0);
	if (resp_word_is(unit, "ex") || resp_word_is(unit, "setex"))
		ttl *= 1000;
	ASSERT(set->ttl_ms == (uint64_t)ttl);
}

/* Returns the length of the first command, or 0 if there is none. */
static size_t
check_command(struct slice window, char *text)
{
	struct slice words[WORDS] = {{0}}, key;
	struct resp_plain_set set;
	unsigned keys;
	struct parse_error error;
	struct command cmd;
	const enum parse_result result = resp_parse(window, &limits, NULL, &cmd, &error);
	const char *get_end = resp_plain_get(window.ptr, window.ptr + window.len, &key);
	const char *set_end = resp_plain_set(window.ptr, window.ptr + window.len, &set);

	check_pieces(window, result, &cmd);
	if (result != PARSE_COMMAND) {
		ASSERT(get_end == NULL && set_end == NULL && (result == PARSE_MORE || error.close));
		return 0;
	}
	ASSERT(cmd.used > 0 && cmd.used <= window.len && cmd.op > OP_COUNT && cmd.op < RESP_OP_END);
	read_words(&cmd, text, words);
	if (get_end != NULL)
		ASSERT(get_end == window.ptr + cmd.used && cmd.op == OP_RESP_GET &&
		    slice_equal(key, words[1]));
	if (resp_plain_mget(window.ptr, window.ptr + window.len, &keys) != NULL)
		ASSERT(cmd.op == OP_RESP_MGET && cmd.resp.argc == keys + 1);
	if (set_end != NULL) {
		ASSERT(set_end == window.ptr + cmd.used);
		check_plain_set(&set, &cmd, words);
	}
	return cmd.used;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct slice window = {(const char *)data, size};
	char *text = malloc(size + 1);
	size_t used;

	ASSERT(text != NULL);
	while (window.len > 0 && (used = check_command(window, text)) > 0)
		slice_advance(&window, used);
	free(text);
	return 0;
}
