/* server/membership/epochs/votes.h: the cluster's thread and the keeper of this node (server/keeper/keeper.h).
 *
 * Where keepers vote, each change of the list of nodes is a wish: the keeper has it decided, and tells when the server is to go
 * by it. Nothing else changes the list then. Else the list changes as operators and nodes say, and these functions do nothing.
 *
 * Where nothing else is said, functions are for the cluster's thread. */
#ifndef SERVER_MEMBERSHIP_EPOCHS_VOTES_H
#define SERVER_MEMBERSHIP_EPOCHS_VOTES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "cluster/agreement/map.h"
#include "server/keeper/keeper.h"

struct cluster;
struct map_set;
struct membership_thread;
struct session;
struct settings;
struct topology;

/* What `stats cluster` tells: see server/keeper/page.h. */
struct votes_figures {
	uint64_t voters, voters_heard, authority, lease_us;
	uint64_t failovers, failovers_delayed, failover_node, failover_us, failover_ended,
	    failover_at;
	bool keeper_down;      /* it has exited or is hung: the node serves none of its own keys */
	bool state_dir_failed; /* --state-dir is full, read-only or hung */
};

struct votes {
	struct event *hear;
	uint64_t told; /* the epoch of the list that the keeper was last told */
	bool possible; /* and whether it could be followed by a vote */
	uint64_t next; /* when to look again, as monotonic_ms */
	struct topology
	    *released;   /* the next list, for which this node has released keys; NULL = none */
	uint64_t digest; /* of its map */
	uint64_t released_at; /* as monotonic_us */
	bool reported;        /* the keeper has been told: voters may count on it */
	uint64_t asked;       /* when the keeper last asked for it, as monotonic_ms */
	uint64_t operators;   /* the epoch of the last topology that an operator gave this node */
	bool followed;        /* the keeper has told which list holds */
	bool explained;       /* the log has told why no vote is possible */

	struct keeper_message *postponed; /* a KEEPER_FOLLOW that waits for earlier topologies */
	uint64_t postponed_at;            /* as monotonic_ms */
};

/* The length of a lease with these settings, in nanoseconds. */
uint64_t votes_lease(const struct settings *s);

/* Checks --authority and the files for it. False with a sentence in ERROR. */
bool votes_check(const struct settings *settings, char *error);

/* Starts the keeper of CL, which has its first topology; the caller is the only thread. Nothing where SETTINGS want no
 * failover. False with a sentence in ERROR; errno is EINVAL then where SETTINGS are wrong.
 * HAS_LOG: --data-dir holds a log. */
bool votes_start(
    struct cluster *cl, const struct settings *settings, bool has_log, bool to_syslog, char *error);
void votes_stop(struct cluster *cl);

/* Whether keepers decide about the list, and whether they may: this node has not heard yet. Any thread. */
bool votes_rule(const struct cluster *cl);
bool votes_may_rule(const struct cluster *cl);

/* Whether the nodes can vote, but the topology that the keeper knows has no voters yet. */
bool votes_await_bootstrap(const struct cluster *cl);

/* Returns the figures of CL's keeper; all are 0 where there is none. Any thread. */
struct votes_figures votes_figures(const struct cluster *cl);

/* Finds the nodes of T that vote. Any thread. */
struct map_set votes_voters(const struct cluster *cl, const struct topology *t);

bool votes_init(struct membership_thread *t);
void votes_fini(struct membership_thread *t);

/* Tells the keeper what has changed, every 20 ms. */
void votes_tick(struct membership_thread *t);

/* Publishes a decided topology that has waited for the ones before it, if the wait is over. */
void votes_follow_postponed(struct membership_thread *t);

/* Asks for TOP as the next list. */
void votes_wish(struct membership_thread *t, const struct topology *top);

/* Asks for a job, by the body of a frame JOB (cluster/tbl/frames.h). */
void votes_ask_for_job(struct membership_thread *t, struct slice body);

/* Passes REQUEST to forced_map_decide. */
void votes_force(struct membership_thread *t, struct slice request);

/* This node has all items of its keys. */
void votes_ready(struct membership_thread *t);

/* A log is still being loaded or refilled: the keeper begins its wait for logs again. */
void votes_wait_again(struct membership_thread *t);

/* This node is about to end. To be said again until others own its keys, and with RESIGNS its vote. */
void votes_leave(struct membership_thread *t, bool resigns);

/* Tells the keeper that a node is unfit (unfit.h), or that it advances (advance.h). */
void votes_report(struct membership_thread *t, enum keeper_message_type what, uint64_t node_id);

/* Gives the keeper the connection of S, whose other end is a keeper. False where it does not take it. */
bool votes_take_session(struct membership_thread *t, const struct session *s);

/* Has the keeper close its OUTGOING or incoming link with NODE. False if it has not heard that. */
bool votes_close_link(struct membership_thread *t, uint64_t node, bool outgoing);

#endif
