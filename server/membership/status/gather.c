/* server/membership/status/gather.c: see gather.h. */
#include "server/membership/status/gather.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/topology.h"
#include "cluster/usage/usage.h"
#include "server/core/worker.h"
#include "server/forward/call_round.h"
#include "server/forward/request.h"
#include "server/membership/membership.h"
#include "server/stats/clients.h"

#define ANSWER_MAX (1u << 20)
#define GIVE_UP_MS 7000u /* before an HTTP request does */

struct gathered {
	bool is_done;
	uint64_t ticket;
	struct buffer lines;
};

struct gather {
	struct stats_cursor base;
	struct alarm alarm; /* set between two rounds */
	struct call_round round;
	bool is_asking, is_for_memory;
	const struct stats_group *group; /* NULL for memory */
	struct memory_question question;
	uint64_t give_up_at;
	unsigned waiting;    /* nodes that are not done */
	unsigned next;       /* the node to report next */
	struct slice unsent; /* of the node before that */
	struct gathered nodes[TOPOLOGY_NODES_MAX];
};

/* ---------------------------------------------------------------- asking */

static void
end_node(struct gather *g, unsigned i, const char *error)
{
	ASSERT(!g->nodes[i].is_done && g->waiting > 0);
	if (error != NULL)
		buffer_printf(&g->nodes[i].lines, "error %s\n", error);
	g->nodes[i].is_done = true;
	g->waiting--;
}

struct lines_sink {
	struct stats_sink sink;
	struct buffer *lines;
};

static void
take_text(struct stats_sink *sink, const struct stats_figure *figure,
    const struct stats_label *label, struct slice value)
{
	const struct slice front = label != NULL ? label->value : SLICE_LITERAL("");

	buffer_printf(((struct lines_sink *)sink)->lines, "%.*s%s%s %.*s\n", (int)front.len,
	    front.ptr, label != NULL ? ":" : "", figure->name, (int)value.len, value.ptr);
}

static void
ask_self(struct gather *g, unsigned i)
{
	struct lines_sink s = {
	    {.number = stats_number_as_text, .text = take_text}, &g->nodes[i].lines};
	struct worker *w = g->round.worker;

	if (!g->is_for_memory)
		s.lines->failed |= !stats_group_tell(w, g->group, &s.sink);
	if (!g->is_for_memory || memory_ask(w, &g->question, s.lines))
		end_node(g, i, NULL);
}

/* The topology may have changed since the first round. */
static void
ask_node(struct gather *g, unsigned i)
{
	struct node_answer *a = &g->round.answers[i];
	struct worker *w = g->round.worker;
	char request[USAGE_ARGUMENT_MAX + 32], argument[USAGE_ARGUMENT_MAX];
	unsigned index;

	if (g->is_for_memory)
		(void)snprintf(request, sizeof(request), "memory %" PRIu64 " %s",
		    g->nodes[i].ticket,
		    usage_argument(argument, slice_of(g->question.prefix, g->question.prefix_len)));
	else
		(void)snprintf(request, sizeof(request), "%s", g->group->name);
	if (worker_clock_ms(w) >= g->give_up_at)
		end_node(g, i, "the node is busy with other samples; try again");
	else if (!topology_find_id(w->cluster->topology, a->node_id, &index))
		end_node(g, i, "the node has left the cluster");
	else if (index == w->cluster->self)
		ask_self(g, i);
	else if (!call_round_ask(a, link_to(w, index), FRAME_STATS, 0, slice_of_string(request)))
		end_node(g, i, "the node is down");
}

/* Appends the lines of a peer that this client may see. */
static void
keep_lines(const struct gather *g, struct slice text, struct buffer *lines)
{
	const bool hides_names = g->is_for_memory && !g->question.shows_names;

	while (hides_names && text.len > 0) {
		struct slice line = slice_take_until(&text, '\n');

		if (slice_has_prefix(line, "delimiter "))
			break;
		buffer_printf(lines, "%.*s\n", (int)line.len, line.ptr);
	}
	buffer_append(lines, hides_names ? SLICE_LITERAL("names 0\n") : text);
}

/* A node that does not know the group answers with other statistics. */
static const char *
first_line(const struct gather *g)
{
	if (g->is_for_memory)
		return USAGE_MEMORY_FIRST " ";
	return g->group == &stats_clients ? CLIENTS_FIRST " " : USAGE_COMMANDS_FIRST " ";
}

