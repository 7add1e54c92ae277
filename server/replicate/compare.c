/* server/replicate/compare.c: see compare.h. */
#include "server/replicate/compare.h"

#include <endian.h>
#include <string.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "server/core/durable.h"
#include "server/replicate/anti_entropy.h"
#include "server/replicate/authority.h"
#include "server/replicate/edits/capture.h"
#include "server/replicate/edits/log.h"
#include "server/replicate/edits/mend.h"
#include "server/replicate/edits/takeover.h"
#include "server/replicate/lacks.h"
#include "server/replicate/placement.h"
#include "server/replicate/refill.h"
#include "server/replicate/state.h"
#include "server/replicate/wall_clock.h"
#include "slab/flush.h"

#define TRUST_SHIFT 6u /* of the marks of a listed item */

/* Stands for any expiry in milliseconds, which differs a little from node to node. */
#define EXPIRY_IN_MS INT64_MAX

/* ---------------------------------------------------------------- listed items */

char *
listed_write(char *to, const struct digest_item *item)
{
	uint64_t seqno = htole64(item->seqno), expiry = htole64((uint64_t)item->expiry);

	ASSERT(item->key.len > 0 && item->key.len <= STORE_KEY_MAX);
	memcpy(to, &seqno, sizeof(seqno));
	memcpy(to + 8, &expiry, sizeof(expiry));
	to[16] = (char)item->marks;
	to[17] = (char)item->key.len;
	memcpy(to + LISTED_HEAD, item->key.ptr, item->key.len);
	return to + LISTED_HEAD + item->key.len;
}

bool
listed_read(struct slice *rest, struct digest_item *item)
{
	uint64_t seqno, expiry;
	size_t len;

	if (rest->len < LISTED_HEAD)
		return false;
	memcpy(&seqno, rest->ptr, sizeof(seqno));
	memcpy(&expiry, rest->ptr + 8, sizeof(expiry));
	item->seqno = le64toh(seqno);
	item->expiry = (int64_t)le64toh(expiry);
	item->marks = (uint8_t)rest->ptr[16];
	len = (unsigned char)rest->ptr[17];
	if (len == 0 || len > STORE_KEY_MAX || len > rest->len - LISTED_HEAD || item->seqno == 0 ||
	    item->seqno > STORE_SEQNO_MAX)
		return false;
	item->key = slice_of(rest->ptr + LISTED_HEAD, len);
	*rest = slice_of(rest->ptr + LISTED_HEAD + len, rest->len - LISTED_HEAD - len);
	return true;
}

/* ---------------------------------------------------------------- comparing */

void
compare_describe(const struct replicate *r, const struct store_key *key,
    const struct store_view *view, struct digest_item *item)
{
	item->key = slice_of(key->data, key->len);
	item->seqno = store_view_seqno(view);
	item->expiry = view->ms != 0 ? EXPIRY_IN_MS : expiry_to_wall(r, view->exptime);
	item->marks = view->marks & (STORE_STALE | STORE_WON | STORE_TAGGED);
}

int64_t
compare_skew(const struct replica_session *session, bool initiator)
{
	return initiator ? 0 : load_relaxed(&session->peer->skew);
}

void
compare_shift_expiry(struct digest_item *item, int64_t skew)
{
	if (item->expiry != 0 && item->expiry != EXPIRY_IN_MS)
		item->expiry -= skew;
}

/* Whether an item at POINT is part of the comparison: both nodes hold its key, and it is not stale. */
static bool
compare_is_shared(const struct replica_session *session, uint32_t point, uint64_t seqno)
{
	const struct replicate_worker *w = session->worker;

	return placement_both_hold_at(w, point, session->node) &&
	    (w->placement.stale == NULL ||
		!w->placement.is_stale(w->placement.stale, point, seqno));
}

/* Whether this node holds POINT only as an extra replica, and the peer has restarted without a
 * failover. Voters dismiss such a replica without asking it. If they then restarted without their
 * state, nobody knows of that topology, or of the writes that were confirmed under it. */
static bool
may_be_dismissed(const struct replicate_worker *w, const struct replicate_peer *peer, unsigned node,
    uint32_t point)
{
	uint16_t holders[HOLDERS_MAX];
	unsigned n, ahead = 0;

	if (w->placement.replaced == 0 || !load_relaxed(&peer->freshness.voted) ||
	    load_relaxed(&peer->restarted_in) != w->placement.epoch ||
	    !placement_is_eligible(w, node))
		return false;
	n = placement_holders(w, point, holders);
	for (unsigned i = 0; i < n && holders[i] != w->placement.self; i++)
		ahead += placement_is_eligible(w, holders[i]);
	return ahead > w->placement.copies;
}

