/* t/agreement/search_item.h: one item, of which only the version matters, while nodes own it one after the other: what they
 * write, copy and acknowledge, and what clients read. For the models of search.h, which say by which maps and leases the
 * nodes go.
 *
 * A version is 4 times the epoch in which it was written, from 0 on, and its number there. What was sent arrives at any
 * time, in any order, or again. A thread may stand still between any two steps.
 */
#ifndef T_AGREEMENT_SEARCH_ITEM_H
#define T_AGREEMENT_SEARCH_ITEM_H

#include <stdbool.h>
#include <stdint.h>

#include "t/agreement/search_world.h"

enum { VERSIONS = 4 * (EPOCHS + 1) };

/* How a node goes on: its map, with the one for which it has released keys, or NULL; and its lease. */
struct item_node {
	const struct map *map; /* NULL = it answers nothing */
	const struct map *released;
	uint64_t until;
	bool had_lease; /* in this epoch: a turn may have begun with it */
};

/* What the model knows of its state: the nodes, the decided maps, and how the state goes on with another item. */
struct item_view {
	const void *state;
	void (*next)(
	    const void *state, const struct item *item, const char *text, unsigned a, unsigned b);
	unsigned nodes, writes; /* how many; the latter in each epoch */
	struct item_node by_node[NODES];
	const struct map *by_epoch[EPOCHS + 1];
};

/* The node X, which owns the item by the map of EPOCH, from 0 on, begins that epoch. */
void item_mark(struct item *item, unsigned x, unsigned epoch);

/* Whether the first copy has what the owner had when it began the epoch. */
bool item_is_marked(const struct item *item, unsigned x, unsigned epoch);

/* Takes each step that the item may take next. Returns what is wrong, or NULL. */
const char *step_item(const struct item_view *view, const struct item *item);

#endif
