/* slab/split.c: see split.h. */
#include "slab/split.h"

#include <math.h>

#include "slab/ghost.h"
#include "slab/queue.h"

#define SHARE_MOST    (SPLIT_WHOLE * 9 / 10)
#define SHARE_STRICT  (SPLIT_WHOLE * 4 / 10) /* above this, a promotion needs two hits */
#define SHARE_ON_SIGN (SPLIT_WHOLE * 6 / 10) /* memcached also protects 40 % of its items */

/* The share is reviewed GHOST_STEPS times per ghost window, but after at least this many evictions. */
#define REVIEW_MIN 16u

/* Per review: the change of the share, and what remains of the counts. */
#define STEP (SPLIT_WHOLE / GHOST_STEPS)
#define FADE (1 - 1.0 / 32)

/* A miss that no write repairs weighs this many ordinary misses: the client has lost data. */
#define LOST_WEIGHT 32
#define LOST_FEW    0.001 /* of the ghost window */

/* Items in the main queue are worth more than its ghosts, and it has no ghosts while it fills. So
 * their yield is multiplied by MAIN_BIAS, and raised by MAIN_BASE hits per ghost window. */
#define MAIN_BIAS 2
#define MAIN_BASE 0.5

/* The share shrinks slowly for this long after a loss or a rise in unasked writes, and while this
 * fraction of the new keys is unasked. */
#define CAUTION_REVIEWS (16 * GHOST_STEPS)
#define UNASKED_MANY    0.1
#define LATE_MANY       0.1 /* late first reads per eviction */

/* A class holds mostly sessions if one of these is exceeded. */
#define UNASKED_MOST   0.75 /* of the new keys */
#define LATE_MOST      0.3  /* per eviction */
#define REWRITTEN_MOST 0.3  /* per eviction */

#define REWRITTEN_FEW 0.01
#define UNASKED_FEW   0.01
#define CLEARLY       1.5 /* the factor by which a rate must exceed another to be a sign */

#define IDLE_LOOKS  8u
#define IDLE_FACTOR 32u

/* ---------------------------------------------------------------- evidence */

void
split_note_ghost(struct slab_class *c, bool main, unsigned range)
{
	if (range >= GHOST_NEAR_RANGES)
		return;
	if (main)
		c->split.main_hits++;
	else
		c->split.small_hits[range]++;
}

static size_t
missed_slot(uint64_t hash)
{
	return (hash >> 16) % MISSED_KEYS;
}

static uint8_t
missed_tag(uint64_t hash)
{
	return (uint8_t)(hash >> 48);
}

void
split_note_miss(struct store *st, uint64_t hash)
{
	uint8_t *slot = &st->missed_keys[missed_slot(hash)];

	if (load_relaxed(slot) != missed_tag(hash))
		store_relaxed(slot, missed_tag(hash));
}

/* The item may be changing, so this reads only its header. A wrong count is harmless. */
void
split_note_first_read(const struct store *st, const struct item *it)
{
	struct split *s = &queue_class(st, it)->split;

	if (!(load_relaxed(&it->life) & LIFE_MAIN) &&
	    item_version(it) < load_relaxed(&s->late_before))
		(void)add_relaxed(&s->late_reads, 1);
}

/* ---------------------------------------------------------------- reviews */

/* The mean that a random COUNT stands for, at two standard deviations. */
static double
at_least(double count)
{
	return count > 1 ? fmax(0, count - 2 * sqrt(count)) : 0;
}

static double
at_most(double count)
{
	return count + 2 * sqrt(count) + 4;
}

/* Hits per review that one more place in the small queue would yield. Sessions are all read at about
 * the same age, so a large extension can pay although a small extension gains nothing. */
static double
small_yield(const struct slab_class *c) REQUIRES(c->lock)
{
	const struct split *s = &c->split;
	const double window = (double)ghost_window(c);
	double best = at_least(s->late_hits) * LATE_PART / (double)(c->small.count + 1), hits = 0;

	for (unsigned range = 0; range < GHOST_NEAR_RANGES; range++) {
		hits += s->small_hits[range];
		best = fmax(best, at_least(hits) / (window * ghost_reach(range)));
	}
	return (best + LOST_WEIGHT * at_least(s->lost[0]) / window) / s->reviews;
}

