/* slab/compress/review.c: when a pool gets a new dictionary, and from which values.
 *
 * A candidate is trained on the pool's newest items. It replaces the current dictionary only if it
 * is clearly better on values that it has not seen. Each vain training doubles the wait for the next.
 */
#include <stdlib.h>

#include "slab/compress/policy.h"
#include "slab/compress/train.h"
#include "slab/queue.h"
#include "slab/quota/slot.h"

#define SAMPLE_MIN    (64u << 10)
#define SAMPLE_GOOD   (TRAIN_SAMPLE_MAX / 2)
#define SAMPLE_PROBE  (SAMPLE_GOOD / 4) /* enough to see whether values shrink at all */
#define SAMPLE_PART   8u                /* of a small pool is enough for its first dictionary */
#define SAMPLE_ITEMS  16384u
#define QUEUE_LOOKS   4096u /* items of a queue, under its class's lock */
#define QUEUE_MISSES  128u  /* unsuitable items in a row that end the search */
#define RATIO_BETTER  1.05
#define RATIO_FALLEN  0.85
#define RATIO_WINDOW  (512u << 10) /* bytes over which the ratio is observed */
#define ROUTINE_TIMES 16u          /* after this multiple of DUE, train even if the ratio holds */
#define WAIT_SECONDS  2u
#define VAIN_MAX      5u
#define PROBE_GAP_MAX (1u << 30) /* bytes written between two samples that do not shrink */
#define RENEW_ABOVE   8u         /* dictionaries of a pool */

/* ---------------------------------------------------------------- sampling */

/* A random choice of the items seen, in random order. */
struct draw {
	uint32_t seen;
	uint32_t refs[SAMPLE_ITEMS];
};

static void
draw_queue(struct store *st, struct slab_class *c, bool main, uint64_t since, struct draw *d)
{
	unsigned misses = 0;
	uint32_t ref;

	lock_take(&c->lock);
	ref = main ? c->main.head : c->small.head;
	for (unsigned i = 0; ref != 0 && i < QUEUE_LOOKS && misses++ < QUEUE_MISSES; i++) {
		struct item *it = item_at(st, ref);

		if (item_seqno(it) > since && (item_is_compressed(it) || attempt_size(it) > 0)) {
			const uint64_t place = class_random(c) % (d->seen + 1);

			if (place < d->seen && d->seen < SAMPLE_ITEMS)
				d->refs[d->seen] = d->refs[place];
			if (place < SAMPLE_ITEMS)
				d->refs[place] = ref;
			d->seen++;
			misses = 0;
		}
		ref = load_relaxed(&it->next);
	}
	lock_release(&c->lock);
}

/* Returns a trainer with values that are newer than SINCE, or NULL if they have under LEAST bytes. */
static struct trainer *
sample(struct store *st, unsigned slot, uint64_t since, size_t least)
{
	struct draw *d = calloc(1, sizeof(*d));
	struct trainer *t = d != NULL ? trainer_new() : NULL;

	for (uint32_t id = 1; t != NULL && id <= classes_made(st); id++) {
		if (st->classes[id].slot != slot)
			continue;
		draw_queue(st, &st->classes[id], false, since, d);
		draw_queue(st, &st->classes[id], true, since, d);
		store_thread_quiescent();
	}
	for (uint32_t i = 0; t != NULL && i < d->seen && i < SAMPLE_ITEMS; i++) {
		const struct codec_item *item = attempt_take(st, d->refs[i]);

		if (item != NULL && item->slot == slot && !trainer_add(t, item->value))
			break;
		if (pool_in(st, slot)->phase == PHASE_INCOMPRESSIBLE &&
		    trainer_size(t) >= SAMPLE_PROBE)
			break;
		store_thread_quiescent();
	}
	free(d);
	if (t != NULL && trainer_size(t) < least)
		trainer_free(&t);
	return t;
}

/* ---------------------------------------------------------------- training */

