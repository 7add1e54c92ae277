/* ringctl/commands/give.c: gives the nodes a list as it is, and waits until they have it. */
#include <stdio.h>

#include "ringctl/commands/commands.h"

#define POLL_MS 50

/* A node that gains keys waits only briefly for their previous primaries to apply the topology, so
 * those get it first. */
enum turn { TURN_GIVES, TURN_OTHER, TURN_GAINS };

static enum turn
turn_of(const struct topology *now, const struct topology_node *node)
{
	const struct topology_node *before;
	unsigned index;

	if (!topology_find_id(now, node->id, &index))
		return node->eligible ? TURN_GAINS : TURN_GIVES;
	before = topology_node(now, index);
	if ((before->eligible && !node->eligible) || (!before->replaced && node->replaced))
		return TURN_GIVES;
	return node->eligible && !before->eligible ? TURN_GAINS : TURN_OTHER;
}

/* Offers NEXT to the node INDEX of T. Adds the node to FAILED if that fails. */
static bool
offer(const struct options *o, const struct topology *t, unsigned index,
    const struct topology *next, json_t *failed)
{
	const char *why = operator_offer(o, topology_node(t, index), next);

	if (why != NULL)
		(void)json_array_append_new(failed,
		    json_pack(
			"{s:o, s:s}", "name", json_of(topology_node_name(t, index)), "why", why));
	return why == NULL;
}

unsigned
offer_list(const struct options *o, const struct topology *now, const struct topology *next,
    json_t *failed)
{
	unsigned taken = 0, index;

	for (unsigned i = 0; i < topology_count(now); i++)
		if (!topology_find_id(next, topology_node(now, i)->id, &index))
			(void)offer(o, now, i, next, failed);
	for (unsigned turn = TURN_GIVES; turn <= TURN_GAINS; turn++)
		for (unsigned i = 0; i < topology_count(next); i++)
			if (turn_of(now, topology_node(next, i)) == turn)
				taken += offer(o, next, i, next, failed);
	return taken;
}

/* Whether two lists name the same nodes. Where these vote, they change the marks themselves. */
static bool
has_same_nodes(const struct topology *a, const struct topology *b)
{
	unsigned index;

	for (unsigned i = 0; i < topology_count(a); i++)
		if (!topology_find_id(b, topology_node(a, i)->id, &index) ||
		    !is_same_place(topology_node(a, i), topology_node(b, index)))
			return false;
	return topology_count(a) == topology_count(b);
}

/* Whether two topologies differ in nothing but their epochs and marks. */
static bool
has_same_layout(const struct topology *a, const struct topology *b)
{
	struct topology *plain_a = without_marks(a, 1), *plain_b = without_marks(b, 1);
	const bool same = topology_digest(plain_a) == topology_digest(plain_b);

	topology_free(&plain_a);
	topology_free(&plain_b);
	return same;
}

/* Whether the voters made T after they had accepted WANTED in place of BEFORE. */
static bool
follows_from(const struct topology *t, const struct topology *before, const struct topology *wanted)
{
	return has_same_nodes(t, wanted) &&
	    (!has_same_layout(t, before) || has_same_layout(before, wanted));
}

enum has { HAS_NOT, HAS, HAS_ANOTHER };

/* Whether the node has WANTED. Somebody else may have made another one at the same time: that takes the next epoch, or this one does.
 * Stops where WANTED has lost; or, where the nodes vote and change the list themselves, tells that they have another one. */
static enum has
has_topology(const struct options *o, const struct topology_node *node,
    const struct topology *before, const struct topology *wanted)
{
	const struct address a = address_of(node);
	struct topology *t = NULL;
	const char *why;
	json_t *stats = client_cluster_at(o, &a, &t, &why);
	bool votes = stats != NULL && t != NULL && cluster_votes(t, stats);
	enum has has = HAS_NOT;

	if (stats != NULL && t != NULL && topology_epoch(t) >= topology_epoch(wanted)) {
		if (topology_digest(t) == topology_digest(wanted) ||
		    (votes && follows_from(t, before, wanted)))
			has = HAS;
		else if (topology_epoch(t) > topology_epoch(wanted) ||
		    (votes && has_same_nodes(t, wanted) &&
			topology_digest(t) != topology_digest(before)))
			has = HAS_ANOTHER;
	}
	if (has == HAS_ANOTHER && !votes)
		die(STATUS_REFUSED, LIST_OVERTAKEN, (unsigned long long)topology_epoch(t));
	json_decref(stats);
	topology_free(&t);
	return has;
}

enum blockage
blockage_of(json_t *stats, const struct topology *t)
{
	static char told[256];

	for (unsigned i = 0; stats != NULL && i < topology_count(t); i++) {
		const struct slice name = topology_node_name(t, i);
		const char *text = node_figure(stats, name, "change_blocked");

		if (text == NULL)
			continue;
		if (strncmp(text, told, sizeof(told) - 1) != 0)
			(void)fprintf(stderr, "ringctl: at %.*s, the change %s\n", (int)name.len,
			    name.ptr, text);
		(void)snprintf(told, sizeof(told), "%s", text);
		return strncmp(text, "waits", strlen("waits")) == 0 ? BLOCKAGE_WAITS
								    : BLOCKAGE_GIVEN_UP;
	}
	return BLOCKAGE_NONE;
}

/* The epoch of T may be over already. */
enum blockage
blockage_ask(const struct options *o, const struct topology *t)
{
	enum blockage blockage;
	json_t *stats = NULL;

	for (unsigned i = 0; stats == NULL && i < topology_count(t); i++) {
		const struct address a = address_of(topology_node(t, i));
		struct topology *theirs = NULL;
		const char *why;

		stats = client_cluster_at(o, &a, &theirs, &why);
		topology_free(&theirs);
	}
	blockage = blockage_of(stats, t);
	json_decref(stats);
	return blockage;
}

/* Waits until the nodes of T have it; adds who has not in time to LATE. False where they have another one. */
static bool
wait_all(
    const struct options *o, const struct topology *before, const struct topology *t, json_t *late)
{
	uint64_t end = monotonic_ms() + (uint64_t)o->timeout;

	for (unsigned i = 0; i < topology_count(t); i++) {
		struct slice name = topology_node_name(t, i);
		enum has has;

		while ((has = has_topology(o, topology_node(t, i), before, t)) == HAS_NOT &&
		    (monotonic_ms() < end || blockage_ask(o, before) == BLOCKAGE_WAITS))
			rest(POLL_MS);
		if (has == HAS_ANOTHER)
			return false;
		if (has == HAS_NOT)
			(void)json_array_append_new(late, json_of(name));
	}
	return true;
}

json_t *
give_list(const struct options *o, const struct topology *now, const struct topology *next,
    const struct plan *plan, enum status *status)
{
	json_t *failed = json_array(), *late = json_array();
	unsigned taken = offer_list(o, now, next, failed);
	const struct topology *holds = taken > 0 ? next : now;

	if (taken > 0 && !wait_all(o, now, next, late))
		*status = STATUS_LISTS;
	else if (taken == 0 || json_array_size(late) > 0)
		*status = STATUS_REFUSED;
	else if (plan->moved > 0)
		(void)fprintf(stderr,
		    "ringctl: items are moving to their new nodes; run ringctl wait to wait for completion\n");
	return json_pack("{s:I, s:o, s:o, s:o, s:f, s:f}", "epoch",
	    (json_int_t)topology_epoch(holds), "nodes", node_list(holds), "not_told", failed,
	    "without_it", late, "moved", plan->moved, "lost", plan->lost);
}
