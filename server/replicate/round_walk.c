/* server/replicate/round_walk.c: see round_walk.h. */
#include "server/replicate/round_walk.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "server/replicate/compare.h"
#include "server/replicate/lacks.h"
#include "server/replicate/placement.h"
#include "server/replicate/shared_walk.h"
#include "server/replicate/state.h"

#define NO_SHARE UINT_MAX

/* So many additions to digests wait for their cache lines at the same time. */
#define TERMS 32u

/* What the visitors need of a round. They must not use its session, which may end meanwhile. */
struct round_pass {
	struct walk_pass base;
	const struct replicate_peer *peer;
	uint64_t seed;
	int64_t skew; /* see compare_shift_expiry */
	enum pass_kind kind;
	bool has_omitted;        /* atomic */
	struct digest_set parts; /* of PASS_ITEMS */
	uint64_t sums[]; /* of PASS_DIGESTS; atomic, and LOCK_WALK orders them before the read */
};

/* ---------------------------------------------------------------- visits */

struct visit {
	struct replicate_worker *worker;
	struct walk_claim *claim;
	bool all_hold;
	unsigned first[RING_NODES_MAX]; /* by node: the first of its shares, unless ALL_HOLD */
	unsigned count;
	struct term {
		uint64_t *sum, value;
	} terms[TERMS];
};

static struct round_pass *
pass_of(const struct walk_share *share)
{
	return (struct round_pass *)(void *)share->pass;
}

static void
add_terms(struct visit *v)
{
	for (unsigned i = 0; i < v->count; i++)
		(void)add_relaxed(v->terms[i].sum, v->terms[i].value);
	v->count = 0;
}

static void
digest_item(struct visit *v, struct round_pass *pass, const struct digest_item *item)
{
	unsigned part;
	const uint64_t value = digest_term(pass->seed, item, &part);

	__builtin_prefetch(&pass->sums[part], 1);
	v->terms[v->count] = (struct term){&pass->sums[part], value};
	if (++v->count == TERMS)
		add_terms(v);
}

static bool
is_listed(const struct round_pass *pass, struct slice key)
{
	return digest_set_has(&pass->parts, digest_part(pass->seed, key));
}

/* If the only pass lists few partitions, this saves the points of most items. */
static bool
is_listed_by_first(void *context, struct slice key)
{
	const struct visit *v = context;

	return is_listed(pass_of(&v->claim->shares[0]), key);
}

/* Returns room for SIZE bytes in the block of SHARE, or NULL. */
static char *
extend(struct walk_share *share, size_t size)
{
	const size_t head = share->out.len == 0 ? sizeof(struct walk_block) : 0;
	char *to = buffer_extend(&share->out, head + size);

	return to != NULL ? to + head : NULL;
}

static void
list_key(struct walk_share *share, struct slice key)
{
	char *to = extend(share, 1 + key.len);

	if (to == NULL)
		return;
	to[0] = (char)key.len;
	memcpy(to + 1, key.ptr, key.len);
}

static void
list_item(struct visit *v, struct walk_share *share, uint32_t point, struct digest_item *item)
{
	const struct round_pass *pass = pass_of(share);
	char *to;

	if (pass->kind == PASS_ITEMS && !is_listed(pass, item->key))
		return;
	compare_add_trust(v->worker, pass->peer, share->node, point, item);
	if ((to = extend(share, LISTED_HEAD + item->key.len)) != NULL)
		(void)listed_write(to, item);
}

static void
visit_for(struct visit *v, struct walk_share *share, const struct span_item *from)
{
	struct round_pass *pass = pass_of(share);
	struct digest_item item = from->item;

	if (pass->kind == PASS_CHANGED_KEYS)
		list_key(share, item.key);
	if (pass->kind == PASS_CHANGED_KEYS || !from->is_found)
		return;
	compare_shift_expiry(&item, pass->skew);
	if (pass->kind == PASS_DIGESTS)
		digest_item(v, pass, &item);
	else
		list_item(v, share, from->point, &item);
}

/* An item belongs to the rounds with its other holders, if this node is one of its holders. */
static void
visit_for_holders(struct visit *v, const struct span_item *item)
{
	struct walk_share *shares = v->claim->shares;
	uint16_t holders[HOLDERS_MAX];
	const unsigned n = placement_holders(v->worker, item->point, holders);
	bool holds = false;

	for (unsigned i = 0; i < n; i++)
		holds |= holders[i] == v->worker->placement.self;
	if (!holds)
		return;
	for (unsigned i = 0; i < n; i++)
		for (unsigned k = v->first[holders[i]]; k != NO_SHARE; k = shares[k].next)
			visit_for(v, &shares[k], item);
}

static void
visit_items(void *context, const struct span_item *items, unsigned count)
{
	struct visit *v = context;

	for (const struct span_item *item = items; item < items + count; item++) {
		if (!v->all_hold) {
			visit_for_holders(v, item);
			continue;
		}
		for (unsigned k = 0; k < v->claim->count; k++)
			visit_for(v, &v->claim->shares[k], item);
	}
}

static void
link_shares(struct visit *v)
{
	const unsigned nodes = v->worker->placement.count;

	for (unsigned i = 0; i < nodes; i++)
		v->first[i] = NO_SHARE;
	for (unsigned k = 0; k < v->claim->count; k++) {
		struct walk_share *share = &v->claim->shares[k];

		if (share->node >= nodes)
			continue;
		share->next = v->first[share->node];
		v->first[share->node] = k;
	}
}

