/* slab/locks/holds.c: see holds.h.
 *
 * An admitted write holds no lock, so a new hold meets it as a claim does (keylock.c):
 *
 *	store_admit                            store_entry_hold
 *	  counters->admitted = the stripe        stripe->holds is set
 *	  fence                                  fence
 *	  if stripe->holds: look for the key     give up if a write has announced the stripe
 */
#include "slab/locks/holds.h"

#include <stdlib.h>

#include "slab/locks/notes.h"

static struct store_hold *
first_hold(struct stripe *s, uint64_t hash)
{
	return s->holds != NULL ? (struct store_hold *)notes_first(s->holds, hash) : NULL;
}

static struct store_hold *
next_hold(const struct store_hold *hold, const struct store_hold *first)
{
	return hold->note.next != &first->note ? (struct store_hold *)hold->note.next : NULL;
}

bool
holds_exist(struct stripe *s, uint64_t hash)
{
	return first_hold(s, hash) != NULL;
}

bool
holds_recall(struct stripe *s, uint64_t hash, bool is_awaited)
{
	struct store_hold *first = first_hold(s, hash);

	for (struct store_hold *hold = first; hold != NULL; hold = next_hold(hold, first)) {
		if (is_awaited)
			store_relaxed(&hold->is_awaited, true);
		if (!hold->is_recalled) {
			hold->is_recalled = true;
			hold->holder->recall(hold);
		}
	}
	return first != NULL;
}

/* The release pairs with the acquire in store_admit: the write comes after the acknowledgement. */
static void
unlist(struct stripe *s, struct store_hold *hold)
{
	struct note_table *table = s->holds;

	(void)notes_remove(table, &hold->note);
	if (table->count == 0) {
		store_release(&s->holds, NULL);
		free(table);
	}
	notes_recount(s);
}

enum store_hold_result
store_entry_hold(struct store_entry *entry, struct store_hold *hold)
{
	const struct store_holder *others[STORE_HOLDERS_MAX];
	const uint64_t hash = entry->key->hash;
	struct stripe *s = entry->view.stripe;

	ASSERT(entry->found && !hold->is_recalled);
	if (notes_first(&s->locks, hash) != NULL)
		return STORE_HOLD_BUSY;
	if (store_entry_holders(entry, others) == STORE_HOLDERS_MAX)
		return STORE_HOLD_CROWDED;
	if (s->holds == NULL)
		store_relaxed(&s->holds, calloc(1, sizeof(*s->holds)));
	if (s->holds == NULL)
		return STORE_HOLD_BUSY;
	hold->note.hash = hash;
	(void)notes_add(s->holds, &hold->note);
	notes_recount(s);
	if (!keylock_has_admitted_write(entry->store, s))
		return STORE_HOLD_OK;
	unlist(s, hold);
	return STORE_HOLD_BUSY;
}

struct store_hold *
store_entry_find_hold(const struct store_entry *entry, const struct store_holder *holder)
{
	struct store_hold *first = first_hold(entry->view.stripe, entry->key->hash), *hold = first;

	while (hold != NULL && hold->holder != holder)
		hold = next_hold(hold, first);
	return hold;
}

unsigned
store_entry_holders(
    const struct store_entry *entry, const struct store_holder *holders[STORE_HOLDERS_MAX])
{
	const struct store_hold *first = first_hold(entry->view.stripe, entry->key->hash);
	unsigned n = 0;

	for (const struct store_hold *hold = first; hold != NULL; hold = next_hold(hold, first)) {
		ASSERT(n < STORE_HOLDERS_MAX);
		holders[n++] = hold->holder;
	}
	return n;
}

bool
store_hold_withdraw(struct store *st, struct store_hold *hold)
{
	struct stripe *s = stripe_of(st, hold->note.hash);
	bool was_recalled;

	stripe_lock(s);
	was_recalled = hold->is_recalled;
	hold->is_recalled = true;
	stripe_unlock(s);
	return !was_recalled;
}

void
store_hold_remove(struct store *st, struct store_hold *hold)
{
	struct stripe *s = stripe_of(st, hold->note.hash);

	stripe_lock(s);
	unlist(s, hold);
	if (!holds_exist(s, hold->note.hash))
		keylock_holds_ended(s, hold->note.hash);
	stripe_unlock(s);
}

void
store_recall_holds(struct store *st, uint64_t hash)
{
	struct stripe *s = stripe_of(st, hash);

	if (likely(load_relaxed(&s->holds) == NULL))
		return;
	stripe_lock(s);
	(void)holds_recall(s, hash, false);
	stripe_unlock(s);
}

bool
store_is_held(struct store *st, uint64_t hash)
{
	struct stripe *s = stripe_of(st, hash);
	bool found;

	if (likely(load_acquire(&s->holds) == NULL))
		return false;
	stripe_lock(s);
	found = holds_exist(s, hash);
	stripe_unlock(s);
	return found;
}
