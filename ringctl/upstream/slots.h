/* ringctl/upstream/slots.h: the slots of a Redis Cluster whose keys have not been listed yet.
 *
 * A node's SCAN has listed a slot if the node is still its primary afterwards, and is not migrating
 * it. Any other slot stays open, and is listed again in a later round: at its new primary, or at the
 * node that is importing it. Keys migrate in one direction, so that order misses none.
 *
 * The threads of a round may call slots_confirm and slots_abandon at the same time.
 */
#ifndef RINGCTL_UPSTREAM_SLOTS_H
#define RINGCTL_UPSTREAM_SLOTS_H

#include "cluster/slot.h"
#include "ringctl/upstream/upstream.h"

struct redis_cluster;
struct slots;

/* The slots that one node is to list in a round. */
struct slot_share {
	struct url_server server;
	uint64_t id;       /* of the node, as in struct redis_cluster */
	bool is_importing; /* the node is not their primary yet */
	bool has[SLOT_COUNT];
};

/* Opens the slots that have a primary in CLUSTER, which is copied, for the keys of DATABASE. */
struct slots *slots_new(const struct redis_cluster *cluster, uint32_t database);
void slots_free(struct slots **s);

/* Returns the view of the present round. */
const struct redis_cluster *slots_cluster(const struct slots *s);

unsigned slots_open(const struct slots *s);

/* Asks for a new view, before round number ROUND. */
void slots_refresh(struct slots *s, const struct upstream_settings *settings, unsigned round);

/* Visits the shares of the next round. The visitor frees each. */
void slots_plan(
    struct slots *s, void (*visit)(void *context, struct slot_share *share), void *context);

/* Closes the slots that NODE has just listed for SHARE. Returns false if the connection fails. */
bool slots_confirm(struct slots *s, const struct slot_share *share, struct upstream *node);

/* Closes the slots of SHARE, whose failure has been reported. */
void slots_abandon(struct slots *s, const struct slot_share *share);

#endif
