/* t/membership/whole_process.c: starts and ends the server of a simulated node (whole.h), with the
 * calls and in the order of server/main/main.c. Where main.c waits, the node has a phase. */
#include <stdio.h>
#include <unistd.h>

#include "cluster/node_list.h"
#include "cluster/tombstone.h"
#include "server/membership/membership.h"
#include "server/replicate/mutation.h"
#include "server/replicate/shortfall.h"
#include "server/replicate/state.h"
#include "server/resp/resp.h"
#include "t/membership/whole.h"
#include "t/membership/whole_wrap.h"

/* MEET_MS and SETTLE_MS of main.c. */
#define MEET   (1000 * MILLISECOND)
#define SETTLE (2000 * MILLISECOND)

/* Small enough that a node which is away for a moment has to resync. */
#define BACKLOG 4096u

/* The real number would take most of the time of a simulation. */
#define TOMBSTONES_KEPT 1024u

#define RESYNC_PERIOD (900 * MILLISECOND)
#define RESYNC_MOMENT (100 * MILLISECOND)

#define PEERS       "a=127.0.0.1:1,b=127.0.0.1:2,c=127.0.0.1:3,d=127.0.0.1:4,e=127.0.0.1:5"
#define PEER_LENGTH (sizeof(PEERS) / WHOLE_NODES)

WRAP(struct tombstones *, tombstones_new, (size_t count))
{
	return __real_tombstones_new(count < TOMBSTONES_KEPT ? count : TOMBSTONES_KEPT);
}

WRAP(bool, membership_thread_start, (struct membership_thread * t))
{
	(void)t;
	return true;
}

WRAP(void, mutation_observe, (void *context, const struct store_mutation *m))
{
	if (m->event == STORE_EVENT_EVICT && world->evicted != NULL)
		world->evicted(world->context, slice_of(m->key->data, m->key->len));
	__real_mutation_observe(context, m);
}

/* An item that a full replica evicts on arrival never reaches the store's observer. */
WRAP(void, mutation_propagate,
    (struct replicate_worker * w, enum backlog_what what, struct slice key, uint64_t seqno))
{
	if (what == BACKLOG_EVICT_COPY && world->evicted != NULL)
		world->evicted(world->context, key);
	__real_mutation_propagate(w, what, key, seqno);
}

WRAP(enum topology_status, node_list_parse,
    (struct topology * *t, const struct topology_options *options, struct slice list,
	char *problem))
{
	struct topology_options grouped = *options;

	if (world != NULL && (world->options.queues || world->options.large_list) &&
	    !world->options.switches)
		grouped.grouped = 1u << WHOLE_GROUPED_DB;
	return __real_node_list_parse(t, &grouped, list, problem);
}

/* Rounds advance only for a moment in each period. */
WRAP(bool, refill_holds_round, (const struct replica_session *session))
{
	return __real_refill_holds_round(session) ||
	    (world->options.slow_resync && world->now % RESYNC_PERIOD >= RESYNC_MOMENT);
}

static void
enter_phase(struct whole_node *n, enum whole_phase phase)
{
	n->phase = phase;
	n->phase_began = world->now;
}

/* ---------------------------------------------------------------- starting */

static void
choose_settings(struct whole_node *n)
{
	static char peers[sizeof(PEERS)];
	const struct whole_options *o = &n->all->options;
	const bool is_single = o->single && !(o->sharded_files >> n->index & 1);
	struct settings *s = &n->m.settings;

	(void)snprintf(peers, sizeof(peers), "%.*s", (int)(o->count * PEER_LENGTH - 1), PEERS);
	settings_init(s);
	s->peers = peers;
	s->node = n->name;
	s->threads = 1;
	s->hashpower = 8;
	s->ring_points = o->single ? 0 : o->ring_points;
	s->ring = o->slots && !is_single ? RING_SLOTS : RING_NATIVE;
	s->placement = is_single ? PLACEMENT_SINGLE : PLACEMENT_SHARDED;
	s->hash_tags = o->switches && !is_single;
	s->replication_backlog = o->backlog != 0 ? o->backlog : BACKLOG;
	s->memory_limit = n->memory;
	s->memory_ceiling = n->ceiling;
	s->item_size_max = 64 << 10;
	s->replicas = o->replicas;
	s->state_dir = o->state_dir ? (char *)(uintptr_t)o->directory : NULL;
	s->memory_file = o->memory_file ? n->memory_file : NULL;
	s->refill_rate = o->refill_rate;
	s->hot_keys = o->hot_keys;
	s->hot_keys_rate = 1;
	if (o->journal) {
		s->data_dir = (char *)(uintptr_t)o->directory;
		s->sync = o->sync_second ? JOURNAL_SYNC_SECOND : JOURNAL_SYNC_ALWAYS;
		s->durable = o->durable && !o->turns_off;
		s->given[SETTING_durable] = o->durable;
	}
	if (o->refuses)
		s->minority = MINORITY_REFUSE;
	if (o->no_eviction || o->durable)
		s->eviction = STORE_EVICT_NONE;
}

