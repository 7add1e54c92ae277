/* t/slab/test_strides.c: threads take sequence numbers from two stores that hear of each other, while
 * one store passes the end of its stride. No number comes twice, and each is above those before it.
 */
#include <pthread.h>

#include "base/atomics.h"
#include "t/slab/model.h"

#define THREADS 4u
#define TAKES   50000u
#define STRIDE  8u
#define UNTIL   ((uint64_t)TAKES * STRIDE)

static struct store *stores[2];
static uint64_t highest[2]; /* atomic: of those that each store has given or heard of */
static uint8_t is_given[4 * THREADS * TAKES * STRIDE]; /* atomic */

static struct store *
fresh(uint32_t offset, uint64_t until)
{
	struct store_options options = {.memory_limit = 8u << 20, .index_power = 8};
	struct store *st;
	const char *error;

	assert_int_equal(store_new(&st, &options, &error), 0);
	store_version_stride(st, STRIDE, offset, until);
	return st;
}

static void
note_highest(unsigned store, uint64_t seqno)
{
	if (seqno > load_relaxed(&highest[store]))
		store_release(&highest[store], seqno);
}

static void *
take_numbers(void *unused)
{
	for (unsigned i = 0; i < TAKES; i++) {
		const unsigned s = i / 3 % 2;
		const uint64_t before = load_acquire(&highest[s]);
		const uint64_t seqno = store_seqno_take(stores[s]);

		ASSERT(seqno > before && seqno <= store_seqno(stores[s]));
		ASSERT(seqno % STRIDE ==
			(s == 0                 ? 0
				: seqno < UNTIL ? 3
						: 7) ||
		    (s == 1 && seqno == UNTIL - 1));
		ASSERT(seqno < sizeof(is_given) && add_relaxed(&is_given[seqno], 1) == 0);
		note_highest(s, seqno);
		if (i % 5 == 0) {
			store_seqno_raise(stores[s], seqno);
			store_seqno_raise(stores[!s], seqno);
			note_highest(!s, seqno);
		}
	}
	return unused;
}

static void
numbers_are_unique_and_rise(void **state)
{
	pthread_t threads[THREADS];

	(void)state;
	stores[0] = fresh(0, UINT64_MAX);
	stores[1] = fresh(3, UNTIL);
	for (unsigned i = 0; i < THREADS; i++)
		assert_int_equal(pthread_create(&threads[i], NULL, take_numbers, NULL), 0);
	for (unsigned i = 0; i < THREADS; i++)
		assert_int_equal(pthread_join(threads[i], NULL), 0);
	for (unsigned s = 0; s < 2; s++) {
		assert_in_range(
		    store_seqno(stores[s]), UNTIL, (THREADS * TAKES + THREADS) * STRIDE);
		store_free(&stores[s]);
	}
}

/* A new store usually gets the address of the last one. */
static void
a_raise_is_not_remembered_for_a_later_store(void **state)
{
	(void)state;
	for (unsigned i = 0; i < 8; i++) {
		struct store *st = fresh(1, UINT64_MAX);

		store_seqno_raise(st, 1000);
		assert_int_equal(store_seqno_take(st), 1001);
		store_free(&st);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(numbers_are_unique_and_rise),
	    cmocka_unit_test(a_raise_is_not_remembered_for_a_later_store),
	};

	return cmocka_run_group_tests(tests, model_join, model_leave);
}
