/* server/replicate/round_walk.c: see round_walk.h. */
#include "server/replicate/round_walk.h"

#include <string.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "cluster/md5_lanes.h"
#include "server/replicate/compare.h"
#include "server/replicate/placement.h"
#include "server/replicate/state.h"

/* Items that wait for their points. The keys are copies, because their stripes are unlocked. */
struct batch {
	const struct round_walk *walk;
	bool needs_points;
	unsigned count;
	struct digest_item items[MD5_LANES];
	struct slice keys[MD5_LANES];
	char names[MD5_LANES][STORE_KEY_MAX];
};

static void
batch_flush(struct batch *b)
{
	const struct round_walk *walk = b->walk;
	uint32_t points[MD5_LANES];

	if (b->count == 0)
		return;
	topology_points(walk->session->worker->placement.topology, b->keys, b->count, points);
	for (unsigned i = 0; i < b->count; i++) {
		struct digest_item *item = &b->items[i];

		if (!compare_is_shared(walk->session, points[i], item->seqno))
			continue;
		item->key = b->keys[i];
		if (walk->parts != NULL)
			compare_add_trust(walk->session, points[i], item);
		walk->visit(walk->context, item);
	}
	b->count = 0;
}

static void
collect(void *context, const struct store_key *key, const struct store_view *view, int class UNUSED)
{
	struct batch *b = context;
	const struct round_walk *walk = b->walk;
	struct digest_item *item = &b->items[b->count];

	if (walk->parts != NULL &&
	    !digest_set_has(walk->parts, digest_part(walk->seed, slice_of(key->data, key->len))))
		return;
	compare_describe(walk->session, walk->initiator, key, view, item);
	if (!b->needs_points) {
		walk->visit(walk->context, item);
		return;
	}
	b->keys[b->count] = slice_of(memcpy(b->names[b->count], key->data, key->len), key->len);
	if (++b->count == MD5_LANES)
		batch_flush(b);
}

/* A witness shares no item. The simulators' topologies only hash keys, and lack the nodes. */
static bool
is_witness(const struct replica_session *session)
{
	const struct topology *t = session->worker->placement.topology;

	return session->node < topology_count(t) && topology_node(t, session->node)->witness;
}

void
round_walk_step(struct round_walk *walk)
{
	const struct replicate_worker *w = walk->session->worker;
	struct batch b; /* an initializer would clear the names */

	ASSERT(!walk->is_done);
	b.walk = walk;
	b.needs_points =
	    walk->parts != NULL || !placement_all_hold(w) || w->placement.stale != NULL;
	b.count = 0;
	walk->is_done = is_witness(walk->session) ||
	    !store_walk(w->replicate->store, &walk->cursor, collect, &b);
	batch_flush(&b);
	(void)add_relaxed(&w->replicate->progress, 1);
}

/* The turn guards no data, so its accesses are relaxed. */
bool
round_walk_take_turn(struct round_walk *walk)
{
	if (!walk->has_turn)
		walk->has_turn =
		    !__atomic_exchange_n(&walk->session->peer->is_listing, true, __ATOMIC_RELAXED);
	return walk->has_turn;
}

bool
round_walk_awaits_turn(const struct round_walk *walk)
{
	return !walk->has_turn && load_relaxed(&walk->session->peer->is_listing);
}

void
round_walk_end_turn(struct round_walk *walk)
{
	if (walk->has_turn)
		store_relaxed(&walk->session->peer->is_listing, false);
	walk->has_turn = false;
}
