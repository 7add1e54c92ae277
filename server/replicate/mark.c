/* server/replicate/mark.c: after a change of the topology, removes the items that this node does
 * not hold any more and sets the marks of all others: STORE_COPY on the items of which this node is
 * a replica, on no others.
 *
 * A removed item leaves no tombstone: it is not deleted, only of no use here. Topologies may
 * follow each other so fast that no walk ends in between. Then an item may be stale: this
 * node did not hold its key in one of them and may have missed changes (cluster/agreement/stale.h).
 * The walk removes stale items too, and until it ends, each key is checked before it is
 * looked at (replicate_remove_if_stale). Items that came from nodes with a later topology
 * stay: those nodes know better.
 *
 * Worker 0 begins the walk when all workers have the new placement, unless that leaves alone what this
 * node holds, and ends it. In between, all workers take its spans (span.h), as they do for rounds of
 * anti-entropy (pace.h). From then on commands
 * write items of which this node is the primary by that placement, without the mark, and
 * records are applied with the mark that it says, so the marks stay right. A mark on an item
 * of which this node is the primary costs no more than a look at the ring; a replica's item
 * without the mark cannot be.
 *
 * A failback soon after a failover only undoes what has happened in between (mark_keep_base).
 */
#include "server/replicate/mark.h"

#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "server/replicate/custody.h"
#include "server/replicate/lacks.h"
#include "server/replicate/placement.h"
#include "server/replicate/progress.h"
#include "server/replicate/span.h"
#include "server/replicate/state.h"

#define SLICE_US       300u
#define SLICE_STALE_US 1000u /* as long as items may be stale */

#define FAILBACK_US 1000000u

/* A change takes several times as long as a visit, so spans are shorter than those of rounds. */
#define MARK_STEPS 8u

enum mark { MARK_PRIMARY, MARK_COPY, MARK_REMOVE, MARK_ANY };

/* A span, and those of its items that need a change. A visitor cannot make it. */
struct marking {
	struct replicate_worker *worker;
	struct mark_walk walk; /* as it was when the span was taken */
	bool is_full;          /* more items need a change */
	size_t len;
	char keys[(size_t)32 << 10]; /* each is a point, a length in one byte, and the key */
};

uint64_t
replicate_marked_epoch(const struct replicate *r)
{
	return load_acquire(&r->marked_epoch);
}

uint64_t
replicate_cleaned_epoch(const struct replicate *r)
{
	return MAX(load_acquire(&r->cleaned_epoch), replicate_marked_epoch(r));
}

/* ---------------------------------------------------------------- stale items */

static void
drop(struct replicate_worker *w, struct slice key, struct store_entry *entry)
{
	if (w->placement.stale != NULL || replicate_discards(w->replicate))
		custody_note_drop(w, key, &entry->view);
	store_entry_drop(entry);
}

void
replicate_release_stale(struct replicate_worker *w)
{
	ASSERT(replicate_worker_is_own(w));
	if (w->placement.stale != NULL)
		w->old_entries = w->backlog.number;
	w->placement.stale = NULL;
}

void
replicate_remove_if_stale(struct replicate_worker *w, const struct store_key *key)
{
	struct slice name = slice_of(key->data, key->len);
	struct store_entry entry;

	if (w->placement.stale == NULL)
		return;
	store_enter_from(w->replicate->store, key, &entry, STORE_FROM_SELF);
	if (entry.found && placement_is_stale(w, name, store_view_seqno(&entry.view)))
		drop(w, name, &entry);
	store_leave(&entry);
}

/* ---------------------------------------------------------------- marks */

