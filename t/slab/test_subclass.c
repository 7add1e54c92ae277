/* t/slab/test_subclass.c: a store with split size classes behaves like one without. */
#include <criterion/criterion.h>
#include <math.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#include "slab/subclass.h"
#include "slab/thread.h"
#include "t/lib/rounds.h"

#define MEMORY  ((size_t)4 << 20) /* 256 pages */
#define SIZE    200u
#define FITTING 17000u /* a little fewer items of SIZE than MEMORY holds */
#define WRITERS 32u
#define WRITES  UNLESS_SANITIZED(20000u, 2500u)

static struct store *st;
static char path[64];

static void
begin(struct store_options options)
{
	const char *error;

	options.memory_limit = MEMORY;
	options.hash_seed = 1;
	if (options.threads == 0)
		options.threads = 1;
	ASSERT(store_new(&st, &options, &error) == 0);
	if (options.memory_file == NULL)
		store_clock_set(st, 1000);
}

static void
end(void)
{
	store_check(st);
	store_free(&st);
}

TestSuite(subclass, .init = store_thread_join, .fini = store_thread_leave);

static struct store_key
key_of(char name[16], unsigned n)
{
	return store_key(st, name, (size_t)snprintf(name, 16, "key:%08u", n));
}

/* Returns the item's version, or 0 if the store refuses it. */
static uint64_t
put(unsigned n, size_t size)
{
	static const char value[2 * SIZE];
	char name[16];
	const struct store_key key = key_of(name, n);
	struct store_pending pending;
	uint64_t version;

	ASSERT(
	    store_offer(st, &pending, &key, &(struct store_head){.size = size}, value) == STORE_OK);
	if (store_put(st, &key, &pending, &(struct store_put){.mode = STORE_SET}, &version) !=
	    STORE_OK)
		return 0;
	return version;
}

static void
put_range(unsigned first, unsigned count)
{
	for (unsigned n = first; n < first + count; n++) {
		ASSERT(put(n, SIZE) != 0);
		if (n % 64 == 0)
			(void)store_maintenance(st);
	}
}

static bool
has(unsigned n, unsigned how)
{
	char name[16];
	const struct store_key key = key_of(name, n);
	struct store_view view;

	do {
		if (!store_read_begin(st, &key, how, &view)) {
			if (how & STORE_READ_COUNT)
				store_missed(st, &key);
			return false;
		}
	} while (!store_read_end(st, &view));
	return true;
}

static bool
drop(unsigned n)
{
	char name[16];
	const struct store_key key = key_of(name, n);

	return store_delete(st, &key) == STORE_OK;
}

static unsigned
present(unsigned first, unsigned count)
{
	unsigned found = 0;

	for (unsigned n = first; n < first + count; n++)
		found += has(n, 0);
	return found;
}

static struct store_stats
stats(void)
{
	struct store_stats s;

	store_stats(st, &s);
	return s;
}

/* The size class of the items with SIZE. */
static const struct slab_class *
main_class(void)
{
	return &st->classes[class_for(st, ITEM_HEADER + 12 + SIZE)];
}

static uint32_t
pages_in(unsigned subclass)
{
	return subclass_at(st, main_class(), subclass)->npages;
}

Test(subclass, the_number_follows_the_workers_and_the_memory)
{
	static const struct {
		unsigned threads, megabytes, subclasses;
	} cases[] = {{1, 4096, 1}, {4, 32, 1}, {4, 1024, 4}, {32, 256, 4}, {32, 4096, 8}};

	for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
		const struct store_options options = {
		    .threads = cases[i].threads, .memory_limit = (size_t)cases[i].megabytes << 20};
		const char *error;

		ASSERT(store_new(&st, &options, &error) == 0);
		cr_expect_eq(st->options.subclasses, cases[i].subclasses, "case %zu", i);
		end();
	}
}

Test(subclass, only_a_large_class_splits_and_evenly)
{
	begin((struct store_options){.subclasses = 4, .split_pages = 32});
	for (unsigned n = 0; n < FITTING / 10; n++)
		ASSERT(put(n, SIZE) != 0 && put(FITTING + n, SIZE / 2) != 0);
	cr_expect_eq(subclass_count(st, main_class()), 1);
	put_range(0, FITTING * 9 / 10);
	for (unsigned n = 1; n < 4; n++)
		cr_expect(pages_in(n) == pages_in(0) || pages_in(n) == pages_in(0) - 1);
	cr_expect_eq(stats().pages_moved, 0);
	cr_expect_eq(stats().classes_split, 1);
	end();
}

