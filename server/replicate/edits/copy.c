/* server/replicate/edits/copy.c: see copy.h.
 *
 * A job locks the stripe, turns the rest of the log into messages, and only then reads the item.
 * So the item, or a slice of it, arrives exactly between the changes before and after it.
 */
#include "server/replicate/edits/copy.h"

#include <string.h>

#include "server/core/durable.h"
#include "server/flash/loads.h"
#include "server/replicate/authority.h"
#include "server/replicate/describe.h"
#include "server/replicate/edits/capture.h"
#include "server/replicate/edits/hold.h"
#include "server/replicate/edits/log.h"
#include "server/replicate/edits/mend.h"
#include "server/replicate/edits/wire.h"
#include "server/replicate/lacks.h"
#include "server/replicate/placement.h"
#include "server/replicate/refill.h"
#include "server/replicate/reserve.h"
#include "slab/structure.h"

#define SLICE_BYTES      ((size_t)16 << 10)
#define CREDIT_MAX       ((size_t)512 << 10)
#define BATCHES_A_SECOND 100u /* at least, under --refill-rate */
#define ANNOUNCED_MAX    ((size_t)4 << 20)
#define STEPS_AT_ONCE    256u

/* The longest wait between two slices of JOB_BULK. If a near peer is late, it is busy. A far one
 * needs more slices in flight, and so does one whose acknowledgements wait for the disk. */
#define NEAR_REST_US 2000u
#define FAR_REST_US  250u
#define FAR_TRIP_US  1000u

/* A tree with more memory belongs to JOB_BULK. */
#define BULK_BYTES ((uint64_t)512 << 10)

/* The most of the log that is taken with a stripe locked. */
#define LOCKED_LOG_BYTES ((uint64_t)256 << 10)

enum step {
	STEP_MORE,    /* a slice is sent */
	STEP_BLOCKED, /* the item cannot be read at this moment */
	STEP_REPEAT,  /* the job begins again */
	STEP_BULK,    /* the same, in the class JOB_BULK */
	STEP_SENT,
	STEP_DROP,   /* the job is of no use any more */
	STEP_CANCEL, /* the same, but its writes do not fail, because the peer is unfit */
};

struct copier {
	struct replica_session *session;
	struct replicate *r;
	struct lock *lock;
	struct jobs *jobs;
	struct tree_copy *copy;
	enum job_class class;
	bool is_primary; /* of the job's key */
	bool has_probed;
};

static struct copier
copier_of(struct replica_session *session, enum job_class class)
{
	struct replicate_worker *w = session->worker;

	return (struct copier){.session = session,
	    .r = w->replicate,
	    .lock = &w->replicate->logs[w->id].lock,
	    .jobs = &session->peer->followers[w->id].jobs,
	    .copy = &session->sender.copies[class],
	    .class = class};
}

static struct hold *
hold_of(const struct copier *c)
{
	const struct job *job = c->copy->job;

	return jobs_find_hold(c->jobs,
	    job_holds(job) ? job->terms.point
			   : placement_point_cached(c->session->worker, &job->key));
}

static void
put(const struct copier *c, uint64_t flags, struct description *d)
{
	static const unsigned classes[JOB_CLASSES] = {
	    [JOB_BULK] = MESSAGE_BULK, [JOB_PACED] = MESSAGE_PACED};
	struct hold *hold = d != NULL ? hold_of(c) : NULL;

	if (hold != NULL) {
		flags |= message_for(MESSAGE_PARK, hold->point);
		if (d->record.kind == RECORD_SLICE)
			c->copy->job->copied += description_size(d);
		else
			hold->bytes += description_size(d);
	}
	edit_sender_put(c->session,
	    flags | classes[c->class] | (c->is_primary ? 0 : MESSAGE_RESYNC),
	    c->session->worker->placement.epoch, d);
}

/* ---------------------------------------------------------------- one step of a job */

/* Only a node that was the primary all along knows that the item is gone everywhere. */
static enum step
send_missing(const struct copier *c)
{
	const struct replicate_placement *placement = &c->session->worker->placement;
	const struct job *job = c->copy->job;
	uint64_t seqno = tombstone_find(c->r->deleted, job->key.hash);
	struct description d;

	if (c->is_primary && DURABLE(PRIMARY_DELETES, c->session->worker))
		seqno = authority_deleted(c->session->worker, &job->key);
	else if (c->is_primary && load_relaxed(&c->r->has_history) &&
	    job->terms.epoch >= placement->own_since && placement->stale == NULL)
		seqno = store_seqno(c->r->store);
	else
		anti_entropy_request(c->session->peer, "an item was gone before its copy");
	if (seqno == 0)
		return STEP_DROP;
	describe_deletion(&job->key, seqno, &d);
	put(c, 0, &d);
	return STEP_SENT;
}

