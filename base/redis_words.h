/* base/redis_words.h: the words of redis.conf. No I/O; any thread. */
#ifndef BASE_REDIS_WORDS_H
#define BASE_REDIS_WORDS_H

#include <stdbool.h>
#include <stddef.h>

struct redis_words {
	char **list; /* from malloc; the words are parts of the line */
	size_t count;
};

/* Splits LINE in place. A line that starts with # has no words. With HAS_QUOTES, a word may be in
 * "..." with the escapes of C, or in '...' with \' alone; an ACL file has no quotes. Returns NULL, or
 * what is wrong. The caller frees words->list in either case. */
const char *redis_words_split(struct redis_words *words, char *line, bool has_quotes);

#endif
