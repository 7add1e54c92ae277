/* server/exec/loading.c: see loading.h. The barrier orders all that the main thread and the workers
 * do before, during and after a halt. */
#include "server/exec/loading.h"

#include "base/assert.h"
#include "base/monotonic.h"
#include "server/core/load_gate.h"
#include "server/core/worker.h"
#include "server/exec/watch.h"
#include "server/push/notify.h"
#include "server/settings/settings.h"

void
loading_halt_workers(struct server *server)
{
	struct load_gate *gate = server->load_gate;

	ASSERT(worker_running == NULL && load_gate_is_closed(server));
	ASSERT(server->worker_count == server->settings->threads);
	store_release(&gate->halts, true);
	for (uint32_t i = 0; i < server->worker_count; i++)
		worker_wake(server->workers[i]);
	(void)pthread_barrier_wait(&gate->barrier);
}

void
loading_resume_workers(struct server *server)
{
	struct load_gate *gate = server->load_gate;

	ASSERT(load_relaxed(&gate->halts));
	store_relaxed(&gate->halts, false);
	(void)pthread_barrier_wait(&gate->barrier);
}

void
loading_wake(struct worker *w)
{
	struct load_gate *gate = w->server->load_gate;
	const struct store *before = w->store;

	if (gate == NULL || !load_acquire(&gate->halts))
		return;
	store_thread_pause();
	(void)pthread_barrier_wait(&gate->barrier);
	(void)pthread_barrier_wait(&gate->barrier);
	store_thread_resume();
	/* The flash file and the region have come with the store. */
	if (w->store != before)
		w->server->front->runs(w, true);
}

void
loading_close_gate(struct server *server)
{
	struct load_gate *gate = server->load_gate;

	if (load_gate_is_closed(server))
		return;
	ASSERT(pthread_barrier_init(&gate->barrier, NULL, server->settings->threads + 1) == 0);
	store_relaxed(&gate->closed_at, monotonic_ms());
	store_relaxed(&gate->is_closed, true);
	(void)__atomic_fetch_or(&server->watched, WATCHED_BY_LOAD, __ATOMIC_RELAXED);
}

/* With the halt, no command sees the gate closed in one step and open in the next. */
void
loading_open_gate(struct server *server)
{
	loading_halt_workers(server);
	store_relaxed(&server->load_gate->is_closed, false);
	(void)__atomic_fetch_and(&server->watched, ~WATCHED_BY_LOAD, __ATOMIC_RELAXED);
	loading_resume_workers(server);
}

void
exec_change_store(struct server *server)
{
	watchers_change_store(server->watchers, server->store, server->clock);
	notify_change_store(server->push);
}
