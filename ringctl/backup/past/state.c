/* ringctl/backup/past/state.c: finds each log's cut for a state, and judges whether it is exact. */
#include "ringctl/backup/past/past.h"

#define SKEW_SECONDS     2u    /* by which the times of one event may differ between two logs */
#define FAILOVER_SECONDS 3u    /* from a crash to the next topology */
#define NOTES_APART_MS   1000u /* a node that accepts writes notes that more often */

size_t
past_log_of(const struct past *p, uint64_t id)
{
	size_t i = 0;

	while (i < p->log_count && p->logs[i].node != id)
		i++;
	return i;
}

static struct era *
next_era(const struct past_part *part)
{
	const struct node_log *log = part->log;
	const size_t next = part->era != NULL ? (size_t)(part->era - log->eras) + 1 : 0;

	return next < log->era_count ? &log->eras[next] : NULL;
}

static const struct topology *
topology_of(const struct past_part *part)
{
	return part->era != NULL ? part->era->topology : NULL;
}

/* ---------------------------------------------------------------- one log by itself */

/* A node that judges its log may drop and refill ranges. Until it serves, the loaded state counts. */
static void
skip_unverified(struct past_part *part)
{
	while (part->era != NULL && part->era->is_unverified) {
		part->cut = part->era->place;
		part->era = node_log_era_at(part->log, part->cut);
		part->is_down = true;
	}
}

/* The cut may move back into the previous second, but no further. */
static bool
avoid_large_value(struct past_part *part)
{
	const struct timeline *t = &part->log->timeline;
	const uint64_t whole = timeline_whole_cut(t, part->cut, &part->large_key);

	if (part->large_key.len > 0 && timeline_point_at(t, whole)->wall + 1 < part->point->wall)
		return false;
	part->cut = whole;
	return true;
}

static enum past_fault
judge_log(struct past_part *part)
{
	const struct timeline *t = &part->log->timeline;
	const bool is_whole = avoid_large_value(part);
	const struct timeline_point *basis = timeline_basis_of(t, part->cut);
	const struct era *next = next_era(part);

	if (basis->lacked != 0) {
		const bool was_deleted =
		    basis->lacked < t->points[0].run && basis->lacked != t->hole.segment;

		return was_deleted && t->damage.what == NULL ? PAST_TOO_EARLY : PAST_NO_SEGMENT;
	}
	if (topology_of(part) == NULL && next != NULL && next->run == part->point->run)
		return PAST_TOO_EARLY; /* the node has not noted its cluster yet */
	if (basis->is_after_gap || (part->point->ends_chain && part->flush == NULL))
		return PAST_GAP;
	if (basis->is_partial)
		return PAST_PARTIAL;
	if (part->era != NULL && part->era->is_unsound)
		return PAST_FAILOVER;
	return is_whole ? PAST_EXACT : PAST_LARGE_VALUE;
}

static void
cut_at_time(struct past_part *part, const struct node_log *log, uint32_t wall, uint32_t occurrence)
{
	*part = (struct past_part){.log = log, .fault = PAST_TOO_EARLY};
	if ((part->point = node_log_point_at(log, wall, occurrence, &part->occurrences)) == NULL)
		return;
	part->cut = part->point->end;
	part->era = node_log_era_at(log, part->cut);
	part->is_down = part->point->ends_run;
	skip_unverified(part);
	part->fault = judge_log(part);
}

/* A log can list slow rounds as several flushes. Those of the previous flush go up to AFTER. */
static const struct timeline_flush *
first_round_of(const struct node_log *log, const struct timeline_flush *flush, uint64_t after)
{
	const struct timeline_flush *all = log->timeline.flushes, *first = flush;

	for (size_t i = (size_t)(flush - all); i-- > 0;)
		if (all[i].seqno > after && past_may_continue(&all[i], flush) &&
		    node_log_era_at(log, all[i].cut) == node_log_era_at(log, flush->cut))
			first = &all[i];
	return first;
}

static void
cut_at_flush(struct past_part *part, const struct node_log *log, const struct timeline_flush *flush,
    uint64_t after)
{
	const struct timeline_flush *first = first_round_of(log, flush, after);

	*part = (struct past_part){.log = log,
	    .point = timeline_point_at(&log->timeline, first->cut),
	    .flush = flush,
	    .era = node_log_era_at(log, first->cut),
	    .cut = first->cut,
	    .is_early = first->is_early};
	skip_unverified(part);
	part->fault = judge_log(part);
}

/* ---------------------------------------------------------------- what the peers have seen */

struct evidence {
	bool was_serving; /* at that time */
	uint64_t served;  /* the last log time of the sightings that had begun */
	uint64_t version; /* of its last replicated write in that epoch */
};

