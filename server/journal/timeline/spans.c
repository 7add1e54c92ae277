/* server/journal/timeline/spans.c: timeline_find_spans. A log can have a span for every transaction,
 * so the scan keeps none, and this reads the seconds around one cut again. */
#include <sys/param.h>

#include "server/journal/announce.h"
#include "server/journal/timeline/impl.h"

/* Maps the bytes of records, as the server's buffer counts them, to places. */
struct payload {
	uint64_t before, place;
};

struct search {
	const struct timeline *timeline;
	struct timeline_spans *found;
	struct reader reader;
	struct logfile_block block;
	uint64_t place, bytes; /* before the record in hand */
	struct payload *payloads;
	size_t payload_count;

	/* FIRST is the index of the span plus 1, or 0. IS_AWAITED: the group's records lack a value. */
	struct open_groups groups, splits;

	size_t flushes;     /* of the timeline, up to PLACE */
	uint64_t flush_cut; /* of the last of them */
	bool no_memory;
};

/* Returns the index of SPAN plus 1, or 0 if memory is out. */
static size_t
add_span(struct search *s, struct timeline_span span)
{
	struct timeline_spans *found = s->found;
	struct timeline_span *all = timeline_grown(found->all, found->count, sizeof(*all));

	if (all == NULL) {
		s->no_memory = true;
		return 0;
	}
	found->all = all;
	all[found->count++] = span;
	return found->count;
}

/* Returns the span of OPEN, which R may begin. NULL if memory is out. */
static struct timeline_span *
span_of(struct search *s, struct open_group *open, const struct logfile_record *r, uint64_t first)
{
	if (open != NULL && open->first == 0)
		open->first = add_span(s,
		    (struct timeline_span){.id = r->version,
			.first = first,
			.ready = TIMELINE_NEVER,
			.end = TIMELINE_NEVER,
			.group = r->group});
	return open != NULL && open->first != 0 ? &s->found->all[open->first - 1] : NULL;
}

/* Returns the place DISTANCE bytes of records ago, or 0 if the search has begun later. */
static uint64_t
place_before(const struct search *s, uint64_t distance)
{
	size_t low = 0, high = s->payload_count - 1;

	if (distance >= s->bytes)
		return 0;
	while (low < high) {
		const size_t middle = high - (high - low) / 2;

		if (s->payloads[middle].before < s->bytes - distance)
			low = middle;
		else
			high = middle - 1;
	}
	return s->payloads[low].place + (s->bytes - distance - s->payloads[low].before);
}

/* ---------------------------------------------------------------- records */

/* A flush ignores locks, so a branch cannot be taken along past one. */
static void
take_commit(struct search *s, struct open_group *group)
{
	if (group->first != 0) {
		struct timeline_span *span = &s->found->all[group->first - 1];

		span->first = s->place;
		span->end = s->place + 1;
		if (group->is_awaited || (s->flush_cut != 0 && s->flush_cut >= span->ready))
			span->ready = span->end;
	}
	open_groups_remove(&s->groups, group);
}

static void
take_grouped(struct search *s, const struct logfile_record *r)
{
	struct open_group *group = open_groups_add(&s->groups, r->group, 0);
	struct timeline_span *span;

	if (group == NULL)
		return;
	if ((r->kind == LOGFILE_DEFERRED && r->warmth <= DEFERRED_IS_OWED) ||
	    (s->block.flags & LOGFILE_PARTIAL))
		group->is_awaited = true;
	if (r->kind == LOGFILE_COMMIT) {
		s->found->may_lack_some |= r->flags != COMMIT_WOULD_ANNOUNCE;
		take_commit(s, group);
	} else if (r->kind == LOGFILE_FLUSH && r->flags == ANNOUNCES_BRANCH &&
	    (span = span_of(s, group, r, TIMELINE_NEVER)) != NULL) {
		span->nodes = r->seqno;
		span->ready = place_before(s, r->expiry);
	}
}

/* An end without a beginning is that of an attempt which a backup has held back. */
static void
take_split(struct search *s, const struct logfile_record *r)
{
	const bool begins = r->flags == ANNOUNCES_SPLIT;
	struct open_group *split = open_groups_add(&s->splits, (uint32_t)r->version, 0);
	struct timeline_span *span = span_of(s, split, r, s->place);

	if (span == NULL || begins)
		return;
	span->nodes = UINT64_MAX;
	span->ready = span->end = s->place + 1;
	open_groups_remove(&s->splits, split);
}

