/* server/replicate/progress.h: how far the resyncs and the scan of this node have come. */
#ifndef SERVER_REPLICATE_PROGRESS_H
#define SERVER_REPLICATE_PROGRESS_H

#include <stdint.h>

struct replicate;

struct replicate_progress {
	/* Grows while a resync or the scan after a topology change advances, and at no other time. A
	 * walk adds its steps and items. Background resyncs do not count. */
	uint64_t done;

	/* Of the walks over the store that are under way. STEPS_TOTAL is 0 if there is none. A resync
	 * takes several walks, and has none while it waits for the peer's. */
	uint64_t steps_done, steps_total;
};

/* Any thread. */
void replicate_progress(struct replicate *r, struct replicate_progress *p);

#endif
