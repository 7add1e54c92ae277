/* server/forward/impl.h: the part that each worker has in forwarding (worker.c makes it). Only that worker uses it. */
#ifndef SERVER_FORWARD_IMPL_H
#define SERVER_FORWARD_IMPL_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "cluster/node_names.h"
#include "cluster/topology.h"
#include "server/core/worker.h"
#include "server/forward/filled.h"
#include "server/forward/flush_gate.h"
#include "server/forward/flush_news.h"
#include "server/forward/forward.h"
#include "server/forward/pop_gate.h"
#include "server/forward/shared_read.h"
#include "server/link/cluster.h"

struct flush_due;
struct forward_name;
struct marks_courier;
struct remainder;
struct route_cache;
struct sync_hold;

TAILQ_HEAD(forward_list, forward);
TAILQ_HEAD(remainder_list, remainder);

/* The command that an inner connection is executing. Whoever may give it an mg sets this first. */
struct attempt {
	const struct link *link; /* NULL if the client is on this node */
	uint64_t id;
	uint32_t win_token; /* of an earlier attempt, or 0 */
};

struct forward_worker {
	/* Routes: see route.h. */
	struct route_cache *routes;
	bool is_changing;     /* keys may have been released, or a database is paused */
	bool copies_lack;     /* ROUTES has keys whose copies could not be believed yet */
	uint64_t released_at; /* link_now at the last forward_on_release */
	struct filled filled;
	bool distrusted[TOPOLOGY_NODES_MAX]; /* by node: reader_trusts failed at the last tick */

	/* Inner connections by protocol, for retried commands whose key has become this node's. */
	struct conn *inner[PROTOCOLS];

	/* Requests to other nodes (request.h): those that will be asked again, and those that output waits for.
	 * SOME_FAILED: requests in RETRIES have lost their deadline, and end with this turn. ROUND counts the walks
	 * over RETRIES. WOKEN: deferred requests that order_resume checks again. */
	struct forward_list retries, delaying, woken;
	bool some_failed;
	uint32_t round;
	uint32_t ticks;

	/* Credit for answers (window.c): the sum of all forward.credit, and how many answers were shorter than
	 * expected. */
	size_t credit;
	uint32_t shorter;

	/* Long values on their way to other nodes (relay.c): those that wait for their links, how many there were so
	 * far, and the bytes of memory that are kept to send them again. */
	TAILQ_HEAD(, forward_relay) blocked;
	uint64_t streams;
	size_t kept;

	/* Long answers to other nodes (remainder.c): those that wait for their links, and the bytes of memory of
	 * those that wait for credit. */
	struct remainder_list remainders;
	size_t waiting, prompt; /* PROMPT counts the remainders with outq.is_prompt */

	TAILQ_HEAD(, locked) locked; /* requests of peers that await or hold a key (locked.c) */
	size_t held;                 /* memory of the writes that wait for an owner (hold.c) */

	/* Replies that wait for replicas (sync.c), and the backlog position at sync_mark. */
	TAILQ_HEAD(, sync_hold) syncing;
	uint64_t sync_since;
	bool sync_ran_write; /* since sync_mark, even if the command changed nothing */
	bool sync_ran_pop, sync_has_popped; /* likewise; and it has removed something */
	struct pop_gate pop_gate;

	/* The mg that is winning (sync_win_begin), and its request if a client has sent it here. */
	bool is_winning;
	struct forward *winner;
	bool has_won; /* an inner connection has a reply with W, which is not held yet */

	/* The last flush that worker 0 has passed on to the peers (flush_news.c). */
	struct flush_news passed_on;

	struct flush_queue flushes;

	/* The delayed flush_all that this worker carries out (flush_news.c); NULL = none. */
	struct flush_due *due;
	struct marks_courier *courier; /* worker 0: see marks.c; NULL until the first mark */

	/* Nodes by their index in the topology: their names (names.c), and since when they cannot be reached, in ms
	 * (0 = they can). */
	SLIST_HEAD(, forward_name) names;
	const struct forward_name *named[TOPOLOGY_NODES_MAX];
	char awaited[NODE_NAMES_MAX]; /* see unavailable_explain */
	uint64_t
	    down[TOPOLOGY_NODES_MAX + 1]; /* the last one: since when nobody has owned some key */

	struct shared_reads shared;
	struct attempt attempt;
};

#endif
