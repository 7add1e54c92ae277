/* server/region/follow/follow.c: the life cycle, changes of the pools, and each worker's deadline. */
#include "server/region/follow/follow.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/monotonic.h"
#include "server/pools/pools.h"
#include "server/region/follow/state.h"

/* So close to the deadline, any worker flushes before it executes a command. */
#define URGENT (100 * REGION_MS)

#define STRANDED_MS 4000u /* longer than any failover */

/* ---------------------------------------------------------------- the deadline of a worker */

bool
follow_has_lease(const struct worker *w)
{
	const struct cluster_worker *cw = w->cluster;

	if (cw == NULL)
		return true;
	if (cw->standing != CLUSTER_ANSWERS || !cluster_has_keys(cw))
		return false;
	if (w->lease != NULL)
		return !worker_lease_has_ended(w);
	return load_acquire(&cw->cluster->settled) && !load_relaxed(&cw->cluster->returning);
}

/* W was paused past its deadline, and may have read stale items since. worker_may_send will not
 * notice that once the deadline is renewed. */
static void
drop_answers(struct worker *w)
{
	struct conn *c;

	TAILQ_FOREACH(c, &w->conns, all) {
		if ((w->cluster != NULL && !conn_has_executed(c)) || c->unthrottled ||
		    outq_bytes(&c->out) == 0)
			continue;
		c->out.broken = true;
		worker_queue_turn(w, c);
	}
}

static uint64_t
epoch_of(const struct worker *w)
{
	return w->cluster != NULL ? topology_epoch(w->cluster->topology) : 1;
}

static void
take_topology(struct worker *w)
{
	struct region_follow *f = follow_of(w);

	lock_take(&f->lock);
	if (epoch_of(w) > f->epoch)
		ranges_take_topology(w);
	lock_release(&f->lock);
}

/* Each turn calls this while a pool has a max-stale. The acquire loads pair with the stores in
 * checkpoints_publish and ranges_take_topology, which follow the flush. */
void
follow_freshen(struct worker *w)
{
	static const struct answer_lease endless = {.until = UINT64_MAX};
	struct region_follow *f = follow_of(w);
	struct follow_worker *fw;
	uint64_t now, until;

	if (!load_acquire(&f->is_used))
		return;
	if (unlikely(w->region->follow == NULL))
		w->region->follow = calloc(1, sizeof(*fw));
	fw = w->region->follow;
	if (unlikely(epoch_of(w) > load_acquire(&f->epoch)))
		take_topology(w);
	now = answer_clock();
	if (unlikely(now >= w->fresh_until) && w->fresh_until != 0 &&
	    (fw == NULL || fw->has_answered))
		drop_answers(w);
	until = load_acquire(&f->fresh_until);
	if (unlikely(load_acquire(&f->has_news) || (until != 0 && now + URGENT >= until)) &&
	    follow_has_lease(w)) {
		flushes_now(w);
		until = load_acquire(&f->fresh_until);
	}
	w->fresh_until = until; /* RULE(LATE_FLUSH) */
	if (likely(fw != NULL))
		fw->has_answered = w->cluster == NULL || w->cluster->standing == CLUSTER_ANSWERS;
	if (w->cluster == NULL) {
		w->lease = until != 0 ? &endless : NULL;
		w->lease_over = false;
	}
}

void
follow_prepare(struct worker *w)
{
	follow_freshen(w);
}

/* ---------------------------------------------------------------- questions of other threads */

uint64_t
follow_checkpoint(const struct region *r, unsigned slot)
{
	return load_acquire(&r->follow->pools[slot].checkpoint);
}

uint64_t
follow_view(struct region *r, struct follow_source source)
{
	return load_acquire(&r->follow->pools[source.slot].sources[source.index].view);
}

bool
follow_is_stranded(const struct region *r)
{
	return load_relaxed(&r->follow->leased_at) + STRANDED_MS < monotonic_ms();
}

/* A node that has just started may not have the keys that its first topology gives it. */
bool
follow_position(struct region *r, struct follow_source source, struct follow_position *p)
{
	struct region_follow *f = r->follow;
	const struct followed_source *s = &f->pools[source.slot].sources[source.index];
	bool is_ready;

	lock_take(&f->lock);
	*p = (struct follow_position){
	    .view = s->view, .has_kind = r->server->cluster != NULL, .kind = f->kind};
	is_ready = s->serial == source.serial && f->epoch != 0 &&
	    (!f->has_news || ring_times_lowest(&f->owned) == RING_TIME_NONE) &&
	    ring_times_copy(&p->since, &s->own);
	lock_release(&f->lock);
	return is_ready;
}

/* ---------------------------------------------------------------- pools */

static void
source_fini(struct followed_source *source)
{
	ring_times_fini(&source->own);
	ring_times_fini(&source->kept);
	ring_times_fini(&source->saved);
	ring_times_fini(&source->uncopied);
	source->serial = source->gap = source->peer_flushed = source->logged_at = 0;
	source->may_have_passed_gap = false;
}

