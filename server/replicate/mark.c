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
 * node holds, and goes on with it as with rounds of anti-entropy (pace.h). From then on commands
 * write items of which this node is the primary by that placement, without the mark, and
 * records are applied with the mark that it says, so the marks stay right. A mark on an item
 * of which this node is the primary costs no more than a look at the ring; a replica's item
 * without the mark cannot be.
 */
#include "server/replicate/mark.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "cluster/md5_lanes.h"
#include "items/scan.h"
#include "server/replicate/anti_entropy.h"
#include "server/replicate/custody.h"
#include "server/replicate/placement.h"
#include "server/replicate/state.h"

#define SLICE_US       300u
#define SLICE_STALE_US 1000u /* as long as items may be stale */

enum mark { MARK_PRIMARY, MARK_COPY, MARK_REMOVE, MARK_ANY };

struct mark_walk {
	uint64_t epoch;   /* of the placement that it is for */
	uint64_t discard; /* the number of the replicate_discard that it carries out; 0 = none */
	const struct replicate_ranges *ranges; /* that it discards; NULL = all */
	struct item_scan scan;

	/* The keys that are hashed to their points together; none between two slices. */
	unsigned count;
	struct slice keys[MD5_LANES];
	char names[MD5_LANES][STORE_KEY_MAX];
};

