/* ringctl/commands/warming.c: see warming.h. */
#include "ringctl/commands/warming.h"

#include <stdio.h>
#include <string.h>

#include "ringctl/commands/commands.h"
#include "ringctl/commands/survey.h"

/* STATS have a line "HOST:PORT:reason" for each stopped server. */
static void
add_stops(json_t *stops, struct slice node, json_t *stats)
{
	const char *name;
	json_t *value;

	json_object_foreach(stats, name, value)
	{
		const char *colon = strrchr(name, ':');

		if (colon != NULL && strcmp(colon, ":reason") == 0 && json_is_string(value))
			(void)json_array_append_new(stops,
			    json_pack("{s:o, s:o, s:O}", "node", json_of(node), "server",
				json_of(slice_of(name, (size_t)(colon - name))), "reason", value));
	}
}

void
status_add_warming(
    json_t *status, const struct options *o, const struct topology *t, json_t *cluster_stats)
{
	struct survey s = {
	    .group = "warm", .figure = "servers_stopped", .t = t, .cluster_stats = cluster_stats};
	json_t *stops = json_array();

	survey_ask(&s, o);
	for (unsigned i = 0; i < s.count; i++) {
		add_stops(stops, survey_name(&s, i), s.answers[i]);
		json_decref(s.answers[i]);
	}
	if (json_array_size(stops) > 0)
		(void)json_object_set(status, "warming_stopped", stops);
	json_decref(stops);
}

/* Prints one line for all STOPS that have the reason of FIRST. */
static void
print_reason(json_t *stops, json_t *first)
{
	json_t *seen = json_object(), *one;
	size_t i;

	json_array_foreach(stops, i, one)
	{
		const char *server = string_in(one, "server");

		if (strcmp(string_in(one, "reason"), string_in(first, "reason")) != 0 ||
		    json_object_get(seen, server) != NULL)
			continue;
		(void)printf("%s%s", one == first ? "warming from " : ", ", server);
		(void)json_object_set_new(seen, server, json_true());
	}
	(void)printf(" is stopped; the reason at that time, on %s: %s\n", string_in(first, "node"),
	    string_in(first, "reason"));
	json_decref(seen);
}

void
status_print_warming(json_t *status)
{
	json_t *stops = json_object_get(status, "warming_stopped"), *seen, *one;
	size_t i;

	if (stops == NULL)
		return;
	seen = json_object();
	(void)printf("\n");
	json_array_foreach(stops, i, one)
	{
		if (json_object_get(seen, string_in(one, "reason")) == NULL)
			print_reason(stops, one);
		(void)json_object_set_new(seen, string_in(one, "reason"), json_true());
	}
	json_decref(seen);
	(void)printf(
	    "`ringctl warm resume` continues it. The old servers may hold stale values, so first see "
	    "\"Resume warming\" in migration.md.\nIf the migration is over, remove --warm-from.\n");
}
