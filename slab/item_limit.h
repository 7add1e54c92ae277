/* slab/item_limit.h: items above store_options.item_size_common, which an older release with the
 * same options cannot hold (pending.c). */
#ifndef SLAB_ITEM_LIMIT_H
#define SLAB_ITEM_LIMIT_H

#include <stdbool.h>

struct store;

/* While IS_ON, the store refuses new items of that size, and store_item_max says so. Any thread. */
void store_restrict_item_size(struct store *st, bool is_on);

#endif
