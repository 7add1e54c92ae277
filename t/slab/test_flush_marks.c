/* t/slab/test_flush_marks.c: flushes by prefix in one store, and the sweep. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "slab/flush.h"

static struct store *st;

static void
open_store(struct store_options options)
{
	const char *error;

	options.memory_limit = 8 << 20;
	options.index_power = 8;
	store_thread_join();
	cr_assert_eq(store_new(&st, &options, &error), 0, "%s", error);
}

static void
begin(void)
{
	open_store((struct store_options){0});
}

static void
end(void)
{
	store_check(st);
	store_free(&st);
	store_thread_leave();
}

TestSuite(marks, .init = begin, .fini = end);
TestSuite(full, .fini = end);

struct name {
	struct store_key key;
	char bytes[KEY_NAME_MAX];
};

static const struct store_key *
key_of(struct name *n, unsigned db, const char *prefix, unsigned number)
{
	const int head = db == 0 ? 0 : KEY_AT_HEAD + (int)key_db_shift(db);
	const int len = snprintf(n->bytes + head, 64, "%s%u", prefix, number);

	if (db != 0) {
		memcpy(n->bytes, KEY_MAGIC, KEY_AT_FORM);
		n->bytes[head - 1] = (char)(KEY_FORM_SHORT | db % KEY_LOW_DATABASES);
	}
	if (key_db_is_high(db)) {
		n->bytes[KEY_AT_FORM] = (char)KEY_FORM_SHORT;
		n->bytes[KEY_AT_BANK] = (char)(KEY_BANK_0 + db / KEY_LOW_DATABASES);
	}
	n->key = store_key(st, n->bytes, (size_t)head + (size_t)len);
	return &n->key;
}

static enum store_result
set(unsigned db, const char *prefix, unsigned number)
{
	struct name n;

	return store_set(st, key_of(&n, db, prefix, number), &(struct store_head){.size = 1}, "v");
}

static bool
has(unsigned db, const char *prefix, unsigned number)
{
	struct store_view view;
	struct name n;

	do {
		if (!store_read_begin(st, key_of(&n, db, prefix, number), 0, &view))
			return false;
	} while (!store_read_end(st, &view));
	return true;
}

static void
flush(unsigned db, const char *prefix)
{
	const struct store_flush_mark mark = {store_seqno(st), db, slice_of_string(prefix)};

	(void)store_flush_prefix(st, &mark, STORE_FROM_CLIENT);
}

static uint64_t
keys_in(unsigned db)
{
	return store_keyspace(st, db).keys;
}

static void
sweep(unsigned db)
{
	const uint64_t ticket = store_sweep_begin(st, 1u << db);

	while (!store_sweep(st, ticket))
		;
}

/* 6, 20 and 500 are of one class, and 500 and 756 have the same low byte. */
Test(marks, tell_high_databases_apart)
{
	static const unsigned all[] = {0, 6, 20, 500, 756, 1023};

	cr_assert_not(store_uses_high_databases(st));
	for (unsigned i = 0; i < 600; i++)
		cr_assert_eq(set(all[i % 6], i < 300 ? "a" : "b", i), STORE_OK);
	cr_assert(store_uses_high_databases(st));
	flush(500, "");
	cr_assert(has(6, "a", 1) && has(20, "a", 2) && !has(500, "a", 3) && has(756, "a", 4));
	store_sweep_all(st);
	cr_assert(keys_in(500) == 0 && keys_in(20) == 100);
	flush(STORE_HIGH_DATABASES, "a");
	cr_assert(has(0, "a", 0) && has(6, "a", 1) && !has(20, "a", 2) && has(20, "b", 302));
	store_sweep_all(st);
	cr_assert(
	    keys_in(0) == 100 && keys_in(6) == 100 && keys_in(20) == 50 && keys_in(1023) == 50);
}

Test(marks, of_every_database_are_encoded)
{
	for (unsigned db = 0; db <= STORE_HIGH_DATABASES + 1; db++) {
		char bytes[STORE_FLUSH_MARK_MAX];
		struct store_flush_mark mark = {7, db, SLICE_LITERAL("p")};
		struct slice all = {bytes, (size_t)(store_flush_mark_encode(bytes, &mark) - bytes)};

		cr_assert_not(store_flush_mark_decode(&mark, &(struct slice){bytes, all.len - 1}));
		cr_assert_eq(store_flush_mark_decode(&mark, &all), db <= STORE_HIGH_DATABASES);
		cr_assert(db > STORE_HIGH_DATABASES ||
		    (all.len == 0 && mark.database == db && slice_is(mark.prefix, "p")));
	}
}

#define MODEL_KEYS 4000u

static void
flush_model(bool *live, unsigned prefix_number, char *prefix)
{
	char key[16];

	(void)snprintf(prefix, sizeof(key), "k%u", prefix_number);
	if (prefix_number == 0)
		prefix[0] = 0;
	for (unsigned i = 0; i < MODEL_KEYS; i++) {
		(void)snprintf(key, sizeof(key), "k%u", i);
		live[i] &= strncmp(key, prefix, strlen(prefix)) != 0;
	}
}

