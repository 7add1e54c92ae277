/* server/replicate/shared_walk.c: see shared_walk.h. */
#include "server/replicate/shared_walk.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "server/replicate/progress.h"
#include "server/replicate/state.h"

/* A queue with so many bytes is full. Each worker may still add the keys of one span. */
#define QUEUE_FULL ((size_t)64 << 10)

/* Microseconds for which a pass may hold up the others: at first, and at most. It earns more with the
 * keys that it lists, so a peer keeps its place if it takes 2 MB of keys a second, and those of a
 * span within CREDIT_SPAN_US. */
#define CREDIT_FIRST_US   50000u
#define CREDIT_MAX_US     250000u
#define CREDIT_SPAN_US    1000u
#define CREDIT_BYTES_A_US 2u

/* Workers look at least once a tick. A longer wait was this node's own pause. */
#define CHARGE_MAX_US 25000u

struct walk_slot {
	struct walk_pass *pass; /* NULL = the slot is free */
	enum walk_kind kind;
	struct store_scan at;
	uint32_t left;    /* steps that are not claimed yet */
	unsigned claims;  /* that are not released yet */
	uint32_t credit;  /* microseconds */
	uint64_t held_at; /* when it last held up another pass; 0 = not since it was last ready */
	bool has_left;

	struct walk_block *blocks;
	size_t queued; /* bytes in BLOCKS */

	/* The placement of the session's worker, and the peer's index in it. */
	const void *context;
	uint64_t epoch;
	unsigned node;
};

void
shared_walk_init(struct shared_walk *walk)
{
	*walk = (struct shared_walk){0};
	lock_init(&walk->lock, LOCK_WALK);
}

void
shared_walk_fini(struct shared_walk *walk)
{
	for (unsigned i = 0; i < walk->count; i++)
		ASSERT(walk->slots[i].pass == NULL);
	free(walk->slots);
	lock_fini(&walk->lock);
}

void
walk_blocks_pop(struct walk_block **blocks)
{
	struct buffer memory = (*blocks)->memory;

	*blocks = (*blocks)->next;
	buffer_fini(&memory);
}

static enum span_source
source_of(enum walk_kind kind)
{
	return kind == WALK_CHANGED ? SPAN_CHANGED : SPAN_STORE;
}

/* Whether S needs the same span as OTHER next. A free slot has no steps left. */
static bool
is_beside(const struct walk_slot *s, const struct walk_slot *other)
{
	return s->left > 0 && s->kind == other->kind && s->at.next == other->at.next &&
	    s->at.steps == other->at.steps;
}

/* ---------------------------------------------------------------- the session's worker */

/* NULL if memory is out. */
static struct walk_slot *
find_free_slot(struct shared_walk *walk)
{
	struct walk_slot *slots;

	for (unsigned i = 0; i < walk->count; i++)
		if (walk->slots[i].pass == NULL)
			return &walk->slots[i];
	slots = realloc(walk->slots, (walk->count + 1) * sizeof(*slots));
	if (slots == NULL)
		return NULL;
	walk->slots = slots;
	slots[walk->count] = (struct walk_slot){0};
	return &slots[walk->count++];
}

/* Returns the step at which JOINING would have most passes beside it. */
static uint32_t
busiest_step(const struct shared_walk *walk, struct walk_slot joining)
{
	const struct walk_slot *end = walk->slots + walk->count;
	uint32_t step = 0;
	unsigned most = 0;

	for (const struct walk_slot *s = walk->slots; s < end; s++) {
		unsigned beside = 0;

		joining.at.next = s->at.next;
		if (!is_beside(s, &joining) || (most > 0 && s->at.next == step))
			continue;
		for (const struct walk_slot *other = s; other < end; other++)
			beside += is_beside(other, &joining);
		if (beside > most) {
			most = beside;
			step = s->at.next;
		}
	}
	return step;
}

static void
note_placement(struct walk_slot *s, const struct replica_session *session)
{
	s->context = session->worker->placement.context;
	s->epoch = session->worker->placement.epoch;
	s->node = session->node;
}

