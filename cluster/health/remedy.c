/* cluster/health/remedy.c: see remedy.h. */
#include "cluster/health/remedy.h"

#include <ctype.h>
#include <string.h>
#include <sys/param.h>

#include "cluster/moves.h"
#include "cluster/node_names.h"

/* The highest values that any node reports of the votes and of durability. */
static struct node_facts
highest(const struct facts *f)
{
	struct node_facts most = {0};

	for (const struct node_facts *n = f->nodes; n < f->nodes + f->count; n++) {
		most.voters = MAX(most.voters, n->voters);
		most.voters_heard = MAX(most.voters_heard, n->voters_heard);
		most.authority = MAX(most.authority, n->authority);
		most.withheld = MAX(most.withheld, n->withheld);
		most.durable = MAX(most.durable, n->durable);
	}
	return most;
}

/* False on a sidecar that has asked no node, or reaches none. */
static bool
knows_votes(const struct facts *f)
{
	for (unsigned i = 0; i < f->count; i++)
		if (f->nodes[i].state.ptr != NULL && !facts_is_down(f, i))
			return true;
	return false;
}

/* etcd counts as the only voter. */
static bool
can_fail_over(const struct facts *f)
{
	const struct node_facts most = highest(f);

	return most.voters > 0 && most.voters_heard > most.voters / 2;
}

/* There is no quorum, or no first vote. */
static bool
needs_votes(const struct facts *f)
{
	const struct node_facts most = highest(f);

	if (most.voters == 0)
		return f->count > 1 && most.withheld;
	return !most.authority && !can_fail_over(f);
}

static double
share_of(const struct topology *t, unsigned primary)
{
	static const bool none[TOPOLOGY_NODES_MAX];

	return (double)moves_irreplaceable(t, primary, none) / (double)RING_SPACE;
}

/* If a replica turns out to lack writes, the voters mark the node as awaited within seconds. */
static bool
fails_over(const struct facts *f, const bool *awaited)
{
	const struct topology *t = f->topology;
	bool can[TOPOLOGY_NODES_MAX];

	if (!topology_is_durable(t) || topology_awaited(t) > 0 || !can_fail_over(f))
		return false;
	for (unsigned i = 0; i < f->count; i++)
		can[i] = topology_node(t, i)->eligible && !awaited[i] && !f->nodes[i].lacks_writes;
	for (unsigned i = 0; i < f->count; i++)
		if (awaited[i] && moves_irreplaceable(t, i, can) > 0)
			return false;
	return true;
}

struct outage
outage_of(const struct facts *f)
{
	struct outage o = {.needs_votes = needs_votes(f)};

	o.waiting = o.needs_votes;
	for (unsigned i = 0; i < f->count; i++) {
		const bool is_missing = facts_is_down(f, i) || f->nodes[i].incomplete;

		o.awaited[i] = is_missing && (facts_is_serving(f, i) || o.needs_votes);
		if (!o.needs_votes && (o.awaited[i] || f->nodes[i].withheld))
			o.waiting += share_of(f->topology, i);
	}
	o.fails_over = fails_over(f, o.awaited);
	return o;
}

/* Appends WORDS, which end with a command, and its ARGUMENT as a shell needs it. */
static void
append_command(struct buffer *text, const char *words, struct slice argument)
{
	const char *quote = "";

	for (size_t i = 0; i < argument.len; i++)
		if (!isalnum((unsigned char)argument.ptr[i]) &&
		    strchr("_.,:@%+/-", argument.ptr[i]) == NULL)
			quote = "'";
	buffer_printf(text, "%s %s", words, quote);
	for (size_t i = 0; i < argument.len; i++)
		buffer_append(text,
		    argument.ptr[i] == '\'' ? SLICE_LITERAL("'\\''")
					    : slice_of(argument.ptr + i, 1));
	buffer_append(text, slice_of_string(quote));
}

void
remedy_for_outage(const struct facts *f, struct buffer *text)
{
	char names[NODE_NAMES_MAX];
	struct outage o;

	if (!knows_votes(f) || (!topology_is_durable(f->topology) && !highest(f).durable))
		return;
	o = outage_of(f);
	if (*node_names(names, f->topology, o.awaited) == '\0')
		return;
	if (o.fails_over) {
		buffer_printf(text,
		    "an automatic failover of %s is in progress, and keeps all confirmed writes. "
		    "Check again in a few seconds, and start any node that is down with its data directory",
		    names);
	} else if (topology_is_durable(f->topology)) {
		buffer_printf(text,
		    "%s%.1f%% of the keys are unavailable and wait for %s. Start each awaited node with its data directory. ",
		    o.needs_votes ? "the cluster has no quorum, so " : "", 100 * o.waiting, names);
		append_command(text,
		    "If that data is gone for good, see what would be lost with: ringctl promote",
		    slice_of_string(names));
	} else if (highest(f).voters == 0 && o.needs_votes) {
		buffer_printf(text,
		    "a new cluster with --durable serves no key until all nodes are up. Start %s",
		    names);
	}
}

