/* slab/stats.c: the figures of a store and of its classes.
 *
 * Counters never go back. A reset notes what they stand at, and each figure is the difference.
 */
#include "slab/stats.h"

#include <sys/param.h>

#include "slab/class.h"
#include "slab/compress/codec.h"
#include "slab/quota/slot.h"
#include "slab/ref.h"
#include "slab/sampling/sampled.h"
#include "slab/stash.h"
#include "slab/subclass.h"
#include "slab/thread.h"

/* The counters of C since the last reset. */
static struct class_counters
counters_now(const struct slab_class *c)
{
	struct class_counters n = c->n;
	uint64_t *now = (uint64_t *)(void *)&n;
	const uint64_t *base = (const uint64_t *)(const void *)&c->at_reset;

	static_assert(sizeof(struct class_counters) % sizeof(uint64_t) == 0, "all 64 bits");
	for (size_t i = 0; i < sizeof(n) / sizeof(*now); i++)
		now[i] -= base[i];
	n.evicted_time = c->n.evicted_time;
	return n;
}

static void
stats_add_class(struct store *st, struct store_stats *s, struct slab_class *c)
{
	const struct class_counters *now = &c->n, *then = &c->at_reset;

	lock_take(&c->lock);
	stashes_apply(st, c);
	s->bytes += thread_bytes(st, c->id);
	s->memory_used += (uint64_t)c->npages << st->page_shift;
	s->classes_split += c == c->first && subclasses_pages(st, c) > c->npages;
	s->total_items += thread_sets(st, c->id) - c->sets_at_reset;
	s->evictions += now->evicted - then->evicted;
	s->evicted_unfetched += now->evicted_unfetched - then->evicted_unfetched;
	s->evicted_active += now->evicted_active - then->evicted_active;
	s->reclaimed += now->reclaimed - then->reclaimed;
	s->walked += now->walked - then->walked;
	s->expired_unfetched += now->expired_unfetched - then->expired_unfetched;
	s->no_memory += now->no_memory - then->no_memory;
	s->ghost_hits += now->ghost_hits - then->ghost_hits;
	s->promotions += now->promotions - then->promotions;
	s->direct_reclaims += now->direct_reclaims - then->direct_reclaims;
	lock_release(&c->lock);
}

/* What *COUNTER has gone up since a reset noted *NOTED. This loads the note first, with acquire,
 * which pairs with the release in note: a reset in between would make the difference negative. */
static uint64_t
since_reset(const uint64_t *counter, const uint64_t *noted)
{
	uint64_t before = load_acquire(noted);

	return load_relaxed(counter) - before;
}

static void
stats_add_moves(const struct store *st, struct store_stats *s)
{
	const struct move_counters *now = &st->moves, *then = &st->moves_at_reset;

	s->pages_moved = since_reset(&st->pages_moved, &st->pages_moved_at_reset);
	s->rescued = since_reset(&now->rescues, &then->rescues);
	s->rescued_pieces = since_reset(&now->piece_rescues, &then->piece_rescues);
	s->reclaimed_in_moves = since_reset(&now->reclaims, &then->reclaims);
	s->busy_in_moves = since_reset(&now->busy, &then->busy);
	s->moving = load_relaxed(&st->mover.page) != NONE;
}

/* The same for sums over all threads. */
static void
stats_add_reads(const struct store *st, struct store_stats *s)
{
	uint64_t retries = load_acquire(&st->retries_at_reset);
	uint64_t expired = load_acquire(&st->expired_at_reset);
	uint64_t flushed = load_acquire(&st->flushed_at_reset);

	s->read_retries = thread_retries(st) - retries;
	s->found_expired = thread_found_expired(st) - expired;
	s->found_flushed = thread_found_flushed(st) - flushed;
}

void
store_stats(struct store *st, struct store_stats *s)
{
	memset(s, 0, sizeof(*s));
	s->classes = st->nclasses;
	s->page_size = st->page_size;
	for (uint32_t id = 1; id <= classes_made(st); id++)
		if (!subclass_is_unused(&st->classes[id]))
			stats_add_class(st, s, &st->classes[id]);
	s->items = items_exactly(st);
	s->memory_taken = (uint64_t)page_pool_taken(st) << st->page_shift;
	stats_add_moves(st, s);
	s->copies = thread_copies(st);
	s->copy_bytes = thread_copy_bytes(st);
	lock_take(&st->pages_lock);
	s->memory_limit = (uint64_t)st->pages_limit << st->page_shift;
	s->memory_ceiling = memory_ceiling_exists(st) ? memory_ceiling(st) : 0;
	if (st->pages_held > st->pages_limit)
		s->memory_above_limit = (uint64_t)(st->pages_held - st->pages_limit)
		    << st->page_shift;
	s->memory_free = (uint64_t)st->free_pages << st->page_shift;
	if (write_reserve_is_needed(st))
		s->reserve_bytes = (uint64_t)write_reserve_pages(st) << st->page_shift;
	s->reserve_used = (uint64_t)st->pages_borrowed << st->page_shift;
	s->reserve_exhausted = load_relaxed(&st->reserve_exhausted);
	lock_release(&st->pages_lock);
	s->index_buckets = load_relaxed(&st->nbuckets);
	lock_take(&st->overflow_lock);
	s->overflow_buckets = st->overflow_used;
	s->index_bytes = load_relaxed(&st->table.committed) + load_relaxed(&st->overflow.committed);
	lock_release(&st->overflow_lock);
	for (unsigned slot = 0; slot < slots_made(st); slot++)
		s->index_bytes += load_relaxed(&st->slots[slot].ghost.committed);
	stats_add_reads(st, s);
}

