/* server/region/follow/flushes.c: flushes of a followed pool: at a gap, before the deadline, and when
 * a client of the source has flushed.
 *
 * A flush sets marks in this node's store, and server/forward/marks.c takes them to its peers. It
 * runs inside a barrier, so no later read lease vouches for an earlier cached copy. The leases that
 * are out already end before the deadline, so an urgent flush need not wait for them.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "server/core/compat.h"
#include "server/region/follow/state.h"
#include "server/region/values/values.h"
#include "server/replicate/replicate.h"

#define SAME_FLUSH REGION_SECOND        /* flushes of two nodes that are so close count as one */
#define FAR_BEHIND REGION_SECOND        /* a stream skips this much after a flush */
#define LOG_PERIOD (10 * REGION_SECOND) /* a source logs one cause at most so often */

/* ---------------------------------------------------------------- the store */

static struct slice
prefix_of(const struct followed_pool *pool)
{
	return slice_of(pool->settings.prefix, pool->settings.prefix_len);
}

static void
raise_horizon(struct region_follow *f, const struct followed_pool *pool, uint64_t time)
{
	if (pool->settings.share == QUOTA_SHARE_VALUES)
		values_raise_horizon(f->region, slot_of(f, pool), time);
}

/* Sets of databases are as in record.h, but imply nothing. */
#define ALL_DATABASES (STORE_ALL_DATABASES | STORE_HIGH_DATABASES << KEY_LOW_DATABASES)

static unsigned
high_part(uint32_t databases)
{
	return databases >> KEY_LOW_DATABASES;
}

static uint32_t
without(uint32_t databases, uint32_t done)
{
	if (high_part(done) == STORE_HIGH_DATABASES || high_part(done) == high_part(databases))
		databases &= STORE_ALL_DATABASES;
	return databases & ~(done & STORE_ALL_DATABASES);
}

/* The databases that followed_pool.flushed[I] stands for. */
static uint32_t
databases_of_time(unsigned i)
{
	return region_databases(key_db_is_high(i) ? STORE_HIGH_DATABASES : i);
}

/* If the table of marks is full, the whole pool goes, and it returns false. That takes at most one mark
 * for each database. */
static bool
mark_keys(
    struct worker *w, const struct followed_pool *pool, uint32_t databases, struct slice prefix)
{
	char why[COMPAT_WHY_MAX];
	bool has_room = true;

	(void)compat_permits(w, COMPAT_WRITES, why);
	region_is_applying = true;
	if (!store_uses_high_databases(w->store))
		databases &= STORE_ALL_DATABASES;
	for (unsigned i = 0; i <= KEY_LOW_DATABASES; i++) {
		const unsigned db = key_db_is_high(i) ? high_part(databases) : i;

		if (key_db_is_high(i) ? db == 0 : !(databases >> i & 1))
			continue;
		has_room = has_room && store_has_room_for_mark(w->store, db, prefix);
		(void)store_flush_prefix_now(w->store, db, has_room ? prefix : prefix_of(pool),
		    STORE_FROM_SELF, STORE_SEQNO_MAX);
	}
	region_is_applying = false;
	return has_room;
}

static bool
has_items(struct region_follow *f, const struct followed_pool *pool)
{
	struct store *st = f->region->store;
	struct store_stats all;
	struct quota_stats stats;

	if (!quota_is_moving(st) && quota_stats(st, slot_of(f, pool), &stats))
		return stats.items > 0;
	store_stats(st, &all);
	return all.items > 0;
}

static bool
is_ineligible(const void *context UNUSED, const struct topology_node *node)
{
	return !node->eligible;
}

/* Whether this node has no item of POOL, and no resync will bring one. */
static bool
is_empty(struct worker *w, const struct followed_pool *pool)
{
	const struct cluster_worker *cw = w->cluster;

	if (cw != NULL && !follow_of(w)->is_origin &&
	    replicate_lacks_any(cw->cluster->replicate, cw->topology,
		&(struct replicate_need){cw->cluster->node_id, topology_epoch(cw->topology), true,
		    is_ineligible, NULL}) != REPLICATE_LACKS_NONE)
		return false;
	return !has_items(follow_of(w), pool);
}

/* ---------------------------------------------------------------- unknown checkpoints */

/* Whether this process gets its first keys, and has written all items that they can have. */
static bool
is_first_start(struct worker *w)
{
	const struct region_follow *f = follow_of(w);
	const struct cluster_worker *cw = w->cluster;

	if (f->has_served || !f->started_empty || load_relaxed(&f->was_drained))
		return false;
	for (unsigned i = 0; cw != NULL && i < topology_count(cw->topology); i++) {
		uint64_t version;

		if (i != cw->self &&
		    replicate_past(cw->cluster->replicate, topology_node(cw->topology, i)->id,
			&version) > REPLICATE_STARTED_EMPTY)
			return false;
	}
	return true;
}

