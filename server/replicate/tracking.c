/* server/replicate/tracking.c: write tracking: which changes of a writer are on how many replicas.
 * Here `wait` and Psync get their numbers.
 *
 * A worker appends the changes of all its writers to one backlog, and each peer acknowledges
 * positions in it. So a change is on a replica once the replica has acknowledged the end of
 * its entry. A wait looks at the entries between two positions. Where the backlog has
 * overwritten some of them, nobody can say whose they were or where they belong: they count
 * only if all peers have them.
 */
#include "base/assert.h"
#include "base/progress.h"
#include "cluster/agreement/complete.h"
#include "cluster/agreement/map.h"
#include "cluster/agreement/serve.h"
#include "cluster/arcs.h"
#include "server/core/durable.h"
#include "server/replicate/edits/log.h"
#include "server/replicate/lacks.h"
#include "server/replicate/placement.h"
#include "server/replicate/state.h"

#define WAIT_ENTRIES_MAX 4096u /* entries that one call looks at */

/* All clients behind one link are one writer. So after a wait has reported a refused write, the
 * waits of that writer go on failing for so many microseconds. */
#define REFUSED_US 2000000u

void
replicate_track_writer(struct replicate_worker *w, uint32_t writer)
{
	ASSERT(replicate_worker_is_own(w));
	w->writer = writer;
}

uint32_t
replicate_tracked_writer(const struct replicate_worker *w)
{
	return w->writer;
}

uint64_t
replicate_position(const struct replicate_worker *w)
{
	return w->backlog.head;
}

/* ---------------------------------------------------------------- what is acknowledged */

/* A peer that has a gap or is unfit would drop its items if it became the primary, so it has no
 * write for sure. */
static bool
is_in_sync(const struct replica_session *session)
{
	return session_is_up(session) && !session->unfit && !lacks_has_gap(session->peer);
}

bool
replicate_has_acked(const struct replicate_worker *w, unsigned node, uint64_t position)
{
	const struct replica_session *session = w->outgoing[node];

	return session != NULL && is_in_sync(session) && session_acked(session) >= position &&
	    (!edit_logs_are_used(w->replicate) || !edit_logs_owe(session));
}

uint64_t
replicate_resynced_epoch(const struct replicate_worker *w, unsigned node)
{
	const struct replica_session *session = w->outgoing[node];

	if (session == NULL || !is_in_sync(session))
		return 0;
	return replicate_has_resynced(w, node) ? w->placement.epoch
					       : load_relaxed(&session->peer->caught_up);
}

/* Whether NODE has the entry E, which ends at POSITION. A stream skips the entries that are not for its
 * peer. So if NODE may have become a replica after the write, only a resync brings it the item. */
static bool
has_entry(
    const struct replicate_worker *w, unsigned node, struct backlog_entry *e, uint64_t position)
{
	const struct replica_session *session = w->outgoing[node];

	return session != NULL && is_in_sync(session) && session->stream.acked >= position &&
	    (position > w->placed_at || replicate_has_resynced(w, node)) &&
	    (!edit_logs_are_used(w->replicate) || edit_is_confirmed(session, e));
}

/* Whether NODE is still copying POINT as the stand-in of a durable cluster. It then counts only
 * for the replicas that the options require. */
static bool
is_copying(const struct replicate_worker *w, unsigned node, uint32_t point, unsigned counted)
{
	const struct replicate_placement *p = &w->placement;

	return DURABLE(STAND_IN, w) && p->replaced > 0 &&
	    counted >= w->replicate->options.required_replicas &&
	    !replicate_has_resynced(w, node) &&
	    !holder_place_of(p->topology, point, p->ids[node]).is_regular;
}

/* How many replicas count for the entry E, which ends at POSITION. An ineligible node is never
 * promoted with its items, so its copies protect nothing. A key can have an extra holder for a
 * while. That holder can be promoted too, so the last replica counts only if it has the write.
 * With --durable, none counts unless all have it. */
