/* server/command/routes.h: what a command needs from a cluster, where its key's primary executes
 * it. server/forward fills in the table; a standalone server has none.
 *
 * The worker that owns C calls all functions. Replies reach C's output in the order of the calls.
 */
#ifndef SERVER_COMMAND_ROUTES_H
#define SERVER_COMMAND_ROUTES_H

#include <stdbool.h>

#include "base/slice.h"
#include "proto/command.h"
#include "server/core/worker.h"
#include "server/settings/settings.h"
#include "slab/headroom/write_reserve.h"

struct command_call;
struct key_plan;
struct key_share;

/* In place of a node's number: this node. */
enum { ROUTE_LOCAL = -1 };

struct forward_how {
	struct reply_to reply_to;
	bool reads;     /* the command changes nothing */
	bool only_wins; /* see command_only_wins */
};

/* A share is the set of keys whose primary this node was at one moment. A backup reads it. */
struct share_ops {
	/* Returns the present share, or NULL if memory is out. Writes the digest of the topology that
	 * defines the share, and this node's id. */
	struct key_share *(*take)(struct worker *w, uint64_t *digest, uint64_t *node_id);
	void (*free)(struct key_share **share);

	/* Whether this node may answer for all keys of SHARE in this turn. */
	bool (*is_intact)(struct worker *w, struct key_share *share);

	/* Whether KEY is in SHARE, which is intact, and its item may be read. For store visitors. */
	bool (*has)(const struct worker *w, const struct key_share *share,
	    const struct store_key *key, const struct store_view *view);

	/* Whether the node may have items that must not be read. If not, OWNS can replace HAS for all
	 * present items, on any thread. */
	bool (*has_stale)(const struct worker *w);
	bool (*owns)(const struct key_share *share, const struct store_key *key);

	/* Whether a connected peer may be too old to announce its split writes. */
	bool (*has_old_peer)(struct worker *w);
};

/* All that decides which keys this node executes commands for. */
struct route_view {
	uint64_t epoch;
	const void *next;
	uint8_t standing;
	bool given;
};

struct command_routes {
	struct route_view (*view)(const struct worker *w);

	/* Speeds up PRIMARY for up to WORKER_BATCH keys. */
	void (*prepare)(struct worker *w, const struct store_key *keys, unsigned n);

	/* The primary of KEY. With READS also ROUTE_LOCAL if --read-replicas lets this node answer. */
	int (*primary)(struct worker *w, const struct store_key *key, bool reads);

	/* The node that answers a read of KEY, given that PRIMARY is another node. */
	int (*reader)(struct conn *c, struct store_key *key, int primary);

	/* Whether NODE is connected and not silent. */
	bool (*answers)(struct worker *w, unsigned node);

	/* Whether an item without the mark STORE_COPY shows that this node is its primary. */
	bool (*is_marked)(const struct worker *w);

	/* Has NODE execute a whole command. */
	void (*forward)(struct conn *c, struct slice key, unsigned node, struct slice bytes,
	    const struct forward_how *how);

	/* The same for CMD, whose value is the next input of C. HEAD is CMD without the value. */
	void (*forward_value)(
	    struct conn *c, const struct command *cmd, unsigned node, struct slice head);

	/* command_unlink for a key of NODE. */
	void (*forward_unlink)(
	    struct conn *c, const struct command *cmd, const struct store_key *key, unsigned node);

	/* command_keys in a cluster, for 1 to WORKER_BATCH keys. It answers at least one, unless the first
	 * is locked. */
	unsigned (*split)(
	    struct conn *c, struct store_key *keys, unsigned n, const struct key_plan *plan);

	/* With worker.near: answers CALL from a cached copy. False: the caller forwards it to NODE. */
	bool (*execute_cached)(struct conn *c, const struct command_call *call, unsigned node);

	/* With worker.near: answers a read of the fast path from a cached copy, or forwards it. */
	void (*read_cached)(struct conn *c, struct store_key *key, unsigned node,
	    struct slice bytes, const struct forward_how *how, const struct key_plan *plan);

	/* Whether a write of KEY would reach too few replicas. */
	bool (*lacks_replicas)(struct worker *w, const struct store_key *key);

	/* See room_for_key in room.h. */
	enum pool_room (*room)(struct worker *w, const struct store_key *key, bool anywhere);

	/* With --durable: whether it should wait for its replicas. LACKS_REPLICAS is false then. */
	bool (*awaits_replicas)(struct worker *w, const struct store_key *key);

	/* The same two questions for a pop that passes as a write: see server/forward/pop_gate.h. */
	bool (*delays_pop)(struct worker *w, const struct store_key *key);
	bool (*refuses_pop)(struct worker *w, const struct store_key *key);

	/* Whether this node or its cluster is durable. */
	bool (*is_durable)(const struct worker *w);

	/* A write of C was refused and has no reply to say so: its writer's next `wait` fails. */
	void (*refused_silently)(struct conn *c);

	/* Calls command_execute, and delays the reply until the write is on REPLICAS replicas, or on
	 * --sync-replicas if that is more. */
	void (*execute_replicated)(
	    struct conn *c, const struct command_call *call, unsigned replicas);

	/* An mg calls WIN_BEGIN before it marks the item as won, and WIN_END after its reply. The
	 * reply then waits until the key's next primary has the mark. The item is locked during
	 * WIN_BEGIN. WIN_END alone does nothing. */
	void (*win_begin)(struct conn *c, const struct command *cmd, const struct store_key *key);
	void (*win_end)(struct conn *c, const struct store_key *key);

	/* Whether the mg on C, an inner connection, repeats the request that last won KEY. */
	bool (*has_won)(const struct conn *c, const struct store_key *key);

	const struct share_ops *share;
};

/* The routes of W, which must have a cluster. */
static inline const struct command_routes *
command_routes(const struct worker *w)
{
	return w->server->cluster_hooks->routes;
}

static inline struct route_view
route_view_of(const struct worker *w)
{
	return w->cluster != NULL ? command_routes(w)->view(w) : (struct route_view){0};
}

static inline bool
route_view_equal(struct route_view a, struct route_view b)
{
	return a.epoch == b.epoch && a.next == b.next && a.standing == b.standing &&
	    a.given == b.given;
}

/* Call this in a cluster before routing several KEYS. */
static ALWAYS_INLINE void
command_prepare_routes(struct worker *w, const struct store_key *keys, unsigned n)
{
	if (n > 1)
		command_routes(w)->prepare(w, keys, n);
}

/* Whether only a key's primary may answer the reads of C. */
static ALWAYS_INLINE bool
command_reads_primary(const struct conn *c)
{
	return unlikely(c->reads_primary) ||
	    (unlikely(conn_is_tracked(c)) && c->worker->server->settings->read_replicas);
}

/* The node that executes a command of C for KEY, in a cluster. With READS it changes nothing. */
static ALWAYS_INLINE int
command_route(struct conn *c, struct store_key *key, bool reads)
{
	const struct command_routes *routes = command_routes(c->worker);
	const bool any = reads && !command_reads_primary(c);
	const int primary = routes->primary(c->worker, key, any);

	return likely(primary == ROUTE_LOCAL) || !any ? primary : routes->reader(c, key, primary);
}

#endif
