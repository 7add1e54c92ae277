/* t/slab/test_quota_hits.c: hit ratios of pools under simulated cache-aside traffic.
 * MEGABYTES=64 scales the store and the traffic. */
#include <math.h>

#include "t/slab/pools.h"

#define MEGABYTES_LEAST 16u
#define TENANTS         4u
#define PARTS           16u /* fixed splits are in such parts of the memory */

#define FOUR(more) "a,prefix=a" more ";b,prefix=b" more ";c,prefix=c" more ";d,prefix=d" more

static const struct tenant {
	uint32_t keys; /* per megabyte */
	double theta;  /* of the Zipf distribution */
	uint32_t smallest, largest;
} tenants[TENANTS] = {
    {470, 0.5, 200, 500}, {7800, 0.9, 50, 200}, {2300, 0.99, 500, 1500}, {1560, 0.8, 300, 6000}};

enum flood { CALM, WRITES, MISSES };

static uint32_t megabytes = MEGABYTES_LEAST, flooded;

static uint32_t
size_of(unsigned t, uint32_t n)
{
	return tenants[t].smallest + n * 7919 % (tenants[t].largest - tenants[t].smallest);
}

static bool
request(unsigned t, uint32_t n)
{
	if (get((char)('a' + t), n))
		return true;
	ASSERT(put((char)('a' + t), n, size_of(t, n)));
	return false;
}

static uint32_t
zipf(const struct tenant *t)
{
	const double top = pow(t->keys * megabytes, 1 - t->theta) - 1;

	return (uint32_t)pow(1 + top * below(1u << 30) / (1u << 30), 1 / (1 - t->theta));
}

/* Runs the tenants FIRST to LAST, floods LAST, and sets their miss ratios in percent. */
static void
run(unsigned first, unsigned last, enum flood flood, double missed[TENANTS])
{
	const uint32_t rounds = 6000 * megabytes;

	memset(missed, 0, TENANTS * sizeof(*missed));
	for (uint32_t i = 1; i <= rounds; i++) {
		for (unsigned t = first; t <= last; t++)
			missed[t] += request(t, zipf(&tenants[t])) ? 0 : 100.0 / rounds;
		flooded--;
		if (flood == WRITES)
			ASSERT(put((char)('a' + last), flooded, size_of(last, flooded)));
		else if (flood == MISSES)
			(void)request(last, flooded);
		if (i % (8 * megabytes) == 0)
			maintain();
		if (i % (500 * megabytes) == 0)
			store_clock_set(st, store_clock(st) + 1);
		assert_within_maximums();
	}
}

static double
run_pools(const char *table, enum flood flood, double missed[TENANTS])
{
	double mean = 0;

	set_up();
	st = make_store((struct store_options){.memory_limit = megabytes * MB});
	install(table);
	run(0, TENANTS - 1, CALM, missed);
	run(0, TENANTS - 1, flood, missed);
	for (unsigned t = 0; t < TENANTS; t++) {
		print_message("%5.1f %% in %3u pages%s", missed[t], st->slots[t + 1].pages,
		    t + 1 < TENANTS ? "," : "\n");
		mean += missed[t] / TENANTS;
	}
	tear_down();
	return mean;
}

static void
flood_costs_others_at_most_a_point(void **table)
{
	double calm[TENANTS], missed[TENANTS];

	(void)run_pools(*table, CALM, calm);
	for (enum flood flood = WRITES; flood <= MISSES; flood++) {
		(void)run_pools(*table, flood, missed);
		for (unsigned t = 0; t < TENANTS - 1; t++)
			assert_true(missed[t] <= calm[t] + 1);
	}
}

/* The lowest mean miss ratio of separate stores with 2 to 7 parts each. */
static double
best_split(enum store_eviction eviction)
{
	double curve[PARTS][TENANTS], missed[TENANTS], best = 100;

	for (unsigned i = 2 * TENANTS; i < 8 * TENANTS; i++) {
		const unsigned t = i % TENANTS, parts = i / TENANTS;

		set_up();
		st = make_store((struct store_options){
		    .memory_limit = megabytes * MB * parts / PARTS, .eviction = eviction});
		run(t, t, CALM, missed);
		run(t, t, CALM, missed);
		curve[parts][t] = missed[t] / TENANTS;
		tear_down();
	}
	for (unsigned i = 0; i < 6 * 6 * 6; i++) {
		const unsigned a = 2 + i % 6, b = 2 + i / 6 % 6, c = 2 + i / 36,
			       d = PARTS - a - b - c;

		if (d >= 2 && d < 8)
			best = fmin(best, curve[a][0] + curve[b][1] + curve[c][2] + curve[d][3]);
	}
	return best;
}

