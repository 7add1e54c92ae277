/* server/membership/repair/settle.h: a node that has just started owns nothing before it has the items that others have.
 *
 * The list of nodes gives it keys, and it may have none of their items, or old ones:
 *
 *	LEARNS      others ask this node in vain (FRAME_NOT_MINE), and ask again; it takes no clients yet
 *	  |  |
 *	  |  '--> MARKED    after SETTLE_MS: a list by which this node is not eligible, so the next holders own its keys
 *	  v         |
 *	SETTLED  <--'       it has compared what it holds with all others that live; the mark goes, and stays away for STAND_MS
 *
 * Where no other node lives, has items or has a copy of this node's keys, it is settled at once. The mark is that of
 * `ringctl failover`, which nodes of 0.1.0 know. A node that an operator has marked leaves that mark alone. So does one that has
 * marked itself, once an operator has given it the same list again (ringctl failover). A node that restarts while it is
 * MARKED returns to that state (own_mark.h).
 *
 * Without voters, a node with several replicas resyncs with the fit ones first. It stays in LEARNS for as long as its mark would
 * promote an unfit replica in place of a fit one. Replicas serve the reads meanwhile, and writes wait or fail.
 *
 * All functions but the last are for the cluster's thread.
 */
#ifndef SERVER_MEMBERSHIP_REPAIR_SETTLE_H
#define SERVER_MEMBERSHIP_REPAIR_SETTLE_H

#include <stdbool.h>
#include <stdint.h>

struct membership_thread;
struct server;
struct topology;

struct settle {
	enum settle_state { SETTLE_LEARNS, SETTLE_MARKED, SETTLE_DONE } state;
	uint64_t begun;    /* when the thread first looked, as monotonic_ms; 0 = not yet */
	uint64_t marked;   /* the epoch of the list with this node's own mark */
	uint64_t unmarked; /* when it last took the mark away, as monotonic_ms; 0 = not yet */
	bool joins;        /* see settle_join */
	bool resumes;      /* the mark is that of an earlier process (own_mark.h) */
	bool keeps;        /* atomic: it has put off its mark because of an unfit successor */
	bool lost;         /* see settle_on_vote */
	uint64_t owners;   /* while that is so: which nodes own keys */
	void (*whole)(struct server *server,
	    bool whole); /* atomic: see membership_tell; NULL = nobody asks */
	uint64_t told;   /* when it was last called, as monotonic_ms */
	bool was_whole;  /* it was called with true */
	int fd;          /* an eventfd: readable once clients can be taken */
};

/* Before the thread starts. */
void settle_begin(struct membership_thread *t);

/* Whether this node must serve none of its keys, although it may accept clients. Any thread. */
bool settle_withholds(const struct membership_thread *t);

/* Goes on, every 20 ms. */
void settle_tick(struct membership_thread *t);

/* Calls settle.whole where that is due. Every 20 ms. */
void settle_tell(struct membership_thread *t);

/* The server goes by a list that was voted on. LOST: this node owns none of its keys by that, and gets them back when it has
 * their items. */
void settle_on_vote(struct membership_thread *t, bool lost);

/* Whether this node has lost its keys, and waits for more than the end of --failback-delay. */
bool settle_is_behind(const struct membership_thread *t);

/* This node has added itself, ineligible, to a cluster without voters. It takes the mark away when
 * it has all items of its ranges. */
void settle_join(struct membership_thread *t);

/* An operator gives the list TOP, which is published next if it is newer. */
void settle_heed(struct membership_thread *t, const struct topology *top);

/* Waits until clients can be taken, MILLISECONDS at most. For the owner of the process. */
void settle_wait(const struct membership_thread *t, unsigned milliseconds);

/* Whether this node has compared what it holds with all others, by the present list. One that owns nothing may be away. */
bool settle_has_caught_up(const struct membership_thread *t);

#endif
