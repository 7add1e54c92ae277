/* server/resp/recognise.c: tells Redis clients from memcached clients by their first bytes.
 *
 * Client libraries begin with '*'. People, health checks and `redis-cli --pipe` send inline
 * commands. A first line is taken for one only if it cannot be a memcached command, not even one
 * that was typed in upper case. Under a Redis profile, any Redis command is taken for one unless
 * the line is valid for memcached as it stands.
 */
#include <ctype.h>
#include <string.h>

#include "base/number.h"
#include "proto/classic.h"
#include "server/core/worker.h"
#include "server/resp/impl.h"
#include "server/settings/settings.h"

/* No command has a longer name. */
#define WORD_MAX 32u

/* Whether WORD is a command of memcached's text protocol, in any case. */
static bool
is_memcached_word(struct slice word)
{
	for (unsigned op = 0; op < OP_COUNT; op++) {
		struct slice name = slice_of_string(command_infos[op].name);

		name = slice_take_until(&name, ' ');
		if (command_rows[op].protocol == PROTOCOL_TEXT && name.len == word.len &&
		    strncasecmp(name.ptr, word.ptr, word.len) == 0)
			return true;
	}
	return false;
}

static bool
is_greeting(struct slice word)
{
	return resp_word_is(word, "ping") || resp_word_is(word, "hello") ||
	    resp_word_is(word, "auth") || resp_word_is(word, "info");
}

static bool
is_upper_case(struct slice word)
{
	for (size_t i = 0; i < word.len; i++)
		if (islower((unsigned char)word.ptr[i]))
			return false;
	return true;
}

/* Both protocols have SET, APPEND, INCR and DECR. In memcached's, three numbers follow the key, or
 * one if the command IS_COUNTER. REST is the window behind the command's name. */
static enum recognition
recognise_arguments(struct slice rest, bool is_counter)
{
	const bool whole = memchr(rest.ptr, '\n', rest.len) != NULL;
	struct slice line = slice_take_until(&rest, '\n'), words[4];
	unsigned n;

	if (!whole && line.len < PROTO_LINE_MAX / 2)
		return RECOGNITION_UNDECIDED;
	if (line.len > 0 && line.ptr[line.len - 1] == '\r')
		line.len--;
	n = proto_tokens_next(&line, words, 4);
	if (is_counter)
		return n == 1 ? RECOGNITION_YES : RECOGNITION_NO;
	if (n == 4 && isdigit((unsigned char)words[1].ptr[0]) &&
	    isdigit((unsigned char)words[3].ptr[0]) && !isalpha((unsigned char)words[2].ptr[0]))
		return RECOGNITION_NO;
	return n >= 2 ? RECOGNITION_YES : RECOGNITION_NO;
}

/* Whether LINE has the form of one of memcached's commands with a key, even if the key or the value is
 * too long. The data block of such a line must not be executed. */
static bool
has_memcached_form(struct slice line)
{
	static const struct {
		const char *name;
		unsigned numbers; /* that follow the key */
	} forms[] = {{"get", 0}, {"incr", 1}, {"decr", 1}, {"touch", 1}, {"set", 3}, {"append", 3},
	    {"restore", 3}};
	struct slice words[5];
	unsigned n, numbers = 0;
	int64_t number;

	while (line.len > 0 && byte_is_space(line.ptr[line.len - 1]))
		line.len--;
	n = proto_tokens_next(&line, words, 5);
	while (2 + numbers < n && number_parse_i64(words[2 + numbers], &number))
		numbers++;
	for (size_t i = 0; n >= 2 && i < sizeof(forms) / sizeof(forms[0]); i++)
		if (slice_is(words[0], forms[i].name))
			return numbers >= forms[i].numbers;
	return false;
}

/* WINDOW begins with a name that both protocols have. */
static enum recognition
recognise_shared(const struct conn *c, struct slice window)
{
	const char *end = memchr(window.ptr, '\n', window.len);
	struct parse_error error;
	struct command cmd;

	if (end == NULL && window.len <= PROTO_LINE_MAX)
		return RECOGNITION_UNDECIDED;
	if (end != NULL)
		window.len = (size_t)(end + 1 - window.ptr);
	if (has_memcached_form(window))
		return RECOGNITION_NO;
	if (classic_parse(window, &c->worker->server->limits, &cmd, &error) == PARSE_ERROR)
		return RECOGNITION_YES;
	/* The parser leaves the arguments of these two to their executors. */
	if (cmd.op == OP_WATCH && cmd.admin.numbers[0] == 0)
		return RECOGNITION_YES;
	if (cmd.op == OP_CONFIG_GET &&
	    (cmd.admin.count != 1 || !slice_is(cmd.admin.words[0], "cluster")))
		return RECOGNITION_YES;
	return RECOGNITION_NO;
}

static bool
ends_name(char byte)
{
	return byte_is_space(byte) || byte == '"' || byte == '\'';
}

/* As in Redis, blank lines may come first, and the name may be indented or quoted. */
static enum recognition
recognise_for_profile(const struct conn *c, struct slice window)
{
	size_t line = 0, begin = 0, end;
	struct slice word;

	for (; begin < window.len && ends_name(window.ptr[begin]); begin++)
		if (window.ptr[begin] == '\n')
			line = begin + 1;
	for (end = begin; end < window.len; end++)
		if (!isalnum((unsigned char)window.ptr[end]) && window.ptr[end] != '_')
			break;
	word = slice_of(window.ptr + begin, end - begin);
	if (begin > PROTO_LINE_MAX || word.len > WORD_MAX)
		return RECOGNITION_NO;
	if (end == window.len)
		return RECOGNITION_UNDECIDED;
	if (window.ptr[line] == '*')
		return RECOGNITION_YES;
	if (!ends_name(window.ptr[end]) || resp_find(RESP_OP_NONE, word) == RESP_OP_NONE)
		return RECOGNITION_NO;
	slice_advance(&window, line);
	return is_memcached_word(word) ? recognise_shared(c, window) : RECOGNITION_YES;
}

enum recognition
resp_recognise(const struct conn *c, struct slice window)
{
	struct slice word;

	if (window.ptr[0] == '*')
		return RECOGNITION_YES;
	if (window.len < 3 && memcmp(window.ptr, "\xef\xbb\xbf", window.len) == 0)
		return RECOGNITION_UNDECIDED;
	(void)slice_take_prefix(&window, "\xef\xbb\xbf");
	if (settings_replace_redis(c->worker->server->settings))
		return recognise_for_profile(c, window);
	word = slice_of(window.ptr, 0);
	while (word.len < window.len && word.len <= WORD_MAX &&
	    isalpha((unsigned char)word.ptr[word.len]))
		word.len++;
	slice_advance(&window, word.len);
	if (window.len == 0)
		return RECOGNITION_UNDECIDED;
	if (!byte_is_space(window.ptr[0]))
		return RECOGNITION_NO;
	if (slice_is(word, "SET") || slice_is(word, "APPEND"))
		return recognise_arguments(window, false);
	if (slice_is(word, "INCR") || slice_is(word, "DECR"))
		return recognise_arguments(window, true);
	if (is_greeting(word) ||
	    (is_upper_case(word) && resp_find(RESP_OP_NONE, word) != RESP_OP_NONE &&
		!is_memcached_word(word)))
		return RECOGNITION_YES;
	return RECOGNITION_NO;
}
