/* base/redis_words.c: see redis_words.h. */
#include "base/redis_words.h"

#include "base/number.h"

#define SPACES " \t\n\v\f\r"

/* Takes one character, which may be an escape, from within the quotes QUOTE. */
static char
take_quoted(char **from, char quote)
{
	static const char letters[] = "nrtba", meanings[] = "\n\r\t\b\a";
	const char *p = *from, *letter;

	if (p[0] != '\\' || p[1] == '\0' || (quote == '\'' && p[1] != '\''))
		return *(*from)++;
	if (p[1] == 'x' && number_hex_digit(p[2]) >= 0 && number_hex_digit(p[3]) >= 0) {
		*from += 4;
		return (char)(number_hex_digit(p[2]) * 16 + number_hex_digit(p[3]));
	}
	*from += 2;
	letter = strchr(letters, p[1]);
	return *(letter != NULL ? &meanings[letter - letters] : &p[1]);
}

/* Ends the word at *CURSOR with a NUL, and moves *CURSOR behind it. Returns what is wrong, or NULL. */
static const char *
take_word(char **cursor, bool has_quotes)
{
	char *to = *cursor, *from = to + strcspn(to, has_quotes ? SPACES "\"'" : SPACES);
	const char quote = *from;

	if (memmem(to, (size_t)(from - to), "\xC2\xA0", 2) != NULL)
		return "the line has a no-break space, as text from web pages does; use ordinary spaces";
	to = from;
	if (quote == '"' || quote == '\'') {
		for (from++; *from != quote;) {
			if (*from == '\0')
				return "a closing quote is missing";
			if ((*to++ = take_quoted(&from, quote)) == '\0')
				return "\\x00 is not supported; for a password, give its hash as #HASH in a user line";
		}
		if (*++from != '\0' && !byte_is_space(*from))
			return "a space must follow the closing quote";
	}
	*cursor = from + (*from != '\0');
	*to = '\0';
	return NULL;
}

const char *
redis_words_split(struct redis_words *words, char *line, bool has_quotes)
{
	const char *problem = NULL;

	*words = (struct redis_words){0};
	line += strspn(line, SPACES);
	if (*line == '#')
		return NULL;
	words->list = calloc(strlen(line) / 2 + 1, sizeof(words->list[0]));
	if (words->list == NULL)
		return "out of memory";
	for (; *line != '\0' && problem == NULL; line += strspn(line, SPACES)) {
		words->list[words->count++] = line;
		problem = take_word(&line, has_quotes);
	}
	return problem;
}
