/* ringctl/commands/promote.c: `promote` gives up nodes of a durable cluster, and goes on with the best
 * copies that are left. server/membership/changes/promotion.h has the steps.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/buffer.h"
#include "cluster/agreement/best_copy.h"
#include "cluster/agreement/forced_map.h"
#include "cluster/node_names.h"
#include "ringctl/commands/commands.h"
#include "ringctl/commands/durability.h"
#include "ringctl/progress.h"
#include "ringctl/time_limit.h"

#define POLL_MS  20
#define PAUSE_MS 5000u /* the longest wait for a step while the nodes pause */
#define TRIES    5u
#define VOTERS   5u

static const struct {
	const char *name, *text;
} grades[] = {
    [COPY_NONE] = {"none", "has no copy, so ALL their items are lost"},
    [COPY_UNFINISHED] = {"unfinished",
	"had not finished its copy, so any or ALL of their items are lost"},
    [COPY_DAMAGED] = {"damaged",
	"has a damaged or outdated copy of unknown age, so ALL items can be missing or stale"},
    [COPY_OLD] = {"old", "has an old copy, so later writes and deletes are undone"},
    [COPY_COMPLETE] = {"complete", "has a complete copy"},
};

/* A node is up if it has OP. */
struct member {
	struct peer_client *op;
	struct topology *t;
	json_t *stats, *replication;
	const char *why;
	uint64_t planned; /* its incarnation when the plan was made */
};

struct promote {
	const struct options *o;
	struct topology *t; /* the newest that a node has */
	unsigned count;
	bool pauses;
	bool named[TOPOLOGY_NODES_MAX];
	struct member members[TOPOLOGY_NODES_MAX];
	struct survivors survivors;
	struct best_copies best;
};

/* ---------------------------------------------------------------- asking */

static uint64_t
stat_of(const struct member *m, const char *name)
{
	return figure_unsigned(text_in(m->stats, name), 0);
}

static uint64_t
highest(const struct promote *p, const char *name)
{
	uint64_t most = 0;

	for (unsigned i = 0; i < p->count; i++)
		if (stat_of(&p->members[i], name) > most)
			most = stat_of(&p->members[i], name);
	return most;
}

static void
forget(struct member *m)
{
	topology_free(&m->t);
	json_decref(m->stats);
	json_decref(m->replication);
	m->stats = m->replication = NULL;
}

static void
ask_member(void *promote, unsigned i)
{
	struct promote *p = promote;
	struct member *m = &p->members[i];

	forget(m);
	if (m->op == NULL)
		return;
	if (p->pauses)
		(void)peer_client_send(m->op, FRAME_JOB, 0, SLICE_LITERAL("halt pause"));
	if ((m->t = operator_topology(m->op, &m->why)) == NULL ||
	    (m->replication = operator_group_on(m->op, "replication", &m->why)) == NULL ||
	    (m->stats = operator_group_on(m->op, "promote", &m->why)) == NULL)
		operator_close(&m->op);
}

static void
open_member(void *promote, unsigned i)
{
	struct promote *p = promote;
	struct member *m = &p->members[i];
	const struct address a = address_of(topology_node(p->t, i));

	m->op = operator_open(p->o, &a, &m->why);
	if (m->op != NULL && m->op->handshake.theirs.node_id != topology_node(p->t, i)->id) {
		m->why = "another node has its address";
		operator_close(&m->op);
	}
	ask_member(p, i);
}

static void
close_members(struct promote *p)
{
	for (unsigned i = 0; i < p->count; i++) {
		operator_close(&p->members[i].op);
		forget(&p->members[i]);
	}
}

typedef bool member_test(const struct promote *p, const struct member *m);

/* Returns whether all nodes that are up pass TEST within MILLISECONDS. Renews their pause. */
static bool
await_members(struct promote *p, member_test *test, uint64_t milliseconds)
{
	const uint64_t end = monotonic_ms() + milliseconds;
	bool all = false;

	while (!all && monotonic_ms() < end) {
		rest(POLL_MS);
		in_parallel(p->count, ask_member, p);
		all = true;
		for (const struct member *m = p->members; m < p->members + p->count; m++)
			all &= m->op == NULL || test(p, m);
	}
	return all;
}

