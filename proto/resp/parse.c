/* proto/resp/parse.c: see parse.h. */
#include "proto/resp/parse.h"

#include <string.h>

#include "base/assert.h"
#include "base/number.h"
#include "base/progress.h"
#include "proto/resp/keys.h"
#include "proto/resp/plain.h"

#define PROTOCOL_ERROR(text) SLICE_LITERAL("-ERR Protocol error: " text "\r\n")

/* The longest line with a length: a type, a sign, 19 digits and CRLF. */
#define LENGTH_LINE_MAX 23u

/* The shortest argument is "$0\r\n\r\n". */
#define BULK_MIN 6u

#define PLAIN_ARGUMENTS_MAX 64

/* The parser reports progress after this many arguments. */
#define MANY_ARGUMENTS 65536u

#define BYTE_ORDER_MARK "\xef\xbb\xbf"

bool
resp_parse_integer(struct slice s, int64_t *out)
{
	const size_t sign = s.len > 0 && s.ptr[0] == '-';

	if (s.len == 1 && s.ptr[0] >= '0' && s.ptr[0] <= '9') {
		*out = s.ptr[0] - '0';
		return true;
	}
	if (s.len > 1 && s.ptr[sign] == '0')
		return false;
	return number_parse_i64(s, out);
}

static enum parse_result
fail(struct parse_error *error, struct slice reply)
{
	*error = (struct parse_error){.reply = reply, .close = true};
	return PARSE_ERROR;
}

static enum parse_result
fail_oversized(struct parse_error *error, struct slice reply)
{
	*error = (struct parse_error){.reply = reply, .close = true, .oversized = true};
	return PARSE_ERROR;
}

/* ---------------------------------------------------------------- arrays */

/* Takes a line such as "$12\r\n" off the front of REST, which is not empty. */
static enum parse_result
take_any_length(struct slice *rest, int64_t *length)
{
	const size_t most = rest->len < LENGTH_LINE_MAX ? rest->len : LENGTH_LINE_MAX;
	size_t n = 1;

	while (n < most && rest->ptr[n] != '\n')
		n++;
	if (n == most)
		return most == LENGTH_LINE_MAX ? PARSE_ERROR : PARSE_MORE;
	if (rest->ptr[n - 1] != '\r' || !resp_parse_integer(slice_of(rest->ptr + 1, n - 2), length))
		return PARSE_ERROR;
	slice_advance(rest, n + 1);
	return PARSE_COMMAND;
}

/* The same, with a short way for 1 to 99. */
static ALWAYS_INLINE enum parse_result
take_length(struct slice *rest, int64_t *length)
{
	const char *p = rest->ptr + 1;

	if (unlikely(rest->len < sizeof("$99\r\n") - 1 || *p < '1' || *p > '9'))
		return take_any_length(rest, length);
	*length = *p++ - '0';
	if (*p >= '0' && *p <= '9')
		*length = *length * 10 + (*p++ - '0');
	if (unlikely(p[0] != '\r' || p[1] != '\n'))
		return take_any_length(rest, length);
	slice_advance(rest, (size_t)(p + 2 - rest->ptr));
	return PARSE_COMMAND;
}

/* The error names the byte, and must lie in static storage. */
static struct slice
expected_dollar(unsigned char got)
{
#define LINE(c)                                                                                    \
	{                                                                                          \
		"-ERR Protocol error: expected '$', got '", (c), "'\r\n"                           \
	}
#define LINES_4(c)  LINE(c), LINE((c) + 1), LINE((c) + 2), LINE((c) + 3)
#define LINES_16(c) LINES_4(c), LINES_4((c) + 4), LINES_4((c) + 8), LINES_4((c) + 12)
	static const struct {
		char before[40] __attribute__((nonstring));
		char got;
		char after[3] __attribute__((nonstring));
	} lines[] = {
	    LINES_16(32), LINES_16(48), LINES_16(64), LINES_16(80), LINES_16(96), LINES_16(112)};
#undef LINES_16
#undef LINES_4
#undef LINE
	const size_t i = got > ' ' && got < 127 ? (size_t)got - ' ' : 0;

	return slice_of((const char *)&lines[i], sizeof(lines[i]));
}

