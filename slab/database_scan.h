/* slab/database_scan.h: lets a store_scan for the keys of one database skip steps (presence.c). */
#ifndef SLAB_DATABASE_SCAN_H
#define SLAB_DATABASE_SCAN_H

#include "slab/store.h"

/* Returns how many steps from SCAN->next on can be skipped, which still leaves no key of database DB
 * unvisited that exists during the whole scan. That is at most 64, and does not pass the last step. */
uint32_t store_scan_skip(const struct store *st, struct store_scan scan, unsigned db);

/* The step SCAN.next has had no key of the wanted database. Lets later scans skip it if they can. */
void store_scan_review(struct store *st, struct store_scan scan);

#endif
