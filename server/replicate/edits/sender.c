/* server/replicate/edits/sender.c: see sender.h. */
#include "server/replicate/edits/sender.h"

#include <endian.h>
#include <string.h>
#include <sys/param.h>

#include "server/core/durable.h"
#include "server/replicate/describe.h"
#include "server/replicate/edits/brief.h"
#include "server/replicate/edits/copy.h"
#include "server/replicate/edits/hold.h"
#include "server/replicate/edits/log.h"
#include "server/replicate/edits/mend.h"
#include "server/replicate/edits/move.h"
#include "server/replicate/edits/wire.h"
#include "server/replicate/lacks.h"
#include "server/replicate/notes.h"
#include "server/replicate/placement.h"
#include "server/replicate/refill.h"
#include "server/replicate/session.h"
#include "server/replicate/trace.h"

#define FRAME_BYTES   ((size_t)32 << 10)
#define TURN_BYTES    ((uint64_t)512 << 10) /* of the log in one turn, unless a job needs its end */
#define LOCKED_BYTES  ((uint64_t)8 << 10)   /* of the log in one hold of its lock */
#define RETRY_US      200u
#define FRAME_REST_US 500u  /* the longest wait between two frames of a large group */
#define MEND_REST_US  2000u /* until a sender looks again whether its mend has ended */

/* Beyond so many unacknowledged bytes of the log, a peer is asked for its ACK. Otherwise too many
 * keys would seem to be in flight. */
#define UNHURRIED_BYTES ((size_t)64 << 10)

/* Copying a longer string in one turn could take as long as --peer-timeout. A shorter one is not
 * pinned, because a writer would have to copy it meanwhile. */
#define COPIED_AT_ONCE ((size_t)64 << 20)

/* A link that has taken nothing for so long is tried only at ticks. */
#define STUCK_US 1200000u

static struct edit_log *
log_of(const struct replica_session *session)
{
	return &session->worker->replicate->logs[session->worker->id];
}

static struct edit_follower *
follower_of(const struct replica_session *session)
{
	return &session->peer->followers[session->worker->id];
}

/* ---------------------------------------------------------------- messages */

static char *
put_long_head(struct buffer *out, uint64_t flags, uint64_t epoch, size_t size)
{
	const uint64_t words[] = {htole64(flags), htole64(epoch)};
	const uint32_t count = htole32((uint32_t)size);
	char *to = buffer_extend(out, sizeof(words) + sizeof(count) + size);

	ASSERT((flags & MESSAGE_SHORT) != MESSAGE_SHORT);
	return to == NULL ? NULL
			  : mempcpy(mempcpy(to, words, sizeof(words)), &count, sizeof(count));
}

/* Returns MESSAGE_MORE, or 0 if the message ends its group. */
static unsigned
count_message(struct replica_session *session, bool has_record)
{
	struct edit_sender *s = &session->sender;

	s->more = s->in_group;
	s->messages++;
	bump_relaxed(&session->counts.sent, has_record);
	return s->in_group ? MESSAGE_MORE : 0;
}

/* False if RECORD needs another form. */
static bool
put_brief(struct replica_session *session, uint64_t epoch, const struct record *record)
{
	char message[MESSAGE_BRIEF_HEAD + BRIEF_MAX];
	size_t size;

	if (!brief_suits(record->kind) || session->is_before_0_4 ||
	    (size = brief_write(message + MESSAGE_BRIEF_HEAD, record, epoch)) == 0)
		return false;
	message[0] = (char)(MESSAGE_BRIEF | count_message(session, true));
	message[1] = (char)size;
	buffer_append(&session->sender.out, slice_of(message, MESSAGE_BRIEF_HEAD + size));
	return true;
}

/* Returns room for a record of SIZE bytes; NULL if memory is out. */
static char *
begin_message(struct replica_session *session, uint64_t flags, uint64_t epoch, size_t size)
{
	struct edit_sender *s = &session->sender;
	const unsigned more = count_message(session, size > 0);
	const uint32_t low = htole32((uint32_t)epoch);
	char *to;

	if (flags != 0 || size == 0 || epoch > UINT32_MAX || session->is_before_0_4)
		return put_long_head(&s->out, flags | more, epoch, size);
	if ((to = buffer_extend(&s->out, MESSAGE_SHORT_HEAD + size)) == NULL)
		return NULL;
	*to = (char)(MESSAGE_SHORT | more);
	return mempcpy(to + 1, &low, sizeof(low));
}