static void
wake_maintenance(void *node)
{
	((struct whole_node *)node)->maintenance_due = 0;
}

static uint64_t
read_clock(void *clock)
{
	return clock_ms(clock);
}

/* False if the journal refuses the start. */
static bool
open_store(struct whole_node *n)
{
	struct machine *m = &n->m;
	struct store_options options;
	const char *why = "";
	bool restarted;

	settings_store_options(&m->settings, &options);
	options.memory_max = n->ceiling != 0 ? 2 * n->ceiling : options.memory_limit;
	options.wall = (uint64_t)time(NULL);
	options.hash_seed = random_next(&world->r);
	/* Half of the starts have the store of a large node, so memory files change their layout. */
	if (options.hash_seed % 2 == 1) {
		options.threads = 32;
		options.subclasses = 4;
		options.split_pages = 2;
	}
	if (store_new(&m->server.store, &options, &why) != 0)
		panic("cannot make the store: %s", why);
	restarted = store_restarted(m->server.store, &why);
	if (m->server.journal != NULL) {
		if (journal_load(m->server.journal, m->server.store, NULL, NULL) != 0)
			return false;
		restarted = journal_loaded(m->server.journal)->found;
	}
	if (store_epoch(m->server.store) != 0)
		clock_resume(&m->clock, store_epoch(m->server.store), store_clock(m->server.store));
	else
		clock_init(&m->clock,
		    restarted || m->server.journal != NULL ? store_clock(m->server.store)
							   : CLOCK_BEGIN);
	store_epoch_set(m->server.store, clock_epoch_ms(&m->clock));
	store_clock_set(m->server.store, clock_now(&m->clock));
	store_clock_source_set(m->server.store, read_clock, &m->clock);
	store_automove_set(m->server.store, m->settings.slab_automove);
	store_waker_set(m->server.store, wake_maintenance, n);
	whole_note(world, "%s starts%s%s", n->name, n->vote_file ? ", with its voter's file" : "",
	    restarted ? ", with its items" : "");
	return true;
}

static void
raise_ceiling(struct whole_node *n)
{
	struct server *server = &n->m.server;

	if (n->ceiling == 0 || n->ceiling >= WHOLE_AMPLE_CEILING)
		panic("%s refuses to start: %s", n->name, journal_refusal(server->journal));
	n->ceiling += 1u << 20;
	whole_note(
	    world, "%s refuses to start, and gets --memory-ceiling=%zu", n->name, n->ceiling >> 20);
	whole_journal_close(n, true);
	store_free(&server->store);
	membership_free(&n->cluster);
}

static void
start_worker(struct machine *m)
{
	m->server.workers = &m->worker;
	m->worker = worker_new(&m->server, 0);
	ASSERT(m->worker != NULL);
	m->worker->driver = &whole_driver;
	m->server.worker_count = 1;
	commit_start(&m->server);
}

void
whole_start(struct whole *a, unsigned node)
{
	struct whole_node *n = &a->nodes[node];
	char error[SETTINGS_ERROR_MAX] = "";
	struct machine *m = &n->m;

	ASSERT(n->phase == WHOLE_DOWN);
	a->current = n;
	replicate_current = NULL;
	whole_keeper_end(n);
	whole_descriptors_free(n);
	memset(m, 0, sizeof(*m));
	choose_settings(n);
	if ((n->cluster = membership_new(&m->settings, NULL, NULL, error)) == NULL ||
	    !membership_keep(n->cluster, &m->settings, whole_journal_open(n), false, error))
		panic("cannot start: %s", error);
	if (!open_store(n)) {
		raise_ceiling(n);
		whole_start(a, node);
		return;
	}
	m->server.settings = &m->settings;
	m->server.clock = &m->clock;
	if (!exec_init(&m->server) || (a->options.structures && !resp_init(&m->server)) ||
	    !membership_attach(n->cluster, &m->server, error))
		panic("cannot start: %s", error);
	start_worker(m);
	ASSERT(membership_start(n->cluster));
	n->id = n->cluster->node_id;
	n->paused = n->pause_for = n->worker_due = n->maintenance_due = 0;
	n->part = WHOLE_WAITS;
	n->ready = n->machine_is_down = false;
	n->met = 1u << node;
	for (unsigned i = 0; i < a->options.count; i++)
		if (i != node)
			a->nodes[i].met &= ~(1u << node);
	enter_phase(n, WHOLE_MEETS);
}

/* ---------------------------------------------------------------- ending */