/* How an item at POINT with that SEQNO should be. */
static enum mark
wanted_mark(const struct marking *m, uint32_t point, uint64_t seqno)
{
	const struct replicate_worker *w = m->worker;
	uint64_t next_epoch = (w->placement.epoch + 1) << TOPOLOGY_EPOCH_SHIFT;
	const struct replicate_ranges *ranges = m->walk.ranges;
	uint16_t holders[HOLDERS_MAX];
	unsigned n;

	if (m->walk.discard != 0 && ranges == NULL)
		return MARK_REMOVE;
	if (ranges != NULL)
		return ranges->has(ranges->context, point) ? MARK_REMOVE : MARK_ANY;
	n = placement_holders(w, point, holders);
	if (w->placement.stale != NULL && w->placement.is_stale(w->placement.stale, point, seqno))
		return MARK_REMOVE;
	if (n > 0 && holders[0] == w->placement.self)
		return MARK_PRIMARY;
	for (unsigned i = 1; i < n; i++)
		if (holders[i] == w->placement.self)
			return MARK_COPY;
	return n == 0 || seqno >= next_epoch ? MARK_COPY : MARK_REMOVE;
}

/* Removes or marks the item of NAME, which may have changed since it was visited. */
static void
set_mark(const struct marking *m, struct slice name, uint32_t point)
{
	struct replicate_worker *w = m->worker;
	const struct store_key key = store_key(w->replicate->store, name.ptr, name.len);
	struct store_entry entry;
	enum mark mark;

	store_enter_from(w->replicate->store, &key, &entry, STORE_FROM_SELF);
	mark = entry.found ? wanted_mark(m, point, store_view_seqno(&entry.view)) : MARK_ANY;
	if (mark == MARK_REMOVE)
		drop(w, name, &entry);
	else if (mark == MARK_COPY && !(entry.view.marks & STORE_COPY))
		store_entry_mark(&entry, STORE_COPY, 0, 0);
	else if (mark == MARK_PRIMARY && (entry.view.marks & STORE_COPY))
		store_entry_mark(&entry, 0, STORE_COPY, 0);
	store_leave(&entry);
}

static void
find_changes(void *context, const struct span_item *items, unsigned count)
{
	struct marking *m = context;

	for (const struct span_item *it = items; it < items + count; it++) {
		const enum mark mark =
		    it->is_found ? wanted_mark(m, it->point, it->item.seqno) : MARK_ANY;
		const struct slice key = it->item.key;
		char *to = m->keys + m->len;

		if (mark == MARK_ANY || mark == (it->is_copy ? MARK_COPY : MARK_PRIMARY))
			continue;
		if (sizeof(it->point) + 1 + key.len > sizeof(m->keys) - m->len) {
			m->is_full = true;
			return;
		}
		to = mempcpy(to, &it->point, sizeof(it->point));
		*to++ = (char)key.len;
		m->len = (size_t)((char *)mempcpy(to, key.ptr, key.len) - m->keys);
	}
}

/* It needs no memory, so a walk that removes items always gets on. */
static void
mark_span(struct marking *m, struct span span)
{
	static const struct span_ops ops = {.visit = find_changes, .needs_points = true};

	do {
		m->is_full = false;
		m->len = 0;
		(void)add_relaxed(
		    &m->worker->replicate->progress, span_visit(m->worker, span, &ops, m));
		for (const char *from = m->keys; from < m->keys + m->len;) {
			uint32_t point;
			const struct slice name =
			    slice_of(from + sizeof(point) + 1, (unsigned char)from[sizeof(point)]);

			memcpy(&point, from, sizeof(point));
			set_mark(m, name, point);
			from = name.ptr + name.len;
		}
	} while (m->is_full);
}

/* ---------------------------------------------------------------- the base */

void
mark_keep_base(struct replicate *r, uint64_t epoch)
{
	struct mark_walk *walk = &r->mark_walk;

	ASSERT(lock_is_held(&r->lock));
	walk->has_base = r->marked_epoch == epoch && !walk->runs && !replicate_discards(r);
	walk->moved = span_origin(r, SPAN_STORE);
}

void
mark_return_to_base(struct replicate *r, uint64_t epoch)
{
	ASSERT(lock_is_held(&r->lock));
	r->mark_walk.base_epoch = epoch;
}

void
mark_forget_base(struct replicate *r)
{
	ASSERT(lock_is_held(&r->lock));
	r->mark_walk.has_base = false;
}

bool
mark_uses_recording(const struct replicate *r)
{
	ASSERT(lock_is_held(&r->lock));
	return r->mark_walk.runs && r->mark_walk.undoes;
}

