/* server/http/history/node_events.c: derives events from two consecutive surveys. */
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/assert.h"
#include "server/http/history/impl.h"

const struct member *
roster_find(const struct roster *members, uint64_t id)
{
	ASSERT(members->count <= TOPOLOGY_NODES_MAX);
	for (unsigned i = 0; i < members->count; i++)
		if (members->list[i].node.id == id)
			return &members->list[i];
	return NULL;
}

/* A process that is younger than the last answer cannot have given it. Uptimes are whole seconds, and
 * may be up to two seconds too low. */
bool
member_has_restarted(const struct member *old, const struct history_node *node, int64_t steady_ms)
{
	const uint64_t uptime = node->stats[HISTORY_uptime];

	ASSERT(node->is_up);
	return node_reports(&old->node, HISTORY_uptime) && node_reports(node, HISTORY_uptime) &&
	    (uptime < old->node.stats[HISTORY_uptime] ||
		uptime + 2 < (uint64_t)MAX(steady_ms - old->answered_ms, 0) / 1000);
}

bool
member_was_reset(const struct member *old, const struct history_node *node)
{
	static const enum history_stat counters[] = {HISTORY_get_hits, HISTORY_get_misses,
	    HISTORY_cmd_set, HISTORY_evictions, HISTORY_failed_requests, HISTORY_refused_writes};

	for (size_t i = 0; i < sizeof(counters) / sizeof(counters[0]); i++)
		if (node->stats[counters[i]] < old->node.stats[counters[i]])
			return true;
	return false;
}

/* Returns by how much a counter has grown. OLD is NULL if the counters have begun anew. */
static uint64_t
growth(const struct member *old, const struct history_node *node, enum history_stat stat)
{
	const uint64_t before = old != NULL ? old->node.stats[stat] : 0, now = node->stats[stat];

	return now >= before ? now - before : now;
}

static void
note_change(struct history *h, enum history_event_kind kind, const struct history_node *node,
    const char *name, uint64_t from, uint64_t to)
{
	char detail[HISTORY_TEXT_MAX];

	if (from == to)
		return;
	(void)snprintf(detail, sizeof(detail), "%s: %" PRIu64 " -> %" PRIu64, name, from, to);
	history_note(h, kind, node->name, detail, 0);
}

/* Notes what the statistics of NODE, which is up, show. */
static void
note_process(
    struct history *h, const struct member *old, const struct history_node *node, int64_t steady_ms)
{
	const bool has_restarted = member_has_restarted(old, node, steady_ms);
	const struct member *base = has_restarted ? NULL : old;
	const uint64_t lost = growth(base, node, HISTORY_lost_items);

	if (has_restarted)
		history_note(h, HISTORY_RESTART, node->name, "", 0);
	else if (!old->node.is_up)
		history_note(h, HISTORY_UP, node->name, "", 0);
	if (old->node.reported == 0 || node->reported == 0)
		return;
	if (!has_restarted && member_was_reset(old, node))
		history_note(h, HISTORY_RESET, node->name, "", 0);
	if (lost > 0 || growth(base, node, HISTORY_losses_uncounted) > 0)
		history_note(h, HISTORY_LOSS, node->name, "", lost);
	/* From release 0.5.0 on, a node reports its changed settings as actions. */
	if (!node_reports(node, HISTORY_last_action))
		note_change(h, HISTORY_SETTING, node, "memory-limit",
		    old->node.stats[HISTORY_limit_maxbytes] >> 20,
		    node->stats[HISTORY_limit_maxbytes] >> 20);
}

/* FAILED_OVER: the voters have taken the keys from NODE since the last survey. It may have them back
 * already. */
static void
note_member(struct history *h, const struct member *old, const struct history_node *node,
    bool failed_over, int64_t steady_ms)
{
	const bool has_lost_keys = old->node.is_eligible && (failed_over || !node->is_eligible);

	if (old->node.is_up && !node->is_up)
		history_note(h, HISTORY_DOWN, node->name, "", 0);
	if (has_lost_keys)
		history_note(h, failed_over || !node->is_up ? HISTORY_FAILOVER : HISTORY_DRAIN,
		    node->name, "", 0);
	if (node->is_up)
		note_process(h, old, node, steady_ms);
	if (node->is_eligible && (has_lost_keys || !old->node.is_eligible))
		history_note(
		    h, old->is_joining ? HISTORY_SERVE : HISTORY_FAILBACK, node->name, "", 0);
	note_change(h, HISTORY_WEIGHT, node, "weight", old->node.weight, node->weight);
}

/* With a coordinator, the only voter that counts is the coordinator. */
static bool
has_quorum(const struct history_node *node)
{
	const uint64_t heard = node->stats[HISTORY_voters_heard];

	if (node->stats[HISTORY_authority] != 0)
		return heard > 0;
	return node->stats[HISTORY_voters] == 0 || 2 * heard > node->stats[HISTORY_voters];
}

/* Notes what this node knows of the voters. Returns the ID of a node that has failed over, or 0. */
static uint64_t
note_voters(struct history *h, const struct roster *members, const struct history_survey *survey)
{
	for (unsigned i = 0; i < survey->count; i++) {
		const struct history_node *self = &survey->nodes[i];
		const struct member *old = self->is_self ? roster_find(members, self->id) : NULL;

		if (old == NULL)
			continue;
		if (has_quorum(self) != has_quorum(&old->node))
			history_note(h,
			    has_quorum(self) ? HISTORY_QUORUM_REGAINED : HISTORY_QUORUM_LOST,
			    self->name, "", 0);
		if (self->stats[HISTORY_failovers] > old->node.stats[HISTORY_failovers])
			return self->stats[HISTORY_failover_node];
	}
	return 0;
}

/* A flush concerns all nodes, however many of them count it. */
static void
note_flushes(struct history *h, const struct roster *members, const struct history_survey *survey)
{
	for (unsigned i = 0; i < survey->count; i++) {
		const struct history_node *node = &survey->nodes[i];
		const struct member *old = roster_find(members, node->id);

		if (old == NULL || !old->node.is_up || !node->is_up ||
		    member_has_restarted(old, node, survey->steady_ms))
			continue;
		if (growth(old, node, HISTORY_cmd_flush) > 0)
			history_note(h, HISTORY_FLUSH, "", "", 0);
		if (growth(old, node, HISTORY_cmd_flush_prefix) > 0)
			history_note(h, HISTORY_FLUSH_PREFIX, "", "", 0);
	}
}

static bool
is_surveyed(const struct history_survey *survey, uint64_t id)
{
	for (unsigned i = 0; i < survey->count; i++)
		if (survey->nodes[i].id == id)
			return true;
	return false;
}

void
node_events_note(
    struct history *h, const struct roster *members, const struct history_survey *survey)
{
	const uint64_t failed_over = note_voters(h, members, survey);

	ASSERT(members->count > 0 && survey->count > 0);
	for (unsigned i = 0; i < survey->count; i++) {
		const struct history_node *node = &survey->nodes[i];
		const struct member *old = roster_find(members, node->id);

		if (old == NULL)
			history_note(h, HISTORY_JOIN, node->name, "", 0);
		else
			note_member(h, old, node, failed_over != 0 && node->id == failed_over,
			    survey->steady_ms);
	}
	for (unsigned i = 0; i < members->count; i++)
		if (!is_surveyed(survey, members->list[i].node.id))
			history_note(h, HISTORY_LEAVE, members->list[i].node.name, "", 0);
	note_flushes(h, members, survey);
}