static double
ratio_with(const struct store *st, const struct trainer *t, const struct codec_dictionary *d)
{
	size_t plain = 1, kept = 1;
	struct slice value;

	for (size_t at = 0; d != NULL && trainer_next_test(t, &at, &value);) {
		const size_t size = codec_measure(compressor_tool(st), d, value);

		plain += value.len;
		kept += attempt_pays(value.len, size) ? size : value.len;
	}
	return (double)plain / (double)kept;
}

/* Returns whether it has installed a dictionary. */
static bool
train(struct store *st, unsigned slot, struct trainer *t)
{
	struct compress_pool *pool = pool_in(st, slot);
	struct codec_dictionary *d;
	double ratio;

	store_thread_pause();
	d = codec_dictionary_new(trainer_run(t), TRAIN_LEVEL);
	ratio = ratio_with(st, t, d);
	store_thread_resume();
	(void)add_relaxed(&compressor_of(st)->n.trainings, 1);
	pool->ratio = ratio_with(st, t, codec_current(st, slot));
	if (ratio >= pool->ratio * RATIO_BETTER && codec_install(st, slot, &d)) {
		pool->ratio = ratio;
		return true;
	}
	if (d != NULL)
		codec_dictionary_free(&d);
	return false;
}

/* Forgets what the classes have learnt with another dictionary. */
static void
reset_classes(struct store *st, unsigned slot)
{
	for (uint32_t id = 1; id <= classes_made(st); id++) {
		struct slab_class *c = &st->classes[id];

		if (c->slot != slot)
			continue;
		store_relaxed(&c->compress.fresh.failures, 0u);
		store_relaxed(&c->compress.scanned.failures, 0u);
		if (!compressor_is_active(st, slot))
			store_relaxed(&c->compress.plain_chunks, 0);
	}
}

static void
activate(struct store *st, unsigned slot)
{
	struct compress_pool *pool = pool_in(st, slot);
	struct quota_stats stats;

	if (pool->phase != PHASE_ACTIVE && quota_stats(st, slot, &stats))
		store_relaxed(&pool->plain.other, (int64_t)stats.bytes);
	store_relaxed(&pool->phase, PHASE_ACTIVE);
	store_relaxed(&pool->renews, codec_stats(st, slot).dictionaries > RENEW_ABOVE);
	pool->vain = 0;
	reset_classes(st, slot);
	store_relaxed(&compressor_of(st)->cursor, SCAN_OVER);
	scan_start(st);
}

static uint64_t
sample_due(const struct store *st, unsigned slot)
{
	const uint64_t part = quota_capacity(st, slot) / SAMPLE_PART;

	return part < TRAIN_SAMPLE_MAX ? part : TRAIN_SAMPLE_MAX;
}

static void
retrain(struct store *st, unsigned slot)
{
	struct compress_pool *pool = pool_in(st, slot);
	struct trainer *t = sample(st, slot, pool->recent[0], SAMPLE_PROBE);
	uint64_t n;

	if (t == NULL)
		t = sample(st, slot, 0, SAMPLE_MIN);
	if (pool->vain < VAIN_MAX && (t != NULL || load_relaxed(&pool->written) >= pool->due))
		pool->vain++;
	if (t != NULL && train(st, slot, t))
		activate(st, slot);
	else if (t != NULL && pool->phase == PHASE_UNTRAINED)
		store_relaxed(&pool->phase, PHASE_INCOMPRESSIBLE);
	pool->is_tentative = pool->vain == 0 && t != NULL && trainer_size(t) < SAMPLE_GOOD;
	trainer_free(&t);
	/* Values that change all the time must not pile up dictionaries. */
	n = pool->phase == PHASE_ACTIVE ? codec_stats(st, slot).dictionaries : 1;
	if (pool->phase != PHASE_INCOMPRESSIBLE)
		store_relaxed(&pool->due, sample_due(st, slot) * n * n << pool->vain);
	else if (pool->due < PROBE_GAP_MAX)
		store_relaxed(&pool->due, 2 * pool->due);
	store_relaxed(&pool->written, 0);
	store_relaxed(&pool->tried, 0);
	store_relaxed(&pool->kept, 0);
	pool->marked = 0;
	pool->recent[0] = pool->recent[1] = load_relaxed(&st->seqno);
	pool->trained_at = load_relaxed(&st->now);
	pool->set_bytes = thread_set_bytes(st);
}

