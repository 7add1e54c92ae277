/* t/base/test_long_options.c: released abbreviations survive new options. */
#include <criterion/criterion.h>

#include "base/long_options.h"

static struct long_options table;

/* What getopt_long() returns for WORD, after three releases of which the last is in progress. */
static int
parse(const char *word)
{
	static const char *const released[] = {"help refill", "http replace"};
	char *argv[] = {(char *)"program", (char *)word, NULL};

	table = (struct long_options){0};
	long_options_add(&table, "recover", no_argument, 'c');
	long_options_add(&table, "help", no_argument, 'h');
	long_options_add(&table, "http", no_argument, 't');
	long_options_add(&table, "http-token", no_argument, 'k');
	long_options_add(&table, "refill", required_argument, 'f');
	long_options_add(&table, "replace", no_argument, 'p');
	long_options_add(&table, "replay", no_argument, 'y');
	long_options_keep_abbreviations(&table, released, 2);
	optind = 0;
	opterr = 0;
	return getopt_long(2, argv, "", table.rows, NULL);
}

Test(long_options, the_oldest_release_wins)
{
	cr_assert_eq(parse("--h"), 'h');
	cr_assert_eq(parse("--r=1"), 'f');
	cr_assert_eq(parse("--re=1"), 'f');
	cr_assert_str_eq(optarg, "1");
}

Test(long_options, a_later_release_keeps_its_abbreviations)
{
	cr_assert_eq(parse("--ht"), 't');
	cr_assert_eq(parse("--http"), 't');
	cr_assert_eq(parse("--rep"), 'p');
	cr_assert_eq(parse("--repla"), 'p');
}

Test(long_options, new_options_get_the_remaining_abbreviations)
{
	cr_assert_eq(parse("--rec"), 'c');
	cr_assert_eq(parse("--http-"), 'k');
	cr_assert_eq(parse("--replay"), 'y');
	cr_assert_eq(parse("--x"), '?');
}
