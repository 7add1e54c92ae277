/* ringctl/backup/walk.c: see walk.h.
 *
 * A round reads, in parallel, every node that is the primary of an open range in one topology. The
 * first round usually covers the whole ring. If a node fails or loses keys, further rounds follow.
 */
#include "ringctl/backup/walk.h"

#include <stdio.h>

#include "ringctl/backup/stream.h"
#include "ringctl/progress.h"

/* Rounds that read something and yet leave ranges open. --wait limits the rounds that do not. */
#define INTERRUPTIONS_MAX 100u
#define TROUBLE_MAX       512u

struct walker {
	struct fleet *fleet;
	const struct walk *walk;
	struct coverage coverage;
	struct stream streams[TOPOLOGY_NODES_MAX]; /* of the present round */
	unsigned count;
	unsigned interruptions;
	bool has_begun;
	bool has_functions;        /* atomic: a node has sent them */
	char trouble[TROUBLE_MAX]; /* why the last round left ranges open */
};

/* ---------------------------------------------------------------- a round */

static void
begin_one(void *walker, unsigned i)
{
	struct walker *w = walker;

	stream_begin(&w->streams[i]);
}

static void
copy_one(void *walker, unsigned i)
{
	struct walker *w = walker;

	if (w->streams[i].why == NULL)
		stream_copy(&w->streams[i], &w->coverage, &w->has_functions);
}

static void
round_begin(struct walker *w)
{
	bool needed[TOPOLOGY_NODES_MAX] = {false}, has_answer = false;
	uint64_t estimate = 0;

	coverage_needs(&w->coverage, w->fleet, needed);
	w->count = 0;
	for (unsigned node = 0; node < fleet_count(w->fleet); node++)
		if (needed[node])
			w->streams[w->count++] =
			    (struct stream){.fleet = w->fleet, .walk = w->walk, .node = node};
	in_parallel(w->count, begin_one, w);
	for (unsigned i = 0; i < w->count; i++) {
		if (w->streams[i].uses_high_databases && !w->has_begun &&
		    w->walk->uses_high_databases != NULL)
			*w->walk->uses_high_databases = true;
		estimate += w->streams[i].estimate;
		has_answer |= w->streams[i].why == NULL;
	}
	if (has_answer && !w->has_begun && w->walk->begin != NULL)
		w->walk->begin(w->walk->context, estimate);
	w->has_begun |= has_answer;
}

/* Returns whether the round has read an item or closed a range. */
static bool
round_end(struct walker *w)
{
	bool finished[TOPOLOGY_NODES_MAX] = {false}, gained = false;

	(void)snprintf(w->trouble, sizeof(w->trouble), "some keys have no primary");
	for (unsigned i = 0; i < w->count; i++) {
		struct stream *s = &w->streams[i];
		const struct slice name = fleet_name(w->fleet, s->node);

		finished[s->node] = s->why == NULL;
		gained |= s->why == NULL || coverage_remember(&w->coverage, &s->hashes) > 0;
		if (s->why != NULL) {
			(void)snprintf(w->trouble, sizeof(w->trouble), "%.*s: %s", (int)name.len,
			    name.ptr, s->why);
		}
		stream_fini(s);
	}
	coverage_close(&w->coverage, w->fleet, finished);
	return gained;
}

/* ---------------------------------------------------------------- all rounds */

_Noreturn static void
give_up(const struct walker *w, const char *advice)
{
	die(STATUS_NO_SERVER, "%s; %s%s", w->trouble, w->walk->outcome, advice);
}

static void
cover_ring(struct walker *w)
{
	const uint64_t patience = 1000 * (uint64_t)w->fleet->o->wait;
	uint64_t deadline = 0;

	for (;;) {
		bool gained;

		round_begin(w);
		in_parallel(w->count, copy_one, w);
		gained = round_end(w);
		if (coverage_is_complete(&w->coverage))
			return;
		/* A standalone server that comes back may be empty. */
		if (w->fleet->topology == NULL)
			give_up(w, "");
		if (gained || deadline == 0) {
			progress_note("%s; continuing with the missing keys", w->trouble);
			deadline = monotonic_ms() + patience;
			w->interruptions++;
		}
		if (monotonic_ms() > deadline || w->interruptions > INTERRUPTIONS_MAX)
			give_up(w, ". Check the cluster with ringctl status, or raise --wait");
		(void)fleet_refresh(w->fleet);
	}
}

unsigned
walk_cluster(struct fleet *fleet, const struct walk *walk)
{
	struct walker *w = allocated(calloc(1, sizeof(*w)));
	unsigned interruptions;

	w->fleet = fleet;
	w->walk = walk;
	coverage_init(&w->coverage);
	cover_ring(w);
	interruptions = w->interruptions;
	coverage_fini(&w->coverage);
	free(w);
	return interruptions;
}
