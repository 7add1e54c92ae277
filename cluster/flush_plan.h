/* cluster/flush_plan.h: the last flush_all of the cluster that this node knows, and when it is due, if it has a delay.
 *
 * Each flush_all has a sequence number. The one with the highest number replaces all before it, due or not. Two nodes
 * tell each other theirs when a link between them comes up, so a node that was away learns what it has missed. The
 * first node of the list carries out a due flush for all nodes; each other node does so itself where the first one does
 * not (server/forward/flush_news.c).
 *
 * The plan also keeps the peers' receipts for this node's flush marks (server/forward/marks.h).
 */
#ifndef CLUSTER_FLUSH_PLAN_H
#define CLUSTER_FLUSH_PLAN_H

#include <stdbool.h>
#include <stdint.h>

#include "base/lock.h"
#include "cluster/topology.h"

struct flush_plan {
	struct lock lock; /* guards the other fields */
	uint64_t seqno;   /* sequence number of the last flush; 0 = there was none */
	uint64_t due;     /* ms on the clock of link_now; 0 = the last flush is done */

	/* The process INCARNATION has had the marks up to SERIAL. */
	struct flush_receipt {
		uint64_t incarnation, serial;
	} receipts[TOPOLOGY_NODES_MAX];

	uint64_t floor; /* the next flush must end above this sequence number */
};

void flush_plan_init(struct flush_plan *plan);
void flush_plan_fini(struct flush_plan *plan);

/* These functions are for any thread. Times are those of link_now. */

/* Reports the flush SEQNO, which is due MILLISECONDS after NOW; 0 = it is done at once, or was done. Returns whether it
 * is newer than the last one that PLAN has, and replaces that then. */
bool flush_plan_learn(struct flush_plan *plan, uint64_t seqno, uint64_t now, uint64_t milliseconds);

/* Returns the last flush, or 0, and in how many MILLISECONDS it is due; 0 = it is done. */
uint64_t flush_plan_last(struct flush_plan *plan, uint64_t now, uint64_t *milliseconds);

/* Whether the last flush, which goes to *SEQNO, is due at NOW and not done yet. */
bool flush_plan_due(struct flush_plan *plan, uint64_t now, uint64_t *seqno);

/* Notes that the flush SEQNO is done. False where it was done before, or a newer one has replaced it. */
bool flush_plan_done(struct flush_plan *plan, uint64_t seqno);

/* Raises the floor to SEQNO, which may be 0, and returns the floor. */
uint64_t flush_plan_raise_floor(struct flush_plan *plan, uint64_t seqno);

/* Notes a receipt of the process INCARNATION. It replaces the last receipt of the node with the index NODE. */
void flush_plan_note_receipt(
    struct flush_plan *plan, unsigned node, uint64_t incarnation, uint64_t serial);

/* Returns the serial number up to which that process has had the marks, or 0. */
uint64_t flush_plan_receipt(struct flush_plan *plan, uint64_t incarnation);

#endif
