/* t/slab/test_growth.c: the chunks and pages that growing structures pass through. */
#include <criterion/criterion.h>
#include <sys/mman.h>
#include <unistd.h>

#include "slab/thread.h"
#include "t/slab/structures.h"

TestSuite(growth, .init = set_up, .fini = tear_down);

/* Adds an entry of SIZE bytes to structure K, and returns the size of its chunk. */
static uint32_t
push(uint32_t k, enum store_type type, uint32_t size)
{
	const struct store_key key = store_key(st, (const char *)&k, sizeof(k));
	struct store_entry entry;
	struct structure s;
	uint32_t chunk_size;

	structure_init(&s, st, &key, NOTHING, type);
	ASSERT(structure_open(&s, STRUCTURE_WRITE) == STRUCTURE_OK);
	structure_insert(&s, s.count, NOTHING, slice_of(noise + s.count, size), NOTHING);
	ASSERT(structure_close(&s) == STRUCTURE_OK);
	structure_fini(&s);
	store_enter(st, &key, &entry);
	chunk_size = st->classes[ref_class(st, entry.view.ref)].chunk_size;
	store_leave(&entry);
	return chunk_size;
}

static void
pass_a_second(void)
{
	for (unsigned slices = 0; slices < 20; slices++)
		(void)store_maintenance(st);
	store_clock_set(st, store_clock(st) + 1);
}

Test(growth, a_list_seldom_moves)
{
	uint32_t sizes[100] = {0};
	unsigned moves = 0;

	st = make_store((struct store_options){.memory_limit = 1u << 30});
	for (uint32_t n = 1; n < 100; n++) {
		for (uint32_t k = 0; k < 200; k++)
			sizes[n] = push(k, STORE_LIST, 32);
		moves += sizes[n] != sizes[n - 1];
		cr_expect_leq(sizes[n], 64 + n * 33 * 4 / 3, "%u entries", n);
	}
	cr_expect_leq(moves, 24);
}

Test(growth, keys_that_grow_in_turn_open_few_classes)
{
	uint32_t size = 0;

	st = make_store((struct store_options){.memory_limit = 1u << 30});
	for (uint32_t k = 0; k < 100; k++)
		for (uint32_t n = 0; n < 100; n++)
			size = push(k, STORE_SET_TYPE, 32);
	cr_expect_leq(st->pages_made, 20);
	cr_expect_leq(size, 100 * 33 * 108 / 100, "keys that stay get their own class");
}

Test(growth, vacant_pages_go_before_fresh_ones)
{
	const uint32_t keys = 3000;

	st = make_store((struct store_options){.memory_limit = 1u << 30});
	store_automove_set(st, 1);
	for (uint32_t n = 0; n < 40; n++) {
		for (uint32_t k = 0; k < keys; k++)
			(void)push(k, STORE_SET_TYPE, 32);
		pass_a_second();
	}
	cr_expect_leq(st->pages_made, 16, "%u pages", st->pages_made);
	cr_expect_eq(items_exactly(st), keys);
}

/* The pieces of a value that is being sent cannot move. */
Test(growth, freeing_a_spare_page_evicts_nothing)
{
	enum { VALUES = 40, LISTS = 6000 };
	static const char value[200000];
	const struct store_head head = {.size = sizeof(value)};
	struct store_pin *pins[VALUES / 2];

	st = make_store((struct store_options){.memory_limit = 1u << 30});
	store_automove_set(st, 1);
	for (uint32_t k = 0; k < VALUES; k++) {
		const struct store_key key = store_key(st, (const char *)&k, sizeof(k));

		cr_assert_eq(store_set(st, &key, &head, value), STORE_OK);
	}
	for (uint32_t k = 0; k < VALUES; k++) {
		const struct store_key key = store_key(st, (const char *)&k, sizeof(k));
		struct store_entry entry;

		store_enter(st, &key, &entry);
		if (k % 2 == 0)
			pins[k / 2] = store_entry_pin(&entry);
		else
			store_entry_delete(&entry);
		store_leave(&entry);
	}
	for (uint32_t k = 0; k < LISTS; k++)
		(void)push(VALUES + k, STORE_LIST, 1000);
	pass_a_second();
	cr_expect_gt(st->moves.busy, 0);
	cr_expect_eq(items_exactly(st), VALUES / 2 + LISTS);
	for (uint32_t i = 0; i < VALUES / 2; i++)
		store_unpin(st, pins[i]);
}

