/* ringctl/commands/misses.c: why reads miss, of all nodes together; see `stats misses`.
 *
 * Each node tells of the keys that it owns. The advice is about more memory for each of them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "ringctl/key_text.h"
#include "ringctl/ringctl.h"

#define SHOWN 20u /* prefixes */

/* What became of the keys, by the figures of the nodes. */
static const struct {
	const char *name, *text;
} reasons[] = {
    {"after_eviction", "evicted"},
    {"after_expiry", "expired"},
    {"after_delete", "deleted"},
    {"after_flush", "flushed"},
    {"never_there", "never stored, or removed long ago"},
    {"repeated", "missed before and not stored since"},
};

#define REASONS (sizeof(reasons) / sizeof(reasons[0]))

static const char *const fewer_names[ADVICES] = {
    "fewer_with_25", "fewer_with_50", "fewer_with_100"};

/* ---------------------------------------------------------------- prefixes */

/* The object of the prefix NAME, which has LEN bytes, in LIST, or a new one. */
static json_t *
find_prefix(json_t *list, const char *name, size_t len)
{
	json_t *one = find_by(list, "prefix", slice_of(name, len));

	if (one != NULL)
		return one;
	one = json_pack("{s:s%, s:i, s:i}", "prefix", name, len, "reads", 0, "hits", 0);
	return json_array_append_new(list, one) == 0 ? one : NULL;
}

/* Adds a figure of a node to that of all if it is about a prefix: "prefix:<name>:reads", from its peer port "<name>:reads". In a name
 * there is no colon. */
static void
add_prefix(json_t *list, const char *figure, const char *value)
{
	static const char group[] = "prefix:";
	const char *end = strrchr(figure, ':');
	json_t *one;

	if (end == NULL || (strcmp(end, ":reads") != 0 && strcmp(end, ":hits") != 0))
		return;
	if (strncmp(figure, group, strlen(group)) == 0 && strchr(figure, ':') != end)
		figure += strlen(group);
	one = find_prefix(list, figure, (size_t)(end - figure));
	if (one != NULL)
		(void)json_object_set_new(
		    one, end + 1, json_integer(number_in(one, end + 1) + figure_number(value)));
}

static json_t *
prefixes_of(const struct answers *all)
{
	json_t *list = json_array(), *value, *one;
	const char *name;
	size_t i;

	for (unsigned node = 0; node < all->count; node++)
		json_object_foreach(all->stats[node], name, value)
		    add_prefix(list, name, json_string_value(value));
	list = first_of(list, SHOWN, "reads");
	json_array_foreach(list, i, one)
	{
		double reads = (double)number_in(one, "reads");

		(void)json_object_set_new(one, "prefix_text", key_text(string_in(one, "prefix")));
		(void)json_object_set_new(one, "hit_ratio",
		    json_real(reads > 0 ? (double)number_in(one, "hits") / reads : 0));
	}
	return list;
}

/* ---------------------------------------------------------------- advice */

/* Sets in RESULT what more memory for all nodes would save: the mean of what they say, by the misses that each of them has lately. Where
 * none of them can say, the advice is what the first one says in its place. */
static void
set_advice(json_t *result, const struct answers *all)
{
	double fewer[ADVICES] = {0}, misses = 0;
	const char *excuse = "unknown";
	char line[128];

	for (unsigned i = 0; i < all->count; i++) {
		double lately = (double)figure_number(string_in(all->stats[i], "recent"));

		if (json_object_get(all->stats[i], fewer_names[0]) == NULL) {
			if (all->stats[i] != NULL)
				excuse = string_in(all->stats[i], "advice");
			continue;
		}
		for (unsigned k = 0; k < ADVICES; k++)
			fewer[k] += lately * strtod(string_in(all->stats[i], fewer_names[k]), NULL);
		misses += lately;
	}
	if (misses > 0) {
		for (unsigned k = 0; k < ADVICES; k++) {
			fewer[k] /= misses;
			(void)json_object_set_new(result, fewer_names[k], json_real(fewer[k]));
		}
		advice_write(line, sizeof(line), fewer);
	}
	(void)json_object_set_new(result, "advice", json_string(misses > 0 ? line : excuse));
}

/* ---------------------------------------------------------------- the command */

static long long
sum_of(const struct answers *all, const char *name)
{
	long long sum = 0;

	for (unsigned i = 0; i < all->count; i++)
		sum += figure_number(text_in(all->stats[i], name));
	return sum;
}

json_t *
run_misses(const struct options *o, const struct arguments *a, enum status *status)
{
	struct answers all = {.o = o, .group = "misses", .figure = "never_there"};
	json_t *result;

	(void)a;
	(void)status;
	answers_ask(&all);
	answers_require_one(&all, STATUS_NO_SERVER);
	result = json_pack("{s:I}", "all", (json_int_t)sum_of(&all, "all"));
	for (size_t i = 0; i < REASONS; i++)
		(void)json_object_set_new(
		    result, reasons[i].name, json_integer(sum_of(&all, reasons[i].name)));
	(void)json_object_set_new(result, "prefixes", prefixes_of(&all));
	set_advice(result, &all);
	(void)json_object_set_new(result, "not_asked", answers_forget(&all));
	return result;
}

void
print_misses(json_t *result)
{
	json_t *prefixes = json_object_get(result, "prefixes"), *one;
	long long sum = 0;
	size_t i;

	for (i = 0; i < REASONS; i++)
		sum += number_in(result, reasons[i].name);
	(void)printf("misses: %lld\n", number_in(result, "all"));
	for (i = 0; i < REASONS; i++) {
		double part = (double)number_in(result, reasons[i].name);

		if (part > 0)
			(void)printf("%5.1f%%  %s\n", 100 * part / (double)sum, reasons[i].text);
	}
	if (json_array_size(prefixes) > 0)
		(void)printf("\n%-40s %12s %8s\n", "prefix (recent)", "reads", "hits");
	json_array_foreach(prefixes, i, one)(void)
	    printf("%-40s %12lld %7.2f%%\n", string_in(one, "prefix_text"), number_in(one, "reads"),
		100.0 * json_real_value(json_object_get(one, "hit_ratio")));
	(void)printf("\n%s\n", string_in(result, "advice"));
	answers_print_missing(result);
}
