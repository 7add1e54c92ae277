/* t/region/test_record.c: the records between regions: each is read as it was written, and nothing else is. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "server/region/record.h"
#include "slab/flush.h"

static const char filler[REGION_BODY_MAX + 1];

static const struct region_record samples[] = {
    {REGION_DELETE, {5, 5, 0}, {"k", 1}, {"", 0}},
    {REGION_DELETE, {5, 0, 9}, {filler, STORE_KEY_MAX}, {"", 0}},
    {REGION_FLUSH, {INT64_MAX, INT64_MAX, 0}, {"", 0}, {filler, 8}},
    {REGION_WRITE, {7, 6, UINT64_MAX}, {"key", 3}, {"value", 5}},
    {REGION_TOUCH, {7, 7, 1}, {"key", 3}, {"t", 1}},
    {REGION_COPY, {7, 7, 0}, {"key", 3}, {"c", 1}},
};

#define SAMPLES (sizeof(samples) / sizeof(samples[0]))

/* Reads a copy of exactly LEN bytes, so that a sanitizer sees a read behind them. */
static bool
is_read(const char *bytes, size_t len)
{
	char *copy = memcpy(malloc(len > 0 ? len : 1), bytes, len);
	struct slice from = slice_of(copy, len);
	struct region_record r;
	const bool is = region_record_read(&from, &r);

	free(copy);
	return is;
}

Test(record, records_are_read_as_they_were_written)
{
	struct buffer b = {0};
	struct slice from;

	for (size_t i = 0; i < SAMPLES; i++)
		region_record_write(&b, &samples[i]);
	from = buffer_bytes(&b);
	for (const struct region_record *want = samples; want < samples + SAMPLES; want++) {
		struct region_record r;

		cr_assert(region_record_read(&from, &r));
		cr_assert_eq(r.kind, want->kind);
		cr_assert_arr_eq(&r.stamp, &want->stamp, sizeof(r.stamp));
		cr_assert(slice_equal(r.key, want->key) && slice_equal(r.body, want->body));
	}
	cr_assert_eq(from.len, 0);
	buffer_fini(&b);
}

Test(record, the_format_is_fixed)
{
	static const char plain[] = "\1\0\1\5\0\0\0\0\0\0\0k";
	static const char full[] = "\3\7\3\7\0\0\0\0\0\0\0\6\0\0\0\0\0\0\0"
				   "\377\377\377\377\377\377\377\377key\5\0\0\0value";
	struct buffer b = {0};

	region_record_write(&b, &samples[0]);
	cr_assert(slice_equal(buffer_bytes(&b), slice_of(plain, sizeof(plain) - 1)));
	buffer_clear(&b);
	region_record_write(&b, &samples[3]);
	cr_assert(slice_equal(buffer_bytes(&b), slice_of(full, sizeof(full) - 1)));
	buffer_fini(&b);
}

Test(record, no_part_of_a_record_is_read)
{
	for (size_t i = 0; i < SAMPLES; i++) {
		struct buffer b = {0};

		region_record_write(&b, &samples[i]);
		for (size_t len = 0; len <= b.len; len++)
			cr_assert_eq(is_read(b.data, len), len == b.len);
		buffer_fini(&b);
	}
}

Test(record, what_no_source_writes_is_refused)
{
	static const struct region_record wrong[] = {
	    {0, {5, 5, 0}, {"k", 1}, {"v", 1}},
	    {REGION_COPY + 1, {5, 5, 0}, {"k", 1}, {"v", 1}},
	    {REGION_DELETE, {5, 6, 0}, {"k", 1}, {"", 0}},
	    {REGION_DELETE, {(uint64_t)INT64_MAX + 1, 5, 0}, {"k", 1}, {"", 0}},
	    {REGION_DELETE, {5, 5, 0}, {"", 0}, {"", 0}},
	    {REGION_DELETE, {5, 5, 0}, {"k", 1}, {"v", 1}},
	    {REGION_WRITE, {5, 5, 0}, {"k", 1}, {"", 0}},
	    {REGION_FLUSH, {5, 5, 0}, {"k", 1}, {filler, 7}},
	    {REGION_FLUSH, {5, 5, 0}, {filler, STORE_PREFIX_MAX + 1}, {filler, 8}},
	};

	for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
		struct buffer b = {0};

		region_record_write(&b, &wrong[i]);
		cr_assert_not(is_read(b.data, b.len), "record %zu", i);
		buffer_fini(&b);
	}
}

Test(record, unknown_forms_and_large_sizes_are_refused)
{
	const size_t form = 1, key_len = 2, body_len = 12; /* offsets */
	struct buffer b = {0};

	region_record_write(&b,
	    &(struct region_record){REGION_WRITE, {5, 5, 0}, {"k", 1}, {filler, REGION_BODY_MAX}});
	buffer_append(&b, SLICE_LITERAL("+"));
	cr_assert(is_read(b.data, b.len));
	b.data[body_len]++;
	cr_assert_not(is_read(b.data, b.len));
	buffer_clear(&b);
	region_record_write(&b,
	    &(struct region_record){REGION_DELETE, {5, 5, 0}, {filler, STORE_KEY_MAX}, {"", 0}});
	buffer_append(&b, SLICE_LITERAL("+"));
	b.data[form] = 8;
	cr_assert_not(is_read(b.data, b.len));
	b.data[form] = 0;
	cr_assert(is_read(b.data, b.len));
	b.data[key_len]++;
	cr_assert_not(is_read(b.data, b.len));
	buffer_fini(&b);
}
