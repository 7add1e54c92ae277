/* server/replicate/session.c: links come up and go down, frames arrive,
 * positions are acknowledged.
 *
 * A peer acknowledges positions of a worker's backlog. When the link to it is up again, the
 * stream continues behind the last position acknowledged, if the peer has the same incarnation.
 * With another incarnation the stream begins at the oldest entry of the backlog, and a round of
 * anti-entropy follows. So no change is missed: it is in the backlog, or was in the store
 * before the round began.
 */
#include "server/replicate/session.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "server/core/durable.h"
#include "server/replicate/anti_entropy.h"
#include "server/replicate/edits/log.h"
#include "server/replicate/edits/takeover.h"
#include "server/replicate/heat.h"
#include "server/replicate/lacks.h"
#include "server/replicate/notes.h"
#include "server/replicate/placement.h"
#include "server/replicate/pool_set.h"
#include "server/replicate/shortfall.h"
#include "server/replicate/wall_clock.h"

#define LARGE_WRITE ((size_t)256 << 10)

/* Flags of ACK frames. Nodes of 0.2.0 neither send nor read them. */
enum {
	ACK_REFUSED = 1, /* the replica could not store one of the items that it acknowledges */
	ACK_UNFIT = 2,   /* it would drop the items in a failover, so waits must not count it yet */
	ACK_IGNORED = 4, /* with ACK_REFUSED: deletes and touches may not be applied either */

	/* A room_report. Its pools take the place of the refused ones, unless there are any. */
	ACK_FULL = 8,
	ACK_LOW = 16,
	ACK_TAKES_COPIES = 128, /* see room_report */
};

/* ---------------------------------------------------------------- making and freeing */

/* A session with the node NODE_ID, down. NULL where memory is out. */
static struct replica_session *
session_new(struct replicate_worker *w, uint64_t node_id, bool outgoing)
{
	struct replica_session *session =
	    calloc(1, sizeof(*session) + w->replicate->options.workers * sizeof(session->goals[0]));

	if (session == NULL)
		return NULL;
	session->worker = w;
	session->outgoing = outgoing; /* Other workers read it once the session is in the list. */
	session->peer = replicate_peer_get(w->replicate, node_id);
	if (session->peer == NULL) {
		free(session);
		return NULL;
	}
	lock_take(&w->replicate->lock);
	LIST_INSERT_HEAD(&w->sessions, session, entry);
	lock_release(&w->replicate->lock);
	return session;
}

void
replica_session_abort(struct replica_session *session)
{
	applier_fini(session);
	anti_entropy_abort(session);
	assemblies_abort(session);
	edit_receiver_fini(&session->receiver);
	if (session->outgoing)
		edit_sender_stop(session);
	stream_rewind(session, &session->stream);
	buffer_fini(&session->notes.named);
	buffer_fini(&session->notes.out);
}

void
replica_session_free(struct replica_session *session)
{
	ASSERT(lock_is_held(&session->worker->replicate->lock));
	ASSERT(session->anti_entropy == NULL);
	LIST_REMOVE(session, entry);
	counts_add(&session->peer->closed, &session->counts);
	free(session->heat);
	free(session);
}

/* ---------------------------------------------------------------- up and down */

/* Sets the position from which the stream continues. A process that this worker has not met before
 * gets a round anyway, unless other workers have met it long ago. */
static void
stream_start(struct replica_session *session, uint64_t incarnation)
{
	struct replicate_worker *w = session->worker;
	const bool met = session->incarnation == incarnation;

	if (met && session->stream.acked >= w->backlog.tail) {
		bump_relaxed(&session->counts.resumes, 1);
	} else if (met) {
		replica_session_skip_overwritten(session);
	} else if (load_acquire(&w->replicate->suspended) && w->backlog.head > 0) {
		/* The items may be stale, and a new process would serve them as their replica. */
		session->stream.acked = w->backlog.head;
		lacks_gap(session->peer, "gap: the items of this node may be stale");
	} else {
		session->stream.acked = w->backlog.tail;
		/* Until its first ACK. */
		store_relaxed(&session->unfit, w->replicate->options.disk != NULL);
		if (load_relaxed(&session->peer->incarnation) != incarnation) {
			store_relaxed(&session->peer->has_reported, false);
			store_relaxed(&session->peer->unfit, session->unfit);
		} else if (w->backlog.tail > 0 && load_relaxed(&session->peer->listed) != 0) {
			lacks_gap(
			    session->peer, "gap: the backlog does not reach back to its start");
		}
	}
	stream_rewind(session, &session->stream);
	session->incarnation = incarnation;
	session->replay_end = w->backlog.head;
	session->replay_limited = w->replicate->options.refill_rate != 0;
}

