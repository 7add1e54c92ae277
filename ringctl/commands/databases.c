/* ringctl/commands/databases.c: lists the grouped Redis databases, and groups or ungroups one.
 *
 * server/membership/changes/regroup.h describes the three steps. Each follows from the topology that all
 * nodes have, and is valid only as the very next epoch. So a failover in between causes another
 * look at the nodes, and an interrupted command can be repeated. Resuming is safe after any step.
 */
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/key_name.h"
#include "base/number.h"
#include "cluster/compat_state.h"
#include "ringctl/commands/commands.h"
#include "ringctl/commands/durability.h"
#include "ringctl/time_limit.h"

#define POLL_MS     5
#define REOFFER_MS  250u
#define PROBLEM_MAX 512u

struct change {
	const struct options *o;
	uint32_t databases; /* a bit for each */
	enum grouping goal;
	struct topology *t; /* the latest that any node has */
	struct node_view {
		struct peer_client *op; /* stays open, which keeps the pause short */
		uint64_t id;            /* of OP's node */
		struct topology *t;
		json_t *stats; /* NULL if the node did not answer, for the reason WHY */
		const char *why;
	} nodes[TOPOLOGY_NODES_MAX];
	uint64_t offered_epoch, offered_at;
	char problem[PROBLEM_MAX];
};

/* In rising order of weight. */
enum finding { FOUND_READY, FOUND_LATE, FOUND_OBSTACLE };

/* ---------------------------------------------------------------- asking the nodes */

static bool
is_switched(const struct change *c)
{
	return (topology_options(c->t)->grouped & c->databases) ==
	    (c->goal == GROUPING_ON ? c->databases : 0);
}

static uint32_t
paused_of(const struct change *c)
{
	return topology_options(c->t)->paused & c->databases;
}

static void
ask_node(void *change, unsigned i)
{
	struct change *c = change;
	const struct topology_node *node = topology_node(c->t, i);
	const struct address a = address_of(node);
	struct node_view *view = &c->nodes[i];

	view->t = view->op != NULL && view->id == node->id ? operator_topology(view->op, &view->why)
							   : NULL;
	if (view->t == NULL) {
		operator_close(&view->op);
		view->id = node->id;
		if ((view->op = operator_open(c->o, &a, &view->why)) != NULL)
			view->t = operator_topology(view->op, &view->why);
	}
	view->stats = view->t != NULL ? operator_group_on(view->op, "regroup", &view->why) : NULL;
	if (view->stats == NULL)
		operator_close(&view->op);
}

static uint64_t
figure(const struct node_view *view, const char *name)
{
	return (uint64_t)figure_number(text_in(view->stats, name));
}

/* Whether node I is ready for the next step. If not, TEXT says why. */
static enum finding
judge_node(const struct change *c, unsigned i, char text[PROBLEM_MAX])
{
	const struct node_view *view = &c->nodes[i];
	const struct slice name = topology_node_name(c->t, i);
	const bool counts = !is_switched(c) && c->goal != GROUPING_DISCARD;

	if (view->stats == NULL) {
		(void)snprintf(text, PROBLEM_MAX,
		    "cannot reach node %.*s: %s. Start or remove the node", (int)name.len, name.ptr,
		    view->why);
		return is_switched(c) ? FOUND_READY : FOUND_OBSTACLE;
	}
	if (text_in(view->stats, "regroup_epoch") == NULL) {
		(void)snprintf(text, PROBLEM_MAX,
		    "node %.*s runs a release before 0.3.0; upgrade it first", (int)name.len,
		    name.ptr);
		return is_switched(c) ? FOUND_READY : FOUND_OBSTACLE;
	}
	if (figure(view, "regroup_epoch") != topology_epoch(c->t) ||
	    topology_digest(view->t) != topology_digest(c->t) ||
	    (counts && figure(view, "regroup_exact") == 0)) {
		(void)snprintf(text, PROBLEM_MAX,
		    "timed out waiting for node %.*s; check ringctl status", (int)name.len,
		    name.ptr);
		return FOUND_LATE;
	}
	if (!counts || (figure(view, "regroup_occupied") & c->databases) == 0)
		return FOUND_READY;
	(void)snprintf(text, PROBLEM_MAX,
	    "database %d is not empty. Stop its clients, and delete its keys with FLUSHDB",
	    __builtin_ctz(c->databases));
	return FOUND_OBSTACLE;
}

/* Asks all nodes, and adopts the latest topology. */
static enum finding
survey(struct change *c)
{
	const unsigned count = (unsigned)topology_count(c->t);
	enum finding worst = FOUND_READY;

	in_parallel(count, ask_node, c);
	for (unsigned i = 0; i < count; i++) {
		char text[PROBLEM_MAX];
		const enum finding finding = judge_node(c, i, text);

		if (finding > worst) {
			worst = finding;
			(void)snprintf(c->problem, PROBLEM_MAX, "%s", text);
		}
	}
	for (struct node_view *view = c->nodes; view < c->nodes + count; view++) {
		if (view->t != NULL && topology_epoch(view->t) > topology_epoch(c->t) &&
		    slice_equal(
			topology_options(view->t)->cluster, topology_options(c->t)->cluster)) {
			topology_free(&c->t);
			c->t = view->t;
			view->t = NULL;
			worst = FOUND_LATE;
		}
		topology_free(&view->t);
		json_decref(view->stats);
	}
	return worst;
}