/* Whether NODE is another replica of PRIMARY, and this node's items are still those of its
 * journal. The peer's journal may have a later delete, and may yet refill the primary. */
static bool
may_trail_replica(const struct replicate_worker *w, unsigned node, unsigned primary)
{
	const struct replicate_peer *peer;

	if (primary == node || primary == w->placement.self)
		return false;
	if (w->outgoing[primary] != NULL)
		peer = w->outgoing[primary]->peer;
	else
		peer = replicate_peer_get(w->replicate, w->placement.ids[primary]);
	return peer == NULL || (load_relaxed(&peer->logged) && !lacks_has_ever_resynced(peer));
}

void
compare_add_trust(struct replicate_worker *w, const struct replicate_peer *peer, unsigned node,
    uint32_t point, struct digest_item *item)
{
	unsigned primary = placement_primary_at(w, point);
	enum source_trust trust;

	if (primary == NODE_NONE)
		return;
	trust = lacks_trust_of(w, primary);
	if (trust == SOURCE_CURRENT && may_be_dismissed(w, peer, node, point))
		trust = SOURCE_BEHIND;
	if (trust == SOURCE_CURRENT && may_trail_replica(w, node, primary))
		trust = SOURCE_BEHIND;
	item->marks |= (uint8_t)(trust << TRUST_SHIFT);
}

bool
compare_will_list(const struct replica_session *session)
{
	const struct replicate_worker *w = session->worker;

	return session_is_up(session) && session->node != NODE_NONE &&
	    !refill_is_deferred(session) &&
	    (w->placement.last == NULL || !w->placement.last[session->node]) &&
	    load_relaxed(&session->peer->listed) < placement_since(w, session->node);
}

/* Whether another node than that of SESSION, which has listed KEY, is to send the item. */
static bool
is_left_to_other(const struct replica_session *session, struct slice key, uint32_t point)
{
	struct replicate_worker *w = session->worker;
	uint16_t holders[HOLDERS_MAX];
	unsigned n;

	if (w->placement.copies + w->placement.replaced < 2 ||
	    load_relaxed(&session->peer->listed) >= placement_since(w, session->node) ||
	    lacks_is_source(session, key))
		return false;
	n = placement_holders(w, point, holders);
	while (n > 0 && holders[n - 1] != session->node) {
		const struct replica_session *other = w->outgoing[holders[--n]];

		if (other != NULL && compare_will_list(other))
			return true;
	}
	return false;
}

/* Whether this primary has dropped KEY, and the replica that refills it has not listed it yet. A
 * deletion at another replica would spread to that one. */
static bool
awaits_source(const struct replica_session *session, struct slice key)
{
	const struct replicate_peer *source = lacks_source_of(session->worker, key);

	return source != NULL && source != session->peer && load_relaxed(&source->listed) == 0;
}

/* Returns what this node remembers about KEY in case it has no item. */
static struct source_memory
compare_memory(const struct replica_session *session, const struct store_key *key)
{
	const struct replicate_worker *w = session->worker;
	const uint64_t deleted = tombstone_find(w->replicate->deleted, key->hash);
	const uint64_t flushed = store_flushed_key(w->replicate->store, key);

	return (struct source_memory){deleted > flushed ? deleted : flushed,
	    lacks_forgotten(session, slice_of(key->data, key->len))};
}

/* Whether this replica does without THEIRS, which it lacks. An item from another replica causes a
 * round with the primary, so a node that evicts what it fetches would resync for ever. And each
 * background round would fetch all that a small node has evicted, only to evict as much again. */
static bool
stays_evicted(
    struct replica_session *session, const struct store_key *key, const struct source_side *theirs)
{
	if (!headroom_may_have_evicted(session->worker->replicate, theirs->version))
		return false;
	if (!theirs->primary)
		return true;
	if (!anti_entropy_runs(session, true) || headroom_of(session->worker, key) != HEADROOM_NONE)
		return false;
	partial_lapse(session->peer);
	return true;
}

/* A GONE frame must not overtake the rest of the group that has deleted KEY. */
static bool
leaves_deletion_to_log(
    struct replica_session *session, const struct store_key *key, bool is_primary)
{
	const struct replicate_worker *w = session->worker;

