/* t/replicate/sim.h: a few nodes with their stores, workers and links in one thread, for tests of
 * replication. Frames wait in lists until the test delivers them, and links break when the test
 * says so. Time is a counter.
 */
#ifndef T_REPLICATE_SIM_H
#define T_REPLICATE_SIM_H

#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "server/replicate/replicate.h"
#include "server/replicate/waiver.h"
#include "slab/store.h"
#include "t/lib/random.h"
#include "t/lib/unit.h"
#include "t/replicate/points.h"

#ifndef SIM_NODES
#define SIM_NODES 3u /* a test with more nodes fills in sim_ids */
#endif
#define SIM_WORKERS 2u
#define SIM_STALE   64u
#define SIM_EPOCHS  100000u
#define SIM_LINKS   (SIM_NODES * SIM_NODES * SIM_WORKERS)

struct sim_message {
	struct frame frame;
	STAILQ_ENTRY(sim_message) entry;
	char body[];
};

/* One side of a link. Its address is the link that replication sees. */
struct sim_side {
	struct replica_session *session;
	const struct replicate_placement *placement; /* of its node */
	unsigned node, worker;
	size_t unsent;
	bool has_failed; /* its node has given up the link, which the test must take down */
	STAILQ_HEAD(, sim_message) sent;
};

/* From a worker of one node (side 0), which has made it, to some worker of
 * another node (side 1). */
struct sim_link {
	bool used, up;
	struct sim_side side[2];
};

/* The topologies that ended before a walk over the store did, as in cluster/agreement/stale.h. */
struct sim_stale_ownership {
	unsigned count, self, nodes, copies;
	unsigned shifts[SIM_STALE];
	uint64_t until[SIM_STALE];
	uint64_t unknown; /* all older items are stale */
};

struct sim_node {
	struct sim_stale_ownership stale;
	struct store *store;
	struct replicate *replicate;
	struct replicate_worker *workers[SIM_WORKERS];
	struct replicate_placement placement;
	unsigned count, shift;     /* its topology */
	uint64_t since[SIM_NODES]; /* of its placement: shared_since */
	uint64_t incarnation;
};

struct sim {
	unsigned count, copies;
	size_t memory, backlog;
	size_t ceiling; /* of the nodes that start next; 0 = none */
	unsigned min_replicas;
	bool durable, compresses;
	bool counts_hits; /* all stores have the layout that their size calls for */
	const struct replicate_disk *disk;
	struct sim_node nodes[SIM_NODES];
	struct sim_link links[SIM_LINKS];
	struct random_state chance;
	uint64_t incarnations;
	unsigned shift; /* by how many nodes all keys have moved, in the last topology */
	unsigned delivered;
};

static uint64_t sim_ids[SIM_NODES] = {11, 22, 33};
static char sim_buffer[FRAME_MAX];
static uint64_t sim_time = 1000;
static uint64_t sim_epoch;
static bool sim_same[SIM_EPOCHS]; /* the topology of the epoch moves no key */
static size_t sim_unsent_extra;   /* links say that they have so much more to send */
static unsigned sim_full; /* so many frames in 100 are refused by links with something to send */
static struct random_state sim_fullness;

static inline char *
sim_frame(void *link, size_t body_max)
{
	const struct sim_side *side = link;

	assert_true(body_max <= FRAME_BODY_MAX);
	if (sim_full > 0 && side->unsent > 0 && random_below(&sim_fullness, 100) < sim_full)
		return NULL;
	return sim_buffer;
}

static inline void
sim_frame_end(void *link, enum frame_type type, uint8_t flags, uint64_t id, const char *end)
{
	struct sim_side *side = link;
	size_t n = (size_t)(end - sim_buffer);
	struct sim_message *m = malloc(sizeof(*m) + n);

	assert_non_null(m);
	memcpy(m->body, sim_buffer, n);
	m->frame = (struct frame){.id = id,
	    .epoch = side->placement->epoch,
	    .body = slice_of(m->body, n),
	    .type = (uint8_t)type,
	    .flags = flags};
	STAILQ_INSERT_TAIL(&side->sent, m, entry);
	side->unsent += n;
}