static bool
can_undo(const struct replicate_worker *w)
{
	const struct replicate *r = w->replicate;

	return r->mark_walk.has_base && partial_is_complete(&r->partial) &&
	    w->placement.stale == NULL;
}

void
replicate_expect_failback(struct replicate *r)
{
	lock_take(&r->lock);
	r->mark_walk.waits_until = r->transport->clock() + FAILBACK_US;
	lock_release(&r->lock);
}

static bool
expects_failback(const struct replicate_worker *w)
{
	const struct replicate *r = w->replicate;

	return !w->eligible && can_undo(w) && r->transport->clock() < r->mark_walk.waits_until;
}

/* ---------------------------------------------------------------- the walk */

static bool
all_workers_have_placement(const struct replicate_worker *w)
{
	const struct replicate *r = w->replicate;

	ASSERT(lock_is_held(&r->lock)); /* keeps the workers from being freed */
	for (unsigned i = 0; i < r->options.workers; i++)
		if (r->workers[i] == NULL ||
		    load_acquire(&r->workers[i]->epoch) != w->placement.epoch)
			return false;
	return true;
}

/* Whether the walk is under way, and W may work on it. One for an earlier placement is begun anew by
 * mark_slice. */
static bool
is_current(const struct replicate_worker *w, struct mark_walk *walk)
{
	if (!walk->runs || walk->discard != 0)
		return walk->runs;
	if (walk->agreed != w->placement.epoch && all_workers_have_placement(w))
		walk->agreed = w->placement.epoch;
	return walk->epoch >= w->placement.own_since && walk->agreed == w->placement.epoch;
}

/* Takes the place of any other walk. Spans of that one still count in BUSY. */
static void
mark_begin(struct replicate_worker *w, uint64_t discard)
{
	struct replicate *r = w->replicate;
	struct mark_walk *walk = &r->mark_walk;

	ASSERT(w->id == 0 && lock_is_held(&r->lock));
	walk->epoch = w->placement.epoch;
	walk->discard = discard;
	walk->ranges = discard != 0 ? load_acquire(&r->discarded) : NULL;
	walk->has_base &= discard == 0;
	walk->undoes = can_undo(w) && walk->base_epoch == w->placement.epoch;
	walk->source = SPAN_STORE;
	walk->at = span_origin(r, SPAN_STORE);
	if (walk->has_base)
		walk->at.steps = walk->moved.steps;
	walk->end = walk->undoes ? walk->moved.next : walk->at.steps;
	store_relaxed(&walk->runs, true);
}

/* Returns false if no span is left. */
static bool
take_span(struct replicate *r, struct span *span)
{
	struct mark_walk *walk = &r->mark_walk;

	if (walk->at.next == walk->end && walk->undoes && walk->source == SPAN_STORE) {
		walk->source = SPAN_CHANGED;
		walk->at = span_origin(r, SPAN_CHANGED);
		walk->end = walk->at.steps;
	}
	if (walk->at.next == walk->end)
		return false;
	*span = span_at(r, walk->source, walk->at);
	if (walk->source == SPAN_STORE)
		span->count = MIN(span->count, MIN(MARK_STEPS, walk->end - walk->at.next));
	walk->at.next += span->count;
	if (!walk->undoes)
		walk->moved.next = MAX(walk->moved.next, walk->at.next);
	return true;
}

static bool
is_at_end(const struct mark_walk *walk)
{
	return walk->at.next == walk->end && (!walk->undoes || walk->source == SPAN_CHANGED);
}

/* Ends the walk if all marks are right. Where items could be stale, the walk may have removed copies
 * that had just come: a round of anti-entropy with each peer brings them back. The requests come
 * first, or another worker could resume an earlier round and count it as complete. */
