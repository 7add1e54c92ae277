/* proto/resp/library.c: see library.h. */
#include "proto/resp/library.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "proto/resp/rdb_input.h"

#define WORD_MAX (LIBRARY_NAME_MAX + sizeof("name=") - 1)

enum { RDB_LIBRARY = 0xf5, RDB_LIBRARY_PRE_GA };

/* ---------------------------------------------------------------- the first line */

bool
library_name_is_valid(struct slice name)
{
	for (size_t i = 0; i < name.len; i++)
		if (!isalnum((unsigned char)name.ptr[i]) && name.ptr[i] != '_')
			return false;
	return name.len > 0;
}

static bool
fail(char error[LIBRARY_ERROR_MAX], const char *what, const char *word)
{
	(void)snprintf(error, LIBRARY_ERROR_MAX, "%s%.128s", what, word);
	return false;
}

static bool
is_at_word_end(struct slice line)
{
	return line.len == 0 || isspace((unsigned char)line.ptr[0]);
}

/* Copies the next word without its quotes. False if a quote does not end the word, or it is too long. */
static bool
take_word(struct slice *line, char word[WORD_MAX + 1])
{
	char quote = '\0';
	size_t n = 0;

	while (line->len > 0 && (quote != '\0' || !is_at_word_end(*line))) {
		const char c = line->ptr[0];

		slice_advance(line, 1);
		if (quote == '\0' && (c == '"' || c == '\''))
			quote = c;
		else if (c != '\0' && c == quote && is_at_word_end(*line))
			quote = '\0';
		else if (c != '\0' && c != quote && n < WORD_MAX)
			word[n++] = c;
		else
			return false;
	}
	while (line->len > 0 && is_at_word_end(*line))
		slice_advance(line, 1);
	word[n] = '\0';
	return quote == '\0';
}

static bool
has_valid_words(struct slice line)
{
	char word[WORD_MAX + 1];

	while (line.len > 0)
		if (!take_word(&line, word))
			return false;
	return true;
}

static bool
take_name(struct slice line, struct library_head *head, char error[LIBRARY_ERROR_MAX])
{
	char word[WORD_MAX + 1];
	bool has_name = false;

	while (line.len > 0 && take_word(&line, word)) {
		if (strncasecmp(word, "name=", 5) != 0)
			return fail(error, "Invalid metadata value given: ", word);
		if (has_name)
			return fail(error,
			    "Invalid metadata value, name argument was given multiple times", "");
		memcpy(head->name, word + 5, strlen(word + 5) + 1);
		has_name = true;
	}
	if (!has_name)
		return fail(error, "Library name was not given", "");
	return library_name_is_valid(slice_of_string(head->name)) ||
	    fail(error, LIBRARY_BAD_NAME, "");
}

bool
library_parse_head(struct slice code, struct library_head *head, char error[LIBRARY_ERROR_MAX])
{
	struct slice rest = code, line;
	char engine[WORD_MAX + 1];

	if (!slice_has_prefix(code, "#!"))
		return fail(error, "Missing library metadata", "");
	if (code.len > LIBRARY_CODE_MAX)
		return fail(error, "a library can have at most 1 MiB of code", "");
	line = slice_take_until(&rest, '\n');
	head->len = line.len;
	slice_advance(&line, 2);
	if (head->len == code.len || !has_valid_words(line) || !take_word(&line, engine))
		return fail(error, "Invalid library metadata", "");
	if (!take_name(line, head, error))
		return false;
	if (strcasecmp(engine, "lua") == 0)
		return true;
	(void)snprintf(error, LIBRARY_ERROR_MAX, "Engine '%.128s' not found", engine);
	return false;
}

/* ---------------------------------------------------------------- the payload */

void
library_dump(struct buffer *payload, struct slice code)
{
	char head[1 + DUMP_LENGTH_MAX] = {(char)RDB_LIBRARY};

	buffer_append(
	    payload, slice_of(head, (size_t)(dump_write_length(head + 1, code.len) - head)));
	buffer_append(payload, code);
}

void
library_dump_end(struct buffer *payload)
{
	const uint64_t crc = dump_checksum(0, buffer_bytes(payload));
	char *tail = buffer_extend(payload, DUMP_TAIL_SIZE);

	if (tail != NULL)
		(void)dump_write_tail(tail, DUMP_FOR_REDIS_7, crc);
}

bool
library_restore_begin(struct slice *payload)
{
	if (payload->len < DUMP_TAIL_SIZE || dump_checksum(0, *payload) != 0)
		return false;
	payload->len -= DUMP_TAIL_SIZE;
	/* The checksum misses the loss of a last byte that was 0. The version is then above 255. */
	return payload->ptr[payload->len + 1] == 0;
}

const char *
library_restore(struct slice *payload, struct buffer *code)
{
	struct rdb_input in = {.bytes = *payload};
	const uint64_t type = rdb_take_big(&in, 1);
	struct dump_string string;
	char *to;

	if (type != RDB_LIBRARY)
		return type == RDB_LIBRARY_PRE_GA ? "Pre-GA function format not supported"
						  : "given type is not a function";
	string = rdb_take_string(&in, LIBRARY_CODE_MAX);
	if (in.status == RDB_TOO_LARGE)
		return "a library can have at most 1 MiB of code";
	if (in.status != RDB_OK)
		return "Failed loading library payload";
	code->len = 0;
	if ((to = buffer_extend(code, string.size + 1)) == NULL)
		return "out of memory";
	code->len--;
	*payload = in.bytes;
	return dump_decode(&string, to) ? NULL : "Failed loading library payload";
}