static inline size_t
sim_unsent(const void *link)
{
	return ((const struct sim_side *)link)->unsent + sim_unsent_extra;
}

static inline void
sim_fail(void *link)
{
	((struct sim_side *)link)->has_failed = true;
}

/* Microseconds that a slow machine adds between two readings of the clock. */
static uint64_t sim_slowness;

static inline uint64_t
sim_clock(void)
{
	return sim_time += 7 + sim_slowness;
}

static inline uint64_t
sim_requests(void)
{
	return 0;
}

static const struct replicate_transport sim_transport = {.frame = sim_frame,
    .frame_end = sim_frame_end,
    .unsent = sim_unsent,
    .fail = sim_fail,
    .clock = sim_clock,
    .requests = sim_requests};

/* The holders of a key are nodes in a row, and SHIFT moves all keys along. */
static inline unsigned
sim_holders(const void *topology, uint32_t point, uint16_t *holders, unsigned want)
{
	const struct sim_node *node = topology;

	if (want > node->count)
		want = node->count;
	for (unsigned i = 0; i < want; i++)
		holders[i] = (uint16_t)((point + node->shift + i) % node->count);
	return want;
}

static inline unsigned
sim_primary(struct sim *sim, struct slice key)
{
	return (ring_hash_key(RING_NATIVE, key) + sim->shift) % sim->count;
}

static inline bool
sim_holds(struct sim *sim, struct slice key, unsigned node)
{
	return (node + sim->count - sim_primary(sim, key)) % sim->count <= sim->copies;
}

/* Whether NODE is the primary by the topology that it has. */
static inline bool
sim_is_primary(struct sim *sim, struct slice key, unsigned node)
{
	return (ring_hash_key(RING_NATIVE, key) + sim->nodes[node].shift) % sim->count == node;
}

/* Nodes that give versions at the same time have different lanes, in each topology others. */
static inline void
sim_lane(struct store *st, unsigned i)
{
	store_version_stride(st, 8, (unsigned)(i + sim_epoch) % 4, (sim_epoch + 1) << 40);
}

static inline void
sim_node_start(struct sim *sim, unsigned i)
{
	struct sim_node *node = &sim->nodes[i];
	struct store_options options = {.memory_limit = sim->memory,
	    .memory_ceiling = sim->ceiling,
	    .index_power = 8,
	    .item_size_max = 1u << 20,
	    .compress = sim->compresses,
	    .hash_seed = 100 + i};
	struct replicate_options how = {.transport = &sim_transport,
	    .backlog = sim->backlog,
	    .workers = SIM_WORKERS,
	    .wall_clock = 1000000 + i,
	    .min_replicas = sim->min_replicas,
	    .durable = sim->durable,
	    .disk = sim->disk,
	    .seed = random_next(&sim->chance)};
	const char *error;

	/* Every other node splits its classes, from their second page on. */
	if (i % 2 == 1 && !sim->counts_hits) {
		options.subclasses = 4;
		options.split_pages = 2;
	}
	if (sim->durable)
		options.eviction = STORE_EVICT_NONE;
	assert_int_equal(store_new(&node->store, &options, &error), 0);
	store_clock_set(node->store, 100);
	sim_lane(node->store, i);
	store_seqno_raise(node->store, sim_epoch << 40);
	how.store = node->store;
	node->replicate = replicate_new(&how);
	assert_non_null(node->replicate);
	node->incarnation = ++sim->incarnations;
	node->count = sim->count;
	node->shift = sim->shift;
	node->placement = (struct replicate_placement){.topology = points_of(RING_NATIVE),
	    .context = node,
	    .holders = sim_holders,
	    .epoch = sim_epoch,
	    .kind = RING_NATIVE,
	    .count = sim->count,
	    .self = i,
	    .copies = sim->copies,
	    .durable = sim->durable,
	    .ids = sim_ids,
	    .own_since = sim_epoch};
	for (unsigned rank = 1; rank <= sim->copies && rank < sim->count; rank++)
		node->placement.is_follower[(i + rank) % sim->count] = true;
	for (unsigned w = 0; w < SIM_WORKERS; w++) {
		node->workers[w] = replicate_worker_new(node->replicate, w);
		assert_non_null(node->workers[w]);
		replicate_worker_enter(node->workers[w]);
		replicate_set_placement(node->workers[w], &node->placement);
	}
}

