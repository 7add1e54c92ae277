/* ringctl/commands/room.c: see room.h. */
#include "ringctl/commands/room.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cluster/arcs.h"
#include "cluster/moves.h"
#include "ringctl/commands/commands.h"
#include "ringctl/commands/impact.h"
#include "ringctl/progress.h"

#define MEGABYTE 1048576.0

static double
figure(json_t *stats, struct slice node, const char *name)
{
	const char *text = node_figure(stats, node, name);

	return text != NULL ? strtod(text, NULL) : 0;
}

const char *
room_awaited(json_t *stats, struct slice name)
{
	return figure(stats, name, "awaits_room") > 0 ? node_figure(stats, name, "cannot_store")
						      : NULL;
}

bool
room_stops(json_t *stats, const struct topology *goal)
{
	for (unsigned i = 0; i < topology_count(goal); i++) {
		const struct slice name = topology_node_name(goal, i);
		const char *reason = room_awaited(stats, name);

		if (reason == NULL)
			continue;
		(void)fprintf(
		    stderr, "ringctl: %.*s " ROOM_TROUBLE "\n", (int)name.len, name.ptr, reason);
		return true;
	}
	return false;
}

void
room_check_heirs(const struct options *o, const struct topology *now, const struct topology *next)
{
	json_t *stats = o->force ? NULL : client_cluster_of(o, now);
	struct arcs arcs = arcs_of(now, next);

	while (stats != NULL && arcs_next(&arcs)) {
		uint16_t from, to;
		struct slice heir;
		const char *reason;

		if (topology_holders(now, (uint32_t)arcs.begin, &from, 1) == 0 ||
		    topology_holders(next, (uint32_t)arcs.begin, &to, 1) == 0 ||
		    topology_node(now, from)->id == topology_node(next, to)->id)
			continue;
		heir = topology_node_name(next, to);
		reason = node_figure(stats, heir, "cannot_store");
		if (reason != NULL &&
		    figure(stats, topology_node_name(now, from), "curr_items") > 0)
			die(STATUS_REFUSED,
			    "no keys were moved to %.*s, which " ROOM_TROUBLE
			    ". Then repeat the command, or use --force to accept the loss",
			    (int)heir.len, heir.ptr, reason);
	}
	json_decref(stats);
}

/* Returns `stats settings` of NODE, or NULL. */
static json_t *
settings_of(const struct options *o, const struct topology_node *node)
{
	const struct address a = address_of(node);
	const char *why;

	return client_group_at(o, &a, "settings", "eviction", &why);
}

static bool
never_evicts(const struct options *o, const struct topology_node *node)
{
	json_t *settings = settings_of(o, node);
	const bool never = strcmp(string_in(settings, "eviction"), "noeviction") == 0;

	json_decref(settings);
	return never;
}

/* The replicas that a write requires, according to the first node that is up and holds keys. */
static unsigned
replicas_needed(const struct options *o, json_t *stats, const struct topology *t)
{
	for (unsigned i = 0; i < topology_count(t); i++) {
		json_t *settings;
		uint64_t need;

		if (topology_node(t, i)->witness ||
		    node_figure(stats, topology_node_name(t, i), "own_bytes") == NULL)
			continue;
		settings = settings_of(o, topology_node(t, i));
		need = MAX(figure_unsigned(text_in(settings, "min_replicas"), 0),
		    figure_unsigned(text_in(settings, "sync_replicas"), 0));
		json_decref(settings);
		return (unsigned)need;
	}
	return 0;
}

/* The sum of the statistic NAME for each point of the ring. 0 if a node is down. */
static double
density_of(json_t *stats, const struct topology *t, const char *name)
{
	double sum = 0;

	for (unsigned i = 0; i < topology_count(t); i++) {
		if (node_figure(stats, topology_node_name(t, i), name) == NULL)
			return 0;
		sum += figure(stats, topology_node_name(t, i), name);
	}
	return sum / (double)RING_SPACE;
}

static void
check_memory(const struct options *o, json_t *impact, json_t *stats, const struct topology *now,
    const struct topology *goal)
{
	const double density = density_of(stats, now, "own_bytes");

	for (unsigned i = 0; density > 0 && i < topology_count(goal); i++) {
		const struct slice name = topology_node_name(goal, i);
		const double held = (double)moves_held(goal, i), needed = density * held,
			     limit = figure(stats, name, "limit_maxbytes");
		char some[HUMAN_MAX], all[HUMAN_MAX];
		unsigned before;
		double items;

		if (needed <= limit ||
		    !topology_find_id(now, topology_node(goal, i)->id, &before) ||
		    moves_held(goal, i) <= moves_held(now, before))
			continue;
		if (never_evicts(o, topology_node(now, before)))
			die(STATUS_REFUSED,
			    "nothing was changed: %.*s would need about %.0f MB of memory for its items, but has "
			    "%.0f MB and does not evict. Raise its -m, add a node or delete items first; --force "
			    "skips this check and can lose items",
			    (int)name.len, name.ptr, needed / MEGABYTE, limit / MEGABYTE);
		items = density_of(stats, now, "own_items") * held;
		impact_warn(impact,
		    "%.*s will evict items, about %s of %s with replicas: it needs about %.0f MB of "
		    "memory, but has %.0f MB",
		    (int)name.len, name.ptr,
		    human_count(some, (uint64_t)(items * (1 - limit / needed))),
		    human_count(all, (uint64_t)items), needed / MEGABYTE, limit / MEGABYTE);
	}
}

void
room_check_goal(const struct options *o, const struct topology *now, const struct topology *goal)
{
	json_t *stats = o->force ? NULL : client_cluster_of(o, now), *impact;
	unsigned need;

	if (stats == NULL)
		return;
	impact = impact_new();
	need = replicas_needed(o, stats, now);
	check_memory(o, impact, stats, now, goal);
	impact_add_replicas(impact, stats, now, need, goal, need);
	impact_confirm(o, impact);
	json_decref(impact);
	json_decref(stats);
}
