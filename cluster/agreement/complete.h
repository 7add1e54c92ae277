/* cluster/agreement/complete.h: which holders of a range have all of its items.
 *
 * A topology makes a node a holder at once, and the items follow in a resync. Until then the node is
 * a *learner* of that range. It takes new writes, but if it became the primary, the source rule
 * (source.h) would delete every item that it lacks on all other holders.
 *
 * So each node tracks what it learns, and reports that with its lease requests (grace.h). The voters
 * let a node go only if each of its ranges keeps a primary that has reported, in the present epoch,
 * that it is complete.
 *
 * A holder's *rank* is the number of eligible holders that precede it in a failover: 0 for the
 * primary, 1 for its successor. New holders come last, so a node need not remember single ranges. For
 * each primary it keeps the lowest rank at which it learns, and distrusts its ranges from there on.
 *
 * These functions are pure. t/agreement/search_complete.c tries them in every order of events.
 */
#ifndef CLUSTER_AGREEMENT_COMPLETE_H
#define CLUSTER_AGREEMENT_COMPLETE_H

#include "cluster/agreement/map.h"

#define RANK_SUCCESSOR 1u

/* A node's place among the holders of one range. */
struct holder_place {
	bool holds;
	bool is_regular; /* it is eligible, and no stand-in */
	unsigned primary, rank;
};

struct holder_place holder_place_of(const struct topology *t, uint32_t point, uint64_t id);

/* What one node learns, by the index of the primary. 0 = it has all ranges of that primary. */
struct learning {
	uint8_t ranks[TOPOLOGY_NODES_MAX];
};

/* Turns what the node ID learns under FROM into what it learns under TO. Walks over both rings. */
void learning_follow(
    struct learning *l, const struct topology *from, const struct topology *to, uint64_t id);

/* What a holder tells the voters. */
struct holder_report {
	struct map_set lacks; /* the primaries that it cannot succeed without a loss */
	unsigned rank; /* the lowest rank at which it learns of any other primary; 0 = none */
};

struct holder_report learning_report(const struct learning *l, const struct topology *t);

/* Whether a range that the node INDEX holds would have no complete primary without INDEX and the nodes
 * that are AWAY. REPORTS has NULL for a node without a report for T. Both have a place for each
 * node of T. Walks over the ring. */
bool complete_needs(const struct topology *t, unsigned index, const bool *away,
    const struct holder_report *const *reports);

/* Whether the node ID, which learns L under FROM, becomes a regular holder of a range that it may not
 * have copied. Walks over both rings. */
bool learning_turns_regular(
    const struct learning *l, const struct topology *from, const struct topology *to, uint64_t id);

/* What the voters of a durable cluster (durable.h) know, by the indices of the present topology. */
struct complete_view {
	struct map_set up;
	/* LACKS covers all ranks. RANK is 0 if the node learns only as a stand-in. */
	const struct holder_report *reports[TOPOLOGY_NODES_MAX];
	bool job_ran, job_runs; /* map_job_has_learners of the present map, and the next */
};

/* Whether TO keeps every write that was confirmed up to FROM. In each range,
 *
 *  - a new primary, and a holder that fails back, is up and complete;
 *  - if an eligible holder goes, one that is up and complete stays;
 *  - only a stand-in becomes an eligible learner, unless a job runs. So any other eligible holder
 *    knows from the map that it is complete, until it refuses a write.
 *
 * Walks over both rings. t/agreement/search_durable.c tries every order of events. */
bool complete_allows(
    const struct topology *from, const struct topology *to, const struct complete_view *view);

#endif
