/* slab/compress/pressure.c: how short of memory a pool is, and which pages it can spare.
 *
 * Compression needs pages for the compressed items before it has emptied any. So the pressure is high
 * while a quarter of the memory is still free. Hot items may use most of that quarter.
 */
#include "slab/compress/policy.h"

#define HIGH_PART    4u  /* of the pages are free, at most */
#define LOW_PART     3u  /* of the pages are free, at least */
#define SPARE_PART   12u /* of the pages are free: more items may become plain */
#define RESERVE_PART 16u /* of the pages are free: hot items may exceed their share */
#define HOT_PART     10
#define BACKLOG_PART 32

static bool
store_has_free_part(const struct store *st, unsigned part)
{
	const uint32_t limit = load_relaxed(&st->pages_limit);

	return load_relaxed(&st->pages_held) + load_relaxed(&st->pages_charged) <
	    limit - limit / part;
}

static bool
has_free_part(const struct store *st, unsigned slot, unsigned part)
{
	const struct quota_slot *s = &st->slots[slot];
	const uint32_t ceiling =
	    load_relaxed(&s->grace) != 0 ? load_relaxed(&s->max) : load_relaxed(&s->ceiling);

	return store_has_free_part(st, part) && load_relaxed(&s->pages) < ceiling - ceiling / part;
}

bool
pressure_is_high(const struct store *st, unsigned slot)
{
	return !has_free_part(st, slot, HIGH_PART);
}

bool
pressure_is_low(const struct store *st, unsigned slot)
{
	return has_free_part(st, slot, LOW_PART);
}

static int64_t
pool_bytes(const struct store *st, unsigned slot)
{
	return (int64_t)load_relaxed(&st->slots[slot].pages) << st->page_shift;
}

/* Faster reads are not worth a refused write. */
static bool
affords_hot_items(const struct store *st, unsigned slot)
{
	return load_relaxed(&st->slots[slot].eviction) != STORE_EVICT_NONE;
}

bool
pressure_leaves_spare(const struct store *st, unsigned slot)
{
	return affords_hot_items(st, slot) ? has_free_part(st, slot, SPARE_PART)
					   : pressure_is_low(st, slot);
}

int64_t
pressure_hot_share(const struct store *st, unsigned slot)
{
	return affords_hot_items(st, slot) ? pool_bytes(st, slot) / HOT_PART : 0;
}

int64_t
pressure_hot_limit(const struct store *st, unsigned slot)
{
	if (affords_hot_items(st, slot) && has_free_part(st, slot, RESERVE_PART))
		return INT64_MAX;
	return pressure_hot_share(st, slot);
}

/* Bytes of plain values that a scan under high pressure would compress. */
static int64_t
backlog(const struct store *st, unsigned slot)
{
	const struct plain_bytes *plain = &pool_in(st, slot)->plain;
	const int64_t excess = load_relaxed(&plain->hot) - pressure_hot_limit(st, slot);

	return load_relaxed(&plain->other) + (excess > 0 ? excess : 0);
}

bool
pressure_is_urgent(const struct store *st, unsigned slot)
{
	return pressure_is_high(st, slot) &&
	    backlog(st, slot) > pool_bytes(st, slot) / BACKLOG_PART;
}

bool
pressure_is_urgent_for_all(const struct store *st)
{
	if (store_has_free_part(st, RESERVE_PART))
		return false;
	for (unsigned slot = 0; slot < slots_made(st); slot++)
		if (compressor_is_active(st, slot) && pressure_is_urgent(st, slot) &&
		    backlog(st, slot) > st->page_size)
			return true;
	return false;
}

/* The balancer gives a class pages before it needs them, so a class with missed ghosts keeps those. */
uint32_t
compressor_loose_class(const struct store *st)
{
	for (unsigned slot = 0; slot < slots_made(st); slot++) {
		for (uint32_t n = slot_classes(st, slot); n > 0 && compressor_is_active(st, slot);
		     n--) {
			const struct slab_class *c = slot_class(st, slot, n);
			const uint64_t chunks = (uint64_t)load_relaxed(&c->npages) * c->per_page;
			const uint64_t slack =
			    load_relaxed(&c->ghost_rate) > 0 ? chunks / 4 + c->per_page : 0;

			if (chunks > load_relaxed(&c->used) + c->per_page * 3 / 2 + slack)
				return c->id;
		}
	}
	return 0;
}
