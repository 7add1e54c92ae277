/* ringctl/commands/latency.c: how long clients of each node wait. Times of several nodes cannot be added up, so each tells its own. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ringctl/ringctl.h"

/* Makes {"text:get_hit": {"count": 1, "p50": 2, ...}, ...} of lines "text:get_hit:p50 2". */
static json_t *
by_request(json_t *stats)
{
	json_t *requests = json_object(), *value;
	const char *name;

	json_object_foreach(stats, name, value)
	{
		const char *figure = strrchr(name, ':');
		char request[64];
		json_t *one;

		if (figure == NULL || (size_t)(figure - name) >= sizeof(request))
			continue;
		(void)snprintf(request, sizeof(request), "%.*s", (int)(figure - name), name);
		if ((one = json_object_get(requests, request)) == NULL) {
			one = json_object();
			(void)json_object_set_new(requests, request, one);
		}
		(void)json_object_set_new(
		    one, figure + 1, json_integer(strtoll(json_string_value(value), NULL, 10)));
	}
	return requests;
}

json_t *
run_latency(const struct options *o, const struct arguments *a, enum status *status)
{
	struct answers all = {.o = o, .group = "latency"};
	json_t *nodes = json_array();

	(void)a;
	(void)status;
	answers_ask(&all);
	answers_require_one(&all, STATUS_NO_SERVER);
	for (unsigned i = 0; i < all.count; i++) {
		json_t *name = all.t != NULL ? answers_name(&all, i) : json_string(o->server);
		json_t *told = all.stats[i];

		(void)json_array_append_new(nodes,
		    told != NULL
			? json_pack("{s:o, s:o}", "name", name, "requests", by_request(told))
			: json_pack("{s:o, s:s}", "name", name, "why", all.why[i]));
	}
	json_decref(answers_forget(&all));
	return json_pack("{s:o}", "nodes", nodes);
}

static double
microseconds(json_t *request, const char *name)
{
	return (double)number_in(request, name) / 1000;
}

static void
print_node(json_t *node)
{
	json_t *requests = json_object_get(node, "requests"), *one;
	const char *name = text_in(node, "name"), *request;

	if (requests == NULL) {
		(void)fprintf(
		    stderr, "ringctl: no statistics from %s: %s\n", name, text_in(node, "why"));
		return;
	}
	json_object_foreach(requests, request, one)
	{
		long long count = number_in(one, "count_10s");

		if (count > 0)
			(void)printf("%-20s %-26s %10.1f %9.1f %9.1f %9.1f %9.1f\n", name, request,
			    (double)count / 10, microseconds(one, "p50_10s"),
			    microseconds(one, "p99_10s"), microseconds(one, "p999_10s"),
			    microseconds(one, "p9999_10s"));
	}
}

void
print_latency(json_t *result)
{
	json_t *node;
	size_t i;

	(void)printf(
	    "latency in microseconds over the last 10 seconds\n\n%-20s %-26s %10s %9s %9s %9s %9s\n",
	    "node", "request", "req/s", "p50", "p99", "p99.9", "p99.99");
	json_array_foreach(json_object_get(result, "nodes"), i, node) print_node(node);
}
