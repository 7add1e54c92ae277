/* server/http/history/recorder.c: see recorder.h.
 *
 * One question is under way at a time. Answers that overtook each other would look like a reset of
 * the counters, which is why the answers to /v1/overview are not used here. */
#include "server/http/history/recorder.h"

#include <event2/buffer.h>
#include <event2/event.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/losses.h"
#include "base/number.h"
#include "server/core/clock.h"
#include "server/core/latency.h"
#include "server/core/server.h"
#include "server/http/history/history.h"
#include "server/http/history/setting_events.h"
#include "server/http/inside.h"
#include "server/http/stat_lines.h"
#include "server/link/cluster.h"
#include "server/settings/settings.h"
#include "server/stats/setting_changes.h"

/* A change may bring a survey forward, but no more than this many fit into a step. */
#define SURVEYS_PER_STEP 6

/* What is cheap to read, and changes with a failover, a join or the loss of quorum. */
struct signs {
	uintptr_t topology; /* only compared: it may have been freed */
	enum health_state health;
};

struct recorder {
	struct event_base *base;
	struct server *server;
	struct event *timer;
	struct history *history;

	struct inside *question; /* NULL: none is under way */
	struct signs signs;      /* when the last survey began */
	struct history_survey survey;
	int64_t asked_ms; /* when the last question was sent */

	/* This node's statistics. The two take turns; BEFORE is NULL until one has been filled. */
	struct pool_reading readings[2], *before;
};

static bool
surveys_cluster(const struct server *server)
{
	return server->cluster != NULL && !server->settings->sidecar;
}

static int64_t
steady_now(const struct server *server)
{
	return (int64_t)clock_ms(server->clock);
}

static struct pool_reading *
next_reading(struct recorder *r)
{
	struct pool_reading *next = &r->readings[r->before == &r->readings[0]];

	figures_clear(&next->figures);
	return next;
}

/* Passes the finished survey on, and compares the pools. */
static void
conclude(struct recorder *r)
{
	struct pool_reading *now = next_reading(r);
	const char *self = "";

	history_observe(r->history, &r->survey);
	if (!setting_events_gather(now, r->server))
		return;
	for (unsigned i = 0; i < r->survey.count; i++)
		if (r->survey.nodes[i].is_self)
			self = r->survey.nodes[i].name;
	if (r->before != NULL)
		setting_events_note(r->history, self, r->before, now);
	r->before = now;
}

/* ---------------------------------------------------------------- this server alone */

static void
report(struct history_node *node, enum history_stat stat, uint64_t value)
{
	node->stats[stat] = value;
	node->reported |= UINT32_C(1) << stat;
}

static void
report_own_actions(struct recorder *r)
{
	struct buffer lines = {0};
	struct action_record action;
	struct slice text;
	int64_t now;

	actions_write(&lines, true);
	now = steady_now(r->server);
	text = lines.failed ? SLICE_LITERAL("") : buffer_bytes(&lines);
	while (text.len > 0) {
		struct slice line = slice_take_until(&text, '\n');
		const struct slice kind = slice_take_until(&line, ' ');

		if (action_parse(kind, line, &action))
			history_report(r->history, r->survey.nodes[0].id, &action, now);
	}
	buffer_fini(&lines);
}

static void
survey_self(struct recorder *r)
{
	static const char *const general[] = {""};
	struct history_node *self = &r->survey.nodes[0];
	struct figures *f = &next_reading(r)->figures;
	const struct loss lost = losses_total();

	if (!figures_gather(f, r->server, general, 1))
		return;
	r->survey.count = 1;
	*self = (struct history_node){.is_self = true, .is_up = true, .is_eligible = true};
	for (uint32_t i = 0; i < f->families.count; i++) {
		const struct family *family = (const struct family *)f->families.data + i;
		const char *name = family->figure.name;

		history_node_set(self,
		    slice_of_string(strcmp(name, "curr_items") == 0 ? "own_items" : name),
		    figures_value(f, figures_sample(f, family->first)));
	}
	report(self, HISTORY_latency_p99_10s, latency_recent_p99(r->server->latency));
	report(self, HISTORY_lost_items, lost.items);
	report(self, HISTORY_losses_uncounted, lost.uncounted);
	setting_changes_note(r->server, SLICE_LITERAL(""));
	report(self, HISTORY_last_action, actions_serial());
	conclude(r);
	report_own_actions(r);
}

/* ---------------------------------------------------------------- all nodes */

/* Reads the lines of node INDEX, which come next in TEXT. False if there are none. */
static bool
read_node(struct history_node *node, const struct topology *t, unsigned index, struct slice *text)
{
	const struct slice name = topology_node_name(t, index);
	const struct topology_node *member = topology_node(t, index);
	struct stat_line line;
	bool has_state = false;

	*node = (struct history_node){
	    .id = member->id, .weight = member->weight, .is_eligible = member->eligible};
	node->is_primary = topology_is_single(t) ? topology_slot_primary(t, 0) == index
						 : member->eligible && !member->witness;
	memcpy(node->name, name.ptr, name.len < TOPOLOGY_NAME_MAX ? name.len : TOPOLOGY_NAME_MAX);
	for (struct slice rest = *text;
	     stat_lines_next(&rest, &line) && stat_line_is_of_node(&line, name); *text = rest) {
		history_node_set(node, line.name, line.value);
		if (slice_is(line.name, "state")) {
			has_state = true;
			node->is_self = slice_is(line.value, "self");
		}
	}
	node->is_up = node->reported != 0;
	return has_state;
}

