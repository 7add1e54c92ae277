/* t/slab/test_tree_pressure.c: trees that grow in a full store, also in several threads. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "slab/thread.h"
#include "slab/tree/state.h"
#include "t/lib/rounds.h"
#include "t/slab/structures.h"

/* Appends the next number, after checking one entry. Keeps at most MOST. Returns the count. */
static uint32_t
push(unsigned k, uint32_t most, enum structure_result *result)
{
	const struct store_key key = key_of(st, k);
	struct structure s;

	structure_init(&s, st, &key, NOTHING, STORE_LIST);
	do {
		uint32_t first = 0, n;

		ASSERT(structure_open(&s, STRUCTURE_WRITE | STRUCTURE_COUNT) == STRUCTURE_OK);
		if (s.count > 0) {
			memcpy(&first, structure_key(&s, 0).ptr, sizeof(first));
			n = first + below(s.count);
			ASSERT(slice_equal(
			    structure_value(&s, n - first), slice_of(noise + n % 99, n % 1200)));
		}
		n = first + s.count;
		structure_insert(&s, s.count, NOTHING, slice_of((const char *)&n, sizeof(n)),
		    slice_of(noise + n % 99, n % 1200));
		if (s.count > most)
			structure_remove(&s, 0, 1 + below(s.count));
	} while ((*result = structure_close(&s)) == STRUCTURE_AGAIN);
	structure_fini(&s);
	return s.count;
}

static void
growing_trees_do_not_evict_each_other(void **state)
{
	enum structure_result result;

	(void)state;
	set_up();
	st = make_store((struct store_options){.memory_limit = 8u << 20});
	add_strings(20000, 500);
	for (uint32_t n = 0; n < 6600; n++) {
		ASSERT(push(n % 3, UINT32_MAX, &result) == n / 3 + 1 && result == STRUCTURE_OK);
		add_strings(5, 500);
		(void)store_maintenance(st);
	}
	tear_down();
}

/* Appends SIZE bytes to list K. Returns its length, or 0 if that was refused. */
static uint32_t
append(uint32_t k, uint32_t size, uint32_t exptime)
{
	const struct store_key key = store_key(st, (const char *)&k, sizeof(k));
	enum structure_result result;
	struct structure s;

	structure_init(&s, st, &key, NOTHING, STORE_LIST);
	do {
		ASSERT(structure_open(&s, STRUCTURE_WRITE | STRUCTURE_COUNT) == STRUCTURE_OK);
		structure_insert(&s, s.count, NOTHING, NOTHING, slice_of(noise, size));
		s.stamp.exptime = exptime;
	} while ((result = structure_close(&s)) == STRUCTURE_AGAIN);
	structure_fini(&s);
	return result == STRUCTURE_OK ? s.count : 0;
}

static void
lists_grow_through_the_classes_beside_a_tree(void **state)
{
	(void)state;
	set_up();
	st = make_store((struct store_options){.memory_limit = 16u << 20});
	add_strings(40000, 400);
	for (uint32_t n = 1; n <= 10; n++)
		for (uint32_t k = 1; k <= 100; k++) {
			assert_int_equal(append(k, 520, 0), n);
			assert_int_equal(append(0, 2000, 0), (n - 1) * 100 + k);
			(void)store_maintenance(st);
		}
	tear_down();
}

static void
set_up_volatile(void)
{
	set_up();
	st = make_store(
	    (struct store_options){.memory_limit = 4u << 20, .eviction = STORE_EVICT_VOLATILE_LRU});
}

static void
trees_with_an_expiry_take_pages_too(void **state)
{
	(void)state;
	set_up_volatile();
	for (uint32_t k = 10; k < 5000; k++)
		assert_int_equal(append(k, 1000, 999), 1);
	for (uint32_t n = 0; n < 200; n++)
		assert_int_equal(append(n % 4, 6000, 999), n / 4 + 1);
	tear_down();
}

static void
a_shield_refuses_no_write(void **state)
{
	(void)state;
	set_up_volatile();
	add_strings(2500, 1000);
	for (uint32_t k = 0; k < 500; k++)
		assert_int_equal(append(k, 6000, 999), 1);
	for (uint32_t k = 500; k < 1000; k++)
		assert_int_equal(append(k, 1000, 0), 1);
	tear_down();
}

static void
refusing_a_write_is_cheap(void **state)
{
	uint64_t before;

	(void)state;
	set_up_volatile();
	for (uint32_t k = 0; append(k, k % 2 ? 6000 : 500, 0) > 0; k++)
		ASSERT(k < 5000);
	before = thread_worked;
	for (unsigned i = 0; i < 10; i++)
		assert_int_equal(append(9999, 3000, 0), 0);
	assert_in_range(thread_worked - before, 0, 1000);
	tear_down();
}

