/* cluster/agreement/agreement.h: one node's part in the agreement (README.md): it asks for its lease, votes, notices which nodes are
 * gone, and has the next map decided. voter.h, proposer.h, founding.h and lease.h have the rules; this is who calls them, and
 * when.
 *
 *	messages of other nodes --agreement_take--> |           | --send-->    other nodes
 *	time                    --agreement_tick--> | agreement | --save-->    the voter's file
 *	the server's wishes     --agreement_wish--> |           | --release--> the server gives up keys
 *	                                            |           | --follow-->  the server goes by the next map
 *
 * The caller brings clock, sockets and disk, and calls everything in one thread. Times are nanoseconds of a clock that also
 * runs while the machine sleeps (CLOCK_BOOTTIME).
 */
#ifndef CLUSTER_AGREEMENT_AGREEMENT_H
#define CLUSTER_AGREEMENT_AGREEMENT_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/agreement/authority.h"
#include "cluster/agreement/durable.h"
#include "cluster/agreement/founding.h"
#include "cluster/agreement/grace.h"
#include "cluster/agreement/lease.h"
#include "cluster/agreement/proposer.h"

/* What the caller does. None of these calls back into the agreement. */
struct agreement_caller {
	/* Sends M to a node, or loses it. */
	void (*send)(void *context, uint64_t node, const struct vote_message *m);

	/* Writes the file of the voter. True when it is on the disk. After a failure the agreement
	 * makes no promise and casts no vote, but it does follow a decided map. */
	bool (*save)(void *context, const struct vote *vote);

	/* The server is to answer no more for the keys that NEXT takes from this node. When no thread does,
	 * agreement_released follows. It is asked again, so that a server need not heed it before it goes by the map that NEXT
	 * follows. */
	void (*release)(void *context, const struct map *next);

	/* The server is to go by MAP, which is valid during the call. Its lease is there, if it needs one. */
	void (*follow)(void *context, const struct map *map);

	/* A later map has replaced MAP before the server could go by it. The server must still know
	 * which keys it held in that epoch. */
	void (*skip)(void *context, const struct map *map);

	/* Asks the authority outside of the cluster, if the node has been given one. agreement_answered follows, and before it there is no other
	 * request. */
	void (*ask)(void *context, const struct registry_request *request);

	/* The server would keep its replicas of the node INDEX of the map of EPOCH in a failover, if
	 * that node's last lease began before the returned time. 0 = it would not, or does not know.
	 * For its own index: an enum regular_ranges (grace.h). */
	uint64_t (*covered_until)(void *context, uint64_t epoch, unsigned index);

	/* Returns the RANK of the server's holder_report (complete.h). Called after covered_until. */
	unsigned (*learner_rank)(void *context);
};

struct agreement_options {
	uint64_t node;        /* the id of this node */
	uint64_t incarnation; /* of the process that answers for keys: never 0, new at each start */
	uint64_t lease;       /* how long a node may answer without a majority */
	uint64_t random;      /* any number that other nodes do not have */
	/* The node has loaded a memory file, so the others may be about to load theirs. Once it has
	 * quorum it waits so long for nodes that it has not heard yet. 0 = it has loaded none. */
	uint64_t recover_wait;
	/* How long to wait for a node that has stopped with its items; 0 = nodes save none. */
	uint64_t save_wait;
	uint64_t grace; /* how long a failover waits if it would drop items (grace.h) */
	bool logs;      /* nodes keep their items in a crash too, so SAVE_WAIT applies to one */
	bool witness;   /* the node votes, and holds no items */
	bool authority; /* the node has been given an authority outside of the cluster */
	enum durable_option durable;
	const struct agreement_caller *caller;
	void *context;
};

/* What a node knows of another one, or of itself. */
struct agreement_peer {
	uint64_t node;
	uint64_t voter;       /* as it last said; 0 = not yet */
	uint64_t incarnation; /* the same */
	/* The incarnation in which it has all items and asks for its keys; 0 = it does not. */
	uint64_t ready;
	uint64_t unfit_until;    /* see durable_report_unfit */
	uint64_t bad_disk_until; /* the same, if the node has reported itself */
	uint64_t leaving;        /* the incarnation that is about to end; 0 = none is */
	uint64_t left;           /* the last such incarnation that had the node's keys */
	uint64_t whole;          /* the epoch of the last map of which it has had all */
	uint64_t confirmed;      /* the last epoch for which it said that it has the same map */
	uint64_t heard;          /* when something last came from it */
	uint64_t leased;    /* when a voter last granted it a lease, as far as this node knows */
	uint64_t ended;     /* when it last said that its server has ended; 0 = never */
	uint64_t expected;  /* it is not taken for silent before */
	bool resumed;       /* during a recovery, it has been heard as a process that has keys */
	uint64_t started;   /* when its present process was first heard */
	uint64_t advanced;  /* see agreement_peer_advances */
	uint64_t steady;    /* since when it has been heard without a break */
	uint64_t lost;      /* when it last lost its keys */
	uint64_t back;      /* when it last got them */
	uint64_t abstained; /* when it last said that it cannot write its file; 0 = never */
	uint64_t stalled;   /* when it last said that its server is paused */
	uint64_t worked;    /* by that report, none of its workers has run since */
	uint64_t unseated;  /* when it lost its seat as a voter although this node heard it */
	uint64_t
	    agrees; /* when it last said that it knows no newer map, and that none is to come from it */
	unsigned flaps;     /* so many times it has lost them soon, one time after the other */
	bool witness;       /* by its word */
	uint64_t authority; /* the one that it reaches (authority.h), as it last said */
	enum durable_option durable;   /* of its present process, if that has announced it */
	uint64_t spared, spared_until; /* the stopping process that durable_spares has seen */
	struct grace_peer grace;
};

