/* t/bench/counted.c: serves fixed workloads under callgrind, for budgets.py.
 *
 * All nodes run in one thread, without sockets and on a virtual clock, so the batches are the same
 * on every machine. Each workload ends with a dump named "WORKLOAD KEYS". The count includes the
 * copies that stand in for sockets, but not the clients.
 *
 * In the setup "slots", clients of the cluster port send keys of their own node, with --ring=slots.
 *
 * The setup "journaled" writes its log to the directory "journal", and finally loads it. Its workloads
 * include the steps of the writer and the syncer, but no snapshot.
 */
#include <stdarg.h>
#include <valgrind/callgrind.h>

#include "cluster/key_encode.h"
#include "server/command/await.h"
#include "server/journal/impl.h"
#include "server/near/near.h"
#include "server/resp/resp.h"
#include "server/resp/session.h"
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
#define MEMORY       ((size_t)64 << 20)

#define LIMITER                                                                                    \
	"local count = redis.call('INCR', KEYS[1])\n"                                              \
	"if count == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end\n"                         \
	"return count <= tonumber(ARGV[2]) and 1 or 0"
#define LIMITER_SHA "81419ab0cc7d2a58f2a0326079604261c12e1299"

/* The last one leaves the clients in database 1. */
static const struct workload {
	const char *name;
	enum { GET, SET, HSET, EXEC, LPUSH, EXEC_TAGGED, EVALSHA } kind;
	unsigned depth, multi, value_size;
	unsigned hashes; /* HSET divides KEYS fields among so many keys */
} workloads[] = {
    {"set-depth32", SET, 32, 1, 32, 0}, /* the first one fills the cache */
    {"get-depth32", GET, 32, 1, 32, 0},
    {"get-nopipe", GET, 1, 1, 32, 0},
    {"get-multi50", GET, 1, 50, 32, 0},
    {"set-1k-depth16", SET, 16, 1, 1024, 0},
    {"hset-packed", HSET, 32, 1, 32, 384},
    {"hset-tree", HSET, 32, 1, 32, 8},
    {"multi-2-sets", EXEC, 1, 2, 32, 0},
    {"lpush-depth16", LPUSH, 16, 1, 32, 0},
    {"evalsha-depth16", EVALSHA, 16, 1, 0, 0},
    {"evalsha-nopipe", EVALSHA, 1, 1, 0, 0},
    {"multi-tag-depth16", EXEC_TAGGED, 16, 2, 32, 0},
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
	bool is_counting;        /* the workload has written each key once */
	struct journal *journal; /* or NULL */
	char keys[KEYS][KEY_SIZE + 1];
	unsigned sent;   /* keys */
	unsigned writes; /* of all workloads */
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

/* On another thread than its worker's, replication would copy a whole structure for each edit. */
static void
enter_worker(const struct worker *w)
{
	replicate_current = w->cluster != NULL ? w->cluster->replicate : NULL;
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
	for (unsigned i = 0; i < ns->count; i++) {
		enter_worker(node_worker(ns, i));
		node_turn(ns, i);
	}
	for (struct wire *wire = ns->wires; wire < ns->wires + ns->wire_count; wire++) {
		enter_worker(wire->from->worker);
		while (conn_want(wire->from) & CONN_WANT_OUTPUT)
			(void)machine_take(wire->from, &wire->bytes, SIZE_MAX);
		enter_worker(wire->to->worker);
		deliver(wire, wire->to);
		memory_serve(wire->to);
	}
}

static void
serve(struct run *r)
{
	enter_worker(r->clients[0].conn->worker);
	CALLGRIND_TOGGLE_COLLECT;
	for (struct client *c = r->clients; c < r->clients + CLIENTS; c++)
		deliver(&c->requests, c->conn);
	if (r->nodes.count == 0 && !TAILQ_EMPTY(&r->clients[0].conn->worker->awaits.grants))
		await_wake(r->clients[0].conn->worker); /* a script has yielded */
	cluster_turn(&r->nodes);                        /* the requests */
	cluster_turn(&r->nodes);                        /* the answers */
	enter_worker(r->clients[0].conn->worker);
	for (struct client *c = r->clients; c < r->clients + CLIENTS; c++)
		machine_settle(c->conn, &c->replies, SIZE_MAX);
	while (r->journal != NULL && (writer_step(r->journal) || syncer_step(r->journal)))
		continue;
	replicate_current = NULL;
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

/* Each write changes the value of its field. */
static void
add_hset(struct run *r, struct client *c, const struct workload *w)
{
	const unsigned number = r->sent;
	const char *field = next_key(r);
	const int size = (int)w->value_size;

	add(&c->requests.bytes, "*4\r\n$4\r\nHSET\r\n$%u\r\n%s\r\n$%u\r\n%s\r\n$%d\r\n%*u\r\n",
	    KEY_SIZE, r->keys[number % w->hashes], KEY_SIZE, field, size, size, r->writes + number);
	add(&c->expected, ":%d\r\n", !r->is_counting);
}

static void
add_lpush(struct run *r, struct client *c, const struct workload *w)
{
	const unsigned length = r->is_counting + 1 + r->sent / KEYS;
	const char *key = next_key(r);
	const int size = (int)w->value_size;

	add(&c->requests.bytes, "*3\r\n$5\r\nLPUSH\r\n$%u\r\n%s\r\n$%d\r\n%*s\r\n", KEY_SIZE, key,
	    size, size, key);
	add(&c->expected, ":%u\r\n", length);
}

static void
add_transaction(struct run *r, struct client *c, const struct workload *w)
{
	const int size = (int)w->value_size;

	add(&c->requests.bytes, "*1\r\n$5\r\nMULTI\r\n");
	add(&c->expected, "+OK\r\n");
	for (unsigned i = 0; i < w->multi; i++) {
		const char *key = next_key(r);

		add(&c->requests.bytes, "*3\r\n$3\r\nSET\r\n$%u\r\n%s\r\n$%d\r\n%*s\r\n", KEY_SIZE,
		    key, size, size, key);
		add(&c->expected, "+QUEUED\r\n");
	}
	add(&c->requests.bytes, "*1\r\n$4\r\nEXEC\r\n");
	add(&c->expected, "*%u\r\n", w->multi);
	for (unsigned i = 0; i < w->multi; i++)
		add(&c->expected, "+OK\r\n");
}

static void
add_tagged_transaction(struct run *r, struct client *c, const struct workload *w)
{
	const char *tag = next_key(r);
	const int size = (int)w->value_size;

	r->sent++;
	add(&c->requests.bytes, "*1\r\n$5\r\nMULTI\r\n");
	for (unsigned i = 0; i < 2; i++)
		add(&c->requests.bytes, "*3\r\n$3\r\nSET\r\n$%u\r\n{%s}%u\r\n$%d\r\n%*u\r\n",
		    KEY_SIZE + 3, tag, i, size, size, r->writes + r->sent);
	add(&c->requests.bytes, "*1\r\n$4\r\nEXEC\r\n");
	add(&c->expected, "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n");
}

static void
add_script(struct run *r, struct client *c)
{
	add(&c->requests.bytes,
	    "*6\r\n$7\r\nEVALSHA\r\n$40\r\n%s\r\n$1\r\n1\r\n$%u\r\n%s\r\n$5\r\n60000\r\n$3\r\n100\r\n",
	    LIMITER_SHA, KEY_SIZE, next_key(r));
	add(&c->expected, ":1\r\n");
}

static void
add_request(struct run *r, struct client *c, const struct workload *w)
{
	if (w->kind == HSET)
		add_hset(r, c, w);
	else if (w->kind == LPUSH)
		add_lpush(r, c, w);
	else if (w->kind == EXEC_TAGGED)
		add_tagged_transaction(r, c, w);
	else if (w->kind == EVALSHA)
		add_script(r, c);
	else if (w->kind == EXEC)
		add_transaction(r, c, w);
	else
		(r->resp ? add_resp : add_text)(r, c, w);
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
				add_request(r, c, w);
		for (struct client *c = r->clients; c < r->clients + CLIENTS; c++)
			await_replies(r, c);
		/* Time passes, so that replication sends what it has gathered. */
		nodes_microseconds += 1000;
		if (r->cached)
			near_tick(node_worker(&r->nodes, 0));
		store_thread_quiescent();
	}
	r->writes += w->kind != GET ? r->sent : 0;
}

static bool
has_slots(const struct run *r)
{
	return ring_kind_base(r->nodes.kind) == RING_SLOTS;
}

/* In a cluster, the clients' node is the primary of none of the keys, or with slots of all. If they
 * ALTERNATE, two consecutive keys have different primaries. */
static void
choose_keys(struct run *r, char prefix, bool alternate)
{
	const struct topology *t = r->nodes.nodes[0].cluster.topology;

	for (unsigned number = 0, count = 0; count < KEYS; number++) {
		uint32_t point;

		(void)snprintf(
		    r->keys[count], KEY_SIZE + 1, "%c%0*u", prefix, (int)KEY_SIZE - 1, number);
		point = ring_hash_key(r->nodes.kind, slice_of(r->keys[count], KEY_SIZE));
		if (t == NULL)
			count++;
		else if (has_slots(r))
			count += ring_owner(topology_ring(t), point) == 0;
		else if (alternate)
			count += ring_owner(topology_ring(t), point) == 1 + count % 2;
		else
			count += ring_owner(topology_ring(t), point) != 0;
	}
}

/* Unless the clients know the slots, their node is the primary of its share of these keys. */
static void
choose_any_keys(struct run *r, char prefix)
{
	if (has_slots(r)) {
		choose_keys(r, prefix, false);
		return;
	}
	for (unsigned i = 0; i < KEYS; i++)
		(void)snprintf(r->keys[i], KEY_SIZE + 1, "%c%0*u", prefix, (int)KEY_SIZE - 1, i);
}

/* The same for hash tags in database 1, which has them on every ring. All clients select it. */
static void
choose_tags(struct run *r)
{
	const struct topology *t = r->nodes.nodes[0].cluster.topology;
	char key[KEY_SIZE + 3], name[KEY_NAME_MAX];

	for (unsigned number = 0, count = 0; count < KEYS; number++) {
		uint32_t point;

		(void)snprintf(r->keys[count], KEY_SIZE + 1, "%0*u", (int)KEY_SIZE, number);
		(void)snprintf(key, sizeof(key), "{%s}", r->keys[count]);
		point = ring_hash_key(r->nodes.kind, key_encode(name, 1, slice_of_string(key)));
		count += t == NULL || (ring_owner(topology_ring(t), point) == 0) == has_slots(r);
	}
	for (struct client *c = r->clients; c < r->clients + CLIENTS; c++)
		resp_set_dialect(c->conn, 1, false);
}

static void
load_script(struct run *r)
{
	for (unsigned i = 0; i == 0 || i < r->nodes.count; i++)
		r->nodes.nodes[i].m.settings.scripts = true;
	add(&r->clients->requests.bytes, "*3\r\n$6\r\nSCRIPT\r\n$4\r\nLOAD\r\n$%zu\r\n%s\r\n",
	    sizeof(LIMITER) - 1, LIMITER);
	add(&r->clients->expected, "$40\r\n%s\r\n", LIMITER_SHA);
	await_replies(r, r->clients);
}

static void
settle(struct run *r)
{
	for (unsigned i = 0; i < SETTLE_TICKS; i++)
		nodes_turn(&r->nodes, TICK_MS);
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
		machine_init(first, MEMORY);
		first->worker->driver = &memory_driver;
	}
	for (unsigned i = 0; i == 0 || i < r->nodes.count; i++)
		ASSERT(resp_init(&r->nodes.nodes[i].m.server));
	settle(r);
	for (struct client *c = r->clients; c < r->clients + CLIENTS; c++) {
		c->conn = machine_conn(first);
		if (has_slots(r))
			resp_session_of(c->conn)->port = PORT_CLUSTER;
	}
	choose_keys(r, 'k', false);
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

static struct journal *
open_journal(void)
{
	const struct journal_options options = {.directory = "journal", .memory_limit = MEMORY};
	char error[JOURNAL_ERROR_MAX];
	struct journal *j = journal_open(&options, error);

	if (j == NULL)
		panic("%s", error);
	return j;
}

static void
start_journal(struct run *r)
{
	struct server *server = &r->nodes.nodes[0].m.server;

	server->journal = r->journal = open_journal();
	ASSERT(!journal_exists(r->journal));
	ASSERT(journal_load(r->journal, server->store, NULL, NULL) == 0);
}

static void
dump(const char *workload, unsigned keys)
{
	char name[64];

	(void)snprintf(name, sizeof(name), "%s %u", workload, keys);
	CALLGRIND_DUMP_STATS_AT(name);
}

/* Loads the log of all workloads into a new store. Each write counts as a key. */
static void
count_journal_load(struct run *r)
{
	static struct machine restarted;
	int result;

	ASSERT(journal_state(r->journal) == JOURNAL_OK);
	journal_close(&r->journal);
	store_thread_leave();
	machine_init(&restarted, MEMORY);
	r->journal = open_journal();
	CALLGRIND_ZERO_STATS;
	CALLGRIND_TOGGLE_COLLECT;
	result = journal_load(r->journal, restarted.server.store, NULL, NULL);
	CALLGRIND_TOGGLE_COLLECT;
	ASSERT(result == 0 && journal_loaded(r->journal)->complete);
	ASSERT(journal_loaded(r->journal)->items >= KEYS);
	dump("load", r->writes);
}

/* ---------------------------------------------------------------- one client of a single node */

/* Counts the requests of the first client, which have so many KEYS or members. */
static void
count_request(struct run *r, const char *workload, unsigned keys)
{
	CALLGRIND_ZERO_STATS;
	await_replies(r, r->clients);
	dump(workload, keys);
}

/* Adds COUNT scattered numbers to KEY, each TIMES in a row. They begin with number FIRST of a series. */
static void
add_numbers(
    struct run *r, const char *command, char key, unsigned first, unsigned count, unsigned times)
{
	struct client *c = r->clients;

	add(&c->requests.bytes, "*%u\r\n$%zu\r\n%s\r\n$1\r\n%c\r\n", 2 + count * times,
	    strlen(command), command, key);
	for (unsigned i = 0; i < count * times; i++)
		add(&c->requests.bytes, "$7\r\n%u\r\n",
		    1000000 + (first + i / times) * 7919 % 1000000);
	add(&c->expected, ":%u\r\n", count);
}

static void
count_command(
    struct run *r, const char *workload, unsigned members, const char *request, const char *reply)
{
	add(&r->clients->requests.bytes, "%s\r\n", request);
	add(&r->clients->expected, "%s\r\n", reply);
	count_request(r, workload, members);
}

static void
count_unequal_inputs(struct run *r)
{
	add_numbers(r, "SADD", 'a', 0, 10, 1);
	add_numbers(r, "SADD", 'b', 0, 600, 1);
	add_numbers(r, "SADD", 'c', 5, 6000, 1);
	add_numbers(r, "RPUSH", 'l', 0, 1000, 1);
	await_replies(r, r->clients);
	count_command(r, "inter-600-6000", 600, "SINTERCARD 2 b c", ":595");
	count_command(r, "inter-10-6000", 10, "SINTERCARD 2 a c", ":5");
	count_command(r, "sort-limit", 1000, "SORT l LIMIT 0 1", "*1\r\n$7\r\n1000000");
	for (unsigned i = 0; i < 100; i++) {
		add(&r->clients->requests.bytes, "SORT l BY nosort LIMIT 0 1\r\n");
		add(&r->clients->expected, "*1\r\n$7\r\n1000000\r\n");
	}
	count_request(r, "sort-page", 100);
	add_numbers(r, "HSET", 'h', 0, 5000, 2);
	count_request(r, "hset-5000", 5000);
}

static void
count_meta_gets(struct run *r)
{
	struct client *c = r->clients;

	load(r, &workloads[0], KEYS);
	for (unsigned i = 0; i < KEYS; i++) {
		add(&c->requests.bytes, "mg %s v\r\n", r->keys[i]);
		add(&c->expected, "VA 32\r\n%32s\r\n", r->keys[i]);
	}
	count_request(r, "mg-pipelined", KEYS);
}

static bool
has_workload(const struct run *r, const struct workload *w)
{
	if (w->kind == GET)
		return r->journal == NULL;
	if (r->journal != NULL && (w->kind == EXEC_TAGGED || w->kind == EVALSHA))
		return false;
	if (w->kind == LPUSH && r->journal != NULL)
		return false;
	return !r->cached && (w->kind == SET || r->resp);
}

int
main(int argc, char **argv)
{
	static struct run run;
	bool journaled;

	if (argc != 3) {
		(void)fprintf(
		    stderr, "usage: counted single|journaled|forwarded|cached|slots text|resp\n");
		return 2;
	}
	journaled = strcmp(argv[1], "journaled") == 0;
	if (strcmp(argv[1], "slots") == 0)
		run.nodes.kind = RING_SLOTS | RING_HASH_TAGS;
	run_init(&run, !journaled && strcmp(argv[1], "single") != 0, strcmp(argv[2], "resp") == 0);
	if (journaled)
		start_journal(&run);
	if ((run.cached = strcmp(argv[1], "cached") == 0))
		cache_keys(&run);
	for (size_t i = 0; i < sizeof(workloads) / sizeof(workloads[0]); i++) {
		const struct workload *w = &workloads[i];

		if (!has_workload(&run, w))
			continue;
		if (w->kind == HSET || w->kind == EXEC)
			choose_keys(&run, (char)('A' + i), w->kind == EXEC);
		if (w->kind == LPUSH)
			choose_any_keys(&run, 'l');
		if (w->kind == EVALSHA) {
			choose_keys(&run, 's', false);
			load_script(&run);
		}
		if (w->kind == EXEC_TAGGED)
			choose_tags(&run);
		run.is_counting = false;
		load(&run, w, KEYS);
		/* A replica gets edits only after its copy of the tree is complete. */
		if (w->kind == HSET)
			settle(&run);
		run.is_counting = true;
		CALLGRIND_ZERO_STATS;
		load(&run, w, COUNTED_KEYS);
		dump(w->name, run.sent);
	}
	if (journaled)
		count_journal_load(&run);
	else if (strcmp(argv[1], "single") == 0)
		(run.resp ? count_unequal_inputs : count_meta_gets)(&run);
	return 0;
}
