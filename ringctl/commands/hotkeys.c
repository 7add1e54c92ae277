/* ringctl/commands/hotkeys.c: the keys that clients ask for most, and the largest items, of all nodes together.
 *
 * Each node tells of the commands that it executes itself: what a client asked another node for counts at the owner of the key, or with
 * --read-replicas at a node that has a copy. So what the nodes say of a key is added up. Copies are no items of their own. */
#include <stdio.h>
#include <string.h>

#include "base/number.h"
#include "ringctl/commands/client_load.h"
#include "ringctl/commands/holders.h"
#include "ringctl/key_text.h"
#include "ringctl/ringctl.h"

/* So many are shown. A node tells as many hot keys, and BIG_MAX large items. */
#define SHOWN   20u
#define BIG_MAX 100u

/* A node walks over all its items before it answers. */
#define WALK_MS 60000

/* ---------------------------------------------------------------- hotkeys */

static json_t *
find_key(json_t *keys, const char *key)
{
	json_t *one = find_by(keys, "key", slice_of_string(key));

	if (one != NULL)
		return one;
	one = json_pack("{s:s, s:o, s:[]}", "key", key, "key_text", key_text(key), "nodes");
	return json_array_append_new(keys, one) == 0 ? one : NULL;
}

/* A primary counts all holders of a key, and NAMES has the first few, separated by commas. */
static void
add_holders(json_t *one, const char *count, const char *names)
{
	json_t *list;

	if (names == NULL)
		return;
	list = json_array();
	for (size_t len; (len = strcspn(names, ",")) > 0; names += len + (names[len] == ','))
		(void)json_array_append_new(list, json_stringn(names, len));
	(void)json_object_set_new(one, "holders", json_integer(figure_number(count)));
	(void)json_object_set_new(one, "cached_on", list);
}

/* Adds what the answer I says to KEYS, which has an object for each key. */
static void
add_node(json_t *keys, const struct answers *all, unsigned i)
{
	static const char *const names[] = {"rate", "read_rate", "write_rate", "byte_rate"};
	const char *key;

	for (unsigned rank = 1; (key = answers_figure(all, i, rank, "key")) != NULL; rank++) {
		json_t *one = find_key(keys, key);

		if (one == NULL)
			return;
		for (size_t j = 0; j < sizeof(names) / sizeof(names[0]); j++)
			(void)json_object_set_new(one, names[j],
			    json_integer(number_in(one, names[j]) +
				figure_number(answers_figure(all, i, rank, names[j]))));
		add_holders(one, answers_figure(all, i, rank, "holders"),
		    answers_figure(all, i, rank, "held_by"));
		if (all->t != NULL)
			(void)json_array_append_new(
			    json_object_get(one, "nodes"), answers_name(all, i));
	}
}

/* A node with -X reports its rate without keys, like a node that has no hot key. */
static void
refuse_if_hidden(const struct options *o)
{
	struct answers all = {.o = o, .group = "settings"};
	bool is_hidden = true;

	answers_ask(&all);
	for (unsigned i = 0; i < all.count; i++)
		is_hidden &= all.stats[i] == NULL ||
		    strcmp(string_in(all.stats[i], "dump_enabled"), "no") == 0;
	json_decref(answers_forget(&all));
	if (is_hidden)
		client_give_up(o, client_disabled);
}

json_t *
run_hotkeys(const struct options *o, const struct arguments *a, enum status *status)
{
	struct answers all = {.o = o, .group = "hotkeys", .figure = "key_rate"};
	json_t *keys = json_array(), *one, *near;
	long long rate = 0;
	size_t j;

	(void)a;
	(void)status;
	answers_ask(&all);
	answers_require_one(&all, STATUS_NO_SERVER);
	for (unsigned i = 0; i < all.count; i++) {
		if (all.stats[i] == NULL)
			continue;
		rate += figure_number(text_in(all.stats[i], "key_rate"));
		add_node(keys, &all, i);
	}
	if (json_array_size(keys) == 0)
		refuse_if_hidden(o);
	keys = first_of(keys, SHOWN, "rate");
	json_array_foreach(keys, j, one)
	{
		double share = rate > 0 ? (double)number_in(one, "rate") / (double)rate : 0;

		(void)json_object_set_new(one, "share", json_real(share < 1 ? share : 1));
	}
	near = holders_ask(&all);
	return json_pack("{s:I, s:o, s:o, s:o}", "rate", (json_int_t)rate, "keys", keys,
	    "near_caches", near, "not_asked", answers_forget(&all));
}

