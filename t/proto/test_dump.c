/* t/proto/test_dump.c: the payload of DUMP and RESTORE. t/resp/diff.py exchanges it with Redis. */
#include <criterion/criterion.h>

#include "proto/resp/dump.h"

static char payload[20000], decoded[20000];

static struct slice
sealed(struct slice body)
{
	memmove(payload, body.ptr, body.len);
	(void)dump_write_tail(
	    payload + body.len, DUMP_FOR_REDIS_5, dump_checksum(0, slice_of(payload, body.len)));
	return slice_of(payload, body.len + DUMP_TAIL_SIZE);
}

/* Whether BODY, the type and the encoded string, is accepted. DECODED then has the string. */
static bool
decodes(struct slice body, struct slice *string)
{
	struct dump_string found;

	if (dump_find_string(body, &found) != DUMP_OK)
		return false;
	cr_assert_leq(found.size, sizeof(decoded));
	*string = slice_of(decoded, found.size);
	return dump_decode(&found, decoded);
}

Test(dump, has_the_check_value_of_its_crc)
{
	cr_assert_eq(dump_checksum(0, SLICE_LITERAL("123456789")), UINT64_C(0xe9c6d914c4b8d9ca));
}

Test(dump, reads_what_it_writes)
{
	static const uint32_t sizes[] = {0, 1, 63, 64, 16383, 16384};
	struct slice string;

	for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
		char *p = dump_write_head(payload, sizes[i]);

		memset(p, 'a' + (int)i, sizes[i]);
		cr_assert(decodes(slice_of(payload, (size_t)(p - payload) + sizes[i]), &string));
		cr_assert(slice_equal(string, slice_of(p, sizes[i])));
	}
}

Test(dump, decodes_integers_and_lzf)
{
	const struct {
		struct slice body;
		const char *string;
	} cases[] = {
	    {SLICE_LITERAL("\0\xc0\x80"), "-128"},
	    {SLICE_LITERAL("\0\xc1\x39\x30"), "12345"},
	    {SLICE_LITERAL("\0\xc2\0\0\0\x80"), "-2147483648"},
	    {SLICE_LITERAL("\0\xc3\x05\x07\x01xy\x60\x01"), "xyxyxyx"},
	    {SLICE_LITERAL("\0\xc3\x05\x0c\0x\xe0\x02\0"), "xxxxxxxxxxxx"},
	};
	struct slice string;

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		cr_expect(decodes(cases[i].body, &string) && slice_is(string, cases[i].string),
		    "case %zu", i);
}

Test(dump, refuses_corrupt_strings)
{
	const struct slice bodies[] = {
	    SLICE_LITERAL(""),
	    SLICE_LITERAL("\0"),
	    SLICE_LITERAL("\0\x02x"),
	    SLICE_LITERAL("\0\x01xy"),
	    SLICE_LITERAL("\0\x82"),
	    SLICE_LITERAL("\0\xc1\x01"),
	    SLICE_LITERAL("\0\xc3\x02\x80\x7f\xff\xff\xff\0x"), /* 2 GiB from two bytes */
	    SLICE_LITERAL("\0\xc3\x05\x07\x01xy\x60\x02"),      /* from before the start */
	    SLICE_LITERAL("\0\xc3\x05\x06\x01xy\x60\x01"),      /* longer than announced */
	    SLICE_LITERAL("\0\xc3\x05\x08\x01xy\x60\x01"),      /* shorter */
	    SLICE_LITERAL("\0\xc3\x04\x07\x01xy\x60"),
	};
	struct slice string;

	for (size_t i = 0; i < sizeof(bodies) / sizeof(bodies[0]); i++)
		cr_expect_not(decodes(bodies[i], &string), "case %zu", i);
}

Test(dump, tells_other_types_from_damage)
{
	const struct slice set = sealed(SLICE_LITERAL("\x02\x01\x01x"));
	struct dump_string string;

	cr_assert_eq(dump_find_string(slice_of(set.ptr, 4), &string), DUMP_NOT_A_STRING);
	cr_assert_eq(dump_checksum(0, set), 0);
	payload[3] ^= 1;
	cr_assert_neq(dump_checksum(0, set), 0);
}
