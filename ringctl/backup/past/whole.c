/* ringctl/backup/past/whole.c: moves the cuts of a state until they split no write.
 *
 * A write has a span in each log that it changes (timeline.h). The rule: if any cut is past the FIRST
 * of its span, every cut is at least at the READY of its span. A transaction locks all keys before it
 * commits any, so the cuts of every real instant obey that rule for transactions. Hence they move
 * only by as much as the logs' seconds differ, however many transactions overlap.
 *
 * The cuts first move forward for the writes that have ended somewhere, and then back for those that
 * are still not ready everywhere. Each pass visits a span once. */
#include "base/number.h"
#include "ringctl/backup/past/past.h"

#define FORWARD_SECONDS    1u
#define BACKWARD_SECONDS   10u /* below TIMELINE_SPAN_SECONDS */
#define UNFINISHED_SECONDS 2u  /* a write that never ended stays, if it is older */

struct primary {
	struct past_part part;
	struct past_part *chosen; /* before any move */
	struct timeline_spans spans;
	struct piece **queue; /* its pieces; each pass takes them from the end */
	size_t queued;
};

/* One span of a write. The pieces of a write are adjacent. */
struct piece {
	uint64_t id; /* first, for number_compare_u64 */
	const struct timeline_span *span;
	struct primary *primary;
	struct piece *begin, *end; /* of the write */
	uint64_t ready;            /* TIMELINE_NEVER if any log lacks the write's end */
	bool is_ignored;
};

struct alignment {
	struct past_state *state;
	struct primary *primaries;
	struct piece *pieces;
	size_t primary_count, piece_count;
};

static const struct timeline_point *
point_at(const struct primary *p, uint64_t place)
{
	return timeline_point_at(&p->part.log->timeline, place);
}

/* ---------------------------------------------------------------- the writes */

/* A split write does not name its nodes. P had no part in it while it was failed over, and release
 * 0.4.0 logs none. */
static bool
would_log_split(const struct primary *p, const struct piece *piece)
{
	const struct era *era = node_log_era_at(piece->primary->part.log, piece->span->first);
	unsigned index;

	if (p->spans.may_lack_some)
		return false;
	if (era == NULL || era->topology == NULL)
		return true;
	return topology_find_id(era->topology, p->part.log->node, &index) && era->is_primary[index];
}

/* Whether a log ends, as at a crash, before its piece of the write in the span of PIECE. */
static bool
is_unfinished(const struct alignment *a, const struct piece *piece)
{
	uint64_t absent = piece->span->nodes;

	for (const struct piece *other = piece->begin; other < piece->end; other++) {
		if (other->span->end == TIMELINE_NEVER)
			return true;
		absent &= ~announce_node_bit(other->primary->part.log->node);
	}
	for (size_t i = 0; absent != 0 && i < a->primary_count; i++) {
		const struct primary *p = &a->primaries[i];

		if (piece->span->group == 0 && !would_log_split(p, piece))
			continue;
		if ((absent & announce_node_bit(p->part.log->node)) && p->spans.last->ends_run &&
		    p->spans.last->wall <=
			point_at(piece->primary, piece->span->first)->wall + UNFINISHED_SECONDS)
			return true;
	}
	return false;
}

static void
judge_write(const struct alignment *a, struct piece *begin, struct piece *end)
{
	bool lacks_end = false, is_old = false;

	for (struct piece *piece = begin; piece < end; piece++) {
		piece->begin = begin;
		piece->end = end;
		lacks_end = lacks_end || is_unfinished(a, piece);
	}
	for (const struct piece *piece = begin; lacks_end && piece < end; piece++)
		is_old |= point_at(piece->primary, piece->span->first)->time + UNFINISHED_SECONDS <
		    piece->primary->chosen->point->time;
	for (struct piece *piece = begin; piece < end; piece++) {
		piece->ready = lacks_end ? TIMELINE_NEVER : piece->span->ready;
		piece->is_ignored = is_old;
	}
	a->state->may_be_split |= is_old;
}

static void
collect_pieces(struct alignment *a)
{
	for (struct primary *p = a->primaries; p < a->primaries + a->primary_count; p++) {
		p->spans = node_log_spans(p->part.log, p->part.cut);
		p->queue = allocated(calloc(p->spans.count + 1, sizeof(struct piece *)));
		a->state->may_be_split |= p->spans.may_lack_some && a->primary_count > 1;
		for (size_t i = 0; i < p->spans.count; i++) {
			const struct piece piece = {
			    .id = p->spans.all[i].id, .span = &p->spans.all[i], .primary = p};

			PAST_APPEND(a->pieces, a->piece_count, piece);
		}
	}
	if (a->piece_count > 0)
		qsort(a->pieces, a->piece_count, sizeof(*a->pieces), number_compare_u64);
	for (size_t i = 0, end = 0; i < a->piece_count; i = end) {
		while (end < a->piece_count && a->pieces[end].id == a->pieces[i].id)
			end++;
		judge_write(a, a->pieces + i, a->pieces + end);
	}
}

/* ---------------------------------------------------------------- the passes */

static int
by_falling_end(const void *a, const void *b)
{
	const struct piece *const *x = a, *const *y = b;

	return number_compare_u64(&(*y)->span->end, &(*x)->span->end);
}

