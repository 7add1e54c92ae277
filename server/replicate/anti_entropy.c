/* server/replicate/anti_entropy.c: see anti_entropy.h.
 *
 *	initiator                                  responder
 *	computes a digest of each partition of the keys that both hold
 *	                --- DIGESTS -->            computes its own, compares
 *	                <-- DIFFER(partitions) --
 *	lists its items of these partitions        likewise
 *	                <-- LIST, COMPARED(lists) -->
 *	asks for the listed items that it needs
 *	                <-- WANT -->               answered with DATA
 *	reports each listed item that must go
 *	                <-- GONE -->
 *	                <-- COMPARED(wants) -->    has asked for all that it wants
 *	                <-- COMPARED(sent) -->     has sent all that the other wanted: over
 *
 * A partial round has no digests, and lists only the keys that have changed (partial/exchange.h).
 *
 * Changes go on meanwhile and take their usual way. What they make differ is listed in vain.
 *
 * All workers walk over the store for the round (round_walk.h). The rest runs in slices, at the end
 * of the turns of the session's worker (pace.h).
 *
 * A node lists no faster than the other one compares and gets what it wants: each LIST frame is answered by a WANT frame
 * with the flag WANT_LISTED, and only LISTS_UNANSWERED of them may be without an answer. So the queue of wanted keys
 * stays short however much is missing, and items are sent while they are still in the processor's cache. DIGESTS and
 * DIFFER say by the flag ROUND_ANSWERS whether their sender answers. One that does not may fill the queue: what does not
 * fit is left for another round.
 */
#include "server/replicate/anti_entropy.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "server/core/durable.h"
#include "server/replicate/edits/mend.h"
#include "server/replicate/gone.h"
#include "server/replicate/notes.h"
#include "server/replicate/partial/exchange.h"
#include "server/replicate/placement.h"
#include "server/replicate/round.h"
#include "server/replicate/session.h"
#include "server/replicate/shortfall.h"
#include "server/replicate/state.h"
#include "server/replicate/trace.h"

#define DIFFER_BODY sizeof(struct digest_set)
#define DIGEST_BODY (sizeof(uint64_t) * DIGEST_PARTS)

/* Nothing more is listed while the edit logs have more jobs for the round. */
#define JOBS_MAX 1024u

/* How many LIST frames wait for an answer at most. */
#define LISTS_UNANSWERED 8u

/* ---------------------------------------------------------------- begin and end */

void
anti_entropy_repeat(struct replica_session *session)
{
	ASSERT(replicate_worker_is_own(session->worker));
	session->anti_entropy->repeat = true;
}

/* An initiator that has sent nothing yet drops its digests, and starts afresh in begin_digests. */
void
anti_entropy_take_placement(struct replica_session *session)
{
	struct anti_entropy *ae = session->anti_entropy;

	ASSERT(replicate_worker_is_own(session->worker));
	round_walk_follow(&ae->walk);
	if (!placement_changes_shared(session))
		return;
	ae->repeat = true;
	if (ae->round.initiator && ae->state == ANTI_ENTROPY_DIGESTS)
		round_walk_reset(&ae->walk);
}

bool
anti_entropy_is_outdated(const struct replica_session *session)
{
	return session->anti_entropy->round.epoch < placement_since(session->worker, session->node);
}

static struct anti_entropy *
anti_entropy_new(struct replica_session *session, uint64_t seed, bool initiator, bool background)
{
	struct anti_entropy *ae = calloc(1, sizeof(*ae));

	ASSERT(session->anti_entropy == NULL);
	if (ae == NULL || !backlog_init(&ae->queue, QUEUE_BYTES)) {
		free(ae);
		return NULL;
	}
	ae->round = (struct lacks_round){.initiator = initiator, .background = background};
	ae->session = session;
	ae->inbox.session = session;
	ae->inbox.initiator = initiator;
	ae->seqno = store_seqno(session->worker->replicate->store);
	digest_init(&ae->mine, seed);
	ae->walk.session = session;
	session->anti_entropy = ae;
	lacks_round_begin(session, &ae->round);
	if (!background) {
		bump_relaxed(&session->counts.comparisons, 1);
		trace_peer(session->peer, "resync begins", initiator ? "due here" : "due there");
	}
	return ae;
}

