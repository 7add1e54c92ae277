/* t/slab/test_census.c: the estimates of a census are unbiased for every kind of item, and their
 * stated error is right. */
#include <criterion/criterion.h>
#include <math.h>

#include "slab/sampling/census.h"
#include "t/slab/structures.h"

#define ROUNDS 200u

/* The first byte of a key is its kind. */
enum kind { TINY, SKEWED, LARGE, TREE, QUEUE, KINDS };

struct sums {
	double items[KINDS], bytes[KINDS], variance[KINDS]; /* of BYTES */
	unsigned visits, dead;
};

static char value[200000];

static void
add_tree(const struct store_key *key, unsigned entries)
{
	for (unsigned done = 0; done < entries;) {
		enum structure_result result;
		struct structure s;

		structure_init(&s, st, key, NOTHING, STORE_LIST);
		do {
			cr_assert_eq(structure_open(&s, STRUCTURE_WRITE), STRUCTURE_OK);
			structure_insert(&s, s.count, NOTHING, NOTHING, slice_of(value, 3000));
		} while ((result = structure_close(&s)) == STRUCTURE_AGAIN);
		structure_fini(&s);
		cr_assert_eq(result, STRUCTURE_OK);
		done++;
	}
}

/* SIZE counts bytes of a string, or entries of a tree. */
static void
add(enum kind kind, uint32_t number, uint32_t size)
{
	char name[5] = {(char)kind};
	struct store_key key;

	memcpy(name + 1, &number, sizeof(number));
	key = store_key(st, name, sizeof(name));
	if (kind >= TREE)
		add_tree(&key, size);
	else
		cr_assert_eq(
		    store_set(st, &key, &(struct store_head){.size = size}, value), STORE_OK);
}

static void
fill(void)
{
	set_up();
	st = make_store((struct store_options){.memory_limit = 128 << 20, .threads = 1});
	for (uint32_t n = 0; n < 30000; n++)
		add(TINY, n, 1);
	for (uint32_t n = 0; n < 3000; n++)
		add(SKEWED, n, 60000 / (1 + below(300)));
	for (uint32_t n = 0; n < 40; n++) {
		add(LARGE, n, 70000 + below(100000));
		add(TREE, n, 2 + below(20));
	}
	add(QUEUE, 0, 3000);
}

static void
count(void *context, const struct store_census_item *item)
{
	const double weight = 1 / item->probability, bytes = (double)item->bytes;
	const enum kind kind = (enum kind)item->name.ptr[0];
	struct sums *sums = context;

	sums->visits++;
	sums->dead += item->is_dead;
	sums->items[kind] += weight;
	sums->bytes[kind] += weight * bytes;
	sums->variance[kind] += weight * (weight - 1) * bytes * bytes;
}

static struct sums
take(uint32_t keys, uint32_t probes, uint64_t seed)
{
	struct store_census *census =
	    store_census_new(st, (struct store_census_size){keys, probes}, seed);
	struct sums sums = {0};
	bool more;

	cr_assert_not_null(census);
	do {
		const unsigned before = sums.visits;

		more = store_census_step(census, count, &sums);
		cr_assert_leq(sums.visits - before, 1100);
	} while (more);
	store_census_free(&census);
	return sums;
}

TestSuite(census, .init = fill, .fini = tear_down);

Test(census, is_exact_if_the_store_fits)
{
	const struct sums sums = take(40000, 100, 1);
	struct store_stats stats;
	double bytes = 0;

	store_stats(st, &stats);
	for (enum kind kind = 0; kind < KINDS; kind++)
		bytes += sums.bytes[kind];
	cr_assert_eq(sums.visits, stats.items);
	cr_assert_eq((uint64_t)bytes, stats.bytes);
	cr_assert_eq(sums.dead, 0);
	store_flush(st, 0);
	cr_assert_eq(take(40000, 100, 1).dead, stats.items);
}

Test(census, is_unbiased_and_states_its_error)
{
	const struct sums truth = take(40000, 100, 1);
	double error[KINDS] = {0}, squares[KINDS] = {0}, stated[KINDS] = {0};

	for (unsigned round = 0; round < ROUNDS; round++) {
		const struct sums sums = take(300, 200, below(UINT32_MAX));

		cr_assert_lt(sums.visits, 700);
		cr_assert_float_eq(sums.items[QUEUE], 1, 1e-9);
		cr_assert_float_eq(sums.bytes[QUEUE], truth.bytes[QUEUE], 1);
		for (enum kind kind = 0; kind < QUEUE; kind++) {
			const double off = sums.bytes[kind] - truth.bytes[kind];

			error[kind] += off / ROUNDS;
			squares[kind] += off * off / ROUNDS;
			stated[kind] += sums.variance[kind] / ROUNDS;
		}
	}
	for (enum kind kind = 0; kind < QUEUE; kind++) {
		cr_assert_lt(fabs(error[kind]), 4.5 * sqrt(stated[kind] / ROUNDS), "kind %d", kind);
		cr_assert_float_eq(sqrt(squares[kind] / stated[kind]), 1, 0.3, "kind %d", kind);
	}
}

static void
check_item(void *visits, const struct store_census_item *item)
{
	cr_assert(item->name.len == 5 && (unsigned)item->name.ptr[0] < KINDS);
	++*(unsigned *)visits;
}

Test(census, goes_on_while_pages_move_and_items_change)
{
	struct store_census *census =
	    store_census_new(st, (struct store_census_size){1000, 20000}, 1);
	unsigned visits = 0;

	for (uint32_t n = 0; store_census_step(census, check_item, &visits); n++) {
		add(LARGE, n % 40, n % 2 ? 10 : 150000);
		for (uint32_t i = 0; i < 500; i++)
			add(TINY, 30000 + 500 * n + i, below(50));
		move_a_page();
	}
	cr_assert_gt(visits, 1000);
	store_census_free(&census);
}
