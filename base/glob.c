/* base/glob.c: see glob.h.
 *
 * Everything but a star matches exactly one byte. So after a mismatch it is enough to give one more
 * byte to the last star; earlier stars are never tried again (Russ Cox, "Glob Matching Can Be Simple
 * And Fast Too", 2017).
 */
#include "base/glob.h"

#include <stdint.h>
#include <string.h>

static unsigned
byte_of(char c, bool nocase)
{
	const unsigned byte = (unsigned char)c;

	return nocase && byte >= 'A' && byte <= 'Z' ? byte - 'A' + 'a' : byte;
}

/* Takes one member or range off the front of SET. Returns whether it has BYTE. */
static bool
take_member(struct slice *set, unsigned byte, bool nocase)
{
	const bool escaped = set->len >= 2 && set->ptr[0] == '\\';
	const bool range = !escaped && set->len >= 3 && set->ptr[1] == '-';
	const unsigned from = byte_of(set->ptr[escaped], nocase);
	const unsigned to = range ? byte_of(set->ptr[2], nocase) : from;

	slice_advance(set, range ? 3 : escaped ? 2 : 1);
	return (from <= byte && byte <= to) || (to <= byte && byte <= from);
}

/* Takes a set, whose "[" is gone, off the front of PATTERN. Returns whether BYTE matches it. */
static bool
take_set(struct slice *pattern, unsigned byte, bool nocase)
{
	const bool negated = slice_take_prefix(pattern, "^");
	bool found = false;

	while (pattern->len > 0 && !slice_take_prefix(pattern, "]"))
		found |= take_member(pattern, byte, nocase);
	return found != negated;
}

/* Takes the element for one byte off the front of PATTERN. Returns whether BYTE matches it. */
static bool
take_one(struct slice *pattern, unsigned byte, bool nocase)
{
	char c = pattern->ptr[0];

	slice_advance(pattern, 1);
	if (c == '?')
		return true;
	if (c == '[')
		return take_set(pattern, byte, nocase);
	if (c == '\\' && pattern->len > 0) {
		c = pattern->ptr[0];
		slice_advance(pattern, 1);
	}
	return byte_of(c, nocase) == byte;
}

/* Takes all stars off the front of PATTERN. Returns whether there were any. */
static bool
take_stars(struct slice *pattern)
{
	const size_t before = pattern->len;

	while (pattern->len > 0 && pattern->ptr[0] == '*')
		slice_advance(pattern, 1);
	return pattern->len < before;
}

static void
spend(size_t *budget, size_t steps)
{
	*budget -= steps < *budget ? steps : *budget;
}

static bool
is_special(char c)
{
	return c == '*' || c == '?' || c == '[' || c == '\\';
}

/* The first place of TEXT from AT on that has BYTE, or its end. Each place that it passes costs the
 * two steps of a mismatch. */
static size_t
seek_byte(struct slice text, size_t at, char byte, size_t *budget)
{
	const char *found = memchr(text.ptr + at, byte, text.len - at);
	const size_t place = found != NULL ? (size_t)(found - text.ptr) : text.len;

	spend(budget, 2 * (place - at));
	return place;
}

static inline bool
match(struct slice pattern, struct slice text, bool nocase, size_t *budget)
{
	struct slice after_star = {NULL, 0};
	size_t star_end = 0; /* the last star has matched TEXT up to here */
	bool fits;

	if (text.len == 0)
		return pattern.len == 0;
	for (size_t at = 0; *budget != 0 && at < text.len;) {
		const size_t before = pattern.len;

		if (take_stars(&pattern)) {
			after_star = pattern;
			star_end = at;
			if (pattern.len == 0)
				return true;
		}
		fits = pattern.len > 0 && take_one(&pattern, byte_of(text.ptr[at], nocase), nocase);
		spend(budget, 1 + before - pattern.len);
		if (fits) {
			at++;
		} else if (after_star.len > 0) {
			pattern = after_star;
			star_end++;
			if (!nocase && !is_special(pattern.ptr[0]))
				star_end = seek_byte(text, star_end, pattern.ptr[0], budget);
			at = star_end;
		} else {
			return false;
		}
	}
	(void)take_stars(&pattern);
	return pattern.len == 0;
}

bool
glob_match(struct slice pattern, struct slice text)
{
	return match(pattern, text, false, &(size_t){SIZE_MAX});
}

bool
glob_match_nocase(struct slice pattern, struct slice text)
{
	return match(pattern, text, true, &(size_t){SIZE_MAX});
}

bool
glob_match_within(struct slice pattern, struct slice text, size_t *budget)
{
	return match(pattern, text, false, budget);
}

bool
glob_covers(struct slice pattern, struct slice prefix)
{
	struct slice rest = pattern;
	bool is_open = take_stars(&rest);

	if (rest.len == 0)
		return is_open;
	while (rest.len > 0) {
		(void)take_one(&rest, 0, false);
		is_open = take_stars(&rest);
	}
	return is_open && glob_match(pattern, prefix);
}

size_t
glob_prefix(struct slice pattern)
{
	size_t n = 0;

	while (n < pattern.len && !is_special(pattern.ptr[n]))
		n++;
	return n;
}