Test(subclass, splitting_takes_no_more_pages)
{
	uint64_t used[2];

	for (unsigned i = 0; i < 2; i++) {
		begin((struct store_options){.subclasses = i == 0 ? 1 : 8});
		put_range(0, FITTING * 3 / 4);
		used[i] = stats().memory_used;
		end();
	}
	cr_expect_eq(used[1], used[0]);
}

Test(subclass, a_write_is_refused_only_if_no_subclass_has_room)
{
	unsigned count = 0;

	begin((struct store_options){.subclasses = 8, .eviction = STORE_EVICT_NONE});
	while (put(count, SIZE) != 0)
		count++;
	cr_expect_geq(count, FITTING);
	cr_expect(!subclasses_have_room(st, main_class()));
	/* These are all in the first subclass, and free no page. */
	for (unsigned n = 0; n < 250; n += 5)
		ASSERT(drop(n));
	for (unsigned n = 0; n < 50; n++)
		cr_assert_neq(put(count + n, SIZE), 0);
	cr_expect_eq(put(count + 50, SIZE), 0);
	end();
}

Test(subclass, a_class_that_has_shrunk_keeps_one_page)
{
	unsigned count = 0;

	begin((struct store_options){.subclasses = 8, .eviction = STORE_EVICT_NONE});
	put_range(0, FITTING);
	for (unsigned n = 0; n < FITTING; n++)
		ASSERT(n % 500 == 0 || drop(n));
	while (put(FITTING + count, 2 * SIZE) != 0)
		if (count++ % 64 == 0)
			(void)store_maintenance(st);
	cr_expect_eq(subclasses_pages(st, main_class()), 1);
	cr_expect_eq(present(0, FITTING), FITTING / 500);
	end();
}

/* Writes twice the memory from key FIRST on, and expects that the newest items have stayed. */
static void
expect_order(unsigned first)
{
	const unsigned last = first + 2 * FITTING;
	unsigned young, old;

	put_range(first, 2 * FITTING);
	young = present(last - FITTING * 9 / 10, FITTING * 9 / 10);
	old = present(0, last - FITTING * 11 / 10);
	cr_expect_eq(young, FITTING * 9 / 10, "%u of the newest have stayed", young);
	/* A new key that matches a ghost by chance enters the main queue. */
	cr_expect_lt(old, FITTING / 100, "%u old items have stayed", old);
}

Test(subclass, the_oldest_items_go_first)
{
	begin((struct store_options){.subclasses = 4});
	put_range(0, FITTING * 13 / 10);
	cr_expect_eq(present(0, FITTING * 2 / 10), 0);
	cr_expect_eq(present(FITTING * 35 / 100, FITTING * 95 / 100), FITTING * 95 / 100);
	expect_order(FITTING * 13 / 10);
	end();
}

/* Cache-aside reads of keys whose popularity falls like 1/n. */
static unsigned
misses_with(enum store_eviction eviction, unsigned subclasses)
{
	unsigned misses = 0, seed = 1;

	begin((struct store_options){.subclasses = subclasses, .eviction = eviction});
	for (unsigned i = 0; i < UNLESS_SANITIZED(600000u, 150000u); i++) {
		const unsigned n = (unsigned)pow(20.0 * FITTING, rand_r(&seed) / (double)RAND_MAX);

		store_clock_set(st, 1000 + i / 2000);
		if (i % 1000 == 0)
			(void)store_maintenance(st);
		if (!has(n, STORE_READ_COUNT)) {
			misses++;
			ASSERT(put(n, SIZE) != 0);
		}
	}
	ASSERT(stats().evictions > FITTING && subclass_count(st, main_class()) == subclasses);
	end();
	return misses;
}

Test(subclass, the_miss_ratio_stays_within_one_percent)
{
	for (enum store_eviction e = STORE_EVICT_S3FIFO; e <= STORE_EVICT_LRU; e++) {
		const unsigned whole = misses_with(e, 1), split = misses_with(e, 4);

		cr_expect_leq(split, whole + whole / 100, "%s: %u misses instead of %u",
		    store_eviction_name(e), split, whole);
	}
}

/* ---------------------------------------------------------------- memory files */