/* Whether this process started empty, and has only passed on what its peers sent. */
static bool
has_only_relayed(const struct replicate *r)
{
	return r->options.loaded_version == 0 && !load_relaxed(&r->has_history) &&
	    load_relaxed(&r->vanished) == 0;
}

/* A gap would make the replicas of a restarted primary drop the only copies of its items. */
void
replica_session_skip_overwritten(struct replica_session *session)
{
	session->stream.acked = session->worker->backlog.tail;
	stream_rewind(session, &session->stream);
	bump_relaxed(&session->counts.overruns, 1);
	if (has_only_relayed(session->worker->replicate)) {
		anti_entropy_request(session->peer, "the backlog overflowed during a refill");
		return;
	}
	lacks_gap(session->peer, "gap: the backlog overflowed");
	session->greeting_due = true;
}

static struct replica_session *
find_outgoing(const struct replicate_worker *w, uint64_t node_id)
{
	struct replica_session *session;

	LIST_FOREACH(session, &w->sessions, entry)
		if (session->outgoing && session->peer->id == node_id)
			return session;
	return NULL;
}

struct replica_session *
replica_session_up(struct replicate_worker *w, void *link, unsigned node, uint64_t node_id,
    uint64_t incarnation, bool outgoing)
{
	struct replica_session *session = outgoing ? find_outgoing(w, node_id) : NULL;

	ASSERT(replicate_worker_is_own(w));
	if (session == NULL)
		session = session_new(w, node_id, outgoing);
	if (session == NULL)
		return NULL;
	ASSERT(!session_is_up(session));
	session->node = node < w->placement.count ? node : NODE_NONE;
	session->link = link;
	w->is_quiet = false;
	session->peer_incarnation = incarnation;
	session->is_before_0_4 = session->is_before_0_5 = session->is_before_0_6 = false;
	credit_init(session);
	store_relaxed(&session->counts.links, outgoing);
	edit_followers_meet(w->replicate, session->peer, incarnation);
	if (outgoing) {
		if (session->node != NODE_NONE)
			w->outgoing[session->node] = session;
		stream_start(session, incarnation);
		edit_sender_start(session);
	}
	lacks_link_up(session, incarnation);
	wall_clock_send(session);
	return session;
}

void
replica_session_compares_always(struct replica_session *session)
{
	store_relaxed(&session->peer->compares_always, true);
}

void
replica_session_down(struct replica_session *session)
{
	struct replicate *r = session->worker->replicate;

	ASSERT(replicate_worker_is_own(session->worker) && session_is_up(session));
	replica_session_abort(session);
	lacks_link_down(session);
	session->link = NULL;
	session->worker->is_quiet = false;
	session->ack.due = session->held_ack.due = false;
	session->heat_end = session->heat;
	store_relaxed(&session->counts.links, 0);
	if (session->outgoing) {
		store_relaxed(&session->peer->down_since, r->transport->clock());
		return;
	}
	lock_take(&r->lock);
	replica_session_free(session);
	lock_release(&r->lock);
}

/* ---------------------------------------------------------------- acknowledgements */

/* Counts the time from a change, in microseconds of the transport's clock (0 = not known), to
 * its acknowledgement. */
static void
count_delay(struct replica_session *session, uint64_t changed)
{
	uint64_t now = session->worker->replicate->transport->clock();
	uint64_t us = changed != 0 && now > changed ? now - changed : 1;
	unsigned bits = 64 - (unsigned)__builtin_clzll(us);

	if (changed == 0)
		return;
	bump_relaxed(&session->counts.delays[bits < DELAYS ? bits : DELAYS - 1], 1);
	if (session->sender.round_trip == 0 || us < session->sender.round_trip)
		session->sender.round_trip = us;
}

/* Whether an entry of the backlog ends at POSITION, which is above the acknowledged one. Nobody can
 * tell for entries that were overwritten: true. Most ACKs name the end of a recent batch, so the
 * entries are not walked once more for each peer. */
