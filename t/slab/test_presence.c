/* t/slab/test_presence.c: scans and sweeps of one database skip the buckets of the others. */
#include <criterion/criterion.h>
#include <string.h>

#include "slab/database_scan.h"
#include "slab/flush.h"
#include "slab/store.h"

#define FEW  20u
#define MANY 20000u

static struct store *st;

struct census {
	unsigned db, seen, own, visits[FEW];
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
visit(void *context, const struct store_key *key, const struct store_view *view UNUSED,
    int slab_class UNUSED)
{
	const struct key_parts parts = key_name_parse(slice_of(key->data, key->len));
	struct census *c = context;
	uint32_t n;

	c->seen++;
	if (parts.db != c->db)
		return;
	memcpy(&n, parts.head.ptr, sizeof(n));
	c->own++;
	if (n < FEW)
		c->visits[n]++;
}

/* Expects the first FEW keys of DB once each, and returns how many items the scan has looked at.
 * After each step, the database OTHER gets GROWTH new keys. */
static unsigned
scan(unsigned db, unsigned other, uint32_t growth)
{
	struct store_scan at = {0, store_scan_steps(st)};
	struct census c = {.db = db};

	for (uint32_t added = MANY; at.next < at.steps; added += growth) {
		const struct store_scan step = at;
		const unsigned own = c.own;

		if ((at.next += store_scan_skip(st, at, db)) == step.next) {
			(void)store_scan(st, &at, visit, &c);
			if (c.own == own)
				store_scan_review(st, step);
		}
		change(other, added, added + growth, true);
	}
	for (unsigned n = 0; n < FEW; n++)
		cr_assert_eq(c.visits[n], 1, "key %u of database %u", n, db);
	return c.seen;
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
	cr_assert_lt(scan(small, large, 0), 20 * FEW);
	cr_assert_eq(scan(large, small, 0), MANY + FEW);
	(void)scan(small, large, 500);

	/* The first scan after many removals learns of them. */
	change(small, FEW, MANY, true);
	change(small, FEW, MANY, false);
	(void)scan(small, large, 0);
	cr_assert_lt(scan(small, large, 0), 20 * FEW);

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