static enum step
send_slice(const struct copier *c, struct structure *s, struct description *d)
{
	struct tree_cursor *cursor = &c->copy->cursor;
	const bool is_first = cursor->seqno == 0;
	struct buffer entries = {0};
	enum step result = STEP_BLOCKED;

	d->record.offset = cursor->rank;
	if (tree_cursor_next(cursor, s, SLICE_BYTES, &entries)) {
		result = cursor->rank == s->count ? STEP_SENT : STEP_MORE;
		bump_relaxed(&c->session->counts.tree_copies, is_first);
		d->record.flags |= result == STEP_SENT ? RECORD_LAST : 0;
		d->item.value = buffer_bytes(&entries);
		put(c, 0, d);
	}
	buffer_fini(&entries);
	return result;
}

/* Other jobs pass a blocked one, so their values are read together. If the disk hangs, the peer only
 * drops its older versions. */
static enum step
send_stub(const struct copier *c, struct store_entry *entry)
{
	struct store_view view = entry->view;
	struct flash_value *value;
	enum flash_peek result;
	struct description d;
	struct stub stub;

	stub_of(&stub, entry->key, &view);
	if (flash_peek_is_pending(&stub))
		return STEP_BLOCKED;
	if ((result = flash_peek(&stub, &value)) == PEEK_READY) {
		view.value = flash_value_bytes(value).ptr;
		describe_item(c->r, entry->key, &view, NULL, &d);
		d.record.warmth = store_entry_warmth(entry);
		d.record.reserve = (uint8_t)reserve_for_copy(c->session, entry->key);
	} else if (result == PEEK_HUNG && stub.seqno > 1) {
		flash_count_unsent();
		describe_deletion(entry->key, stub.seqno - 1, &d);
	} else {
		return STEP_BLOCKED;
	}
	put(c, 0, &d);
	flash_value_free(&value);
	return STEP_SENT;
}

/* S is the open structure of ENTRY, or NULL. */
static enum step
send_entry(struct copier *c, struct store_entry *entry, struct structure *s)
{
	const struct job *job = c->copy->job;
	struct description d;

	if (capture_is_grouped(c->r, &job->key) ||
	    !edit_sender_take_log(c->session, LOCKED_LOG_BYTES))
		return STEP_BLOCKED;
	/* A replica's tree changes only while the primary is there to send it. */
	if (c->copy->cursor.seqno != 0 &&
	    (!entry->found || c->copy->cursor.seqno != store_view_seqno(&entry->view)))
		return c->is_primary ? STEP_REPEAT : STEP_DROP;
	if (!entry->found)
		return send_missing(c);
	if (store_view_is_stub(&entry->view))
		return send_stub(c, entry);
	describe_item(c->r, &job->key, &entry->view, NULL, &d);
	d.record.warmth = store_entry_warmth(entry);
	d.record.reserve = (uint8_t)reserve_for_copy(c->session, entry->key);
	if (d.record.kind == RECORD_SLICE) {
		c->has_probed = job->terms.probes && c->is_primary && c->copy->cursor.seqno == 0;
		if (!c->has_probed && c->class == JOB_URGENT && c->copy->cursor.seqno == 0 &&
		    structure_view_bytes(&entry->view) > BULK_BYTES)
			return STEP_BULK;
		if (!c->has_probed)
			return s != NULL ? send_slice(c, s, &d) : STEP_BLOCKED;
		d.record.kind = RECORD_EDIT; /* an empty one, from this state to itself */
		d.record.version = d.record.seqno;
	}
	put(c, 0, &d);
	return STEP_SENT;
}