static size_t
resident_bytes(void)
{
	static unsigned char pages[(64u << 20) / 4096];
	const size_t page = (size_t)sysconf(_SC_PAGESIZE);
	size_t bytes = 0;

	cr_assert_eq(mincore(st->arena.base, 64u << 20, pages), 0);
	for (size_t i = 0; i < (64u << 20) / page; i++)
		bytes += pages[i] & 1 ? page : 0;
	return bytes;
}

Test(growth, classes_that_keys_pass_through_are_not_prefaulted)
{
	size_t before;

	st = make_store((struct store_options){.memory_limit = 1u << 30});
	store_automove_set(st, 0);
	(void)store_maintenance(st);
	before = resident_bytes();
	for (uint32_t n = 0; n < 20; n++) {
		for (uint32_t k = 0; k < 400; k++)
			(void)push(k, STORE_SET_TYPE, 32);
		(void)store_maintenance(st);
	}
	cr_assert_geq(st->pages_made, 15);
	cr_expect_leq(resident_bytes() - before, 6u << 20, "%zu", resident_bytes() - before);
}

static void
note_wake(void *is_wanted)
{
	*(bool *)is_wanted = true;
}

/* Maintenance runs only when the store asks for it, and the clock stands still. */
Test(growth, keys_that_grow_in_turns_leave_no_pages_behind)
{
	bool is_wanted = false;

	st = make_store((struct store_options){.memory_limit = 1u << 30});
	store_automove_set(st, 1);
	store_waker_set(st, note_wake, &is_wanted);
	for (uint32_t n = 0; n < 12; n++) {
		for (uint32_t k = 0; k < 4000; k++) {
			(void)push(k, STORE_SET_TYPE, 300);
			if (__atomic_exchange_n(&is_wanted, false, __ATOMIC_RELAXED))
				(void)store_maintenance(st);
		}
	}
	cr_expect_leq(st->pages_made, 15 + 5, "%u pages for 15 of data", st->pages_made);
	cr_expect_eq(items_exactly(st), 4000);
	store_waker_set(st, NULL, NULL);
}

static void
pop(uint32_t k, enum store_type type)
{
	const struct store_key key = store_key(st, (const char *)&k, sizeof(k));
	struct structure s;

	structure_init(&s, st, &key, NOTHING, type);
	ASSERT(structure_open(&s, STRUCTURE_WRITE) == STRUCTURE_OK);
	structure_remove(&s, 0, 1);
	ASSERT(structure_close(&s) == STRUCTURE_OK);
	structure_fini(&s);
}

Test(growth, a_structure_that_shrinks_frees_its_memory)
{
	uint64_t bytes = 0;

	st = make_store((struct store_options){.memory_limit = 1u << 30});
	for (uint32_t n = 0; n < 20 * 500; n++)
		(void)push(n % 500, STORE_SET_TYPE, 49);
	for (uint32_t n = 0; n < 8 * 500; n++)
		pop(n % 500, STORE_SET_TYPE);
	for (uint32_t id = 1; id <= st->nclasses; id++)
		bytes += st->classes[id].used * st->classes[id].chunk_size;
	cr_expect_leq(bytes / 500, (12 * 50 + 40) * 12 / 10);
}

Test(growth, classes_that_take_turns_stop_trading_a_page)
{
	st = make_store((struct store_options){.memory_limit = 1u << 30});
	store_automove_set(st, 1);
	for (uint32_t n = 0; n < 100; n++) {
		(void)push(0, STORE_SET_TYPE, 100u << n % 4);
		(void)store_maintenance(st);
		pop(0, STORE_SET_TYPE);
	}
	cr_expect(st->page_takes >= 4 && st->page_takes <= 8, "%u pages", st->page_takes);
}

static void
ignore_wake(void *context UNUSED)
{
}

/* Stores up to MOST strings of SIZE bytes, and returns how many fitted before the first refusal. */
static uint32_t
fill(uint32_t most, size_t size)
{
	const struct store_head head = {.size = size};
	uint32_t k = 0;

	for (; k < most; k++) {
		const struct store_key key = store_key(st, (const char *)&k, sizeof(k));

		if (store_set(st, &key, &head, noise) != STORE_OK)
			break;
		store_thread_quiescent();
	}
	return k;
}

/* The maintenance thread never gets to run. */
Test(growth, no_write_is_refused_while_another_class_has_spare_pages)
{
	st = make_store(
	    (struct store_options){.memory_limit = 16u << 20, .eviction = STORE_EVICT_NONE});
	store_automove_set(st, 1);
	store_waker_set(st, ignore_wake, NULL);
	cr_assert_eq(fill(10000, 500), 10000);
	cr_expect_geq(fill(20000, 1000), 14000);
	store_waker_set(st, NULL, NULL);
}