static uint32_t
tail_age(const struct store *st, const struct slab_class *c)
{
	uint32_t ref = c->small.tail != 0 ? c->small.tail : c->main.tail;

	return ref == 0
	    ? 0
	    : (uint16_t)(load_relaxed(&st->now) - load_relaxed(&item_at(st, ref)->atime));
}

/* Adds C to S. *WEIGHT counts the evictions that the means in S stand for. */
static void
class_stats_add(
    struct store *st, struct slab_class *c, struct store_class_stats *s, uint64_t *weight)
{
	struct class_counters n;
	uint64_t hits_before, sets_before;

	lock_take(&c->lock);
	(void)stashes_empty_locked(st, c);
	ASSERT(c->used <= (uint64_t)c->npages * c->per_page);
	n = counters_now(c);
	hits_before = c->hits_at_reset;
	sets_before = c->sets_at_reset;
	s->touches += thread_touches(st, c->id) - c->touches_at_reset;
	s->pages += c->npages;
	s->used_chunks += c->used;
	s->free_chunks += (uint64_t)c->npages * c->per_page - c->used;
	s->items += c->small.count + c->main.count;
	s->bytes += thread_bytes(st, c->id);
	s->small_items += c->small.count;
	s->main_items += c->main.count;
	if (tail_age(st, c) > s->age)
		s->age = tail_age(st, c);
	if (c->n.evicted > 0) {
		const double part = (double)c->n.evicted / (double)(*weight += c->n.evicted);

		s->evicted_age += (c->evicted.age - s->evicted_age) * part;
		s->evicted_idle += (c->evicted.idle - s->evicted_idle) * part;
		s->evicted_unread += (c->evicted.unread - s->evicted_unread) * part;
	}
	lock_release(&c->lock);
	s->evicted += n.evicted;
	s->evicted_nonzero += n.evicted_nonzero;
	s->evicted_unfetched += n.evicted_unfetched;
	s->evicted_active += n.evicted_active;
	if (n.evicted_time > s->evicted_time)
		s->evicted_time = n.evicted_time;
	s->no_memory += n.no_memory;
	s->reclaimed += n.reclaimed;
	s->walked += n.walked;
	s->expired_unfetched += n.expired_unfetched;
	s->ghost_hits += n.ghost_hits;
	s->promotions += n.promotions;
	s->direct_reclaims += n.direct_reclaims;
	s->pages_in += n.pages_in;
	s->pages_out += n.pages_out;
	s->sets += thread_sets(st, c->id) - sets_before;
	s->deletes += n.deletes;
	s->hits += thread_hits(st, c->id) - hits_before;
}

bool
store_class_stats(struct store *st, unsigned slab_class, struct store_class_stats *s)
{
	uint64_t weight = 0;

	if (slab_class < 1 || slab_class > st->nclasses)
		return false;
	*s = (struct store_class_stats){.chunk_size = st->classes[slab_class].chunk_size,
	    .chunks_per_page = st->classes[slab_class].per_page};
	for (uint32_t id = slab_class; id <= classes_made(st); id += st->nclasses)
		class_stats_add(st, &st->classes[id], s, &weight);
	return true;
}

void
quota_count_refusal(struct store *st, const struct store_key *key)
{
	(void)add_relaxed(&st->slots[quota_slot(st, key)].refused_commands, 1);
}

/* Returns the counters of SLOT, and adds its items, bytes and age at eviction to S. */
static struct slot_counters
slot_sums(struct store *st, unsigned slot, struct quota_stats *s)
{
	struct slot_counters n = {.hits = thread_slot_reads(st, slot, true),
	    .misses = thread_slot_reads(st, slot, false),
	    .refused_commands = load_relaxed(&st->slots[slot].refused_commands)};

	for (uint32_t number = 1; number <= slot_classes(st, slot); number++) {
		struct slab_class *c = slot_class(st, slot, number);

		n.hits += thread_look_hits(st, c->id);
		n.sets += thread_sets(st, c->id);
		lock_take(&c->lock);
		stashes_apply(st, c);
		n.expired += c->n.reclaimed;
		n.refused += c->n.no_memory;
		n.evicted += c->n.evicted;
		n.evicted_at_max += c->n.evicted_at_max;
		n.evicted_for_pool += c->n.evicted_for_pool;
		n.evicted_by_peer += c->n.evicted_by_peer;
		s->items += c->small.count + c->main.count;
		s->bytes += thread_bytes(st, c->id);
		if (c->n.evicted > 0)
			s->eviction_age += (c->evicted.age - s->eviction_age) *
			    (double)c->n.evicted / (double)n.evicted;
		lock_release(&c->lock);
	}
	return n;
}

