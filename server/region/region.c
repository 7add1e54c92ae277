/* server/region/region.c: the life cycle, and the events that it passes on to the parts. */
#include "server/region/region.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "server/core/region_hooks.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/region/follow/follow.h"
#include "server/region/impl.h"
#include "server/region/log/log.h"
#include "server/region/remote.h"
#include "server/region/stats.h"
#include "server/region/stream/stream.h"
#include "server/settings/settings.h"

/* A part may use those before it. */
static const struct region_part *const parts[] = {
    &resumed_part, &log_part, &values_part, &follow_part, &stream_part};

#define PARTS (sizeof(parts) / sizeof(parts[0]))

#define TELL_PARTS(event, ...)                                                                     \
	for (size_t part = 0; part < PARTS; part++)                                                \
		if (parts[part]->event != NULL)                                                    \
	parts[part]->event(__VA_ARGS__)

#define TELL_PARTS_IN_REVERSE(event, ...)                                                          \
	for (size_t part = PARTS; part-- > 0;)                                                     \
		if (parts[part]->event != NULL)                                                    \
	parts[part]->event(__VA_ARGS__)

_Thread_local bool region_is_applying;

/* ---------------------------------------------------------------- pools */

uint64_t
region_pool_settings(struct region *r, unsigned slot, struct quota_pool *settings)
{
	uint64_t generation;

	lock_take(&r->lock);
	*settings = r->pools[slot].settings;
	generation = load_relaxed(&r->pools[slot].generation);
	lock_release(&r->lock);
	return generation;
}

bool
region_pool_find(struct region *r, struct slice name, unsigned *slot)
{
	lock_take(&r->lock);
	for (*slot = 0; *slot < QUOTA_SLOTS; ++*slot)
		if (r->pools[*slot].settings.share != QUOTA_SHARE_NONE &&
		    slice_is(name, r->pools[*slot].settings.name))
			break;
	lock_release(&r->lock);
	return *slot < QUOTA_SLOTS;
}

static bool
has_same_prefix(const struct quota_pool *a, const struct quota_pool *b)
{
	return slice_equal(slice_of(a->prefix, a->prefix_len), slice_of(b->prefix, b->prefix_len));
}

static bool
contains(const struct quota_pool *outer, const struct quota_pool *inner)
{
	return inner->name[0] != '\0' && inner->prefix_len > outer->prefix_len &&
	    memcmp(inner->prefix, outer->prefix, outer->prefix_len) == 0;
}

/* Whether the pool in SLOT is shared in the same way, with the same keys, in BEFORE and in NEXT. */
static bool
is_same_generation(const struct quota_pool *before, const struct quota_pool *next, unsigned slot)
{
	const struct quota_pool *a = &before[slot], *b = &next[slot];

	if (strcmp(a->name, b->name) != 0 || a->share != b->share || !has_same_prefix(a, b))
		return false;
	for (unsigned i = 0; i < QUOTA_SLOTS; i++)
		if ((contains(a, &before[i]) || contains(b, &next[i])) &&
		    !has_same_prefix(&before[i], &next[i]))
			return false;
	return true;
}

/* QUOTA_FOLLOW_MAX if no source has NAME. */
static unsigned
find_source(const struct region_pool *pool, const char *name)
{
	unsigned i = 0;

	while (i < QUOTA_FOLLOW_MAX && strcmp(pool->sources[i].name, name) != 0)
		i++;
	return i;
}

static void
reset_status(struct source_status *s)
{
	uint64_t *const numbers[] = {&s->bytes, &s->checkpoint, &s->flush_due, &s->changes,
	    &s->conflicts, &s->gaps, &s->flushes, &s->copies, &s->copied_items};

	s->state = REGION_CONNECTING;
	s->error[0] = '\0';
	s->outage_begin = 0;
	store_relaxed(&s->clock_offset, 0);
	store_relaxed(&s->is_copying, false);
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		store_relaxed(numbers[i], 0);
}

static void
update_sources(struct region *r, struct region_pool *pool, bool keeps) NO_LOCK_ANALYSIS
{
	for (unsigned i = 0; i < QUOTA_FOLLOW_MAX; i++) {
		if (!keeps || !quota_pool_follows(&pool->settings, pool->sources[i].name)) {
			pool->sources[i].name[0] = '\0';
			store_relaxed(&pool->sources[i].serial, 0);
		}
	}
	for (unsigned i = 0; i < pool->settings.follows; i++) {
		const unsigned unused = find_source(pool, "");
		struct region_source *source = &pool->sources[unused];

		if (find_source(pool, pool->settings.follow[i]) < QUOTA_FOLLOW_MAX)
			continue;
		ASSERT(unused < QUOTA_FOLLOW_MAX);
		memcpy(source->name, pool->settings.follow[i], sizeof(source->name));
		reset_status(&source->status);
		store_relaxed(&source->serial, ++r->serials);
	}
}

static void
update_pool(struct region *r, unsigned slot, const struct quota_pool *next, bool keeps,
    bool is_start) NO_LOCK_ANALYSIS
{
	struct region_pool *pool = &r->pools[slot];
	struct region_pool was = {.settings = pool->settings, .generation = pool->generation};

	for (unsigned i = 0; i < QUOTA_FOLLOW_MAX; i++) {
		memcpy(was.sources[i].name, pool->sources[i].name, sizeof(was.sources[i].name));
		was.sources[i].serial = pool->sources[i].serial;
	}
	lock_take(&r->lock);
	pool->settings = *next;
	if (!keeps)
		store_relaxed(&pool->generation, ++r->serials);
	update_sources(r, pool, keeps);
	lock_release(&r->lock);
	if (next->share == QUOTA_SHARE_NONE && was.settings.share == QUOTA_SHARE_NONE)
		return;
	TELL_PARTS(pool_changed, r, slot, &was, is_start);
	store_release(&r->is_used, true);
}