static void
set_mends(struct anti_entropy *ae, bool mends)
{
	if (mends != ae->mends)
		(void)__atomic_add_fetch(
		    &ae->session->peer->mend_rounds, mends ? 1 : UINT32_MAX, __ATOMIC_RELEASE);
	ae->mends = mends;
}

static uint8_t
opening_flags(const struct anti_entropy *ae)
{
	return ROUND_ANSWERS | (shortfall_is_torn(ae->session->peer) ? ROUND_MENDS : 0);
}

static void
take_opening_flags(struct anti_entropy *ae, uint8_t flags)
{
	ae->answers = flags & ROUND_ANSWERS;
	ae->is_skipped = ae->round.background && ((flags | opening_flags(ae)) & ROUND_MENDS);
	set_mends(ae, (flags & ROUND_MENDS) && !ae->round.background);
}

static void
anti_entropy_free(struct replica_session *session)
{
	struct anti_entropy *ae = session->anti_entropy;

	set_mends(ae, false);
	partial_exchange_end(ae);
	round_walk_reset(&ae->walk);
	round_walk_end_turn(&ae->walk);
	stream_rewind(session, &ae->stream);
	backlog_fini(&ae->queue);
	lacks_round_end(session, &ae->round);
	free(ae);
	session->anti_entropy = NULL;
}

void
anti_entropy_begin(struct replica_session *session, bool background)
{
	uint64_t seed = add_relaxed(&session->worker->replicate->random, 0x9e3779b97f4a7c15u);

	ASSERT(lacks_begins_rounds(session) && session_is_up(session));
	ASSERT(!anti_entropy_runs(session, false));
	anti_entropy_abort(session);
	if (anti_entropy_new(session, seed, true, background) == NULL)
		anti_entropy_request(session->peer, "no memory for the last resync");
}

bool
anti_entropy_runs(const struct replica_session *session, bool background)
{
	return session->anti_entropy != NULL &&
	    session->anti_entropy->round.background == background;
}

bool
anti_entropy_closes_gap(const struct replica_session *session)
{
	return session->anti_entropy != NULL && session->anti_entropy->syncs;
}

void
anti_entropy_repaired(struct replica_session *session, uint64_t seqno)
{
	if (anti_entropy_runs(session, true) && seqno <= session->anti_entropy->seqno)
		bump_relaxed(&session->counts.differences, 1);
}

void
anti_entropy_abort(struct replica_session *session)
{
	const struct anti_entropy *ae = session->anti_entropy;

	if (ae == NULL)
		return;
	if (!ae->round.background && ae->round.initiator && ae->state == ANTI_ENTROPY_DIGESTS)
		lacks_request_changes(session->peer, "the last resync was interrupted");
	else if (!ae->round.background && (ae->round.initiator || ae->ends_sent[END_SENT]))
		lacks_round_repeat(session, &ae->round, "the last resync was interrupted");
	anti_entropy_free(session);
}

/* ---------------------------------------------------------------- sending */

static const struct replicate_transport *
transport_of(const struct anti_entropy *ae)
{
	return ae->session->worker->replicate->transport;
}

static bool
is_incomplete(const struct anti_entropy *ae)
{
	return ae->repeat || ae->inbox.failed;
}

/* Sends a frame of the round, with the flag ROUND_ANSWERS where it is DIFFER. False where the link takes nothing
 * more. */
static bool
send_frame(struct anti_entropy *ae, enum frame_type type, const void *body, size_t n)
{
	uint8_t flags = type == FRAME_DIFFER ? opening_flags(ae) : 0;

	if (type == FRAME_COMPARED && DURABLE(WHOLE_ROUND, ae->session->worker) &&
	    is_incomplete(ae))
		flags = ROUND_INCOMPLETE;
	return replica_session_send(ae->session, type, flags, ae->mine.seed, body, n);
}

