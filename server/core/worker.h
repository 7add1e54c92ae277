/* server/core/worker.h: the threads that serve connections.
 *
 * A worker is a thread with a loop, connections, buffers and counters of its own, which no other thread touches. A
 * connection stays with its worker. Other threads hand connections over through a queue under a lock and wake the
 * worker by an eventfd.
 *
 * A turn is one round of the loop: what is ready is served, then connections with work left get another go.
 */
#ifndef SERVER_CORE_WORKER_H
#define SERVER_CORE_WORKER_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/lock.h"
#include "base/progress.h"
#include "proto/classic.h"
#include "proto/command.h"
#include "server/core/alarm.h"
#include "server/core/busy.h"
#include "server/core/commit.h"
#include "server/core/conn.h"
#include "server/core/counters.h"
#include "server/core/health.h"
#include "server/core/hotkeys.h"
#include "server/core/io.h"
#include "server/core/latency.h"
#include "server/core/lease.h"
#include "server/core/listen.h"
#include "server/core/outq.h"
#include "server/core/pool.h"
#include "server/core/server.h"
#include "server/core/yield.h"
#include "slab/store.h"

#define WORKER_RECEIVE  ((size_t)64 << 10) /* bytes of the receive buffer */
#define WORKER_BATCH    32u                /* commands that are executed together */
#define WORKER_KEYS     64u                /* keys of a multi-get that are looked up together */
#define WORKER_WAITS    UINT32_MAX         /* until something comes */
#define WORKER_HANDOFFS 1024u              /* connections on their way to a worker */

/* A connection on its way to a worker: that of a client, or a link to another node. */
struct handoff {
	int fd;
	struct endpoint client;      /* see workers_hand_over_for; else ENDPOINT_UNKNOWN */
	const struct listener *from; /* client: the socket that has accepted it */
	struct link_start *link;     /* link: what the handshake has found; else NULL */
};

/* Commands and transactions that wait for locked keys: see server/command/await.h. */
struct worker_awaits {
	bool on;       /* commands look for locks */
	bool bars_all; /* every key counts as locked for the running request of PIPELINE */
	TAILQ_HEAD(, key_wait) early, delayed;
	LIST_HEAD(, conn_wait) conns;
	bool yielded; /* a wait wants its next turn after the other connections */
	const struct conn *resumed;
	const void *pipeline; /* the link whose request an inner connection executes */
	uint64_t barred_hash; /* of the key that last set conn.met_lock */
	struct alarm retry;   /* see await_disk */

	struct lock lock; /* other threads grant keys */
	TAILQ_HEAD(, key_wait) grants GUARDED_BY(lock);
	bool serving GUARDED_BY(lock); /* the worker is working through GRANTS */
};

struct worker {
	/* For the worker's thread alone. Core sets these, and membership CLUSTER (server/link/cluster.h). */
	struct server *server;
	struct store *store;
	const struct conn_handler *handlers; /* server.handlers, unless METER has replaced them */
	struct cluster_worker *cluster;      /* NULL: a node by itself */
	const struct user_list *users;       /* NULL: --users is not given; see logins.h */
	const struct io_driver *driver;
	void *loop;            /* the driver's */
	uint32_t now;          /* the clock of the store when this turn began */
	uint32_t users_lapses; /* logins.lapses when it took USERS */

	/* Until when the answers of this turn may leave, which were made by the topology of LEASE_EPOCH; NULL = for ever. The cluster
	 * sets both when a turn begins. */
	const struct answer_lease *lease;
	uint64_t lease_epoch;
	bool lease_over; /* it was over when an answer was to leave */
	bool
	    only_forwards; /* no reply to a client has come from this node's items since the cluster set LEASE */

	/* The region sets it: from this time on, by answer_clock, a followed pool may be too stale. It counts only with a
	 * LEASE. 0 = never. */
	uint64_t fresh_until;

	bool holds_writes; /* their replies wait: --sync=always, or --sync-replicas in a cluster */
	bool gates_writes; /* HOLDS_WRITES or --durable: writes take no fast path */
	bool checks_room;  /* nor do they while a node of the cluster is short of memory */

