/* server/replicate/edits/applier.c: see applier.h. */
#include "server/replicate/edits/applier.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/long_copy.h"
#include "server/core/durable.h"
#include "server/replicate/edits/move.h"
#include "server/replicate/edits/takeover.h"
#include "server/replicate/edits/wire.h"
#include "server/replicate/session.h"
#include "server/replicate/shortfall.h"
#include "slab/headroom/memory_ceiling.h"
#include "slab/structure.h"

/* A group is long from this effort on. */
#define LONG_EFFORT    200000u
#define SLICE_EFFORT   50000u
#define MESSAGE_EFFORT 100u

/* Beyond this, the link is read only as fast as its messages are applied. */
#define QUEUE_MAX ((size_t)64 << 20)

static void
keep_source(struct replica_session *session, const struct record *move)
{
	struct queued *next = STAILQ_FIRST(&session->receiver.applier.queue);

	if (next != NULL && move_would_lose_source(session, move, &next->message.record))
		next->message.is_fenced = true;
}

/* A record that was too old for this node's topology can be sent again under a newer one. */
static void
apply(struct replica_session *session, struct released *m)
{
	const struct frame origin = {.type = FRAME_REPLICATE,
	    .flags = m->flags & MESSAGE_RESYNC ? DATA_ANTI_ENTROPY : 0,
	    .epoch = m->epoch};
	struct applier *a = &session->receiver.applier;
	struct change_group *outer;
	enum apply_result result;

	replica_session_check_epoch(session, &origin);
	partial_note_name(session->worker->replicate, m->record.key);
	a->applying = m->group;
	outer = change_group_enter(m->group != 0 ? &a->group : NULL);
	memory_ceiling_applies = true;
	result = m->is_fenced ? APPLY_REFUSED
			      : apply_logged(session, &origin, &m->record, m->key, m->draft);
	memory_ceiling_applies = false;
	change_group_leave(outer);
	structure_draft_free(&m->draft);
	if ((result == APPLY_REFUSED || result == APPLY_MISSING) && m->record.kind == RECORD_MOVE)
		keep_source(session, &m->record);
	if (result == APPLY_REFUSED && !m->is_fenced && m->group != 0)
		shortfall_note_torn(session, m->record.key);
	if (result == APPLY_REFUSED && !m->is_fenced && shortfall_delays_writes(session))
		result = APPLY_DONE;
	/* The outdated item must not be read. The primary's next status says for how long. */
	if (result == APPLY_MISSING && DURABLE(MISSED_UNREAD, session->worker))
		store_relaxed(&session->peer->freshness.held, UINT64_MAX);
	if (result == APPLY_OUTDATED && m->epoch >= m->frame_epoch)
		result = APPLY_REFUSED;
	if (result != APPLY_DONE)
		edit_receiver_add_report(&session->receiver, result, m->number, &m->record);
	a->effort += MESSAGE_EFFORT;
}

static void
end_group_if_applied(struct applier *a)
{
	const struct queued *next = STAILQ_FIRST(&a->queue);

	if (a->applying != (next != NULL ? next->message.group : a->arriving))
		change_group_end(&a->group);
}

struct queued *
queued_new(const struct released *m)
{
	const struct slice key = m->record.key, value = m->record.value;
	struct queued *q = malloc(queued_size(&m->record));

	if (q == NULL)
		return NULL;
	q->message = *m;
	q->message.key = NULL;
	q->message.record.key.ptr = memcpy(q->bytes, key.ptr, key.len);
	q->message.record.value.ptr = q->bytes + key.len;
	(void)long_copy(q->bytes + key.len, value);
	return q;
}

static void
queued_free(struct queued *q)
{
	structure_draft_free(&q->message.draft);
	free(q);
}

static void
enqueue(struct replica_session *session, struct queued *q)
{
	struct applier *a = &session->receiver.applier;

	if (a->intake == INTAKE_HALTED) {
		queued_free(q);
		return;
	}
	q->position = a->position;
	q->is_unchecked = a->intake == INTAKE_FIRST;
	if (q->is_unchecked)
		a->intake = INTAKE_REST;
	if (!applier_is_busy(a)) {
		STAILQ_INIT(&a->queue);
		(void)takeover_enter(session->peer);
		a->fence = session->receiver.fence;
	}
	STAILQ_INSERT_TAIL(&a->queue, q, entry);
	a->bytes += queued_size(&q->message.record);
}

