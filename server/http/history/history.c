/* server/http/history/history.c: see history.h. A ring of points, the events, and the interval
 * that will be the next point.
 *
 * Rates are measured on the steady clock. Entries bear Unix times, which never decrease: if the wall
 * clock is set back, all entries move back with it.
 */
#include "server/http/history/history.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/number.h"
#include "server/http/history/event_list.h"
#include "server/http/history/impl.h"

/* A point may come this much early, since timers are not exact. */
#define EARLY_MS 250
#define POINTS   ((unsigned)(HISTORY_SPAN_MS / (HISTORY_STEP_MS - EARLY_MS)) + 1)

/* The wall clock has been set if it has moved this much more or less than the steady clock. */
#define CLOCK_STEP_MS 2000

/* An interval of more steps than this is a pause, of which nothing is known. */
#define PAUSE_STEPS 3

/* Each so many nodes add HISTORY_STEP_MS to the step. */
#define NODES_PER_STEP 8u

enum rule { RULE_RATE, RULE_FAULTS, RULE_SUM, RULE_PEAK };

static const struct {
	const char *name;
	enum rule rule;
} series[HISTORY_SERIES] = {
#define SERIES(name, statistic, rule) {#name, RULE_##rule},
#include "server/http/history/tbl/series.h"
#undef SERIES
};

static bool
is_per_second(unsigned s)
{
	return series[s].rule == RULE_RATE || series[s].rule == RULE_FAULTS;
}

static const char *const stat_names[HISTORY_STATS] = {
#define SERIES(name, statistic, rule) #statistic,
#include "server/http/history/tbl/series.h"
#undef SERIES
    [HISTORY_uptime] = "uptime",
    [HISTORY_cmd_flush] = "cmd_flush",
    [HISTORY_cmd_flush_prefix] = "cmd_flush_prefix",
    [HISTORY_last_action] = "last_action",
    [HISTORY_lost_items] = "lost_items",
    [HISTORY_losses_uncounted] = "losses_uncounted",
    [HISTORY_voters] = "voters",
    [HISTORY_voters_heard] = "voters_heard",
    [HISTORY_authority] = "authority",
    [HISTORY_failovers] = "failovers",
    [HISTORY_failover_node] = "failover_node",
};

struct point {
	int64_t wall_ms;               /* the end of the interval */
	unsigned nodes, nodes_down;    /* the most that were down at once */
	double values[HISTORY_SERIES]; /* NAN: unknown */
};

struct history {
	/* Of the last survey. The two lists take turns; MEMBERS is NULL before the first survey. */
	int64_t steady_ms, wall_ms;
	struct roster *members, lists[2];

	/* The interval at hand. Its rates are sums until it ends. */
	int64_t begun_ms;
	struct point open;
	bool has_broken_rates;

	uint64_t points_added;
	struct point points[POINTS];
	struct event_list events;
};

void
history_node_set(struct history_node *node, struct slice name, struct slice value)
{
	static_assert(HISTORY_STATS <= 32, "a bit for each statistic");
	for (unsigned i = 0; i < HISTORY_STATS; i++)
		if (slice_is(name, stat_names[i]) && number_parse_u64(value, &node->stats[i]))
			node->reported |= UINT32_C(1) << i;
}

int64_t
history_step_ms(unsigned nodes)
{
	return HISTORY_STEP_MS * MAX((nodes + NODES_PER_STEP - 1) / NODES_PER_STEP, 1);
}

struct history *
history_new(void)
{
	return calloc(1, sizeof(struct history));
}

void
history_free(struct history **history)
{
	free(*history);
	*history = NULL;
}

static int64_t
step_of(const struct history *h)
{
	return history_step_ms(h->members != NULL ? h->members->count : 1);
}

bool
history_is_due(const struct history *h, int64_t steady_ms)
{
	return h->members == NULL || steady_ms < h->steady_ms ||
	    steady_ms - h->begun_ms >= step_of(h) - EARLY_MS;
}

/* Returns the number of the oldest entry that a ring of SIZE still has. */
static uint64_t
oldest(uint64_t added, unsigned size)
{
	return added > size ? added - size : 0;
}

/* ---------------------------------------------------------------- events */

void
history_note(struct history *h, enum history_event_kind kind, const char *node, const char *detail,
    uint64_t amount)
{
	event_list_note(&h->events, h->wall_ms, kind, node, detail, amount);
}

/* The latest action of NODE that has its event. A restart with an earlier clock lowers the serials. */
static uint64_t
known_serial(const struct member *old, const struct history_node *node)
{
	if (node->is_up && node->stats[HISTORY_last_action] < old->reported_serial)
		return 0;
	return old->reported_serial;
}

bool
history_lacks_actions(const struct history *h, const struct history_survey *survey)
{
	for (unsigned i = 0; i < survey->count; i++) {
		const struct history_node *node = &survey->nodes[i];
		const struct member *m =
		    h->members != NULL ? roster_find(h->members, node->id) : NULL;

		if (node->stats[HISTORY_last_action] > (m != NULL ? known_serial(m, node) : 0))
			return true;
	}
	return false;
}

