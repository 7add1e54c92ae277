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
#include "server/replicate/compare.h"
#include "server/replicate/edits/mend.h"
#include "server/replicate/gone.h"
#include "server/replicate/inbox.h"
#include "server/replicate/mutation.h"
#include "server/replicate/placement.h"
#include "server/replicate/round_walk.h"
#include "server/replicate/session.h"
#include "server/replicate/shortfall.h"
#include "server/replicate/state.h"
#include "server/replicate/trace.h"

#define DIFFER_BODY sizeof(struct digest_set)
#define DIGEST_BODY (sizeof(uint64_t) * DIGEST_PARTS)

/* A list is sent when it has LIST_SENT bytes. The rest of LIST_BODY is for its last item. */
#define LIST_SENT   ((size_t)16 << 10)
#define LIST_BODY   (LIST_SENT + LISTED_HEAD + STORE_KEY_MAX)
#define LIST_UNSENT ((size_t)128 << 10) /* the walk pauses while the link has more to send */

/* Nothing more is listed while the edit logs have more jobs for the round. */
#define JOBS_MAX 1024u

/* How many LIST frames wait for an answer at most. */
#define LISTS_UNANSWERED 8u

/* Bytes of the queue of keys that the peer wants, and above which nothing more is listed. Keys that do not fit wait for
 * another round. */
#define QUEUE_BYTES ((size_t)4 << 20)
#define QUEUE_LISTS ((size_t)256 << 10)

enum {
	ROUND_ANSWERS = 1,    /* a flag of DIGESTS and DIFFER: the sender answers each LIST frame */
	ROUND_BACKGROUND = 2, /* a flag of DIGESTS */
	ROUND_INCOMPLETE = 4, /* a flag of COMPARED: the sender has left something out */
	ROUND_SYNCS = 8,      /* a flag of DIGESTS: see may_end */
	ROUND_MENDS = 16,     /* a flag of DIGESTS and DIFFER: see shortfall_note_torn */
};

/* What a COMPARED frame says in its one byte: the sender has listed all,
 * asked for all, sent all. */
enum { END_LISTS, END_WANTS, END_SENT, END_KINDS };

enum anti_entropy_state {
	ANTI_ENTROPY_DIGESTS, /* computes digests, then sends or compares them */
	ANTI_ENTROPY_WAITS,   /* the initiator waits for DIFFER */
	ANTI_ENTROPY_LISTS,   /* lists the items of the partitions that differ */
	ANTI_ENTROPY_ENDS     /* all is listed; until both have sent all */
};

/* One round, of one session. */
struct anti_entropy {
	struct replica_session *session;
	struct lacks_round round;
	bool repeat;    /* something is left for another round */
	uint64_t seqno; /* of the store when it began: later writes may still be in flight */
	enum anti_entropy_state state;
	bool ends_sent[END_KINDS], ends_received[END_KINDS];
	bool mends;          /* it counts in the peer's MEND_ROUNDS */
	bool is_skipped;     /* a background round is too slow for a mend, so it finds nothing */
	bool answers;        /* the peer answers each LIST frame */
	unsigned unanswered; /* LIST frames without an answer */
	bool syncs;          /* the initiator has sent ROUND_SYNCS */
	uint64_t sync_until; /* a position of the journal; 0 = not known yet */

	/* The walk over the store: of digests, then of lists. */
	struct round_walk walk;
	struct digest mine, theirs; /* their seed is the id of the round */
	struct digest_set differing;
	size_t listed; /* bytes of LIST */
	char list[LIST_BODY];

	/* The keys that the peer wants, and how far they are sent. */
	struct backlog queue;
	struct stream stream;

	struct inbox inbox; /* what the peer has listed */
};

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
	if (!ae->round.background && (ae->round.initiator || ae->ends_sent[END_SENT]))
		anti_entropy_request(session->peer, "the last resync was interrupted");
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

static void
begin_pass(struct anti_entropy *ae, const struct digest_set *parts)
{
	if (!round_walk_begin(&ae->walk, &ae->round, ae->mine.seed, parts))
		transport_of(ae)->fail(ae->session->link);
}

/* The initiator may have waited for long, and has not looked at any item yet. So its round begins
 * only now, and also serves the requests and the topologies of the meantime. That is not so if the
 * peer has left, or still wants keys that a replaced round has listed under an earlier topology. */
static void
begin_digests(struct anti_entropy *ae)
{
	if (ae->round.initiator && ae->session->node != NODE_NONE &&
	    ae->stream.sent == ae->queue.head) {
		const struct lacks_round before = ae->round;

		lacks_round_begin(ae->session, &ae->round);
		if (!before.background)
			lacks_round_end(ae->session, &before);
		ae->repeat = false;
	}
	begin_pass(ae, NULL);
}

