/* slab/sweep.c: unlinks flushed items, and knows when it has found them all; see flush.h.
 *
 * The walk over the pages (expire.c) frees flushed items too, but proves nothing: it passes over
 * items that the mover or the evictor holds, and a writer may link an old sequence number behind it.
 * The sweep therefore walks the index, stripe by stripe. A writer holds the stripe from taking or
 * checking a number until the item is linked, and items move only to later buckets of their stripe.
 * So a stripe whose visit began after a flush has no item of that flush when the visit ends.
 *
 * A ticket is done after one whole round from wherever the sweep stands. One round serves any number
 * of flushes. Stripes and buckets know which databases they may have (presence.h), so flushing a
 * small database beside a large one skips most of the index.
 */
#include "base/progress.h"
#include "slab/expire.h"
#include "slab/flush_marks.h"
#include "slab/moment/hooks.h"
#include "slab/presence.h"
#include "slab/ref.h"
#include "slab/release.h"
#include "slab/unlink.h"

/* Work is counted in buckets. */
#define SLICE       16384u
#define ITEM_WORK   3u
#define UNLINK_WORK 16u
#define HOLD_WORK   256u /* with a stripe locked */

#define BYTES_A_WORK 128u /* that an unlink copies for a moment */
#define SKIPS_A_WORK 16u  /* buckets that are passed over by their marks */

#define DEAD_MAX 64u /* found in one pass over a chain */

/* Milliseconds between two slices of the maintenance thread. */
#define BUSY_REST 2u
#define IDLE_REST 1000u

static uint32_t
stripe_count(const struct store *st)
{
	return (uint32_t)(st->stripe_bits / CACHE_LINE) + 1;
}

static const struct bucket *
next_of(const struct store *st, const struct bucket *b)
{
	return b->next == 0 ? NULL : (struct bucket *)(void *)st->overflow.base + b->next;
}

static unsigned
used_slots(const struct bucket *b)
{
	return SLOTS_ALL & ~bucket_match(b, 0);
}

void
sweep_await_writers(struct store *st)
{
	for (struct stripe *s = st->stripes; s < st->stripes + stripe_count(st); s++) {
		stripe_lock(s);
		stripe_unlock(s);
	}
}

/* ---------------------------------------------------------------- one stripe, which is locked */

static void
fetch_ahead(const struct store *st, uint64_t number)
{
	const uint32_t nbuckets = load_relaxed(&st->nbuckets);

	if (number + stripe_count(st) < nbuckets)
		__builtin_prefetch(&st->buckets[number + stripe_count(st)]);
	if (number >= nbuckets)
		return;
	for (unsigned used = used_slots(&st->buckets[number]); used != 0; used &= used - 1)
		__builtin_prefetch(item_at(st, st->buckets[number].refs[__builtin_ctz(used)]));
}

/* Lists up to DEAD_MAX flushed items of the chain B, and notes the databases of the others. */
static unsigned
find_dead(
    struct store *st, struct stripe *s, const struct bucket *b, uint32_t *dead, unsigned *work)
{
	unsigned n = 0;

	for (; b != NULL; b = next_of(st, b)) {
		for (unsigned used = used_slots(b); used != 0 && n < DEAD_MAX; used &= used - 1) {
			const uint32_t ref = b->refs[__builtin_ctz(used)];
			const struct item *it = item_at(st, ref);

			*work += ITEM_WORK;
			if (item_flushed(st, it))
				dead[n++] = ref;
			else
				s->databases |= (uint16_t)(1u << store_database_class(key_name_db(
							       slice_of(it->data, it->nkey))));
		}
	}
	return n;
}

/* Returns the work done. An unlink moves other items of the chain, so the dead are listed first. */
static unsigned
sweep_bucket(struct store *st, struct stripe *s, uint32_t number)
{
	const uint64_t progress = progress_count;
	uint32_t dead[DEAD_MAX];
	unsigned work = 1, n;

	do {
		n = find_dead(st, s, &st->buckets[number], dead, &work);
		for (unsigned i = 0; i < n; i++) {
			const struct store_key key = item_key(st, item_at(st, dead[i]));
			struct slot slot;
			const bool linked = index_find_ref(st, key.hash, dead[i], &slot);

			ASSERT(linked);
			item_unlink(st, &key, dead[i], slot, UNLINK_WALKED, STORE_FROM_SELF);
		}
		work += n * UNLINK_WORK;
	} while (n == DEAD_MAX);
	presence_review(st, number, number);
	if (store_has_moments(st))
		work += (unsigned)((progress_count - progress) / BYTES_A_WORK);
	return work;
}

