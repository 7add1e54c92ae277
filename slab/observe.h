/* slab/observe.h: telling observers of mutations (observe.c).
 */
#ifndef SLAB_OBSERVE_H
#define SLAB_OBSERVE_H

#include "base/atomics.h"
#include "slab/locks/notes.h"
#include "slab/sharing.h"
#include "slab/state.h"

/* Whether any observer is on: else callers need not make a view for it. */
static inline bool
observed(const struct store *st)
{
	return load_acquire(&st->nobservers) > 0;
}

/* The edits that this thread is storing, for store_mutation.change. */
extern _Thread_local const struct structure_change *thread_change;

/* Calls all observers. The caller holds the stripe of M's key, if M has a key. */
void observers_tell(const struct store *st, const struct store_mutation *m);

/* Tells all observers that a client has overwritten the item REF in place. The caller holds its
 * stripe; the item is not large. */
void observers_tell_set(
    const struct store *st, const struct store_key *key, uint32_t ref, bool replaces);

void observers_tell_entry(
    const struct store_entry *entry, enum store_event event, uint64_t version);

/* The same for the item that was just linked. CREATED: it has replaced none. */
void observers_tell_put(const struct store_entry *entry, bool created, bool replaces);

/* Between these two, the thread changes only the expiry of ENTRY's item. */
static inline void
retime_begin(const struct store_entry *entry)
{
	store_intent.only_expiry = true;
	store_intent.expiry_before = store_view_expiry(&entry->view);
}

static inline void
retime_end(void)
{
	store_intent.only_expiry = false;
}

/* Tells interests and observers of EVENT with the present view of ENTRY. */
static inline void
entry_tell(const struct store_entry *entry, enum store_event event, uint64_t version)
{
	interests_tell(entry->view.stripe, entry->key->hash, event);
	if (observed(entry->store))
		observers_tell_entry(entry, event, version);
}

#endif
