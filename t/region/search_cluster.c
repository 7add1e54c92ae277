/* t/region/search_cluster.c: one region of the model: clocks, logs, replication and failover.
 * Each range has a primary and, unless the region has one node, an asynchronous replica. */
#include <string.h>

#include "base/assert.h"
#include "cluster/arcs.h"
#include "t/region/search.h"

#define CLOCK_READ UINT64_C(1000) /* real time that passes with each reading of a clock */
#define ONE_BUCKET 256u           /* bytes of a table of recent changes */

/* ---------------------------------------------------------------- queues and ranges */

void
queue_add(struct queue *q, const struct message *m)
{
	ASSERT(q->count < QUEUE_ROOM);
	q->messages[(q->first + q->count++) % QUEUE_ROOM] = *m;
}

bool
queue_take(struct queue *q, uint64_t now, struct message *m)
{
	if (q->count == 0 || q->messages[q->first].arrives > now)
		return false;
	*m = q->messages[q->first];
	q->first = (q->first + 1) % QUEUE_ROOM;
	q->count--;
	return true;
}

uint64_t
time_of_range(const struct ring_times *t, unsigned range)
{
	return ring_times_at(t, (uint32_t)(RING_SPACE / RANGES * range));
}

static uint64_t
replace_within(const void *time, uint64_t old, uint64_t within)
{
	return within != RING_TIME_NONE ? *(const uint64_t *)time : old;
}

static void
set_time(struct world *w, struct ring_times *t, unsigned range, uint64_t time)
{
	const bool is_set =
	    ring_times_combine(t, t, &w->range_sets[BIT(range)], replace_within, &time);

	ASSERT(is_set);
}

/* ---------------------------------------------------------------- a node */

uint64_t
node_now(struct world *w, struct node *n)
{
	w->now += CLOCK_READ;
	return n->last = region_next_time(n->last, w->now + n->ahead);
}

void
node_overflow(struct node *n, unsigned entries)
{
	if (entries == 0)
		return;
	if (RULE(OVERFLOW))
		n->overwritten = n->log[entries - 1].logged + 1;
	n->log_count -= entries;
	memmove(n->log, n->log + entries, n->log_count * sizeof(n->log[0]));
}

/* Returns the time of ENTRY, which is the present one unless it has one. */
uint64_t
node_log(struct world *w, struct node *n, struct entry entry)
{
	entry.logged = node_now(w, n);
	if (entry.time == 0)
		entry.time = entry.logged;
	if (n->log_count == LOG_ROOM)
		node_overflow(n, LOG_ROOM / 2);
	n->log[n->log_count++] = entry;
	return entry.time;
}

struct history
node_history(const struct node *n, unsigned key)
{
	struct recent_place place;

	recent_enter(n->recent, key + 1, &place);
	recent_leave(&place, NULL);
	return (struct history){
	    place.stamp.time > n->void_until ? place.stamp : (struct region_stamp){0},
	    later(place.horizon, n->horizon)};
}

/* KEY may be one that the model has no item for. */
void
node_note(struct node *n, unsigned key, struct region_stamp stamp)
{
	struct recent_place place;

	recent_enter(n->recent, key + 1, &place);
	recent_leave(&place, &stamp);
	n->has_entries = true;
}

static void
clear_entries(struct node *n)
{
	if (n->has_entries)
		recent_changes_clear(n->recent);
	n->has_entries = false;
}

static void
find_checkpoint(struct world *w, struct node *n)
{
	struct ring_times own = {0};
	uint64_t ranges = 0;

	for (unsigned i = 0; i < RANGES; i++)
		if (w->regions[n->region].ranges[i].primary == n)
			ranges |= BIT(i);
	n->checkpoint = REGION_NEVER;
	for (unsigned source = 0; source < REGIONS; source++) {
		uint64_t time;

		if (!(w->plan.follows[n->region] & BIT(source)) ||
		    !ring_times_combine(&own, &n->checkpoints[source], &w->range_sets[ranges],
			ring_time_within, NULL))
			continue;
		time = RULE(LOWEST) ? ring_times_lowest(&own) : ring_times_highest(&own);
		if (time < n->checkpoint)
			n->checkpoint = time;
	}
	ring_times_fini(&own);
}

void
node_raise_checkpoint(
    struct world *w, struct node *n, unsigned source, unsigned range, uint64_t time)
{
	const struct range *of = &w->regions[n->region].ranges[range];

