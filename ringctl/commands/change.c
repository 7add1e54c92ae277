/* ringctl/commands/change.c: gives the cluster another list of nodes, and says first what that does. Where the nodes vote that is a job, with which
 * they go on by themselves (jobs.c). Else:
 *
 *	the latest list that any node knows
 *	  -> the next one -> its new nodes answer -> nothing is lost by it -> all nodes get it
 *
 * If one topology is not enough to keep all items, ringctl takes the steps of a job itself
 * (steps.c). Otherwise, up to the last step nothing is changed. What would be lost is a share of the ring (cluster/moves.h), and as many
 * items as lie there on average.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/moves.h"
#include "ringctl/commands/commands.h"
#include "ringctl/commands/durability.h"
#include "ringctl/commands/room.h"
#include "ringctl/time_limit.h"

#define POLL_MS 50

/* ---------------------------------------------------------------- new nodes */

/* Refuses to call a running node by another name than it has itself: it would take itself for no member. */
static void
check_name(
    const struct topology_node *node, struct slice name, const struct topology *theirs, uint64_t id)
{
	struct slice self;
	unsigned index;

	if (id == node->id || !topology_find_id(theirs, id, &index))
		return;
	self = topology_node_name(theirs, index);
	die(STATUS_USAGE,
	    "the node at %.*s:%u is named %.*s and cannot be renamed to %.*s while it is running",
	    (int)node->host.len, node->host.ptr, node->port, (int)self.len, self.ptr, (int)name.len,
	    name.ptr);
}

/* Asks a node at both of its ports whether it can take part. NULL, or why not; *PORT is the one that is meant. */
static const char *
try_node(
    const struct options *o, const struct topology_node *node, struct slice name, unsigned *port)
{
	const struct address a = address_of(node);
	struct peer_client *op;
	struct topology *t;
	const char *why;
	json_t *stats;

	*port = node->peer_port;
	if ((op = operator_open(o, &a, &why)) == NULL)
		return why;
	if ((t = operator_topology(op, &why)) != NULL) {
		check_name(node, name, t, op->handshake.theirs.node_id);
		topology_free(&t);
		why = NULL;
	}
	operator_close(&op);
	if (why != NULL)
		return why;
	*port = node->port;
	if ((stats = client_cluster_at(o, &a, &t, &why)) == NULL)
		return why;
	json_decref(stats);
	topology_free(&t);
	return NULL;
}

void
check_new_nodes(const struct options *o, const struct topology *now, const struct topology *next)
{
	for (unsigned i = 0; i < topology_count(next); i++) {
		const struct topology_node *node = topology_node(next, i);
		struct slice name = topology_node_name(next, i);
		unsigned index, port;
		const char *why;

		if (topology_find_id(now, node->id, &index) &&
		    is_same_place(node, topology_node(now, index)))
			continue;
		if ((why = try_node(o, node, name, &port)) == NULL)
			continue;
		if (!o->force)
			die(STATUS_REFUSED,
			    "nothing was changed: cannot add node %.*s at %.*s, port %u%s: %s. Start the node first, with the cluster's secret and a --peers "
			    "list that includes it",
			    (int)name.len, name.ptr, (int)node->host.len, node->host.ptr, port,
			    port == node->peer_port ? " (peer port)" : "", why);
		(void)fprintf(stderr,
		    "ringctl: the new node %.*s is not responding on port %u: %s\n", (int)name.len,
		    name.ptr, port, why);
	}
}

/* Stops where NEXT has what a node that stays could not read. The nodes would make a plain list of it. */
static void
check_readers(const struct options *o, const struct topology *now, const struct topology *next)
{
	json_t *stats = topology_is_plain(next) ? NULL : client_cluster_of(o, now);
	unsigned index;

	for (unsigned i = 0; i < topology_count(now) && stats != NULL; i++) {
		struct slice name = topology_node_name(now, i);

		if (is_old_node(stats, name) &&
		    topology_find_id(next, topology_node(now, i)->id, &index))
			die(STATUS_REFUSED,
			    "nothing was changed: %.*s runs version 0.1.0, which does not support zones; upgrade it first",
			    (int)name.len, name.ptr);
	}
	json_decref(stats);
}

/* ---------------------------------------------------------------- what a change does */

/* About how many items the cluster has, copies not counted. */
static double
count_items(const struct topology *t, json_t *stats)
{
	double items = 0, held = 0;

	for (unsigned i = 0; i < topology_count(t); i++) {
		const char *text = node_figure(stats, topology_node_name(t, i), "curr_items");

		if (text == NULL)
			continue;
		items += strtod(text, NULL);
		held += (double)moves_held(t, i) / (double)RING_SPACE;
	}
	return held > 0 ? items / held : 0;
}

