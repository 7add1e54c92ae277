/* server/journal/timeline/scan.c: reads all segments once, and notes their points and faults. */
#include "server/journal/timeline/impl.h"

static struct timeline_point *
last_point(const struct scan *s)
{
	const struct timeline *t = s->timeline;

	return t->point_count > 0 ? &t->points[t->point_count - 1] : NULL;
}

/* ---------------------------------------------------------------- runs and chains */

static void
end_run(struct scan *s)
{
	struct timeline_point *last = last_point(s);

	flushes_end_run(s);
	debts_end_run(s);
	if (last != NULL)
		last->ends_run = true;
}

/* Nobody knows what happened between the last point and the next. */
static void
end_chain(struct scan *s)
{
	struct timeline_point *last = last_point(s);

	end_run(s);
	s->begins_chain = true;
	if (last != NULL)
		last->ends_chain = true;
}

static void
note_damage(struct scan *s, const char *what)
{
	if (s->timeline->damage.what == NULL)
		s->timeline->damage = (struct timeline_fault){s->reader.number, what};
	s->lacked = s->reader.number;
	end_chain(s);
}

static void
report_note(struct scan *s, struct slice bytes)
{
	const struct timeline_note note = {.bytes = bytes,
	    .place = s->place,
	    .first_drop = s->first_drop != 0 ? s->first_drop : s->place,
	    .wall = s->block.wall,
	    .run = s->run};

	s->observer->note(s->observer->context, &note);
	s->first_drop = 0;
	s->notes++;
}

/* PREVIOUS is the number of the segment that was read before, or 0. */
static void
enter_head(struct scan *s, const struct segment *segment, uint32_t previous)
{
	const uint32_t wanted = place_segment(segment->head.previous);
	const bool continues = wanted != 0 && wanted == previous;
	const bool is_after_gap = segment->head.flags & LOGFILE_AFTER_GAP;

	s->reader.id = segment->head.id;
	if (continues && s->is_sealed && !is_after_gap && segment->number == previous + 1)
		return;
	if (continues && !is_after_gap)
		end_run(s);
	else
		end_chain(s);
	s->run = segment->number;
	s->is_after_gap = is_after_gap;
	s->place = place_of(segment->number, 0);
	if (continues)
		return;
	s->lacked = wanted;
	if (wanted != 0 && previous != 0)
		s->timeline->hole = (struct timeline_fault){wanted, "is missing"};
	report_note(s, SLICE_LITERAL(""));
}

/* ---------------------------------------------------------------- blocks */

static bool
continues_point(const struct timeline_point *last, const struct timeline_point *p)
{
	if (last == NULL || last->ends_run || place_segment(last->end) != place_segment(p->end))
		return false;
	return last->wall == p->wall && last->base == p->base &&
	    last->is_partial == p->is_partial && last->is_after_gap == p->is_after_gap;
}

static void
add_point(struct scan *s, uint64_t end)
{
	struct timeline *t = s->timeline;
	struct timeline_point *last = last_point(s), *all;
	struct timeline_point p = {.first_end = end,
	    .end = end,
	    .ceiling = s->block.ceiling,
	    .wall = s->block.wall,
	    .time = s->block.time,
	    .base = s->block.base,
	    .run = s->run,
	    .lacked = s->block.base <= s->lacked ? s->lacked : 0,
	    .phase = s->block.phase,
	    .is_partial = s->block.flags & LOGFILE_PARTIAL,
	    .is_after_gap = s->is_after_gap};

	if (continues_point(last, &p)) {
		p.first_end = last->first_end;
		*last = p;
		return;
	}
	debts_take_second(s);
	if ((all = timeline_grown(t->points, t->point_count, sizeof(*all))) == NULL) {
		s->no_memory = true;
		return;
	}
	t->points = all;
	all[t->point_count++] = p;
}

static void
take_record(struct scan *s, const struct logfile_record *r)
{
	if (r->kind == LOGFILE_NOTE && r->value.len > 0)
		report_note(s, r->value);
	if (r->kind == LOGFILE_REMOVE && r->cause == LOGFILE_BY_EVICTION && s->first_drop == 0)
		s->first_drop = s->place;
	flushes_take_record(s, r);
	debts_take_record(s, r);
}