static double
main_yield(const struct slab_class *c) REQUIRES(c->lock)
{
	const struct split *s = &c->split;

	return MAIN_BIAS * (s->main_hits + LOST_WEIGHT * at_least(s->lost[1])) / s->main_exposure +
	    MAIN_BASE * s->evictions / (double)ghost_window(c);
}

static unsigned
idle_seconds(const struct store *st, uint32_t ref)
{
	return (uint16_t)(load_relaxed(&st->now) - load_relaxed(&item_at(st, ref)->atime));
}

static bool
main_is_idle(const struct store *st, const struct slab_class *c) REQUIRES(c->lock)
{
	uint32_t ref = c->main.tail;
	unsigned idle = 0;

	for (unsigned i = 0; i < IDLE_LOOKS && ref != 0 && c->small.tail != 0; i++) {
		idle += idle_seconds(st, ref) > IDLE_FACTOR * (idle_seconds(st, c->small.tail) + 1);
		ref = load_relaxed(&item_at(st, ref)->prev);
	}
	return 2 * idle > IDLE_LOOKS;
}

/* Whether clients write clearly more keys than usual that they have not asked for. */
static bool
unasked_writes_rise(struct split *s)
{
	const double inserts = s->inserts + 1.0;
	const bool rise =
	    at_least(s->unasked) / inserts > CLEARLY * s->usually_unasked + UNASKED_FEW;

	s->usually_unasked += (s->unasked / inserts - s->usually_unasked) / GHOST_STEPS;
	store_relaxed(&s->holds_sessions, s->awaited > 0 || s->unasked > UNASKED_MOST * inserts);
	s->inserts = s->unasked = 0;
	return rise;
}

static void
collect(struct slab_class *c) REQUIRES(c->lock)
{
	struct split *s = &c->split;
	const uint64_t late = load_relaxed(&s->late_reads);
	const double window = (double)ghost_window(c);

	s->late_hits += (double)(late - s->late_reviewed);
	s->late_reviewed = late;
	for (unsigned i = 0; i < 2; i++)
		s->lost[i] += __atomic_exchange_n(&c->ghosts.unrepaired[i], 0, __ATOMIC_RELAXED);
	s->main_exposure += fmax(s->main_ghosts, window * ghost_reach(0));
	s->main_ghosts *= fmax(0, 1 - s->evictions / window);
	s->reviews++;
}

static void
fade(struct split *s)
{
	for (unsigned range = 0; range < GHOST_NEAR_RANGES; range++)
		s->small_hits[range] *= FADE;
	for (unsigned i = 0; i < 2; i++)
		s->lost[i] *= FADE;
	s->late_hits *= FADE;
	s->rewritten *= FADE;
	s->main_hits *= FADE;
	s->main_exposure *= FADE;
	s->reviews *= FADE;
}

static void
mark_late_part(const struct store *st, struct slab_class *c) REQUIRES(c->lock)
{
	const uint64_t now = load_relaxed(&st->seqno);
	const uint64_t oldest = queue_oldest_seqno(st, &c->small);

	store_relaxed(&c->split.late_before,
	    oldest != 0 && oldest < now ? oldest + (now - oldest) / LATE_PART : 0);
}

bool
split_loses_items(const struct slab_class *c)
{
	const struct split *s = &c->split;
	const double rate = at_least(s->lost[0]) / (double)ghost_window(c);

	return rate > LOST_FEW && rate / s->reviews > s->lost[1] / s->main_exposure;
}

bool
split_is_cautious(const struct slab_class *c)
{
	return c->split.caution > 0 || c->split.usually_unasked >= UNASKED_MANY;
}

bool
split_victim_awaits_read(const struct store *st, const struct slab_class *c)
{
	const struct split *s = &c->split;
	const uint64_t stride = (load_relaxed(&st->version_stride) >> 32) + 1;
	const struct item *it;

	if (!s->holds_sessions || split_takes_main(c->small.count, c->main.count, s->share))
		return false;
	it = item_at(st, c->small.tail);
	return load_relaxed(&it->heat) == 0 &&
	    item_seqno(it) + items_roughly(st) / 2 * stride > load_relaxed(&st->seqno);
}

/* Whether older ghosts of the small queue are hit clearly more often than younger ones. Popularity
 * cannot cause that; a delay between write and read does. */
