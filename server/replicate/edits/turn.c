/* server/replicate/edits/turn.c: see turn.h. */
#include "server/replicate/edits/turn.h"

#include <sys/param.h>

#include "server/replicate/edits/log.h"
#include "server/replicate/placement.h"

/* Bytes of the log that are sorted in one hold of its lock. */
#define LOCKED_BYTES ((uint64_t)32 << 10)

/* Writers do not slow down for a peer that has owed an acknowledgement for so long. */
#define SILENT_US 200000u

/* A peer that has left the cluster needs nothing. */
static void
forget_jobs(struct replica_session *session, struct edit_log *log)
{
	struct jobs *jobs = &session->peer->followers[session->worker->id].jobs;
	uint32_t unsent = 0;

	for (unsigned i = 0; i < JOB_CLASSES; i++)
		unsent += load_relaxed(&jobs->unsent[i]);
	if (unsent == 0)
		return;
	lock_take(&log->lock);
	jobs_clear_waiting(jobs);
	lock_release(&log->lock);
}

/* Sorts the entry at *POSITION, and advances. A sender begins only at the start of a group, which is
 * where the sorted part ends so far. False if sorting ends here. */
static bool
sort_entry(struct replicate_worker *w, const struct backlog *entries, uint64_t *position)
{
	const struct backlog_entry *e = backlog_next(entries, position);
	struct sorting *sorted = &w->sorted_log;
	uint16_t holders[HOLDERS_MAX];
	unsigned n;

	if (e->seqno != w->placement.epoch)
		return false;
	n = placement_holders(w, e->point, holders);
	if (n > 1 && holders[0] == w->placement.self &&
	    !sorting_add(sorted, sorted->end, *position, holders + 1, n - 1))
		return false;
	if (e->writer == 0)
		sorted->end = *position;
	return true;
}

/* Sorts the entries since the last batch, which ended with a whole group. */
static void
begin_batch(struct replicate_worker *w, struct edit_log *log)
{
	uint64_t position = w->gather.log_position, end;
	bool sorts = !placement_all_hold(w) && w->placement.copies > 0;

	sorting_begin(&w->sorted_log, position, w->placement.count);
	lock_take(&log->lock);
	end = w->gather.log_position = log->entries.head;
	for (uint64_t limit = position + LOCKED_BYTES; sorts && position < end;) {
		if (position >= limit) {
			lock_release(&log->lock);
			limit = position + LOCKED_BYTES;
			lock_take(&log->lock);
		}
		sorts = position >= log->entries.tail && sort_entry(w, &log->entries, &position);
	}
	lock_release(&log->lock);
}

static uint64_t
acked_by(const struct replica_session *session)
{
	return load_relaxed(&session->peer->followers[session->worker->id].acked);
}

static uint32_t
send_to_all(struct replicate_worker *w, struct edit_log *log)
{
	const uint64_t now = w->replicate->transport->clock();
	uint64_t needed = load_relaxed(&log->entries.head), applied = needed, prompted = needed;
	struct replica_session *session;
	uint64_t spent = needed;
	uint32_t rest = UINT32_MAX;
	unsigned members = 1;
	bool has_jobs = false;

	store_relaxed(&log->epoch, w->placement.epoch);
	LIST_FOREACH(session, &w->sessions, entry) {
		const struct edit_sender *s = &session->sender;
		uint64_t acked;
		uint32_t left;

		if (!session->outgoing)
			continue;
		if (session->node == NODE_NONE)
			forget_jobs(session, log);
		else
			members++;
		if (!session_is_up(session) || session->node == NODE_NONE) {
			if (session_is_up(session) || session->node != NODE_NONE)
				spent = MIN(spent, acked_by(session));
			continue;
		}
		left = edit_sender_send(session, now);
		rest = MIN(rest, left);
		has_jobs |= edit_sender_has_jobs(session);
		needed = MIN(needed, s->taken);
		acked = acked_by(session);
		spent = MIN(spent, acked);
		prompted = MIN(prompted, session->may_owe_ack ? acked : s->taken);
		if (now < s->acked_at + SILENT_US)
			applied = MIN(applied, acked);
	}
	/* Another worker may have met a member to which this one has never had a link. */
	store_relaxed(&log->spent, members >= w->placement.count ? spent : MIN(spent, log->spent));
	store_relaxed(&log->needed, needed);
	store_relaxed(&log->prompted, prompted);
	store_relaxed(&log->applied, applied);
	log->has_work = has_jobs || rest != UINT32_MAX;
	return rest;
}

