/* t/slab/test_compact.c: compaction frees the slack of a full store, and changes no item. */
#include <criterion/criterion.h>

#include "t/slab/structures.h"

#define LIMIT    (4u << 20)
#define KEYS_MAX 4000u
#define EXPIRY   100000u

TestSuite(compact, .init = set_up, .fini = tear_down);

/* Lists of COUNT entries with SIZE bytes, of which one in KEPT stays. */
struct shape {
	uint32_t count, size, kept;
};

static uint64_t seqnos[KEYS_MAX];

static void
open_list(struct structure *s, uint32_t k, unsigned how)
{
	static struct store_key key;
	static char name[16];

	key = store_key(st, name, (size_t)snprintf(name, sizeof(name), "k%u", k));
	structure_init(s, st, &key, NOTHING, STORE_LIST);
	ASSERT(structure_open(s, how) == STRUCTURE_OK);
}

static struct slice
element(const struct shape *shape, uint32_t k, uint32_t i)
{
	return slice_of(noise + (k + i) % BYTES_MAX, shape->size);
}

/* False if memory is full. */
static bool
add_list(const struct shape *shape, uint32_t k)
{
	enum structure_result result;
	struct structure s;

	open_list(&s, k, STRUCTURE_WRITE);
	for (uint32_t i = 0; i < shape->count; i++)
		structure_insert(&s, s.count, NOTHING, element(shape, k, i), NOTHING);
	s.stamp.exptime = EXPIRY + k;
	result = structure_close(&s);
	structure_fini(&s);
	return result == STRUCTURE_OK;
}

static void
thin_out(const struct shape *shape, uint32_t k)
{
	struct structure s;

	open_list(&s, k, STRUCTURE_WRITE);
	for (uint32_t i = shape->count; i-- > 0;)
		if (i % shape->kept != 0)
			structure_remove(&s, i, 1);
	s.stamp.marks = k % 2 == 0 ? STORE_COPY : 0;
	cr_assert_eq(structure_close(&s), STRUCTURE_OK);
	seqnos[k] = s.seqno;
	structure_fini(&s);
}

static void
check_list(const struct shape *shape, uint32_t k)
{
	struct structure s;

	open_list(&s, k, STRUCTURE_LOCK);
	cr_assert(s.found && s.seqno == seqnos[k] && s.stamp.exptime == EXPIRY + k);
	cr_assert_eq(s.entry.view.marks & STORE_COPY, k % 2 == 0 ? STORE_COPY : 0);
	cr_assert_eq(s.count, shape->count / shape->kept);
	for (uint32_t i = 0; i < s.count; i++)
		ASSERT(slice_equal(structure_key(&s, i), element(shape, k, i * shape->kept)));
	structure_cancel(&s);
	structure_fini(&s);
}

/* Returns the number of keys. */
static uint32_t
fill_and_thin_out(const struct shape *shape)
{
	uint32_t keys = 0;

	st = make_store((struct store_options){
	    .memory_limit = LIMIT, .memory_max = (size_t)2 * LIMIT, .eviction = STORE_EVICT_NONE});
	while (keys < KEYS_MAX && add_list(shape, keys))
		keys++;
	cr_assert(keys > 0 && keys < KEYS_MAX);
	for (uint32_t k = 0; k < keys; k++)
		thin_out(shape, k);
	return keys;
}

/* In the end, the pages have room for OVERHEAD bytes per entry, and little more. */
static void
expect_compacted(const struct shape *shape, uint32_t keys, uint32_t overhead)
{
	const uint32_t bytes = keys * (shape->count / shape->kept) * (shape->size + overhead);
	const uint32_t most = st->pages_limit > st->pages_held ? st->pages_limit : st->pages_held;

	for (unsigned slice = 0; slice < 1500; slice++) {
		(void)store_maintenance(st);
		ASSERT(st->pages_held <= most + 8);
		if (slice % 100 == 0) {
			store_check(st);
			store_clock_set(st, store_clock(st) + 1);
		}
	}
	for (uint32_t k = 0; k < keys; k++)
		check_list(shape, k);
	cr_expect_leq(st->pages_held, bytes / st->page_size + 24, "%u pages for %u", st->pages_held,
	    bytes / st->page_size);
	cr_expect_eq(st->slots[0].advance, 0);
	for (uint32_t page = 0; page < st->pages_made; page++)
		cr_expect(st->page_class[page] == 0 || st->pages[page].slack == 0, "the walks end");
}

Test(compact, packed_structures_get_smaller_chunks)
{
	const struct shape shape = {.count = 10, .size = 300, .kept = 10};

	expect_compacted(&shape, fill_and_thin_out(&shape), 80);
}

Test(compact, a_store_that_refuses_writes_needs_no_automove)
{
	const struct shape shape = {.count = 10, .size = 300, .kept = 10};
	const struct shape other = {.count = 5, .size = 300};
	const uint32_t keys = fill_and_thin_out(&shape);

	store_automove_set(st, 0);
	expect_compacted(&shape, keys, 80);
	for (uint32_t k = 0; k < keys; k++)
		cr_assert(add_list(&other, keys + k));
}

Test(compact, thin_leaves_are_packed)
{
	const struct shape shape = {.count = 40000, .size = 10, .kept = 2};

	expect_compacted(&shape, fill_and_thin_out(&shape), 4);
}

Test(compact, small_trees_become_dense)
{
	const struct shape shape = {.count = 600, .size = 20, .kept = 10};
	const uint32_t keys = fill_and_thin_out(&shape);

	cr_assert_gt(st->classes[st->node_class].nodes, 0);
	expect_compacted(&shape, keys, 5);
	for (uint32_t id = 1; id <= st->nclasses; id++)
		cr_expect_eq(st->classes[id].nodes, 0);
}

Test(compact, a_store_above_its_limit_gets_below)
{
	const struct shape shape = {.count = 10, .size = 300, .kept = 5};
	const uint32_t keys = fill_and_thin_out(&shape);

	(void)store_limit_set(st, LIMIT / 2);
	cr_assert_gt(st->pages_held, st->pages_limit);
	expect_compacted(&shape, keys, 60);
}
