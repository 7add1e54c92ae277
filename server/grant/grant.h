/* server/grant/grant.h: the primary's side of cached copies. It grants copies and read leases to
 * holders, and invalidates the copies before a write is applied. README.md has the design.
 *
 * The worker that owns the link calls all functions, unless noted.
 */
#ifndef SERVER_GRANT_GRANT_H
#define SERVER_GRANT_GRANT_H

#include <stdbool.h>
#include <stdint.h>

#include "server/link/link.h"

/* ---------------------------------------------------------------- barriers
 *
 * For changes that key locks do not cover, such as flushes. Any thread may call these, and barriers
 * may overlap. */

/* Zeroed, it has not begun. It may be moved. */
struct grant_barrier {
	uint64_t number;
};

/* From now on the node grants no copy and no lease, and all holders are told to drop their copies.
 * Does nothing if B has begun. */
void grant_barrier_begin(struct cluster *cl, struct grant_barrier *b);

/* Whether no holder can serve a copy any more. True at once if there are no holders, and at the latest
 * after one read lease. When the last holder is done, every worker gets a turn. */
bool grant_barrier_has_passed(struct cluster *cl, const struct grant_barrier *b);

/* Ends B, passed or not, and zeroes it. Does nothing if B has not begun. */
void grant_barrier_end(struct cluster *cl, struct grant_barrier *b);

/* ---------------------------------------------------------------- for server/membership */

/* A NEAR frame on an incoming link. */
link_handler grant_on_frame;

#endif