/* A busy log stays signalled, so its writers wake nobody, and its worker wakes once for each batch.
 * Between two batches, jobs continue only if that sends no entries early. */
static uint32_t
send_log(struct replicate_worker *w, struct edit_log *log, bool visits)
{
	const struct gather *g = &w->gather;
	const bool has_entries = load_relaxed(&log->entries.head) > g->log_position;

	if (g->is_due)
		log->is_busy = has_entries && g->is_busy && w->replicate->options.workers > 1;
	else if (has_entries && g->is_waiting
		? w->edits_rest != 0
		: !visits && !log->has_work && (log->is_busy || !load_relaxed(&log->signalled)))
		return UINT32_MAX;
	if (!log->is_busy)
		(void)edit_log_lowers(&log->signalled);
	if (load_relaxed(&log->entries.head) > g->log_position)
		begin_batch(w, log);
	return send_to_all(w, log);
}

/* Returns whether W waits for a peer to acknowledge an entry or a job. */
static bool
settle(struct replicate_worker *w)
{
	struct replica_session *session;
	bool awaits = false;

	LIST_FOREACH(session, &w->sessions, entry) {
		if (session->outgoing)
			edit_logs_settle(session);
		if (!session_is_up(session))
			continue;
		awaits |= session->outgoing &&
		    (session->settled < w->marked || load_relaxed(&session->peer->owed_jobs) > 0);
		if (session->anti_entropy != NULL && load_relaxed(&session->peer->round_jobs) > 0)
			awaits = w->is_awaited = true;
	}
	return awaits;
}

/* Either W sees a new acknowledgement after it has set its flag, or the sender sees the flag. If
 * nobody waits for its writes, W sets no flag, and sees the acknowledgement in its next turn or tick. */
static void
follow_acks(struct replicate_worker *w, uint64_t acks)
{
	struct replicate *r = w->replicate;
	const bool awaits = settle(w);

	w->is_awaited = awaits && (w->is_awaited || w->hurries);
	if (w->is_awaited) {
		__atomic_store_n(&r->awaiting[w->id], true, __ATOMIC_SEQ_CST);
		if (__atomic_load_n(&r->log_acks, __ATOMIC_SEQ_CST) != acks)
			w->edits_rest = 0;
	}
	w->acked |= w->awaits_logs && !awaits;
	w->awaits_logs = awaits;
}

bool
edits_turn_end(struct replicate_worker *w, bool visits)
{
	struct replicate *r = w->replicate;
	struct edit_log *log = &r->logs[w->id];
	uint64_t acks;

	edit_logs_signal(w);
	w->edits_rest = send_log(w, log, visits);
	if (log->has_acks)
		edit_logs_tell_writers(w);
	log->has_acks = false;
	acks = load_acquire(&r->log_acks);
	/* The next batch visits the sessions anyway. */
	visits |= w->is_awaited || (acks != w->log_acks && !w->gather.is_waiting);
	if (visits)
		follow_acks(w, acks);
	w->acked |= acks != w->log_acks;
	w->log_acks = acks;
	if (load_relaxed(&log->refused) != 0)
		refusals_add(&w->refusals, REFUSALS_ANY_WRITER,
		    ~__atomic_exchange_n(&log->refused, 0, __ATOMIC_RELAXED), w->backlog.head);
	return visits;
}
