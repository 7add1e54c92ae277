/* t/slab/test_flush_races.c: flushes while another thread writes. */
#include <pthread.h>
#include <sched.h>

#include "base/atomics.h"
#include "slab/flush.h"
#include "t/slab/model.h"

#define KEYS 64u

struct race {
	struct store *st;
	pthread_t writer;
	uint64_t rounds; /* atomic: the writer's progress */
	bool over;       /* atomic */
};

static void
race_begin(struct race *race, void *(*writer)(void *))
{
	const struct store_options options = {.memory_limit = 8 << 20, .index_power = 8};
	const char *error;

	*race = (struct race){0};
	assert_int_equal(store_new(&race->st, &options, &error), 0);
	assert_int_equal(pthread_create(&race->writer, NULL, writer, race), 0);
}

static void
race_join(struct race *race)
{
	store_relaxed(&race->over, true);
	store_thread_pause();
	assert_int_equal(pthread_join(race->writer, NULL), 0);
	store_thread_resume();
	store_check(race->st);
}

static void
set(struct store *st, const struct store_key *key)
{
	ASSERT(store_set(st, key, &(struct store_head){.size = 1}, "v") == STORE_OK);
}

static uint64_t
flush(struct store *st, unsigned database)
{
	return store_flush_prefix_now(
	    st, database, SLICE_LITERAL("k"), STORE_FROM_CLIENT, STORE_SEQNO_MAX);
}

/* In database 1, which the sweep skips in stripes that have not noted it. */
static void *
set_missing_keys(void *context)
{
	struct race *race = context;

	store_thread_join();
	while (!load_relaxed(&race->over)) {
		for (unsigned i = 0; i < KEYS; i++) {
			const char name[] = {KEY_MAGIC[0], KEY_MAGIC[1], KEY_MAGIC[2],
			    (char)(KEY_FORM_SHORT | 1), 'k', (char)('0' + i)};
			const struct store_key key = store_key(race->st, name, sizeof(name));

			if (model_version(race->st, &key) == 0)
				set(race->st, &key);
		}
		store_thread_quiescent();
		(void)add_relaxed(&race->rounds, 1);
	}
	store_thread_leave();
	return NULL;
}

static void
expect_newer(
    void *context, const struct store_key *key UNUSED, const struct store_view *view, int id UNUSED)
{
	ASSERT(store_view_seqno(view) > *(uint64_t *)context);
}

/* Once the mark is dropped, an item that the sweep had missed would be alive again. */
static void
the_sweep_leaves_no_write_in_flight_behind(void **state UNUSED)
{
	struct race race;

	race_begin(&race, set_missing_keys);
	for (unsigned i = 0; i < 30 || load_relaxed(&race.rounds) < 30; i++) {
		uint64_t seqno = flush(race.st, 1), cursor = 0;

		store_sweep_all(race.st);
		while (store_walk(race.st, &cursor, expect_newer, &seqno))
			;
		(void)store_maintenance(race.st);
	}
	race_join(&race);
	store_free(&race.st);
}

/* Reads the item before the flush begins, and writes it after the mark is set, as incr may. */
static void *
change_across_a_flush(void *context)
{
	struct race *race = context;
	const struct store_key key = store_key(race->st, "k", 1);
	struct store_entry entry;

	store_thread_join();
	set(race->st, &key);
	store_enter(race->st, &key, &entry);
	store_release(&race->rounds, 1);
	while (store_flushed_key(race->st, &key) == 0)
		(void)sched_yield();
	ASSERT(entry.found && store_entry_overwrite(&entry, "w", 1, 0));
	store_leave(&entry);
	store_thread_leave();
	return NULL;
}

static void
expect_the_change_to_be_flushed(bool by_prefix)
{
	struct store_key key;
	struct race race;

	race_begin(&race, change_across_a_flush);
	key = store_key(race.st, "k", 1);
	while (load_acquire(&race.rounds) == 0)
		(void)sched_yield();
	if (by_prefix)
		(void)flush(race.st, 0);
	else
		store_flush(race.st, 0);
	race_join(&race);
	assert_int_equal(model_version(race.st, &key), 0);
	set(race.st, &key);
	assert_int_not_equal(model_version(race.st, &key), 0);
	store_free(&race.st);
}

static void
a_change_of_a_flushed_value_is_flushed_too(void **state UNUSED)
{
	expect_the_change_to_be_flushed(true);
	expect_the_change_to_be_flushed(false);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(the_sweep_leaves_no_write_in_flight_behind),
	    cmocka_unit_test(a_change_of_a_flushed_value_is_flushed_too),
	};

	return cmocka_run_group_tests(tests, model_join, model_leave);
}