/* An unknown checkpoint needs no flush if there can be no stale item. */
static void
judge_news(struct worker *w, uint64_t now)
{
	struct region_follow *f = follow_of(w);
	const bool is_first = is_first_start(w);

	checkpoints_resume(w);
	FOR_EACH_POOL(pool, f) {
		FOR_EACH_SOURCE(source, pool) {
			if ((source->lowest != 0 && !source->may_have_passed_gap) ||
			    !(is_first || is_empty(w, pool)))
				continue;
			source->first = region_flushed_checkpoint(
			    is_first && has_items(f, pool) ? f->started : now);
			source->quiet = source->first + REGION_SKEW;
			source->may_have_passed_gap = false;
			checkpoints_raise(source, &f->owned, source->first);
			checkpoints_new_view(f, source);
		}
	}
	f->is_origin |= is_first;
	f->has_served = true;
}

/* ---------------------------------------------------------------- this node's own flushes */

static bool
is_bounded(const struct followed_pool *pool)
{
	return pool->settings.max_stale != QUOTA_STALE_OFF;
}

/* A peer's flush waits for a gap of this node, which calls for a flush anyway. */
static enum flush_cause
cause_of(const struct followed_pool *pool, const struct followed_source *source, uint64_t now)
{
	if (source->lowest == RING_TIME_NONE)
		return FLUSH_FOR_NONE;
	if (source->gap != 0 && now >= region_gap_flush_time(source->gap))
		return FLUSH_FOR_GAP;
	if (now >= checkpoints_flush_time(pool, source->lowest))
		return source->lowest == 0 ? FLUSH_FOR_UNKNOWN : FLUSH_FOR_DEADLINE;
	if (is_bounded(pool) && source->may_have_passed_gap)
		return FLUSH_FOR_OFF;
	if (is_bounded(pool) && source->gap == 0 &&
	    source->peer_flushed > pool->afresh + SAME_FLUSH)
		return FLUSH_FOR_PEER;
	return FLUSH_FOR_NONE;
}

static bool
flushes(const struct followed_pool *pool, enum flush_cause cause)
{
	return is_bounded(pool) || cause == FLUSH_FOR_MARKS;
}

static void
log_cause(const struct followed_pool *pool, struct followed_source *source, enum flush_cause cause,
    uint64_t now)
{
	static const char *const texts[] = {
	    [FLUSH_FOR_UNKNOWN] =
		"this node does not know which changes its items have missed, as after a restart",
	    [FLUSH_FOR_GAP] =
		"the region's log has a gap, because that region has restarted, has lost nodes, began to share the pool after follow was set, or needs a larger --region-backlog",
	    [FLUSH_FOR_DEADLINE] =
		"changes have not arrived within max-stale; see ringctl regions, and clear follow if the region stays down",
	    [FLUSH_FOR_PEER] = "another node has flushed the pool; see its log",
	    [FLUSH_FOR_OFF] =
		"max-stale is no longer off, and the pool may have had a gap meanwhile",
	    [FLUSH_FOR_MARKS] =
		"that region's clients have flushed more prefixes than this node can remember",
	};

	if (cause == source->logged_cause && now < source->logged_at + LOG_PERIOD)
		return;
	source->logged_cause = cause;
	source->logged_at = now;
	log_warn(flushes(pool, cause)
		? "flushed pool %s, which follows region %s: %s"
		: "pool %s may have stale items of region %s (max-stale=off): %s",
	    pool->settings.name, source->name, texts[cause]);
}

static void
count(const struct followed_pool *pool, struct followed_source *source, enum flush_cause cause,
    uint64_t now)
{
	if (cause == FLUSH_FOR_NONE)
		return;
	(void)add_relaxed(
	    &source->status->gaps, cause == FLUSH_FOR_GAP || cause == FLUSH_FOR_UNKNOWN);
	(void)add_relaxed(&source->status->flushes, flushes(pool, cause));
	log_cause(pool, source, cause, now);
}

/* POOL has had no item at NOW. */
static void
begin_afresh(struct region_follow *f, struct followed_pool *pool, uint64_t now)
{
	const uint64_t checkpoint = region_flushed_checkpoint(now);

	pool->afresh = now;
	for (unsigned db = 0; db < FLUSHED_TIMES; db++)
		pool->flushed[db] = now;
	FOR_EACH_SOURCE(source, pool) {
		if (source->lowest < checkpoint - FAR_BEHIND)
			checkpoints_new_view(f, source);
		if (!region_is_gap(checkpoint, source->gap))
			source->gap = 0;
		source->peer_flushed = 0;
		source->may_have_passed_gap = false;
		checkpoints_raise(source, &f->owned, checkpoint);
		copies_want(f, pool, source, &f->owned);
	}
}

