/* bench/cores/rig.c: see rig.h. */
#include "bench/cores/rig.h"

#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>

#include "base/monotonic.h"
#include "server/core/conn_io.h"
#include "server/exec/exec.h"
#include "server/flash/flash.h"
#include "server/journal/journal.h"
#include "server/link/link.h"
#include "server/main/configuration.h"
#include "server/membership/epochs/publish.h"
#include "server/membership/membership.h"
#include "server/replicate/attach.h"
#include "server/resp/resp.h"
#include "server/settings/flash_option.h"
#include "server/settings/peak_memory.h"

#define ARGUMENTS_MAX 64u
#define TICK_MS       20u
#define TURNS_MAX     10000000u
#define WARM_REQUESTS 200000u

/* The driver's part of a connection. */
struct port {
	struct buffer input;
	struct buffer *output; /* NULL: replies are dropped */
};

/* ---------------------------------------------------------------- the driver */

static bool
attach(struct conn *c)
{
	return c != NULL;
}

static void
serve(struct conn *c)
{
	const struct port *port = conn_io(c);
	unsigned want;

	while ((want = conn_want(c)) & CONN_WANT_OUTPUT) {
		struct iovec piece = {NULL, outq_bytes(&c->out)};

		if (port->output != NULL) {
			ASSERT(outq_gather(&c->out, &c->worker->source, &piece, 1) == 1);
			buffer_append(port->output, slice_of(piece.iov_base, piece.iov_len));
		}
		conn_sent(c, piece.iov_len);
	}
	ASSERT(!(want & CONN_WANT_CLOSE));
	if (want & CONN_WANT_TURN)
		worker_queue_turn(c->worker, c);
}

static const struct io_driver driver = {
    .name = "rig", .conn_size = sizeof(struct port), .attach = attach, .serve = serve};

static void
receive(struct conn *c, struct slice bytes)
{
	conn_input(c, bytes.ptr, bytes.len);
	serve(c);
}

static void
serve_links(struct seat *seat)
{
	const uint64_t now = monotonic_ms();

	if (now >= seat->tick_ms) {
		seat->tick_ms = now + TICK_MS;
		seat->worker->cluster->tick = true;
		worker_adopt(seat->worker);
	}
	for (unsigned i = 0; i < 2; i++) {
		struct port *port = conn_io(seat->links[i]);

		if (port->input.len > 0 && (conn_want(seat->links[i]) & CONN_WANT_INPUT)) {
			receive(seat->links[i], buffer_bytes(&port->input));
			buffer_clear(&port->input);
		}
	}
}

static void
check_replies(struct buffer *replies)
{
	buffer_append(replies, slice_of("", 1));
	if (replies->data[0] == '-' || strstr(replies->data, "\n-") != NULL ||
	    strstr(replies->data, "ERROR") != NULL)
		panic("unexpected replies: %s", replies->data);
	buffer_fini(replies);
}

static bool
is_served(const struct seat *seat)
{
	return !conn_full(seat->conn) && (conn_want(seat->conn) & CONN_WANT_INPUT);
}

static void
turn(struct seat *seat, struct slice requests)
{
	struct worker *w = seat->worker;

	do {
		worker_turn_begin(w);
		if (requests.len > 0)
			receive(seat->conn, requests);
		else
			worker_adopt(w);
		if (w->cluster != NULL)
			serve_links(seat);
		requests.len = 0;
	} while (worker_turn_end(w));
}

void
rig_turn(struct seat *seat, struct slice requests)
{
	turn(seat, requests);
	for (unsigned i = 0; !is_served(seat); i++) {
		ASSERT(i < TURNS_MAX);
		turn(seat, slice_of("", 0));
	}
}

/* The first script waits until every worker has been woken. */
void
rig_warm(struct rig *rig, unsigned id)
{
	for (struct rig_node *n = rig->nodes; n < rig->nodes + rig->node_count; n++) {
		struct seat *seat = &n->seats[id];
		struct port *port = conn_io(seat->conn);
		struct buffer requests = {0}, replies = {0};

		port->output = &replies;
		if (is_served(seat))
			client_add_batch(&seat->client, &requests);
		turn(seat, buffer_bytes(&requests));
		for (unsigned i = 0; i < WORKLOAD_DEPTH && !is_served(seat); i++)
			turn(seat, slice_of("", 0));
		port->output = NULL;
		check_replies(&replies);
		buffer_fini(&requests);
	}
}

unsigned
rig_warm_turns(const struct rig *rig)
{
	return (rig->workload->fill / rig->node_count + WARM_REQUESTS) / WORKLOAD_DEPTH /
	    rig->settings.threads;
}

/* ---------------------------------------------------------------- setup */

static void
configure(struct rig *rig, char **argv)
{
	static struct configuration configuration;
	static char program[] = "ringcached", *words[ARGUMENTS_MAX + 1] = {program};
	static char *options, *rest;
	int count = 1, status;

	ASSERT((options = rest = strdup(rig->workload->options)) != NULL);
	while (rest != NULL)
		words[count++] = strsep(&rest, " ");
	while (*argv != NULL && count < (int)ARGUMENTS_MAX)
		words[count++] = *argv++;
	settings_init(&rig->settings);
	if (!configuration_init(&configuration, &rig->settings, count, words, &status))
		exit(status);
	ASSERT(*argv == NULL && rig->settings.threads <= RIG_WORKERS_MAX);
}