/* Checks the argument at p->at of WINDOW, and moves P behind it. PARSE_MORE sets *NEED. */
static ALWAYS_INLINE enum parse_result
check_bulk(struct slice window, const struct resp_limits *limits, struct resp_progress *p,
    struct slice *word, size_t *need, struct parse_error *error)
{
	struct slice rest = {window.ptr + p->at, window.len - p->at};
	enum parse_result result;
	int64_t length = 0;
	size_t end;

	*need = window.len + 1;
	if (rest.len == 0)
		return PARSE_MORE;
	if (rest.ptr[0] != '$')
		return fail(error, expected_dollar((unsigned char)rest.ptr[0]));
	if ((result = take_length(&rest, &length)) == PARSE_MORE)
		return result;
	if (result == PARSE_ERROR || length < 0)
		return fail(error, PROTOCOL_ERROR("invalid bulk length"));
	if ((uint64_t)length > limits->command_max)
		return fail_oversized(error, PROTOCOL_ERROR("invalid bulk length"));
	if (limits->stranger && length > RESP_STRANGER_BULK_MAX)
		return fail_oversized(error, PROTOCOL_ERROR("unauthenticated bulk length"));
	*need = end = window.len - rest.len + (size_t)length + 2;
	if (end + (size_t)(p->left - 1) * BULK_MIN > limits->command_max)
		return fail_oversized(error, PROTOCOL_ERROR("too big request"));
	if (end > window.len)
		return PARSE_MORE;
	if (memcmp(window.ptr + end - 2, "\r\n", 2) != 0)
		return fail(error, PROTOCOL_ERROR("invalid CRLF in request"));
	*word = slice_of(rest.ptr, (size_t)length);
	p->at = (uint32_t)end;
	p->left--;
	return PARSE_COMMAND;
}

/* Moves P behind the plain arguments that follow it, as long as more than LEAST are left and no limit
 * can be reached. */
static inline void
skip_plain_bulks(
    struct slice window, const struct resp_limits *limits, struct resp_progress *p, uint32_t least)
{
	const char *at = window.ptr + p->at, *next;
	uint32_t left = p->left;
	struct slice word;

	if (limits->stranger || window.len + (size_t)left * BULK_MIN > limits->command_max)
		return;
	for (; left > least && (next = resp_plain_bulk(at, window.ptr + window.len, &word)) != NULL;
	     left--)
		at = next;
	p->at = (uint32_t)(at - window.ptr);
	p->left = left;
}

static enum parse_result
check_bulks(struct slice window, const struct resp_limits *limits, struct resp_progress *p,
    size_t *need, struct parse_error *error)
{
	enum parse_result result = PARSE_COMMAND;
	struct slice word;

	for (;;) {
		const uint32_t end = p->left > MANY_ARGUMENTS ? p->left - MANY_ARGUMENTS : 0;

		while (p->left > end && result == PARSE_COMMAND) {
			skip_plain_bulks(window, limits, p, end + 1);
			result = check_bulk(window, limits, p, &word, need, error);
		}
		if (likely(end == 0) || result != PARSE_COMMAND)
			return result;
		progress_report();
	}
}

/* The short way for the COUNT arguments from AT on. Returns their end, or NULL unless all are plain. */
static ALWAYS_INLINE const char *
take_plain_bulks(const char *at, const char *end, uint32_t count, struct command *cmd)
{
	const uint32_t kept = count < RESP_KEPT_WORDS ? count : RESP_KEPT_WORDS;
	struct slice word;

	for (uint32_t i = 0; i < kept && at != NULL; i++)
		at = resp_plain_bulk(at, end, &cmd->resp.words[i]);
	for (uint32_t i = kept; i < count && at != NULL; i++)
		at = resp_plain_bulk(at, end, &word);
	cmd->resp.kept = (uint16_t)kept;
	return at;
}

