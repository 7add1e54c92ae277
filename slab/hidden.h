/* slab/hidden.h: lists the hidden items (base/key_name.h), so that they can be found without a scan.
 *
 * The store adds a name when its item is created or loaded, or stops being a replica. It never
 * removes one. The server takes names off the list, looks them up, and adds those again that it has
 * kept. So a name can be listed twice, or have no item. If memory is out, a name is not listed.
 *
 * Any thread may call these functions.
 */
#ifndef SLAB_HIDDEN_H
#define SLAB_HIDDEN_H

#include "base/buffer.h"

struct store;

/* The caller may hold a stripe. */
void store_hidden_add(const struct store *st, struct slice name);

size_t store_hidden_count(const struct store *st);

/* Moves the oldest names to NAMES, each counted: at most MOST. Returns how many. */
size_t store_hidden_take(const struct store *st, struct buffer *names, size_t most);

/* For store.c. The first returns 0 or -ENOMEM. */
int hidden_init(struct store *st);
void hidden_fini(struct store *st);

#endif
