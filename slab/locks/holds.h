/* slab/locks/holds.h: holds: the face of the store for copies of its items in other processes.
 *
 * A *hold* says that a holder may be serving a copy of an item. It keeps writes out as a key lock
 * does (slab/locks/keylock.h), but not reads. A write *recalls* the holds of its key, and its claim is
 * granted when all of them are removed. A change that ignores key locks, such as an eviction, recalls
 * them afterwards. A hold outlives its item, so a later write still waits. Flushes recall nothing.
 *
 * The invariant: while a key has a hold, no write of it is admitted, and no claim that may write it
 * is granted. All writers must look for key locks before the first hold is added.
 */
#ifndef SLAB_LOCKS_HOLDS_H
#define SLAB_LOCKS_HOLDS_H

#include "slab/locks/keylock.h"

#define STORE_HOLDERS_MAX 128u /* of one key */

struct store_hold;

struct store_holder {
	/* Called at most once for each hold, by any thread, with the key's stripe locked. It must not
	 * block or call the store. */
	void (*recall)(struct store_hold *hold);

	const char *name; /* for statistics */
};

/* The caller sets HOLDER and zeroes the rest. The hold must not move until it is removed. */
struct store_hold {
	struct key_note note; /* the store's own */
	struct store_holder *holder;
	bool is_recalled; /* the stripe guards it */
	bool is_awaited;  /* atomic: a write has asked for the key */
};

enum store_hold_result {
	STORE_HOLD_OK,
	STORE_HOLD_BUSY, /* the key is being locked or written, or memory is out */
	STORE_HOLD_CROWDED,
};

/* Adds HOLD to the key of ENTRY, whose view is then the copy. */
enum store_hold_result store_entry_hold(struct store_entry *entry, struct store_hold *hold);

/* The hold of HOLDER on the key of ENTRY, or NULL. */
struct store_hold *store_entry_find_hold(
    const struct store_entry *entry, const struct store_holder *holder);

/* Writes the holders of the key of ENTRY to HOLDERS, and returns how many. They are valid until
 * store_leave. */
unsigned store_entry_holders(
    const struct store_entry *entry, const struct store_holder *holders[STORE_HOLDERS_MAX]);

/* Marks HOLD as recalled, without a call of its holder. False if it was recalled before. */
bool store_hold_withdraw(struct store *st, struct store_hold *hold);

/* Removes HOLD. If it was the key's last one, the claims go on. */
void store_hold_remove(struct store *st, struct store_hold *hold);

/* Recalls the holds on the key with HASH, because a write will follow. */
void store_recall_holds(struct store *st, uint64_t hash);

bool store_is_held(struct store *st, uint64_t hash);

#endif
