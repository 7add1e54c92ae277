/* t/bench/counted.c: serves fixed workloads under callgrind, for budgets.py.
 *
 * All nodes run in one thread, without sockets and on a virtual clock, so the batches are the same
 * on every machine. Each workload ends with a dump named "WORKLOAD KEYS". The count includes the
 * copies that stand in for sockets, but not the clients.
 */
#include <stdarg.h>
#include <valgrind/callgrind.h>

#include "server/near/near.h"
#include "server/resp/resp.h"
#include "t/grant/leased.h"
#include "t/lib/nodes.h"

#define CLIENTS      20u
#define KEYS         1920u
#define KEY_SIZE     20u
#define COUNTED_KEYS 3840u
#define NODES        3u
#define START_TIME   1800000000
#define TICK_MS      20u
#define SETTLE_TICKS 100u
#define TURNS_MAX    1000u

static const struct workload {
	const char *name;
	enum { GET, SET } kind;
	unsigned depth, multi, value_size;
} workloads[] = {
    {"set-depth32", SET, 32, 1, 32}, /* the first one fills the cache */
    {"get-depth32", GET, 32, 1, 32},
    {"get-nopipe", GET, 1, 1, 32},
    {"get-multi50", GET, 1, 50, 32},
    {"set-1k-depth16", SET, 16, 1, 1024},
};

struct client {
	struct conn *conn;
	struct wire requests;
	struct answer replies, expected;
};

struct run {
	struct nodes nodes; /* with a count of 0, the first machine is a standalone server */
	struct client clients[CLIENTS];
	bool resp, cached;
	char keys[KEYS][KEY_SIZE + 1];
	unsigned sent; /* keys */
};

/* Replaces the function of libc, because the sampling of hot keys depends on the time. */
int
clock_gettime(clockid_t clock, struct timespec *now)
{
	uint64_t us = nodes_clock();

	(void)clock;
	now->tv_sec = START_TIME + (time_t)(us / 1000000);
	now->tv_nsec = (long)(us % 1000000 * 1000);
	return 0;
}

static void
deliver(struct wire *wire, struct conn *to)
{
	while (wire->at < wire->bytes.len && (conn_want(to) & CONN_WANT_INPUT)) {
		size_t room, n = wire->bytes.len - wire->at;
		char *p = conn_receive_buffer(to, &room);

		ASSERT(p != NULL);
		n = n < room ? n : room;
		memcpy(p, wire->bytes.bytes + wire->at, n);
		wire->at += n;
		conn_received(to, n);
	}
	if (wire->at == wire->bytes.len)
		wire->at = wire->bytes.len = 0;
}

/* Unlike nodes_turn, this does not cut the bytes on a link into random pieces. */
static void
cluster_turn(struct nodes *ns)
{
	for (unsigned i = 0; i < ns->count; i++)
		node_turn(ns, i);
	for (struct wire *wire = ns->wires; wire < ns->wires + ns->wire_count; wire++) {
		while (conn_want(wire->from) & CONN_WANT_OUTPUT)
			(void)machine_take(wire->from, &wire->bytes, SIZE_MAX);
		deliver(wire, wire->to);
		memory_serve(wire->to);
	}
}

static void
serve(struct run *r)
{
	CALLGRIND_TOGGLE_COLLECT;
	for (struct client *c = r->clients; c < r->clients + CLIENTS; c++)
		deliver(&c->requests, c->conn);
	cluster_turn(&r->nodes); /* the requests */
	cluster_turn(&r->nodes); /* the answers */
	for (struct client *c = r->clients; c < r->clients + CLIENTS; c++)
		machine_settle(c->conn, &c->replies, SIZE_MAX);
	CALLGRIND_TOGGLE_COLLECT;
}

static void __attribute__((format(printf, 2, 3))) add(struct answer *a, const char *format, ...)
{
	char text[2048];
	va_list args;
	int n;

	va_start(args, format);
	n = vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	ASSERT(n >= 0 && (size_t)n < sizeof(text));
	answer_add(a, text, (size_t)n);
}

static const char *
next_key(struct run *r)
{
	return r->keys[r->sent++ % KEYS];
}

/* In both protocols, a value is its key, padded with spaces. */
static void
add_text(struct run *r, struct client *c, const struct workload *w)
{
	struct answer *out = &c->requests.bytes;
	int size = (int)w->value_size;

	if (w->kind == SET) {
		const char *key = next_key(r);

		add(out, "set %s 0 0 %d\r\n%*s\r\n", key, size, size, key);
		add(&c->expected, "STORED\r\n");
		return;
	}
	add(out, "get");
	for (unsigned i = 0; i < w->multi; i++) {
		const char *key = next_key(r);

		add(out, " %s", key);
		add(&c->expected, "VALUE %s 0 %d\r\n%*s\r\n", key, size, size, key);
	}
	add(out, "\r\n");
	add(&c->expected, "END\r\n");
}