static void
a_large_change_has_a_small_log_and_is_undone(void **state)
{
	struct buffer kept = {0}, found = {0};
	struct store_key key;
	struct structure s;

	(void)state;
	set_up();
	st = make_store((struct store_options){.memory_limit = 16u << 20});
	key = key_of(st, 0);
	structure_init(&s, st, &key, NOTHING, STORE_LIST);
	for (unsigned round = 0; round < 5; round++) {
		ASSERT(structure_open(&s, STRUCTURE_WRITE) == STRUCTURE_OK);
		found.len = 0;
		(void)structure_export(&s, 0, SIZE_MAX, &found);
		assert_true(slice_equal(buffer_bytes(&found), buffer_bytes(&kept)));
		for (unsigned i = 0; i < 15000; i++)
			structure_insert(&s, below(s.count + 1), NOTHING, NOTHING,
			    slice_of(noise + i, i % 999 ? 20 : 3000));
		structure_remove(&s, below(5000), 10000);
		assert_in_range(s.state->tree.undo.len, UNDO_LONG, 2u << 20);
		if (round % 2 == 0) {
			kept.len = 0;
			(void)structure_export(&s, 0, SIZE_MAX, &kept);
			assert_int_equal(structure_close(&s), STRUCTURE_OK);
		} else {
			structure_cancel(&s);
		}
		store_check(st);
	}
	structure_fini(&s);
	buffer_fini(&kept);
	buffer_fini(&found);
	tear_down();
}

static void
stops_at_half_of_the_memory(void **state)
{
	enum structure_result result = STRUCTURE_OK;
	uint64_t bytes = 0;

	(void)state;
	set_up();
	st = make_store((struct store_options){.memory_limit = 4u << 20});
	add_strings(10000, 500);
	for (unsigned i = 0; i < 10000 && result == STRUCTURE_OK; i++)
		(void)push(0, UINT32_MAX, &result);
	assert_int_equal(result, STRUCTURE_TOO_LARGE);
	for (uint32_t id = 1; id <= st->nclasses; id++)
		bytes += st->classes[id].nodes * st->classes[id].chunk_size;
	assert_true(bytes + 3 * st->node_size >= 2u << 20);
	tear_down();
}

static void *
push_and_move(void *seed)
{
	enum structure_result result;

	chance = *(const uint64_t *)seed;
	store_thread_join();
	for (unsigned i = 0; i < UNLESS_SANITIZED(4000, SIZED(1500, 4000)); i++) {
		(void)push(below(8), 400, &result);
		add_strings(1, below(2) ? 30 : 2000);
		if (*(const uint64_t *)seed % 3 == 0 && i % 8 == 0)
			move_a_page();
		store_thread_quiescent();
	}
	store_thread_leave();
	return NULL;
}

static void
threads_edit_evict_and_move_at_once(void **state)
{
	uint64_t seeds[3];
	pthread_t threads[3];

	(void)state;
	set_up();
	st = make_store(
	    (struct store_options){.memory_limit = 2u << 20, .eviction = STORE_EVICT_LRU});
	store_thread_pause();
	for (unsigned i = 0; i < 3; i++) {
		seeds[i] = chance / 2 + i;
		assert_int_equal(pthread_create(&threads[i], NULL, push_and_move, &seeds[i]), 0);
	}
	for (unsigned i = 0; i < 3; i++)
		assert_int_equal(pthread_join(threads[i], NULL), 0);
	store_thread_resume();
	assert_true(st->moves.piece_rescues > 0);
	tear_down();
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(growing_trees_do_not_evict_each_other),
	    cmocka_unit_test(lists_grow_through_the_classes_beside_a_tree),
	    cmocka_unit_test(trees_with_an_expiry_take_pages_too),
	    cmocka_unit_test(a_shield_refuses_no_write),
	    cmocka_unit_test(refusing_a_write_is_cheap),
	    cmocka_unit_test(a_large_change_has_a_small_log_and_is_undone),
	    cmocka_unit_test(stops_at_half_of_the_memory),
	    cmocka_unit_test(threads_edit_evict_and_move_at_once),
	};

#ifdef __SANITIZE_THREAD__
	cmocka_set_test_filter("threads_*"); /* the other tests have one thread */
#endif
	return cmocka_run_group_tests(tests, NULL, NULL);
}
