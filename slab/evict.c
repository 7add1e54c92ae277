/* slab/evict.c: which item goes when memory is full.
 *
 * S3-FIFO (Yang et al., SOSP 2023), in each size class: new items enter the small queue, which
 * has a varying share (split.h). At its end an item with at least PROMOTE_HITS reads moves to the
 * main queue. Any other is evicted and remembered as a ghost; when that key is stored again, it
 * enters the main queue at once. At the end of the main queue an item that was read goes round
 * again with one hit less. Among sessions, an overwritten item passes the small queue again.
 *
 * The sampling policies draw EVICTION_SAMPLES items of the class and evict the worst, as Redis does.
 *
 * Evicting a tree for one chunk can cost many pages. So a tree that is in use is *shielded*, and its
 * class takes pages from other classes instead, up to a limit. Two kinds of young items are shielded
 * too: those among trees, which would be the only victims there, and packed structures that were
 * used again, which grow through classes that have hardly any pages.
 */
#include "slab/evict.h"

#include <sys/param.h>

#include "slab/compress/hooks.h"
#include "slab/expire.h"
#include "slab/flash/hooks.h"
#include "slab/policy.h"
#include "slab/queue.h"
#include "slab/quota/slot.h"
#include "slab/split.h"
#include "slab/stash.h"
#include "slab/subclass.h"
#include "slab/thread.h"
#include "slab/tree/state.h"
#include "slab/unlink.h"

#define ROUNDS_MAX    256 /* items looked at; then the next in line is evicted, whatever it is */
#define SAMPLES_AHEAD 16u
#define STRAY_LOOKS   16  /* awaited strays that one eviction passes over, */
#define STRAY_DRAWS   512 /* and random items that it tries then */
#define STRAY_REST    32  /* evictions without such a search after one has failed */

#define SHIELD_SECONDS 60u /* a tree is in use for so long after an access */
#define SHIELD_LOOKS   32  /* shielded items that one eviction passes over */
#define SHIELD_REST    5u  /* seconds for which a class with only such items gives no page */
#define LARGE_PART     32u /* a large tree has more than this part of the memory */
#define YOUNG_PART     4u  /* an item is young for one write per this many items */
#define PACKED_PART    16u /* a class shields packed structures up to this part of the memory */

/* ---------------------------------------------------------------- S3-FIFO */

/* The item next in line, and whether it stands in the main queue. */
static uint32_t
s3fifo_next(const struct slab_class *c, bool *main)
{
	*main = split_takes_main(c->small.count, c->main.count, c->split.share);
	return *main ? c->main.tail : c->small.tail;
}

/* Gives the item in line another round if it has earned one. */
static bool
s3fifo_spare(struct store *st, struct slab_class *c, uint32_t ref, bool main) REQUIRES(c->lock)
{
	struct item *it = item_at(st, ref);
	unsigned heat = load_relaxed(&it->heat);
	unsigned hits = heat & HEAT_COUNT;
	/* An overwrite keeps its place and counts as a hit, but its value awaits a read too. */
	const bool overwritten = !main && !(heat & HEAT_FETCHED) && hits > 0;
	const bool waits = overwritten && c->split.is_strict;

	if (overwritten && hits > 1)
		c->split.rewritten++;
	if (!waits && hits < (main ? 1 : st->options.promote_hits + c->split.is_strict))
		return false;
	queue_remove(st, c, ref);
	queue_push(st, c, ref, !waits);
	store_relaxed(
	    &it->heat, (uint8_t)((heat & HEAT_FETCHED) | (main ? MIN(hits, HITS_MAX) - 1 : 0)));
	c->n.promotions += !main && !waits;
	return true;
}

/* Whether the item lies in a page that the mover empties. Evicting it would give the class no
 * chunk; the mover sees to the item. */
static bool
in_draining_page(const struct store *st, uint32_t ref)
{
	return !item_is_large(item_at(st, ref)) &&
	    st->pages[ref_page(st, ref)].state == PAGE_DRAINING;
}

static uint32_t
s3fifo_victim(struct store *st, struct slab_class *c) REQUIRES(c->lock)
{
	bool main;
	uint32_t ref = s3fifo_next(c, &main);

	for (int round = 0; ref != 0 && round < ROUNDS_MAX; round++) {
		c->examined++;
		if (in_draining_page(st, ref)) {
			queue_remove(st, c, ref);
			queue_push(st, c, ref, main);
		} else if (item_dead(st, item_at(st, ref)) || !s3fifo_spare(st, c, ref, main)) {
			break;
		}
		ref = s3fifo_next(c, &main);
	}
	return ref != 0 && c->npages == 1 && in_draining_page(st, ref) ? 0 : ref;
}