/* The last time that a node has lost its keys without its consent. */
struct agreement_failover {
	uint64_t count; /* of these, since this process has started */
	uint64_t node;
	bool ended; /* its process had: its keeper has said so; else it was silent */
	/* The time from its last sign to the decision, as far as this node has heard of it. */
	uint64_t after;
};

/* See outage.h. */
struct agreement_outage {
	uint64_t started; /* when this process began */
	uint64_t voted;   /* the last epoch in which it accepted a unanimous ballot; 0 = none */
	uint64_t stored;  /* the last epoch whose map the authority was seen with */
	bool informed;    /* it cannot have missed a unanimous decision */
	const struct map *skip; /* the newest map with a higher epoch, to be stored; or NULL */
};

enum agreement_phase { AGREEMENT_RESTS, AGREEMENT_PREPARES, AGREEMENT_PLANS, AGREEMENT_ASKS };

struct agreement {
	struct agreement_options options;
	bool possible; /* the cluster can decide by itself: see agreement_list */
	bool told;     /* the server has said whether that is so */
	bool abstains; /* see agreement_set_abstains */
	bool halts;    /* set by the caller: all nodes are about to stop, so it opens no ballot */
	bool resigns;  /* set by the caller: this node is stopping, and may lose its file */
	bool fenced;   /* the server has gone on as another incarnation: see agreement_gone */

	/* Set by the caller: the cluster's identity as the server knows it (cluster/identity.h), or 0. */
	uint64_t identity;

	struct voter voter;
	struct authority authority;
	struct agreement_outage outage;
	unsigned looks;    /* at the authority, counted */
	unsigned meetings; /* calls of ballots_meet that sent maps */
	uint64_t
	    decides; /* the authority by which the next map is to be decided, or AUTHORITY_NONE: by nodes; UNKNOWN: as it is */
	/* By the newest map, and by the one that the server has had before; map NULL = none. */
	struct lease lease, before;
	uint64_t leased_until; /* the end of its latest lease; 0 = it needs none (lease_news.h) */
	uint64_t ready; /* the server has all items of its keys since this epoch; 0 = it has not */
	uint64_t asked; /* when leases were last asked for */
	uint64_t followed; /* the epoch of the map that the server was last told of */
	uint64_t since;    /* when the newest map came */
	uint64_t ticked;   /* the last tick */
	uint64_t alone;    /* for so long this node has heard too few others */
	uint64_t quorate;  /* when it first heard enough of them; 0 = not yet */
	uint64_t regained; /* when it last did so after a time without quorum */
	bool
	    outlived; /* most voters ended while this node had its last lease: no map has followed */
	uint64_t random;

	struct agreement_peer peers[TOPOLOGY_NODES_MAX]; /* in any order; node 0 = nobody */

	struct agreement_failover failover;
	struct grace_heirs heirs;
	uint64_t graces;                      /* how many grace periods this node has begun */
	uint64_t refused_at, retry_at;        /* see durable_rest */
	uint64_t blocked_since, blocked_last; /* when durable.h first and last refused a failover */
	uint64_t unfit_until;                 /* the latest of any peer */

	/* The ballot of this node's voter, and where there are too few voters, the founding for it. */
	enum agreement_phase phase;
	struct proposer proposer;
	bool promised;           /* enough voters have */
	struct map_set releases; /* PLANS: nodes of the map that are to release keys */
	struct founding founding;
	bool founds;          /* the ballot is one of a founding */
	bool unanimous;       /* all nodes decide in place of the authority (outage.h) */
	bool serves;          /* most nodes go by the list of the command line, as this one does */
	uint64_t met;         /* when a node was last heard of first, in a founding */
	uint64_t above;       /* the highest ballot of others */
	uint64_t begun, sent; /* when the phase began, and its messages were last sent */
	uint64_t due;         /* when to open a ballot; 0 = there is no reason for one */
	uint64_t pause;       /* none before */
	unsigned futile;      /* ballots in a row that found nothing to propose */
	/* Keys were released for a map that is given up: the next one leaves all as it is. */
	bool renews;
	unsigned plans;      /* that were given up one after the other */
	uint64_t plan_pause; /* no map that needs a release before */

