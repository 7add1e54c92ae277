/* server/core/workers.c: the threads of all workers, and the connections that are handed to them. See
 * worker.h. */
#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/log.h"
#include "server/core/load_gate.h"
#include "server/core/logins.h"
#include "server/core/tls_conn.h"
#include "server/core/worker.h"
#include "server/settings/settings.h"

/* ---------------------------------------------------------------- handing over */

/* Puts HANDOFF into the queue of W. False where that is full. */
static bool
handoff_push(struct worker *w, const struct handoff *handoff)
{
	bool fits;

	lock_take(&w->handoff_lock);
	fits = w->handoff_count < WORKER_HANDOFFS;
	if (fits) {
		w->handoffs[(w->handoff_head + w->handoff_count) % WORKER_HANDOFFS] = *handoff;
		w->handoff_count++;
	}
	lock_release(&w->handoff_lock);
	return fits;
}

/* Takes the oldest one out of the queue of W. False where it is empty. */
static bool
handoff_pop(struct worker *w, struct handoff *handoff)
{
	bool any;

	lock_take(&w->handoff_lock);
	ASSERT(w->handoff_head < WORKER_HANDOFFS && w->handoff_count <= WORKER_HANDOFFS);
	any = w->handoff_count > 0;
	if (any) {
		*handoff = w->handoffs[w->handoff_head];
		w->handoff_head = (w->handoff_head + 1) % WORKER_HANDOFFS;
		w->handoff_count--;
	}
	lock_release(&w->handoff_lock);
	return any;
}

void
worker_wake(struct worker *w)
{
	uint64_t one = 1;

	if (w->wake_fd >= 0) /* tests play workers that have none */
		ASSERT(write(w->wake_fd, &one, sizeof(one)) == (ssize_t)sizeof(one) ||
		    errno == EAGAIN);
}

/* Makes the connection of a client of HANDOFF. */
static void
adopt_client(struct worker *w, const struct handoff *handoff)
{
	const bool secure = handoff->from->tls != TLS_OFF;
	struct conn *c = conn_new(
	    w, handoff->fd, handoff->from, secure ? tls_conn_size(w) : w->driver->conn_size);

	if (c != NULL && handoff->client.transport != ENDPOINT_UNKNOWN) {
		lock_take(&w->conns_lock); /* other workers list the connection already */
		c->endpoint = handoff->client;
		lock_release(&w->conns_lock);
	}
	if (c != NULL && (!secure || tls_begin(c)) && w->driver->attach(c)) {
		counter_add(w, total_connections, 1);
		w->server->front->opened(c);
		if (worker_verbose(w))
			log_debug(
			    "<%d new client connection on %s", handoff->fd, handoff->from->name);
		return;
	}
	if (c != NULL)
		conn_free(&c);
	else if (!is_importer(handoff->from))
		(void)sub_relaxed(&w->connections, 1);
	log_error("out of memory for a new connection");
	(void)close(handoff->fd);
}

void
worker_adopt(struct worker *w)
{
	struct handoff handoff;
	uint64_t count;
	ssize_t n = read(w->wake_fd, &count, sizeof(count));

	ASSERT(worker_is_own(w) && w->awake);
	ASSERT(n == (ssize_t)sizeof(count) || errno == EAGAIN);
	bump_relaxed(&w->pulse.beats, 1);
	while (handoff_pop(w, &handoff)) {
		if (handoff.link != NULL)
			w->server->cluster_hooks->adopt(w, handoff.link);
		else
			adopt_client(w, &handoff);
	}
	logins_turn(w);
	commit_check(w);
	w->server->front->woken(w);
}

static struct worker *
least_loaded(const struct server *server)
{
	struct worker *best = server->workers[0];

	for (uint32_t i = 1; i < server->worker_count; i++)
		if (load_relaxed(&server->workers[i]->connections) <
		    load_relaxed(&best->connections))
			best = server->workers[i];
	return best;
}

bool
workers_hand_over(struct server *server, int fd, const struct listener *from)
{
	return workers_hand_over_for(server, fd, from, (struct endpoint){0});
}

bool
workers_hand_over_for(
    struct server *server, int fd, const struct listener *from, struct endpoint client)
{
	const bool counts = !is_importer(from);
	struct worker *w =
	    counts ? least_loaded(server) : server->workers[(uint32_t)fd % server->worker_count];
	struct handoff handoff = {.fd = fd, .client = client, .from = from};

	ASSERT(worker_running == NULL);
	(void)add_relaxed(&w->connections, counts);
	if (!handoff_push(w, &handoff)) {
		(void)sub_relaxed(&w->connections, counts);
		return false;
	}
	worker_wake(w);
	return true;
}

bool
worker_hand_over_link(struct worker *w, int fd, struct link_start *start)
{
	struct handoff handoff = {.fd = fd, .link = start};

	ASSERT(worker_running == NULL);
	if (!handoff_push(w, &handoff))
		return false;
	worker_wake(w);
	return true;
}

uint32_t
workers_connections(const struct server *server)
{
	uint32_t sum = 0;

	for (uint32_t i = 0; i < server->worker_count; i++)
		sum += load_relaxed(&server->workers[i]->connections);
	return sum;
}

/* ---------------------------------------------------------------- all workers */