static struct evidence
evidence_of(const struct past *p, const struct past_state *s, uint64_t node)
{
	struct evidence e = {0};

	for (const struct node_log *log = p->logs; log < p->logs + p->log_count; log++)
		for (size_t i = 0; i < log->sighting_count; i++) {
			const struct sighting *seen = &log->sightings[i];

			if (seen->node != node || seen->first_wall > s->wall)
				continue;
			e.was_serving |= seen->last_wall >= s->wall && seen->served != 0;
			if (seen->served > e.served)
				e.served = seen->served;
			if (seen->version > e.version &&
			    seen->version >> TOPOLOGY_EPOCH_SHIFT == topology_epoch(s->topology))
				e.version = seen->version;
		}
	return e;
}

static bool
fails_over_soon(const struct past *p, const struct past_state *s, uint64_t node)
{
	unsigned count, index;

	for (const struct node_log *log = p->logs; log < p->logs + p->log_count; log++) {
		const struct timeline_point *then =
		    node_log_point_at(log, s->wall + FAILOVER_SECONDS, 1, &count);

		for (size_t i = 0;
		     then != NULL && i < log->era_count && log->eras[i].place < then->end; i++) {
			const struct topology *t = log->eras[i].topology;

			if (t != NULL && topology_epoch(t) > topology_epoch(s->topology) &&
			    topology_find_id(t, node, &index) && !log->eras[i].is_primary[index])
				return true;
		}
	}
	return false;
}

/* A note follows its topology by a moment, in which the node may begin to drop the keys that it has lost. */
static bool
has_begun_to_drop(const struct past_part *part, const struct topology *t)
{
	struct era *next = next_era(part);

	if (next == NULL || next->run != part->point->run || next->first_drop >= part->cut)
		return false;
	return next->is_unsound || !node_log_had_ranges(part->log, next, t);
}

static bool
has_its_keys(const struct past_part *part, const struct topology *t)
{
	if (part->era == NULL || part->era->is_unverified)
		return false;
	return node_log_had_ranges(part->log, part->era, t) && !has_begun_to_drop(part, t);
}

static enum past_fault
judge_primary(const struct past *p, const struct past_state *s, const struct past_part *part)
{
	const bool is_silent = part->flush == NULL && part->point->wall < s->wall;
	struct evidence seen;

	if (!has_its_keys(part, s->topology))
		return PAST_FAILOVER;
	if (!part->is_down && !is_silent)
		return PAST_EXACT;
	seen = evidence_of(p, s, part->log->node);
	if (part->is_down && seen.served > part->era->log_time + NOTES_APART_MS)
		return PAST_OUTDATED;
	if (s->flush != NULL && part->flush == NULL && seen.was_serving)
		return part->is_down ? PAST_OUTDATED : PAST_FAILOVER;
	if (seen.version > part->point->ceiling && fails_over_soon(p, s, part->log->node))
		return PAST_FAILOVER; /* the next primary has writes that this log lacks */
	return PAST_EXACT;
}

bool
past_move_cut(const struct past_state *s, struct past_part *part, uint64_t cut)
{
	struct past_part moved = {.log = part->log,
	    .point = timeline_point_at(&part->log->timeline, cut),
	    .flush = part->flush,
	    .era = node_log_era_at(part->log, cut),
	    .cut = cut};

	if (judge_log(&moved) != PAST_EXACT ||
	    (s->topology != NULL && !has_its_keys(&moved, s->topology)))
		return false;
	part->cut = moved.cut;
	if (moved.large_key.len > 0)
		part->large_key = moved.large_key;
	return true;
}

/* ---------------------------------------------------------------- all logs */

static void
blame(struct past_state *s, enum past_fault fault, const struct past_part *culprit)
{
	if (s->fault != PAST_EXACT)
		return;
	s->fault = fault;
	s->culprit = culprit;
}

/* A node that was away may log a flush under a later topology. */
static bool
has_heard_late(const struct past_state *s, const struct past_part *part)
{
	if (s->flush == NULL || part->flush == NULL)
		return false;
	return part->flush->seqno != s->flush->logged->seqno ||
	    part->flush->is_announced != s->flush->logged->is_announced;
}

/* Returns the era with the highest epoch, or NULL. */
static const struct era *
newest_era(const struct past *p, const struct past_state *s)
{
	const struct era *newest = NULL;

	for (size_t i = 0; i < p->log_count; i++) {
		const struct topology *t = topology_of(&s->parts[i]);

		if (has_heard_late(s, &s->parts[i]))
			continue;
		if (t != NULL &&
		    (newest == NULL || topology_epoch(t) > topology_epoch(newest->topology)))
			newest = s->parts[i].era;
	}
	return newest;
}

