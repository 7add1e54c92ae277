/* server/region/log/log.c: the life cycle of the log, and its events. */
#include <stdlib.h>
#include <sys/param.h>

#include "base/log.h"
#include "server/link/cluster.h"
#include "server/region/log/impl.h"
#include "server/replicate/notes.h"
#include "server/settings/peak_memory.h"
#include "server/settings/settings.h"

static bool
init(struct region *r)
{
	if ((r->log = calloc(1, sizeof(*r->log))) == NULL)
		return false;
	r->log->chunks_max = peak_memory_region_log(r->server->settings) / LOG_CHUNK_BYTES;
	return true;
}

static void
fini(struct region *r)
{
	struct region_log *log = r->log;

	if (log == NULL)
		return;
	(void)log_observe(r, false);
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		log_pool_free(&log->pools[slot]);
		ring_times_fini(&log->saved[slot].starts);
	}
	if (log->starts != NULL) {
		ring_times_fini(&log->starts->since);
		ring_times_fini(&log->starts->primaries);
		lock_fini(&log->starts->lock);
	}
	free(log->starts);
	free(log);
	r->log = NULL;
}

struct log_starts *
log_starts_make(struct region *r)
{
	struct log_starts *found = load_acquire(&r->log->starts), *s;

	if (found != NULL || (s = calloc(1, sizeof(*s))) == NULL)
		return found;
	lock_init(&s->lock, LOCK_REGION_STARTS);
	if (__atomic_compare_exchange_n(
		&r->log->starts, &found, s, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE))
		return s;
	free(s);
	return found;
}

void
log_raise_start(struct region *r, unsigned slot, uint64_t start)
{
	uint64_t own = load_relaxed(&r->log->pool_starts[slot]);

	do {
		if (own == 0 || own >= start)
			return;
	} while (!__atomic_compare_exchange_n(
	    &r->log->pool_starts[slot], &own, start, true, __ATOMIC_RELAXED, __ATOMIC_RELAXED));
	(void)__atomic_add_fetch(&r->log->starts_version, 1, __ATOMIC_RELEASE);
}

static bool
has_shared_pool(const struct region_log *log)
{
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		if (load_relaxed(&log->pool_starts[slot]) != 0)
			return true;
	return false;
}

/* The start is taken last: the log has every change from then on. */
static void
begin_pool(struct region *r, unsigned slot)
{
	struct region_log *log = r->log;

	store_relaxed(&log->pool_starts[slot], REGION_NEVER);
	if (!log_pool_reset(r, slot) ||
	    (r->server->cluster != NULL && log_starts_make(r) == NULL) || !log_observe(r, true)) {
		log_error(
		    "out of memory for the region log: other regions cannot follow the pool %s",
		    r->pools[slot].settings.name);
		return;
	}
	if (load_relaxed(&log->first_use) == 0)
		store_relaxed(&log->first_use, region_now(&r->clock));
	store_relaxed(&log->pool_starts[slot], region_log_start(region_now(&r->clock)));
}

static void
pool_changed(struct region *r, unsigned slot, const struct region_pool *was, bool is_start UNUSED)
{
	struct region_log *log = r->log;

	if (was->generation == load_relaxed(&r->pools[slot].generation))
		return;
	if (r->pools[slot].settings.share != QUOTA_SHARE_NONE) {
		begin_pool(r, slot);
	} else {
		store_relaxed(&log->pool_starts[slot], 0);
		(void)log_observe(r, has_shared_pool(log));
		if (log->pools[slot] != NULL)
			log_pool_clear(r, log->pools[slot]);
	}
	(void)__atomic_add_fetch(&log->starts_version, 1, __ATOMIC_RELEASE);
}

static void
forget_times(struct worker *w)
{
	struct region *r = w->server->region;
	struct region_log *log = r->log;

	lock_take(&r->pools_lock);
	if (w->cluster != NULL)
		notes_forget(w->cluster->cluster->replicate);
	if (load_acquire(&log->starts) != NULL)
		starts_forget(log->starts);
	store_relaxed(&log->first_use, 0);
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		if (load_relaxed(&log->pool_starts[slot]) != 0)
			begin_pool(r, slot);
	(void)__atomic_add_fetch(&log->starts_version, 1, __ATOMIC_RELEASE);
	lock_release(&r->pools_lock);
}

static void
tick(struct worker *w)
{
	struct region *r = w->server->region;
	struct log_starts *s = load_acquire(&r->log->starts);

	if (s == NULL)
		return;
	notes_tick(w->cluster->replicate, region_now(&r->clock));
	if (w->id != 0)
		return;
	starts_tick(w);
	handover_tick(w, s);
}

const struct region_part log_part = {
    .init = init,
    .fini = fini,
    .pool_changed = pool_changed,
    .forget_times = forget_times,
    .tick = tick,
    .on_topology = starts_on_topology,
    .frames[NEWS_LOG_START] = handover_on_report,
};
