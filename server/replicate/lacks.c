/* server/replicate/lacks.c: see lacks.h. */
#include "server/replicate/lacks.h"

#include "base/assert.h"
#include "base/atomics.h"
#include "cluster/agreement/complete.h"
#include "server/core/durable.h"
#include "server/replicate/placement.h"
#include "server/replicate/state.h"
#include "server/replicate/trace.h"

/* Flags of the first frame on a link. Nodes of 0.2.0 know only GREETING_ITEMS. */
enum {
	GREETING_ITEMS = 1,      /* the sender has items */
	GREETING_SOURCE = 2,     /* the sender knows the flags below */
	GREETING_GAP = 4,        /* the receiver has missed writes of the sender */
	GREETING_ALONE = 8,      /* the sender accepted writes before it first met the receiver */
	GREETING_KNOWN = 16,     /* the sender met an earlier process of the receiver */
	GREETING_LOADED = 32,    /* the sender loaded a memory file; the id is its last version */
	GREETING_POSITIONS = 64, /* the sender has a table of positions, and will report them */
};

/* ---------------------------------------------------------------- events */

/* Notes since when a resync with PEER is due, for the statistics. Call it before the epoch of the
 * placement or PEER's COMPARED says so. */
static void
anti_entropy_due(struct replicate_peer *peer)
{
	if (load_relaxed(&peer->compared) != 0 || load_relaxed(&peer->due_since) == 0)
		store_relaxed(&peer->due_since, peer->transport->clock());
}

static void
request(struct replicate_peer *peer, const char *why)
{
	trace_peer(peer, "resync requested", why);
	anti_entropy_due(peer);
	store_relaxed(&peer->compared, 0);
	(void)add_relaxed(&peer->anti_entropy_wanted, 1);
}

void
anti_entropy_request(struct replicate_peer *peer, const char *why)
{
	partial_lapse(peer);
	request(peer, why);
}

/* The lock keeps the recording from ending before the request. */
void
lacks_request_key(struct replicate_peer *peer, const struct store_key *key, const char *why)
{
	struct replicate *r = peer->replicate;

	lock_take(&r->lock);
	if (partial_begin(r) && key != NULL)
		partial_note(&r->partial, key);
	request(peer, why);
	lock_release(&r->lock);
}

void
lacks_request_changes(struct replicate_peer *peer, const char *why)
{
	lacks_request_key(peer, NULL, why);
}

void
lacks_request_all(struct replicate *r, const char *why)
{
	struct replicate_peer *peer;

	ASSERT(lock_is_held(&r->lock));
	LIST_FOREACH(peer, &r->peers, entry)
		if (load_relaxed(&peer->incarnation) != 0)
			anti_entropy_request(peer, why);
}

void
lacks_doubt(struct replicate_peer *peer, enum source_trust trust, const char *why)
{
	uint64_t number = add_relaxed(&peer->doubts, 1) + 1;

	ASSERT(trust != SOURCE_CURRENT);
	if (trust == SOURCE_VOID)
		raise_relaxed(&peer->last_void, number);
	anti_entropy_request(peer, why);
}

void
lacks_doubt_changes(struct replicate_peer *peer, const char *why)
{
	(void)add_relaxed(&peer->doubts, 1);
	lacks_request_changes(peer, why);
}

void
lacks_gap(struct replicate_peer *peer, const char *why)
{
	(void)add_relaxed(&peer->gaps, 1);
	anti_entropy_request(peer, why);
}

void
replicate_doubt(struct replicate *r, uint64_t node_id, enum source_trust trust)
{
	struct replicate_peer *peer = replicate_peer_get(r, node_id);

	if (peer == NULL)
		panic("out of memory for the state of a peer");
	lacks_doubt(peer, trust, "this node may have missed its writes");
}

void
replicate_doubt_changes(struct replicate *r, uint64_t node_id)
{
	struct replicate_peer *peer = replicate_peer_get(r, node_id);

	if (peer == NULL)
		panic("out of memory for the state of a peer");
	lacks_doubt_changes(peer, "this node may have missed its writes");
}

void
replicate_vouch(struct replicate *r, uint64_t node_id)
{
	struct replicate_peer *peer = replicate_peer_get(r, node_id);

	if (peer != NULL)
		raise_relaxed(&peer->doubts_cleared, load_relaxed(&peer->doubts));
}

