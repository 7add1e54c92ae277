/* slab/compress/hooks.h: what the rest of the store tells the compressor. Private to slab/.
 *
 * The functions from compressor_alloc to compressor_loose_class require store_compresses.
 */
#ifndef SLAB_COMPRESS_HOOKS_H
#define SLAB_COMPRESS_HOOKS_H

#include "slab/class.h"
#include "slab/thread.h"

static inline bool
store_compresses(const struct store *st)
{
	return unlikely(load_relaxed(&st->compressor) != NULL);
}

/* Follows the pools' settings, and makes st->compressor when it is first needed. */
void compressor_maintenance(struct store *st);
void compressor_fini(struct store *st);

/* chunk_alloc for a string under KEY. It may compress other items first. */
uint32_t compressor_alloc(struct store *st, uint32_t slab_class, struct store_pending *pending,
    const struct store_key *key);

/* Precedes a write to any pool. If the store is nearly full, compresses plain items in proportion
 * to what this thread has written. Locks as chunk_alloc. */
void compressor_keep_reserve(struct store *st);

/* C has no free chunk. Returns true if it has compressed an item, so that C need not evict or refuse
 * yet. Locks as chunk_alloc. */
bool compressor_make_room(struct store *st, struct slab_class *c);

/* A client reads the compressed item REF, whose key has HASH. The read is not counted in the
 * item yet. The caller may hold any lock. */
void compressor_note_read(const struct store *st, uint32_t ref, uint64_t hash);

/* Whether new items of the pool in SLOT are likely to change their class. */
bool compressor_is_active(const struct store *st, unsigned slot);

/* A class that compression has left with a page too many; 0 = there is none. */
uint32_t compressor_loose_class(const struct store *st);

/* How many items have been stored in C, by clients, by the compressor or as stubs. */
static inline uint64_t
class_writes(const struct store *st, const struct slab_class *c)
{
	return thread_sets(st, c->id) + load_relaxed(&c->compress.arrivals);
}

/* Whether C needs all its pages for hot and new plain items. Those are compressed instead of evicted,
 * so C has no ghosts that would show the balancer its worth. */
static inline bool
class_stages_items(const struct slab_class *c)
{
	const uint64_t chunks = load_relaxed(&c->compress.plain_chunks);

	return chunks > 0 &&
	    (uint64_t)load_relaxed(&c->npages) * c->per_page < chunks + c->per_page * 3 / 2;
}

#endif
