/* t/region/search_run.c: one run of the model: its plan, and its events.
 *
 * Each run leaves out about half of the kinds of events, and some runs give each kind to one region.
 * A fault that takes several particular events is far more likely so than in a mix of everything. */
#include <stdarg.h>
#include <string.h>

#include "base/assert.h"
#include "cluster/arcs.h"
#include "t/region/search.h"

#define FOLLOW_ALL(regions, self) ((BIT(regions) - 1) & ~BIT(self))

enum event {
	/* The first are those of enum change_kind. */
	CACHE = FLUSH + 1,
	COPY,
	STEP_CLOCK,
	EVICT,
	DROP_ENTRY,
	OVERFLOW,
	CUT,
	RESET,
	LAG,
	STALL,
	CRASH,
	ISOLATE,
	RESYNC,
	HAND_OVER,
	RESTART, /* only in themes, and in an outage */
	EVENTS
};

/* Some faults take so many steps that a random choice of kinds would seldom have the right ones. */
static const struct theme {
	bool shares_values;
	unsigned regions;
	uint64_t in_a, elsewhere; /* the kinds of events */
} themes[] = {
    {false, 2, BIT(DELETE) | BIT(CRASH) | BIT(LAG), BIT(SET) | BIT(CUT)},
    {false, 2, BIT(DELETE) | BIT(CRASH) | BIT(OVERFLOW), BIT(SET) | BIT(RESET)},
    {false, 2, BIT(FLUSH), BIT(SET) | BIT(STALL) | BIT(CRASH) | BIT(LAG)},
    {true, 2, BIT(SET) | BIT(RESYNC) | BIT(CRASH), 0},
    {true, 2, BIT(SET) | BIT(RESYNC) | BIT(CRASH), BIT(EDIT)},
    {true, 2, BIT(SET) | BIT(EDIT) | BIT(CRASH) | BIT(LAG) | BIT(CUT), BIT(DELETE)},
    {true, 2, BIT(SET) | BIT(ISOLATE) | BIT(HAND_OVER) | BIT(CUT), BIT(DELETE)},
    {true, 2, BIT(SET) | BIT(SHORTEN) | BIT(DROP_ENTRY), BIT(SET) | BIT(TOUCH) | BIT(CUT)},
    {true, 3, BIT(SET), BIT(SET)},
    {true, 3, BIT(EDIT) | BIT(COPY), BIT(SET) | BIT(EDIT) | BIT(COPY)},
    {true, 2, BIT(SET) | BIT(FLUSH), BIT(RESET)},
    {false, 2, BIT(DELETE), BIT(SET) | BIT(CACHE) | BIT(EVICT) | BIT(STALL)},
    {false, 2, BIT(DELETE) | BIT(RESTART) | BIT(CRASH), BIT(SET) | BIT(RESTART) | BIT(CUT)},
    {true, 2, BIT(SET) | BIT(DELETE) | BIT(RESTART) | BIT(CRASH),
	BIT(SET) | BIT(EDIT) | BIT(RESTART) | BIT(FLUSH)},
};

struct mix {
	unsigned weights[EVENTS], total;
	unsigned region[EVENTS]; /* REGIONS = any */
	unsigned rate;           /* events in ten ticks */
	uint64_t ends;
};

void
search_trace(const struct world *w, const char *format, ...)
{
	va_list args;

	printf("%.6f ", (double)w->now / 1e9);
	va_start(args, format);
	(void)vprintf(format, args);
	va_end(args);
	printf("\n");
}

/* ---------------------------------------------------------------- the plan */

static bool
has_chain(const struct plan *p)
{
	for (unsigned follower = 0; follower < p->regions; follower++)
		for (unsigned source = 0; source < p->regions; source++)
			if ((p->follows[follower] & BIT(source)) &&
			    (p->follows[source] & ~p->follows[follower] & ~BIT(follower)))
				return true;
	return false;
}

