/* server/replicate/partial/partial.c: see partial.h. */
#include "server/replicate/partial/partial.h"

#include <sys/param.h>

#include "base/assert.h"
#include "base/progress.h"
#include "cluster/changes.h"
#include "server/core/durable.h"
#include "server/replicate/edits/log.h"
#include "server/replicate/lacks.h"
#include "server/replicate/placement.h"
#include "slab/flush.h"

/* A recording lasts for so long after it was last asked for; and longer if a failback may follow. */
#define LINGER_US   2000000u
#define FAILBACK_US 60000000u

#define SEED_WORK 256u /* of one key, as in base/progress.h */

static void
observe(void *context, const struct store_mutation *m)
{
	if (m->key != NULL && m->event != STORE_EVENT_EXPIRE)
		changed_keys_add(context, m->key);
}

void
partial_init(struct replicate *r)
{
	changed_keys_init(&r->partial.keys, r->options.backlog);
}

void
partial_fini(struct replicate *r)
{
	changed_keys_fini(&r->partial.keys);
	topology_free(&r->partial.base);
}

/* ---------------------------------------------------------------- lapses */

void
partial_lapse(struct replicate_peer *peer)
{
	(void)add_relaxed(&peer->partial.lapses, 1);
}

void
partial_lapse_all(struct replicate *r)
{
	(void)add_relaxed(&r->partial.lapses, 1);
}

void
replicate_leave_behind(struct replicate *r, uint64_t node_id)
{
	struct replicate_peer *peer = replicate_peer_get(r, node_id);

	if (peer != NULL)
		partial_lapse(peer);
}

uint64_t
partial_lapses(const struct replicate_peer *peer)
{
	return load_relaxed(&peer->partial.lapses) + load_relaxed(&peer->replicate->partial.lapses);
}

void
partial_meet(struct replicate_peer *peer)
{
	raise_relaxed(&peer->partial.answered, partial_lapses(peer));
}

/* The digests of a round that the peer began may be older than a lapse before its first frame. They
 * are later than the beginning of its previous round. */
void
partial_note_full_round(struct replica_session *session, const struct lacks_round *round)
{
	struct replicate *r = session->worker->replicate;
	struct partial_peer *p = &session->peer->partial;

	lock_take(&r->lock); /* is_lapse must see all of this or nothing */
	raise_relaxed(&p->covered, round->initiator ? round->lapses : load_relaxed(&p->answered));
	if (!round->initiator)
		raise_relaxed(&p->answered, round->lapses);
	raise_relaxed(&p->recording, r->partial.recording);
	raise_relaxed(&p->epoch, round->epoch);
	store_relaxed(&p->incarnation, session->peer_incarnation);
	lock_release(&r->lock);
}

static bool
needs_full_round(const struct replicate_peer *peer)
{
	const struct partial_peer *p = &peer->partial;
	const uint64_t incarnation = load_relaxed(&p->incarnation);

	return incarnation == 0 || incarnation != load_relaxed(&peer->last_incarnation) ||
	    load_relaxed(&p->epoch) < load_relaxed(&p->since) ||
	    load_relaxed(&p->covered) < partial_lapses(peer);
}

/* The topology EPOCH is a lapse with all peers. */
static void
lapse_in(struct replicate *r, uint64_t epoch)
{
	struct replicate_peer *peer;

	ASSERT(lock_is_held(&r->lock));
	LIST_FOREACH(peer, &r->peers, entry)
		raise_relaxed(&peer->partial.since, epoch);
	raise_relaxed(&r->partial.epoch, epoch);
	mark_forget_base(r);
}

/* ---------------------------------------------------------------- beginning and ending */

static bool
is_of_use(const struct replicate *r)
{
	const struct replicate_peer *peer;

	if (DURABLE_COPY(FULL_ROUNDS, load_relaxed(&r->is_durable)))
		return false;
	LIST_FOREACH(peer, &r->peers, entry)
		if (!needs_full_round(peer))
			return true;
	return false;
}

/* A worker that finds the new number finds the observer too, so its writes are either seeds or
 * observed. */
bool
partial_begin(struct replicate *r)
{
	struct partial *p = &r->partial;

	ASSERT(lock_is_held(&r->lock));
	p->needed_at = r->transport->clock();
	if (!partial_records(p) && is_of_use(r)) {
		p->knows_marks = load_relaxed(&p->ahead) <= p->epoch;
		changed_keys_open(&p->keys);
		store_observe(r->store, observe, &p->keys);
		store_release(&p->recording, p->recording + 1);
	}
	return partial_is_complete(p);
}

void
partial_note_ahead(struct replicate *r, uint64_t epoch)
{
	if (!partial_records(&r->partial)) {
		lock_take(&r->lock);
		(void)partial_begin(r);
		lock_release(&r->lock);
	}
	raise_relaxed(&r->partial.ahead, epoch);
}

void
partial_note_name(struct replicate *r, struct slice name)
{
	if (partial_records(&r->partial)) {
		const struct store_key key = store_key(r->store, name.ptr, name.len);

		changed_keys_add(&r->partial.keys, &key);
	}
}

