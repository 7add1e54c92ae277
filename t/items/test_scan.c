/* t/items/test_scan.c: a scan hands over every key, also if it pauses, or memory is out. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "items/scan.h"
#include "t/lib/failures.h"

#define KEYS 3000u

static struct store *store;
static unsigned visited[KEYS], taken[KEYS], calls, added;

/* The flags of an item are its number. */
static void
add(unsigned number)
{
	char name[16];
	const struct store_key key =
	    store_key(store, name, (size_t)snprintf(name, sizeof(name), "%u.", number));

	cr_assert_eq(store_set(store, &key, &(struct store_head){.flags = number}, ""), STORE_OK);
}

static void
set_up(void)
{
	const struct store_options options = {.memory_limit = 16u << 20, .index_power = 6};
	const char *error;

	store_thread_join();
	cr_assert_eq(store_new(&store, &options, &error), 0);
	for (unsigned i = 0; i < KEYS; i++)
		add(i);
}

static void
tear_down(void)
{
	store_free(&store);
	store_thread_leave();
}

TestSuite(scan, .init = set_up, .fini = tear_down);

static bool
defer_odd(void *context UNUSED, const struct store_key *key UNUSED, const struct store_view *view)
{
	if (view->flags < KEYS)
		visited[view->flags]++;
	return view->flags < KEYS && view->flags % 2 == 1;
}

/* Pauses at every key once, and makes the index grow. */
static bool
take_slowly(void *context UNUSED, const struct store_key *key)
{
	static uint64_t paused_at;

	if (calls++ % 2 == 0) {
		paused_at = key->hash;
		return false;
	}
	cr_assert_eq(key->hash, paused_at);
	taken[strtoul(key->data, NULL, 10)]++;
	for (unsigned i = 0; i < 10; i++)
		add(KEYS + added++);
	(void)store_maintenance(store);
	return true;
}

static bool
remove_item(void *context UNUSED, const struct store_key *key)
{
	return store_delete(store, key) == STORE_OK;
}

Test(scan, each_key_comes_once_while_the_index_grows)
{
	const struct item_scan_ops ops = {defer_odd, take_slowly, true};
	const uint32_t steps = store_scan_steps(store);
	struct item_scan scan = {0};
	enum item_scan_result result;
	unsigned pauses = 0;

	item_scan_begin(&scan, store, &ops, NULL);
	while ((result = item_scan_run(&scan, 3)) != ITEM_SCAN_DONE)
		pauses += result == ITEM_SCAN_PAUSED;
	for (unsigned i = 0; i < KEYS; i++)
		cr_assert(visited[i] == 1 && taken[i] == i % 2, "key %u", i);
	cr_assert_eq(pauses, KEYS / 2);
	cr_assert_gt(store_scan_steps(store), steps);
}

Test(scan, a_lack_of_memory_is_reported_and_skips_no_key)
{
	const struct item_scan_ops ops = {.take = remove_item};
	struct item_scan scan = {0};
	enum item_scan_result result;
	struct store_stats stats;
	unsigned reports = 0;

	item_scan_begin(&scan, store, &ops, NULL);
	failures = (__typeof__(failures)){.is_armed = true, .persists = true, .first = 1};
	while ((result = item_scan_run(&scan, 1)) != ITEM_SCAN_DONE)
		reports += result == ITEM_SCAN_NO_MEMORY;
	failures.is_armed = false;
	store_stats(store, &stats);
	cr_assert(reports > 0 && stats.items == 0);
}

Test(scan, without_a_taker_it_stops_at_the_first_deferred_key)
{
	cr_assert_not(item_scan_all(store, &(struct item_scan_ops){.visit = defer_odd}, NULL));
	cr_assert(item_scan_all(store, &(struct item_scan_ops){.take = remove_item}, NULL));
	cr_assert(item_scan_all(store, &(struct item_scan_ops){.visit = defer_odd}, NULL));
}
