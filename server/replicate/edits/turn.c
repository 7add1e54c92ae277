/* server/replicate/edits/turn.c: see turn.h. */
#include "server/replicate/edits/turn.h"

#include <sys/param.h>

#include "server/replicate/edits/log.h"

/* A busy log is sent in batches, like the backlog. */
#define GATHER_US    1000u
#define BUSY_US      2000u /* between two batches of a busy log */
#define GATHER_BYTES ((uint64_t)16 << 10)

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

static uint32_t
send_to_all(struct replicate_worker *w, struct edit_log *log, uint64_t now)
{
	uint64_t taken = load_relaxed(&log->entries.head), applied = taken, needed = taken;
	struct replica_session *session;
	uint32_t rest = UINT32_MAX;

	store_relaxed(&log->epoch, w->placement.epoch);
	LIST_FOREACH(session, &w->sessions, entry) {
		const struct edit_sender *s = &session->sender;
		uint64_t acked;
		uint32_t left;

		if (session->outgoing && session->node == NODE_NONE)
			forget_jobs(session, log);
		if (!session->outgoing || !session_is_up(session) || session->node == NODE_NONE)
			continue;
		left = edit_sender_send(session, now);
		rest = left < rest ? left : rest;
		needed = s->taken < needed ? s->taken : needed;
		if (now >= s->acked_at + SILENT_US)
			continue;
		acked = load_relaxed(&session->peer->followers[w->id].acked);
		taken = s->taken < taken ? s->taken : taken;
		applied = acked < applied ? acked : applied;
	}
	store_relaxed(&log->needed, needed);
	store_relaxed(&log->taken, taken);
	store_relaxed(&log->applied, applied);
	return rest;
}

/* The exchanges pair with those in edit_logs_signal. */
static bool
lowers(bool *flag)
{
	return load_relaxed(flag) && __atomic_exchange_n(flag, false, __ATOMIC_ACQ_REL);
}

/* A busy log stays signalled, so its writers wake nobody, and its worker wakes once for each batch. */
static uint32_t
send_log(struct replicate_worker *w)
{
	struct edit_log *log = &w->replicate->logs[w->id];
	const uint64_t now = w->replicate->transport->clock();
	const uint64_t unsent = load_relaxed(&log->entries.head) - load_relaxed(&log->taken);
	const bool hurries = lowers(&log->hurries) || w->hurries,
		   gathers = now < log->sent_at + GATHER_US;
	uint32_t rest;

	if (!hurries && w->edits_rest != 0 && unsent > 0 && unsent < GATHER_BYTES && gathers)
		return (uint32_t)(log->sent_at + GATHER_US - now);
	if (unsent > 0) {
		log->is_busy = !hurries && now < log->sent_at + BUSY_US;
		log->sent_at = now;
	} else if (!gathers) {
		log->is_busy = false;
	}
	if (!log->is_busy)
		(void)lowers(&log->signalled);
	rest = send_to_all(w, log, now);
	return log->is_busy ? MIN(rest, (uint32_t)(log->sent_at + GATHER_US - now)) : rest;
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
uint32_t
edits_turn_end(struct replicate_worker *w)
{
	struct replicate *r = w->replicate;
	uint64_t acks;
	uint32_t rest;
	bool awaits;

	edit_logs_signal(w);
	rest = send_log(w);
	acks = load_acquire(&r->log_acks);
	awaits = settle(w);
	w->is_awaited = awaits && (w->is_awaited || w->hurries);
	if (w->is_awaited) {
		__atomic_store_n(&r->awaiting[w->id], true, __ATOMIC_SEQ_CST);
		if (__atomic_load_n(&r->log_acks, __ATOMIC_SEQ_CST) != acks)
			rest = 0;
	}
	w->acked |= acks != w->log_acks || (w->awaits_logs && !awaits);
	w->awaits_logs = awaits;
	w->log_acks = acks;
	if (load_relaxed(&r->logs[w->id].refused) != 0)
		refusals_add(&w->refusals, REFUSALS_ANY_WRITER,
		    ~__atomic_exchange_n(&r->logs[w->id].refused, 0, __ATOMIC_RELAXED),
		    w->backlog.head);
	return rest;
}
