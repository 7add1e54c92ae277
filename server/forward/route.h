/* server/forward/route.h: which node owns a key, as a worker sees it in this turn.
 *
 * The ring needs the MD5 of a key, while the store's own 64-bit hash is there already. So each worker keeps the answers
 * of the ring in a table of its own, by that hash. The hash's low bits name a set of four slots, the latest first:
 *
 *	[hash, its upper 48 bits][c][node + 1, 15 bits]    0 = empty; c: this node keeps a copy of the key
 *
 * The hash is seeded by chance, so no client can make two keys share these 61 bits. If two keys do, one of them is sent
 * to a node that does not own it, and that node refuses it. A new topology empties the table. Only the worker that owns
 * a table uses it.
 */
#ifndef SERVER_FORWARD_ROUTE_H
#define SERVER_FORWARD_ROUTE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/assert.h"
#include "server/command/routes.h"
#include "slab/store.h"

struct worker;

/* 256 KiB. A larger table misses the CPU's cache, which takes as long as an MD5. */
#define ROUTE_SETS 8192u
#define ROUTE_WAYS 4u

struct route_set {
	uint64_t slots[ROUTE_WAYS];
};

struct route_cache {
	struct route_set sets[ROUTE_SETS];
};

/* An empty table; NULL where memory is out. */
struct route_cache *route_cache_new(void);
void route_cache_free(struct route_cache **cache);

/* Empties the table: the topology has changed. */
void route_cache_clear(struct route_cache *cache);

/* Places up to WORKER_BATCH keys at once, for a caller that is about to route them. */
void route_prepare(struct worker *w, const struct store_key *keys, unsigned n);

/* The node that owns KEY, by its index in the topology, or ROUTE_LOCAL: this node. With READS also ROUTE_LOCAL if
 * this node keeps a copy that can be believed, and --read-replicas allows to read it. W has a cluster. */
int route(struct worker *w, const struct store_key *key, bool reads);

/* route for up to WORKER_BATCH keys. */
void route_all(struct worker *w, const struct store_key *keys, unsigned n, bool reads, int *nodes);

/* Whether the marks of all items (STORE_COPY) are those of W's topology: an item without one is this node's own.
 * False once this node has handed keys over for the next topology. */
bool route_is_marked(const struct worker *w);

/* Call this when W has taken a topology or released keys. */
void route_follow(struct worker *w);

/* Whether KEY is in a paused database. No node executes its commands, so they wait. */
bool route_is_paused(const struct worker *w, const struct store_key *key);

#endif