/* Writes D without its value. False if D needs description_write instead. */
static bool
late_value_begin(struct edit_sender *s, struct description *d, char *to)
{
	struct late_value *v = &s->late;

	if (d->record.kind != RECORD_SET || d->item.value.len <= COPIED_AT_ONCE || v->pin != NULL ||
	    (v->pin = store_view_pin(d->item.view)) == NULL)
		return false;
	d->record.value.len = d->item.value.len;
	v->cursor = 0;
	v->at = (size_t)(record_write(to, &d->record) - s->out.data);
	v->end = v->at + d->item.value.len;
	ASSERT(v->end == s->out.len);
	return true;
}

static void
late_value_release(struct replica_session *session)
{
	if (session->sender.late.pin != NULL)
		store_unpin(session->worker->replicate->store, session->sender.late.pin);
	session->sender.late.pin = NULL;
}

/* Completes at least the first BYTES of the messages. */
static __attribute__((noinline)) void
late_value_copy(struct replica_session *session, size_t bytes)
{
	struct store *st = session->worker->replicate->store;
	struct late_value *v = &session->sender.late;

	while (v->at < MIN(bytes, v->end)) {
		struct slice piece;
		const bool has_piece =
		    store_pin_next(st, v->pin, &v->cursor, &piece.ptr, &piece.len);

		ASSERT(has_piece);
		piece.len = MIN(piece.len, v->end - v->at);
		memcpy(session->sender.out.data + v->at, piece.ptr, piece.len);
		v->at += piece.len;
	}
	if (v->at == v->end)
		late_value_release(session);
}

void
edit_sender_put(
    struct replica_session *session, uint64_t flags, uint64_t epoch, struct description *d)
{
	char *to = begin_message(session, flags, epoch, d != NULL ? description_size(d) : 0);

	if (to == NULL || d == NULL)
		return;
	if (!late_value_begin(&session->sender, d, to))
		description_write(d, to);
	if (notes_are_on(session->worker->replicate))
		notes_name(session, d->record.key, flags & MESSAGE_RESYNC);
}

bool
edit_sender_has_jobs(const struct replica_session *session)
{
	const struct jobs *jobs = &follower_of(session)->jobs;
	uint32_t unsent = 0;

	for (unsigned i = 0; i < JOB_CLASSES; i++)
		unsent |= load_relaxed(&jobs->unsent[i]);
	return unsent != 0 || !TAILQ_EMPTY(&jobs->sent) || !LIST_EMPTY(&jobs->holds);
}

static bool
is_far_ahead(const struct replica_session *session)
{
	return load_relaxed(&log_of(session)->entries.head) >
	    load_relaxed(&follower_of(session)->acked) +
	    MIN(UNHURRIED_BYTES, edit_log_room(session->worker->replicate) / 4);
}

/* False if the link has not taken all messages. */
static bool
flush(struct replica_session *session, uint64_t now)
{
	struct edit_sender *s = &session->sender;

	while (s->framed < s->out.len) {
		const size_t left = s->out.len - s->framed,
			     n = left < FRAME_BYTES ? left : FRAME_BYTES;
		const bool is_unhurried = session->worker->gather.is_unhurried &&
		    !is_far_ahead(session) && !edit_sender_has_jobs(session);

		if (unlikely(s->late.pin != NULL))
			late_value_copy(session, s->framed + n);
		if (!stream_has_room(session) ||
		    !replica_session_send(session, FRAME_REPLICATE,
			DATA_EDITS | (is_unhurried ? DATA_UNHURRIED : 0), now,
			s->out.data + s->framed, n))
			return false;
		session->may_owe_ack = is_unhurried;
		session->batch_bytes += n;
		bump_relaxed(&session->counts.edit_bytes, n);
		s->framed += n;
		s->framed_at = now;
	}
	s->out.len = s->framed = 0;
	if (s->out.capacity > WIRE_BUFFER_KEPT)
		buffer_fini(&s->out);
	return true;
}

