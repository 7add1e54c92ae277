/* t/slab/test_split.c: items that are written first and read later survive in a full store, and
 * popular items still survive floods. */
#include <criterion/criterion.h>
#include <math.h>
#include <string.h>

#include "slab/split.h"
#include "t/lib/random.h"

#define MEMORY    (8u << 20)
#define PAGE      1000u   /* bytes of a value */
#define ITEMS     7000u   /* of that size fit, roughly */
#define PAGE_KEYS 250000u /* other keys have higher numbers */
#define ROUNDS    1500u

static struct store *st;
static struct random_state chance;

static void
set_up(void)
{
	const struct store_options options = {.memory_limit = MEMORY, .hash_seed = 1};
	const char *error;

	random_init(&chance);
	store_thread_join();
	cr_assert_eq(store_new(&st, &options, &error), 0, "%s", error);
}

static void
tear_down(void)
{
	store_check(st);
	store_free(&st);
	store_thread_leave();
}

TestSuite(split, .init = set_up, .fini = tear_down);

enum access { READ = 1, WRITE = 2, CACHE_ASIDE = READ | WRITE };

/* Reads the key NUMBER, writes it, or writes it after a miss. Returns whether a read hit. */
static bool
request(enum access access, uint32_t number, uint32_t size)
{
	static const char value[12 * PAGE];
	static unsigned requests;
	const struct store_head head = {.size = size};
	struct store_view view;
	struct store_key key;

	if (++requests % 64 == 0) {
		store_thread_quiescent();
		(void)store_maintenance(st);
	}
	key = store_key(st, (const char *)&number, sizeof(number));
	if ((access & READ) && store_read_begin(st, &key, STORE_READ_COUNT, &view))
		return store_read_end(st, &view);
	if (access & READ)
		store_missed(st, &key);
	if ((access & WRITE) && store_set(st, &key, &head, value) != STORE_OK)
		cr_assert_fail("not stored");
	return false;
}

/* Returns the number of hits. */
static unsigned
request_all(enum access access, uint32_t first, unsigned count, uint32_t size)
{
	unsigned hits = 0;

	for (unsigned i = 0; i < count; i++)
		hits += request(access, first + i, size);
	return hits;
}

static void
delete_key(uint32_t number)
{
	const struct store_key key = store_key(st, (const char *)&number, sizeof(number));

	(void)store_delete(st, &key);
}

static void
read_pages(unsigned count)
{
	while (count-- > 0)
		(void)request(CACHE_ASIDE,
		    (uint32_t)pow(PAGE_KEYS, (double)(random_next(&chance) >> 11) * 0x1p-53), PAGE);
}

/* Each round creates COUNT sessions, and reads those of DELAY rounds before. */
static void
expect_sessions_survive(enum access create, unsigned count, uint32_t size, unsigned delay)
{
	unsigned found = 0;

	read_pages(20 * ITEMS);
	for (unsigned round = 0; round < ROUNDS; round++) {
		if (round == ROUNDS - ROUNDS / 3)
			found = 0;
		read_pages(75);
		(void)request_all(create, PAGE_KEYS + (round + delay) * count, count, size);
		found += request_all(
		    create == WRITE ? READ : create, PAGE_KEYS + round * count, count, size);
	}
	cr_assert_geq(found, ROUNDS / 3 * count * 95 / 100, "%u of %u", found, ROUNDS / 3 * count);
}

Test(split, sessions_among_pages)
{
	expect_sessions_survive(WRITE, 25, PAGE, 30);
}

Test(split, few_sessions_that_wait_long)
{
	expect_sessions_survive(WRITE, 1, PAGE, 130);
}

Test(split, sessions_that_are_looked_up_first)
{
	expect_sessions_survive(CACHE_ASIDE, 25, PAGE, 60);
}

Test(split, sessions_in_a_smaller_class)
{
	expect_sessions_survive(WRITE, 25, PAGE / 5, 100);
}

Test(split, sessions_in_a_larger_class)
{
	expect_sessions_survive(WRITE, 25, 4 * PAGE, 25);
}

Test(split, tokens_that_are_deleted_after_use_keep_their_pages)
{
	unsigned lost = 0;

	for (uint32_t n = PAGE_KEYS; n < PAGE_KEYS + 15 * ITEMS; n++) {
		read_pages(3);
		(void)request(WRITE, n + 750, PAGE / 5);
		lost += n >= PAGE_KEYS + 750 && !request(READ, n, 0);
		delete_key(n);
	}
	cr_assert_lt(lost, ITEMS / 10, "%u", lost);
}

