/* t/slab/test_holds.c: a held key is read but not written, until its last hold is removed. */
#include <pthread.h>

#include "base/atomics.h"
#include "slab/locks/holds.h"
#include "t/lib/unit.h"

struct claim {
	struct store_claim claim;
	struct store_lock locks[2];
	unsigned grants;
};

static struct store *st;
static struct store_key key;
static unsigned recalls;

static void
on_recall(struct store_hold *hold UNUSED)
{
	(void)add_relaxed(&recalls, 1);
}

static void
on_granted(struct store_claim *claim)
{
	((struct claim *)claim)->grants++;
}

static enum store_result
put(const char *value)
{
	return store_set(st, &key, &(struct store_head){.size = strlen(value)}, value);
}

static int
set_up(void **state UNUSED)
{
	const char *error;

	store_thread_join();
	assert_int_equal(
	    store_new(&st, &(struct store_options){.memory_limit = 8u << 20}, &error), 0);
	key = store_key(st, "k", 1);
	recalls = 0;
	return put("a") != STORE_OK;
}

static int
tear_down(void **state UNUSED)
{
	store_check(st);
	store_free(&st);
	store_thread_leave();
	return 0;
}

static uint64_t held_version;

static enum store_hold_result
hold(struct store_hold *h)
{
	static struct store_holder holder = {.recall = on_recall};
	enum store_hold_result result;
	struct store_entry entry;

	*h = (struct store_hold){.holder = &holder};
	store_enter(st, &key, &entry);
	result = store_entry_hold(&entry, h);
	held_version = entry.view.version;
	store_leave(&entry);
	return result;
}

/* The claim names the key twice, and is its own pipeline. */
static bool
begin(struct claim *c, bool only_reads)
{
	*c = (struct claim){.claim = {.locks = c->locks, .count = 2, .granted = on_granted}};
	c->claim.only_reads = only_reads;
	c->claim.pipeline = c;
	c->locks[0].note.hash = c->locks[1].note.hash = key.hash;
	return store_claim_begin(st, &c->claim);
}

static bool
may_read(const void *pipeline)
{
	const bool admitted = store_admit_read(st, &key, pipeline);

	if (admitted)
		store_dismiss(st);
	return admitted;
}

static void
claims_wait_for_the_last_hold(void **state UNUSED)
{
	struct claim first, second;
	struct store_hold a, b;

	assert_true(hold(&a) == STORE_HOLD_OK && hold(&b) == STORE_HOLD_OK);
	assert_true(put("b") == STORE_BUSY && put("longer") == STORE_BUSY);
	assert_false(begin(&first, false) || begin(&second, false));
	assert_int_equal(recalls, 2);
	store_hold_remove(st, &a);
	assert_int_equal(first.grants, 0);
	assert_int_equal(hold(&a), STORE_HOLD_BUSY);
	assert_true(may_read(NULL) && may_read(&a) && !may_read(&second));
	store_hold_remove(st, &b);
	assert_true(first.grants == 1 && second.grants == 0 && !may_read(NULL));
	store_claim_end(st, &first.claim);
	assert_int_equal(second.grants, 1);
	store_claim_end(st, &second.claim);
	assert_int_equal(put("b"), STORE_OK);
}

static void
a_claim_that_reads_recalls_nothing(void **state UNUSED)
{
	struct store_claim *outer;
	struct store_hold h;
	struct claim c;

	assert_int_equal(hold(&h), STORE_HOLD_OK);
	assert_true(begin(&c, true));
	outer = store_claim_enter(st, &c.claim);
	assert_true(may_read(NULL) && recalls == 0);
	assert_false(store_admit(st, &key));
	store_claim_leave(outer);
	store_claim_end(st, &c.claim);
	store_hold_remove(st, &h);
}

static void
a_hold_outlives_an_eviction(void **state UNUSED)
{
	struct store_hold h;

	assert_int_equal(hold(&h), STORE_HOLD_OK);
	(void)store_unlink_older(st, &key, STORE_SEQNO_MAX, STORE_EVENT_EVICT, STORE_FROM_SELF);
	assert_true(recalls == 1 && !h.is_awaited && !store_hold_withdraw(st, &h));
	assert_false(store_admit(st, &key));
	assert_true(recalls == 1 && h.is_awaited);
	store_hold_remove(st, &h);
}

static void
holders_are_limited(void **state UNUSED)
{
	struct store_hold all[STORE_HOLDERS_MAX + 1];

	for (unsigned i = 0; i < STORE_HOLDERS_MAX; i++)
		assert_int_equal(hold(&all[i]), STORE_HOLD_OK);
	assert_int_equal(hold(&all[STORE_HOLDERS_MAX]), STORE_HOLD_CROWDED);
	for (unsigned i = 0; i < STORE_HOLDERS_MAX; i++)
		store_hold_remove(st, &all[i]);
}

static void
an_admitted_write_prevents_a_hold(void **state UNUSED)
{
	struct store_hold h;

	assert_true(store_admit(st, &key));
	assert_int_equal(hold(&h), STORE_HOLD_BUSY);
	store_dismiss(st);
	assert_true(store_admit_read(st, &key, NULL));
	assert_int_equal(hold(&h), STORE_HOLD_OK);
	store_dismiss(st);
	store_hold_remove(st, &h);
}

static void *
write_often(void *done)
{
	store_thread_join();
	for (unsigned i = 0; i < 100000; i++) {
		const bool admitted = i % 2 == 0 && store_admit(st, &key);

		(void)put("b");
		if (admitted)
			store_dismiss(st);
	}
	store_thread_leave();
	store_release((bool *)done, true);
	return NULL;
}

static void
no_thread_changes_a_held_item(void **state UNUSED)
{
	unsigned changed = 0;
	bool done = false;
	pthread_t writer;

	assert_int_equal(pthread_create(&writer, NULL, write_often, &done), 0);
	while (!load_acquire(&done)) {
		struct store_entry entry;
		struct store_hold h;

		if (hold(&h) != STORE_HOLD_OK)
			continue;
		store_enter(st, &key, &entry);
		changed += entry.view.version != held_version;
		store_leave(&entry);
		store_hold_remove(st, &h);
	}
	(void)pthread_join(writer, NULL);
	assert_int_equal(changed, 0);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    CASE(claims_wait_for_the_last_hold),
	    CASE(a_claim_that_reads_recalls_nothing),
	    CASE(a_hold_outlives_an_eviction),
	    CASE(holders_are_limited),
	    CASE(an_admitted_write_prevents_a_hold),
	    CASE(no_thread_changes_a_held_item),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
