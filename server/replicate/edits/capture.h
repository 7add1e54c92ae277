/* server/replicate/edits/capture.h: takes clients' changes into groups and edit logs. The caller
 * has locked the key's stripe. */
#ifndef SERVER_REPLICATE_EDITS_CAPTURE_H
#define SERVER_REPLICATE_EDITS_CAPTURE_H

#include "items/group.h"
#include "server/replicate/state.h"

#define GROUPED_KEYS 65536u /* counters in struct replicate */

/* Whether every change of the item in VIEW, which may be NULL, goes through an edit log. */
static inline bool
capture_is_ordered(
    const struct replicate_worker *w, const struct store_key *key, const struct store_view *view)
{
	return unlikely(view != NULL && view->type != STORE_STRING) || w->placement.orders_all ||
	    topology_is_tagged(w->placement.topology, slice_of(key->data, key->len));
}

/* Takes a change that is ordered, is made in a group, or keeps most of a large string. M->view may be
 * NULL for a deletion. False if it belongs into the backlog after all. */
bool capture_change(struct replicate_worker *w, const struct store_mutation *m);

/* Whether KEY may have changes in a group that has not ended. Its item must not be sent then. The
 * load pairs with the release at the group's end, which follows the group's entries. */
static inline bool
capture_is_grouped(const struct replicate *r, const struct store_key *key)
{
	return load_acquire(&r->grouped[key->hash % GROUPED_KEYS]) != 0;
}

#endif
