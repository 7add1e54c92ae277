/* ringctl/follow/watch.h: finds out what happens in the target besides the copy: evictions, lost
 * data, and the writes of other clients. It polls each node's statistics. For the main thread. */
#ifndef RINGCTL_FOLLOW_WATCH_H
#define RINGCTL_FOLLOW_WATCH_H

#include "ringctl/buffer.h"
#include "ringctl/ringctl.h"

/* The changes since the previous poll. */
struct findings {
	bool is_down; /* so many nodes do not answer that keys may have no copy */
	bool has_lost_data;
	bool was_flushed; /* as a whole, which ringctl never does */
	uint64_t evictions;
	uint64_t database_flushes; /* FLUSHDB and SWAPDB */
	uint64_t writes;           /* Redis commands that write, except deletions */
};

struct watch;

/* Contacts the target, or dies. O must outlive the watch. */
struct watch *watch_new(const struct options *o);
void watch_free(struct watch **w);

/* Only a thorough poll finds every loss and flush. At least one in a second is thorough. */
struct findings watch_poll(struct watch *w, bool is_thorough);

/* Appends to LIST a string for --server: the user's servers, and a few other nodes. */
void watch_list_servers(const struct watch *w, struct buffer *list);

/* Finds the databases that have keys. */
void watch_databases(struct watch *w, bool has_keys[KEY_DATABASES]);

/* Returns the name of a pool that changes TTLs, as a new JSON string, or NULL. */
json_t *watch_pool_with_ttl(struct watch *w);

#endif
