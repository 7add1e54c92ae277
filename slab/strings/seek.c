/* slab/strings/seek.c: see seek.h. A hint has the owner in its upper half, and the piece in the lower. */
#include "slab/strings/seek.h"

#include <errno.h>

#include "slab/ref.h"

#define HINTED_MIN 4u         /* a walk to an earlier piece is as fast as a hint */
#define HINTED_MAX UINT16_MAX /* see piece.number */

/* The table has two hints for each piece that the first memory limit has room for. */
#define HINTS_MIN (1u << 14)
#define HINTS_MAX (1u << 23)

int
seek_init(struct store *st)
{
	const uint64_t wanted = 2 * (st->options.memory_limit / st->chunk_max);
	size_t count = HINTS_MIN;

	while (count < wanted && count < HINTS_MAX)
		count *= 2;
	st->hint_shift = 64 - (unsigned)__builtin_ctzll(count);
	if (reserve_init(&st->piece_hints, count * sizeof(uint64_t), -1, true) != 0 ||
	    !reserve_grow(&st->piece_hints, count * sizeof(uint64_t)))
		return -ENOMEM;
	reserve_sparse(&st->piece_hints);
	return 0;
}

void
seek_fini(struct store *st)
{
	reserve_fini(&st->piece_hints);
}

static uint64_t
pair(uint32_t owner, uint32_t n)
{
	return (uint64_t)owner << 32 | n;
}

/* Fibonacci hashing, which spreads the numbers of one owner evenly. */
static uint64_t *
hint_at(const struct store *st, uint32_t owner, uint32_t number)
{
	return (uint64_t *)(void *)st->piece_hints.base +
	    (pair(owner, number) * UINT64_C(0x9e3779b97f4a7c15) >> st->hint_shift);
}

/* Returns 0 if there is no hint. */
static uint32_t
recall(const struct store *st, uint32_t owner, uint32_t number)
{
	const uint64_t hint = load_relaxed(hint_at(st, owner, number));

	return hint >> 32 == owner && load_relaxed(&piece_at(st, (uint32_t)hint)->number) == number
	    ? (uint32_t)hint
	    : 0;
}

uint32_t
seek_piece(const struct store *st, struct item *it, size_t offset)
{
	const uint32_t number = (uint32_t)offset / piece_capacity(st), owner = ref_of(st, it);
	const uint32_t most = item_is_tree(it) ? 0 : HINTED_MAX;
	uint32_t at = number < most ? number : most, ref = 0;

	ASSERT(item_is_large(it) && offset < item_aux(it)->size);
	while (at >= HINTED_MIN && (ref = recall(st, owner, at)) == 0)
		at--;
	if (ref == 0) {
		at = 0;
		ref = item_aux(it)->piece;
	}
	while (at < number) {
		ref = load_relaxed(&piece_at(st, ref)->next);
		if (++at >= HINTED_MIN && at <= most)
			store_relaxed(hint_at(st, owner, at), pair(owner, ref));
	}
	return ref;
}

/* At worst this also removes a hint that another thread has just added for another owner. */
static void
forget(const struct store *st, uint32_t owner, uint32_t number)
{
	uint64_t *hint = hint_at(st, owner, number);

	if (load_relaxed(hint) >> 32 == owner)
		store_relaxed(hint, UINT64_C(0));
}

void
seek_forget(const struct store *st, uint32_t ref)
{
	const struct piece *piece = piece_at(st, ref);

	if (load_relaxed(&piece->number) >= HINTED_MIN)
		forget(st, load_relaxed(&piece->owner), load_relaxed(&piece->number));
}

void
seek_forget_all(const struct store *st, uint32_t owner)
{
	const uint32_t last = item_aux(item_at(st, owner))->size / piece_capacity(st);

	for (uint32_t number = HINTED_MIN; number <= last; number++)
		forget(st, owner, number);
}