/* Checks the whole array, and keeps its first arguments. On success p->at is its length. */
static enum parse_result
check_array(struct slice window, const struct resp_limits *limits, struct resp_progress *p,
    struct command *cmd, struct parse_error *error)
{
	struct slice rest = window;
	int64_t count = 0;
	enum parse_result result = take_length(&rest, &count);
	const char *end;
	uint16_t n = 0;

	*p = (struct resp_progress){0};
	if (result == PARSE_MORE)
		return parse_need_more(cmd, window.len + 1);
	if (result == PARSE_ERROR)
		return fail(error, PROTOCOL_ERROR("invalid multibulk length"));
	if (count > RESP_ARGUMENTS_MAX)
		return fail_oversized(error, PROTOCOL_ERROR("invalid multibulk length"));
	if (limits->stranger && count > RESP_STRANGER_ARGUMENTS_MAX)
		return fail_oversized(error, PROTOCOL_ERROR("unauthenticated multibulk length"));
	p->at = (uint32_t)(window.len - rest.len);
	p->left = cmd->resp.argc = count > 0 ? (uint32_t)count : 0;
	if (likely(count <= PLAIN_ARGUMENTS_MAX && !limits->stranger) &&
	    (end = take_plain_bulks(rest.ptr, rest.ptr + rest.len, p->left, cmd)) != NULL &&
	    (size_t)(end - window.ptr) <= limits->command_max) {
		*p = (struct resp_progress){.at = (uint32_t)(end - window.ptr)};
		return PARSE_COMMAND;
	}
	while (p->left > 0 && n < RESP_KEPT_WORDS) {
		result = check_bulk(window, limits, p, &cmd->resp.words[n], &cmd->need, error);
		if (unlikely(result != PARSE_COMMAND))
			return result;
		n++;
	}
	cmd->resp.kept = n;
	return likely(p->left == 0) ? result : check_bulks(window, limits, p, &cmd->need, error);
}

/* ---------------------------------------------------------------- inline commands */

/* Takes one byte of a string in QUOTE off REST, which is not empty, and decodes an escape. */
static char
take_quoted(struct slice *rest, char quote)
{
	static const char letters[] = "nrtba", bytes[] = "\n\r\t\b\a";
	const char *p = rest->ptr, *letter;

	if (p[0] != '\\' || rest->len < 2 || (quote == '\'' && p[1] != '\'')) {
		slice_advance(rest, 1);
		return p[0];
	}
	if (p[1] == 'x' && rest->len >= 4 && number_hex_digit(p[2]) >= 0 &&
	    number_hex_digit(p[3]) >= 0) {
		slice_advance(rest, 4);
		return (char)(number_hex_digit(p[2]) * 16 + number_hex_digit(p[3]));
	}
	slice_advance(rest, 2);
	letter = memchr(letters, p[1], sizeof(letters) - 1);
	return *(letter != NULL ? &bytes[letter - letters] : &p[1]);
}

/* Skips white space, and returns whether a word follows. */
static bool
has_word(struct resp_reader *r)
{
	while (r->rest.len > 0 && byte_is_space(r->rest.ptr[0]))
		slice_advance(&r->rest, 1);
	return r->rest.len > 0;
}

