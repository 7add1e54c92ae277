/* t/bench/recovery.c: counts the items that walks over the store visit in a simulated cluster, while
 * one node pauses, restarts, joins or dies. t/bench/recovery.py has the budgets.
 *
 * Workers, links and resyncs are the real ones. This program plays the cluster threads, and publishes
 * the topologies that voters would. A visit takes so long that a walk lasts for several ticks, as it
 * does on a large node. The result is one line of JSON.
 */
#include <inttypes.h>
#include <sys/param.h>

#include "server/membership/epochs/publish.h"
#include "server/membership/impl.h"
#include "t/bench/timed_cluster.h"

#define KEYS      3000u /* of which a node is the primary */
#define VISIT_NS  UINT64_C(60000)
#define TICKS_MAX 20000u

/* What the topology says of the node that the event is about. */
enum listing { ABSENT, DRAINED, REPLACED, ELIGIBLE };

static struct node_counts {
	uint64_t visits[WORKERS_MAX];
	uint64_t items; /* the most that it had */
} counts[TOPOLOGY_NODES_MAX];

static struct membership_thread *threads;
static struct topology *full; /* with all nodes eligible */
static unsigned subject;      /* the last node */
static bool subject_runs = true;
static uint64_t epoch = 1;
static unsigned keys = KEYS;

/* ---------------------------------------------------------------- visits */

struct visitor {
	store_visitor *visit;
	void *context;
	uint64_t *count;
};

static void
count_visit(void *context, const struct store_key *key, const struct store_view *view, int class)
{
	const struct visitor *v = context;

	++*v->count;
	timed.spent += VISIT_NS;
	v->visit(v->context, key, view, class);
}

bool __real_store_scan(/* NOLINT */
    struct store *st, struct store_scan *scan, store_visitor *visit, void *context);
bool __wrap_store_scan(/* NOLINT */
    struct store *st, struct store_scan *scan, store_visitor *visit, void *context);

bool
__wrap_store_scan(/* NOLINT */
    struct store *st, struct store_scan *scan, store_visitor *visit, void *context)
{
	unsigned node = 0;

	while (timed.nodes[node].server.store != st)
		node++;
	return __real_store_scan(st, scan, count_visit,
	    &(struct visitor){visit, context, &counts[node].visits[replicate_current->id]});
}

/* ---------------------------------------------------------------- the cluster threads */

void __wrap_release_keys(struct cluster *cl, const struct topology *t); /* NOLINT */

/* No client writes during a topology change, so there is nothing to wait for. */
void
__wrap_release_keys(struct cluster *cl UNUSED, const struct topology *t UNUSED) /* NOLINT */
{
}

static unsigned
running(void)
{
	return timed.count - !subject_runs;
}

static void
run_ticks(unsigned ticks)
{
	for (uint64_t i = 0; i < ticks * TICK_NS / STEP_NS; i++)
		timed_step();
}

static void
begin_thread(unsigned node)
{
	struct cluster *cl = &timed.nodes[node].cluster;

	threads[node] = (struct membership_thread){.cluster = cl, .wake_fd = -1, .met_fd = -1};
	TAILQ_INIT(&threads[node].dials);
	STAILQ_INIT(&threads[node].requests);
	known_init(&threads[node].known, cl);
	cl->thread = &threads[node];
	cl->replicate->random = node; /* the seeds of the digests, so that the counts repeat */
	publish_version_stride(cl, cl->topology);
}

static void
publish_at(unsigned node, enum listing listing)
{
	struct cluster *cl = &timed.nodes[node].cluster;
	struct topology_options options = *topology_options(full);
	struct topology_node nodes[TOPOLOGY_NODES_MAX];
	struct topology *t;

	memcpy(nodes, topology_nodes(full), timed.count * sizeof(nodes[0]));
	nodes[subject].eligible = listing == ELIGIBLE;
	nodes[subject].replaced = listing == REPLACED;
	options.epoch = epoch;
	ASSERT(topology_of_nodes(&t, &options, nodes, timed.count - (listing == ABSENT)) ==
	    TOPOLOGY_OK);
	ASSERT(publish_reap(cl) && publish_topology(cl, t));
}

static void
publish(enum listing listing)
{
	epoch++;
	for (unsigned i = 0; i < running(); i++)
		publish_at(i, listing);
}

/* Whether NODE has resynced with all nodes that run. */
static bool
has_resynced(unsigned node)
{
	const struct cluster *cl = &timed.nodes[node].cluster;

	for (unsigned i = 0; i < running(); i++) {
		const struct replicate_peer *peer =
		    replicate_peer_get(cl->replicate, timed.nodes[i].cluster.node_id);

		if (i != node && (peer->compared != epoch || peer->rounds > 0))
			return false;
	}
	return true;
}

