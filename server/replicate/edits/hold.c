/* server/replicate/edits/hold.c: see hold.h. */
#include "server/replicate/edits/hold.h"

#include "base/progress.h"
#include "server/core/durable.h"
#include "server/replicate/describe.h"
#include "server/replicate/edits/capture.h"
#include "server/replicate/edits/log.h"
#include "server/replicate/edits/move.h"
#include "server/replicate/edits/wire.h"
#include "server/replicate/lacks.h"
#include "server/replicate/placement.h"
#include "server/replicate/trace.h"

/* A copy may take any time. But if values are replaced faster than they are copied, a hold never
 * ends, and the peer's state gets older without limit. So a notice this late ends the hold. */
#define LAST_NOTICE_US 10000000u

/* Even with a larger backlog, the holds of a link take no more than this. */
#define PARKED_MAX ((size_t)1 << 30)

#define READ_WORK 128u /* as progress: reading an entry of a group, and placing its key */

static struct jobs *
jobs_of(const struct replica_session *session)
{
	return &session->peer->followers[session->worker->id].jobs;
}

static struct store_key
key_of(const struct replica_session *session, const struct record *record)
{
	return store_key(session->worker->replicate->store, record->key.ptr, record->key.len);
}

/* Whether the peer can be promoted, and must then have all confirmed writes. */
static bool
is_relied_on(const struct replica_session *session)
{
	const struct replicate_worker *w = session->worker;

	if (!DURABLE(HOLD_TO_END, w) || !placement_is_eligible(w, session->node))
		return false;
	return w->placement.is_regular[session->node] || !waiver_is_in_effect(w, session->node);
}

/* Whether POINT has moved away in a durable cluster, where the next primary's state is final. */
static bool
has_moved(const struct replica_session *session, uint32_t point)
{
	return DURABLE(VOID_MOVED, session->worker) &&
	    !placement_streams_to(session->worker, point, session->node);
}

/* A deletion can have the sequence number of the item that it deletes. */
static struct job_terms
terms_of(const struct replica_session *session, uint32_t point, const struct record *record,
    uint64_t epoch)
{
	return (struct job_terms){.since = record->seqno,
	    .epoch = session->worker->placement.epoch,
	    .held = {record->seqno + (record->kind == RECORD_DELETE), epoch},
	    .point = point,
	    .is_urgent = true};
}

static void
begin(struct replica_session *session, uint32_t point, const struct record *notice, uint64_t epoch)
{
	const struct store_key key = key_of(session, notice);
	struct hold *hold;

	trace_peer(session->peer, "copying a key",
	    notice->kind == RECORD_MOVE ? "it may lack the source of a rename"
					: "the write cannot be sent as an edit");
	job_add(jobs_of(session), &key, terms_of(session, point, notice, epoch));
	session->sender.announced += notice->size;
	if ((hold = jobs_find_hold(jobs_of(session), point)) == NULL)
		return;
	hold->bytes += jobs_take_copied(jobs_of(session), &key);
	hold->is_endless = !is_relied_on(session) &&
	    session->peer->transport->clock() > hold->began + LAST_NOTICE_US;
}

void
holds_begin(struct replica_session *session, uint64_t position)
{
	const struct replicate_worker *w = session->worker;
	const struct backlog_entry *e;

	do {
		enum record_kind kind;
		struct record record;
		uint32_t point;

		e = backlog_next(&w->replicate->logs[w->id].entries, &position);
		kind = record_kind_at(e->key);
		if (likely(kind != RECORD_NOTICE && kind != RECORD_MOVE && !session->is_before_0_4))
			continue;
		progress_add(READ_WORK);
		if (!edit_sender_read(session, e, &record, &point))
			continue;
		if (record.kind == RECORD_NOTICE ||
		    (record.kind == RECORD_MOVE && move_needs_copy(session, &record)))
			begin(session, point, &record, e->seqno);
	} while (e->writer != 0);
}

bool
hold_take(
    struct replica_session *session, struct hold *hold, const struct record *record, uint64_t epoch)
{
	const struct store_key key = key_of(session, record);
	const bool parks =
	    jobs_note_held(jobs_of(session), &key, terms_of(session, hold->point, record, epoch));