static void
choose_follows(struct world *w, bool is_mutual)
{
	struct plan *p = &w->plan;

	do {
		for (unsigned i = 0; i < p->regions; i++)
			p->follows[i] = FOLLOW_ALL(p->regions, i) &
			    (is_mutual ? UINT64_MAX : pick(w, BIT(REGIONS)));
	} while (RULE(NO_CHAINS) && has_chain(p));
}

static void
make_plan(struct world *w, const struct theme *theme)
{
	static const enum weather weathers[] = {
	    CALM, CALM, ROLLING, OUTAGE, STORM, STORM, STORM, STORM, STORM, STORM, STORM, STORM};
	struct plan *p = &w->plan;

	p->weather = weathers[pick(w, sizeof(weathers) / sizeof(weathers[0]))];
	p->shares_values = pick(w, 3) > 0;
	p->has_skew = pick(w, 4) > 0;
	p->regions = 2 + (pick(w, 3) == 0);
	if (theme != NULL) {
		p->weather = STORM;
		p->shares_values = theme->shares_values;
		p->regions = theme->regions;
	}
	p->keys = pick(w, 2) == 0 ? 1 : 1 + pick(w, KEYS);
	for (unsigned i = 0; i < p->regions; i++)
		p->nodes[i] = p->weather == STORM && pick(w, 5) == 0 ? 1 : 2 + (pick(w, 3) == 0);
	choose_follows(w, theme != NULL || pick(w, 3) > 0);
	p->max_stale = p->weather == STORM ? 1 + pick(w, 2) : 3;
	if (!p->shares_values && pick(w, 3) == 0) {
		p->redelete = 1;
		p->database_lag = REGION_SECOND - REGION_SKEW;
	}
	if (p->weather == STORM) {
		p->slow_sends = pick(w, 3) == 0 ? 75 : 0;
		p->late_notes = pick(w, 8) == 0 ? 30 : 0;
		p->refused_items = pick(w, 8) == 0 ? 30 : 0;
	}
}

static bool
is_possible(const struct plan *p, enum event e)
{
	if (e == STEP_CLOCK)
		return p->has_skew;
	if (e == COPY || e == DROP_ENTRY || (int)e == SHORTEN || (int)e == TOUCH)
		return p->shares_values && p->weather == STORM;
	if (e == RESYNC || e == HAND_OVER)
		return p->weather == STORM || p->weather == ROLLING;
	return e <= CACHE || p->weather == STORM;
}

static void
mix_theme(struct world *w, struct mix *m, const struct theme *theme)
{
	for (unsigned e = 0; e < EVENTS; e++) {
		if ((theme->in_a | theme->elsewhere) & BIT(e))
			m->weights[e] = 1u << pick(w, 2);
		m->total += m->weights[e];
		m->region[e] = !(theme->elsewhere & BIT(e)) ? 0
		    : theme->in_a & BIT(e)                  ? REGIONS
							    : 1;
	}
}

static void
mix_at_random(struct world *w, struct mix *m)
{
	const unsigned rolling = pick(w, w->plan.regions);
	const bool is_divided = pick(w, 2) == 0;

	for (unsigned e = 0; e < RESTART; e++) {
		const bool rolls = w->plan.weather == ROLLING && e >= RESYNC;
		const bool is_basic = e == SET || (e == DELETE && !w->plan.shares_values);

		if (is_possible(&w->plan, e) &&
		    (is_basic || rolls || pick(w, e == FLUSH ? 5 : 2) == 0))
			m->weights[e] = (e < FLUSH ? 2u : 1u) << pick(w, 3);
		m->total += m->weights[e];
		m->region[e] = is_divided && pick(w, 3) > 0 ? pick(w, w->plan.regions) : REGIONS;
		if (rolls)
			m->region[e] = rolling;
	}
}

/* ---------------------------------------------------------------- events */

static uint64_t
skew(struct world *w)
{
	static const uint64_t skews[] = {0, 0, 0, REGION_SKEW / 2, REGION_SKEW, REGION_SKEW};

	return w->plan.has_skew ? skews[pick(w, sizeof(skews) / sizeof(skews[0]))] : 0;
}

