/* server/replicate/edits/takeover.c: see takeover.h. */
#include "server/replicate/edits/takeover.h"

#include <sched.h>

#include "server/core/durable.h"
#include "server/replicate/anti_entropy.h"
#include "server/replicate/edits/capture.h"
#include "server/replicate/edits/mend.h"
#include "server/replicate/lacks.h"
#include "server/replicate/placement.h"

/* With sequential consistency, either a worker sees the fence, or this thread sees the worker. */
void
replicate_fence(struct replicate *r, uint64_t node_id, uint64_t epoch)
{
	struct replicate_peer *peer = replicate_peer_get(r, node_id);

	if (peer == NULL)
		return;
	store_relaxed(&r->mends_until, r->transport->clock() + MEND_FAILOVER_US);
	__atomic_store_n(&peer->fence, epoch, __ATOMIC_SEQ_CST);
	while (__atomic_load_n(&peer->applying, __ATOMIC_SEQ_CST) > 0)
		(void)sched_yield();
}

uint64_t
takeover_enter(struct replicate_peer *peer)
{
	(void)__atomic_add_fetch(&peer->applying, 1, __ATOMIC_SEQ_CST);
	return __atomic_load_n(&peer->fence, __ATOMIC_SEQ_CST);
}

void
takeover_leave(struct replicate_peer *peer)
{
	(void)__atomic_sub_fetch(&peer->applying, 1, __ATOMIC_SEQ_CST);
}

void
replicate_set_successor(struct replicate *r, uint64_t epoch)
{
	store_relaxed(&r->successor_epoch, epoch);
}

/* A round that is repeated does not count as a complete resync. */
static void
compare_again(struct replica_session *session)
{
	if (anti_entropy_runs(session, false))
		anti_entropy_repeat(session);
	else
		anti_entropy_request(session->peer, "it has a write that this node lacks");
}

/* A key in an open group is about to get a new sequence number, unless it only shares a counter. */
static void
renew(struct replica_session *session, struct store_entry *entry)
{
	struct replicate_worker *w = session->worker;
	const uint32_t writer = w->writer;
	const uint8_t won = entry->view.marks & STORE_WON; /* observers hear only of a named mark */

	w->writer = 0;
	if (capture_is_grouped(w->replicate, entry->key))
		compare_again(session);
	else if (entry->view.type == STORE_STRING)
		store_entry_mark(entry, won, won ^ STORE_WON, STORE_VERSION_NEXT);
	else
		store_entry_touch_ms(entry, entry->view.exptime, entry->view.ms);
	w->writer = writer;
}

/* Whether SEQNO is from before this node's restart or takeover. A peer's journal can have a few
 * more groups than its recorded position shows. The first complete resync removes them. */
static bool
is_from_before(const struct replica_session *session, uint64_t seqno)
{
	const struct replicate_worker *w = session->worker;
	const uint64_t epoch = load_relaxed(&w->replicate->successor_epoch);

	if (!lacks_has_ever_resynced(session->peer))
		return w->replicate->positions != NULL &&
		    seqno <= load_relaxed(&w->replicate->floor);
	return seqno >> TOPOLOGY_EPOCH_SHIFT < epoch && epoch <= w->placement.epoch;
}

/* The job makes the round wait for the new version. */
static void
overrule(struct replica_session *session, const struct store_key *key, uint64_t seqno)
{
	struct store *st = session->worker->replicate->store;
	struct store_entry entry;

	store_seqno_raise(st, seqno);
	store_enter(st, key, &entry);
	if (entry.found && store_view_seqno(&entry.view) <= seqno)
		renew(session, &entry);
	if (entry.found && store_view_seqno(&entry.view) <= seqno)
		compare_again(session);
	else if (entry.found)
		job_request(session, key,
		    (struct job_terms){
			.since = JOB_OWES_NOTHING, .for_round = true, .probes = true});
	store_leave(&entry);
}

bool
takeover_overrules(struct replica_session *session, const struct store_key *key, uint64_t seqno)
{
	struct replicate_worker *w = session->worker;
	const struct slice name = slice_of(key->data, key->len);
	struct store_entry entry;

	if (DURABLE(PRIMARY_WINS, w)) {
		if (placement_is_primary(w, name, w->placement.self) &&
		    !load_acquire(&w->replicate->suspended))
			overrule(session, key, seqno);
		return !placement_is_primary(w, name, session->node);
	}
	if (!is_from_before(session, seqno) || !capture_is_ordered(w, key, NULL) ||
	    !placement_is_primary(w, name, w->placement.self) || lacks_is_source(session, name))
		return false;
	replicate_remove_if_stale(w, key);
	store_enter(w->replicate->store, key, &entry);
	if (entry.found && store_view_seqno(&entry.view) <= seqno)
		renew(session, &entry);
	store_leave(&entry);
	return true;
}
