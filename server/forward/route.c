/* server/forward/route.c: see route.h. */
#include "server/forward/route.h"

#include <stdlib.h>
#include <string.h>

#include "base/key_name.h"
#include "cluster/topology.h"
#include "server/core/worker.h"
#include "server/forward/impl.h"
#include "server/forward/readers.h"
#include "server/link/cluster.h"
#include "server/replicate/replicate.h"
#include "server/settings/settings.h"
#include "slab/look.h"

#define ROUTE_COPY 0x8000u
#define ROUTE_NODE 0x7fffu

struct route_cache *
route_cache_new(void)
{
	struct route_cache *cache = aligned_alloc(sizeof(struct route_set), sizeof(*cache));

	if (cache != NULL)
		route_cache_clear(cache);
	return cache;
}

void
route_cache_free(struct route_cache **cache)
{
	free(*cache);
	*cache = NULL;
}

void
route_cache_clear(struct route_cache *cache)
{
	memset(cache, 0, sizeof(*cache));
}

/* The lower 16 bits of the slot of a key at POINT whose primary is this node. A command that this
 * node may not execute is routed to ROUTE_NODE, where it waits. */
static uint64_t
own_slot(const struct cluster_worker *cw, uint32_t point)
{
	enum serve_role role;

	/* Without a lease another node may be the primary. --minority can still allow reads. */
	if (unlikely(cw->standing != CLUSTER_ANSWERS))
		role = cw->standing == CLUSTER_READS ? SERVE_READS : SERVE_NOTHING;
	else
		role = likely(cw->next == NULL) ? SERVE_ALL : cluster_role(cw, point, false);
	if (likely(role == SERVE_ALL))
		return cw->self + 1u;
	return role == SERVE_READS ? ROUTE_COPY | ROUTE_NODE : ROUTE_NODE;
}

/* Asks the ring who owns KEY; returns the lower 16 bits of its slot. Where the topology has no node for KEY it is
 * ROUTE_NODE, a node that does not exist, and so cannot be reached. */
static uint64_t
ask_ring(struct worker *w, const struct store_key *key, uint32_t point)
{
	const struct cluster_worker *cw = w->cluster;
	bool copies = w->server->settings->read_replicas;
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	unsigned n =
	    topology_holders(cw->topology, point, holders, copies ? TOPOLOGY_HOLDERS_MAX : 1);
	uint64_t copy = 0;

	counter_add(w, route_misses, 1);
	if (unlikely(cw->stale != NULL))
		replicate_remove_if_stale(cw->replicate, key);
	for (unsigned i = 1; i < n; i++) {
		if (holders[i] != cw->self)
			continue;
		if (reader_has_copy(w, key))
			copy = ROUTE_COPY;
		else
			cw->forward->copies_lack = true;
	}
	if (n > 0 && holders[0] == cw->self)
		return own_slot(cw, point);
	return copy | (n > 0 ? holders[0] + 1u : ROUTE_NODE);
}

bool
route_is_marked(const struct worker *w)
{
	const struct cluster_worker *cw = w->cluster;

	return likely(cw->standing == CLUSTER_ANSWERS) && likely(!cw->given) &&
	    replicate_marked_epoch(cw->cluster->replicate) == topology_epoch(cw->topology);
}

/* Whether the store shows that this node owns KEY, which spares the MD5. */
static bool
is_held(struct worker *w, const struct store_key *key)
{
	const struct look look = look_of(w->store);
	struct store_view view;
	bool held;

	if (!route_is_marked(w) || look_any(&look, key, STORE_READ_META, &view) != LOOK_ITEM)
		return false;
	held = !(view.marks & STORE_COPY);
	return look_end(&look, &view, STORE_READ_META) && held;
}

void
route_follow(struct worker *w)
{
	const struct cluster_worker *cw = w->cluster;

	cw->forward->is_changing = cw->next != NULL || topology_options(cw->topology)->paused != 0;
}

bool
route_is_paused(const struct worker *w, const struct store_key *key)
{
	const unsigned db = key_name_db(slice_of(key->data, key->len));

	return db != 0 && !key_db_is_high(db) &&
	    (topology_options(w->cluster->topology)->paused >> db & 1);
}

/* Returns the lower 16 bits of the slot of KEY. */
static uint64_t
find_slot(struct worker *w, const struct store_key *key)
{
	const struct cluster_worker *cw = w->cluster;
	bool is_released = false;

	if (unlikely(cw->forward->is_changing)) {
		if (route_is_paused(w, key))
			return ROUTE_NODE;
		is_released = cw->next != NULL;
	}
	if (!is_released && is_held(w, key))
		return cw->self + 1u;
	return ask_ring(w, key, topology_point(cw->topology, slice_of(key->data, key->len)));
}

