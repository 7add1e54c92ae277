/* server/region/follow/follow.h: a follower's workers: they apply changes, keep checkpoints, and flush in time.
 *
 * An *inflow* takes what one node of a source sends for some ranges of one pool to a worker, in order. The thread of
 * stream/ calls all functions that take one.
 */
#ifndef SERVER_REGION_FOLLOW_FOLLOW_H
#define SERVER_REGION_FOLLOW_FOLLOW_H

#include "base/buffer.h"
#include "server/region/impl.h"

/* ---------------------------------------------------------------- workers */

/* W's thread begins, and a pool is shared. No client has been served yet. */
void follow_prepare(struct worker *w);

/* See worker_freshen. */
void follow_freshen(struct worker *w);

/* Executes `regions copy`. */
void follow_copy_command(struct conn *c, const struct command *cmd);

/* The lowest checkpoint of the sources of the pool in SLOT, for all keys whose primary is this node. 0 if one is unknown,
 * REGION_NEVER if it follows no region. Any thread, with any lock. */
uint64_t follow_checkpoint(const struct region *r, unsigned slot);

/* Whether the NODE with that index in EPOCH has yet to get the checkpoints of this node's keys. Any thread. */
bool follow_awaits_receipt(struct region *r, uint64_t epoch, unsigned node);

/* ---------------------------------------------------------------- the thread of stream/ */

/* One source of one pool, for as long as it has the SERIAL of struct region_source. */
struct follow_source {
	unsigned slot, index;
	uint64_t serial;
};

/* This node's position in a source's changes. */
struct follow_position {
	uint64_t view;           /* see follow_view */
	bool has_kind;           /* false on a standalone server */
	uint32_t kind;           /* topology_kind */
	struct ring_times since; /* the checkpoints of the ranges whose primary is this node */
};

/* False if memory is out, or the workers are not ready. The caller frees SINCE. */
bool follow_position(struct region *r, struct follow_source source, struct follow_position *p);

/* Changes when all inflows of SOURCE have to be opened again: after this node's ranges have changed, for example. */
uint64_t follow_view(struct region *r, struct follow_source source);

/* Whether this node has had no lease for so long that its keys have another primary, or none. */
bool follow_is_stranded(const struct region *r);

struct inflow;

/* RANGES, which is copied, are those that the source's node sends. They are within those of VIEW. The inflow writes to the
 * eventfd BELL when it has room again, breaks, or wants a copy. NULL if memory is out, or the closed inflows of SOURCE
 * have too much left. */
struct inflow *inflow_open(struct region *r, struct follow_source source, uint64_t view,
    const struct ring_times *ranges, int bell);

/* What the inflow has got is still applied. */
void inflow_close(struct inflow **f);

/* Takes whole records (record.h) that region_record_read accepts, and leaves RECORDS empty. */
void inflow_records(struct inflow *f, struct buffer *records);

/* All changes before PROGRESS have been sent, unless a gap says otherwise. */
void inflow_progress(struct inflow *f, uint64_t progress);

/* The source may lack changes before START. It continues with those that it has. Its clock is BEHIND by so much. */
void inflow_gap(struct inflow *f, uint64_t start, uint64_t behind);

/* The caller should receive no more until the bell rings. */
bool inflow_is_full(struct inflow *f);

/* NULL; or the inflow takes nothing more, and must be closed. The text is empty if a new inflow may be opened at once, and
 * otherwise says what the source has done wrong. */
const char *inflow_failure(struct inflow *f);

/* Returns true once if the caller should ask for a copy of the inflow's ranges, whose stamps are not before *HORIZON.
 * inflow_copied reports its end. */
bool inflow_take_copy(struct inflow *f, uint64_t *horizon);
void inflow_copied(struct inflow *f);

#endif