static unsigned
replicas_of_entry(struct replicate_worker *w, struct backlog_entry *e, uint64_t position)
{
	const uint32_t point = placement_entry_point(w, e);
	uint16_t nodes[HOLDERS_MAX];
	struct serve_copy copies[HOLDERS_MAX];
	unsigned n = waiver_confirmers(w, point, nodes), count = 0;
	bool lacking = false;

	for (unsigned i = 0; i < n; i++) {
		copies[count] = (struct serve_copy){.has = has_entry(w, nodes[i], e, position),
		    .last = w->placement.last != NULL && w->placement.last[nodes[i]]};
		if (!copies[count].has && DURABLE_OPTION(ALL_HOLDERS, &w->replicate->options))
			return 0;
		lacking |= !copies[count].has && !copies[count].last;
		count += !is_copying(w, nodes[i], point, count);
	}
	n = e->refused ? 0 : serve_copies(copies, count);
	if (lacking && n >= w->placement.copies)
		return w->placement.copies > 0 ? w->placement.copies - 1 : 0;
	return n;
}

/* Whether E is on the replicas that WAIT needs. In a durable cluster, those include every replica
 * that can be promoted. */
static bool
is_replicated(struct replicate_worker *w, const struct replicate_wait *wait,
    struct backlog_entry *e, uint64_t position)
{
	uint16_t nodes[HOLDERS_MAX];

	if (wait->need > 0 || !DURABLE(NONE_REQUIRED, w))
		return replicas_of_entry(w, e, position) >= wait->need;
	for (unsigned n = waiver_confirmers(w, placement_entry_point(w, e), nodes); n-- > 0;)
		if (!has_entry(w, nodes[n], e, position))
			return false;
	return true;
}

bool
replicate_can_confirm(struct replicate_worker *w, const struct store_key *key)
{
	uint16_t holders[HOLDERS_MAX];
	struct serve_copy copies[HOLDERS_MAX];
	const unsigned n = replicate_holders(w, key, holders);
	unsigned count = 0;

	for (unsigned i = 0; i < n; i++) {
		const struct replica_session *session = w->outgoing[holders[i]];

		if (holders[i] != w->placement.self && placement_is_eligible(w, holders[i]) &&
		    !waiver_is_in_effect(w, holders[i]))
			copies[count++] =
			    (struct serve_copy){.has = session != NULL && is_in_sync(session),
				.last = w->placement.last != NULL && w->placement.last[holders[i]]};
	}
	return serve_copies(copies, count) > 0;
}

/* The position that all peers have acknowledged. If one is not connected, only what was released counts. */
static uint64_t
acked_by_all(const struct replicate_worker *w)
{
	uint64_t acked = w->backlog.head;
	const struct replica_session *session;

	LIST_FOREACH(session, &w->sessions, entry) {
		if (!session->outgoing || session->node == NODE_NONE)
			continue;
		if (!is_in_sync(session) ||
		    (edit_logs_are_used(w->replicate) && edit_logs_owe(session)))
			return w->reclaim.released;
		if (session_acked(session) < acked)
			acked = session_acked(session);
	}
	return acked;
}

/* Whether E is a change that WAIT is about. Evictions are nobody's. */
static bool
is_waited_for(const struct replicate_wait *wait, const struct backlog_entry *e)
{
	return e->writer == wait->writer && e->what < BACKLOG_EVICT;
}

/* ---------------------------------------------------------------- writes lost in a failover */

/* Two writers can share a place in w->writes, and then a lost write of the first is forgotten. So
 * w->losers lists the writers themselves, each in one of LOSER_PLACES neighbouring places. */
#define LOSER_PLACES 16u

/* Returns the place near WRITER's own that holds WANTED, or NULL. */
static struct loser *
find_loser(struct replicate_worker *w, uint32_t writer, uint32_t wanted)
{
	for (uint32_t i = 0; i < LOSER_PLACES; i++) {
		struct loser *place = &w->losers[(writer + i) % TRACKED_WRITERS];

		if (place->writer == wanted)
			return place;
	}
	return NULL;
}

