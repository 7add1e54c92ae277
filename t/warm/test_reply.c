/* t/warm/test_reply.c: the replies of an old server. */
#include <criterion/criterion.h>

#include "server/warm/reply.h"

static struct warm_reply reply;

static enum warm_code
parse(const char *text)
{
	return warm_reply_parse(slice_of_string(text), &reply);
}

Test(reply, a_value_has_its_size_flags_and_ttl)
{
	cr_assert_eq(parse("VA 2 f4294967295 t30\r\nab\r\n"), WARM_VALUE);
	cr_expect(reply.used == 22 && reply.size == 2 && reply.flags == UINT32_MAX);
	cr_expect(reply.ttl == 30 && reply.usable);
	cr_expect(parse("VA 0 t-1 f0\r\n") == WARM_VALUE && reply.ttl == -1 && reply.usable);
}

Test(reply, expired_invalidated_and_vivified_items_are_unusable)
{
	static const char *const lines[] = {"VA 1 f0 t0\r\n", "VA 1 f0 t-5\r\n",
	    "VA 1 f0 t9 X W\r\n", "VA 1 f0 t9 Z X\r\n", "VA 0 f0 t9 Z\r\n"};

	for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++)
		cr_expect(parse(lines[i]) == WARM_VALUE && !reply.usable, "%s", lines[i]);
	cr_expect(parse("VA 1 f0 t9 Z\r\n") == WARM_VALUE && reply.usable, "an early recache");
}

Test(reply, other_lines)
{
	static const char *const invalid[] = {"ERROR\r\n", "CLIENT_ERROR unauthenticated\r\n", "\n",
	    "\r\n", "EN\n", "VA\r\n", "VA 1 f0\r\n", "VA 1 t1\r\n", "VA -1 f0 t1\r\n",
	    "VA 4294967296 f0 t1\r\n", "VA 1 f4294967296 t1\r\n", "END\r\n"};
	char endless[WARM_LINE_MAX + 1] = {0};

	cr_expect(parse("EN\r\nHD\r\n") == WARM_MISS && reply.used == 4);
	cr_expect(parse("HD \r\n") == WARM_DONE && parse("OK\r\n") == WARM_DONE);
	cr_expect_eq(parse("SERVER_ERROR out of memory\r\n"), WARM_ERROR);
	for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
		cr_expect_eq(parse(invalid[i]), WARM_INVALID, "%s", invalid[i]);
	memset(endless, 'x', WARM_LINE_MAX);
	cr_expect(parse(endless) == WARM_INVALID && parse(endless + 1) == WARM_MORE);
}
