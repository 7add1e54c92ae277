/* t/resp/test_parse.c: the RESP parser and the command table. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/resp/parse.h"
#include "proto/resp/table.h"

static const struct resp_limits usual = {.command_max = 1000};
static struct parse_error error;
static struct command cmd;

/* Parses a copy of exactly N bytes, so that a sanitizer sees a read behind them. */
static enum parse_result
parse_some(const char *text, size_t n, const struct resp_limits *limits)
{
	static char *copy;

	free(copy);
	copy = malloc(n);
	cr_assert_not_null(copy);
	return resp_parse(slice_of(memcpy(copy, text, n), n), limits, NULL, &cmd, &error);
}

/* REQUEST parses only when it is whole. WORDS are its arguments, each followed by '|'. */
static void
expect_words(const char *request, const char *words)
{
	const size_t len = strlen(request);
	char text[200], got[200] = "";
	struct resp_reader reader;

	for (size_t n = 1; n < len; n++) {
		cr_assert_eq(parse_some(request, n, &usual), PARSE_MORE, "%.*s", (int)n, request);
		cr_assert(cmd.used == 0 && cmd.need > n && cmd.need <= len);
	}
	cr_assert_eq(parse_some(request, len, &usual), PARSE_COMMAND, "%s", request);
	cr_assert_eq(cmd.used, len);
	reader = resp_reader_of(cmd.resp.bytes, text);
	for (size_t i = 0, at = 0; i < cmd.resp.argc; i++) {
		const struct slice word = resp_read(&reader);

		at +=
		    (size_t)snprintf(got + at, sizeof(got) - at, "%.*s|", (int)word.len, word.ptr);
	}
	cr_assert_str_eq(got, words);
}

static void
expect_error(const char *request, const struct resp_limits *limits, const char *text)
{
	char reply[200];

	(void)snprintf(reply, sizeof(reply), "-ERR Protocol error: %s\r\n", text);
	cr_assert_eq(parse_some(request, strlen(request), limits), PARSE_ERROR, "%.50s", request);
	cr_assert(error.close && slice_is(error.reply, reply), "%.50s: %.*s", request,
	    (int)error.reply.len, error.reply.ptr);
}

Test(parse, arrays)
{
	expect_words("*3\r\n$3\r\nsEt\r\n$0\r\n\r\n$12\r\n*1\r\n$2\r\nab\r\n\r\n",
	    "sEt||*1\r\n$2\r\nab\r\n|");
	cr_assert_eq(cmd.op, OP_RESP_SET);
	expect_words("*0\r\n", "");
	cr_assert_eq(cmd.op, OP_RESP_EMPTY);
	expect_words("*-1\r\n", "");
}

Test(parse, inline_commands)
{
	expect_words("PING\n", "PING|");
	expect_words("\xef\xbb\xbf \tget   k \r\n", "get|k|");
	cr_assert_eq(cmd.op, OP_RESP_GET);
	expect_words(
	    "x \"a b\\x41\\xZ\\n\\\"\" 'c\\n\\'' \"\" d\"e f\"\r\n", "x|a bAxZ\n\"|c\\n'||de f|");
	expect_words(" \r\n", "");
	cr_assert_eq(cmd.op, OP_RESP_EMPTY);
}

