/* server/membership/status/activity.c: see activity.h.
 *
 * Each group is a separate FRAME_STATS request, the same that ringctl sends, so nodes of 0.2.0
 * answer too. They do not know "latency", "holders" and "pools", and send their general
 * statistics instead, which are dropped. */
#include "server/membership/status/activity.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/topology.h"
#include "server/core/report.h"
#include "server/core/worker.h"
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
	GROUPS
};

static const char *const group_names[GROUPS] = {
    "hotkeys", "latency", "misses", "slow", "holders", "pools"};

/* One group of one node, as lines "[<label>:]<name> <value>\n". */
struct answer {
	struct pending_call call;
	struct activity_cursor *cursor;
	char *text;
	size_t len;
	bool truncated;
};

struct node_activity {
	char name[TOPOLOGY_NAME_MAX + sizeof("[]:65535")];
	struct answer answers[GROUPS];
};

struct activity_cursor {
	struct stats_cursor base;
	struct conn *conn;
	unsigned count, awaited;
	unsigned next; /* the node to report next */
	struct node_activity nodes[];
};

/* ---------------------------------------------------------------- collecting */

static void
append(struct answer *a, struct slice bytes)
{
	char *text;

	if (a->truncated || bytes.len == 0)
		return;
	text = a->len < ANSWER_MAX ? realloc(a->text, a->len + bytes.len) : NULL;
	a->truncated = text == NULL;
	if (text == NULL)
		return;
	memcpy(text + a->len, bytes.ptr, bytes.len);
	a->text = text;
	a->len += bytes.len;
}

static void
end_call(struct answer *a)
{
	ASSERT(a->cursor->awaited > 0);
	if (--a->cursor->awaited == 0)
		conn_wake(a->cursor->conn);
}

static void
on_reply(struct pending_call *call, uint8_t flags, struct slice body, bool last)
{
	(void)flags;
	append((struct answer *)call, body);
	if (last)
		end_call((struct answer *)call);
}

static void
on_fail(struct pending_call *call, enum link_failure why)
{
	(void)why;
	((struct answer *)call)->len = 0;
	end_call((struct answer *)call);
}

static const struct pending_call_kind call_kind = {.reply = on_reply, .fail = on_fail};

/* Writes this node's statistics as a peer would send them. */
struct answer_sink {
	struct stats_sink sink;
	struct answer *answer;
};

static void
take_text(struct stats_sink *sink, const struct stats_figure *figure,
    const struct stats_label *label, struct slice value)
{
	char line[2048];
	const int n = snprintf(line, sizeof(line), "%.*s%s%s %.*s\n",
	    label != NULL ? (int)label->value.len : 0, label != NULL ? label->value.ptr : "",
	    label != NULL ? ":" : "", figure->name, (int)value.len, value.ptr);

	if (n > 0 && n < (int)sizeof(line))
		append(((struct answer_sink *)sink)->answer, slice_of(line, (size_t)n));
}

static void
ask_self(struct worker *w, struct answer *a, struct slice group)
{
	struct answer_sink sink = {{.number = stats_number_as_text, .text = take_text}, a};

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
report_group(struct stats_sink *sink, unsigned node, enum group group, const struct answer *a)
{
	struct slice text = slice_of(a->text, a->len), name, value;

	while (membership_next_stat(&text, &name, &value))
		if (is_wanted(group, name))
			report_line(sink, node, group, name, value);
}

static enum report_result
activity_more(struct stats_cursor *base, struct stats_sink *sink)
{
	struct activity_cursor *cursor = (struct activity_cursor *)base;
	const struct node_activity *node = &cursor->nodes[cursor->next];
	char number[NUMBER_U64_MAX_LEN];
	const struct stats_label index = stats_label_number("node", cursor->next, number);
	const struct stats_label *label = &index;

	if (cursor->awaited > 0)
		return REPORT_PAUSE;
	STAT_TEXT(name, TEXT, "", slice_of_string(node->name), "the node's name");
	for (enum group group = 0; group < GROUPS; group++)
		report_group(sink, cursor->next, group, &node->answers[group]);
	return ++cursor->next < cursor->count ? REPORT_MORE : REPORT_DONE;
}

static void
activity_free(struct stats_cursor *base)
{
	struct activity_cursor *cursor = (struct activity_cursor *)base;

	for (unsigned i = 0; i < cursor->count * GROUPS; i++) {
		struct answer *a = &cursor->nodes[i / GROUPS].answers[i % GROUPS];

		link_cancel(&a->call);
		free(a->text);
	}
	free(cursor);
}

struct stats_cursor *
membership_activity(struct conn *c)
{
	struct worker *w = c->worker;
	const struct topology *t = w->cluster->topology;
	const unsigned count = (unsigned)topology_count(t);
	struct activity_cursor *cursor =
	    calloc(1, sizeof(*cursor) + count * sizeof(cursor->nodes[0]));

	ASSERT(count > 0);
	if (cursor == NULL)
		return NULL;
	*cursor = (struct activity_cursor){
	    .base = {activity_more, activity_free}, .conn = c, .count = count};
	for (unsigned i = 0; i < count; i++) {
		struct node_activity *node = &cursor->nodes[i];
		const struct slice name = topology_node_name(t, i);

		(void)snprintf(node->name, sizeof(node->name), "%.*s", (int)name.len, name.ptr);
		for (enum group group = 0; group < GROUPS; group++) {
			struct answer *a = &node->answers[group];
			const struct slice asked = slice_of_string(group_names[group]);

			a->call.kind = &call_kind;
			a->cursor = cursor;
			if (i == w->cluster->self)
				ask_self(w, a, asked);
			else if (membership_ask_stats(link_to(w, i), &a->call, asked))
				cursor->awaited++;
		}
	}
	return &cursor->base;
}