/* ---------------------------------------------------------------- the log */

bool
edit_sender_read(struct replica_session *session, const struct backlog_entry *e,
    struct record *record, uint32_t *point)
{
	struct replicate_worker *w = session->worker;
	struct slice bytes = slice_of(e->key, e->size - offsetof(struct backlog_entry, key));
	const bool is_valid = record_read(&bytes, record);

	ASSERT(is_valid);
	*point = e->seqno == w->placement.epoch ? e->point : placement_point(w, record->key);
	if (!placement_streams_to(w, *point, session->node))
		return false;
	/* Release 0.2.0 reads no log, and a binary memcached key can look like a tagged name. */
	if (unlikely(load_relaxed(&session->peer->takes_union))) {
		lacks_gap(session->peer, "gap: release 0.2.0 accepts no edits");
		return false;
	}
	if ((unlikely(session->is_before_0_4) && record->kind == RECORD_PATCH) ||
	    (unlikely(session->is_before_0_5) && record->kind == RECORD_MOVE)) {
		record->kind = RECORD_NOTICE;
		record->value.len = 0;
	}
	return true;
}

static void
take_entry(struct replica_session *session, const struct backlog_entry *e)
{
	struct record record;
	struct hold *hold;
	uint64_t flags = 0;
	uint32_t point;
	bool is_followed;
	char *to;

	if (!edit_sender_read(session, e, &record, &point))
		return;
	if (notes_are_on(session->worker->replicate))
		notes_name(session, record.key, false);
	is_followed = record.kind == RECORD_EDIT && copy_follow(session, &record);
	if (unlikely(session->sender.mends))
		mend_hold(session, record.key, point);
	if (unlikely((hold = jobs_find_hold(&follower_of(session)->jobs, point)) != NULL)) {
		if (hold_take(session, hold, &record, e->seqno))
			flags = message_for(MESSAGE_PARK, point);
		else if (is_followed)
			flags = MESSAGE_DRAFT;
		else
			return;
	}
	if (record.in_ms)
		record.sent = wall_clock_sent(session->worker->replicate);
	if (flags == 0 && put_brief(session, e->seqno, &record))
		return;
	to = begin_message(
	    session, flags, e->seqno, RECORD_HEAD + record.key.len + record.value.len);
	if (to != NULL)
		memcpy(record_write(to, &record), record.value.ptr, record.value.len);
}

/* The usual case of take_entry, in which the peer gets the record as it is, or not at all. E is at
 * TAKEN. False if that case does not apply. */
static bool
take_plain(struct replica_session *session, const struct backlog_entry *e, bool is_alone)
{
	const struct replicate_worker *w = session->worker;
	const struct slice record = record_timeless_at(e->key);
	char *to;

	if (e->seqno != w->placement.epoch)
		return false;
	if (!(is_alone && sorting_covers(&w->sorted_log, session->sender.taken)) &&
	    !placement_streams_to(w, e->point, session->node))
		return true;
	if (record.len == 0 || brief_suits(record_kind_at(e->key)) || session->sender.mends ||
	    session->is_before_0_4 || load_relaxed(&session->peer->takes_union) ||
	    edit_sender_has_jobs(session) || notes_are_on(w->replicate))
		return false;
	if ((to = begin_message(session, 0, e->seqno, record.len)) != NULL)
		memcpy(to, record.ptr, record.len);
	return true;
}

/* END was read without the lock, so it can lie within a group. */
static bool
has_entries(const struct edit_sender *s, uint64_t end)
{
	return s->taken < end || s->in_group;
}

static void
skip_others(struct replica_session *session)
{
	struct edit_sender *s = &session->sender;

	if (!s->in_group)
		s->taken = sorting_skip(&session->worker->sorted_log, session->node, s->taken);
}