Test(parse, errors)
{
	static const char *const counts[] = {
	    "*x\r\n", "*\r\n", "*01\r\n", "*1\n", "*1048577\r\n", "*9999999999999999999999999"};
	static const char *const lengths[] = {"*1\r\n$-1\r\n", "*1\r\n$\r\n", "*1\r\n$+1\r\n",
	    "*1\r\n$1001\r\n", "*1\r\n$9223372036854775808\r\n"};
	const struct resp_limits stranger = {.command_max = 1 << 20, .stranger = true};
	static char endless[RESP_INLINE_MAX + 1];

	for (size_t i = 0; i < sizeof(counts) / sizeof(counts[0]); i++)
		expect_error(counts[i], &usual, "invalid multibulk length");
	for (size_t i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++)
		expect_error(lengths[i], &usual, "invalid bulk length");
	expect_error("*1\r\n*1\r\n", &usual, "expected '$', got '*'");
	expect_error("*1\r\n\r\n", &usual, "expected '$', got ' '");
	expect_error("*1\r\n$1\r\nabc", &usual, "invalid CRLF in request");
	expect_error("*2\r\n$990\r\n", &usual, "too big request");
	expect_error("*11\r\n", &stranger, "unauthenticated multibulk length");
	expect_error("*1\r\n$16385\r\n", &stranger, "unauthenticated bulk length");
	expect_error("get \"k\r\n", &usual, "unbalanced quotes in request");
	expect_error("get 'k'x\r\n", &usual, "unbalanced quotes in request");
	expect_error(memset(endless, 'a', RESP_INLINE_MAX), &usual, "too big inline request");
}

Test(parse, each_of_many_arguments_is_checked)
{
	const struct resp_limits tight = {.command_max = 705};
	char text[707] = "*100\r\n";

	for (size_t i = 0; i < 100; i++)
		memcpy(text + 6 + 7 * i, "$1\r\nx\r\n", 8);
	for (size_t n = 1; n < strlen(text); n++)
		cr_assert_eq(
		    parse_some(text, n, &(struct resp_limits){.command_max = 9999}), PARSE_MORE);
	expect_error(text, &tight, "too big request");
	text[6 + 7 * 80 + 5] = 'x';
	expect_error(text, &(struct resp_limits){.command_max = 9999}, "invalid CRLF in request");
}

/* Arguments that were checked before are made invalid. That shows only once the command is whole. */
Test(parse, progress_skips_what_was_checked)
{
	char text[] = "*3\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nc\r\n";
	struct resp_progress progress = {0};

	cr_assert_eq(resp_parse(slice_of(text, 12), &usual, &progress, &cmd, &error), PARSE_MORE);
	text[4] = '?';
	for (size_t n = 13; n < strlen(text); n++)
		cr_assert_eq(
		    resp_parse(slice_of(text, n), &usual, &progress, &cmd, &error), PARSE_MORE);
	cr_assert_eq(
	    resp_parse(slice_of_string(text), &usual, &progress, &cmd, &error), PARSE_ERROR);
}

Test(parse, head_of_a_long_command)
{
	const struct slice head = SLICE_LITERAL("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$500000\r\nvv");
	struct slice key;
	unsigned op;

	for (size_t n = 0; n <= head.len; n++)
		cr_assert_eq(resp_parse_head(slice_of(head.ptr, n), &op, &key), n >= 20, "%zu", n);
	cr_assert(op == OP_RESP_SET && slice_is(key, "k"));
}

/* The arity must cover the first key, and a command with a key must say what it does to it. */
Test(table, rows_are_sound)
{
	for (unsigned op = RESP_OP_FIRST; op < RESP_OP_END; op++) {
		const struct resp_row *row = resp_row(op);
		struct slice word = slice_of_string(row->name);
		const unsigned parent = resp_find(RESP_OP_NONE, slice_take_until(&word, '|'));

		cr_assert_eq(word.len > 0 ? resp_find(parent, word) : parent, op, "%s", row->name);
		cr_assert(row->first == 0 || row->step > 0, "%s", row->name);
		if (!(row->flags & CMD_KEY) || row->last <= RESP_NUMKEYS)
			continue;
		cr_assert(
		    row->first < abs(row->arity) && row->last < abs(row->arity), "%s", row->name);
		cr_assert(row->flags & (CMD_READ | CMD_WRITE | RESP_UNQUEUED), "%s", row->name);
	}
	cr_assert_eq(resp_find(RESP_OP_NONE, SLICE_LITERAL("get\0")), RESP_OP_NONE);
	cr_assert_eq(resp_find(RESP_OP_NONE, SLICE_LITERAL("(empty)")), RESP_OP_NONE);
}
