/* ringctl/commands/advice.c: what an operator has to know, and may do, while a node is down or owns nothing. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/agreement/agreement.h"
#include "cluster/compat_state.h"
#include "cluster/health/remedy.h"
#include "cluster/moves.h"
#include "ringctl/commands/commands.h"
#include "ringctl/commands/durability.h"
#include "ringctl/commands/problems.h"
#include "ringctl/commands/room.h"
#include "ringctl/shared_pools.h"

#define DOWN (cause_bit(PROBLEM_PRIMARY_DOWN) | cause_bit(PROBLEM_NODE_DOWN))
#define OUTAGE                                                                                     \
	(DOWN | cause_bit(PROBLEM_NO_QUORUM) | cause_bit(PROBLEM_DATA_INCOMPLETE) |                \
	    cause_bit(PROBLEM_WAITING))

/* Returns the new element of ADVICE. */
static json_t *__attribute__((format(printf, 3, 4)))
add(json_t *advice, uint64_t causes, const char *format, ...)
{
	char text[4096];
	va_list arguments;
	json_t *one;

	va_start(arguments, format);
	(void)vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	one = allocated(json_pack(
	    "{s:o, s:I}", "text", json_of(slice_of_string(text)), "causes", (json_int_t)causes));
	(void)json_array_append_new(advice, one);
	return one;
}

static void
set_text(json_t *one, const char *name, struct slice text)
{
	(void)json_object_set_new(one, name, json_of(text));
}

/* For advice that a problem or a trouble has already. */
static void
omit_for_people(json_t *one)
{
	set_text(one, "brief", SLICE_LITERAL(""));
}

static double
percent(uint64_t share)
{
	return 100.0 * (double)share / (double)RING_SPACE;
}

/* What is wrong with the node INDEX: the status of its trouble, or STATUS_OK. *ANSWERS: it answers ringctl. */
static enum status
status_of(json_t *troubles, const struct topology *t, unsigned index, bool *answers)
{
	json_t *trouble = find_by(troubles, "node", topology_node_name(t, index));

	*answers = trouble == NULL || json_object_get(trouble, "answers") != NULL;
	return trouble != NULL ? (enum status)number_in(trouble, "status") : STATUS_OK;
}

static void
advise(json_t *advice, const struct facts *f, unsigned i, enum status status, bool answers)
{
	const struct slice name = topology_node_name(f->topology, i);
	struct buffer text = {0}, brief = {0};
	json_t *one = NULL;

	if (status == STATUS_DOWN && answers) {
		omit_for_people(add(advice, DOWN,
		    "%.*s is running, but some nodes cannot reach it. Check that all nodes have the same secret and that its peer port is open; the "
		    "logs have details",
		    (int)name.len, name.ptr));
	} else if (status == STATUS_DOWN) {
		remedy_for_down(f, i, &text);
		remedy_for_down_briefly(f, i, &brief);
		one = add(advice, DOWN, "%.*s", (int)text.len, buffer_bytes(&text).ptr);
		set_text(one, "brief", buffer_bytes(&brief));
	} else if (!topology_node(f->topology, i)->eligible) {
		remedy_for_drained(f, i, status == STATUS_OK, &text);
		one = add(advice, cause_bit(PROBLEM_DRAINED) | cause_bit(PROBLEM_FAILBACK_DELAYED),
		    "%.*s", (int)text.len, buffer_bytes(&text).ptr);
	}
	if (one != NULL)
		set_text(one, "node", name);
	buffer_fini(&text);
	buffer_fini(&brief);
}

/* It answers, and lacks a figure that later versions have. */
bool
is_old_node(json_t *stats, struct slice name)
{
	return node_figure(stats, name, "epoch") != NULL &&
	    node_figure(stats, name, "due_us") == NULL;
}

/* Tells which share of the keys has too few copies, and when that ends. LIVES: the nodes that are up and have caught up. */
static void
advise_copies(json_t *advice, const struct topology *t, const bool *lives, const char *next)
{
	unsigned replicas = topology_options(t)->replicas;
	uint64_t few = moves_short(t, lives);
	json_t *one;

	if (few == 0 || replicas == 0)
		return;
	if (replicas == 1)
		one = add(advice, DOWN, "%.1f%% of the keys have no replica%s", percent(few), next);
	else
		one = add(advice, DOWN, "%.1f%% of the keys have fewer than %u replicas%s",
		    percent(few), replicas, next);
	/* A durable cluster shows "reduced redundancy" instead. */
	if (topology_is_durable(t) && topology_members(t) > replicas)
		omit_for_people(one);
}

/* Any node may be a voter if STATS name none: before the first vote, and in release 0.2.0. */
static bool
may_vote(json_t *stats, struct slice node)
{
	const char *names = text_in(stats, "voter_names");

	if (names == NULL || *names == '\0')
		return true;
	while (*names != '\0') {
		size_t len = strcspn(names, ",");

		if (slice_equal(node, slice_of(names, len)))
			return true;
		names += len + (names[len] == ',');
	}
	return false;
}

/* If voters are down and the rest have no quorum, says which to start and returns true. No other
 * advice applies then, because failovers and membership changes need a quorum. */