static void
add_loser(struct replicate_worker *w, uint32_t writer, uint64_t pools)
{
	struct loser *place = find_loser(w, writer, writer);

	if (place != NULL)
		pools = pool_set_union(pools, place->pools);
	else
		place = find_loser(w, writer, 0);
	if (place == NULL)
		place = &w->losers[writer % TRACKED_WRITERS];
	*place = (struct loser){.writer = writer, .pools = pools};
	w->has_losers = true;
}

void
replicate_fail_writer(struct replicate_worker *w)
{
	ASSERT(replicate_worker_is_own(w));
	add_loser(w, w->writer, POOL_SET_ALL);
}

/* Whether a wait of WRITER for POOLS must report a lost write. Waits do so for REFUSED_US. */
static bool
report_loss(struct replicate_worker *w, uint32_t writer, uint64_t pools)
{
	struct loser *loser = w->has_losers && writer != 0 ? find_loser(w, writer, writer) : NULL;
	uint64_t now;

	if (loser == NULL)
		return false;
	now = w->replicate->transport->clock();
	if (loser->told_at != 0 && now - loser->told_at >= REFUSED_US)
		loser->writer = 0;
	if (loser->writer == 0 || !pool_sets_overlap(loser->pools, pools))
		return false;
	if (loser->told_at == 0)
		loser->told_at = now;
	return true;
}

/* Whether WAIT may ignore refused writes to POOLS. Later waits of its writer then begin behind those
 * writes, so the loss is recorded for them. */
static bool
passes_pools(struct replicate_worker *w, const struct replicate_wait *wait, uint64_t pools)
{
	if (pool_sets_overlap(wait->pools, pools))
		return false;
	add_loser(w, wait->writer, pools);
	return true;
}

static bool
passes_refused(
    struct replicate_worker *w, const struct replicate_wait *wait, const struct backlog_entry *e)
{
	return e->refused &&
	    passes_pools(w, wait, pool_set_of(w->replicate->store, slice_of(e->key, e->nkey)));
}

/* Whether a write that has left the backlog may have been refused, and WAIT must report that. */
static bool
is_refused_before_tail(struct replicate_worker *w, const struct replicate_wait *wait)
{
	uint64_t pools;

	return refusals_find(&w->refusals, wait->writer, wait->checked, &pools) &&
	    !passes_pools(w, wait, pools);
}

/* ---------------------------------------------------------------- waits */

/* Nobody needs to wait for what all peers have. */
static void
forget_acked_others(const struct replicate_worker *w, struct tracked_writes *writes)
{
	uint64_t acked = acked_by_all(w);

	if (acked >= w->backlog.head)
		writes->others = UINT64_MAX;
	else if (writes->others < acked)
		writes->others = acked;
}

/* A refused write never reaches its replica. Later waits must not fail for ever because of it. */
static void
forget_refused(const struct replicate_worker *w, struct tracked_writes *writes)
{
	if (likely(writes->refused == 0) ||
	    w->replicate->transport->clock() < writes->refused_at + REFUSED_US)
		return;
	if (writes->unconfirmed < writes->refused)
		writes->unconfirmed = writes->refused;
	if (writes->others < writes->refused)
		writes->others = writes->refused;
	writes->refused = 0;
}

void
replicate_wait_begin(struct replicate_worker *w, struct replicate_wait *wait, uint32_t writer,
    unsigned need, uint64_t since)
{
	replicate_wait_begin_in(w, wait, writer, need, since, POOL_SET_ALL);
}