/* A time from one tick to three seconds. The run lasts until after that. */
static uint64_t
fault_span(struct world *w)
{
	const uint64_t span = (1 + pick(w, 8u << pick(w, 4))) * TICK;

	w->quiet_from = later(w->quiet_from, w->now + span);
	return span;
}

static void
disturb_link(struct world *w, struct region *r, enum event e, unsigned range)
{
	const unsigned source =
	    (r->nodes[0].region + 1 + pick(w, w->plan.regions - 1)) % w->plan.regions;
	struct stream *s = &r->streams[source][range];

	TRACE(w, "%s from %c to %c",
	    e == COPY      ? "copy"
		: e == CUT ? "cut"
			   : "reset",
	    'A' + source, 'A' + r->nodes[0].region);
	if (e == COPY)
		s->wants_copy = true;
	if (e == CUT)
		r->cut_until[source] = w->now + fault_span(w);
	if (e == RESET || (e == CUT && pick(w, 2) == 0))
		stream_close(s);
}

static void
disturb_node(struct world *w, struct node *n, enum event e, unsigned key)
{
	static const char *const names[] = {[STEP_CLOCK] = "steps its clock",
	    [EVICT] = "evicts",
	    [DROP_ENTRY] = "writes other keys",
	    [OVERFLOW] = "overflows",
	    [STALL] = "stalls"};

	TRACE(w, "%c%u %s (key %u)", 'A' + n->region, n->id, names[e], key);
	if (e == STEP_CLOCK)
		n->ahead = skew(w);
	if (e == EVICT)
		cluster_evict(w, n, key);
	for (unsigned i = e == DROP_ENTRY ? 5 + pick(w, 3) : 0; i > 0; i--)
		node_note(n, KEYS + i, region_stamp_write(node_now(w, n), n->author));
	if (e == OVERFLOW)
		node_overflow(n, pick(w, n->log_count + 1));
	if (e == STALL)
		n->stalled_until = w->now + fault_span(w);
}

static void
happen(struct world *w, enum event e, unsigned region)
{
	struct region *r = &w->regions[region];
	const unsigned key = pick(w, w->plan.keys);
	struct range *range = &r->ranges[key % RANGES];
	struct node *n =
	    range->replica != NULL && pick(w, 4) == 0 ? range->replica : range->primary;

	if (e < CACHE)
		client_change(w, region, key, (enum change_kind)e);
	else if (e == CACHE)
		client_cache(w, region, key);
	else if (e == COPY || e == CUT || e == RESET)
		disturb_link(w, r, e, key % RANGES);
	else if (e == LAG)
		r->lag = pick(w, 5) * 8 * TICK;
	else if (e == CRASH || e == ISOLATE)
		cluster_fail(w, n, e == ISOLATE ? fault_span(w) : 0);
	else if (e == RESTART)
		cluster_restart(w, r, fault_span(w));
	else if (e == RESYNC)
		cluster_resync(w, range);
	else if (e == HAND_OVER)
		range->is_handing_over = true;
	else
		disturb_node(w, n, e, key);
}

static void
random_events(struct world *w, const struct mix *m)
{
	for (unsigned count = (m->rate + pick(w, 10)) / 10; count > 0; count--) {
		unsigned e = 0;

		for (unsigned left = pick(w, m->total); left >= m->weights[e]; e++)
			left -= m->weights[e];
		happen(w, e, m->region[e] < REGIONS ? m->region[e] : pick(w, w->plan.regions));
	}
}

/* All links are cut for a second, and meanwhile a node of each region crashes, or all restart. */
static void
outage(struct world *w, unsigned tick)
{
	for (unsigned i = 0; i < w->plan.regions; i++) {
		for (unsigned source = 0; source < REGIONS && tick == 4; source++)
			w->regions[i].cut_until[source] = w->now + REGION_SECOND;
		if (tick == 12 && w->plan.stops_cleanly)
			cluster_restart(w, &w->regions[i], 12 * TICK);
		else if (tick == 12)
			happen(w, CRASH, i);
	}
}