static bool
has_started(const struct promote *p UNUSED, const struct member *m)
{
	return stat_of(m, "incarnation") != 0 && !stat_of(m, "awaits_etcd");
}

/* The copies and the epochs of two clusters cannot be compared. */
static void
check_identity(const struct promote *p, unsigned i)
{
	const struct slice name = topology_node_name(p->t, i);
	const struct peer_client *one = p->members[i].op;

	for (unsigned j = 0; one != NULL && j < p->count; j++) {
		const struct slice other_name = topology_node_name(p->t, j);
		const struct peer_client *other = p->members[j].op;

		if (other != NULL &&
		    identity_conflicts(
			&one->handshake.theirs.identity, &other->handshake.theirs.identity))
			die(STATUS_REFUSED,
			    "nothing was changed: nodes %.*s and %.*s differ in the cluster's identity. "
			    "Stop the node with the wrong data directory; see their logs",
			    (int)name.len, name.ptr, (int)other_name.len, other_name.ptr);
	}
}

/* Asks all nodes of the newest topology. */
static void
gather(struct promote *p)
{
	for (bool is_newest = false; !is_newest;) {
		close_members(p);
		p->count = (unsigned)topology_count(p->t);
		in_parallel(p->count, open_member, p);
		for (unsigned i = 0; i < p->count; i++)
			check_identity(p, i);
		(void)await_members(p, has_started, (uint64_t)p->o->timeout);
		is_newest = true;
		for (struct member *m = p->members; m < p->members + p->count; m++) {
			if (m->op == NULL || topology_epoch(m->t) <= topology_epoch(p->t))
				continue;
			topology_free(&p->t);
			p->t = m->t;
			m->t = NULL;
			is_newest = false;
		}
	}
}

/* ---------------------------------------------------------------- the plan */

static _Noreturn void
refuse(const struct promote *p, unsigned i, const char *fault)
{
	const struct slice name = topology_node_name(p->t, i);
	const struct member *m = &p->members[i];

	die(STATUS_REFUSED, "nothing was changed: node %.*s %s%s%s%s", (int)name.len, name.ptr,
	    fault, m->op == NULL ? " (" : "", m->op == NULL ? m->why : "",
	    m->op == NULL ? ")" : "");
}

/* What the node I reports about the node J in `stats replication`. */
static long long
peer_stat(const struct promote *p, unsigned i, unsigned j, const char *name)
{
	return figure_number(
	    node_figure(p->members[i].replication, topology_node_name(p->t, j), name));
}

static bool
is_linked(const struct promote *p, unsigned i)
{
	for (unsigned j = 0; j < p->count; j++)
		if (peer_stat(p, j, i, "links") > 0)
			return true;
	return false;
}

static void
check_member(const struct promote *p, unsigned i)
{
	const struct topology_node *node = topology_node(p->t, i);
	const struct member *m = &p->members[i];
	const bool holds = node->eligible && !node->witness;

	if (m->op == NULL && is_linked(p, i))
		refuse(p, i,
		    "is connected to other nodes, but does not respond to ringctl. Stop it, or fix the connection");
	if (m->op == NULL && holds && !p->named[i])
		refuse(p, i, "is down too. Start it, or add it to the command");
	if (m->op == NULL)
		return;
	if (stat_of(m, "incarnation") == 0)
		refuse(p, i, "has no working keeper (the failover agent). Restart it");
	if (stat_of(m, "awaits_etcd"))
		refuse(p, i, "cannot reach etcd. Start etcd first; an empty one will do");
	if (p->named[i] && !stat_of(m, "incomplete"))
		refuse(p, i, "is up, and its data directory is intact. Leave it out");
	if (!p->named[i] && holds && stat_of(m, "incomplete"))
		refuse(p, i,
		    "is incomplete too. Start it with its data directory, or add it to the command");
}

