/* t/bench/timed_cluster.h: a cluster of many nodes and workers in one thread, on a virtual clock.
 *
 * Unlike in t/lib/nodes.h, a worker gets a turn only if its event loop would give it one: for input,
 * a timeout, a wake-up or a tick. So idle work is counted as often as a server does it. The output
 * that a driver would pass to one send() is a packet, and arrives in the next step.
 *
 * The program is linked with --wrap=worker_wake, and this file replaces clock_gettime.
 */
#ifndef T_BENCH_TIMED_CLUSTER_H
#define T_BENCH_TIMED_CLUSTER_H

#include <stdio.h>
#include <sys/eventfd.h>
#include <valgrind/callgrind.h>

#include "server/link/link.h"
#include "server/membership/membership.h"
#include "server/replicate/attach.h"
#include "server/replicate/state.h"
#include "server/resp/resp.h"
#include "t/lib/machine.h"

#define STEP_NS     UINT64_C(50000)
#define TICK_NS     UINT64_C(20000000)
#define SECOND_NS   UINT64_C(1000000000)
#define WORKERS_MAX 32u
#define NODE_MEMORY ((size_t)64 << 20)

/* The driver's part of a connection. */
struct timed_port {
	struct conn *conn;
	struct timed_port *peer; /* NULL: a client's connection */
	struct answer sent;      /* to a client */
	struct answer input;
	uint64_t arrival;
	bool is_ready;
	TAILQ_ENTRY(timed_port) entry;
};

struct loop {
	TAILQ_HEAD(, timed_port) ready; /* by arrival */
	uint64_t timeout, tick;
	uint64_t busy_until; /* it has no turn before */
	bool is_woken;
};

struct timed_node {
	struct settings settings;
	struct clock clock;
	struct server server;
	struct cluster cluster;
	struct worker *workers[WORKERS_MAX];
	struct loop loops[WORKERS_MAX];
};

struct timed_counts {
	uint64_t packets, bytes; /* between nodes */
	uint64_t turns, wakes;
};

static struct timed_cluster {
	unsigned count, workers;
	unsigned replicas;    /* 0 = 1 */
	unsigned index_power; /* 0 = 14 */
	unsigned processes;   /* so far */
	enum ring_kind kind;
	struct timed_node *nodes;
	uint64_t step;  /* the time at which this step began */
	uint64_t clock; /* never the same twice, because some work goes on until its time is over */
	uint64_t
	    spent; /* in this turn, on work that the program charges for; only this worker sees it */
	bool in_turn;
	struct timed_counts counts;
} timed = {.step = SECOND_NS, .clock = SECOND_NS};

int
clock_gettime(clockid_t clock, struct timespec *now)
{
	const uint64_t ns = ++timed.clock + timed.spent;

	(void)clock;
	now->tv_sec = 1800000000 + (time_t)(ns / SECOND_NS);
	now->tv_nsec = (long)(ns % SECOND_NS);
	return 0;
}

void __wrap_worker_wake(struct worker *w); /* NOLINT */

void
__wrap_worker_wake(struct worker *w) /* NOLINT */
{
	((struct loop *)w->loop)->is_woken = true;
	timed.counts.wakes++;
}

/* ---------------------------------------------------------------- the driver */

/* P has new input. */
static inline void
port_ready(struct timed_port *p)
{
	struct loop *loop = p->conn->worker->loop;

	if (p->is_ready)
		return;
	p->is_ready = true;
	p->arrival = timed.step + STEP_NS;
	TAILQ_INSERT_TAIL(&loop->ready, p, entry);
}

static inline bool
timed_attach(struct conn *c)
{
	*(struct timed_port *)conn_io(c) = (struct timed_port){.conn = c};
	return true;
}

static inline void
timed_serve(struct conn *c)
{
	struct timed_port *p = conn_io(c);

	while (conn_want(c) & CONN_WANT_OUTPUT) {
		if (p->peer == NULL) {
			(void)machine_take(c, &p->sent, SIZE_MAX);
			continue;
		}
		timed.counts.bytes += machine_take(c, &p->peer->input, SIZE_MAX);
		timed.counts.packets++;
		port_ready(p->peer);
	}
	if (conn_want(c) & CONN_WANT_TURN)
		worker_queue_turn(c->worker, c);
}

static inline void
timed_close(struct conn *c)
{
	panic("a %s was closed", c->linked ? "link" : "client");
}

