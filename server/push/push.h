/* server/push/push.h: publish and subscribe within one process. It knows no protocol and no peer.
 *
 *	publisher's worker                             subscriber's worker
 *	push_publish    finds the workers with a
 *	                subscriber in the registry,
 *	                and posts to their mailboxes   push_deliver   writes to each subscriber's output
 *
 * A mailbox keeps its order, so a publisher's messages arrive in order. A subscriber never skips a
 * message: if one is lost, or its client does not read, the connection is closed.
 *
 * Times are nanoseconds of monotonic_ns. The worker that is named, or that owns the connection,
 * calls a function unless it says otherwise.
 */
#ifndef SERVER_PUSH_PUSH_H
#define SERVER_PUSH_PUSH_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "base/slice.h"
#include "server/push/message.h"
#include "server/push/registry.h"

struct conn;
struct push;
struct server;
struct worker;

/* Returns NULL if memory is out. Free it when no thread calls the store any more. */
struct push *push_new(struct server *server);
void push_free(struct push **push);

/* Any thread. */
struct registry *push_registry(struct push *push);

struct push_stats {
	/* Of the whole cluster. */
	uint64_t channels, patterns, shard_channels, subscriptions;

	/* Of this node. */
	uint64_t clients;       /* connections with a subscription */
	uint64_t published;     /* messages of its clients */
	uint64_t notifications; /* messages about its keys */
	uint64_t delivered;     /* messages written to its subscribers */
	uint64_t closed_slow, closed_missed;
};

/* Any thread. */
void push_stats(struct push *push, struct push_stats *stats);

/* ---------------------------------------------------------------- publishing */

/* Is told of a peer that has subscribers for a message, maybe several times. A lock is held. */
struct push_peers {
	void (*found)(void *context, uint64_t node_id);
	void *context;
};

/* The steps (base/glob.h) in which a channel must be compared with all patterns. A message that needs
 * more is lost. A worker that stood still for longer would risk its node's lease. */
#define PUSH_MATCH_STEPS_MAX ((size_t)20000000)

/* Whether M can be compared with the present patterns within that limit. */
bool push_can_match(struct worker *w, const struct push_message *m);

/* Posts M to this node's subscribers, and returns how many there are. PEERS may be NULL. Call
 * push_deliver afterwards: W is not woken for its own subscribers. */
uint64_t push_publish(struct worker *w, struct push_message *m, const struct push_peers *peers);

/* Only tells PEERS. */
void push_find_peers(
    struct worker *w, const struct push_message *m, const struct push_peers *peers);

/* Counts a message of one of W's clients. */
void push_count_published(struct worker *w);

/* Writes what is in W's mailbox to its subscribers. After a few megabytes it leaves the rest to the
 * next turn, so that the sockets can take them. */
void push_deliver(struct worker *w);

/* The same in a later turn, for callers that are in the middle of other work. */
void push_deliver_soon(struct worker *w);

/* Wakes the worker ID if it runs, and is not about to look anyway. Any thread, also under a stripe. */
void push_wake(struct push *push, uint32_t id);

/* W's event loop begins or ends. Only between these calls is W woken: the store's observer may post
 * while the workers are being made or freed. */
void push_worker_runs(struct worker *w, bool runs);

/* Another thread has woken W. */
void push_woken(struct worker *w);

/* A publisher that waits until the workers have caught up with their mailboxes. Zero it first. */
struct push_waiter {
	void (*resume)(struct push_waiter *waiter);
	bool waits;
	LIST_ENTRY(push_waiter) entry;
};

/* Whether publishers should wait, because a worker is far behind or W has done enough in one turn. */
bool push_is_congested(const struct worker *w);

/* Has WAITER resumed once, in a later turn. Only after push_is_congested has returned true. */
void push_wait(struct worker *w, struct push_waiter *waiter);

/* Harmless if WAITER does not wait. */
void push_cancel_wait(struct push_waiter *waiter);

/* ---------------------------------------------------------------- lost messages */

/* A message that was published AT will never arrive. Closes, on all workers, the subscribers that
 * are older. If it was a keyspace notification (EVENT), spares those that cannot receive any. */
void push_report_loss(struct worker *w, uint64_t at, bool event);

/* The same for a notification with push_message.is_foreign. */
void push_report_foreign_loss(struct worker *w, uint64_t at);

/* Closes the subscribers of W that have subscribed to anything at or after SINCE. */
void push_close_newer(struct worker *w, uint64_t since);

/* ---------------------------------------------------------------- for a cluster */

/* Takes this node's keyspace notifications to its peers. Worker 0 calls SEND and LOST. */
struct push_relay {
	void (*send)(struct worker *w, struct push_message *m);
	void (*lost)(struct worker *w, uint64_t at);

	/* Whether Redis Cluster clients get this node's notifications from this node. */
	bool (*reports)(const struct worker *w);
};

/* Call it before the workers run. */
void push_set_relay(struct push *push, const struct push_relay *relay);

/* Takes OWNER, which is from malloc, out of the registry and frees it. Many holders take several
 * turns. */
void push_retire_owner(struct worker *w, struct registry_owner *owner);

/* The owner of all of W's subscriptions in the registry. */
struct registry_owner *push_owner(const struct worker *w);

#endif