	struct pool pool;
	struct outq_source source;
	char *receive;    /* WORKER_RECEIVE bytes, for the connection that receives at the moment */
	bool awake;       /* within a turn: NOW is read, the thread joined to the store */
	bool more_input;  /* during conn_input: more bytes have arrived than these */
	uint32_t wait_us; /* the longest wait for the next turn, in microseconds, or WORKER_WAITS */
	TAILQ_HEAD(conn_turns, conn) turns; /* connections with work left */

	unsigned handshake_steps; /* tls_conn.c: those since TURNS had its last turn, */
	unsigned tls_keepers;     /* and connections that keep their buffers */

	uint32_t swept_at; /* NOW of the last worker_sweep */

	/* For the worker's thread alone: drivers and executors count here what is answered. */
	struct latency_tally tally;
	struct slow_worker *slow;

	/* For the worker's thread alone. Exec writes these: one batch of commands. */
	struct command commands[WORKER_BATCH];
	unsigned batched; /* how many of COMMANDS are valid while one of them runs */
	struct plain_set sets[WORKER_BATCH];
	struct store_key keys[WORKER_KEYS];
	size_t ends[WORKER_BATCH]; /* the offset in the input at which each command ends */
	struct hotkeys hotkeys;    /* the keys that it is asked for; others read them */

	uint64_t now_ms; /* the last result of worker_clock_ms */

	struct commit_worker commit;
	struct worker_awaits awaits;
	struct worker_alarms alarms;
	struct yield yield;

	struct fetch_clients
	    *fetch_clients; /* server/exec/fetch_ahead.c; one allocation, or NULL */

	struct flash_worker *flash; /* server/flash; NULL: no --flash */

	struct near_worker *near; /* server/near; NULL: this node keeps no cached copies */

	struct program_worker *programs; /* server/resp/program; NULL until its first use */

	struct reaper *reaper; /* server/resp/types/expiring; NULL until a hash field has a TTL */

	struct region_worker *region; /* server/region; NULL: the server has none */

	struct worker_meter *meter; /* server/stats/client_meter.h; NULL while nobody asks */

	LIST_HEAD(, object_upload) object_uploads; /* server/resp/types/object/pieces.c */

	struct {                /* server/exec/pause.c */
		bool holds;     /* connections may be held */
		uint64_t stamp; /* of the pause that holds them */
		struct alarm alarm;
	} pause;

	/* The worker's thread writes these, other threads read them. */
	_Alignas(64) struct counters counters; /* atomic */
	struct latencies *latencies;
	struct health_pulse pulse;
	struct busy busy;
	struct {                    /* see barrier.h */
		uint32_t half_done; /* atomic */
		bool has_delayed;
	} barrier;
	uint32_t unfinished; /* atomic: transactions that have begun to write */
	bool input_starved;  /* atomic: a connection waits for the budget of input_budget.h */
	bool input_due;      /* atomic: it is to look for stalled connections, see there */
	bool input_lingers;  /* atomic: it may have connections that linger, see there */
	uint32_t id;         /* its index in server->workers */
	pthread_t thread;
	bool started; /* THREAD runs, or is to be joined */

	/* Other threads write these. */
	_Alignas(64) uint32_t connections; /* atomic: clients, also those on their way */
	bool stopping;                     /* atomic: it shall end */
	bool draining;    /* atomic: before that it shall answer what has arrived */
	bool watch_ready; /* atomic, exec: a thread has lines for the watchers of this worker */
	bool hurrying;    /* atomic: it shall wait only briefly for transactions */
	int wake_fd;      /* an eventfd */
	struct lock handoff_lock;
	uint32_t handoff_head GUARDED_BY(handoff_lock), handoff_count GUARDED_BY(handoff_lock);
	struct handoff handoffs[WORKER_HANDOFFS] GUARDED_BY(handoff_lock);

	/* All connections but inner ones. The worker's thread changes the list with the lock held, so that it may read
	 * it without. */
	struct lock conns_lock;
	TAILQ_HEAD(conn_list, conn) conns;
};

/* ---------------------------------------------------------------- for the owner of the process */

/* Starts N workers with DRIVER, or with its replacement, and sets server->workers. Zero; or a negative errno,
 * with the reason in *ERROR (static storage), and nothing is left. One thread calls workers_start and workers_stop. */
int workers_start(
    struct server *server, const struct io_driver *driver, uint32_t n, const char **error);

