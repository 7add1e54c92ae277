/* t/region/search_streams.c: the streams of the model: what a source sends, and what its follower does. */
#include "t/region/search.h"

#define QUEUE_SPARE (KEYS + 4u) /* for a copy, a gap, the progress and a spare */

/* ---------------------------------------------------------------- the source */

static void
send_message(struct world *w, struct stream *s, struct message m)
{
	m.arrives = w->now + w->regions[s->follower->region].delay[s->source->region] + s->delay;
	queue_add(&s->queue, &m);
}

static void
send_entry(struct world *w, struct stream *s, const struct entry *e, uint64_t delay)
{
	const struct value *item = &s->source->items[e->key];
	struct message m = {.type = RECORD,
	    .kind = e->kind,
	    .stamp = region_stamp_write(e->time + delay, 0),
	    .key = e->key,
	    .value = *item,
	    .change = e->change};

	if (e->kind == REGION_TOUCH && !is_live(w, item))
		return;
	if (w->plan.shares_values && e->kind != REGION_FLUSH && e->kind != REGION_TOUCH) {
		const struct history h = node_history(s->source, e->key);
		const bool is_overtaken =
		    h.stamp.author != s->source->author && h.stamp.base > e->time;
		const bool may = region_may_send(is_overtaken ? NULL : entry_of(&h), e->time,
		    is_overtaken ? 0 : s->source->checkpoint, &m.stamp);

		m.kind = may && is_live(w, item) ? REGION_WRITE : REGION_DELETE;
	}
	send_message(w, s, m);
}

static void
send_gap(struct world *w, struct stream *s, uint64_t start)
{
	send_message(w, s, (struct message){.type = GAP, .time = start});
}

/* Moves the cursor at *REACHED towards UNTIL. */
static void
read_log(struct world *w, struct stream *s, uint64_t *reached, uint64_t until, bool is_repeat)
{
	const struct node *n = s->source;

	if (n->overwritten > *reached) {
		if (!is_repeat)
			send_gap(w, s, n->overwritten);
		judge_lost_repeats(w, n->region, n->overwritten);
		*reached = n->overwritten;
	}
	for (unsigned i = 0; i < n->log_count && n->log[i].logged < until; i++) {
		const struct entry *e = &n->log[i];

		if (e->logged < *reached ||
		    (e->kind != REGION_FLUSH && e->key % RANGES != s->range))
			continue;
		if (s->queue.count + QUEUE_SPARE >= QUEUE_ROOM || pick(w, 100) < w->plan.slow_sends)
			until = e->logged;
		else
			send_entry(w, s, e, is_repeat ? w->plan.redelete * REGION_SECOND : 0);
	}
	*reached = later(*reached, until);
}

static void
send_copy(struct world *w, struct stream *s)
{
	struct message m = {.type = RECORD,
	    .kind = REGION_COPY,
	    .stamp = region_stamp_copy(s->progress, s->source->checkpoint)};

	if (w->regions[s->source->region].ranges[s->range].primary != s->source ||
	    m.stamp.base < later(s->follower->horizon, recent_changes_dropped(s->follower->recent)))
		return;
	s->wants_copy = false;
	for (m.key = s->range; m.key < KEYS; m.key += RANGES) {
		m.value = s->source->items[m.key];
		m.value.excused |= ~(w->plan.follows[s->source->region] | BIT(s->source->region));
		if (is_live(w, &m.value))
			send_message(w, s, m);
	}
}

static void
send_progress(struct world *w, struct stream *s)
{
	const uint64_t repeated = s->repeated + w->plan.redelete * REGION_SECOND;
	const uint64_t sent = w->plan.redelete > 0 && repeated < s->reached ? repeated : s->reached;

	if ((RULE(PROGRESS_LEASE) && s->source->isolated_until != 0) ||
	    !region_may_report(sent, s->source->took_over))
		return;
	s->progress = later(s->progress, region_progress(sent));
	send_message(w, s, (struct message){.type = PROGRESS, .time = s->progress});
}

