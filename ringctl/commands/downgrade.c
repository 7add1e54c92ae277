/* ringctl/commands/downgrade.c: `downgrade` prepares a cluster for nodes of release 0.2.0, and
 * `upgrade` opens it to Redis clients again. Both raise the state of cluster/compat_state.h on all
 * nodes, so either can be repeated after an interruption.
 */
#include <stdio.h>

#include "cluster/compat_state.h"
#include "ringctl/commands/commands.h"
#include "ringctl/time_limit.h"

#define POLL_MS 50

/* What the nodes report. A node of an older release has STATE 0. */
struct survey {
	const struct options *o;
	struct topology *t;
	struct node_report {
		uint32_t state;
		bool pending, has_pools;
		long long deleted;
		const char *why; /* not NULL if the node did not answer */
	} nodes[TOPOLOGY_NODES_MAX];
	uint32_t wanted; /* the state to give to the nodes */
};

static unsigned
count_of(const struct survey *s)
{
	return (unsigned)topology_count(s->t);
}

static void
ask_node(void *survey, unsigned i)
{
	struct survey *s = survey;
	const struct address a = address_of(topology_node(s->t, i));
	const char *why = NULL;
	json_t *stats = operator_group(s->o, &a, "compat", &why);

	s->nodes[i] = (struct node_report){(uint32_t)figure_number(text_in(stats, "compat_state")),
	    figure_number(text_in(stats, "compat_pending")) != 0,
	    figure_number(text_in(stats, "compat_pools")) != 0,
	    figure_number(text_in(stats, "compat_deleted")), stats == NULL ? why : NULL};
	json_decref(stats);
}

/* Asks all nodes, and returns the highest state. */
static uint32_t
ask_nodes(struct survey *s)
{
	uint32_t highest = COMPAT_STATE_FIRST;

	in_parallel(count_of(s), ask_node, s);
	for (unsigned i = 0; i < count_of(s); i++)
		if (s->nodes[i].state > highest)
			highest = s->nodes[i].state;
	return highest;
}

static void
require_answers(const struct survey *s, const char *remedy)
{
	for (unsigned i = 0; i < count_of(s); i++) {
		const struct slice name = topology_node_name(s->t, i);

		if (s->nodes[i].why != NULL)
			die(STATUS_REFUSED, "cannot reach node %.*s: %s. %s", (int)name.len,
			    name.ptr, s->nodes[i].why, remedy);
	}
}

static void
require_no_pools(const struct survey *s)
{
	for (unsigned i = 0; i < count_of(s); i++)
		if (s->nodes[i].has_pools)
			die(STATUS_REFUSED,
			    "release 0.2.0 has no pools. Remove them with ringctl pools remove, and "
			    "from the configuration files, then repeat the command");
}

static void
tell_node(void *survey, unsigned i)
{
	struct survey *s = survey;
	const struct address a = address_of(topology_node(s->t, i));
	struct peer_client *op;
	const char *why;

	if (s->nodes[i].state == 0 || s->nodes[i].state >= s->wanted)
		return;
	if ((op = operator_open(s->o, &a, &why)) != NULL)
		(void)peer_client_send(op, FRAME_COMPAT, s->wanted, SLICE_LITERAL(""));
	operator_close(&op);
}

/* Finds a node that has not finished the work of the wanted state. */
static bool
find_late(const struct survey *s, struct slice *name)
{
	for (unsigned i = 0; i < count_of(s); i++)
		if (s->nodes[i].state != 0 &&
		    (s->nodes[i].state < s->wanted || s->nodes[i].pending)) {
			*name = topology_node_name(s->t, i);
			return true;
		}
	return false;
}

static long long
deleted_of(const struct survey *s)
{
	long long sum = 0;

	for (unsigned i = 0; i < count_of(s); i++)
		sum += s->nodes[i].deleted;
	return sum;
}

/* Raises all nodes to STATE and waits for them. With a REMEDY, each node must answer. */
static void
reach(struct survey *s, uint32_t state, const char *remedy)
{
	struct time_limit time_limit = time_limit_begin(s->o, s->o->job_wait);
	struct slice name;

	s->wanted = state;
	for (bool first = true; find_late(s, &name); first = false) {
		if (!first && time_limit_is_over(&time_limit, (uint64_t)deleted_of(s)))
			die(STATUS_REFUSED,
			    "timed out waiting for node %.*s; check ringctl status, then repeat the command",
			    (int)name.len, name.ptr);
		in_parallel(count_of(s), tell_node, s);
		rest(POLL_MS);
		if (ask_nodes(s) > state)
			die(STATUS_REFUSED, "another ringctl upgrade or downgrade is running");
		if (remedy != NULL)
			require_answers(s, remedy);
	}
}

