/* server/exec/moment/fixer.c: see fixer.h. */
#include "server/exec/moment/fixer.h"

#include <sys/param.h>

#include "server/core/barrier.h"
#include "server/exec/moment/split.h"
#include "server/settings/settings.h"

#define FIX_MS 3000u

/* Transactions are drained in periods that double, with equally long ones in between: a delayed
 * transaction may have a key that a half-done script needs. */
#define DRAIN_MS_MIN 4u
#define DRAIN_MS_MAX 64u

/* If a transaction ends so late in a drain, long ones overlap, and the drain goes on for the others.
 * One long script alone does not prolong it, because the writers would wait for nothing. */
#define LATE_MS      16u
#define PROLONGED_MS 1000u

static void
set_drains(struct moment_fixer *f, bool drains)
{
	struct server *server = f->worker->server;
	const bool delays_all = drains && !split_writes_are_under_way(server);

	if (drains != f->drains)
		split_writes_hold(server, drains);
	if (delays_all != f->delays_all)
		barrier_drain(f->worker, delays_all);
	f->delays_all = delays_all;
	f->drains = drains;
}

/* In a cluster, a transaction that waits for much longer than the peer timeout fails. Elsewhere the
 * drain lasts while transactions end: after giving up, the next attempt would find as many again. */
static void
prolong_drain(struct moment_fixer *f, uint64_t now)
{
	const struct worker *w = f->worker;
	const uint64_t elapsed = now - f->period_began;

	if (w->cluster != NULL) {
		f->period_ends =
		    MIN(now + PROLONGED_MS, f->period_began + w->server->settings->peer_timeout);
		return;
	}
	f->period_ends = now + MIN(PROLONGED_MS + elapsed, FIX_MS);
	f->deadline = MAX(f->deadline, f->period_ends);
}

static void
advance_period(struct moment_fixer *f, uint64_t now)
{
	struct server *server = f->worker->server;
	const uint32_t half_done = barrier_half_done(server) + split_writes_remote(server);

	if (f->drains && half_done < f->half_done && now >= f->period_began + LATE_MS)
		prolong_drain(f, now);
	f->half_done = MIN(f->half_done, half_done);
	if (now < f->period_ends) {
		set_drains(f, f->drains);
		return;
	}
	set_drains(f, !f->drains);
	f->half_done = half_done;
	f->period_began = now;
	f->period_ends = now + f->period;
	if (!f->drains)
		f->period = MIN(2 * f->period, DRAIN_MS_MAX);
}

/* barrier_try, between the split writes of other nodes. A ticket can arrive while the workers meet. */
static bool
meet_between_writes(struct worker *w)
{
	if (split_writes_remote(w->server) > 0 || !barrier_try(w))
		return false;
	if (split_writes_remote(w->server) == 0)
		return true;
	barrier_end(w);
	return false;
}

enum fixer_result
moment_fixer_meet(struct moment_fixer *f)
{
	const uint64_t began = worker_clock_ms(f->worker);
	uint64_t now = began;

	if (began >= f->tries_at) {
		const bool has_met = meet_between_writes(f->worker);

		now = worker_clock_ms(f->worker);
		if (has_met)
			return FIXER_MET;
		/* While one worker has a long turn, the others must not spend their time waiting. */
		f->tries_at = now + 2 * (now - began);
		if (now >= f->deadline)
			return FIXER_BUSY;
	}
	advance_period(f, now);
	return FIXER_LATER;
}

void
moment_fixer_init(struct moment_fixer *f, struct worker *w)
{
	*f = (struct moment_fixer){
	    .worker = w, .deadline = worker_clock_ms(w) + FIX_MS, .period = DRAIN_MS_MIN};
}

void
moment_fixer_fini(struct moment_fixer *f)
{
	set_drains(f, false);
}
