/* server/journal/unfinished.h: what the records of a run have begun and not finished: groups, and
 * values that the saver still owes. The writer learns that from the records alone, so workers share
 * no list with it. All zero is the state at the beginning of a run. */
#ifndef SERVER_JOURNAL_UNFINISHED_H
#define SERVER_JOURNAL_UNFINISHED_H

#include "cluster/logfile.h"
#include "server/journal/open_groups.h"

/* The warmth in the DEFERRED of an item, if the key may lose a value until the saver is done; or if it
 * is an edit whose base the log has, so that the saver has nothing to do; or if it is a rename whose
 * source the log has, so that only a snapshot in progress needs a copy. */
enum { DEFERRED_IS_OWED = 1, DEFERRED_HAS_BASE, DEFERRED_HAS_SOURCE };

struct unfinished {
	struct open_groups groups;
	uint64_t owed;     /* 1 + the position of the last DEFERRED whose value must not be lost */
	uint64_t saved;    /* 1 + the position of the last DEFERRED that the saver has dealt with */
	uint64_t moved;    /* the same for the last rename that a snapshot's walk may have missed */
	bool has_snapshot; /* the writer sets it: one is in progress */
};

/* Reads RECORDS, which begin at POSITION. They may have been read before. With IS_STRICT, the saver
 * owes all values of groups, the trees of clients and the items with DEFERRED_IS_OWED. Otherwise
 * it owes only trees that have moved without DEFERRED_HAS_SOURCE,
 * and such strings if they were edited. */
void unfinished_read(struct unfinished *u, struct slice records, uint64_t position, bool is_strict);

/* Whether an open group has changed a key before the saver could copy it. */
bool unfinished_awaits_group(const struct unfinished *u);

/* Whether a load that ended here would lack a value that is owed. */
bool unfinished_lacks_value(const struct unfinished *u);

/* Leaves U all zero. */
void unfinished_fini(struct unfinished *u);

#endif