static void
take_flushes(struct search *s)
{
	const struct timeline *t = s->timeline;

	for (; s->flushes < t->flush_count && t->flushes[s->flushes].cut <= s->place;
	     s->flushes++) {
		const struct timeline_flush *f = &t->flushes[s->flushes];

		s->flush_cut = MAX(s->flush_cut, f->cut);
		if (f->end > s->place)
			(void)add_span(s,
			    (struct timeline_span){
				.id = f->seqno, .first = f->cut, .ready = f->end, .end = f->end});
	}
}

static void
take_block(struct search *s)
{
	struct payload *all = timeline_grown(s->payloads, s->payload_count, sizeof(*all));
	struct slice records = s->block.payload;
	struct logfile_record r;

	if (all == NULL) {
		s->no_memory = true;
		return;
	}
	s->place = s->block.position + LOGFILE_BLOCK_HEAD;
	s->payloads = all;
	all[s->payload_count++] = (struct payload){s->bytes, s->place};
	for (size_t left = records.len; logfile_record_decode(&r, &records) == LOGFILE_OK;
	     left = records.len) {
		take_flushes(s);
		if (r.group != 0)
			take_grouped(s, &r);
		else if (r.kind == LOGFILE_FLUSH &&
		    (r.flags == ANNOUNCES_SPLIT || r.flags == ANNOUNCES_SPLIT_END))
			take_split(s, &r);
		s->place += left - records.len;
		s->bytes += left - records.len;
	}
	s->no_memory |= s->groups.incomplete || s->splits.incomplete;
}

/* ---------------------------------------------------------------- points */

static uint32_t
beginning_of(const struct timeline *t, const struct timeline_point *p)
{
	if (p > t->points && place_segment(p[-1].end) == place_segment(p->end))
		return place_offset(p[-1].end);
	return LOGFILE_HEAD;
}

static void
read_point(struct search *s, const struct timeline_point *p)
{
	const struct timeline_files *files = s->timeline->files;
	uint32_t offset = beginning_of(s->timeline, p);

	for (size_t i = 0; i < files->count; i++)
		if (files->all[i].segment.number == place_segment(p->end) &&
		    files->all[i].segment.has_head)
			s->reader.id = files->all[i].segment.head.id;
	reader_open(&s->reader, place_segment(p->end), place_offset(p->end));
	while (!s->no_memory && reader_next(&s->reader, &offset, &s->block))
		take_block(s);
	s->found->may_lack_some |= offset != place_offset(p->end);
}

bool
timeline_find_spans(const struct timeline *t, uint64_t cut,
    const struct timeline_observer *observer, struct timeline_spans *found)
{
	const struct timeline_point *middle = timeline_point_at(t, cut), *first = middle,
				    *last = middle;
	struct timeline_disk disk = timeline_disk_of(t->files);
	struct search s = {.timeline = t, .found = found};
	uint64_t done = 0, total = 0;

	while (first > t->points && !first[-1].ends_run &&
	    middle->time - first->time < TIMELINE_SPAN_SECONDS)
		first--;
	while (!last->ends_run && last->time - middle->time < TIMELINE_SPAN_SECONDS)
		last++;
	*found = (struct timeline_spans){.last = last};
	for (const struct timeline_point *p = first; p <= last; p++)
		total += place_offset(p->end) - beginning_of(t, p);
	s.no_memory = !reader_init(&s.reader, &disk.calls, t->id);
	for (const struct timeline_point *p = first; p <= last && !s.no_memory; p++) {
		read_point(&s, p);
		done += place_offset(p->end) - beginning_of(t, p);
		(void)observer->progress(observer->context, done, total);
	}
	for (size_t i = 0; i < found->count; i++)
		if (found->all[i].end == TIMELINE_NEVER)
			found->all[i].ready = TIMELINE_NEVER;
	open_groups_fini(&s.groups);
	open_groups_fini(&s.splits);
	free(s.payloads);
	reader_fini(&s.reader);
	return !s.no_memory;
}