	if (!is_primary)
		return capture_is_ordered(w, key, NULL) &&
		    placement_has_third_primary(session, slice_of(key->data, key->len));
	if (!mend_covers(session, key) &&
	    (!edit_logs_are_used(w->replicate) || !edit_is_in_flight(session, key)))
		return false;
	job_request(session, key,
	    (struct job_terms){.since = JOB_OWES_NOTHING, .for_round = true, .probes = true});
	return true;
}

/* The two nodes have different versions of KEY; SEQNO is this node's, or 0 if it has no item. */
static enum verdict
compare_versions(struct replica_session *session, const struct store_key *key, uint32_t point,
    uint64_t seqno, const struct digest_item *listed, uint64_t *deleted)
{
	struct replicate_worker *w = session->worker;
	const unsigned primary = placement_primary_at(w, point), self = w->placement.self;
	const struct source_memory memory = compare_memory(session, key);
	const struct source_side ours = {seqno, primary == self, placement_is_eligible(w, self),
	    primary != NODE_NONE ? lacks_trust_of(w, primary) : SOURCE_BEHIND};
	const enum source_trust trust = listed->marks >> TRUST_SHIFT;
	/* A peer that doubts its item is not the primary by its own topology. */
	const struct source_side theirs = {listed->seqno,
	    !ours.primary && primary == session->node && trust == SOURCE_CURRENT,
	    placement_is_eligible(w, session->node), trust};
	enum source_verdict verdict = source_judge(&ours, &theirs, &memory);

	if (verdict == SOURCE_FETCH && takeover_overrules(session, key, listed->seqno))
		verdict = seqno != 0 ? SOURCE_KEEP : SOURCE_DELETE;
	switch (verdict) {
	case SOURCE_DELETE:
		if (ours.primary && awaits_source(session, listed->key))
			return VERDICT_LEAVE;
		if (leaves_deletion_to_log(session, key, ours.primary))
			return VERDICT_NOTHING;
		*deleted = memory.deleted > listed->seqno ? memory.deleted : listed->seqno;
		return memory.deleted >= listed->seqno ? VERDICT_DELETED : VERDICT_UNTRUSTED;
	case SOURCE_REPLACE:
		(void)apply_drop(w->replicate, key, seqno, 0);
		return VERDICT_WANT;
	case SOURCE_FETCH:
		if (seqno == 0 && !ours.primary && stays_evicted(session, key, &theirs))
			return VERDICT_NOTHING;
		return seqno == 0 && is_left_to_other(session, listed->key, point) ? VERDICT_LEAVE
										   : VERDICT_WANT;
	default:
		return VERDICT_NOTHING;
	}
}

/* The same in a durable cluster. */
static enum verdict
compare_durably(struct replica_session *session, const struct store_key *key, uint64_t seqno,
    const struct digest_item *listed, uint64_t *deleted)
{
	const enum verdict verdict = authority_judge(session, key, seqno, listed->seqno, deleted);
	const struct source_side theirs = {.version = listed->seqno, .primary = true};

	if ((verdict == VERDICT_UNTRUSTED && leaves_deletion_to_log(session, key, true)) ||
	    (verdict == VERDICT_WANT && seqno == 0 && stays_evicted(session, key, &theirs)))
		return VERDICT_NOTHING;
	return verdict;
}

/* Items with the same sequence number differ where the expiry or the marks have changed: then the
 * primary's state counts. */
enum verdict
compare_listed(struct replica_session *session, bool initiator, const struct store_key *key,
    uint32_t point, const struct digest_item *theirs, uint64_t *deleted)
{
	struct replicate_worker *w = session->worker;
	struct store_entry entry;
	struct digest_item ours = {0};
	bool found;

	ASSERT(key->len == theirs->key.len);
	store_enter(w->replicate->store, key, &entry);
	found = entry.found && compare_is_shared(session, point, store_view_seqno(&entry.view));
	if (found)
		compare_describe(w->replicate, key, &entry.view, &ours);
	store_leave(&entry);
	compare_shift_expiry(&ours, compare_skew(session, initiator));
	if (!found && !placement_both_hold_at(w, point, session->node))
		return VERDICT_NOTHING;
	if (ours.seqno != theirs->seqno)
		return DURABLE(PRIMARY_WINS, w)
		    ? compare_durably(session, key, ours.seqno, theirs, deleted)
		    : compare_versions(session, key, point, ours.seqno, theirs, deleted);
	if (ours.expiry == theirs->expiry && ours.marks == theirs->marks)
		return VERDICT_NOTHING;
	return session->node != NODE_NONE && placement_primary_at(w, point) == session->node
	    ? VERDICT_WANT
	    : VERDICT_NOTHING;
}
