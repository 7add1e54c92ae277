/* t/base/test_buffer.c: a buffer gives back what was appended, and refuses what is cut. */
#include <criterion/criterion.h>

#include "base/buffer.h"

Test(buffer, grows)
{
	struct buffer b = {0};
	struct slice all, bytes;
	uint64_t number;

	for (unsigned i = 0; i < 1000; i++) {
		buffer_append_u64(&b, UINT64_MAX - i);
		buffer_append_counted(&b, slice_of("abc", i % 4));
		buffer_printf(&b, "%03u", i % 2);
	}
	all = buffer_bytes(&b);
	for (unsigned i = 0; i < 1000; i++) {
		cr_assert(slice_take_u64(&all, &number) && number == UINT64_MAX - i);
		cr_assert(
		    slice_take_counted(&all, &bytes) && slice_equal(bytes, slice_of("abc", i % 4)));
		cr_assert(slice_take_prefix(&all, i % 2 ? "001" : "000"));
	}
	cr_assert(all.len == 0 && !b.failed);
	buffer_fini(&b);
}

Test(buffer, refuses_cut_input)
{
	struct buffer b = {0};
	struct slice bytes;
	uint64_t number;

	buffer_append_counted(&b, SLICE_LITERAL("abcd"));
	for (size_t n = 0; n < b.len; n++) {
		cr_assert_not(slice_take_counted(&(struct slice){b.data, n}, &bytes));
		cr_assert_not(slice_take_u64(&(struct slice){b.data, n}, &number));
	}
	buffer_fini(&b);
}

Test(buffer, ignores_bytes_after_a_failure)
{
	struct buffer b = {0};

	buffer_printf(&b, "kept");
	cr_assert_null(buffer_extend(&b, SIZE_MAX));
	buffer_printf(&b, "lost");
	cr_assert(b.failed && slice_is(buffer_bytes(&b), "kept"));
	buffer_fini(&b);
}
