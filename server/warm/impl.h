/* server/warm/impl.h: what the files of this directory share. */
#ifndef SERVER_WARM_IMPL_H
#define SERVER_WARM_IMPL_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "base/lock.h"
#include "cluster/sharding.h"
#include "net/resolve.h"
#include "server/command/fetch.h"
#include "server/warm/trust.h"
#include "server/warm/warm.h"
#include "slab/flush.h"

struct bufferevent;
struct evbuffer;
struct event;
struct event_base;
struct stats_sink;
struct warm_peers;
struct warm_ticket;

/* This key on an old server shows that Ringcache has been warming from it. */
#define WARM_MARKER "ringcache:warm"

/* The thread counts time in ticks, so a pause of this process is not blamed on an old server. */
#define WARM_TICK_MS 20u

enum op_kind {
	OP_KIND_FETCH,
	OP_KIND_DROP,
	OP_KIND_PING,   /* the probe while it is unknown whether the marker was there before */
	OP_KIND_CLAIM,  /* adds the marker, and decides by the result */
	OP_KIND_MARK,   /* the probe afterwards: adds the marker, or keeps it from eviction */
	OP_KIND_UNMARK, /* deletes it */
};

/* One request to an old server. Whoever has it in a list owns it:
 *
 *	the worker that asks -> the thread -> the key's home worker -> the worker that asked
 */
struct warm_op {
	STAILQ_ENTRY(warm_op) entry;
	struct warm_ticket *ticket; /* NULL: a request of the thread */
	enum op_kind kind;
	uint32_t source, home, asker;
	uint64_t state, epoch; /* of the source and the topology, when it was asked */
	uint32_t asked;        /* on the store's clock */
	uint64_t tick;         /* when the thread queued it */
	bool failed;

	/* What a fetch has found. VALUE is from malloc; NULL = nothing. */
	char *value;
	uint32_t size, flags;
	int64_t ttl;

	uint16_t key_len;
	char key[];
};

STAILQ_HEAD(warm_ops, warm_op);

/* One old server. */
struct warm_source {
	struct warm *warm;
	const struct sharding_server *address;
	unsigned index;

	/* For the thread alone. */
	struct resolve *resolve;
	struct address_list addresses;
	unsigned tried; /* of ADDRESSES */
	struct bufferevent *io;
	bool connected, claiming;
	struct evbuffer *unsent; /* until CONNECTED */
	struct warm_ops sent;    /* in the order of their replies */
	uint64_t skip;           /* bytes of an unwanted value that are still to come */
	uint64_t due;            /* the tick of the next probe or connection attempt */

	/* Atomic; the thread writes them. */
	bool down;
	uint64_t failures; /* invalidations */

	/* Under warm->lock. STATE is also atomic, as a hint. */
	uint64_t state;
	uint64_t changed_at; /* monotonic_ms */
	uint64_t flushed;    /* store_flushed_ever when warming began */
};

struct warm_worker {
	/* For the worker alone. */
	struct warm_ops outbox;
	LIST_HEAD(, warm_ticket) held; /* until a stop is settled */
	size_t tickets;
	bool drained; /* it is not counted in warm->undrained */

	_Alignas(64) struct lock lock;
	struct warm_ops mailbox GUARDED_BY(lock);
	struct worker *worker GUARDED_BY(lock); /* NULL: it cannot be woken */
};

/* Atomic; the thread writes them. */
struct warm_counters {
	uint64_t fetches, hits, fetch_failures, invalidations, invalidation_failures;
	uint64_t past_fetches[2], past_hits[2]; /* as they were at the last two half minutes */
};

struct warm {
	/* Under LOCK. TRUST is the first member. */
	struct trust trust;
	struct warm_peers *peers; /* NULL on a standalone server */
	struct lock lock;

	/* Constant while there are workers. */
	struct server *server;
	struct sharding *pool;
	struct warm_source *sources;
	struct warm_worker *workers;
	unsigned count, worker_count;
	char *state_file; /* NULL: there is none */

	/* For the thread alone, while it runs. */
	pthread_t thread;
	bool started, ending;
	struct event_base *base;
	struct event *timer, *bell;
	uint64_t tick, timeout; /* in ticks */
	struct warm_counters counters;

	int bell_fd;        /* an eventfd that wakes the thread */
	bool stopping;      /* atomic */
	bool claims;        /* atomic: a source may have got MAY_CLAIM */
	unsigned undrained; /* atomic: workers that may have tickets, during a graceful stop */
	struct lock inbox_lock;
	struct warm_ops inbox GUARDED_BY(inbox_lock);
};

/* ---------------------------------------------------------------- warm.c; any thread */

/* Release warm->lock with this after a change of warm->trust. A standalone server reviews at once. */
void warm_commit(struct warm *warm) RELEASES(warm->lock);

/* trust_review, with warm->lock held. */
void warm_review(struct warm *warm, const struct trust_cluster *cluster) REQUIRES(warm->lock);

void warm_wake(struct warm *warm, unsigned worker);
const char *warm_reason_text(enum trust_reason reason);

/* ---------------------------------------------------------------- ticket.c */

extern const struct item_source warm_item_source;

/* NULL if memory is out. */
struct warm_op *warm_op_new(enum op_kind kind, struct slice key);

/* Puts OP into the mailbox of WORKER. Any thread. */
void warm_post(struct warm *warm, unsigned worker, struct warm_op *op);

/* Takes W's mail: stores values, and ends the waits that are over. */
void warm_collect(struct worker *w);

/* See struct warm_hooks. */
bool warm_drain(struct worker *w, unsigned round);

/* Frees all requests and tickets, when no other thread is left. */
void warm_tickets_fini(struct warm *warm);

/* ---------------------------------------------------------------- source.c; the thread */

/* Whether KEY must be sent in base64. Any thread. */
bool warm_key_is_binary(struct slice key);

/* Sends OP, or fails it if S is down. */
void source_send(struct warm_source *s, struct warm_op *op);

/* Sends the claim, if it is due. */
void source_claim(struct warm_source *s);

/* Connects, probes and times out. */
void source_tick(struct warm_source *s);

/* Closes the connection, and passes the unanswered requests on to be freed. */
void source_fini(struct warm_source *s);

/* ---------------------------------------------------------------- thread.c */

bool warm_thread_init(struct warm *warm);
bool warm_thread_start(struct warm *warm);
void warm_thread_fini(struct warm *warm);

/* Wakes the thread. Any thread. */
void warm_ring(struct warm *warm);

/* ---------------------------------------------------------------- peers.c, stats.c */

struct warm_peers *warm_peers_new(void);
void warm_peers_free(struct warm_peers **peers);

/* On the first worker of a cluster node: reviews the reports, and sends this node's. */
void warm_peers_turn(struct worker *w);

void warm_tell_stats(struct conn *c, struct stats_sink *sink);

#endif