static inline void
sim_node_stop(struct sim *sim, unsigned i)
{
	struct sim_node *node = &sim->nodes[i];

	for (unsigned w = 0; w < SIM_WORKERS; w++)
		replicate_worker_free(&node->workers[w]);
	store_free(&node->store);
	replicate_free(&node->replicate);
}

static inline void
sim_free_messages(struct sim_side *side)
{
	struct sim_message *m;

	while ((m = STAILQ_FIRST(&side->sent)) != NULL) {
		STAILQ_REMOVE_HEAD(&side->sent, entry);
		free(m);
	}
	side->unsent = 0;
}

/* Node A learns the version and the last flush of node B, as in the handshake. */
static inline void
sim_greet(struct store *a, struct store *b)
{
	uint64_t high = store_seqno(b), flushed = store_flushed(b);

	store_seqno_raise(a, high);
	if (flushed > store_flushed(a))
		store_flush_seqno(a, flushed, STORE_FROM_PEER);
}

static inline void
sim_side_up(struct sim *sim, struct sim_link *link, unsigned which)
{
	struct sim_side *side = &link->side[which], *other = &link->side[!which];
	struct replicate_worker *w = sim->nodes[side->node].workers[side->worker];

	replicate_worker_enter(w);
	side->placement = &sim->nodes[side->node].placement;
	STAILQ_INIT(&side->sent);
	side->unsent = 0;
	side->has_failed = false;
	side->session = replica_session_up(w, side, other->node, sim_ids[other->node],
	    sim->nodes[other->node].incarnation, which == 0);
	assert_non_null(side->session);
}

static inline void
sim_link_up(struct sim *sim, struct sim_link *link)
{
	struct store *a = sim->nodes[link->side[0].node].store;
	struct store *b = sim->nodes[link->side[1].node].store;

	sim_greet(a, b);
	sim_greet(b, a);
	link->side[1].worker = (unsigned)random_below(&sim->chance, SIM_WORKERS);
	sim_side_up(sim, link, 0);
	sim_side_up(sim, link, 1);
	link->up = true;
}

static inline void
sim_link_down(struct sim *sim, struct sim_link *link)
{
	for (unsigned i = 0; i < 2; i++) {
		struct sim_side *side = &link->side[i];

		replicate_worker_enter(sim->nodes[side->node].workers[side->worker]);
		replica_session_down(side->session);
		sim_free_messages(side);
	}
	link->up = false;
}

/* Starts the nodes and connects all their workers. The caller has set COUNT, COPIES,
 * MEMORY, BACKLOG and CHANCE. */
static inline void
sim_start(struct sim *sim)
{
	struct sim_link *link = sim->links;

	sim_epoch = 1;
	memset(sim_same, 0, sizeof(sim_same));
	sim_fullness.state = random_next(&sim->chance);
	for (unsigned i = 0; i < sim->count; i++)
		sim_node_start(sim, i);
	for (unsigned from = 0; from < sim->count; from++) {
		for (unsigned to = 0; to < sim->count; to++) {
			for (unsigned w = 0; w < SIM_WORKERS && to != from; w++) {
				link->used = true;
				link->side[0].node = from;
				link->side[0].worker = w;
				link->side[1].node = to;
				sim_link_up(sim, link++);
			}
		}
	}
}

static inline void
sim_stop(struct sim *sim)
{
	for (unsigned i = 0; i < SIM_LINKS; i++)
		if (sim->links[i].up)
			sim_link_down(sim, &sim->links[i]);
	for (unsigned i = 0; i < sim->count; i++)
		sim_node_stop(sim, i);
}