	if (time <= time_of_range(&n->checkpoints[source], range))
		return;
	set_time(w, &n->checkpoints[source], range, time);
	if (of->primary != n)
		return;
	find_checkpoint(w, n);
	if (RULE(ACKNOWLEDGED))
		cluster_replicate(w, n, range,
		    (struct message){.type = CHECKPOINT, .source = source, .time = time});
	else if (of->replica != NULL && of->resync_ends == 0)
		node_raise_checkpoint(w, of->replica, source, range, time);
}

/* Whether N's deadline has passed, or will WITHIN that time. */
bool
node_is_late(const struct world *w, const struct node *n, uint64_t within)
{
	return n->checkpoint != REGION_NEVER &&
	    w->now + n->ahead + within >= region_deadline(n->checkpoint, w->plan.max_stale);
}

static void
drop_items(struct value *items, unsigned range)
{
	for (unsigned key = range; key < KEYS; key += RANGES)
		items[key].is_there = false;
}

/* N has missed writes of RANGE, and gets all from now on. */
static void
begin_anew(struct world *w, struct node *n, unsigned range)
{
	drop_items(n->items, range);
	if (RULE(SAVED_ONCE) || !n->has_saved)
		set_time(w, &n->starts, range, region_log_start(node_now(w, n)));
	for (unsigned source = 0; source < REGIONS; source++)
		set_time(w, &n->checkpoints[source], range, 0);
}

/* ---------------------------------------------------------------- replication */

static void
deliver(struct world *w, struct range *range, const struct message *m)
{
	struct node *n = range->replica;
	const unsigned index = (unsigned)(range - w->regions[n->region].ranges);

	if (m->type == WIPE) {
		drop_items(n->items, index);
		return;
	}
	if (m->type == CHECKPOINT) {
		node_raise_checkpoint(w, n, m->source, index, m->time);
		return;
	}
	n->items[m->key] = m->value;
	if (m->change != NO_CHANGE)
		w->judge.changes[m->change].replicated = w->now;
	if (m->time != 0 && RULE(RAISE_REPLICA))
		n->last = later(n->last, m->time);
	if (m->time != 0 && RULE(LOG_REPLICA))
		(void)node_log(w, n, (struct entry){m->kind, m->key, m->time, 0, m->change});
}

void
cluster_drain(struct world *w, struct range *range)
{
	struct message m;

	while (queue_take(&range->replication, REGION_NEVER, &m))
		deliver(w, range, &m);
}

void
cluster_replicate(struct world *w, struct node *n, unsigned range, struct message m)
{
	struct region *r = &w->regions[n->region];
	struct range *to = &r->ranges[range];

	if (to->replica == NULL || to->resync_ends != 0)
		return;
	if (to->replication.count == QUEUE_ROOM)
		cluster_drain(w, to);
	m.arrives = w->now + r->lag;
	queue_add(&to->replication, &m);
}

/* The primary N gives M's value to M's key. The replica logs M if it has a time.
 * A note may have the time of another key's later change (server/replicate/notes.h). */
void
cluster_write(struct world *w, struct node *n, struct message m)
{
	m.type = WRITE;
	n->items[m.key] = m.value;
	w->regions[n->region].cached[m.key].is_there = false;
	if (pick(w, 100) < w->plan.late_notes) {
		m.kind = w->plan.shares_values ? REGION_WRITE : REGION_DELETE;
		m.time = node_now(w, n);
	}
	cluster_replicate(w, n, m.key % RANGES, m);
	judge_reads(w, n->region, m.key);
}

/* Cached copies are invalidated only afterwards, which the model puts off for ever. */
void
cluster_evict(struct world *w, struct node *n, unsigned key)
{
	n->items[key].is_there = false;
	if (primary_of(&w->regions[n->region], key) == n)
		cluster_replicate(w, n, key % RANGES,
		    (struct message){.type = WRITE, .key = key, .change = NO_CHANGE});
}

void
node_raise_horizon(struct node *n, uint64_t flush)
{
	if (RULE(HORIZON_FLUSH))
		n->horizon = later(n->horizon, flush);
}

/* Flushes the ranges whose primary is N. */
void
cluster_wipe(struct world *w, struct node *n)
{
	struct region *r = &w->regions[n->region];

	for (unsigned i = 0; i < RANGES; i++) {
		if (r->ranges[i].primary != n)
			continue;
		drop_items(n->items, i);
		drop_items(r->cached, i);
		cluster_replicate(w, n, i, (struct message){.type = WIPE});
	}
}

/* ---------------------------------------------------------------- changes of the topology */

