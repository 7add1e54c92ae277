/* server/exec/moment/fixer.h: finds an instant between all transactions, at which a moment can be
 * fixed. The thread of the worker calls these functions, between commands.
 */
#ifndef SERVER_EXEC_MOMENT_FIXER_H
#define SERVER_EXEC_MOMENT_FIXER_H

#include "server/core/worker.h"

struct moment_fixer {
	struct worker *worker;

	/* fixer.c's own. Times are as worker_clock_ms. */
	uint64_t deadline, period_began, period_ends, period, tries_at;
	uint32_t half_done; /* the fewest in this period */
	bool drains;
	bool delays_all; /* not only split writes */
};

void moment_fixer_init(struct moment_fixer *f, struct worker *w);

/* Lets the delayed transactions go on. It may be repeated. */
void moment_fixer_fini(struct moment_fixer *f);

enum fixer_result {
	FIXER_MET,   /* all workers wait: fix the moment, and call barrier_end */
	FIXER_LATER, /* call again in a millisecond */
	FIXER_BUSY,  /* there was no such instant for some seconds */
};

enum fixer_result moment_fixer_meet(struct moment_fixer *f);

#endif