static void
pools_beat_the_best_split_of_lru_caches(void **state UNUSED)
{
	double missed[TENANTS];
	const double pools = run_pools(FOUR(""), CALM, missed), lru = best_split(STORE_EVICT_LRU);

	print_message("pools miss %.2f %%, the best split with LRU %.2f %%\n", pools, lru);
	if (megabytes > MEGABYTES_LEAST)
		print_message(
		    "the best split with S3-FIFO %.2f %%\n", best_split(STORE_EVICT_S3FIFO));
	assert_true(pools <= lru);
}

static void
fill(char letter, uint32_t count, uint32_t size)
{
	for (uint32_t n = 0; n < count; n++) {
		ASSERT(put(letter, n, size));
		if (n % 16 == 0)
			maintain();
	}
}

/* A small store with COUNT items in the default pool. */
static void
begin_with(uint32_t count)
{
	set_up();
	st = make_store((struct store_options){.memory_limit = MEGABYTES_LEAST * MB});
	install(FOUR(""));
	fill('z', count, 1000);
}

/* Reads HOT of COUNT items during a flood that has ghost hits. Returns how many were evicted. */
static uint64_t
lost_to_flood(uint32_t count, uint32_t hot)
{
	uint64_t lost;

	begin_with(count);
	store_clock_set(st, store_clock(st) + 61);
	for (uint32_t n = count - hot; n < count; n++)
		assert_true(get('z', n));
	for (uint32_t i = 0; i < 100000; i++) {
		const uint32_t n = below(25000);

		if (!get('a', n))
			ASSERT(put('a', n, 2000));
		(void)get('z', count - 1 - below(hot));
		if (i % 128 == 0)
			maintain();
	}
	lost = count - stats_of('z').items;
	tear_down();
	return lost;
}

static void
pool_that_fits_keeps_only_what_is_read(void **state UNUSED)
{
	assert_in_range(lost_to_flood(2500, 2500), 0, 25);
	assert_in_range(lost_to_flood(9000, 9000), 0, 90);
	assert_in_range(lost_to_flood(9000, 10), 7000, 9000);
}

static void
writes_spare_unread_items_for_a_minute(void **state UNUSED)
{
	begin_with(2500);
	fill('a', 20000, 2000);
	fill('a', 100, 500000);
	assert_int_equal(stats_of('z').items, 2500);
	store_clock_set(st, store_clock(st) + 61);
	fill('a', 20000, 2000);
	assert_in_range(stats_of('z').items, 0, 1250);
	tear_down();
}

static void
new_pools_take_unread_memory_before_they_evict(void **state UNUSED)
{
	begin_with(20000);
	for (const char *letter = "abcd"; *letter != '\0'; letter++) {
		fill(*letter, 1000, 2000);
		assert_int_equal(stats_of(*letter).items, 1000);
	}
	tear_down();
}

int
main(void)
{
	static char quotas[] = FOUR(",min=10%,max=40%"), mixed[] = FOUR("") ";b,eviction=lru";
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test_prestate(flood_costs_others_at_most_a_point, quotas),
	    cmocka_unit_test_prestate(flood_costs_others_at_most_a_point, mixed),
	    cmocka_unit_test(pools_beat_the_best_split_of_lru_caches),
	    cmocka_unit_test(pool_that_fits_keeps_only_what_is_read),
	    cmocka_unit_test(writes_spare_unread_items_for_a_minute),
	    cmocka_unit_test(new_pools_take_unread_memory_before_they_evict),
	};
	const char *size = getenv("MEGABYTES");

	if (size != NULL)
		megabytes = (uint32_t)strtoul(size, NULL, 10);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