bool
shared_walk_join(const struct replica_session *session, struct walk_pass *pass, enum walk_kind kind)
{
	struct replicate *r = session->worker->replicate;
	struct shared_walk *walk = &r->walk;
	const struct store_scan origin = span_origin(r, source_of(kind));
	struct walk_slot joining = {.pass = pass,
	    .kind = kind,
	    .at = origin,
	    .left = origin.steps,
	    .credit = CREDIT_FIRST_US};
	struct walk_slot *s;

	note_placement(&joining, session);
	lock_take(&walk->lock);
	s = find_free_slot(walk);
	if (s != NULL) {
		joining.at.next = busiest_step(walk, joining);
		*s = joining;
		*pass = (struct walk_pass){.slot = (unsigned)(s - walk->slots)};
		store_relaxed(&walk->passes, walk->passes + (kind != WALK_BACKGROUND));
	}
	lock_release(&walk->lock);
	return s != NULL;
}

static struct walk_slot *
slot_of(struct shared_walk *walk, const struct walk_pass *pass)
{
	ASSERT(lock_is_held(&walk->lock) && pass->slot < walk->count);
	ASSERT(walk->slots[pass->slot].pass == pass);
	return &walk->slots[pass->slot];
}

void
shared_walk_follow(const struct replica_session *session, const struct walk_pass *pass)
{
	struct shared_walk *walk = &session->worker->replicate->walk;

	lock_take(&walk->lock);
	note_placement(slot_of(walk, pass), session);
	lock_release(&walk->lock);
}

bool
shared_walk_take(struct shared_walk *walk, struct walk_pass *pass, struct walk_block **blocks)
{
	struct walk_slot *s;
	bool is_complete;

	ASSERT(*blocks == NULL);
	lock_take(&walk->lock);
	s = slot_of(walk, pass);
	*blocks = s->blocks;
	s->blocks = NULL;
	s->queued = 0;
	s->held_at = 0;
	is_complete = s->left == 0 && s->claims == 0;
	store_relaxed(&pass->has_news, false);
	lock_release(&walk->lock);
	return is_complete;
}

static void
free_if_unused(struct walk_slot *s)
{
	if (!s->has_left || s->claims > 0)
		return;
	while (s->blocks != NULL)
		walk_blocks_pop(&s->blocks);
	free(s->pass);
	*s = (struct walk_slot){0};
}

void
shared_walk_leave(struct shared_walk *walk, struct walk_pass *pass)
{
	struct walk_slot *s;

	lock_take(&walk->lock);
	s = slot_of(walk, pass);
	ASSERT(!s->has_left);
	store_relaxed(&walk->passes, walk->passes - (s->kind != WALK_BACKGROUND));
	s->has_left = true;
	s->left = 0;
	free_if_unused(s);
	lock_release(&walk->lock);
}

/* ---------------------------------------------------------------- claims */

static bool
is_ready(const struct walk_slot *s, const struct replicate_worker *w)
{
	return s->queued < QUEUE_FULL && s->epoch == w->placement.epoch &&
	    s->context == w->placement.context;
}

/* S keeps another pass waiting at NOW. Returns whether it has the credit for that. */
static bool
may_hold_up(struct walk_slot *s, uint64_t now)
{
	if (s->held_at != 0 && now > s->held_at)
		s->credit -= (uint32_t)MIN(MIN(now - s->held_at, CHARGE_MAX_US), s->credit);
	s->held_at = MAX(now, s->held_at);
	return s->credit > 0;
}

/* Whether READY waits for a pass beside it. */
static bool
is_held_up(struct shared_walk *walk, const struct walk_slot *ready,
    const struct replicate_worker *w, uint64_t now)
{
	bool is_held = false;

	for (struct walk_slot *s = walk->slots; s < walk->slots + walk->count; s++)
		if (is_beside(s, ready) && !is_ready(s, w))
			is_held |= may_hold_up(s, now);
	return is_held;
}

/* Returns a pass that can advance, or NULL. Passes at different steps take turns. */
static const struct walk_slot *
find_leader(
    struct shared_walk *walk, const struct replicate_worker *w, enum walk_kind kind, uint64_t now)
{
	const struct walk_slot *held = NULL;

