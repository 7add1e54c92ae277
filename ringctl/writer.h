/* ringctl/writer.h: loads items into a cluster or a standalone server, for restore and import.
 *
 * The writer sends each item to its primary in batches, with the `restore` command, which by default
 * replaces no item. After each batch it waits for the replicas. If a node fails or the topology
 * changes, it sends the unanswered items again, for up to --wait seconds. Any other error, such as
 * a refused login or a server that is too old, ends the program.
 *
 * Threads share one writer. Each thread puts its items through a lane of its own, which has one
 * connection per node and a few MiB of buffers, or twice the largest value. Items are not stored in
 * the order of the calls.
 */
#ifndef RINGCTL_WRITER_H
#define RINGCTL_WRITER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

struct options;
struct skips;
struct writer;
struct writer_lane;

/* What has become of one item. The writer fills it in, at the latest when the lane is flushed. */
struct writer_receipt {
	enum writer_fate {
		WRITER_NOT_STORED,
		WRITER_IN_DOUBT, /* a reply was lost: the key has this item, or the target's own */
		WRITER_STORED,
	} fate;
	uint64_t number; /* identifies a stored item; 0 from a server of release 0.3.0 */
};

struct writer_item {
	struct slice key; /* 1 to 250 arbitrary bytes */
	struct slice value;
	uint32_t flags;
	uint64_t expires;  /* Unix time in seconds; 0 = never */
	uint16_t ms;       /* the item lives so many milliseconds longer, up to 1000 */
	bool base64;       /* meta commands return the key in base64 */
	bool is_structure; /* the value is an object (proto/resp/rdb.h) */

	struct writer_receipt *receipt; /* NULL, or valid until the lane is flushed */
};

/* Each item is counted once. If a reply was lost, a stored item can count as existing. */
struct writer_counts {
	uint64_t stored;
	uint64_t existing; /* the target already had the key */
	uint64_t expired;
	uint64_t too_large;   /* above the target's -I */
	uint64_t no_memory;   /* the target is full and does not evict */
	uint64_t invalid;     /* a structure that contradicts itself */
	uint64_t unconfirmed; /* of the stored items, those that replicas did not confirm in time */
	uint64_t taken_back;  /* of the stored items, those that writer_take_back has removed */
	uint64_t rewritten;   /* and those that it has left, because a client has written to them */

	uint64_t unconfirmed_deletes; /* like UNCONFIRMED, of TAKEN_BACK */
};

/* Reads the topology from --server, and dies if a node runs with --warm-from. O must outlive the
 * writer. Writes nothing. */
struct writer *writer_new(const struct options *o);

/* Has the lanes add to SKIPS the keys that they count as anything but stored, unconfirmed or
 * rewritten. Call it while there is no lane. */
void writer_report_to(struct writer *w, struct skips *skips);

/* For a target whose keys were just deleted. An item then overwrites one that a client has written
 * meanwhile, except on a node before release 0.5.0, and waits a few seconds for memory. Items must
 * have no receipt. Call it while there is no lane. */
void writer_replace_items(struct writer *w);

/* Frees a writer whose lanes have been freed. */
void writer_free(struct writer **w);

/* Returns the counts of all lanes. They are complete once every lane is flushed. Any thread. */
struct writer_counts writer_counts(struct writer *w);

/* Any thread may make a lane. One thread at a time uses it. Freeing a lane flushes it. */
struct writer_lane *writer_lane_new(struct writer *w);
void writer_lane_free(struct writer_lane **lane);

/* Queues ITEM, whose bytes the caller may reuse afterwards. Blocks while the target is busy. */
void writer_put(struct writer_lane *lane, const struct writer_item *item);

/* Queues the deletion of the item that was stored under KEY with RECEIPT. If a client has written to
 * the key since, the key stays, except on a server of release 0.3.0. */
void writer_take_back(
    struct writer_lane *lane, struct slice key, const struct writer_receipt *receipt);

/* Queues the deletion of whatever KEY has. It counts as taken back. */
void writer_delete(struct writer_lane *lane, struct slice key);

/* Sends all queued items and waits for their replies. */
void writer_flush(struct writer_lane *lane);

#endif
