/* cluster/agreement/read_lease.h: when a cached copy may be read, and when its key may be written.
 *
 * A holder and a primary have one *session*, whose messages travel in order on one link. The holder
 * serves the copies of a session while it has the session's *read lease* (volume leases: Yin,
 * Alvisi, Dahlin and Lin, 1999). Before a write, the primary sends an invalidation. It applies the
 * write when the holder has acknowledged that, or when every lease that was granted before it is
 * over. A later lease is harmless, because it arrives behind the invalidation.
 *
 *	holder                                          primary
 *
 *	read_lease_ask     --RENEW asked------------>   read_grant_enter, read_lease_length
 *	read_lease_take    <-LEASE asked, length-----   read_grant_extend
 *	drops the copies   <-INVALIDATE or RESET-----   read_grant_invalidate
 *	                   --ACK number------------->   read_grant_acknowledge, read_grant_is_settled
 *
 * Times are nanoseconds on the caller's own answer_clock. A zeroed struct is a new session.
 * The server and t/agreement/test_rules call the same functions (t/house/rules.py).
 */
#ifndef CLUSTER_AGREEMENT_READ_LEASE_H
#define CLUSTER_AGREEMENT_READ_LEASE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/atomics.h"

#define READ_LEASE_MAX   UINT64_C(100000000)
#define READ_LEASE_RENEW UINT64_C(30000000)

/* ---------------------------------------------------------------- the holder */

/* One thread changes it. If the link breaks, that thread calls read_lease_close and then drops the
 * session's copies, before it uses another link. */
struct read_lease {
	uint64_t until; /* atomic: see read_lease_until */
	uint64_t asked; /* of the last RENEW */
	bool awaited;   /* that RENEW has no answer yet */
};

/* Whether a RENEW is due. If so, the caller sends one with NOW as its time. */
bool read_lease_ask(struct read_lease *l, uint64_t now);

/* Takes a LEASE. Every earlier invalidation must have taken effect for all threads. False if the
 * message does not answer the last RENEW, or LENGTH is too long. */
bool read_lease_take(struct read_lease *l, uint64_t asked, uint64_t length, uint64_t now);

/* Ends the lease. L is then ready for a new session. */
void read_lease_close(struct read_lease *l);

/* Any thread. Call it BEFORE the copy is looked up: otherwise an invalidation and a new lease could
 * both arrive in between, and the new lease would vouch for the dropped copy. */
static inline uint64_t
read_lease_until(const struct read_lease *l)
{
	/* Pairs with the release in read_lease_take. */
	return load_acquire(&l->until);
}

/* Whether a copy from the same session may be served. Read NOW after the request has arrived. */
static inline bool
read_lease_covers(uint64_t until, uint64_t now)
{
	return now < until;
}

/* ---------------------------------------------------------------- the primary */

/* If the link breaks, the primary keeps this struct and the session's holds until
 * read_grant_is_over. Writes wait as before, although their invalidations go nowhere. */
struct read_grant {
	uint64_t until;       /* no lease of the session lasts longer */
	uint64_t epoch;       /* in which the copies were given; 0 = none yet */
	uint64_t sent, acked; /* numbers of invalidations, from 1 */
};

/* What a write waits for. */
struct read_wait {
	uint64_t number, deadline;
};

/* Call it before each COPY and LEASE, with the epoch of the turn. True if a RESET must be sent
 * first: another node may have been the primary since the copies were given. */
bool read_grant_enter(struct read_grant *g, uint64_t epoch);

/* Notes a LEASE of LENGTH, which may be 0. NOW is the time that read_lease_length was given. */
void read_grant_extend(struct read_grant *g, uint64_t length, uint64_t now);

/* Numbers an INVALIDATE or a RESET. The caller queues it before any later LEASE, even if the wait
 * is settled at once, and keeps the holds until the wait is settled. */
struct read_wait read_grant_invalidate(struct read_grant *g);

/* Takes an ACK, which covers all lower numbers. False if NUMBER was never sent. */
bool read_grant_acknowledge(struct read_grant *g, uint64_t number);

/* Whether the holder can no longer serve the copies that were invalidated with WAIT. */
bool read_grant_is_settled(const struct read_grant *g, struct read_wait wait, uint64_t now);

/* Whether the holder has no lease, so that a session without a link may be forgotten. */
bool read_grant_is_over(const struct read_grant *g, uint64_t now);

/* ---------------------------------------------------------------- the primary's own lease */

/* Returns the longest read lease that ends by OWN_UNTIL, the end of the node's own lease; it may be
 * 0. Read NOW after the RENEW has arrived. */
uint64_t read_lease_length(uint64_t own_until, uint64_t now);

/* Returns when a lease of LENGTH that is granted at NOW is over, even on a slow clock. */
uint64_t read_lease_end(uint64_t length, uint64_t now);

/* Whether voters may be told that the node has stopped serving. LATEST is the latest
 * read_lease_end of all its sessions, or 0. */
bool read_lease_lets_go(uint64_t latest, uint64_t now);

#endif
