/* server/core/worker.c: see worker.h. A worker reads the counters and, for `stats conns`, the list of connections of
 * the others. It touches nothing else of theirs. */
#include "server/core/worker.h"
#include "server/core/clock.h"
#include "server/core/load_gate.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/monotonic.h"
#include "items/group.h"
#include "server/core/dismiss.h"
#include "server/core/finish.h"
#include "server/core/idle.h"
#include "server/core/logins.h"
#include "server/core/protocol.h"
#include "server/core/region_hooks.h"
#include "server/core/slow.h"
#include "server/core/test_flash.h"
#include "server/core/tls_conn.h"
#include "server/settings/settings.h"
#include "slab/headroom/write_reserve.h"
#include "slab/locks/keylock.h"
#include "slab/structure.h"

_Thread_local const struct worker *worker_running;
_Thread_local enum region_intent region_intent;

/* Sets what depends on the journal and the flash file. */
static void
follow_options(struct worker *w)
{
	struct server *server = w->server;

	w->commit.journal = commit_is_on(server) ? server->journal : NULL;
	w->holds_writes = (commit_is_on(server) && server->settings->sync == JOURNAL_SYNC_ALWAYS) ||
	    (server->cluster_hooks != NULL && server->settings->sync_replicas > 0);
	w->gates_writes = w->holds_writes || commit_is_on(server);
	if (server->cluster_hooks == NULL && server->settings->min_replicas > 0)
		w->gates_writes = true;
	/* A delayed write or a load must lock its key at once, or a later command would overtake it. */
	w->awaits.on = server->settings->durable || server->flash != NULL;
	(void)add_relaxed(&server->awaiting_workers, w->awaits.on);
}

struct worker *
worker_new(struct server *server, uint32_t id)
{
	struct worker *w = aligned_alloc(64, sizeof(*w));

	if (w == NULL)
		return NULL;
	memset(w, 0, sizeof(*w));
	w->receive = malloc(WORKER_RECEIVE);
	w->latencies = calloc(1, sizeof(*w->latencies));
	w->slow = calloc(1, sizeof(*w->slow));
	if (w->receive == NULL || w->latencies == NULL || w->slow == NULL ||
	    !hotkeys_init(&w->hotkeys, id)) {
		free(w->receive);
		free(w->latencies);
		free(w->slow);
		free(w);
		return NULL;
	}
	w->server = server;
	w->handlers = server->handlers;
	w->store = server->store;
	worker_change_reads(w, LATENCY_CLASS(LATENCY_TEXT, LATENCY_GET_HIT));
	w->tally.limit = INT64_MAX;
	w->id = id;
	w->now = store_clock(w->store);
	w->wake_fd = -1;
	w->wait_us = WORKER_WAITS;
	pool_init(&w->pool);
	outq_source_init(&w->source, &w->pool, w->store);
	TAILQ_INIT(&w->turns);
	TAILQ_INIT(&w->commit.holds);
	TAILQ_INIT(&w->awaits.early);
	TAILQ_INIT(&w->awaits.delayed);
	TAILQ_INIT(&w->awaits.grants);
	lock_init(&w->awaits.lock, LOCK_GRANTS);
	follow_options(w);
	lock_init(&w->handoff_lock, LOCK_HANDOFF);
	lock_init(&w->conns_lock, LOCK_CONNS);
	TAILQ_INIT(&w->conns);
	if (server->logins != NULL)
		w->users = logins_take(server->logins);
	if (server->cluster_hooks != NULL && !server->cluster_hooks->worker_init(w))
		worker_free(&w);
	return w;
}

void
worker_free(struct worker **worker)
{
	struct worker *w = *worker;

	*worker = NULL;
	if (w == NULL)
		return;
	ASSERT(TAILQ_EMPTY(&w->conns));
	for (unsigned i = 0; i < PROTOCOLS; i++)
		if (w->server->protocols[i] != NULL && w->server->protocols[i]->worker_fini != NULL)
			w->server->protocols[i]->worker_fini(w);
	if (w->cluster != NULL)
		w->server->cluster_hooks->worker_fini(w);
	if (w->users != NULL)
		logins_release(w->server->logins, &w->users);
	/* Only now: the maintenance thread wakes W as long as W has a hold in the store. */
	if (w->wake_fd >= 0)
		(void)close(w->wake_fd);
	lock_fini(&w->awaits.lock);
	lock_fini(&w->conns_lock);
	lock_fini(&w->handoff_lock);
	outq_source_fini(&w->source);
	pool_fini(&w->pool);
	hotkeys_fini(&w->hotkeys);
	free(w->fetch_clients);
	free(w->receive);
	free(w->latencies);
	free(w->slow);
	free(w);
}