static void
take_answer(struct gather *g, unsigned i)
{
	const struct node_answer *a = &g->round.answers[i];
	struct slice text = buffer_bytes(&a->body);

	if (a->error == OUTCOME_NOT_PERMITTED) {
		end_node(g, i, "the node does not answer this to a sidecar; ask a node");
	} else if (a->error != OUTCOME_OK) {
		end_node(g, i, "the node did not answer");
	} else if (slice_take_prefix(&text, "pending ")) {
		(void)number_parse_u64(slice_take_until(&text, '\n'), &g->nodes[i].ticket);
	} else if (slice_has_prefix(text, "error ") || slice_has_prefix(text, first_line(g))) {
		keep_lines(g, text, &g->nodes[i].lines);
		end_node(g, i, NULL);
	} else {
		end_node(g, i, USAGE_TOO_OLD);
	}
}

static void
poll_again(struct alarm *alarm)
{
	const struct gather *g = (void *)((char *)alarm - offsetof(struct gather, alarm));

	conn_wake(g->round.conn);
}

/* Begins or ends a round. If nodes are still waiting afterwards, the connection will be woken. */
static void
advance(struct gather *g)
{
	struct call_round *r = &g->round;

	for (unsigned i = 0; !g->is_asking && i < r->count; i++)
		if (!g->nodes[i].is_done)
			ask_node(g, i);
	g->is_asking = r->open > 0;
	if (g->is_asking)
		return;
	for (unsigned i = 0; i < r->count; i++)
		if (r->answers[i].was_asked)
			take_answer(g, i);
	call_round_clear(r);
	if (g->waiting > 0)
		alarm_set(r->worker, &g->alarm,
		    worker_clock_ms(r->worker) + memory_next_poll(&g->question));
}

/* ---------------------------------------------------------------- reporting */

static enum report_result
gather_more(struct stats_cursor *cursor, struct stats_sink *sink)
{
	struct gather *g = (struct gather *)cursor;
	const struct stats_label *label = NULL;

	if (g->waiting > 0)
		advance(g);
	if (g->waiting > 0)
		return REPORT_PAUSE;
	if (g->unsent.len == 0) {
		const struct buffer *lines = &g->nodes[g->next].lines;

		STAT_TEXT(node, TEXT, "", forward_name_text(g->round.answers[g->next].name),
		    "the node that the following lines are about");
		g->unsent =
		    lines->failed ? SLICE_LITERAL("error out of memory\n") : buffer_bytes(lines);
		g->next++;
	}
	return stats_tell_lines(sink, &g->unsent) || g->next < g->round.count ? REPORT_MORE
									      : REPORT_DONE;
}

static void
gather_free(struct stats_cursor *cursor)
{
	struct gather *g = (struct gather *)cursor;

	alarm_cancel(g->round.conn->worker, &g->alarm);
	for (unsigned i = 0; i < g->round.count; i++)
		buffer_fini(&g->nodes[i].lines);
	call_round_fini(&g->round);
	free(g);
}

struct stats_cursor *
membership_gather(struct conn *c, const char *group, const struct memory_question *q)
{
	struct gather *g = calloc(1, sizeof(*g));

	if (g == NULL)
		return NULL;
	g->base = (struct stats_cursor){gather_more, gather_free};
	g->alarm.ring = poll_again;
	g->round = (struct call_round){.conn = c, .answer_limit = ANSWER_MAX, .skips_silent = true};
	g->is_for_memory = q != NULL;
	if (q == NULL && strcmp(group, stats_clients.name) == 0)
		g->group = &stats_clients;
	else if (q == NULL)
		g->group = stats_group_find(c->worker, slice_of_string(group));
	if (q != NULL)
		g->question = *q;
	g->give_up_at = worker_clock_ms(c->worker) + GIVE_UP_MS;
	if (!call_round_init(&g->round, c->worker)) {
		free(g);
		return NULL;
	}
	g->waiting = g->round.count;
	ASSERT(g->waiting > 0);
	return &g->base;
}

/* ---------------------------------------------------------------- being asked */

void
gather_answer_memory(struct worker *w, struct slice arguments, struct stats_sink *sink)
{
	const struct slice ticket = slice_take_until(&arguments, ' ');
	struct buffer answer = {0};
	struct memory_question q;
	struct slice lines;

	if (!memory_question_init(&q, arguments, true) || !number_parse_u64(ticket, &q.ticket))
		buffer_printf(&answer, "error the request is invalid\n");
	else if (!memory_ask(w, &q, &answer))
		buffer_printf(&answer, "pending %" PRIu64 "\n", q.ticket);
	lines = answer.failed ? SLICE_LITERAL("error the node is out of memory\n")
			      : buffer_bytes(&answer);
	while (stats_tell_lines(sink, &lines))
		;
	buffer_fini(&answer);
}
