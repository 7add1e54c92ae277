/* server/membership/status/activity.c: see activity.h.
 *
 * Each group is a separate FRAME_STATS request, the same that ringctl sends, so nodes of 0.2.0
 * answer too. They do not know "latency", "holders", "pools" and "regions", and send their general
 * statistics instead, which are dropped. */
#include "server/membership/status/activity.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/topology.h"
#include "server/core/report.h"
#include "server/core/worker.h"
#include "server/forward/call_round.h"
#include "server/forward/request.h"
#include "server/link/link.h"
#include "server/membership/membership.h"
#include "server/membership/status/stats.h"
#include "server/stats/stats.h"

/* Bytes kept of one answer. Only a long slow log exceeds this, and its newest entries come first. */
#define ANSWER_MAX (64u << 10)

/* Hot keys and slow requests that are reported per node. */
#define RANKS_MAX 20u

enum group {
	GROUP_HOTKEYS,
	GROUP_LATENCY,
	GROUP_MISSES,
	GROUP_SLOW,
	GROUP_HOLDERS,
	GROUP_POOLS,
	GROUP_REGIONS,
	GROUPS
};

static const char *const group_names[GROUPS] = {
    "hotkeys", "latency", "misses", "slow", "holders", "pools", "regions"};

struct activity_cursor {
	struct stats_cursor base;
	unsigned next; /* the node to report next */

	/* An answer is one group of one node, as lines "[<label>:]<name> <value>\n". */
	struct call_round groups[GROUPS];
};

/* ---------------------------------------------------------------- collecting */

/* Writes this node's statistics as a peer would send them. */
struct answer_sink {
	struct stats_sink sink;
	struct buffer *answer;
};

static void
take_text(struct stats_sink *sink, const struct stats_figure *figure,
    const struct stats_label *label, struct slice value)
{
	struct buffer *answer = ((struct answer_sink *)sink)->answer;
	char line[2048];
	const int n = snprintf(line, sizeof(line), "%.*s%s%s %.*s\n",
	    label != NULL ? (int)label->value.len : 0, label != NULL ? label->value.ptr : "",
	    label != NULL && label->name[0] != '\0' ? ":" : "", figure->name, (int)value.len,
	    value.ptr);

	if (n > 0 && n < (int)sizeof(line) && answer->len < ANSWER_MAX)
		buffer_append(answer, slice_of(line, (size_t)n));
}

static void
ask_self(struct worker *w, struct buffer *answer, struct slice group)
{
	struct answer_sink sink = {{.number = stats_number_as_text, .text = take_text}, answer};

	(void)stats_group_tell(w, stats_group_find(w, group), &sink.sink);
}

/* ---------------------------------------------------------------- reporting */

static bool
is_wanted(enum group group, struct slice name)
{
	const char *colon = memchr(name.ptr, ':', name.len);
	uint64_t rank;

	if (group == GROUP_HOLDERS)
		return colon != NULL || slice_is(name, "lease_timeouts") ||
		    slice_take_prefix(&name, "write_wait");
	if (group == GROUP_LATENCY || group == GROUP_POOLS)
		return colon != NULL;
	if (group == GROUP_REGIONS)
		return colon != NULL || slice_is(name, "region") || slice_has_prefix(name, "log_");
	if (colon == NULL)
		return true;
	/* The labelled lines of "misses" are key prefixes. */
	if (group == GROUP_MISSES)
		return false;
	return number_parse_u64(slice_of(name.ptr, (size_t)(colon - name.ptr)), &rank) &&
	    rank <= RANKS_MAX;
}

/* Reports VALUE as "<node>:<group>:<full name>". All but the last part of that is the label. */
static void
report_line(struct stats_sink *sink, unsigned node, enum group group, struct slice full_name,
    struct slice value)
{
	char text[160];
	struct stats_figure figure = {NULL, STATS_TEXT, "", "a statistic of the node", false};
	struct stats_label label = {.name = "source"};
	const char *colon;

	(void)snprintf(text, sizeof(text), "%u:%s:%.*s", node, group_names[group],
	    (int)full_name.len, full_name.ptr);
	colon = strrchr(text, ':');
	label.value = slice_of(text, (size_t)(colon - text));
	figure.name = colon + 1;
	stats_text(sink, &figure, &label, value);
}

static void
report_group(struct stats_sink *sink, unsigned node, enum group group, const struct node_answer *a)
{
	struct slice text = buffer_bytes(&a->body), name, value;

	while (membership_next_stat(&text, &name, &value))
		if (is_wanted(group, name))
			report_line(sink, node, group, name, value);
}

static enum report_result
activity_more(struct stats_cursor *base, struct stats_sink *sink)
{
	struct activity_cursor *cursor = (struct activity_cursor *)base;
	const struct call_round *groups = cursor->groups;
	char number[NUMBER_U64_MAX_LEN];
	const struct stats_label index = stats_label_number("node", cursor->next, number);
	const struct stats_label *label = &index;

	for (enum group group = 0; group < GROUPS; group++)
		if (groups[group].open > 0)
			return REPORT_PAUSE;
	STAT_TEXT(name, TEXT, "", forward_name_text(groups->answers[cursor->next].name),
	    "the node's name");
	for (enum group group = 0; group < GROUPS; group++)
		report_group(sink, cursor->next, group, &groups[group].answers[cursor->next]);
	return ++cursor->next < groups->count ? REPORT_MORE : REPORT_DONE;
}

static void
activity_free(struct stats_cursor *base)
{
	struct activity_cursor *cursor = (struct activity_cursor *)base;

	for (enum group group = 0; group < GROUPS; group++)
		call_round_fini(&cursor->groups[group]);
	free(cursor);
}

struct stats_cursor *
membership_activity(struct conn *c)
{
	struct worker *w = c->worker;
	struct activity_cursor *cursor = calloc(1, sizeof(*cursor));

	if (cursor == NULL)
		return NULL;
	cursor->base = (struct stats_cursor){activity_more, activity_free};
	for (enum group group = 0; group < GROUPS; group++) {
		const struct slice name = slice_of_string(group_names[group]);
		struct call_round *r = &cursor->groups[group];

		*r = (struct call_round){.conn = c, .answer_limit = ANSWER_MAX};
		if (!call_round_init(r, w)) {
			activity_free(&cursor->base);
			return NULL;
		}
		ASSERT(r->count > 0);
		for (unsigned i = 0; i < r->count; i++)
			if (i == w->cluster->self)
				ask_self(w, &r->answers[i].body, name);
			else
				(void)call_round_ask(
				    &r->answers[i], link_to(w, i), FRAME_STATS, 0, name);
	}
	return &cursor->base;
}
