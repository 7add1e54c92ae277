/* t/slab/test_keylock.c: claims are granted in order and keep others out; interests miss nothing. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/atomics.h"
#include "slab/locks/keylock.h"

struct claim {
	struct store_claim claim;
	struct store_lock locks[4];
	unsigned grants;
};

static struct store *st;

static void
set_up(void)
{
	const struct store_options options = {.memory_limit = 8u << 20, .index_power = 10};
	const char *error;

	store_thread_join();
	cr_assert_eq(store_new(&st, &options, &error), 0, "%s", error);
	store_clock_set(st, 10);
}

static void
tear_down(void)
{
	store_check(st);
	store_free(&st);
	store_thread_leave();
}

TestSuite(keylock, .init = set_up, .fini = tear_down);

static struct store_key
key_of(const char *name)
{
	return store_key(st, name, 1);
}

static void
on_granted(struct store_claim *claim)
{
	(void)__atomic_add_fetch(&((struct claim *)claim)->grants, 1, __ATOMIC_ACQ_REL);
}

/* Claims one key for each letter of KEYS. */
static bool
begin(struct claim *c, const char *keys)
{
	*c = (struct claim){
	    .claim = {.locks = c->locks, .count = strlen(keys), .granted = on_granted}};
	for (size_t i = 0; i < c->claim.count; i++)
		c->locks[i].note.hash = key_of(keys + i).hash;
	return store_claim_begin(st, &c->claim);
}

static enum store_result
put(const char *name, long value, uint32_t exptime)
{
	const struct store_key key = key_of(name);

	return store_set(st, &key, &(struct store_head){.exptime = exptime, .size = sizeof(value)},
	    (const char *)&value);
}

/* -1 if there is no item. */
static long
get(const char *name)
{
	const struct store_key key = key_of(name);
	struct store_view view;
	long value;

	do {
		if (!store_read_begin(st, &key, STORE_READ_VALUE, &view))
			return -1;
		store_copy(&value, view.value, sizeof(value));
	} while (!store_read_end(st, &view));
	return value;
}

static bool
is_free(const char *name)
{
	const struct store_key key = key_of(name);
	const bool admitted = store_admit(st, &key);

	if (admitted)
		store_dismiss(st);
	return admitted;
}

Test(keylock, a_claim_takes_a_further_key_only_if_it_is_free)
{
	struct store_lock further = {.note.hash = key_of("b").hash};
	struct claim first, second;

	cr_assert(begin(&first, "a") && begin(&second, "b"));
	cr_assert_not(store_claim_extend(st, &first.claim, &further, false));
	store_claim_end(st, &second.claim);
	cr_assert(store_claim_extend(st, &first.claim, &further, false));
	cr_assert_not(begin(&second, "b"));
	store_claim_end(st, &(struct store_claim){.locks = &further, .count = 1});
	store_claim_end(st, &first.claim);
	cr_assert_eq(second.grants, 1);
	store_claim_end(st, &second.claim);
}

Test(keylock, a_stamp_ends_with_a_change_or_a_lock)
{
	const struct store_key keys[] = {key_of("a"), key_of("b")};
	struct claim c;
	uint64_t stamp;

	cr_assert_eq(put("a", 1, 0), STORE_OK);
	cr_assert(store_stamp_take(st, keys, 2, &stamp));
	cr_assert(get("a") == 1 && get("b") == -1 && store_stamp_holds(st, keys, 2, stamp));
	cr_assert_eq(put("b", 1, 0), STORE_OK);
	cr_assert_not(store_stamp_holds(st, keys, 2, stamp));
	cr_assert(store_stamp_take(st, keys, 2, &stamp) && begin(&c, "b"));
	cr_assert_not(store_stamp_take(st, keys, 2, &(uint64_t){0}));
	store_claim_end(st, &c.claim);
	cr_assert_not(store_stamp_holds(st, keys, 2, stamp));
}

Test(keylock, claims_are_granted_in_order)
{
	struct claim first, second, third, fourth;

	cr_assert(begin(&first, "aba"));
	cr_assert_not(begin(&second, "bc"));
	cr_assert_not(begin(&third, "c"), "it must not overtake the second");
	cr_assert_not(begin(&fourth, "ca"));
	store_claim_end(st, &third.claim);
	store_claim_end(st, &first.claim);
	cr_assert(second.grants == 1 && third.grants == 0 && fourth.grants == 0);
	store_claim_end(st, &second.claim);
	cr_assert(fourth.grants == 1 && is_free("b") && !is_free("a"));
	store_claim_end(st, &fourth.claim);
	cr_assert(is_free("a") && is_free("c"));
}

Test(keylock, a_try_leaves_nothing_behind)
{
	struct claim first, tried, last;

	cr_assert(begin(&tried, "abac"));
	store_claim_end(st, &tried.claim);
	cr_assert(begin(&first, "c"));
	cr_assert_not(store_claim_try(st, &tried.claim));
	cr_assert(begin(&last, "ab"));
	store_claim_end(st, &last.claim);
	store_claim_end(st, &first.claim);
	cr_assert(store_claim_try(st, &tried.claim));
	cr_assert_not(begin(&last, "b"));
	store_claim_end(st, &tried.claim);
	cr_assert(last.grants == 1 && tried.grants == 0);
	store_claim_end(st, &last.claim);
}