/* Decodes the word that R is at. False if a quote is not closed, or not at the end of the word. */
static bool
take_word(struct resp_reader *r, struct slice *word)
{
	struct slice *rest = &r->rest;
	char quote = '\0';

	*word = slice_of(r->text, 0);
	while (quote == '\0' && rest->len > 0 && !byte_is_space(rest->ptr[0])) {
		if (rest->ptr[0] == '"' || rest->ptr[0] == '\'')
			quote = rest->ptr[0];
		else
			r->text[word->len++] = rest->ptr[0];
		slice_advance(rest, 1);
	}
	while (quote != '\0' && rest->len > 0 && rest->ptr[0] != quote)
		r->text[word->len++] = take_quoted(rest, quote);
	r->text += word->len;
	if (quote == '\0' || rest->len == 0)
		return quote == '\0';
	slice_advance(rest, 1);
	return rest->len == 0 || byte_is_space(rest->ptr[0]);
}

/* Whether the first WORDS, of COUNT, are a line of an HTTP request. A web page can make a browser
 * send such a request to any port, with commands in its body. */
static bool
is_http(const struct slice words[3], uint32_t count)
{
	if (count == 3 && slice_has_prefix(words[2], "HTTP/") &&
	    (slice_has_prefix(words[1], "/") || slice_has_prefix(words[1], "http://")))
		return true;
	return count > 0 && (resp_word_is(words[0], "post") || resp_word_is(words[0], "host:"));
}

/* ---------------------------------------------------------------- arguments */

struct resp_reader
resp_reader_of(struct slice bytes, char *text)
{
	int64_t count;

	if (resp_is_inline(bytes)) {
		(void)slice_take_prefix(&bytes, BYTE_ORDER_MARK);
		return (struct resp_reader){bytes, text};
	}
	(void)take_length(&bytes, &count);
	return (struct resp_reader){bytes, NULL};
}

/* The bulk string that begins at P, and has been checked. */
static ALWAYS_INLINE struct slice
bulk_at(const char *p)
{
	size_t len = (size_t)(p[1] - '0');

	for (p += 2; *p != '\r'; p++)
		len = len * 10 + (size_t)(*p - '0');
	return slice_of(p + 2, len);
}

struct slice
resp_read(struct resp_reader *reader)
{
	struct slice word = {0};

	if (unlikely(reader->text != NULL)) {
		if (!has_word(reader) || !take_word(reader, &word))
			panic("an inline command parses in two ways");
		return word;
	}
	word = bulk_at(reader->rest.ptr);
	slice_advance(&reader->rest, (size_t)(word.ptr - reader->rest.ptr) + word.len + 2);
	return word;
}

void
resp_read_all(struct resp_reader reader, struct slice *words, uint32_t n)
{
	const char *at = reader.rest.ptr;

	if (unlikely(reader.text != NULL)) {
		for (uint32_t i = 0; i < n; i++)
			words[i] = resp_read(&reader);
		return;
	}
	for (uint32_t i = 0; i < n; i++) {
		const struct slice word = bulk_at(at);

		words[i] = word;
		at = word.ptr + word.len + 2;
	}
}

/* ---------------------------------------------------------------- commands */

/* Completes CMD, which is BYTES, by its first two WORDS. */
static enum parse_result
identify(struct command *cmd, struct slice bytes, const struct slice *words)
{
	const uint32_t argc = cmd->resp.argc;
	unsigned op = argc > 0 ? resp_find(RESP_OP_NONE, words[0]) : OP_RESP_EMPTY;

	cmd->resp.named = (uint16_t)op;
	if (op != RESP_OP_NONE && (resp_row(op)->flags & RESP_CONTAINER) && argc > 1)
		op = resp_find(op, words[1]);
	if (op != RESP_OP_NONE)
		cmd->resp.named = (uint16_t)op;
	if (op == RESP_OP_NONE || !resp_row_accepts(resp_row(op), argc))
		op = OP_RESP_INVALID;
	cmd->op = (uint16_t)op;
	cmd->used = bytes.len;
	cmd->resp.bytes = bytes;
	return PARSE_COMMAND;
}