static void
open_files(struct server *server)
{
	const struct settings *s = server->settings;
	char error[JOURNAL_ERROR_MAX + FLASH_ERROR_MAX + SETTINGS_ERROR_MAX];
	static struct flash_option o;

	if (flash_option_of(s, &o, error) == FLASH_WANTED) {
		const struct flash_options options = {.files = {{o.files[0].path, o.files[0].size}},
		    .file_count = 1,
		    .value_min = o.value_min,
		    .memory_limit = s->memory_limit,
		    .workers = s->threads,
		    .timeout_ms = s->peer_timeout};

		if ((server->flash = flash_open(&options, error)) == NULL)
			panic("--flash: %s", error);
		flash_attach(server->flash, server->store);
	}
	if (s->data_dir != NULL) {
		const struct journal_options options = {.directory = s->data_dir,
		    .sync = s->sync,
		    .scope = s->journal,
		    .memory_limit = s->memory_limit,
		    .buffer_size = peak_memory_journal(s)};

		if ((server->journal = journal_open(&options, error)) == NULL)
			panic("--data-dir: %s", error);
		ASSERT(journal_load(server->journal, server->store, NULL, NULL) == 0);
	}
}

static void
join_cluster(struct rig_node *n, unsigned index)
{
	const struct topology_options options = {
	    .cluster = SLICE_LITERAL("rig"), .epoch = 1, .kind = RING_NATIVE, .replicas = 1};
	struct topology *t;

	ASSERT(topology_parse(&t, &options, slice_of_string("a=x:1,b=x:2")) == TOPOLOGY_OK);
	n->cluster.topology = t;
	n->cluster.node_id = topology_node(t, index)->id;
	n->cluster.incarnation = MAP_PROCESS + 1 + index;
	n->cluster.settled = true;
	flush_plan_init(&n->cluster.flush);
	history_init(&n->cluster.history);
	job_board_init(&n->cluster.job);
	membership_join(&n->cluster, &n->server);
	publish_version_stride(&n->cluster, t);
	store_seqno_raise(n->server.store, topology_epoch(t) << TOPOLOGY_EPOCH_SHIFT);
	ASSERT(replicate_start(&n->cluster));
}

static void
seat_init(struct rig *rig, unsigned index, unsigned id)
{
	struct rig_node *n = &rig->nodes[index];
	struct worker *w = n->workers[id] = worker_new(&n->server, id);
	struct seat *seat = &n->seats[id];

	ASSERT(w != NULL && (w->wake_fd = eventfd(0, EFD_NONBLOCK)) >= 0);
	w->driver = &driver;
	w->connections = 1;
	seat->worker = w;
	seat->conn = conn_new(w, -1, NULL, sizeof(struct port));
	ASSERT(seat->conn != NULL);
	seat->client = (struct client){.workload = rig->workload,
	    .topology = n->cluster.topology,
	    .node = index,
	    .count = rig->settings.threads,
	    .next_key = id};
	random_init(&seat->client.random, 1 + id + index * RIG_WORKERS_MAX);
}

static void
node_init(struct rig *rig, unsigned index)
{
	struct rig_node *n = &rig->nodes[index];
	struct store_options options;
	const char *error = "";

	settings_store_options(&rig->settings, &options);
	clock_init(&n->clock, CLOCK_BEGIN);
	n->server.settings = &rig->settings;
	n->server.clock = &n->clock;
	if (store_new(&n->server.store, &options, &error) != 0)
		panic("no store: %s", error);
	store_automove_set(n->server.store, rig->settings.slab_automove);
	open_files(&n->server);
	store_clock_set(n->server.store, clock_now(&n->clock));
	ASSERT(exec_init(&n->server) && resp_init(&n->server));
	if (rig->workload->has_replica)
		join_cluster(n, index);
	for (unsigned id = 0; id < rig->settings.threads; id++)
		seat_init(rig, index, id);
	n->server.workers = n->workers;
	n->server.worker_count = rig->settings.threads;
}

static struct port *
adopt_link(struct seat *seat, const struct rig_node *other, bool outgoing)
{
	struct link_start *start = malloc(sizeof(*start));

	ASSERT(start != NULL);
	*start = (struct link_start){.fd = -1,
	    .outgoing = outgoing,
	    .node_id = other->cluster.node_id,
	    .incarnation = other->cluster.incarnation,
	    .worker = (uint16_t)seat->worker->id,
	    .key_out = 1 + outgoing,
	    .key_in = 1 + !outgoing,
	    .version = FRAME_VERSION_ACCEPTED};
	link_adopt(seat->worker, start);
	seat->links[outgoing] = TAILQ_LAST(&seat->worker->conns, conn_list);
	return conn_io(seat->links[outgoing]);
}

static void
link_nodes(const struct rig *rig, struct rig_node *from, struct rig_node *to)
{
	for (unsigned id = 0; id < rig->settings.threads; id++) {
		struct port *out = adopt_link(&from->seats[id], to, true);
		struct port *in = adopt_link(&to->seats[id], from, false);

		out->output = &in->input;
		in->output = &out->input;
	}
}

void
rig_init(struct rig *rig, const char *name, char **argv)
{
	const struct workload *w = workloads;

	while (w->name != NULL && (name == NULL || strcmp(w->name, name) != 0))
		w++;
	if (w->name == NULL) {
		for (w = workloads; w->name != NULL; w++)
			printf("%s\n", w->name);
		exit(name != NULL ? 2 : 0);
	}
	rig->workload = w;
	rig->node_count = 1 + w->has_replica;
	configure(rig, argv);
	store_thread_join();
	for (unsigned i = 0; i < rig->node_count; i++)
		node_init(rig, i);
	for (unsigned i = 0; w->has_replica && i < 2; i++)
		link_nodes(rig, &rig->nodes[i], &rig->nodes[1 - i]);
	store_thread_pause();
}