static void
take_pools(struct region *r, bool is_start)
{
	struct quota_pool before[QUOTA_SLOTS], next[QUOTA_SLOTS];
	uint64_t installed;

	lock_take(&r->pools_lock);
	installed = quota_slots(r->store, next);
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		before[slot] = r->pools[slot].settings;
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		update_pool(r, slot, &next[slot], is_same_generation(before, next, slot), is_start);
	store_release(&r->installed, installed);
	lock_release(&r->pools_lock);
}

static void
wake_all(struct region *r)
{
	if (load_acquire(&r->is_used) && load_acquire(&r->is_running))
		for (unsigned id = 0; id < r->server->worker_count; id++)
			region_wake(r, id);
}

static void
pools_installed(struct region *r)
{
	take_pools(r, false);
	wake_all(r);
}

/* ---------------------------------------------------------------- workers */

void
region_wake(struct region *r, unsigned id)
{
	if (load_acquire(&r->is_running))
		worker_wake(r->server->workers[id]);
}

static void
tick(struct alarm *alarm)
{
	struct worker *w = ((struct region_worker *)alarm)->worker;

	if (w->id == 0 && region_clock_restart(&w->server->region->clock)) {
		log_warn("the clock has jumped: the followed pools and their followers have a gap");
		TELL_PARTS(forget_times, w);
	}
	TELL_PARTS(tick, w);
	if (w->id == 0)
		region_stats_tick(w->server->region);
	/* Last, or a slow tick would be due again at once, and the worker would serve no client. */
	alarm_set(w, alarm, worker_clock_ms(w) + REGION_TICK_MS);
}

static void
woken(struct worker *w)
{
	if (likely(!load_acquire(&w->server->region->is_used)) || w->region == NULL)
		return;
	if (!w->region->ticks) {
		w->region->ticks = true;
		tick(&w->region->tick);
	}
	TELL_PARTS(woken, w);
}

static void
runs(struct worker *w, bool does_run)
{
	struct region_worker *rw = &w->server->region->workers[w->id];

	if (does_run) {
		*rw = (struct region_worker){.tick.ring = tick, .worker = w};
		w->region = rw;
		rw->epoch = cluster_epoch_of(w);
		if (load_acquire(&w->server->region->is_used)) {
			follow_prepare(w);
			worker_wake(w);
		}
		return;
	}
	alarm_cancel(w, &rw->tick);
	TELL_PARTS_IN_REVERSE(worker_fini, w);
	w->region = NULL;
}

void
region_on_topology(struct worker *w, const struct topology *before)
{
	TELL_PARTS(on_topology, w, before);
	w->region->epoch = topology_epoch(w->cluster->topology);
}

bool
region_on_frame(struct link *l, const struct frame *frame)
{
	for (size_t part = 0; part < PARTS && frame->flags < NEWS_KINDS; part++)
		if (parts[part]->frames[frame->flags] != NULL && link_worker(l)->region != NULL)
			return parts[part]->frames[frame->flags](l, frame);
	return true;
}

static void
command(struct conn *c, const struct command *cmd)
{
	(cmd->op == OP_CHANGES ? stream_command : follow_copy_command)(c, cmd);
}

static void
print_remotes(struct region *r, char *text, size_t size)
{
	remotes_print(r->remotes, text, size);
}

/* ---------------------------------------------------------------- life */

bool
region_new(struct server *server, struct remotes *remotes)
{
	static const struct region_hooks hooks = {
	    .command = command,
	    .print_remotes = print_remotes,
	    .stats = region_stats,
	    .stats_reset = region_stats_reset,
	    .woken = woken,
	    .runs = runs,
	    .send_last = stream_send_last,
	    .shares = region_log_shares,
	    .missing = region_log_missing,
	    .flush = region_log_flush,
	    .freshen = follow_freshen,
	    .pools_installed = pools_installed,
	};
	struct region *r = calloc(1, sizeof(*r));
	bool is_ready;

	if (r == NULL)
		return false;
	r->server = server;
	r->store = server->store;
	r->remotes = remotes;
	lock_init(&r->pools_lock, LOCK_REGION_POOLS);
	lock_init(&r->lock, LOCK_REGION);
	is_ready = (r->workers = calloc(server->settings->threads, sizeof(*r->workers))) != NULL;
	for (size_t part = 0; part < PARTS && is_ready; part++)
		is_ready = parts[part]->init == NULL || parts[part]->init(r);
	if (!is_ready) {
		region_free(&r);
		return false;
	}
	server->region = r;
	server->region_hooks = &hooks;
	take_pools(r, true);
	return true;
}

void
region_start(struct region *r)
{
	store_release(&r->is_running, true);
	wake_all(r);
}

void
region_stop(struct region *r)
{
	TELL_PARTS_IN_REVERSE(stop, r);
	store_release(&r->is_running, false);
}

void
region_free(struct region **r)
{
	if (*r == NULL)
		return;
	TELL_PARTS_IN_REVERSE(fini, *r);
	free((*r)->workers);
	free(*r);
	*r = NULL;
}
