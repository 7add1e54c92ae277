/* server/http/history/history.h: the last hour of a cluster, as chart points and events.
 *
 * The caller passes *surveys*: the statistics of all nodes at one moment. The history derives points
 * and events from the differences between consecutive surveys. A value that cannot be known is absent,
 * and never 0: rates across a restart or a reset, and everything across a pause or a step of the clock.
 *
 * Memory is fixed. This module reads no clock, and belongs to one thread.
 */
#ifndef SERVER_HTTP_HISTORY_HISTORY_H
#define SERVER_HTTP_HISTORY_HISTORY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/json.h"
#include "cluster/topology.h"
#include "server/core/actions.h"

#define HISTORY_SPAN_MS  (3600 * INT64_C(1000))
#define HISTORY_STEP_MS  INT64_C(5000) /* between points, in a small cluster */
#define HISTORY_MERGE_MS INT64_C(30000)
#define HISTORY_EVENTS   1024u
#define HISTORY_TEXT_MAX 160u

/* The statistics of a node that matter here. The first ones are those of the series. */
enum history_stat {
#define SERIES(name, statistic, rule) HISTORY_##statistic,
#include "server/http/history/tbl/series.h"
#undef SERIES
	HISTORY_SERIES,
	HISTORY_uptime = HISTORY_SERIES,
	HISTORY_cmd_flush,
	HISTORY_cmd_flush_prefix,
	HISTORY_last_action,
	HISTORY_lost_items,
	HISTORY_losses_uncounted,
	HISTORY_voters,
	HISTORY_voters_heard,
	HISTORY_authority,
	HISTORY_failovers,
	HISTORY_failover_node,
	HISTORY_STATS
};

enum history_event_kind {
#define EVENT(symbol, name, merges) HISTORY_##symbol,
#include "server/http/history/tbl/events.h"
#undef EVENT
};

struct history_node {
	char name[TOPOLOGY_NAME_MAX + 1]; /* empty for a standalone server */
	uint64_t id;
	uint32_t weight;
	bool is_self, is_up, is_eligible, is_primary;
	uint32_t reported; /* a bit for each of STATS that has a value; older releases lack some */
	uint64_t stats[HISTORY_STATS];
};

struct history_survey {
	int64_t steady_ms; /* on a clock that nobody sets */
	int64_t wall_ms;   /* Unix time */
	unsigned count;
	struct history_node nodes[TOPOLOGY_NODES_MAX];
};

/* Stores VALUE in NODE, if NAME is one of the statistics above and VALUE is a number. */
void history_node_set(struct history_node *node, struct slice name, struct slice value);

/* The time between points. It grows with the number of NODES, so that no node is asked more than
 * about twice a second, even if all nodes keep a history. */
int64_t history_step_ms(unsigned nodes);

struct history;

/* NULL if memory is out. */
struct history *history_new(void);
void history_free(struct history **history);

/* Whether a survey at STEADY_MS would complete a point. */
bool history_is_due(const struct history *h, int64_t steady_ms);

/* Takes the next survey, which must have been begun after the previous one had ended. Surveys between
 * points only make events more timely. */
void history_observe(struct history *h, const struct history_survey *survey);

/* Adds an event at the time of the last survey. NODE and DETAIL may be empty; DETAIL is cut off at
 * HISTORY_TEXT_MAX. */
void history_note(struct history *h, enum history_event_kind kind, const char *node,
    const char *detail, uint64_t amount);

/* Whether SURVEY, the next one, shows that a node has actions that were not reported yet. */
bool history_lacks_actions(const struct history *h, const struct history_survey *survey);

/* Takes an action that a node has reported at STEADY_MS, after the last survey. An action that was
 * reported before that survey is skipped. */
void history_report(
    struct history *h, uint64_t node_id, const struct action_record *action, int64_t steady_ms);

/* Records that the node has answered with all of its actions, which may be none. */
void history_reported(struct history *h, uint64_t node_id);

/* Writes the hour before WALL_MS, as members of an open object. */
void history_write(const struct history *h, int64_t wall_ms, bool shows_prefixes, struct json *j);

#endif