static void
take_over(struct world *w, struct node *n, unsigned index)
{
	struct region *r = &w->regions[n->region];
	struct range *range = &r->ranges[index];
	struct node *old = range->primary;

	TRACE(w, "%c%u takes over range %u", 'A' + n->region, n->id, index);
	range->primary = n;
	range->replica = old != n ? old : range->replica;
	range->is_handing_over = false;
	r->epoch++;
	drop_items(r->cached, index);
	for (unsigned source = 0; source < REGIONS; source++)
		stream_close(&r->streams[source][index]);
	n->took_over = node_now(w, n);
	n->closed_gap = 0;
	n->horizon = later(n->horizon, region_takeover_horizon(n->took_over));
	if (RULE(AUTHOR_EPOCH))
		n->author = ++w->authors;
	if (RULE(FORGET_FLUSH))
		n->flushed = 0;
	old->lost = node_now(w, old);
	if (RULE(FORGET_ENTRIES))
		n->void_until = n->lost;
	find_checkpoint(w, n);
	find_checkpoint(w, old);
}

/* RANGE's replica has missed writes. Any other node may take its place. */
void
cluster_resync(struct world *w, struct range *range)
{
	struct region *r = &w->regions[range->primary->region];
	const unsigned nodes = w->plan.nodes[range->primary->region];

	if (range->replica == NULL)
		return;
	range->replication.count = 0;
	range->replica = &r->nodes[(range->primary->id + 1 + pick(w, nodes - 1)) % nodes];
	range->resync_ends = w->now + (w->plan.weather == STORM ? pick(w, 3) : 8) * TICK;
}

static void
end_resync(struct world *w, struct range *range, unsigned index)
{
	const struct node *from = range->primary;

	TRACE(w, "%c%u is current in range %u", 'A' + from->region, range->replica->id, index);
	range->resync_ends = 0;
	/* START_MARGIN is for primaries of earlier releases, so its test has such a primary. */
	if (RULE(RAISE_RESYNC) && RULE(START_MARGIN))
		range->replica->last = later(range->replica->last, from->last);
	begin_anew(w, range->replica, index);
	for (unsigned key = index; key < KEYS; key += RANGES)
		range->replica->items[key] = from->items[key];
	for (unsigned source = 0; source < REGIONS; source++)
		node_raise_checkpoint(w, range->replica, source, index,
		    time_of_range(&from->checkpoints[source], index));
}

static void
restart(struct world *w, struct node *n)
{
	n->last = n->overwritten = n->flushed = n->horizon = n->stalled_until = 0;
	n->log_count = 0;
	n->void_until = n->lost = 0;
	clear_entries(n);
	for (unsigned follower = 0; follower < REGIONS; follower++)
		for (unsigned i = 0; i < RANGES; i++)
			if (w->regions[follower].streams[n->region][i].source == n)
				w->regions[follower].streams[n->region][i].has_ended = true;
}

static void
fail_over(struct world *w, struct range *range, unsigned index)
{
	struct node *heir = range->replica != NULL ? range->replica : range->primary;
	struct message m;

	if (heir->isolated_until != 0)
		heir = range->primary;
	if (heir == range->primary || range->resync_ends != 0)
		begin_anew(w, heir, index);
	while (queue_take(&range->replication, REGION_NEVER, &m))
		if (m.type == WRITE && m.change != NO_CHANGE)
			w->judge.lost |= BIT(m.change);
	take_over(w, heir, index);
}

void
cluster_fail(struct world *w, struct node *n, uint64_t isolated_for)
{
	struct region *r = &w->regions[n->region];

	for (unsigned i = 0; i < RANGES; i++)
		if (r->ranges[i].replica == NULL || r->ranges[i].replica->isolated_until != 0)
			isolated_for = 0;
	TRACE(w, "%c%u %s", 'A' + n->region, n->id, isolated_for > 0 ? "is isolated" : "restarts");
	n->isolated_until = isolated_for > 0 ? w->now + isolated_for : 0;
	if (isolated_for == 0)
		restart(w, n);
	for (unsigned i = 0; i < RANGES; i++) {
		struct range *range = &r->ranges[i];

		if (range->primary != n && range->replica != n)
			continue;
		if (range->primary == n)
			fail_over(w, range, i);
		cluster_resync(w, range);
	}
}

