/* t/bench/scaled.c: writes to every node of a simulated cluster at a fixed rate, for bench/growth.
 *
 * A workload is a command and a route, such as lpush-forwarded. For each workload, the program
 * prints a line of JSON with the totals of all nodes, and asks callgrind for a dump with that name.
 * Only a build with lock checks counts locks by rank, because other builds take them in line.
 */
#include <inttypes.h>
#include <stdarg.h>

#include "t/bench/timed_cluster.h"

#define CLIENTS 16u  /* of a worker */
#define KEYS    256u /* of a node's clients */
#define WRITES  400u /* per node, in any cluster: the cost of a push depends on its list */
#define RANKS   128u

struct command_form {
	const char *name;
	unsigned keys, reply_lines;
	const char *words[4][5]; /* K and L stand for two keys with one tag, V for the value */
};

static const struct command_form forms[] = {
    {"set", 1, 1, {{"SET", "K", "V"}}},
    {"hset", 1, 1, {{"HSET", "K", "field", "V"}}},
    {"lpush", 1, 1, {{"LPUSH", "K", "V"}}},
    {"multi", 2, 6, {{"MULTI"}, {"SET", "K", "V"}, {"SET", "L", "V"}, {"EXEC"}}},
};

struct client {
	struct timed_port *port;
	unsigned lines_due;
};

/* The clients of one node. */
struct load {
	struct client clients[WORKERS_MAX * CLIENTS];
	unsigned next_client;
	unsigned tags[KEYS];
	uint64_t sent; /* in this workload */
};

static struct load *loads;
static unsigned rate, depth;
static unsigned next_tag;
static uint64_t keys_written, locks[RANKS];

#ifdef LOCK_CHECKS
void __real_lock_take(struct lock *l); /* NOLINT */
void __wrap_lock_take(struct lock *l); /* NOLINT */

void
__wrap_lock_take(struct lock *l) /* NOLINT */
{
	locks[l->rank] += timed.in_turn;
	__real_lock_take(l);
}
#endif

static void __attribute__((format(printf, 2, 3))) add(struct answer *a, const char *format, ...)
{
	char text[64];
	va_list args;
	int n;

	va_start(args, format);
	n = vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	ASSERT(n >= 0 && (size_t)n < sizeof(text));
	answer_add(a, text, (size_t)n);
}

/* The only key of a command has no hash tag, because tags take another path to the replica. */
static void
add_key(struct answer *out, const struct command_form *f, unsigned tag, char suffix)
{
	if (f->keys == 1)
		add(out, "$20\r\nkey:%016u\r\n", tag);
	else
		add(out, "$20\r\n{key:%012u}:%c\r\n", tag, suffix);
}

static void
add_request(struct answer *out, const struct command_form *f, unsigned tag, uint64_t value)
{
	for (unsigned i = 0; i < 4 && f->words[i][0] != NULL; i++) {
		unsigned count = 0;

		while (f->words[i][count] != NULL)
			count++;
		add(out, "*%u\r\n", count);
		for (const char *const *word = f->words[i]; *word != NULL; word++)
			if (strcmp(*word, "V") == 0)
				add(out, "$32\r\n%032" PRIu64 "\r\n", value);
			else if (strlen(*word) == 1)
				add_key(out, f, tag, **word);
			else
				add(out, "$%zu\r\n%s\r\n", strlen(*word), *word);
	}
}

static unsigned
primary_of(const struct command_form *f, unsigned tag)
{
	struct answer key = {0};
	uint32_t point;

	add_key(&key, f, tag, 'K');
	point = ring_hash_key(timed.kind, slice_of(key.bytes + strlen("$20\r\n"), 20));
	answer_free(&key);
	return ring_owner(topology_ring(timed.nodes[0].cluster.topology), point);
}

/* Gives each node new keys: its own, or those of all other nodes. */
static void
choose_keys(const struct command_form *f, bool forwarded)
{
	unsigned chosen[TOPOLOGY_NODES_MAX] = {0};

	for (unsigned total = 0; total < timed.count * KEYS; next_tag++) {
		const unsigned primary = primary_of(f, next_tag);
		const unsigned node = forwarded ? total % timed.count : primary;

		if (chosen[node] == KEYS || (node != primary) != forwarded)
			continue;
		loads[node].tags[chosen[node]++] = next_tag;
		loads[node].sent = 0;
		total++;
	}
	keys_written += (uint64_t)timed.count * KEYS * f->keys;
}

/* Returns whether C has all its replies. */
static bool
take_replies(struct client *c)
{
	struct answer *a = &c->port->sent;

	for (size_t i = 0; i < a->len; i++) {
		if (a->bytes[i] == '-' || c->lines_due == 0)
			panic("unexpected replies: %.*s", (int)a->len, a->bytes);
		c->lines_due -= a->bytes[i] == '\n';
	}
	a->len = 0;
	return c->lines_due == 0;
}