static void
find_named(struct promote *p, const struct arguments *a)
{
	bool any_holds = false;

	memset(p->named, 0, sizeof(p->named));
	for (int i = 0; i < a->count; i++) {
		char *list = allocated(strdup(a->words[i])), *more = NULL;

		for (const char *name = strtok_r(list, ",", &more); name != NULL;
		     name = strtok_r(NULL, ",", &more))
			p->named[find_node(p->t, name)] = true;
		free(list);
	}
	for (unsigned i = 0; i < p->count; i++) {
		check_member(p, i);
		any_holds |= p->named[i] && topology_node(p->t, i)->eligible &&
		    !topology_node(p->t, i)->witness;
	}
	if (!any_holds && highest(p, "has_quorum"))
		die(STATUS_REFUSED,
		    "nothing was changed: no key waits for these nodes. Restart them, with empty data directories if necessary");
}

/* A node with an earlier topology has not begun to copy its new ranges. */
static void
describe_survivor(struct promote *p, unsigned i)
{
	struct member *m = &p->members[i];
	struct survivor *s = &p->survivors.nodes[i];

	m->planned = stat_of(m, "incarnation");
	*s = (struct survivor){.is_up = m->op != NULL,
	    .is_incomplete = stat_of(m, "incomplete") != 0,
	    .has_items = stat_of(m, "items") != 0,
	    .has_refused = stat_of(m, "lacks_writes") != 0,
	    .age = stat_of(m, "age")};
	for (unsigned j = 0; s->is_up && j < p->count; j++)
		s->learning.ranks[j] = topology_epoch(m->t) == topology_epoch(p->t)
		    ? (uint8_t)peer_stat(p, i, j, "learning")
		    : RANK_SUCCESSOR;
}

static void
plan(struct promote *p, const struct arguments *a)
{
	gather(p);
	if (!topology_is_durable(p->t))
		die(STATUS_REFUSED,
		    "promote applies only to a cluster in which --durable is in effect; use ringctl failover");
	find_named(p, a);
	p->survivors.topology = p->t;
	p->survivors.job_runs = highest(p, "job_runs") != 0;
	for (unsigned i = 0; i < p->count; i++)
		describe_survivor(p, i);
	topology_free(&p->best.next);
	if (highest(p, "voter") == 0 ||
	    !best_copies_choose(&p->best, &p->survivors, topology_epoch(p->t) + FORCED_EPOCHS))
		die(STATUS_REFUSED,
		    "nothing was changed: no node that is up can hold keys and vote. Start one, with an empty data directory if necessary");
}

static uint64_t
lost_points(const struct promote *p)
{
	uint64_t lost = RING_SPACE;

	for (unsigned i = 0; i < p->count; i++)
		lost -= p->best.shares[i][COPY_COMPLETE];
	return lost;
}

/* ---------------------------------------------------------------- asking the operator */

/* Prints which keys the node I serves from a copy of GRADE, and returns the same as JSON. */
static json_t *
tell_copy(const struct promote *p, unsigned i, enum copy_grade grade)
{
	const struct slice name = topology_node_name(p->t, i);
	const double share = (double)p->best.shares[i][grade] / (double)RING_SPACE;
	const uint64_t age = p->survivors.nodes[i].age + 1;
	const bool has_age =
	    grade == COPY_OLD || (grade == COPY_COMPLETE && !highest(p, "has_quorum"));
	char text[HUMAN_MAX];

	(void)fprintf(stderr, "%6.1f%% of the keys: %.*s %s%s%s\n", 100 * share, (int)name.len,
	    name.ptr, grades[grade].text, has_age ? "; its age is at most " : "",
	    has_age ? human_duration(text, age) : "");
	return json_pack("{s:o, s:s, s:f, s:o*}", "node", json_of(name), "copy", grades[grade].name,
	    "share", share, "max_age_seconds", has_age ? json_integer((json_int_t)age) : NULL);
}

