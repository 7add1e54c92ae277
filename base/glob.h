/* base/glob.h: the patterns of Redis' KEYS, SCAN, PSUBSCRIBE and CONFIG GET.
 *
 *	*        any bytes, or none        [abc] [a-c]   one of these bytes
 *	?        one byte                  [^abc]        any other byte
 *	\x       the byte x
 *
 * Every pattern is valid: a set without "]" ends with the pattern. As in Redis, the empty text
 * matches only the empty pattern, not "*". fnmatch(3) cannot be used, because it stops at a zero
 * byte and depends on the locale.
 *
 * A match uses no memory, and at worst as many steps as the product of the two lengths.
 */
#ifndef BASE_GLOB_H
#define BASE_GLOB_H

#include <stdbool.h>
#include <stddef.h>

#include "base/slice.h"

bool glob_match(struct slice pattern, struct slice text);

/* The same without regard to the case of ASCII letters. */
bool glob_match_nocase(struct slice pattern, struct slice text);

/* Like glob_match, and takes its steps off *BUDGET. If that reaches 0, the match is given up and the
 * result means nothing. */
bool glob_match_within(struct slice pattern, struct slice text, size_t *budget);

/* Whether PATTERN matches PREFIX and ends with a star, so that it matches whatever follows PREFIX.
 * A pattern of only stars covers the empty prefix. */
bool glob_covers(struct slice pattern, struct slice prefix);

/* Returns how many bytes at the front of PATTERN have no special meaning. Every text that matches
 * begins with these bytes. */
size_t glob_prefix(struct slice pattern);

#endif