void
replicate_vouch_for_log(struct replicate *r, uint64_t node_id)
{
	struct replicate_peer *peer = replicate_peer_get(r, node_id);

	replicate_vouch(r, node_id);
	if (peer != NULL)
		store_relaxed(&peer->logged, true);
}

void
replicate_set_learner_rank(struct replicate *r, uint64_t node_id, uint8_t rank)
{
	struct replicate_peer *peer = replicate_peer_get(r, node_id);

	if (peer == NULL)
		panic("out of memory for the state of a peer");
	store_relaxed(&peer->learner_rank, rank);
}

uint8_t
replicate_learner_rank(struct replicate *r, uint64_t node_id)
{
	const struct replicate_peer *peer = replicate_peer_get(r, node_id);

	return peer != NULL ? load_relaxed(&peer->learner_rank) : RANK_SUCCESSOR;
}

void
replicate_compare(struct replicate *r, uint64_t node_id)
{
	struct replicate_peer *peer = replicate_peer_get(r, node_id);

	if (peer != NULL)
		anti_entropy_request(peer, "this node may lack items");
}

void
replicate_compare_changes(struct replicate *r, uint64_t node_id)
{
	struct replicate_peer *peer = replicate_peer_get(r, node_id);

	if (peer != NULL)
		lacks_request_changes(peer, "this node may lack items");
}

/* ---------------------------------------------------------------- links */

/* Notes the peer's INCARNATION in *KNOWN. Returns the one before; of several workers, only one
 * finds it changed. */
static uint64_t
exchange_incarnation(uint64_t *known, uint64_t incarnation)
{
	return __atomic_exchange_n(known, incarnation, __ATOMIC_RELAXED);
}

/* Writes that this node accepted alone may have lower versions than older items of the peer. */
static void
note_contact(struct replicate *r, struct replicate_peer *peer, uint64_t incarnation)
{
	lock_take(&r->lock);
	if (peer->first_incarnation == 0) {
		store_relaxed(&peer->first_incarnation, incarnation);
		store_relaxed(&peer->wrote_alone, load_relaxed(&r->wrote_alone));
		if (peer->wrote_alone)
			lacks_gap(peer, "gap: this node accepted writes before they met");
	}
	lock_release(&r->lock);
}

/* A primary that restarts empty is refilled by its replicas. If this node had lost touch with the
 * previous process, that process may have deleted or overwritten any of the items. */
static void
note_restart(struct replicate_peer *peer, uint64_t incarnation, uint64_t epoch)
{
	const uint64_t before = exchange_incarnation(&peer->last_incarnation, incarnation);

	if (before != incarnation)
		partial_meet(peer);
	if (before == 0 || before == incarnation)
		return;
	store_relaxed(&peer->restarted_in, epoch);
	store_relaxed(&peer->waivers.taken, 0);
	if (load_relaxed(&peer->freshness.unwatched))
		lacks_doubt(peer, SOURCE_BEHIND, "it restarted while out of touch");
}

/* Of two nodes, the one with the lower index begins the round for a new incarnation. */
void
lacks_link_up(struct replica_session *session, uint64_t incarnation)
{
	const struct replicate_worker *w = session->worker;
	struct replicate_peer *peer = session->peer;

	note_contact(w->replicate, peer, incarnation);
	/* Either process may have lost unconfirmed writes that the other has. */
	if (DURABLE(GAP_ON_MEETING, w) && load_relaxed(&peer->last_incarnation) != incarnation)
		lacks_gap(peer, "gap: first contact with its process");
	note_restart(peer, incarnation, w->placement.epoch);
	if (!session->outgoing ||
	    exchange_incarnation(&peer->incarnation, incarnation) == incarnation)
		return;
	store_relaxed(&peer->compares_always, false);
	store_relaxed(&peer->listed, 0);
	store_relaxed(&peer->has_told, false);
	anti_entropy_due(peer);
	store_relaxed(&peer->compared, 0);
	if (session->node > w->placement.self)
		anti_entropy_request(peer, "it has a new process");
}

/* Nobody waits for an ineligible node, so it can miss confirmed writes unnoticed. A sole replica
 * cannot, and the voters tell whether it was cut off for too long (replicate_was_cut_off). */
void
lacks_link_down(struct replica_session *session)
{
	if (!session->worker->eligible && !load_relaxed(&session->peer->freshness.sole) &&
	    !handover_excuses_break(session))
		lacks_doubt_changes(session->peer, "the link broke in a drain");
}

