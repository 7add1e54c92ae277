/* server/replicate/waiver.c: see waiver.h.
 *
 * A waiver is one word, and each new one from a holder is higher than the one before:
 *
 *	 63     44 43          10     9         8      7     0
 *	+---------+--------------+---------+---------+--------+
 *	|  epoch  |    serial    | CLOSING | REGULAR |  rank  |
 *	+---------+--------------+---------+---------+--------+
 */
#include "server/replicate/waiver.h"

#include <assert.h>
#include <endian.h>

#include "base/assert.h"
#include "cluster/agreement/complete.h"
#include "server/core/durable.h"
#include "server/replicate/placement.h"
#include "server/replicate/session.h"
#include "server/replicate/trace.h"

#define RANK_BITS   UINT64_C(0xff)
#define REGULAR     (UINT64_C(1) << 8)
#define CLOSING     (UINT64_C(1) << 9)
#define SERIAL_ONE  (UINT64_C(1) << 10)
#define EPOCH_SHIFT 44u
#define SERIAL_BITS ((UINT64_C(1) << EPOCH_SHIFT) - SERIAL_ONE)

static_assert(TOPOLOGY_EPOCH_MAX <= UINT64_MAX >> EPOCH_SHIFT, "the word has room for any epoch");

/* Writes wait for a holder again when its lag is below this. See HELD_LAG_US in admission.c. */
#define NEAR_US 250000u

/* ---------------------------------------------------------------- the holder */

static struct peer_waivers *
waivers_with(struct replicate *r, uint64_t node_id)
{
	struct replicate_peer *peer = replicate_peer_get(r, node_id);

	if (peer == NULL)
		panic("out of memory for the state of a peer");
	return &peer->waivers;
}

static bool
is_outstanding(const struct peer_waivers *waivers)
{
	return load_relaxed(&waivers->returned) < load_relaxed(&waivers->given);
}

void
waiver_give(struct replicate *r, uint64_t primary_id, struct waiver_terms terms)
{
	struct peer_waivers *waivers = waivers_with(r, primary_id);
	const uint64_t word =
	    terms.epoch << EPOCH_SHIFT | (terms.covers_regular ? REGULAR : 0) | terms.rank;

	ASSERT(terms.rank >= RANK_SUCCESSOR);
	if ((waivers->given & ~SERIAL_BITS) != word && terms.epoch >= waivers->given >> EPOCH_SHIFT)
		store_relaxed(
		    &waivers->given, word | ((waivers->given + SERIAL_ONE) & SERIAL_BITS));
}

bool
waiver_withdraw(struct replicate *r, uint64_t primary_id)
{
	struct peer_waivers *waivers = waivers_with(r, primary_id);

	if (!is_outstanding(waivers))
		return true;
	store_relaxed(&waivers->given, waivers->given | CLOSING);
	return false;
}

void
waiver_forget(struct replicate *r, uint64_t primary_id)
{
	struct peer_waivers *waivers = waivers_with(r, primary_id);

	raise_relaxed(&waivers->returned, waivers->given);
}

static void
send_word(struct replica_session *session, enum frame_type type, uint64_t word)
{
	word = htole64(word);
	(void)replica_session_send(session, type, FRAME_WAIVER, 0, &word, sizeof(word));
}

/* An earlier release has never confirmed a write without this node. */
static void
repeat_given(struct replica_session *session)
{
	struct peer_waivers *waivers = &session->peer->waivers;
	const uint64_t given = load_relaxed(&waivers->given);

	if (!session->is_before_0_5)
		send_word(session, FRAME_PING, given);
	else if (given & CLOSING)
		raise_relaxed(&waivers->returned, given);
}

/* ---------------------------------------------------------------- the primary */

static bool
is_near(const struct replica_session *session)
{
	const uint64_t since = session->counts.lag_since;

	return replicate_has_acked(session->worker, session->node, 0) &&
	    (since == 0 || session->peer->transport->clock() < since + NEAR_US);
}

/* The peer has withdrawn TAKEN. */
static void
settle(struct replica_session *session, uint64_t taken)
{
	struct session_waiver *own = &session->waiver;

	if (own->ended != taken && is_near(session)) {
		own->ended = taken;
		own->position = session->worker->backlog.head;
	}
	if (own->ended == taken &&
	    replicate_has_acked(session->worker, session->node, own->position))
		store_relaxed(&own->settled, taken);
}

void
waiver_tick(struct replica_session *session)
{
	const uint64_t taken = load_relaxed(&session->peer->waivers.taken);

	ASSERT(replicate_worker_is_own(session->worker) && session->outgoing);
	if (session->node == NODE_NONE)
		return;
	if (session->worker->id == 0 && is_outstanding(&session->peer->waivers))
		repeat_given(session);
	if ((taken & CLOSING) && session->waiver.settled != taken)
		settle(session, taken);
}