static bool
send_digests(struct anti_entropy *ae)
{
	char *body = transport_of(ae)->frame(ae->session->link, DIGEST_BODY);

	ASSERT(ae->round.initiator && ae->state == ANTI_ENTROPY_DIGESTS);
	if (body == NULL)
		return false;
	for (unsigned i = 0; i < DIGEST_PARTS; i++) {
		uint64_t part = htole64(ae->mine.parts[i]);

		memcpy(body + sizeof(part) * i, &part, sizeof(part));
	}
	transport_of(ae)->frame_end(ae->session->link, FRAME_DIGESTS,
	    opening_flags(ae) | (ae->round.background ? ROUND_BACKGROUND : 0) |
		(lacks_has_gap(ae->session->peer) ? ROUND_SYNCS : 0),
	    ae->mine.seed, body + DIGEST_BODY);
	return true;
}

/* The partitions that differ are known: begins to list their items. Without any there is
 * nothing to walk for. */
static void
list_begin(struct anti_entropy *ae, unsigned differing)
{
	ASSERT(differing <= DIGEST_PARTS);
	ae->state = ANTI_ENTROPY_LISTS;
	round_walk_reset(&ae->walk);
	ae->walk.is_complete = differing == 0;
	bump_relaxed(&ae->session->counts.parts_compared, DIGEST_PARTS);
	bump_relaxed(&ae->session->counts.parts_differing, differing);
}

/* Compares the digests of both nodes and sends the partitions that differ. Where the link takes
 * nothing more, the next slice tries again. */
static void
send_differ(struct anti_entropy *ae)
{
	struct digest_set set;
	unsigned differing =
	    digest_differ(&ae->mine, ae->is_skipped ? &ae->mine : &ae->theirs, &ae->differing);

	ASSERT(!ae->round.initiator && ae->state == ANTI_ENTROPY_DIGESTS);
	for (unsigned i = 0; i < DIGEST_PARTS / 64; i++)
		set.bits[i] = htole64(ae->differing.bits[i]);
	if (send_frame(ae, FRAME_DIFFER, &set, sizeof(set)))
		list_begin(ae, differing);
}

/* The two nodes of a partial round have each other's keys. If one needs a full round, the next slice
 * ends this one. */
static void
list_begin_partial(struct anti_entropy *ae)
{
	ae->state = ANTI_ENTROPY_LISTS;
	round_walk_reset(&ae->walk);
}

static void
send_list(struct anti_entropy *ae)
{
	ASSERT(ae->listed <= LIST_BODY);
	if (ae->listed > 0) {
		if (send_frame(ae, FRAME_LIST, ae->list, ae->listed))
			ae->unanswered++;
		else
			ae->repeat = true;
	}
	ae->listed = 0;
}

/* Sends the end of a KIND, once. Where the link takes nothing more, the next slice tries again. */
static void
send_end(struct anti_entropy *ae, char kind)
{
	bool *sent = &ae->ends_sent[(unsigned char)kind];

	if (!*sent)
		*sent = send_frame(ae, FRAME_COMPARED, &kind, 1);
}

/* ---------------------------------------------------------------- the walks */

/* Whether the peer has enough to compare and to receive: nothing more is listed for the moment. */
static bool
list_pauses(const struct anti_entropy *ae)
{
	return transport_of(ae)->unsent(ae->session->link) > LIST_UNSENT ||
	    ae->queue.head - ae->stream.sent > QUEUE_LISTS ||
	    load_relaxed(&ae->session->peer->round_jobs) >
	    (mend_is_due(ae->session) ? MEND_JOBS_MAX : JOBS_MAX) ||
	    (ae->answers && ae->unanswered >= LISTS_UNANSWERED);
}

void
round_begin_pass(struct anti_entropy *ae, enum pass_kind kind)
{
	if (!round_walk_begin(&ae->walk, &ae->round, kind, ae->mine.seed, &ae->differing))
		transport_of(ae)->fail(ae->session->link);
}

/* The initiator may have waited for long, and has not looked at any item yet. So its round begins
 * only now, and also serves the requests and the topologies of the meantime. That is not so if the
 * peer has left, or still wants keys that a replaced round has listed under an earlier topology. */
static void
begin_digests(struct anti_entropy *ae)
{
	if (ae->session->node != NODE_NONE && ae->stream.sent == ae->queue.head) {
		const struct lacks_round before = ae->round;

		lacks_round_begin(ae->session, &ae->round);
		if (!before.background)
			lacks_round_end(ae->session, &before);
		ae->repeat = false;
	}
	if (!ae->round.background) {
		partial_exchange_end(ae);
		partial_exchange_begin(ae);
	}
}