static void
run_source(struct world *w, struct stream *s)
{
	struct node *n = s->source;
	uint64_t now;

	if (RULE(END_STREAM) && n->isolated_until == 0 && s->epoch != w->regions[n->region].epoch)
		s->has_ended = true;
	if (s->has_ended || n->stalled_until > w->now || s->queue.count + QUEUE_SPARE >= QUEUE_ROOM)
		return;
	now = node_now(w, n);
	read_log(w, s, &s->reached, now, false);
	if (w->plan.redelete > 0)
		read_log(w, s, &s->repeated, region_repeat_time(now, w->plan.redelete), true);
	if (w->now / TICK % 2 == 0)
		send_progress(w, s);
	if (s->wants_copy)
		send_copy(w, s);
}

/* See stream_followers_need. */
uint64_t
streams_need(const struct world *w, unsigned source, unsigned range)
{
	uint64_t need = REGION_NEVER;

	for (unsigned follower = 0; follower < REGIONS; follower++) {
		const struct stream *s = &w->regions[follower].streams[source][range];

		if ((w->plan.follows[follower] & BIT(source)) &&
		    (s->source != NULL || RULE(HANDOVER_ENDED)) && s->progress < need)
			need = s->progress;
	}
	return RULE(HANDOVER_REPEAT) ? region_repeat_time(need, w->plan.redelete) : need;
}

/* ---------------------------------------------------------------- the follower */

static void
remove_item(struct world *w, struct node *n, unsigned key)
{
	struct message m = {.kind = REGION_DELETE, .key = key, .change = NO_CHANGE};

	if (is_live(w, &n->items[key]))
		judge_removal(w, key);
	else if (!RULE(APPLY_ABSENT))
		return;
	if (!RULE(NO_ECHO))
		m.time = node_log(w, n, (struct entry){REGION_DELETE, key, .change = NO_CHANGE});
	cluster_write(w, n, m);
}

static void
store_item(struct world *w, struct node *n, unsigned key, const struct value *value)
{
	cluster_write(w, n, (struct message){.key = key, .value = *value, .change = NO_CHANGE});
}

static void
apply_touch(struct world *w, struct node *n, const struct message *m)
{
	const struct history h = node_history(n, m->key);
	struct value v = n->items[m->key];

	if (!is_live(w, &v) || m->value.expires <= v.expires ||
	    !region_may_extend(m->stamp.time, entry_of(&h), h.horizon))
		return;
	v.expires = m->value.expires;
	v.extended = m->change;
	store_item(w, n, m->key, &v);
}

static void
apply_value(struct world *w, struct node *n, const struct message *m)
{
	const struct history h = node_history(n, m->key);
	struct region_stamp next;
	const enum region_verdict verdict = region_judge(&m->stamp, entry_of(&h), h.horizon, &next);

	TRACE(w, "  verdict %d", (int)verdict);
	if (verdict == REGION_IGNORE ||
	    (m->kind == REGION_COPY && (verdict != REGION_APPLY || is_live(w, &n->items[m->key]))))
		return;
	node_note(n, m->key, next);
	if (verdict == REGION_CONFLICT)
		judge_conflict(w, m->key);
	if (verdict == REGION_CONFLICT || m->kind == REGION_DELETE) {
		remove_item(w, n, m->key);
	} else if (pick(w, 100) >= w->plan.refused_items) {
		store_item(w, n, m->key, &m->value);
		n->flushed = region_flush_limit(n->flushed, m->stamp.base);
	} else if (RULE(UNSTORABLE)) {
		remove_item(w, n, m->key);
	}
}

/* The horizon rises only to TIME, so that the source's next writes are stored. */
static void
apply_flush(struct world *w, struct node *n, uint64_t time)
{
	node_raise_horizon(n, time);
	if (region_flush_covers(n->flushed, time))
		return;
	judge_reported_flush(w, n);
	n->flushed = node_now(w, n);
	cluster_wipe(w, n);
	for (unsigned source = 0; source < REGIONS && w->plan.weather == STORM; source++)
		for (unsigned i = 0; i < RANGES; i++)
			w->regions[n->region].streams[source][i].wants_copy = w->plan.shares_values;
}

