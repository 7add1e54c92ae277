/* ringctl/upstream/crawl.c: see crawl.h.
 *
 * A *job* lists one server, and a *round* runs jobs in parallel. The first round has a job for every
 * server. Further rounds follow while a Redis Cluster has open slots (slots.h).
 */
#include "ringctl/upstream/crawl.h"

#include <stdatomic.h>
#include <stdio.h>

#include "ringctl/progress.h"
#include "ringctl/upstream/interrupt.h"
#include "ringctl/upstream/slots.h"

#define THREADS_MAX     32u /* that work, unless --parallel alone is higher */
#define FIRST_STEP_KEYS 16u
#define STEP_BYTES      (2u << 20)
#define ROUND_PAUSE_MS  100u
#define TEXT_MAX        2048u

struct round {
	struct crawl *crawl;
	const struct crawl_work *work;
	unsigned number;
	const struct crawl_part *planning;
	struct job *jobs;
	unsigned count;
	atomic_uint next; /* the first job that no thread has taken */
};

struct job {
	const struct round *round;
	const struct crawl_part *part;
	struct slot_share *share; /* NULL outside a cluster */
	struct spool *spool;
	atomic_bool failed; /* only the first error is reported */
};

/* One thread of a job. */
struct worker {
	struct job *job;
	pthread_t thread;
	struct fetcher fetcher;
	void *lane;
	struct key_batch batch;
	size_t width; /* the most keys in the next step */
};

static const struct url_server *
server_of(const struct job *job)
{
	return job->share != NULL ? &job->share->server : &job->part->server;
}

static void
open_fetcher(struct fetcher *f, const struct job *job)
{
	fetcher_init(f, &job->round->crawl->origin, server_of(job),
	    job->share != NULL ? slots_cluster(job->part->slots) : NULL);
}

static void
abandon(struct job *job, const struct fetcher *f)
{
	const struct crawl_work *work = job->round->work;

	spool_abort(job->spool);
	if (f->status != STATUS_OK && !atomic_exchange(&job->failed, true))
		work->fail(work->context, f->status, f->error);
}

static void
skip(const struct job *job, enum skip why, struct slice key)
{
	const struct crawl_work *work = job->round->work;

	work->skip(work->context, why, job->part->server.database, key);
}

/* ---------------------------------------------------------------- workers */

/* A key on a server where clients do not look for it has missed their writes and deletes. */
static void
drop_misplaced(struct worker *w)
{
	size_t kept = 0;

	for (size_t i = 0; i < w->batch.count; i++) {
		if (crawl_places(w->job->round->crawl, w->job->part, w->batch.keys[i].key))
			w->batch.keys[kept++] = w->batch.keys[i];
		else
			skip(w->job, SKIP_MISPLACED, w->batch.keys[i].key);
	}
	w->batch.count = kept;
}

/* Redis copies all replies to a step into its memory, where they count against maxmemory and evict
 * items. So steps start small, and grow only while their values add up to less than STEP_BYTES. */
static void
adjust_width(struct worker *w, size_t last_step, uint64_t bytes)
{
	const uint64_t fitting = (uint64_t)last_step * STEP_BYTES / (bytes + 1);
	const size_t grown = w->width < BATCH_KEYS / 4 ? 4 * w->width : BATCH_KEYS;

	w->width = fitting >= grown ? grown : fitting > 0 ? (size_t)fitting : 1;
}

static bool
work_on_batch(struct worker *w)
{
	const struct crawl_work *work = w->job->round->work;

	drop_misplaced(w);
	for (size_t done = 0; done < w->batch.count;) {
		const size_t left = w->batch.count - done;
		const size_t step = pace_step(work->pace, left < w->width ? left : w->width);
		uint64_t bytes = 0;

		if (spool_is_aborted(w->job->spool) || !pace_wait(work->pace, step) ||
		    !work->step(w->lane, &w->fetcher, w->batch.keys + done, step, &bytes))
			return false;
		adjust_width(w, step, bytes);
		done += step;
	}
	return true;
}

static void *
run_worker(void *worker)
{
	struct worker *w = worker;
	const struct crawl_work *work = w->job->round->work;
	bool ok;

	if (!spool_take(w->job->spool, &w->batch))
		return NULL;
	w->lane = work->begin(work->context);
	open_fetcher(&w->fetcher, w->job);
	while ((ok = work_on_batch(w)) && spool_take(w->job->spool, &w->batch))
		;
	if (!ok)
		abandon(w->job, &w->fetcher);
	fetcher_fini(&w->fetcher);
	work->end(w->lane);
	return NULL;
}

/* ---------------------------------------------------------------- jobs */

static void
skip_long_key(void *job, struct slice key)
{
	skip(job, SKIP_KEY_LENGTH, key);
}

static bool
list_patiently(struct job *job, struct fetcher *f, struct listing *listing)
{
	char cursor[CURSOR_MAX];
	struct upstream *s;
	bool is_listed = false;

	do {
		memcpy(cursor, listing->cursor, sizeof(cursor));
		if ((s = fetcher_connect(f)) == NULL)
			continue;
		is_listed = is_listed || job->round->crawl->origin.type->list(s, listing);
		if (is_listed &&
		    (job->share == NULL || slots_confirm(job->part->slots, job->share, s)))
			return true;
	} while (fetcher_recover(f, strcmp(cursor, listing->cursor) != 0));
	return false;
}