static bool
all_have_settled(void)
{
	for (unsigned i = 0; i < running(); i++)
		if (!has_resynced(i) ||
		    replicate_marked_epoch(timed.nodes[i].cluster.replicate) != epoch)
			return false;
	return true;
}

static bool
subject_may_fail_back(void)
{
	return has_resynced(subject) &&
	    replicate_cleaned_epoch(timed.nodes[subject].cluster.replicate) == epoch;
}

static void
run_until(bool (*is_over)(void))
{
	unsigned ticks = 0;

	do {
		if (ticks++ == TICKS_MAX)
			panic("the resyncs of epoch %" PRIu64 " do not end", epoch);
		run_ticks(1);
		for (unsigned i = 0; i < running(); i++) {
			struct store_stats stats;

			store_stats(timed.nodes[i].server.store, &stats);
			counts[i].items = MAX(counts[i].items, stats.items);
		}
	} while (!is_over());
}

static void
settle(void)
{
	run_until(all_have_settled);
}

/* ---------------------------------------------------------------- items */

static unsigned
key_count(void)
{
	return keys * timed.count;
}

static struct slice
key_of(unsigned number, char name[32])
{
	return slice_of(name, (size_t)snprintf(name, 32, "key:%016u", number));
}

/* Sets every STRIDEth key to VALUE, at its primary. */
static void
write_keys(unsigned stride, char value)
{
	const struct topology *t = timed.nodes[0].cluster.topology;
	struct timed_port *ports[TOPOLOGY_NODES_MAX];

	for (unsigned i = 0; i < running(); i++)
		ports[i] = timed_connect(timed.nodes[i].workers[0]);
	for (unsigned n = 0; n < key_count(); n += stride) {
		char name[32], request[80];
		uint16_t primary;

		ASSERT(topology_holders(t, topology_point(t, key_of(n, name)), &primary, 1) == 1);
		answer_add(&ports[primary]->input, request,
		    (size_t)snprintf(
			request, sizeof(request), "set %s 0 0 1 noreply\r\n%c\r\n", name, value));
		port_ready(ports[primary]);
	}
	run_ticks(3);
}

/* Each holder that runs has each key, and all have the same version of it. */
static void
check_items(void)
{
	const struct topology *t = timed.nodes[0].cluster.topology;

	for (unsigned n = 0; n < key_count(); n++) {
		char name[32];
		const struct slice key = key_of(n, name);
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		const unsigned count =
		    topology_holders(t, topology_point(t, key), holders, TOPOLOGY_HOLDERS_MAX);
		uint64_t version = 0;

		for (unsigned i = 0; i < count; i++) {
			struct store *st = timed.nodes[holders[i]].server.store;
			const struct store_key k = store_key(st, key.ptr, key.len);
			struct store_entry entry;

			if (holders[i] >= running())
				continue;
			store_enter(st, &k, &entry);
			if (!entry.found || (i > 0 && store_view_seqno(&entry.view) != version))
				panic("node %u lacks the value of %s", holders[i], name);
			ASSERT(!(entry.view.marks & STORE_COPY) == (i == 0));
			version = store_view_seqno(&entry.view);
			store_leave(&entry);
		}
	}
}

/* ---------------------------------------------------------------- events */

static void
set_running(bool runs)
{
	subject_runs = runs;
	for (unsigned i = 0; i < timed.workers; i++)
		timed.nodes[subject].loops[i].busy_until = runs ? 0 : UINT64_MAX;
}

static void
kill_subject(void)
{
	set_running(false);
	for (unsigned i = 0; i < timed.workers; i++) {
		struct conn *c;

		TAILQ_FOREACH(c, &timed.nodes[subject].workers[i]->conns, all) {
			const struct timed_port *other = ((struct timed_port *)conn_io(c))->peer;

			if (other != NULL)
				timed_hang_up(other->conn);
		}
	}
}

/* The memory of the last process is leaked. */
static void
start_subject(void)
{
	char list[TOPOLOGY_NODES_MAX * 16];
	struct timed_node *n = &timed.nodes[subject];

	memset(n, 0, sizeof(*n));
	timed_node_init(subject, timed_list(list));
	begin_thread(subject);
	subject_runs = true;
	for (unsigned i = 0; i < subject; i++) {
		timed_link(n, &timed.nodes[i]);
		timed_link(&timed.nodes[i], n);
	}
}

