/* server/region/rules.c: see rules.h. */
#include "server/region/rules.h"

#include "slab/quota_table.h"

static uint64_t
later(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static uint64_t
earlier(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

uint64_t
region_next_time(uint64_t last, uint64_t wall)
{
	return later(last + 1, wall);
}

uint64_t
region_log_start(uint64_t now)
{
	return now + REGION_SKEW;
}

uint64_t
region_progress(uint64_t sent)
{
	return sent > REGION_SKEW ? sent - REGION_SKEW : 0;
}

bool
region_is_gap(uint64_t checkpoint, uint64_t start)
{
	return checkpoint < start;
}

uint64_t
region_flushed_checkpoint(uint64_t now)
{
	return now - REGION_SKEW;
}

uint64_t
region_gap_flush_time(uint64_t start)
{
	return start + REGION_SKEW;
}

uint64_t
region_deadline(uint64_t checkpoint, uint32_t max_stale)
{
	return max_stale == QUOTA_STALE_OFF ? REGION_NEVER
					    : checkpoint + max_stale * REGION_SECOND - REGION_SKEW;
}

bool
region_flush_covers(uint64_t flushed, uint64_t time)
{
	return flushed >= time;
}

struct region_stamp
region_stamp_write(uint64_t time, uint64_t author)
{
	return (struct region_stamp){time, time, author};
}

struct region_stamp
region_stamp_edit(
    uint64_t time, uint64_t author, const struct region_stamp *previous, uint64_t checkpoint)
{
	const uint64_t base = later(previous != NULL ? previous->base : 0, checkpoint);

	return (struct region_stamp){time, earlier(base, time), author};
}

struct region_stamp
region_stamp_copy(uint64_t progress, uint64_t checkpoint)
{
	return region_stamp_write(earlier(progress, checkpoint), 0);
}

bool
region_may_send(const struct region_stamp *entry, uint64_t time, struct region_stamp *stamp)
{
	const bool may = entry != NULL && entry->time >= time;

	*stamp = may ? *entry : region_stamp_write(time, 0);
	return may;
}

/* Two nodes can give the same time, so equal times of different authors cover nothing. */
static bool
covers(const struct region_stamp *a, const struct region_stamp *b)
{
	return a->base > b->time ||
	    (a->author != 0 && a->author == b->author && a->time >= b->time);
}

enum region_verdict
region_judge(const struct region_stamp *record, const struct region_stamp *entry, uint64_t horizon,
    struct region_stamp *next)
{
	if (entry != NULL && covers(entry, record))
		return REGION_IGNORE;
	if (record->base >= horizon && (entry == NULL || covers(record, entry))) {
		*next = *record;
		return REGION_APPLY;
	}
	*next = region_stamp_write(later(record->time, entry != NULL ? entry->time : 0), 0);
	return REGION_CONFLICT;
}

bool
region_may_extend(uint64_t time, const struct region_stamp *entry, uint64_t horizon)
{
	return time > horizon && (entry == NULL || time > entry->time);
}

uint64_t
region_takeover_horizon(uint64_t now)
{
	return now + REGION_SKEW;
}