/* Whether the recording has nothing that the peer of SESSION lacks. */
static bool
is_in_sync(const struct replica_session *session)
{
	return load_relaxed(&session->peer->compared) >=
	    placement_since(session->worker, session->node);
}

static bool
is_needed(const struct replicate_worker *w)
{
	const struct replicate *r = w->replicate;
	const uint64_t unused = r->transport->clock() - r->partial.needed_at;

	if (r->partial.rounds > 0 || mark_uses_recording(r) ||
	    w->placement.epoch != r->partial.epoch)
		return true;
	if (!partial_is_complete(&r->partial))
		return false;
	if (unused < LINGER_US)
		return true;
	for (unsigned i = 0; i < w->placement.count; i++) {
		const struct replica_session *session = w->outgoing[i];

		if (session == NULL || needs_full_round(session->peer) ||
		    load_relaxed(&session->peer->freshness.exited))
			continue;
		if (!is_in_sync(session) ||
		    (unused < FAILBACK_US && !(w->eligible && placement_is_eligible(w, i))))
			return true;
	}
	return false;
}

static bool
all_have_placement(const struct replicate_worker *w, bool must_have_seeded)
{
	const struct replicate *r = w->replicate;

	ASSERT(lock_is_held(&r->lock)); /* keeps the workers from being freed */
	for (unsigned i = 0; i < r->options.workers; i++) {
		const struct replicate_worker *other = r->workers[i];

		if (other == NULL || load_acquire(&other->epoch) != w->placement.epoch ||
		    (must_have_seeded && load_acquire(&other->seeded) != r->partial.recording))
			return false;
	}
	return true;
}

/* A peer that needs a full round anyway gets no lapse, because that round may be under way. */
static void
end(struct replicate_worker *w)
{
	struct replicate *r = w->replicate;
	struct replicate_peer *peer;

	LIST_FOREACH(peer, &r->peers, entry) {
		const unsigned node = placement_node(w, peer->id);

		if (load_relaxed(&peer->compared) < placement_since(w, node) &&
		    !needs_full_round(peer))
			partial_lapse(peer);
	}
	store_unobserve(r->store, observe, &r->partial.keys);
	changed_keys_close(&r->partial.keys);
	mark_forget_base(r);
}

void
partial_tick(struct replicate_worker *w)
{
	struct replicate *r = w->replicate;

	partial_seed(w);
	if (w->id != 0 || !partial_records(&r->partial))
		return;
	lock_take(&r->lock);
	if (!is_needed(w) && all_have_placement(w, false))
		end(w);
	lock_release(&r->lock);
}

/* ---------------------------------------------------------------- seeds */

static void
seed_job(void *context, const struct store_key *key)
{
	changed_keys_add(context, key);
}

/* Returns the position in W's backlog from which PEER may lack writes. */
static uint64_t
seed_for(struct replicate_worker *w, struct replicate_peer *peer, const struct replica_session *s)
{
	struct replicate *r = w->replicate;
	const uint64_t incarnation = load_relaxed(&peer->last_incarnation);
	uint64_t acked = 0;

	if (incarnation == 0)
		return w->backlog.head;
	if (s != NULL && s->incarnation == incarnation)
		acked = session_acked(s);
	if (acked < w->backlog.tail || load_relaxed(&peer->freshness.exited)) {
		partial_lapse(peer);
		return w->backlog.head;
	}
	lock_take(&r->logs[w->id].lock);
	jobs_visit(&peer->followers[w->id].jobs, seed_job, &r->partial.keys);
	lock_release(&r->logs[w->id].lock);
	return acked;
}

/* The markers in the backlog have the keys of the edit logs' entries. A group that is still open
 * has neither. */
void
partial_seed(struct replicate_worker *w)
{
	struct replicate *r = w->replicate;
	const uint64_t recording = load_acquire(&r->partial.recording);
	uint64_t position = w->backlog.head;
	const struct backlog_entry *e;

	ASSERT(replicate_worker_is_own(w));
	if (likely(w->seeded == recording))
		return;
	for (unsigned i = 0; i < w->placement.count; i++) {
		struct replicate_peer *peer;

		if (i == w->placement.self)
			continue;
		peer = replicate_peer_get(r, w->placement.ids[i]);
		if (peer != NULL)
			position = MIN(position, seed_for(w, peer, w->outgoing[i]));
	}
	while (partial_is_complete(&r->partial) &&
	    (e = backlog_next(&w->backlog, &position)) != NULL) {
		partial_note_name(r, slice_of(e->key, e->nkey));
		progress_add(SEED_WORK);
	}
	if (w->open_groups > 0)
		store_relaxed(&r->partial.keys.is_incomplete, true);
	store_release(&w->seeded, recording);
}

/* ---------------------------------------------------------------- topologies */

/* What a topology change means for this node's recording. */
struct passing {
	const struct topology *to;
	struct changes step;  /* from the last topology to TO */
	struct changes whole; /* from the base to TO */
	bool has_base;
};