static enum step
step(struct copier *c)
{
	struct replicate_worker *w = c->session->worker;
	const struct job *job = c->copy->job;
	const struct slice name = slice_of(job->key.data, job->key.len);
	const struct store_key key = store_key(c->r->store, name.ptr, name.len);
	struct store_entry entry;
	struct structure s;
	enum step result;

	ASSERT(replicate_worker_is_own(w) && job->state == JOB_ACTIVE);
	c->has_probed = false;
	c->is_primary = placement_is_primary(w, name, w->placement.self);
	if (job->terms.epoch > w->placement.epoch)
		return STEP_BLOCKED;
	/* The resync that follows a new topology decides anew what a replica may send. */
	if (!placement_both_hold(w, name, c->session->node) ||
	    (!c->is_primary &&
		(!job->terms.for_round || job->terms.since != JOB_OWES_NOTHING ||
		    job->terms.epoch < placement_since(w, c->session->node))))
		return STEP_DROP;
	/* Another worker may have begun a mend in this turn. */
	c->session->sender.mends |=
	    job->terms.mends && !c->session->sender.in_group && mend_is_due(c->session);
	if (c->session->sender.mends) {
		lock_take(c->lock);
		mend_hold(c->session, name, placement_point_cached(w, &key));
		lock_release(c->lock);
	}
	replicate_remove_if_stale(w, &key);
	structure_init(&s, c->r->store, &key, SLICE_LITERAL(""), STORE_STRING);
	if (structure_open(&s, STRUCTURE_LOCK) == STRUCTURE_OK) {
		result = send_entry(c, &s.entry, &s);
		structure_cancel(&s);
	} else {
		store_enter(c->r->store, &key, &entry);
		result = send_entry(c, &entry, NULL);
		store_leave(&entry);
	}
	structure_fini(&s);
	return result;
}

/* ---------------------------------------------------------------- jobs */

static bool
begin_job(const struct copier *c)
{
	lock_take(c->lock);
	if ((c->copy->job = TAILQ_FIRST(&c->jobs->waiting[c->class])) != NULL)
		job_move(c->jobs, c->copy->job, JOB_ACTIVE);
	lock_release(c->lock);
	return c->copy->job != NULL;
}

static void
end_job(const struct copier *c, enum step result)
{
	const bool drops = result == STEP_DROP || result == STEP_CANCEL;
	struct job *job = c->copy->job;

	if (result != STEP_SENT && c->copy->cursor.seqno != 0)
		put(c, MESSAGE_ABANDON, NULL);
	if (result == STEP_DROP && job->terms.since != JOB_OWES_NOTHING)
		edit_sender_refuse(c->session, &job->key, store_seqno(c->r->store));
	lock_take(c->lock);
	if (drops && job_holds(job))
		hold_omit(c->session, job);
	if (result == STEP_BULK)
		job_make_bulk(c->jobs, job);
	if (result == STEP_SENT) {
		const struct hold *hold = hold_of(c);

		job->ticket = job->release = c->session->sender.messages;
		job->terms.point = hold != NULL ? hold->point : 0;
		job->terms.probes = c->has_probed;
		job_move(c->jobs, job, hold != NULL ? JOB_PARKED : JOB_SENT);
		bump_relaxed(
		    &c->session->counts.compared_sent, job->terms.for_round && !c->has_probed);
	} else {
		(drops ? job_free : job_repeat)(c->jobs, job);
	}
	lock_release(c->lock);
	*c->copy = (struct tree_copy){0};
}

/* A blocked job that has not begun lets other jobs pass. Returns the bytes that were written. */
static size_t
send_class(struct replica_session *session, enum job_class class, size_t bytes)
{
	struct copier c = copier_of(session, class);
	struct edit_sender *s = &session->sender;
	const size_t begin = s->out.len;
	uint32_t blocked = 0;

	for (size_t n = STEPS_AT_ONCE + bytes / RECORD_HEAD; n > 0 && s->out.len - begin < bytes;
	     n--) {
		enum step result;

		if (blocked >= load_relaxed(&c.jobs->unsent[class]) ||
		    (c.copy->job == NULL && !begin_job(&c)))
			break;
		result = step(&c);
		blocked += result == STEP_BLOCKED;
		if (result == STEP_BLOCKED && c.copy->cursor.seqno != 0)
			break;
		if (result != STEP_MORE)
			end_job(&c, result);
	}
	s->is_blocked |= blocked > 0;
	return s->out.len - begin;
}

static bool
is_stopped(const struct replicate *r)
{
	return load_acquire(&r->suspended) || replicate_discards(r);
}

static bool
has_jobs(const struct replica_session *session, enum job_class class)
{
	return load_relaxed(&session->peer->followers[session->worker->id].jobs.unsent[class]) >
	    0 &&
	    !is_stopped(session->worker->replicate);
}

/* Few batches are in flight, so that they delay neither later edits nor the peer's clients. */
static uint32_t
paced_rest(const struct replica_session *session, uint64_t now)
{
	const struct replicate_worker *w = session->worker;

	if (!has_jobs(session, JOB_PACED) || session->sender.batches[0] > session->sender.acked)
		return UINT32_MAX;
	return (uint32_t)(refill_rest(w->replicate, now) + pace_rest(&w->log_pace, now));
}

