/* slab/database_scan.h: a store_scan for some keys of one database (walk.c). It skips the buckets
 * that are known to have none (presence.h), so a large index with few keys costs little. */
#ifndef SLAB_DATABASE_SCAN_H
#define SLAB_DATABASE_SCAN_H

#include "slab/store.h"

/* A step, or a group of skipped steps, is one unit of work. An item is this many. */
#define DATABASE_SCAN_ITEM_WORK 4u

/* Like store_visitor, but NAME has no hash, which would cost as much as the rest of a visit. */
typedef void database_visitor(void *context, struct slice name, const struct store_view *view);

struct database_scan {
	unsigned db;
	struct slice prefix; /* a key is left out if its head (key_parts) differs from this */
	database_visitor *visit;
	void *context;
	uint64_t work, work_max; /* WORK: so far; the caller may add its own */
};

/* Takes the steps of AT until it has visited WANTED keys, has done scan->work_max, or has reached
 * the step END. It takes at least one. No key that exists during the whole scan is skipped. */
void database_scan_run(struct store *st, struct database_scan *scan, struct store_scan *at,
    uint32_t end, uint64_t wanted);

#endif
