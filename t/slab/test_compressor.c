/* t/slab/test_compressor.c: which items are compressed, and when. One thread, a virtual clock. */
#include <stdio.h>
#include <string.h>

#include "slab/compress/compressor.h"
#include "slab/quota.h"
#include "slab/structure.h"
#include "t/lib/unit.h"

#define MEMORY    (8u << 20)
#define VALUE_MAX 2000u
#define PLAIN_FIT (MEMORY / 1600) /* about as many plain items fill the store */
#define WORD      24u
#define RANDOM    0u /* the vocabulary of values that do not shrink */

static struct store *st;
static unsigned vocabulary;
static const char *prefix;
static bool has_thread; /* one that gets hardly any time */

static uint32_t
next_random(uint64_t *state)
{
	uint64_t x = *state += 0x9e3779b97f4a7c15u;

	x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9u;
	return (uint32_t)((x ^ x >> 27) * 0x94d049bb133111ebu >> 32);
}

/* Words of random bytes, so that only a dictionary helps. */
static struct slice
value_of(unsigned n)
{
	static uint32_t text[(VALUE_MAX + WORD) / 4];
	uint64_t state = n;
	const size_t size = VALUE_MAX - next_random(&state) % (VALUE_MAX / 2);

	for (size_t at = 0; at < size; at += WORD) {
		uint64_t word = next_random(&state);

		if (vocabulary != RANDOM)
			word = word % 500 + (uint64_t)vocabulary * 500;
		for (size_t i = 0; i < WORD / 4; i++)
			text[at / 4 + i] = next_random(&word);
	}
	return slice_of((const char *)text, size);
}

static struct store_key
key_of(unsigned n)
{
	static char name[32];

	return store_key(st, name, (size_t)snprintf(name, sizeof(name), "%s%u", prefix, n));
}

static void
write_keys(unsigned first, unsigned count)
{
	for (unsigned n = first; n < first + count; n++) {
		const struct store_key key = key_of(n);
		const struct slice value = value_of(n);

		assert_int_equal(
		    store_set(st, &key, &(struct store_head){.size = value.len}, value.ptr),
		    STORE_OK);
		if (n % (has_thread ? 8 : 700) == 0)
			(void)store_maintenance(st);
		if (has_thread && n % 2500 == 0)
			(void)compressor_slice(st);
	}
}

/* Returns the number of hits. */
static unsigned
read_keys(unsigned first, unsigned count)
{
	unsigned hits = 0;

	for (unsigned n = first; n < first + count; n++) {
		const struct store_key key = key_of(n);
		const struct slice value = value_of(n);
		struct store_view view;

		if (!store_read_begin(st, &key, STORE_READ_COUNT | STORE_READ_VALUE, &view))
			continue;
		assert_int_equal(view.size, value.len);
		assert_true(memcmp(view.value, value.ptr, value.len) == 0);
		hits += store_read_end(st, &view);
	}
	return hits;
}

static void
pass(unsigned seconds)
{
	while (seconds-- > 0) {
		store_clock_set(st, store_clock(st) + 1);
		for (unsigned i = 0; i < 4; i++)
			(void)store_maintenance(st);
		for (unsigned slices = 0; compressor_slice(st) < 1000; slices++)
			assert_true(slices < 1000);
	}
}

static void
open_store(enum store_eviction eviction, bool compress)
{
	const struct store_options options = {
	    .memory_limit = MEMORY, .eviction = eviction, .compress = compress, .hash_seed = 1};
	const char *why;

	assert_int_equal(store_new(&st, &options, &why), 0);
	store_clock_set(st, 100);
	(void)store_maintenance(st);
	vocabulary = 1;
	prefix = "key:";
	has_thread = false;
}

static int
close_store(void **state UNUSED)
{
	store_free(&st);
	return 0;
}

static void
ignore_wake(void *context UNUSED, bool is_late UNUSED)
{
}

static void
idle_items_shrink_and_hot_items_do_not(void **state UNUSED)
{
	open_store(STORE_EVICT_S3FIFO, true);
	write_keys(0, 300);
	pass(3);
	assert_int_equal(compressor_stats(st).items, 0);
	pass(4);
	assert_int_equal(read_keys(0, 300), 300);
	pass(1);
	assert_int_equal(compressor_stats(st).items, 300);
	for (unsigned i = 0; i < 5; i++)
		assert_int_equal(read_keys(0, 10), 10);
	pass(10);
	assert_int_equal(compressor_stats(st).items, 290);
	pass(30);
	assert_int_equal(compressor_stats(st).items, 300);
	assert_int_equal(compressor_stats(st).n.trainings, 1);

	store_flush(st, 0);
	write_keys(0, 1);
	pass(4);
	assert_int_equal(compressor_stats(st).dictionaries, 0);
}

