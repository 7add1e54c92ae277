/* server/replicate/edits/parked.c: see parked.h.
 *
 * The time since a record's SENT counts as a difference between the clocks (wall_clock.h), and would
 * delay its expiry. So SENT is relative to the store's clock while the record is parked.
 */
#include "server/replicate/edits/parked.h"

#include <stdlib.h>

#include "server/core/durable.h"
#include "server/replicate/edits/wire.h"
#include "server/replicate/session.h"
#include "server/replicate/shortfall.h"
#include "server/replicate/state.h"
#include "slab/structure.h"

struct parked_point {
	uint32_t point;
	STAILQ_HEAD(, queued) messages;
	LIST_ENTRY(parked_point) entry;
};

static struct parked_point *
find(const struct parked *parked, uint32_t point)
{
	struct parked_point *p = LIST_FIRST(&parked->points[hold_bucket(point)]);

	while (p != NULL && p->point != point)
		p = LIST_NEXT(p, entry);
	return p;
}

static uint32_t
clock_of(const struct replica_session *session)
{
	return (uint32_t)store_clock_ms(session->worker->replicate->store);
}

bool
parked_add(struct replica_session *session, struct released *m)
{
	struct parked *parked = &session->receiver.parked;
	const uint32_t point = message_point(m->flags);
	struct parked_point *p = find(parked, point);
	struct queued *q;

	if (p == NULL && (p = malloc(sizeof(*p))) != NULL) {
		p->point = point;
		STAILQ_INIT(&p->messages);
		LIST_INSERT_HEAD(&parked->points[hold_bucket(point)], p, entry);
	}
	if (p == NULL || (q = queued_new(m)) == NULL) {
		structure_draft_free(&m->draft);
		return false;
	}
	if (m->record.in_ms)
		q->message.record.sent -= clock_of(session);
	STAILQ_INSERT_TAIL(&p->messages, q, entry);
	parked->bytes += queued_size(&m->record);
	return true;
}

/* Returns a message of P that stands for a copy which has not come, or NULL. */
static const struct released *
find_omitted(const struct parked_point *p)
{
	const struct queued *q;

	STAILQ_FOREACH(q, &p->messages, entry)
		if (q->message.record.kind == RECORD_NOTICE ||
		    (q->message.record.kind == RECORD_SLICE && q->message.draft == NULL))
			return &q->message;
	return NULL;
}

/* The primary may have dropped the item since an earlier topology, and no round could see M while it
 * was parked. */
static void
take_epoch_of_release(struct replica_session *session, struct released *m)
{
	replica_session_check_epoch(
	    session, &(struct frame){.type = FRAME_REPLICATE, .epoch = m->epoch});
	m->epoch = m->frame_epoch;
}

static void
free_point(struct parked *parked, struct parked_point *p)
{
	for (struct queued *q = STAILQ_FIRST(&p->messages), *next; q != NULL; q = next) {
		next = STAILQ_NEXT(q, entry);
		parked->bytes -= queued_size(&q->message.record);
		structure_draft_free(&q->message.draft);
		free(q);
	}
	LIST_REMOVE(p, entry);
	free(p);
}

static void
note_omitted(struct replica_session *session, struct slice name)
{
	const struct store_key key =
	    store_key(session->worker->replicate->store, name.ptr, name.len);

	shortfall_note(session, &key, STRUCTURE_AGAIN);
	shortfall_note_torn(session, name);
}

/* A durable replica applies all messages or none: a RENAME without its copy would only delete. */
void
parked_release(struct replica_session *session, uint64_t flags, uint64_t frame_epoch)
{
	struct edit_receiver *e = &session->receiver;
	struct parked_point *p = find(&e->parked, message_point(flags));
	const uint32_t now = clock_of(session);
	const struct released *omitted;

	if (p == NULL)
		return;
	if (DURABLE(WHOLE_RELEASE, session->worker) &&
	    (session->worker->eligible || frame_epoch > session->worker->placement.epoch) &&
	    !(flags & MESSAGE_VOID) && (omitted = find_omitted(p)) != NULL &&
	    !waiver_excuses_stand_in(session, p->point)) {
		note_omitted(session, omitted->record.key);
		if (shortfall_delays_writes(session)) {
			free_point(&e->parked, p);
			return;
		}
		flags |= MESSAGE_VOID;
	}
	for (struct queued *q = STAILQ_FIRST(&p->messages), *next; q != NULL; q = next) {
		struct released *m = &q->message;

		next = STAILQ_NEXT(q, entry);
		m->flags |= flags & MESSAGE_VOID;
		m->frame_epoch = frame_epoch;
		if (DURABLE(RELEASE_EPOCH, session->worker))
			take_epoch_of_release(session, m);
		if (m->record.in_ms)
			m->record.sent += now;
		e->parked.bytes -= queued_size(&m->record);
		applier_take(session, q);
	}
	LIST_REMOVE(p, entry);
	free(p);
}

void
parked_clear(struct parked *parked)
{
	for (unsigned i = 0; i < HOLD_BUCKETS; i++)
		for (struct parked_point *p = LIST_FIRST(&parked->points[i]), *next; p != NULL;
		     p = next) {
			next = LIST_NEXT(p, entry);
			free_point(parked, p);
		}
	*parked = (struct parked){0};
}