static void
flush_pool(struct worker *w, struct followed_pool *pool, uint64_t now)
{
	struct region_follow *f = follow_of(w);

	raise_horizon(f, pool, now);
	(void)mark_keys(w, pool, ALL_DATABASES, prefix_of(pool));
	raise_horizon(f, pool, now);
	FOR_EACH_SOURCE(source, pool) {
		const enum flush_cause cause = cause_of(pool, source, now);

		count(pool, source, cause, now);
		if (cause != FLUSH_FOR_NONE && cause != FLUSH_FOR_PEER)
			replicas_tell_flushed(w, pool, source, now);
	}
	begin_afresh(f, pool, now);
}

/* With max-stale=off. */
static void
pass_gaps(struct region_follow *f, struct followed_pool *pool, uint64_t now)
{
	FOR_EACH_SOURCE(source, pool) {
		if (cause_of(pool, source, now) != FLUSH_FOR_GAP)
			continue;
		count(pool, source, FLUSH_FOR_GAP, now);
		source->gap = 0;
		source->may_have_passed_gap = true;
		copies_want(f, pool, source, &f->owned);
	}
}

/* A bit for each cause that POOL has at NOW. */
static unsigned
causes_of(struct followed_pool *pool, uint64_t now)
{
	unsigned causes = 0;

	FOR_EACH_SOURCE(source, pool) {
		causes |= 1u << cause_of(pool, source, now);
	}
	return causes & ~(1u << FLUSH_FOR_NONE);
}

/* Other workers store records meanwhile, so the second look follows the new horizon. */
static bool
stays_empty(struct worker *w, const struct followed_pool *pool, uint64_t now)
{
	if (!is_empty(w, pool))
		return false;
	raise_horizon(follow_of(w), pool, now);
	return is_empty(w, pool);
}

static void
note_quiet(struct worker *w, struct followed_pool *pool, uint64_t now)
{
	FOR_EACH_SOURCE(source, pool) {
		if (source->lowest == source->first && is_empty(w, pool))
			source->quiet = now;
	}
}

/* Does all that is due and needs no flush. Returns whether a flush is due. */
static bool
settle(struct worker *w, uint64_t now)
{
	struct region_follow *f = follow_of(w);
	bool is_due = false;

	if (f->has_news)
		judge_news(w, now);
	FOR_EACH_POOL(pool, f) {
		const unsigned causes = causes_of(pool, now);

		note_quiet(w, pool, now);
		if (causes == 1u << FLUSH_FOR_GAP && stays_empty(w, pool, now)) {
			begin_afresh(f, pool, now);
		} else if (!is_bounded(pool)) {
			pass_gaps(f, pool, now);
		} else {
			is_due |= causes != 0;
		}
	}
	checkpoints_publish(f);
	store_release(&f->has_news, false);
	return is_due;
}

static bool
is_flush_due(struct worker *w)
{
	struct region_follow *f = follow_of(w);
	bool is_due;

	lock_take(&f->lock);
	is_due = !f->is_lost && cluster_epoch_of(w) == (w->cluster != NULL ? f->epoch : 0) &&
	    settle(w, region_now(&f->region->clock));
	lock_release(&f->lock);
	return is_due;
}

void
flushes_now(struct worker *w)
{
	struct region_follow *f = follow_of(w);
	struct grant_barrier barrier = {0};

	if (!is_flush_due(w))
		return;
	if (w->cluster != NULL)
		grant_barrier_begin(w->cluster->cluster, &barrier);
	lock_take(&f->lock);
	FOR_EACH_POOL(pool, f) {
		const uint64_t now = region_now(&f->region->clock);

		if (is_bounded(pool) && causes_of(pool, now) != 0)
			flush_pool(w, pool, now);
	}
	checkpoints_publish(f);
	lock_release(&f->lock);
	if (w->cluster != NULL)
		grant_barrier_end(w->cluster->cluster, &barrier);
}

static void
on_gate_open(struct flush_gate *gate)
{
	flushes_tick(gate->worker);
}

void
flushes_tick(struct worker *w)
{
	struct flush_gate *gate = &w->region->follow->gate;
	const bool has_lease = follow_has_lease(w);

	if (has_lease)
		store_relaxed(&follow_of(w)->leased_at, monotonic_ms());
	if (has_lease && is_flush_due(w)) {
		if (w->cluster != NULL && !flush_gate_enter(w, gate, on_gate_open))
			return;
		flushes_now(w);
	}
	flush_gate_leave(gate);
}

/* ---------------------------------------------------------------- a source's flushes */

