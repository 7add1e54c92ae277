/* server/region/log/log.h: the region log: which keys of shared pools have changed, and when.
 *
 * The primary logs its clients' changes, and a replica those that it receives. An entry has the time of its change, and
 * the time at which this node logged it, which is not earlier. Readers go by the second one.
 */
#ifndef SERVER_REGION_LOG_LOG_H
#define SERVER_REGION_LOG_LOG_H

#include "server/core/region_hooks.h"
#include "server/region/impl.h"
#include "server/region/record.h"

/* An entry that no cursor has read also takes the changes of its key in the next so many nanoseconds. It then has the time
 * of the last one, and the `logged` of the first. */
#define REGION_LOG_MERGE (10 * REGION_MS)

/* Logs a client's change of KEY, whose stripe the caller has locked, and has the replicas log it too. KIND is
 * REGION_DELETE, REGION_WRITE or REGION_TOUCH. Returns its time, which is taken under the log's lock: so a cursor that has
 * reached a time has seen every earlier change of this node. */
uint64_t region_log_change(
    struct region *r, unsigned slot, enum region_kind kind, const struct store_key *key);

/* A follower needs the changes of the pool in SLOT from SINCE on, for ranges whose primary is W's node. Sets *START to the
 * latest start of the log that is a gap for it, or to 0. It leaves out overflows, which a cursor reports. False if memory is out. */
bool region_log_gap(
    struct worker *w, unsigned slot, const struct ring_times *since, uint64_t *start);

/* Changes when the start of one of this node's own ranges moves. Any thread. */
uint64_t region_log_starts_version(const struct region *r);

/* Equal in all processes that share the pool in SLOT in the same way, with the same keys. Any thread. */
uint64_t region_log_signature(struct region *r, unsigned slot);

struct region_log_stats {
	uint64_t bytes, used, changes, overwritten;
	uint64_t
	    reach; /* nanoseconds for which it has all changes; since its first use if none was overwritten */
};

/* Any thread. */
struct region_log_stats region_log_stats(struct region *r);

/* See struct region_hooks. */
bool region_log_shares(const struct worker *w, const struct store_key *key);
bool region_log_missing(struct worker *w, const struct store_key *key);
void region_log_flush(struct region *r, const struct store_flush_mark *mark, enum flush_step step);

/* ---------------------------------------------------------------- reading; one thread for each cursor */

struct region_entry {
	enum region_kind kind;
	uint64_t time, logged;
	struct slice key;  /* REGION_FLUSH: a prefix that begins with the pool's */
	uint32_t database; /* REGION_FLUSH: as for region_databases */
};

struct region_cursor;

/* Begins at the entries of the pool in SLOT that were logged at SINCE or later. NULL if memory is out. */
struct region_cursor *region_cursor_new(struct region *r, unsigned slot, uint64_t since);
void region_cursor_free(struct region_cursor **c);

/* Visits some of the entries that were logged before UNTIL, which is not after region_now. They come in no order, except
 * that those of one key are in the order of the log, and that a flush comes before all later ones. VISIT is called without a lock. A call takes well below a
 * millisecond, and visits at most REGION_CURSOR_ENTRIES. Returns whether more are left. */
#define REGION_CURSOR_ENTRIES 512u
typedef void region_visitor(void *context, const struct region_entry *entry);
bool region_cursor_read(
    struct region_cursor *c, uint64_t until, region_visitor *visit, void *context);

/* Every entry that was logged before this time has been visited, or is reported as lost. */
uint64_t region_cursor_reached(const struct region_cursor *c);

/* If entries that C had yet to visit were overwritten, returns a time after all of them, once. Otherwise 0. Ask it
 * before you pass on what C has reached. */
uint64_t region_cursor_take_loss(struct region_cursor *c);

#endif
