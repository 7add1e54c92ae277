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

struct stats_cursor;
struct stats_sink;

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
 * after one read lease. The caller polls. */
bool grant_barrier_has_passed(struct cluster *cl, const struct grant_barrier *b);

/* Ends B, passed or not, and zeroes it. Does nothing if B has not begun. */
void grant_barrier_end(struct cluster *cl, struct grant_barrier *b);

/* ---------------------------------------------------------------- for server/membership */

/* A NEAR frame on an incoming link. */
link_handler grant_on_frame;

/* Has the holder at the incoming link L, if there is one, drop all its copies. */
void grant_revoke(struct link *l);

/* The incoming link L is about to be freed. Its holds stay until its lease is over. */
void grant_link_closed(struct link *l);

/* Before there are workers or barriers. */
void grant_init(struct cluster *cl);

/* Before links_flush, if w->cluster->grant is set. */
void grant_turn_end(struct worker *w);

/* Every 20 ms. */
void grant_tick(struct worker *w);

/* W has no links any more. This sleeps if a holder still has copies and a lease. */
void grant_worker_fini(struct worker *w);

/* `stats grant` and `stats holders`. */
void grant_tell_stats(struct conn *c, struct stats_sink *sink);
struct stats_cursor *grant_stats_holders(struct conn *c);

#endif
