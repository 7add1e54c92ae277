/* server/core/counters.h: the counters of server/core/tbl/counters.h.
 *
 * Each worker has its own, which it alone writes, by counter_add. `stats` on any worker adds them up. All counters are
 * atomic.
 */
#ifndef SERVER_CORE_COUNTERS_H
#define SERVER_CORE_COUNTERS_H

#include <stdint.h>

#include "base/atomics.h"

struct counters {
#define COUNTER(name, unit, text) uint64_t name;
#include "server/core/tbl/counters.h"
#undef COUNTER

	uint64_t unchanged; /* writes in cmd_set that counters_unsaved leaves out */
	uint64_t created;   /* Redis counters, which count as misses */

	/* For client_share.h. */
	uint64_t
	    surplus; /* in the latency histograms, but no request: a step, a PING, a second count */
	uint64_t planned_here, planned_away; /* clients' commands that ran as transactions */
};

/* Adds N to the counter NAME of WORKER. The thread of WORKER. */
#define counter_add(worker, name, n) bump_relaxed(&(worker)->counters.name, (uint64_t)(n))

struct accept_stats;
struct client_share;
struct counter_baseline;
struct server;

/* Returns what the counters stood at when `stats reset` last came: 0 each. The caller ends it by free(). NULL where
 * memory is out. */
struct counter_baseline *counter_baseline_new(void);

/* Sets *SUM to what all workers have counted since the last `stats reset`. Any thread. */
void counters_sum(const struct server *server, struct counters *sum);

/* The changes that clients have made since the journal's last snapshot, or since the start. Any
 * thread. counters_second, which one thread calls after latency_second, notices a new snapshot. */
uint64_t counters_unsaved(const struct server *server);

/* The same since the start, with the flushes. Any thread, while the workers run. */
uint64_t counters_changes(const struct server *server);
void counters_second(struct server *server);

/* Any thread. counters_second keeps it current. */
const struct client_share *counters_client_share(const struct server *server);

/* Sets *STATS to those of the acceptor, counted from the last `stats reset`; zeros where the server has none. Any
 * thread. */
void counters_accept(const struct server *server, struct accept_stats *stats);

/* `stats reset`: makes both functions above count from 0 again. Any thread. */
void counters_reset(struct server *server);

/* The writes that were refused for lack of memory, a working disk or replicas. */
static inline uint64_t
counters_refused_writes(const struct counters *n)
{
	return n->store_no_memory + n->gate_refusals;
}

/* Those, and the other requests that have failed through no fault of the client. */
static inline uint64_t
counters_failed_requests(const struct counters *n)
{
	return counters_refused_writes(n) + n->outage_errors + n->sync_failures;
}

/* Returns the requests for items among N: those of clients, and those that peers forwarded. */
static inline uint64_t
counters_requests(const struct counters *n)
{
	return n->get_hits + n->get_misses + n->cmd_set + n->cmd_touch + n->cmd_meta +
	    n->delete_hits + n->delete_misses + n->incr_hits + n->incr_misses + n->decr_hits +
	    n->decr_misses + n->forwarded_out;
}

#endif
