/* slab/balance/vacant.h: reuses the pages that growing structures leave behind, instead of fresh memory.
 *
 * Keys that grow in turns all move from one class to the next. If each class kept its pages, the
 * process would grow by the size of all data at each step. So whenever a class has taken a page, the
 * maintenance thread returns the empty pages of all classes to the pool, with one grace period.
 */
#ifndef SLAB_BALANCE_VACANT_H
#define SLAB_BALANCE_VACANT_H

#include "slab/class.h"

/* Returns the empty pages to the pool. If there are any, it waits for readers. */
void vacant_maintenance(struct store *st);

/* A class whose pages are worth emptying, as its items have moved on, or 0. There is none unless other
 * classes are taking pages. The store has no pools. */
uint32_t vacant_sparse_class(struct store *st);

#endif