void
replicate_wait_begin_in(struct replicate_worker *w, struct replicate_wait *wait, uint32_t writer,
    unsigned need, uint64_t since, uint64_t pools)
{
	struct tracked_writes *writes = &w->writes[writer % TRACKED_WRITERS];

	ASSERT(replicate_worker_is_own(w) && since <= w->backlog.head);
	replicate_hurry(w);
	*wait = (struct replicate_wait){.writer = writer,
	    .need = need,
	    .tracked = since == 0,
	    .refused = since == 0 && report_loss(w, writer, pools),
	    .pools = pools,
	    .begin = since,
	    .end = w->backlog.head,
	    .before = replicate_copies(w)};
	forget_acked_others(w, writes);
	forget_refused(w, writes);
	if (wait->tracked && writes->writer != writer) {
		wait->begin = writes->others;
	} else if (wait->tracked) {
		wait->begin =
		    writes->unconfirmed < writes->others ? writes->unconfirmed : writes->others;
		if (wait->begin < writes->confirmed && need <= writes->copies) {
			wait->begin = writes->confirmed;
			wait->before = writes->copies;
		}
	}
	wait->checked = wait->begin;
}

/* Whether a connected peer is still to be resynced after a change of the placement. */
static bool
awaits_resync(const struct replicate_worker *w)
{
	for (unsigned i = 0; i < w->placement.count; i++)
		if (w->outgoing[i] != NULL && session_is_up(w->outgoing[i]) &&
		    !replicate_has_resynced(w, i))
			return true;
	return false;
}

/* With --durable, only eligible replicas matter. */
static bool
eligible_have_tail(const struct replicate_worker *w)
{
	for (unsigned i = 0; i < w->placement.count; i++) {
		const struct replica_session *session = w->outgoing[i];

		if (waiver_is_follower(w, i) &&
		    (session == NULL || !is_in_sync(session) ||
			session_acked(session) < w->backlog.tail || !replicate_has_resynced(w, i) ||
			(edit_logs_are_used(w->replicate) && edit_logs_owe(session))))
			return false;
	}
	return true;
}

static bool
skips_follower(const struct replicate_worker *w)
{
	for (unsigned i = 0; i < w->placement.count; i++)
		if (w->placement.is_follower[i] && !waiver_is_follower(w, i))
			return true;
	return false;
}

/* Whether the writes that have left the backlog are on all their replicas. Nobody knows their keys
 * any more, so a peer that is down may have been their replica: it must have been re-replicated. */
static bool
has_replicas_before_tail(const struct replicate_worker *w)
{
	unsigned down = 0;

	if (DURABLE_OPTION(ALL_HAVE_TAIL, &w->replicate->options))
		return eligible_have_tail(w) && !w->placement.lacks_follower && !skips_follower(w);
	for (unsigned i = 0; i < w->placement.count; i++) {
		if (w->outgoing[i] == NULL || session_is_up(w->outgoing[i]))
			continue;
		if (w->placement.last == NULL || !w->placement.last[i])
			return false;
		down++;
	}
	return down + w->placement.for_pins <= w->placement.replaced &&
	    acked_by_all(w) >= w->backlog.tail && (w->reclaim.released == 0 || !awaits_resync(w));
}

/* WAIT has writes from before the present placement, and a resync can take minutes. Appends them to
 * the backlog again, so that new replicas get them at once, and waits for these entries instead.
 * Keys that were handed over are left out: their heirs have the writes, and may have newer ones.
 * Does nothing if they would overwrite the entries that it reads. */
static void
resend(struct replicate_worker *w, struct replicate_wait *wait)
{
	struct backlog *b = &w->backlog;
	const uint64_t head = b->head, size = b->mask + 1;

	if (head - wait->checked > size / 4)
		return;
	for (uint64_t position = wait->checked; position < wait->end;) {
		const struct backlog_entry *e = backlog_next(b, &position);

		wait->refused |=
		    e->refused && is_waited_for(wait, e) && !passes_refused(w, wait, e);
		if (is_waited_for(wait, e) && !e->refused &&
		    placement_is_primary(w, slice_of(e->key, e->nkey), w->placement.self))
			(void)backlog_append(b,
			    e->what == BACKLOG_LOGGED ? BACKLOG_SET : (enum backlog_what)e->what,
			    slice_of(e->key, e->nkey), e->seqno, e->writer);
	}
	wait->begin = wait->checked = head;
	wait->end = b->head;
	replicate_hurry(w);
}

