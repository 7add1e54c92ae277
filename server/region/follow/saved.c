/* server/region/follow/saved.c: the checkpoints across a clean restart, and the flushes that a
 * source's repeated reports need not cause again. */
#include "server/region/restart/saved.h"

#include <sys/param.h>

#include "server/region/follow/state.h"
#include "server/region/restart/resumed.h"

/* ---------------------------------------------------------------- checkpoints */

static uint64_t
saved_if_unknown(const void *context UNUSED, uint64_t checkpoint, uint64_t saved)
{
	return checkpoint == 0 && saved != RING_TIME_NONE ? saved : checkpoint;
}

/* A checkpoint keeps its time, so the deadline has not moved: RULE(DOWNTIME). If memory is out, it
 * stays unknown. */
static void
resume_source(struct followed_source *source, const struct ring_times *resumed)
{
	struct ring_times valid = {0};

	if (ring_times_combine(&valid, &source->saved, resumed, ring_time_within, NULL))
		(void)ring_times_combine(
		    &source->own, &source->own, &valid, saved_if_unknown, NULL);
	ring_times_fini(&valid);
	source->lowest = ring_times_lowest(&source->own);
}

void
checkpoints_resume(struct worker *w)
{
	struct region_follow *f = follow_of(w);
	struct ring_times resumed = {0};

	resumed_ranges(w, &resumed);
	FOR_EACH_POOL(pool, f) {
		FOR_EACH_SOURCE(source, pool) {
			if (source->lowest != 0 || resumed.count == 0)
				continue;
			resume_source(source, &resumed); /* RULE(RESUME) */
			checkpoints_new_view(f, source);
		}
	}
	ring_times_fini(&resumed);
}

static void
save_source(struct saving *s, struct followed_source *source)
{
	struct ring_times all = {0};

	resume_source(source, &s->resumed);
	(void)ring_times_combine(&all, &source->kept, &source->own, ring_time_replaced, NULL);
	buffer_append_counted(&s->file.body, slice_of_string(source->name));
	saving_add(s, source->first);
	saving_add(s, source->quiet);
	saving_add(s, source->harmless);
	saving_add(s, source->gap);
	saving_add(s, source->may_have_passed_gap);
	ring_times_write(&s->file.body, &all);
	saving_end_record(s, SAVED_CHECKPOINTS);
	ring_times_fini(&all);
}

static bool
load_source(struct followed_source *source, struct slice body)
{
	uint64_t has_passed_gap;

	if (!slice_take_u64(&body, &source->first) || !slice_take_u64(&body, &source->quiet) ||
	    !slice_take_u64(&body, &source->harmless) || !slice_take_u64(&body, &source->gap) ||
	    !slice_take_u64(&body, &has_passed_gap))
		return false;
	source->may_have_passed_gap = has_passed_gap != 0;
	return ring_times_read(body, &source->saved);
}

bool
follow_load_checkpoints(struct region *r, unsigned slot, struct slice body)
{
	struct slice name;

	if (!slice_take_counted(&body, &name))
		return false;
	FOR_EACH_SOURCE(source, &r->follow->pools[slot]) {
		if (slice_is(name, source->name))
			return load_source(source, body);
	}
	return true;
}

/* ---------------------------------------------------------------- flushes */

void
follow_save_prefix_flushes(struct saving *s)
{
	const struct region_follow *f = s->region->follow;

	if (f->epoch != s->epoch)
		return;
	for (unsigned i = 0; i < MIN(f->recent_count, RECENT_FLUSHES); i++) {
		saving_add(s, f->recent[i].time);
		saving_add(s, f->recent[i].databases);
		buffer_append(&s->file.body, slice_of(f->recent[i].prefix, f->recent[i].len));
		saving_end_record(s, SAVED_PREFIX_FLUSH);
	}
}

bool
follow_load_prefix_flush(struct region *r, unsigned slot UNUSED, struct slice body)
{
	uint64_t time, databases;

	if (!slice_take_u64(&body, &time) || !slice_take_u64(&body, &databases) ||
	    body.len > STORE_PREFIX_MAX)
		return false;
	flushes_remember(r->follow, (uint32_t)databases, body, time);
	return true;
}

void
follow_save_pool(struct saving *s)
{
	struct region_follow *f = s->region->follow;
	struct followed_pool *pool = &f->pools[s->slot];

	if (f->epoch != s->epoch || pool->settings.follows == 0)
		return;
	saving_add(s, pool->reported_flush);
	for (unsigned db = 0; db < FLUSHED_TIMES; db++)
		saving_add(s, pool->flushed[db]);
	saving_end_record(s, SAVED_POOL_FLUSHES);
	FOR_EACH_SOURCE(source, pool) {
		save_source(s, source);
	}
}

bool
follow_load_pool_flushes(struct region *r, unsigned slot, struct slice body)
{
	struct followed_pool *pool = &r->follow->pools[slot];
	bool is_whole = slice_take_u64(&body, &pool->reported_flush);

	for (unsigned db = 0; db < FLUSHED_TIMES && is_whole; db++)
		is_whole = slice_take_u64(&body, &pool->flushed[db]);
	return is_whole;
}
