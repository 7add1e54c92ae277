/* slab/seqno.c: the sequence numbers of changes: a Lamport clock.
 *
 * A store by itself gives each number. Stores that share their numbers (store_version_stride) give
 * one of each STRIDE, at an offset of their own. VERSION_STRIDE holds STRIDE - 1, which is a mask,
 * in its upper half, and the offset in its lower half. From VERSION_STRIDE_UNTIL on, the offset is
 * that in the second half of a stride; or the numbers follow on VERSION_LATE, which is below it.
 *
 * All writers share the line of SEQNO, and a load before the update would move that line twice. So
 * a writer adds a whole stride, and gives its store's one number among those that it has passed.
 */
#include "slab/seqno.h"

/* Other nodes can raise our numbers no further than this. The numbers above last for all changes
 * that this store will ever make. */
#define RAISED_MAX (STORE_SEQNO_MAX - (UINT64_C(1) << 56))

/* A number that this thread has seen a store reach. STRIDES_SET, which is atomic, counts the calls of
 * store_version_stride. It tells a store with a stride from an earlier one at the same address. */
static uint64_t strides_set;
static _Thread_local struct reached {
	const struct store *store;
	uint64_t strides_set, seqno;
} reached;

/* Only if a load with acquire order has found that ST has a stride. */
static inline bool
is_known_to_reach(const struct store *st, uint64_t seqno)
{
	return seqno <= reached.seqno && reached.store == st &&
	    reached.strides_set == load_relaxed(&strides_set);
}

void
seqno_raise(struct store *st, uint64_t seqno)
{
	if (load_acquire(&st->version_stride) != 0 && is_known_to_reach(st, seqno))
		return;
	raise_relaxed(&st->seqno, seqno < RAISED_MAX ? seqno : RAISED_MAX);
	reached = (struct reached){st, load_relaxed(&strides_set), seqno};
}

/* Moves *LAST, which is atomic, on to the next number with OFFSET of a stride of MASK + 1. */
static uint64_t
advance(uint64_t *last, uint64_t mask, uint64_t offset)
{
	uint64_t old = load_relaxed(last), next;

	do {
		next = (old & ~mask) | offset;
		if (next <= old)
			next += mask + 1;
	} while (!__atomic_compare_exchange_n(
	    last, &old, next, true, __ATOMIC_RELAXED, __ATOMIC_RELAXED));
	return next;
}

/* Another store's late version can lift the ordinary numbers above VERSION_LATE. A late version
 * must still be above GIVEN, or the replicas would prefer the key's previous value. */
static __attribute__((noinline)) void
keep_late_above(struct store *st, uint64_t given)
{
	if (given < load_relaxed(&st->version_stride_until))
		raise_relaxed(&st->version_late, given);
}

uint64_t
seqno_next_strided(struct store *st)
{
	uint64_t stride = load_acquire(&st->version_stride), mask = stride >> 32, old, next, late;

	if (likely(!is_known_to_reach(st, load_relaxed(&st->version_stride_until)))) {
		old = add_relaxed(&st->seqno, mask + 1);
		next = old + 1 + ((stride - old - 1) & mask);
		if (likely(old < load_relaxed(&st->version_stride_until)))
			goto given;
	}
	old = load_relaxed(&st->seqno);
	reached = (struct reached){st, load_relaxed(&strides_set), old};
	do {
		next = (old & ~mask) | (stride & mask);
		if (unlikely(old >= load_relaxed(&st->version_stride_until))) {
			/* A late version at or below the flush mark would be dead when it is issued. */
			if (load_relaxed(&st->version_late) > load_relaxed(&st->flush_seqno))
				return advance(&st->version_late, mask, stride & mask);
			next |= (mask + 1) >> 1;
		}
		if (next <= old)
			next += mask + 1;
	} while (!__atomic_compare_exchange_n(
	    &st->seqno, &old, next, true, __ATOMIC_RELAXED, __ATOMIC_RELAXED));
given:
	late = load_relaxed(&st->version_late);
	if (unlikely(next > late) && late != 0)
		keep_late_above(st, next);
	return next;
}

