/* server/replicate/edits/job.c: see job.h. */
#include "server/replicate/edits/job.h"

#include <stdlib.h>
#include <string.h>

#include "base/progress.h"
#include "server/replicate/edits/log.h"
#include "server/replicate/edits/mend.h"
#include "server/replicate/lacks.h"
#include "server/replicate/placement.h"

#define FIRST_BUCKETS 4096u

static enum job_class
class_of(const struct job *job)
{
	if (!job->terms.is_urgent)
		return JOB_PACED;
	return job->terms.is_bulk ? JOB_BULK : JOB_URGENT;
}

static struct hold *
hold_of(const struct jobs *jobs, const struct job *job)
{
	struct hold *hold = jobs_find_hold(jobs, job->terms.point);

	ASSERT(hold != NULL && (job_holds(job) || job->state == JOB_PARKED));
	return hold;
}

static struct job_queue *
queue_of(struct jobs *jobs, const struct job *job)
{
	if (job->state == JOB_WAITING)
		return &jobs->waiting[class_of(job)];
	if (job->state == JOB_PARKED)
		return &hold_of(jobs, job)->parked;
	return job->state == JOB_ACTIVE ? &jobs->active : &jobs->sent;
}

/* Adds JOB to the counters with N = 1, and takes it off with UINT32_MAX. */
static void
count(struct jobs *jobs, const struct job *job, uint32_t n)
{
	if (job->terms.since != JOB_OWES_NOTHING)
		(void)__atomic_add_fetch(&jobs->peer->owed_jobs, n, __ATOMIC_RELEASE);
	if (job->terms.for_round)
		(void)__atomic_add_fetch(&jobs->peer->round_jobs, n, __ATOMIC_RELEASE);
	if (job_holds(job))
		(void)__atomic_add_fetch(
		    &jobs->peer->held_jobs[hold_bucket(job->terms.point)], n, __ATOMIC_RELEASE);
	if (job->terms.mends)
		(void)__atomic_add_fetch(&jobs->peer->mend_jobs, n, __ATOMIC_RELEASE);
	if (job->state >= JOB_PARKED)
		return;
	if (job->terms.mends)
		(void)add_relaxed(&jobs->unsent_mends, n);
	(void)add_relaxed(&jobs->unsent[class_of(job)], n);
	if (job_holds(job))
		hold_of(jobs, job)->unsent += n;
}

/* The new state is counted first, so that other threads never see a counter at 0 in between. */
static void
change(struct jobs *jobs, struct job *job, enum job_state state, struct job_terms terms)
{
	const struct job old = *job;
	struct job_queue *from = queue_of(jobs, job);

	progress_add(sizeof(*job));
	job->state = state;
	job->terms = terms;
	count(jobs, job, 1);
	count(jobs, &old, UINT32_MAX);
	if (queue_of(jobs, job) != from) {
		TAILQ_REMOVE(from, job, queue);
		TAILQ_INSERT_TAIL(queue_of(jobs, job), job, queue);
	}
}

static struct job_terms
merged(struct job_terms a, struct job_terms b)
{
	return (struct job_terms){.since = a.since < b.since ? a.since : b.since,
	    .epoch = a.epoch > b.epoch ? a.epoch : b.epoch,
	    .held = a.held.seqno > b.held.seqno ? a.held : b.held,
	    .point = b.held.seqno != 0 ? b.point : a.point,
	    .is_bulk = a.is_bulk || b.is_bulk,
	    .is_urgent = a.is_urgent || b.is_urgent,
	    .for_round = a.for_round || b.for_round,
	    .mends = a.mends || b.mends,
	    .probes = a.probes && b.probes};
}

/* Returns the job of KEY that follows AFTER, or the first if that is NULL. */
static struct job *
next_of(const struct jobs *jobs, const struct store_key *key, const struct job *after)
{
	struct job *job;

	if (jobs->buckets == NULL)
		return NULL;
	job = after != NULL ? LIST_NEXT(after, bucket)
			    : LIST_FIRST(&jobs->buckets[key->hash % jobs->bucket_count]);
	while (job != NULL && job->key.hash != key->hash)
		job = LIST_NEXT(job, bucket);
	return job;
}

void
jobs_init(struct jobs *jobs, struct replicate_peer *peer)
{
	*jobs = (struct jobs){.peer = peer};
	for (unsigned i = 0; i < JOB_CLASSES; i++)
		TAILQ_INIT(&jobs->waiting[i]);
	TAILQ_INIT(&jobs->active);
	TAILQ_INIT(&jobs->sent);
}

static void
clear_queue(struct jobs *jobs, struct job_queue *queue)
{
	for (struct job *job = TAILQ_FIRST(queue), *next; job != NULL; job = next) {
		next = TAILQ_NEXT(job, queue);
		job_free(jobs, job);
	}
}

