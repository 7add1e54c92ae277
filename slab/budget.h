/* slab/budget.h: keeps a process that is full of very small items within 1.2 times its limit.
 *
 * The index and the ghost table take about 12 bytes per item outside the limit, which is a quarter
 * of the smallest chunk. They have an allowance. Whatever they need beyond it is charged to the
 * limit: classes may hold fewer pages, and the memory of those pages goes back to the system.
 *
 * With store_options.tight_tables, the bound is 1.1 times the limit unless keys and values together
 * have less than 50 bytes on average. */
#ifndef SLAB_BUDGET_H
#define SLAB_BUDGET_H

#include "slab/state.h"

/* Updates the charge, and releases a few free pages that exceed it. Returns whether more are left.
 * Only store_maintenance calls it, with no lock held. */
bool budget_maintenance(struct store *st);

/* Call this before a free page is released, and when it is taken. Keeps the kernel from refilling a
 * released page as part of a huge page. */
void budget_mark_released(struct store *st, uint32_t page, bool is_released)
    REQUIRES(st->pages_lock);

#endif