static int
by_ready(const void *a, const void *b)
{
	const struct piece *const *x = a, *const *y = b;

	return number_compare_u64(&(*x)->ready, &(*y)->ready);
}

static void
fill_queues(const struct alignment *a, int (*order)(const void *, const void *))
{
	for (size_t i = 0; i < a->primary_count; i++)
		a->primaries[i].queued = 0;
	for (size_t i = 0; i < a->piece_count; i++) {
		struct primary *p = a->pieces[i].primary;

		if (!a->pieces[i].is_ignored)
			p->queue[p->queued++] = &a->pieces[i];
	}
	for (size_t i = 0; i < a->primary_count; i++)
		qsort((void *)a->primaries[i].queue, a->primaries[i].queued, sizeof(struct piece *),
		    order);
}

static bool
has_ended(const struct piece *piece)
{
	return piece->span->end <= piece->primary->part.cut;
}

static bool
is_not_ready(const struct piece *piece)
{
	return piece->ready > piece->primary->part.cut;
}

/* NULL if the next piece of no queue IS_DUE. */
static const struct piece *
take_piece(const struct alignment *a, bool (*is_due)(const struct piece *))
{
	for (struct primary *p = a->primaries; p < a->primaries + a->primary_count; p++)
		if (p->queued > 0 && is_due(p->queue[p->queued - 1]))
			return p->queue[--p->queued];
	return NULL;
}

static void
try_to_include(const struct alignment *a, const struct piece *piece)
{
	struct primary *p = piece->primary;
	struct past_part moved = p->part;

	if (!is_not_ready(piece) || piece->ready == TIMELINE_NEVER || p->part.large_key.len > 0)
		return;
	if (point_at(p, piece->ready)->time <= p->chosen->point->time + FORWARD_SECONDS &&
	    past_move_cut(a->state, &moved, piece->ready) && moved.cut == piece->ready)
		p->part = moved;
}

static bool
exclude(const struct alignment *a, const struct piece *piece)
{
	struct primary *p = piece->primary;
	const uint64_t first = piece->span->first;

	if (first >= p->part.cut)
		return true;
	if (point_at(p, first)->time + BACKWARD_SECONDS < p->chosen->point->time)
		return false;
	return past_move_cut(a->state, &p->part, first);
}

/* False if a cut would have to move too far, or to a place that is not exact. */
static bool
align(const struct alignment *a)
{
	const struct piece *due;

	for (size_t i = 0; i < a->primary_count; i++)
		a->primaries[i].part = *a->primaries[i].chosen;
	fill_queues(a, by_falling_end);
	while (a->state->flush == NULL && (due = take_piece(a, has_ended)) != NULL)
		for (const struct piece *piece = due->begin; piece < due->end; piece++)
			try_to_include(a, piece);
	fill_queues(a, by_ready);
	while ((due = take_piece(a, is_not_ready)) != NULL)
		for (const struct piece *piece = due->begin; piece < due->end; piece++)
			if (!exclude(a, piece))
				return false;
	return true;
}

/* Writes in several parts hold no locks, and can overlap without end. */
static bool
align_only_transactions(const struct alignment *a)
{
	a->state->may_be_split = true;
	for (size_t i = 0; i < a->piece_count; i++)
		a->pieces[i].is_ignored |= a->pieces[i].span->group == 0;
	return align(a);
}

/* ---------------------------------------------------------------- the result */

static bool
is_included(const struct piece *piece)
{
	for (const struct piece *other = piece->begin; other < piece->end; other++)
		if (has_ended(other))
			return true;
	return false;
}

static void
adopt_cuts(const struct alignment *a, struct past *past)
{
	for (size_t i = 0; i < a->piece_count; i++) {
		const struct piece *piece = &a->pieces[i];
		struct timeline *t = &past->logs[piece->primary->part.log - past->logs].timeline;

		if (piece->is_ignored || has_ended(piece) || !is_included(piece))
			continue;
		ASSERT(piece->span->group != 0 && !is_not_ready(piece));
		PAST_APPEND(t->taken_along, t->taken_count, *piece->span);
	}
	for (struct primary *p = a->primaries; p < a->primaries + a->primary_count; p++) {
		p->part.has_moved_back = p->part.cut < p->chosen->cut;
		*p->chosen = p->part;
	}
}

void
past_make_whole(struct past *p, struct past_state *s)
{
	struct alignment a = {
	    .state = s, .primaries = allocated(calloc(p->log_count, sizeof(*a.primaries)))};

	s->may_be_split = false;
	for (struct past_part *part = s->parts; part < s->parts + p->log_count; part++)
		if (part->is_needed && part->fault == PAST_EXACT)
			a.primaries[a.primary_count++] =
			    (struct primary){.part = *part, .chosen = part};
	collect_pieces(&a);
	if (align(&a) || align_only_transactions(&a))
		adopt_cuts(&a, p);
	for (size_t i = 0; i < a.primary_count; i++) {
		free(a.primaries[i].spans.all);
		free((void *)a.primaries[i].queue);
	}
	free(a.primaries);
	free(a.pieces);
}