/* The recording does not cover keys that the two nodes begin to share, nor those that one of them
 * takes over from a third node, whose writes in flight are no seeds. It does cover keys that only return
 * to them, unless there was a lapse meanwhile: a full round between two replicas repairs less. */
static bool
is_lapse(const struct passing *p, const struct replicate_peer *peer)
{
	unsigned node;

	if (!topology_find_id(p->to, peer->id, &node))
		return true;
	if (!p->step.shared[node])
		return false;
	if (!p->has_base || p->step.keys[node])
		return true;
	if (!p->step.from_third[node])
		return false;
	return p->whole.from_third[node] || needs_full_round(peer) ||
	    load_relaxed(&peer->partial.recording) == peer->replicate->partial.recording;
}

/* Returns false if memory is out. */
static bool
keep_base(struct replicate *r, const struct topology *from)
{
	struct partial *p = &r->partial;

	if (p->base != NULL && p->base_recording == p->recording)
		return true;
	topology_free(&p->base);
	p->base_recording = p->recording;
	if (p->knows_marks)
		mark_keep_base(r, topology_epoch(from));
	return topology_renew(&p->base, from, topology_epoch(from)) == TOPOLOGY_OK;
}

static bool
changes_anything(const struct passing *p)
{
	bool any = p->step.own;

	for (unsigned i = 0; i < topology_count(p->to); i++)
		any |= p->step.shared[i];
	return any;
}

/* The recording cannot end between the two locked parts, because no worker has TO yet. */
void
replicate_pass_topology(
    struct replicate *r, const struct topology *from, const struct topology *to, uint64_t self)
{
	struct passing p = {.to = to};
	const uint64_t epoch = topology_epoch(to);
	const bool follows = topology_epoch(from) == load_relaxed(&r->partial.epoch) &&
	    topology_epoch(from) + 1 == epoch && topology_regrouped(from, to) == 0 &&
	    !DURABLE_TOPOLOGY(FULL_ROUNDS, from) && !DURABLE_TOPOLOGY(FULL_ROUNDS, to);
	struct replicate_peer *peer;

	if (follows)
		changes_between(from, to, self, &p.step);
	lock_take(&r->lock);
	if (!follows)
		lapse_in(r, epoch);
	else if (changes_anything(&p) || partial_records(&r->partial))
		p.has_base = partial_begin(r) && keep_base(r, from);
	raise_relaxed(&r->partial.epoch, epoch);
	lock_release(&r->lock);
	if (p.has_base && topology_digest(r->partial.base) == topology_digest(from))
		p.whole = p.step;
	else if (p.has_base)
		changes_between(r->partial.base, to, self, &p.whole);
	lock_take(&r->lock);
	LIST_FOREACH(peer, &r->peers, entry)
		if (is_lapse(&p, peer))
			raise_relaxed(&peer->partial.since, epoch);
	if (!p.has_base || p.step.held)
		mark_forget_base(r);
	else if (!p.whole.own)
		mark_return_to_base(r, epoch);
	lock_release(&r->lock);
}

void
partial_take_placement(struct replicate_worker *w, uint64_t epoch)
{
	struct replicate *r = w->replicate;

	partial_seed(w);
	if (epoch <= load_relaxed(&r->partial.epoch))
		return;
	lock_take(&r->lock);
	lapse_in(r, epoch);
	lock_release(&r->lock);
}

/* ---------------------------------------------------------------- rounds */

/* The peer may lack a flush mark that this node still keeps. */
static bool
is_allowed(const struct replica_session *session)
{
	const struct replicate_worker *w = session->worker;

	return !session->is_before_0_6 && !DURABLE(FULL_ROUNDS, w) && session->node != NODE_NONE &&
	    session->peer_incarnation == load_relaxed(&session->peer->partial.incarnation) &&
	    !needs_full_round(session->peer) && store_flush_stats(w->replicate->store).marks == 0;
}

bool
partial_acquire(struct replica_session *session)
{
	struct replicate *r = session->worker->replicate;
	bool is_possible;

	if (!is_allowed(session))
		return false;
	lock_take(&r->lock);
	is_possible = partial_begin(r) && !needs_full_round(session->peer);
	r->partial.rounds += is_possible;
	lock_release(&r->lock);
	partial_seed(session->worker);
	return is_possible;
}

void
partial_release(struct replica_session *session)
{
	struct replicate *r = session->worker->replicate;

	lock_take(&r->lock);
	ASSERT(r->partial.rounds > 0);
	r->partial.rounds--;
	r->partial.needed_at = r->transport->clock();
	lock_release(&r->lock);
}

bool
partial_is_possible(const struct replica_session *session)
{
	return partial_is_complete(&session->worker->replicate->partial) && is_allowed(session);
}

bool
partial_is_ready(const struct replicate_worker *w, bool has_seeds)
{
	bool is_ready;

	lock_take(&w->replicate->lock);
	is_ready = all_have_placement(w, has_seeds);
	lock_release(&w->replicate->lock);
	return is_ready;
}