/* Returns the highest state of the cluster's nodes. */
static uint32_t
begin(struct survey *s, const char *command)
{
	json_t *stats = client_cluster_if_any(s->o, &s->t);

	if (stats == NULL)
		die(STATUS_REFUSED,
		    "%s applies only to a cluster; a standalone server needs no preparation",
		    command);
	need_operator(s->o, command);
	latest_topology(s->o, stats, &s->t, NULL);
	json_decref(stats);
	return ask_nodes(s);
}

json_t *
run_downgrade(const struct options *o, const struct arguments *a, enum status *status)
{
	static const char remedy[] = "Start or remove the node, then repeat the command";
	struct survey s = {.o = o};
	const uint32_t state = begin(&s, "downgrade");
	long long deleted = deleted_of(&s);

	(void)a;
	(void)status;
	if (state & COMPAT_HIGH_DATABASES)
		die(STATUS_REFUSED,
		    "the cluster has used a database above 15, so it cannot be rolled back; nothing was deleted. Restore a backup into a new cluster instead");
	if (topology_is_durable(s.t))
		die(STATUS_REFUSED,
		    "release 0.2.0 cannot be a member of a durable cluster; nothing was deleted. First restart each node with --no-durable");
	if (topology_kind(s.t) & RING_HASH_TAGS)
		die(STATUS_REFUSED,
		    "release 0.2.0 cannot be a member of a cluster with %s; nothing was deleted",
		    topology_is_single(s.t)                                ? "--placement=single"
			: ring_kind_base(topology_kind(s.t)) == RING_SLOTS ? "--ring=slots"
									   : "--hash-tags");
	if (topology_options(s.t)->pins.len > 0)
		die(STATUS_REFUSED,
		    "earlier releases cannot follow moved keys; nothing was deleted. First run ringctl move --undo --all");
	require_answers(&s, remedy);
	require_no_pools(&s);
	if (compat_phase(state) == COMPAT_MARKED || compat_phase(state) == COMPAT_DROPPING)
		reach(&s, compat_state_next(state, COMPAT_DROPPING), remedy);
	if (topology_special_databases(s.t) != 0) {
		change_grouping(o, &s.t, topology_special_databases(s.t), GROUPING_DISCARD);
		(void)ask_nodes(&s);
		require_answers(&s, remedy);
	}
	require_no_pools(&s); /* one may have been made before the nodes began to refuse that */
	reach(&s, compat_state_next(state, COMPAT_CLOSED), remedy);
	deleted = deleted_of(&s) > deleted ? deleted_of(&s) - deleted : 0;
	topology_free(&s.t);
	return json_pack("{s:s, s:I}", "phase", compat_phase_name(COMPAT_CLOSED), "deleted",
	    (json_int_t)deleted);
}

void
print_downgrade(json_t *result)
{
	const long long deleted = number_in(result, "deleted");

	(void)printf("deleted %lld item%s that release 0.2.0 cannot hold\n"
		     "the nodes can be rolled back now; Redis commands are refused until you run "
		     "ringctl upgrade\n",
	    deleted, deleted == 1 ? "" : "s");
}

json_t *
run_upgrade(const struct options *o, const struct arguments *a, enum status *status)
{
	const char *remedy = o->force
	    ? NULL
	    : "Start or remove the node. If it runs release 0.3.0 or later, you can use --force";
	struct survey s = {.o = o};
	const uint32_t state = begin(&s, "upgrade");
	unsigned answers = 0;

	(void)a;
	(void)status;
	for (unsigned i = 0; i < count_of(&s); i++) {
		const struct slice name = topology_node_name(s.t, i);

		answers += s.nodes[i].why == NULL;
		if (s.nodes[i].why == NULL && s.nodes[i].state == 0)
			die(STATUS_REFUSED,
			    "node %.*s runs a release before 0.3.0; upgrade it first",
			    (int)name.len, name.ptr);
	}
	if (remedy != NULL || answers == 0)
		require_answers(&s, remedy != NULL ? remedy : "No node has answered");
	reach(&s, compat_state_next(state, COMPAT_MARKED), remedy);
	topology_free(&s.t);
	return json_pack("{s:s}", "phase", compat_phase_name(COMPAT_MARKED));
}

void
print_upgrade(json_t *result)
{
	(void)result;
	(void)puts(
	    "the cluster accepts Redis commands, and rejects nodes of releases before 0.3.0");
}