/* ---------------------------------------------------------------- the steps */

/* Offers the next step, or with RESUMES the last one. */
static void
offer_step(struct change *c, bool resumes)
{
	struct topology_options options = *topology_options(c->t);
	struct topology *next;

	if (++options.epoch == c->offered_epoch && monotonic_ms() - c->offered_at < REOFFER_MS)
		return;
	if (resumes)
		options.paused &= ~c->databases;
	else if (paused_of(c) != c->databases)
		options.paused |= c->databases;
	else if (c->goal == GROUPING_ON)
		options.grouped |= c->databases;
	else
		options.grouped &= ~c->databases;
	if (topology_of_nodes(&next, &options, topology_nodes(c->t), topology_count(c->t)) !=
	    TOPOLOGY_OK)
		die(STATUS_REFUSED,
		    "cannot create the new topology: a size or epoch limit was reached");
	for (unsigned i = 0; i < topology_count(c->t); i++)
		if (c->nodes[i].op != NULL)
			(void)peer_client_send(
			    c->nodes[i].op, FRAME_TOPOLOGY, 0, topology_encode(next));
	topology_free(&next);
	c->offered_epoch = options.epoch;
	c->offered_at = monotonic_ms();
}

/* A node counts its keys in the scan after a topology change. Once Ctrl-C is pending, the progress of
 * that scan no longer extends the limit. */
static bool
is_overdue(struct time_limit *limit)
{
	sigset_t pending;

	if (sigpending(&pending) == 0 && sigismember(&pending, SIGINT) == 1)
		return time_limit_is_over(limit, limit->count);
	return time_limit_with_nodes_is_over(limit);
}

/* Ends the pause if possible, and reports the problem. */
_Noreturn static void
give_up(struct change *c)
{
	const uint64_t end = monotonic_ms() + (uint64_t)c->o->timeout;
	char problem[PROBLEM_MAX];

	memcpy(problem, c->problem, PROBLEM_MAX);
	while ((paused_of(c) != 0 || c->offered_epoch > topology_epoch(c->t)) &&
	    monotonic_ms() < end) {
		offer_step(c, true);
		rest(POLL_MS);
		(void)survey(c);
	}
	if (paused_of(c) != 0)
		die(STATUS_REFUSED, "%s. Database %d stays paused until you repeat the command",
		    problem, __builtin_ctz(paused_of(c)));
	die(STATUS_REFUSED, "%s%s", is_switched(c) ? "" : "nothing was changed: ", problem);
}

/* Waits until all nodes are ready for the next step. */
static void
await_nodes(struct change *c, struct time_limit *limit)
{
	enum finding finding;

	while ((finding = survey(c)) == FOUND_LATE && !is_overdue(limit))
		rest(POLL_MS);
	if (finding != FOUND_READY)
		give_up(c);
}

/* Ctrl-C takes effect afterwards, so that it does not leave the database paused. */
static void
take_steps(struct change *c)
{
	struct time_limit limit = time_limit_begin(c->o, c->o->wait);
	sigset_t interrupt, before;

	(void)sigemptyset(&interrupt);
	(void)sigaddset(&interrupt, SIGINT);
	(void)pthread_sigmask(SIG_BLOCK, &interrupt, &before);
	for (await_nodes(c, &limit); !is_switched(c) || paused_of(c) != 0; await_nodes(c, &limit)) {
		if (is_overdue(&limit)) {
			(void)snprintf(c->problem, PROBLEM_MAX,
			    "timed out waiting for the next topology; check ringctl status");
			give_up(c);
		}
		offer_step(c, is_switched(c));
		rest(POLL_MS);
	}
	(void)pthread_sigmask(SIG_SETMASK, &before, NULL);
}

void
change_grouping(
    const struct options *o, struct topology **t, uint32_t databases, enum grouping goal)
{
	struct change c = {.o = o, .databases = databases, .goal = goal, .t = *t};
	struct time_limit limit = time_limit_begin(o, o->wait);
	enum status status;

	ASSERT(databases != 0);
	await_nodes(&c, &limit);
	if (!is_switched(&c)) {
		/* A primary that has yet to get its items would count too few. */
		await_comparisons(o, c.t);
		/* This keeps out nodes of 0.2.0, which cannot read the next topologies. */
		if (goal == GROUPING_ON)
			json_decref(run_upgrade(o, NULL, &status));
	}
	take_steps(&c);
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++)
		operator_close(&c.nodes[i].op);
	*t = c.t;
}

