/* ringctl/commands/steps.c: changes the membership of a cluster without voters, and loses no item.
 *
 * ringctl does what voters do for a job (cluster/agreement/job.h):
 *
 *	wait until all nodes have resynced -> publish the next step -> ... -> publish the request
 *
 * Every step is a working topology, and its marks are all the state there is. So ringctl may be
 * interrupted at any time, and the same command goes on from there. If a step makes the cluster
 * large enough to vote, the voters take over.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/agreement/agreement.h"
#include "cluster/agreement/job.h"
#include "cluster/changes.h"
#include "ringctl/commands/commands.h"
#include "ringctl/commands/room.h"
#include "ringctl/time_limit.h"

#define POLL_MS     50
#define OFFER_MS    2000u  /* between offers of one step: see server/membership/repair/replace.h */
#define TELL_MS     5000u  /* between two lines about the progress */
#define FOUNDING_MS 15000u /* nodes that can vote have begun to after this time */

struct steps {
	const struct options *o;
	const struct arguments *a;
	struct topology *now;
	struct topology *wanted; /* the request, without the marks of unfinished steps */
	struct topology *goal;   /* the same without any marks */
	struct map_set moving;   /* see job_next_unvoted */
	struct time_limit time_limit;
};

static struct topology *
copy_of(const struct topology *t, uint64_t epoch)
{
	return list_with_nodes(t, topology_nodes(t), epoch);
}

/* Returns the node of T that has the id of NODE, or NULL. */
static const struct topology_node *
same_node(const struct topology *t, const struct topology_node *node)
{
	unsigned index;

	return topology_find_id(t, node->id, &index) ? topology_node(t, index) : NULL;
}

/* ---------------------------------------------------------------- what the nodes can do */

enum ability { NODE_SILENT, NODE_OLD, NODE_ABLE };

/* Before 0.3.0, a node removes the mark by which its items are copied ahead. Such a node does not
 * report its readiness either. */
static enum ability
ability_of(const struct options *o, const struct topology *t, unsigned index)
{
	const struct address a = address_of(topology_node(t, index));
	const char *why;
	json_t *resyncs = client_replication_at(o, topology_node(t, index), &why);
	json_t *figures = resyncs != NULL ? operator_group(o, &a, "", &why) : NULL;
	enum ability ability = NODE_SILENT;

	if (figures != NULL)
		ability = json_object_get(figures, "ready") != NULL ? NODE_ABLE : NODE_OLD;
	json_decref(resyncs);
	json_decref(figures);
	return ability;
}

/* Whether the nodes of T can take part, apart from those of SKIP. Says why not. */
static bool
are_able(const struct options *o, const struct topology *t, const struct topology *skip)
{
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);
		struct slice name = topology_node_name(t, i);
		enum ability ability;

		if (skip != NULL && same_node(skip, node) != NULL)
			continue;
		ability = ability_of(o, t, i);
		if (ability == NODE_ABLE || (ability == NODE_SILENT && !node->eligible))
			continue;
		(void)fprintf(stderr,
		    "ringctl: %.*s %s, so items cannot be copied ahead of this change, and reads may miss\n",
		    (int)name.len, name.ptr,
		    ability == NODE_OLD ? "runs a version before 0.3.0" : "is not responding");
		return false;
	}
	return true;
}

bool
will_vote(const struct options *o, const struct topology *t)
{
	bool will = agreement_suits(t, true);

	for (unsigned i = 0; will && i < topology_count(t); i++) {
		const struct address a = address_of(topology_node(t, i));
		const char *why, *authority;
		json_t *settings = client_group_at(o, &a, "settings", "failover", &why);

		authority = text_in(settings, "authority");
		will = settings != NULL && strcmp(string_in(settings, "failover"), "off") != 0 &&
		    agreement_suits(t, authority != NULL && strcmp(authority, "NULL") != 0);
		json_decref(settings);
	}
	return will;
}

/* ---------------------------------------------------------------- planning */

/* Whether the words A mention the node NAME. */
static bool
mentions(const struct arguments *a, struct slice name)
{
	for (int i = 1; i < a->count; i++)
		for (const char *at = a->words[i]; *at != '\0'; at += strspn(at, ", \t\n")) {
			if (strncmp(at, name.ptr, name.len) == 0 &&
			    strchr("=/@*#, \t\n", at[name.len]) != NULL)
				return true;
			at += strcspn(at, ", \t\n");
		}
	return false;
}

/* Finds the nodes that the steps may set aside and bring back, and takes their marks from the
 * request NEXT. Returns whether an interrupted command has left any of them set aside. */
