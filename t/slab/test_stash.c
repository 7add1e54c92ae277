/* t/slab/test_stash.c: how often writes lock their class, and what other threads make of the work
 * that an idle thread has stashed. The program is linked with --wrap=lock_take. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdio.h>

#include "slab/evict.h"
#include "slab/expire.h"
#include "slab/stash.h"

#define MEMORY ((size_t)4 << 20)
#define START  1000u
#define SIZE   100u
#define KEYS   20000u /* about two thirds of MEMORY */
#define WRITES 4000u

static struct store *st;
static _Thread_local unsigned shared_locks;

#ifdef LOCK_CHECKS
#define COUNTS_LOCKS true

void __real_lock_take(struct lock *l); /* NOLINT */
void __wrap_lock_take(struct lock *l); /* NOLINT */

void
__wrap_lock_take(struct lock *l) /* NOLINT */
{
	shared_locks += l->rank != LOCK_STRIPE;
	__real_lock_take(l);
}
#else
#define COUNTS_LOCKS false
#endif

static struct store_key
key_of(char name[16], unsigned n)
{
	return store_key(st, name, (size_t)snprintf(name, 16, "key:%08u", n));
}

static enum store_result
try_set(unsigned n, size_t size, uint32_t exptime)
{
	static const char value[4 * SIZE];
	char name[16];
	const struct store_key key = key_of(name, n);

	return store_set(st, &key, &(struct store_head){.size = size, .exptime = exptime}, value);
}

static void
set_range(unsigned first, unsigned count, size_t size, uint32_t exptime)
{
	for (unsigned n = first; n < first + count; n++)
		ASSERT(try_set(n, size, exptime) == STORE_OK);
}

static void
delete_range(unsigned first, unsigned count)
{
	for (unsigned n = first; n < first + count; n++) {
		char name[16];
		const struct store_key key = key_of(name, n);

		ASSERT(store_delete(st, &key) == STORE_OK);
	}
}

static struct store_stats
stats(void)
{
	struct store_stats s;

	store_stats(st, &s);
	return s;
}

/* The class of the items with SIZE. */
static struct slab_class *
main_class(void)
{
	struct slab_class *c = &st->classes[1];

	while (c->used < KEYS / 2)
		c++;
	return c;
}

static void
begin_with(enum store_eviction eviction)
{
	const struct store_options options = {
	    .memory_limit = MEMORY, .threads = 1, .eviction = eviction};
	const char *error;

	store_thread_join();
	ASSERT(store_new(&st, &options, &error) == 0);
	store_clock_set(st, START);
	set_range(0, KEYS, SIZE, 0);
	stashes_empty_all(st);
}

static void
end(void)
{
	store_check(st);
	store_free(&st);
	store_thread_leave();
}

TestSuite(stash, .fini = end);

static void *
run_joined(void *work)
{
	store_thread_join();
	(*(void (**)(void))work)();
	store_thread_leave();
	return NULL;
}

/* The other thread leaves its stash as it is. */
static void
in_other_thread(void (*work)(void))
{
	pthread_t thread;

	ASSERT(pthread_create(&thread, NULL, run_joined, &work) == 0);
	ASSERT(pthread_join(thread, NULL) == 0);
	ASSERT(main_class()->stashes->posted != main_class()->stashes->applied);
}

static void
expect_locks_per_write(const char *what, double most)
{
	const double locks = (double)shared_locks / WRITES;

	cr_expect(locks <= most, "%s: %.2f locks beside the stripe", what, locks);
	cr_log_info("%s: %.2f locks", what, locks);
	shared_locks = 0;
}