static inline struct route_set *
set_of(const struct worker *w, const struct store_key *key)
{
	return &w->cluster->forward->routes->sets[key->hash % ROUTE_SETS];
}

static inline uint64_t
remember(struct route_set *set, const struct store_key *key, uint64_t lower)
{
	for (unsigned i = ROUTE_WAYS - 1; i > 0; i--)
		set->slots[i] = set->slots[i - 1];
	return set->slots[0] = (key->hash & ~(uint64_t)UINT16_MAX) | lower;
}

static __attribute__((noinline)) uint64_t
learn(struct worker *w, const struct store_key *key)
{
	ASSERT(worker_is_own(w));
	return remember(set_of(w, key), key, find_slot(w, key));
}

/* The slot of KEY, or 0 if the table has none. */
static inline uint64_t
lookup(const struct worker *w, const struct store_key *key)
{
	const struct route_set *set = set_of(w, key);

#pragma GCC unroll 4
	for (unsigned i = 0; i < ROUTE_WAYS; i++)
		if ((set->slots[i] ^ key->hash) <= UINT16_MAX)
			return set->slots[i];
	return 0;
}

/* ask_ring for N KEYS. */
static void
ask_ring_for_all(struct worker *w, const struct store_key *const *keys, unsigned n, uint64_t *slots)
{
	const struct cluster_worker *cw = w->cluster;
	const bool is_plain = cw->stale == NULL && !w->server->settings->read_replicas;
	struct slice names[WORKER_BATCH];
	uint16_t primaries[WORKER_BATCH];
	uint32_t points[WORKER_BATCH];

	for (unsigned i = 0; i < n; i++)
		names[i] = slice_of(keys[i]->data, keys[i]->len);
	topology_points(cw->topology, names, n, points);
	if (unlikely(!is_plain)) {
		for (unsigned i = 0; i < n; i++)
			slots[i] = ask_ring(w, keys[i], points[i]);
		return;
	}
	topology_primaries(cw->topology, points, n, primaries);
	counter_add(w, route_misses, n);
	for (unsigned i = 0; i < n; i++)
		if (unlikely(primaries[i] == TOPOLOGY_NODES_MAX))
			slots[i] = ROUTE_NODE;
		else
			slots[i] =
			    primaries[i] == cw->self ? own_slot(cw, points[i]) : primaries[i] + 1u;
}

/* Sets KNOWN to the slots of N KEYS. A slot is 0 if its key is better placed alone. */
static void
place(struct worker *w, const struct store_key *keys, unsigned n, uint64_t *known)
{
	const struct store_key *unknown[WORKER_BATCH];
	uint64_t slots[WORKER_BATCH];
	unsigned count = 0;

	ASSERT(n <= WORKER_BATCH);
	for (unsigned i = 0; i < n; i++)
		__builtin_prefetch(set_of(w, &keys[i]));
	for (unsigned i = 0; i < n; i++)
		if ((known[i] = lookup(w, &keys[i])) == 0)
			unknown[count++] = &keys[i];
	if (count < 2 || unlikely(w->cluster->forward->is_changing))
		return;
	ask_ring_for_all(w, unknown, count, slots);
	for (unsigned i = 0; i < count; i++)
		known[unknown[i] - keys] = remember(set_of(w, unknown[i]), unknown[i], slots[i]);
}

void
route_prepare(struct worker *w, const struct store_key *keys, unsigned n)
{
	uint64_t known[WORKER_BATCH];

	if (n > 1)
		place(w, keys, n, known);
}

/* The route of KEY, whose slot is CACHED, or unknown if that is 0. */
static inline int
route_by(struct worker *w, const struct store_key *key, uint64_t cached, bool reads)
{
	const uint64_t known = likely(cached != 0) ? cached : learn(w, key);
	const unsigned node = (unsigned)(known & ROUTE_NODE) - 1;

	if (reads && unlikely(known & ROUTE_COPY))
		return ROUTE_LOCAL;
	return node == w->cluster->self ? ROUTE_LOCAL : (int)node;
}

int
route(struct worker *w, const struct store_key *key, bool reads)
{
	return route_by(w, key, lookup(w, key), reads);
}

void
route_all(struct worker *w, const struct store_key *keys, unsigned n, bool reads, int *nodes)
{
	uint64_t known[WORKER_BATCH];

	place(w, keys, n, known);
	for (unsigned i = 0; i < n; i++)
		nodes[i] = route_by(w, &keys[i], known[i], reads);
}