static void
mark_finish(struct replicate_worker *w)
{
	struct replicate *r = w->replicate;
	struct mark_walk *walk = &r->mark_walk;

	ASSERT(w->id == 0 && lock_is_held(&r->lock));
	if (!is_current(w, walk) || !is_at_end(walk) || walk->busy > 0)
		return;
	if (walk->discard != 0 || w->placement.stale != NULL)
		lacks_request_all(r, "this node has dropped stale items");
	if (walk->discard != 0)
		store_release(&r->discards_done, walk->discard);
	else
		store_release(&r->marked_epoch, w->placement.epoch);
	if (walk->undoes)
		walk->moved.next = 0;
	store_relaxed(&walk->runs, false);
}

bool
mark_go_on(struct replicate_worker *w, uint64_t until)
{
	struct replicate *r = w->replicate;
	struct mark_walk *walk = &r->mark_walk;
	struct marking m; /* an initializer would clear the keys */
	bool has_time = true;
	struct span span;

	ASSERT(replicate_worker_is_own(w));
	if (!mark_runs(r))
		return false;
	m.worker = w;
	lock_take(&r->lock);
	while (has_time && is_current(w, walk) && take_span(r, &span)) {
		m.walk = *walk;
		walk->busy++;
		lock_release(&r->lock);
		mark_span(&m, span);
		has_time = r->transport->clock() < until;
		lock_take(&r->lock);
		walk->busy--;
	}
	if (w->id == 0)
		mark_finish(w);
	lock_release(&r->lock);
	return !has_time;
}

bool
mark_runs(const struct replicate *r)
{
	return load_relaxed(&r->mark_walk.runs) && !load_acquire(&r->suspended);
}

void
mark_progress(struct replicate *r, struct replicate_progress *p)
{
	lock_take(&r->lock);
	if (r->mark_walk.runs) {
		p->steps_done += r->mark_walk.at.next;
		p->steps_total += r->mark_walk.end;
	}
	lock_release(&r->lock);
}

void
replicate_suspend(struct replicate *r, bool suspended)
{
	store_release(&r->suspended, suspended);
}

/* The release pairs with the acquire in begin_if_due: a walk never has a later number than ranges. */
void
replicate_discard_ranges(struct replicate *r, const struct replicate_ranges *ranges)
{
	custody_discard(r, ranges);
	replicate_set_successor(r, 0);
	store_release(&r->discarded, ranges);
	(void)__atomic_add_fetch(&r->discards, 1, __ATOMIC_RELEASE);
}

void
replicate_discard(struct replicate *r)
{
	replicate_discard_ranges(r, NULL);
}

bool
replicate_discards(const struct replicate *r)
{
	return load_acquire(&r->discards_done) != load_relaxed(&r->discards);
}

/* A discard takes the place of any other walk. */
static void
begin_if_due(struct replicate_worker *w)
{
	struct replicate *r = w->replicate;
	struct mark_walk *walk = &r->mark_walk;
	const uint64_t discard = load_acquire(&r->discards);

	if (discard != r->discards_done) {
		if (!walk->runs || walk->discard != discard)
			mark_begin(w, discard);
		return;
	}
	if (!all_workers_have_placement(w))
		return;
	if (r->marked_epoch >= w->placement.held_since)
		store_release(&r->cleaned_epoch, w->placement.epoch);
	if (r->marked_epoch >= w->placement.own_since)
		store_release(&r->marked_epoch, w->placement.epoch);
	else if (!is_current(w, walk) && !expects_failback(w))
		mark_begin(w, 0);
}

static bool
has_work(const struct replicate_worker *w)
{
	return replicate_discards(w->replicate) ||
	    load_relaxed(&w->replicate->marked_epoch) != w->placement.epoch;
}

bool
mark_slice(struct replicate_worker *w)
{
	struct replicate *r = w->replicate;
	const bool hurries = w->placement.stale != NULL || replicate_discards(r);

	ASSERT(replicate_worker_is_own(w));
	if (w->id != 0 || !w->has_placement || load_acquire(&r->suspended) || !has_work(w))
		return false;
	lock_take(&r->lock);
	begin_if_due(w);
	lock_release(&r->lock);
	(void)mark_go_on(w, r->transport->clock() + (hurries ? SLICE_STALE_US : SLICE_US));
	return has_work(w);
}