/* True when the digests are complete. */
static bool
walk_digests(struct anti_entropy *ae)
{
	if (!round_walk_has_begun(&ae->walk))
		round_begin_pass(ae, PASS_DIGESTS);
	return round_walk_read_digest(&ae->walk, &ae->mine);
}

/* Sends what the walk has listed, until the time UNTIL. True when no item is left. */
static bool
walk_lists(struct anti_entropy *ae, uint64_t until)
{
	if (!round_walk_has_begun(&ae->walk)) {
		if (list_pauses(ae) || !(ae->round.background || round_walk_take_turn(&ae->walk)))
			return false;
		round_begin_pass(ae, ae->round.is_partial ? PASS_CHANGED_ITEMS : PASS_ITEMS);
	}
	while (!list_pauses(ae)) {
		ae->listed +=
		    round_walk_read_list(&ae->walk, ae->list + ae->listed, LIST_SENT - ae->listed);
		if (ae->listed < LIST_SENT)
			break;
		send_list(ae);
		if (transport_of(ae)->clock() >= until)
			break;
	}
	ae->repeat |= ae->walk.has_omitted;
	return round_walk_is_done(&ae->walk);
}

/* ---------------------------------------------------------------- what the peer reports */

/* Whether a round with FRAME cannot show that a durable replica has all items. */
static bool
spoils_round(const struct replica_session *session, const struct frame *frame)
{
	return DURABLE(WHOLE_ROUND, session->worker) &&
	    (frame->epoch < placement_since(session->worker, session->node) ||
		(frame->type == FRAME_COMPARED && (frame->flags & ROUND_INCOMPLETE)));
}

static void
note_epoch(struct anti_entropy *ae, const struct frame *frame)
{
	ae->repeat |= spoils_round(ae->session, frame);
	ae->round.is_mixed |=
	    frame->epoch < placement_since(ae->session->worker, ae->session->node);
}

/* The peer begins a round, on a session that came from it. One that was under way there is over. */
static struct anti_entropy *
begin_answer(struct replica_session *session, const struct frame *frame, bool background)
{
	struct anti_entropy *ae = session->anti_entropy;

	if (ae != NULL && ae->round.initiator)
		return NULL;
	if (ae != NULL)
		anti_entropy_free(session);
	ae = anti_entropy_new(session, frame->id, false, background);
	if (ae == NULL)
		return NULL;
	take_opening_flags(ae, frame->flags);
	note_epoch(ae, frame);
	ae->syncs = frame->flags & ROUND_SYNCS;
	return ae;
}

static bool
receive_initiator_keys(struct replica_session *session, const struct frame *frame)
{
	struct anti_entropy *ae = session->anti_entropy;

	if (ae == NULL || ae->round.initiator || ae->state != ANTI_ENTROPY_WAITS ||
	    ae->mine.seed != frame->id) {
		if ((ae = begin_answer(session, frame, false)) == NULL)
			return false;
		partial_exchange_begin(ae);
	}
	ae->state = frame->flags & ROUND_MORE ? ANTI_ENTROPY_WAITS : ANTI_ENTROPY_DIGESTS;
	return partial_exchange_receive(ae, frame);
}

static bool
receive_responder_keys(struct anti_entropy *ae, const struct frame *frame)
{
	if (!(frame->flags & ROUND_PARTIAL) || !partial_exchange_receive(ae, frame))
		return false;
	take_opening_flags(ae, frame->flags);
	if (!(frame->flags & ROUND_MORE))
		list_begin_partial(ae);
	return true;
}

static bool
receive_digests(struct replica_session *session, const struct frame *frame)
{
	struct anti_entropy *ae;

	if (frame->flags & ROUND_PARTIAL)
		return receive_initiator_keys(session, frame);
	if (frame->body.len != DIGEST_BODY ||
	    (ae = begin_answer(session, frame, frame->flags & ROUND_BACKGROUND)) == NULL)
		return false;
	digest_init(&ae->theirs, frame->id);
	for (unsigned i = 0; i < DIGEST_PARTS; i++) {
		uint64_t part;

		memcpy(&part, frame->body.ptr + sizeof(part) * i, sizeof(part));
		ae->theirs.parts[i] = le64toh(part);
	}
	return true;
}

