/* server/region/stream/stream.c: the life of both ends. See stream.h. */
#include <stdlib.h>
#include <sys/random.h>

#include "base/log.h"
#include "server/region/restart/resumed.h"
#include "server/region/stream/follower.h"
#include "server/region/stream/source.h"
#include "server/settings/settings.h"

static bool
init(struct region *r)
{
	const uint32_t threads = r->server->settings->threads;
	struct region_streams *s = calloc(1, sizeof(*s) + threads * sizeof(s->workers[0]));

	if ((r->streams = s) == NULL)
		return false;
	ASSERT(getrandom(&s->standalone_id, sizeof(s->standalone_id), 0) ==
	    (ssize_t)sizeof(s->standalone_id));
	s->standalone_id |= 1;
	for (uint32_t id = 0; id < threads; id++)
		s->workers[id].need = REGION_NEVER;
	r->server->handlers[CONN_CHANGES] = region_reader_handler;
	return true;
}

static void
stop(struct region *r)
{
	lock_take(&r->pools_lock);
	r->streams->has_stopped = true;
	lock_release(&r->pools_lock);
	if (r->streams->follower != NULL)
		follower_stop(r->streams->follower);
}

static void
fini(struct region *r)
{
	if (r->streams == NULL)
		return;
	follower_free(&r->streams->follower);
	for (uint32_t id = 0; id < r->server->settings->threads; id++)
		(void)ZSTD_freeCCtx(r->streams->workers[id].packer);
	free(r->streams);
	r->streams = NULL;
}

static void
pool_changed(
    struct region *r, unsigned slot, const struct region_pool *was UNUSED, bool is_start UNUSED)
{
	if (r->pools[slot].settings.follows > 0)
		store_relaxed(&r->streams->is_wanted, true);
}

static void
start_follower(struct region *r)
{
	struct region_streams *s = r->streams;

	lock_take(&r->pools_lock);
	if (!s->has_stopped) {
		store_relaxed(&s->follower, follower_start(r));
		if (s->follower == NULL && !s->has_failed)
			log_error(
			    "cannot start the thread that follows other regions: out of memory, threads or file descriptors");
		s->has_failed = s->follower == NULL;
	}
	lock_release(&r->pools_lock);
}

static void
tick(struct worker *w)
{
	struct region *r = w->server->region;

	if (w->id == 0 && load_relaxed(&r->streams->follower) == NULL &&
	    load_relaxed(&r->streams->is_wanted) && load_acquire(&r->is_running))
		start_follower(r);
	readers_tick(w);
}

const struct region_part stream_part = {
    .init = init,
    .stop = stop,
    .fini = fini,
    .pool_changed = pool_changed,
    .tick = tick,
    .woken = readers_woken,
    .on_topology = readers_on_topology,
};

uint64_t
stream_followers_need(struct region *r)
{
	uint64_t lowest = REGION_NEVER;

	if (resumed_delays_handovers(r))
		return 0;
	for (uint32_t id = 0; id < r->server->settings->threads; id++) {
		const uint64_t need = load_relaxed(&r->streams->workers[id].need);

		if (need < lowest)
			lowest = need;
	}
	return lowest;
}