/* ---------------------------------------------------------------- the command */

static unsigned
parse_database(const struct arguments *a)
{
	uint32_t db;

	if (a->count != 2 ||
	    (strcmp(a->words[0], "group") != 0 && strcmp(a->words[0], "ungroup") != 0))
		die(STATUS_USAGE, "expected databases, databases group DB or databases ungroup DB");
	if (!number_parse_u32(slice_of_string(a->words[1]), &db) || db >= KEY_LOW_DATABASES)
		die(STATUS_USAGE, "invalid database %s: expected 1 to %u", a->words[1],
		    KEY_LOW_DATABASES - 1);
	if (db == 0)
		die(STATUS_USAGE,
		    "database 0 cannot be grouped or ungrouped, because memcached clients share it; use 1 to %u. "
		    "Only ringctl placement sharded --group=0 can group it",
		    KEY_LOW_DATABASES - 1);
	return db;
}

static void
check_cluster(json_t *stats, enum grouping goal)
{
	const char *phase = string_in(stats, "upgrade_phase");
	unsigned long long job;

	if (job_runs(stats, &job))
		die(STATUS_REFUSED,
		    "nothing was changed: a membership change is running; see ringctl jobs");
	if (goal == GROUPING_ON &&
	    (strcmp(phase, compat_phase_name(COMPAT_DROPPING)) == 0 ||
		strcmp(phase, compat_phase_name(COMPAT_CLOSED)) == 0))
		die(STATUS_REFUSED, "nothing was changed: " COMPAT_ROLLBACK_ERROR);
}

static json_t *
describe(const struct topology *t, unsigned db)
{
	const bool grouped = topology_groups(t, db);
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	const unsigned n =
	    grouped ? topology_holders(t, ring_group_point(db), holders, TOPOLOGY_HOLDERS_MAX) : 0;
	json_t *replicas = json_array();

	for (unsigned i = 1; i < n; i++)
		(void)json_array_append_new(replicas, json_of(topology_node_name(t, holders[i])));
	return json_pack("{s:i, s:b, s:b, s:o?, s:o}", "database", (int)db, "grouped", grouped,
	    "paused", topology_options(t)->paused >> db & 1, "primary",
	    n > 0 ? json_of(topology_node_name(t, holders[0])) : NULL, "replicas", replicas);
}

json_t *
databases_describe(const struct topology *t, uint32_t databases)
{
	json_t *list = json_array();

	for (unsigned db = 0; db < KEY_LOW_DATABASES; db++)
		if (databases >> db & 1)
			(void)json_array_append_new(list, describe(t, db));
	return list;
}

json_t *
run_databases(const struct options *o, const struct arguments *a, enum status *status)
{
	uint32_t databases = a->count > 0 ? 1u << parse_database(a) : 0;
	const enum grouping goal =
	    a->count > 0 && strcmp(a->words[0], "group") == 0 ? GROUPING_ON : GROUPING_OFF;
	struct topology *t;
	json_t *stats = client_cluster_if_any(o, &t), *result;

	(void)status;
	if (stats == NULL)
		die(STATUS_REFUSED,
		    "databases applies only to a cluster; a standalone server keeps all keys together");
	if (topology_is_single(t)) {
		if (a->count > 0 && goal == GROUPING_OFF)
			die(STATUS_REFUSED,
			    "nothing was changed: with --placement=single, all keys have one primary");
		databases = a->count > 0 ? databases : (1u << KEY_LOW_DATABASES) - 1;
	} else if (a->count > 0) {
		need_operator(o, "databases");
		check_cluster(stats, goal);
		durability_check_change(o, t, t);
		change_grouping(o, &t, databases, goal);
	} else {
		databases = topology_special_databases(t);
	}
	result = json_pack("{s:I, s:o}", "epoch", (json_int_t)topology_epoch(t), "databases",
	    databases_describe(t, databases));
	json_decref(stats);
	topology_free(&t);
	return result;
}

static void
print_database(json_t *one)
{
	json_t *replicas = json_object_get(one, "replicas");

	(void)printf("database %lld is %s", number_in(one, "database"),
	    json_is_true(json_object_get(one, "grouped")) ? "grouped" : "not grouped");
	if (text_in(one, "primary") != NULL)
		(void)printf(": primary %s", text_in(one, "primary"));
	for (size_t i = 0; i < json_array_size(replicas); i++)
		(void)printf(", replica %s", json_string_value(json_array_get(replicas, i)));
	(void)puts(json_is_true(json_object_get(one, "paused"))
		? " (paused until ringctl databases group or ungroup has finished)"
		: "");
}

void
print_databases(json_t *result)
{
	json_t *list = json_object_get(result, "databases");

	if (json_array_size(list) == 0)
		(void)puts("no database is grouped");
	for (size_t i = 0; i < json_array_size(list); i++)
		print_database(json_array_get(list, i));
}
