/* ringctl/commands/durability.c: see durability.h. */
#include "ringctl/commands/durability.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/agreement/agreement.h"
#include "cluster/arcs.h"
#include "cluster/health/remedy.h"
#include "cluster/holders.h"
#include "cluster/node_names.h"
#include "ringctl/commands/commands.h"
#include "ringctl/commands/config.h"
#include "ringctl/commands/findings.h"
#include "ringctl/commands/problems.h"
#include "ringctl/commands/survey.h"

#define REFUSED  "nothing was changed: "
#define TURN_OFF "To turn durability off, restart the nodes with --no-durable"

static const bool none[TOPOLOGY_NODES_MAX];

/* The arrays are by index in the topology. */
struct durability {
	bool lacks_option[TOPOLOGY_NODES_MAX], incomplete[TOPOLOGY_NODES_MAX];
	struct outage outage;
	bool learns[TOPOLOGY_NODES_MAX], replies_early[TOPOLOGY_NODES_MAX];
	bool lacks_writes[TOPOLOGY_NODES_MAX];
	bool evicts[TOPOLOGY_NODES_MAX], skips_journal[TOPOLOGY_NODES_MAX];
	bool is_limited;        /* some node evicts or skips the journal */
	long long ungrouped;    /* transactions */
	double underreplicated; /* share of the keys */
};

static bool
has_flag(const struct topology *t, json_t *stats, unsigned i, const char *name)
{
	return figure_number(node_figure(stats, topology_node_name(t, i), name)) != 0;
}

static bool
is_up(const struct topology *t, json_t *stats, unsigned i)
{
	return has_flag(t, stats, i, "epoch");
}

/* A learner does not report which copies it has finished, so it counts nowhere as a stand-in. */
static double
share_underreplicated(const struct durability *d, const struct topology *t)
{
	const unsigned members = topology_members(t);
	struct arcs arcs = arcs_of(t, t);
	uint64_t share = 0;

	while (arcs_next(&arcs)) {
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		const unsigned n = topology_copies(t, (uint32_t)arcs.begin, holders);
		const unsigned regular = topology_regular_copies(t, (uint32_t)arcs.begin);
		unsigned complete = 0;

		for (unsigned i = 0; i < n; i++) {
			const bool *lacks = i < regular ? d->lacks_writes : d->learns;

			complete += topology_node(t, holders[i])->eligible &&
			    !d->outage.awaited[holders[i]] && (i == 0 || !lacks[holders[i]]);
		}
		if (complete <= topology_options(t)->replicas && complete < members)
			share += arcs.end - arcs.begin;
	}
	return (double)share / (double)RING_SPACE;
}

static struct durability
examine(const struct topology *t, json_t *stats)
{
	struct facts *facts = facts_from(t, stats);
	struct durability d = {.outage = outage_of(facts)};

	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);
		const bool up = is_up(t, stats, i);

		d.lacks_option[i] = up && !has_flag(t, stats, i, "durable");
		d.incomplete[i] = has_flag(t, stats, i, "incomplete");
		d.replies_early[i] = !node->witness && has_flag(t, stats, i, "durable") &&
		    !has_flag(t, stats, i, "sync_always");
		d.evicts[i] = has_flag(t, stats, i, "evicting_pools");
		d.skips_journal[i] = has_flag(t, stats, i, "unjournaled_pools");
		d.is_limited |= d.evicts[i] || d.skips_journal[i];
		d.ungrouped +=
		    figure_number(node_figure(stats, topology_node_name(t, i), "txn_ungrouped"));
		d.lacks_writes[i] = has_flag(t, stats, i, "lacks_writes");
		d.learns[i] = has_flag(t, stats, i, "learning");
	}
	d.underreplicated = share_underreplicated(&d, t);
	free(facts);
	return d;
}

bool
durability_is_wanted(const struct topology *t, json_t *stats)
{
	return topology_is_durable(t) || highest_figure(t, stats, "durable") > 0;
}

/* ---------------------------------------------------------------- status */

struct trouble {
	const char *kind, *text; /* see findings.c */
};

/* Returns why the node I, if it is up, keeps the cluster from being healthy. Both texts are NULL if
 * it does not. */
static struct trouble
trouble_of(const struct durability *d, const struct topology *t, json_t *stats, unsigned i)
{
	const struct topology_node *node = topology_node(t, i);
	char names[NODE_NAMES_MAX];

	if (d->incomplete[i])
		return (struct trouble){"replica_incomplete",
		    "is incomplete: its data directory is empty, old or damaged"};
	if (has_flag(t, stats, i, "withheld"))
		return (struct trouble){
		    "recovering", "is recovering, and does not serve its keys yet"};
	if (!topology_is_durable(t)) {
		if (*node_names(names, t, d->lacks_option) != '\0' ||
		    !has_flag(t, stats, i, "voters"))
			return (struct trouble){};
		return (struct trouble){
		    "durability_not_in_effect", "is waiting for --durable to take effect"};
	}
	if (d->lacks_writes[i])
		return (struct trouble){"replica_incomplete",
		    "is incomplete: it has refused or missed writes, and has not copied them yet"};
	if (node->awaited || d->learns[i])
		return (struct trouble){"catching_up", "is catching up"};
	if (!node->eligible && !node->witness && d->underreplicated > 0)
		return (struct trouble){
		    "drained", "is drained or has failed over, so its copies do not count"};
	return (struct trouble){};
}