	for (unsigned i = 0; i < walk->count; i++) {
		const unsigned index = (walk->turn + i) % walk->count;
		const struct walk_slot *s = &walk->slots[index];

		if (s->left == 0 || s->kind != kind || !is_ready(s, w))
			continue;
		if ((held != NULL && is_beside(s, held)) || is_held_up(walk, s, w, now)) {
			held = s;
			continue;
		}
		walk->turn = index + 1;
		return s;
	}
	return NULL;
}

/* The span ends where the first of its passes does. */
static void
claim_beside(struct shared_walk *walk, const struct replicate_worker *w,
    const struct walk_slot *leader, struct walk_claim *claim)
{
	claim->span = span_at(w->replicate, source_of(leader->kind), leader->at);
	for (const struct walk_slot *s = walk->slots; s < walk->slots + walk->count; s++) {
		if (!is_beside(s, leader) || !is_ready(s, w))
			continue;
		claim->span.count = MIN(claim->span.count, s->left);
		claim->shares[claim->count++] =
		    (struct walk_share){.pass = s->pass, .node = s->node};
	}
}

static void
advance(struct walk_slot *s, uint32_t steps)
{
	ASSERT(steps > 0 && steps <= s->left);
	s->at.next = (s->at.next + steps) % s->at.steps;
	s->left -= steps;
	s->claims++;
	s->held_at = 0;
}

static bool
claim_reserve(struct walk_claim *claim, unsigned capacity)
{
	struct walk_share *shares;

	if (capacity <= claim->capacity)
		return true;
	shares = realloc(claim->shares, capacity * sizeof(*shares));
	if (shares == NULL)
		return false;
	claim->shares = shares;
	claim->capacity = capacity;
	return true;
}

bool
shared_walk_claim(struct replicate_worker *w, struct walk_claim *claim, enum walk_kind kind)
{
	struct shared_walk *walk = &w->replicate->walk;
	const uint64_t now = w->replicate->transport->clock();
	const struct walk_slot *leader;

	ASSERT(replicate_worker_is_own(w) && claim->count == 0);
	lock_take(&walk->lock);
	leader = find_leader(walk, w, kind, now);
	if (leader != NULL && claim_reserve(claim, walk->count))
		claim_beside(walk, w, leader, claim);
	/* The loop of claim_beside compares with the leader's step, so no slot moves before now. */
	for (unsigned i = 0; i < claim->count; i++)
		advance(slot_of(walk, claim->shares[i].pass), claim->span.count);
	if (claim->count > 0 && kind != WALK_BACKGROUND)
		store_relaxed(&walk->advanced_at, now);
	lock_release(&walk->lock);
	return claim->count > 0;
}

static void
release_share(struct shared_walk *walk, const struct walk_share *share)
{
	struct walk_slot *s = slot_of(walk, share->pass);
	struct walk_block *block = (struct walk_block *)(void *)share->out.data;

	ASSERT(s->claims > 0);
	s->claims--;
	if ((block != NULL && s->blocks == NULL) || (s->left == 0 && s->claims == 0))
		store_relaxed(&s->pass->has_news, true);
	if (block != NULL) {
		ASSERT(share->out.len > sizeof(*block));
		*block = (struct walk_block){s->blocks, share->out};
		s->blocks = block;
		s->queued += share->out.len;
		s->credit += (uint32_t)MIN(share->out.len / CREDIT_BYTES_A_US, CREDIT_SPAN_US);
		s->credit = MIN(s->credit, CREDIT_MAX_US);
	}
	free_if_unused(s);
}

void
shared_walk_release(struct shared_walk *walk, struct walk_claim *claim)
{
	lock_take(&walk->lock);
	for (unsigned i = 0; i < claim->count; i++)
		release_share(walk, &claim->shares[i]);
	lock_release(&walk->lock);
	claim->count = 0;
}

void
shared_walk_progress(struct shared_walk *walk, struct replicate_progress *p)
{
	struct walk_slot last = {0};

	lock_take(&walk->lock);
	for (unsigned i = 0; i < walk->count; i++)
		if (walk->slots[i].kind != WALK_BACKGROUND && walk->slots[i].left > last.left)
			last = walk->slots[i];
	lock_release(&walk->lock);
	p->steps_total += last.at.steps;
	p->steps_done += last.at.steps - last.left;
}
