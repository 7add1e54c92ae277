/* t/ringctl/test_until_parser.c: the times and flushes of `restore --until`. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <time.h>

#include "ringctl/parsers/until.h"

#define THEN 1772373900u /* 2026-03-01 14:05:00 UTC */
#define NOW  (THEN + 5400)

static void
move_to_berlin(void)
{
	cr_assert_eq(setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1), 0);
	tzset();
}

TestSuite(until, .init = move_to_berlin);

static struct until
parsed(const char *text, enum until_kind kind)
{
	struct until until;
	const char *why = until_parse(slice_of_string(text), NOW, &until);

	cr_assert_null(why, "%s: %s", text, why);
	cr_assert_eq(until.kind, kind, "%s", text);
	return until;
}

Test(until, one_time_in_many_forms)
{
	static const char *const texts[] = {"2026-03-01T14:05:00Z", "2026-03-01t14:05:00.987z",
	    "2026-03-01 14:05:00 UTC (45 s old)", "2026-03-01 15:05", " '2026/3/1 15:05:00' ",
	    "2026-03-01T19:35:00+05:30", "2026-03-01T09:05-05", "2026-03-01 09:05:00 -0500 EST",
	    "2026-03-01 16:05 UTC+2", "20260301T140500Z", "20260301150500", "2026-03-01T140500Z",
	    "2026-03-01_14-05-00Z", "Sun Mar  1 15:05:00 CET 2026",
	    "Sun, 01 Mar 2026 14:05:00 +0000", "01 Mar 2026 15:05:00.123", "Mar 01 15:05:00",
	    "March 1, 2026 at 3:05 PM", "15:05", "today 14:05:00 utc", "1772373900",
	    "@1772373900.5", "1772373900123", "90m ago", "-1.5h", "1h30m ago", "1 h 30 min ago",
	    "90 Minutes Ago", "now-5400s"};

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		cr_expect_eq(parsed(texts[i], UNTIL_TIME).time, THEN, "%s", texts[i]);
	cr_expect_eq(parsed("yesterday 15:05", UNTIL_TIME).time, THEN - 86400);
	cr_expect_eq(parsed("Dec 31 15:05", UNTIL_TIME).time, THEN - 60 * 86400);
	cr_expect_eq(parsed("2026-04-01 16:05", UNTIL_TIME).time, THEN + 31 * 86400);
}

Test(until, flushes)
{
	cr_expect_eq(parsed("flush", UNTIL_FLUSH).number, UNTIL_LAST);
	cr_expect_eq(parsed("Before-Flush", UNTIL_FLUSH).number, UNTIL_LAST);
	cr_expect_eq(parsed("flush:12", UNTIL_FLUSH).number, 12);
	cr_expect_eq(parsed("flush@2026-03-01T14:05:00Z#2", UNTIL_FLUSH_AT).number, 2);
	cr_expect_eq(parsed("flush@1772373900", UNTIL_FLUSH_AT).time, THEN);
	(void)parsed("latest", UNTIL_LATEST);
}

Test(until, no_guesses)
{
	static const char *const texts[] = {"", "600", "ago", "2026-03-01", "2026-02-29 10:00",
	    "24:00", "10:60", "10:00:60", "2026-03-29 02:30", "2026-10-25 02:30", "10:00 PST",
	    "10:00 UTC x", "03/01/2026 10:00", "monday 10:00", "10:00 11:00", "10 apples ago",
	    "+10m", "99999d ago", "9999999999", "flush:0", "flush-1", "flush:", "flushall",
	    "10:00#0"};
	struct until until;

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		cr_expect_not_null(
		    until_parse(slice_of_string(texts[i]), NOW, &until), "%s", texts[i]);
}
