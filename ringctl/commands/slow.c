/* ringctl/commands/slow.c: the slowest requests of all nodes together, by their slow logs. A request that one node has forwarded to another stands in the
 * log of the first, and in that of the other where it was slow by itself. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "ringctl/key_text.h"
#include "ringctl/ringctl.h"

/* So many are shown, and can be asked for. */
#define SHOWN    20u
#define SLOW_MAX 1000u

/* Where the time of a request goes: the figures of `stats slow`, and how people are told. OWN: the server took it, not the client or other
 * requests. */
static const struct {
	const char *figure, *text;
	bool own, is_node;
} places[] = {
    {"execute_us", "executed", true, false},
    {"others_us", "queued", false, false},
    {"node_us", "waited for", true, true},
    {"copies_us", "waited for replicas", true, false},
    {"memory_us", "waited for memory", true, false},
    {"client_us", "waited for the client", false, false},
};
#define PLACES (sizeof(places) / sizeof(places[0]))

/* Parts of a request that are shorter are not shown, unless they are all. */
#define SHOWN_PART 0.05

/* Makes an object of the request that is number RANK in the answer I. */
static json_t *
request_of(const struct answers *all, unsigned i, unsigned rank)
{
	static const char *const texts[] = {"command", "key", "addr"};
	static const char *const numbers[] = {"keys", "size", "duration_us"};
	const char *node = answers_figure(all, i, rank, "node");
	json_t *one = json_pack("{s:f, s:o, s:s?}", "time",
	    strtod(answers_figure(all, i, rank, "time"), NULL), "node", answers_name(all, i),
	    "waited_for", node);
	long long own = 0;

	for (size_t j = 0; j < sizeof(texts) / sizeof(texts[0]); j++)
		(void)json_object_set_new(
		    one, texts[j], json_pack("s?", answers_figure(all, i, rank, texts[j])));
	(void)json_object_set_new(one, "key_text", key_text(answers_figure(all, i, rank, "key")));
	for (size_t j = 0; j < sizeof(numbers) / sizeof(numbers[0]); j++)
		(void)json_object_set_new(one, numbers[j],
		    json_integer(figure_number(answers_figure(all, i, rank, numbers[j]))));
	for (size_t j = 0; j < PLACES; j++) {
		long long us = figure_number(answers_figure(all, i, rank, places[j].figure));

		(void)json_object_set_new(one, places[j].figure, json_integer(us));
		own += places[j].own ? us : 0;
	}
	(void)json_object_set_new(one, "own_us", json_integer(own));
	return one;
}

json_t *
run_slow(const struct options *o, const struct arguments *a, enum status *status)
{
	struct answers all = {.o = o, .group = "slow", .figure = "slow_requests"};
	uint32_t n = wanted_number(a, SHOWN, SLOW_MAX, "requests");
	json_t *requests = json_array();

	(void)status;
	answers_ask(&all);
	answers_require_one(&all, STATUS_NO_SERVER);
	for (unsigned i = 0; i < all.count; i++)
		for (unsigned rank = 1;
		     all.stats[i] != NULL && answers_figure(&all, i, rank, "time") != NULL; rank++)
			(void)json_array_append_new(requests, request_of(&all, i, rank));
	return json_pack("{s:o, s:o}", "requests", first_of(requests, n, "own_us"), "not_asked",
	    answers_forget(&all));
}

/* ---------------------------------------------------------------- for people */

/* Writes when ONE was done, in the time of this machine. */
static void
print_time(json_t *one)
{
	double time = json_real_value(json_object_get(one, "time"));
	time_t whole = (time_t)time;
	struct tm tm;
	char text[32] = "";

	if (localtime_r(&whole, &tm) != NULL)
		(void)strftime(text, sizeof(text), "%Y-%m-%d %H:%M:%S", &tm);
	(void)printf("%s.%03d", text, (int)((time - (double)whole) * 1000));
}

/* Writes where the time of ONE went. */
static void
print_places(json_t *one)
{
	double all = (double)number_in(one, "duration_us");
	const char *between = "  ";

	for (size_t i = 0; i < PLACES; i++) {
		double us = (double)number_in(one, places[i].figure);

		if (us < SHOWN_PART * all || us == 0)
			continue;
		(void)printf("%s%s", between, places[i].text);
		if (places[i].is_node)
			(void)printf(" %s", string_in(one, "waited_for"));
		(void)printf(" %.1f", us / 1000);
		between = ", ";
	}
}

void
print_slow(json_t *result)
{
	json_t *requests = json_object_get(result, "requests"), *one;
	size_t i;

	if (json_array_size(requests) == 0)
		(void)puts("the slow log is empty on all nodes");
	else
		(void)printf("%-23s  %-12s %9s  %-10s %-30s %-26s  breakdown (ms)\n", "time",
		    "node", "ms", "command", "key", "client");
	json_array_foreach(requests, i, one)
	{
		print_time(one);
		(void)printf("  %-12s %9.1f  %-10s %-30s %-26s", string_in(one, "node"),
		    (double)number_in(one, "duration_us") / 1000, string_in(one, "command"),
		    string_in(one, "key_text"), string_in(one, "addr"));
		print_places(one);
		(void)putchar('\n');
	}
	answers_print_missing(result);
}
