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
#include "server/core/clock.h"
#include "server/core/latency.h"
#include "server/core/server.h"
#include "server/http/history/history.h"
#include "server/http/history/setting_events.h"
#include "server/http/inside.h"
#include "server/http/stat_lines.h"
#include "server/link/cluster.h"
#include "server/settings/settings.h"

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

	/* This node's statistics. The two take turns; BEFORE is NULL until one has been filled. */
	struct figures readings[2], *before;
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

static struct figures *
next_reading(struct recorder *r)
{
	struct figures *f = &r->readings[r->before == &r->readings[0]];

	figures_clear(f);
	return f;
}

/* Passes the finished survey on, and compares the settings. */
static void
conclude(struct recorder *r)
{
	struct figures *now = next_reading(r);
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
survey_self(struct recorder *r)
{
	static const char *const general[] = {""};
	struct history_node *self = &r->survey.nodes[0];
	struct figures *f = next_reading(r);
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
	conclude(r);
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

static void
on_answer(void *recorder, struct evbuffer *answer)
{
	struct recorder *r = recorder;

	r->question = NULL;
	if (read_nodes(&r->survey, stat_lines_text(answer)))
		conclude(r);
}

static void
survey_cluster(struct recorder *r)
{
	struct evbuffer *question = evbuffer_new();

	if (question == NULL)
		return;
	if (evbuffer_add_printf(question, "stats cluster\r\n") > 0)
		r->question =
		    inside_ask(r->base, r->server, NULL, PROTOCOL_TEXT, question, on_answer, r);
	evbuffer_free(question);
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
		survey_cluster(r);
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
	is_ready = figures_init(&r->readings[0]);
	is_ready &= figures_init(&r->readings[1]);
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
	figures_fini(&r->readings[0]);
	figures_fini(&r->readings[1]);
	free(r);
	*recorder = NULL;
}

void
recorder_write(void *recorder, FILE *out)
{
	struct recorder *r = recorder;
	struct json j = {out, false};

	survey_if_due(r);
	json_open(&j, NULL, '{');
	json_put_string(
	    &j, "scope", slice_of_string(surveys_cluster(r->server) ? "cluster" : "server"));
	history_write(r->history, steady_now(r->server) + clock_epoch_ms(r->server->clock), &j);
	json_close(&j, '}');
	(void)fputc('\n', out);
}
