/* slab/locks/notes.h: a stripe's tables of key locks, holds and interests (notes.c), and what the rest of the
 * store asks of them (keylock.c, holds.c). The caller of every function holds the stripe.
 */
#ifndef SLAB_LOCKS_NOTES_H
#define SLAB_LOCKS_NOTES_H

#include "slab/index.h"
#include "slab/locks/keylock.h"

/* The first note in the queue of HASH, or NULL. */
struct key_note *notes_first(struct note_table *table, uint64_t hash);

/* Appends NOTE to the queue of its hash. True if it is the first. */
bool notes_add(struct note_table *table, struct key_note *note);

/* Puts NOTE in front of NEXT, which has the same hash. */
void notes_insert(struct note_table *table, struct key_note *note, struct key_note *next);

/* Removes NOTE. Returns the note that has become the first of its queue by that, or NULL. */
struct key_note *notes_remove(struct note_table *table, struct key_note *note);

/* The tables of S have changed. */
void notes_recount(struct stripe *s);

/* Both return whether the key with HASH has holds. IS_AWAITED: a write wants the key. */
bool holds_exist(struct stripe *s, uint64_t hash);
bool holds_recall(struct stripe *s, uint64_t hash, bool is_awaited);

/* The last hold on the key with HASH is gone. */
void keylock_holds_ended(struct stripe *s, uint64_t hash);

/* Whether a thread may be executing an admitted write in S. Begins with a full fence. */
bool keylock_has_admitted_write(struct store *st, const struct stripe *s);

/* Whether the key with HASH is locked, or a command is admitted to S. If not, it has called
 * stripe_change, and a later command sees what the caller does before it unlocks S. */
bool keylock_is_in_use(struct store *st, struct stripe *s, uint64_t hash);

/* Whether the calling thread runs a command that store_admit_read has admitted, or else has entered a
 * claim that only reads. */
bool keylock_only_reads(struct store *st);

/* Whether a key lock or a hold keeps the calling thread from writing the key with HASH. */
bool keylock_bars(struct stripe *s, uint64_t hash);

/* Whether IT, a dead item with HASH, counts as live because it has expired under a lock. */
bool keylock_spares(const struct store *st, struct stripe *s, uint64_t hash, const struct item *it);

void interests_tell_all(struct stripe *s, uint64_t hash, enum store_event event);

/* Tells the interests in the key with HASH of EVENT, and recalls its holds. */
static inline void
interests_tell(struct stripe *s, uint64_t hash, enum store_event event)
{
	if (unlikely(s->noted > 0))
		interests_tell_all(s, hash, event);
}

#endif