void
lacks_greet(const struct replica_session *session, struct frame *frame)
{
	struct replicate *r = session->worker->replicate;
	const struct replicate_peer *peer = session->peer;
	struct store_stats stats;

	store_stats(r->store, &stats);
	frame->id = r->options.loaded_version;
	frame->flags = GREETING_SOURCE;
	if (stats.items > 0)
		frame->flags |= GREETING_ITEMS;
	if (lacks_has_gap(peer))
		frame->flags |= GREETING_GAP;
	if (load_relaxed(&peer->wrote_alone))
		frame->flags |= GREETING_ALONE;
	if (load_relaxed(&peer->first_incarnation) != session->peer_incarnation)
		frame->flags |= GREETING_KNOWN;
	if (r->options.loaded_version != 0)
		frame->flags |= GREETING_LOADED;
	if (r->positions != NULL)
		frame->flags |= GREETING_POSITIONS;
}

static enum replicate_past
past_of(uint8_t flags)
{
	if (!(flags & GREETING_SOURCE) || (flags & GREETING_KNOWN))
		return REPLICATE_STAYED_UP;
	return flags & GREETING_LOADED ? REPLICATE_LOADED : REPLICATE_STARTED_EMPTY;
}

void
lacks_take_greeting(struct replica_session *session, const struct frame *frame)
{
	struct replicate *r = session->worker->replicate;
	struct replicate_peer *peer = session->peer;

	if (frame->flags & GREETING_ALONE) {
		lacks_doubt(peer, SOURCE_VOID, "it accepted writes before they met");
		tombstones_clear(r->deleted);
		store_relaxed(&r->peer_wrote_alone, true);
	} else if (frame->flags & GREETING_GAP) {
		lacks_doubt(peer, SOURCE_BEHIND, "it reports a gap");
	}
	store_relaxed(&peer->has_items,
	    (frame->flags & GREETING_ITEMS) || load_relaxed(&peer->compares_always));
	store_relaxed(&peer->loaded_version, frame->id);
	store_relaxed(&peer->has_positions, (frame->flags & GREETING_POSITIONS) != 0);
	store_relaxed(&peer->takes_union, !(frame->flags & GREETING_SOURCE));
	store_release(&peer->past, past_of(frame->flags));
	store_release(&peer->has_told, true);
}

enum replicate_past
replicate_past(struct replicate *r, uint64_t node_id, uint64_t *loaded_version)
{
	const struct replicate_peer *peer = replicate_peer_get(r, node_id);
	enum replicate_past past = peer != NULL ? load_acquire(&peer->past) : REPLICATE_NOT_MET;

	*loaded_version = past == REPLICATE_LOADED ? load_relaxed(&peer->loaded_version) : 0;
	return past;
}

bool
replicate_takes_union(struct replicate *r, uint64_t node_id)
{
	const struct replicate_peer *peer = replicate_peer_get(r, node_id);

	return peer != NULL && load_relaxed(&peer->takes_union);
}

bool
replicate_peer_wrote_alone(struct replicate *r)
{
	return __atomic_exchange_n(&r->peer_wrote_alone, false, __ATOMIC_RELAXED);
}

/* ---------------------------------------------------------------- placements */

/* The new placement changes nothing in what this node shares with PEER, which has not changed since the epoch SINCE. If
 * the two have compared that, they have for the new placement as well; if not, a round is under way or was asked for. */
static void
peer_stays_compared(struct replicate_peer *peer, uint64_t since, uint64_t epoch)
{
	uint64_t compared = load_relaxed(&peer->compared);

	/* Another worker may be asking for a round: that sets COMPARED to 0, which must stay. */
	if (compared >= since && compared < epoch)
		(void)__atomic_compare_exchange_n(
		    &peer->compared, &compared, epoch, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED);
}

bool
lacks_begins_rounds(const struct replica_session *session)
{
	return session->outgoing && session->worker->id == session->peer->round_worker;
}

/* Of two nodes, the one with the lower index begins the round that a new placement makes due. */
void
lacks_new_placement(struct replica_session *session)
{
	const struct replicate_worker *w = session->worker;
	const uint64_t since = placement_since(w, session->node);

	if (!lacks_begins_rounds(session))
		return;
	if (!placement_changes_shared(session))
		peer_stays_compared(session->peer, since, w->placement.epoch);
	else if (session->node > w->placement.self)
		lacks_request_changes(session->peer, "the topology changed the shared keys");
	else
		anti_entropy_due(session->peer);
}