/* In a cluster, nobody waits for a node: its slots stay open, and the keys so far are read at its
 * successor. The first round also takes keys of other slots, which a migration has brought. */
static void
list_keys(struct job *job)
{
	struct listing listing = {.spool = job->spool,
	    .slots = job->round->number > 0 ? job->share->has : NULL,
	    .too_long = skip_long_key,
	    .context = job};
	struct fetcher f;

	open_fetcher(&f, job);
	if (job->share != NULL)
		f.patience_ms = 0;
	if (list_patiently(job, &f, &listing) || (job->share != NULL && f.may_pass))
		spool_finish(job->spool);
	else
		abandon(job, &f);
	fetcher_fini(&f);
}

static void
run_job(struct job *job)
{
	const struct crawl *c = job->round->crawl;
	const struct crawl_work *work = job->round->work;
	struct worker *workers = allocated(calloc(c->o->import.parallel, sizeof(*workers)));
	char text[TEXT_MAX];
	int error;

	job->spool = spool_new(c->origin.type->key_max);
	for (struct worker *w = workers; w < workers + c->o->import.parallel; w++) {
		w->job = job;
		w->width = FIRST_STEP_KEYS;
		if ((error = pthread_create(&w->thread, NULL, run_worker, w)) != 0)
			die(STATUS_USAGE, "cannot start a thread: %s; lower --parallel",
			    strerror(error));
	}
	list_keys(job);
	for (unsigned i = 0; i < c->o->import.parallel; i++)
		(void)pthread_join(workers[i].thread, NULL);
	if ((error = spool_error(job->spool)) != 0) {
		(void)snprintf(text, sizeof(text),
		    "%s: cannot keep the list of keys in %s: %s; set TMPDIR to another directory",
		    server_of(job)->name, spool_directory(), strerror(error));
		work->fail(work->context, STATUS_REFUSED, text);
	}
	if (job->share != NULL && spool_is_aborted(job->spool))
		slots_abandon(job->part->slots, job->share);
	free(workers);
	spool_free(&job->spool);
}

/* ---------------------------------------------------------------- rounds */

static void
add_job(void *round, struct slot_share *share)
{
	struct round *r = round;

	r->jobs = allocated(reallocarray(r->jobs, r->count + 1, sizeof(*r->jobs)));
	r->jobs[r->count++] = (struct job){.round = r, .part = r->planning, .share = share};
}

static void
take_jobs(void *round, unsigned thread UNUSED)
{
	struct round *r = round;
	unsigned i;

	while (!interrupt_pending() && (i = atomic_fetch_add(&r->next, 1)) < r->count)
		run_job(&r->jobs[i]);
}

static void
run_round(struct crawl *c, const struct crawl_work *work, unsigned number)
{
	const unsigned at_once = (THREADS_MAX + c->o->import.parallel - 1) / c->o->import.parallel;
	struct round r = {.crawl = c, .work = work, .number = number};

	for (r.planning = c->parts; r.planning < c->parts + c->count; r.planning++) {
		struct slots *slots = r.planning->slots;

		if (slots != NULL && number > 0 && slots_open(slots) > 0)
			slots_refresh(slots, c->origin.settings, number);
		if (slots != NULL)
			slots_plan(slots, add_job, &r);
		else if (number == 0)
			add_job(&r, NULL);
	}
	in_parallel(r.count < at_once ? r.count : at_once, take_jobs, &r);
	for (unsigned i = 0; i < r.count; i++)
		free(r.jobs[i].share);
	free(r.jobs);
}

/* Sets *PATIENCE_MS for the clusters that have open slots. */
static unsigned
count_open_slots(const struct crawl *c, uint64_t *patience_ms)
{
	unsigned count = 0;

	for (const struct crawl_part *p = c->parts; p < c->parts + c->count; p++) {
		if (p->slots != NULL && slots_open(p->slots) > 0) {
			const uint64_t own = origin_patience(&c->origin, slots_cluster(p->slots));

			count += slots_open(p->slots);
			*patience_ms = own > *patience_ms ? own : *patience_ms;
		}
	}
	return count;
}

void
crawl_run(struct crawl *c, const struct crawl_work *work)
{
	uint64_t patience_ms = 0, deadline_ms = 0;
	unsigned open = count_open_slots(c, &patience_ms), before;
	char text[TEXT_MAX];

	for (unsigned round = 0;; round++) {
		run_round(c, work, round);
		before = open;
		if ((open = count_open_slots(c, &patience_ms)) == 0 || interrupt_pending())
			return;
		if (round == 0)
			progress_note(
			    "the source has failed over or moved slots; listing %u of them "
			    "again, so some keys may come twice",
			    open);
		if (open < before)
			deadline_ms = 0;
		else if (deadline_ms == 0)
			deadline_ms = monotonic_ms() + patience_ms;
		else if (monotonic_ms() >= deadline_ms)
			break;
		rest(ROUND_PAUSE_MS);
	}
	(void)snprintf(text, sizeof(text),
	    "%u slots of the source have no primary that answers, so their keys were not all read; "
	    "check the Redis Cluster, and repeat the command",
	    open);
	work->fail(work->context, STATUS_NO_SERVER, text);
}
