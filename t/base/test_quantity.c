/* t/base/test_quantity.c: numbers with a unit behind them. */
#include "t/lib/unit.h"

#include <stdlib.h>
#include <string.h>

#include "base/quantity.h"

#define MB (1ull << 20)

static const struct {
	const char *text, *unit, *result;
	uint64_t value;
} good[] = {
    {"64", "megabytes", "bytes", 64 * MB},
    {"64m", "megabytes", "bytes", 64 * MB},
    {"64M", "megabytes", "bytes", 64 * MB},
    {"64MB", "megabytes", "bytes", 64 * MB},
    {"64 MiB", "megabytes", "bytes", 64 * MB},
    {"1g", "megabytes", "bytes", 1024 * MB},
    {"1.5gb", "megabytes", "bytes", 1536 * MB},
    {"1.5", "megabytes", "bytes", 3 * MB / 2},
    {"1T", "megabytes", "bytes", MB *MB},
    {"65536kb", "megabytes", "bytes", 64 * MB},
    {"1048576 bytes", "megabytes", "bytes", MB},
    {"2MB", "bytes", "bytes", 2 * MB},
    {"2048", "bytes", "bytes", 2048},
    {"64k", "kilobytes", "kilobytes", 64},
    {"1m", "kilobytes", "kilobytes", 1024},
    {"30", "seconds", "seconds", 30},
    {"30s", "seconds", "seconds", 30},
    {"30 sec", "seconds", "seconds", 30},
    {"5m", "seconds", "seconds", 300},
    {"1.5h", "seconds", "seconds", 5400},
    {"1d", "seconds", "seconds", 86400},
    {"1w", "seconds", "seconds", 604800},
    {"1h30m", "seconds", "seconds", 5400},
    {"24h0m0s", "seconds", "seconds", 86400},
    {"1 Day, 1.5 hours", "seconds", "seconds", 91800},
    {"1s500ms", "seconds", "milliseconds", 1500},
    {"2000ms", "seconds", "seconds", 2},
    {"1s", "milliseconds", "milliseconds", 1000},
    {"20%", "percent", "percent", 20},
    {"4", "threads", "threads", 4},
};

static const struct {
	const char *text, *unit;
} bad[] = {
    {"", "bytes"},
    {"m", "bytes"},
    {" 1", "bytes"},
    {"1 ", "bytes"},
    {"1kk", "bytes"},
    {"1,0", "bytes"},
    {"1.", "bytes"},
    {".5g", "bytes"},
    {"1.5.2", "bytes"},
    {"-1m", "bytes"},
    {"1s", "bytes"},
    {"1k", "seconds"},
    {"1m", "threads"},
    {"4 threads", "threads"},
    {"1.5", "seconds"},
    {"1h30", "seconds"},
    {"1h m", "seconds"},
    {"1h-30m", "seconds"},
    {"1,5h", "seconds"},
    {"1g512m", "bytes"},
    {"30000000w30000000w", "microseconds"},
    {"500ms", "seconds"},
    {"18446744073709551615k", "bytes"},
    {"18446744073709551615.9", "bytes"},
    {"99999999999999999999", "bytes"},
};

static void
test_good(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
		uint64_t value = 7;
		bool read = quantity_parse(
		    slice_of_string(good[i].text), good[i].unit, good[i].result, &value);

		if (!read || value != good[i].value)
			fail_msg(
			    "%s %s: %llu", good[i].text, good[i].unit, (unsigned long long)value);
	}
}

static void
test_bad(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		uint64_t value = 7;

		if (quantity_parse(slice_of_string(bad[i].text), bad[i].unit, bad[i].unit, &value))
			fail_msg("\"%s\" %s was taken", bad[i].text, bad[i].unit);
		assert_int_equal(value, 7);
	}
}

/* Text without a terminator, each prefix of what is good: no byte behind its end is read. */
static void
test_every_prefix(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
		for (size_t len = 0; len <= strlen(good[i].text); len++) {
			char *copy = malloc(len + 1);
			uint64_t first = 0, second = 0;
			bool read;

			assert_non_null(copy);
			memcpy(copy, good[i].text, len);
			copy[len] = '9';
			read = quantity_parse(
			    slice_of(copy, len), good[i].unit, good[i].result, &first);
			copy[len] = 'k';
			assert_int_equal(read,
			    quantity_parse(
				slice_of(copy, len), good[i].unit, good[i].result, &second));
			assert_int_equal(first, second);
			free(copy);
		}
	}
}

static void
test_unit_bytes(void **state)
{
	(void)state;
	assert_int_equal(quantity_unit_bytes("bytes"), 1);
	assert_int_equal(quantity_unit_bytes("kilobytes"), 1024);
	assert_int_equal(quantity_unit_bytes("megabytes"), MB);
	assert_int_equal(quantity_unit_bytes("seconds"), 1);
	assert_int_equal(quantity_unit_bytes("threads"), 1);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_good),
	    cmocka_unit_test(test_bad),
	    cmocka_unit_test(test_every_prefix),
	    cmocka_unit_test(test_unit_bytes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