/* ---------------------------------------------------------------- deciding */

static bool
ratio_has_fallen(struct compress_pool *pool)
{
	uint64_t tried, kept;

	if (load_relaxed(&pool->tried) < RATIO_WINDOW)
		return false;
	tried = __atomic_exchange_n(&pool->tried, 0, __ATOMIC_RELAXED);
	kept = __atomic_exchange_n(&pool->kept, 0, __ATOMIC_RELAXED);
	return (double)tried < (double)kept * pool->ratio * RATIO_FALLEN;
}

static bool
is_training_due(const struct store *st, struct compress_pool *pool)
{
	const uint64_t written = load_relaxed(&pool->written);
	/* Overwrites and values that are skipped as incompressible are not in WRITTEN. */
	const bool has_waited = load_relaxed(&st->now) - pool->trained_at >= WAIT_SECONDS
		    << pool->vain &&
	    thread_set_bytes(st) - pool->set_bytes >= SAMPLE_MIN;

	if (pool->phase != PHASE_ACTIVE)
		return written >= pool->due || has_waited;
	if (ratio_has_fallen(pool))
		return written >= pool->due ||
		    (has_waited && thread_set_bytes(st) - pool->set_bytes >= pool->due);
	return written >= pool->due * (pool->is_tentative ? 1 : ROUTINE_TIMES);
}

/* A dictionary contains pieces of values, so it goes when they go. Looks once per second. */
static bool
is_obsolete(struct store *st, unsigned slot)
{
	struct compress_pool *pool = pool_in(st, slot);
	struct quota_stats stats;

	if (pool->phase == PHASE_OFF || pool->flushed != store_flushed(st))
		return true;
	if (pool->checked_at == load_relaxed(&st->now))
		return false;
	pool->checked_at = load_relaxed(&st->now);
	return !quota_stats(st, slot, &stats) || stats.generation != pool->generation ||
	    (stats.items == 0 && pool->phase != PHASE_UNTRAINED);
}

static void
start_over(struct store *st, unsigned slot, enum phase phase)
{
	struct compress_pool *pool = pool_in(st, slot);
	struct quota_stats stats;

	/* The pool may have items already, which no write will announce. */
	if (pool->phase == PHASE_OFF)
		pool->set_bytes = thread_set_bytes(st) - SAMPLE_MIN;
	pool->trained_at = load_relaxed(&st->now) - WAIT_SECONDS / 2;
	store_relaxed(&pool->phase, phase);
	codec_retire(st, slot);
	reset_classes(st, slot);
	pool->generation = quota_stats(st, slot, &stats) ? stats.generation : 0;
	pool->vain = 0;
	pool->marked = pool->recent[0] = pool->recent[1] = 0;
	store_relaxed(&pool->written, 0);
	store_relaxed(&pool->due, sample_due(st, slot));
	store_relaxed(&pool->plain.hot, 0);
	store_relaxed(&pool->allowance, 0);
	store_relaxed(&pool->flushed, store_flushed(st));
}

void
review_pool(struct store *st, unsigned slot)
{
	struct compress_pool *pool = pool_in(st, slot);

	ASSERT(compress_role == ROLE_SLICE);
	if (!(load_relaxed(&compressor_of(st)->enabled) >> slot & 1)) {
		if (pool->phase != PHASE_OFF)
			start_over(st, slot, PHASE_OFF);
		return;
	}
	if (is_obsolete(st, slot))
		start_over(st, slot, PHASE_UNTRAINED);
	if (load_relaxed(&pool->written) - pool->marked >= TRAIN_SAMPLE_MAX) {
		pool->marked = load_relaxed(&pool->written);
		pool->recent[0] = pool->recent[1];
		pool->recent[1] = load_relaxed(&st->seqno);
	}
	if (is_training_due(st, pool))
		retrain(st, slot);
}
