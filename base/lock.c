/* base/lock.c: how threads wait for locks, and the checks of --enable-lock-checks. For these each thread keeps a list
 * of the locks that it holds. The list is in growing rank, in whatever order the thread releases them. */
#include "base/lock.h"

#include <errno.h>
#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/assert.h"

/* How often a thread looks at a lock before it sleeps. Most locks are released within that time. */
#define LOOKS 100

/* Returns the name of the lock with RANK, or NULL where the table has none. */
static const char *
rank_name(enum lock_rank rank)
{
	switch (rank) {
#define LOCK(name, number, text)                                                                   \
	case LOCK_##name:                                                                          \
		return #name;
#include "base/tbl/locks.h"
#undef LOCK
	}
	return NULL;
}

void
lock_init(struct lock *l, enum lock_rank rank)
{
	ASSERT(rank_name(rank) != NULL);
	l->word = LOCK_FREE;
	l->rank = rank;
}

void
lock_fini(struct lock *l)
{
	ASSERT(!lock_is_held(l));
}

/* Tells the processor that the calling thread spins. */
static inline void
spin_pause(void)
{
#if defined(__x86_64__)
	__builtin_ia32_pause();
#endif
}

/* A thread that sleeps leaves LOCK_WAITED_FOR in the word, so that the release wakes one. The woken thread takes the
 * lock with the same word, because others may still sleep. */
void
lock_wait(struct lock *l)
{
	ASSERT(__atomic_load_n(&l->word, __ATOMIC_RELAXED) <= LOCK_WAITED_FOR);
	for (int i = 0; i < LOOKS; i++) {
		if (__atomic_load_n(&l->word, __ATOMIC_RELAXED) == LOCK_FREE && lock_word_try(l))
			return;
		spin_pause();
	}
	while (__atomic_exchange_n(&l->word, LOCK_WAITED_FOR, __ATOMIC_ACQUIRE) != LOCK_FREE) {
		long result = syscall(
		    SYS_futex, &l->word, FUTEX_WAIT_PRIVATE, LOCK_WAITED_FOR, NULL, NULL, 0);

		ASSERT(result == 0 || errno == EAGAIN || errno == EINTR);
	}
}

void
lock_wake(struct lock *l, uint32_t found)
{
	ASSERT(found == LOCK_WAITED_FOR); /* else a thread has released a free lock */
	(void)syscall(SYS_futex, &l->word, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0);
}

#ifdef LOCK_CHECKS
#define HELD_MAX 16
static _Thread_local const struct lock *held[HELD_MAX];
static _Thread_local unsigned held_count;

/* Checks the order before the thread waits for L, so that a wrong order is a panic and not a deadlock. */
static void
order_check(const struct lock *l)
{
	const struct lock *top = held_count > 0 ? held[held_count - 1] : NULL;

	if (top != NULL && top->rank >= l->rank)
		panic("lock %s (rank %u) taken under %s (rank %u)", rank_name(l->rank),
		    (unsigned)l->rank, rank_name(top->rank), (unsigned)top->rank);
}

static void
held_push(const struct lock *l)
{
	ASSERT(held_count < HELD_MAX);
	held[held_count++] = l;
}

/* Returns the index of L in held, or held_count where this thread does not hold L. */
static unsigned
held_find(const struct lock *l)
{
	unsigned i = 0;

	while (i < held_count && held[i] != l)
		i++;
	return i;
}

static void
held_remove(const struct lock *l)
{
	unsigned i = held_find(l);

	if (i == held_count)
		panic("lock %s (rank %u) released by a thread that does not hold it",
		    rank_name(l->rank), (unsigned)l->rank);
	for (held_count--; i < held_count; i++)
		held[i] = held[i + 1];
}

void
lock_take(struct lock *l) NO_LOCK_ANALYSIS
{
	order_check(l);
	lock_word_take(l);
	held_push(l);
}

bool
lock_try(struct lock *l) NO_LOCK_ANALYSIS
{
	order_check(l);
	if (!lock_word_try(l))
		return false;
	held_push(l);
	return true;
}

void
lock_release(struct lock *l) NO_LOCK_ANALYSIS
{
	held_remove(l);
	lock_word_release(l);
}

void
lock_assert_held(const struct lock *l) NO_LOCK_ANALYSIS
{
	if (held_find(l) == held_count)
		panic("lock %s (rank %u) is not held", rank_name(l->rank), (unsigned)l->rank);
}

void
lock_assert_below(enum lock_rank rank)
{
	const struct lock *top = held_count > 0 ? held[held_count - 1] : NULL;

	if (top != NULL && top->rank >= rank)
		panic("lock %s (rank %u) is held", rank_name(top->rank), (unsigned)top->rank);
}
#endif