static inline bool
sim_stale(const void *stale, uint32_t point, uint64_t seqno)
{
	const struct sim_stale_ownership *p = stale;

	for (unsigned i = 0; i < p->count; i++) {
		unsigned first = (point + p->shifts[i]) % p->nodes;

		if (seqno < p->until[i] && (p->self + p->nodes - first) % p->nodes > p->copies)
			return true;
	}
	return seqno < p->unknown;
}

/* The last epoch that has moved keys. */
static inline uint64_t
sim_since(void)
{
	uint64_t epoch = sim_epoch;

	while (sim_same[epoch])
		epoch--;
	return epoch;
}

/* Remembers the topology that NODE is about to leave, unless its walk is over or the next one moves no key. A node that has
 * missed one that did does not know it: it takes all for new, and its peers may not. */
static inline void
sim_remember(struct sim *sim, struct sim_node *node)
{
	struct sim_stale_ownership *p = &node->stale;
	bool same = sim_since() <= node->placement.epoch;
	bool missed = !same && node->placement.epoch + 1 != sim_epoch;

	for (unsigned i = 0; i < sim->count; i++)
		node->since[i] = missed ? sim_epoch : sim_since();
	if (missed) {
		p->unknown = sim_epoch << 40;
	} else if (replicate_marked_epoch(node->replicate) >= node->placement.own_since) {
		p->count = 0;
		p->unknown = 0;
	} else if (!same) {
		assert_true(p->count < SIM_STALE);
		p->shifts[p->count] = node->shift;
		p->until[p->count++] = sim_epoch << 40;
	}
	p->self = node->placement.self;
	p->nodes = sim->count;
	p->copies = sim->copies;
	node->placement.stale = p->count > 0 || p->unknown > 0 ? p : NULL;
	node->placement.is_stale = sim_stale;
	node->placement.shared_since = node->since;
	node->placement.own_since = node->since[0];
}

/* Node I takes the last topology. */
static inline void
sim_take_topology(struct sim *sim, unsigned i)
{
	struct sim_node *node = &sim->nodes[i];

	if (node->placement.epoch == sim_epoch)
		return;
	sim_remember(sim, node);
	node->shift = sim->shift;
	node->placement.epoch = sim_epoch;
	sim_lane(node->store, i);
	store_seqno_raise(node->store, sim_epoch << 40);
	for (unsigned w = 0; w < SIM_WORKERS; w++) {
		replicate_worker_enter(node->workers[w]);
		replicate_set_placement(node->workers[w], &node->placement);
	}
}

/* A new topology moves all keys to the next node, or, with SAME, leaves all where they are. Some nodes
 * take it at once, the others one by one (sim_step). */
static inline void
sim_publish(struct sim *sim, bool same)
{
	sim_epoch++;
	assert_true(sim_epoch < SIM_EPOCHS);
	sim_same[sim_epoch] = same;
	sim->shift += !same;
	for (unsigned i = 0; i < sim->count; i++)
		if (random_below(&sim->chance, 2) == 0)
			sim_take_topology(sim, i);
}

static inline void
sim_move(struct sim *sim)
{
	sim_publish(sim, false);
}

/* A node ends, and starts again empty. It shakes hands with the others before it serves anybody, or
 * it would give versions again that it gave before. */
static inline void
sim_restart(struct sim *sim, unsigned node)
{
	for (unsigned i = 0; i < SIM_LINKS; i++) {
		struct sim_link *link = &sim->links[i];

		if (link->up && (link->side[0].node == node || link->side[1].node == node))
			sim_link_down(sim, link);
	}
	sim_node_stop(sim, node);
	sim->nodes[node].stale = (struct sim_stale_ownership){0};
	sim_node_start(sim, node);
	for (unsigned i = 0; i < sim->count; i++)
		if (i != node)
			sim_greet(sim->nodes[node].store, sim->nodes[i].store);
}

