/* cluster/resync_meter.h: finds out from a node's counters whether its resyncs advance, and how fast.
 *
 * Built-in time limits count from the last advance. A resync that begins again and again would so
 * be awaited for ever. Therefore only a multiple of the store's size counts as an advance, until the
 * topology changes or the node has been quiet for long. The caller serializes the calls.
 */
#ifndef CLUSTER_RESYNC_METER_H
#define CLUSTER_RESYNC_METER_H

#include <stdbool.h>
#include <stdint.h>

#define RESYNC_METER_PASSES   64u     /* that multiple */
#define RESYNC_METER_QUIET_MS 600000u /* no built-in limit is longer */

struct resync_sample {
	uint64_t at; /* milliseconds */
	uint64_t epoch, items, bytes;
	uint64_t done, steps_done, steps_total; /* see server/replicate/progress.h */
};

/* A zeroed meter is ready. */
struct resync_meter {
	struct resync_sample last;
	uint64_t worked_at;   /* when DONE last grew */
	uint64_t spent, size; /* the work since the last reset, and the store's largest size */
	uint64_t progress;    /* all work that has counted */
	double steps, items;  /* the smoothed growth per second; 0 = unknown */
};

/* Takes a later sample, about once a second. Returns whether PROGRESS has grown. */
bool resync_meter_add(struct resync_meter *m, const struct resync_sample *now);

/* The time that the walks under way still need; 0 if there are none, or they stand still. */
uint64_t resync_meter_seconds_left(const struct resync_meter *m);

#endif