/* ---------------------------------------------------------------- ages */

static_assert(AGE_LEVELS * 2 + 4 >= 32, "the oldest period is as old as the clock can be");

void
seqno_note(struct store *st)
{
	uint32_t now = load_relaxed(&st->now), before = st->ages.noted;
	uint64_t seqno = load_relaxed(&st->seqno);

	for (unsigned level = 0; level < AGE_LEVELS && now != before; level++) {
		uint32_t last = now >> 2 * level, first = before >> 2 * level;

		/* The first note says nothing of the time before it. */
		if (before == 0)
			first = last - 1;
		else if (last - first > AGE_PERIODS)
			first = last - AGE_PERIODS;
		while (first != last)
			store_relaxed(&st->ages.begins[level][++first % AGE_PERIODS], seqno);
	}
	store_relaxed(&st->ages.noted, now);
}

uint32_t
seqno_age(const struct store *st, uint64_t seqno)
{
	uint32_t now = load_relaxed(&st->ages.noted);
	uint32_t level = 0, n = 0, age;

	for (; level < AGE_LEVELS - 1; level++) {
		const uint64_t *begins = st->ages.begins[level];

		if (load_relaxed(&begins[((now >> 2 * level) + 1) % AGE_PERIODS]) < seqno)
			break;
	}
	while (n < AGE_PERIODS - 1 &&
	    load_relaxed(&st->ages.begins[level][((now >> 2 * level) - n) % AGE_PERIODS]) >= seqno)
		n++;
	/* On average the change came in the middle of its period. */
	age = (now & ((1u << 2 * level) - 1)) + (n << 2 * level) - (1u << 2 * level) / 2;
	return n == 0 ? 0 : age < now ? age : now;
}

/* ---------------------------------------------------------------- for callers of the store */

uint64_t
store_seqno(const struct store *st)
{
	return load_relaxed(&st->seqno);
}

uint64_t
store_seqno_take(struct store *st)
{
	return seqno_next(st);
}

void
store_seqno_raise(struct store *st, uint64_t seqno)
{
	ASSERT(seqno <= STORE_SEQNO_MAX);
	seqno_raise(st, seqno);
}

void
store_version_stride(struct store *st, uint32_t stride, uint32_t offset, uint64_t until)
{
	ASSERT(stride > 0 && (stride & (stride - 1)) == 0 && offset < stride / 2);
	store_relaxed(&st->version_stride_until, until - stride);
	(void)add_relaxed(&strides_set, 1);
	store_release(&st->version_stride, (uint64_t)(stride - 1) << 32 | offset);
}

void
store_version_late(struct store *st, uint64_t after)
{
	ASSERT(after < load_relaxed(&st->version_stride_until));
	store_relaxed(&st->version_late, after);
}

/* Stores that share their numbers begin far above 32 bits, and some clients keep no more of a version than these, with or
 * without a sign. All versions that such a store gives are longer, so a short one names the item with the same lower half. It
 * would name another state of the item only after 2^32 numbers. A version that a client has chosen is not taken for a
 * longer one. */
bool
item_is_short_version(const struct store *st, const struct item *it, uint64_t version)
{
	uint64_t present = item_version(it);

	if (load_relaxed(&st->version_stride) == 0 || present <= UINT32_MAX ||
	    (uint32_t)version == 0)
		return false;
	if ((uint32_t)version != (uint32_t)present || item_seqno(it) != present)
		return false;
	return version <= UINT32_MAX || version == (uint64_t)(int64_t)(int32_t)(uint32_t)version;
}

bool
store_is_version(const struct store *st, const struct store_view *view, uint64_t version)
{
	return item_is_version(st, view->item, version);
}
