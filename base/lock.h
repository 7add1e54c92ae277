/* base/lock.h: a mutex that knows its rank.
 *
 * base/tbl/locks.h lists all locks by rank. A build with --enable-lock-checks panics where a thread takes or tries a
 * lock while it holds one of the same or a higher rank, and where it releases a lock that it does not hold. Other
 * builds have the bare mutex.
 *
 * The mutex is one word, and a futex for the threads that wait for it: the third form in U. Drepper, "Futexes Are
 * Tricky" (2011). Nearly all takes find the lock free. A take and a release then cost a few instructions in line; those
 * of the C library cost 65.
 */
#ifndef BASE_LOCK_H
#define BASE_LOCK_H

#include <stdbool.h>
#include <stdint.h>

#include "base/assert.h"
#include "config.h"

enum lock_rank {
#define LOCK(name, rank, text) LOCK_##name = (rank),
#include "base/tbl/locks.h"
#undef LOCK
};

#if defined(__clang__)
#define THREAD_ATTR(x) __attribute__((x))
#else
#define THREAD_ATTR(x)
#endif
/* Tells the reader which lock guards a field. Clang ignores it: in C its analysis cannot name a neighbouring field. */
#define GUARDED_BY(x)

#define CAPABILITY(x)     THREAD_ATTR(capability(x))
#define REQUIRES(...)     THREAD_ATTR(requires_capability(__VA_ARGS__))
#define ACQUIRES(...)     THREAD_ATTR(acquire_capability(__VA_ARGS__))
#define RELEASES(...)     THREAD_ATTR(release_capability(__VA_ARGS__))
#define ASSERTS_HELD(...) THREAD_ATTR(assert_capability(__VA_ARGS__))
#define TRY_ACQUIRES(...) THREAD_ATTR(try_acquire_capability(__VA_ARGS__))
#define NO_LOCK_ANALYSIS  THREAD_ATTR(no_thread_safety_analysis)

enum lock_word { LOCK_FREE, LOCK_HELD, LOCK_WAITED_FOR };

struct CAPABILITY("mutex") lock {
	uint32_t word;       /* atomic: enum lock_word */
	enum lock_rank rank; /* in every build, so that script/test can share objects between two */
};

/* Initialises a lock in static memory, in place of lock_init. */
#define LOCK_INITIALIZER(name)                                                                     \
	{                                                                                          \
		LOCK_FREE, LOCK_##name                                                             \
	}

/* Makes a free lock of *L, which the caller owns and must not move before lock_fini. */
void lock_init(struct lock *l, enum lock_rank rank);

/* Ends the use of L, which no thread may hold. */
void lock_fini(struct lock *l);

/* The slow halves of lock_take and lock_release, which alone call them. lock_wait returns when the calling thread holds
 * L. lock_wake wakes one thread that waits for L; FOUND is the word that the release replaced. */
void lock_wait(struct lock *l);
void lock_wake(struct lock *l, uint32_t found);

static inline bool
lock_word_try(struct lock *l)
{
	uint32_t found = LOCK_FREE;

	return __atomic_compare_exchange_n(
	    &l->word, &found, LOCK_HELD, false, __ATOMIC_ACQUIRE, __ATOMIC_RELAXED);
}

static inline void
lock_word_take(struct lock *l)
{
	if (unlikely(!lock_word_try(l)))
		lock_wait(l);
}

static inline void
lock_word_release(struct lock *l)
{
	uint32_t found = __atomic_exchange_n(&l->word, LOCK_FREE, __ATOMIC_RELEASE);

	if (unlikely(found != LOCK_HELD))
		lock_wake(l, found);
}

/* Tells whether some thread holds L. An ASSERT where the caller must hold L can check that much in every build. */
static inline bool
lock_is_held(const struct lock *l)
{
	return __atomic_load_n(&l->word, __ATOMIC_RELAXED) != LOCK_FREE;
}

/* lock_take          waits until the calling thread holds L
 * lock_try           takes L where it is free; false where a thread holds it
 * lock_release       ends the hold of the calling thread
 * lock_assert_held   tells clang's analysis that the calling thread holds L; a build with lock checks panics where it
 *                    does not
 * lock_assert_below  panics, in a build with lock checks, where the calling thread holds a lock of RANK or above */
#ifdef LOCK_CHECKS
void lock_take(struct lock *l) ACQUIRES(*l);
bool lock_try(struct lock *l) TRY_ACQUIRES(true, *l);
void lock_release(struct lock *l) RELEASES(*l);
void lock_assert_held(const struct lock *l) ASSERTS_HELD(*l);
void lock_assert_below(enum lock_rank rank);
#else
static inline void lock_take(struct lock *l) ACQUIRES(*l);
static inline bool lock_try(struct lock *l) TRY_ACQUIRES(true, *l);
static inline void lock_release(struct lock *l) RELEASES(*l);
static inline void lock_assert_held(const struct lock *l) ASSERTS_HELD(*l);
static inline void lock_assert_below(enum lock_rank rank);

static inline void
lock_take(struct lock *l) NO_LOCK_ANALYSIS
{
	lock_word_take(l);
}

static inline bool
lock_try(struct lock *l) NO_LOCK_ANALYSIS
{
	return lock_word_try(l);
}

static inline void
lock_release(struct lock *l) NO_LOCK_ANALYSIS
{
	lock_word_release(l);
}

static inline void
lock_assert_held(const struct lock *l) NO_LOCK_ANALYSIS
{
	(void)l;
}

static inline void
lock_assert_below(enum lock_rank rank)
{
	(void)rank;
}
#endif

#endif