/* Leaves COUNT items, and hot plain ones in nearly all of the free memory. */
static void
fill_with_hot_items(unsigned count)
{
	write_keys(0, count);
	pass(10);
	for (unsigned round = 0; round < 6; round++) {
		for (unsigned first = 0; first < PLAIN_FIT; first += 100) {
			assert_int_equal(read_keys(first, 100), 100);
			(void)compressor_slice(st);
		}
		pass(1);
	}
	assert_in_range(count - compressor_stats(st).items, PLAIN_FIT * 4 / 10, PLAIN_FIT);
	compressor_waker_set(st, ignore_wake, NULL);
	has_thread = true;
}

static void
hot_items_borrow_free_memory(void **state UNUSED)
{
	struct store_stats stats;

	open_store(STORE_EVICT_S3FIFO, true);
	fill_with_hot_items(3 * PLAIN_FIT);
	write_keys(3 * PLAIN_FIT, PLAIN_FIT);
	store_stats(st, &stats);
	assert_int_equal(stats.evictions, 0);
}

static void
a_load_without_threads_is_not_refused(void **state UNUSED)
{
	open_store(STORE_EVICT_NONE, true);
	write_keys(0, 3 * PLAIN_FIT);
	assert_int_equal(read_keys(0, 3 * PLAIN_FIT), 3 * PLAIN_FIT);
}

static void
writers_help_and_ghosts_promote(void **state UNUSED)
{
	struct store_stats before, after;

	open_store(STORE_EVICT_S3FIFO, true);
	compressor_waker_set(st, ignore_wake, NULL);
	has_thread = true;
	write_keys(0, 3 * PLAIN_FIT);
	store_stats(st, &before);
	assert_int_equal(before.evictions, 0);
	write_keys(3 * PLAIN_FIT, 4 * PLAIN_FIT);
	assert_in_range(read_keys(6 * PLAIN_FIT, PLAIN_FIT), PLAIN_FIT * 98 / 100, PLAIN_FIT);
	store_stats(st, &before);
	write_keys(0, 1000);
	pass(1);
	store_stats(st, &after);
	assert_in_range(after.ghost_hits - before.ghost_hits, 300, 1100);
}

static void
the_dictionary_follows_the_values(void **state UNUSED)
{
	open_store(STORE_EVICT_S3FIFO, true);
	vocabulary = RANDOM;
	write_keys(0, 800);
	pass(10);
	assert_int_equal(compressor_stats(st).dictionaries, 0);
	assert_int_equal(compressor_stats(st).n.rejections, 0);
	for (vocabulary = 1; vocabulary <= 2; vocabulary++) {
		write_keys(vocabulary * 10000, 1000);
		pass(20);
		assert_in_range(compressor_stats(st).items, vocabulary * 950, vocabulary * 1100);
	}
}

/* The clock stands still. */
static void
writes_end_the_pause_after_random_values(void **state UNUSED)
{
	open_store(STORE_EVICT_S3FIFO, true);
	compressor_waker_set(st, ignore_wake, NULL);
	has_thread = true;
	vocabulary = RANDOM;
	write_keys(0, 2501);
	assert_int_equal(compressor_stats(st).n.trainings, 1);
	vocabulary = 1;
	write_keys(2501, 2500);
	assert_int_equal(compressor_stats(st).dictionaries, 1);
}

static void
set_pools(const char *text)
{
	char error[QUOTA_ERROR_SIZE];
	struct quota_table table;

	assert_true(quota_table_parse(&table, slice_of(text, strlen(text)), error));
	assert_true(quota_install(st, &table));
	(void)store_maintenance(st);
}

static void
write_zeros(unsigned n, enum store_type type, size_t size)
{
	static const char zeros[100000];
	const struct store_key key = key_of(n);
	const struct slice none = slice_of(zeros, 0);
	enum structure_result result;
	struct structure s;

	if (type == STORE_STRING) {
		assert_int_equal(
		    store_set(st, &key, &(struct store_head){.size = size}, zeros), STORE_OK);
		return;
	}
	structure_init(&s, st, &key, none, type);
	do {
		assert_int_equal(structure_open(&s, STRUCTURE_WRITE), STRUCTURE_OK);
		structure_insert(&s, 0, none, none, slice_of(zeros, size));
	} while ((result = structure_close(&s)) == STRUCTURE_AGAIN);
	assert_int_equal(result, STRUCTURE_OK);
	structure_fini(&s);
}

/* The compressor's thread gets no time during the burst. */
static void
burst_beside_hot_items(const char *pools, enum store_type type, size_t size)
{
	struct store_stats stats;

	open_store(STORE_EVICT_S3FIFO, true);
	set_pools(pools);
	fill_with_hot_items(2 * PLAIN_FIT);
	prefix = "burst:";
	for (unsigned n = 0; n < MEMORY / 3 / (size + 50); n++) {
		write_zeros(n, type, size);
		if (n % (1 + 50000 / size) == 0)
			for (unsigned i = 0; i < 100 && store_maintenance(st) == 0; i++)
				;
	}
	store_stats(st, &stats);
	assert_int_equal(stats.evictions, 0);
	prefix = "key:";
	assert_int_equal(read_keys(0, 2 * PLAIN_FIT), 2 * PLAIN_FIT);
	store_free(&st);
}