static void
tell_risks(const struct promote *p)
{
	bool absent[TOPOLOGY_NODES_MAX] = {false};
	char names[NODE_NAMES_MAX];

	for (unsigned i = 0; i < p->count; i++)
		absent[i] =
		    p->members[i].op == NULL && !p->named[i] && !topology_node(p->t, i)->witness;
	if (lost_points(p) > 0 && *node_names(names, p->t, absent) != '\0')
		(void)fprintf(stderr,
		    "These nodes are down too, and may have better copies; start them first if you can: %s\n",
		    names);
	if (!highest(p, "has_quorum") && p->count > 1)
		(void)fputs(
		    "There is no quorum. If the missing nodes went on without these survivors, those writes are lost too.\n"
		    "Make sure that the missing nodes are stopped, and not merely unreachable.\n",
		    stderr);
}

/* Prints the plan to standard error, and returns the command's result. */
static json_t *
tell_losses(const struct promote *p)
{
	const double lost = (double)lost_points(p) / (double)RING_SPACE;
	json_t *copies = json_array();
	char names[NODE_NAMES_MAX];
	unsigned up = 0;

	(void)fprintf(stderr, "Giving up %s leaves %.1f%% of the keys without a complete copy.\n",
	    node_names(names, p->t, p->named), 100 * lost);
	for (enum copy_grade grade = 0; grade < COPY_GRADES; grade++)
		for (unsigned i = 0; i < p->count; i++)
			if (p->best.shares[i][grade] > 0)
				(void)json_array_append_new(copies, tell_copy(p, i, grade));
	tell_risks(p);
	for (unsigned i = 0; i < p->count; i++)
		up += p->members[i].op != NULL && !topology_node(p->t, i)->witness;
	return json_pack("{s:b, s:I, s:o, s:f, s:o, s:b, s:b}", "dry_run", p->o->dry_run, "epoch",
	    (json_int_t)topology_epoch(p->best.next), "given_up", chosen_nodes(p->t, p->named),
	    "lost", lost, "copies", copies, "quorum", highest(p, "has_quorum") != 0, "single_copy",
	    up < 2 && p->count > 1);
}

/* Idle connections may time out meanwhile, and a node may return. So all are asked again. */
static void
confirm(struct promote *p)
{
	close_members(p);
	require_consent();
	in_parallel(p->count, open_member, p);
}

/* ---------------------------------------------------------------- forcing the map */

static bool
has_halted(const struct promote *p UNUSED, const struct member *m)
{
	return stat_of(m, "halted") && !stat_of(m, "serves");
}

static bool
has_next(const struct promote *p, const struct member *m)
{
	return topology_epoch(m->t) >= topology_epoch(p->best.next) &&
	    stat_of(m, "map_epoch") >= topology_epoch(p->best.next);
}

static bool
serves(const struct promote *p, const struct member *m)
{
	return has_next(p, m) && stat_of(m, "serves");
}

static void
resume(struct promote *p)
{
	p->pauses = false;
	for (const struct member *m = p->members; m < p->members + p->count; m++)
		if (m->op != NULL)
			(void)operator_ask_for_job(m->op, SLICE_LITERAL("halt resume"));
}

static bool
is_as_planned(const struct promote *p)
{
	for (unsigned i = 0; i < p->count; i++) {
		const struct member *m = &p->members[i];

		if (stat_of(m, "incarnation") != m->planned || (m->op == NULL && is_linked(p, i)) ||
		    stat_of(m, "incomplete") != p->survivors.nodes[i].is_incomplete)
			return false;
	}
	return highest(p, "map_epoch") <= topology_epoch(p->t);
}