/* Any stripe may have items of database 0: their writers note nothing. */
static void
begin_stripe(struct sweep *sweep, struct stripe *s, uint32_t number)
{
	for (unsigned db = 0; db < KEY_LOW_DATABASES; db++)
		sweep->databases |= (uint32_t)(sweep->until[db] > sweep->visits) << db;
	sweep->databases &= s->databases | 1u;
	sweep->bucket = number;
	s->databases &= (uint16_t)~sweep->databases;
}

/* Sweeps the next bucket of S that may have a flushed item, unless that is far. Returns the work done. */
static unsigned
sweep_next(struct store *st, struct stripe *s) REQUIRES(st->marks->lock)
{
	struct sweep *sweep = &st->marks->sweep;
	const uint32_t stripes = stripe_count(st), nbuckets = load_acquire(&st->nbuckets);
	const uint32_t first = sweep->bucket, far = first + HOLD_WORK * SKIPS_A_WORK * stripes;
	const uint32_t end = far < nbuckets ? far : nbuckets;
	unsigned work;

	sweep->bucket = presence_next(st, sweep->databases, first, stripes, end);
	work = ((sweep->bucket - first) >> __builtin_ctz(stripes)) / SKIPS_A_WORK;
	if (sweep->bucket < end) {
		if (sweep->bucket == first)
			fetch_ahead(st, (uint64_t)first + stripes);
		work += sweep_bucket(st, s, sweep->bucket);
		sweep->bucket += stripes;
	}
	if (sweep->bucket >= nbuckets)
		sweep->databases = 0;
	return work;
}

/* Goes on in the present stripe for one hold of its lock. Returns the work done. */
static unsigned
step(struct store *st) REQUIRES(st->marks->lock)
{
	struct sweep *sweep = &st->marks->sweep;
	const uint32_t number = (uint32_t)(sweep->visits % stripe_count(st));
	struct stripe *s = &st->stripes[number];
	unsigned work = 4;

	stripe_lock(s);
	if (sweep->databases == 0)
		begin_stripe(sweep, s, number);
	while (sweep->databases != 0 && work < HOLD_WORK)
		work += sweep_next(st, s);
	stripe_unlock(s);
	deferred_free(st);
	sweep->visits += sweep->databases == 0;
	return work;
}

/* ---------------------------------------------------------------- slices */

/* Returns whether TICKET is done. No ticket lies beyond the end of the sweep. */
static bool
slice(struct store *st, uint64_t ticket) REQUIRES(st->marks->lock)
{
	const struct sweep *sweep = &st->marks->sweep;

	if (ticket > sweep->end)
		ticket = sweep->end;
	for (unsigned work = 0; sweep->visits < ticket && work < SLICE;)
		work += step(st);
	flush_marks_retire(st);
	return sweep->visits >= ticket;
}

uint64_t
sweep_begin(struct store *st, uint32_t databases)
{
	struct sweep *sweep = &st->marks->sweep;

	sweep->end = sweep->visits + (sweep->databases != 0) + stripe_count(st);
	for (unsigned db = 0; db < KEY_LOW_DATABASES; db++)
		if (databases & 1u << db)
			sweep->until[db] = sweep->end;
	return sweep->end;
}

uint64_t
store_sweep_begin(struct store *st, uint32_t databases)
{
	uint64_t ticket;

	flush_marks_lock(st);
	ticket = sweep_begin(st, databases);
	lock_release(&st->marks->lock);
	return ticket;
}

bool
store_sweep(struct store *st, uint64_t ticket)
{
	bool done;

	flush_marks_lock(st);
	done = slice(st, ticket);
	lock_release(&st->marks->lock);
	return done;
}

/* Returns whether work is left. */
static bool
sweep_and_drop(struct store *st)
{
	bool more;

	flush_marks_lock(st);
	more = !slice(st, UINT64_MAX);
	more |= flush_marks_drop_some(st);
	lock_release(&st->marks->lock);
	return more;
}

void
store_sweep_all(struct store *st)
{
	while (sweep_and_drop(st))
		;
}

unsigned
sweep_maintenance(struct store *st)
{
	const bool more = sweep_and_drop(st);

	flush_marks_collect(st);
	return more ? BUSY_REST : IDLE_REST;
}