/* Gives FD, a connection that FROM has accepted, to the worker with the fewest. That worker owns it from then on; FROM
 * outlives it. False where the worker's queue is full: the caller still owns FD. Any thread but workers. */
bool workers_hand_over(struct server *server, int fd, const struct listener *from);

/* The same for a connection within this process that acts for CLIENT, whose address logs then show. */
bool workers_hand_over_for(
    struct server *server, int fd, const struct listener *from, struct endpoint client);

/* Gives FD, a link to another node, and START, which malloc has made, to W, which owns both from then on. False where
 * the queue of W is full: the caller still owns both. The cluster's thread alone. */
bool worker_hand_over_link(struct worker *w, int fd, struct link_start *start);

/* Makes W follow its server, whose store, journal and flash file have been replaced. The new store's
 * clock is SECONDS ahead of the old one. W's thread is halted (load_gate.h). */
void worker_change_store(struct worker *w, uint32_t seconds);

/* Makes W begin a turn. Any thread. */
void worker_wake(struct worker *w);

/* Returns how many clients are connected, or on their way to a worker. Any thread. */
uint32_t workers_connections(const struct server *server);

/* Ends and frees all workers and closes their connections. With DRAIN these get the answers to what has arrived
 * first. */
void workers_stop(struct server *server, bool drain);

/* ---------------------------------------------------------------- for tests: a worker without a thread */

/* Returns a worker without a thread and a loop; NULL where memory is out. */
struct worker *worker_new(struct server *server, uint32_t id);

/* Frees a worker, which has no connections any more. */
void worker_free(struct worker **worker);

/* So much of progress_count is one step of a turn (-R). The length of a command and of its reply
 * do not show all of its work. */
#define WORKER_STEP_WORK (UINT64_C(64) << 10)

/* ---------------------------------------------------------------- latency */

/* Other reads than those so far follow: CLASS is that of their hits. */
void worker_change_reads(struct worker *w, unsigned class);

/* Reads of PROTOCOL follow. For executors, before each run. */
static inline void
worker_begin_reads(struct worker *w, enum latency_protocol protocol)
{
	if (unlikely(w->tally.reads != LATENCY_CLASS(protocol, LATENCY_GET_HIT)))
		worker_change_reads(w, LATENCY_CLASS(protocol, LATENCY_GET_HIT));
}

/* The values that were found since the last call leave, NOW. */
static inline void
worker_note_hits(struct worker *w, uint64_t now)
{
	uint64_t hits = load_relaxed(&w->counters.get_hits);
	struct latency_tally *t = &w->tally;

	if (unlikely(hits == t->hits))
		return;
	bump_relaxed(&t->hits_row[latency_bucket(now - t->begun)], hits - t->hits);
	t->hits = hits;
}

/* Whether NOW is so late that a request of this turn is slow. */
static inline bool
worker_is_late(const struct worker *w, uint64_t now)
{
	return unlikely((int64_t)(now - w->tally.begun) > load_relaxed(&w->tally.limit));
}

/* W is done with C, whose last N bytes were executed where they were received; their answers have left. For drivers, with each small request:
 * its instructions count. */
static inline void
worker_note_served(struct worker *w, struct conn *c, size_t n)
{
	uint64_t now = latency_ticks();

	/* Where more has come, it is not there. */
	if (worker_is_late(w, now))
		w->server->front->slow(c, slice_of(w->receive, n <= WORKER_RECEIVE ? n : 0), now);
	w->tally.mark = now;
	worker_note_hits(w, now);
}

/* The same of all other answers that were counted. */
void worker_note_others(struct worker *w);

/* All answers that were counted since the last call have left, or do so with the end of this turn. */
static inline void
worker_note_answers(struct worker *w)
{
	if (load_relaxed(&w->counters.get_hits) != w->tally.hits)
		worker_note_hits(w, latency_ticks());
	if (unlikely(
		load_relaxed(&w->counters.get_misses) != w->tally.missed || w->tally.classes != 0))
		worker_note_others(w);
}

/* ---------------------------------------------------------------- for asserts */

/* The worker that the calling thread is. NULL in all other threads, and in tests, which play the worker themselves. */
extern _Thread_local const struct worker *worker_running;