static bool
receive_differ(struct anti_entropy *ae, const struct frame *frame)
{
	struct slice body = frame->body;
	unsigned differing = 0;

	if (ae->state != ANTI_ENTROPY_WAITS || !ae->round.initiator)
		return false;
	if (ae->round.is_partial)
		return receive_responder_keys(ae, frame);
	if (body.len != DIFFER_BODY)
		return false;
	take_opening_flags(ae, frame->flags);
	memcpy(&ae->differing, body.ptr, DIFFER_BODY);
	for (unsigned i = 0; i < DIGEST_PARTS / 64; i++) {
		ae->differing.bits[i] = le64toh(ae->differing.bits[i]);
		differing += (unsigned)__builtin_popcountll(ae->differing.bits[i]);
	}
	list_begin(ae, differing);
	return true;
}

static bool
receive_end(struct anti_entropy *ae, struct slice body)
{
	if (body.len != 1 || (unsigned char)body.ptr[0] >= END_KINDS)
		return false;
	ae->ends_received[(unsigned char)body.ptr[0]] = true;
	return true;
}

bool
anti_entropy_receive(struct replica_session *session, const struct frame *frame)
{
	struct anti_entropy *ae = session->anti_entropy;

	ASSERT(frame->type >= FRAME_DIGESTS && frame->type <= FRAME_COMPARED);
	if (frame->type == FRAME_DIGESTS)
		return receive_digests(session, frame);
	if (frame->type == FRAME_WANT)
		return round_receive_want(session, frame);
	if (frame->type == FRAME_GONE)
		return gone_receive(session, frame);
	/* The frame may be of a round that this node has given up. */
	if (ae == NULL || frame->id != ae->mine.seed)
		return true;
	note_epoch(ae, frame);
	if (frame->type == FRAME_DIFFER)
		return receive_differ(ae, frame);
	if (frame->type == FRAME_LIST)
		return inbox_take(&ae->inbox, frame->body);
	return receive_end(ae, frame->body);
}

/* ---------------------------------------------------------------- slices */

static void
continue_opening(struct anti_entropy *ae, uint64_t until)
{
	if (ae->round.initiator && !round_walk_has_begun(&ae->walk))
		begin_digests(ae);
	if (!(ae->round.is_partial ? partial_exchange_send(ae, until) : walk_digests(ae)))
		return;
	if (!ae->round.initiator && ae->round.is_partial)
		list_begin_partial(ae);
	else if (!ae->round.initiator)
		send_differ(ae);
	else if (ae->round.is_partial || send_digests(ae))
		ae->state = ANTI_ENTROPY_WAITS;
}

/* Continues the walk of the present state, and goes on to the next state after its end. */
static void
continue_walk(struct anti_entropy *ae, uint64_t until)
{
	if (ae->state == ANTI_ENTROPY_DIGESTS) {
		continue_opening(ae, until);
	} else if (ae->state == ANTI_ENTROPY_LISTS && walk_lists(ae, until)) {
		if (ae->session->credit.grant == 0)
			round_walk_end_turn(&ae->walk);
		send_list(ae);
		if (notes_send_clock(ae->session))
			send_end(ae, END_LISTS);
		if (ae->ends_sent[END_LISTS])
			ae->state = ANTI_ENTROPY_ENDS;
	} else if (ae->state == ANTI_ENTROPY_ENDS && ae->unanswered == 0 &&
	    ae->stream.sent == ae->queue.head) {
		/* Another round would have listed the items that waited for credit. */
		round_walk_end_turn(&ae->walk);
	}
}

/* Whether each difference is sent, or has its job. */
static bool
has_answered(const struct anti_entropy *ae)
{
	return ae->ends_received[END_WANTS] && ae->stream.sent == ae->queue.head &&
	    ae->ends_sent[END_WANTS];
}

/* Returns false if a mend needs another round. This one would wait for the mend's jobs for ever. */
static bool
serves_mend(struct anti_entropy *ae)
{
	if (!DURABLE(MEND, ae->session->worker) || ae->round.background || !has_answered(ae))
		return true;
	if (!is_incomplete(ae))
		mend_note_compared(ae->session, &ae->round);
	set_mends(ae, false);
	return !ae->round.initiator || !mend_needs_round(ae->session);
}

