/* server/region/values/recent.h: the table of recent changes: a stamp for the hash of a key.
 *
 * It has a fixed size. A full bucket drops its earliest entry, and raises its own horizon to that time.
 * Any thread may call the functions that take a table.
 */
#ifndef SERVER_REGION_VALUES_RECENT_H
#define SERVER_REGION_VALUES_RECENT_H

#include <stddef.h>

#include "server/region/rules.h"

struct recent_changes;
struct recent_bucket;

/* Takes about BYTES, as its buckets are first used. NULL if memory is out. *T may be NULL. */
struct recent_changes *recent_changes_new(size_t bytes);
void recent_changes_free(struct recent_changes **t);

/* Removes all entries and horizons. */
void recent_changes_clear(struct recent_changes *t);

/* Visits all entries. No other thread may use T meanwhile. */
typedef void recent_visitor(void *context, uint64_t hash, const struct region_stamp *stamp);
void recent_changes_visit(const struct recent_changes *t, recent_visitor *visit, void *context);

/* The highest horizon of all buckets. */
uint64_t recent_changes_dropped(const struct recent_changes *t);

void recent_changes_prefetch(const struct recent_changes *t, uint64_t hash);

/* The place of one key, whose bucket is locked. */
struct recent_place {
	struct region_stamp stamp; /* of its entry; zero without one */
	uint64_t horizon;          /* no dropped entry of the key is later */

	/* recent.c's own. */
	struct recent_changes *table;
	struct recent_bucket *bucket;
	uint64_t hash;
	unsigned way;
};

/* A thread has one place at a time. NEXT, unless it is NULL, becomes the key's entry. */
void recent_enter(struct recent_changes *t, uint64_t hash, struct recent_place *p);
void recent_leave(struct recent_place *p, const struct region_stamp *next);

#endif