static bool
reads_are_delayed(const struct split *s)
{
	double younger = s->small_hits[0];

	for (unsigned range = 1; range < GHOST_NEAR_RANGES; range++) {
		if (at_least(s->small_hits[range]) > CLEARLY * at_most(younger))
			return true;
		younger += s->small_hits[range];
	}
	return false;
}

static double
per_eviction(const struct split *s, double sum)
{
	return at_least(sum) / (s->reviews * s->evictions);
}

static uint32_t
next_share(const struct store *st, struct slab_class *c) REQUIRES(c->lock)
{
	struct split *s = &c->split;
	const bool sign = unasked_writes_rise(s) || s->delayed >= GHOST_STEPS ||
	    split_loses_items(c) || per_eviction(s, s->rewritten) > REWRITTEN_FEW;
	const bool pays = small_yield(c) > main_yield(c);

	if (sign || (pays && s->caution > 0) || per_eviction(s, s->late_hits) > LATE_MANY)
		s->caution = CAUTION_REVIEWS;
	else if (s->caution > 0)
		s->caution--;
	if (s->share < SHARE_ON_SIGN && sign)
		return SHARE_ON_SIGN;
	if (pays || (s->share < SHARE_ON_SIGN && main_is_idle(st, c)))
		return s->share + STEP;
	if (!split_is_cautious(c))
		return s->share - STEP;
	return s->main_hits >= 1 ? s->share - 1 : s->share;
}

static void
review(const struct store *st, struct slab_class *c) REQUIRES(c->lock)
{
	struct split *s = &c->split;
	uint32_t share;

	collect(c);
	s->delayed = reads_are_delayed(s) ? s->delayed + 1 : 0;
	if (s->delayed >= GHOST_STEPS || per_eviction(s, s->late_hits) > LATE_MOST ||
	    per_eviction(s, s->rewritten) > REWRITTEN_MOST)
		s->awaited = CAUTION_REVIEWS;
	else if (s->awaited > 0)
		s->awaited--;
	share = next_share(st, c);
	share = share < SPLIT_LEAST ? SPLIT_LEAST : share;
	store_relaxed(&s->share, share > SHARE_MOST ? SHARE_MOST : share);
	/* A session that is read once is no more popular than a page that was missed once. */
	s->is_strict = st->options.promote_hits == 1 &&
	    (share > SHARE_STRICT || s->usually_unasked >= UNASKED_MANY);
	mark_late_part(st, c);
	fade(s);
	s->evictions = 0;
}

static uint64_t
review_interval(const struct slab_class *c) REQUIRES(c->lock)
{
	const uint64_t step = ghost_window(c) / GHOST_STEPS;

	return step > REVIEW_MIN ? step : REVIEW_MIN;
}

/* A class whose items are deleted or expire in time has no reviews. The balancer must still know
 * whether it needs its pages. */
void
split_note_arrival(const struct store *st, struct slab_class *c, bool is_unasked)
{
	struct split *s = &c->split;

	s->unasked += is_unasked;
	if (++s->inserts < 2 * review_interval(c))
		return;
	if (unasked_writes_rise(s)) {
		s->caution = CAUTION_REVIEWS;
		store_relaxed(&s->share, s->share > SHARE_ON_SIGN ? s->share : SHARE_ON_SIGN);
	}
	/* Otherwise a class that has lost items and then got enough pages would stay urgent. */
	s->lost[0] *= FADE;
	mark_late_part(st, c);
}

bool
split_was_missed(const struct store *st, uint64_t hash)
{
	return load_relaxed(&st->missed_keys[missed_slot(hash)]) == missed_tag(hash);
}

void
split_note_eviction(const struct store *st, struct slab_class *c, bool main)
{
	struct split *s = &c->split;

	s->main_ghosts += main;
	if (++s->evictions >= review_interval(c))
		review(st, c);
}

uint32_t
split_mean_share(const struct store *st)
{
	uint64_t sum = 0, pages = 0;

	for (uint32_t id = 1; id <= classes_made(st); id++) {
		const uint64_t n = load_relaxed(&st->classes[id].npages);

		sum += n * load_relaxed(&st->classes[id].split.share);
		pages += n;
	}
	return pages > 0 ? (uint32_t)(sum / pages) : SPLIT_LEAST;
}