/* Tells whether the calling thread is that of W, or a test's. */
static inline bool
worker_is_own(const struct worker *w)
{
	return worker_running == w || worker_running == NULL;
}

/* ---------------------------------------------------------------- for drivers */

/* Flushes the followed pools that are about to be too stale, and renews W->fresh_until. */
void worker_freshen(struct worker *w);

/* Begins a turn: reads the clock of the store, once. The driver calls this after each wait, before anything else.
 * Within a turn it does nothing. */
static inline void
worker_turn_begin(struct worker *w)
{
	if (likely(w->awake))
		return;
	store_thread_resume();
	w->now = store_clock(w->store);
	hotkeys_turn(&w->hotkeys, w->now);
	w->awake = true;
	if (unlikely(w->cluster != NULL))
		w->server->cluster_hooks->turn_begin(w);
	else if (unlikely(w->fresh_until != 0))
		worker_freshen(w);
}

/* Whether W may have stood still until its lease was over. What it has to do was asked before that: the next owner may have
 * changed the keys since. */
static inline bool
worker_lease_has_ended(const struct worker *w)
{
	return w->lease_over || (w->lease != NULL && !answer_may_leave(w->lease, w->lease_epoch));
}

/* Whether the replies of C are valid without the lease, because other nodes have made them. */
static inline bool
worker_only_forwards(const struct worker *w, const struct conn *c)
{
	return w->only_forwards && !c->linked && w->fresh_until == 0;
}

/* Whether what C has to say may leave: to be asked after the last command that it answers was executed, and before the first byte is
 * given to the kernel. Where it may not, the driver closes C. Requests to other nodes may always leave, and so may what is left of
 * answers that were let go. */
static inline bool
worker_may_send(struct worker *w, struct conn *c)
{
	if (likely(w->lease == NULL) || c->unthrottled)
		return true;
	/* A standalone server notes no commands, and its lease ends only at FRESH_UNTIL. */
	if (!conn_has_executed(c) && (w->cluster != NULL || answer_clock() < w->fresh_until))
		return true;
	w->lease_over = !answer_may_leave_before(w->lease, w->lease_epoch, w->fresh_until);
	conn_note_executed(c, w->lease_over && !worker_only_forwards(w, c));
	return !conn_has_executed(c);
}

/* Reads the clock in milliseconds into W->now_ms and returns it. The store's seconds catch up, so that
 * expiries are exact even if the maintenance thread is late. The caller holds no entry. */
uint64_t worker_clock_ms(struct worker *w);

/* Ends a turn, in which the driver has served all that was ready: goes on with the connections in W->turns. True where
 * some have still work left, or the cluster has: the driver's next wait must not block. Otherwise it may take W->wait_us
 * at most. */
bool worker_turn_end(struct worker *w);

/* Takes the connections that other threads have handed over, and clears w->wake_fd. */
void worker_adopt(struct worker *w);

/* Puts C into W->turns, where it is not there yet. */
void worker_queue_turn(struct worker *w, struct conn *c);

/* Closes the clients that have been idle for longer than the idle_timeout of the settings, and those that are late with their handshake. */
void worker_sweep(struct worker *w);

/* Whether worker_sweep has anything to do, ever. */
bool worker_sweeps(const struct worker *w);

/* Closes all connections, after their answers where W is draining. */
void worker_close_all(struct worker *w);

/* ---------------------------------------------------------------- for connections */

/* Tells whether commands and connections are logged (-vv). */
bool worker_verbose(const struct worker *w);

/* Put C into W->conns and take it out. worker_unlist also takes it off the count of clients, on which workers_hand_over
 * has put it. */
void worker_list(struct worker *w, struct conn *c);
void worker_unlist(struct worker *w, struct conn *c);

/* The size that memcached would report for an item: its own header, the suffix, key and value. */
static inline uint64_t
item_total(const struct worker *w, const struct store_key *key, const struct store_view *view)
{
	return (uint64_t)w->server->limits.item_overhead + (view->flags != 0 ? 4u : 0u) + key->len +
	    1 + view->size + 2;
}

/* The same under the stripe's lock, where a structure counts with all of its memory. */
uint64_t item_total_locked(
    const struct worker *w, const struct store_key *key, const struct store_view *view);

#endif
