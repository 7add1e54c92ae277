/* t/slab/test_presence.c: scans and sweeps of one database skip the buckets of the others. */
#include <criterion/criterion.h>
#include <string.h>

#include "slab/database_scan.h"
#include "slab/flush.h"
#include "slab/store.h"

#define FEW  20u
#define MANY 20000u

/* Each key shares its step with other items. */
#define WORK_FOR_FEW (20 * FEW * DATABASE_SCAN_ITEM_WORK)

static struct store *st;

struct census {
	unsigned db, own, visits[FEW];
};

static void
begin(void)
{
	const struct store_options options = {
	    .memory_limit = 64 << 20, .index_power = 8, .threads = 1};
	const char *error;

	store_thread_join();
	cr_assert_eq(store_new(&st, &options, &error), 0, "%s", error);
}

static void
end(void)
{
	store_check(st);
	store_free(&st);
	store_thread_leave();
}

TestSuite(presence, .init = begin, .fini = end);

/* Sets or deletes the keys of DB from FIRST up to END. */
static void
change(unsigned db, uint32_t first, uint32_t end, bool sets)
{
	char name[KEY_AT_HEAD + sizeof(first)] = KEY_MAGIC;
	const size_t skipped = db == 0 ? KEY_AT_HEAD : 0;

	name[KEY_AT_FORM] = (char)(KEY_FORM_SHORT | db);
	for (uint32_t n = first; n < end; n++) {
		struct store_key key;

		memcpy(name + KEY_AT_HEAD, &n, sizeof(n));
		key = store_key(st, name + skipped, sizeof(name) - skipped);
		if ((sets ? store_set(st, &key, &(struct store_head){.size = 1}, "v")
			  : store_delete(st, &key)) != STORE_OK)
			cr_assert_fail("key %u of database %u", n, db);
	}
}

static void
visit(void *context, struct slice name, const struct store_view *view UNUSED)
{
	const struct key_parts parts = key_name_parse(name);
	struct census *c = context;
	uint32_t n;

	if (parts.db != c->db)
		cr_assert_fail("a key of database %u", parts.db);
	memcpy(&n, parts.head.ptr, sizeof(n));
	c->own++;
	if (n < FEW)
		c->visits[n]++;
}

/* Expects the first FEW keys of DB once each, and returns the work of the scan.
 * After each step, the database OTHER gets GROWTH new keys. */
static uint64_t
scan(unsigned db, unsigned other, uint32_t growth)
{
	struct store_scan at = {0, store_scan_steps(st)};
	struct census c = {.db = db};
	struct database_scan search = {db, SLICE_LITERAL(""), visit, &c, 0, 0};

	for (uint32_t added = MANY; at.next < at.steps; added += growth) {
		database_scan_run(st, &search, &at, at.steps, 1);
		change(other, added, added + growth, true);
	}
	cr_assert_eq(c.own, store_keyspace(st, db).keys);
	for (unsigned n = 0; n < FEW; n++)
		cr_assert_eq(c.visits[n], 1, "key %u of database %u", n, db);
	return search.work;
}

static uint64_t
keys_in(unsigned db)
{
	return store_keyspace(st, db).keys;
}

static void
small_beside_large(unsigned small, unsigned large)
{
	change(small, 0, FEW / 2, true);
	change(large, 0, MANY, true);
	change(small, FEW / 2, FEW, true);
	store_check(st);
	cr_assert_lt(scan(small, large, 0), WORK_FOR_FEW);
	cr_assert_geq(scan(large, small, 0), (MANY + FEW) * DATABASE_SCAN_ITEM_WORK);
	(void)scan(small, large, 1500);

	/* The first scan after many removals learns of them. */
	change(small, FEW, MANY, true);
	change(small, FEW, MANY, false);
	(void)scan(small, large, 0);
	cr_assert_lt(scan(small, large, 0), WORK_FOR_FEW);

	(void)store_flush_prefix_now(
	    st, small, SLICE_LITERAL(""), STORE_FROM_CLIENT, STORE_SEQNO_MAX);
	cr_assert(store_sweep(st, store_sweep_begin(st, 1u << small)), "one slice is enough");
	cr_assert(keys_in(small) == 0 && keys_in(large) > MANY);
}

Test(presence, a_small_database_beside_database_0)
{
	small_beside_large(5, 0);
}

Test(presence, a_small_database_0)
{
	small_beside_large(0, 15);
}

Test(presence, two_other_databases)
{
	small_beside_large(2, 1);
}

Test(presence, a_scan_skips_the_empty_buckets_that_it_has_met)
{
	change(0, 0, MANY, true);
	change(0, FEW / 2, MANY, false);
	change(0, FEW / 2, FEW, true);
	cr_assert_geq(scan(0, 0, 0), store_scan_steps(st));
	cr_assert_lt(scan(0, 0, 0), 10 * FEW);

	/* New keys are found in the skipped buckets, and also when those split. */
	for (uint32_t end = 2 * FEW; end < 4 * MANY; end *= 4) {
		change(0, FEW, end, true);
		(void)scan(0, 0, 0);
		store_check(st);
	}
}

Test(presence, a_scan_visits_only_the_keys_with_its_prefix)
{
	change(0, 0, MANY, true);
	change(3, 0, MANY / 10, true);
	for (unsigned db = 0; db <= 3; db += 3) {
		struct store_scan at = {0, store_scan_steps(st)};
		struct census c = {.db = db};
		struct database_scan search = {db, SLICE_LITERAL("\5"), visit, &c, 0, UINT64_MAX};

		/* One of 256 numbers begins with that byte. */
		database_scan_run(st, &search, &at, at.steps, UINT64_MAX);
		cr_assert(at.next == at.steps && c.visits[5] == 1);
		cr_assert_eq(c.own, (keys_in(db) + 250) / 256);
	}
}
