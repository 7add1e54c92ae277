/* server/replicate/edits/move.c: see move.h. */
#include "server/replicate/edits/move.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/number.h"
#include "server/core/durable.h"
#include "server/replicate/edits/log.h"
#include "server/replicate/lacks.h"
#include "server/replicate/placement.h"
#include "slab/flush.h"

static struct store_key
key_of(const struct replica_session *session, struct slice name)
{
	return store_key(session->worker->replicate->store, name.ptr, name.len);
}

/* ---------------------------------------------------------------- at the primary */

/* A halt restarts the copies that are under way, so a resync might never end. */
static bool
is_catching_up(const struct replica_session *session)
{
	return session->sender.mends || lacks_has_gap(session->peer) ||
	    session->sender.copies[JOB_PACED].job != NULL;
}

bool
move_needs_copy(const struct replica_session *session, const struct record *move)
{
	const struct edit_sender *s = &session->sender;
	const struct store_key source = key_of(session, record_source(move));

	ASSERT(move->kind == RECORD_MOVE && !s->in_group);
	if (s->taken < s->halt.position && move->seqno >= s->halt.seqno)
		return true;
	return is_catching_up(session) ||
	    jobs_will_copy(&session->peer->followers[session->worker->id].jobs, &source);
}

/* Sequence numbers are not quite in the order of the log, so a repeated part can halt again. */
void
move_note_halt(struct replica_session *session, uint64_t seqno)
{
	struct edit_sender *s = &session->sender;

	if (load_relaxed(&session->peer->followers[session->worker->id].acked) < s->halt.position)
		seqno = MIN(seqno, s->halt.seqno);
	s->halt.seqno = seqno;
	s->halt.position = MAX(s->halt.position, s->taken);
}

/* ---------------------------------------------------------------- at the replica */

/* A key that the group renames, and the sequence number that its item would have so far. */
struct renamed {
	uint64_t hash; /* the first member */
	uint64_t seqno;
};

static const struct queued *
next_in_group(const struct queued *q)
{
	const struct queued *next = STAILQ_NEXT(q, entry);

	return next != NULL && next->position == q->position ? next : NULL;
}

static bool
is_move(const struct queued *q)
{
	return q->message.record.kind == RECORD_MOVE && !q->message.is_fenced;
}

/* 0 if there is no item. */
static uint64_t
stored_seqno(struct replica_session *session, const struct store_key *key)
{
	struct store_entry entry;
	uint64_t seqno;

	replicate_remove_if_stale(session->worker, key);
	store_enter(session->worker->replicate->store, key, &entry);
	seqno = entry.found ? store_view_seqno(&entry.view) : 0;
	store_leave(&entry);
	return seqno;
}

/* Whether this node has seen MOVE already, or a later change of its target. */
static bool
is_superseded(struct replica_session *session, const struct record *move)
{
	const struct replicate *r = session->worker->replicate;
	const struct store_key key = key_of(session, move->key);

	return stored_seqno(session, &key) >= move->seqno ||
	    tombstone_find(r->deleted, key.hash) >= move->seqno ||
	    store_flushed_key(r->store, &key) >= move->seqno;
}

/* Whether M stores an item under a key that has SEQNO. No move names a deleted item. */
static bool
stores_item(const struct released *m, uint64_t seqno)
{
	if (m->is_fenced || m->record.seqno < seqno)
		return false;
	switch (m->record.kind) {
	case RECORD_EDIT:
	case RECORD_PATCH:
		return m->record.version == 0 || m->record.version == seqno;
	case RECORD_SLICE:
		return m->draft != NULL;
	case RECORD_SET:
	case RECORD_PACKED:
	case RECORD_MOVE:
		return true;
	default:
		return false;
	}
}

/* Of equal entries, every search finds the same one. */
static struct renamed *
find(const struct replica_session *session, const struct buffer *all, struct slice name)
{
	const uint64_t hash = key_of(session, name).hash;

	return bsearch(&hash, all->data, all->len / sizeof(struct renamed), sizeof(struct renamed),
	    number_compare_u64);
}

/* Follows the keys of ALL through the group, without a change to the store. */
static const struct released *
rehearse(struct replica_session *session, const struct queued *first, struct buffer *all)
{
	qsort(all->data, all->len / sizeof(struct renamed), sizeof(struct renamed),
	    number_compare_u64);
	for (const struct queued *q = first; q != NULL; q = next_in_group(q)) {
		const struct record *record = &q->message.record;
		struct renamed *target = find(session, all, record->key);

		if (is_move(q)) {
			const struct renamed *source = find(session, all, record_source(record));

			if (is_superseded(session, record))
				continue;
			if (source->seqno != record->version)
				return &q->message;
		}
		if (target != NULL && stores_item(&q->message, target->seqno))
			target->seqno = record->seqno;
	}
	return NULL;
}

const struct released *
move_find_sourceless(struct replica_session *session, const struct queued *first)
{
	const struct released *found = NULL;
	struct buffer all = {0};

	ASSERT(replicate_worker_is_own(session->worker));
	for (const struct queued *q = first; q != NULL; q = next_in_group(q)) {
		struct store_key key;
		struct renamed source;

		if (!is_move(q))
			continue;
		key = key_of(session, record_source(&q->message.record));
		source = (struct renamed){key.hash, stored_seqno(session, &key)};
		buffer_append(&all, slice_of((const char *)&source, sizeof(source)));
		if (found == NULL)
			found = &q->message;
	}
	/* Without memory for the check, the first move fails it. */
	if (found != NULL && !all.failed)
		found = rehearse(session, first, &all);
	buffer_fini(&all);
	return found;
}

bool
move_would_lose_source(
    struct replica_session *session, const struct record *move, const struct record *next)
{
	const struct store_key source = key_of(session, record_source(move));

	return DURABLE(KEEP_SOURCE, session->worker) && next->kind == RECORD_DELETE &&
	    slice_equal(next->key, record_source(move)) && stored_seqno(session, &source) != 0;
}
