/* slab/expire.h: which items are dead, and how their memory comes back (expire.c). A dead item has
 * expired or was flushed.
 */
#ifndef SLAB_EXPIRE_H
#define SLAB_EXPIRE_H

#include "base/assert.h"
#include "slab/class.h"
#include "slab/item.h"

/* Whether IT, whose second of expiry has come, has milliseconds left (timed.c). */
__attribute__((cold)) bool item_lingers(const struct store *st, const struct item *it);

static inline bool
item_expired(const struct store *st, const struct item *it)
{
	uint32_t expiry = item_expiry(it);

	return expiry != 0 && expiry <= load_relaxed(&st->now) && !item_lingers(st, it);
}

/* item_flushed for an item at or below FLUSH_HORIZON (flush_marks.c). */
bool item_is_marked(const struct store *st, const struct item *it);

static inline bool
item_flushed(const struct store *st, const struct item *it)
{
	uint64_t horizon = load_relaxed(&st->flush_horizon);

	return unlikely(horizon != 0) && item_seqno(it) <= horizon && item_is_marked(st, it);
}

static inline bool
item_dead(const struct store *st, const struct item *it)
{
	return item_expired(st, it) || item_flushed(st, it);
}

/* Tells the page and the class of the queued item REF when it expires. The caller has written the
 * expiry before, and holds the item's stripe. */
void item_note_expiry(struct store *st, uint32_t ref);

/* Remove dead items of C on behalf of an allocation and return how many: expire_glance looks at a
 * few chunks, expire_class at up to a few pages. The caller holds no stripe and no class, as for
 * all functions below. */
unsigned expire_glance(struct store *st, struct slab_class *c);
unsigned expire_class(struct store *st, struct slab_class *c);

/* Removes the dead items of all pages. */
void expire_all(struct store *st);

/* A slice of the walk over all pages, for the maintenance thread; returns the milliseconds until
 * the next is due. */
unsigned expire_maintenance(struct store *st);

#endif
