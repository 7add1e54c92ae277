/* t/replicate/test_brief.c: the brief form keeps all fields of a record, in few bytes. */
#include <criterion/criterion.h>
#include <string.h>

#include "server/replicate/edits/brief.h"
#include "t/lib/random.h"

static char text[2 * BRIEF_MAX] = "any key, and any value";

/* A number of up to BITS bits. All lengths are equally likely. */
static uint64_t
number(struct random_state *r, unsigned bits)
{
	return random_next(r) >> (64 - bits) >> random_below(r, bits);
}

static struct record
some_record(struct random_state *r)
{
	const bool is_patch = random_below(r, 2);

	return (struct record){.kind = is_patch ? RECORD_PATCH : RECORD_TOUCH,
	    .marks = (uint8_t)number(r, 3),
	    .reserve = (uint8_t)number(r, 2),
	    .key = slice_of(text, 1 + number(r, 7)),
	    .seqno = 1 + number(r, 60),
	    .stamp = number(r, 61),
	    .version = number(r, 61),
	    .expiry = (int64_t)number(r, 63),
	    .in_ms = random_below(r, 2),
	    .sent = (uint32_t)number(r, 32),
	    .flags = (uint32_t)number(r, 32),
	    .size = (uint32_t)number(r, 29),
	    .value = slice_of(text + 3, is_patch ? number(r, 8) : 0)};
}

Test(brief, records_come_back)
{
	struct random_state r = {1};
	unsigned refused = 0;

	for (unsigned i = 0; i < 20000; i++) {
		const struct record in = some_record(&r);
		const uint64_t epoch = number(&r, 64);
		char bytes[BRIEF_MAX], expected[2 * BRIEF_MAX] = "", found[2 * BRIEF_MAX] = "";
		const size_t size = brief_write(bytes, &in, epoch);
		struct record out;
		uint64_t epoch_out;

		refused += size == 0;
		if (size == 0)
			continue;
		cr_assert(brief_read(slice_of(bytes, size), &out, &epoch_out));
		(void)record_write(expected, &in);
		(void)record_write(found, &out);
		cr_assert(memcmp(expected, found, sizeof(found)) == 0 && epoch_out == epoch &&
		    slice_equal(out.value, in.value));
		cr_assert_not(brief_read(
		    slice_of(bytes, random_below(&r, size - in.value.len)), &out, &epoch_out));
	}
	cr_assert(refused > 0 && refused < 2000, "%u", refused);
}
