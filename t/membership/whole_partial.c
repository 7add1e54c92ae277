/* t/membership/whole_partial.c: checks the invariants of partial resyncs, and of the scan that a
 * failback shortens, in every simulation (whole.h). It compares whole stores, as the nodes do not. */
#include "server/replicate/placement.h"
#include "server/replicate/round.h"
#include "slab/flush.h"
#include "t/membership/whole.h"
#include "t/membership/whole_wrap.h"

struct item_state {
	uint64_t seqno; /* 0 = no item */
	bool expires, is_copy;
};

static void
append_key(void *keys, const struct store_key *key, const struct store_view *view, int class)
{
	(void)view;
	(void)class;
	buffer_append_counted(keys, slice_of(key->data, key->len));
}

static void
append_keys(struct store *st, struct buffer *keys)
{
	struct store_scan scan = {0};

	while (store_scan(st, &scan, append_key, keys))
		continue;
}

static struct item_state
state_of(struct store *st, struct slice name)
{
	const struct store_key key = store_key(st, name.ptr, name.len);
	struct item_state state = {0};
	struct store_entry entry;

	store_enter(st, &key, &entry);
	if (entry.found)
		state = (struct item_state){store_view_seqno(&entry.view), entry.view.exptime != 0,
		    entry.view.marks & STORE_COPY};
	store_leave(&entry);
	return state;
}

static _Noreturn void
fail(const char *what, struct slice key)
{
	whole_print(world);
	panic("node %s: %s: %.*s", world->current->name, what, (int)key.len, key.ptr);
}

/* ---------------------------------------------------------------- recordings */

static bool
has_recorded(struct replicate *r, struct slice name)
{
	struct changed_keys *set = &r->partial.keys;
	const uint64_t hash = store_key(r->store, name.ptr, name.len).hash;
	struct buffer step = {0};
	struct slice rest, key;
	bool has = false;

	changed_keys_read(set, changed_keys_step(set, hash), &step);
	for (rest = buffer_bytes(&step); changed_keys_take(&rest, &key);)
		has |= slice_equal(key, name);
	buffer_fini(&step);
	return has;
}

/* Returns the peer's side of the partial round on SESSION, or NULL if that could not end it. */
static const struct replica_session *
other_side(const struct replica_session *session)
{
	const struct replica_session *other;

	for (struct whole_node *n = world->nodes; n < world->nodes + world->options.count; n++) {
		if (n->id != session->peer->id || n->phase == WHOLE_DOWN)
			continue;
		LIST_FOREACH(other, &n->cluster->replicate->workers[0]->sessions, entry)
			if (other->anti_entropy != NULL &&
			    other->anti_entropy->mine.seed == session->anti_entropy->mine.seed)
				return partial_is_possible(other) ? other : NULL;
	}
	return NULL;
}

/* Each node sees for itself what has expired. */
static void
check_key(const struct replica_session *session, struct replicate *other, struct slice key)
{
	struct replicate_worker *w = session->worker;
	const struct item_state ours = state_of(w->replicate->store, key);
	const struct item_state theirs = state_of(other->store, key);
	const unsigned primary = placement_primary(w, key);

	if (!placement_both_hold(w, key, session->node) ||
	    (primary != w->placement.self && primary != session->node))
		return;
	if (ours.seqno == theirs.seqno || (ours.seqno == 0 && theirs.expires) ||
	    (theirs.seqno == 0 && ours.expires))
		return;
	if (!has_recorded(w->replicate, key) && !has_recorded(other, key))
		fail("a partial resync leaves out a key that differs", key);
}

static void
check_recordings(const struct replica_session *session)
{
	const struct replica_session *other = other_side(session);
	const struct replicate_worker *w = session->worker;
	struct buffer keys = {0};
	struct slice rest, key;

	if (other == NULL || !partial_is_possible(session) ||
	    other->worker->placement.epoch != w->placement.epoch ||
	    store_flushed(other->worker->replicate->store) != store_flushed(w->replicate->store))
		return;
	world->partial_rounds++;
	append_keys(w->replicate->store, &keys);
	append_keys(other->worker->replicate->store, &keys);
	for (rest = buffer_bytes(&keys); slice_take_counted(&rest, &key);)
		check_key(session, other->worker->replicate, key);
	buffer_fini(&keys);
}

WRAP(bool, round_walk_begin,
    (struct round_walk * walk, const struct lacks_round *round, enum pass_kind kind, uint64_t seed,
	const struct digest_set *parts))
{
	if (kind == PASS_CHANGED_ITEMS && round->initiator)
		check_recordings(walk->session);
	return __real_round_walk_begin(walk, round, kind, seed, parts);
}

/* ---------------------------------------------------------------- marks */

/* A frame of a later topology may have made an item a copy early. */
static void
check_marks(struct replicate_worker *w)
{
	struct replicate *r = w->replicate;
	struct buffer keys = {0};
	struct slice rest, key;

	append_keys(r->store, &keys);
	for (rest = buffer_bytes(&keys); slice_take_counted(&rest, &key);) {
		const struct item_state item = state_of(r->store, key);
		const bool is_primary = placement_is_primary(w, key, w->placement.self);

		if (item.seqno != 0 && !is_primary && !item.is_copy)
			fail("a replica's item has no mark", key);
		if (is_primary && item.is_copy && r->partial.ahead <= w->placement.epoch)
			fail("a primary's item has the mark of a copy", key);
	}
	buffer_fini(&keys);
}

WRAP(bool, mark_slice, (struct replicate_worker * w))
{
	struct mark_walk *walk = &w->replicate->mark_walk;
	const bool more = __real_mark_slice(w);

	if (walk->undoes && !walk->runs &&
	    replicate_marked_epoch(w->replicate) == w->placement.epoch &&
	    world->current->checked_marks != w->placement.epoch) {
		world->current->checked_marks = w->placement.epoch;
		world->short_scans++;
		check_marks(w);
	}
	return more;
}
