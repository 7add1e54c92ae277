/* ringctl/import/capacity.h: what the target can hold, and what it has evicted. */
#ifndef RINGCTL_IMPORT_CAPACITY_H
#define RINGCTL_IMPORT_CAPACITY_H

#include "ringctl/fleet.h"
#include "ringctl/parsers/item.h"

/* The figures of the nodes that have answered. Unless noted, an item counts once, not per replica. */
struct capacity {
	bool is_known;                   /* a node has answered */
	bool has_scripts, lacks_scripts; /* some node reports --scripts as on; as off */
	uint64_t items;
	uint64_t memory_limit; /* the lowest -m in bytes; its default if nothing is known */
	uint64_t item_max;     /* the lowest -I; its default if nothing is known */
	uint64_t key_max;      /* the bytes of the largest structure that every node accepts */
	uint64_t distant_ms;   /* the Unix time from which a node may shorten the expiry of a key */
	unsigned copies;       /* of each item, with the primary's */
	json_t *evictions;     /* of each node, with those of replicas */
};

/* Asks the nodes of FLEET, which is NULL if the target does not answer. */
void capacity_init(struct capacity *c, const struct fleet *fleet);
void capacity_fini(struct capacity *c);

/* Predicts why the target refuses ITEM, whose largest element has LARGEST bytes; or SKIP_NONE. */
enum skip capacity_refusal(
    const struct capacity *c, const struct import_item *item, size_t largest);

/* Returns how many items were evicted between BEFORE and AFTER, while ADDED items were stored. In a
 * cluster that clients write to meanwhile, it is an estimate. */
uint64_t capacity_evicted(
    const struct capacity *before, const struct capacity *after, uint64_t added);

#endif
