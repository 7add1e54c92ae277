/* server/replicate/custody.c: see custody.h. A sector has the holders of its first point. */
#include "server/replicate/custody.h"

#include <stdlib.h>

#include "base/losses.h"
#include "cluster/arcs.h"
#include "server/journal/aside.h"
#include "server/replicate/lacks.h"
#include "server/replicate/placement.h"

/* The more nodes there are, the smaller is the share of the ring that two of them can lose. */
#define FEW_NODES  8u
#define SHIFT_FEW  20u
#define SHIFT_MANY 17u

#define REVIEW_US 100000u
#define ABSENT_US 2000000u /* a peer that has no link for so long refills nothing */

enum state {
	NOT_HELD,
	HELD,

	/* The copy is missing, because */
	STARTED,    /* the process started without it */
	DISCARDED,  /* the node discarded it */
	LEARNING,   /* the range is new here, or stale, and a former holder can supply it */
	ORPHANED,   /* the node became the primary when no former holder could */
	SACRIFICED, /* the primary discarded it, although no replica could supply it */
	FORGOTTEN,  /* the primary dropped it after unknown topologies, so any replica may be new */
	BEHIND, /* the node dropped it when it became the primary, and a replica can supply it */
};

struct sector {
	uint64_t lost_until; /* atomic: the primary never got the versions up to this; 0 = it did */
	uint32_t dropped,
	    dropped_own;   /* atomic: items since it was last held; those as the primary */
	uint32_t returned; /* atomic: items that replicas have given back to the primary since */
	uint32_t since;    /* a resync must be of this epoch, or a later one */
	uint8_t state;
	bool is_primary;
	bool was_held;    /* before it went missing, so DROPPED has all of its items */
	bool has_fetched; /* atomic: a resync has brought an item since it was FORGOTTEN */
};

struct custody {
	struct journal *journal;
	uint64_t self;
	enum custody_start start;
	bool
	    is_current; /* it has reached the peers' topology; earlier changes were another process's */
	bool has_missing;
	bool has_forgotten; /* atomic: a sector may be FORGOTTEN */
	uint64_t review_at;
	unsigned shift; /* a sector has 2^SHIFT points */
	uint32_t count;
	struct sector sectors[];
};

struct holders {
	uint16_t nodes[TOPOLOGY_HOLDERS_MAX];
	unsigned count;
	bool has_self, is_primary;
};

static struct holders
holders_of(const struct custody *c, const struct topology *t, const struct arcs *arc)
{
	struct holders h = {0};

	h.count = topology_holders(t, (uint32_t)arc->begin, h.nodes, TOPOLOGY_HOLDERS_MAX);
	for (unsigned i = 0; i < h.count; i++)
		h.has_self |= topology_node(t, h.nodes[i])->id == c->self;
	h.is_primary = h.count > 0 && topology_node(t, h.nodes[0])->id == c->self;
	return h;
}

/* The first sector that begins at POINT or later. */
static struct sector *
sector_from(struct custody *c, uint64_t point)
{
	return c->sectors + ((point + (1u << c->shift) - 1) >> c->shift);
}

/* A primary that misses its copy lacks the items up to VERSION. */
static void
set_missing(struct custody *c, struct sector *s, enum state state, uint64_t version)
{
	ASSERT(state > HELD && version > 0);
	if (s->state <= HELD) {
		s->was_held = s->state == HELD;
		store_relaxed(&s->dropped, 0);
		store_relaxed(&s->dropped_own, 0);
		store_relaxed(&s->returned, 0);
	}
	s->state = (uint8_t)state;
	store_relaxed(&s->lost_until, s->is_primary ? version : 0);
	c->has_missing = true;
}

/* ---------------------------------------------------------------- reviewing the missing sectors */

struct peer_view {
	uint64_t resynced; /* the epoch of the last resync that left no doubt; 0 = none */
	bool is_absent;
	bool remembers; /* it has items from before this process */
};

struct review {
	const struct topology *t;
	bool may_judge; /* the node serves, and has dropped all that it must */
	bool has_restarted, knows_items;
	struct peer_view peers[TOPOLOGY_NODES_MAX];