/* An entry of a later epoch waits until this worker knows who is to get it. */
bool
edit_sender_take_log(struct replica_session *session, uint64_t bytes)
{
	struct edit_log *log = log_of(session);
	struct edit_sender *s = &session->sender;
	const uint64_t begin = s->taken, end = load_relaxed(&log->entries.head);
	bool stops = false;

	skip_others(session);
	while (!stops && has_entries(s, end) && s->taken - begin < bytes) {
		lock_take(&log->lock);
		stops = s->taken < log->entries.tail;
		for (size_t read = 0; !stops && has_entries(s, end) && read < LOCKED_BYTES;) {
			uint64_t next = s->taken;
			const struct backlog_entry *e = backlog_next(&log->entries, &next);
			const bool is_alone = !s->in_group && e->writer == 0;

			if ((stops = e->seqno > session->worker->placement.epoch))
				break;
			if (!s->in_group)
				holds_begin(session, s->taken);
			s->in_group = e->writer != 0;
			if (!take_plain(session, e, is_alone))
				take_entry(session, e);
			read += e->size;
			s->taken = next;
			skip_others(session);
		}
		lock_release(&log->lock);
	}
	return !has_entries(s, end);
}

/* ---------------------------------------------------------------- acknowledgements */

static void
add_checkpoint(struct edit_sender *s)
{
	const struct checkpoint *last =
	    &s->checkpoints[(s->first + s->count - 1) % SENDER_CHECKPOINTS];

	if (s->count == 0 || (s->count < SENDER_CHECKPOINTS && last->messages != s->messages))
		s->count++;
	s->checkpoints[(s->first + s->count - 1) % SENDER_CHECKPOINTS] =
	    (struct checkpoint){s->messages, s->taken};
}

/* Publishes what the peer has acknowledged. A link to its previous process no longer counts. */
static void
confirm(struct replica_session *session, bool fit)
{
	struct edit_follower *f = follower_of(session);
	struct edit_sender *s = &session->sender;
	uint64_t position = 0;
	bool changed = false;

	for (; s->count > 0 && s->checkpoints[s->first].messages <= s->acked; s->count--) {
		position = s->checkpoints[s->first].position;
		s->first = (s->first + 1) % SENDER_CHECKPOINTS;
	}
	lock_take(&log_of(session)->lock);
	if (f->incarnation == session->peer_incarnation) {
		changed = f->fit != fit || position > f->acked;
		store_release(&f->fit, fit);
		store_release(&f->acked, position > f->acked ? position : f->acked);
	}
	for (struct job *job;
	     (job = TAILQ_FIRST(&f->jobs.sent)) != NULL && job->release <= s->acked;) {
		job_free(&f->jobs, job);
		changed = true;
	}
	lock_release(&log_of(session)->lock);
	log_of(session)->has_acks |= changed;
}

bool
edit_sender_take_ack(struct replica_session *session, uint64_t messages, bool fit)
{
	struct edit_sender *s = &session->sender;

	if (messages < s->acked || messages > s->messages)
		return false;
	if (messages > s->acked)
		s->acked_at = session->worker->replicate->transport->clock();
	if (messages > s->acked || fit != load_relaxed(&follower_of(session)->fit)) {
		s->acked = messages;
		confirm(session, fit);
	}
	return true;
}

static void
add_refused_pools(struct edit_log *log, uint64_t pools)
{
	uint64_t seen = load_relaxed(&log->refused);

	while (!__atomic_compare_exchange_n(&log->refused, &seen,
	    ~(seen == 0 ? pools : pool_set_union(~seen, pools)), false, __ATOMIC_RELAXED,
	    __ATOMIC_RELAXED))
		;
}

void
edit_sender_refuse(struct replica_session *session, const struct store_key *key, uint64_t seqno)
{
	struct replicate *r = session->worker->replicate;
	const uint64_t pools = pool_set_of(r->store, slice_of(key->data, key->len));

	tombstone_put(session->peer->refusals, key->hash, seqno);
	for (unsigned i = 0; i < r->options.workers; i++)
		add_refused_pools(&r->logs[i], pools);
	edit_logs_tell_writers(session->worker);
}