/* An unknown number stands for all high databases: a needless flush leaves nothing stale. */
static uint32_t
databases_of_record(const struct region_record *record)
{
	struct slice body = record->body;
	uint64_t databases = 0, high;

	(void)slice_take_u64(&body, &databases);
	high = databases >> KEY_LOW_DATABASES;
	databases &= STORE_ALL_DATABASES;
	if (databases == STORE_ALL_DATABASES || high > STORE_HIGH_DATABASES)
		high = STORE_HIGH_DATABASES;
	return (uint32_t)(databases | high << KEY_LOW_DATABASES);
}

/* The databases of RECORD that no earlier flush covers. */
static uint32_t
databases_due(const struct region_follow *f, const struct followed_pool *pool,
    const struct region_record *record)
{
	uint32_t databases = databases_of_record(record);

	for (unsigned db = 0; db < FLUSHED_TIMES; db++)
		if (region_flush_covers(pool->flushed[db], record->stamp.time))
			databases = without(databases, databases_of_time(db));
	for (unsigned i = 0; i < MIN(f->recent_count, RECENT_FLUSHES); i++) {
		const struct recent_flush *recent = &f->recent[i];

		if (region_flush_covers(recent->time, record->stamp.time) &&
		    slice_begins_with(record->key, slice_of(recent->prefix, recent->len)))
			databases = without(databases, recent->databases);
	}
	return databases;
}

bool
flushes_cover(struct worker *w, unsigned slot, const struct region_record *record)
{
	struct region_follow *f = follow_of(w);
	bool covers;

	lock_take(&f->lock);
	raise_horizon(f, &f->pools[slot], record->stamp.time);
	covers = databases_due(f, &f->pools[slot], record) == 0;
	lock_release(&f->lock);
	return covers;
}

/* Without memory, a flush is only applied more often. */
void
flushes_remember(struct region_follow *f, uint32_t databases, struct slice prefix, uint64_t now)
{
	struct recent_flush *recent;

	if (f->recent == NULL && (f->recent = calloc(RECENT_FLUSHES, sizeof(*f->recent))) == NULL)
		return;
	recent = &f->recent[f->recent_count++ % RECENT_FLUSHES];
	*recent =
	    (struct recent_flush){.time = now, .databases = databases, .len = (uint32_t)prefix.len};
	bytes_copy(recent->prefix, prefix.ptr, prefix.len);
}

/* The flush also removes what the source has written since, if another stream has brought it first.
 * A copy restores that, and is cheap because the source's pool is nearly empty. */
static void
note_whole_flush(
    struct region_follow *f, struct followed_pool *pool, uint32_t databases, uint64_t now)
{
	for (unsigned db = 0; db < FLUSHED_TIMES; db++)
		if (without(databases_of_time(db), databases) == 0)
			pool->flushed[db] = now;
	if (high_part(databases) != 0 && high_part(databases) != STORE_HIGH_DATABASES)
		flushes_remember(f, databases, prefix_of(pool), now);
	FOR_EACH_SOURCE(source, pool) {
		copies_want(f, pool, source, &f->owned);
	}
}

void
flushes_apply(struct worker *w, unsigned slot, struct followed_source *source,
    const struct region_record *record)
{
	struct region_follow *f = follow_of(w);
	struct followed_pool *pool = &f->pools[slot];
	uint32_t databases;

	lock_take(&f->lock);
	if (pool->settings.follows > 0 && slice_begins_with(record->key, prefix_of(pool)) &&
	    (databases = databases_due(f, pool, record)) != 0) {
		const uint64_t now = region_now(&f->region->clock);
		const bool is_whole = record->key.len == pool->settings.prefix_len;

		store_relaxed(&pool->reported_flush, now);
		raise_horizon(f, pool, record->stamp.time);
		if (!mark_keys(w, pool, databases, record->key) && !is_whole && source->serial != 0)
			count(pool, source, FLUSH_FOR_MARKS, now);
		raise_horizon(f, pool, record->stamp.time);
		if (is_whole)
			note_whole_flush(f, pool, databases, now);
		else
			flushes_remember(f, databases, record->key, now);
	}
	lock_release(&f->lock);
}

/* The horizon admits what the source wrote between two flushes, so the first must not stand for the
 * second. An item that came after the marks finds REPORTED_FLUSH: see values_raise_horizon. */
void
flushes_note_item(struct worker *w, unsigned slot, uint64_t base)
{
	struct region_follow *f = follow_of(w);
	struct followed_pool *pool = &f->pools[slot];

	if (likely(base >= load_relaxed(&pool->reported_flush)))
		return;
	lock_take(&f->lock);
	for (unsigned db = 0; db < FLUSHED_TIMES; db++)
		pool->flushed[db] = region_flush_limit(pool->flushed[db], base);
	for (unsigned i = 0; i < MIN(f->recent_count, RECENT_FLUSHES); i++)
		f->recent[i].time = region_flush_limit(f->recent[i].time, base);
	store_relaxed(&pool->reported_flush, region_flush_limit(pool->reported_flush, base));
	lock_release(&f->lock);
}
