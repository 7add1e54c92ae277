/* cluster/agreement/durable.h: the voters of a durable cluster (--durable).
 *
 * A write is confirmed only when all eligible holders of its key have synced it, except for those that
 * report themselves as incomplete throughout the epoch. So an eligible holder that reports itself as
 * complete has every confirmed write, however far it lags. The voters keep that true: they propose
 * only maps that complete_allows (complete.h), and no timer overrides that.
 *
 * The disk of a silent node may be lost, so only nodes that are up count. A restarted node is up once
 * a map names its new process, and it asks for that only if its directory is complete.
 *
 * A silent node that cannot fail over is marked as awaited (topology.h), which frees the ranges that
 * do not need it. When no range needs it any more, it fails over, resyncs and fails back. A replica
 * that has refused a write of that node gets the same mark, so that it inherits nothing.
 */
#ifndef CLUSTER_AGREEMENT_DURABLE_H
#define CLUSTER_AGREEMENT_DURABLE_H

#include "cluster/agreement/vote.h"

struct agreement;

/* What a node's command line says. */
enum durable_option { DURABLE_UNSET, DURABLE_ON, DURABLE_OFF };

/* Whether the newest map is durable. */
bool durable_rules(const struct agreement *a);

/* The history of a map that no voter of the newest one decides. A durable cluster keeps its own,
 * which is its identity. */
uint64_t durable_history(const struct agreement *a);

/* Sends this node's option to all nodes if the map differs from it. With each lease request. */
void durable_announce(struct agreement *a);

/* Whether the next map is to be durable. */
bool durable_is_wanted(struct agreement *a, uint64_t now);

/* Whether NEXT, or the present topology with NODES, may follow the newest map. Always true in a
 * cache. JOB_RUNS: map_job_has_learners of the next map. */
bool durable_allows(struct agreement *a, const struct topology *next, bool job_runs, uint64_t now);
bool durable_allows_nodes(struct agreement *a, const struct topology_node *nodes, uint64_t now);

/* Whether the node INDEX has only just exited or begun to stop. If the others are about to follow, a
 * failover would leave its ranges one complete copy, and the loss of that disk would block them. */
bool durable_spares(struct agreement *a, unsigned index, uint64_t now);

/* Marks as many of the nodes SILENT in NODES as is safe. False if it has changed nothing. */
bool durable_fail_over(
    struct agreement *a, struct topology_node *nodes, const struct map_set *silent, uint64_t now);

/* Fails over an awaited node in NODES that no range needs any more. False if there is none. */
bool durable_dismiss(struct agreement *a, struct topology_node *nodes, uint64_t now);

/* NODE is up, but blocks writes: its disk does not work, or it stays behind. The first function tells
 * all nodes, which call the second. A report counts for half a lease, so that a node that has recovered stays. */
void durable_report_unfit(struct agreement *a, uint64_t node, uint64_t now);
void durable_note_unfit(struct agreement *a, uint64_t node, uint64_t reporter, uint64_t now);

/* Whether a primary other than INDEX reports that its disk does not work. It could not be drained,
 * and may never confirm a copy. */
bool durable_has_bad_disk(struct agreement *a, unsigned index, uint64_t now);

/* Drains such nodes in NODES, as far as that is safe. False if it has changed nothing. */
bool durable_drain_unfit(struct agreement *a, struct topology_node *nodes, uint64_t now);

/* No map is due at NOW. Sets a->retry_at if that is because one was refused: each try builds a
 * topology, the keeper has real-time priority, and a node can be awaited for days. */
void durable_rest(struct agreement *a, uint64_t now);

/* Adds to RELEASES the nodes that must finish their writes before NEXT is decided. */
void durable_add_releases(
    const struct agreement *a, const struct topology *next, struct map_set *releases);

#endif