/* ---------------------------------------------------------------- sampling */

static bool
policy_wants_expiry(enum store_eviction e)
{
	return e == STORE_EVICT_VOLATILE_LRU || e == STORE_EVICT_VOLATILE_LFU ||
	    e == STORE_EVICT_VOLATILE_RANDOM || e == STORE_EVICT_VOLATILE_TTL;
}

bool
eviction_takes_any(enum store_eviction e)
{
	return e != STORE_EVICT_NONE && !policy_wants_expiry(e);
}

/* How much the policy wants to evict IT; 0 = it never does. */
static uint64_t
item_cost(const struct store *st, enum store_eviction e, const struct item *it)
{
	uint16_t idle = (uint16_t)(load_relaxed(&st->now) - load_relaxed(&it->atime));
	unsigned count = load_relaxed(&it->heat) & HEAT_COUNT;

	if (item_dead(st, it))
		return UINT64_MAX;
	if (policy_wants_expiry(e) && (item_expiry(it) == 0 || item_is_spared(st, it)))
		return 0;
	switch (e) {
	case STORE_EVICT_LRU:
	case STORE_EVICT_VOLATILE_LRU:
		/* Sequence numbers tell which of two items is older that were last read in the same
		 * second. */
		return ((uint64_t)idle << 40) + (1ull << 39) -
		    (item_seqno(it) & ((1ull << 39) - 1));
	case STORE_EVICT_LFU:
	case STORE_EVICT_VOLATILE_LFU:
		return HEAT_COUNT + 1 - (count > idle / 60u ? count - idle / 60u : 0);
	case STORE_EVICT_VOLATILE_TTL:
		return LIFE_EXPIRY + 1 - item_expiry(it);
	default:
		return 1;
	}
}

bool
evictable(const struct store *st, const struct item *it)
{
	const enum store_eviction e = item_eviction(st, it);

	return item_dead(st, it) ||
	    (e != STORE_EVICT_NONE && item_cost(st, e, it) != 0 && !stray_is_kept(st, it));
}

/* A random chunk of C; 0 = the page that was drawn has none to offer. */
static uint32_t
sample_chunk(struct store *st, struct slab_class *c) REQUIRES(c->lock)
{
	const uint64_t random = class_random(c);
	const struct page *p;
	uint32_t page;

	if (c->npages == 0)
		return 0;
	page = c->pages[(random >> 32) * c->npages >> 32];
	p = &st->pages[page];
	if (p->carved == 0 || p->state == PAGE_DRAINING)
		return 0;
	return page_chunk(st, page, c, (uint32_t)((random & UINT32_MAX) * p->carved >> 32));
}

/* The item in the chunk REF, or the item whose piece or node that is; 0 = there is none. */
static uint32_t
chunk_owner(struct store *st, uint32_t ref)
{
	if (ref == 0 || load_relaxed(&item_at(st, ref)->nkey) != 0)
		return ref;
	/* Acquire: a thread that sees a piece also sees its owner. That is 0 if the mover has just
	 * moved the piece away. */
	if (load_acquire(&piece_at(st, ref)->kind) == CHUNK_PIECE)
		return load_relaxed(&piece_at(st, ref)->owner);
	return node_owner(st, ref);
}

/* chunk_owner, if that item is queued in C; otherwise 0. */
static uint32_t
queued_owner(struct store *st, struct slab_class *c, uint32_t chunk) REQUIRES(c->lock)
{
	const uint32_t ref = chunk_owner(st, chunk);

	return ref != 0 && queue_holds(st, ref) && queue_class(st, item_at(st, ref)) == c ? ref : 0;
}

static uint32_t
sample_one(struct store *st, struct slab_class *c) REQUIRES(c->lock)
{
	return queued_owner(st, c, sample_chunk(st, c));
}

/* Draws COUNT chunks, so that their cache misses overlap while the class is locked. */
static void
sample_ahead(struct store *st, struct slab_class *c, uint32_t *chunks, unsigned count)
    REQUIRES(c->lock)
{
	for (unsigned i = 0; i < count; i++) {
		chunks[i] = sample_chunk(st, c);
		__builtin_prefetch(item_at(st, chunks[i]));
	}
}