Test(split, large_results_of_many_sizes_survive)
{
	const unsigned count = 8000, delay = 120;
	unsigned lost = 0;

	for (uint32_t n = PAGE_KEYS; n < PAGE_KEYS + count; n++) {
		read_pages(20);
		(void)request(WRITE, n + delay, 5 * PAGE + (uint32_t)(random_next(&chance) % 7000));
		lost += !request(READ, n, 0) && n >= PAGE_KEYS + count / 2;
		delete_key(n);
	}
	cr_assert_lt(lost, count / 2 / 20, "%u", lost);
}

Test(split, the_first_sessions_of_a_new_size_survive)
{
	const unsigned count = 750;
	unsigned found;

	read_pages(20 * ITEMS);
	for (unsigned i = 0; i < count; i++) {
		read_pages(3);
		(void)request(WRITE, PAGE_KEYS + i, PAGE / 5);
	}
	found = request_all(READ, PAGE_KEYS, count, 0);
	cr_assert_geq(found, count * 9 / 10, "%u", found);
}

/* As in PHP: each request looks its session up and writes it back. */
Test(split, few_sessions_that_are_written_back)
{
	const unsigned count = 6000;
	unsigned lost = 0;

	for (uint32_t n = PAGE_KEYS; n < PAGE_KEYS + count; n++) {
		const uint32_t block = n / 256 * 256, earlier = block - 1 - (n - block);

		read_pages(15);
		(void)request(CACHE_ASIDE, n, PAGE);
		lost += !request(READ, earlier, 0) && n >= PAGE_KEYS + count / 2;
		(void)request(WRITE, earlier, PAGE);
	}
	cr_assert_lt(lost, count / 100, "%u", lost);
}

Test(split, an_overwritten_item_waits_for_its_read_too)
{
	unsigned found = 0;

	read_pages(20 * ITEMS);
	for (uint32_t n = PAGE_KEYS; n < PAGE_KEYS + 2 * ITEMS; n++) {
		(void)request(WRITE, n, PAGE);
		if (n % 100 == 0 && n >= PAGE_KEYS + ITEMS / 2)
			(void)request(WRITE, n - ITEMS / 2, PAGE);
		if (n % 100 == 0 && n >= PAGE_KEYS + ITEMS)
			found += request(READ, n - ITEMS, 0);
	}
	cr_assert_eq(found, ITEMS / 100, "%u", found);
}

Test(split, a_first_burst_of_writes_survives)
{
	read_pages(50 * ITEMS);
	(void)request_all(WRITE, PAGE_KEYS, ITEMS / 2, PAGE);
	cr_assert_geq(request_all(READ, PAGE_KEYS, ITEMS / 2, PAGE), ITEMS / 2 * 99 / 100);
}

Test(split, long_idle_items_go_before_new_ones)
{
	read_pages(50 * ITEMS);
	store_clock_set(st, 3600);
	(void)request_all(CACHE_ASIDE, PAGE_KEYS, ITEMS / 2, PAGE);
	cr_assert_geq(request_all(READ, PAGE_KEYS, ITEMS / 2, PAGE), ITEMS / 2 * 9 / 10);
}

Test(split, popular_items_survive_a_scan_and_a_flood)
{
	for (unsigned i = 0; i < 3; i++)
		(void)request_all(CACHE_ASIDE, 0, ITEMS / 3, PAGE);
	(void)request_all(CACHE_ASIDE, PAGE_KEYS, 10 * ITEMS, PAGE);
	(void)request_all(WRITE, 2 * PAGE_KEYS, 10 * ITEMS, PAGE);
	cr_assert_geq(request_all(READ, 0, ITEMS / 3, PAGE), ITEMS / 3 * 99 / 100);
}

Test(split, a_flood_gains_no_pages_from_a_hot_key_of_its_size)
{
	const unsigned pages = 10000, rounds = 8000;
	unsigned missed = 0;

	for (uint32_t n = 0; n < rounds; n++) {
		for (unsigned i = 0; i < 30; i++)
			missed +=
			    !request(CACHE_ASIDE, (uint32_t)(random_next(&chance) % pages), 300) &&
			    n >= rounds / 2;
		(void)request(CACHE_ASIDE, pages, 8 * PAGE);
		(void)request(WRITE, PAGE_KEYS + n, 8 * PAGE);
	}
	cr_assert_lt(missed, rounds / 2 * 30 / 50, "%u", missed);
}

Test(split, the_small_queue_shrinks_when_sessions_end)
{
	expect_sessions_survive(WRITE, 25, PAGE, 60);
	cr_assert_gt(split_mean_share(st), SPLIT_WHOLE / 3);
	read_pages(60 * ITEMS);
	cr_assert_lt(split_mean_share(st), SPLIT_WHOLE / 10);
}