	uint64_t discarded, dropped; /* lost items that this node had */
	uint32_t blank;              /* lost sectors of which it had none */
};

enum outcome { AWAITED, REFILLED, LOST };

static void
view_peers(struct replicate *r, struct review *v)
{
	for (unsigned i = 0; i < topology_count(v->t); i++) {
		const uint64_t id = topology_node(v->t, i)->id;
		const struct replicate_peer *peer;
		struct replicate_stats stats = {0};
		bool stayed_up;

		if (id == r->custody->self || (peer = replicate_peer_get(r, id)) == NULL)
			continue;
		if (v->may_judge)
			replicate_stats(r, id, &stats);
		stayed_up = load_acquire(&peer->past) == REPLICATE_STAYED_UP;
		v->peers[i] = (struct peer_view){.resynced = lacks_trust(peer) == SOURCE_CURRENT
			? load_relaxed(&peer->caught_up)
			: 0,
		    .is_absent = stats.links == 0 && stats.down_us > ABSENT_US,
		    .remembers = stayed_up || load_relaxed(&peer->sent_loaded)};
		v->has_restarted |= stayed_up && !load_relaxed(&peer->takes_union);
		v->knows_items |=
		    load_relaxed(&peer->has_items) && !load_relaxed(&peer->compares_always);
	}
}

/* Holders that have sent none of the dropped items never had them. */
static enum outcome
judge_forgotten(const struct sector *s)
{
	return load_relaxed(&s->dropped) > 0 && !load_relaxed(&s->has_fetched) ? LOST : REFILLED;
}

static uint32_t
unreturned(const struct sector *s)
{
	const uint32_t dropped = load_relaxed(&s->dropped), returned = load_relaxed(&s->returned);

	return dropped > returned ? dropped - returned : 0;
}

/* The primary serves before the refill, so a client may miss an item and create its key again. That
 * replaces the replicas' copies. Any replica may be the one that has an item. */
static enum outcome
judge_behind(const struct custody *c, const struct review *v, const struct sector *s,
    const struct holders *h)
{
	bool has_resynced = false;

	for (unsigned i = 0; i < h->count; i++) {
		const struct topology_node *node = topology_node(v->t, h->nodes[i]);
		const struct peer_view *peer = &v->peers[h->nodes[i]];

		if (node->id == c->self || !node->eligible)
			continue;
		if (peer->resynced >= s->since)
			has_resynced = true;
		else if (!peer->is_absent)
			return AWAITED;
	}
	if (!has_resynced)
		return v->may_judge ? LOST : AWAITED;
	return unreturned(s) > 0 ? LOST : REFILLED;
}

/* A replica has what its primary has. The primary answers for the rest, except for the items that
 * this node has discarded as an earlier primary. */
static enum outcome
judge(const struct custody *c, const struct review *v, const struct sector *s,
    const struct holders *h)
{
	const bool answers = h->is_primary || s->state == FORGOTTEN ||
	    (s->state == DISCARDED && load_relaxed(&s->dropped_own) > 0);
	const bool needs_memory = answers && s->state != LEARNING;
	bool awaits = !answers || !v->may_judge;

	if (s->state == SACRIFICED)
		return LOST;
	if (s->state == BEHIND)
		return judge_behind(c, v, s, h);
	for (unsigned i = 0; i < h->count && (answers || i == 0) && s->state != ORPHANED; i++) {
		const struct topology_node *node = topology_node(v->t, h->nodes[i]);
		const struct peer_view *peer = &v->peers[h->nodes[i]];

		if (node->id == c->self || !node->eligible)
			continue;
		if (peer->resynced < s->since)
			awaits |= !peer->is_absent;
		else if (s->state != FORGOTTEN && (peer->remembers || !needs_memory))
			return REFILLED;
	}
	if (s->state == FORGOTTEN && !awaits)
		return judge_forgotten(s);
	return awaits ? AWAITED : LOST;
}