/* Returns the node that knows most of the last map. Two operators choose the same one. */
static const struct member *
find_decider(const struct promote *p)
{
	const struct member *decider = p->members;

	for (const struct member *m = p->members; m < p->members + p->count; m++)
		if (stat_of(m, "has_voters") != stat_of(decider, "has_voters")
			? stat_of(m, "has_voters") != 0
			: stat_of(m, "map_epoch") > stat_of(decider, "map_epoch"))
			decider = m;
	return decider;
}

static struct map *
request_of(const struct promote *p)
{
	struct map form = {0}, *map;

	for (unsigned i = 0; i < p->count; i++) {
		const struct topology_node *node = topology_node(p->best.next, i);
		const uint64_t voter = stat_of(&p->members[i], "voter");

		if (node->eligible)
			form.incarnations[i] = p->members[i].planned;
		if (voter != 0 && form.voter_count < VOTERS)
			form.voters[form.voter_count++] = (struct map_voter){node->id, voter};
	}
	(void)map_new(&map, p->best.next, &form);
	return allocated(map);
}

static void
send_request(const struct promote *p)
{
	struct map *map = request_of(p);
	struct buffer body = {0};

	buffer_append(&body, SLICE_LITERAL("promote "));
	buffer_append_u64(&body, map_epoch(map));
	buffer_append_u64(&body, lost_points(p));
	for (const struct member *m = p->members; m < p->members + p->count; m++)
		if (m->op != NULL)
			(void)operator_ask_for_job(m->op, buffer_bytes(&body));
	buffer_append(&body, map->bytes);
	(void)operator_ask_for_job(find_decider(p)->op, buffer_bytes(&body));
	buffer_fini(&body);
	map_free(&map);
}

/* A node may have to resync before it serves its keys. */
static bool
await_service(struct promote *p)
{
	struct time_limit limit = time_limit_begin(p->o, p->o->wait);

	while (!await_members(p, serves, POLL_MS))
		if (time_limit_with_nodes_is_over(&limit))
			return false;
	return highest(p, "serves") != 0;
}

/* False, with nothing changed, if the plan is outdated. */
static bool
force(struct promote *p)
{
	p->pauses = true;
	if (!await_members(p, has_halted, PAUSE_MS) || !is_as_planned(p)) {
		resume(p);
		return false;
	}
	send_request(p);
	if (!await_members(p, has_next, PAUSE_MS))
		die(STATUS_REFUSED,
		    "not all nodes have applied the new topology. Check ringctl status, and repeat the command if keys still wait");
	rest((unsigned)highest(p, "lease_ms") * 9 / 8);
	resume(p);
	if (!await_service(p))
		die(STATUS_REFUSED,
		    "the nodes have the new topology, but do not all serve their keys yet. Check ringctl status");
	return true;
}

json_t *
run_promote(const struct options *o, const struct arguments *a, enum status *status)
{
	struct promote *p = allocated(calloc(1, sizeof(*p)));
	json_t *result;

	(void)status;
	need_operator(o, "promote");
	p->o = o;
	json_decref(client_cluster(o, &p->t));
	for (unsigned tries = 1;; tries++) {
		plan(p, a);
		result = tell_losses(p);
		if (!o->dry_run && !o->yes)
			confirm(p);
		if (o->dry_run || force(p))
			break;
		if (tries == TRIES)
			die(STATUS_REFUSED,
			    "nothing was changed: the cluster keeps changing; check ringctl status");
		(void)fputs("ringctl: the cluster has changed meanwhile; starting over\n", stderr);
		json_decref(result);
	}
	close_members(p);
	topology_free(&p->best.next);
	topology_free(&p->t);
	free(p);
	return result;
}

void
print_promote(json_t *result)
{
	if (json_is_true(json_object_get(result, "dry_run"))) {
		(void)puts("dry run: nothing was changed");
		return;
	}
	(void)printf("all keys are served again (epoch %lld)\n", number_in(result, "epoch"));
	if (json_is_true(json_object_get(result, "single_copy")))
		(void)puts("Writes reach only one disk until a second node is up.");
	(void)puts("Start any missing nodes with empty data directories, then run: ringctl wait");
}