void
jobs_clear_waiting(struct jobs *jobs)
{
	for (unsigned i = 0; i < JOB_CLASSES; i++)
		clear_queue(jobs, &jobs->waiting[i]);
}

void
jobs_clear(struct jobs *jobs)
{
	jobs_clear_waiting(jobs);
	clear_queue(jobs, &jobs->active);
	for (struct hold *hold = LIST_FIRST(&jobs->holds), *next; hold != NULL; hold = next) {
		next = LIST_NEXT(hold, all);
		jobs_end_hold(jobs, hold, 0);
	}
	clear_queue(jobs, &jobs->sent);
	free(jobs->buckets);
	jobs->buckets = NULL;
	jobs->bucket_count = 0;
}

/* A large transaction has a job for each key. Without memory, the chains only get longer. */
static void
add_buckets(struct jobs *jobs)
{
	const size_t n = jobs->bucket_count == 0 ? FIRST_BUCKETS : 4 * jobs->bucket_count;
	struct job_bucket *buckets = calloc(n, sizeof(*buckets));

	if (buckets == NULL)
		return;
	for (size_t i = 0; i < jobs->bucket_count; i++)
		for (struct job *job = LIST_FIRST(&jobs->buckets[i]), *next; job != NULL;
		     job = next) {
			next = LIST_NEXT(job, bucket);
			LIST_INSERT_HEAD(&buckets[job->key.hash % n], job, bucket);
			progress_add(sizeof(*job));
		}
	free(jobs->buckets);
	jobs->buckets = buckets;
	jobs->bucket_count = n;
}

/* The messages that follow would make the peer apply a group without one of its copies. A new link
 * begins with the news of the gap instead. */
static void
fail(struct jobs *jobs, const char *why)
{
	lacks_gap(jobs->peer, why);
	store_relaxed(&jobs->has_failed, true);
}

static void
insert(struct jobs *jobs, const struct store_key *key, enum job_state state, struct job_terms terms)
{
	struct job *job;

	progress_add(sizeof(*job));
	if (jobs->count >= 4 * jobs->bucket_count)
		add_buckets(jobs);
	if (jobs->buckets == NULL || (job = malloc(sizeof(*job) + key->len)) == NULL) {
		fail(jobs, "gap: no memory for a copy");
		return;
	}
	*job = (struct job){
	    .terms = terms, .state = state, .key = {.len = key->len, .hash = key->hash}};
	job->key.data = memcpy(job->name, key->data, key->len);
	LIST_INSERT_HEAD(&jobs->buckets[key->hash % jobs->bucket_count], job, bucket);
	jobs->count++;
	TAILQ_INSERT_TAIL(queue_of(jobs, job), job, queue);
	count(jobs, job, 1);
}

void
job_add(struct jobs *jobs, const struct store_key *key, struct job_terms terms)
{
	partial_note(&jobs->peer->replicate->partial, key);
	if (terms.held.seqno != 0 && jobs_begin_hold(jobs, terms.point) == NULL)
		terms.held.seqno = 0;
	for (struct job *job = NULL; (job = next_of(jobs, key, job)) != NULL;)
		if (job->state == JOB_WAITING) {
			change(jobs, job, JOB_WAITING, merged(job->terms, terms));
			return;
		}
	insert(jobs, key, JOB_WAITING, terms);
}

void
job_request(struct replica_session *session, const struct store_key *key, struct job_terms terms)
{
	struct replicate_worker *w = session->worker;
	const unsigned i = edit_log_of(w->replicate, placement_point_cached(w, key));

	edit_logs_use(w->replicate);
	terms.epoch = w->placement.epoch;
	terms.mends = mend_is_due(session) && mend_covers(session, key);
	terms.probes &= !terms.mends;
	lock_take(&w->replicate->logs[i].lock);
	job_add(&session->peer->followers[i].jobs, key, terms);
	lock_release(&w->replicate->logs[i].lock);
	w->logged[i].is_news = true;
}

void
jobs_visit(const struct jobs *jobs, void (*visit)(void *context, const struct store_key *key),
    void *context)
{
	const struct job *job;

	for (size_t i = 0; jobs->count > 0 && i < jobs->bucket_count; i++)
		LIST_FOREACH(job, &jobs->buckets[i], bucket)
			visit(context, &job->key);
}

void
job_move(struct jobs *jobs, struct job *job, enum job_state state)
{
	change(jobs, job, state, job->terms);
}

void
job_make_bulk(struct jobs *jobs, struct job *job)
{
	struct job_terms terms = job->terms;

	terms.is_bulk = true;
	change(jobs, job, job->state, terms);
}

