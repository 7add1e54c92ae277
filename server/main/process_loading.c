/* server/main/process_loading.c: answers clients while a server that was started as Redis loads its
 * keys. See process.h, and "Answering during a load" in README.md. */
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/monotonic.h"
#include "server/core/accept.h"
#include "server/core/worker.h"
#include "server/exec/exec.h"
#include "server/exec/loading.h"
#include "server/journal/peek.h"
#include "server/main/maintenance.h"
#include "server/main/process.h"
#include "server/resp/resp.h"

/* Redis looks for clients only after this many bytes, so scripts that start it on a few keys never
 * see LOADING. Clients wait for a load of that size here too, but not for longer than PATIENCE_MS. */
#define UNANNOUNCED_BYTES (UINT64_C(2) << 20)
#define PATIENCE_MS       500
#define LOOK_MS           10

/* What the workers have until the real store is complete. */
struct stand_in {
	struct store *store; /* it stays empty */
	struct clock clock;
	struct maintain *maintain;
	bool has_server;
};

static bool
answers_while_loading(const struct process *p)
{
	return p->configuration.arguments.is_redis_server && p->cluster == NULL;
}

/* ---------------------------------------------------------------- accepting */

static void *
accept_main(void *process)
{
	struct process *p = process;
	struct pollfd stop = {.fd = p->accepting.stop_fd, .events = POLLIN};

	while (load_relaxed(&p->load_gate.done) < UNANNOUNCED_BYTES &&
	    monotonic_ms() - load_relaxed(&p->load_gate.closed_at) < PATIENCE_MS) {
		if (poll(&stop, 1, LOOK_MS) > 0)
			return NULL;
	}
	accept_clients(p, stop.fd);
	return NULL;
}

/* The main thread is busy with the load. If this fails, clients wait until the load has ended. */
static void
start_accepting(struct process *p)
{
	int error;

	ASSERT(!p->accepting.runs);
	p->accepting.stop_fd = eventfd(0, EFD_CLOEXEC);
	if (p->accepting.stop_fd < 0) {
		error = errno;
	} else if ((error = pthread_create(&p->accepting.thread, NULL, accept_main, p)) != 0) {
		(void)close(p->accepting.stop_fd);
	} else {
		(void)pthread_setname_np(p->accepting.thread, "accept");
		p->accepting.runs = true;
		return;
	}
	log_warn("cannot answer clients while loading: %s", strerror(error));
}

void
stop_accepting(struct process *p)
{
	if (!p->accepting.runs)
		return;
	ASSERT(eventfd_write(p->accepting.stop_fd, 1) == 0);
	ASSERT(pthread_join(p->accepting.thread, NULL) == 0);
	(void)close(p->accepting.stop_fd);
	p->accepting.runs = false;
}

/* ---------------------------------------------------------------- the stand-in */

static uint64_t
read_clock(void *clock)
{
	return clock_ms(clock);
}

static void
free_stand_in(struct process *p)
{
	store_thread_join();
	store_free(&p->stand_in->store);
	store_thread_leave();
	free(p->stand_in);
	p->stand_in = NULL;
}

/* The store has the real limits, which clients can ask for. It only reserves addresses for them. */
static bool
make_stand_in(struct process *p)
{
	const struct store_options options = {.memory_limit = p->settings.memory_limit,
	    .item_size_max = p->settings.item_size_max,
	    .index_power = 8,
	    .threads = 1};
	struct stand_in *s = calloc(1, sizeof(*s));
	const char *error = "";
	int result;

	if ((p->stand_in = s) == NULL)
		return false;
	store_thread_join();
	result = store_new(&s->store, &options, &error);
	store_thread_leave();
	if (result != 0) {
		free_stand_in(p);
		return false;
	}
	clock_init(&s->clock, CLOCK_BEGIN);
	store_clock_set(s->store, CLOCK_BEGIN);
	store_clock_source_set(s->store, read_clock, &s->clock);
	return true;
}

