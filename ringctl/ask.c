/* ringctl/ask.c: asks all nodes of the cluster for a group of statistics at a time, and makes a list of what they tell. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/number.h"
#include "ringctl/ringctl.h"

static json_t *
ask_at(const struct answers *all, const struct address *a, const char **why)
{
	const struct options *o = all->patient != NULL ? all->patient : all->o;
	json_t *stats;

	if (all->at_peer_port == NULL)
		return client_group_at(o, a, all->group, all->figure, why);
	stats = client_port_group(o, a, all->group, why);
	if (stats == NULL && is_operator(o) && client_needs_secret(*why))
		return all->at_peer_port(o, a, all->group, why);
	return stats;
}

static void
ask(void *answers, unsigned i)
{
	struct answers *all = answers;
	const struct address a = address_of(topology_node(all->t, i));

	all->stats[i] = ask_at(all, &a, &all->why[i]);
}

void
answers_ask_one(struct answers *all)
{
	struct slice list = slice_of_string(all->o->server);
	struct address a;

	while (all->stats[0] == NULL && address_next(&list, &a))
		all->stats[0] = ask_at(all, &a, &all->why[0]);
	if (all->stats[0] == NULL && !all->o->is_estimating)
		client_give_up(all->o, all->why[0]);
	all->count = 1;
}

struct members {
	struct answers *all;
	json_t *cluster;
	in_parallel_call *call;
	void *context;
};

static void
ask_member(void *members, unsigned i)
{
	const struct members *m = members;

	if (m->all->o->is_estimating && node_is_down(m->cluster, topology_node_name(m->all->t, i)))
		m->all->why[i] = "it is down";
	else
		m->call(m->context, i);
}

void
answers_ask_members(struct answers *all, json_t *cluster, in_parallel_call *call, void *context)
{
	all->count = (unsigned)topology_count(all->t);
	in_parallel(all->count, ask_member, &(struct members){all, cluster, call, context});
}

void
answers_ask(struct answers *all)
{
	json_t *stats = client_cluster_if_any(all->o, &all->t);

	if (stats == NULL) {
		all->t = NULL;
		answers_ask_one(all);
		return;
	}
	answers_ask_members(all, stats, ask, all);
	json_decref(stats);
}

void
answers_require_one(const struct answers *all, enum status otherwise)
{
	unsigned shown = 0;

	for (unsigned i = 0; i < all->count; i++) {
		if (all->stats[i] != NULL)
			return;
		if (client_is_refusal(all->why[i]) && !client_is_refusal(all->why[shown]))
			shown = i;
	}
	if (client_is_refusal(all->why[shown]))
		die(STATUS_REFUSED, "%s: %s", all->o->server, all->why[shown]);
	die(otherwise, "%s: %s%s", all->o->server, all->t != NULL ? "no node has answered: " : "",
	    all->why[shown]);
}

json_t *
answers_name(const struct answers *all, unsigned i)
{
	return json_of(all->t != NULL ? topology_node_name(all->t, i) : SLICE_LITERAL(""));
}

json_t *
answers_forget(struct answers *all)
{
	json_t *not_asked = json_array();

	for (unsigned i = 0; i < all->count; i++) {
		if (all->stats[i] == NULL)
			(void)json_array_append_new(not_asked,
			    json_pack(
				"{s:o, s:s}", "name", answers_name(all, i), "why", all->why[i]));
		json_decref(all->stats[i]);
	}
	topology_free(&all->t);
	return not_asked;
}

void
answers_print_missing(json_t *result)
{
	json_t *one;
	size_t i;

	json_array_foreach(json_object_get(result, "not_asked"), i, one)(void) fprintf(stderr,
	    "ringctl: no statistics from %s: %s\n", text_in(one, "name"), text_in(one, "why"));
}

/* ---------------------------------------------------------------- what they tell */

const char *
answers_figure(const struct answers *all, unsigned i, unsigned rank, const char *name)
{
	char full[64];
	const char *text;

	(void)snprintf(full, sizeof(full), "%s:%u:%s", all->group, rank, name);
	text = text_in(all->stats[i], full);
	return text != NULL ? text : text_in(all->stats[i], strchr(full, ':') + 1);
}

long long
figure_number(const char *text)
{
	return text != NULL ? strtoll(text, NULL, 10) : 0;
}

uint64_t
figure_unsigned(const char *text, uint64_t otherwise)
{
	return text != NULL ? strtoull(text, NULL, 10) : otherwise;
}

/* ---------------------------------------------------------------- the first of many */

uint32_t
wanted_number(const struct arguments *a, uint32_t otherwise, uint32_t most, const char *what)
{
	uint32_t n = otherwise;

	if (a->count > 0 &&
	    (!number_parse_u32(slice_of_string(a->words[0]), &n) || n == 0 || n > most))
		die(STATUS_USAGE, "invalid count %s: expected a number of %s from 1 to %u",
		    a->words[0], what, most);
	return n;
}

json_t *
first_of(json_t *all, size_t n, const char *name)
{
	json_t *list = json_array();

	while (json_array_size(list) < n && json_array_size(all) > 0) {
		size_t best = 0;

		for (size_t i = 1; i < json_array_size(all); i++)
			if (number_in(json_array_get(all, i), name) >
			    number_in(json_array_get(all, best), name))
				best = i;
		(void)json_array_append(list, json_array_get(all, best));
		(void)json_array_remove(all, best);
	}
	json_decref(all);
	return list;
}