static void
add_resp(struct run *r, struct client *c, const struct workload *w)
{
	struct answer *out = &c->requests.bytes;
	int size = (int)w->value_size;

	if (w->kind == SET) {
		add(out, "*3\r\n$3\r\nSET\r\n");
		add(&c->expected, "+OK\r\n");
	} else if (w->multi > 1) {
		add(out, "*%u\r\n$4\r\nMGET\r\n", w->multi + 1);
		add(&c->expected, "*%u\r\n", w->multi);
	} else {
		add(out, "*2\r\n$3\r\nGET\r\n");
	}
	for (unsigned i = 0; i < w->multi; i++) {
		const char *key = next_key(r);

		add(out, "$%u\r\n%s\r\n", KEY_SIZE, key);
		add(w->kind == SET ? out : &c->expected, "$%d\r\n%*s\r\n", size, size, key);
	}
}

static void
await_replies(struct run *r, struct client *c)
{
	for (unsigned i = 0; i < TURNS_MAX && c->replies.len < c->expected.len; i++)
		serve(r);
	if (c->replies.len != c->expected.len ||
	    memcmp(c->replies.bytes, c->expected.bytes, c->expected.len) != 0)
		panic("unexpected replies: %.*s", (int)c->replies.len, c->replies.bytes);
	c->replies.len = c->expected.len = 0;
}

/* Requests at least KEYS keys. */
static void
load(struct run *r, const struct workload *w, unsigned keys)
{
	for (r->sent = 0; r->sent < keys;) {
		for (struct client *c = r->clients; c < r->clients + CLIENTS; c++)
			for (unsigned i = 0; i < w->depth; i++)
				(r->resp ? add_resp : add_text)(r, c, w);
		for (struct client *c = r->clients; c < r->clients + CLIENTS; c++)
			await_replies(r, c);
		/* Time passes, so that replication sends what it has gathered. */
		nodes_microseconds += 1000;
		if (r->cached)
			near_tick(node_worker(&r->nodes, 0));
		store_thread_quiescent();
	}
}

/* In a cluster, the clients' node is the primary of none of the keys. */
static void
choose_keys(struct run *r)
{
	const struct topology *t = r->nodes.nodes[0].cluster.topology;

	for (unsigned number = 0, count = 0; count < KEYS; number++) {
		uint32_t point;

		(void)snprintf(r->keys[count], KEY_SIZE + 1, "k%0*u", (int)KEY_SIZE - 1, number);
		point = ring_hash_key(RING_NATIVE, slice_of(r->keys[count], KEY_SIZE));
		count += t == NULL || ring_owner(topology_ring(t), point) != 0;
	}
}

static void
run_init(struct run *r, bool forwarded, bool resp)
{
	struct machine *first = &r->nodes.nodes[0].m;

	r->resp = resp;
	if (forwarded) {
		r->nodes.replicas = 1;
		nodes_init(&r->nodes, NODES, (struct random_state){1});
	} else {
		machine_init(first, (size_t)64 << 20);
		first->worker->driver = &memory_driver;
	}
	for (unsigned i = 0; i == 0 || i < r->nodes.count; i++)
		ASSERT(resp_init(&r->nodes.nodes[i].m.server));
	for (unsigned i = 0; i < SETTLE_TICKS; i++)
		nodes_turn(&r->nodes, TICK_MS);
	for (struct client *c = r->clients; c < r->clients + CLIENTS; c++)
		c->conn = machine_conn(first);
	choose_keys(r);
}

/* Fills the near cache of the clients' node with all keys. */
static void
cache_keys(struct run *r)
{
	struct node *first = &r->nodes.nodes[0];

	load(r, &workloads[0], KEYS);
	first->m.settings.hot_keys = true;
	first->m.settings.hot_keys_rate = 1;
	ASSERT(near_start(&first->cluster));
	near_worker_init(first->m.worker);
	for (unsigned i = 0; i < NODES; i++)
		node_give_lease(&r->nodes, i);
	load(r, &workloads[2], 2 * KEYS);
}

int
main(int argc, char **argv)
{
	static struct run run;

	if (argc != 3) {
		(void)fprintf(stderr, "usage: counted single|forwarded|cached text|resp\n");
		return 2;
	}
	run_init(&run, strcmp(argv[1], "single") != 0, strcmp(argv[2], "resp") == 0);
	if ((run.cached = strcmp(argv[1], "cached") == 0))
		cache_keys(&run);
	for (size_t i = 0; i < sizeof(workloads) / sizeof(workloads[0]); i++) {
		char name[64];

		if (run.cached && workloads[i].kind == SET)
			continue;
		load(&run, &workloads[i], KEYS);
		CALLGRIND_ZERO_STATS;
		load(&run, &workloads[i], COUNTED_KEYS);
		(void)snprintf(name, sizeof(name), "%s %u", workloads[i].name, run.sent);
		CALLGRIND_DUMP_STATS_AT(name);
	}
	return 0;
}