static bool
is_entry_end(const struct replica_session *session, uint64_t position)
{
	const struct backlog *b = &session->worker->backlog;
	const uint64_t end = gather_end_before(&session->worker->gather, position);
	const uint64_t from = MAX(session->stream.acked, end);
	uint64_t at = MAX(from, b->tail);

	while (at < position && backlog_next(b, &at) != NULL)
		;
	return at == position || position < b->tail;
}

/* The peer has applied all up to the position in frame->id. Where that is all that was sent, it
 * also has the entries behind it, which are not for it. */
static bool
receive_ack(struct replica_session *session, const struct frame *frame)
{
	struct stream *s = &session->stream;
	struct slice rest = frame->body;
	uint64_t changed, messages = 0, received = 0, pools = POOL_SET_ALL, short_pools;
	bool is_unfit;

	if (!session->outgoing || rest.len < sizeof(changed) || frame->id > s->framed)
		return false;
	memcpy(&changed, rest.ptr, sizeof(changed));
	slice_advance(&rest, sizeof(changed));
	if (rest.len > 0 &&
	    (!slice_take_u64(&rest, &messages) || !slice_take_u64(&rest, &received) ||
		(rest.len > 0 && !slice_take_u64(&rest, &pools))))
		return false;
	/* A durable replica of release 0.4.0 adds a word while it lacks a write that it has refused. */
	is_unfit = slice_take_u64(&rest, &short_pools) || (frame->flags & ACK_UNFIT);
	if (rest.len > 0)
		return false;
	session->sender.received = received;
	if (likely(!(frame->flags & ACK_FULL)))
		session->report.room = POOL_ROOM_FREE;
	else if (!(frame->flags & ACK_REFUSED))
		session->report =
		    (struct room_report){frame->flags & ACK_LOW ? POOL_ROOM_LOW : POOL_ROOM_FULL,
			pools, frame->flags & ACK_TAKES_COPIES};
	reserve_note_report(session);
	if (messages > session->sender.acked && frame->id <= s->acked)
		count_delay(session, changed);
	if (unlikely(session->unfit != is_unfit)) {
		store_relaxed(&session->unfit, is_unfit);
		session->worker->acked = true;
		store_relaxed(&session->peer->unfit, session->unfit);
	}
	if (unlikely(!load_relaxed(&session->peer->has_reported)))
		store_release(&session->peer->has_reported, true);
	if (!edit_sender_take_ack(session, messages, !is_unfit))
		return false;
	if (frame->id <= s->acked)
		return true;
	if (frame->id != s->framed && !is_entry_end(session, frame->id))
		return false;
	if (unlikely(frame->flags & ACK_REFUSED))
		stream_mark_refused(session, frame->id, pools, frame->flags & ACK_IGNORED);
	s->acked = frame->id == s->framed ? s->sent : frame->id;
	session->worker->acked = true;
	count_delay(session, changed);
	return true;
}

static bool
is_fit(const struct replica_session *session)
{
	return lacks_is_fit(session->peer) && !shortfall_makes_unfit(session);
}

/* ACK stays due if the link has no room. Older peers send no messages, and get no count. A cluster
 * with such a peer has no pools. */
static void
write_ack(struct replica_session *session, struct replica_ack *ack)
{
	const struct replicate_transport *transport = session->worker->replicate->transport;
	static const uint8_t room_flags[] = {
	    [POOL_ROOM_FULL] = ACK_FULL, [POOL_ROOM_LOW] = ACK_FULL | ACK_LOW};
	const struct room_report report = reserve_report(session->worker->replicate);
	const uint64_t pools = !ack->refuses ? report.pools
	    : ack->ignores                   ? POOL_SET_ALL
					     : ack->pools;
	const uint64_t words[] = {
	    ack->time, htole64(ack->messages), htole64(ack->received), htole64(pools)};
	const size_t count = pools != POOL_SET_ALL ? 4 : ack->received != 0 ? 3 : 1;
	char *body =
	    edit_receiver_report(session) ? transport->frame(session->link, sizeof(words)) : NULL;

	if (body == NULL)
		return;
	memcpy(body, words, sizeof(words));
	session->ack_sent = true;
	if (!ack->refuses || report.room == POOL_ROOM_FREE)
		session->report = report;
	session->ack_was_fit = !ack->unfit && is_fit(session);
	transport->frame_end(session->link, FRAME_ACK,
	    (ack->refuses ? ACK_REFUSED : 0) | (ack->ignores ? ACK_IGNORED : 0) |
		(session->ack_was_fit ? 0 : ACK_UNFIT) | room_flags[report.room] |
		(report.takes_copies ? ACK_TAKES_COPIES : 0),
	    ack->position, body + count * sizeof(words[0]));
	ack->due = ack->is_deferred = ack->refuses = ack->ignores = false;
}