/* Delivers the first frame that the side WHICH of LINK has sent. False where there is none. */
static inline bool
sim_deliver(struct sim *sim, struct sim_link *link, unsigned which)
{
	struct sim_side *from = &link->side[which], *to = &link->side[!which];
	struct sim_message *m = link->up ? STAILQ_FIRST(&from->sent) : NULL;

	if (m == NULL)
		return false;
	STAILQ_REMOVE_HEAD(&from->sent, entry);
	from->unsent -= m->frame.body.len;
	replicate_worker_enter(sim->nodes[to->node].workers[to->worker]);
	if ((m->frame.type == FRAME_PING || m->frame.type == FRAME_PONG) &&
	    (m->frame.flags & FRAME_WAIVER))
		assert_true(waiver_receive(to->session, &m->frame));
	else
		assert_true(replica_session_receive(to->session, &m->frame));
	sim->delivered++;
	free(m);
	return true;
}

static inline void
sim_turn(struct sim *sim, unsigned node, unsigned worker)
{
	replicate_worker_enter(sim->nodes[node].workers[worker]);
	(void)replicate_turn_end(sim->nodes[node].workers[worker]);
}

/* A tick of one worker; true where there is more to do. */
static inline bool
sim_tick(struct sim *sim, unsigned node, unsigned worker)
{
	struct replicate_worker *w = sim->nodes[node].workers[worker];

	replicate_worker_enter(w);
	if (replicate_marked_epoch(sim->nodes[node].replicate) == sim->nodes[node].placement.epoch)
		replicate_release_stale(w);
	return replicate_tick(w);
}

/* One step by chance: a turn, a tick, a frame, or a node that takes the last topology. */
static inline void
sim_step(struct sim *sim)
{
	unsigned node = (unsigned)random_below(&sim->chance, sim->count);
	unsigned worker = (unsigned)random_below(&sim->chance, SIM_WORKERS);
	struct sim_link *link = &sim->links[random_below(&sim->chance, SIM_LINKS)];

	if (random_below(&sim->chance, 50) == 0)
		sim_take_topology(sim, node);
	switch (random_below(&sim->chance, 4)) {
	case 0:
		sim_turn(sim, node, worker);
		break;
	case 1:
		(void)sim_tick(sim, node, worker);
		break;
	default:
		if (link->used)
			(void)sim_deliver(sim, link, (unsigned)random_below(&sim->chance, 2));
		break;
	}
}

/* All nodes take the last topology and go on, over the links that are up, until nobody has anything
 * left to do. False where that takes too long. */
static inline bool
sim_go_on(struct sim *sim)
{
	for (unsigned i = 0; i < sim->count; i++)
		sim_take_topology(sim, i);
	for (unsigned round = 0, quiet = 0; round < 20000; round++) {
		bool busy = false;

		for (unsigned i = 0; i < SIM_LINKS; i++)
			for (unsigned which = 0; which < 2; which++)
				while (sim_deliver(sim, &sim->links[i], which))
					busy = true;
		for (unsigned n = 0; n < sim->count; n++) {
			for (unsigned w = 0; w < SIM_WORKERS; w++) {
				replicate_worker_enter(sim->nodes[n].workers[w]);
				busy |= replicate_turn_end(sim->nodes[n].workers[w]);
				busy |= sim_tick(sim, n, w);
			}
		}
		/* A node waits for some seconds before it does what its peer should have done, and for a millisecond before it sends
		 * few changes. */
		sim_time += busy ? 100 : 2000000;
		quiet = busy ? 0 : quiet + 1;
		if (quiet > 5)
			return true;
	}
	return false;
}

/* The same, with all links up. */
static inline bool
sim_settle(struct sim *sim)
{
	for (unsigned i = 0; i < sim->count; i++)
		sim_take_topology(sim, i);
	for (unsigned i = 0; i < SIM_LINKS; i++)
		if (sim->links[i].used && !sim->links[i].up)
			sim_link_up(sim, &sim->links[i]);
	return sim_go_on(sim);
}

/* Setup and teardown of a group of tests, whose thread calls stores. */
static inline int
sim_join(void **state)
{
	(void)state;
	store_thread_join();
	return 0;
}

static inline int
sim_leave(void **state)
{
	(void)state;
	store_thread_leave();
	return 0;
}

#endif