/* Returns the result of span_visit. */
static uint64_t
visit_claim(struct replicate_worker *w, struct walk_claim *claim)
{
	struct visit v; /* an initializer would clear FIRST for the largest cluster */
	struct span_ops ops = {.visit = visit_items, .needs_only_keys = true};
	bool lists = false;
	uint64_t work;

	v.worker = w;
	v.claim = claim;
	v.all_hold = placement_all_hold(w);
	v.count = 0;
	link_shares(&v);
	for (unsigned k = 0; k < claim->count; k++) {
		lists |= pass_of(&claim->shares[k])->kind != PASS_DIGESTS;
		ops.needs_only_keys &= pass_of(&claim->shares[k])->kind == PASS_CHANGED_KEYS;
	}
	ops.needs_points = lists || !v.all_hold;
	if (claim->count == 1 && pass_of(&claim->shares[0])->kind == PASS_ITEMS)
		ops.wants = is_listed_by_first;
	work = span_visit(w, claim->span, &ops, &v);
	add_terms(&v);
	for (struct walk_share *s = claim->shares; s < claim->shares + claim->count; s++) {
		if (s->out.failed) {
			store_relaxed(&pass_of(s)->has_omitted, true);
			buffer_fini(&s->out);
		}
	}
	return work;
}

/* Nothing is visited before the worker knows that no item is stale. */
bool
round_walk_run(struct replicate_worker *w, enum walk_kind kind, uint64_t until)
{
	struct replicate *r = w->replicate;

	if (w->placement.stale != NULL || load_acquire(&r->suspended) || replicate_discards(r))
		return false;
	while (shared_walk_claim(w, &w->claim, kind)) {
		const uint64_t work = visit_claim(w, &w->claim);

		shared_walk_release(&r->walk, &w->claim);
		if (kind != WALK_BACKGROUND)
			(void)add_relaxed(&r->progress, work);
		if (r->transport->clock() >= until)
			return true;
	}
	return false;
}

/* ---------------------------------------------------------------- passes */

/* A witness shares no item. The simulators' topologies only hash keys, and lack the nodes. */
static bool
is_witness(const struct replica_session *session)
{
	const struct topology *t = session->worker->placement.topology;

	return session->node < topology_count(t) && topology_node(t, session->node)->witness;
}

static struct shared_walk *
shared_of(const struct round_walk *walk)
{
	return &walk->session->worker->replicate->walk;
}

bool
round_walk_begin(struct round_walk *walk, const struct lacks_round *round, enum pass_kind kind,
    uint64_t seed, const struct digest_set *parts)
{
	const struct replica_session *session = walk->session;
	enum walk_kind over = round->background ? WALK_BACKGROUND : WALK_STORE;
	struct round_pass *pass;

	ASSERT(!round_walk_has_begun(walk));
	if (is_witness(session)) {
		walk->is_complete = true;
		return true;
	}
	pass = calloc(
	    1, sizeof(*pass) + (kind == PASS_DIGESTS ? DIGEST_PARTS * sizeof(pass->sums[0]) : 0));
	if (pass == NULL)
		return false;
	pass->peer = session->peer;
	pass->seed = seed;
	pass->skew = compare_skew(session, round->initiator);
	pass->kind = walk->kind = kind;
	if (kind == PASS_ITEMS)
		pass->parts = *parts;
	if (kind == PASS_CHANGED_KEYS || kind == PASS_CHANGED_ITEMS)
		over = WALK_CHANGED;
	if (!shared_walk_join(session, &pass->base, over)) {
		free(pass);
		return false;
	}
	walk->pass = pass;
	return true;
}

static void
leave(struct round_walk *walk)
{
	shared_walk_leave(shared_of(walk), &walk->pass->base);
	walk->pass = NULL;
}

void
round_walk_reset(struct round_walk *walk)
{
	if (walk->pass != NULL)
		leave(walk);
	while (walk->blocks != NULL)
		walk_blocks_pop(&walk->blocks);
	*walk = (struct round_walk){.session = walk->session, .has_turn = walk->has_turn};
}

void
round_walk_follow(const struct round_walk *walk)
{
	if (walk->pass != NULL)
		shared_walk_follow(walk->session, &walk->pass->base);
}

bool
round_walk_has_news(const struct round_walk *walk)
{
	return walk->pass == NULL || walk->blocks != NULL ||
	    load_relaxed(&walk->pass->base.has_news);
}

/* Takes the queue of the pass. Returns true once, when the pass is complete. */
static bool
take(struct round_walk *walk)
{
	if (walk->pass == NULL || !load_relaxed(&walk->pass->base.has_news))
		return false;
	walk->is_complete = shared_walk_take(shared_of(walk), &walk->pass->base, &walk->blocks);
	return walk->is_complete;
}

bool
round_walk_read_digest(struct round_walk *walk, struct digest *digest)
{
	if (take(walk)) {
		ASSERT(walk->kind == PASS_DIGESTS && walk->pass->seed == digest->seed);
		memcpy(digest->parts, walk->pass->sums, sizeof(digest->parts));
		leave(walk);
	}
	return walk->is_complete;
}

size_t
round_walk_read_list(struct round_walk *walk, char *to, size_t wanted)
{
	size_t len = 0;

	if (walk->blocks == NULL && take(walk)) {
		walk->has_omitted = load_relaxed(&walk->pass->has_omitted);
		leave(walk);
	}
	while (walk->blocks != NULL && len < wanted) {
		const struct buffer *memory = &walk->blocks->memory;
		const char *from = memory->data + sizeof(struct walk_block) + walk->at;
		const size_t size = walk->kind == PASS_CHANGED_KEYS ? 1u + (unsigned char)from[0]
								    : listed_size(from);

		memcpy(to + len, from, size);
		len += size;
		walk->at += size;
		if (from + size == memory->data + memory->len) {
			walk_blocks_pop(&walk->blocks);
			walk->at = 0;
		}
	}
	return len;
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