void
durability_add_troubles(json_t *troubles, const struct topology *t, json_t *stats)
{
	struct durability d;

	if (!durability_is_wanted(t, stats))
		return;
	d = examine(t, stats);
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct slice name = topology_node_name(t, i);
		const struct trouble found = trouble_of(&d, t, stats, i);

		if (is_up(t, stats, i) && found.text != NULL &&
		    find_by(troubles, "node", name) == NULL)
			(void)json_array_append_new(troubles,
			    json_pack("{s:o, s:i, s:s, s:s, s:s}", "node", json_of(name), "status",
				STATUS_CATCHING_UP, "text", found.text, "health", "ok", "kind",
				found.kind));
	}
}

json_t *
chosen_nodes(const struct topology *t, const bool *chosen)
{
	json_t *names = json_array();

	for (unsigned i = 0; i < topology_count(t); i++)
		if (chosen[i])
			(void)json_array_append_new(names, json_of(topology_node_name(t, i)));
	return names;
}

void
status_add_durability(json_t *status, const struct topology *t, json_t *stats)
{
	struct durability d;

	if (!durability_is_wanted(t, stats))
		return;
	d = examine(t, stats);
	(void)json_object_set_new(status, "durability",
	    json_pack("{s:b, s:b, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:f, s:f, s:I}",
		"in_effect", topology_is_durable(t), "limited",
		topology_is_durable(t) && d.is_limited, "evicting", chosen_nodes(t, d.evicts),
		"unjournaled", chosen_nodes(t, d.skips_journal), "without_option",
		chosen_nodes(t, d.lacks_option), "sync_second", chosen_nodes(t, d.replies_early),
		"awaited", chosen_nodes(t, d.outage.fails_over ? none : d.outage.awaited),
		"failing_over", chosen_nodes(t, d.outage.fails_over ? d.outage.awaited : none),
		"incomplete", chosen_nodes(t, d.incomplete), "learners", chosen_nodes(t, d.learns),
		"waiting", d.outage.waiting, "underreplicated", d.underreplicated,
		"ungrouped_transactions", (json_int_t)d.ungrouped));
}

/* Returns `stats GROUP` of a standalone server, or NULL. */
static json_t *
ask_standalone(const struct options *o, const char *group)
{
	struct survey s = {.group = group};

	survey_ask(&s, o);
	return s.answers[0];
}

/* Returns the names of the pools whose FIGURE in `stats pools` has VALUE. */
static json_t *
pools_with(json_t *pools, const char *figure, const char *value)
{
	json_t *names = json_array(), *found;
	const char *key;

	json_object_foreach(pools, key, found)
	{
		struct slice rest = slice_of_string(key), name;

		(void)slice_take_prefix(&rest, "pools:");
		name = slice_take_until(&rest, ':');
		if (slice_is(rest, figure) && strcmp(string_in(pools, key), value) == 0)
			(void)json_array_append_new(names, json_of(name));
	}
	return names;
}

void
status_add_standalone_durability(json_t *status, const struct options *o)
{
	json_t *settings = ask_standalone(o, "settings");
	json_t *pools =
	    strcmp(string_in(settings, "durable"), "yes") == 0 ? ask_standalone(o, "pools") : NULL;

	if (json_object_size(pools) > 0) {
		json_t *evicting = pools_with(pools, "evicts", "1"),
		       *unjournaled = pools_with(pools, "journal", "0");
		const bool is_limited =
		    json_array_size(evicting) + json_array_size(unjournaled) > 0;

		(void)json_object_set_new(status, "durability",
		    json_pack("{s:b, s:b, s:o, s:o, s:s}", "in_effect", true, "limited", is_limited,
			"evicting_pools", evicting, "unjournaled_pools", unjournaled, "sync",
			string_in(settings, "sync")));
	}
	json_decref(pools);
	json_decref(settings);
}

static void
print_names(json_t *durability, const char *key, const char *title)
{
	json_t *names = json_object_get(durability, key);

	if (json_array_size(names) == 0)
		return;
	(void)printf("  %s: ", title);
	config_print_names(names);
	(void)putchar('\n');
}

/* A problem explains the first and the last state, and has the remedy. */
static const char *
state_of(json_t *d)
{
	if (json_is_true(json_object_get(d, "limited")))
		return "LIMITED";
	if (!json_is_true(json_object_get(d, "in_effect")))
		return "NOT in effect";
	if (strcmp(string_in(d, "sync"), "second") == 0 ||
	    json_array_size(json_object_get(d, "sync_second")) > 0)
		return "in effect, but with --sync=second, a crash can undo the last writes";
	return "in effect";
}