static bool
find_moving(struct steps *s, const struct topology *next)
{
	struct topology_node nodes[TOPOLOGY_NODES_MAX];
	bool unfinished = false;

	for (unsigned i = 0; i < topology_count(next); i++) {
		const struct topology_node *before = same_node(s->now, topology_node(next, i));
		const bool resumes = before != NULL && before->replaced &&
		    mentions(s->a, topology_node_name(next, i)) &&
		    (topology_node(next, i)->eligible || strcmp(s->a->words[0], "set") != 0) &&
		    ability_of(s->o, next, i) == NODE_ABLE;

		nodes[i] = *topology_node(next, i);
		nodes[i].eligible |= resumes;
		if (before == NULL || before->eligible || resumes) {
			map_set_add(&s->moving, i);
			nodes[i].replaced = false;
		}
		unfinished |= resumes;
	}
	s->wanted = list_with_nodes(next, nodes, topology_epoch(next));
	s->goal = without_marks(next, topology_epoch(next));
	return unfinished;
}

/* Whether NEXT can follow NOW at once. Each new primary must have its items already. With other
 * weights, two nodes might exchange keys, and neither could wait for the other to release them. */
static bool
is_one_step(const struct topology *now, const struct topology *next)
{
	for (unsigned i = 0; topology_count(now) > 1 && i < topology_count(next); i++) {
		const struct topology_node *before = same_node(now, topology_node(next, i));

		if (before != NULL && before->weight != topology_node(next, i)->weight)
			return false;
	}
	return topology_same_pins(now, next) && changes_keep_owners(now, next);
}

/* Two processes with one name cannot both be members, so nothing can be copied between them. */
static bool
changes_address(const struct topology *now, const struct topology *next)
{
	for (unsigned i = 0; i < topology_count(next); i++) {
		const struct topology_node *before = same_node(now, topology_node(next, i));

		if (before != NULL && !is_same_place(before, topology_node(next, i)))
			return true;
	}
	return false;
}

/* Finds what follows NOW. JOB_GOES_ON: the step *NEXT. JOB_ENDS: the request. */
static enum job_step
find_next(const struct steps *s, struct topology *now, struct topology **next)
{
	enum job_step step = job_next_unvoted(now, s->goal, &s->moving, next);
	struct topology *after = NULL;

	if (step == JOB_GOES_ON &&
	    job_next_unvoted(*next, s->goal, &s->moving, &after) == JOB_ENDS) {
		topology_free(next);
		step = JOB_ENDS;
	}
	topology_free(&after);
	return step == JOB_ENDS && !changes_keep_owners(now, s->wanted) ? JOB_WAITS : step;
}

/* Plays all steps through. Some rings move keys between nodes that stay, which no mark prepares. */
static bool
reaches_goal(const struct steps *s)
{
	struct topology *now = copy_of(s->now, topology_epoch(s->now)), *next;
	enum job_step step;

	while ((step = find_next(s, now, &next)) == JOB_GOES_ON) {
		topology_free(&now);
		now = next;
	}
	topology_free(&now);
	return step == JOB_ENDS;
}

struct steps *
steps_new(const struct options *o, const struct arguments *a, const struct topology *now,
    const struct topology *next)
{
	struct steps *s = allocated(calloc(1, sizeof(*s)));
	bool needed;

	*s = (struct steps){.o = o, .a = a, .now = copy_of(now, topology_epoch(now))};
	needed = find_moving(s, next) ||
	    (topology_digest(now) != topology_digest(next) && !is_one_step(now, next));
	if (!needed || changes_address(now, next) || !reaches_goal(s) || !are_able(o, now, NULL) ||
	    !are_able(o, next, now))
		steps_free(&s);
	return s;
}

void
steps_free(struct steps **s)
{
	if (*s == NULL)
		return;
	topology_free(&(*s)->now);
	topology_free(&(*s)->wanted);
	topology_free(&(*s)->goal);
	free(*s);
	*s = NULL;
}

/* ---------------------------------------------------------------- waiting */

static void
offer(const struct steps *s, const struct topology *next)
{
	json_t *failed = json_array();

	(void)offer_list(s->o, s->now, next, failed);
	json_decref(failed);
}

/* Follows the marks that the nodes set themselves. Returns whether the nodes vote. */
static bool
look(struct steps *s)
{
	struct topology *theirs;
	json_t *stats = client_cluster_from(s->o, s->now, &theirs);
	bool votes;

	if (stats == NULL)
		return false;
	votes = cluster_votes(theirs, stats);
	json_decref(stats);
	if (topology_epoch(theirs) > topology_epoch(s->now)) {
		if (!votes &&
		    !(job_is_reached(theirs, s->now) && topology_same_pins(theirs, s->now)))
			die(STATUS_REFUSED, LIST_OVERTAKEN,
			    (unsigned long long)topology_epoch(theirs));
		topology_free(&s->now);
		s->now = theirs;
	} else {
		topology_free(&theirs);
	}
	return votes;
}

