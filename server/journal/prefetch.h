/* server/journal/prefetch.h: a thread that asks the kernel for the log ahead of the load. The
 * kernel's own read-ahead is about one block long, so the disk and the replay would take turns.
 * In a serial load, the thread also prefaults the store's memory, which is a third of the work of a load. */
#ifndef SERVER_JOURNAL_PREFETCH_H
#define SERVER_JOURNAL_PREFETCH_H

#include "server/journal/impl.h"

struct prefetch {
	const struct journal *journal;
	pthread_t thread;
	bool started, prefaults;
	struct bell bell;
	uint64_t loaded;        /* atomic: bytes of the log; UINT64_MAX ends the thread */
	uint64_t prefaulted_at; /* LOADED at the last prefault */
};

/* The list of segments must not change until prefetch_stop. A load also works if this fails. */
void prefetch_start(struct prefetch *p, const struct journal *j, bool prefaults);

/* Reports that the load has read BYTES of the log. */
void prefetch_advance(struct prefetch *p, uint64_t bytes);

void prefetch_stop(struct prefetch *p);

#endif
