/* t/keeper/test_seal.c: records between keepers: they come as they were written, in any pieces; and nothing else does. */
#include <criterion/criterion.h>
#include <string.h>

#include "server/keeper/seal.h"

#define RECORDS 20u

static struct seal from, to;
static struct evbuffer *wire, *plain;

static void
begin(void)
{
	for (unsigned i = 0; i < SEAL_KEY; i++)
		from.key[i] = to.key[i] = (unsigned char)(7 * i);
	wire = evbuffer_new();
	plain = evbuffer_new();
}

TestSuite(seal, .init = begin);

/* Writes RECORDS records, of 1, 101, 201 and so on bytes. */
static size_t
write_records(void)
{
	char bytes[100 * RECORDS];
	size_t sum = 0;

	for (unsigned i = 0; i < RECORDS; i++) {
		memset(bytes, (int)i, sizeof(bytes));
		cr_assert(seal_write(&from, wire, bytes, 1 + 100 * i));
		sum += 1 + 100 * i;
	}
	return sum;
}

static void
check_plain(void)
{
	for (unsigned i = 0; i < RECORDS; i++)
		for (unsigned j = 0; j < 1 + 100 * i; j++) {
			unsigned char byte;

			cr_assert_eq(evbuffer_remove(plain, &byte, 1), 1);
			cr_assert_eq(byte, i);
		}
	cr_assert_eq(evbuffer_get_length(plain), 0);
}

Test(seal, comes_as_it_was_written_in_any_pieces)
{
	struct evbuffer *arrived = evbuffer_new();
	const size_t sum = write_records();

	cr_assert_gt(evbuffer_get_length(wire), sum);
	for (size_t piece = 1; evbuffer_get_length(wire) > 0; piece = piece % 97 + 1) {
		(void)evbuffer_remove_buffer(wire, arrived, piece);
		cr_assert(seal_read(&to, arrived, plain));
	}
	cr_assert_eq(evbuffer_get_length(plain), sum);
	check_plain();
}

Test(seal, refuses_each_changed_byte)
{
	char record[64];
	const struct seal fresh = to;

	cr_assert(seal_write(&from, wire, "a vote", 6));
	const int len = evbuffer_remove(wire, record, sizeof(record));

	for (int i = 4; i < len; i++) {
		record[i] ^= 1;
		(void)evbuffer_add(wire, record, (size_t)len);
		cr_assert_not(seal_read(&to, wire, plain), "byte %d", i);
		record[i] ^= 1;
		(void)evbuffer_drain(wire, evbuffer_get_length(wire));
		to = fresh;
	}
	cr_assert_eq(evbuffer_get_length(plain), 0);
	(void)evbuffer_add(wire, record, (size_t)len);
	cr_assert(seal_read(&to, wire, plain));
	/* Nor does it take the same once more. */
	(void)evbuffer_add(wire, record, (size_t)len);
	cr_assert_not(seal_read(&to, wire, plain));
}

Test(seal, refuses_lengths_that_are_none)
{
	const uint32_t lengths[] = {0, 1u << 30, UINT32_MAX};

	for (size_t i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++) {
		(void)evbuffer_add(wire, &lengths[i], sizeof(lengths[i]));
		cr_assert_not(seal_read(&to, wire, plain));
		(void)evbuffer_drain(wire, evbuffer_get_length(wire));
	}
}