/* When the initiator closes a gap, its waits count this node for the writes that the stream has
 * skipped. So those must be on the disk, like the writes that an ACK covers. */
static bool
may_end(struct anti_entropy *ae)
{
	const struct replicate_disk *disk = ae->session->worker->replicate->options.disk;

	if (!ae->syncs || disk == NULL)
		return true;
	if (!ae->ends_received[END_SENT])
		return false;
	if (ae->sync_until == 0)
		ae->sync_until = disk->position(ae->session->link);
	return disk->is_synced(ae->session->link, ae->sync_until);
}

static void
answer_peer(struct anti_entropy *ae, uint64_t until)
{
	struct replica_session *session = ae->session;
	uint64_t sent = session->counts.sent;

	if (ae->ends_received[END_LISTS] && inbox_is_empty(&ae->inbox))
		send_end(ae, END_WANTS);
	if (ae->stream.sent < ae->queue.head && credit_is_left(&session->credit))
		stream_send(session, &ae->stream, &ae->queue, true, until);
	credit_exchange(session);
	if (has_answered(ae) && load_acquire(&session->peer->round_jobs) == 0 && may_end(ae))
		send_end(ae, END_SENT);
	sent = session->counts.sent - sent;
	bump_relaxed(&session->counts.compared_sent, sent);
	if (sent > 0 && !ae->round.background)
		(void)add_relaxed(&session->worker->replicate->progress, 1);
}

static void
finish(struct anti_entropy *ae)
{
	struct replica_session *session = ae->session;

	lacks_round_finish(session, &ae->round, is_incomplete(ae), ae->inbox.leaves);
	bump_relaxed(&session->counts.partial_resyncs, ae->round.is_partial);
	if (ae->round.background)
		bump_relaxed(&session->counts.checks, 1);
	else if (!is_incomplete(ae) && !ae->inbox.leaves)
		trace_peer(session->peer, "resync ends",
		    ae->round.is_partial ? "the changed items are compared"
					 : "all items are compared");
	anti_entropy_free(session);
}

/* Nothing is compared before the worker knows that no item is stale. */
static bool
waits_for_marks(const struct anti_entropy *ae)
{
	const struct replicate_worker *w = ae->session->worker;

	return (ae->state == ANTI_ENTROPY_DIGESTS && w->placement.stale != NULL) ||
	    load_acquire(&w->replicate->suspended) || replicate_discards(w->replicate);
}

void
anti_entropy_slice(struct replica_session *session, uint64_t until)
{
	struct anti_entropy *ae = session->anti_entropy;

	ASSERT(replicate_worker_is_own(session->worker) && session_is_up(session));
	if (waits_for_marks(ae))
		return;
	if (ae->round.is_partial && ae->needs_full && ae->state == ANTI_ENTROPY_LISTS) {
		if (ae->round.initiator)
			anti_entropy_request(session->peer, "a partial resync is not possible");
		anti_entropy_free(session);
		return;
	}
	if (!ae->round.background && inbox_is_due(&ae->inbox))
		(void)add_relaxed(&session->worker->replicate->progress, 1);
	inbox_compare(&ae->inbox, until);
	answer_peer(ae, until);
	continue_walk(ae, until);
	if (!serves_mend(ae))
		anti_entropy_abort(session);
	else if (ae->state == ANTI_ENTROPY_ENDS && ae->ends_sent[END_SENT] &&
	    ae->ends_received[END_SENT])
		finish(ae);
}

bool
anti_entropy_can_go_on(const struct replica_session *session)
{
	const struct anti_entropy *ae = session->anti_entropy;

	if (waits_for_marks(ae))
		return false;
	if (inbox_is_due(&ae->inbox))
		return true;
	if (ae->stream.sent < ae->queue.head)
		return credit_is_left(&session->credit) && stream_can_send(session, &ae->stream);
	if (ae->state == ANTI_ENTROPY_DIGESTS)
		return ae->round.is_partial ? partial_exchange_can_send(ae)
					    : round_walk_has_news(&ae->walk);
	if (ae->state != ANTI_ENTROPY_LISTS || list_pauses(ae))
		return false;
	return round_walk_has_begun(&ae->walk) ? round_walk_has_news(&ae->walk)
					       : !round_walk_awaits_turn(&ae->walk);
}