void
lacks_tick(struct replica_session *session)
{
	const struct replicate_worker *w = session->worker;

	if (lacks_begins_rounds(session) && session->node != NODE_NONE &&
	    !placement_changes_shared(session))
		peer_stays_compared(
		    session->peer, placement_since(w, session->node), w->placement.epoch);
}

/* ---------------------------------------------------------------- questions */

enum source_trust
lacks_trust(const struct replicate_peer *peer)
{
	const uint64_t cleared = load_relaxed(&peer->doubts_cleared);

	if (cleared >= load_relaxed(&peer->doubts))
		return SOURCE_CURRENT;
	return cleared < load_relaxed(&peer->last_void) ? SOURCE_VOID : SOURCE_BEHIND;
}

enum source_trust
replicate_trust(struct replicate *r, uint64_t node_id)
{
	const struct replicate_peer *peer = replicate_peer_get(r, node_id);

	return peer != NULL ? lacks_trust(peer) : SOURCE_BEHIND;
}

/* NULL if memory is out. */
static const struct replicate_peer *
peer_of(struct replicate_worker *w, unsigned node)
{
	if (w->outgoing[node] != NULL)
		return w->outgoing[node]->peer;
	return replicate_peer_get(w->replicate, w->placement.ids[node]);
}

enum source_trust
lacks_trust_of(struct replicate_worker *w, unsigned node)
{
	const struct replicate_peer *peer;

	if (node == w->placement.self)
		return SOURCE_CURRENT;
	peer = peer_of(w, node);
	return peer != NULL ? lacks_trust(peer) : SOURCE_BEHIND;
}

bool
replicate_is_current(struct replicate_worker *w, unsigned primary)
{
	const struct replicate_peer *peer;

	/* A durable replica keeps the values that refused writes have replaced. */
	if (unlikely(DURABLE(REFUSED_UNREAD, w)) && primary != w->placement.self &&
	    (peer = peer_of(w, primary)) != NULL && load_relaxed(&peer->shortfall) != 0)
		return false;
	return lacks_trust_of(w, primary) == SOURCE_CURRENT;
}

bool
lacks_has_gap(const struct replicate_peer *peer)
{
	return load_relaxed(&peer->gaps_closed) < load_relaxed(&peer->gaps);
}

bool
lacks_has_ever_resynced(const struct replicate_peer *peer)
{
	return load_relaxed(&peer->caught_up) != 0;
}

bool
lacks_is_fit(const struct replicate_peer *peer)
{
	return lacks_trust(peer) == SOURCE_CURRENT && lacks_has_ever_resynced(peer) &&
	    !load_relaxed(&peer->freshness.lapsed);
}

bool
lacks_both_are_fit(const struct replicate_peer *peer)
{
	return lacks_is_fit(peer) && load_relaxed(&peer->listed) != 0 && !lacks_has_gap(peer) &&
	    !load_relaxed(&peer->unfit);
}

bool
replicate_is_fit(struct replicate *r, uint64_t node_id)
{
	const struct replicate_peer *peer = replicate_peer_get(r, node_id);

	return peer != NULL && lacks_both_are_fit(peer);
}

bool
replicate_was_replica(struct replicate *r, uint64_t node_id)
{
	const struct replicate_peer *peer = replicate_peer_get(r, node_id);

	return peer != NULL && (lacks_has_ever_resynced(peer) || load_relaxed(&peer->logged));
}

bool
replicate_would_drop(struct replicate *r, uint64_t node_id)
{
	const struct replicate_peer *peer = replicate_peer_get(r, node_id);

	return peer == NULL || lacks_has_gap(peer) || load_relaxed(&peer->unfit);
}

bool
replicate_has_resynced(const struct replicate_worker *w, unsigned node)
{
	const struct replica_session *session = w->outgoing[node];
	const uint64_t epoch = session != NULL ? load_relaxed(&session->peer->caught_up) : 0;

	return epoch != 0 && epoch >= placement_since(w, node);
}

static bool
was_journaled(const struct quota_table *t, struct slice name)
{
	const struct slice key = key_name_parse(name).head;
	const struct quota_pool *best = t->pools;

	for (const struct quota_pool *p = best + 1; p < t->pools + t->count; p++)
		if (p->prefix_len > best->prefix_len && p->prefix_len <= key.len &&
		    memcmp(p->prefix, key.ptr, p->prefix_len) == 0)
			best = p;
	return best->journal != QUOTA_OFF;
}