/* True when the digests are complete. */
static bool
walk_digests(struct anti_entropy *ae)
{
	if (!round_walk_has_begun(&ae->walk))
		begin_digests(ae);
	return round_walk_read_digest(&ae->walk, &ae->mine);
}

/* Sends what the walk has listed, until the time UNTIL. True when no item is left. */
static bool
walk_lists(struct anti_entropy *ae, uint64_t until)
{
	if (!round_walk_has_begun(&ae->walk)) {
		if (list_pauses(ae) || !(ae->round.background || round_walk_take_turn(&ae->walk)))
			return false;
		begin_pass(ae, &ae->differing);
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

/* ---------------------------------------------------------------- what the peer wants */

/* The peer wants the item of KEY. WANT_ALONE asks the primary outside of a round: the item goes to
 * all replicas as a change, since a round under way may have sent the end of all that it sends. */
static void
answer_want(struct replica_session *session, struct slice key, uint8_t flags)
{
	struct replicate_worker *w = session->worker;
	struct anti_entropy *ae = session->anti_entropy;

	if (ae == NULL || (flags & WANT_ALONE)) {
		if (placement_is_primary(w, key, w->placement.self))
			mutation_propagate(w, BACKLOG_SET, key, 0);
		return;
	}
	if (ae->queue.head - ae->stream.sent < QUEUE_BYTES / 2)
		(void)backlog_append(&ae->queue, BACKLOG_SET, key, 0, 0);
	else
		ae->repeat = true;
}

/* The body is keys, each behind its length in one byte. */
static bool
receive_want(struct replica_session *session, const struct frame *frame)
{
	struct anti_entropy *ae = session->anti_entropy;
	struct slice rest = frame->body;

	while (rest.len > 0) {
		size_t len = (unsigned char)rest.ptr[0];

		if (len == 0 || len > STORE_KEY_MAX || len >= rest.len)
			return false;
		answer_want(session, slice_of(rest.ptr + 1, len), frame->flags);
		rest = slice_of(rest.ptr + 1 + len, rest.len - 1 - len);
	}
	if ((frame->flags & WANT_LISTED) && ae != NULL && ae->unanswered > 0)
		ae->unanswered--;
	return true;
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

/* The peer begins a round, on a session that came from it. One that was under way there is over. */
static bool
receive_digests(struct replica_session *session, const struct frame *frame)
{
	struct anti_entropy *ae = session->anti_entropy;

	if (frame->body.len != DIGEST_BODY || (ae != NULL && ae->round.initiator))
		return false;
	if (ae != NULL)
		anti_entropy_free(session);
	ae = anti_entropy_new(session, frame->id, false, frame->flags & ROUND_BACKGROUND);
	if (ae == NULL)
		return false;
	take_opening_flags(ae, frame->flags);
	ae->repeat = spoils_round(session, frame);
	ae->syncs = frame->flags & ROUND_SYNCS;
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

	if (ae->state != ANTI_ENTROPY_WAITS || body.len != DIFFER_BODY)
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
		return receive_want(session, frame);
	if (frame->type == FRAME_GONE)
		return gone_receive(session, frame);
	/* The frame may be of a round that this node has given up. */
	if (ae == NULL || frame->id != ae->mine.seed)
		return true;
	ae->repeat |= spoils_round(session, frame);
	if (frame->type == FRAME_DIFFER)
		return receive_differ(ae, frame);
	if (frame->type == FRAME_LIST)
		return inbox_take(&ae->inbox, frame->body);
	return receive_end(ae, frame->body);
}

/* ---------------------------------------------------------------- slices */

/* Continues the walk of the present state, and goes on to the next state after its end. */
static void
continue_walk(struct anti_entropy *ae, uint64_t until)
{
	if (ae->state == ANTI_ENTROPY_DIGESTS && walk_digests(ae)) {
		if (!ae->round.initiator)
			send_differ(ae);
		else if (send_digests(ae))
			ae->state = ANTI_ENTROPY_WAITS;
	} else if (ae->state == ANTI_ENTROPY_LISTS && walk_lists(ae, until)) {
		if (ae->session->credit.grant == 0)
			round_walk_end_turn(&ae->walk);
		send_list(ae);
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
	if (ae->round.background)
		bump_relaxed(&session->counts.checks, 1);
	else if (!is_incomplete(ae) && !ae->inbox.leaves)
		trace_peer(session->peer, "resync ends", "all items are compared");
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
		return round_walk_has_news(&ae->walk);
	if (ae->state != ANTI_ENTROPY_LISTS || list_pauses(ae))
		return false;
	return round_walk_has_begun(&ae->walk) ? round_walk_has_news(&ae->walk)
					       : !round_walk_awaits_turn(&ae->walk);
}
