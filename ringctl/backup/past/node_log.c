/* ringctl/backup/past/node_log.c: see node_log.h. */
#include "ringctl/backup/past/node_log.h"

#include "cluster/agreement/note.h"
#include "cluster/arcs.h"
#include "ringctl/progress.h"

#define SILENCE_SECONDS 3u /* end a sighting */
#define STEP_SECONDS    2  /* two clocks of whole seconds can drift so far without a step */

struct scanning {
	struct node_log *log;
	uint64_t done;
	struct node_note note;
	size_t latest[TOPOLOGY_NODES_MAX]; /* by the entry of a note: its sighting, plus 1 */
};

/* ---------------------------------------------------------------- the scan */

static uint64_t
primary_of(const struct topology *t, uint64_t point)
{
	uint16_t primary;

	return topology_holders(t, (uint32_t)point, &primary, 1) > 0 ? topology_node(t, primary)->id
								     : 0;
}

static void
find_primaries(struct era *era)
{
	const struct topology *t = era->topology;
	uint16_t primary;

	for (struct arcs arcs = arcs_of(t, t); arcs_next(&arcs);)
		if (topology_holders(t, (uint32_t)arcs.begin, &primary, 1) > 0)
			era->is_primary[primary] = true;
}

static bool
continues_sighting(const struct sighting *s, const struct position *p, uint32_t wall)
{
	if (s->node != p->node || (s->version ^ p->version) >> TOPOLOGY_EPOCH_SHIFT != 0)
		return false;
	return p->served == s->served ||
	    (p->served - s->served < POSITIONS_LEAP / 2 && wall - s->last_wall <= SILENCE_SECONDS);
}

static void
take_positions(struct scanning *scan, uint32_t wall)
{
	struct node_log *log = scan->log;

	for (unsigned i = 0; i < scan->note.positions.count; i++) {
		const struct position *p = &scan->note.positions.entries[i];
		const struct sighting first = {p->node, p->served, p->version, wall, wall};
		struct sighting *s =
		    scan->latest[i] != 0 ? &log->sightings[scan->latest[i] - 1] : NULL;

		if (p->node == scan->note.node)
			continue;
		if (s == NULL || !continues_sighting(s, p, wall)) {
			PAST_APPEND(log->sightings, log->sighting_count, first);
			scan->latest[i] = log->sighting_count;
			continue;
		}
		if (p->served != s->served)
			s->last_wall = wall;
		s->served = p->served;
		s->version = p->version;
	}
}

static bool
continues_era(const struct era *last, const struct era *era, struct slice topology)
{
	if (last->topology == NULL || last->run != era->run || last->identity != era->identity)
		return false;
	return last->is_unverified == era->is_unverified && last->is_unsound == era->is_unsound &&
	    slice_equal(topology_encode(last->topology), topology);
}

static void
take_note(void *scanning, const struct timeline_note *n)
{
	struct scanning *scan = scanning;
	struct node_log *log = scan->log;
	struct era era = {
	    .place = n->place, .first_drop = n->first_drop, .wall = n->wall, .run = n->run};

	if (node_note_decode(&scan->note, n->bytes)) {
		take_positions(scan, n->wall);
		era.identity = scan->note.identity;
		era.log_time = scan->note.positions.time;
		era.is_unverified = scan->note.is_unverified;
		era.is_unsound = scan->note.flags & (NOTE_HAS_STALE | NOTE_INCOMPLETE);
		if (log->era_count > 0 &&
		    continues_era(&log->eras[log->era_count - 1], &era, scan->note.topology)) {
			log->eras[log->era_count - 1].log_time = era.log_time;
			return;
		}
		(void)topology_decode(&era.topology, scan->note.topology);
	}
	if (era.topology != NULL) {
		find_primaries(&era);
		log->node = scan->note.node;
		log->topology = era.topology;
	} else {
		era.is_unsound = n->bytes.len > 0;
	}
	PAST_APPEND(log->eras, log->era_count, era);
}

static bool
show_progress(void *scanning, uint64_t done, uint64_t total UNUSED)
{
	struct scanning *scan = scanning;

	progress_add(0, done - scan->done);
	scan->done = done;
	return true;
}

static bool
has_stepped(const struct timeline_point *from, const struct timeline_point *to)
{
	const int64_t shown = (int64_t)to->wall - from->wall,
		      passed = (int64_t)to->time - from->time;

	return shown < 0 || shown > passed + STEP_SECONDS;
}

void
node_log_scan(struct node_log *log)
{
	struct scanning scan = {.log = log};
	struct timeline *t = &log->timeline;

	if (!timeline_scan(t, &(struct timeline_observer){take_note, show_progress, &scan}))
		die(STATUS_REFUSED, "out of memory");
	for (size_t i = 0; i < t->point_count; i++) {
		const struct stretch stretch = {&t->points[i], &t->points[i]};

		if (i == 0 || has_stepped(&t->points[i - 1], &t->points[i]))
			PAST_APPEND(log->stretches, log->stretch_count, stretch);
		log->stretches[log->stretch_count - 1].last = &t->points[i];
	}
}