uint64_t
replicate_marked_epoch(const struct replicate *r)
{
	return load_acquire(&r->marked_epoch);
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
wanted_mark(const struct replicate_worker *w, uint32_t point, uint64_t seqno)
{
	uint64_t next_epoch = (w->placement.epoch + 1) << TOPOLOGY_EPOCH_SHIFT;
	const struct replicate_ranges *ranges = w->mark_walk->ranges;
	uint16_t holders[HOLDERS_MAX];
	unsigned n;

	if (w->mark_walk->discard != 0 && ranges == NULL)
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
set_mark(struct replicate_worker *w, struct slice name, uint32_t point)
{
	const struct store_key key = store_key(w->replicate->store, name.ptr, name.len);
	struct store_entry entry;
	enum mark mark;

	ASSERT(replicate_worker_is_own(w) && w->id == 0);
	store_enter_from(w->replicate->store, &key, &entry, STORE_FROM_SELF);
	mark = entry.found ? wanted_mark(w, point, store_view_seqno(&entry.view)) : MARK_ANY;
	if (mark == MARK_REMOVE)
		drop(w, name, &entry);
	else if (mark == MARK_COPY && !(entry.view.marks & STORE_COPY))
		store_entry_mark(&entry, STORE_COPY, 0, 0);
	else if (mark == MARK_PRIMARY && (entry.view.marks & STORE_COPY))
		store_entry_mark(&entry, 0, STORE_COPY, 0);
	store_leave(&entry);
}

static bool
take_key(void *context, const struct store_key *key)
{
	struct mark_walk *walk = context;
	const unsigned i = walk->count++;

	ASSERT(i < MD5_LANES);
	walk->keys[i] = slice_of(memcpy(walk->names[i], key->data, key->len), key->len);
	return true;
}

static const struct item_scan_ops mark_ops = {.take = take_key};

/* Handles the next few items. False after the last. */
static bool
mark_batch(struct replicate_worker *w)
{
	struct mark_walk *walk = w->mark_walk;
	uint32_t points[MD5_LANES];
	bool more = true;

	for (unsigned i = 0; more && i < MD5_LANES; i++)
		more = item_scan_run(&walk->scan, 1) != ITEM_SCAN_DONE;
	if (walk->count > 0)
		topology_points(w->placement.topology, walk->keys, walk->count, points);
	for (unsigned i = 0; i < walk->count; i++)
		set_mark(w, walk->keys[i], points[i]);
	walk->count = 0;
	return more;
}

/* ---------------------------------------------------------------- the walk */

static bool
all_workers_have_placement(struct replicate_worker *w)
{
	struct replicate *r = w->replicate;
	bool all = true;

	lock_take(&r->lock);
	for (unsigned i = 0; i < r->options.workers; i++)
		all &= r->workers[i] != NULL &&
		    load_acquire(&r->workers[i]->epoch) == w->placement.epoch;
	lock_release(&r->lock);
	return all;
}

static bool
mark_begin(struct replicate_worker *w, uint64_t discard)
{
	if (w->mark_walk == NULL && (w->mark_walk = calloc(1, sizeof(*w->mark_walk))) == NULL)
		return false;
	w->mark_walk->epoch = w->placement.epoch;
	w->mark_walk->discard = discard;
	w->mark_walk->ranges = discard != 0 ? load_acquire(&w->replicate->discarded) : NULL;
	item_scan_begin(&w->mark_walk->scan, w->replicate->store, &mark_ops, w->mark_walk);
	return true;
}

/* All marks are right. Where items could be stale, the walk may have removed copies that had just
 * come: a round of anti-entropy with each peer brings them back. The requests come first, or another
 * worker could resume an earlier round and count it as complete. */
static void
mark_finish(struct replicate_worker *w)
{
	const uint64_t discard = w->mark_walk->discard;

	if (discard != 0 || w->placement.stale != NULL) {
		lock_take(&w->replicate->lock);
		lacks_request_all(w->replicate, "this node has dropped stale items");
		lock_release(&w->replicate->lock);
	}
	if (discard != 0)
		store_release(&w->replicate->discards_done, discard);
	else
		store_release(&w->replicate->marked_epoch, w->placement.epoch);
	mark_free(w);
}

/* Continues the walk until the time UNTIL. */
static void
mark_continue(struct replicate_worker *w, uint64_t until)
{
	while (mark_batch(w))
		if (w->replicate->transport->clock() >= until)
			return;
	mark_finish(w);
}

void
mark_free(struct replicate_worker *w)
{
	if (w->mark_walk != NULL)
		item_scan_fini(&w->mark_walk->scan);
	free(w->mark_walk);
	w->mark_walk = NULL;
}

void
replicate_suspend(struct replicate *r, bool suspended)
{
	store_release(&r->suspended, suspended);
}

/* The release pairs with the acquire in discard_slice: a walk never has a later number than ranges. */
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

/* Begins or continues the walk that removes all items, in place of any other. */
static void
discard_slice(struct replicate_worker *w)
{
	const uint64_t number = load_acquire(&w->replicate->discards);

	if ((w->mark_walk != NULL && w->mark_walk->discard == number) || mark_begin(w, number))
		mark_continue(w, w->replicate->transport->clock() + SLICE_STALE_US);
}

bool
mark_slice(struct replicate_worker *w)
{
	ASSERT(replicate_worker_is_own(w));
	if (w->id != 0 || !w->has_placement || load_acquire(&w->replicate->suspended))
		return false;
	if (replicate_discards(w->replicate)) {
		discard_slice(w);
		return true;
	}
	if (load_relaxed(&w->replicate->marked_epoch) == w->placement.epoch)
		return false;
	if (!all_workers_have_placement(w))
		return true;
	if (load_relaxed(&w->replicate->marked_epoch) >= w->placement.own_since) {
		store_release(&w->replicate->marked_epoch, w->placement.epoch);
		return false;
	}
	if ((w->mark_walk == NULL || w->mark_walk->epoch < w->placement.own_since) &&
	    !mark_begin(w, 0))
		return true;
	mark_continue(w,
	    w->replicate->transport->clock() +
		(w->placement.stale != NULL ? SLICE_STALE_US : SLICE_US));
	return w->mark_walk != NULL;
}

/* A walk for an earlier placement is begun anew by mark_slice. */
bool
mark_go_on(struct replicate_worker *w, uint64_t until)
{
	ASSERT(replicate_worker_is_own(w));
	if (w->mark_walk == NULL)
		return false;
	if (w->mark_walk->discard == 0 &&
	    (w->mark_walk->epoch < w->placement.own_since || !all_workers_have_placement(w)))
		return false;
	mark_continue(w, until);
	return w->mark_walk != NULL;
}