Test(keylock, only_the_holder_writes)
{
	struct store_claim *outer;
	struct claim c;

	cr_assert_eq(put("a", 1, 0), STORE_OK);
	cr_assert(begin(&c, "ab"));
	cr_assert_eq(put("a", 2, 0), STORE_BUSY);
	cr_assert_eq(put("b", 2, 0), STORE_BUSY);
	outer = store_claim_enter(st, &c.claim);
	cr_assert(is_free("a") && get("a") == 1 && put("b", 3, 0) == STORE_OK);
	store_claim_leave(outer);
	store_claim_end(st, &c.claim);
	cr_assert(put("a", 4, 0) == STORE_OK && get("a") == 4 && get("b") == 3);
}

Test(keylock, a_locked_item_does_not_expire_but_is_flushed)
{
	struct claim c;

	cr_assert(put("a", 1, 11) == STORE_OK && put("b", 1, 11) == STORE_OK);
	cr_assert(put("c", 1, 0) == STORE_OK && begin(&c, "ac"));
	store_claim_stop_expiry(&c.claim, 10500);
	store_clock_set(st, 13);
	for (unsigned i = 0; i < 100; i++)
		(void)store_maintenance(st);
	cr_assert(get("a") == 1 && get("b") == -1);
	store_claim_end(st, &c.claim);
	cr_assert(get("a") == -1 && begin(&c, "c"));
	store_claim_stop_expiry(&c.claim, 13000);
	store_flush(st, 0);
	cr_assert_eq(get("c"), -1);
	store_claim_end(st, &c.claim);
}

Test(keylock, a_claim_of_many_keys)
{
	enum { COUNT = 100000 };
	struct store_lock *locks = calloc(COUNT, sizeof(*locks));
	struct store_claim many = {.locks = locks, .count = COUNT, .granted = on_granted};
	struct claim one;

	cr_assert_not_null(locks);
	for (unsigned i = 0; i < COUNT; i++)
		locks[i].note.hash = store_key(st, (const char *)&i, sizeof(i)).hash;
	locks[7].note.hash = key_of("a").hash;
	cr_assert(store_claim_begin(st, &many) && is_free("b"));
	cr_assert_not(begin(&one, "a"));
	store_claim_end(st, &many);
	cr_assert_eq(one.grants, 1);
	store_claim_end(st, &one.claim);
	free(locks);
}

/* ---------------------------------------------------------------- interests */

static unsigned changes;

static void
on_changed(struct store_interest *interest, enum store_event event)
{
	(void)interest;
	(void)event;
	changes++;
}

Test(keylock, an_interest_hears_of_every_change)
{
	struct store_interest interest = {.changed = on_changed};
	const struct store_key key = key_of("a");

	cr_assert_eq(put("a", 1, 5), STORE_OK);
	store_interest_add(st, &key, &interest);
	cr_assert(put("b", 1, 0) == STORE_OK && get("a") == -1 && changes == 0);
	cr_assert(put("a", 1, 0) == STORE_OK && changes == 1);
	cr_assert(put("a", 2, 0) == STORE_OK && changes == 2, "in place");
	cr_assert(store_delete(st, &key) == STORE_OK && changes == 3);
	cr_assert(put("a", 3, 11) == STORE_OK && changes == 4);
	store_clock_set(st, 12);
	store_interest_refresh(st, &key);
	cr_assert(changes == 5 && put("a", 4, 0) == STORE_OK);
	store_flush(st, 0);
	store_interest_refresh(st, &key);
	cr_assert_eq(changes, 7);
	store_interest_remove(st, &interest);
	cr_assert(put("a", 5, 0) == STORE_OK && changes == 7);
}

/* ---------------------------------------------------------------- threads */

#define ROUNDS 3000

static void
await_grant(struct claim *c)
{
	store_thread_pause();
	while (load_acquire(&c->grants) == 0)
		(void)sched_yield();
	store_thread_resume();
}

/* Adds 1 to a and to b, in steps. */
static void *
transact(void *keys)
{
	store_thread_join();
	for (unsigned i = 0; i < ROUNDS; i++) {
		struct store_claim *outer;
		struct claim c;

		if (!begin(&c, keys))
			await_grant(&c);
		outer = store_claim_enter(st, &c.claim);
		cr_assert_eq(put("a", get("a") + 1, 0), STORE_OK);
		cr_assert_eq(put("b", get("b") + 1, 0), STORE_OK);
		store_claim_leave(outer);
		store_claim_end(st, &c.claim);
	}
	store_thread_leave();
	return NULL;
}

Test(keylock, admitted_commands_and_claims_lose_no_update)
{
	const struct store_key a = key_of("a");
	char orders[2][3] = {"ab", "ba"};
	pthread_t threads[2];
	long added = 0;

	cr_assert(put("a", 0, 0) == STORE_OK && put("b", 0, 0) == STORE_OK);
	for (unsigned i = 0; i < 2; i++)
		cr_assert_eq(pthread_create(&threads[i], NULL, transact, orders[i]), 0);
	while (added < ROUNDS || get("b") < 2 * ROUNDS) {
		store_thread_quiescent();
		if (!store_admit(st, &a)) {
			(void)sched_yield();
			continue;
		}
		cr_assert_eq(put("a", get("a") + 1, 0), STORE_OK);
		added++;
		store_dismiss(st);
	}
	store_thread_pause();
	for (unsigned i = 0; i < 2; i++)
		cr_assert_eq(pthread_join(threads[i], NULL), 0);
	store_thread_resume();
	cr_assert_eq(get("a"), 2 * ROUNDS + added);
}