/* Closes the link C, whose other end is at a node that never runs again. */
static inline void
timed_hang_up(struct conn *c)
{
	struct timed_port *p = conn_io(c);
	struct loop *loop = c->worker->loop;

	if (p->is_ready)
		TAILQ_REMOVE(&loop->ready, p, entry);
	answer_free(&p->input);
	replicate_current = c->worker->cluster->replicate;
	conn_free(&c);
	replicate_current = NULL;
}

static const struct io_driver timed_driver = {
    .name = "timed",
    .conn_size = sizeof(struct timed_port),
    .attach = timed_attach,
    .serve = timed_serve,
    .close = timed_close,
};

static inline void
port_receive(struct timed_port *p)
{
	struct answer *in = &p->input;
	size_t at = 0;

	while (at < in->len && (conn_want(p->conn) & CONN_WANT_INPUT)) {
		size_t room, n = in->len - at;
		char *to = conn_receive_buffer(p->conn, &room);

		ASSERT(to != NULL);
		n = n < room ? n : room;
		memcpy(to, in->bytes + at, n);
		at += n;
		conn_received(p->conn, n);
	}
	timed_serve(p->conn);
	in->len -= at;
	if (in->len > 0) {
		memmove(in->bytes, in->bytes + at, in->len);
		port_ready(p);
	}
}

/* ---------------------------------------------------------------- time */

static inline struct timed_port *
loop_next(const struct loop *loop)
{
	struct timed_port *p = TAILQ_FIRST(&loop->ready);

	return p != NULL && p->arrival <= timed.step ? p : NULL;
}

static inline void
timed_turn(struct worker *w, struct loop *loop)
{
	struct timed_port *p;

	replicate_current = w->cluster->replicate;
	if (!w->awake)
		store_thread_pause();
	timed.in_turn = true;
	CALLGRIND_TOGGLE_COLLECT;
	worker_turn_begin(w);
	if (loop->is_woken) {
		loop->is_woken = false;
		worker_adopt(w);
	}
	while ((p = loop_next(loop)) != NULL) {
		TAILQ_REMOVE(&loop->ready, p, entry);
		p->is_ready = false;
		port_receive(p);
	}
	if (worker_turn_end(w))
		loop->timeout = 0;
	else if (w->wait_us == WORKER_WAITS)
		loop->timeout = UINT64_MAX;
	else
		loop->timeout = timed.clock + w->wait_us * UINT64_C(1000);
	CALLGRIND_TOGGLE_COLLECT;
	timed.in_turn = false;
	if (timed.spent > 0)
		loop->busy_until = timed.clock + timed.spent;
	timed.spent = 0;
	timed.counts.turns++;
	if (!w->awake)
		store_thread_resume();
	replicate_current = NULL;
}

/* Gives a turn to each worker that has a reason for one, and advances the clock by STEP_NS. */
static inline void
timed_step(void)
{
	for (struct timed_node *n = timed.nodes; n < timed.nodes + timed.count; n++)
		for (unsigned i = 0; i < timed.workers; i++) {
			struct loop *loop = &n->loops[i];

			if (loop->busy_until > timed.step)
				continue;
			if (loop->tick <= timed.step) {
				loop->tick = timed.step + TICK_NS;
				loop->is_woken = n->workers[i]->cluster->tick = true;
			}
			if (loop->is_woken || loop->timeout <= timed.step ||
			    loop_next(loop) != NULL)
				timed_turn(n->workers[i], loop);
		}
	timed.step += STEP_NS;
	if (timed.clock < timed.step)
		timed.clock = timed.step;
}

/* ---------------------------------------------------------------- setup */

static inline void
timed_server_init(struct timed_node *n)
{
	const struct store_options options = {.memory_limit = NODE_MEMORY,
	    .memory_max = NODE_MEMORY,
	    .threads = timed.workers,
	    .index_power = timed.index_power != 0 ? timed.index_power : 14};
	const char *error = "";

	settings_init(&n->settings);
	n->settings.memory_limit = NODE_MEMORY;
	n->settings.threads = timed.workers;
	clock_init(&n->clock, CLOCK_BEGIN);
	if (store_new(&n->server.store, &options, &error) != 0)
		panic("no store: %s", error);
	store_clock_set(n->server.store, clock_now(&n->clock));
	n->server.settings = &n->settings;
	n->server.clock = &n->clock;
	ASSERT(exec_init(&n->server) && resp_init(&n->server));
}