static uint32_t
sample_victim(struct store *st, struct slab_class *c) REQUIRES(c->lock)
{
	const enum store_eviction e = class_eviction(c);
	uint32_t victim = 0, chunks[SAMPLES_AHEAD];
	uint64_t worst = 0;
	unsigned drawn = 0, ahead = 0, wanted = st->options.eviction_samples;

	ASSERT(lock_is_held(&c->lock) && wanted > 0);
	if (e == STORE_EVICT_NONE)
		return 0;
	if (e == STORE_EVICT_RANDOM || e == STORE_EVICT_VOLATILE_RANDOM)
		wanted = 1;
	for (unsigned tries = 0; drawn < wanted && tries < wanted * 16; tries++) {
		uint32_t ref;
		uint64_t cost;

		if (ahead == 0) {
			ahead = MIN(wanted - drawn, SAMPLES_AHEAD);
			sample_ahead(st, c, chunks, ahead);
		}
		ref = queued_owner(st, c, chunks[--ahead]);
		cost = ref != 0 ? item_cost(st, e, item_at(st, ref)) : 0;
		c->examined++;
		drawn += cost != 0;
		if (cost > worst) {
			worst = cost;
			victim = ref;
		}
	}
	if (victim == 0 && !policy_wants_expiry(e))
		victim = c->main.tail != 0 ? c->main.tail : c->small.tail;
	if (victim != 0)
		store_relaxed(&c->sampled_victim, item_seqno(item_at(st, victim)));
	return victim;
}

/* ---------------------------------------------------------------- evicting */

static bool
is_mostly_trees(const struct slab_class *c) REQUIRES(c->lock)
{
	return 2 * load_relaxed(&c->nodes) > c->used;
}

/* The pages that the nodes in C's pool would fill. */
static uint64_t
tree_pages(const struct store *st, const struct slab_class *c)
{
	uint64_t bytes = 0;

	for (uint32_t n = 1; n <= st->node_class; n++) {
		const struct slab_class *other = slot_class(st, c->slot, n);

		bytes += load_relaxed(&other->nodes) * other->chunk_size;
	}
	return (bytes + st->page_size - 1) >> st->page_shift;
}

static bool
is_young(const struct store *st, const struct item *it)
{
	const uint64_t stride = (load_relaxed(&st->version_stride) >> 32) + 1;

	return (load_relaxed(&st->seqno) - item_seqno(it)) / stride <=
	    items_roughly(st) / YOUNG_PART;
}

/* The pages to which shields refer. They must not let a flood of trees take over other pools. */
static uint32_t
shield_base(const struct store *st, const struct quota_slot *s)
{
	if (!store_has_pools(st))
		return load_relaxed(&st->pages_limit);
	return load_relaxed(&s->pages) + (slot_is_capped(s) ? 0 : QUOTA_PAGES_LEAST);
}

/* Trees in other classes may have been shielded while there were fewer. Those classes would keep
 * their pages, and new trees would have to evict each other. */
static void
lift_shields(struct store *st, const struct slab_class *c)
{
	for (uint32_t n = 1; n <= st->node_class; n++) {
		struct slab_class *other = slot_class(st, c->slot, n);

		if (class_has_nodes(other) && class_shields_items(st, other))
			store_relaxed(&other->shields_until, 0u);
	}
}

static bool
tree_deserves_shield(struct store *st, const struct slab_class *c, struct item *it, uint32_t all)
{
	const bool is_large = item_asks(it) >> st->page_shift > all / LARGE_PART;

	if (tree_pages(st, c) <= (is_large ? all - all / 4 : all / 2))
		return true;
	lift_shields(st, c);
	return false;
}

static bool
deserves_shield(struct store *st, const struct slab_class *c, struct item *it) REQUIRES(c->lock)
{
	const uint32_t all = shield_base(st, c->pool);

	if ((uint16_t)(load_relaxed(&st->now) - load_relaxed(&it->atime)) >= SHIELD_SECONDS)
		return false;
	if (item_is_tree(it))
		return tree_deserves_shield(st, c, it, all);
	if (item_type(it) != STORE_STRING && load_relaxed(&it->vlen) > STRUCTURE_PACKED_BYTES &&
	    tree_pages(st, c) + forms_dense_pages(st, c) <= all / 2)
		return true;
	if (is_mostly_trees(c))
		return is_young(st, it) && tree_pages(st, c) <= all / 2;
	return item_type(it) != STORE_STRING && subclasses_pages(st, c) <= all / PACKED_PART &&
	    ((load_relaxed(&it->life) & LIFE_MAIN) || load_relaxed(&it->heat) != 0) &&
	    is_young(st, it);
}