/* Consecutive clients belong to different workers. */
static void
send_batch(struct load *load, const struct command_form *f)
{
	struct client *c = &load->clients[load->next_client++ % (timed.workers * CLIENTS)];

	if (!take_replies(c))
		panic("%s: the clients cannot keep this rate", f->name);
	for (unsigned i = 0; i < depth; i++, load->sent++)
		add_request(&c->port->input, f, load->tags[load->sent % KEYS], load->sent);
	c->lines_due = depth * f->reply_lines;
	port_ready(c->port);
}

/* Sends at least WRITES to each node, for whole ticks. Returns the sum of all nodes. */
static uint64_t
run_load(const struct command_form *f, uint64_t writes)
{
	const uint64_t began = timed.step, before = loads[0].sent;

	do {
		const uint64_t due = before + (timed.step + STEP_NS - began) * rate / SECOND_NS;

		for (struct load *load = loads; load < loads + timed.count; load++)
			while (load->sent + depth <= due)
				send_batch(load, f);
		timed_step();
	} while (loads[0].sent < before + writes || (timed.step - began) % TICK_NS != 0);
	return (loads[0].sent - before) * timed.count;
}

static void
run_idle(unsigned ticks)
{
	for (uint64_t i = 0; i < ticks * TICK_NS / STEP_NS; i++)
		timed_step();
}

/* Every client has its replies, and every key has a replica. */
static void
check_outcome(void)
{
	uint64_t items = 0, copies = 0;

	for (unsigned i = 0; i < timed.count; i++) {
		struct store_stats stats;

		store_stats(timed.nodes[i].server.store, &stats);
		items += stats.items;
		copies += stats.copies;
		for (unsigned k = 0; k < timed.workers * CLIENTS; k++)
			ASSERT(take_replies(&loads[i].clients[k]));
	}
	if (items != 2 * keys_written || copies != keys_written)
		panic("%" PRIu64 " keys, but %" PRIu64 " items of which %" PRIu64 " are replicas",
		    keys_written, items, copies);
}

static void
print_counts(const char *workload, uint64_t writes)
{
	const struct timed_counts *n = &timed.counts;
	const char *comma = "";

	printf("{\"workload\": \"%s\", \"writes\": %" PRIu64 ", \"packets\": %" PRIu64
	       ", \"bytes\": %" PRIu64 ", \"turns\": %" PRIu64 ", \"wakes\": %" PRIu64
	       ", \"locks\": {",
	    workload, writes, n->packets, n->bytes, n->turns, n->wakes);
#define LOCK(name, rank, text)                                                                     \
	if (locks[rank] > 0) {                                                                     \
		printf("%s\"" #name "\": %" PRIu64, comma, locks[rank]);                           \
		comma = ", ";                                                                      \
	}
#include "base/tbl/locks.h"
#undef LOCK
	printf("}}\n");
}

static void
run_workload(const char *workload)
{
	const char *route = strchr(workload, '-');
	const struct command_form *f = forms;
	uint64_t writes;

	ASSERT(route != NULL);
	while (strncmp(f->name, workload, (size_t)(route - workload)) != 0)
		ASSERT(++f < forms + sizeof(forms) / sizeof(forms[0]));
	choose_keys(f, strcmp(route, "-forwarded") == 0);
	(void)run_load(f, KEYS);
	timed.counts = (struct timed_counts){0};
	memset(locks, 0, sizeof(locks));
	CALLGRIND_START_INSTRUMENTATION;
	CALLGRIND_ZERO_STATS;
	writes = run_load(f, WRITES);
	CALLGRIND_DUMP_STATS_AT(workload);
	CALLGRIND_STOP_INSTRUMENTATION;
	print_counts(workload, writes);
	run_idle(2);
	check_outcome();
}

static unsigned
number(const char *text)
{
	return (unsigned)strtoul(text, NULL, 10);
}

int
main(int argc, char **argv)
{
	enum ring_kind kind;

	if (argc < 7 || !ring_kind_find(slice_of(argv[1], strlen(argv[1])), &kind) ||
	    (rate = number(argv[4])) == 0 || (depth = number(argv[5])) == 0) {
		(void)fprintf(stderr,
		    "usage: scaled RING NODES WORKERS RATE DEPTH COMMAND-(primary|forwarded)...\n");
		return 2;
	}
	timed_init(number(argv[2]), number(argv[3]), kind | RING_HASH_TAGS);
	ASSERT((loads = calloc(timed.count, sizeof(*loads))) != NULL);
	for (unsigned i = 0; i < timed.count; i++)
		for (unsigned k = 0; k < timed.workers * CLIENTS; k++)
			loads[i].clients[k].port =
			    timed_connect(timed.nodes[i].workers[k % timed.workers]);
	run_idle(10);
	for (int i = 6; i < argc; i++)
		run_workload(argv[i]);
	return 0;
}
