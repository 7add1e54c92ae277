/* t/base/test_lock.c: locks exclude. Their misuse panics, which a child process shows; a build with lock checks also
 * refuses a wrong order. */
#include "base/lock.h"

#include <pthread.h>
#include <string.h>

#include "base/log.h"
#include "t/lib/child.h"
#include "t/lib/unit.h"

#define THREADS 4
#define ROUNDS  20000

static struct lock counter_lock;
static uint64_t counter;

static void *
count(void *arg)
{
	for (unsigned i = 0; i < ROUNDS; i++) {
		lock_take(&counter_lock);
		counter++;
		lock_release(&counter_lock);
	}
	return arg;
}

static void
threads_exclude_each_other(void **state)
{
	pthread_t threads[THREADS];

	(void)state;
	lock_init(&counter_lock, LOCK_CLUSTER);
	for (unsigned i = 0; i < THREADS; i++)
		assert_int_equal(pthread_create(&threads[i], NULL, count, NULL), 0);
	for (unsigned i = 0; i < THREADS; i++)
		assert_int_equal(pthread_join(threads[i], NULL), 0);
	assert_int_equal(counter, THREADS * ROUNDS);
	lock_fini(&counter_lock);
}

static void *
try_once(void *arg)
{
	struct lock *l = arg;

	if (!lock_try(l))
		return NULL;
	lock_release(l);
	return l;
}

static void
try_takes_only_what_is_free(void **state)
{
	struct lock l;
	pthread_t thread;
	void *got;

	(void)state;
	lock_init(&l, LOCK_CLUSTER);
	lock_take(&l);
	assert_int_equal(pthread_create(&thread, NULL, try_once, &l), 0);
	assert_int_equal(pthread_join(thread, &got), 0);
	assert_null(got);
	lock_release(&l);
	assert_int_equal(pthread_create(&thread, NULL, try_once, &l), 0);
	assert_int_equal(pthread_join(thread, &got), 0);
	assert_ptr_equal(got, &l);
	lock_fini(&l);
}

static struct lock low, middle, high;
static struct child_end end;

static void
init_three(void)
{
	log_init("locks", LOG_LEVEL_ERROR, false);
	lock_init(&low, LOCK_CLUSTER);
	lock_init(&middle, LOCK_STRIPE);
	lock_init(&high, LOCK_PAGES);
}

static void
must_panic(void (*body)(void *), const char *word)
{
	assert_true(child_run(body, NULL, &end));
	assert_true(child_aborted(&end));
	if (strstr(end.err, word) == NULL)
		fail_msg("no \"%s\" in: %s", word, end.err);
}

static NO_LOCK_ANALYSIS void
release_a_free_lock(void *arg)
{
	(void)arg;
	init_three();
	lock_release(&low);
}

static NO_LOCK_ANALYSIS void
end_a_held_lock(void *arg)
{
	(void)arg;
	init_three();
	lock_take(&low);
	lock_fini(&low);
}

static void
init_without_a_rank(void *arg)
{
	struct lock l;

	(void)arg;
	init_three();
	lock_init(&l, (enum lock_rank)1);
}

static void
misuse_panics(void **state)
{
	(void)state;
#ifdef LOCK_CHECKS
	must_panic(
	    release_a_free_lock, "CLUSTER (rank 15) released by a thread that does not hold it");
#else
	must_panic(release_a_free_lock, "found == LOCK_WAITED_FOR");
#endif
	must_panic(end_a_held_lock, "!lock_is_held(l)");
	must_panic(init_without_a_rank, "rank_name(rank)");
}

#ifdef LOCK_CHECKS
static void
growing_order(void *arg)
{
	(void)arg;
	init_three();
	lock_take(&low);
	lock_take(&middle);
	lock_take(&high);
	lock_release(&middle);
	lock_release(&high);
	lock_take(&middle);
	lock_release(&middle);
	lock_release(&low);
	lock_take(&high);
	lock_assert_held(&high);
	lock_release(&high);
	lock_take(&low);
	lock_assert_below(LOCK_STRIPE);
	lock_release(&low);
	lock_assert_below(LOCK_CLUSTER);
}