static inline bool
is_shielded(struct store *st, const struct slab_class *c, struct item *it) REQUIRES(c->lock)
{
	if (likely(item_type(it) == STORE_STRING && !class_has_nodes(c)))
		return false;
	return deserves_shield(st, c, it) && !item_dead(st, it);
}

static inline uint32_t
policy_next(struct store *st, struct slab_class *c) REQUIRES(c->lock)
{
	return class_eviction(c) == STORE_EVICT_S3FIFO ? s3fifo_victim(st, c)
						       : sample_victim(st, c);
}

/* A victim in place of the awaited stray REF; 0 = none was found. Millions of strays may be next in
 * line, so after a few of them any other item will do. */
static __attribute__((noinline)) uint32_t
stray_substitute(struct store *st, struct slab_class *c, uint32_t ref) REQUIRES(c->lock)
{
	if (c->stray_rest > 0) {
		c->stray_rest--;
		return 0;
	}
	for (int looks = 0; ref != 0 && looks < STRAY_LOOKS; looks++) {
		queue_remove(st, c, ref);
		queue_push(st, c, ref, (load_relaxed(&item_at(st, ref)->life) & LIFE_MAIN) != 0);
		if ((ref = policy_next(st, c)) != 0 && !stray_is_awaited(st, c, item_at(st, ref)))
			return ref;
	}
	for (int draws = 0; draws < STRAY_DRAWS; draws++)
		if ((ref = sample_one(st, c)) != 0 && !stray_is_awaited(st, c, item_at(st, ref)) &&
		    evictable(st, item_at(st, ref)))
			return ref;
	c->stray_rest = STRAY_REST;
	return 0;
}

/* The policy's choice; 0 = none. Awaited strays are shielded, but stay in their queue. */
static uint32_t
policy_victim(struct store *st, struct slab_class *c, bool is_forced) REQUIRES(c->lock)
{
	const uint32_t ref = policy_next(st, c);
	uint32_t other;

	if (!store_has_pools(st) || ref == 0 || !stray_is_awaited(st, c, item_at(st, ref)))
		return ref;
	if ((other = stray_substitute(st, c, ref)) != 0)
		return other;
	if (is_forced && !stray_is_kept(st, item_at(st, ref)))
		return ref;
	store_relaxed(&c->shields_until, load_relaxed(&st->now) + 1);
	return 0;
}

/* The item to evict; 0 = there is none. It is never the one that this thread is about to extend. */
static uint32_t
victim(struct store *st, struct slab_class *c, bool is_forced) REQUIRES(c->lock)
{
	uint32_t ref = 0;
	int most = 2;

	for (int tries = 0; tries < most; tries++) {
		ref = policy_victim(st, c, is_forced);
		if (ref != 0 && unlikely(is_shielded(st, c, item_at(st, ref))) && !is_forced)
			most = SHIELD_LOOKS;
		else if (likely(ref == 0 || ref != thread_protected))
			return ref;
		queue_remove(st, c, ref);
		queue_push(st, c, ref, true);
	}
	if (most == SHIELD_LOOKS)
		store_relaxed(&c->shields_until, load_relaxed(&st->now) + SHIELD_REST);
	return 0;
}

uint32_t
evict_next(struct store *st, struct slab_class *c)
{
	uint32_t ref;

	lock_take(&c->lock);
	ref = policy_next(st, c);
	if (ref == 0)
		ref = c->main.head;
	lock_release(&c->lock);
	return ref;
}

bool
evict_preview(struct store *st, struct slab_class *c, struct victim *v)
{
	const uint32_t now = load_relaxed(&st->now);
	uint64_t sampled;
	uint32_t ref;

	lock_take(&c->lock);
	sampled = load_relaxed(&c->sampled_victim);
	ref = sample_victim(st, c);
	store_relaxed(&c->sampled_victim, sampled);
	if (ref != 0 && is_shielded(st, c, item_at(st, ref)))
		ref = 0;
	if (ref != 0) {
		const struct item *it = item_at(st, ref);
		const unsigned heat = load_relaxed(&it->heat), hits = heat & HEAT_COUNT;

		v->idle = (uint16_t)(now - load_relaxed(&it->atime));
		v->remaining = item_expiry(it) > now ? item_expiry(it) - now : 0;
		v->writes = load_relaxed(&st->seqno) - item_seqno(it);
		v->hits = hits > v->idle / 60u ? hits - v->idle / 60u : 0;
		v->is_fetched = heat & HEAT_FETCHED;
	}
	lock_release(&c->lock);
	return ref != 0;
}