static bool
all_have_settled(struct replicate *r, const struct replicate_peer *peer, uint64_t word)
{
	const struct replica_session *session;
	unsigned settled = 0;

	lock_take(&r->lock);
	for (unsigned i = 0; i < r->options.workers && r->workers[i] != NULL; i++)
		LIST_FOREACH(session, &r->workers[i]->sessions, entry)
			settled +=
			    session->peer == peer && load_relaxed(&session->waiver.settled) == word;
	lock_release(&r->lock);
	return settled == r->options.workers;
}

static void
trace_waiver(const struct replicate_peer *peer, uint64_t word)
{
	if (word & CLOSING)
		trace_peer(peer, "waiver withdrawn", "writes will wait for it again");
	else
		trace_peer(
		    peer, "waiver received", "it is incomplete, so writes need not wait for it");
}

bool
waiver_receive(struct replica_session *session, const struct frame *frame)
{
	struct replicate_peer *peer = session->peer;
	struct slice body = frame->body;
	uint64_t word;

	if (!slice_take_u64(&body, &word) || (word & RANK_BITS) == 0)
		return false;
	if (session->peer_incarnation != load_relaxed(&peer->last_incarnation))
		return true;
	if (frame->type == FRAME_PONG) {
		if ((word & CLOSING) && word == load_relaxed(&peer->waivers.given))
			raise_relaxed(&peer->waivers.returned, word);
		return true;
	}
	if (word > load_relaxed(&peer->waivers.taken))
		trace_waiver(peer, word);
	raise_relaxed(&peer->waivers.taken, word);
	if ((word & CLOSING) && all_have_settled(session->worker->replicate, peer, word))
		send_word(session, FRAME_PONG, word);
	return true;
}

/* ---------------------------------------------------------------- who confirms */

/* The voters of earlier releases promote a regular holder without its report. */
static bool
all_ask_for_reports(const struct replicate_worker *w)
{
	for (unsigned i = 0; i < w->placement.count; i++)
		if (w->outgoing[i] != NULL && w->outgoing[i]->is_before_0_5)
			return false;
	return true;
}

/* Returns the waiver of NODE by which W goes, or 0. */
static uint64_t
waiver_of(const struct replicate_worker *w, unsigned node)
{
	const struct replica_session *session = w->outgoing[node];
	uint64_t taken;

	if (!DURABLE(WAIVER, w) || session == NULL)
		return 0;
	taken = load_relaxed(&session->peer->waivers.taken);
	if (likely(taken >> EPOCH_SHIFT != w->placement.epoch) || taken == session->waiver.ended)
		return 0;
	return (taken & REGULAR) && !all_ask_for_reports(w) ? taken & ~REGULAR : taken;
}

static bool
covers(uint64_t word, struct holder_place place)
{
	return word != 0 && place.rank >= (word & RANK_BITS) &&
	    ((word & REGULAR) || !place.is_regular);
}

bool
waiver_excuses_stand_in(const struct replica_session *session, uint32_t point)
{
	const struct replicate_placement *p = &session->worker->placement;
	const struct peer_waivers *waivers = &session->peer->waivers;

	return is_outstanding(waivers) && !session->is_before_0_5 && p->self < p->count &&
	    covers(load_relaxed(&waivers->given) & ~REGULAR,
		holder_place_of(p->topology, point, p->ids[p->self]));
}

unsigned
waiver_confirmers(const struct replicate_worker *w, uint32_t point, uint16_t *nodes)
{
	const struct replicate_placement *p = &w->placement;
	uint16_t holders[HOLDERS_MAX], waived[HOLDERS_MAX];
	const unsigned n = placement_holders(w, point, holders);
	unsigned count = 0, spare = 0;

	for (const uint16_t *node = holders; node < holders + n; node++) {
		uint64_t word;

		if (*node == p->self || !placement_is_eligible(w, *node))
			continue;
		word = holders[0] == p->self ? waiver_of(w, *node) : 0;
		if (word != 0 && covers(word, holder_place_of(p->topology, point, p->ids[*node])))
			waived[spare++] = *node;
		else
			nodes[count++] = *node;
	}
	for (unsigned i = 0; i < spare && count < w->replicate->options.required_replicas; i++)
		nodes[count++] = waived[i];
	return count;
}

bool
waiver_is_in_effect(const struct replicate_worker *w, unsigned node)
{
	return waiver_of(w, node) != 0 &&
	    w->replicate->options.required_replicas < w->placement.copies;
}

bool
waiver_is_follower(const struct replicate_worker *w, unsigned node)
{
	const struct holder_place best = {
	    .rank = w->placement.lowest_rank[node], .is_regular = w->placement.is_regular[node]};

	return w->placement.is_follower[node] &&
	    !(waiver_is_in_effect(w, node) && covers(waiver_of(w, node), best));
}

bool
waiver_covers(struct replicate *r, const struct topology *t, uint32_t point, uint64_t id)
{
	const uint64_t taken = load_relaxed(&waivers_with(r, id)->taken);

	return taken >> EPOCH_SHIFT == topology_epoch(t) && !(taken & CLOSING) &&
	    covers(taken, holder_place_of(t, point, id));
}