/* The checkpoint of a source that is new to this process. If the table of pools is older than the
 * process, the cluster may have followed that source for long. */
static uint64_t
first_checkpoint(struct region *r, bool is_start)
{
	const uint64_t changed = is_start ? 0 : pools_changed_at(r->server->pools) * 1000;

	if (changed < r->follow->started)
		return 0;
	return region_flushed_checkpoint(MIN(changed, region_wall()));
}

static void
pool_changed(struct region *r, unsigned slot, const struct region_pool *was, bool is_start)
{
	struct region_follow *f = r->follow;
	struct region_pool *next = &r->pools[slot];
	struct followed_pool *pool = &f->pools[slot];

	if (next->settings.follows == 0 && was->settings.follows == 0)
		return;
	lock_take(&f->lock);
	pool->settings = next->settings;
	if (next->generation != was->generation)
		memset(pool->flushed, 0, sizeof(pool->flushed));
	for (unsigned i = 0; i < QUOTA_FOLLOW_MAX; i++) {
		struct followed_source *source = &pool->sources[i];

		if (source->serial == next->sources[i].serial)
			continue;
		source_fini(source);
		checkpoints_new_view(f, source);
		if ((source->serial = next->sources[i].serial) == 0)
			continue;
		memcpy(source->name, next->sources[i].name, sizeof(source->name));
		source->status = &next->sources[i].status;
		checkpoints_reset(f, source, first_checkpoint(r, is_start));
		copies_want(f, pool, source, &f->owned);
	}
	checkpoints_publish(f);
	lock_release(&f->lock);
	store_release(&f->is_used, true);
}

static void
forget_times(struct worker *w)
{
	struct region_follow *f = follow_of(w);

	lock_take(&f->lock);
	f->started = region_wall();
	f->started_empty = false;
	f->recent_count = 0;
	FOR_EACH_POOL(pool, f) {
		pool->afresh = 0;
		memset(pool->flushed, 0, sizeof(pool->flushed));
		FOR_EACH_SOURCE(source, pool) {
			source->gap = source->peer_flushed = source->logged_at = 0;
			ring_times_fini(&source->uncopied);
			checkpoints_reset(f, source, 0);
			checkpoints_new_view(f, source);
			copies_want(f, pool, source, &f->owned);
		}
	}
	checkpoints_publish(f);
	lock_release(&f->lock);
	follow_freshen(w);
}

/* ---------------------------------------------------------------- events of workers */

static void
tick(struct worker *w)
{
	follow_freshen(w);
	if (w->region->follow == NULL)
		return;
	if (w->id == 0)
		flushes_tick(w);
	inflows_work(w); /* for those that had to stop without a wait */
	inflows_tick(w);
	if (w->cluster != NULL)
		replicas_tick(w);
}

/* A pool may have got its first max-stale. */
static void
woken(struct worker *w)
{
	if (w->fresh_until == 0)
		follow_freshen(w);
	if (w->region->follow != NULL)
		inflows_work(w);
}

static void
on_topology(struct worker *w, const struct topology *before)
{
	unsigned self;

	if (!topology_find_id(before, w->cluster->cluster->node_id, &self) ||
	    !topology_node(before, self)->eligible)
		store_relaxed(&follow_of(w)->was_drained, true);
}

static void
worker_fini(struct worker *w)
{
	if (w->region->follow == NULL)
		return;
	inflows_worker_fini(w);
	replicas_worker_fini(w);
	flush_gate_leave(&w->region->follow->gate);
	free(w->region->follow);
	w->region->follow = NULL;
	w->fresh_until = 0;
}

/* ---------------------------------------------------------------- life */

static bool
init(struct region *r)
{
	struct region_follow *f = r->follow = calloc(1, sizeof(*f));
	struct store_stats stats;

	if (f == NULL)
		return false;
	store_stats(r->store, &stats);
	f->region = r;
	f->started = region_wall();
	f->started_empty = stats.items == 0;
	lock_init(&f->lock, LOCK_REGION_FOLLOW);
	lock_init(&f->mail_lock, LOCK_REGION_MAIL);
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		f->pools[slot].checkpoint = REGION_NEVER;
	return true;
}

static void
fini(struct region *r)
{
	struct region_follow *f = r->follow;

	if (f == NULL)
		return;
	inflows_fini(f);
	FOR_EACH_POOL(pool, f) {
		FOR_EACH_SOURCE(source, pool) {
			source_fini(source);
		}
	}
	ring_times_fini(&f->roles);
	ring_times_fini(&f->owned);
	free(f->recent);
	free(f);
	r->follow = NULL;
}

const struct region_part follow_part = {
    .init = init,
    .fini = fini,
    .pool_changed = pool_changed,
    .forget_times = forget_times,
    .tick = tick,
    .woken = woken,
    .on_topology = on_topology,
    .worker_fini = worker_fini,
    .frames = {[NEWS_CHECKPOINT] = replicas_on_checkpoint, [NEWS_FLUSHED] = replicas_on_flushed},
};