/* Evicts up to MOST items of C, and returns how many. A large item goes alone. It also stops after
 * an item with a reference count, and when it has examined as many items as one eviction may. */
static unsigned
evict_some(struct store *st, struct slab_class *c, bool is_forced, unsigned most)
{
	struct departure victims[STASH_MOST];
	uint32_t ref, examined, chunks = 0;
	unsigned count = 0;

	ASSERT(most >= 1 && most <= STASH_MOST);
	lock_take(&c->lock);
	examined = c->examined;
	while (count < most && c->examined - examined < ROUNDS_MAX &&
	    (ref = victim(st, c, is_forced)) != 0) {
		struct item *it = item_at(st, ref);

		if (count > 0 && item_is_large(it))
			break;
		victims[count].ref = ref;
		victims[count++].reason = item_dead(st, it) ? UNLINK_EXPIRED : UNLINK_EVICTED;
		queue_detach(st, c, ref);
		chunks += 1 + (uint32_t)(item_asks(it) / c->chunk_size);
		if (vlen_pinnable(load_relaxed(&it->vlen)))
			break;
	}
	if (count > 0)
		(void)add_relaxed(&c->since_grant, chunks);
	c->n.direct_reclaims += count;
	lock_release(&c->lock);
	if (count > 0)
		items_unlink_detached(st, victims, count, most > 1);
	return count;
}

uint32_t
evict_choose(struct store *st, struct slab_class *c)
{
	return victim(st, c, false);
}

uint32_t
evict_draw(struct store *st, struct slab_class *c)
{
	return sample_one(st, c);
}

bool
evict_victim(struct store *st, struct slab_class *c)
{
	return evict_some(st, c, false, 1) > 0;
}

bool
evict_one(struct store *st, struct slab_class *c, bool is_forced)
{
	const enum flash_move moved = store_has_flash(st) ? flash_move_next(st, c) : FLASH_EVICTS;

	if (moved == FLASH_MOVED)
		return true;
	if (moved == FLASH_BUSY && thread_loads_value)
		return false;
	if (moved != FLASH_EVICTS && !is_forced && flash_has_surplus(st, c->slot))
		return false;
	return evict_some(st, c, is_forced, 1) > 0;
}

/* Whether each eviction in C needs its own decision: C is trying to get a page, to compress
 * or to move values out instead. */
static bool
evicts_singly(const struct store *st, const struct slab_class *c)
{
	return store_compresses(st) || store_has_flash(st) ||
	    (load_relaxed(&c->since_grant) > load_relaxed(&c->claim_after) &&
		load_relaxed(&st->automove) != 0);
}

bool
evict_for_stash(struct store *st, struct slab_class *c)
{
	const unsigned size = stash_size(st, c);
	const unsigned count =
	    evict_some(st, c, false, size == 0 || evicts_singly(st, c) ? 1 : size);

	if (count > 1 && policy_ranks_items(class_eviction(c)))
		policy_count(c, count - 1);
	return count > 0;
}

void
evict_node_owner(struct store *st, struct slab_class *c)
{
	struct slab_class *home;
	uint32_t ref;
	bool held;

	lock_take(&c->lock);
	ref = chunk_owner(st, sample_chunk(st, c));
	lock_release(&c->lock);
	if (ref == 0 || ref == thread_protected)
		return;
	home = queue_class(st, item_at(st, ref));
	if (home < slot_class(st, c->slot, 1) || home > slot_class(st, c->slot, st->nclasses))
		return;
	lock_take(&home->lock);
	held = queue_holds(st, ref) && queue_class(st, item_at(st, ref)) == home &&
	    item_is_tree(item_at(st, ref)) && evictable(st, item_at(st, ref));
	if (held)
		queue_detach(st, home, ref);
	lock_release(&home->lock);
	if (held)
		item_unlink_detached(st, ref, UNLINK_EVICTED);
}

const char *
store_eviction_name(enum store_eviction eviction)
{
	static const char *const names[] = {
#define EVICTION(symbol, name, text) [STORE_EVICT_##symbol] = name,
	    STORE_EVICTIONS(EVICTION)
#undef EVICTION
	};

	return names[eviction];
}
