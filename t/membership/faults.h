/* t/membership/faults.h: what happens to simulated nodes (whole.h) in a round of test_whole: random
 * faults of several families (faults.c), or a directed scenario (scenarios.c). Both are made of the
 * actions of actions.c, which also tell the judge what has failed. */
#ifndef T_MEMBERSHIP_FAULTS_H
#define T_MEMBERSHIP_FAULTS_H

#include "t/membership/judge.h"

struct round {
	struct whole all;
	struct judge judge;
	const struct family *overlap; /* happens during the next fault; NULL = nothing */
	uint64_t *counts;             /* of faults, by family */
	unsigned faults;              /* since the cluster last settled */
};

struct family {
	const char *name;
	void (*happen)(struct round *r); /* ends with all of its faults healed */
	unsigned weight;
	bool overlaps;    /* it can happen during another fault */
	bool needs_votes; /* it cannot happen with --replicas=0 */
	bool needs_durable;
	bool needs_list; /* whole_options.large_list */
};

struct scenario {
	const char *name;
	void (*play)(struct round *r);
	struct whole_options options;
};

#define FAMILIES_MAX 32u

/* Both end with a row without a name. */
extern const struct family families[];
extern const struct scenario scenarios[];

/* ---------------------------------------------------------------- faults.c */

/* Lets a fault of F happen, and counts it. */
void fault_happen(struct round *r, const struct family *f);

/* ---------------------------------------------------------------- faults_list.c */

void list_holder_fails(struct round *r);
void limits_change(struct round *r);
void ceiling_is_low(struct round *r);
void all_crash_with_list(struct round *r);

/* ---------------------------------------------------------------- actions.c */

/* NODES is a set of nodes, a bit each. Nodes that are in no state for an action are left out. */

enum { KEEP_FILES = 0, LOSE_VOTE_FILE = 1, LOSE_MEMORY_FILE = 2 };

void act_kill(struct round *r, unsigned nodes, bool machine);

/* Sends SIGTERM to all at once, and waits until they have exited. */
void act_stop(struct round *r, unsigned nodes);

void act_start(struct round *r, unsigned nodes, unsigned lost_files);

/* Waits until the nodes are ready, as a rolling restart does, for MILLISECONDS at most. */
void act_await_ready(struct round *r, unsigned nodes, unsigned milliseconds);

/* Pauses a node until whole_resume. */
void act_pause(struct round *r, unsigned node, bool machine, enum whole_part part);

/* Drops the packets from NODES to OTHERS, and with BOTH_WAYS those back. act_heal ends that. */
void act_partition(struct round *r, unsigned nodes, unsigned others, bool both_ways);
void act_heal(struct round *r, unsigned nodes, unsigned others, bool both_ways);

/* Sets so many other keys through NODE that backlogs overflow, or that small memory is full. */
void act_overflow_backlog(struct round *r, unsigned node);
void act_fill_memory(struct round *r, unsigned node);

static inline unsigned
all_nodes(const struct round *r)
{
	return (1u << r->all.options.count) - 1;
}

/* Waits until the exceptions for a lost link and for a failover have passed. */
static inline void
await_failover(struct round *r)
{
	judge_run(&r->judge, 2500);
}

/* ---------------------------------------------------------------- scenario_clients.c */

void wait_comes_after_failover(struct round *r);
void monitor_stays_connected(struct round *r);
void client_stays_connected(struct round *r);
void drained_node_stalls(struct round *r);
void promoted_node_frees_receipt(struct round *r);
void retry_is_logged(struct round *r);

/* ---------------------------------------------------------------- scenario_epochs.c */

void keeper_skips_epoch(struct round *r);
void keeper_misses_epoch(struct round *r);
void missed_epoch_costs_last_copies(struct round *r);
void dropped_items_return(struct round *r);
void writes_precede_refill(struct round *r);
void primary_dies_in_drain(struct round *r);
void write_precedes_release(struct round *r);
void reads_meet_handover(struct round *r);

#endif
