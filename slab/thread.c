/* slab/thread.c: registers threads with userspace RCU, and gives each a number by which it finds
 * its counters in each store.
 */
#include <urcu-qsbr.h>

#include "slab/compress/frame.h"
#include "slab/subclass.h"
#include "slab/thread.h"
#include "slab/tree/state.h"

#if defined(TSAN_BUILD)
#include <sanitizer/tsan_interface.h>
#endif

static struct lock numbers_lock = LOCK_INITIALIZER(THREADS);
static bool numbers_taken[THREADS_MAX];
static unsigned numbers_used; /* no number above was ever taken */
HOT_THREAD_LOCAL unsigned thread_number;
HOT_THREAD_LOCAL size_t thread_place;
HOT_THREAD_LOCAL uint16_t thread_lapses;
_Thread_local uint32_t thread_protected;
_Thread_local bool thread_gives_page;
_Thread_local uint64_t thread_worked;
_Thread_local uint64_t thread_share;

/* liburcu is not instrumented, so these annotations show the thread sanitizer its ordering: all
 * that a reader did before its quiescent point precedes the end of the wait. */
#if defined(TSAN_BUILD)
static char grace_period;
#define annotate_quiescent()    __tsan_release(&grace_period)
#define annotate_grace_period() __tsan_acquire(&grace_period)
#else
#define annotate_quiescent()    ((void)0)
#define annotate_grace_period() ((void)0)
#endif

void
store_thread_join(void)
{
	unsigned n = 0;

	ASSERT(thread_number == 0);
	lock_take(&numbers_lock);
	while (n < THREADS_MAX && numbers_taken[n])
		n++;
	if (n == THREADS_MAX)
		panic("more than %d threads call the store", THREADS_MAX);
	numbers_taken[n] = true;
	if (n >= numbers_used)
		store_relaxed(&numbers_used, n + 1);
	lock_release(&numbers_lock);
	thread_number = n + 1;
	thread_place = n * sizeof(struct thread_counters);
	decoders_join();
	urcu_qsbr_register_thread();
}

void
store_thread_leave(void)
{
	ASSERT(thread_number != 0);
	state_leave_thread();
	annotate_quiescent();
	urcu_qsbr_unregister_thread();
	lock_take(&numbers_lock);
	numbers_taken[thread_number - 1] = false;
	lock_release(&numbers_lock);
	thread_number = 0;
}

void
store_thread_quiescent(void)
{
	thread_lapses++;
	annotate_quiescent();
	urcu_qsbr_quiescent_state();
}

void
store_thread_pause(void)
{
	thread_lapses++;
	annotate_quiescent();
	urcu_qsbr_thread_offline();
}

void
store_thread_resume(void)
{
	urcu_qsbr_thread_online();
}

void
thread_await_readers(void)
{
	lock_assert_below(LOCK_STRIPE);
	thread_lapses++;
	annotate_quiescent();
	urcu_qsbr_synchronize_rcu();
	annotate_grace_period();
}

unsigned
thread_count(void)
{
	return load_relaxed(&numbers_used);
}

/* Adds up, over all threads, the counter that lies OFFSET bytes into struct thread_counters. */
static uint64_t
sum_of(const struct store *st, size_t offset)
{
	unsigned used = load_relaxed(&numbers_used);
	uint64_t sum = 0;

	ASSERT(offset < sizeof(struct thread_counters));
	for (unsigned i = 0; i < used; i++)
		sum += load_relaxed(
		    (const uint64_t *)(const void *)((const char *)&st->threads[i] + offset));
	return sum;
}

uint64_t
items_exactly(const struct store *st)
{
	const uint64_t items =
	    load_relaxed(&st->items) + sum_of(st, offsetof(struct thread_counters, items));

	return (int64_t)items < 0 ? 0 : items;
}

uint64_t
thread_hits(const struct store *st, uint32_t slab_class)
{
	return thread_look_hits(st, slab_class) +
	    sum_of(st, offsetof(struct thread_counters, accesses) + slab_class * sizeof(uint64_t));
}

uint64_t
thread_look_hits(const struct store *st, uint32_t slab_class)
{
	return sum_of(st, offsetof(struct thread_counters, hits) + slab_class * sizeof(uint64_t));
}

uint64_t
thread_sets(const struct store *st, uint32_t slab_class)
{
	return sum_of(st, offsetof(struct thread_counters, sets) + slab_class * sizeof(uint64_t));
}

/* For counters that also fall. They are read one after the other, so the sum may be below zero. */
static uint64_t
level_of(const struct store *st, size_t offset)
{
	const uint64_t sum = sum_of(st, offset);

	return (int64_t)sum < 0 ? 0 : sum;
}

static size_t
class_offset(uint32_t slab_class)
{
	return offsetof(struct thread_counters, classes) + slab_class * sizeof(struct thread_class);
}

uint64_t
thread_touches(const struct store *st, uint32_t slab_class)
{
	return sum_of(st, class_offset(slab_class) + offsetof(struct thread_class, touches));
}

uint64_t
thread_bytes(const struct store *st, uint32_t slab_class)
{
	return level_of(st, class_offset(slab_class) + offsetof(struct thread_class, bytes));
}

uint64_t
thread_copies(const struct store *st)
{
	return level_of(st, offsetof(struct thread_counters, copies));
}

uint64_t
thread_copy_bytes(const struct store *st)
{
	return level_of(st, offsetof(struct thread_counters, copy_bytes));
}

uint64_t
thread_slot_reads(const struct store *st, unsigned slot, bool hit)
{
	return sum_of(
	    st, offsetof(struct thread_counters, slot_reads) + (2 * slot + hit) * sizeof(uint64_t));
}

uint64_t
thread_set_bytes(const struct store *st)
{
	return sum_of(st, offsetof(struct thread_counters, set_bytes));
}

uint64_t
thread_requests(const struct store *st)
{
	uint64_t sum = 0;

	for (uint32_t id = 1; id <= classes_made(st); id++)
		if (!subclass_is_unused(&st->classes[id]))
			sum += thread_hits(st, id) + thread_sets(st, id);
	return sum;
}

uint64_t
thread_retries(const struct store *st)
{
	return sum_of(st, offsetof(struct thread_counters, read_retries));
}

uint64_t
thread_found_expired(const struct store *st)
{
	return sum_of(st, offsetof(struct thread_counters, found_expired));
}

uint64_t
thread_found_flushed(const struct store *st)
{
	return sum_of(st, offsetof(struct thread_counters, found_flushed));
}

struct store_keyspace
thread_keyspace(const struct store *st, unsigned db)
{
	const size_t at =
	    offsetof(struct thread_counters, keyspace) + db * sizeof(struct store_keyspace);

	if (key_db_is_high(db))
		return (struct store_keyspace){load_relaxed(&st->high_keyspace[db].keys),
		    load_relaxed(&st->high_keyspace[db].expiring),
		    load_relaxed(&st->high_keyspace[db].expiring_hashes)};
	return (struct store_keyspace){sum_of(st, at + offsetof(struct store_keyspace, keys)),
	    sum_of(st, at + offsetof(struct store_keyspace, expiring)),
	    sum_of(st, at + offsetof(struct store_keyspace, expiring_hashes))};
}