/* Gives up the queue, whose first group has not begun, because the move M lacks its source. */
static void
halt(struct replica_session *session, const struct released *m)
{
	struct applier *a = &session->receiver.applier;

	edit_receiver_add_report(&session->receiver, APPLY_NO_SOURCE, m->number, &m->record);
	bump_relaxed(&session->counts.edits_missed, 1);
	session->ack.due = true;
	a->intake = INTAKE_HALTED;
	a->position = STAILQ_FIRST(&a->queue)->position;
	for (struct queued *q = STAILQ_FIRST(&a->queue), *next; q != NULL; q = next) {
		next = STAILQ_NEXT(q, entry);
		queued_free(q);
	}
	STAILQ_INIT(&a->queue);
	a->bytes = 0;
	takeover_leave(session->peer);
}

static void
apply_first(struct replica_session *session)
{
	struct applier *a = &session->receiver.applier;
	struct queued *q = STAILQ_FIRST(&a->queue);
	const struct released *move = q->is_unchecked ? move_find_sourceless(session, q) : NULL;

	if (move != NULL) {
		halt(session, move);
		return;
	}
	STAILQ_REMOVE_HEAD(&a->queue, entry);
	a->bytes -= queued_size(&q->message.record);
	progress_add(queued_size(&q->message.record));
	apply(session, &q->message);
	free(q);
	end_group_if_applied(a);
	if (!applier_is_busy(a))
		takeover_leave(session->peer);
}

/* Completes M, and returns whether it belongs in the queue. */
static bool
admit(struct replica_session *session, struct released *m)
{
	const struct applier *a = &session->receiver.applier;

	m->is_fenced = (m->flags & MESSAGE_VOID) ||
	    (m->epoch < session->receiver.fence && !(m->flags & MESSAGE_RESYNC));
	m->group = a->arriving;
	while (a->bytes > QUEUE_MAX && a->intake != INTAKE_REST)
		apply_first(session);
	return applier_is_busy(a) || a->effort >= LONG_EFFORT || a->intake != INTAKE_PLAIN;
}

void
applier_put(struct replica_session *session, struct released *m)
{
	struct queued *q = admit(session, m) ? queued_new(m) : NULL;

	if (q != NULL) {
		enqueue(session, q);
		return;
	}
	while (applier_is_busy(&session->receiver.applier))
		apply_first(session);
	if (likely(session->receiver.applier.intake != INTAKE_HALTED))
		apply(session, m);
	else
		structure_draft_free(&m->draft);
}

void
applier_take(struct replica_session *session, struct queued *q)
{
	if (admit(session, &q->message)) {
		enqueue(session, q);
		return;
	}
	apply(session, &q->message);
	free(q);
}

void
applier_end(struct replica_session *session)
{
	struct applier *a = &session->receiver.applier;

	a->arriving = 0;
	end_group_if_applied(a);
	if (likely(a->intake == INTAKE_PLAIN) || a->intake == INTAKE_HALTED)
		return;
	a->intake = INTAKE_PLAIN;
	while (applier_is_busy(a) && STAILQ_FIRST(&a->queue)->position == a->position &&
	    a->effort < LONG_EFFORT)
		apply_first(session);
}

uint64_t
applier_position(const struct replica_session *session)
{
	const struct queued *first = STAILQ_FIRST(&session->receiver.applier.queue);

	if (unlikely(session->receiver.applier.intake == INTAKE_HALTED))
		return session->receiver.applier.position;
	return first != NULL ? first->position : session->receiver.applied;
}

static void
apply_slice(struct replica_session *session, uint64_t effort)
{
	struct applier *a = &session->receiver.applier;

	for (a->effort = 0; applier_is_busy(a) && a->effort < effort;)
		apply_first(session);
	session->ack.due |= session->ack.messages != applier_position(session);
	session->ack.messages = applier_position(session);
}

/* A busy worker gives the queue as much time as its clients, so that the replica catches up. */
bool
applier_turn(struct replica_session *session)
{
	const struct replicate_worker *w = session->worker;
	const uint64_t took =
	    w->turn_began == 0 ? 0 : w->replicate->transport->clock() - w->turn_began;

	if (load_relaxed(&session->peer->fence) != session->receiver.applier.fence)
		applier_finish(session);
	else
		apply_slice(session, SLICE_EFFORT + (took < 1000 ? took : 1000) * 500);
	edit_receiver_note_progress(session);
	return applier_is_busy(&session->receiver.applier);
}

void
applier_finish(struct replica_session *session)
{
	if (applier_is_busy(&session->receiver.applier))
		apply_slice(session, UINT64_MAX);
}

void
applier_fini(struct replica_session *session)
{
	void *link = session->link;

	session->link = NULL;
	applier_finish(session);
	session->link = link;
}