json_t *
run_hotkeys_and_clients(const struct options *o, const struct arguments *a, enum status *status)
{
	json_t *result = run_hotkeys(o, a, status);

	(void)json_object_set_new(
	    result, "clients_not_asked", key_clients_ask(o, json_object_get(result, "keys")));
	return result;
}

static void
print_hotkey(json_t *one)
{
	json_t *nodes = json_object_get(one, "nodes"), *node;
	json_t *holders = json_object_get(one, "cached_on");
	const long long unnamed = number_in(one, "holders") - (long long)json_array_size(holders);
	size_t i;

	(void)printf("%-40s %10lld %7.2f%% %10lld %10lld %10.2f", string_in(one, "key_text"),
	    number_in(one, "rate"), 100.0 * json_real_value(json_object_get(one, "share")),
	    number_in(one, "read_rate"), number_in(one, "write_rate"),
	    (double)number_in(one, "byte_rate") / 1e6);
	json_array_foreach(nodes, i, node)(void)
	    printf("%s%s", i == 0 ? "  " : ",", json_string_value(node));
	json_array_foreach(holders, i, node)(void)
	    printf("%s%s", i == 0 ? "; cached on " : ",", json_string_value(node));
	if (unnamed > 0)
		(void)printf(" and %lld more", unnamed);
	(void)putchar('\n');
	key_clients_print(one);
}

void
print_hotkeys_and_clients(json_t *result)
{
	json_t *keys = json_object_get(result, "keys"), *one;
	size_t i;

	(void)printf("%lld req/s\n", number_in(result, "rate"));
	if (json_array_size(keys) > 0)
		(void)printf("\n%-40s %10s %8s %10s %10s %10s  node\n", "key", "req/s", "share",
		    "reads", "writes", "MB/s");
	else
		(void)printf(
		    "No hot keys. Only the last two seconds count, so run this under load.\n");
	json_array_foreach(keys, i, one) print_hotkey(one);
	key_clients_print_missing(json_object_get(result, "clients_not_asked"));
	holders_print(json_object_get(result, "near_caches"));
	answers_print_missing(result);
}

/* ---------------------------------------------------------------- bigkeys */

/* A node of release 0.2.0 has only strings, and reports only their size. */
static json_t *
big_key(const struct answers *all, unsigned i, unsigned rank, const char *key)
{
	const char *type = answers_figure(all, i, rank, "type");
	const json_int_t size = figure_number(answers_figure(all, i, rank, "size"));
	const json_int_t length =
	    type != NULL ? figure_number(answers_figure(all, i, rank, "length")) : size;

	return json_pack("{s:s, s:o, s:I, s:s, s:I, s:o}", "key", key, "key_text", key_text(key),
	    "size", size, "type", type != NULL ? type : "string", "length", length, "node",
	    answers_name(all, i));
}

json_t *
run_bigkeys(const struct options *o, const struct arguments *a, enum status *status)
{
	struct options patient = *o;
	struct answers all = {
	    .o = o, .patient = &patient, .group = "bigkeys", .figure = "items_seen"};
	json_t *keys = json_array();
	uint32_t n = wanted_number(a, SHOWN, BIG_MAX, "items");
	const char *key;

	(void)status;
	if (o->timeout_text == NULL && o->timeout < WALK_MS)
		patient.timeout = WALK_MS;
	answers_ask(&all);
	answers_require_one(&all, STATUS_NO_SERVER);
	for (unsigned i = 0; i < all.count; i++)
		for (unsigned rank = 1;
		     all.stats[i] != NULL && (key = answers_figure(&all, i, rank, "key")) != NULL;
		     rank++)
			(void)json_array_append_new(keys, big_key(&all, i, rank, key));
	return json_pack(
	    "{s:o, s:o}", "keys", first_of(keys, n, "size"), "not_asked", answers_forget(&all));
}

void
print_bigkeys(json_t *result)
{
	json_t *one;
	size_t i;

	(void)printf("%-40s %12s  %-6s %10s  node\n", "key", "bytes", "type", "length");
	json_array_foreach(json_object_get(result, "keys"), i, one)(void) printf(
	    "%-40s %12lld  %-6s %10lld  %s\n", string_in(one, "key_text"), number_in(one, "size"),
	    string_in(one, "type"), number_in(one, "length"), text_in(one, "node"));
	answers_print_missing(result);
}
