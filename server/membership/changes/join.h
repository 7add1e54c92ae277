/* server/membership/changes/join.h: a node that waits until the cluster's list names it.
 *
 * It was started with a list that names it, and the others have one that does not. It takes theirs, so it holds nothing and has
 * them answer its clients. It takes part as soon as
 *
 * - an operator gives the cluster a list that names it, or
 * - it meets a node that was started with the same list as itself: that list holds from then on, with the next epoch.
 *   Not with --durable or --join: the new nodes would get keys without their items.
 *
 * It asks the others for their list before it has workers (consult.h). Where they could not be reached then, they refuse its
 * links later, and it asks again, in a thread of its own. All functions are for the cluster's thread, or for the owner of the
 * process while that does not run.
 */
#ifndef SERVER_MEMBERSHIP_CHANGES_JOIN_H
#define SERVER_MEMBERSHIP_CHANGES_JOIN_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "server/membership/changes/growth.h"
#include "server/membership/changes/roster.h"

struct hello;
struct membership_thread;
struct secrets;
struct topology;

struct join {
	struct topology *listed; /* the list of --peers, while this node waits; else NULL */
	uint64_t epoch;          /* of the cluster's list that it has meanwhile */

	/* Asking while there are workers. */
	pthread_t thread;
	bool asking;             /* there is THREAD */
	bool answered;           /* atomic: THREAD has set THEIRS and ends */
	struct topology *mine;   /* a copy of this node's list, for THREAD */
	struct secrets *secrets; /* which THREAD uses, and this struct holds */
	struct topology *theirs; /* the cluster's, or NULL */
	uint64_t again_at;       /* when to ask again at the earliest, as monotonic_ms */

	/* Started with --join: see joining.h. */
	bool joined;    /* this node is in the cluster's list, and stays there */
	uint64_t named; /* since when it is, as monotonic_ms; 0 = it is not */
	uint64_t
	    offer_at; /* not to offer that before, as monotonic_ms, while the cluster has its first list */
	uint64_t again;  /* when to offer it next */
	unsigned offers; /* so far */

	uint64_t seen, epoch_at; /* the epoch at the last tick, and when it was first seen */
	struct roster roster;

	/* With --join: this node's first topology, until it learns whether it is a member. */
	struct topology *unconfirmed;
	uint64_t doubted_at; /* when it last lacked the means to learn that, as monotonic_ms */
	struct growth growth;
	bool refused; /* atomic: see vet_topology */
	bool has_reported_placement;
};

/* Asks the others for their list, and begins with that where it does not name this node. There are no workers yet. Returns for
 * how many milliseconds it has waited. */
unsigned join_at_start(struct membership_thread *t);

/* A handshake with a node that has proved to know the secret is over. */
void join_on_node(struct membership_thread *t, const struct hello *theirs);

/* It ended since the two have different lists of one epoch. */
void join_on_other_list(struct membership_thread *t, const struct hello *theirs);

/* The voters have named this very process as a member. If it is removed later, it stays out. */
void join_on_member(struct membership_thread *t);

/* Takes the answer, where one has come. */
void join_tick(struct membership_thread *t);

void join_fini(struct membership_thread *t);

#endif
