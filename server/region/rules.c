/* server/region/rules.c: see rules.h. */
#include "server/region/rules.h"

#include "slab/quota/quota_table.h"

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

static uint64_t
minus(uint64_t time, uint64_t span)
{
	return time > span ? time - span : 0;
}

static uint64_t
margin(bool is_kept)
{
	return is_kept ? REGION_SKEW : 0;
}

uint64_t
region_next_time(uint64_t last, uint64_t wall)
{
	return RULE(NEVER_BACK) ? later(last + 1, wall) : wall;
}

/* ---------------------------------------------------------------- a source */

uint64_t
region_log_start(uint64_t now)
{
	return RULE(START) ? now + margin(RULE(START_MARGIN)) : 0;
}

uint64_t
region_progress(uint64_t sent)
{
	return minus(sent, margin(RULE(PROGRESS_MARGIN)));
}

bool
region_may_report(uint64_t sent, uint64_t took_over)
{
	return sent >= took_over || !RULE(CAUGHT_UP);
}

uint64_t
region_repeat_time(uint64_t time, uint32_t redelete)
{
	return RULE(REPEAT) ? minus(time, redelete * REGION_SECOND) : time;
}

bool
region_is_gap(uint64_t checkpoint, uint64_t start)
{
	return RULE(GAP) && checkpoint < start;
}

bool
region_is_foreign_progress(uint64_t progress, struct region_downtime downtime)
{
	return progress > downtime.stopped && progress < region_progress(downtime.started);
}

/* ---------------------------------------------------------------- a follower */

uint64_t
region_flushed_checkpoint(uint64_t now)
{
	return minus(now, margin(RULE(FLUSH_MARGIN)));
}

bool
region_is_harmless_gap(uint64_t quiet, uint64_t start)
{
	return start <= region_log_start(quiet + REGION_SKEW);
}

uint64_t
region_gap_flush_time(uint64_t start)
{
	return start + margin(RULE(GAP_MARGIN));
}

uint64_t
region_deadline(uint64_t checkpoint, uint32_t max_stale)
{
	if (max_stale == QUOTA_STALE_OFF || !RULE(DEADLINE))
		return REGION_NEVER;
	return checkpoint + max_stale * REGION_SECOND - margin(RULE(DEADLINE_MARGIN));
}

bool
region_flush_covers(uint64_t flushed, uint64_t time)
{
	return RULE(FLUSH_ONCE) && (RULE(FLUSH_AGAIN) ? flushed >= time : flushed > 0);
}

uint64_t
region_flush_limit(uint64_t flushed, uint64_t base)
{
	return RULE(FLUSH_LIMIT) ? earlier(flushed, base) : flushed;
}

/* ---------------------------------------------------------------- values */

struct region_stamp
region_stamp_write(uint64_t time, uint64_t author)
{
	return (struct region_stamp){time, time, author};
}

struct region_stamp
region_stamp_edit(
    uint64_t time, uint64_t author, const struct region_stamp *previous, uint64_t checkpoint)
{
	const uint64_t base = later(previous != NULL && RULE(BASE_PREVIOUS) ? previous->base : 0,
	    RULE(BASE_CHECKPOINT) ? checkpoint : 0);

	return (struct region_stamp){time, RULE(BASE) ? earlier(base, time) : time, author};
}

struct region_stamp
region_stamp_copy(uint64_t progress, uint64_t checkpoint)
{
	return region_stamp_write(RULE(COPY_STAMP) ? earlier(progress, checkpoint) : progress, 0);
}

bool
region_may_send(const struct region_stamp *entry, uint64_t time, uint64_t checkpoint,
    struct region_stamp *stamp)
{
	const bool has_entry = entry != NULL && (entry->time >= time || !RULE(SEND_ENTRY));

	*stamp = has_entry ? *entry : region_stamp_write(time, 0);
	return has_entry || (RULE(SEND_CHECKPOINT) ? checkpoint >= time : checkpoint > 0);
}

/* Nodes whose clocks were raised to the same time give the same time next. */
static bool
loses_tie(const struct region_stamp *a, const struct region_stamp *b)
{
	return RULE(TIE) && a->time == b->base && a->author < b->author;
}

static bool
covers(const struct region_stamp *a, const struct region_stamp *b)
{
	if (RULE(COVERS_BASE) && a->base >= b->time && !loses_tie(a, b))
		return true;
	return RULE(COVERS_AUTHOR) && a->author != 0 &&
	    (a->author == b->author || !RULE(SAME_AUTHOR)) &&
	    (a->time >= b->time || !RULE(AUTHOR_ORDER));
}

enum region_verdict
region_judge(const struct region_stamp *record, const struct region_stamp *entry, uint64_t horizon,
    struct region_stamp *next)
{
	uint64_t time;

	if (RULE(IGNORE) && entry != NULL && covers(entry, record))
		return REGION_IGNORE;
	if ((RULE(HORIZON_BASE) ? record->base : record->time) >= horizon &&
	    (entry == NULL || covers(record, entry) || !RULE(CONFLICT))) {
		*next = *record;
		return REGION_APPLY;
	}
	time = later(RULE(CONFLICT_RECORD) ? record->time : 0,
	    entry != NULL && RULE(CONFLICT_ENTRY) ? entry->time : 0);
	*next = region_stamp_write(time, RULE(CONFLICT_AUTHOR) ? 0 : record->author);
	return REGION_CONFLICT;
}

bool
region_may_extend(uint64_t time, const struct region_stamp *entry, uint64_t horizon)
{
	return (time > horizon || !RULE(EXTEND_HORIZON)) &&
	    (entry == NULL || time > entry->time || !RULE(EXTEND_ENTRY));
}

uint64_t
region_takeover_horizon(uint64_t now)
{
	return RULE(TAKEOVER) ? now + margin(RULE(TAKEOVER_MARGIN)) : 0;
}