/* Marks overlap and are raised, the index grows, and sweeps stop half-way. */
Test(marks, agree_with_a_model)
{
	static bool live[3][MODEL_KEYS];
	unsigned seed = 1;

	for (unsigned step = 0; step < 100000; step++) {
		const unsigned db = (unsigned)rand_r(&seed) % 3,
			       what = (unsigned)rand_r(&seed) % 2000;
		const unsigned number = (unsigned)rand_r(&seed) % MODEL_KEYS;
		uint64_t count = 0;
		char prefix[16];

		if (what < 4) {
			flush_model(live[db], number % (what == 0 ? 5 : 50), prefix);
			flush(db, prefix);
		} else if (what == 4) {
			(void)store_maintenance(st);
		} else if (what == 5) {
			sweep(db);
			for (unsigned i = 0; i < MODEL_KEYS; i++)
				count += live[db][i];
			cr_assert_eq(keys_in(db), count, "step %u", step);
		} else if (what < 1500) {
			live[db][number] = set(db, "k", number) == STORE_OK;
		} else if (has(db, "k", number) != live[db][number]) {
			cr_assert_fail("step %u: key %u of database %u", step, number, db);
		}
	}
}

static enum store_result
put_from_peer(const char *prefix, uint64_t seqno)
{
	const struct store_newer newer = {.seqno = seqno, .origin = STORE_FROM_PEER};
	struct store_pending pending;
	struct name n;
	uint64_t version;

	(void)store_offer(
	    st, &pending, key_of(&n, 0, prefix, 1), &(struct store_head){.size = 1}, "v");
	return store_put(st, &n.key, &pending, &(struct store_put){.newer = &newer}, &version);
}

Test(marks, keep_old_values_out_until_they_are_released)
{
	store_keep_flush_marks(st, true);
	store_seqno_raise(st, 100);
	flush(0, "a:");
	store_sweep_all(st);
	cr_assert(store_flush_stats(st).marks == 1 && store_flush_stats(st).active == 0);
	cr_assert_eq(put_from_peer("a:", 100), STORE_EXISTS);
	cr_assert_eq(put_from_peer("b:", 100), STORE_OK);
	cr_assert_eq(put_from_peer("a:", 101), STORE_OK);
	flush(0, "b:");
	store_release_flush_marks(st, 1);
	store_sweep_all(st);
	cr_assert(store_flush_stats(st).marks == 1 && put_from_peer("b:", 101) == STORE_EXISTS);
	store_flush(st, 0);
	store_sweep_all(st);
	cr_assert_eq(store_flush_stats(st).marks, 0);
}

Test(marks, spare_an_item_whose_client_chooses_an_old_version)
{
	struct store_entry entry;
	struct name n;

	store_seqno_raise(st, 100);
	flush(0, "a:");
	cr_assert_eq(set(0, "a:", 1), STORE_OK);
	store_enter(st, key_of(&n, 0, "a:", 1), &entry);
	store_entry_mark(&entry, STORE_STALE, 0, 5);
	store_leave(&entry);
	cr_assert(has(0, "a:", 1));
}

Test(marks, sweep_an_almost_empty_database_in_one_slice)
{
	for (unsigned i = 0; i < 20000; i++)
		(void)set(0, "k", i);
	cr_assert_eq(set(7, "k", 1), STORE_OK);
	flush(7, "");
	cr_assert(store_sweep(st, store_sweep_begin(st, 1u << 7)) && keys_in(7) == 0);
	cr_assert(!store_sweep(st, store_sweep_begin(st, 1u << 0)) && keys_in(0) == 20000);
}

Test(marks, flush_nothing_above_the_limit)
{
	const uint64_t limit = store_seqno(st);

	cr_assert_eq(set(0, "k", 1), STORE_OK);
	cr_assert_eq(store_flush_prefix_now(st, 0, SLICE_LITERAL("k"), STORE_FROM_PEER, limit), 0);
	cr_assert_eq(store_flush_now(st, STORE_FROM_PEER, limit), 0);
	cr_assert_eq(store_flushed_ever(st), 0);
	cr_assert_gt(store_flush_now(st, STORE_FROM_PEER, store_seqno(st)), limit);
}

Test(full, store_has_room_right_after_a_flush)
{
	static const char value[4000];
	const struct store_head head = {.size = sizeof(value)};
	struct name n;
	unsigned count = 0;

	open_store((struct store_options){.eviction = STORE_EVICT_NONE});
	while (store_set(st, key_of(&n, 0, "a:", count), &head, value) == STORE_OK)
		count++;
	flush(0, "a:");
	for (unsigned i = 0; i < count; i++)
		cr_assert_eq(
		    store_set(st, key_of(&n, 0, "b:", i), &head, value), STORE_OK, "%u", i);
}
