/* ringctl/backup/walk.c: see walk.h.
 *
 * A round reads, in parallel, every node that is the primary of an open range in one topology. The
 * first round usually covers the whole ring. If a node fails or loses keys, further rounds follow.
 *
 * A round is *exact* if it covers the whole ring, and every node has fixed a moment. No other round
 * can continue it, so after a failure the walk starts again, or gives up its moments. With optional
 * moments, no round is exact.
 */
#include "ringctl/backup/walk.h"

#include <stdio.h>

#include "ringctl/backup/stream.h"
#include "ringctl/progress.h"

/* Rounds that read something and yet leave ranges open. --wait limits the rounds that do not. */
#define INTERRUPTIONS_MAX 100u
#define RESTARTS_MAX      5u
#define TROUBLE_MAX       512u

struct walker {
	struct fleet *fleet;
	const struct walk *walk;
	struct coverage coverage;
	struct stream streams[TOPOLOGY_NODES_MAX]; /* of the present round */
	unsigned count;
	unsigned interruptions, restarts;
	bool has_begun;
	bool is_exact, is_busy;    /* the present round; see also struct stream */
	bool is_abandoned;         /* atomic: that round is exact, and is to start again */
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

	w->streams[i].is_abandoned = w->is_exact ? &w->is_abandoned : NULL;
	if (w->streams[i].why == NULL)
		stream_copy(&w->streams[i], &w->coverage, &w->has_functions);
}

static void
list_streams(struct walker *w, bool wants_moment)
{
	bool needed[TOPOLOGY_NODES_MAX] = {false};

	coverage_needs(&w->coverage, w->fleet, needed);
	w->count = 0;
	for (unsigned node = 0; node < fleet_count(w->fleet); node++)
		if (needed[node])
			w->streams[w->count++] = (struct stream){.fleet = w->fleet,
			    .walk = w->walk,
			    .node = node,
			    .wants_moment = wants_moment};
}

static struct walk_moments
count_moments(const struct walker *w)
{
	struct walk_moments moments = {.primaries = w->count};

	for (unsigned i = 0; i < w->count; i++) {
		moments.fixed += w->streams[i].has_moment;
		moments.has_old_peer |= w->streams[i].has_old_peer;
	}
	return moments;
}

/* Asks the nodes for their items. Returns whether their replies are to be read. */
static bool
round_ask(struct walker *w)
{
	const struct walk *walk = w->walk;
	const bool wants_moments = walk->moments != NULL && !w->has_begun;
	bool is_good = true;

	list_streams(w, wants_moments);
	if (wants_moments && walk->prepare != NULL)
		walk->prepare(walk->context);
	in_parallel(w->count, begin_one, w);
	if (walk->moments != NULL)
		walk->moments->fixed = 0;
	if (!wants_moments)
		return true;
	*walk->moments = count_moments(w);
	if (walk->are_moments_optional)
		return true;
	if (walk->fixed != NULL && !walk->fixed(walk->context)) {
		(void)snprintf(
		    w->trouble, sizeof(w->trouble), "the cluster changed during the pause");
		is_good = false;
		w->is_busy = true;
	}
	for (unsigned i = 0; i < w->count; i++)
		is_good &= w->streams[i].why == NULL;
	w->is_exact = is_good && w->count > 0 && walk->moments->fixed == w->count;
	return is_good;
}

static void
round_begin(struct walker *w)
{
	bool has_answer = false;
	uint64_t estimate = 0;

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
round_read(struct walker *w)
{
	bool finished[TOPOLOGY_NODES_MAX] = {false}, gained = false;

	round_begin(w);
	in_parallel(w->count, copy_one, w);
	/* The other streams may have used up the chance before they stopped. */
	w->is_abandoned = w->is_abandoned && walk_would_restart(w->walk);
	if (w->is_abandoned)
		return true;
	for (const struct stream *s = w->streams; s < w->streams + w->count; s++) {
		finished[s->node] = s->is_complete;
		gained |= s->is_complete || coverage_remember(&w->coverage, &s->hashes) > 0;
	}
	coverage_close(&w->coverage, w->fleet, finished);
	return gained;
}

/* The result is that of round_read. */
static bool
round_run(struct walker *w)
{
	bool gained;

	w->is_exact = w->is_busy = w->is_abandoned = false;
	(void)snprintf(w->trouble, sizeof(w->trouble), "some keys have no primary");
	gained = round_ask(w) && round_read(w);
	for (struct stream *s = w->streams; s < w->streams + w->count; s++) {
		const struct slice name = fleet_name(w->fleet, s->node);

		if (s->why != NULL) {
			(void)snprintf(w->trouble, sizeof(w->trouble), "%.*s: %s", (int)name.len,
			    name.ptr, s->why);
			w->is_busy = s->is_busy;
		}
		stream_fini(s);
	}
	return gained;
}

/* ---------------------------------------------------------------- all rounds */

_Noreturn static void
give_up(const struct walker *w, const char *advice)
{
	die(STATUS_NO_SERVER, "%s; %s%s", w->trouble, w->walk->outcome, advice);
}

static void
start_again(struct walker *w)
{
	if (++w->restarts > RESTARTS_MAX)
		give_up(w, ". Check the cluster with ringctl status");
	if (w->walk->restart == NULL || !w->walk->restart(w->walk->context))
		give_up(w, ". The rest would be from another point in time, so repeat the command");
	coverage_fini(&w->coverage);
	coverage_init(&w->coverage);
	w->has_begun = w->has_functions = false;
}

static void
cover_ring(struct walker *w)
{
	const uint64_t patience = 1000 * (uint64_t)w->fleet->o->wait;
	uint64_t deadline = 0;

	for (;;) {
		const bool gained = round_run(w);

		if (coverage_is_complete(&w->coverage))
			return;
		/* A standalone server that comes back may be empty. */
		if (w->fleet->topology == NULL && !w->is_busy)
			give_up(w, "");
		if (w->walk->interrupted != NULL)
			w->walk->interrupted(w->walk->context, w->trouble);
		if (w->is_exact && walk_would_restart(w->walk))
			start_again(w);
		if (gained || deadline == 0) {
			progress_note("%s; %s", w->trouble,
			    w->has_begun ? "continuing with the missing keys" : "starting again");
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

static void
probe_one(void *walker, unsigned i)
{
	struct walker *w = walker;

	stream_probe(&w->streams[i]);
}

struct walk_moments
walk_probe(struct fleet *fleet)
{
	struct walker *w = allocated(calloc(1, sizeof(*w)));
	struct walk_moments moments;

	w->fleet = fleet;
	coverage_init(&w->coverage);
	list_streams(w, true);
	in_parallel(w->count, probe_one, w);
	moments = count_moments(w);
	coverage_fini(&w->coverage);
	free(w);
	return moments;
}
