/* server/replicate/restate.c: see restate.h. */
#include "server/replicate/restate.h"

#include "base/assert.h"
#include "server/core/durable.h"
#include "server/replicate/mutation.h"
#include "server/replicate/state.h"
#include "slab/strings/string_edit.h"

void
restate_observe(void *context, const struct store_mutation *m)
{
	struct replicate_worker *w = replicate_current;

	if (w != NULL && w->replicate == context && m->origin == STORE_FROM_CLIENT &&
	    (m->event == STORE_EVENT_SET || m->event == STORE_EVENT_DELETE ||
		m->event == STORE_EVENT_TOUCH || m->event == STORE_EVENT_MARK))
		w->changed[m->key->hash % CHANGED_KEYS] =
		    (struct changed_key){m->key->hash, w->backlog.head};
	mutation_observe(context, m);
}

/* The primary of a cache may lack items that it will get from its replicas. */
bool
restate_is_on(const struct replicate_worker *w)
{
	return DURABLE(RESTATE, w) && w->placement.copies > 0;
}

/* A mark gets a new stamp, so a replica that has refused the item does not take this for a repeat. */
void
restate_unchanged(struct replicate_worker *w, const struct store_key *key, uint64_t position)
{
	const struct changed_key *last = &w->changed[key->hash % CHANGED_KEYS];
	struct store_mutation m = {.origin = STORE_FROM_CLIENT, .key = key};
	struct structure_change nothing = {.edits = SLICE_LITERAL("")};
	struct store_entry entry;

	ASSERT(replicate_worker_is_own(w));
	if (!restate_is_on(w) || (last->hash == key->hash && last->position >= position))
		return;
	store_enter(w->replicate->store, key, &entry);
	if (entry.found) {
		nothing.before = store_view_seqno(&entry.view);
		m.view = &entry.view;
		m.change = entry.view.type != STORE_STRING ? &nothing : NULL;
		m.event = m.change == NULL && entry.view.size >= STRING_EDIT_SIZE_MIN
		    ? STORE_EVENT_TOUCH
		    : STORE_EVENT_MARK;
	} else {
		m.event = STORE_EVENT_DELETE;
		m.version = store_seqno_take(w->replicate->store);
	}
	restate_observe(w->replicate, &m);
	store_leave(&entry);
}
