/* server/journal/survivors.h: the records of items that may survive a cluster's flush.
 *
 * The first round of such a flush removes all items, and the second those up to an agreed sequence
 * number (server/forward/flush.c). An item that is created between the rounds survives if an edit
 * takes it past that number first. A load can meet the second round before that edit, and then lacks
 * the edit's base. So after a flush it keeps the latest records in a ring, to rebuild that base.
 *
 * Only the loading thread uses this. A zeroed struct keeps nothing.
 */
#ifndef SERVER_JOURNAL_SURVIVORS_H
#define SERVER_JOURNAL_SURVIVORS_H

#include "base/buffer.h"
#include "cluster/logfile.h"

struct survivors {
	uint64_t to_watch; /* bytes of further records that survivors_add wants */
	struct survivors_ring *ring;
};

/* The load has met a flush. BACKLOG is the most bytes of earlier records that can still follow. */
void survivors_watch(struct survivors *s, uint64_t backlog);
void survivors_fini(struct survivors *s);

/* Whether RECORD builds on the item whose sequence number is its VERSION. */
static inline bool
survivors_is_edit(const struct logfile_record *record)
{
	return record->version != 0 &&
	    (record->kind == LOGFILE_EDITS || record->kind == LOGFILE_DEFERRED);
}

/* HASH is that of the record's key. */
void survivors_add(struct survivors *s, uint64_t hash, const struct logfile_record *record);

/* Appends to CHAIN, as structs and the latest first, the records that make the base of EDIT. They are
 * valid until the next survivors_add. False if the ring lacks some. */
bool survivors_find_base(const struct survivors *s, uint64_t hash,
    const struct logfile_record *edit, struct buffer *chain);

#endif
