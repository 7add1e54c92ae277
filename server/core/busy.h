/* server/core/busy.h: keeps a worker that is busy for longer than a lease from counting as hung.
 *
 * A failover would only pass the load to a replica, and then lose both nodes' items. So within a long
 * turn a worker shows life whenever its work advances (base/progress.h).
 *
 * A library's function cannot report that. Its caller states how much CPU time the call can need, and
 * another thread shows life for the worker while that is being used. That thread also shows life
 * for all workers while the journal's saver copies a huge element, because they may wait for its lock.
 */
#ifndef SERVER_CORE_BUSY_H
#define SERVER_CORE_BUSY_H

#include <stdint.h>

struct server;
struct worker;

/* A turn that takes longer is taken for an endless loop. */
#define BUSY_TURN_MS 30000u

/* Zeroed at first. */
struct busy {
	/* The worker's. */
	uint32_t pulse; /* after its last report; another value means another turn */
	uint64_t since; /* the first report in this turn, as monotonic_ms */

	uint64_t
	    call; /* atomic: the number of the library call << 32, and its limit in ms; 0 = none */
	uint32_t calls;

	/* busy_watch's. The times are the worker's CPU time, in microseconds. */
	uint64_t seen_call, call_began, last_seen;
};

/* W's thread begins. */
void busy_start(struct worker *w);

/* W enters a library for at most LIMIT_MS of CPU time; 0 = it has left. */
void busy_expect(struct worker *w, uint32_t limit_ms);

/* Shows life for the workers of a cluster node, unless they have waited for BUSY_TURN_MS. Any thread. */
void busy_vouch_for_all(struct server *server);

/* One other thread calls this every 20 ms, while the workers run. */
void busy_watch(struct server *server);

#endif