/* The subject finds that others serve its keys, resyncs with all, and fails back. */
static void
catch_up(void)
{
	publish_at(subject, DRAINED);
	for (unsigned i = 0; i < subject; i++)
		replicate_compare_changes(
		    timed.nodes[subject].cluster.replicate, timed.nodes[i].cluster.node_id);
	run_until(subject_may_fail_back);
	publish(ELIGIBLE);
	settle();
}

static void
fail_over(void)
{
	publish(DRAINED);
	settle();
	write_keys(100, 'b');
}

static void
resume_subject(void)
{
	set_running(true);
	replicate_expect_failback(timed.nodes[subject].cluster.replicate);
	catch_up();
}

static void
pause_subject(void)
{
	set_running(false);
	fail_over();
	resume_subject();
}

/* The pause is over long before the other nodes have scanned their stores. */
static void
pause_briefly(void)
{
	set_running(false);
	publish(DRAINED);
	write_keys(100, 'b');
	resume_subject();
}

/* The subject has missed more than the other nodes have recorded. */
static void
leave_subject_behind(void)
{
	set_running(false);
	fail_over();
	for (unsigned i = 0; i < subject; i++)
		replicate_leave_behind(
		    timed.nodes[i].cluster.replicate, timed.nodes[subject].cluster.node_id);
	resume_subject();
}

static void
restart_subject(void)
{
	kill_subject();
	fail_over();
	start_subject();
	catch_up();
}

static void
join_subject(void)
{
	publish(DRAINED);
	run_ticks(1);
	start_subject();
	catch_up();
}

static void
replace_subject(void)
{
	kill_subject();
	fail_over();
	publish(REPLACED);
	settle();
}

static const struct event_form {
	const char *name;
	void (*run)(void);
} forms[] = {
    {"short-pause", pause_briefly},
    {"pause", pause_subject},
    {"overflow", leave_subject_behind},
    {"restart", restart_subject},
    {"join", join_subject},
    {"die", replace_subject},
};

/* ---------------------------------------------------------------- results */

static uint64_t
visits_of(const struct node_counts *c)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i < timed.workers; i++)
		sum += c->visits[i];
	return sum;
}

/* Visits per item at the subject and at the worst other node, and how many times its share the
 * busiest worker has done on any node that has walked over all its items. */
static void
print_counts(uint64_t ns)
{
	double other = 0, worker = 0;

	for (unsigned i = 0; i < running(); i++) {
		const struct node_counts *c = &counts[i];

		if (i != subject)
			other = MAX(other, (double)visits_of(c) / (double)c->items);
		for (unsigned k = 0; k < timed.workers && visits_of(c) >= c->items; k++)
			worker = MAX(
			    worker, (double)c->visits[k] * timed.workers / (double)visits_of(c));
	}
	printf("{\"subject\": %.1f, \"other\": %.1f, \"worker\": %.2f, \"seconds\": %.2f}\n",
	    subject_runs ? (double)visits_of(&counts[subject]) / (double)counts[subject].items : 0,
	    other, worker, (double)ns / SECOND_NS);
}

int
main(int argc, char **argv)
{
	const struct event_form *form = NULL;
	uint64_t began;

	for (size_t i = 0; argc == 5 && i < sizeof(forms) / sizeof(forms[0]); i++)
		if (strcmp(argv[1], forms[i].name) == 0)
			form = &forms[i];
	if (form == NULL) {
		(void)fprintf(stderr,
		    "usage: recovery short-pause|pause|overflow|restart|join|die NODES WORKERS REPLICAS\n");
		return 2;
	}
	if (form->run == pause_briefly)
		keys *= 10;
	timed.replicas = (unsigned)strtoul(argv[4], NULL, 10);
	timed.index_power = 10;
	timed_init((unsigned)strtoul(argv[2], NULL, 10), (unsigned)strtoul(argv[3], NULL, 10),
	    RING_NATIVE);
	subject = timed.count - 1;
	ASSERT((threads = calloc(timed.count, sizeof(*threads))) != NULL);
	ASSERT(topology_renew(&full, timed.nodes[0].cluster.topology, 1) == TOPOLOGY_OK);
	for (unsigned i = 0; i < timed.count; i++)
		begin_thread(i);
	settle();
	if (form->run == join_subject) {
		kill_subject();
		publish(ABSENT);
		settle();
	}
	write_keys(1, 'a');
	settle();
	for (unsigned i = 0; i < timed.count; i++)
		memset(counts[i].visits, 0, sizeof(counts[i].visits));
	began = timed.step;
	form->run();
	check_items();
	print_counts(timed.step - began);
	return 0;
}
