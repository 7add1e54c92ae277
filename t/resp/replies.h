/* t/resp/replies.h: reads replies whose bytes a test does not know in advance (see dialogue.h). */
#ifndef T_RESP_REPLIES_H
#define T_RESP_REPLIES_H

#include <inttypes.h>

#include "base/key_name.h"
#include "t/resp/dialogue.h"

/* Takes the next N bytes. Returns them as a string, which the caller frees. */
static inline char *
hear_bytes(struct speaker *s, size_t n)
{
	char *text = calloc(1, n + 1);

	for (unsigned i = 0; s->received.len < n && i < TALK_TURNS; i++)
		talk_turn(s->talk);
	ASSERT(text != NULL && n > 0 && s->received.len >= n);
	memcpy(text, s->received.bytes, n);
	ASSERT(talk_receives(s, slice_of(text, n)));
	return text;
}

/* Takes a line such as "*3", which must begin with TYPE, and returns its number. */
static inline int64_t
hear_number(struct speaker *s, char type)
{
	const char *end = NULL;
	int64_t number;
	char *line;

	for (unsigned i = 0; i < TALK_TURNS; i++) {
		if (s->received.len > 0 && (end = memchr(s->received.bytes, '\n', s->received.len)))
			break;
		talk_turn(s->talk);
	}
	ASSERT(end != NULL);
	line = hear_bytes(s, (size_t)(end + 1 - s->received.bytes));
	cr_assert_eq(line[0], type, "got %s", line);
	number = strtoll(line + 1, NULL, 10);
	free(line);
	return number;
}

/* Takes a bulk string, which the caller frees. */
static inline char *
hear_bulk(struct speaker *s)
{
	const size_t n = (size_t)hear_number(s, '$');
	char *text = hear_bytes(s, n + 2);

	text[n] = '\0';
	return text;
}

/* PARTS ends with NULL. A part that begins with "!" must be absent. */
static inline void
expect_text(struct speaker *s, const char *command, const char *const *parts)
{
	char *text;

	talk_ask(s, "%s", command);
	text = hear_bulk(s);
	for (; *parts != NULL; parts++)
		cr_assert((strstr(text, *parts + (**parts == '!')) == NULL) == (**parts == '!'),
		    "%s: %s in %s", command, *parts, text);
	free(text);
}

/* The reply to COMMAND is a bulk string that contains the other arguments. */
#define EXPECT_TEXT(s, command, ...) expect_text(s, command, (const char *[]){__VA_ARGS__, NULL})

#endif