void
worker_change_store(struct worker *w, uint32_t seconds)
{
	struct conn *c;

	w->store = w->source.store = w->server->store;
	w->now = store_clock(w->store);
	w->swept_at += seconds;
	TAILQ_FOREACH(c, &w->conns, all)
		store_relaxed(&c->last_active, c->last_active + seconds);
	(void)sub_relaxed(&w->server->awaiting_workers, w->awaits.on);
	follow_options(w);
}

uint64_t
worker_clock_ms(struct worker *w)
{
	w->now_ms = store_clock_ms(w->store);
	if (unlikely(w->now_ms / 1000 > store_clock(w->store))) {
		store_clock_set(w->store, clock_catch_up(w->server->clock));
		w->now = store_clock(w->store);
	}
	return w->now_ms;
}

bool
worker_verbose(const struct worker *w)
{
	return load_relaxed(&w->server->settings->verbosity) > 1;
}

void
worker_list(struct worker *w, struct conn *c)
{
	ASSERT(worker_is_own(w) && !c->inner);
	lock_take(&w->conns_lock);
	TAILQ_INSERT_TAIL(&w->conns, c, all);
	lock_release(&w->conns_lock);
}

void
worker_unlist(struct worker *w, struct conn *c)
{
	ASSERT(worker_is_own(w) && !c->inner);
	if (c->queued)
		TAILQ_REMOVE(&w->turns, c, turn);
	c->queued = true; /* for good, because freeing its report can wake it */
	lock_take(&w->conns_lock);
	TAILQ_REMOVE(&w->conns, c, all);
	lock_release(&w->conns_lock);
	if (!c->linked && !is_importer(c->from))
		(void)sub_relaxed(&w->connections, 1);
}

void
worker_change_reads(struct worker *w, unsigned class)
{
	uint64_t hits = load_relaxed(&w->counters.get_hits);
	uint64_t missed = load_relaxed(&w->counters.get_misses);
	struct latency_tally *t = &w->tally;

	latency_count(t, t->reads, (uint32_t)(hits - t->hits));
	latency_count(t, t->reads + 1, (uint32_t)(missed - t->missed));
	t->hits = hits;
	t->missed = missed;
	t->reads = class;
	t->hits_row = w->latencies->counts[class];
	store_relaxed(
	    &w->latencies->used, load_relaxed(&w->latencies->used) | UINT64_C(3) << class);
}

void
worker_note_others(struct worker *w)
{
	struct latency_tally *t = &w->tally;

	worker_change_reads(w, t->reads);
	latency_note_counts(w->latencies, t, latency_bucket(latency_ticks() - t->begun));
}

void
worker_queue_turn(struct worker *w, struct conn *c)
{
	if (c->queued)
		return;
	if (unlikely(c->inner) && conn_front(c)->scripted) {
		protocol_of(c)->wake_scripted(c);
		return;
	}
	c->queued = true;
	TAILQ_INSERT_TAIL(&w->turns, c, turn);
}

/* Goes on with each connection that is in W->turns at the beginning. Those that come back into the list wait for the
 * end of the next turn. */
static void
run_turns(struct worker *w)
{
	struct conn *last = TAILQ_LAST(&w->turns, conn_turns), *c;
	bool more = last != NULL;

	if (more)
		w->handshake_steps = 0;
	while (more && (c = TAILQ_FIRST(&w->turns)) != NULL) {
		more = c != last;
		TAILQ_REMOVE(&w->turns, c, turn);
		c->queued = false;
		conn_resume(c);
		w->driver->serve(c);
	}
}

void
worker_freshen(struct worker *w)
{
	w->server->region_hooks->freshen(w);
}

/* A write scope (server/command/write_scope.h) that stayed open would give its locks, its clock or
 * the reserve to the commands of other clients. */
static void
assert_no_write_scope(void)
{
#ifdef LOCK_CHECKS
	const uint64_t held_ms = store_clock_hold(0);

	ASSERT(store_claim_entered() == NULL && change_group_current == NULL);
	ASSERT(write_reserve_access == RESERVE_ACCESS_NONE && held_ms == 0);
#endif
}

bool
worker_turn_end(struct worker *w)
{
	worker_turn_begin(w);
	run_turns(w);
	worker_test_flash(w);
	if (unlikely(w->cluster != NULL))
		w->wait_us = w->server->cluster_hooks->turn_end(w);
	if (unlikely(w->flash != NULL))
		w->server->flash_hooks->turn_end(w);
	assert_no_write_scope();
	if (!TAILQ_EMPTY(&w->turns) || unlikely(w->wait_us == 0)) {
		w->yield.is_due |= w->wait_us == 0;
		if (unlikely(w->commit.due))
			commit_turn_end(w);
		store_thread_quiescent();
		w->now = store_clock(w->store);
		if (unlikely(w->cluster != NULL))
			w->server->cluster_hooks->turn_begin(w);
		else if (unlikely(w->fresh_until != 0))
			worker_freshen(w);
		return true;
	}
	w->awake = false;
	store_thread_pause();
	return false;
}