static void
write_held_ack(struct replica_session *session, const struct replicate_disk *disk)
{
	if (session->held_ack.due && disk->is_synced(session->link, session->held_until))
		write_ack(session, &session->held_ack);
}

/* One ACK at a time waits for the disk. It does not follow later records, or a steady stream would
 * keep it waiting for ever. The session's own ACK stays due meanwhile. */
static void
send_synced_ack(struct replica_session *session, const struct replicate_disk *disk)
{
	struct replica_ack *ack = &session->ack, *held = &session->held_ack;
	const bool is_news = !held->due || ack->position != held->position ||
	    ack->received != held->received || ack->messages != held->messages || ack->refuses;

	write_held_ack(session, disk);
	if (!held->due && is_news) {
		*held = *ack;
		held->unfit = !is_fit(session);
		ack->refuses = ack->ignores = false;
		session->held_until = disk->position(session->link);
		write_held_ack(session, disk);
	}
	ack->due = held->due;
}

void
replica_session_send_ack(struct replica_session *session)
{
	const struct replicate_disk *disk;

	if (!session->ack.due)
		return;
	ASSERT(session_is_up(session));
	disk = session->worker->replicate->options.disk;
	if (unlikely(disk != NULL))
		send_synced_ack(session, disk);
	else
		write_ack(session, &session->ack);
}

/* A refusal is reported at once, because it fails all writes since the last ACK. So is a missed edit. */
void
replica_session_owe_ack(struct replica_session *session, const struct frame *frame)
{
	if ((frame->flags & DATA_UNHURRIED) && !session->ack.refuses &&
	    session->receiver.reports.len == 0 && session->worker->replicate->options.disk == NULL)
		session->ack.is_deferred = true;
	else
		session->ack.due = true;
}

static bool
has_reported_room(const struct replica_session *session)
{
	const struct room_report report = reserve_report(session->worker->replicate);

	return session->report.room == report.room && session->report.pools == report.pools &&
	    session->report.takes_copies == report.takes_copies;
}

void
replica_session_report_fit(struct replica_session *session)
{
	if (session->outgoing ||
	    (session->ack_sent && session->ack_was_fit == is_fit(session) &&
		has_reported_room(session)))
		return;
	session->ack.due = true;
	replica_session_send_ack(session);
}

/* ---------------------------------------------------------------- frames */

/* Whether frames of TYPE belong to a round in which two nodes compare. */
static bool
is_comparing(enum frame_type type)
{
	switch (type) {
	case FRAME_DIGESTS:
	case FRAME_DIFFER:
	case FRAME_LIST:
	case FRAME_WANT:
	case FRAME_GONE:
	case FRAME_COMPARED:
		return true;
	default:
		return false;
	}
}

/* Asks for anti-entropy where one of the two nodes judged the frame by a topology by which they share
 * something else than by the other's: the sender chose the receivers by its own, and the receiver
 * decides by its own what the sender may change. The round that came with the new topology may have
 * been over before the frame came. For frames of a round it also matters that the sender's topology
 * is the later one; for the others the round that comes with it is enough. */
void
replica_session_check_epoch(struct replica_session *session, const struct frame *frame)
{
	const struct replicate_worker *w = session->worker;
	bool anti_entropy = frame->type == FRAME_REPLICATE ? frame->flags & DATA_ANTI_ENTROPY
							   : is_comparing(frame->type);

	if (frame->type != FRAME_REPLICATE && !anti_entropy)
		return;
	if (unlikely(frame->epoch > w->placement.epoch))
		partial_note_ahead(w->replicate, frame->epoch);
	if (frame->epoch < placement_since(w, session->node) ||
	    (anti_entropy && frame->epoch > w->placement.epoch))
		lacks_request_changes(session->peer, "a frame is from another topology");
}