/* A process that starts empty in a new cluster has lost nothing. */
static void
add_lost(const struct custody *c, struct review *v, const struct sector *s)
{
	const uint32_t dropped = load_relaxed(s->is_primary ? &s->dropped : &s->dropped_own);

	if (s->state == DISCARDED || s->state == SACRIFICED)
		v->discarded += dropped;
	else if (s->state == BEHIND)
		v->dropped += unreturned(s);
	else if (s->was_held)
		v->dropped += dropped;
	else if (s->state != STARTED || v->has_restarted || c->start == CUSTODY_UNREADABLE)
		v->blank++;
}

static void
report(struct replicate *r, const struct review *v, uint32_t held)
{
	const struct custody *c = r->custody;
	uint64_t estimate = 0;
	struct store_stats live = {0};

	if (v->blank > 0)
		store_stats(r->store, &live);
	if (held > 0)
		estimate = live.items * v->blank / held;
	if (v->discarded > 0)
		losses_add(LOSS_DISCARDED, v->discarded);
	if (v->dropped + estimate > 0 ||
	    (v->blank > 0 && (live.items > 0 || v->knows_items || c->start == CUSTODY_UNREADABLE)))
		losses_add(LOSS_NO_COPY, v->dropped + estimate);
	journal_aside_note_lost(c->journal, v->discarded + v->dropped);
}

static void
review(struct replicate *r, const struct topology *t, bool may_judge)
{
	struct custody *c = r->custody;
	struct review v = {.t = t, .may_judge = may_judge};
	struct arcs arc = arcs_of(t, t);
	uint32_t held = 0;

	view_peers(r, &v);
	c->has_missing = false;
	while (arcs_next(&arc)) {
		struct holders h = {0};

		for (struct sector *s = sector_from(c, arc.begin), *end = sector_from(c, arc.end);
		     s < end; s++) {
			enum outcome outcome;

			held += s->state == HELD;
			if (s->state <= HELD)
				continue;
			if (h.count == 0)
				h = holders_of(c, t, &arc);
			if ((outcome = judge(c, &v, s, &h)) == AWAITED) {
				c->has_missing = true;
				continue;
			}
			if (outcome == LOST)
				add_lost(c, &v, s);
			else
				store_relaxed(&s->lost_until, 0);
			held += outcome == REFILLED && h.has_self;
			s->state = h.has_self ? HELD : NOT_HELD;
		}
	}
	if (!c->has_missing)
		store_relaxed(&c->has_forgotten, false);
	report(r, &v, held);
}

void
custody_tick(struct replicate *r, const struct topology *t, bool serves)
{
	struct custody *c = r->custody;
	const uint64_t now = r->transport->clock();

	if (c == NULL || replicate_discards(r))
		return;
	for (unsigned i = 0; i < topology_count(t) && !c->is_current; i++)
		c->is_current = serves ||
		    (topology_node(t, i)->id != c->self &&
			replicate_lacks(r, topology_node(t, i)->id, 1, false) != REPLICATE_UNKNOWN);
	if (!c->has_missing || now < c->review_at)
		return;
	c->review_at = now + REVIEW_US;
	review(r, t, serves && replicate_marked_epoch(r) == topology_epoch(t));
}

/* ---------------------------------------------------------------- events */

bool
custody_init(struct replicate *r, struct journal *journal, uint64_t self, const struct topology *t,
    enum custody_start start)
{
	const unsigned shift = topology_count(t) <= FEW_NODES ? SHIFT_FEW : SHIFT_MANY;
	const uint32_t count = (uint32_t)(RING_SPACE >> shift);
	struct custody *c = r->custody = calloc(1, sizeof(*c) + count * sizeof(*c->sectors));
	struct arcs arc = arcs_of(t, t);

	if (c == NULL)
		return false;
	c->journal = journal;
	c->self = self;
	c->shift = shift;
	c->count = count;
	c->start = start;
	while (arcs_next(&arc)) {
		const struct holders h = holders_of(c, t, &arc);

		for (struct sector *s = sector_from(c, arc.begin), *end = sector_from(c, arc.end);
		     s < end; s++) {
			*s = (struct sector){.since = 1, .is_primary = h.is_primary};
			if (h.has_self && start == CUSTODY_LOADED)
				s->state = HELD;
			else if (h.has_self)
				set_missing(c, s, STARTED, 1);
		}
	}
	return true;
}