Test(stash, writes_seldom_take_a_lock_beside_their_stripe, .disabled = !COUNTS_LOCKS)
{
	begin_with(STORE_EVICT_S3FIFO);
	shared_locks = 0;
	set_range(0, WRITES, SIZE - 1, 0);
	expect_locks_per_write("another size", 0.2);
	delete_range(0, WRITES);
	expect_locks_per_write("delete", 0.1);
	set_range(0, WRITES, SIZE, 0);
	expect_locks_per_write("new key", 0.1);
	for (unsigned n = 0; n < WRITES; n++) {
		char name[16];
		const struct store_key key = key_of(name, n);
		struct store_entry entry;

		store_enter(st, &key, &entry);
		store_entry_touch(&entry, START + 100);
		store_leave(&entry);
	}
	expect_locks_per_write("touch", 0);
	set_range(KEYS, KEYS, SIZE, 0);
	shared_locks = 0;
	set_range(2 * KEYS, WRITES, SIZE, 0);
	expect_locks_per_write("eviction", 0.3);
	cr_assert(stats().evictions > WRITES);
}

/* Another thread can see one half of each version, and the halves can both be 0. */
Test(stash, a_new_item_is_queued_while_its_version_changes)
{
	char name[16];
	struct store_entry entry;
	struct store_key key;
	struct item *it;

	begin_with(STORE_EVICT_S3FIFO);
	set_range(KEYS, 3, SIZE, 0);
	key = key_of(name, KEYS + 2);
	store_enter(st, &key, &entry);
	it = item_at(st, entry.view.ref);
	cr_assert(item_detached(entry.view.ref, it) && entry.view.version <= UINT32_MAX);
	version_store(it, 0);
	(void)stashes_empty(st, main_class());
	version_store(it, entry.view.version);
	store_leave(&entry);
	cr_assert(queue_holds(st, entry.view.ref));
	cr_assert_eq(main_class()->used, KEYS + 3);
}

static void
delete_oldest(void)
{
	delete_range(0, 10);
}

Test(stash, the_evictor_frees_an_item_whose_removal_is_stashed_only_once)
{
	begin_with(STORE_EVICT_S3FIFO);
	in_other_thread(delete_oldest);
	cr_assert(evict_one(st, main_class(), false));
	cr_assert_eq(main_class()->used, KEYS - 10);
	cr_assert_eq(stats().evictions, 0);
	set_range(KEYS, 100, SIZE, 0);
	cr_assert_eq(stats().items, KEYS + 90);
}

static void
set_expiring(void)
{
	set_range(KEYS, 10, SIZE, START + 1);
}

Test(stash, another_thread_deletes_an_item_that_is_in_no_queue_yet)
{
	begin_with(STORE_EVICT_S3FIFO);
	in_other_thread(set_expiring);
	delete_range(KEYS, 10);
	stashes_empty_all(st);
	cr_assert_eq(main_class()->used, KEYS);
	cr_assert_eq(main_class()->n.deletes, 10);
}

Test(stash, the_expiry_walk_finds_stashed_items)
{
	begin_with(STORE_EVICT_S3FIFO);
	in_other_thread(set_expiring);
	store_clock_set(st, START + 2);
	expire_all(st);
	cr_assert_eq(stats().items, KEYS);
}

Test(stash, a_full_store_without_eviction_uses_the_chunks_of_an_idle_thread)
{
	unsigned n = KEYS + 10;

	begin_with(STORE_EVICT_NONE);
	in_other_thread(set_expiring);
	while (try_set(n, SIZE, 0) == STORE_OK)
		n++;
	cr_assert_eq(n, main_class()->npages * main_class()->per_page);
	delete_range(0, 1);
	cr_assert_eq(try_set(n, SIZE, 0), STORE_OK);
	cr_assert_eq(try_set(n + 1, SIZE, 0), STORE_NO_MEMORY);
}

Test(stash, every_page_can_leave_a_class_in_which_an_idle_thread_has_chunks)
{
	struct slab_class *c;

	begin_with(STORE_EVICT_S3FIFO);
	in_other_thread(set_expiring);
	c = main_class();
	delete_range(0, KEYS);
	while (c->npages > 1) {
		const uint32_t pages = c->npages;

		cr_assert_eq(store_reassign(st, c->number, STORE_POOL), STORE_REASSIGN_OK);
		for (unsigned i = 0; i < 10 && c->npages == pages; i++)
			(void)store_maintenance(st);
		cr_assert(c->npages < pages);
		while (st->mover.page != NONE)
			(void)store_maintenance(st);
	}
	cr_assert_eq(c->used, stats().items);
}