void
replica_session_note_progress(struct replica_session *session, size_t bytes)
{
	struct replicate_peer *peer = session->peer;

	if (unlikely(bytes > LARGE_WRITE))
		store_relaxed(&peer->freshness.large_write_at, peer->transport->clock());
}

/* Counts the time that it takes to apply what a round brings, so that this node asks for more a little later where it
 * has clients. */
static bool
apply_paced(struct replica_session *session, const struct frame *frame)
{
	struct replicate_worker *w = session->worker;
	uint64_t began = w->replicate->transport->clock();
	bool valid = apply_data(session, frame);

	if (frame->flags & DATA_ANTI_ENTROPY)
		pace_worked(&w->pace, PACE_COMPARING, began, w->replicate->transport->clock());
	return valid;
}

/* Another worker may already serve the keys of a peer that has failed over. */
static bool
apply_fenced(struct replica_session *session, const struct frame *frame)
{
	bool valid;

	session->receiver.fence = takeover_enter(session->peer);
	valid = session->worker->busy ? apply_paced(session, frame) : apply_data(session, frame);
	takeover_leave(session->peer);
	return valid;
}

static bool
receive(struct replica_session *session, const struct frame *frame)
{
	if (frame->type == FRAME_REPLICATE && (frame->flags & DATA_EDITS))
		return edit_receiver_take(session, frame);
	if (frame->type == FRAME_WANT && (frame->flags & WANT_REPORTS))
		return edit_sender_take_reports(session, frame->body);
	if (frame->type == FRAME_WANT && (frame->flags & WANT_CREDIT))
		return credit_receive(session, frame);
	replica_session_check_epoch(session, frame);
	switch (frame->type) {
	case FRAME_REPLICATE:
		if (unlikely(DURABLE(FENCE, session->worker)))
			return apply_fenced(session, frame);
		return unlikely(session->worker->busy) ? apply_paced(session, frame)
						       : apply_data(session, frame);
	case FRAME_ACK:
		return receive_ack(session, frame);
	case FRAME_WALL_CLOCK:
		return wall_clock_receive(session, frame);
	case FRAME_HEAT:
		return heat_receive(session, frame);
	default:
		return anti_entropy_receive(session, frame);
	}
}

/* Whether the end of the turn must visit the sessions because of FRAME. The frames of busy streams
 * are too frequent for that. An ACK changes only the lag, which the next batch counts too. */
static bool
needs_visit(const struct replica_session *session, const struct frame *frame)
{
	if (frame->type == FRAME_ACK)
		return !session->worker->gather.is_waiting;
	return frame->type != FRAME_REPLICATE || !(frame->flags & DATA_UNHURRIED) ||
	    session->ack.due || applier_is_busy(&session->receiver.applier);
}

bool
replica_session_receive(struct replica_session *session, const struct frame *frame)
{
	struct frame rest;
	bool is_valid;

	ASSERT(replicate_worker_is_own(session->worker) && session_is_up(session));
	if (unlikely(frame->flags & DATA_NOTES) && frame->type == FRAME_REPLICATE) {
		rest = *frame;
		if (!(is_valid = notes_receive(session, &rest)) || rest.body.len == 0)
			return is_valid;
		frame = &rest;
	}
	is_valid = receive(session, frame);
	if (needs_visit(session, frame))
		session->worker->is_quiet = false;
	return is_valid;
}

bool
replica_session_send(struct replica_session *session, enum frame_type type, uint8_t flags,
    uint64_t id, const void *body, size_t len)
{
	const struct replicate_transport *transport = session->worker->replicate->transport;
	char *p = session_is_up(session) ? transport->frame(session->link, len) : NULL;

	if (p != NULL)
		transport->frame_end(session->link, type, flags, id, mempcpy(p, body, len));
	return p != NULL;
}

bool
replica_session_send_gone(
    struct replica_session *session, struct slice key, uint64_t seqno, uint8_t flags)
{
	ASSERT(key.len <= STORE_KEY_MAX && seqno > 0 && seqno <= STORE_SEQNO_MAX);
	return replica_session_send(session, FRAME_GONE, flags, seqno, key.ptr, key.len);
}

bool
replica_session_send_want(struct replica_session *session, struct slice keys, uint8_t flags)
{
	ASSERT(keys.len <= FRAME_BODY_MAX);
	return replica_session_send(session, FRAME_WANT, flags, 0, keys.ptr, keys.len);
}
