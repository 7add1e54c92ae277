/* server/replicate/mutation.c: see mutation.h.
 *
 * Only the primary of a key changes it by commands, so the observer sees each change once
 * in the cluster. The observer ignores writes that do not come from a client, or they would
 * go round in circles.
 *
 * A primary that evicts an item tells the replicas, which evict their copies. A node that evicts a
 * copy tells the primary, which follows if it is full too (headroom.h). So full nodes share their
 * memory by one order of eviction. Each node sees for itself which items have expired.
 */
#include "server/replicate/mutation.h"

#include "base/assert.h"
#include "base/atomics.h"
#include "server/replicate/edits/backoff.h"
#include "server/replicate/edits/capture.h"
#include "server/replicate/placement.h"
#include "server/replicate/state.h"
#include "slab/structure.h"

/* Evictions come roughly in the order of versions. Rounding up keeps workers from writing the
 * shared maximum for each of them. */
#define EVICTED_GRAIN 1023u

_Thread_local struct replicate_worker *replicate_current;

void
replicate_worker_enter(struct replicate_worker *w)
{
	if (unlikely(w->discards != load_relaxed(&w->replicate->discards))) {
		w->discards = load_relaxed(&w->replicate->discards);
		replicate_fail_writes(w);
	}
	w->turn_began = unlikely(w->busy) ? w->replicate->transport->clock() : 0;
	w->turn_head = w->backlog.head;
	replicate_current = w;
}

/* Notes that W's present writer has a change behind the head of the backlog. It takes its place in
 * the table from the writer that has it. */
static inline void
track_write(struct replicate_worker *w)
{
	struct tracked_writes *writes = &w->writes[w->writer % TRACKED_WRITERS];
	uint64_t others = writes->others;

	if (writes->writer == w->writer && writes->unconfirmed != UINT64_MAX)
		return;
	if (writes->unconfirmed < others)
		others = writes->unconfirmed;
	*writes = (struct tracked_writes){
	    .writer = w->writer, .unconfirmed = w->backlog.head, .others = others};
}

static void
note_first_write(struct replicate_worker *w)
{
	w->has_written = true;
	store_relaxed(&w->replicate->has_written, true);
	store_relaxed(&w->replicate->has_history, true);
}

void
mutation_track(struct replicate_worker *w)
{
	if (unlikely(!w->has_written))
		note_first_write(w);
	track_write(w);
}

struct backlog_entry *
mutation_append_own(
    struct replicate_worker *w, enum backlog_what what, const struct store_key *key, uint64_t seqno)
{
	const struct slice name = slice_of(key->data, key->len);

	if (unlikely(!w->has_written) && what < BACKLOG_EVICT)
		note_first_write(w);
	track_write(w);
	return backlog_append(&w->backlog, what, name, seqno, w->writer);
}

void
mutation_append(
    struct replicate *r, enum backlog_what what, const struct store_key *key, uint64_t seqno)
{
	struct replicate_worker *w = replicate_current;
	struct slice name = slice_of(key->data, key->len);

	if (w != NULL && w->replicate == r) {
		(void)mutation_append_own(w, what, key, seqno);
		return;
	}
	lock_take(&r->lock);
	(void)backlog_append(&r->background, what, name, seqno, 0);
	store_relaxed(&r->background_pending, true);
	lock_release(&r->lock);
}

void
mutation_propagate(
    struct replicate_worker *w, enum backlog_what what, struct slice key, uint64_t seqno)
{
	ASSERT(replicate_worker_is_own(w) && seqno <= STORE_SEQNO_MAX);
	(void)backlog_append(&w->backlog, what, key, seqno, 0);
}

bool
mutation_is_copy(struct replicate_worker *w, struct slice key, bool is_marked)
{
	uint16_t holders[HOLDERS_MAX];
	unsigned n;

	if (likely(load_relaxed(&w->replicate->marked_epoch) == w->placement.epoch))
		return is_marked;
	n = placement_holders(w, placement_point(w, key), holders);
	for (unsigned i = 0; i < n; i++)
		if (holders[i] == w->placement.self)
			return i > 0;
	return is_marked;
}

static void
observe_eviction(struct replicate *r, const struct store_mutation *m)
{
	struct replicate_worker *w = replicate_current;
	const uint64_t seqno = store_view_seqno(m->view);
	bool is_copy = m->view->marks & STORE_COPY;

	if (w != NULL && w->replicate == r)
		is_copy = mutation_is_copy(w, slice_of(m->key->data, m->key->len), is_copy);
	raise_relaxed(&r->vanished, seqno | EVICTED_GRAIN);
	if (!is_copy) {
		mutation_append(r,
		    m->view->type == STORE_STRING ? BACKLOG_EVICT : BACKLOG_EVICT_STRUCTURE, m->key,
		    seqno);
		return;
	}
	/* A replica does not report an eviction back to the primary that ordered it, nor one that a
	 * fault of its flash disk has caused. */
	if (m->origin == STORE_FROM_PEER) {
		if (w == NULL || !w->follows_eviction)
			partial_lapse_all(r);
		return;
	}
	raise_relaxed(&r->evicted_copy, seqno | EVICTED_GRAIN);
	if (m->view->type != STORE_STRING && structure_view_is_tree(m->view))
		backoff_begin(r, m->key);
	mutation_append(r, BACKLOG_EVICT_COPY, m->key, seqno);
}

static inline void
observe_change(
    struct replicate *r, const struct store_mutation *m, enum backlog_what what, uint64_t seqno)
{
	struct replicate_worker *w = replicate_current;

	if (unlikely(w == NULL || w->replicate != r))
		mutation_append(r, what, m->key, seqno);
	else if (likely(change_group_current == NULL && m->change == NULL &&
		     what != BACKLOG_TOUCH && !capture_is_ordered(w, m->key, m->view)) ||
	    !capture_change(w, m))
		(void)mutation_append_own(w, what, m->key, seqno);
}

/* A touch or a mark does not change the sequence number of the item. It takes one from the store
 * all the same, so that the states before and after it differ in their stamps. */
void
mutation_observe(void *context, const struct store_mutation *m)
{
	struct replicate *r = context;

	if (m->event == STORE_EVENT_EXPIRE) {
		raise_relaxed(&r->vanished, store_view_seqno(m->view));
		return;
	}
	if (m->event == STORE_EVENT_EVICT) {
		observe_eviction(r, m);
		return;
	}
	if (m->origin != STORE_FROM_CLIENT)
		return;
	switch (m->event) {
	case STORE_EVENT_DELETE:
		tombstone_put(r->deleted, m->key->hash, m->version);
		observe_change(r, m, BACKLOG_DELETE, m->version);
		break;
	case STORE_EVENT_TOUCH:
		(void)store_seqno_take(r->store);
		observe_change(r, m, BACKLOG_TOUCH, store_view_seqno(m->view));
		break;
	case STORE_EVENT_MARK:
		(void)store_seqno_take(r->store);
		observe_change(r, m, BACKLOG_SET, store_view_seqno(m->view));
		break;
	case STORE_EVENT_SET:
		observe_change(r, m, BACKLOG_SET, store_view_seqno(m->view));
		break;
	default: /* flushes travel in frames of their own */
		break;
	}
}
