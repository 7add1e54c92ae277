/* t/slab/test_tree_pressure.c: trees that grow in a full store, also in several threads. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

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
	for (uint32_t n = 0; n < 3000; n++) {
		ASSERT(push(n % 3, UINT32_MAX, &result) == n / 3 + 1 && result == STRUCTURE_OK);
		add_strings(5, 500);
		(void)store_maintenance(st);
	}
	tear_down();
}

static void
stops_at_half_of_the_memory(void **state)
{
	enum structure_result result = STRUCTURE_OK;

	(void)state;
	set_up();
	st = make_store((struct store_options){.memory_limit = 4u << 20});
	add_strings(10000, 500);
	for (unsigned i = 0; i < 10000 && result == STRUCTURE_OK; i++)
		(void)push(0, UINT32_MAX, &result);
	assert_int_equal(result, STRUCTURE_TOO_LARGE);
	assert_true((st->classes[st->node_class].used + 3) * st->node_size >= 2u << 20);
	tear_down();
}

static void *
push_and_move(void *seed)
{
	enum structure_result result;

	chance = *(const uint64_t *)seed;
	store_thread_join();
	for (unsigned i = 0; i < 4000; i++) {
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
	    cmocka_unit_test(stops_at_half_of_the_memory),
	    cmocka_unit_test(threads_edit_evict_and_move_at_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