/* Whether some nodes with items run with --sync=second, and others do not. */
static bool
has_mixed_syncs(json_t *status, json_t *d)
{
	json_t *nodes = json_object_get(status, "nodes");
	size_t count = 0;

	for (size_t i = 0; i < json_array_size(nodes); i++) {
		const char *role = text_in(json_array_get(nodes, i), "role");

		count += role != NULL && strcmp(role, "witness") != 0;
	}
	return json_array_size(json_object_get(d, "sync_second")) < count;
}

void
status_print_durability(json_t *status)
{
	json_t *d = json_object_get(status, "durability");
	const double few = json_real_value(json_object_get(d, "underreplicated"));
	const long long ungrouped = number_in(d, "ungrouped_transactions");

	if (d == NULL)
		return;
	(void)printf("durability: %s\n", state_of(d));
	print_names(d, "evicting", "nodes that evict items when they or a pool are full");
	print_names(d, "unjournaled", "nodes that have a pool with journal=no");
	print_names(d, "evicting_pools", "pools that evict items when they or the server are full");
	print_names(d, "unjournaled_pools", "pools with journal=no");
	print_names(d, "without_option", "nodes without --durable");
	if (status_is_verbose(status) || has_mixed_syncs(status, d))
		print_names(d, "sync_second", "nodes with --sync=second");
	if (few > 0)
		(void)printf(
		    "  reduced redundancy: up to %.1f%% of the keys have too few complete copies\n",
		    100 * few);
	if (ungrouped > 0)
		(void)printf(
		    "  transactions across hash tags, of which a crash can leave a part: %lld so far\n"
		    "  To refuse them, set --no-ungrouped-transactions\n",
		    ungrouped);
	/* The problems name these nodes too. */
	if (!status_is_verbose(status))
		return;
	print_names(d, "learners", "nodes that have yet to copy items");
	print_names(d, "failing_over", "failover in progress");
	print_names(d, "awaited", "awaited nodes");
	print_names(d, "incomplete", "incomplete nodes (empty, old or damaged data directory)");
}

json_t *
durability_remedy(const struct topology *t, json_t *stats)
{
	struct facts *facts = facts_from(t, stats);
	struct buffer text = {0};
	json_t *remedy;

	remedy_for_outage(facts, &text);
	remedy = text.len > 0 ? json_of(buffer_bytes(&text)) : NULL;
	buffer_fini(&text);
	free(facts);
	return remedy;
}

/* ---------------------------------------------------------------- changes */

static unsigned
count_eligible(const struct topology *t)
{
	unsigned count = 0;

	for (unsigned i = 0; i < topology_count(t); i++)
		count += topology_node(t, i)->eligible && !topology_node(t, i)->witness;
	return count;
}

/* A drain takes no steps, so the keys must have their next primaries already. */
static void
check_drains(const struct topology *now, const struct topology *next)
{
	bool stays[TOPOLOGY_NODES_MAX] = {false};
	unsigned index;

	for (unsigned i = 0; i < topology_count(now); i++)
		stays[i] = topology_node(now, i)->eligible &&
		    (!topology_find_id(next, topology_node(now, i)->id, &index) ||
			topology_node(next, index)->eligible);
	for (unsigned i = 0; i < topology_count(now); i++) {
		const struct slice name = topology_node_name(now, i);

		if (!stays[i] && moves_irreplaceable(now, i, stays) > 0)
			die(STATUS_REFUSED,
			    REFUSED "no replica could take over some keys of %.*s. "
				    "Drain one node at a time, with ringctl wait in between",
			    (int)name.len, name.ptr);
	}
}

void
durability_check_change(
    const struct options *o, const struct topology *now, const struct topology *next)
{
	struct topology *seen;
	json_t *stats, *remedy;

	if (!topology_is_durable(now) || (topology_count(now) == 1 && next == now))
		return;
	if (o->force)
		die(STATUS_REFUSED,
		    REFUSED "a durable cluster does not accept --force. "
			    "To give up a node whose data is gone, use ringctl promote");
	stats = client_cluster(o, &seen);
	if ((remedy = durability_remedy(seen, stats)) != NULL)
		die(STATUS_REFUSED, REFUSED "%s", json_string_value(remedy));
	if (topology_options(next)->replicas == 0)
		die(STATUS_REFUSED, REFUSED "a durable cluster requires a replica. " TURN_OFF);
	if (!agreement_suits(next, highest_figure(seen, stats, "authority") > 0))
		die(STATUS_REFUSED,
		    REFUSED "a durable cluster requires three nodes, or two with etcd. "
			    "Add a node or a witness first, or use ringctl nodes replace");
	if (topology_members(next) < 2 ||
	    (count_eligible(next) < 2 && count_eligible(next) < count_eligible(now)))
		die(STATUS_REFUSED,
		    REFUSED "no replica would be left to confirm writes. "
			    "Start, fail back or add another node first");
	check_drains(now, next);
	json_decref(stats);
	topology_free(&seen);
}
