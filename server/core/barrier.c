/* server/core/barrier.c: see barrier.h.
 *
 * The state is one word: the number of the attempt, which is odd while it lasts, REFUSED, and the count
 * of the workers that have arrived. All writes release and all reads acquire. So the leader sees what
 * the others did before they arrived, and they see what it did before the end.
 */
#include "server/core/barrier.h"

#include <time.h>

#include "base/monotonic.h"

#define ATTEMPT (UINT64_C(1) << 32)
#define REFUSED (UINT64_C(1) << 31)
#define ARRIVED (REFUSED - 1)

#define PATIENCE_US 20000u /* well below a lease */
#define REST_NS     20000

/* A worker that has yet to arrive may be waiting for the store's readers. */
static void
rest(void)
{
	store_thread_pause();
	(void)nanosleep(&(struct timespec){.tv_nsec = REST_NS}, NULL);
	store_thread_resume();
}

static bool
exchange(struct server *server, uint64_t expected, uint64_t next)
{
	return __atomic_compare_exchange_n(
	    &server->barrier.state, &expected, next, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE);
}

static void
wake_all(const struct server *server)
{
	for (uint32_t i = 0; i < server->worker_count; i++)
		worker_wake(server->workers[i]);
}

uint32_t
barrier_half_done(const struct server *server)
{
	uint32_t sum = 0;

	for (uint32_t i = 0; i < server->worker_count; i++)
		sum += load_relaxed(&server->workers[i]->barrier.half_done);
	return sum;
}

bool
barrier_try(struct worker *w)
{
	struct server *server = w->server;
	const uint64_t deadline = monotonic_us() + PATIENCE_US;
	uint64_t state = load_acquire(&server->barrier.state);

	ASSERT(worker_is_own(w));
	if (barrier_half_done(server) > 0)
		return false;
	if ((state & ATTEMPT) || !exchange(server, state, state + ATTEMPT + 1))
		return false;
	wake_all(server);
	for (;; rest()) {
		state = load_acquire(&server->barrier.state);
		if (state & REFUSED)
			break;
		if ((state & ARRIVED) >= server->worker_count)
			return true;
		if (monotonic_us() > deadline)
			break;
	}
	barrier_end(w);
	return false;
}

void
barrier_end(struct worker *w)
{
	const uint64_t state = load_acquire(&w->server->barrier.state);

	ASSERT(worker_is_own(w) && (state & ATTEMPT));
	store_release(&w->server->barrier.state, (state / ATTEMPT + 1) * ATTEMPT);
}

void
barrier_follow(struct worker *w)
{
	const bool refuses = w->barrier.half_done > 0;
	struct server *server = w->server;
	uint64_t state;

	do {
		state = load_acquire(&server->barrier.state);
		if (likely(!(state & ATTEMPT)))
			return;
	} while (!exchange(server, state, refuses ? state | REFUSED : state + 1));
	while (!refuses && load_acquire(&server->barrier.state) / ATTEMPT == state / ATTEMPT)
		rest();
}

void
barrier_drain(struct worker *w, bool begins)
{
	(void)add_relaxed(&w->server->barrier.drains, begins ? 1 : UINT32_MAX);
	if (!begins)
		wake_all(w->server);
}

bool
barrier_take_resume(struct worker *w)
{
	if (likely(!w->barrier.has_delayed) || barrier_delays(w))
		return false;
	w->barrier.has_delayed = false;
	return true;
}
