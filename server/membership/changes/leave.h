/* server/membership/changes/leave.h: before a node ends, others own its keys.
 *
 *	owner of the process          cluster's thread                     keepers
 *
 *	leave_begin    -begun->       leave_tick     -votes_leave->        decide a list without these keys
 *	               <-fd----       by that list others own the keys
 *
 * Meanwhile the workers answer as ever, and what comes later they ask the others. So clients notice nothing before their
 * connections end. Where no keepers vote, the node ends as it is, and others answer its reads.
 *
 * In either mode the node first waits for any peer that has just restarted and is loading its keys.
 * The time for the handover does not run out while a replica is still copying this node's items, or while it waits for another region.
 * After the handover, Redis Cluster and Sentinel clients get a moment to move.
 */
#ifndef SERVER_MEMBERSHIP_CHANGES_LEAVE_H
#define SERVER_MEMBERSHIP_CHANGES_LEAVE_H

#include <stdbool.h>
#include <stdint.h>

struct membership_thread;

struct leave {
	uint64_t begun;         /* atomic: as monotonic_ms; 0 = the node goes on */
	unsigned limit;         /* milliseconds for the handover; written before BEGUN */
	bool has_time;          /* see membership_leave; likewise */
	uint64_t until;         /* the deadline of the handover; 0 = it has not begun */
	bool delayed;           /* the log has reported that the node waits for a peer */
	bool had_clients;       /* such clients have been sent to this node */
	uint64_t clients_until; /* when these must have moved; 0 = the handover goes on */
	bool done;
	int fd; /* an eventfd: readable when others own the keys, or no time is left */
};

/* See membership_leave. For the owner of the process. */
int leave_begin(struct membership_thread *t, unsigned milliseconds, bool has_time);

/* Goes on, every 20 ms. The cluster's thread. */
void leave_tick(struct membership_thread *t);

#endif
