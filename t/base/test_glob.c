/* t/base/test_glob.c: Redis' glob patterns. */
#include <criterion/criterion.h>
#include <fnmatch.h>

#include "base/glob.h"

static bool
matches(const char *pattern, const char *text)
{
	return glob_match(slice_of_string(pattern), slice_of_string(text));
}

Test(glob, has_the_quirks_of_redis)
{
	static const struct {
		const char *pattern, *text;
		bool matches;
	} cases[] = {
	    {"", "", true},
	    {"*", "", false},
	    {"a**", "a", true},
	    {"h[^e]llo", "hallo", true},
	    {"h[^e]llo", "hello", false},
	    {"[!a]", "!", true},
	    {"[c-a]", "b", true},
	    {"[a-]", "^", true},
	    {"[]a", "a", false},
	    {"[^]", "x", true},
	    {"[ab", "b", true},
	    {"[", "[", false},
	    {"[\\]]", "]", true},
	    {"[a\\-c]", "b", false},
	    {"\\*", "*", true},
	    {"\\*", "a", false},
	    {"a\\", "a\\", true},
	    {"A", "a", false},
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		cr_expect_eq(matches(cases[i].pattern, cases[i].text), cases[i].matches, "%s on %s",
		    cases[i].pattern, cases[i].text);
	cr_expect(glob_match(SLICE_LITERAL("a\0?"), SLICE_LITERAL("a\0\0")));
	cr_expect(glob_match_nocase(SLICE_LITERAL("MAX[K-N]*"), SLICE_LITERAL("maxMemory")));
}

/* Writes the word with the number N over ALPHABET. Shorter words come first. */
static void
spell(char *word, unsigned n, const char *alphabet)
{
	const unsigned base = (unsigned)strlen(alphabet);

	for (; n > 0; n = (n - 1) / base)
		*word++ = alphabet[(n - 1) % base];
	*word = '\0';
}

Test(glob, agrees_with_fnmatch_on_all_short_patterns)
{
	char pattern[8], text[8];

	for (unsigned p = 0; p < 1365; p++) {
		spell(pattern, p, "ab*?");
		for (unsigned t = 1; t < 127; t++) {
			spell(text, t, "ab");
			if (matches(pattern, text) != (fnmatch(pattern, text, 0) == 0))
				cr_assert_fail("%s on %s", pattern, text);
		}
	}
}

/* A matcher that tries every star again would never finish. */
Test(glob, many_stars_are_cheap)
{
	char pattern[402] = {0}, text[1001] = {0};

	for (size_t i = 0; i < 400; i++)
		pattern[i] = i % 2 == 0 ? 'a' : '*';
	pattern[400] = 'b';
	memset(text, 'a', 1000);
	cr_expect_not(matches(pattern, text));
	text[999] = 'b';
	cr_expect(matches(pattern, text));
}

Test(glob, only_a_last_star_covers_a_prefix)
{
	cr_expect(glob_covers(SLICE_LITERAL("a?:*"), SLICE_LITERAL("ab:")));
	cr_expect(glob_covers(SLICE_LITERAL("*"), SLICE_LITERAL("")));
	cr_expect_not(glob_covers(SLICE_LITERAL(""), SLICE_LITERAL("")));
	cr_expect_not(glob_covers(SLICE_LITERAL("ab*"), SLICE_LITERAL("a")));
	cr_expect_not(glob_covers(SLICE_LITERAL("*a"), SLICE_LITERAL("a")));
	cr_expect_not(glob_covers(SLICE_LITERAL("a\\*"), SLICE_LITERAL("a*")));
	cr_expect_not(glob_covers(SLICE_LITERAL("a[*"), SLICE_LITERAL("a*")));
}

Test(glob, the_prefix_ends_at_the_first_special_byte)
{
	cr_expect_eq(glob_prefix(SLICE_LITERAL("user:*:name")), 5);
	cr_expect_eq(glob_prefix(SLICE_LITERAL("a\\b")), 1);
	cr_expect_eq(glob_prefix(SLICE_LITERAL("[a]")), 0);
	cr_expect_eq(glob_prefix(SLICE_LITERAL("ab?")), 2);
	cr_expect_eq(glob_prefix(SLICE_LITERAL("plain")), 5);
}