static NO_LOCK_ANALYSIS void
wrong_order(void *arg)
{
	(void)arg;
	init_three();
	lock_take(&high);
	lock_take(&low);
}

/* A lock that is held after releases in another order still counts. */
static NO_LOCK_ANALYSIS void
wrong_order_after_releases(void *arg)
{
	(void)arg;
	init_three();
	lock_take(&low);
	lock_take(&middle);
	lock_take(&high);
	lock_release(&low);
	lock_release(&high);
	lock_take(&low);
}

static NO_LOCK_ANALYSIS void
same_rank_twice(void *arg)
{
	struct lock other;

	(void)arg;
	init_three();
	lock_init(&other, LOCK_STRIPE);
	lock_take(&middle);
	lock_take(&other);
}

static NO_LOCK_ANALYSIS void
wrong_order_by_try(void *arg)
{
	(void)arg;
	init_three();
	lock_take(&high);
	(void)lock_try(&low);
}

static NO_LOCK_ANALYSIS void
wrong_order_by_a_try_in_vain(void *arg)
{
	(void)arg;
	init_three();
	low.word = LOCK_HELD; /* by another thread */
	lock_take(&high);
	(void)lock_try(&low);
}

static NO_LOCK_ANALYSIS void
itself_twice(void *arg)
{
	(void)arg;
	init_three();
	lock_take(&low);
	lock_take(&low);
}

/* A lock of the same rank is held, but not this one. */
static NO_LOCK_ANALYSIS void
release_the_twin(void *arg)
{
	struct lock twin;

	(void)arg;
	init_three();
	lock_init(&twin, LOCK_STRIPE);
	lock_take(&middle);
	lock_release(&twin);
}

/* Another lock of its rank is held. */
static NO_LOCK_ANALYSIS void
assert_what_is_not_held(void *arg)
{
	struct lock twin;

	(void)arg;
	init_three();
	lock_init(&twin, LOCK_STRIPE);
	lock_take(&twin);
	lock_assert_held(&middle);
}

/* A lock of that very rank counts, as does one above it. */
static NO_LOCK_ANALYSIS void
assert_below_what_is_held(void *arg)
{
	(void)arg;
	init_three();
	lock_take(&middle);
	lock_assert_below(LOCK_STRIPE);
}

static void
order_is_checked(void **state)
{
	(void)state;
	assert_true(child_run(growing_order, NULL, &end));
	assert_string_equal(end.err, "");
	assert_true(child_returned(&end));
	must_panic(wrong_order, "CLUSTER (rank 15) taken under PAGES (rank 60)");
	must_panic(wrong_order_after_releases, "CLUSTER (rank 15) taken under STRIPE (rank 40)");
	must_panic(same_rank_twice, "STRIPE (rank 40) taken under STRIPE (rank 40)");
	must_panic(wrong_order_by_try, "CLUSTER (rank 15) taken under PAGES (rank 60)");
	must_panic(wrong_order_by_a_try_in_vain, "CLUSTER (rank 15) taken under PAGES (rank 60)");
	must_panic(itself_twice, "CLUSTER (rank 15) taken under CLUSTER (rank 15)");
}

static void
holds_are_checked(void **state)
{
	(void)state;
	must_panic(assert_what_is_not_held, "STRIPE (rank 40) is not held");
	must_panic(assert_below_what_is_held, "STRIPE (rank 40) is held");
	must_panic(release_the_twin, "STRIPE (rank 40) released by a thread that does not hold it");
}
#endif

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(threads_exclude_each_other),
	    cmocka_unit_test(try_takes_only_what_is_free),
	    cmocka_unit_test(misuse_panics),
#ifdef LOCK_CHECKS
	    cmocka_unit_test(order_is_checked),
	    cmocka_unit_test(holds_are_checked),
#endif
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