static bool
advise_quorum(json_t *advice, json_t *troubles, const struct topology *t, json_t *stats)
{
	struct facts *facts = facts_from(t, stats);
	const bool lacks_quorum = outage_lacks_quorum(facts);
	char down[768];
	size_t len = 0;

	free(facts);
	if (!lacks_quorum)
		return false;
	for (unsigned i = 0; i < topology_count(t) && len < sizeof(down); i++) {
		struct slice name = topology_node_name(t, i);
		bool answers;

		if (status_of(troubles, t, i, &answers) == STATUS_DOWN && !answers &&
		    may_vote(stats, name))
			len += (size_t)snprintf(down + len, sizeof(down) - len, "%s%.*s",
			    len > 0 ? ", " : "", (int)name.len, name.ptr);
	}
	if (len > 0)
		(void)add(advice, OUTAGE,
		    "the cluster has no quorum, so all writes fail. Start these nodes, or restore the network to them: %s",
		    down);
	return len > 0;
}

/* The same if the keys of a durable cluster wait for a node. */
static bool
advise_awaited(json_t *advice, const struct topology *t, json_t *stats)
{
	json_t *remedy = durability_remedy(t, stats);

	if (remedy == NULL)
		return false;
	(void)add(advice, OUTAGE, "%s", json_string_value(remedy));
	json_decref(remedy);
	return true;
}

static void
advise_rollback(json_t *advice, json_t *stats)
{
	const char *phase = string_in(stats, "upgrade_phase");

	if (strcmp(phase, compat_phase_name(COMPAT_DROPPING)) == 0)
		(void)add(advice, cause_bit(PROBLEM_DOWNGRADED),
		    "Redis commands are refused, and ringctl downgrade has not finished. Repeat it before a rollback, "
		    "or accept Redis commands again with: ringctl upgrade");
	else if (strcmp(phase, compat_phase_name(COMPAT_CLOSED)) == 0)
		(void)add(advice, cause_bit(PROBLEM_DOWNGRADED),
		    "Redis commands are refused, because the cluster is prepared for a rollback to 0.2.0. "
		    "To accept them again, run: ringctl upgrade");
}

static void
advise_paused(json_t *advice, const struct topology *t)
{
	for (uint32_t left = topology_options(t)->paused; left != 0; left &= left - 1)
		(void)add(advice, cause_bit(PROBLEM_DATABASE_PAUSED),
		    "database %d is paused, so its commands fail. Repeat ringctl databases group or ungroup if it was interrupted",
		    __builtin_ctz(left));
}

/* Returns true if a change waits for the node NAME. Its trouble then has the remedy. */
static bool
advise_room(json_t *advice, json_t *stats, struct slice name)
{
	const char *reason = node_figure(stats, name, "cannot_store");

	if (room_awaited(stats, name) != NULL)
		return true;
	if (reason != NULL)
		set_text(add(advice, cause_bit(PROBLEM_REPLICA_INCOMPLETE),
			     "a failover could lose items, because %.*s " ROOM_TROUBLE,
			     (int)name.len, name.ptr, reason),
		    "node", name);
	return false;
}

json_t *
advice_of(json_t *troubles, const struct topology *t, json_t *stats)
{
	bool lives[TOPOLOGY_NODES_MAX], old = false, waits = false, late = false;
	json_t *advice = json_array();
	struct facts *facts;

	if (advise_awaited(advice, t, stats) || advise_quorum(advice, troubles, t, stats)) {
		(void)json_object_set_new(json_array_get(advice, 0), "is_outage", json_true());
		return advice;
	}
	facts = facts_from(t, stats);
	for (unsigned i = 0; i < topology_count(t); i++) {
		bool answers;
		enum status status = status_of(troubles, t, i, &answers);

		lives[i] = status != STATUS_DOWN && status != STATUS_CATCHING_UP;
		waits |= status == STATUS_DOWN && !topology_node(t, i)->replaced;
		late |= status == STATUS_CATCHING_UP;
		old |= is_old_node(stats, topology_node_name(t, i));
		if (!advise_room(advice, stats, topology_node_name(t, i)))
			advise(advice, facts, i, status, answers);
	}
	free(facts);
	if (late && !waits)
		omit_for_people(add(advice, 0,
		    "all keys will be fully replicated once every node has caught up; to wait for that, run: ringctl wait"));
	else
		advise_copies(advice, t, lives,
		    waits && !old
			? "; re-replication starts after --replace-after seconds if a majority of the nodes is up"
			: "");
	if (old)
		(void)add(advice, 0,
		    "a node runs version 0.1.0; zones and re-replication are unavailable until it is upgraded");
	advise_rollback(advice, stats);
	advise_paused(advice, t);
	return advice;
}

/* Returns how many replicas a key has in T, which may have too few nodes for --replicas. */
static unsigned
replicas_in(const struct topology *t)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	unsigned copies = topology_copies(t, 0, holders), wanted = topology_options(t)->replicas;

	return copies > wanted ? wanted : copies - (copies > 0);
}

void
advice_on_change(
    const struct options *o, const struct topology *now, const struct topology *next, json_t *stats)
{
	const unsigned before = replicas_in(now), after = replicas_in(next);
	const bool ends_failover = cluster_votes(now, stats) &&
	    !agreement_suits(next, highest_figure(now, stats, "authority") > 0);

	if (ends_failover)
		shared_pools_check_manual(o);
	moves_tell_ended(now, next);
	if (after < before && after == 0)
		(void)fputs(
		    "ringctl: warning: replication will end, so a node that fails loses its items\n",
		    stderr);
	else if (after < before && after < topology_options(next)->replicas)
		(void)fprintf(stderr,
		    "ringctl: warning: the remaining nodes can hold only %u of %u replicas\n",
		    after, (unsigned)topology_options(next)->replicas);
	if (ends_failover)
		(void)fputs(
		    "ringctl: warning: automatic failover will end; it requires replicas and three nodes (two with etcd)\n",
		    stderr);
}