/* A file without room leaves out the oldest entries. */
static void
save_and_load(struct world *w, struct node *n, uint64_t downtime)
{
	n->has_saved = true;
	n->stalled_until = w->now + downtime;
	if (w->plan.weather == STORM && pick(w, 4) == 0)
		node_overflow(n, pick(w, n->log_count + 1));
	if (!RULE(SAVED_LOG))
		n->log_count = 0;
	if (!RULE(SAVED_ENTRIES))
		clear_entries(n);
	for (unsigned i = 0; i < RANGES; i++) {
		for (unsigned source = 0; source < REGIONS && !RULE(DOWNTIME); source++)
			set_time(w, &n->checkpoints[source], i,
			    time_of_range(&n->checkpoints[source], i) + downtime);
		if (!RULE(RESUME))
			begin_anew(w, n, i);
	}
	find_checkpoint(w, n);
}

/* All nodes of R stop cleanly. Its clients go on during the DOWNTIME, which only adds cases. */
void
cluster_restart(struct world *w, struct region *r, uint64_t downtime)
{
	const unsigned self = r->nodes[0].region;

	TRACE(w, "%c restarts cleanly", 'A' + self);
	for (unsigned i = 0; i < RANGES; i++) {
		cluster_drain(w, &r->ranges[i]);
		cluster_resync(w, &r->ranges[i]);
		drop_items(r->cached, i);
		for (unsigned other = 0; other < REGIONS; other++) {
			stream_close(&r->streams[other][i]);
			stream_close(&w->regions[other].streams[self][i]);
			w->regions[other].cut_until[self] = w->now + downtime;
		}
	}
	for (unsigned id = 0; id < NODES; id++)
		save_and_load(w, &r->nodes[id], downtime);
}

static void
try_handover(struct world *w, struct range *range, unsigned index)
{
	struct node *heir = range->replica;
	const uint64_t start = time_of_range(&heir->starts, index);
	const bool has_timed_out = w->plan.weather == STORM && pick(w, 4) == 0;

	if (RULE(HANDOVER) && !has_timed_out &&
	    region_is_gap(streams_need(w, heir->region, index), start))
		return;
	cluster_drain(w, range);
	take_over(w, heir, index);
}

void
cluster_tick(struct world *w, struct region *r)
{
	struct message m;

	for (unsigned i = 0; i < NODES; i++)
		if (r->nodes[i].isolated_until <= w->now)
			r->nodes[i].isolated_until = 0;
	for (unsigned i = 0; i < RANGES; i++) {
		struct range *range = &r->ranges[i];

		if (!RULE(READ_LEASE) || !node_is_late(w, range->primary, 0))
			range->lease_ends = w->now + READ_LEASE;
		if (range->replica == NULL || range->replica->isolated_until != 0)
			continue;
		while (queue_take(&range->replication, w->now, &m))
			deliver(w, range, &m);
		if (range->resync_ends != 0 && range->resync_ends <= w->now)
			end_resync(w, range, i);
		if (range->is_handing_over && range->resync_ends == 0)
			try_handover(w, range, i);
	}
}

/* ---------------------------------------------------------------- life */

/* The region has run, and followed its sources, for a long time. */
void
cluster_init(struct world *w, unsigned region)
{
	static struct recent_changes *tables[REGIONS][NODES]; /* kept for the next run */
	struct region *r = &w->regions[region];
	const unsigned nodes = w->plan.nodes[region];

	for (unsigned i = 0; i < RANGES; i++) {
		const unsigned primary = pick(w, nodes);

		r->ranges[i].primary = &r->nodes[primary];
		r->ranges[i].replica = nodes > 1 ? &r->nodes[(primary + 1) % nodes] : NULL;
	}
	for (unsigned id = 0; id < NODES; id++) {
		struct node *n = &r->nodes[id];

		n->region = region;
		n->id = id;
		n->author = ++w->authors;
		if (tables[region][id] == NULL)
			tables[region][id] = recent_changes_new(ONE_BUCKET);
		n->recent = tables[region][id];
		ASSERT(n->recent != NULL);
		for (unsigned i = 0; i < RANGES; i++) {
			set_time(w, &n->starts, i, 0);
			for (unsigned source = 0; source < REGIONS; source++)
				set_time(w, &n->checkpoints[source], i, BEGINNING - REGION_SKEW);
		}
		find_checkpoint(w, n);
	}
}

void
cluster_fini(struct region *r)
{
	for (unsigned id = 0; id < NODES; id++) {
		clear_entries(&r->nodes[id]);
		ring_times_fini(&r->nodes[id].starts);
		for (unsigned source = 0; source < REGIONS; source++)
			ring_times_fini(&r->nodes[id].checkpoints[source]);
	}
}
