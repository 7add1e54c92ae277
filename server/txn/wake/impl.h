/* server/txn/wake/impl.h: what the files of server/txn/wake share. */
#ifndef SERVER_TXN_WAKE_IMPL_H
#define SERVER_TXN_WAKE_IMPL_H

#include <sys/queue.h>

#include "server/core/worker.h"
#include "server/link/link.h"
#include "server/txn/wake/wake.h"

/* The flags of FRAME_WAKE. Its id is a ticket's number, and two messages have a body:
 *
 *	WAKE_JOIN  [milliseconds waited 8][enum wake_use 1][length 1][name][condition]
 *	WAKE_CALL  one byte if the ticket is_plain, which release 0.3.0 ignores
 */
enum wake_message { WAKE_JOIN, WAKE_REST, WAKE_RETEST, WAKE_LEAVE, WAKE_CALL };
#define WAKE_JOIN_HEAD 10u

enum ticket_state {
	TICKET_RESTS,
	TICKET_DUE, /* in its worker's list, which will test the condition */
	TICKET_CALLED,
	TICKET_SERVED,  /* its key has been emptied since the call, so it is about to leave */
	TICKET_OVERDUE, /* it was called long ago, and holds up nobody any more */
};

/* A place in a queue of this node. One worker owns it. */
struct ticket {
	struct alarm grace; /* the first member */
	struct worker *worker;
	void (*call)(struct ticket *ticket);
	struct wake_queue *queue; /* NULL: it is in none */
	enum wake_use use;
	bool of_sidecar;
	bool is_plain;                  /* see sleeper_has_plain_calls */
	uint64_t called_at, overdue_at; /* as worker_clock_ms */

	/* Under wake_node.lock. */
	TAILQ_ENTRY(ticket) in_queue, in_due;
	enum ticket_state state;
	int64_t since;   /* as worker_clock_ms */
	uint64_t tested; /* the queue's changes at the last test */
};

struct wake_worker {
	/* Other threads write these. */
	TAILQ_HEAD(, ticket) due;               /* under wake_node.lock */
	bool has_due, is_roused, has_slow_call; /* atomic */

	/* sleeper.c. The trees are those of tsearch(3). */
	TAILQ_HEAD(, sleeper) sleepers;
	void *places; /* those at other nodes, by number */
	uint64_t numbers;
	bool has_new_routes;

	/* peers.c. */
	LIST_HEAD(, peer_ticket) peer_list;
	void *peer_tree;
};

struct wake_node {
	wake_test *test;
	struct lock
	    table_lock; /* QUEUES, and who is in them; it is held while stripes are locked */
	void *queues;
	void *census_keys; /* under TABLE_LOCK, like CENSUS */
	struct wake_census census;
	struct lock lock; /* the order and the states of tickets; it is taken under a stripe */
	struct wake_worker workers[];
};

static inline struct wake_worker *
wake_worker_of(const struct worker *w)
{
	return &w->server->wake->workers[w->id];
}

/* ---------------------------------------------------------------- queue.c */

/* Queues T, whose WORKER and CALL are set, behind all that have waited as long. False if memory is
 * out. CALL comes only from tickets_serve. */
bool ticket_join(struct ticket *t, const struct wake_target *target, uint64_t waited_ms);
void ticket_leave(struct ticket *t);
void ticket_rest(struct ticket *t, bool retest);
void tickets_serve(struct worker *w);

/* Sets the atomic FLAG of W, and has W call wake_serve. Any thread. */
void wake_signal(struct worker *w, bool *flag);

/* ---------------------------------------------------------------- deadlock.c */

/* A called ticket of W is slow to leave. Has every worker call deadlock_break. */
void deadlock_suspect(struct worker *w);
void deadlock_break(struct worker *w);

/* ---------------------------------------------------------------- census.c */

/* Count a wait for TARGET. The result is NULL if memory is out, which census_remove accepts. */
struct census_key *census_add(struct worker *w, const struct wake_target *target);
void census_remove(struct worker *w, const struct wake_target *target, struct census_key *k);

/* ---------------------------------------------------------------- sleeper.c and peers.c */

/* A peer calls W's ticket with NUMBER, which may have left. */
void sleepers_on_call(struct worker *w, uint64_t number, bool is_plain);

/* Sends a MESSAGE without a body. If L is full, it is broken, and its sleepers join again. */
void wake_send(struct link *l, enum wake_message message, uint64_t number);

#endif
