/* t/slab/test_ceiling.c: who may use the memory between the limit and the ceiling, and how much. */
#include <criterion/criterion.h>

#include "slab/headroom/memory_ceiling.h"
#include "slab/headroom/write_reserve.h"
#include "t/slab/structures.h"

#define MIB     (UINT64_C(1) << 20)
#define LIMIT   (8 * MIB)
#define CEILING (12 * MIB)
#define SIZE    1000u

static char value[SIZE];
static uint32_t written;

static void
begin(void)
{
	set_up();
	st = make_store((struct store_options){.memory_limit = LIMIT,
	    .memory_ceiling = CEILING,
	    .eviction = STORE_EVICT_NONE,
	    .threads = 1});
}

static void
end(void)
{
	store_check(st);
	store_free(&st);
}

TestSuite(ceiling, .init = begin, .fini = end);

/* Returns how many of MOST new strings were stored. */
static unsigned
try_strings(unsigned most)
{
	for (unsigned n = 0; n < most; n++, written++) {
		const struct store_key key = store_key(st, (char *)&written, sizeof(written));

		if (store_set(st, &key, &(struct store_head){.size = SIZE}, value) != STORE_OK)
			return n;
	}
	return most;
}

static struct structure *
draft_of(unsigned entries)
{
	const struct store_key key = store_key(st, "queue", 5);
	struct structure *draft = structure_draft_new(st, &key, NOTHING, STORE_LIST, true);

	for (unsigned n = 0; n < entries; n++)
		structure_insert(draft, draft->count, NOTHING, NOTHING, slice_of(value, SIZE));
	return draft;
}

static bool
admits_list(unsigned entries)
{
	struct structure *draft = draft_of(entries);
	const bool admits = !structure_has_failed(draft);

	structure_draft_free(&draft);
	return admits;
}

static uint64_t
memory_used(void)
{
	struct store_stats stats;

	store_stats(st, &stats);
	return stats.memory_used;
}

Test(ceiling, each_writer_stops_at_its_own_bound)
{
	(void)try_strings(UINT32_MAX);
	cr_assert_eq(memory_used(), LIMIT);
	memory_ceiling_applies = true;
	(void)try_strings(UINT32_MAX);
	cr_assert_eq(memory_used(), CEILING);
	memory_ceiling_applies = false;
	write_reserve_access = RESERVE_ACCESS_ALL;
	(void)try_strings(UINT32_MAX);
	cr_assert_eq(memory_used(), CEILING + write_reserve_size_for(LIMIT));
}

Test(ceiling, a_pool_that_evicts_stays_within_the_limit)
{
	store_eviction_set(st, STORE_EVICT_LRU);
	memory_ceiling_applies = true;
	cr_assert_eq(try_strings(20000), 20000);
	cr_assert_leq(memory_used(), LIMIT);
}

Test(ceiling, a_copy_in_progress_leaves_the_limit_to_clients)
{
	struct structure *draft;

	cr_assert_eq(try_strings(6000), 6000);
	memory_ceiling_applies = true;
	draft = draft_of(3500);
	cr_assert_eq(write_reserve_room(st, 0), POOL_ROOM_FULL);
	structure_draft_exempt(draft);
	memory_ceiling_applies = false;
	cr_assert_eq(write_reserve_room(st, 0), POOL_ROOM_FREE);
	cr_assert_eq(try_strings(1000), 1000);
	cr_assert_eq(structure_draft_link(draft, NULL, NULL), STRUCTURE_OK);
	structure_draft_free(&draft);
	cr_assert_eq(try_strings(1), 0);
}

Test(ceiling, replicas_bound_the_size_of_a_key)
{
	cr_assert(admits_list(7000));
	store_replicated(st, true);
	cr_assert(admits_list(5500) && !admits_list(7000));
	memory_ceiling_halve_keys(st, true);
	cr_assert(admits_list(3500) && !admits_list(5500));
	memory_ceiling_applies = true;
	cr_assert(admits_list(11000));
}

Test(ceiling, the_largest_key_needs_room_for_a_second_copy)
{
	struct structure *draft = draft_of(5200);

	cr_assert_eq(structure_draft_link(draft, NULL, NULL), STRUCTURE_OK);
	cr_assert_eq(try_strings(700), 700);
	cr_assert_eq(memory_ceiling_cramped_slots(st, 0), 0);
	cr_assert_eq(try_strings(1000), 1000);
	cr_assert_eq(memory_ceiling_cramped_slots(st, 0), 1);
	cr_assert_eq(store_delete(st, draft->key), STORE_OK);
	cr_assert_eq(memory_ceiling_cramped_slots(st, 0), 0);
	structure_draft_free(&draft);
}