void
custody_fini(struct replicate *r)
{
	free(r->custody);
	r->custody = NULL;
}

/* Whether another node holds a range BEFORE and AFTER, and may supply it. */
static bool
has_supplier(const struct topology *from, const struct holders *before, const struct topology *to,
    const struct holders *after)
{
	for (unsigned i = 0; i < before->count && i <= topology_options(from)->replicas; i++)
		for (unsigned j = 1; j < after->count; j++)
			if (topology_node(to, after->nodes[j])->eligible &&
			    topology_node(to, after->nodes[j])->id ==
				topology_node(from, before->nodes[i])->id)
				return true;
	return false;
}

/* What a topology change means for one arc. */
struct change {
	struct holders holders;
	uint64_t epoch;
	bool drops, is_orphaned;
	bool is_unknown; /* the node has missed topologies */
};

static void
change_sector(struct custody *c, struct sector *s, const struct change *change)
{
	const bool is_promoted = change->holders.is_primary && !s->is_primary;
	const bool is_new = s->state == NOT_HELD || change->drops;
	enum state state = s->state;

	if (!is_new && s->is_primary == change->holders.is_primary && change->holders.has_self)
		return;
	s->is_primary = change->holders.is_primary;
	if (!change->holders.has_self) {
		store_relaxed(&s->lost_until, 0);
		s->state = state == DISCARDED ? DISCARDED : NOT_HELD;
		return;
	}
	if (state == HELD && !is_new)
		return;
	if (is_new && c->is_current)
		s->since = (uint32_t)change->epoch;
	if (change->is_unknown) {
		store_relaxed(&s->has_fetched, false);
		store_relaxed(&c->has_forgotten, true);
	}
	if (c->is_current && change->is_unknown && s->is_primary && state == HELD)
		state = FORGOTTEN;
	else if (c->is_current && is_promoted && change->is_orphaned)
		state = ORPHANED;
	else if (c->is_current && is_promoted && state == HELD)
		state = BEHIND;
	else if (state <= HELD || state == ORPHANED || state == BEHIND)
		state = c->is_current ? LEARNING : STARTED;
	set_missing(c, s, state, state == STARTED ? 1 : change->epoch << TOPOLOGY_EPOCH_SHIFT);
}

/* Peers send their writes to a new process even before it has their topology. */
static bool
may_have_own_items(const struct replicate *r)
{
	const struct custody *c = r->custody;

	return c->start != CUSTODY_EMPTY || c->is_current || replicate_wrote_alone(r);
}

void
custody_pass(struct replicate *r, const struct topology *from, const struct topology *to,
    const struct map_set *dropped)
{
	struct custody *c = r->custody;
	struct arcs arc = arcs_of(from, to);
	bool drops_last_copy = dropped == NULL;

	if (c == NULL || (dropped != NULL && topology_digest(from) == topology_digest(to)))
		return;
	if (c->has_missing && c->is_current && !replicate_discards(r))
		review(r, from, false);
	while (arcs_next(&arc)) {
		struct sector *s = sector_from(c, arc.begin), *end = sector_from(c, arc.end);
		struct change change = {.epoch = topology_epoch(to),
		    .drops = dropped == NULL,
		    .is_unknown = dropped == NULL};

		/* The arc of a pin may have no sector's first point, and yet a whole database. */
		if (s == end && !topology_needs_0_6(from))
			continue;
		change.holders = holders_of(c, to, &arc);
		if (change.holders.has_self && dropped != NULL) {
			const struct holders before = holders_of(c, from, &arc);

			change.drops = before.count > 0 && map_set_has(dropped, before.nodes[0]);
			change.is_orphaned =
			    before.count > 0 && !has_supplier(from, &before, to, &change.holders);
			drops_last_copy |=
			    change.drops && change.holders.is_primary && before.has_self;
		}
		for (; s < end && change.holders.count > 0; s++)
			change_sector(c, s, &change);
	}
	if (drops_last_copy && may_have_own_items(r))
		journal_set_aside(c->journal);
}