static void
remedy_for_primary(const struct facts *f, unsigned node, bool is_brief, struct buffer *text)
{
	const struct slice name = topology_node_name(f->topology, node);
	const double percent = 100 * share_of(f->topology, node);

	if (can_fail_over(f)) {
		buffer_printf(text, "%s automatic failover is in progress for %.1f%% of the keys. ",
		    is_brief ? "An" : ", and an", percent);
		append_command(
		    text, "If it has not finished in a few seconds, run: ringctl failover", name);
		return;
	}
	buffer_printf(
	    text, "%s to %.1f%% of the keys fail. ", is_brief ? "Writes" : ", so writes", percent);
	if (topology_options(f->topology)->replicas > 0) {
		append_command(text, "Promote its replicas with: ringctl failover", name);
		append_command(text, "; or remove it permanently with: ringctl nodes remove", name);
	} else {
		append_command(
		    text, "Restart it, or remove it permanently with: ringctl nodes remove", name);
	}
}

bool
outage_lacks_quorum(const struct facts *f)
{
	const struct node_facts most = highest(f);

	if (most.authority)
		return false;
	if (most.voters > 0)
		return !can_fail_over(f);
	/* Before the first vote there are no voters to count. */
	return facts_causes(f) & (cause_bit(PROBLEM_NO_QUORUM) | cause_bit(PROBLEM_WAITING));
}

/* Failovers and membership changes need the voters. */
static bool
accepts_changes(const struct facts *f)
{
	if (highest(f).voters > 0)
		return can_fail_over(f);
	return knows_votes(f) && !outage_lacks_quorum(f);
}

/* TEXT ends with "NAME is down", unless the remedy IS_BRIEF. */
static void
append_for_down(const struct facts *f, unsigned node, bool is_brief, struct buffer *text)
{
	const struct slice name = topology_node_name(f->topology, node);
	const bool has_failed_over = !topology_node(f->topology, node)->eligible;
	const bool is_loading = f->nodes[node].load_total_bytes > 0;

	if (!is_loading && accepts_changes(f) && !has_failed_over && facts_is_primary(f, node)) {
		remedy_for_primary(f, node, is_brief, text);
		return;
	}
	if (has_failed_over)
		buffer_printf(text, "%s has failed over. ", is_brief ? "It" : " and");
	else if (!is_brief)
		buffer_printf(text, ". ");
	if (is_loading)
		buffer_printf(text, "It is loading its items; to wait for it, run: ringctl wait");
	else if (has_failed_over && topology_is_durable(f->topology))
		buffer_printf(text, "Restart it, with an empty data directory if its disk is lost");
	else if (accepts_changes(f) && has_failed_over)
		append_command(
		    text, "Restart it, or remove it permanently with: ringctl nodes remove", name);
	else
		buffer_printf(text, "Restart it, or restore the network to it");
}

void
remedy_for_down(const struct facts *f, unsigned node, struct buffer *text)
{
	buffer_append(text, topology_node_name(f->topology, node));
	buffer_printf(text, " is down");
	append_for_down(f, node, false, text);
}

void
remedy_for_down_briefly(const struct facts *f, unsigned node, struct buffer *text)
{
	append_for_down(f, node, true, text);
}

void
remedy_for_drained(const struct facts *f, unsigned node, bool has_caught_up, struct buffer *text)
{
	const struct slice name = topology_node_name(f->topology, node);

	buffer_append(text, name);
	if (f->nodes[node].failback_wait_seconds > 0)
		buffer_printf(text, " has caught up, and fails back in %llu s. To fail back now",
		    (unsigned long long)f->nodes[node].failback_wait_seconds);
	else if (has_caught_up)
		buffer_printf(text, " has caught up but is still drained. To fail back");
	else
		buffer_printf(text, " has failed over. If it does not fail back after catching up");
	append_command(text, ", run: ringctl failover --back", name);
}
