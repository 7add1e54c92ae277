/* slab/pending.h: new items for structures and compressed strings (pending.c).
 */
#ifndef SLAB_PENDING_H
#define SLAB_PENDING_H

#include "slab/headroom/memory_ceiling.h"
#include "slab/headroom/write_reserve.h"
#include "slab/state.h"

/* A string that grows at its end gets room for this part of its size again. It would otherwise pass
 * through every size class, and take a page in each. */
#define SPARE_PART 4u

/* store_alloc. If the string GROWS and fits into one chunk, that has spare room, unless the room
 * would cost evictions or count against a pool. */
enum store_result pending_alloc(struct store *st, struct store_pending *pending,
    const struct store_key *key, const struct store_head *head, bool grows);

/* Whether this thread repeats or moves data, which may be from before item_size_max was lowered. */
static inline bool
item_was_accepted(void)
{
	return memory_ceiling_applies || write_reserve_access == RESERVE_ACCESS_ALL;
}

/* Whether an item or an entry may have BYTES, which exceed item_size_common. It is inline, because a
 * call would make every write save registers. */
static inline bool
item_admit_uncommon(struct store *st, size_t bytes)
{
	if (item_was_accepted()) {
		if (bytes > st->options.item_size_ceiling)
			return false;
	} else if (bytes > st->options.item_size_max || load_relaxed(&st->restricts_items)) {
		return false;
	}
	store_relaxed(&st->had_uncommon_item, true);
	return true;
}

static inline bool
item_is_too_large(struct store *st, const struct store_key *key, const struct store_head *head)
{
	const size_t bytes =
	    key->len + head->size + st->options.item_overhead + (head->flags != 0 ? 4 : 0);

	return unlikely(bytes > st->options.item_size_common) && !item_admit_uncommon(st, bytes);
}

/* Makes the fresh chunk of PENDING an item with the bits EXT, the length field VLEN and no expiry. */
void item_init_ext(struct store *st, const struct store_pending *pending,
    const struct store_key *key, unsigned ext, uint32_t vlen);

#endif