/* The id of the process that takes connections at the place of NODE; 0 where none does. */
static uint64_t
process_at(const struct options *o, const struct topology_node *node)
{
	const struct address a = address_of(node);
	const char *why;
	struct peer_client *op = operator_open(o, &a, &why);
	uint64_t incarnation = op != NULL ? op->handshake.theirs.incarnation : 0;

	operator_close(&op);
	return incarnation;
}

/* Finds the nodes that have another place by NEXT, and another process there: it has their name, but not their
 * items. */
static void
find_renewed(const struct options *o, const struct topology *now, const struct topology *next,
    struct moves_node *known)
{
	for (unsigned i = 0; i < topology_count(now); i++) {
		const struct topology_node *node = topology_node(now, i);
		uint64_t process;
		unsigned index;

		if (!topology_find_id(next, node->id, &index) ||
		    is_same_place(node, topology_node(next, index)))
			continue;
		process = process_at(o, node);
		known[i].renewed =
		    process == 0 || process != process_at(o, topology_node(next, index));
	}
}

/* What NEXT does for a cluster that has NOW. */
static struct plan
make_plan(const struct options *o, const struct topology *now, const struct topology *next)
{
	json_t *stats = client_cluster_of(o, now), *troubles;
	struct moves_node known[TOPOLOGY_NODES_MAX];
	struct plan plan = {0};
	struct moves moves;
	double items;

	if (stats == NULL)
		return plan;
	troubles = health_troubles(o, now, stats, true);
	health_holders(troubles, now, known, &plan.changing);
	find_renewed(o, now, next, known);
	moves_between(now, next, known, &moves);
	items = count_items(now, stats);
	plan.moved = (double)moves.moved / (double)RING_SPACE;
	plan.lost = items > 0 ? (double)moves.lost / (double)RING_SPACE : 0;
	plan.items = (uint64_t)(items * plan.lost + 0.999);
	json_decref(troubles);
	json_decref(stats);
	return plan;
}

void
tell_plan(const struct plan *plan)
{
	(void)fprintf(stderr,
	    "ringctl: %.1f%% of the keys will be copied to a node that does not have them; ",
	    100 * plan->moved);
	if (plan->lost > 0)
		(void)fprintf(stderr, "%.1f%% would be lost (about %llu items)\n", 100 * plan->lost,
		    (unsigned long long)plan->items);
	else
		(void)fprintf(stderr, "no items will be lost\n");
}

/* Says what NEXT does. Refuses it where items would be lost, once no node that catches up can change that. */
static struct plan
check_plan(const struct options *o, const struct topology *now, const struct topology *next)
{
	struct time_limit time_limit = time_limit_begin(o, o->wait);
	struct plan plan;
	bool told = false;
	json_t *stats;

	while ((plan = make_plan(o, now, next)).lost > 0 && plan.changing && !o->force &&
	    !o->dry_run && !time_limit_with_nodes_is_over(&time_limit)) {
		if (!told)
			(void)fprintf(stderr,
			    "ringctl: waiting for nodes to catch up so that no items are lost (up to %d s)\n",
			    o->wait);
		told = true;
		rest(POLL_MS);
	}
	tell_plan(&plan);
	stats = client_cluster_of(o, now);
	advice_on_change(o, now, next, stats);
	json_decref(stats);
	if (plan.lost > 0 && !o->force && !o->dry_run)
		die(STATUS_REFUSED,
		    "nothing was changed: these keys would move off every node that has them%s. Change fewer nodes at a time with ringctl wait in "
		    "between, or add replicas. Use --force to accept the loss",
		    plan.changing ? ", and nodes are still catching up" : "");
	return plan;
}

/* Has the nodes that own nothing by NOW, and do not have what it gives them, own nothing by *NEXT either. A list that somebody
 * has written down does not know of a failover, and nobody could write the keys of a node that is down. */
void
keep_marks(const struct options *o, const struct topology *now, struct topology **next)
{
	json_t *stats = client_cluster_of(o, now), *troubles;
	struct moves_node known[TOPOLOGY_NODES_MAX] = {0};
	bool changing;

	if (stats != NULL) {
		troubles = health_troubles(o, now, stats, true);
		health_holders(troubles, now, known, &changing);
		json_decref(troubles);
		json_decref(stats);
	}
	for (unsigned i = 0; i < topology_count(now); i++) {
		struct slice name = topology_node_name(now, i);
		struct topology *marked;
		unsigned index;

		if (topology_node(now, i)->eligible || known[i].has ||
		    !topology_find_id(*next, topology_node(now, i)->id, &index) ||
		    !topology_node(*next, index)->eligible)
			continue;
		marked = marked_list(*next, index, true, topology_epoch(*next));
		topology_free(next);
		*next = marked;
		(void)fprintf(stderr,
		    "ringctl: %.*s stays drained because it does not have its items. To fail back, run: ringctl failover --back %.*s\n",
		    (int)name.len, name.ptr, (int)name.len, name.ptr);
	}
}