static void
take_block(struct scan *s)
{
	struct slice records = s->block.payload;
	const uint64_t end = s->block.position + LOGFILE_BLOCK_HEAD + records.len;
	struct logfile_record r;

	s->is_after_gap = s->is_after_gap && (s->block.flags & LOGFILE_PROVISIONAL);
	s->is_sealed = s->block.flags & LOGFILE_SEALED;
	s->place = end - records.len;
	flushes_take_block(s);
	s->begins_chain = false;
	for (; logfile_record_decode(&r, &records) == LOGFILE_OK; s->place = end - records.len)
		take_record(s, &r);
	if (records.len > 0)
		note_damage(s, "has a malformed block");
	add_point(s, end);
	(void)s->observer->progress(
	    s->observer->context, s->done + place_offset(end), s->timeline->bytes);
}

/* ---------------------------------------------------------------- segments */

/* No valid block is at OFFSET. As for a load, that is a torn end unless the place was synced. */
static bool
is_damage(struct scan *s, const struct segment *segment, uint32_t offset)
{
	const uint64_t place = place_of(segment->number, offset);
	struct logfile_block block;

	if (segment->limit != 0)
		return true;
	while (reader_seek(&s->reader, &offset))
		while (reader_next(&s->reader, &offset, &block))
			if (block.synced > place)
				return true;
	return s->reader.failed;
}

static void
scan_blocks(struct scan *s, const struct segment *segment)
{
	uint32_t offset = segment->has_head ? LOGFILE_HEAD : 0;

	s->is_sealed = false;
	while (!s->is_sealed && !s->no_memory && (segment->limit == 0 || offset < segment->limit)) {
		if (reader_next(&s->reader, &offset, &s->block)) {
			take_block(s);
			continue;
		}
		if (!is_damage(s, segment, offset))
			return;
		if (s->reader.failed)
			note_damage(s, "cannot be read");
		else
			note_damage(
			    s, segment->size < segment->limit ? "is cut short" : "is damaged");
		if (!reader_seek(&s->reader, &offset))
			return;
	}
}

/* LAST is the newest segment that has any bytes. */
static void
check_end(struct scan *s, const struct segment *last)
{
	struct timeline *t = s->timeline;
	const struct timeline_files *files = t->files;
	const struct timeline_point *end = last_point(s);
	const bool has_spare = files->all[files->count - 1].segment.number == last->number + 1;
	struct timeline_fault hole = {0};

	if (!last->has_head && last->size > LOGFILE_HEAD)
		hole = (struct timeline_fault){last->number, "is damaged"};
	else if (s->is_sealed && !has_spare && !files->may_end_sealed)
		hole = (struct timeline_fault){last->number + 1, "is missing"};
	else if (files->marker.id == t->id && files->marker.place > s->place)
		hole = (struct timeline_fault){
		    place_segment(files->marker.place), "is missing, cut short or damaged"};
	t->lacks_end = hole.what != NULL;
	if (t->lacks_end)
		t->hole = hole;
	else if (end != NULL && end->lacked != 0 && t->damage.what == NULL)
		t->hole = (struct timeline_fault){end->lacked, "is missing"};
}

bool
timeline_scan(struct timeline *t, const struct timeline_observer *observer)
{
	struct timeline_disk disk = timeline_disk_of(t->files);
	struct scan s = {.timeline = t, .observer = observer, .begins_chain = true};
	const struct segment *last = NULL;

	ASSERT(t->point_count == 0);
	s.no_memory = !reader_init(&s.reader, &disk.calls, t->id) || !flushes_begin_scan(&s);
	for (size_t i = 0; i < t->files->count && !s.no_memory; i++) {
		const struct segment *segment = &t->files->all[i].segment;

		if (!segment->unused && (segment->size > 0 || segment->limit != 0)) {
			if (segment->has_head)
				enter_head(&s, segment, last != NULL ? last->number : 0);
			reader_open(&s.reader, segment->number, segment->limit);
			scan_blocks(&s, segment);
			last = segment;
		}
		s.done += segment->size;
	}
	end_run(&s);
	if (last != NULL)
		check_end(&s, last);
	flushes_end_scan(&s);
	debts_end_scan(&s);
	reader_fini(&s.reader);
	return !s.no_memory;
}