/* Whether the primary of POINT by TO was one of its holders by FROM, and so was sent the writes. */
static bool
heir_was_replica(const struct topology *from, const struct topology *to, uint32_t point)
{
	const uint16_t heir = map_roles_of(to, point).owner;
	unsigned primary;

	return heir != MAP_NOBODY && map_holds(from, point, topology_node(to, heir)->id, &primary);
}

/* Whether any range has another primary by TO than by FROM. */
static bool
moves_primaries(const struct topology *from, const struct topology *to)
{
	struct arcs arcs = arcs_of(from, to);

	while (arcs_next(&arcs))
		if (!serve_waits(from, to, (uint32_t)arcs.begin))
			return true;
	return false;
}

bool
replicate_wait_survives(struct replicate_worker *w, struct replicate_wait *wait,
    const struct topology *from, const struct topology *to, bool handed_over)
{
	uint64_t position = wait->checked;

	/* Every peer had acknowledged what was released. */
	if (position < w->reclaim.released)
		position = w->reclaim.released;
	if (position < w->backlog.tail)
		return false;
	for (unsigned looks = 0; position < wait->end; looks++) {
		struct backlog_entry *e = backlog_next(&w->backlog, &position);

		if (looks == WAIT_ENTRIES_MAX && !handed_over)
			return !moves_primaries(from, to);
		if (!is_waited_for(wait, e) || serve_waits(from, to, placement_entry_point(w, e)))
			continue;
		if (!handed_over || !heir_was_replica(from, to, placement_entry_point(w, e)))
			return false;
	}
	return true;
}

/* Whether a wait has found E, which ends at POSITION, on all its replicas. */
static bool
was_confirmed(const struct replicate_worker *w, const struct backlog_entry *e, uint64_t position)
{
	const struct tracked_writes *writes = &w->writes[e->writer % TRACKED_WRITERS];

	return writes->writer == e->writer && position <= writes->unconfirmed &&
	    position <= writes->others;
}

void
replicate_fail_writes(struct replicate_worker *w)
{
	const uint64_t acked = acked_by_all(w);
	struct backlog_entry *e;

	for (uint64_t position = w->backlog.tail;
	     (e = backlog_next(&w->backlog, &position)) != NULL;) {
		if (position > acked && !e->refused && e->what < BACKLOG_EVICT &&
		    !was_confirmed(w, e, position))
			add_loser(w, e->writer, POOL_SET_ALL);
		e->refused = true;
		progress_add(e->size);
	}
	refusals_add(&w->refusals, REFUSALS_ANY_WRITER, POOL_SET_ALL, w->backlog.head);
	w->failed = w->backlog.head;
}

bool
replicate_take_loss(struct replicate_worker *w, uint32_t writer)
{
	struct tracked_writes *writes = &w->writes[writer % TRACKED_WRITERS];
	const bool is_loser = report_loss(w, writer, POOL_SET_ALL);
	struct loser *loser = find_loser(w, writer, writer);

	ASSERT(replicate_worker_is_own(w));
	if (is_loser && loser != NULL)
		loser->writer = 0;
	forget_refused(w, writes);
	if (writes->writer != writer || writes->unconfirmed >= w->failed)
		return is_loser;
	writes->unconfirmed = w->failed;
	return true;
}

bool
replicate_wait_done(struct replicate_worker *w, struct replicate_wait *wait)
{
	ASSERT(replicate_worker_is_own(w) && wait->end <= w->backlog.head);
	if (wait->checked < w->backlog.tail) {
		if (is_refused_before_tail(w, wait))
			return wait->refused = true;
		if (wait->need == 0 && DURABLE(NONE_REQUIRED, w) ? !eligible_have_tail(w)
								 : !has_replicas_before_tail(w))
			return false;
		wait->checked = w->backlog.tail;
	}
	if (unlikely(wait->checked < w->placed_at) && wait->checked < wait->end &&
	    (DURABLE_OPTION(RESEND, &w->replicate->options) || awaits_resync(w)))
		resend(w, wait);
	if (unlikely(wait->refused))
		return true;
	for (unsigned looks = 0; wait->checked < wait->end; looks++) {
		uint64_t after = wait->checked;
		struct backlog_entry *e = backlog_next(&w->backlog, &after);

		if (looks == WAIT_ENTRIES_MAX)
			return false;
		if (is_waited_for(wait, e) && (e->refused || !is_replicated(w, wait, e, after)) &&
		    !passes_refused(w, wait, e))
			return wait->refused = e->refused;
		wait->checked = after;
	}
	return true;
}