static void
apply_record(struct world *w, struct node *n, const struct message *m)
{
	TRACE(w, "%c%u gets kind %d, key %u, time %.9f, base %.9f, author %" PRIu64,
	    'A' + n->region, n->id, (int)m->kind, m->key, (double)m->stamp.time / 1e9,
	    (double)m->stamp.base / 1e9, m->stamp.author);
	if (RULE(RAISE_RECORD))
		n->last = later(n->last, m->stamp.time);
	if (m->kind == REGION_FLUSH) {
		apply_flush(w, n, m->stamp.time);
	} else if (!w->plan.shares_values) {
		remove_item(w, n, m->key);
	} else if (m->kind == REGION_TOUCH) {
		apply_touch(w, n, m);
	} else {
		apply_value(w, n, m);
	}
}

static bool
has_gap(const struct stream *s)
{
	return region_is_gap(
	    time_of_range(&s->follower->checkpoints[s->source->region], s->range), s->gap);
}

/* For the GAP before that time, or for the deadline if it is 0. */
static void
flush_pool(struct world *w, struct node *n, uint64_t gap)
{
	struct region *r = &w->regions[n->region];

	judge_flush(w, n, gap);
	n->flushed = node_now(w, n);
	node_raise_horizon(n, n->flushed);
	cluster_wipe(w, n);
	for (unsigned source = 0; source < REGIONS; source++) {
		for (unsigned i = 0; i < RANGES; i++) {
			if (r->ranges[i].primary != n ||
			    !(w->plan.follows[n->region] & BIT(source)))
				continue;
			node_raise_checkpoint(
			    w, n, source, i, region_flushed_checkpoint(n->flushed));
			r->streams[source][i].wants_copy = w->plan.shares_values;
		}
	}
}

static void
run_follower(struct world *w, struct stream *s)
{
	struct node *n = s->follower;
	struct message m;

	while (queue_take(&s->queue, w->now, &m)) {
		if (m.type == PROGRESS)
			n->last =
			    later(n->last, m.time + (RULE(PROGRESS_MARGIN) ? REGION_SKEW : 0));
		if (m.type == RECORD)
			apply_record(w, n, &m);
		else if (m.type == GAP)
			s->gap = later(s->gap, m.time);
		else if (!RULE(GAP_HOLDS) || !has_gap(s))
			node_raise_checkpoint(w, n, s->source->region, s->range, m.time);
	}
	if (has_gap(s) && w->now + n->ahead >= region_gap_flush_time(s->gap))
		flush_pool(w, n, s->gap);
	if (s->has_ended && s->queue.count == 0)
		stream_close(s);
}

/* ---------------------------------------------------------------- connections */

void
stream_close(struct stream *s)
{
	s->follower = s->source = NULL;
}

static void
stream_open(
    struct world *w, struct stream *s, struct node *follower, unsigned source, unsigned range)
{
	const uint64_t since = time_of_range(&follower->checkpoints[source], range);
	uint64_t start;

	s->follower = follower;
	s->source = w->regions[source].ranges[range].primary;
	s->range = range;
	s->epoch = w->regions[source].epoch;
	s->queue.count = 0;
	s->reached = s->progress = since;
	s->repeated = region_repeat_time(since, w->plan.redelete);
	s->has_ended = false;
	s->gap = 0;
	s->delay = w->plan.weather == STORM && pick(w, 3) == 0 ? pick(w, 8) * TICK : 0;
	TRACE(w, "%c%u asks %c%u for range %u since %.6f", 'A' + follower->region, follower->id,
	    'A' + source, s->source->id, range, (double)since / 1e9);
	start = time_of_range(&s->source->starts, range);
	judge_lost_repeats(w, source, start);
	if (region_is_gap(since, start))
		send_gap(w, s, start);
}

void
streams_tick(struct world *w, unsigned follower)
{
	struct region *r = &w->regions[follower];

	for (unsigned i = 0; i < RANGES; i++) {
		struct node *n = r->ranges[i].primary;
		const bool runs = n->stalled_until <= w->now;

		for (unsigned source = 0; source < REGIONS; source++) {
			struct stream *s = &r->streams[source][i];
			const bool is_linked = runs && r->cut_until[source] <= w->now;

			if (!(w->plan.follows[follower] & BIT(source)))
				continue;
			if (s->source == NULL && is_linked)
				stream_open(w, s, n, source, i);
			if (s->source != NULL)
				run_source(w, s);
			if (s->source != NULL && is_linked)
				run_follower(w, s);
		}
		if (runs && node_is_late(w, n, TICK))
			flush_pool(w, n, 0);
	}
}