bool
worker_sweeps(const struct worker *w)
{
	return load_relaxed(&w->server->settings->idle_timeout) > 0 || w->server->tls != NULL ||
	    commit_is_on(w->server);
}

/* Whether the sweep closes C, a client. */
static bool
is_to_close(struct worker *w, struct conn *c)
{
	if (!conn_is_dismissed(c) && tls_conn_is_revoked(c))
		conn_dismiss(c);
	/* Who has a turn coming waits for us. */
	if (c->queued)
		return false;
	if (!idle_check(c))
		return conn_is_secure(c) && tls_sweep(c);
	counter_add(w, idle_kicks, 1);
	return true;
}

void
worker_sweep(struct worker *w)
{
	struct conn *c, *next;

	ASSERT(worker_is_own(w) && w->awake);
	commit_check(w);
	for (c = TAILQ_FIRST(&w->conns); c != NULL; c = next) {
		next = TAILQ_NEXT(c, all);
		if (c->reason == CONN_IDLE || c->linked || !is_to_close(w, c))
			continue;
		c->reason = CONN_IDLE;
		w->driver->close(c);
	}
	w->swept_at = w->now;
}

/* With --sync=always: long enough for every held reply to be released or to fail. */
#define DRAIN_SYNC_MS 10000u

/* For transactions that have begun to write. Docker kills a container after 10 s. */
#define DRAIN_TXN_MS 8000u
#define HURRY_TXN_MS 100u

static bool
finishes_transactions(struct worker *w, uint64_t elapsed)
{
	return (worker_hurries_owed(w) || w->unfinished > 0) &&
	    elapsed < (load_relaxed(&w->hurrying) ? HURRY_TXN_MS : DRAIN_TXN_MS);
}

/* Whether W, which is to end, still waits for the disk, other nodes or the old pool. A round takes
 * a millisecond plus its work. So a worker with much to send gets more time for other nodes, but a
 * script, which always has work, needs a limit on the milliseconds that have ELAPSED. */
static bool
is_busy(struct worker *w, unsigned round, uint64_t elapsed)
{
	const unsigned for_peers = 2 * w->server->settings->peer_timeout;
	const bool warms = w->server->warm != NULL && w->server->warm_hooks->drain(w, round);

	commit_check(w);
	if (w->cluster != NULL && round < for_peers && elapsed < MAX(for_peers, DRAIN_TXN_MS) &&
	    w->server->cluster_hooks->busy(w, round))
		return true;
	if (finishes_transactions(w, elapsed))
		return true;
	return warms || (commit_is_pending(&w->commit) && elapsed < DRAIN_SYNC_MS);
}

/* Answers what has arrived. It also waits for the sync of --sync=always and, up to twice the
 * peer_timeout, for the answers of other nodes, and until these have their answers and copies. */
static void
drain(struct worker *w)
{
	const struct timespec moment = {0, 1000000};
	const uint64_t began = monotonic_ms();
	unsigned round = 0;

	w->driver->drain(w, false);
	/* The last turn can begin another MULTI block of a pipeline. */
	do {
		for (; is_busy(w, round, monotonic_ms() - began); round++) {
			(void)worker_turn_end(w);
			(void)nanosleep(&moment, NULL);
			worker_turn_begin(w);
			w->driver->drain(w, true);
		}
		(void)worker_turn_end(w);
		worker_turn_begin(w);
		/* io_uring has only queued the replies that the last sync has released. */
		if (w->commit.journal != NULL)
			w->driver->drain(w, true);
	} while (finishes_transactions(w, monotonic_ms() - began));
}

static void
close_conns(struct worker *w, bool keeps_followers)
{
	struct conn *c, *next;

	for (c = TAILQ_FIRST(&w->conns); c != NULL; c = next) {
		next = TAILQ_NEXT(c, all);
		if (!keeps_followers || c->state != CONN_CHANGES)
			conn_cut_off(c);
	}
}

void
worker_close_all(struct worker *w)
{
	ASSERT(worker_is_own(w) && load_relaxed(&w->stopping));
	worker_adopt(w);
	if (load_relaxed(&w->draining) || w->unfinished > 0 || worker_hurries_owed(w))
		drain(w);
	if (w->cluster != NULL) {
		if (w->server->protocols[PROTOCOL_RESP] != NULL)
			w->server->protocols[PROTOCOL_RESP]->worker_stops(w);
		/* What clients know to be stored still goes to the copies. */
		(void)worker_turn_end(w);
		worker_turn_begin(w);
	}
	if (w->region != NULL) {
		close_conns(w, true);
		w->server->region_hooks->send_last(w);
	}
	close_conns(w, false);
}

uint64_t
item_total_locked(
    const struct worker *w, const struct store_key *key, const struct store_view *view)
{
	return view->type == STORE_STRING ? item_total(w, key, view) : structure_view_bytes(view);
}