	const struct map *wish;    /* an operator's, or the server's; NULL = none */
	const struct map *release; /* the server has been asked to release keys for this one */
	uint64_t released;         /* the digest of the one for which it has; 0 = none */
	uint64_t released_at;
	uint64_t
	    first_ready; /* when a node of a job was first ready for its keys, since a map came; 0 = none is */
	uint64_t stuck; /* the epoch of the map whose job cannot go on; 0 = none */

	struct agreement_map *maps; /* all that are named above */
};

/* Begins with the file of this node's voter, or with a new id for it and nothing else. The maps of VOTE are the agreement's
 * from then on, also where this fails: false where memory is out. LIST is the one of the command line. */
bool agreement_init(struct agreement *a, const struct agreement_options *options,
    const struct vote *vote, const struct topology *list, uint64_t now);
void agreement_fini(struct agreement *a);

/* Whether it can be decided who owns the keys of T's nodes: there are copies, and enough nodes for a majority without one of them. With an
 * AUTHORITY two are enough. */
bool agreement_suits(const struct topology *t, bool authority);

/* The server goes by the list T. POSSIBLE: T suits, and no node of it is known that cannot vote. Where that ends, the voters make a last
 * map, which names none of them: from then on operators alone change the list. */
void agreement_list(struct agreement *a, const struct topology *t, bool possible, uint64_t now);

/* Takes what the node FROM has sent. The map of M is the agreement's from then on. */
void agreement_take(struct agreement *a, uint64_t from, const struct vote_message *m, uint64_t now);

/* Takes the answer to the last request to the authority; NULL = none has come in time, or none that can be used. */
void agreement_answered(struct agreement *a, const struct registry_answer *answer, uint64_t now);

/* Does what is due; to be called every 10 ms. */
void agreement_tick(struct agreement *a, uint64_t now);

/* Asks for the list T, which is one epoch above the present one, as the next map. It may come otherwise. */
void agreement_wish(struct agreement *a, const struct topology *t, uint64_t now);

/* Asks for a job (job.h) that ends with the list GOAL, which has one epoch above the present one; or for the end of the job ID. With RETURNS
 * the job also gives nodes the keys back that an operator has taken from them. Another map may come first: then nothing has come of it. */
void agreement_begin_job(
    struct agreement *a, const struct topology *goal, bool returns, uint64_t now);
void agreement_cancel_job(struct agreement *a, uint64_t id, uint64_t now);

/* This node has had all items of its keys since it goes by the map of EPOCH, and asks for them where others own them. */
void agreement_ready(struct agreement *a, uint64_t epoch);

/* This node has all that the map of EPOCH gives it, as owner or as copy: a job may go on. */
void agreement_whole(struct agreement *a, uint64_t epoch, uint64_t now);

/* The process that answers for keys is about to end: others are to own these. To be called again until that is so. */
void agreement_leave(struct agreement *a, uint64_t now);

/* A node is still loading its log, so RECOVER_WAIT and SAVE_WAIT begin again. */
void agreement_wait_again(struct agreement *a, uint64_t now);

/* NODE has advanced with the load of its items, or with a resync, so the wait for it begins again. */
void agreement_peer_advances(struct agreement *a, uint64_t node, uint64_t now);

/* The server has released what it was asked to, for the map with this digest. */
void agreement_released(struct agreement *a, uint64_t digest, uint64_t now);

/* No thread of the server is left that could answer, or none can any more: others may have its keys at once. It goes on as
 * INCARNATION, which owns nothing; 0 = it has ended. */
void agreement_gone(struct agreement *a, uint64_t incarnation, uint64_t now);

/* Returns before when the server may answer by the map of EPOCH; 0 = not at all. It is UINT64_MAX where the node has no keys by
 * that map. */
uint64_t agreement_until(const struct agreement *a, uint64_t epoch);

/* Whether others own the keys of this node by MAP because it was silent or is new, and not by an operator's word. It gets them
 * back after agreement_ready. */
bool agreement_has_lost(const struct agreement *a, const struct map *map);

/* Whether it is known that no voter has decided the list by which this node goes. */
bool agreement_goes_by_list(const struct agreement *a);

/* Whether something has come from a node for as long as a lease lasts. */
bool agreement_hears(struct agreement *a, uint64_t node, uint64_t now);

/* Sets whether this node's voter is unable to write its file. The other voters then replace it
 * if they can. It still grants leases, which are never written. */
void agreement_set_abstains(struct agreement *a, bool abstains, uint64_t now);

/* Whether NODE, which may be this one, is unable to write its file. */
bool agreement_abstains(struct agreement *a, uint64_t node, uint64_t now);

/* Whether the node of VOTER has restarted without its file, and so is no longer that voter. */
bool agreement_voter_is_lost(struct agreement *a, const struct map_voter *voter);

/* Whether a majority of the voters has not answered for a lease: others may go by other maps. */
bool agreement_is_minority(const struct agreement *a);

#endif
