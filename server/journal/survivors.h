/* server/journal/survivors.h: postpones a flush at a load until its survivors have left its reach.
 *
 * The first round of a cluster's flush removes all items, and the second those up to an agreed
 * sequence number (server/forward/flush.c). An item that is created between the rounds survives if an
 * edit or a rename takes it past that number first. The log can show the round before that change: a
 * block's head is ahead of its records, and a write may be in flight. So the load reads ahead, and a
 * round takes effect after the last block that has such a change.
 *
 * Only the loading thread uses this. A zeroed struct postpones nothing.
 */
#ifndef SERVER_JOURNAL_SURVIVORS_H
#define SERVER_JOURNAL_SURVIVORS_H

#include "server/journal/impl.h"
#include "slab/flush.h"

#define SURVIVORS_ALL_DATABASES UINT32_MAX /* as the database of a mark: the flush in a head */

struct survivors {
	struct survivors_scout *scout; /* NULL until the first flush */
	struct postponed_round *postponed;
};

/* The replay has met ROUND in BLOCK of SEGMENT. True if survivors_release will apply it. */
bool survivors_postpone(struct survivors *s, struct journal *j, const struct segment *segment,
    const struct logfile_block *block, const struct store_flush_mark *round);

/* The block at POSITION is replayed: applies the rounds that have waited for it. */
void survivors_release(struct survivors *s, struct store *st, uint64_t position);

/* Applies all rounds that still wait, and leaves S zeroed. */
void survivors_end_run(struct survivors *s, struct store *st);

/* Returns the key of the item that RECORD builds on, whose sequence number is its VERSION. Empty if
 * RECORD is neither an edit nor a rename. */
struct slice survivors_base_of(const struct logfile_record *record);

/* Whether KEY has the DATABASE and PREFIX of a round. */
bool survivors_is_covered(struct slice key, uint32_t database, struct slice prefix);

#endif