/* A tree is read faster than it is built. Its slices would fill the link, in front of forwarded
 * requests. */
static uint32_t
bulk_rest(const struct replica_session *session, uint64_t now)
{
	const struct edit_sender *s = &session->sender;
	const bool is_far =
	    s->round_trip >= FAR_TRIP_US || session->worker->replicate->options.disk != NULL;
	const uint64_t latest = s->bulk_at + (is_far ? FAR_REST_US : NEAR_REST_US);

	if (!has_jobs(session, JOB_BULK))
		return UINT32_MAX;
	if (s->bulk_batches[0] <= s->received || now >= latest)
		return 0;
	return (uint32_t)(latest - now);
}

uint32_t
copy_rest(const struct replica_session *session, uint64_t now)
{
	const uint32_t bulk = bulk_rest(session, now), paced = paced_rest(session, now);

	if (has_jobs(session, JOB_URGENT))
		return 0;
	return bulk < paced ? bulk : paced;
}

static void
note_batch(uint64_t batches[SENDER_BATCHES], uint64_t last_message)
{
	memmove(batches, batches + 1, (SENDER_BATCHES - 1) * sizeof(batches[0]));
	batches[SENDER_BATCHES - 1] = last_message;
}

static void
send_paced(struct replica_session *session)
{
	struct replicate_worker *w = session->worker;
	const struct replicate_transport *transport = w->replicate->transport;
	struct edit_sender *s = &session->sender;
	const uint64_t began = transport->clock();
	const size_t sent = send_class(session, JOB_PACED, s->credit + SLICE_BYTES);

	if (sent == 0)
		return;
	s->credit -= sent < s->credit ? sent : s->credit;
	note_batch(s->batches, s->messages);
	refill_count(w->replicate, sent, began);
	pace_note(&w->log_pace, transport->requests(), began, began);
	pace_worked(&w->log_pace, PACE_CHANGES, began, transport->clock());
}

void
copy_send(struct replica_session *session, size_t bytes, uint64_t now)
{
	struct edit_sender *s = &session->sender;
	const size_t rate = session->worker->replicate->options.refill_rate;
	const size_t most = rate != 0 && rate / BATCHES_A_SECOND < CREDIT_MAX
	    ? rate / BATCHES_A_SECOND
	    : CREDIT_MAX;

	s->credit = has_jobs(session, JOB_PACED) ? s->credit + bytes : 0;
	if (s->credit > most)
		s->credit = most;
	/* A hold ends only if strings are sent faster than they are announced. */
	if (has_jobs(session, JOB_URGENT)) {
		const size_t extra =
		    s->announced < ANNOUNCED_MAX ? (size_t)s->announced : ANNOUNCED_MAX;

		s->announced -= extra;
		(void)send_class(session, JOB_URGENT, bytes + extra + SLICE_BYTES);
	}
	if (!has_jobs(session, JOB_URGENT))
		s->announced = 0;
	if (has_jobs(session, JOB_BULK) && (bytes >= SLICE_BYTES || bulk_rest(session, now) == 0)) {
		(void)send_class(session, JOB_BULK, bytes + SLICE_BYTES);
		note_batch(s->bulk_batches, s->messages);
		s->bulk_at = now;
	}
	if (paced_rest(session, now) == 0)
		send_paced(session);
}

bool
copy_follow(struct replica_session *session, const struct record *edit)
{
	struct item_record item;
	bool follows = false;

	record_decode_structure(edit, &item);
	for (unsigned i = 0; i < JOB_CLASSES; i++) {
		struct tree_copy *copy = &session->sender.copies[i];

		if (copy->job != NULL &&
		    slice_equal(edit->key, slice_of(copy->job->key.data, copy->job->key.len)))
			follows |= tree_cursor_follow(&copy->cursor,
			    &(struct structure_change){item.base, item.value}, edit->seqno);
	}
	return follows;
}

void
copy_cancel(struct replica_session *session, const struct store_key *key, bool fails_writes)
{
	for (enum job_class class = 0; class < JOB_CLASSES; class ++) {
		const struct copier c = copier_of(session, class);

		if (c.copy->job != NULL && c.copy->job->key.hash == key->hash)
			end_job(&c, fails_writes ? STEP_DROP : STEP_CANCEL);
	}
}