void
job_free(struct jobs *jobs, struct job *job)
{
	count(jobs, job, UINT32_MAX);
	TAILQ_REMOVE(queue_of(jobs, job), job, queue);
	LIST_REMOVE(job, bucket);
	jobs->count--;
	progress_add(sizeof(*job));
	free(job);
}

void
job_repeat(struct jobs *jobs, struct job *job)
{
	ASSERT(job->state != JOB_WAITING);
	job_add(jobs, &job->key, job->terms);
	job_free(jobs, job);
}

void
jobs_note_missing(
    struct jobs *jobs, const struct store_key *key, uint64_t ticket, struct job_terms terms)
{
	struct job *job = NULL, *follows = NULL;

	while ((job = next_of(jobs, key, job)) != NULL) {
		if (job->state == JOB_SENT && job->ticket == ticket) {
			terms.for_round |= job->terms.for_round;
			terms.is_urgent = job->terms.is_urgent;
		} else if (job->state == JOB_ACTIVE ||
		    (job->state >= JOB_PARKED && job->ticket > ticket && !job->terms.probes)) {
			follows = job;
		}
	}
	if (follows == NULL) {
		job_add(jobs, key, terms);
		return;
	}
	terms.is_urgent = follows->terms.is_urgent;
	change(jobs, follows, follows->state, merged(follows->terms, terms));
}

bool
jobs_owe(const struct jobs *jobs, const struct store_key *key, uint64_t seqno)
{
	for (const struct job *job = NULL; (job = next_of(jobs, key, job)) != NULL;)
		if (job->terms.since <= seqno)
			return true;
	return false;
}

bool
jobs_will_copy(const struct jobs *jobs, const struct store_key *key)
{
	for (const struct job *job = NULL; (job = next_of(jobs, key, job)) != NULL;)
		if (job->state < JOB_PARKED && !job->terms.probes)
			return true;
	return false;
}

/* ---------------------------------------------------------------- holds */

struct hold *
jobs_find_hold(const struct jobs *jobs, uint32_t point)
{
	struct hold *hold = LIST_FIRST(&jobs->hold_buckets[hold_bucket(point)]);

	while (hold != NULL && hold->point != point)
		hold = LIST_NEXT(hold, bucket);
	return hold;
}

struct hold *
jobs_begin_hold(struct jobs *jobs, uint32_t point)
{
	struct hold *hold = jobs_find_hold(jobs, point);

	if (hold != NULL)
		return hold;
	if ((hold = malloc(sizeof(*hold))) == NULL) {
		fail(jobs, "gap: no memory to delay writes for a copy");
		return NULL;
	}
	*hold = (struct hold){.point = point, .began = jobs->peer->transport->clock()};
	TAILQ_INIT(&hold->parked);
	LIST_INSERT_HEAD(&jobs->holds, hold, all);
	LIST_INSERT_HEAD(&jobs->hold_buckets[hold_bucket(point)], hold, bucket);
	return hold;
}

void
jobs_end_hold(struct jobs *jobs, struct hold *hold, uint64_t release)
{
	struct job *job;

	ASSERT(hold->unsent == 0);
	TAILQ_FOREACH(job, &hold->parked, queue) {
		job->state = JOB_SENT;
		job->release = release;
	}
	TAILQ_CONCAT(&jobs->sent, &hold->parked, queue);
	LIST_REMOVE(hold, all);
	LIST_REMOVE(hold, bucket);
	free(hold);
}

void
job_leave_hold(struct jobs *jobs, struct job *job)
{
	struct job_terms terms = job->terms;

	insert(jobs, &job->key, JOB_PARKED, terms);
	terms.held.seqno = 0;
	change(jobs, job, job->state, terms);
}

bool
jobs_note_held(struct jobs *jobs, const struct store_key *key, struct job_terms terms)
{
	struct job *found = NULL;

	for (struct job *job = NULL; (job = next_of(jobs, key, job)) != NULL;)
		if (job_holds(job) && job->state < (found != NULL ? found->state : JOB_SENT))
			found = job;
	if (found == NULL)
		insert(jobs, key, JOB_PARKED, terms);
	else
		change(jobs, found, found->state, merged(found->terms, terms));
	return found == NULL || found->state == JOB_PARKED;
}

size_t
jobs_take_copied(struct jobs *jobs, const struct store_key *key)
{
	size_t bytes = 0;

	for (struct job *job = NULL; (job = next_of(jobs, key, job)) != NULL;)
		if (job->state == JOB_PARKED) {
			bytes += job->copied;
			job->copied = 0;
		}
	return bytes;
}

bool
jobs_hold(const struct jobs *jobs, const struct store_key *key)
{
	for (const struct job *job = NULL; (job = next_of(jobs, key, job)) != NULL;)
		if (job_holds(job))
			return true;
	return false;
}
