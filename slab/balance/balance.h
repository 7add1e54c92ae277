/* slab/balance/balance.h: which class gives a page to which (balance.c).
 */
#ifndef SLAB_BALANCE_BALANCE_H
#define SLAB_BALANCE_BALANCE_H

#include "slab/class.h"

/* How much a class needs a page. */
enum claim {
	CLAIM_WANT, /* it evicts for want of pages: takes one only from a class that has no use for it */
	CLAIM_RESERVE, /* it will need one soon: takes it from any class */
	CLAIM_NEED,    /* it has nothing: takes one that the pool kept back, or from any class */
	CLAIM_MUST     /* it can have nothing else: as NEED, but goes on until a page has come */
};

/* Tries to get a page for C; true = the caller may find a chunk now. Does at most one step of a
 * move, but for CLAIM_MUST, which empties whole pages and waits for other threads. The caller holds
 * no lock but JOIN. */
bool balance_claim(struct store *st, struct slab_class *c, enum claim how);

/* Like balance_claim, but only if C's next victim probably awaits its first read. */
bool balance_top_up(struct store *st, struct slab_class *c);

/* Like CLAIM_MUST, but only if C should not evict: its pool is below its minimum, there is a
 * donor_for_share, or strays have left a page to spare. */
bool balance_claim_due(struct store *st, struct slab_class *c);

/* Like CLAIM_MUST, but only if another class has a page to spare. If none has, it sets LACKS_SPARE in
 * C's pool, so that evictions need not ask again. Maintenance clears that once memory was freed. */
bool balance_claim_spare(struct store *st, struct slab_class *c);

/* Like CLAIM_MUST, but only if C has a victim and there is a policy_donor. */
bool balance_claim_by_policy(struct store *st, struct slab_class *c);

/* A slice of balancing, for the maintenance thread; returns the milliseconds until the next is
 * due. */
unsigned balance_maintenance(struct store *st);

/* Whether freed memory goes to other classes. Without automove it still does if a pool can refuse
 * writes, because that pool might otherwise refuse them until a restart. */
bool balance_reuses_pages(const struct store *st);

#endif