/* Gives *NEXT the mark of its nodes that NOW has: they are replaced as long as they are away, and take the mark away
 * themselves. */
static void
keep_replaced(struct topology **next, const struct topology *now)
{
	struct topology_node nodes[TOPOLOGY_NODES_MAX];
	struct topology *marked;
	unsigned index;

	for (unsigned i = 0; i < topology_count(*next); i++) {
		nodes[i] = *topology_node(*next, i);
		nodes[i].awaited = false;
		if (!topology_find_id(now, nodes[i].id, &index))
			continue;
		nodes[i].replaced |= topology_node(now, index)->replaced;
		nodes[i].awaited = topology_node(now, index)->awaited;
	}
	marked = list_with_nodes(*next, nodes, topology_epoch(*next));
	topology_free(next);
	*next = marked;
}

json_t *
list_is_so_already(const struct topology *t)
{
	(void)fprintf(stderr, "ringctl: the topology is already as requested\n");
	return json_pack(
	    "{s:I, s:o}", "epoch", (json_int_t)topology_epoch(t), "nodes", node_list(t));
}

json_t *
dry_run_result(const struct topology *next, const struct plan *plan)
{
	return json_pack("{s:b, s:I, s:o, s:f, s:f}", "dry_run", 1, "epoch",
	    (json_int_t)topology_epoch(next), "nodes", node_list(next), "moved", plan->moved,
	    "lost", plan->lost);
}

/* ---------------------------------------------------------------- the whole change */

static void
check_words(const struct options *o, const struct arguments *a)
{
	static const char *const kinds[] = {
	    "set", "add", "remove", "replace", "weight", LIST_REPLICAS, LIST_MOVE};
	bool known = false;
	char command[32];

	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
		known |= strcmp(a->words[0], kinds[i]) == 0;
	if (!known || a->count < 2)
		die(STATUS_USAGE,
		    "usage: ringctl nodes [list | add NAME=HOST:PORT... | remove NAME... | replace NAME NEW=HOST:PORT | weight NAME=WEIGHT... | set LIST]");
	if (strcmp(a->words[0], "replace") == 0 && a->count != 3)
		die(STATUS_USAGE, "usage: ringctl nodes replace NAME NEW=HOST:PORT");
	(void)snprintf(command, sizeof(command), "nodes %s", a->words[0]);
	need_operator(o, command);
	(void)secret_of(o);
}

/* Waits until the node at the place of NODE, as --peers has it, owns keys. */
static void
await_owner(const struct options *o, const char *node)
{
	struct time_limit time_limit = time_limit_begin(o, o->wait);
	bool owns = false;

	while (!owns) {
		struct topology *now, *one;
		unsigned index;

		json_decref(client_cluster(o, &now));
		one = list_parse(now, node);
		owns = find_place(now, topology_node(one, 0), &index) &&
		    topology_node(now, index)->eligible;
		topology_free(&one);
		topology_free(&now);
		if (!owns && time_limit_with_nodes_is_over(&time_limit))
			die(STATUS_REFUSED,
			    "%s was added but has not caught up after %d s; repeat the command once it has",
			    node, time_limit_seconds(&time_limit));
		if (!owns)
			rest(POLL_MS);
	}
}

static json_t *give_changed(
    const struct options *o, const struct arguments *a, enum status *status);

/* A new node comes, and then one goes, so that no item has fewer copies meanwhile. */
static json_t *
replace_node(const struct options *o, const struct arguments *a, enum status *status)
{
	char add[] = "add", away[] = "remove";
	char *first[] = {add, a->words[2]}, *second[] = {away, a->words[1]};
	json_t *result = give_changed(o, &(struct arguments){2, first}, status);

	if (o->dry_run || *status != STATUS_OK)
		return result;
	json_decref(result);
	await_owner(o, a->words[2]);
	return change_nodes(o, &(struct arguments){2, second}, status);
}

/* Whether NOW is still the latest topology. A node clears its own marks after a resync, which is
 * also what ringctl waits for. Once it has got NOW from an operator, it keeps the `+` for a while. */
static bool
hold_topology(const struct options *o, const struct topology *now)
{
	struct topology *latest;
	bool is_latest;

	json_decref(client_cluster(o, &latest));
	for (unsigned i = 0; i < topology_count(now); i++) {
		const struct topology_node *node = topology_node(now, i);

		if (node->replaced && node->eligible && operator_offer(o, node, now) == NULL)
			(void)learn_from(o, node, &latest);
	}
	is_latest = topology_epoch(latest) <= topology_epoch(now);
	topology_free(&latest);
	return is_latest;
}

/* Publishes *NEXT as the topology that follows NOW. Without VOTES, returns NULL if another topology
 * has followed meanwhile. */