static bool
is_moving(const struct steps *s, const struct topology_node *node)
{
	unsigned index;

	return topology_find_id(s->goal, node->id, &index) && map_set_has(&s->moving, index);
}

/* Whether the next step may follow. If not, TEXT says what is missing. */
static bool
is_complete(const struct steps *s, char *text)
{
	struct map_set up = {{0}};

	for (unsigned i = 0; i < topology_count(s->now); i++)
		if (topology_node(s->now, i)->eligible || is_moving(s, topology_node(s->now, i)))
			map_set_add(&up, i);
	return have_resynced(s->o, s->now, &up, text);
}

/* Rests between two looks, and reports every now and then that ringctl waits for TEXT. */
static void
keep_waiting(struct steps *s, const char *text, uint64_t *tell)
{
	if (time_limit_with_nodes_is_over(&s->time_limit))
		die(STATUS_CATCHING_UP,
		    "the change is incomplete after %d s: still waiting for %s. Repeat the command to continue",
		    time_limit_seconds(&s->time_limit), text);
	if (monotonic_ms() >= *tell) {
		(void)fprintf(stderr, "ringctl: waiting for %s\n", text);
		*tell = monotonic_ms() + TELL_MS;
	}
	rest(POLL_MS);
}

/* Waits until the present step is complete. False if the nodes vote instead. A node may ask for one
 * more resync just after it has dropped stale items, so one good look is not enough. */
static bool
await_step(struct steps *s)
{
	const uint64_t founded = will_vote(s->o, s->now) ? monotonic_ms() + FOUNDING_MS : 0;
	uint64_t offered = monotonic_ms(), tell = monotonic_ms() + TELL_MS;
	char text[AWAITED_MAX] = "automatic failover to start";
	unsigned good = 0;

	while (!look(s)) {
		if (monotonic_ms() - offered >= OFFER_MS) {
			offer(s, s->now);
			offered = monotonic_ms();
		}
		good = monotonic_ms() >= founded && is_complete(s, text) ? good + 1 : 0;
		if (good == 2)
			return true;
		keep_waiting(s, text, &tell);
	}
	return false;
}

static bool
has_marks_of_steps(const struct steps *s)
{
	for (unsigned i = 0; i < topology_count(s->now); i++) {
		const struct topology_node *node = topology_node(s->now, i);

		if (is_moving(s, node) && (!node->eligible || node->replaced))
			return true;
	}
	return false;
}

/* ---------------------------------------------------------------- running */

/* The voters give the new nodes their keys. Whatever else is left becomes a job. */
static json_t *
leave_to_voters(struct steps *s, const struct plan *plan, enum status *status)
{
	uint64_t tell = monotonic_ms() + TELL_MS;

	while (has_marks_of_steps(s)) {
		keep_waiting(s, "the new nodes to catch up", &tell);
		(void)look(s);
	}
	if (!job_is_reached(s->now, s->goal) || !topology_same_pins(s->now, s->goal) ||
	    topology_digest(s->wanted) != topology_digest(s->goal))
		return change_nodes(s->o, s->a, status);
	return json_pack("{s:I, s:o, s:[], s:[], s:f, s:f}", "epoch",
	    (json_int_t)topology_epoch(s->now), "nodes", node_list(s->now), "not_told",
	    "without_it", "moved", plan->moved, "lost", 0.0);
}

static json_t *
give_request(const struct steps *s, const struct plan *plan, enum status *status)
{
	struct topology *last = copy_of(s->wanted, topology_epoch(s->now) + 1);
	json_t *result;

	keep_marks(s->o, s->now, &last);
	result = give_list(s->o, s->now, last, plan, status);
	topology_free(&last);
	return result;
}

json_t *
steps_run(struct steps *s, enum status *status)
{
	const struct plan plan = job_plan(s->now, s->goal);
	struct topology *next;

	if (!s->o->dry_run)
		await_comparisons(s->o, s->now);
	tell_plan(&plan);
	advice_on_change(s->o, s->now, s->goal, NULL);
	if (s->o->dry_run)
		return dry_run_result(s->wanted, &plan);
	s->time_limit = time_limit_begin(s->o, s->o->job_wait);
	if (topology_replaced(s->now) > 0)
		offer(s, s->now);
	while (await_step(s)) {
		const enum job_step step = find_next(s, s->now, &next);

		if (step != JOB_WAITS)
			room_check_heirs(s->o, s->now, step == JOB_ENDS ? s->wanted : next);
		if (step == JOB_ENDS)
			return give_request(s, &plan, status);
		if (step == JOB_WAITS)
			die(STATUS_REFUSED,
			    "the change is incomplete: a node was drained meanwhile, and the next step would lose items. Check ringctl status, then repeat "
			    "the command");
		offer(s, next);
		topology_free(&s->now);
		s->now = next;
	}
	return leave_to_voters(s, &plan, status);
}