/* A peer in a resync lacks many keys, and the busy ones must obey --refill-rate too. That does not
 * hold if the peer still serves an older value. */
static void
note_missing(struct replica_session *session, const struct store_key *key, uint64_t ticket,
    enum apply_result result)
{
	struct edit_follower *f = follower_of(session);
	const bool for_round = load_relaxed(&session->peer->rounds) > 0;

	lock_take(&log_of(session)->lock);
	jobs_note_missing(&f->jobs, key, ticket,
	    (struct job_terms){.epoch = session->worker->placement.epoch,
		.is_urgent = result == APPLY_BEHIND || (f->fit && !for_round),
		.for_round = for_round,
		.probes = result == APPLY_OUTDATED});
	lock_release(&log_of(session)->lock);
}

/* The peer forgets what it has not applied, so the jobs that have begun wait again. */
static void
take_back_jobs(struct replica_session *session)
{
	struct edit_follower *f = follower_of(session);
	struct hold *hold;
	struct job *job;

	ASSERT(lock_is_held(&log_of(session)->lock));
	LIST_FOREACH(hold, &f->jobs.holds, all) {
		hold->bytes = 0;
		while ((job = TAILQ_FIRST(&hold->parked)) != NULL)
			job_move(&f->jobs, job, JOB_SENT);
	}
	while ((job = TAILQ_FIRST(&f->jobs.sent)) != NULL ||
	    (job = TAILQ_FIRST(&f->jobs.active)) != NULL)
		(f->incarnation == session->peer_incarnation ? job_repeat : job_free)(
		    &f->jobs, job);
	memset(session->sender.copies, 0, sizeof(session->sender.copies));
	session->sender.in_group = false;
}

/* The peer has halted at the move with SEQNO (move.h). It acknowledges the messages that it has
 * ignored together with the next one, so they must confirm nothing. */
static void
go_back(struct replica_session *session, uint64_t seqno)
{
	struct edit_sender *s = &session->sender;

	move_note_halt(session, seqno);
	lock_take(&log_of(session)->lock);
	take_back_jobs(session);
	lock_release(&log_of(session)->lock);
	s->count = 0;
	edit_sender_start(session);
	edit_sender_put(session, MESSAGE_DISCARD, 0, NULL);
	log_of(session)->has_work = true;
}

bool
edit_sender_take_reports(struct replica_session *session, struct slice reports)
{
	while (reports.len > 0) {
		uint64_t result, ticket, seqno;
		struct store_key key;
		struct slice name;

		if (!slice_take_u64(&reports, &result) || !slice_take_u64(&reports, &ticket) ||
		    !slice_take_u64(&reports, &seqno) || !slice_take_counted(&reports, &name) ||
		    name.len == 0 || name.len > STORE_KEY_MAX || result == APPLY_DONE ||
		    result > APPLY_NO_SOURCE || ticket == 0 || ticket > session->sender.messages)
			return false;
		key = store_key(session->worker->replicate->store, name.ptr, name.len);
		if (result == APPLY_REFUSED) {
			trace_peer(session->peer, "edit not confirmed", "it has refused the edit");
			edit_sender_refuse(session, &key, seqno);
			copy_cancel(session, &key, true);
		} else if (result == APPLY_NO_ROOM) {
			trace_peer(session->peer, "copy cancelled", "it has no memory");
			confirm(session, false); /* before the job ends: see edit_is_confirmed */
			copy_cancel(session, &key, false);
		} else if (result == APPLY_NO_SOURCE) {
			trace_peer(
			    session->peer, "copying a key", "it lacks the source of a rename");
			go_back(session, seqno);
		} else {
			trace_peer(session->peer, "copying a key", "it could not apply an edit");
			note_missing(session, &key, ticket, (enum apply_result)result);
		}
	}
	return true;
}

/* ---------------------------------------------------------------- starting and stopping */

void
edit_sender_start(struct replica_session *session)
{
	session->sender.taken = load_acquire(&follower_of(session)->acked);
}