static inline void
timed_node_init(unsigned index, const char *list)
{
	const struct topology_options options = {.cluster = SLICE_LITERAL("test"),
	    .epoch = 1,
	    .kind = timed.kind,
	    .replicas = timed.replicas != 0 ? timed.replicas : 1};
	struct timed_node *n = &timed.nodes[index];
	struct topology *t;

	timed_server_init(n);
	ASSERT(topology_parse(&t, &options, slice_of(list, strlen(list))) == TOPOLOGY_OK);
	n->cluster.topology = t;
	n->cluster.node_id = topology_node(t, index)->id;
	n->cluster.incarnation = MAP_PROCESS + ++timed.processes;
	n->cluster.settled = true;
	flush_plan_init(&n->cluster.flush);
	history_init(&n->cluster.history);
	job_board_init(&n->cluster.job);
	membership_join(&n->cluster, &n->server);
	ASSERT(replicate_start(&n->cluster));
	for (unsigned i = 0; i < timed.workers; i++) {
		struct worker *w = n->workers[i] = worker_new(&n->server, i);

		ASSERT(w != NULL && (w->wake_fd = eventfd(0, EFD_NONBLOCK)) >= 0);
		w->driver = &timed_driver;
		w->loop = &n->loops[i];
		TAILQ_INIT(&n->loops[i].ready);
		n->loops[i].tick = timed.step + TICK_NS * index / timed.count;
	}
	n->server.workers = n->workers;
	n->server.worker_count = timed.workers;
}

static inline struct timed_port *
timed_adopt(struct worker *w, const struct timed_node *other, bool outgoing)
{
	struct link_start *start = malloc(sizeof(*start));

	ASSERT(start != NULL);
	*start = (struct link_start){.fd = -1,
	    .outgoing = outgoing,
	    .node_id = other->cluster.node_id,
	    .incarnation = other->cluster.incarnation,
	    .worker = (uint16_t)w->id,
	    .key_out = 1 + outgoing,
	    .key_in = 1 + !outgoing,
	    .version = FRAME_VERSION_ACCEPTED};
	link_adopt(w, start);
	return conn_io(TAILQ_LAST(&w->conns, conn_list));
}

/* Writes the list of all nodes to LIST, and returns that. */
static inline const char *
timed_list(char list[TOPOLOGY_NODES_MAX * 16])
{
	char *end = list;

	for (unsigned i = 0; i < timed.count; i++)
		end += snprintf(end, 16, "%sn%03u=x:%u", i > 0 ? "," : "", i, i + 1);
	return list;
}

static inline void
timed_link(const struct timed_node *from, const struct timed_node *to)
{
	for (unsigned i = 0; i < timed.workers; i++) {
		struct timed_port *out = timed_adopt(from->workers[i], to, true);

		out->peer = timed_adopt(to->workers[i], from, false);
		out->peer->peer = out;
	}
}

/* Starts COUNT nodes, and links each worker to the same worker of every peer. */
static inline void
timed_init(unsigned count, unsigned workers, enum ring_kind kind)
{
	char list[TOPOLOGY_NODES_MAX * 16];

	ASSERT(count >= 2 && count <= TOPOLOGY_NODES_MAX && workers >= 1 && workers <= WORKERS_MAX);
	timed.count = count;
	timed.workers = workers;
	timed.kind = kind;
	timed.nodes = aligned_alloc(64, count * sizeof(*timed.nodes));
	ASSERT(timed.nodes != NULL);
	memset(timed.nodes, 0, count * sizeof(*timed.nodes));
	store_thread_join();
	for (unsigned i = 0; i < count; i++)
		timed_node_init(i, timed_list(list));
	for (struct timed_node *from = timed.nodes; from < timed.nodes + count; from++)
		for (struct timed_node *to = timed.nodes; to < timed.nodes + count; to++)
			if (from != to)
				timed_link(from, to);
}

/* Connects a client to W. */
static inline struct timed_port *
timed_connect(struct worker *w)
{
	struct conn *c = conn_new(w, -1, NULL, sizeof(struct timed_port));

	ASSERT(c != NULL && timed_attach(c));
	(void)add_relaxed(&w->connections, 1);
	return conn_io(c);
}

#endif