bool
replicate_wait_lost(struct replicate_worker *w, const struct replicate_wait *wait, uint64_t *pools)
{
	const struct loser *loser;
	bool is_refused;

	if (!wait->tracked || !wait->refused)
		return false;
	loser = find_loser(w, wait->writer, wait->writer);
	is_refused = refusals_find(&w->refusals, wait->writer, wait->begin, pools);
	if (loser != NULL)
		*pools = is_refused ? pool_set_union(*pools, loser->pools) : loser->pools;
	else if (!is_refused)
		*pools = POOL_SET_ALL;
	return true;
}

/* On how many replicas each change is, at the least. Where entries were overwritten that
 * some peer may lack, or there are too many to look at, it is what replicate_wait_done has
 * found: NEED, or nothing. */
static unsigned
replicas_of_all(struct replicate_worker *w, const struct replicate_wait *wait)
{
	unsigned least = wait->before, acked, known;
	uint64_t position = wait->begin;

	if (wait->refused ||
	    (wait->checked < w->backlog.tail && wait->checked < wait->end &&
		is_refused_before_tail(w, wait)))
		return 0;
	known = wait->checked < wait->end ? 0 : wait->need < least ? wait->need : least;
	if (position < w->backlog.tail) {
		if (!has_replicas_before_tail(w))
			return known;
		position = w->backlog.tail;
	}
	for (unsigned looks = 0; position < wait->end; looks++) {
		struct backlog_entry *e = backlog_next(&w->backlog, &position);

		if (looks == WAIT_ENTRIES_MAX)
			return known;
		if (!is_waited_for(wait, e))
			continue;
		acked = replicas_of_entry(w, e, position);
		if (!passes_refused(w, wait, e) && acked < least)
			least = acked;
	}
	/* A new placement does not take back what the replicas have confirmed. */
	return least > known ? least : known;
}

/* Returns where the next change of WAIT's writer may be; UINT64_MAX if it has made none since WAIT
 * began. Its next wait then does not depend on entries of others that have left the backlog. */
static uint64_t
next_unconfirmed(const struct replicate_worker *w, const struct replicate_wait *wait)
{
	enum { LOOKS = 64 };
	uint64_t position = wait->end;

	for (unsigned looks = 0; looks < LOOKS && position >= w->backlog.tail; looks++) {
		const struct backlog_entry *e = backlog_next(&w->backlog, &position);

		if (e == NULL)
			return UINT64_MAX;
		if (e->writer == wait->writer)
			break;
	}
	return wait->end;
}

unsigned
replicate_wait_end(struct replicate_worker *w, const struct replicate_wait *wait)
{
	struct tracked_writes *writes = &w->writes[wait->writer % TRACKED_WRITERS];
	unsigned acked = replicas_of_all(w, wait);

	ASSERT(replicate_worker_is_own(w));
	if (!wait->tracked || writes->writer != wait->writer)
		return acked;
	if (wait->refused && writes->refused == 0) {
		writes->refused = wait->end;
		writes->refused_at = w->replicate->transport->clock();
	} else if (acked == replicate_copies(w)) {
		writes->unconfirmed = next_unconfirmed(w, wait);
	} else if (acked > 0 || (DURABLE(NONE_REQUIRED, w) && replicate_wait_is_met(wait))) {
		writes->confirmed = wait->end;
		writes->copies = acked;
	}
	return acked;
}