void
edit_sender_stop(struct replica_session *session)
{
	lock_take(&log_of(session)->lock);
	take_back_jobs(session);
	store_relaxed(&follower_of(session)->jobs.has_failed, false);
	store_release(&follower_of(session)->fit, false);
	lock_release(&log_of(session)->lock);
	late_value_release(session);
	buffer_fini(&session->sender.out);
	session->sender = (struct edit_sender){0};
}

/* Entries are lost. The peer learns of the gap, and the log continues at its end. */
static void
skip_lost(struct replica_session *session)
{
	lacks_gap(session->peer, "gap: an edit log overflowed");
	session->greeting_due = true;
	bump_relaxed(&session->counts.overruns, 1);
	lock_take(&log_of(session)->lock);
	take_back_jobs(session);
	session->sender.taken = log_of(session)->entries.head;
	lock_release(&log_of(session)->lock);
	edit_sender_put(session, MESSAGE_DISCARD, 0, NULL);
	mend_update(session);
}

/* ---------------------------------------------------------------- turns */

/* A large group would fill the link in front of forwarded requests. Each frame waits until the
 * previous one has arrived, unless many later entries wait. */
static uint64_t
turn_bytes(const struct replica_session *session, uint64_t now)
{
	const struct edit_log *log = log_of(session);
	const struct edit_sender *s = &session->sender;
	const uint64_t end = load_relaxed(&log->large_end);

	if (s->taken < end && load_relaxed(&log->large_bytes) > TURN_BYTES &&
	    load_relaxed(&log->entries.head) < end + TURN_BYTES)
		return s->received >= s->messages || now >= s->framed_at + FRAME_REST_US
		    ? FRAME_BYTES
		    : 0;
	return copy_rest(session, now) == 0 ? UINT64_MAX : TURN_BYTES;
}

/* Jobs get at least as many bytes as the log, so that a copy ends however busy the writers are. */
static void
make_messages(struct replica_session *session, uint64_t now)
{
	struct edit_sender *s = &session->sender;

	if (unlikely(DURABLE(MEND, session->worker) || s->mends) && !s->in_group)
		mend_update(session);
	if (s->taken < load_relaxed(&log_of(session)->entries.tail))
		skip_lost(session);
	else if (edit_sender_take_log(session, turn_bytes(session, now)))
		copy_send(session, s->out.len, now);
	if (s->in_group)
		return;
	if (s->more)
		edit_sender_put(session, 0, 0, NULL);
	if (!s->mends)
		holds_release(session);
	add_checkpoint(s);
}

static bool
send_messages(struct replica_session *session, uint64_t now)
{
	if (unlikely(session->sender.out.failed ||
		load_relaxed(&follower_of(session)->jobs.has_failed))) {
		session->worker->replicate->transport->fail(session->link);
		return false;
	}
	if (unlikely(session->greeting_due))
		wall_clock_send(session);
	return !session->greeting_due &&
	    (!notes_are_on(session->worker->replicate) || notes_send(session)) &&
	    flush(session, now);
}

uint32_t
edit_sender_send(struct replica_session *session, uint64_t now)
{
	const struct backlog *entries = &log_of(session)->entries;
	struct edit_sender *s = &session->sender;
	const uint64_t taken = s->taken;

	if (s->acked == s->messages)
		s->acked_at = now;
	if (!send_messages(session, now))
		return now < s->framed_at + STUCK_US ? RETRY_US : UINT32_MAX;
	if (taken == load_relaxed(&entries->head) &&
	    LIST_EMPTY(&follower_of(session)->jobs.holds) && copy_rest(session, now) > 0)
		return copy_rest(session, now);
	s->is_blocked = false;
	make_messages(session, now);
	if (s->acked == s->messages)
		confirm(session, load_relaxed(&follower_of(session)->fit));
	if (!send_messages(session, now) || s->is_blocked)
		return RETRY_US;
	if (session->may_owe_ack && s->acked < s->messages && is_far_ahead(session))
		stream_ask_for_ack(session);
	if (s->taken < load_relaxed(&entries->head))
		return s->taken - taken >= TURN_BYTES ? 0 : RETRY_US;
	return s->mends && copy_rest(session, now) > MEND_REST_US ? MEND_REST_US
								  : copy_rest(session, now);
}
