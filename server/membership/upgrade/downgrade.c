/* server/membership/upgrade/downgrade.c: see downgrade.h. */
#include "server/membership/upgrade/downgrade.h"

#include <string.h>

#include "base/monotonic.h"
#include "server/core/compat.h"
#include "server/grant/grant.h"
#include "server/link/cluster.h"
#include "server/membership/upgrade/compat.h"
#include "server/pools/pools.h"
#include "server/stats/stats.h"

#define SLICE_MS  2u /* of each tick */
#define FOUND_MAX 32u

/* A visitor must not call the store, so a step of the walk first collects its keys. */
struct finding {
	const struct cluster_worker *worker;
	bool replicas_too;
	unsigned count;
	struct found_key {
		uint8_t len;
		char bytes[STORE_KEY_MAX];
	} keys[FOUND_MAX];
};

static bool
is_primary(const struct cluster_worker *cw, const struct store_key *key)
{
	return cluster_owns(
	    cw->cluster, cw->topology, topology_point(cw->topology, slice_of(key->data, key->len)));
}

static void
find(void *context, const struct store_key *key, const struct store_view *view, int slab_class)
{
	struct finding *f = context;

	(void)slab_class;
	if (f->count == FOUND_MAX || !store_view_is_extended(key, view) ||
	    !(f->replicas_too || is_primary(f->worker, key)))
		return;
	memcpy(f->keys[f->count].bytes, key->data, key->len);
	f->keys[f->count++].len = (uint8_t)key->len;
}

static void
find_new(void *context, const struct store_key *key UNUSED, const struct store_view *view,
    int slab_class UNUSED)
{
	*(bool *)context |= view->ms != 0 || view->type != STORE_STRING;
}

bool
downgrade_is_needed(struct store *st)
{
	uint64_t cursor = 0;
	bool found = false;

	while (store_walk(st, &cursor, find_new, &found) && !found)
		continue;
	return found;
}

/* A memcached client may have replaced the item since the walk found it. */
static void
remove_found(struct worker *w, const struct found_key *found)
{
	const struct store_key key = store_key(w->store, found->bytes, found->len);
	const bool primary = is_primary(w->cluster, &key);
	struct store_entry entry;

	store_enter_from(w->store, &key, &entry, primary ? STORE_FROM_CLIENT : STORE_FROM_SELF);
	if (entry.found && store_view_is_extended(&key, &entry.view)) {
		(primary ? store_entry_delete : store_entry_drop)(&entry);
		bump_relaxed(&w->cluster->cluster->downgrade.deleted, primary);
	}
	store_leave(&entry);
}

/* Returns false at the end of the walk. A step that may have left keys out is repeated. */
static bool
step(struct worker *w, struct cluster_downgrade *d)
{
	uint64_t next = d->cursor;
	struct finding f;
	bool more;

	f.worker = w->cluster;
	f.replicas_too = compat_phase(d->state) == COMPAT_CLOSED;
	f.count = 0;
	more = store_walk(w->store, &next, find, &f);
	for (unsigned i = 0; i < f.count; i++)
		remove_found(w, &f.keys[i]);
	if (f.count == FOUND_MAX)
		return true;
	d->cursor = next;
	return more;
}

/* Whether every worker has ended a turn with WORD, and so has no Redis write under way. */
static bool
all_workers_refuse(const struct server *server, uint32_t word)
{
	for (uint32_t i = 0; i < server->worker_count; i++)
		if (load_acquire(&server->workers[i]->cluster->compat_told) != word)
			return false;
	return true;
}

static bool
is_pending(const struct cluster *cl, uint32_t word)
{
	return compat_phase(word) != COMPAT_MARKED && (word & COMPAT_HOLDS) &&
	    load_relaxed(&cl->downgrade.done) != (word & ~COMPAT_HOLDS);
}

/* The walk deletes keys without claiming them, so it runs inside a barrier. */
static bool
may_walk(struct worker *w, uint32_t word)
{
	struct cluster *cl = w->cluster->cluster;
	struct grant_barrier barrier = {cl->downgrade.barrier};
	const bool is_due = is_pending(cl, word) && w->cluster->standing == CLUSTER_ANSWERS &&
	    all_workers_refuse(w->server, word);

	(is_due ? grant_barrier_begin : grant_barrier_end)(cl, &barrier);
	cl->downgrade.barrier = barrier.number;
	return is_due && grant_barrier_has_passed(cl, &barrier);
}

void
downgrade_tick(struct worker *w)
{
	struct cluster *cl = w->cluster->cluster;
	struct cluster_downgrade *d = &cl->downgrade;
	uint32_t word = load_relaxed(&w->server->compat);
	uint64_t end;

	if (w->id != 0 || !may_walk(w, word))
		return;
	if (d->state != (word & ~COMPAT_HOLDS) || d->epoch != topology_epoch(w->cluster->topology))
		d->cursor = 0;
	d->state = word & ~COMPAT_HOLDS;
	d->epoch = topology_epoch(w->cluster->topology);
	for (end = monotonic_ms() + SLICE_MS; step(w, d);)
		if (monotonic_ms() >= end)
			return;
	if (compat_phase(word) == COMPAT_CLOSED)
		compat_let_go(cl, word);
	else
		store_relaxed(&d->done, d->state);
}

void
downgrade_tell(const struct cluster *cl, struct stats_sink *sink)
{
	const uint32_t word = load_relaxed(&cl->server->compat);
	const struct stats_label *label = NULL;

	STAT(compat_state, GAUGE, "number", word & ~COMPAT_HOLDS, "see cluster/compat_state.h");
	STAT(compat_pending, GAUGE, "number", is_pending(cl, word), "1 until the walk has ended");
	STAT(compat_pools, GAUGE, "number", pools_exist(cl->server->pools), "1 if there are pools");
	STAT(compat_deleted, COUNTER, "items", load_relaxed(&cl->downgrade.deleted),
	    "items that this node has deleted as their primary");
}