/* The source is the first eligible replica. But a node that fails back during the refill of a dropped
 * range can come before the source. */
const struct replicate_peer *
lacks_source_of(struct replicate_worker *w, struct slice key)
{
	const struct replicate_ranges *dropped = load_acquire(&w->replicate->discarded);
	const uint32_t point = placement_point(w, key);
	uint16_t holders[HOLDERS_MAX];
	const unsigned n = placement_holders(w, point, holders);

	for (unsigned i = 1; i < n && holders[0] == w->placement.self; i++) {
		const struct replicate_peer *peer = peer_of(w, holders[i]);
		const enum replicate_source source =
		    peer != NULL ? load_acquire(&peer->source) : REPLICATE_NO_ITEMS;

		if (!placement_is_eligible(w, holders[i]))
			continue;
		if (source == REPLICATE_ALL_ITEMS ||
		    (source == REPLICATE_UNJOURNALED_ITEMS &&
			!was_journaled(w->replicate->log_pools, key)))
			return peer;
		if (dropped == NULL || !dropped->has(dropped->context, point))
			break;
	}
	return NULL;
}

bool
lacks_is_source(const struct replica_session *session, struct slice key)
{
	return load_acquire(&session->peer->source) != REPLICATE_NO_ITEMS &&
	    lacks_source_of(session->worker, key) == session->peer;
}

/* What a node forgets as a replica of other ranges does not matter to a primary that is refilled:
 * from its replicas after a restart, or from the previous primary. */
uint64_t
lacks_forgotten(const struct replica_session *session, struct slice key)
{
	const struct replicate_worker *w = session->worker;
	const struct replicate *r = w->replicate;
	const uint64_t refilled = load_relaxed(&r->refill_epoch), floor = load_relaxed(&r->floor);
	uint64_t version = tombstones_forgotten(r->deleted);

	if (unlikely(lacks_is_source(session, key)))
		return 0;
	if (version < load_relaxed(&r->vanished))
		version = load_relaxed(&r->vanished);
	if (!load_relaxed(&r->has_history) ||
	    (refilled >= w->placement.own_since && version < refilled << TOPOLOGY_EPOCH_SHIFT))
		version = 0;
	return version > floor ? version : floor;
}

void
replicate_inherit(struct replicate *r)
{
	store_relaxed(&r->has_history, true);
}

void
replicate_refill(struct replicate *r, uint64_t epoch)
{
	store_relaxed(&r->refill_epoch, epoch);
}

void
replicate_take_nothing_until(struct replicate *r, uint64_t version)
{
	raise_relaxed(&r->floor, version);
}

void
replicate_forget_versions(struct replicate *r)
{
	tombstones_clear(r->deleted);
	tombstones_clear(r->stamps);
}

void
replicate_set_source(struct replicate *r, uint64_t node_id, enum replicate_source source)
{
	struct replicate_peer *peer = replicate_peer_get(r, node_id);

	if (peer != NULL)
		store_release(&peer->source, source);
}

void
replicate_set_log_pools(struct replicate *r, const struct quota_table *table)
{
	r->log_pools = table;
}

enum replicate_lack
replicate_lacks(struct replicate *r, uint64_t node_id, uint64_t epoch, bool compared)
{
	const struct replicate_peer *peer = replicate_peer_get(r, node_id);
	struct replicate_stats stats;

	replicate_stats(r, node_id, &stats);
	if (peer == NULL || stats.links == 0 || !load_acquire(&peer->has_told))
		return REPLICATE_UNKNOWN;
	if (lacks_trust(peer) != SOURCE_CURRENT ||
	    ((compared || load_relaxed(&peer->has_items)) && stats.compared < epoch))
		return REPLICATE_LACKS;
	return REPLICATE_LACKS_NONE;
}

enum replicate_lack
replicate_lacks_any(
    struct replicate *r, const struct topology *t, const struct replicate_need *need)
{
	enum replicate_lack worst = REPLICATE_LACKS_NONE;

	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);
		enum replicate_lack lack;

		if (node->id == need->self || node->witness)
			continue;
		lack = replicate_lacks(r, node->id, need->since, need->compared);
		if (lack < worst && !need->can_do_without(need->context, node))
			worst = lack;
	}
	return worst;
}