/* Not inlined, because of its large stack frame. */
static __attribute__((noinline)) enum parse_result
parse_inline(struct slice window, struct command *cmd, struct parse_error *error)
{
	const size_t most = window.len < RESP_INLINE_MAX ? window.len : RESP_INLINE_MAX;
	const char *end = memchr(window.ptr, '\n', most);
	const struct slice line = {window.ptr, end != NULL ? (size_t)(end - window.ptr) + 1 : 0};
	struct slice words[4] = {{0}};
	char text[RESP_INLINE_MAX];
	struct resp_reader reader;
	uint32_t n = 0;

	if (end == NULL && most < RESP_INLINE_MAX)
		return parse_need_more(cmd, window.len + 1);
	if (end == NULL)
		return fail_oversized(error, PROTOCOL_ERROR("too big inline request"));
	reader = resp_reader_of(line, text);
	for (; has_word(&reader); n++)
		if (!take_word(&reader, &words[n < 3 ? n : 3]))
			return fail(error, PROTOCOL_ERROR("unbalanced quotes in request"));
	if (is_http(words, n))
		return fail(error, SLICE_LITERAL(""));
	cmd->resp.argc = n;
	cmd->resp.kept = 0;
	return identify(cmd, line, words);
}

/* PROGRESS only shows that the command is still incomplete. Then all of it is checked once more. */
static enum parse_result
parse_array(struct slice window, const struct resp_limits *limits, struct resp_progress *progress,
    struct command *cmd, struct parse_error *error)
{
	enum parse_result result;

	if (progress->left > 0 && progress->at <= window.len &&
	    check_bulks(window, limits, progress, &cmd->need, error) == PARSE_MORE)
		return PARSE_MORE;
	result = check_array(window, limits, progress, cmd, error);
	if (result == PARSE_COMMAND)
		return identify(cmd, slice_of(window.ptr, progress->at), cmd->resp.words);
	return result;
}

static ALWAYS_INLINE void
clear(struct command *cmd)
{
	cmd->op = OP_RESP_INVALID;
	cmd->noreply = false;
	cmd->exptime = 0;
	cmd->size = cmd->client_flags = 0;
	cmd->key = cmd->rest = cmd->value = SLICE_LITERAL("");
}

void
resp_identify(struct command *cmd)
{
	clear(cmd);
	(void)identify(cmd, cmd->resp.bytes, cmd->resp.words);
}

enum parse_result
resp_parse(struct slice window, const struct resp_limits *limits, struct resp_progress *progress,
    struct command *cmd, struct parse_error *error)
{
	struct resp_progress none = {0};
	enum parse_result result;

	ASSERT(window.len > 0 && limits->command_max <= INT32_MAX);
	clear(cmd);
	if (unlikely(resp_is_inline(window)))
		result = parse_inline(window, cmd, error);
	else
		result =
		    parse_array(window, limits, progress != NULL ? progress : &none, cmd, error);
	if (result != PARSE_COMMAND)
		cmd->used = result == PARSE_ERROR ? window.len : 0;
	return result;
}

bool
resp_parse_head(struct slice head, unsigned *op, struct slice *key)
{
	const struct resp_limits limits = {.command_max = INT32_MAX};
	struct resp_progress progress;
	struct parse_error error;
	struct command cmd;
	uint32_t whole;

	if (head.len == 0 || resp_is_inline(head) ||
	    check_array(head, &limits, &progress, &cmd, &error) != PARSE_MORE ||
	    progress.left == 0 || (whole = cmd.resp.argc - progress.left) < 2)
		return false;
	(void)identify(&cmd, head, cmd.resp.words);
	*op = cmd.op;
	if (!(resp_row(*op)->flags & CMD_KEY) || resp_row_is_movable(resp_row(*op)) ||
	    (uint32_t)resp_row(*op)->first >= whole)
		return false;
	ASSERT(resp_row(*op)->first < RESP_KEPT_WORDS);
	*key = cmd.resp.words[resp_row(*op)->first];
	return true;
}
