/* base/progress.h: counts a thread's work, to distinguish a busy thread from a hung one.
 *
 * The functions that all long work consists of add to the count: those that grow a buffer or a reply,
 * read or edit a structure, copy a large value, lock a key, or run Lua. So no command has to. A loop
 * that waits or spins calls none of them. The unit is about the time to copy one byte.
 *
 * The count also ends a turn early: see WORKER_STEP_WORK. */
#ifndef BASE_PROGRESS_H
#define BASE_PROGRESS_H

#include <stdint.h>

/* The listener is called whenever the count passes a multiple of this. Work that misses the cache
 * can take a hundred times as long as its count suggests, and a step must stay far below a lease. */
#define PROGRESS_STEP (UINT64_C(1) << 18)

extern _Thread_local __attribute__((tls_model("local-exec"))) uint64_t progress_count;

/* Sets the listener of this thread, which may be called under any lock. */
void progress_listen(void (*listener)(void *context), void *context);

/* The slow half of progress_add. */
void progress_report(void);

static inline void
progress_add(uint64_t work)
{
	if (__builtin_expect((progress_count += work) % PROGRESS_STEP < work, 0))
		progress_report();
}

#endif
