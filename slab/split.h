/* slab/split.h: adapts the share of a size class that S3-FIFO's small queue gets.
 *
 * A short small queue keeps items that are read once from displacing popular items. But a session
 * or a token is written now and first read later, and must stay in that queue until then.
 *
 * The share moves towards the queue in which one more item would yield more hits. Ghost hits
 * estimate that for both queues, as in ARC (Megiddo and Modha, FAST 2003). First reads near the end
 * of the small queue count too, so the queue keeps a margin and need not lose items to stay long.
 *
 * Four signs make the queue grow without that comparison: clients begin to write keys that they have
 * not asked for, they read new items and write them back, its ghosts are read after a delay or without
 * a write after it, or the main queue's next victims have been idle far longer than the small queue's.
 */
#ifndef SLAB_SPLIT_H
#define SLAB_SPLIT_H

#include "slab/class.h"

#define SPLIT_WHOLE 1024u /* shares are fractions of this */
#define SPLIT_LEAST (SPLIT_WHOLE / 20)

/* Whether the next victim comes from the main queue, if the small queue is to have SHARE. */
static inline bool
split_takes_main(uint64_t small, uint64_t main, uint32_t share)
{
	return small == 0 || (main > 0 && small * SPLIT_WHOLE < (small + main) * share);
}

/* C has evicted an item, from its MAIN queue or its small queue. */
void split_note_eviction(const struct store *st, struct slab_class *c, bool main) REQUIRES(c->lock);

/* A ghost of C was asked for. RANGE tells its age: see GHOST_RANGES. */
void split_note_ghost(struct slab_class *c, bool main, unsigned range) REQUIRES(c->lock);

/* A read of the key with HASH has missed. */
void split_note_miss(struct store *st, uint64_t hash);

/* Whether a read of the key with HASH has missed lately. */
bool split_was_missed(const struct store *st, uint64_t hash);

/* A client has stored a key that had no item. IS_UNASKED: split_was_missed was false then. */
void split_note_arrival(const struct store *st, struct slab_class *c, bool is_unasked)
    REQUIRES(c->lock);

/* IT is being read for the first time. The caller need not hold a lock. */
void split_note_first_read(const struct store *st, const struct item *it);

/* Whether clients are missing items that C has evicted unread, and do not store them again. */
bool split_loses_items(const struct slab_class *c) REQUIRES(c->lock);

/* Whether C seems to hold items that are written first and read later. */
bool split_is_cautious(const struct slab_class *c) REQUIRES(c->lock);

/* Whether C holds sessions, and its next victim is unread and so young that LRU would keep it. */
bool split_victim_awaits_read(const struct store *st, const struct slab_class *c) REQUIRES(c->lock);

/* The small queues' share of all pages. */
uint32_t split_mean_share(const struct store *st);

#endif