void
history_report(
    struct history *h, uint64_t node_id, const struct action_record *action, int64_t steady_ms)
{
	const struct member *found = roster_find(h->members, node_id);
	const int64_t now = h->wall_ms + MAX(steady_ms - h->steady_ms, 0);
	struct member *m;
	unsigned index;

	if (found == NULL || action->serial <= found->known_serial)
		return;
	index = (unsigned)(found - h->members->list);
	m = &h->members->list[index];
	if (action->displaced > m->known_serial)
		event_list_note_gap(&h->events, now - (int64_t)action->age_ms);
	m->reported_serial = MAX(m->reported_serial, action->serial);
	event_list_report(&h->events, now, m->node.name, index, action);
}

void
history_reported(struct history *h, uint64_t node_id)
{
	for (unsigned i = 0; i < h->members->count; i++) {
		struct member *m = &h->members->list[i];

		if (m->node.id == node_id && m->node.is_up)
			m->reported_serial =
			    MAX(m->reported_serial, m->node.stats[HISTORY_last_action]);
	}
}

/* ---------------------------------------------------------------- points */

static void
begin_interval(struct history *h)
{
	h->begun_ms = h->steady_ms;
	h->has_broken_rates = false;
	h->open = (struct point){0};
	for (unsigned s = 0; s < HISTORY_SERIES; s++)
		h->open.values[s] = NAN;
}

static void
end_interval(struct history *h, bool is_known)
{
	struct point *p = &h->points[h->points_added++ % POINTS];
	const int64_t length = h->steady_ms - h->begun_ms;

	*p = h->open;
	p->wall_ms = h->wall_ms;
	for (unsigned s = 0; s < HISTORY_SERIES; s++) {
		if (!is_known || (series[s].rule == RULE_RATE && h->has_broken_rates))
			p->values[s] = NAN;
		else if (is_per_second(s))
			p->values[s] /= (double)MAX(length, 1) / 1000;
	}
	begin_interval(h);
}

/* Whether the growth of NODE's counters since the last survey is known. */
static bool
is_continuous(const struct member *old, const struct history_node *node, int64_t steady_ms)
{
	if (old == NULL || !old->node.is_up || !node->is_up)
		return !node->is_up && (old == NULL || !old->node.is_up);
	return !member_has_restarted(old, node, steady_ms) && !member_was_reset(old, node);
}

/* Adds NODE to the open interval. OLD may be NULL. */
static void
add_node(struct history *h, const struct member *old, const struct history_node *node)
{
	const bool has_growth = is_continuous(old, node, h->steady_ms);

	h->has_broken_rates |= !has_growth;
	for (unsigned s = 0; s < HISTORY_SERIES && node->is_up; s++) {
		const double so_far = isnan(h->open.values[s]) ? 0 : h->open.values[s];
		uint64_t value = node->stats[s];

		if (!node_reports(node, s) || (series[s].rule == RULE_RATE && h->has_broken_rates))
			continue;
		if (series[s].rule == RULE_FAULTS && !has_growth)
			continue;
		if (is_per_second(s)) {
			ASSERT(old != NULL && value >= old->node.stats[s]);
			value -= old->node.stats[s];
		}
		h->open.values[s] = series[s].rule == RULE_PEAK ? MAX(so_far, (double)value)
								: so_far + (double)value;
	}
}

static void
add_survey(struct history *h, const struct history_survey *survey)
{
	bool lacks_primary = false;
	unsigned down = 0;

	for (unsigned s = 0; s < HISTORY_SERIES; s++)
		if (series[s].rule == RULE_SUM)
			h->open.values[s] = NAN;
	for (unsigned i = 0; i < survey->count; i++) {
		add_node(h, roster_find(h->members, survey->nodes[i].id), &survey->nodes[i]);
		down += !survey->nodes[i].is_up;
		lacks_primary |= !survey->nodes[i].is_up && survey->nodes[i].is_primary;
	}
	if (lacks_primary) {
		h->open.values[HISTORY_own_items] = NAN;
		h->open.values[HISTORY_bytes] = NAN;
		h->open.values[HISTORY_lag_us] = NAN;
	}
	h->open.nodes = survey->count;
	h->open.nodes_down = MIN(MAX(h->open.nodes_down, down), survey->count);
	/* Without requests there is no latency. */
	if (h->open.values[HISTORY_latency_p99_10s] <= 0)
		h->open.values[HISTORY_latency_p99_10s] = NAN;
}

/* ---------------------------------------------------------------- surveys */