/* Pins the calling thread, W, to a core of its own among those that this process may use. Does nothing where there are
 * fewer cores than workers; nor, unless --pin was given, where the workers take no more than half of them: two small
 * servers on one machine would share their cores and leave the others idle. */
static void
pin_to_core(const struct worker *w)
{
	cpu_set_t allowed, one;
	uint32_t seen = 0, workers = w->server->worker_count, cores;

	if (sched_getaffinity(0, sizeof(allowed), &allowed) != 0)
		return;
	cores = (uint32_t)CPU_COUNT(&allowed);
	if (workers > cores || (workers <= cores / 2 && !w->server->settings->given[SETTING_pin]))
		return;
	for (unsigned cpu = 0; cpu < CPU_SETSIZE; cpu++) {
		if (!CPU_ISSET(cpu, &allowed) || seen++ != w->id)
			continue;
		CPU_ZERO(&one);
		CPU_SET(cpu, &one);
		if (pthread_setaffinity_np(pthread_self(), sizeof(one), &one) != 0)
			log_warn("cannot pin worker %u to CPU %u", w->id, cpu);
		return;
	}
}

static void *
worker_main(void *arg)
{
	struct worker *w = arg;
	char name[16];

	(void)snprintf(name, sizeof(name), "worker %u", w->id);
	(void)pthread_setname_np(pthread_self(), name);
	worker_running = w;
	if (w->server->settings->pin)
		pin_to_core(w);
	store_thread_join();
	busy_start(w);
	w->awake = true;
	w->server->front->runs(w, true);
	w->driver->run(w);
	w->server->front->runs(w, false);
	store_thread_leave();
	return NULL;
}

/* Makes the loop of W, and what wakes it. Zero, or a negative errno with the reason in *ERROR. */
static int
make_loop(struct worker *w, const struct io_driver *driver, const char **error)
{
	ASSERT(!w->started && w->loop == NULL);
	w->driver = driver;
	*error = "cannot create an eventfd";
	if (w->wake_fd < 0 && (w->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) < 0)
		return -errno;
	*error = "cannot create a worker's event loop";
	return driver->start(w);
}

/* Frees the loops that make_loops has made. */
static void
free_loops(struct server *server)
{
	for (uint32_t i = 0; i < server->worker_count; i++) {
		if (server->workers[i]->loop != NULL)
			server->workers[i]->driver->finish(server->workers[i]);
	}
}

/* Makes the loops of all workers before any of them runs: all have the same driver. Where DRIVER has not enough for all,
 * its replacement takes its place. */
static int
make_loops(struct server *server, const struct io_driver *driver, const char **error)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < server->worker_count; i++)
		rc = make_loop(server->workers[i], driver, error);
	if (rc == 0)
		return 0;
	free_loops(server);
	driver = driver->replace != NULL ? driver->replace(server->settings->io, rc, error) : NULL;
	return driver != NULL ? make_loops(server, driver, error) : rc;
}

static int
worker_start(struct worker *w, const char **error)
{
	int rc = pthread_create(&w->thread, NULL, worker_main, w);

	*error = "cannot start a worker thread";
	w->started = rc == 0;
	return -rc;
}

int
workers_start(struct server *server, const struct io_driver *driver, uint32_t n, const char **error)
{
	int rc = 0;

	ASSERT(worker_running == NULL && n > 0 && server->worker_count == 0);
	*error = "out of memory for the workers";
	if ((server->workers = calloc(n, sizeof(struct worker *))) == NULL)
		return -ENOMEM;
	for (server->worker_count = 0; server->worker_count < n; server->worker_count++) {
		struct worker *w = worker_new(server, server->worker_count);

		server->workers[server->worker_count] = w;
		if (w == NULL) {
			rc = -ENOMEM;
			break;
		}
	}
	if (rc == 0)
		rc = make_loops(server, driver, error);
	if (rc == 0)
		commit_start(server);
	for (uint32_t i = 0; rc == 0 && i < n; i++)
		rc = worker_start(server->workers[i], error);
	if (rc != 0)
		workers_stop(server, false);
	else
		latency_watch(server->latency, server->workers, n);
	return rc;
}

/* Closes the connections that were still on their way to W, which has ended. */
static void
handoffs_drop(struct worker *w)
{
	struct handoff handoff;

	while (handoff_pop(w, &handoff)) {
		(void)close(handoff.fd);
		free(handoff.link);
	}
}

void
workers_stop(struct server *server, bool drain)
{
	ASSERT(worker_running == NULL);
	latency_watch(server->latency, NULL, 0);
	for (uint32_t i = 0; i < server->worker_count; i++) {
		struct worker *w = server->workers[i];

		store_relaxed(&w->draining, drain);
		store_release(&w->stopping, true);
		if (w->started)
			worker_wake(w);
	}
	for (uint32_t i = 0; i < server->worker_count; i++) {
		if (server->workers[i]->started)
			(void)pthread_join(server->workers[i]->thread, NULL);
	}
	/* Not before all threads have ended: a worker that runs reads the counters and connections of the others. */
	commit_stop(server);
	free_loops(server);
	for (uint32_t i = 0; i < server->worker_count; i++) {
		handoffs_drop(server->workers[i]);
		worker_free(&server->workers[i]);
	}
	free(server->workers);
	server->workers = NULL;
	server->worker_count = 0;
}
