/* server/journal/timeline/rewind.c: loads a log up to a cut. It is an ordinary load, from a disk on
 * which the later records have no effect. */
#include <stdio.h>
#include <sys/param.h>

#include "server/journal/timeline/impl.h"

struct rewind {
	struct timeline_disk disk;
	const struct timeline *timeline;
	const struct timeline_point *point;
	uint64_t cut;
	uint64_t flushed; /* the most that counts in the cut's run */
};

const struct timeline_point *
timeline_point_at(const struct timeline *t, uint64_t cut)
{
	size_t low = 0, high = t->point_count - 1;

	ASSERT(t->point_count > 0);
	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (t->points[middle].end < cut)
			low = middle + 1;
		else
			high = middle;
	}
	return &t->points[low];
}

/* The block that ends a snapshot may have a record that the snapshot has waited for. */
const struct timeline_point *
timeline_basis_of(const struct timeline *t, uint64_t cut)
{
	const struct timeline_point *p = timeline_point_at(t, cut);

	if (cut >= p->first_end || p == t->points || p[-1].ends_run)
		return p;
	return p->is_partial ? p : p - 1;
}

static int
by_group(const void *a, const void *b)
{
	const struct timeline_span *x = a, *y = b;

	return (x->group > y->group) - (x->group < y->group);
}

static bool
is_taken_along(const struct timeline *t, const struct logfile_record *record, uint64_t place)
{
	const struct timeline_span wanted = {.group = record->group};

	if (record->group == 0 || t->taken_count == 0)
		return debts_need(t->debts, record, place);
	return bsearch(&wanted, t->taken_along, t->taken_count, sizeof(wanted), by_group) != NULL;
}

/* Its flags must not pass for those of an announcement. */
static void
void_record(char *encoded)
{
	logfile_record_void(encoded);
	memset(encoded + LOGFILE_RECORD_HEAD - sizeof(uint32_t), 0, sizeof(uint32_t));
}

static void
void_later_records(const struct rewind *r, const struct logfile_block *block, char *payload)
{
	const uint64_t first = block->position + LOGFILE_BLOCK_HEAD;
	struct slice rest = block->payload;
	struct logfile_record record;

	for (size_t at = 0; logfile_record_decode(&record, &rest) == LOGFILE_OK;
	     at = block->payload.len - rest.len)
		if (first + at >= r->cut && !is_taken_along(r->timeline, &record, first + at))
			void_record(payload + at);
}

/* A delayed flush counts only once the log has it. Provisional blocks count, because the debts tell
 * more exactly what they lack. */
static bool
amend(struct journal_disk *disk, struct logfile_block *block, char *payload)
{
	const struct rewind *r = (struct rewind *)disk;
	const uint64_t end = block->position + LOGFILE_BLOCK_HEAD + block->payload.len;

	block->flush_at = 0;
	if (place_segment(end) >= r->point->run && block->flushed > r->flushed)
		block->flushed = r->flushed;
	if (end == r->disk.end && !r->point->is_after_gap)
		block->flags &= (uint8_t)~LOGFILE_PROVISIONAL;
	if (end <= r->cut)
		return false;
	block->wall = r->point->wall;
	block->time = r->point->time;
	block->phase = r->point->phase;
	void_later_records(r, block, payload);
	return true;
}

/* A block's head can show a flush that follows the cut. */
static uint64_t
flushed_at(const struct timeline *t, uint64_t cut, uint32_t run)
{
	for (size_t i = 0; i < t->flush_count; i++) {
		const struct timeline_flush *f = &t->flushes[i];

		if (f->database == TIMELINE_ALL_DATABASES && f->cut >= cut && f->run == run)
			return f->before;
	}
	return UINT64_MAX;
}

bool
timeline_load(struct timeline *t, uint64_t cut, const struct timeline_observer *observer,
    struct journal_salvage *out, char error[JOURNAL_ERROR_MAX])
{
	const struct timeline_point *point = timeline_point_at(t, cut);
	uint64_t end = debts_select(t->debts, cut);
	struct rewind r = {.disk = timeline_disk_of(t->files),
	    .timeline = t,
	    .point = point,
	    .cut = cut,
	    .flushed = flushed_at(t, cut, point->run)};

	if (end == 0) {
		(void)snprintf(error, JOURNAL_ERROR_MAX, "out of memory");
		return false;
	}
	if (t->taken_count > 0)
		qsort(t->taken_along, t->taken_count, sizeof(*t->taken_along), by_group);
	for (size_t i = 0; i < t->taken_count; i++)
		end = MAX(end, t->taken_along[i].end);
	r.disk.calls.amend = amend;
	r.disk.first = timeline_basis_of(t, cut)->base;
	r.disk.end = timeline_point_at(t, end)->end;
	r.disk.wall = point->wall;
	return journal_salvage_from(
	    out, &r.disk.calls, t->directory, observer->progress, observer->context, error);
}