static void
end_process(struct whole_node *n, bool saves)
{
	struct machine *m = &n->m;

	commit_stop(&m->server);
	whole_worker_close_all(n);
	worker_free(&m->worker);
	m->server.worker_count = 0;
	replicate_current = NULL;
	if (n->all->options.structures)
		resp_fini(&m->server);
	exec_fini(&m->server);
	if (saves && m->settings.memory_file != NULL) {
		const struct store_section cluster = {
		    STORE_SECTION_CLUSTER, membership_save(n->cluster, m->server.store)};

		ASSERT(store_save(m->server.store, (uint64_t)time(NULL), &cluster, 1) == 0);
	}
	if (saves && m->server.journal != NULL)
		(void)membership_save(n->cluster, m->server.store);
	whole_journal_close(n, saves);
	store_free(&m->server.store);
	membership_free(&n->cluster);
	enter_phase(n, WHOLE_DOWN);
}

void
whole_kill(struct whole *a, unsigned node, bool machine)
{
	struct whole_node *n = &a->nodes[node];

	if (n->phase != WHOLE_DOWN) {
		whole_note(a, "%s is killed%s", n->name, machine ? " with its machine" : "");
		end_process(n, false);
	}
	n->machine_is_down |= machine;
	if (machine) {
		whole_keeper_end(n);
		sim_disk_restart(&n->disk, true);
	}
}

static void
begin_drain(struct whole_node *n)
{
	store_relaxed(&n->m.worker->draining, n->leave_fd >= 0);
	store_relaxed(&n->m.worker->stopping, true);
	enter_phase(n, WHOLE_DRAINS);
}

void
whole_stop(struct whole *a, unsigned node)
{
	struct whole_node *n = &a->nodes[node];

	ASSERT(n->phase == WHOLE_SERVES && whole_is_running(n));
	whole_note(a, "%s gets SIGTERM", n->name);
	a->current = n;
	/* Otherwise the thread counts as not started, which lets any thread act for it. */
	n->cluster->thread->started = true;
	n->leave_fd = membership_leave(n->cluster, n->m.settings.peer_timeout, false);
	n->cluster->thread->started = false;
	if (n->leave_fd >= 0)
		enter_phase(n, WHOLE_LEAVES);
	else
		begin_drain(n);
}

#define DRAIN_SYNC_ROUNDS 10000u

/* One round of drain in server/core/worker.c. */
static void
drain(struct whole_node *n)
{
	unsigned round = (unsigned)((world->now - n->phase_began) / MILLISECOND);

	whole_worker_run(n);
	n->worker_due = 0;
	if (!whole_is_running(n) ||
	    (commit_is_pending(&n->m.worker->commit) && round < DRAIN_SYNC_ROUNDS) ||
	    (n->leave_fd >= 0 && round < 2 * n->m.settings.peer_timeout &&
		n->m.server.cluster_hooks->busy(n->m.worker, round)))
		return;
	whole_note(world, "%s exits", n->name);
	end_process(n, true);
}

void
whole_lose_vote_file(struct whole *a, unsigned node)
{
	whole_keeper_end(&a->nodes[node]);
	free(a->nodes[node].vote_file);
	a->nodes[node].vote_file = NULL;
}

void
whole_lose_memory_file(struct whole *a, unsigned node)
{
	static const char *const suffixes[] = {"", ".meta", ".meta.new"};
	char path[sizeof(a->nodes[node].memory_file) + 16];

	sim_disk_fini(&a->nodes[node].disk);
	sim_disk_init(&a->nodes[node].disk, a->r.state);
	for (unsigned i = 0; i < 3 && a->options.memory_file; i++) {
		(void)snprintf(path, sizeof(path), "%s%s", a->nodes[node].memory_file, suffixes[i]);
		(void)unlink(path);
	}
}

/* ---------------------------------------------------------------- running */

static void
on_ready(struct server *server, bool ready)
{
	(void)server;
	world->current->ready = ready;
}

static void
maintain(struct whole_node *n)
{
	struct store *store = n->m.server.store;
	uint64_t second = SECOND - whole_clock(n) % SECOND, wanted;

	store_clock_set(store, clock_tick(&n->m.clock));
	wanted = store_maintenance(store) * MILLISECOND;
	n->maintenance_due = world->now + (wanted < second ? wanted : second);
}

void
whole_process_run(struct whole_node *n)
{
	const struct membership_thread *t = n->cluster->thread;
	uint64_t passed = world->now - n->phase_began;

	if (world->now >= n->maintenance_due)
		maintain(n);
	if (n->phase == WHOLE_MEETS && whole_descriptor(t->met_fd)->readable) {
		enter_phase(n, WHOLE_SETTLES);
	} else if (n->phase == WHOLE_MEETS && passed >= MEET) {
		membership_begin_alone(n->cluster, (uint64_t)time(NULL));
		enter_phase(n, WHOLE_SETTLES);
	} else if (n->phase == WHOLE_SETTLES &&
	    (whole_descriptor(t->settle.fd)->readable || passed >= SETTLE)) {
		membership_tell(n->cluster, on_ready);
		enter_phase(n, WHOLE_SERVES);
	} else if (n->phase == WHOLE_LEAVES && whole_descriptor(n->leave_fd)->readable) {
		begin_drain(n);
	} else if (n->phase == WHOLE_DRAINS) {
		drain(n);
	}
}