static size_t
count_running(const struct past *p, const struct past_state *s)
{
	size_t running = 0;

	for (const struct past_part *part = s->parts; part < s->parts + p->log_count; part++)
		running += topology_of(part) != NULL && part->point->wall + 1 >= s->wall;
	return running;
}

/* Whether the member INDEX, which S takes for no primary, may have been one in a later epoch that
 * only its own log would show. PART is NULL without its directory. */
static bool
may_have_taken_over(
    const struct past *p, const struct past_state *s, unsigned index, const struct past_part *part)
{
	const struct topology_node *node = topology_node(s->topology, index);
	size_t running;

	if (node->witness || (part != NULL && topology_of(part) != NULL))
		return false;
	running = count_running(p, s);
	if (2 * running > topology_count(s->topology) || (running > 0 && !node->eligible))
		return false;
	for (size_t i = 0; part != NULL && i < part->log->era_count; i++) {
		const struct topology *later = part->log->eras[i].topology;

		if (later != NULL && topology_epoch(later) == topology_epoch(s->topology))
			return false;
	}
	return !evidence_of(p, s, node->id).was_serving;
}

static void
judge_cluster(const struct past *p, struct past_state *s, const struct era *era)
{
	s->topology = era->topology;
	for (unsigned i = 0; i < topology_count(s->topology); i++) {
		const size_t log = past_log_of(p, topology_node(s->topology, i)->id);
		struct past_part *part = log < p->log_count ? &s->parts[log] : NULL;

		if (!era->is_primary[i]) {
			if (may_have_taken_over(p, s, i, part))
				blame(s, part != NULL ? PAST_TOO_EARLY : PAST_NO_DIRECTORY, part);
		} else if (part == NULL) {
			blame(s, PAST_NO_DIRECTORY, NULL);
		} else {
			part->is_needed = true;
			if (part->fault == PAST_EXACT)
				part->fault = judge_primary(p, s, part);
			blame(s, part->fault, part);
		}
	}
}

/* Several logs without a topology: a standalone server has grown into a cluster later. */
static void
judge_standalone(const struct past *p, struct past_state *s)
{
	struct past_part *only = &s->parts[0];

	for (size_t i = 1; i < p->log_count && only->fault == PAST_TOO_EARLY; i++)
		only = &s->parts[i];
	only->is_needed = true;
	blame(s, only->fault, only);
}

static void
judge(const struct past *p, struct past_state *s)
{
	const struct era *era = newest_era(p, s);

	s->topology = NULL;
	if (era != NULL)
		judge_cluster(p, s, era);
	else
		judge_standalone(p, s);
}

void
past_state_at(const struct past *p, uint32_t wall, uint32_t occurrence, struct past_state *s)
{
	size_t ended = 0;

	s->wall = wall;
	s->flush = NULL;
	s->fault = PAST_EXACT;
	for (size_t i = 0; i < p->log_count; i++) {
		const struct timeline *t = &p->logs[i].timeline;
		const struct timeline_point *last = &t->points[t->point_count - 1];

		cut_at_time(&s->parts[i], &p->logs[i], wall, occurrence);
		ended += s->parts[i].point == last && last->wall < wall;
	}
	if (ended == p->log_count)
		blame(s, PAST_TOO_LATE, &s->parts[0]);
	judge(p, s);
}

/* Returns LOG's part in the command WANTED, or NULL if the node has heard of it only later. */
static const struct timeline_flush *
find_flush(const struct node_log *log, const struct timeline_flush *wanted)
{
	const struct timeline_flush *found = NULL;

	for (size_t i = 0; i < log->timeline.flush_count; i++) {
		const struct timeline_flush *f = &log->timeline.flushes[i];
		const bool is_near = f->wall <= wanted->wall + SKEW_SECONDS &&
		    wanted->wall <= f->wall + SKEW_SECONDS;

		if (f == wanted)
			return f;
		if (found != NULL || f->seqno < wanted->seqno || !past_same_keys(f, wanted))
			continue;
		if (is_near || (f->is_announced && f->seqno == wanted->seqno))
			found = f;
	}
	return found;
}

void
past_state_before(const struct past *p, const struct past_flush *flush, struct past_state *s)
{
	const struct past_flush *previous = past_previous_flush(p, flush);
	const uint64_t after = previous != NULL ? previous->last_round : 0;

	s->wall = flush->logged->wall;
	s->flush = flush;
	s->fault = PAST_EXACT;
	for (size_t i = 0; i < p->log_count; i++) {
		const struct timeline_flush *own = find_flush(&p->logs[i], flush->logged);

		if (own != NULL)
			cut_at_flush(&s->parts[i], &p->logs[i], own, after);
		else
			cut_at_time(&s->parts[i], &p->logs[i], s->wall - 1, 1);
	}
	judge(p, s);
}