static void
hot_items_shrink_for_another_pool(void **state UNUSED)
{
	burst_beside_hot_items("b,prefix=burst:,compress=no,min=50%", STORE_STRING, 1000);
	burst_beside_hot_items("b,prefix=burst:,eviction=noeviction", STORE_STRING, 1000);
	burst_beside_hot_items("b,prefix=burst:,compress=no", STORE_STRING, 30000);
}

static void
hot_items_shrink_for_small_and_large_values(void **state UNUSED)
{
	burst_beside_hot_items("default", STORE_STRING, 100);
	burst_beside_hot_items("default", STORE_STRING, 100000);
}

static void
hot_items_shrink_for_structures(void **state UNUSED)
{
	burst_beside_hot_items("default", STORE_HASH, 1000);
	burst_beside_hot_items("b,prefix=burst:,min=50%", STORE_HASH, 30000);
}

/* The free chunks are as large as the plain items, so to use them would save nothing. */
static void
a_full_pool_waits_for_room(void **state UNUSED)
{
	struct store_stats before, after;
	unsigned count;

	open_store(STORE_EVICT_S3FIFO, false);
	set_pools("p,prefix=key:,eviction=noeviction,max=40%");
	for (unsigned n = 0; n < PLAIN_FIT; n++) {
		const struct store_key key = key_of(n);
		const struct slice value = value_of(n);

		(void)store_set(st, &key, &(struct store_head){.size = value.len}, value.ptr);
	}
	for (unsigned n = 0; n < 5; n++) {
		const struct store_key key = key_of(n);

		(void)store_delete(st, &key);
	}
	count = read_keys(0, PLAIN_FIT);
	store_stats(st, &before);
	set_pools("p,prefix=key:,eviction=noeviction,max=40%,compress=yes");
	pass(10);
	store_stats(st, &after);
	assert_in_range(compressor_stats(st).items, 0, count / 10);
	assert_int_equal(after.no_memory, before.no_memory);
	set_pools("p,prefix=key:,eviction=noeviction,max=50%,compress=yes");
	pass(20);
	assert_int_equal(compressor_stats(st).items, count);
	assert_int_equal(read_keys(0, PLAIN_FIT), count);
	write_keys(PLAIN_FIT, 2 * count);
}

static void
a_pool_compresses_without_the_option(void **state UNUSED)
{
	open_store(STORE_EVICT_S3FIFO, false);
	write_keys(0, 100);
	assert_false(compressor_exists(st));
	set_pools("pages,prefix=page:,max=50%,compress=yes");
	prefix = "page:";
	write_keys(0, PLAIN_FIT * 5 / 4);
	pass(10);
	assert_int_equal(read_keys(0, PLAIN_FIT * 5 / 4), PLAIN_FIT * 5 / 4);
	assert_int_equal(compressor_stats(st).items, PLAIN_FIT * 5 / 4);
}

/* The page mover gets its turn before the compressor. */
static void
lower_max(const char *pools)
{
	set_pools(pools);
	for (unsigned round = 0; round < 2; round++) {
		for (unsigned i = 0; i < 200; i++)
			(void)store_maintenance(st);
		pass(1);
	}
}

static void
a_lower_max_compresses_before_it_evicts(void **state UNUSED)
{
	const unsigned count = PLAIN_FIT * 6 / 10;
	struct store_stats stats;

	open_store(STORE_EVICT_S3FIFO, true);
	write_keys(0, count);
	compressor_waker_set(st, ignore_wake, NULL);
	lower_max("default,max=40%");
	assert_int_equal(read_keys(0, count), count);

	compressor_waker_set(st, NULL, NULL);
	set_pools("default,max=100%");
	write_keys(count, 3 * PLAIN_FIT);
	lower_max("default,max=40%");
	store_stats(st, &stats);
	assert_in_range(stats.bytes, MEMORY / 5, MEMORY * 4 / 10);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test_teardown(idle_items_shrink_and_hot_items_do_not, close_store),
	    cmocka_unit_test_teardown(hot_items_borrow_free_memory, close_store),
	    cmocka_unit_test_teardown(hot_items_shrink_for_another_pool, close_store),
	    cmocka_unit_test_teardown(hot_items_shrink_for_small_and_large_values, close_store),
	    cmocka_unit_test_teardown(hot_items_shrink_for_structures, close_store),
	    cmocka_unit_test_teardown(a_load_without_threads_is_not_refused, close_store),
	    cmocka_unit_test_teardown(writers_help_and_ghosts_promote, close_store),
	    cmocka_unit_test_teardown(the_dictionary_follows_the_values, close_store),
	    cmocka_unit_test_teardown(a_pool_compresses_without_the_option, close_store),
	    cmocka_unit_test_teardown(a_lower_max_compresses_before_it_evicts, close_store),
	    cmocka_unit_test_teardown(a_full_pool_waits_for_room, close_store),
	    cmocka_unit_test_teardown(writes_end_the_pause_after_random_values, close_store),
	};
	int failed;

	store_thread_join();
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	store_thread_leave();
	return failed;
}