/* False if the membership has changed while the nodes were asked. */
static bool
read_nodes(struct history_survey *survey, struct slice text)
{
	struct topology *t = stat_lines_topology(text);
	bool is_whole = t != NULL && topology_count(t) > 0;

	if (is_whole) {
		survey->count = (unsigned)topology_count(t);
		stat_lines_skip_to_node(&text, topology_node_name(t, 0));
	}
	for (unsigned i = 0; is_whole && i < survey->count; i++)
		is_whole = read_node(&survey->nodes[i], t, i, &text);
	if (t != NULL)
		topology_free(&t);
	return is_whole;
}

/* Sends `stats GROUP`. False if DONE will not be called. */
static bool
ask(struct recorder *r, const char *group, inside_done *done)
{
	struct evbuffer *question = evbuffer_new();

	ASSERT(r->question == NULL);
	if (question == NULL)
		return false;
	r->asked_ms = steady_now(r->server);
	if (evbuffer_add_printf(question, "stats %s\r\n", group) > 0)
		r->question = inside_ask(r->base, r->server, NULL, (struct endpoint){0},
		    PROTOCOL_TEXT, question, done, r);
	evbuffer_free(question);
	return r->question != NULL;
}

/* The survey has waited for this answer, so that no reader sees a flush without its user. */
static void
on_actions(void *recorder, struct evbuffer *answer)
{
	struct recorder *r = recorder;
	struct slice text = stat_lines_text(answer);
	struct action_record action;
	struct stat_line line;
	uint64_t node_id = 0;

	r->question = NULL;
	conclude(r);
	while (stat_lines_next(&text, &line)) {
		if (slice_is(line.name, "node") && number_parse_u64(line.value, &node_id))
			history_reported(r->history, node_id);
		else if (action_parse(line.name, line.value, &action))
			history_report(r->history, node_id, &action, r->asked_ms);
	}
}

static void
on_answer(void *recorder, struct evbuffer *answer)
{
	struct recorder *r = recorder;

	r->question = NULL;
	if (!read_nodes(&r->survey, stat_lines_text(answer)))
		return;
	if (!history_lacks_actions(r->history, &r->survey) || !ask(r, "actions", on_actions))
		conclude(r);
}

/* ---------------------------------------------------------------- when to survey */

static struct signs
read_signs(struct server *server)
{
	if (!surveys_cluster(server))
		return (struct signs){0};
	return (struct signs){
	    (uintptr_t)load_relaxed(&server->cluster->topology), health_read(server).state};
}

static void
survey_if_due(struct recorder *r)
{
	const int64_t now = steady_now(r->server);
	const struct signs signs = read_signs(r->server);
	const bool has_changed =
	    signs.topology != r->signs.topology || signs.health != r->signs.health;
	const bool has_rested = r->survey.steady_ms == 0 ||
	    llabs(now - r->survey.steady_ms) >= history_step_ms(r->survey.count) / SURVEYS_PER_STEP;

	if (r->question != NULL || !has_rested || !(has_changed || history_is_due(r->history, now)))
		return;
	/* Nodes answer at once or not at all, so their statistics are of this moment. */
	r->signs = signs;
	r->survey.steady_ms = now;
	r->survey.wall_ms = now + clock_epoch_ms(r->server->clock);
	if (surveys_cluster(r->server))
		(void)ask(r, "cluster", on_answer);
	else
		survey_self(r);
}

static void
on_second(evutil_socket_t fd, short what, void *recorder)
{
	(void)fd;
	(void)what;
	survey_if_due(recorder);
}

struct recorder *
recorder_new(struct event_base *base, struct server *server)
{
	const struct timeval second = {1, 0};
	struct recorder *r = calloc(1, sizeof(*r));
	bool is_ready;

	if (r == NULL)
		return NULL;
	r->base = base;
	r->server = server;
	is_ready = figures_init(&r->readings[0].figures);
	is_ready &= figures_init(&r->readings[1].figures);
	r->history = history_new();
	r->timer = event_new(base, -1, EV_PERSIST, on_second, r);
	if (!is_ready || r->history == NULL || r->timer == NULL ||
	    event_add(r->timer, &second) != 0)
		recorder_free(&r);
	return r;
}

void
recorder_free(struct recorder **recorder)
{
	struct recorder *r = *recorder;

	if (r == NULL)
		return;
	if (r->question != NULL)
		inside_cancel(&r->question);
	if (r->timer != NULL)
		event_free(r->timer);
	history_free(&r->history);
	figures_fini(&r->readings[0].figures);
	figures_fini(&r->readings[1].figures);
	free(r);
	*recorder = NULL;
}

static void
write_history(struct recorder *r, bool shows_prefixes, FILE *out)
{
	struct json j = {out, false};

	survey_if_due(r);
	json_open(&j, NULL, '{');
	json_put_string(
	    &j, "scope", slice_of_string(surveys_cluster(r->server) ? "cluster" : "server"));
	history_write(r->history, steady_now(r->server) + clock_epoch_ms(r->server->clock),
	    shows_prefixes, &j);
	json_close(&j, '}');
	(void)fputc('\n', out);
}

void
recorder_write(void *recorder, FILE *out)
{
	write_history(recorder, false, out);
}

void
recorder_write_with_prefixes(void *recorder, FILE *out)
{
	const struct recorder *r = recorder;

	write_history(recorder, load_relaxed(&r->server->settings->dump_enabled), out);
}