void
node_log_fini(struct node_log *log)
{
	for (size_t i = 0; i < log->era_count; i++)
		topology_free(&log->eras[i].topology);
	free(log->eras);
	free(log->sightings);
	free(log->stretches);
	timeline_fini(&log->timeline);
}

/* ---------------------------------------------------------------- loading */

static bool
show_replay(void *context, uint64_t done, uint64_t total)
{
	uint64_t *shown = context;

	if (*shown == 0)
		progress_expect(PROGRESS_BYTES, total);
	progress_add(0, done - *shown);
	*shown = done;
	return true;
}

struct timeline_spans
node_log_spans(const struct node_log *log, uint64_t cut)
{
	uint64_t shown = 0;
	const struct timeline_observer observer = {.progress = show_replay, .context = &shown};
	struct timeline_spans spans;

	progress_begin("scan");
	if (!timeline_find_spans(&log->timeline, cut, &observer, &spans))
		die(STATUS_REFUSED, "out of memory");
	progress_end();
	return spans;
}

struct journal_salvage
node_log_load(struct node_log *log, uint64_t cut)
{
	uint64_t shown = 0;
	const struct timeline_observer observer = {.progress = show_replay, .context = &shown};
	struct journal_salvage salvage;
	char error[JOURNAL_ERROR_MAX];

	progress_begin("replay");
	if (!timeline_load(&log->timeline, cut, &observer, &salvage, error))
		die(STATUS_REFUSED, "%s. Nothing was restored", error);
	progress_end();
	if (salvage.refused > 0)
		die(STATUS_REFUSED, "the items of %s do not fit into memory. Nothing was restored",
		    log->timeline.directory);
	return salvage;
}

/* ---------------------------------------------------------------- queries */

static const struct timeline_point *
search_stretch(struct stretch s, uint32_t wall)
{
	while (s.first < s.last) {
		const struct timeline_point *middle = s.last - (s.last - s.first) / 2;

		if (middle->wall <= wall)
			s.first = middle;
		else
			s.last = middle - 1;
	}
	return s.first;
}

/* A second that the clock has skipped has the state from before the step. */
const struct timeline_point *
node_log_point_at(const struct node_log *log, uint32_t wall, uint32_t occurrence, unsigned *count)
{
	const struct timeline_point *found = NULL, *before_step = NULL;

	*count = 0;
	for (size_t i = 0; i < log->stretch_count; i++) {
		const struct stretch *s = &log->stretches[i];

		if (s->first->wall > wall)
			continue;
		if (s->last->wall >= wall) {
			if (++*count <= occurrence)
				found = search_stretch(*s, wall);
		} else if (i + 1 == log->stretch_count || s[1].first->wall > wall) {
			before_step = s->last;
		}
	}
	return found != NULL ? found : before_step;
}

struct era *
node_log_era_at(const struct node_log *log, uint64_t cut)
{
	size_t low = 0, high = log->era_count;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (log->eras[middle].place < cut)
			low = middle + 1;
		else
			high = middle;
	}
	return low > 0 ? &log->eras[low - 1] : NULL;
}

bool
node_log_had_ranges(const struct node_log *log, struct era *era, const struct topology *t)
{
	if (era->topology == NULL)
		return false;
	if (topology_digest(era->topology) == topology_digest(t))
		return true;
	if (era->compared == t)
		return era->had_ranges;
	era->compared = t;
	era->had_ranges = true;
	for (struct arcs arcs = arcs_of(era->topology, t); arcs_next(&arcs);)
		if (primary_of(t, arcs.begin) == log->node &&
		    primary_of(era->topology, arcs.begin) != log->node)
			era->had_ranges = false;
	return era->had_ranges;
}

/* Ids follow from names, so only an address tells clusters without an identity apart. */
static bool
share_a_node(const struct topology *a, const struct topology *b)
{
	for (unsigned i = 0, k; i < topology_count(a); i++) {
		const struct topology_node *node = topology_node(a, i);

		if (topology_find_id(b, node->id, &k) && topology_node(b, k)->port == node->port &&
		    slice_equal(topology_node(b, k)->host, node->host))
			return true;
	}
	return false;
}

bool
node_logs_are_related(const struct node_log *a, const struct node_log *b)
{
	bool have_identities = false, have_node = false;

	for (size_t i = a->era_count; i-- > 0;)
		for (size_t k = b->era_count; k-- > 0;) {
			const struct era *x = &a->eras[i], *y = &b->eras[k];

			if (x->topology == NULL || y->topology == NULL)
				continue;
			if (x->identity != 0 && x->identity == y->identity)
				return true;
			have_identities |= x->identity != 0 && y->identity != 0;
			have_node = have_node || share_a_node(x->topology, y->topology);
		}
	return have_node && !have_identities;
}
