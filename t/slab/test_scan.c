/* t/slab/test_scan.c: a scan visits each key once, however the index grows meanwhile. */
#include <criterion/criterion.h>
#include <string.h>

#include "slab/store.h"

#define OLD_KEYS 3000u
#define ALL_KEYS 40000u

static unsigned visits[ALL_KEYS];

static void
add_key(struct store *st, uint32_t number)
{
	const struct store_key key = store_key(st, (const char *)&number, sizeof(number));

	cr_assert_eq(store_set(st, &key, &(struct store_head){.size = 1}, "v"), STORE_OK);
}

static void
count_visit(
    void *context, const struct store_key *key, const struct store_view *view, int slab_class)
{
	uint32_t number;

	(void)context;
	(void)view;
	(void)slab_class;
	memcpy(&number, key->data, sizeof(number));
	visits[number]++;
}

static uint64_t
buckets_of(struct store *st)
{
	struct store_stats stats;

	store_stats(st, &stats);
	return stats.index_buckets;
}

/* A key that was added during the scan may be missed. */
static void
expect_one_visit_each(void)
{
	for (uint32_t i = 0; i < ALL_KEYS; i++)
		cr_assert(visits[i] == 1 || (visits[i] == 0 && i >= OLD_KEYS), "key %u: %u visits",
		    i, visits[i]);
}

Test(scan, visits_each_key_once_while_the_index_grows)
{
	const struct store_options options = {
	    .memory_limit = 64 << 20, .index_power = 8, .threads = 1};
	struct store_scan scan = {0};
	uint32_t added = 0;
	uint64_t buckets;
	struct store *st;
	const char *error;

	store_thread_join();
	cr_assert_eq(store_new(&st, &options, &error), 0);
	while (added < OLD_KEYS)
		add_key(st, added++);
	buckets = buckets_of(st);
	while (store_scan(st, &scan, count_visit, NULL))
		for (unsigned i = 0; i < 200 && added < ALL_KEYS; i++)
			add_key(st, added++);
	cr_assert_gt(buckets_of(st), 2 * buckets);
	expect_one_visit_each();
	store_free(&st);
	store_thread_leave();
}
