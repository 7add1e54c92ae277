/* slab/compress/writer.c: what a write does for the compressor.
 *
 * Under high pressure, a writer puts its new item into a ring, which the compressor's thread empties.
 * If the thread is a whole ring behind, the writer compresses the oldest entry itself. While older
 * plain items take much memory, it also does a step of the scan. So a write compresses at most a few
 * items, and no rate of writes can fill the memory with plain values.
 *
 * Plain items also borrow free memory that any other write may need: one to another pool, or of a
 * value that is never compressed. So all writers help with the scan when the last pages are going.
 */
#include "slab/alloc.h"
#include "slab/compress/policy.h"
#include "slab/evict.h"
#include "slab/index.h"
#include "slab/maintenance.h"
#include "slab/queue.h"
#include "slab/split.h"

#define WAKE_BYTES      (128u << 10) /* written under high pressure between two wake-ups */
#define WAKE_BYTES_RARE (2u << 20)   /* the same otherwise */

/* For compressor_keep_reserve: bytes that a thread has written. */
#define OWED_MIN      4096u
#define OWED_MAX      (512u << 10)
#define OWED_PER_WORK 16u /* enough to compress three times as many bytes */

static void
request_slice(struct store *st)
{
	if (!compressor_wake(st, false))
		(void)compressor_slice(st);
}

static void
count_written(struct store *st, unsigned slot, uint32_t size, uint32_t wake_bytes)
{
	if (__atomic_add_fetch(&pool_in(st, slot)->written, size, __ATOMIC_RELAXED) % wake_bytes <
	    size)
		request_slice(st);
}

/* Such writes must stay cheap, so they rarely touch the shared counter. */
static void
count_incompressible(struct store *st, unsigned slot, uint32_t size)
{
	static _Thread_local uint32_t uncounted[QUOTA_SLOTS];

	if ((uncounted[slot] += size) < WAKE_BYTES)
		return;
	count_written(st, slot, uncounted[slot], WAKE_BYTES_RARE);
	uncounted[slot] = 0;
}

/* A small pool can fill up before its first dictionary is ready, so writers slow down. */
static void
await_dictionary(struct store *st, unsigned slot, uint32_t size)
{
	const struct compress_pool *pool = pool_in(st, slot);
	const bool is_reviewed = load_relaxed(&pool->flushed) == load_relaxed(&st->flush_seqno);
	uint64_t due;

	if (!(load_relaxed(&compressor_of(st)->enabled) >> slot & 1))
		return;
	if (load_relaxed(&pool->phase) == PHASE_INCOMPRESSIBLE && is_reviewed) {
		count_incompressible(st, slot, size);
		return;
	}
	count_written(st, slot, size, WAKE_BYTES);
	due = is_reviewed ? load_relaxed(&pool->due) : 0;
	if (load_relaxed(&pool->written) >= due && !pressure_is_low(st, slot))
		(void)compressor_wake(st, true);
}

/* Returns a free place in the ring. */
static uint64_t *
help(struct store *st, unsigned slot)
{
	struct ring *r = &compressor_of(st)->fresh;
	uint64_t *place =
	    &r->entries[__atomic_fetch_add(&r->head, 1, __ATOMIC_RELAXED) % RING_SIZE];
	const uint64_t oldest = __atomic_exchange_n(place, 0, __ATOMIC_RELAXED);

	ASSERT(compress_role == ROLE_NONE);
	compress_role = ROLE_WRITER;
	if (oldest != 0)
		(void)attempt_compress(st, oldest);
	if (pressure_is_urgent(st, slot) && !scan_step(st))
		scan_start(st);
	compress_role = ROLE_NONE;
	return place;
}

/* Returns the place in the ring for a value of SIZE bytes that C will queue, or NULL. */
static uint64_t *
admit(struct store *st, struct slab_class *c, const struct store_key *key, uint32_t size,
    uint64_t *flags)
{
	struct compress_pool *pool = pool_in(st, c->slot);
	const bool is_pressed = pressure_is_high(st, c->slot);
	struct slot where;
	uint32_t old;

	if (!attempt_is_due(&c->compress.fresh))
		return NULL;
	old = index_find(st, key, &where);
	/* The key is hot or new, and the plain values do not become more. */
	if (old != 0 && attempt_size(item_at(st, old)) > size / 4)
		return NULL;
	count_written(st, c->slot, size, is_pressed ? WAKE_BYTES : WAKE_BYTES_RARE);
	if (is_pressed && old != 0 &&
	    heated_count_write(st, c->slot, item_at(st, old), key->hash)) {
		(void)add_relaxed(&pool->plain.hot, size);
		return NULL;
	}
	if (!is_pressed) {
		(void)add_relaxed(&pool->plain.other, size);
		(void)add_relaxed(&pool->passed.other, size);
		return NULL;
	}
	if (old == 0)
		*flags = ATTEMPT_NEW | (split_was_missed(st, key->hash) ? 0 : ATTEMPT_UNASKED);
	return help(st, c->slot);
}

/* Only the maintenance thread turns the emptied chunks into free pages, and it may be asleep. */
static __attribute__((noinline)) void
scan_for_reserve(struct store *st, uint64_t owed)
{
	const uint64_t limit = thread_worked + (owed < OWED_MAX ? owed : OWED_MAX) / OWED_PER_WORK;

	if (compress_role != ROLE_NONE || !pressure_is_urgent_for_all(st))
		return;
	compress_role = ROLE_WRITER;
	scan_start(st);
	while (thread_worked < limit && scan_step(st))
		;
	compress_role = ROLE_NONE;
	(void)compressor_wake(st, false);
	if (compressor_loose_class(st) != 0)
		(void)maintenance_wake(st);
}

void
compressor_keep_reserve(struct store *st)
{
	struct thread_counters *mine = thread_counters(st);
	const uint64_t owed = load_relaxed(&mine->set_bytes) - mine->set_bytes_seen;

	if (owed < OWED_MIN)
		return;
	mine->set_bytes_seen += owed;
	scan_for_reserve(st, owed);
}

uint32_t
compressor_alloc(struct store *st, uint32_t slab_class, struct store_pending *pending,
    const struct store_key *key)
{
	struct slab_class *c = &st->classes[slab_class];
	const uint32_t size = pending->size;
	uint64_t flags = 0, *place = NULL;
	uint32_t ref;

	compressor_keep_reserve(st);
	if (size < CODEC_VALUE_MIN || size > CODEC_VALUE_MAX || compress_role != ROLE_NONE)
		return chunk_alloc(st, slab_class, pending);
	if (size > c->chunk_size)
		c = slot_class(st, c->slot, st->piece_class);
	if (compressor_is_active(st, c->slot))
		place = admit(st, c, key, size, &flags);
	else
		await_dictionary(st, c->slot, size);
	ref = chunk_alloc(st, slab_class, pending);
	if (place != NULL && ref != 0)
		store_relaxed(place, ref | flags);
	return ref;
}

bool
compressor_make_room(struct store *st, struct slab_class *c)
{
	uint32_t ref;
	bool is_done;

	if (compress_role != ROLE_NONE || !compressor_is_active(st, c->slot))
		return false;
	ref = evict_next(st, c);
	if (ref == 0 || attempt_size(item_at(st, ref)) == 0 ||
	    !attempt_is_due(&c->compress.scanned))
		return false;
	compress_role = ROLE_WRITER;
	is_done = attempt_compress(st, ref | ATTEMPT_SCANNED);
	compress_role = ROLE_NONE;
	return is_done;
}