static int
serve_stand_in(struct process *p)
{
	struct stand_in *s = p->stand_in;
	int status;

	if ((status = listen_unprivileged(p)) != 0 || (status = make_acceptor(p)) != 0)
		return status;
	p->server.store = s->store;
	p->server.clock = &s->clock;
	if ((status = init_server(p)) != 0)
		return status;
	s->has_server = true;
	load_tuning(p);
	loading_close_gate(&p->server);
	status = maintenance_start(&s->maintain, s->store, &s->clock, exec_second, &p->server);
	if (status != 0) {
		log_error("cannot start the maintenance thread: %s", strerror(-status));
		return EX_OSERR;
	}
	if ((status = start_workers(p)) != 0 || (status = start_logins(p)) != 0)
		return status;
	start_accepting(p);
	return 0;
}

/* An RDB file counts, because judge_dump may have to read all of it. */
static bool
has_slow_start(const struct process *p)
{
	const struct settings *s = &p->settings;

	return s->memory_file != NULL || access(p->stale_rdb, F_OK) == 0 ||
	    (s->data_dir != NULL && journal_look_for(s->data_dir) == JOURNAL_FOUND);
}

/* If there is no stand-in, open_store will fail too, and report the reason. */
int
begin_loading(struct process *p)
{
	int status;

	p->server.load_gate = &p->load_gate;
	if (!answers_while_loading(p))
		return 0;
	/* A backup job takes any change of LASTSAVE for a save, so the load must not cause one. */
	p->server.dump_stats.saved_at = realtime_ms() / 1000;
	if (!has_slow_start(p) || !make_stand_in(p))
		return 0;
	if ((status = serve_stand_in(p)) != 0)
		cancel_loading(p);
	return status;
}

void
cancel_loading(struct process *p)
{
	if (p->stand_in == NULL)
		return;
	stop_accepting(p);
	stop_logins(p);
	/* The workers have not been introduced to the flash file. */
	p->server.flash = NULL;
	if (load_relaxed(&p->load_gate.halts))
		loading_resume_workers(&p->server);
	if (p->server.worker_count > 0)
		workers_stop(&p->server, false);
	if (p->stand_in->maintain != NULL)
		maintenance_stop(&p->stand_in->maintain);
	if (p->stand_in->has_server) {
		resp_fini(&p->server);
		exec_fini(&p->server);
	}
	if (p->acceptor != NULL)
		acceptor_free(&p->acceptor);
	free_stand_in(p);
}

/* The uptime goes on too. */
void
replace_stand_in(struct process *p)
{
	struct stand_in *s = p->stand_in;

	stop_accepting(p);
	maintenance_stop(&s->maintain);
	loading_halt_workers(&p->server);
	p->clock.begin -= MIN(clock_uptime(&s->clock), p->clock.begin);
	attach_store(p);
	exec_change_store(&p->server);
	resp_change_store(&p->server, store_clock(p->store) - store_clock(s->store));
}

void
resume_workers(struct process *p)
{
	const uint32_t seconds = store_clock(p->store) - store_clock(p->stand_in->store);

	for (uint32_t i = 0; i < p->server.worker_count; i++)
		worker_change_store(p->server.workers[i], seconds);
	commit_start(&p->server);
	free_stand_in(p);
	loading_resume_workers(&p->server);
}

/* ---------------------------------------------------------------- the importer */

int
begin_import(struct process *p)
{
	if (p->redis_load == NULL)
		return 0;
	loading_close_gate(&p->server);
	load_gate_advance(&p->load_gate, 0, 0);
	if (answers_while_loading(p))
		start_accepting(p);
	return 0;
}

int
end_loading(struct process *p)
{
	stop_accepting(p);
	if (load_gate_is_closed(&p->server))
		loading_open_gate(&p->server);
	return 0;
}
