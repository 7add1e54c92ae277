/* server/journal/bell.h: lets any thread wake one sleeper, without a lock. A ring before the wait is
 * not lost. Ringing makes a system call only if the sleeper sleeps. */
#ifndef SERVER_JOURNAL_BELL_H
#define SERVER_JOURNAL_BELL_H

#include <linux/futex.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { BELL_SILENT, BELL_RUNG, BELL_SLEPT_ON };

/* Every access is a read-modify-write, so the sleeper sees all that a ringer did before. */
struct bell {
	uint32_t word;
};

static inline void
bell_ring(struct bell *b)
{
	if (__atomic_exchange_n(&b->word, BELL_RUNG, __ATOMIC_ACQ_REL) == BELL_SLEPT_ON)
		(void)syscall(SYS_futex, &b->word, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0);
}

static inline void
bell_wait(struct bell *b, uint64_t microseconds)
{
	const struct timespec timeout = {
	    (time_t)(microseconds / 1000000), (long)(microseconds % 1000000 * 1000)};
	uint32_t silent = BELL_SILENT;

	if (__atomic_compare_exchange_n(
		&b->word, &silent, BELL_SLEPT_ON, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE))
		(void)syscall(
		    SYS_futex, &b->word, FUTEX_WAIT_PRIVATE, BELL_SLEPT_ON, &timeout, NULL, 0);
	(void)__atomic_exchange_n(&b->word, BELL_SILENT, __ATOMIC_ACQ_REL);
}

#endif