/* ---------------------------------------------------------------- a run */

static void
world_init(struct world *w)
{
	for (unsigned set = 0; set < BIT(RANGES); set++) {
		for (unsigned i = 0; i < RANGES; i++) {
			const bool is_added = ring_times_append(&w->range_sets[set],
			    RING_SPACE / RANGES * (i + 1), set & BIT(i) ? 0 : RING_TIME_NONE);

			ASSERT(is_added);
		}
	}
	for (unsigned key = 0; key < KEYS; key++)
		w->judge.sessions[key].last = NO_CHANGE;
	for (unsigned i = 0; i < w->plan.regions; i++) {
		struct region *r = &w->regions[i];
		const bool is_slow = w->plan.weather == STORM && pick(w, 3) == 0;

		cluster_init(w, i);
		r->lag = is_slow ? pick(w, 20) * TICK : 0;
		for (unsigned id = 0; id < NODES; id++)
			r->nodes[id].ahead = skew(w);
		for (unsigned source = 0; source < REGIONS; source++)
			r->delay[source] =
			    pick(w, w->plan.weather == STORM && pick(w, 3) == 0 ? 16 : 3) * TICK;
		TRACE(w, "%c: %u nodes, follows %" PRIu64 ", values %d, max-stale %u, redelete %u",
		    'A' + i, w->plan.nodes[i], w->plan.follows[i], w->plan.shares_values,
		    w->plan.max_stale, w->plan.redelete);
	}
}

static void
run_tick(struct world *w, const struct mix *m, unsigned tick)
{
	const unsigned regions = w->plan.regions, first = pick(w, regions);

	w->now = BEGINNING + tick * TICK;
	for (unsigned i = 0; i < regions; i++)
		streams_tick(w, (first + i) % regions);
	if (w->plan.weather == OUTAGE)
		outage(w, tick);
	if (w->now < m->ends)
		random_events(w, m);
	for (unsigned i = 0; i < regions; i++)
		cluster_tick(w, &w->regions[i]);
	ASSERT(w->now < BEGINNING + (tick + 1) * TICK);
	w->now = BEGINNING + (tick + 1) * TICK - 1;
	for (unsigned i = 0; i < regions; i++)
		for (unsigned key = 0; key < w->plan.keys; key++)
			judge_reads(w, i, key);
}

enum harm
search_run(uint64_t seed, enum harm wanted, bool is_traced)
{
	static struct world world;
	struct world *w = &world;
	const struct theme *theme = seed % SEED_CLASSES < sizeof(themes) / sizeof(themes[0])
	    ? &themes[seed % SEED_CLASSES]
	    : NULL;
	struct mix mix = {0};

	memset(w, 0, sizeof(*w));
	w->random.state = seed;
	w->random.state = random_next(&w->random);
	w->now = BEGINNING / 2;
	w->wanted = wanted;
	w->is_traced = is_traced;
	make_plan(w, theme);
	w->plan.stops_cleanly = seed % 4 == 2;
	world_init(w);
	for (unsigned key = 0; key < w->plan.keys; key++)
		if (pick(w, 4) > 0)
			client_preload(w, key);
	if (theme != NULL)
		mix_theme(w, &mix, theme);
	else
		mix_at_random(w, &mix);
	mix.rate = 2u << pick(w, 5);
	mix.ends = BEGINNING + (4 + pick(w, 8u << pick(w, 4))) * TICK;
	w->quiet_from = mix.ends + w->plan.redelete * REGION_SECOND;
	for (unsigned tick = 0; w->harm == HARM_NONE &&
	     w->now < w->quiet_from + w->plan.max_stale * REGION_SECOND + 2 * REGION_SKEW;
	     tick++)
		run_tick(w, &mix, tick);
	judge_end(w);
	for (unsigned i = 0; i < w->plan.regions; i++)
		cluster_fini(&w->regions[i]);
	for (unsigned set = 0; set < BIT(RANGES); set++)
		ring_times_fini(&w->range_sets[set]);
	return w->harm;
}
