/* server/core/busy.c: see busy.h. */
#include "server/core/busy.h"

#include <pthread.h>
#include <time.h>

#include "base/atomics.h"
#include "base/monotonic.h"
#include "base/progress.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/journal/kept.h"

static void
on_progress(void *worker)
{
	struct worker *w = worker;
	struct busy *b = &w->busy;
	const uint64_t now = monotonic_ms();

	if (w->pulse.beats != b->pulse)
		b->since = now;
	if (now - b->since < BUSY_TURN_MS) {
		bump_relaxed(&w->pulse.beats, 1);
		if (w->cluster != NULL)
			w->server->cluster_hooks->progress(w);
	}
	b->pulse = w->pulse.beats;
}

void
busy_start(struct worker *w)
{
	w->busy.pulse = w->pulse.beats - 1;
	progress_listen(on_progress, w);
}

void
busy_expect(struct worker *w, uint32_t limit_ms)
{
	if (limit_ms > 0 && w->pulse.beats == w->busy.pulse &&
	    monotonic_ms() - w->busy.since >= BUSY_TURN_MS)
		limit_ms = 0;
	store_relaxed(&w->busy.call, limit_ms > 0 ? (uint64_t)++w->busy.calls << 32 | limit_ms : 0);
}

/* 0 if it is unknown. */
static uint64_t
cpu_us_of(const struct worker *w)
{
	struct timespec used;
	clockid_t clock;

	if (!w->started || pthread_getcpuclockid(w->thread, &clock) != 0 ||
	    clock_gettime(clock, &used) != 0)
		return 0;
	return (uint64_t)used.tv_sec * 1000000 + (uint64_t)used.tv_nsec / 1000;
}

void
busy_vouch_for_all(struct server *server)
{
	for (uint32_t i = 0; i < server->worker_count; i++) {
		struct worker *w = server->workers[i];

		if (load_relaxed(&w->pulse.missed) < BUSY_TURN_MS / 1000)
			server->cluster_hooks->vouch(w);
	}
}

void
busy_watch(struct server *server)
{
	if (journal_is_copying(server->journal))
		busy_vouch_for_all(server);
	for (uint32_t i = 0; i < server->worker_count; i++) {
		struct worker *w = server->workers[i];
		struct busy *b = &w->busy;
		const uint64_t call = load_relaxed(&b->call);
		const uint64_t used = call != 0 ? cpu_us_of(w) : 0;

		if (call != b->seen_call)
			b->call_began = used;
		else if (used > b->last_seen && (used - b->call_began) / 1000 < (uint32_t)call)
			server->cluster_hooks->vouch(w);
		b->seen_call = call;
		b->last_seen = used;
	}
}