static json_t *
give_at_once(const struct options *o, const struct topology *now, struct topology **next,
    bool votes, enum status *status)
{
	struct plan plan;

	if (!o->dry_run)
		await_comparisons(o, now);
	if (!o->force)
		keep_marks(o, now, next);
	room_check_heirs(o, now, *next);
	plan = check_plan(o, now, *next);
	if (o->dry_run) {
		*status = plan.lost > 0 ? STATUS_REFUSED : STATUS_OK;
		return dry_run_result(*next, &plan);
	}
	if (!votes && !o->force && !hold_topology(o, now))
		return NULL;
	return give_list(o, now, *next, &plan, status);
}

/* Gives the nodes the list that A asks for, without a vote on the steps. */
static json_t *
give_changed(const struct options *o, const struct arguments *a, enum status *status)
{
	struct topology *now, *next;
	json_t *stats = client_cluster(o, &now), *result;
	const bool votes = cluster_votes(now, stats);
	struct steps *steps;

	next = next_list(now, a);
	latest_topology(o, stats, &now, next);
	json_decref(stats);
	topology_free(&next);
	next = next_list(now, a);
	keep_replaced(&next, now);
	durability_check_change(o, now, next);
	check_new_nodes(o, now, next);
	if (topology_digest(next) != topology_digest(now) || strcmp(a->words[0], "set") == 0)
		check_readers(o, now, next);
	room_check_goal(o, now, next);
	steps = votes || o->force ? NULL : steps_new(o, a, now, next);
	if (steps == NULL && strcmp(a->words[0], LIST_MOVE) == 0 && !topology_same_pins(now, next))
		die(STATUS_REFUSED,
		    "nothing was changed: the keys cannot be copied while a node is down or "
		    "catching up; see ringctl status");
	if (steps != NULL)
		result = steps_run(steps, status);
	else if (topology_digest(next) == topology_digest(now) && strcmp(a->words[0], "set") != 0)
		result = list_is_so_already(now);
	else
		result = give_at_once(o, now, &next, votes, status);
	steps_free(&steps);
	topology_free(&now);
	topology_free(&next);
	return result != NULL ? result : change_nodes(o, a, status);
}

/* What `nodes set` changes beside the nodes: a list may also say which of them own nothing (~). */
enum marks { MARKS_SAME, MARKS_DIFFER, MARKS_ALONE /* and nothing else does */ };

static enum marks
compare_marks(const struct options *o, const struct arguments *a)
{
	struct topology *now, *next, *plain_now, *plain_next;
	enum marks marks = MARKS_SAME;
	unsigned index;

	if (strcmp(a->words[0], "set") != 0)
		return MARKS_SAME;
	json_decref(client_cluster(o, &now));
	next = next_list(now, a);
	for (unsigned i = 0; i < topology_count(next); i++)
		if (topology_find_id(now, topology_node(next, i)->id, &index)
			? topology_node(now, index)->eligible != topology_node(next, i)->eligible
			: !topology_node(next, i)->eligible)
			marks = MARKS_DIFFER;
	plain_now = without_marks(now, 1);
	plain_next = without_marks(next, 1);
	if (topology_digest(plain_now) == topology_digest(plain_next))
		marks = MARKS_ALONE;
	topology_free(&plain_now);
	topology_free(&plain_next);
	topology_free(&now);
	topology_free(&next);
	return marks;
}

static struct topology *
list_of_words(const struct topology *now, const void *arguments)
{
	return next_list(now, arguments);
}

json_t *
change_nodes(const struct options *o, const struct arguments *a, enum status *status)
{
	struct topology *now;
	json_t *stats, *result;
	bool votes;

	check_words(o, a);
	stats = client_cluster(o, &now);
	votes = cluster_votes(now, stats);
	json_decref(stats);
	topology_free(&now);
	if (!votes || o->force) {
		if (strcmp(a->words[0], "replace") == 0)
			return replace_node(o, a, status);
		result = give_changed(o, a, status);
		if (*status != STATUS_LISTS || o->force)
			return result;
		/* The nodes have begun to vote, and decided another topology first. */
		json_decref(result);
		*status = STATUS_OK;
	}
	if (compare_marks(o, a) == MARKS_ALONE)
		return give_changed(o, a, status);
	result = change_by_job(o, list_of_words, a, status);
	if (o->dry_run || o->no_wait || *status != STATUS_OK || compare_marks(o, a) == MARKS_SAME)
		return result;
	json_decref(result);
	return give_changed(o, a, status);
}

json_t *
run_replicas(const struct options *o, const struct arguments *a, enum status *status)
{
	char first[] = LIST_REPLICAS, *words[] = {first, a->words[0]};

	return change_nodes(o, &(struct arguments){2, words}, status);
}

void
print_replicas(json_t *result)
{
	print_nodes(result);
}
