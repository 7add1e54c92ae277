/* server/resp/recognise.c: tells Redis clients from memcached clients by their first bytes.
 *
 * Client libraries begin with '*'. People, health checks and `redis-cli --pipe` send inline
 * commands. A first line is taken for one only if it cannot be a memcached command, not even one
 * that was typed in upper case.
 */
#include <ctype.h>
#include <string.h>

#include "server/resp/impl.h"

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

enum recognition
resp_recognise(struct slice window)
{
	struct slice word;

	if (window.ptr[0] == '*')
		return RECOGNITION_YES;
	if (window.len < 3 && memcmp(window.ptr, "\xef\xbb\xbf", window.len) == 0)
		return RECOGNITION_UNDECIDED;
	(void)slice_take_prefix(&window, "\xef\xbb\xbf");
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
