/* server/keeper/page.h: the memory that a server and its keeper share.
 *
 * The keeper writes until when the server may answer, and how the cluster decides. The workers show that they run: each raises
 * its beat every 20 ms, and holds its guard as long as it lives. The kernel hands a guard to the keeper when the thread that
 * holds it has ended, however that came (pthread_mutexattr_setrobust(3)), and before it gives back the memory of the process.
 *
 * A lease belongs to the topology of one epoch. The keeper changes a place in this order: UNTIL = 0, EPOCH, UNTIL. So who
 * reads UNTIL first, and then finds its own epoch, has read the time that belongs to it,
 * because a place never returns to an earlier epoch. */
#ifndef SERVER_KEEPER_PAGE_H
#define SERVER_KEEPER_PAGE_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/assert.h"
#include "cluster/agreement/map.h"
#include "server/core/lease.h"

#define KEEPER_LEASES  4u /* a place for each of the last epochs */
#define KEEPER_THREADS 250u

/* By whose word the list of nodes changes. */
enum keeper_rule {
	KEEPER_UNKNOWN, /* too few nodes have answered to tell */
	KEEPER_NONE,    /* operators' and nodes': nobody can vote, and leases say nothing */
	KEEPER_LISTS,   /* the same until the first vote, which is to come */
	KEEPER_VOTES,
};

/* A time about one node, by answer_clock. */
struct keeper_time {
	uint64_t node, at;
};

struct keeper_page {
	/* The keeper writes these, atomically. */
	struct answer_lease leases[KEEPER_LEASES];
	uint32_t rule;     /* enum keeper_rule */
	uint32_t outlived; /* bool: see struct agreement */
	uint32_t minority; /* bool: most voters do not answer */
	uint32_t handover; /* bool: see next_map_awaits_handover */
	uint32_t halted;   /* bool: it has seen HALT_UNTIL, and has no open ballot */
	uint32_t voters, voters_heard;
	uint32_t authority;        /* bool: the voter is an authority outside of the cluster */
	uint32_t state_dir_failed; /* bool */
	uint64_t ticks;            /* shows that the keeper runs */
	uint64_t voter_nodes[MAP_VOTERS_MAX]; /* node ids; VOTERS of them are valid */
	uint64_t lease_us;                    /* how long the present one lasts yet */

	/* For server/membership/changes/promotion.h. VOTER is 0 while it abstains. */
	uint64_t map_epoch, voter, incarnation, authority_id;

	/* Nodes that have lost their keys because they were gone, as far as this one has seen: how many since it was started, and of the last
	 * one its id, whether its process had ended, the time from its last sign to the decision, and when that was, as time(2). */
	uint64_t failovers, failover_node, failover_us, failover_at;
	uint32_t failover_ended;
	uint64_t failovers_delayed;

	/* For each node of the map that was followed last: when a voter last granted it a lease, by answer_clock. */
	struct keeper_time leased[TOPOLOGY_NODES_MAX];

	/* For each node that the keeper knows: see stall_last_running. */
	struct keeper_time running[TOPOLOGY_NODES_MAX];

	/* The cluster thread writes these, atomically, and the epoch last. See covered_until in
	 * cluster/agreement/agreement.h. */
	uint64_t covered_epoch, covered_until[TOPOLOGY_NODES_MAX];
	uint32_t learner_rank;
	uint64_t identity; /* see struct agreement */

	/* The workers write these. */
	_Alignas(64) uint32_t threads;  /* atomic: that there are */
	uint32_t guarded;               /* atomic: that hold their guard */
	uint64_t read_until;            /* atomic: see server/link/read_limit.h */
	uint64_t halt_until;            /* atomic: see server/membership/changes/halt.h */
	uint64_t beats[KEEPER_THREADS]; /* atomic */
	pthread_mutex_t guards[KEEPER_THREADS];
};

/* The place of the lease for EPOCH. */
static inline const struct answer_lease *
keeper_lease(const struct keeper_page *p, uint64_t epoch)
{
	return &p->leases[epoch % KEEPER_LEASES];
}

/* The time of NODE; 0 = there is none. */
static inline uint64_t
keeper_time_of(const struct keeper_time times[TOPOLOGY_NODES_MAX], uint64_t node)
{
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++)
		if (load_relaxed(&times[i].node) == node)
			return load_relaxed(&times[i].at);
	return 0;
}

#endif