static void
remember(struct history *h, const struct history_survey *survey)
{
	struct roster *next = &h->lists[h->members == &h->lists[0]];

	next->count = survey->count;
	for (unsigned i = 0; i < survey->count; i++) {
		const struct history_node *node = &survey->nodes[i];
		const struct member *old =
		    h->members != NULL ? roster_find(h->members, node->id) : NULL;
		struct member *m = &next->list[i];

		*m = (struct member){.node = *node,
		    .answered_ms = survey->steady_ms,
		    .is_joining =
			!node->is_eligible && (old != NULL ? old->is_joining : h->members != NULL)};
		if (old != NULL)
			m->known_serial = m->reported_serial = known_serial(old, node);
		if (old == NULL || node->is_up)
			continue;
		m->answered_ms = old->answered_ms;
		m->node.reported = old->node.reported;
		memcpy(m->node.stats, old->node.stats, sizeof(m->node.stats));
	}
	h->members = next;
}

static void
move_back(struct history *h, int64_t ms)
{
	ASSERT(ms > 0);
	for (uint64_t i = 0; i < MIN(h->points_added, POINTS); i++)
		h->points[i].wall_ms -= ms;
	event_list_move_back(&h->events, ms);
	h->wall_ms -= ms;
}

/* Takes the times of SURVEY. False if a clock has been set since the last one. */
static bool
follow_clocks(struct history *h, const struct history_survey *survey)
{
	const int64_t elapsed = survey->steady_ms - h->steady_ms;
	const int64_t step = survey->wall_ms - h->wall_ms - MAX(elapsed, 0);
	const bool is_steady = elapsed >= 0 && llabs(step) < CLOCK_STEP_MS;

	if (!is_steady && step < 0)
		move_back(h, -step);
	h->steady_ms = survey->steady_ms;
	h->wall_ms = MAX(survey->wall_ms, h->wall_ms);
	if (!is_steady)
		history_note(h, HISTORY_CLOCK_STEP, "", step < 0 ? "back" : "forward",
		    (uint64_t)(llabs(step) + 500) / 1000);
	return is_steady;
}

static void
begin(struct history *h, const struct history_survey *survey)
{
	const char *self = "";

	h->steady_ms = survey->steady_ms;
	h->wall_ms = survey->wall_ms;
	for (unsigned i = 0; i < survey->count; i++)
		if (survey->nodes[i].is_self)
			self = survey->nodes[i].name;
	history_note(h, HISTORY_START, self, "", 0);
	begin_interval(h);
}

void
history_observe(struct history *h, const struct history_survey *survey)
{
	ASSERT(survey->count > 0 && survey->count <= TOPOLOGY_NODES_MAX);
	if (h->members == NULL) {
		begin(h, survey);
	} else {
		const bool is_steady = follow_clocks(h, survey);

		node_events_note(h, h->members, survey);
		add_survey(h, survey);
		if (!is_steady || history_is_due(h, h->steady_ms))
			end_interval(
			    h, is_steady && h->steady_ms - h->begun_ms <= PAUSE_STEPS * step_of(h));
	}
	remember(h, survey);
}

/* ---------------------------------------------------------------- JSON */

static void
put_time(struct json *j, const char *name, int64_t wall_ms)
{
	json_put_real(j, name, (double)wall_ms / 1000);
}

static void
put_series(struct json *j, const struct history *h, uint64_t first, unsigned s)
{
	json_open(j, series[s].name, '[');
	for (uint64_t i = first; i < h->points_added; i++) {
		const double value = h->points[i % POINTS].values[s];

		if (isnan(value))
			json_put_null(j, NULL);
		else if (is_per_second(s) || value >= 0x1p63)
			json_put_real(j, NULL, value);
		else
			json_put_number(j, NULL, (uint64_t)value);
	}
	json_close(j, ']');
}

static void
put_points(struct json *j, const struct history *h, int64_t since_ms)
{
	uint64_t first = oldest(h->points_added, POINTS);

	while (first < h->points_added && h->points[first % POINTS].wall_ms < since_ms)
		first++;
	json_open(j, "points", '{');
	json_open(j, "time", '[');
	for (uint64_t i = first; i < h->points_added; i++)
		put_time(j, NULL, h->points[i % POINTS].wall_ms);
	json_close(j, ']');
	json_open(j, "nodes", '[');
	for (uint64_t i = first; i < h->points_added; i++)
		json_put_number(j, NULL, h->points[i % POINTS].nodes);
	json_close(j, ']');
	json_open(j, "nodes_down", '[');
	for (uint64_t i = first; i < h->points_added; i++)
		json_put_number(j, NULL, h->points[i % POINTS].nodes_down);
	json_close(j, ']');
	for (unsigned s = 0; s < HISTORY_SERIES; s++)
		put_series(j, h, first, s);
	json_close(j, '}');
}

void
history_write(const struct history *h, int64_t wall_ms, bool shows_prefixes, struct json *j)
{
	put_time(j, "time", wall_ms);
	json_put_number(j, "step", (uint64_t)step_of(h) / 1000);
	put_points(j, h, wall_ms - HISTORY_SPAN_MS);
	event_list_write(&h->events, wall_ms - HISTORY_SPAN_MS, shows_prefixes, j);
}
