/* slab/maintenance.h: asking the maintenance thread for work (maintenance.c). Any thread may call
 * these, with locks held.
 */
#ifndef SLAB_MAINTENANCE_H
#define SLAB_MAINTENANCE_H

#include <stdbool.h>

struct store;

/* Wakes the maintenance thread; false = the store has none, so that the caller must do the work
 * itself. */
bool maintenance_wake(const struct store *st);

/* Asks the maintenance thread to prefault memory; false = the store has none. */
bool prefault_request(struct store *st);

/* The caller is about to take a page of which little may ever be used. That page is no reason to
 * prefault another one. */
void prefault_forgo(struct store *st);

#endif
