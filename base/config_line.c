/* base/config_line.c: see config_line.h. */
#include "base/config_line.h"

#include <string.h>
#include <strings.h>

#include "base/slice.h"

#define SPACES " \t\v\f"

static bool
is_space(char c)
{
	return c != '\0' && strchr(SPACES, c) != NULL;
}

/* Replaces the characters that text pasted from a web page or a word processor brings along. */
static void
replace_typography(char *text)
{
	static const struct {
		const char *utf8;
		char plain;
	} forms[] = {{"\u00a0", ' '}, {"\u201c", '"'}, {"\u201d", '"'}, {"\u2018", '\''},
	    {"\u2019", '\''}, {"\u200b", '\0'}};
	const size_t count = sizeof(forms) / sizeof(forms[0]);
	char *out = text;

	while (*text != '\0') {
		size_t i = 0;

		while (i < count && strncmp(text, forms[i].utf8, strlen(forms[i].utf8)) != 0)
			i++;
		if (i == count) {
			*out++ = *text++;
			continue;
		}
		text += strlen(forms[i].utf8);
		if (forms[i].plain != '\0')
			*out++ = forms[i].plain;
	}
	*out = '\0';
}

/* Copies the text between the quote at *IN and its partner to *OUT, and advances both. */
static bool
copy_quoted(char **in, char **out)
{
	char *end = strchr(*in + 1, **in);
	size_t len;

	if (end == NULL)
		return false;
	len = (size_t)(end - *in - 1);
	memmove(*out, *in + 1, len);
	*out += len;
	*in = end + 1;
	return true;
}

/* Splits TEXT into words as a shell does, without any expansion. */
static const char *
parse_words(struct config_line *line, char *text)
{
	static char program[] = "";
	bool more = true;

	line->argv[line->argc++] = program;
	while (more) {
		char *out = text;

		if (line->argc > CONFIG_WORDS_MAX)
			return "the line has too many words; put each option on its own line";
		line->argv[line->argc++] = out;
		while (*text != '\0' && *text != '#' && !is_space(*text)) {
			if (!byte_is_quote(*text)) {
				text += text[0] == '\\' && text[1] != '\0';
				*out++ = *text++;
			} else if (!copy_quoted(&text, &out)) {
				return "the closing quote is missing";
			}
		}
		text += strspn(text, SPACES);
		more = *text != '\0' && *text != '#';
		*out = '\0';
	}
	return NULL;
}

/* Removes the quotes, the comment and the trailing spaces from TEXT. A quote opens only at the
 * start of a word or of a list element, so an apostrophe in a file name needs no care. */
static bool
clean_value(char *text)
{
	char *out = text, *end = text;
	char before = ' ';

	while (*text != '\0' && !(*text == '#' && (is_space(before) || before == '\0'))) {
		if (byte_is_quote(*text) && (is_space(before) || before == ',')) {
			if (!copy_quoted(&text, &out))
				return false;
			before = '\0';
		} else {
			text += text[0] == '\\' && text[1] == '#';
			before = *out++ = *text++;
		}
		if (!is_space(before))
			end = out;
	}
	*end = '\0';
	return true;
}

static const char *
parse_named(struct config_line *line, char *text)
{
	char *name_end = text + strcspn(text, SPACES "=:#");
	char *value = name_end + (*name_end == ':');
	bool has_value;

	if (name_end == text)
		return "expected an option name at the start of the line";
	value += strspn(value, SPACES);
	if (*value == '=')
		value += 1 + strspn(value + 1, SPACES);
	has_value = *value != '\0' && *value != '#';
	/* A template that was left blank must not turn a flag on. */
	if (!has_value && value > name_end + strspn(name_end, SPACES))
		return "the option requires a value after \"=\" or \":\"";
	*name_end = '\0';
	line->name = text;
	line->value = has_value ? value : NULL;
	return !has_value || clean_value(value) ? NULL : "the closing quote is missing";
}

const char *
config_line_parse(struct config_line *line, char *text)
{
	*line = (struct config_line){0};
	replace_typography(text);
	text += strspn(text, SPACES);
	if (*text == '\0' || *text == '#' || *text == ';')
		return NULL;
	return *text == '-' ? parse_words(line, text) : parse_named(line, text);
}

bool
config_parse_bool(const char *text, bool *out)
{
	static const char *const words[] = {"no", "yes", "false", "true", "off", "on", "0", "1"};

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
		if (strcasecmp(text, words[i]) == 0) {
			*out = i % 2 == 1;
			return true;
		}
	}
	return false;
}