void
stats_restart_slot(struct store *st, unsigned slot)
{
	struct quota_stats unused = {0};
	const struct slot_counters n = slot_sums(st, slot, &unused);

	lock_take(&st->pages_lock);
	st->slots[slot].at_reset = n;
	lock_release(&st->pages_lock);
}

bool
quota_stats(struct store *st, unsigned slot, struct quota_stats *s)
{
	const struct quota_pool *pool;
	struct slot_counters now, then;
	struct codec_stats codec;

	if (slot >= slots_made(st))
		return false;
	lock_take(&st->pages_lock);
	*s = (struct quota_stats){
	    .pool.name = QUOTA_DEFAULT_NAME,
	    .generation = load_relaxed(&st->slots[slot].generation),
	    .eviction = load_relaxed(&st->slots[slot].eviction),
	    .min_bytes = (uint64_t)st->slots[slot].min << st->page_shift,
	    .max_bytes = quota_capacity(st, slot),
	    .memory = (uint64_t)st->slots[slot].pages << st->page_shift,
	};
	pool = st->rules != NULL ? st->rules->pools[slot] : NULL;
	if (pool != NULL)
		s->pool = *pool;
	then = st->slots[slot].at_reset;
	lock_release(&st->pages_lock);
	if (pool == NULL && slot != 0)
		return false;
	now = slot_sums(st, slot, s);
	s->hits = now.hits - then.hits;
	s->misses = now.misses - then.misses;
	s->sets = now.sets - then.sets;
	s->expired = now.expired - then.expired;
	s->refused_writes = now.refused - then.refused;
	s->refused_commands = now.refused_commands - then.refused_commands;
	s->evictions = now.evicted - then.evicted;
	s->evictions_max = now.evicted_at_max - then.evicted_at_max;
	s->evictions_rebalance = now.evicted_for_pool - then.evicted_for_pool;
	s->evictions_peer = now.evicted_by_peer - then.evicted_by_peer;
	s->evictions_memory =
	    s->evictions - s->evictions_max - s->evictions_rebalance - s->evictions_peer;
	if (s->evictions == 0)
		s->eviction_age = 0;
	codec = codec_stats(st, slot);
	s->compressed_items = codec.items;
	s->compressed_bytes = codec.stored_bytes;
	s->plain_bytes = codec.plain_bytes;
	return true;
}

/* Release: a thread that subtracts NOW sees the counter no lower than this thread did. */
static void
note(uint64_t *noted, uint64_t now)
{
	store_release(noted, now);
}

void
store_stats_reset(struct store *st)
{
	for (uint32_t id = 1; id <= classes_made(st); id++) {
		struct slab_class *c = &st->classes[id];

		lock_take(&c->lock);
		stashes_apply(st, c);
		c->at_reset = c->n;
		c->hits_at_reset = thread_hits(st, id);
		c->sets_at_reset = thread_sets(st, id);
		c->touches_at_reset = thread_touches(st, id);
		lock_release(&c->lock);
	}
	for (unsigned slot = 0; slot < slots_made(st); slot++)
		stats_restart_slot(st, slot);
	sampled_reset(st);
	note(&st->pages_moved_at_reset, load_relaxed(&st->pages_moved));
	note(&st->moves_at_reset.rescues, load_relaxed(&st->moves.rescues));
	note(&st->moves_at_reset.piece_rescues, load_relaxed(&st->moves.piece_rescues));
	note(&st->moves_at_reset.reclaims, load_relaxed(&st->moves.reclaims));
	note(&st->moves_at_reset.busy, load_relaxed(&st->moves.busy));
	note(&st->retries_at_reset, thread_retries(st));
	note(&st->expired_at_reset, thread_found_expired(st));
	note(&st->flushed_at_reset, thread_found_flushed(st));
}

/* The threads' counters are read one after the other, so a sum may be below zero for a moment. */
struct store_keyspace
store_keyspace(const struct store *st, unsigned db)
{
	struct store_keyspace sum;

	ASSERT(db < KEY_DATABASES);
	sum = thread_keyspace(st, db);
	sum.keys = (int64_t)sum.keys < 0 ? 0 : sum.keys;
	sum.expiring = (int64_t)sum.expiring < 0 ? 0 : MIN(sum.expiring, sum.keys);
	sum.expiring_hashes =
	    (int64_t)sum.expiring_hashes < 0 ? 0 : MIN(sum.expiring_hashes, sum.keys);
	return sum;
}

unsigned
store_databases_end(const struct store *st)
{
	return (unsigned)load_relaxed(&st->databases_end);
}

bool
store_uses_high_databases(const struct store *st)
{
	return store_databases_end(st) > KEY_LOW_DATABASES;
}

void
store_use_high_databases(struct store *st)
{
	raise_relaxed(&st->databases_end, KEY_LOW_DATABASES + 1);
}
