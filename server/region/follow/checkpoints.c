/* server/region/follow/checkpoints.c: the checkpoints of this node's ranges, and the deadline that
 * follows from them. */
#include <sys/param.h>

#include "base/log.h"
#include "server/region/follow/state.h"

/* A pool is flushed this part of its max-stale before the deadline, within the two limits. That
 * leaves time for cached copies to go, and for a long turn to end. */
#define MARGIN_PART 50u
#define MARGIN_MIN  (250 * REGION_MS)
#define MARGIN_MAX  REGION_SECOND

void
checkpoints_new_view(struct region_follow *f, struct followed_source *source)
{
	store_release(&source->view, ++f->serials);
}

static uint64_t
set_within(const void *time, uint64_t a UNUSED, uint64_t range)
{
	return range != RING_TIME_NONE ? *(const uint64_t *)time : RING_TIME_NONE;
}

static uint64_t
set_outside(const void *time, uint64_t a UNUSED, uint64_t range)
{
	return range == RING_TIME_NONE ? *(const uint64_t *)time : RING_TIME_NONE;
}

void
checkpoints_lose(struct region_follow *f)
{
	if (!f->is_lost)
		log_error(
		    "out of memory for the checkpoints of followed regions; their pools will be flushed");
	f->is_lost = true;
	store_relaxed(&f->was_drained, true); /* so this is no first start */
	store_release(&f->epoch, 0);
	ring_times_fini(&f->roles);
	ring_times_fini(&f->owned);
	FOR_EACH_POOL(pool, f) {
		FOR_EACH_SOURCE(source, pool) {
			ring_times_fini(&source->own);
			ring_times_fini(&source->kept);
			source->lowest = RING_TIME_NONE;
			checkpoints_new_view(f, source);
		}
	}
}

void
checkpoints_reset(struct region_follow *f, struct followed_source *source, uint64_t time)
{
	if (!ring_times_combine(&source->own, &f->owned, &f->owned, set_within, &time) ||
	    !ring_times_combine(&source->kept, &f->owned, &f->owned, set_outside, &time))
		checkpoints_lose(f);
	source->first = time;
	source->quiet = time + REGION_SKEW;
	source->harmless = 0;
	source->lowest = ring_times_lowest(&source->own);
	if (source->lowest == 0)
		store_release(&f->has_news, true);
}

static uint64_t
raise_within(const void *time, uint64_t checkpoint, uint64_t range)
{
	return range != RING_TIME_NONE ? MAX(checkpoint, *(const uint64_t *)time) : checkpoint;
}

void
checkpoints_raise(struct followed_source *source, const struct ring_times *ranges, uint64_t time)
{
	(void)ring_times_combine(&source->own, &source->own, ranges, raise_within, &time);
	source->lowest = ring_times_lowest(&source->own);
}

uint64_t
checkpoints_lowest(const struct followed_source *source, const struct ring_times *ranges)
{
	struct ring_times part = {0};
	uint64_t lowest = 0;

	if (ring_times_combine(&part, &source->own, ranges, ring_time_within, NULL))
		lowest = ring_times_lowest(&part);
	ring_times_fini(&part);
	return lowest;
}

static uint64_t
deadline_of(const struct followed_pool *pool, uint64_t checkpoint)
{
	return checkpoint == RING_TIME_NONE ? REGION_NEVER
					    : region_deadline(checkpoint, pool->settings.max_stale);
}

uint64_t
checkpoints_flush_time(const struct followed_pool *pool, uint64_t checkpoint)
{
	const uint64_t deadline = deadline_of(pool, checkpoint);
	const uint64_t part = pool->settings.max_stale * REGION_SECOND / MARGIN_PART;
	const uint64_t margin = MIN(MAX(part, MARGIN_MIN), MARGIN_MAX);

	return deadline == REGION_NEVER ? REGION_NEVER : deadline - MIN(margin, deadline);
}

/* Returns the lowest checkpoint of POOL, or RING_TIME_NONE. */
static uint64_t
publish_pool(struct followed_pool *pool)
{
	uint64_t lowest = RING_TIME_NONE;

	FOR_EACH_SOURCE(source, pool) {
		const uint64_t due = checkpoints_flush_time(pool, source->lowest);

		lowest = MIN(lowest, source->lowest); /* RULE(LOWEST) */
		store_relaxed(&source->status->checkpoint,
		    source->lowest != RING_TIME_NONE ? source->lowest : 0);
		store_relaxed(&source->status->flush_due, due != REGION_NEVER ? MAX(due, 1) : 0);
	}
	return lowest;
}

/* Workers go by answer_clock, which no one can set back. It is read first, so that a pause between
 * the two clocks shortens the time. */
static uint64_t
on_answer_clock(struct region_follow *f, uint64_t deadline)
{
	const uint64_t then = answer_clock(), now = region_now(&f->region->clock);

	if (deadline == REGION_NEVER)
		return UINT64_MAX;
	return deadline > now ? then + (deadline - now) : 1;
}

void
checkpoints_publish(struct region_follow *f)
{
	uint64_t deadline = REGION_NEVER;
	bool is_bounded = false;

	for (struct followed_pool *pool = f->pools; pool < f->pools + QUOTA_SLOTS; pool++) {
		const uint64_t lowest = publish_pool(pool);

		if (pool->settings.follows == 0) {
			store_release(&pool->checkpoint, REGION_NEVER);
			continue;
		}
		store_release(&pool->checkpoint, lowest != RING_TIME_NONE ? lowest : 0);
		deadline = MIN(deadline, deadline_of(pool, f->is_lost ? 0 : lowest));
		is_bounded |= pool->settings.max_stale != QUOTA_STALE_OFF;
	}
	store_release(&f->fresh_until, is_bounded ? on_answer_clock(f, deadline) : 0);
}
