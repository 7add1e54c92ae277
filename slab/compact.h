/* slab/compact.h: frees the memory that items have stopped using, but still occupy (*slack*).
 *
 * A removal needs no memory, so in a full store it leaves its item in a chunk that is too large, or
 * a tree with thin leaves. The writer only flags the item's page. Maintenance walks the flagged
 * pages, moves each chunk's occupant to the class that fits it, and packs the trees. The page mover
 * then gathers the free chunks. Versions do not change, and observers are not told.
 *
 * The first copy needs a page before any has become free. So a pool gets an *advance* above its
 * limit for a class whose copies would save at least a page. Its next spare page repays that. Each
 * further advance must save twice as much, because clients can take the freed chunks first.
 */
#ifndef SLAB_COMPACT_H
#define SLAB_COMPACT_H

#include "slab/class.h"

/* For page.slack. Accesses are relaxed: a race leaves one item for the page's next walk. */
enum page_slack { SLACK_NONE, SLACK_FLAGGED, SLACK_BEING_WALKED };

/* The chunk REF, or the tree of the item in it, may have slack. Any thread may call this. */
static inline void
compact_expect(struct store *st, uint32_t ref)
{
	uint8_t *slack = &st->pages[ref_page(st, ref)].slack;

	if (load_relaxed(slack) != SLACK_FLAGGED)
		store_relaxed(slack, (uint8_t)SLACK_FLAGGED);
}

/* The chunk TO takes over the contents of FROM, with any slack. */
static inline void
compact_follow(struct store *st, uint32_t from, uint32_t to)
{
	if (load_relaxed(&st->pages[ref_page(st, from)].slack) != SLACK_NONE)
		compact_expect(st, to);
}

/* For the walk: a chunk for SIZE bytes that is smaller than the BEFORE bytes which it replaces, or 0.
 * It evicts nothing. The caller holds MOVE, and may hold a stripe. */
uint32_t compact_chunk(struct store *st, uint32_t size, uint64_t before);

/* The pages of advance for which S should not evict, because the walk is about to repay them. */
static inline uint32_t
compact_advance(const struct store *st, const struct quota_slot *s)
{
	return st->compaction.is_walking ? s->advance : 0;
}

/* A slice of the walk, for the maintenance thread. Returns whether there is more to do now. */
bool compact_maintenance(struct store *st);

/* For a load: walks until that saves no more pages. It calls GATHER to free the spare pages. */
void compact_all(struct store *st, void (*gather)(struct store *st));

#endif