static void
restart_with(unsigned subclasses)
{
	const char *why = NULL;

	if (st == NULL) {
		(void)snprintf(path, sizeof(path), "/tmp/test_subclass.%d", (int)getpid());
	} else {
		ASSERT(store_save(st, 0, NULL, 0) == 0);
		store_free(&st);
	}
	begin((struct store_options){.subclasses = subclasses, .memory_file = path});
	(void)store_restarted(st, &why);
	cr_assert_null(why, "%s", why);
	store_check(st);
}

static void
remove_files(void)
{
	char other[sizeof(path) + 16];

	end();
	(void)snprintf(other, sizeof(other), "%s.meta.new", path);
	(void)unlink(other);
	(void)unlink(path);
}

Test(subclass, a_memory_file_loads_with_any_number)
{
	static const unsigned counts[] = {4, 8, 3, 1, 4};
	uint32_t pages;

	restart_with(4);
	put_range(0, FITTING);
	pages = pages_in(3);
	for (size_t i = 0; i < sizeof(counts) / sizeof(*counts); i++) {
		restart_with(counts[i]);
		cr_expect_eq(present(0, FITTING), FITTING);
		if (i == 0)
			cr_expect(pages > 0 && pages_in(3) == pages);
	}
	remove_files();
}

Test(subclass, a_class_that_was_loaded_whole_splits_as_it_evicts)
{
	restart_with(1);
	put_range(0, FITTING);
	restart_with(4);
	for (unsigned i = 0; i < 100; i++)
		(void)store_maintenance(st);
	cr_expect_eq(present(0, FITTING), FITTING);
	put_range(FITTING, 3 * FITTING);
	for (unsigned n = 0; n < 4; n++)
		cr_expect(pages_in(n) >= 45 && pages_in(n) <= 90, "%u pages", pages_in(n));
	expect_order(4 * FITTING);
	remove_files();
}

/* ---------------------------------------------------------------- many threads */

static struct writer {
	pthread_t thread;
	unsigned id, deletes;
	uint64_t versions[WRITES];
} writers[WRITERS];

/* New keys of the writer's own, and changes of keys that all writers share. */
static void *
write_many(void *context)
{
	struct writer *w = context;
	unsigned seed = w->id;

	store_thread_join();
	for (unsigned i = 0; i < WRITES; i++) {
		const unsigned chance = (unsigned)rand_r(&seed), shared = chance / 8 % 4096;

		if (chance % 8 == 0)
			w->versions[i] = put(shared, SIZE + chance / 8 % 3 * 40);
		else
			w->versions[i] = put(4096 + i * WRITERS + w->id, SIZE);
		if (chance % 8 == 1)
			w->deletes += drop(shared);
		if (chance % 8 == 2)
			(void)has(shared, STORE_READ_COUNT);
		if (w->id == 0 && i % 64 == 0)
			(void)store_maintenance(st);
		store_thread_quiescent();
	}
	store_thread_leave();
	return NULL;
}

Test(subclass, many_writers_get_unique_versions_and_exact_statistics)
{
	uint64_t sets = 0, deletes = 0, counted = 0, stored = 0;
	struct store_class_stats c;
	bool *is_taken;

	begin((struct store_options){.subclasses = 8, .split_pages = 32});
	store_thread_pause();
	for (unsigned i = 0; i < WRITERS; i++) {
		writers[i].id = i;
		ASSERT(pthread_create(&writers[i].thread, NULL, write_many, &writers[i]) == 0);
	}
	for (unsigned i = 0; i < WRITERS; i++)
		ASSERT(pthread_join(writers[i].thread, NULL) == 0);
	store_thread_resume();
	ASSERT((is_taken = calloc(store_seqno(st) + 1, sizeof(*is_taken))) != NULL);
	for (const struct writer *w = writers; w < writers + WRITERS; w++) {
		deletes += w->deletes;
		for (unsigned i = 0; i < WRITES; i++) {
			ASSERT(w->versions[i] == 0 || !is_taken[w->versions[i]]);
			is_taken[w->versions[i]] = true;
			stored += w->versions[i] != 0;
		}
	}
	free(is_taken);
	for (unsigned n = 1; store_class_stats(st, n, &c); n++) {
		sets += c.sets;
		counted += c.deletes;
	}
	cr_expect_gt(stored, WRITERS * WRITES * 99 / 100);
	cr_expect_eq(sets, stored);
	cr_expect_eq(counted, deletes);
	cr_expect_eq(stats().items, present(0, 4096 + WRITERS * WRITES));
	cr_expect_gt(pages_in(7), 0);
	end();
}