	hold->bytes += parks ? queued_size(record) : 0;
	/* A parked message gets the epoch of its release, with which it would pass the fence. */
	hold->is_void |= parks && DURABLE(VOID_DRAINED, session->worker) &&
	    epoch < session->worker->drained_epoch;
	return parks;
}

void
holds_take_placement(struct replica_session *session)
{
	const struct replicate_worker *w = session->worker;
	const struct replicate_placement *p = &w->placement;
	struct hold *hold;

	if (!DURABLE(VOID_MOVED, w))
		return;
	LIST_FOREACH(hold, &jobs_of(session)->holds, all)
		hold->is_void |= has_moved(session, hold->point) ||
		    (p->stale != NULL &&
			p->is_stale(
			    p->stale, hold->point, w->previous_epoch << TOPOLOGY_EPOCH_SHIFT));
}

/* The notice has the epoch of the write, so that a peer that has taken over ignores it too. */
void
hold_omit(struct replica_session *session, struct job *job)
{
	const struct replicate_worker *w = session->worker;
	struct description d = {.record = {.kind = RECORD_NOTICE,
				    .key = slice_of(job->key.data, job->key.len),
				    .seqno = job->terms.held.seqno,
				    .stamp = job->terms.held.seqno}};

	edit_sender_put(
	    session, message_for(MESSAGE_PARK, job->terms.point), job->terms.held.epoch, &d);
	/* The successor's state is final (takeover.h), so no copy would fill the gap. */
	if (has_moved(session, job->terms.point) ||
	    (!placement_is_eligible(w, w->placement.self) &&
		capture_is_ordered(w, &job->key, NULL)))
		jobs_find_hold(jobs_of(session), job->terms.point)->is_void = true;
	job_leave_hold(jobs_of(session), job);
}

/* The copies of HOLD in QUEUE continue without it. */
static void
omit_all(struct replica_session *session, struct hold *hold, struct job_queue *queue)
{
	for (struct job *job = TAILQ_FIRST(queue); job != NULL && hold->unsent > 0;
	     job = TAILQ_NEXT(job, queue)) {
		if (!job_holds(job) || job->terms.point != hold->point)
			continue;
		hold_omit(session, job);
	}
}

static void
release(struct replica_session *session, struct hold *hold)
{
	struct jobs *jobs = jobs_of(session);

	omit_all(session, hold, &jobs->active);
	for (unsigned i = 0; i < JOB_CLASSES; i++)
		omit_all(session, hold, &jobs->waiting[i]);
	if (has_moved(session, hold->point)) {
		hold->is_void = true;
	} else if (hold->is_void && DURABLE(GAP_ON_RETURN, session->worker)) {
		/* The point has come back. The peer will refuse the writes and copies since then too. */
		lacks_gap(session->peer, "gap: its parked writes are discarded");
		session->greeting_due = true;
	}
	edit_sender_put(session,
	    message_for(MESSAGE_RELEASE | (hold->is_void ? MESSAGE_VOID : 0), hold->point), 0,
	    NULL);
	jobs_end_hold(jobs, hold, session->sender.messages);
}

void
holds_release(struct replica_session *session)
{
	const struct replicate_worker *w = session->worker;
	struct lock *lock = &w->replicate->logs[w->id].lock;
	struct hold *hold = LIST_FIRST(&jobs_of(session)->holds), *next, *largest = NULL;
	size_t bytes = 0;

	if (hold == NULL)
		return;
	lock_take(lock);
	for (; hold != NULL; hold = next) {
		next = LIST_NEXT(hold, all);
		if (hold->unsent == 0 || hold->is_endless) {
			release(session, hold);
			continue;
		}
		bytes += hold->bytes;
		if (largest == NULL || hold->bytes > largest->bytes)
			largest = hold;
	}
	if (largest != NULL &&
	    ((bytes > w->replicate->options.backlog && !is_relied_on(session)) ||
		bytes > PARKED_MAX))
		release(session, largest);
	lock_release(lock);
}