/* No node of this cluster has a copy of foreign items. */
static void
discard_foreign(struct replicate *r)
{
	struct custody *c = r->custody;
	struct store_stats live;

	store_stats(r->store, &live);
	journal_set_aside(c->journal);
	journal_aside_note_lost(c->journal, live.items);
	if (live.items > 0)
		losses_add(LOSS_JOURNAL_UNUSED, live.items);
}

void
custody_discard(struct replicate *r, const struct replicate_ranges *ranges)
{
	struct custody *c = r->custody;
	const uint64_t version = store_seqno(r->store) + 1;
	bool any = false;

	if (c == NULL)
		return;
	if (c->start == CUSTODY_FOREIGN && !c->is_current) {
		discard_foreign(r);
		return;
	}
	for (uint32_t i = 0; i < c->count; i++) {
		enum state state = DISCARDED;

		if (ranges != NULL && !ranges->has(ranges->context, i << c->shift))
			continue;
		if (ranges != NULL)
			state =
			    ranges->is_lost(ranges->context, i << c->shift) ? SACRIFICED : LEARNING;
		set_missing(c, &c->sectors[i], state, version);
		any = true;
	}
	if (any)
		journal_set_aside(c->journal);
}

/* ---------------------------------------------------------------- workers */

void
custody_note_drop(struct replicate_worker *w, struct slice key, const struct store_view *view)
{
	struct custody *c = w->replicate->custody;
	struct sector *s;

	if (c == NULL)
		return;
	s = &c->sectors[placement_point(w, key) >> c->shift];
	(void)add_relaxed(&s->dropped, 1);
	if (!(view->marks & STORE_COPY))
		(void)add_relaxed(&s->dropped_own, 1);
}

void
custody_note_fetch(struct replica_session *session, struct slice key, uint64_t seqno)
{
	struct custody *c = session->worker->replicate->custody;
	struct replicate_peer *peer = session->peer;

	if (c != NULL && load_relaxed(&c->has_forgotten)) {
		const uint32_t point = placement_point(session->worker, key);

		store_relaxed(&c->sectors[point >> c->shift].has_fetched, true);
	}
	if (seqno <= load_relaxed(&peer->loaded_version) && !load_relaxed(&peer->sent_loaded))
		store_relaxed(&peer->sent_loaded, true);
}

void
custody_note_return(struct replicate_worker *w, struct slice key)
{
	struct custody *c = w->replicate->custody;

	if (c != NULL)
		(void)add_relaxed(&c->sectors[placement_point(w, key) >> c->shift].returned, 1);
}

/* The key's arc may begin inside its sector, so the next sector counts too. A process that started
 * empty knows no version of its predecessor, but an older peer's items are all from before. */
bool
custody_has_lost(const struct replica_session *session, struct slice key, uint64_t seqno)
{
	const struct custody *c = session->worker->replicate->custody;
	const bool is_older = !lacks_has_ever_resynced(session->peer) &&
	    !load_relaxed(&session->peer->takes_union) &&
	    load_acquire(&session->peer->past) >= REPLICATE_LOADED;
	const uint32_t point = placement_point(session->worker, key);

	for (uint32_t i = 0; c != NULL && i < 2; i++) {
		const uint64_t until =
		    load_relaxed(&c->sectors[((point >> c->shift) + i) % c->count].lost_until);

		if (until != 0 && (seqno < until || is_older))
			return true;
	}
	return false;
}

void
custody_expect_loss(struct replicate *r)
{
	if (r->custody != NULL)
		journal_set_aside(r->custody->journal);
}

void
custody_count_loss(struct replicate *r)
{
	losses_add(LOSS_RESYNC, 1);
	if (r->custody != NULL)
		journal_aside_note_lost(r->custody->journal, 1);
}
